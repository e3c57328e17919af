//! The tags that restores and merges create, and the jobs that remove them.
//!
//! An [`Ending`] is the payload of such a job, and also determines the name of its tag:
//!
//! - `running_restore_<number>` keeps the restored point in time while a restore runs in steps.
//!   After an idle hour, the job removes the tag and the restore's stored drafts.
//! - `before_restore_<lsn>` keeps the state before a restore for seven days, for an undo.
//!
//! The tags of a merge have `merge` in place of `restore`. `apply::restore` creates the tags and
//! runs the jobs.
//!
//! A *moment* is a point in time. A *draft* is the stored pointer to a new metadata file that waits
//! for the last step. `TAG_ORDER` lists the tags by warehouse and LSN.

use quorate_guest::{Codec, Job, Key, ReadStore, Table, WriteStore, codec};

use super::model::{DRAFTS, RESTORES};
use crate::shared::keys::tag;
use crate::state::moments::{TAG_ORDER, TAGS};

/// The time without a step after which a restore is given up, in microseconds: an hour.
pub const IDLE_US: u64 = 3_600_000_000;
/// The time for which a restore can be undone in any case, in microseconds: seven days.
pub const UNDO_US: u64 = 7 * 24 * IDLE_US;

/// The tags that restores have created, by warehouse, name of the user and name of the tag. Such a
/// tag counts against a limit for its user, and not against the catalog's limit on tags. The value
/// is true for the tag of an undo.
pub const RESTORE_TAGS: Table<(u64, String, String), bool> = Table::new(tag::RESTORE_TAGS);

/// The work of a job. Its codec numbers differ from those of `Removal`, so that no payload decodes
/// as both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ending {
    /// Gives up a restore.
    Restore {
        /// Its number.
        number: u64,
    },
    /// Drops the tag with which a restore can be undone.
    Undo {
        /// The id of the warehouse.
        warehouse: u64,
        /// The moment before the restore.
        lsn: u64,
    },
}
codec!(enum Ending { 10 = Restore { number }, 11 = Undo { warehouse, lsn } });

impl Ending {
    /// Returns the key of the job.
    pub fn key(&self) -> Vec<u8> {
        let mut key = vec![tag::RESTORES];
        match *self {
            Self::Restore { number } => number.encode_key(&mut key),
            Self::Undo { warehouse, lsn } => (warehouse, lsn).encode_key(&mut key),
        }
        key
    }

    /// Adds the job, or gives it another time.
    pub fn plan(&self, store: &mut dyn WriteStore, due_us: u64) {
        store.put_job(&Job { key: self.key(), due_us, payload: self.pack() });
    }

    /// Returns the name of the tag. It gets a suffix if a user has taken this one.
    pub fn tag(&self) -> String {
        self.tag_of("restore")
    }

    fn tag_of(&self, noun: &str) -> String {
        match self {
            Self::Restore { number } => format!("running_{noun}_{number}"),
            Self::Undo { lsn, .. } => format!("before_{noun}_{lsn}"),
        }
    }

    /// Returns a name for the tag of a restore or merge that no other one has.
    pub(crate) fn free_tag(&self, store: &dyn ReadStore, warehouse: u64, noun: &str) -> String {
        let others = (2_u64..).map(|number| format!("{}-{number}", self.tag_of(noun)));
        let mut names = std::iter::once(self.tag_of(noun)).chain(others);
        let free = names.find(|name| !TAGS.contains(store, &(warehouse, name.clone())));
        free.expect("the number of tags has a limit")
    }

    /// Returns the name of the tag, if it exists with this moment.
    pub(crate) fn find_tag(
        &self,
        store: &dyn ReadStore,
        warehouse: u64,
        lsn: u64,
    ) -> Option<String> {
        // A user's own tag may have a similar name, and must not be dropped in its place.
        let (plain, stems) = (self.tag(), [self.tag(), self.tag_of("merge")]);
        let has_stem = |name: &str| stems.iter().any(|it| name.split('-').next() == Some(it));
        let is_of_restore = |name: &String| {
            let user = TAGS.get(store, &(warehouse, name.clone())).map(|tag| tag.user);
            user.is_some_and(|user| RESTORE_TAGS.contains(store, &(warehouse, user, name.clone())))
        };

        let names = TAG_ORDER.scan_prefix(store, &(warehouse, lsn)).map(|((.., name), _)| name);
        // The tags of earlier releases have the plain name, and no row in `RESTORE_TAGS`.
        names.filter(|it| *it == plain || has_stem(it) && is_of_restore(it)).max()
    }

    /// Removes the rows. Returns the warehouse and the name of the tag that the caller must drop.
    pub(crate) fn finish(&self, store: &mut dyn WriteStore) -> Option<(u64, String)> {
        let (warehouse, lsn) = match *self {
            Self::Undo { warehouse, lsn } => (warehouse, lsn),
            Self::Restore { number } => {
                let restore = RESTORES.get(store, &number)?;
                RESTORES.delete(store, &number);
                DRAFTS.delete_prefix(store, &number);
                (restore.warehouse, restore.at.lsn)
            }
        };
        self.find_tag(store, warehouse, lsn).map(|name| (warehouse, name))
    }
}
