//! Commands for levels: which levels a frontend knows, and the step to a higher one.
//!
//! A new release of the program also knows the levels of earlier ones. Frontends are therefore
//! upgraded one by one while the old level stays in force, and each announces its levels. One entry
//! raises the level. The messages here keep the words of release 0.1.0: see [`refuse`].

use quorate_wire::Codec;

use super::host::{Halt, Host, refuse};
use crate::state_machine::keys;
use crate::state_machine::place::Active;
use crate::types::{Feature, Level, Levels, NodeId};
use crate::wasm::Fault;

impl Host<'_> {
    /// Records which levels a frontend knows.
    pub fn announce_levels(&mut self, node: NodeId, levels: Levels) -> Result<u64, Halt> {
        if !self.registry.frontends.contains_key(&node) {
            return Err(refuse(format!("frontend {node} is not registered")));
        }
        if levels.oldest > levels.newest {
            return Err(refuse(format!("{levels} is not a valid range of engine epochs")));
        }
        if self.registry.levels_of(node) == levels {
            return Ok(0);
        }
        self.put(keys::levels(node), levels.pack());
        self.registry.levels.insert(node, levels);
        Ok(1)
    }

    /// Puts level `to` in force, from the next command on, and removes the acknowledgements of all
    /// modules. Refused unless `from` is in force, `to` is higher, and all frontends know `to`.
    pub fn raise_level(&mut self, from: Level, to: Level) -> Result<u64, Halt> {
        let now = self.registry.level;
        if now != from {
            return Err(refuse(format!("engine epoch {now} is in force, not {from}")));
        }
        if to <= now {
            return Err(refuse(format!(
                "engine epoch {now} is in force already, and only a higher one can follow, not {to}"
            )));
        }
        let unable: Vec<NodeId> = if now.has(Feature::LevelCheckOfObservers) {
            self.registry.lacking(to)
        } else {
            // The frontend that proposes has checked the others.
            let voters = self.registry.membership.membership().voter_ids();
            voters.filter(|node| !self.registry.levels_of(*node).contain(to)).collect()
        };
        let unable: Vec<String> = unable.iter().map(NodeId::to_string).collect();
        if !unable.is_empty() {
            return Err(refuse(format!(
                "frontends {} cannot run engine epoch {to}; start a newer release of the program \
                 there",
                unable.join(", ")
            )));
        }
        self.modules.check_level(to)?;
        let mut loaded = Vec::new();
        for active in self.registry.active_modules() {
            let target = self.registry.installed(active.digest).map_err(Halt::Refused)?;
            let module =
                self.modules.load_to_apply(&target.manifest, to, |key| self.overlay.get(key));
            let module = module.map_err(|error| Fault(error.to_string()))?;
            loaded.push(Active { module, ..active.clone() });
        }
        for active in loaded {
            let place = self.registry.place_mut(active.place());
            place.active = Some(active);
        }
        // Acknowledgements were given for the old level only. The active module already runs at the
        // new one.
        let modules: Vec<_> = self.registry.modules.keys().copied().collect();
        modules.into_iter().for_each(|digest| self.forget_acknowledgements(digest));
        self.put(keys::LEVEL, to.pack());
        self.registry.level = to;
        self.raise_accounts(from, to);

        // A restore at an earlier level could store no hold, so a copy would send from now on.
        let is_restored = self.registry.cluster.is_some_and(|(_, generation)| generation.0 > 1);
        if is_restored && !from.has(Feature::Outboxes) && to.has(Feature::Outboxes) {
            self.registry.holds.hold_outboxes(None);
            self.put(keys::HOLDS, self.registry.holds.pack());
        }
        Ok(1)
    }
}
