//! The records of an atomic publish (a *publication*), which makes more changes than fit into a
//! command visible at one LSN. Large restores and merges use it; `apply::publication` runs it.
//!
//! 1. A [`Lock`] stops the other writers of what it changes, while its [`lease`] lasts.
//! 2. Each step tries a [`PublicationBatch`] of changes, with privileges and rules. The rows that
//!    they would write go into the [`layer`], which only later steps read.
//! 3. One command makes the layer visible to all readers.
//! 4. The batches are *settled*: they run on the state itself, as of the LSN of that command.
//!    Readers notice nothing, because the layer has the result. Then lock and layer go.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 140 | `0` | all [`Lock`]s, so that a request finds them with one read |
//! | 141 | number | [`Publication`] |
//! | 142 | number, index | [`PublicationBatch`] |
//! | 143 | number, key of a row | its value in the layer, or none if it is deleted |
//! | 145 | number | [`PublicationLease`] |
//!
//! A *layer* is a set of changed rows that is stored apart from the state. A *tag* in the table
//! above is the first byte of a key. The *levels* of a database are the names of its parents and
//! its own. A *document* is a metadata file, and a `Swap` points a table to a new one.

use quorate_guest::{Caller, ReadStore, Table, WriteStore, codec, versioned};

use self::lease::PublicationLease;
use super::command::{Action, Named, Swap};
use super::model::Object;
use super::records::merge::MergedDocument;
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::Findings;
use crate::shared::grants::Securable;
use crate::shared::keys::tag;
use crate::shared::model::Stamp;

pub mod layer;
pub mod lease;

/// The locks, under the key 0.
pub const LOCKS: Table<u8, Vec<Lock>> = Table::new(tag::LOCKS);
/// The publications by number, also for some time after their end.
pub const PUBLICATIONS: Table<u64, Publication> = Table::new(tag::PUBLICATIONS);
/// The batches that are not settled, by the number of their publication and their index.
pub const BATCHES: Table<(u64, u64), PublicationBatch> = Table::new(tag::BATCHES);

/// The lock of a publication, which keeps other writers from the objects that the publication
/// changes. A catalog has at most one lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lock {
    /// The number of the publication.
    pub number: u64,
    pub warehouse: u64,
    /// The levels of the database that contains all changes, such as `["shop"]` for `RESTORE
    /// DATABASE shop`. The list is empty if the changes may be anywhere in the catalog.
    pub levels: Vec<String>,
    /// The LSN and time of step 3, from which readers see the layer. `None` before that step.
    pub visible: Option<Stamp>,
}
versioned!(struct Lock { 1 = { number, warehouse, levels, visible } });

/// The progress of a publication. It has ended if it has no lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Publication {
    /// The number, name and roles of the user who makes the changes.
    pub user: (u64, String, Vec<u64>),
    pub began_us: u64,
    /// The name of a catalog tag, as `CREATE TAG` makes one, such as `running_restore_7`. The tag
    /// keeps the point in time that the publication reads, so that its snapshots and files are not
    /// deleted meanwhile. The tag is dropped when the lock ends.
    pub tag: String,
    /// The number of batches that were tried, and of those that are settled.
    pub tried: u64,
    pub settled: u64,
    /// The first warnings of commit rules.
    pub warnings: Vec<String>,
    /// The reason for which it was given up.
    pub refusal: Option<Refusal>,
    /// The encoded progress of the restore or merge (`restore::large::Large`).
    pub work: Vec<u8>,
}
versioned!(struct Publication {
    1 = { user, began_us, tag, tried, settled, warnings, refusal, work }
});

/// The changes of one step, which fit into one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicationBatch {
    pub edits: Vec<PublicationEdit>,
    /// The first of the ids that the step has reserved for the edits. Settling starts at this id,
    /// and so assigns the same ids that the layer has.
    pub first_id: u64,
    pub warnings: Vec<Warning>,
}
versioned!(struct PublicationBatch { 1 = { edits, first_id, warnings } });

/// The objection of a commit rule that only warns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Warning {
    pub on: Securable,
    pub object: String,
    pub rule: String,
    pub message: String,
}
codec!(struct Warning { on, object, rule, message });

/// One of several changes that take effect together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicationEdit {
    /// The start of the message if the change is refused, such as `Cannot merge table db.t`.
    pub heading: String,
    pub portable: PortableChange,
}
codec!(struct PublicationEdit { heading, portable });

/// A change that can be written down before the earlier changes have run. For example, `Enter`
/// names its database by levels, because an earlier change may create that database, whose id is
/// not known until then.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PortableChange {
    /// Runs a command as it is.
    Run(Action),
    /// Commits a document to the present version of its table or view.
    Commit(Box<Swap>),
    /// Frees the name of an object that is renamed later, so that objects can swap their names.
    Vacate(Named),
    /// Renames or recovers an object into the namespace that has these levels by then.
    Enter { levels: Vec<String>, action: Action },
    /// Commits a document with the content of a branch, to the version that the swap names.
    Merge(Box<MergedDocument>),
    /// Changes nothing. If a merge has put another table or view under an old name, commit rules
    /// compare the new object with this record of the old one.
    Compare(Box<Object>),
    /// Changes nothing. The next edit renames a table into a database with other row checks, such
    /// as `rule.rows`. A command cannot read manifests, so this edit gives the commit rules the
    /// results of those checks for the table's existing rows.
    Inspected(Box<Findings>),
}
codec!(enum PortableChange {
    0 = Run(action),
    1 = Commit(swap),
    2 = Vacate(object),
    3 = Enter { levels, action },
    4 = Merge(merged),
    5 = Compare(predecessor),
    6 = Inspected(findings),
});

impl Lock {
    /// Returns all locks.
    pub fn all(store: &dyn ReadStore) -> Vec<Self> {
        LOCKS.get(store, &0).unwrap_or_default()
    }

    /// Returns the lock of a publication that has not ended.
    pub fn of(store: &dyn ReadStore, number: u64) -> Option<Self> {
        Self::all(store).into_iter().find(|lock| lock.number == number)
    }

    /// Returns the lock in a warehouse.
    pub fn within(store: &dyn ReadStore, warehouse: u64) -> Option<Self> {
        Self::all(store).into_iter().find(|lock| lock.warehouse == warehouse)
    }

    /// Stores or removes the lock of a publication.
    pub fn save(store: &mut dyn WriteStore, number: u64, lock: Option<Self>) {
        let mut all = Self::all(store);
        all.retain(|other| other.number != number);
        all.extend(lock);
        if all.is_empty() { LOCKS.delete(store, &0) } else { LOCKS.put(store, &0, &all) }
    }

    /// Returns its publication.
    pub fn publication(&self, store: &dyn ReadStore) -> Publication {
        PUBLICATIONS.get(store, &self.number).expect("a publication outlasts its lock")
    }

    /// Returns whether the lease has run out, so that the lock gives way to any writer. The lock of
    /// a visible publication never does, because its batches must still be settled.
    pub fn has_lapsed(&self, store: &dyn ReadStore, now_us: u64) -> bool {
        let PublicationLease { stepped_us, length_us, .. } =
            PublicationLease::of(store, self.number);
        // `stepped_us` is the time of the last step, which has renewed the lease.
        self.visible.is_none() && now_us >= stepped_us + length_us
    }

    /// Returns the refusal for a change that must wait.
    pub fn refusal(&self) -> Refusal {
        let number = self.number;
        let mut message = format!(
            "Restore or merge {number} is changing this catalog, so nothing was changed. Try again \
             when it has ended: see quorate.restores"
        );
        // Before step 3 of the list above, the publication can still be given up.
        if self.visible.is_none() {
            message += &format!(
                ". If its client is gone, it gives way soon. Its user can run RESUME RESTORE \
                 {number}, and an administrator CANCEL RESTORE {number}"
            );
        }
        Refusal::new(Reason::Busy, message)
    }
}

impl Publication {
    /// Returns the user who makes the changes.
    pub fn caller(&self) -> Caller {
        let (id, name, roles) = self.user.clone();
        Caller { id, name, roles }
    }
}
