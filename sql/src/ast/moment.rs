//! Statements about the earlier states of an external catalog: tags, erasure and restores.
//!
//! A moment is kept as the text that the client wrote: a tag, a time or a position.

use crate::ast::{DatabaseName, ObjectName};

/// A statement that keeps, lists or erases moments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MomentStatement {
    /// `CREATE TAG [IF NOT EXISTS] name ON CATALOG catalog [AS OF 'moment']`.
    CreateTag {
        /// The new tag.
        name: String,
        /// `IF NOT EXISTS`: an existing tag is no error.
        if_not_exists: bool,
        /// The catalog.
        catalog: String,
        /// The moment to keep, or `None` for the present.
        as_of: Option<String>,
    },
    /// `DROP TAG [IF EXISTS] name ON CATALOG catalog`.
    DropTag {
        /// The tag to drop.
        name: String,
        /// `IF EXISTS`: a missing tag is no error.
        if_exists: bool,
        /// The catalog.
        catalog: String,
    },
    /// `SHOW TAGS [FROM catalog]`.
    ShowTags {
        /// The catalog, or `None` for the session's.
        catalog: Option<String>,
    },
    /// `ERASE TABLE name FROM HISTORY`.
    EraseTable(ObjectName),
}

/// A statement that brings back the content of a moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreStatement {
    /// `[EXPLAIN] RESTORE target TO 'moment'`.
    Begin {
        /// The object to restore.
        target: RestoreTarget,
        /// The moment.
        moment: String,
        /// `EXPLAIN`: lists what would change, and changes nothing.
        explain: bool,
    },
    /// `RESUME RESTORE number`: runs the next step of a restore.
    Resume(u64),
}

/// The object that `RESTORE` changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreTarget {
    /// `TABLE name`.
    Table(ObjectName),
    /// `DATABASE name`.
    Database(DatabaseName),
    /// `CATALOG name`.
    Catalog(String),
}
