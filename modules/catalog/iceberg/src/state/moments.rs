//! The earlier states of a catalog, for time travel, restores and branches.
//!
//! A *moment* (*point in time* in the manual) is the state after all commands with one LSN. A
//! *document* is a metadata file. `docs/internals/moments.md` has the design.
//!
//! While a catalog has a retention or a tag, a [`Recorder`] stores the earlier value of each
//! changed name, namespace, object and definition as an *undo row*. The value at a moment is that
//! of the first undo row after it, or else the present one. [`Past`] is a store that reads so, and
//! the code for the present works on it unchanged.
//!
//! The Iceberg branches and the full properties of a table are only in its document. So a commit
//! carries their earlier values, which become undo rows too. [`table_at`] puts them into the newest
//! document, in which [`keep`] has left all that they refer to. [`prune`] removes the rows that no
//! moment needs.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 32 | warehouse id | [`Journal`] |
//! | 33 | warehouse id, name | [`Tag`] |
//! | 34 | warehouse id, LSN, name | index of tag 33 and of held backups: the time of the moment |
//! | 35 | changed key, LSN of the change | [`Undo`] |
//! | 36 | warehouse id, LSN, changed key | index of tag 35: the time of the change |
//! | 37 | object id, [`line`](Held::line) | [`Held`] |
//! | 38 | warehouse id, object id | LSN before which the table is erased |
//! | 39 | object id, history id, part | none: only a changed key, for the parts of a document |
//!
//! In this table, a numbered *tag* is the first byte of a key. Elsewhere a tag is a [`Tag`]: a name
//! that keeps a moment of the whole catalog. An *object* is a table or view, and its *definition*
//! has its columns and properties. A *history id* (`history.0`) names a table's list of snapshots.
//! A table is *erased* if `ERASE TABLE` has removed it from earlier moments. A `Stamp` is an LSN
//! with its time.

use quorate_guest::{Table, versioned};

use super::model::{Kind, Object};
pub use crate::format::maintenance::RETENTION;
use crate::shared::keys::{Tail, tag};
use crate::shared::model::Stamp;
pub use crate::state::records::holds::{HELD, Held};

mod past;
pub mod prune;
mod resolve;
pub mod shown;
mod tables;
pub mod undo;

pub use past::{Past, changed};
pub use resolve::{Moment, is_kept, resolve};
pub(crate) use resolve::{as_of, has_changed};
pub(crate) use tables::{HEADS, NO_JOURNAL, REFS_TOLD_MAX, records_at, refs_at};
pub use tables::{held_until, keep, may_remove, needed, newest, record_commit, table_at};
pub use undo::Recorder;

/// The journals by warehouse. A warehouse without history has none.
pub const JOURNALS: Table<u64, Journal> = Table::new(tag::JOURNALS);
/// The tags by warehouse and name.
pub const TAGS: Table<(u64, String), Tag> = Table::new(tag::TAGS);
/// The times of the tags by warehouse, LSN and name.
pub const TAG_ORDER: Table<(u64, u64, String), u64> = Table::new(tag::TAG_ORDER);
/// The undo rows by [`undo::key`].
pub const UNDO: Table<Tail, Undo> = Table::new(tag::UNDO);
/// The times of the undo rows by warehouse, LSN and changed key.
pub const UNDO_ORDER: Table<(u64, u64, Tail), u64> = Table::new(tag::UNDO_ORDER);
/// The LSNs before which no moment has a table, by warehouse and object id.
pub const ERASED: Table<(u64, u64), u64> = Table::new(tag::ERASED);

/// The record of which moments a warehouse keeps, and of the job that removes the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Journal {
    /// The time for which all moments are kept, in microseconds; 0 if only those of tags are.
    pub retention_us: u64,
    /// The lowest LSN and the earliest time that the retention keeps. They only grow.
    pub floor: Stamp,
    /// The number of tags.
    pub tags: u64,
    /// The highest LSN of a tag or a held backup.
    pub last_tag: Option<u64>,
    /// The LSN of the last change of tags, retention or erasures.
    pub version: u64,
    /// The LSN and the changed key of the next undo row that a job examines.
    pub swept: (u64, Vec<u8>),
    /// True if there is such a job.
    pub has_job: bool,
}
versioned!(struct Journal { 1 = { retention_us, floor, tags, last_tag, version, swept, has_job } });

impl Journal {
    /// Returns whether any moment is kept. If not, jobs are removing the rest.
    pub fn is_on(&self) -> bool {
        self.retention_us > 0 || self.last_tag.is_some()
    }
}

/// A moment that is kept under a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tag {
    /// The moment.
    pub at: Stamp,
    /// The name of the user who created the tag.
    pub user: String,
    /// The time of creation.
    pub created: Stamp,
}
versioned!(struct Tag { 1 = { at, user, created } });

/// The value of a key before a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undo {
    /// The time of the change, in microseconds since 1970.
    pub time_us: u64,
    /// The stored bytes, or `None` if the key did not exist.
    pub value: Option<Vec<u8>>,
}
versioned!(struct Undo { 1 = { time_us, value } });

impl Held {
    /// Returns the number of the *line* of a record. A line is a series of records of one object
    /// whose states can all be read from one document, the newest of the series. A table stays on
    /// its line through ordinary commits, until it is replaced and gets another history. A view
    /// begins a new line with each version.
    pub fn line(object: &Object) -> u64 {
        if object.kind == Kind::Table { object.history.0 } else { object.version }
    }
}
