//! Schedules the jobs that remove rows which are no longer needed.
//!
//! A *job* is work that the catalog does later, in a log entry of its own. A [`Removal`] is its
//! payload; this file adds and cancels jobs, and does not run them. A *history* is the list of a
//! table's snapshots in the state, and a *moment* is a point in time that a tag or the retention
//! keeps.
//!
//! A dropped table can be recovered for a day. Then a job removes its rows: a history may have many
//! thousands of them, and removing them at once would stop all other commands. A table that was
//! dropped with `purge` leaves one row, which says that its folder can be deleted. All this
//! waits as long as a moment needs the table.
//!
//! A *staged* table has folders reserved for a commit that will create it. An *undo row* has a
//! value from before a change. A *binding* attaches a commit rule to an object. In a record,
//! `history.0` is the id of the history.

use quorate_guest::{Codec, Job, Key, ReadStore, WriteStore, codec};

use super::keys::{DEFINITIONS, DROPPED, Levels, OBJECTS, OWNERS};
use super::model::owner::Holder;
use super::model::{Dropped, Object};
use super::records::jobs;
use crate::shared::digest::digest;
use crate::shared::keys::tag;
pub use crate::shared::model::RECOVERABLE_US;

/// The time for which a staged table keeps its folders, in microseconds: three days. After that,
/// `quorate lake clean` takes its first files for garbage.
pub const STAGED_US: u64 = 3 * RECOVERABLE_US;
/// The number of expired snapshots that one job removes, in steps.
const JOB_SNAPSHOTS: usize = 1000;

/// The work of a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Removal {
    /// Ends the time in which a dropped object can be recovered.
    Dropped {
        /// The id of the warehouse.
        warehouse: u64,
        /// The levels of the namespace.
        levels: Vec<String>,
        /// The name.
        name: String,
        /// The id of the object.
        id: u64,
    },
    /// Removes a whole history.
    History {
        /// The id of the history.
        history: u64,
    },
    /// Removes snapshots from a history.
    Snapshots {
        /// The id of the history.
        history: u64,
        /// The ids of the snapshots.
        ids: Vec<i64>,
        /// The sequence number that the history's next snapshot had when these snapshots expired. A
        /// snapshot that was added again since has this number or a higher one, and so stays.
        end: u64,
    },
    /// Drops what is in dropped warehouses and namespaces.
    Content,
    /// Frees the folders of a staged table that was never created.
    Staged {
        /// The id of the staged table.
        id: u64,
    },
    /// Removes the undo rows that no moment needs.
    Moments {
        /// The id of the warehouse.
        warehouse: u64,
    },
    /// Removes a whole history of a table, unless a moment needs it.
    UnheldHistory {
        /// The id of the table.
        id: u64,
        /// The id of the history.
        history: u64,
    },
    /// Does a job of maintenance.
    Maintenance(jobs::Job),
    /// Allows to uninstall a commit rule, unless a binding uses it.
    Rule {
        /// The name and version.
        rule: String,
    },
}
codec!(enum Removal {
    0 = Dropped { warehouse, levels, name, id },
    1 = History { history },
    2 = Snapshots { history, ids, end },
    3 = Content,
    4 = Staged { id },
    5 = Moments { warehouse },
    6 = UnheldHistory { id, history },
    13 = Maintenance(job),
    16 = Rule { rule },
});

impl Removal {
    /// Returns the removal of the history that a table or view has.
    pub fn history_of(object: &Object) -> Self {
        Self::UnheldHistory { id: object.id, history: object.history.0 }
    }

    /// Returns the key of the job. The key must not have 16 bytes, because the jobs of the internal
    /// catalog have keys of that length.
    pub(super) fn key(&self) -> Vec<u8> {
        let mut key = Vec::new();
        match self {
            Removal::Dropped { id, .. } => (tag::DROPPED, *id).encode_key(&mut key),
            Removal::Moments { warehouse } => (tag::JOURNALS, *warehouse).encode_key(&mut key),
            Removal::History { history } | Removal::UnheldHistory { history, .. } => {
                (tag::HISTORY, *history).encode_key(&mut key)
            }
            Removal::Snapshots { history, ids, end } => {
                let first = ids.first().copied().unwrap_or_default();
                (tag::SNAPSHOTS, *history, *end, first).encode_key(&mut key);
            }
            Removal::Staged { id } => (tag::STAGED, *id).encode_key(&mut key),
            Removal::Maintenance(job) => job.key(&mut key),
            Removal::Rule { rule } => {
                key.push(tag::BINDING_RULES);
                key.extend(digest(rule.as_bytes()));
            }
            Removal::Content => key.push(tag::DROPPED_PLACES),
        }
        key
    }
}

/// Adds a job that runs as soon as the waiting commands have run.
pub fn begin(store: &mut dyn WriteStore, removal: &Removal) {
    begin_at(store, 0, removal);
}

/// Adds a job that runs at this time.
pub fn begin_at(store: &mut dyn WriteStore, due_us: u64, removal: &Removal) {
    store.put_job(&Job { key: removal.key(), due_us, payload: removal.pack() });
}

/// Removes the job that would end the time in which an object can be recovered.
pub fn cancel(store: &mut dyn WriteStore, id: u64) {
    let mut key = Vec::new();
    (tag::DROPPED, id).encode_key(&mut key);
    store.delete_job(&key);
}

/// The key of a dropped table or view.
pub(crate) type DroppedKey = (u64, Levels, String, u64);

/// Returns the dropped table or view with this id.
pub fn dropped(store: &dyn ReadStore, id: u64) -> Option<(DroppedKey, Dropped)> {
    // The row with a dropped object's folders also has its name, which the key needs.
    let owner = OWNERS.get(store, &id)?;
    let Holder::Dropped { levels, name } = owner.holder else { return None };
    let key = (owner.warehouse, Levels(levels), name, id);
    DROPPED.get(store, &key).map(|dropped| (key, dropped))
}

/// Continues the removals that have waited because a moment needed this record.
pub fn resume(store: &mut dyn WriteStore, held: &Object) {
    // A purged table has no definition, and its time in the recycle bin is over.
    let mut dropped = dropped(store, held.id);
    if dropped.is_some() && !DEFINITIONS.contains(store, &held.id) {
        dropped = None;
    }

    // The history must stay if the live or recoverable table still uses it.
    let in_recycle_bin = dropped.as_ref().map(|(_, dropped)| dropped.object.clone());
    let present = in_recycle_bin.or_else(|| OBJECTS.get(store, &held.id));
    if present.is_none_or(|present| present.history.0 != held.history.0) {
        begin(store, &Removal::history_of(held));
    }

    if let Some(((warehouse, Levels(levels), name, id), Dropped { at, .. })) = dropped {
        let removal = Removal::Dropped { warehouse, levels, name, id };
        begin_at(store, at.time_us + RECOVERABLE_US, &removal);
    }
}

/// Adds jobs that remove expired snapshots from a history. `end` is the number that its next
/// snapshot will have.
pub fn expire(store: &mut dyn WriteStore, (history, end): (u64, u64), ids: &[i64]) {
    for ids in ids.chunks(JOB_SNAPSHOTS) {
        begin(store, &Removal::Snapshots { history, ids: ids.to_vec(), end });
    }
}
