//! Stores the [annexes](Annex) of commits beside the history. A plain append writes no row.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 106 | history id, snapshot id | [`Note`] |
//! | 107 | history id | [`Branches`] |

use quorate_guest::{ReadStore, Table, WriteStore, versioned};

use super::rows::{Deleted, NewCounts};
use crate::iceberg::format::metadata::Summary;
use crate::iceberg::format::metadata::annex::{Annex, DESCRIBED_MAX, RefList, TIMES_MAX};
use crate::iceberg::state::keys::SNAPSHOTS;
use crate::iceberg::state::model::Object;
use crate::shared::keys::tag;

/// The notes on snapshots. A note ends with its snapshot.
pub const NOTES: Table<(u64, i64), Note> = Table::new(tag::SNAPSHOT_NOTES);
/// The branches and tags of histories. A history that only earlier releases wrote has no row.
pub const BRANCHES: Table<u64, Branches> = Table::new(tag::BRANCHES);

/// The facts in which a snapshot differs from a plain append to `main`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Note {
    pub deleted: Deleted,
    /// True if the snapshot did not become current at its own time.
    pub is_staged: bool,
    /// The LSNs and the other times, in milliseconds, at which the snapshot became current.
    pub times: Vec<(u64, i64)>,
}
versioned!(struct Note { 1 = { deleted, is_staged, times } });

/// The facts about a whole history.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Branches {
    pub list: RefList,
    /// The number of the first snapshot from which each one without a note is plain.
    pub noted_from: u64,
}
versioned!(struct Branches { 1 = { list, noted_from } });

/// Returns [`Branches::noted_from`] of a table.
pub fn noted_from(store: &dyn ReadStore, table: &Object) -> u64 {
    BRANCHES.get(store, &table.history.0).map_or(u64::MAX, |found| found.noted_from)
}

/// Stores the annex of a commit. The history of `table` has the new snapshots.
pub fn record(store: &mut dyn WriteStore, table: &Object, summary: &Summary, counts: &NewCounts) {
    let (Annex { mut times, refs, .. }, (history, end)) = (summary.annex(), table.history);
    if let Some(list) = refs {
        let added = summary.added.len();
        let old = BRANCHES.get(store, &history).filter(|_| added <= DESCRIBED_MAX);
        let noted_from = old.map_or(end - added.min(DESCRIBED_MAX) as u64, |old| old.noted_from);
        BRANCHES.put(store, &history, &Branches { list, noted_from });
    }
    let stamped = |times: Option<Vec<i64>>| {
        times.into_iter().flatten().map(|time_ms| (table.changed.lsn, time_ms))
    };
    let mut counts = counts.clone();
    for id in summary.added.iter().map(|one| one.id) {
        let (deleted, times) = (counts.remove(&id).unwrap_or_default(), times.remove(&id));
        let note = Note { deleted, is_staged: times.is_some(), times: stamped(times).collect() };
        if note != Note::default() {
            NOTES.put(store, &(history, id), &note);
        }
    }
    // The other snapshots were in the history before.
    times.keys().for_each(|id| _ = counts.entry(*id).or_default());
    for (id, deleted) in counts {
        if SNAPSHOTS.contains(store, &(history, id)) {
            let mut note = Note { deleted, ..NOTES.get(store, &(history, id)).unwrap_or_default() };
            note.times.extend(stamped(times.remove(&id)));
            note.times.drain(..note.times.len().saturating_sub(TIMES_MAX));
            NOTES.put(store, &(history, id), &note);
        }
    }
}
