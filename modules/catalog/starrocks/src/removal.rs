//! Removes the rows of dropped objects in steps.
//!
//! A removal begins with `DROP .. FORCE`, or when the object's day in the [`bin`](super::bin) ends.
//! A database may have millions of rows in the store, and removing them at once would stop all
//! other statements for seconds. So the first step removes only [`STEP_ROWS`] rows, which is enough
//! for most objects. For the other rows it adds a job, which removes the same number each time it
//! runs. Ids are never reused, so a new object with the same name does not see the old rows.

use quorate_guest::store::prefix_end;
use quorate_guest::{Failure, Job, Key, WriteStore, versioned};

use crate::colocation;
use crate::keys::{
    GROUPS, MEMBERS, OBJECT_NAMES, OBJECTS, PARTITIONS, REMOVALS, ROWS, SCHEDULES, SPANS,
    SYNCHRONOUS,
};
use crate::shared::grants::{self, INTERNAL, Securable};
use crate::shared::refusal;

/// The number of rows that one step removes. Other commands wait while a step runs.
const STEP_ROWS: u32 = 128;

/// The id that stands for all tables of a database.
pub const ALL_TABLES: u64 = 0;

/// A removal that is not finished.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Removal {
    /// The lowest key that may still exist.
    pub next: Vec<u8>,
}
versioned!(struct Removal { 1 = { next } });

/// Begins to remove the rows and grants that belong to a database. The caller has removed the
/// record and name of the database itself.
pub fn remove_database(store: &mut dyn WriteStore, database: u64) {
    step(store, (database, ALL_TABLES), &[]);
    grants::removal::begin(store, &Securable::database(INTERNAL, database).content());
}

/// Begins to remove the partitions of a table, which also leaves its colocation group.
pub fn remove_partitions(store: &mut dyn WriteStore, (database, table): (u64, u64)) {
    colocation::leave(store, (database, table));
    step(store, (database, table), &[]);
}

/// Continues the removal that a job's key names.
///
/// # Errors
/// Fails if the key is not one of this module's jobs.
pub fn run_job(store: &mut dyn WriteStore, mut key: &[u8]) -> Result<(), Failure> {
    let removed = <(u64, u64)>::decode_key(&mut key).map_err(|_| refusal::unknown_job())?;
    if let Some(Removal { next }) = REMOVALS.get(store, &removed) {
        step(store, removed, &next);
    }
    Ok(())
}

/// Removes at most [`STEP_ROWS`] rows from the key `next` on, which is empty in the first step. If
/// more are left, adds a job for them.
fn step(store: &mut dyn WriteStore, removed: (u64, u64), next: &[u8]) {
    let mut rows_left = STEP_ROWS;
    for low in prefixes(removed) {
        let high = prefix_end(&low);
        let deletion = store.delete_some(low.as_slice().max(next), &high, rows_left);
        rows_left = rows_left.saturating_sub(u32::try_from(deletion.rows).unwrap_or(u32::MAX));
        if let Some(next) = deletion.next {
            let mut key = Vec::new();
            removed.encode_key(&mut key);
            REMOVALS.put(store, &removed, &Removal { next });
            store.put_job(&Job { key, due_us: 0, payload: Vec::new() });
            return;
        }
    }
    if !next.is_empty() {
        REMOVALS.delete(store, &removed);
    }
}

/// Returns the key prefixes of the rows to remove, in ascending order.
fn prefixes((database, table): (u64, u64)) -> Vec<Vec<u8>> {
    match table {
        ALL_TABLES => vec![
            OBJECTS.prefix(&database),
            OBJECT_NAMES.prefix(&database),
            PARTITIONS.prefix(&database),
            SPANS.prefix(&database),
            ROWS.prefix(&database),
            SCHEDULES.prefix(&database),
            SYNCHRONOUS.prefix(&database),
            MEMBERS.prefix(&database),
            GROUPS.prefix(&database),
        ],
        _ => {
            let table = (database, table);
            vec![
                PARTITIONS.prefix(&table),
                SPANS.prefix(&table),
                ROWS.prefix(&table),
                SCHEDULES.prefix(&table),
                SYNCHRONOUS.prefix(&table),
            ]
        }
    }
}
