//! The record of each recovery: the new generation, where it began, its first frontend and the
//! reason.
//!
//! One command writes the record and nothing changes it later, so every later backup contains it.

use std::collections::BTreeMap;

use quorate_wire::codec;

use super::{Published, keys, rows};
use crate::types::{Generation, LogPosition, Lsn, NodeId, View, ViewError};
use crate::wasm::History;

/// The number of log entries that a recovery writes: a membership, and the command that begins the
/// new generation.
const RECOVERY_ENTRIES: u64 = 2;

/// A recovery after a lost majority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovery {
    /// The LSN of the command that recorded the recovery.
    pub lsn: Lsn,
    /// The time of the recovery, in microseconds since 1970, by the clock of the recovery tool.
    pub time_us: u64,
    /// The generation that began.
    pub generation: Generation,
    /// The first frontend of that generation.
    pub node: NodeId,
    /// The address of that frontend.
    pub address: String,
    /// The reason for the recovery.
    pub note: String,
}
codec!(struct Recovery { lsn, time_us, generation, node, address, note });

impl Recovery {
    /// Returns all recoveries, the oldest first.
    pub fn load_all(view: &dyn View) -> Result<Vec<Self>, ViewError> {
        Ok(rows::map(view, keys::RECOVERIES, rows::number)?.into_values().collect())
    }

    /// Returns the last LSN that the recovery has kept of the generation before.
    pub(crate) fn kept(&self) -> u64 {
        self.lsn.0.saturating_sub(RECOVERY_ENTRIES)
    }

    /// Returns whether the recovery discarded the entry at `position`. This is so if the entry
    /// belongs to an earlier generation and comes after the last entry that the recovery kept.
    pub fn has_removed(&self, position: &LogPosition) -> bool {
        self.generation > position.generation
            && position.lsn.0.saturating_add(RECOVERY_ENTRIES) > self.lsn.0
    }
}

/// Returns the last LSN that was kept from each generation that a recovery has ended. A recovery
/// raises the generation by one. Where the records do not fit that, nothing is known.
fn kept(recoveries: &[Recovery]) -> BTreeMap<u64, u64> {
    let (mut ends, mut begun) = (BTreeMap::new(), None);
    for Recovery { generation, lsn, .. } in recoveries {
        let ended = generation.0.saturating_sub(1);
        if begun.is_none_or(|begun| begun == ended) {
            ends.insert(ended, lsn.0.saturating_sub(RECOVERY_ENTRIES));
        }
        begun = Some(generation.0);
    }
    ends
}

impl History for Published {
    fn generation(&self) -> u64 {
        self.registry.cluster.map_or(0, |(_, generation)| generation.0)
    }

    fn ends(&self) -> Result<BTreeMap<u64, u64>, ViewError> {
        let mut ends = match self.generation() {
            ..=1 => BTreeMap::new(),
            _ => kept(&Recovery::load_all(&*self.view)?),
        };
        ends.insert(self.generation(), self.position.lsn().0);
        Ok(ends)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generation_is_known_up_to_the_last_entry_that_its_recovery_kept() {
        let recoveries = [(2, 12), (3, 30), (6, 50)].map(|(generation, lsn)| Recovery {
            lsn: Lsn(lsn),
            time_us: 0,
            generation: Generation(generation),
            node: NodeId(lsn),
            address: String::new(),
            note: String::new(),
        });
        assert_eq!(kept(&recoveries), BTreeMap::from([(1, 10), (2, 28)]));
        let position = |lsn| LogPosition { generation: Generation(1), lsn: Lsn(lsn) };
        assert_eq!([10, 11].map(|lsn| recoveries[0].has_removed(&position(lsn))), [false, true]);
    }
}
