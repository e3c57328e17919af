//! Counts how often in a row an engine has declined the scheduled compaction of a table.
//!
//! For example, the compactor in Quorate's Python package declines a table with equality deletes.
//! Such a task ends as done, because another attempt would not help. But each further compaction is
//! due only when the table has gained twice as many small files, so several declines in a row mean
//! that files pile up. The table then counts as failing, which raises the alert for failing tasks.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 127 | warehouse id, id of a table | [`Declines`] |
//!
//! A `Lease` names one attempt: the number of a task, and that of the attempt at it. Each `table`
//! is a key of `DECLINES`.

use quorate_guest::{ReadStore, Table, WriteStore, versioned};

use super::model::Lease;
use super::queue::FAILING;
use crate::shared::keys::tag;

pub const DECLINES: Table<(u64, u64), Declines> = Table::new(tag::DECLINES);
/// The number of declined tables of a catalog among which the failing ones are counted.
const COUNTED_MAX: usize = 1000;

/// The present series of declined compactions of one table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Declines {
    /// The attempt that has declined last.
    last: Lease,
    times: u64,
}
versioned!(struct Declines { 1 = { last, times } });

/// Records that an attempt has declined its table. Each task counts once, however often its
/// attempts report a decline.
pub fn note(store: &mut dyn WriteStore, table: (u64, u64), attempt: Lease) {
    let times = match DECLINES.get(store, &table) {
        Some(earlier) if earlier.last.task == attempt.task => earlier.times,
        Some(earlier) => earlier.times + 1,
        None => 1,
    };
    DECLINES.put(store, &table, &Declines { last: attempt, times });
}

/// Records that a scheduled compaction is done. If its last attempt has not declined the table, the
/// series of declines has ended, and the count is removed.
pub fn completed(store: &mut dyn WriteStore, table: (u64, u64), attempt: Lease) {
    if DECLINES.get(store, &table).is_some_and(|declines| declines.last != attempt) {
        DECLINES.delete(store, &table);
    }
}

/// Forgets the declines of a table that somebody else has compacted, or that needs no compaction.
pub fn forget(store: &mut dyn WriteStore, table: (u64, u64)) {
    if DECLINES.contains(store, &table) {
        DECLINES.delete(store, &table);
    }
}

pub fn is_failing(store: &dyn ReadStore, table: (u64, u64)) -> bool {
    DECLINES.get(store, &table).is_some_and(|declines| declines.times >= FAILING)
}

/// Returns the number of failing tables in a catalog.
pub fn count_failing(store: &dyn ReadStore, warehouse: u64) -> u64 {
    let declined = DECLINES.scan_prefix(store, &warehouse).take(COUNTED_MAX);
    declined.filter(|(_, declines)| declines.times >= FAILING).count() as u64
}
