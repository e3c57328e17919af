//! Stores what SQL and rules need to know about snapshots besides their summaries.
//!
//! A *history* is the list of a table's snapshots in the state. Each applied commit passes its
//! [`SummaryExtension`] to [`record`], which stores the table's branches and tags, and a *note* for
//! each snapshot that is more than a plain append to `main`: one with deletes, a staged one, or a
//! compaction. A merge uses the notes to learn that two snapshots have the same rows.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 106 | history id, snapshot id | [`SnapshotNote`] |
//! | 107 | history id | [`Branches`] |
//!
//! `table.history` is the id of the history, and the number that its next snapshot gets. A
//! `Summary` is what a command tells about a commit, because `apply` reads no metadata file.

use quorate_guest::{ReadStore, Table, WriteStore, codec, versioned};

use super::rows::{Deleted, NewCounts};
use crate::format::metadata::proven::Proven;
use crate::format::metadata::summary_extension::{
    DESCRIBED_MAX, RefList, SummaryExtension, TIMES_MAX,
};
use crate::format::metadata::{SnapshotSummary, Summary};
use crate::shared::keys::tag;
use crate::state::keys::SNAPSHOTS;
use crate::state::model::Object;

/// The notes on snapshots. A note ends with its snapshot.
pub const NOTES: Table<(u64, i64), SnapshotNote> = Table::new(tag::SNAPSHOT_NOTES);
/// The branches and tags of histories. A history that only earlier releases wrote has no row.
pub const TABLE_REFS: Table<u64, Branches> = Table::new(tag::TABLE_REFS);

/// The facts in which a snapshot differs from a plain append to `main`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SnapshotNote {
    pub deleted: Deleted,
    /// True if the snapshot did not become current at its own time.
    pub is_staged: bool,
    /// The times, in milliseconds, at which the snapshot became current, as by a rollback, each
    /// after the LSN of that commit. Empty if the snapshot became current only at its own time.
    pub times: Vec<(u64, i64)>,
    /// For a compaction: the last ancestor that has changed rows. That snapshot may have expired.
    pub rows_from: Option<i64>,
    /// For a [`Proven`] compaction: the last ancestor that is no such compaction.
    pub proven_from: Option<i64>,
}
versioned!(struct SnapshotNote {
    2 = { deleted, is_staged, times, rows_from, proven_from },
    was 1 = FirstNote,
});

/// A [`SnapshotNote`] up to release 0.4.0.
struct FirstNote {
    deleted: Deleted,
    is_staged: bool,
    times: Vec<(u64, i64)>,
    rows_from: Option<i64>,
}
codec!(struct FirstNote { deleted, is_staged, times, rows_from });

impl From<FirstNote> for SnapshotNote {
    fn from(FirstNote { deleted, is_staged, times, rows_from }: FirstNote) -> Self {
        Self { deleted, is_staged, times, rows_from, proven_from: None }
    }
}

/// The Iceberg branches and tags of a table, and the point in its history at which notes begin.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Branches {
    pub list: RefList,
    /// From the snapshot with this number on, a missing note means a plain append. An earlier
    /// snapshot may lack its note only because none was recorded.
    pub noted_from: u64,
}
versioned!(struct Branches { 1 = { list, noted_from } });

/// Returns [`Branches::noted_from`] of a table, or `u64::MAX` if its history has no such row.
pub fn noted_from(store: &dyn ReadStore, table: &Object) -> u64 {
    TABLE_REFS.get(store, &table.history.0).map_or(u64::MAX, |found| found.noted_from)
}

/// Returns whether two heads are the same snapshot, or differ only by compactions. The snapshots
/// between the heads may have expired.
pub fn have_same_rows(store: &dyn ReadStore, history: u64, a: Option<i64>, b: Option<i64>) -> bool {
    let origin = |head: Option<i64>| head.map(|id| origin_of_rows(store, history, id));
    a == b || origin(a) == origin(b)
}

/// Returns the parent of a compaction, and `None` for any other snapshot.
fn compacted(snapshot: &SnapshotSummary) -> Option<i64> {
    snapshot.parent_id.filter(|parent| *parent >= 0 && snapshot.operation == "replace")
}

/// Returns [`SnapshotNote::rows_from`] of a compaction, and the id of any other snapshot.
pub(crate) fn origin_of_rows(store: &dyn ReadStore, history: u64, id: i64) -> i64 {
    NOTES.get(store, &(history, id)).and_then(|note| note.rows_from).unwrap_or(id)
}

/// Returns the oldest snapshot for which the catalog vouches that it has the rows of this one.
pub fn proven_origin(store: &dyn ReadStore, history: u64, id: i64) -> i64 {
    NOTES.get(store, &(history, id)).and_then(|note| note.proven_from).unwrap_or(id)
}

/// Stores the summary extension of a commit. The history of `table` has the new snapshots.
pub fn record(store: &mut dyn WriteStore, table: &Object, summary: &Summary, counts: &NewCounts) {
    let SummaryExtension { mut times, refs, .. } = summary.summary_extension();
    let (history, end) = table.history;

    // A command describes only its last `DESCRIBED_MAX` snapshots. If it adds more, an earlier
    // snapshot without a note is no longer known to be plain.
    if let Some(list) = refs {
        let added = summary.added.len();
        let old = if added <= DESCRIBED_MAX { TABLE_REFS.get(store, &history) } else { None };
        let noted_from = old.map_or(end - added.min(DESCRIBED_MAX) as u64, |old| old.noted_from);
        TABLE_REFS.put(store, &history, &Branches { list, noted_from });
    }

    let stamped = |times: Option<Vec<i64>>| {
        times.into_iter().flatten().map(|time_ms| (table.changed.lsn, time_ms))
    };
    let mut counts = counts.clone();
    for (snapshot, later_count) in summary.added.iter().zip((0..summary.added.len()).rev()) {
        let id = snapshot.id;
        // A restore of release 0.2.3 or earlier may have stored a draft without facts.
        let is_described = summary.has_facts() && later_count < DESCRIBED_MAX;
        let parent = if is_described { compacted(snapshot) } else { None };
        let rows_from = parent.map(|parent| origin_of_rows(store, history, parent));
        // `Proven` says that the compactor has compared the old rows with the new ones.
        let proven = if parent.is_some() && summary.carries::<Proven>() { parent } else { None };
        let deleted = counts.remove(&id).unwrap_or_default();
        let times = times.remove(&id);
        let note = SnapshotNote {
            deleted,
            is_staged: times.is_some(),
            times: stamped(times).collect(),
            rows_from,
            proven_from: proven.map(|parent| proven_origin(store, history, parent)),
        };
        if note != SnapshotNote::default() {
            NOTES.put(store, &(history, id), &note);
        }
    }

    // The remaining counts and times are about snapshots that were in the history before.
    for id in times.keys() {
        counts.entry(*id).or_default();
    }
    for (id, deleted) in counts {
        if SNAPSHOTS.contains(store, &(history, id)) {
            let mut note =
                SnapshotNote { deleted, ..NOTES.get(store, &(history, id)).unwrap_or_default() };
            note.times.extend(stamped(times.remove(&id)));
            note.times.drain(..note.times.len().saturating_sub(TIMES_MAX));
            NOTES.put(store, &(history, id), &note);
        }
    }
}
