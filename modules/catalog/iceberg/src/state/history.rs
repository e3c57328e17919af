//! The histories of tables: their snapshots in the order in which they were committed.
//!
//! A history has an id, and gives each snapshot the next *number*. `HISTORY` stores the snapshots
//! by number, and `SNAPSHOTS` finds the number for a snapshot id.

use quorate_guest::{ReadStore, Table, WriteStore};

use self::notes::{NOTES, TABLE_REFS};
use super::keys::{HISTORY, SNAPSHOTS};
use super::model::Commit;
use crate::shared::keys::tag;

pub mod notes;
pub(crate) mod rows;

/// The times at which snapshots were last a head, by history and snapshot id.
pub const USED: Table<(u64, i64), u64> = Table::new(tag::USED);

/// Adds a snapshot to a history under a new number. The history may still have an expired snapshot
/// with the same id, whose rows have not been removed yet. The new snapshot replaces that one.
pub fn add(store: &mut dyn WriteStore, history: u64, number: u64, commit: &Commit) {
    let id = (history, commit.snapshot.id);
    if let Some(expired) = SNAPSHOTS.get(store, &id) {
        HISTORY.delete(store, &(history, expired));
        NOTES.delete(store, &id);
    }
    SNAPSHOTS.put(store, &id, &number);
    HISTORY.put(store, &(history, number), commit);
}

/// Returns a snapshot of a history.
pub fn find(store: &dyn ReadStore, history: u64, id: i64) -> Option<Commit> {
    let number = SNAPSHOTS.get(store, &(history, id))?;
    HISTORY.get(store, &(history, number))
}

/// Removes the expired snapshots `ids` from a history. A snapshot with the number `end` or a higher
/// one stays: it was added again under the same id after the expiry.
pub fn remove(store: &mut dyn WriteStore, history: u64, ids: &[i64], end: u64) {
    for id in ids {
        let id = (history, *id);
        if let Some(number) = SNAPSHOTS.get(store, &id).filter(|number| *number < end) {
            SNAPSHOTS.delete(store, &id);
            USED.delete(store, &id);
            NOTES.delete(store, &id);
            HISTORY.delete(store, &(history, number));
        }
    }
}

/// Removes the first snapshots of a history, at most `rows_max`. Returns true if there may be more.
pub fn remove_first(store: &mut dyn WriteStore, history: u64, rows_max: usize) -> bool {
    let rows: Vec<_> = HISTORY.scan_prefix(store, &history).take(rows_max).collect();
    for (key, commit) in &rows {
        SNAPSHOTS.delete(store, &(history, commit.snapshot.id));
        USED.delete(store, &(history, commit.snapshot.id));
        NOTES.delete(store, &(history, commit.snapshot.id));
        HISTORY.delete(store, key);
    }
    TABLE_REFS.delete(store, &history);
    rows.len() == rows_max
}
