//! Counts the rows that a reader gets from a snapshot: the rows of its data files, less the rows
//! that its delete files hide.
//!
//! In a snapshot's summary, `total-records` counts the rows of the data files. Subtracting
//! `total-position-deletes` is wrong after a compaction. The compaction drops the deleted rows, but
//! may keep the delete files, which then *dangle*: they hide nothing, yet the total still counts
//! them. So the count of each snapshot is derived from the count of its parent.
//!
//! Only the files can tell how many rows an equality delete removes, or whether two files delete
//! the same row. So a count is an estimate while the snapshot has any delete file.
//!
//! For example, a snapshot with 100 rows in its data files and 10 position deletes has 10 *hidden*
//! rows, and readers get 90. [`of_commit`] counts while a commit is applied, and
//! [`notes`](super::notes) stores the result. *Stated* numbers are those that the writer has given.
//!
//! `table.history.0` is the id under which the state stores a table's snapshots. A *note* is the
//! row in `NOTES` of a snapshot that is more than a plain append.

use std::collections::BTreeMap;

use quorate_guest::{ReadStore, codec};

use super::find;
use super::notes::{NOTES, noted_from};
use crate::format::metadata::summary_extension::{DESCRIBED_MAX, Deletes};
use crate::format::metadata::{SnapshotSummary, Summary};
use crate::state::keys::{HISTORY, RECENT, SNAPSHOTS};
use crate::state::model::{Kind, Object};

/// The effect of the delete files of a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deleted {
    /// The counts of the writer, [completed](Self::complete).
    pub stated: Deletes,
    /// The number of rows in the data files that position deletes hide.
    hidden: u64,
    /// The value of `hidden` in the parent snapshot.
    hidden_before: u64,
    /// The error of the summary: the number by which its total of position deletes exceeds the
    /// corrected total in `stated`. Later writers inherit the error, so it is stored to correct
    /// their totals too.
    excess: u64,
}
codec!(struct Deleted { stated, hidden, hidden_before, excess });

impl Default for Deleted {
    fn default() -> Self {
        Self { stated: Deletes::NONE, hidden: 0, hidden_before: 0, excess: 0 }
    }
}

impl Deleted {
    /// Completes the `stated` counts of a child of this snapshot. Fills in the totals that the
    /// child's writer has left out, and corrects a total that still counts replaced deletion
    /// vectors. Returns the child's `excess`.
    fn complete(&self, stated: &mut Deletes) -> u64 {
        let Deletes { added_positions: added, removed_positions: removed, .. } = *stated;
        let plus = |total: Option<u64>, more| total.unwrap_or(0).saturating_add(more);
        stated.equalities.get_or_insert(plus(self.stated.equalities, stated.added_equalities));
        let continued = plus(self.stated.positions, added).saturating_sub(removed);
        let total = stated.positions.unwrap_or(continued);

        // `listed` is the number of deletes by the manifest list. It is more reliable than the
        // summary, but adds up position and equality deletes. So it is used only if there are no
        // equality deletes, and if it lies between the added deletes and the total.
        let is_usable = |rows: &u64| stated.equalities == Some(0) && (added..=total).contains(rows);
        let positions = match stated.listed.filter(is_usable) {
            Some(listed) => {
                stated.removed_positions = continued.saturating_sub(listed);
                listed
            }
            // The total is too high by just the parent's error, so the writer has inherited that
            // error. Use the corrected count.
            None if total.checked_sub(self.excess) == Some(continued) => continued,
            None => total,
        };

        stated.positions = Some(positions);
        total - positions
    }

    /// Returns the counts of `snapshot`, derived from those of its parent. `parent` is `None` if
    /// the parent's counts are unknown.
    fn after(parent: Option<Self>, snapshot: &SnapshotSummary, mut stated: Deletes) -> Self {
        let excess = parent.unwrap_or_default().complete(&mut stated);
        let Deletes { added_positions: added, removed_positions: removed, .. } = stated;
        let positions = stated.positions.unwrap_or(0);
        let [written, dropped] =
            [snapshot.added_records, snapshot.deleted_records].map(|rows| rows.unwrap_or(0));
        let records = snapshot.total_records.unwrap_or(u64::MAX);
        let kept = records.saturating_sub(written);

        // Without the parent's count, assume that each position delete of the parent hid one row.
        // If that gives more deletes than the parent had rows, deletes must dangle, and the guess
        // is 0.
        let guessed = Some(positions.saturating_add(removed).saturating_sub(added));
        let guessed = guessed.filter(|rows| *rows <= kept.saturating_add(dropped)).unwrap_or(0);
        let hidden_before = parent.map_or(guessed, |parent| parent.hidden);

        let hidden = if snapshot.operation == "replace" {
            // A compaction keeps the visible rows, so the rows that it drops were hidden ones.
            hidden_before.saturating_add(written).saturating_sub(dropped)
        } else if dropped == 0 {
            // No data file was dropped. A new deletion vector repeats the deletes of the vector
            // that it replaces, so only the difference hides further rows. If more deletes were
            // removed than added, the surplus was dangling, and no row comes back.
            hidden_before.saturating_add(added.saturating_sub(removed))
        } else {
            // Data files were dropped, and the removed deletes count as theirs. The other old
            // deletes can hide at most the rows that were kept.
            hidden_before.saturating_sub(removed).min(kept).saturating_add(added)
        };
        Self { stated, hidden: hidden.min(positions).min(records), hidden_before, excess }
    }

    /// Returns the number of rows that readers get.
    pub fn total_rows(&self, snapshot: &SnapshotSummary) -> Option<u64> {
        Some(snapshot.total_records?.saturating_sub(self.hidden))
    }

    /// Returns the number of rows that the snapshot removes, with data files or by position.
    pub fn deleted_rows(&self, snapshot: &SnapshotSummary) -> Option<u64> {
        let dropped = snapshot.deleted_records.or((self.hidden > self.hidden_before).then_some(0));
        Some(dropped?.saturating_add(self.hidden).saturating_sub(self.hidden_before))
    }

    /// Returns whether the count of rows is exact, which it is only if the snapshot has no deletes.
    pub fn is_exact(&self) -> bool {
        [self.stated.positions, self.stated.equalities] == [Some(0); 2]
    }
}

/// The counts that a commit brings, by snapshot. A new snapshot without an entry has no deletes.
pub type NewCounts = BTreeMap<i64, Deleted>;

/// Counts the snapshots of a commit. `table` is the record whose history the commit continues.
pub fn of_commit(store: &dyn ReadStore, table: Option<&Object>, summary: &Summary) -> NewCounts {
    // A command describes only its last `DESCRIBED_MAX` snapshots.
    let added = summary.added.iter().rev().take(DESCRIBED_MAX);
    let added: BTreeMap<_, _> = added.map(|one| (one.id, one)).collect();
    let noted = |id: i64| Some(NOTES.get(store, &(table?.history.0, id))?.deleted);

    let mut counts = NewCounts::new();
    for (id, stated) in summary.summary_extension().deletes {
        let after_parent = |snapshot: &SnapshotSummary| {
            let parent = snapshot.parent_id.and_then(|id| counts.get(&id).copied().or(noted(id)));
            Deleted::after(parent, snapshot, stated)
        };
        let stored = || Some(after_parent(&find(store, table?.history.0, id)?.snapshot));
        let deleted = match added.get(&id) {
            Some(snapshot) => Some(after_parent(snapshot)),
            None if stated == Deletes::NONE => Some(Deleted::default()),
            None => noted(id).or_else(stored),
        };
        counts.extend(deleted.map(|deleted| (id, deleted)));
    }
    counts
}

/// The size of a table, as far as its writers have stated it.
#[derive(Clone, Copy, Default)]
pub struct TableTotals {
    pub rows: Option<u64>,
    /// False if the number of rows is an estimate, and `None` if there is no number.
    pub is_exact: Option<bool>,
    pub bytes: Option<u64>,
}

impl TableTotals {
    /// Returns the size of a table at its current snapshot. A view has none.
    pub fn of(store: &dyn ReadStore, object: &Object) -> Self {
        match (object.kind, object.current) {
            (Kind::View, _) => Self::default(),
            (Kind::Table, None) => Self { rows: Some(0), is_exact: Some(true), bytes: Some(0) },
            (Kind::Table, Some(id)) => Self::at(store, object, id).unwrap_or_default(),
        }
    }

    fn at(store: &dyn ReadStore, table: &Object, id: i64) -> Option<Self> {
        let number = SNAPSHOTS.get(store, &(table.history.0, id))?;
        let snapshot = HISTORY.get(store, &(table.history.0, number))?.snapshot;
        let deleted = NOTES.get(store, &(table.history.0, id)).map(|note| note.deleted);

        // Without a note, the count is exact only if the snapshot is known to have no deletes.
        // From the snapshot with the number `noted_from` on, a missing note means no deletes.
        // Format version 1 has no delete files.
        let is_plain = || match noted_from(store, table) {
            _ if table.format == 1 => true,
            // Only earlier releases have written this history, and they made no notes.
            u64::MAX => {
                RECENT.get(store, &table.id).and_then(|recent| recent.size?.delete_files) == Some(0)
            }
            first => first <= number,
        };
        let rows = deleted.unwrap_or_default().total_rows(&snapshot);
        let is_exact = rows.map(|_| deleted.map_or_else(is_plain, |one| one.is_exact()));
        Some(Self { rows, is_exact, bytes: snapshot.total_bytes })
    }
}
