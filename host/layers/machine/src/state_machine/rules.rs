//! Commit rules in the host's tables: which modules retain them, and how a call finds them.
//!
//! A rule is installed like a module, with a description that marks it. A module retains the rules
//! that its state names, so that nobody retires them. As its store does, these rows belong to the
//! name of the module.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use quorate_wire::{Codec, Description, Reader};

use super::modules::Modules;
use super::registry::{Installed, Registry, Wait};
use super::{MachineView, keys, rows};
use crate::types::{
    Feature, HostCommand, Level, ModuleCommand, ModuleDigest, ModuleManifest, View, ViewError,
};
use crate::wasm::{CompilePriority, Fault, Module, Overlay, RuleChange, RuleLookup, RuleUse};

/// The tables about rules.
#[derive(Clone, Default)]
pub struct Rules {
    /// The retained rules, each with the name of a module that retains it.
    retained: BTreeSet<(ModuleDigest, String)>,
    /// The installed modules that import the interface `rules`.
    pub askers: BTreeSet<ModuleDigest>,
    /// Compiles rules. `None` only in tables that were not read from a state.
    loader: Option<Modules>,
}

impl Rules {
    /// Reads the tables of a state.
    pub fn load(view: &dyn View, modules: &Modules) -> Result<Self, ViewError> {
        let read_key = |key: &mut Reader<'_>| Ok((rows::module(key)?, rows::name(key)?));
        let retained: BTreeMap<_, bool> = rows::map(view, keys::RETAINED_RULES, read_key)?;
        let askers: BTreeMap<_, bool> = rows::map(view, keys::RULE_ASKERS, rows::module)?;
        Ok(Self {
            retained: retained.into_keys().collect(),
            askers: askers.into_keys().collect(),
            loader: Some(modules.clone()),
        })
    }

    /// Returns the names of the modules that retain a rule.
    pub fn users(&self, rule: ModuleDigest) -> impl Iterator<Item = &str> {
        let from = self.retained.range((rule, String::new())..);
        from.take_while(move |(digest, _)| *digest == rule).map(|(_, name)| name.as_str())
    }

    /// Returns the rules that a module retains.
    pub fn retained_by(&self, module: &str) -> Vec<ModuleDigest> {
        self.retained.iter().filter(|(_, name)| name == module).map(|(rule, _)| *rule).collect()
    }

    /// Applies the changes that a call of a module has requested, and writes their rows.
    pub fn change(&mut self, overlay: &mut Overlay, module: &str, changes: &[RuleChange]) {
        for change in changes {
            match *change {
                RuleChange::Retain(rule) if self.retained.insert((rule, module.to_owned())) => {
                    overlay.put(keys::retained_rule(rule, module), true.pack().into());
                }
                RuleChange::Release(rule) if self.retained.remove(&(rule, module.to_owned())) => {
                    overlay.delete(keys::retained_rule(rule, module));
                }
                RuleChange::Retain(_) | RuleChange::Release(_) => {}
            }
        }
    }
}

impl Registry {
    /// Returns whether a description is that of a rule. Earlier levels have no rules.
    pub fn is_rule(&self, description: &Description) -> bool {
        self.level.has(Feature::CommitRules) && description.is_rule()
    }

    /// Returns the rules for the context of a call. `wait` tells whether the call may wait for the
    /// compiler.
    pub fn call_rules(&self, wait: Wait) -> Option<Arc<dyn RuleLookup>> {
        if !self.level.has(Feature::CommitRules) {
            return None;
        }
        let loader = self.rules.loader.clone()?;
        let installed = self.modules.values().filter(|module| module.retired.is_none());
        let (mut rules, mut modules) = (Vec::new(), Vec::new());
        for module in installed {
            let description = Arc::clone(&module.description);
            if !description.is_rule() {
                modules.push(description);
                continue;
            }
            let is_retained = self.rules.users(module.manifest.digest).next().is_some();
            let is_tried = module.acknowledgements.values().any(Option::is_none);
            rules.push(Found {
                description,
                manifest: module.manifest.clone(),
                may_judge: is_retained || is_tried,
                may_retain: is_retained || is_tried && self.missing(module).is_empty(),
                is_trusted: is_retained || self.check_signed(module).is_ok(),
            });
        }
        Some(Arc::new(Lookup { rules, modules, loader, level: self.level, wait }))
    }

    /// Returns whether a command can change which rules are installed or acknowledged.
    pub fn may_change_rules(&self, command: &HostCommand) -> bool {
        self.level.has(Feature::CommitRules)
            && matches!(
                command,
                HostCommand::PutModuleChunk { .. }
                    | HostCommand::InstallModule { .. }
                    | HostCommand::AcknowledgeModule { .. }
                    | HostCommand::ModuleCommand(ModuleCommand::Retire { .. })
            )
    }

    /// Compiles the retained rules, so that the first commands after a start do not stall. A rule
    /// that cannot be loaded stops only the entries that need it.
    pub fn prepare_rules(&self, view: &dyn View, loader: &Modules) {
        for (digest, _) in &self.rules.retained {
            let Some(Installed { manifest, .. }) = self.modules.get(digest) else { continue };
            let get = |key: &[u8]| view.get(key);
            if let Err(error) = loader.load(manifest, self.level, CompilePriority::Normal, get) {
                crate::logging::warn!("cannot load {}: {error}", self.module_name(*digest));
            }
        }
    }

    /// Describes each rule that the name of `target` retains and that `target` cannot ask.
    pub fn lost_rules(&self, target: &Installed) -> Vec<String> {
        if self.rules.askers.contains(&target.manifest.digest) {
            return Vec::new();
        }
        let lost = |rule| {
            format!("{} is in use, and this version cannot run rules", self.module_name(rule))
        };
        self.rules.retained_by(&target.description.name).into_iter().map(lost).collect()
    }
}

impl MachineView {
    /// Returns the names of the modules that retain a rule.
    pub fn users_of_rule(&self, rule: ModuleDigest) -> Vec<&str> {
        self.registry().rules.users(rule).collect()
    }
}

/// An installed rule, as a call sees it. A retained rule stays usable whatever changes around it.
struct Found {
    description: Arc<Description>,
    manifest: ModuleManifest,
    /// False while no frontend can run it, because it would then stop the whole cluster.
    may_judge: bool,
    /// False while a voter has not acknowledged it.
    may_retain: bool,
    /// False if the cluster demands a signature that the rule lacks.
    is_trusted: bool,
}

/// The installed rules and modules before a call. It does not share the registry, which commands
/// change in place.
struct Lookup {
    rules: Vec<Found>,
    modules: Vec<Arc<Description>>,
    loader: Modules,
    level: Level,
    wait: Wait,
}

impl fmt::Debug for Lookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Lookup")
    }
}

impl RuleLookup for Lookup {
    fn find(&self, rule: &str, purpose: RuleUse) -> Result<ModuleDigest, String> {
        let wanted = rule.split_once('@');
        let is_it = |it: &Description| wanted == Some((it.name.as_str(), it.version.as_str()));
        let Some(found) = self.rules.iter().find(|found| is_it(&found.description)) else {
            return Err(if self.modules.iter().any(|module| is_it(module)) {
                format!("'{rule}' is a module, not a rule")
            } else if wanted.is_none() {
                format!("'{rule}' has no version; name a rule as 'name@version'")
            } else {
                format!("rule '{rule}' is not installed")
            });
        };
        let is_acknowledged = match purpose {
            RuleUse::Judge => found.may_judge,
            RuleUse::Retain => found.may_retain,
            RuleUse::Release => return Ok(found.manifest.digest),
        };
        if !found.is_trusted {
            return Err(format!(
                "rule '{rule}' is not signed by a trusted key; retire it, and install it with a \
                 signature"
            ));
        }
        if !is_acknowledged {
            return Err(format!(
                "rule '{rule}' is not acknowledged by all voters, so they may be unable to run it; \
                 SHOW MODULE shows their answers"
            ));
        }
        Ok(found.manifest.digest)
    }

    fn load(&self, digest: ModuleDigest, state: &Overlay) -> Result<Arc<Module>, Fault> {
        let found = self.rules.iter().find(|found| found.manifest.digest == digest);
        let found = found.ok_or_else(|| Fault(format!("there is no rule {}", digest.short())))?;
        let (manifest, get) = (&found.manifest, |key: &[u8]| state.get(key));
        let loaded = match self.wait {
            Wait::ForCompiler => {
                self.loader.load(manifest, self.level, CompilePriority::Normal, get)
            }
            Wait::Not => self.loader.load_to_apply(manifest, self.level, get),
        };
        loaded.map_err(|error| Fault(error.to_string()))
    }
}
