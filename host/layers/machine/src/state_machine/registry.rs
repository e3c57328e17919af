//! The host's own tables: cluster, frontends, modules, settings, accounts.
//!
//! The tables are small, read all the time and rarely changed. They are therefore held in memory
//! together with the view that they were read from, and all readers of that view share them. Each
//! change goes through `apply::host`, which also writes the row. [`Registry::load`] reads the same
//! rows, so a restarted frontend decides as the others do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::{Api, Description, Reader, codec};

use super::accounts::Accounts;
use super::jobs;
use super::keys;
use super::modules::{LoadError, Modules};
use super::outbox::Holds;
use super::place::{Active, Place};
use super::rows;
use super::rules::Rules;
use super::signature::Signed;
use crate::types::timekeeping::Timekeeping;
use crate::types::{
    ActivationRequest, ActivationTime, ClusterId, Feature, Frontend, Generation, Level, Levels,
    Lsn, ModuleDigest, ModuleManifest, NodeId, Outcome, RaftType, Range, StoredMembership, View,
    ViewError, format_time,
};
use crate::wasm::CompilePriority;

/// The command index of a scheduled activation in the history. It runs before the first command of
/// its entry.
pub const SCHEDULED_INDEX: u32 = u32::MAX;

/// All tables at one LSN.
#[derive(Clone, Default)]
pub struct Registry {
    pub cluster: Option<(ClusterId, Generation)>,
    pub membership: StoredMembership,
    pub frontends: BTreeMap<NodeId, Frontend>,
    /// The join nonces of frontends: random numbers by which a repeated join request is recognised.
    pub join_nonces: BTreeMap<NodeId, u64>,
    /// The tokens with which registered frontends may join.
    pub join_tokens: BTreeMap<NodeId, JoinToken>,
    /// The level in force.
    pub level: Level,
    /// The levels that frontends have announced.
    pub levels: BTreeMap<NodeId, Levels>,
    /// The highest id ever given to a frontend. Ids are never reused.
    pub newest_node: NodeId,
    pub modules: BTreeMap<ModuleDigest, Installed>,
    pub uploads: BTreeMap<ModuleDigest, Upload>,
    pub rules: Rules,
    /// The schema version of the rows under each module name. A name has none before its first
    /// activation.
    pub schemas: BTreeMap<String, u32>,
    /// The place of the default module.
    pub default: Place,
    /// The places of modules beside it, by name. An empty place means the same as none.
    pub beside: BTreeMap<String, Place>,
    /// The module with which the cluster was founded, while the history has it. Applying never
    /// reads it.
    pub first_module: Option<ModuleDigest>,
    /// The removal of a module's rows that is under way.
    pub purge: Option<Purge>,
    pub settings: BTreeMap<String, String>,
    pub timekeeping: Timekeeping,
    pub holds: Holds,
    /// Users, roles and tokens. They change rarely, so all versions of the tables share them.
    pub accounts: Arc<Accounts>,
}

/// The token with which a frontend may join once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct JoinToken {
    /// The SHA-256 of the token. It has 128 random bits, so the hash needs no salt.
    pub sha256: [u8; 32],
    /// The time from which the token is invalid, in microseconds since 1970.
    pub expires_us: u64,
}
codec!(struct JoinToken { sha256, expires_us });

/// Allows or forbids a reader of the tables to wait until the active module is compiled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    /// Reading may wait. Nothing else needs this thread.
    ForCompiler,
    /// Reading must not wait, because the thread applies the log. See [`Modules::load_to_apply`].
    Not,
}

/// An installed or retired module.
#[derive(Clone)]
pub struct Installed {
    pub manifest: ModuleManifest,
    pub description: Arc<Description>,
    pub api: Option<Arc<Api>>,
    /// The acknowledgements of frontends. `None` means that the frontend can run the module, a text
    /// is the reason why it cannot.
    pub acknowledgements: BTreeMap<NodeId, Option<String>>,
    /// The verified signature, if the module was installed with one.
    pub signed: Option<Signed>,
    /// The LSN at which the module was retired, if it was.
    pub retired: Option<Lsn>,
    /// The release whose program contains the module, if a frontend has recorded one.
    pub shipped: Option<String>,
}

/// A scheduled activation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scheduled {
    /// The LSN of the entry that scheduled the activation.
    pub since: Lsn,
    /// The name of the user who scheduled the activation.
    pub caller: String,
    /// The order. It contains an LSN, or a delay that ends at [`time_us`](Self::time_us).
    pub order: ActivationRequest,
    /// The due time, in microseconds since 1970 by leaders' clocks. `None` if it is due at an LSN.
    pub time_us: Option<u64>,
}
codec!(struct Scheduled { since, caller, order, time_us });

/// An unfinished upload of a module file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Upload {
    pub chunks: u32,
    pub size_bytes: u64,
    /// The LSN of the chunk that was uploaded last.
    pub touched: Lsn,
}
codec!(struct Upload { chunks, size_bytes, touched });

/// A migration in steps: the rows of the active module's store are converted to its schema while
/// the module already serves clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Migration {
    /// The LSN of the activation that began the migration.
    pub since: Lsn,
    /// The schema version of the rows that are not migrated yet.
    pub from: u32,
    /// The number of steps taken.
    pub steps: u64,
    /// The position at which the next step begins. `None` at the start.
    pub cursor: Option<Vec<u8>>,
    /// The reason why the last step failed. The migration then waits for another activation.
    pub stopped: Option<String>,
}
codec!(struct Migration { since, from, steps, cursor, stopped });

/// A removal of all rows of a module that is no longer installed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Purge {
    /// The LSN of the command that began the removal.
    pub since: Lsn,
    /// The name of the module.
    pub name: String,
    /// The key in the state at which the next step begins.
    pub next: Bytes,
}
codec!(struct Purge { since, name, next });

/// An attempt to activate a module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Activation {
    /// The LSN of the entry in which the attempt was made.
    pub lsn: Lsn,
    /// The position of the command in the entry, or [`SCHEDULED_INDEX`] for a scheduled activation.
    pub index: u32,
    /// The time of the attempt, in microseconds since 1970 by the leader's clock.
    pub time_us: u64,
    /// The name of the user who ordered the activation.
    pub caller: String,
    /// The module that was active before.
    pub from: Option<ModuleDigest>,
    /// The module to activate.
    pub to: ModuleDigest,
    /// The schema version of the rows before. `None` if the module's name was new.
    pub schema_from: Option<u32>,
    /// The schema version of the module to activate. `None` if it is not installed.
    pub schema_to: Option<u32>,
    /// The outcome, with the reason if the attempt failed.
    pub outcome: Outcome,
}
codec!(struct Activation {
    lsn, index, time_us, caller, from, to, schema_from, schema_to, outcome,
});

impl Activation {
    /// Returns the module, if the attempt made it the first active one of the cluster.
    pub fn first_module(&self) -> Option<ModuleDigest> {
        (self.has_switched() && self.from.is_none()).then_some(self.to)
    }

    /// Returns whether this records a deactivation: the module stays in both `from` and `to`, and
    /// there is no schema after it.
    pub fn has_deactivated(&self) -> bool {
        matches!(self.outcome, Outcome::Applied(_)) && self.schema_to.is_none()
    }

    /// Returns whether the attempt made another module active.
    pub fn has_switched(&self) -> bool {
        matches!(self.outcome, Outcome::Applied(_)) && self.from != Some(self.to)
    }
}

impl Registry {
    /// Reads the tables of a state and loads its active modules.
    pub fn load(view: &dyn View, modules: &Modules, wait: Wait) -> Result<Self, LoadError> {
        let mut tables = Self {
            cluster: rows::find(view, &keys::CLUSTER)?,
            membership: read_membership(view)?,
            frontends: rows::map(view, keys::FRONTENDS, rows::node)?,
            join_nonces: rows::map(view, keys::JOIN_NONCES, rows::node)?,
            join_tokens: rows::map(view, keys::JOIN_TOKENS, rows::node)?,
            level: rows::find(view, &keys::LEVEL)?.unwrap_or_default(),
            levels: rows::map(view, keys::LEVELS, rows::node)?,
            newest_node: rows::find(view, &keys::NEWEST_NODE)?.unwrap_or_default(),
            modules: read_modules(view)?,
            uploads: rows::map(view, keys::UPLOADS, rows::module)?,
            rules: Rules::load(view, modules)?,
            schemas: rows::map(view, keys::SCHEMAS, rows::name)?,
            default: Place::default(),
            beside: BTreeMap::new(),
            first_module: Activation::load_all(view, None)?
                .iter()
                .find_map(Activation::first_module),
            purge: rows::find(view, &keys::PURGE)?,
            settings: rows::map(view, keys::SETTINGS, rows::name)?,
            timekeeping: rows::find(view, &Timekeeping::KEY)?.unwrap_or_default(),
            holds: rows::find(view, &keys::HOLDS)?.unwrap_or_default(),
            accounts: Arc::new(Accounts::load(view)?),
        };
        modules.check_level(tables.level).map_err(crate::wasm::LoadError::Fault)?;
        if wait == Wait::ForCompiler {
            tables.prepare_rules(view, modules);
        }
        tables.default = tables.load_place(view, None, modules, wait)?;
        for name in tables.module_names() {
            let place = tables.load_place(view, Some(name.as_str()), modules, wait)?;
            if place.active.is_some() || place.paused.is_some() || place.scheduled.is_some() {
                tables.beside.insert(name, place);
            }
        }
        Ok(tables)
    }

    /// Reads only the tables that decide which rules are installed and can be used.
    pub fn load_for_rules(view: &dyn View, modules: &Modules) -> Result<Self, ViewError> {
        Ok(Self {
            membership: read_membership(view)?,
            frontends: rows::map(view, keys::FRONTENDS, rows::node)?,
            modules: read_modules(view)?,
            uploads: rows::map(view, keys::UPLOADS, rows::module)?,
            rules: Rules::load(view, modules)?,
            settings: rows::map(view, keys::SETTINGS, rows::name)?,
            ..Self::default()
        })
    }

    fn load_place(
        &self,
        view: &dyn View,
        at: Option<&str>,
        modules: &Modules,
        wait: Wait,
    ) -> Result<Place, LoadError> {
        let mut place = Place::load(view, at)?;
        if let Some((digest, schema, since)) = rows::find(view, &keys::at(at, &keys::ACTIVE))? {
            let installed = self.modules.get(&digest).ok_or(LoadError::Unknown(digest))?;
            // A snapshot needs all its active modules at once, so none may displace another.
            modules.keep_also(digest);
            let (manifest, get) = (&installed.manifest, |key: &[u8]| view.get(key));
            let module = match wait {
                Wait::ForCompiler => {
                    modules.load(manifest, self.level, CompilePriority::Normal, get)?
                }
                Wait::Not => modules.load_to_apply(manifest, self.level, get)?,
            };
            let name = &installed.description.name;
            let scan = |range: Range<'_>, rows| view.scan(range, rows, usize::MAX);
            place.first_job = jobs::first(name, None, scan)?;
            place.active = Some(Active { module, digest, schema, since, is_beside: at.is_some() });
        }
        Ok(place)
    }

    /// Names a module for people: by name and version, or by its digest if it is unknown.
    pub fn module_name(&self, digest: ModuleDigest) -> String {
        self.modules.get(&digest).map_or_else(
            || format!("module {}", digest.short()),
            |Installed { description, .. }| match self.is_rule(description) {
                true => format!("rule '{}@{}'", description.name, description.version),
                false => format!("module '{}@{}'", description.name, description.version),
            },
        )
    }

    /// Returns the levels that a frontend has announced. If it has announced none, returns
    /// only the first level.
    pub fn levels_of(&self, node: NodeId) -> Levels {
        self.levels.get(&node).copied().unwrap_or(Levels::FIRST)
    }

    /// Returns the frontends, also observers, that have joined and do not know a level.
    pub fn lacking(&self, level: Level) -> Vec<NodeId> {
        let joined = self.frontends.iter().filter(|(_, frontend)| frontend.has_joined());
        let mut nodes: BTreeSet<NodeId> = joined.map(|(node, _)| *node).collect();
        nodes.extend(self.membership.membership().voter_ids());
        nodes.into_iter().filter(|node| !self.levels_of(*node).contain(level)).collect()
    }
}

impl Installed {
    /// Returns a module without acknowledgements.
    pub fn new(manifest: ModuleManifest, description: Arc<Description>) -> Self {
        let api = Api::of_description(&manifest.description).map(Arc::new);
        let (acknowledgements, signed, retired, shipped) = Default::default();
        Self { manifest, description, api, acknowledgements, signed, retired, shipped }
    }
}

impl Scheduled {
    /// Returns whether the activation waits for the conversion of its tables, and for no time.
    pub fn is_converting(&self) -> bool {
        self.order.when == ActivationTime::Now
    }

    /// Returns whether the activation takes effect with the entry at `lsn` and `time_us`.
    pub fn is_due(&self, lsn: Lsn, time_us: u64) -> bool {
        match (self.time_us, self.order.when) {
            (Some(due_us), _) => time_us >= due_us,
            (None, ActivationTime::AtLsn(due)) => lsn >= due,
            (None, ActivationTime::Now) => false,
            (None, ActivationTime::After(_)) => true,
        }
    }

    /// Returns whether the activation waits for the end of a pause, because a leap may have passed
    /// over its time.
    pub fn waits_after_leap(&self, level: Level, timekeeping: &Timekeeping) -> bool {
        let (Some(pause), Some(due_us)) = (timekeeping.pause, self.time_us) else { return false };
        level.has(Feature::JobsWaitAfterLeap) && pause.has_made_due(self.since, due_us)
    }

    /// Describes the due time for people.
    pub fn due(&self) -> String {
        match (self.time_us, self.order.when) {
            (Some(due_us), _) => format!("at {} UTC", format_time(due_us.cast_signed())),
            (None, ActivationTime::AtLsn(lsn)) => format!("at LSN {lsn}"),
            (None, ActivationTime::Now) => "when its tables are converted".to_owned(),
            (None, ActivationTime::After(_)) => "at once".to_owned(),
        }
    }
}

impl Activation {
    /// Returns all attempts in a place, the oldest first.
    pub fn load_all(view: &dyn View, place: Option<&str>) -> Result<Vec<Self>, ViewError> {
        let all = rows::map(view, &keys::at(place, keys::HISTORY), |key| Ok(key.rest().to_vec()))?;
        Ok(all.into_values().collect())
    }

    /// Returns the newest attempt that made another module active in a place.
    pub fn newest_switch(view: &dyn View, place: Option<&str>) -> Result<Option<Self>, ViewError> {
        rows::find_back(view, &keys::at(place, keys::HISTORY), Self::has_switched)
    }
}

fn read_modules(view: &dyn View) -> Result<BTreeMap<ModuleDigest, Installed>, ViewError> {
    let mut modules = BTreeMap::new();
    let manifests = rows::map(view, keys::MANIFESTS, rows::module)?;
    let mut retired = rows::map(view, keys::RETIRED, rows::module)?;
    let mut signed = rows::map(view, keys::SIGNATURES, rows::module)?;
    let mut shipped = rows::map(view, keys::SHIPPED, rows::module)?;
    for (digest, manifest) in manifests {
        let ModuleManifest { description, .. } = &manifest;
        let description = rows::unpack(&keys::manifest(digest), description)?;
        let mut installed = Installed::new(manifest, Arc::new(description));
        installed.retired = retired.remove(&digest);
        installed.signed = signed.remove(&digest);
        installed.shipped = shipped.remove(&digest);
        modules.insert(digest, installed);
    }
    let read_key = |key: &mut Reader<'_>| Ok((rows::module(key)?, rows::node(key)?));
    for ((digest, node), refusal) in rows::map(view, keys::ACKNOWLEDGEMENTS, read_key)? {
        if let Some(module) = modules.get_mut(&digest) {
            module.acknowledgements.insert(node, refusal);
        }
    }
    Ok(modules)
}

/// Reads the membership of a state. An empty state has the default membership.
pub fn read_membership(view: &dyn View) -> Result<StoredMembership, ViewError> {
    let stored = rows::find(view, &keys::MEMBERSHIP)?;
    Ok(stored.map(|RaftType(membership)| membership).unwrap_or_default())
}
