//! The records of the merge of a branch.
//!
//! `state/merge.rs` has the behaviour. A *publication* makes many changes visible at one LSN, for a
//! large merge or restore. A *document* is a metadata file. To *replay* appends is to rebase them
//! onto the main catalog's table. An *incarnation* is a branch from one merge to the next.

use quorate_guest::{ReadStore, Table, codec, versioned};

use super::command::Swap;
use crate::shared::keys::tag;

/// The publications that are merges, by number.
pub const MERGES: Table<u64, Merge> = Table::new(tag::MERGES);

/// The branch of a merge, as the statement has found the branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merge {
    pub warehouse: u64,
    pub name: String,
    /// The number of the branch's incarnation, and the version within that incarnation.
    pub state: (u64, u64),
    /// True if appends are replayed also where the table does not allow that.
    pub with_appends: bool,
}
versioned!(struct Merge { 1 = { warehouse, name, state, with_appends } });

/// The commit of a document with the content of a branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergedDocument {
    pub swap: Swap,
    /// The levels of the namespace, for a new object.
    pub levels: Vec<String>,
    /// The folders of the branch in which the table has files.
    pub folders: Vec<String>,
    /// The object whose name, grants and bindings a new object takes.
    pub predecessor: Option<u64>,
}
codec!(struct MergedDocument { swap, levels, folders, predecessor });

/// Returns the word for a publication in messages.
pub fn noun(store: &dyn ReadStore, number: u64) -> &'static str {
    if MERGES.contains(store, &number) { "merge" } else { "restore" }
}
