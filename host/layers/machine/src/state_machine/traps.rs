//! Remembers why this frontend has ended the latest calls of modules.
//!
//! An outcome only says that a call was ended, because the reason can differ between frontends and
//! releases. The frontend that answers a client adds the reason from here. Applying only writes to
//! this memory, and a restart empties it.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use super::Machine;
use super::registry::Migration;
use crate::types::Lsn;
use crate::wasm::{ModuleLine, TracedCall};

/// Maximum number of reasons that are kept for commands, and for migrations. A further one replaces
/// the oldest of its kind.
const TRAPS_MAX: usize = 256;

/// The place in the log at which a call was ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrapSite {
    /// A command of the module, by its LSN and the hash of its payload.
    Command(Lsn, [u8; 32]),
    /// The migration within the activation at this LSN.
    Activation(Lsn),
    /// A step of a migration, by the LSN at which the migration began and the number of the step.
    Step(Lsn, u64),
}

impl TrapSite {
    /// Returns the site of a command of the module.
    pub fn command(lsn: Lsn, payload: &[u8]) -> Self {
        Self::Command(lsn, blake3::hash(payload).into())
    }

    /// Returns the site of the step at which a migration stands.
    pub fn step(migration: &Migration) -> Self {
        Self::Step(migration.since, migration.steps)
    }

    fn kind(self) -> usize {
        usize::from(matches!(self, Self::Command(..)))
    }
}

/// Reasons with their sites, the oldest first.
type Reasons = VecDeque<(TrapSite, String)>;

/// The latest reasons. Clones share them.
#[derive(Clone, Default)]
pub struct Traps {
    /// Commands have a list of their own, so that clients cannot displace the rare others.
    kinds: Arc<Mutex<[Reasons; 2]>>,
}

impl Traps {
    pub fn note(&self, site: TrapSite, reason: String) {
        let reasons = &mut self.kinds.lock()[site.kind()];
        if reasons.len() == TRAPS_MAX {
            reasons.pop_front();
        }
        reasons.push_back((site, reason));
    }

    /// Notes the reason if the calls of a command of the host end with a failed migration.
    /// `migration` is the stepped one that is under way after the command.
    pub fn note_migration(&self, lsn: Lsn, migration: Option<&Migration>, calls: Vec<TracedCall>) {
        let last = calls.into_iter().next_back();
        let Some(TracedCall { export: export @ ("migrate" | "check"), ended: Some(why), .. }) =
            last
        else {
            return;
        };
        let stopped = migration.filter(|migration| migration.stopped.is_some());
        self.note(
            stopped.map_or(TrapSite::Activation(lsn), TrapSite::step),
            format!("{export}: {why}"),
        );
    }

    fn find(&self, site: TrapSite) -> Option<String> {
        let reasons = &self.kinds.lock()[site.kind()];
        reasons.iter().rfind(|(at, _)| *at == site).map(|(_, reason)| reason.clone())
    }
}

impl Machine {
    /// Returns why a call was ended, if this process has run it recently. The text of a panic can
    /// contain stored data.
    pub fn trap(&self, site: TrapSite) -> Option<String> {
        self.shared.modules.traps.find(site)
    }

    /// Returns the latest traces and traps of modules and rules in this process, the oldest first.
    /// They can contain stored data.
    pub fn module_lines(&self) -> Vec<ModuleLine> {
        self.shared.modules.log().lines()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_displace_the_oldest_command_and_no_migration() {
        let traps = Traps::default();
        traps.note(TrapSite::Activation(Lsn(0)), "migration".to_owned());
        let command = |number: usize| TrapSite::command(Lsn(1), &number.to_be_bytes());
        (0..=TRAPS_MAX).for_each(|number| traps.note(command(number), number.to_string()));
        assert_eq!(traps.find(command(0)), None);
        assert_eq!(traps.find(command(1)).as_deref(), Some("1"));
        assert_eq!(traps.find(TrapSite::Activation(Lsn(0))).as_deref(), Some("migration"));
    }
}
