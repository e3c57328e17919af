//! Keeps the [`Structure`] of each table and view: its schema, partitioning and order.
//!
//! Commit rules need the structure while a change is applied, when no metadata file can be read.
//! With this row, a rename, a drop and the check of a rule have it, and a plain append need not
//! carry the schema through the log.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 68 | id of the table or view | [`Structure`] |

use quorate_guest::{Table, WriteStore};

use crate::format::metadata::Summary;
use crate::format::metadata::structure::Structure;
use crate::shared::keys::tag;

/// The structures. A table of an earlier release gets its row with its next commit.
pub const STRUCTURES: Table<u64, Structure> = Table::new(tag::STRUCTURES);

/// Returns the structure after a commit, or `None` if the stored one stays. After a command of an
/// earlier release, all parts are unknown.
pub fn after(summary: &Summary) -> Option<Structure> {
    // The summary of a commit carries a structure only if the stored one does not serve.
    summary.carried().or_else(|| (!summary.has_facts()).then(Structure::default))
}

/// Stores the structure after a commit.
pub fn record(store: &mut dyn WriteStore, id: u64, summary: &Summary) {
    match after(summary) {
        Some(new) if new != Structure::default() => STRUCTURES.put(store, &id, &new),
        Some(_) if STRUCTURES.contains(store, &id) => STRUCTURES.delete(store, &id),
        _ => {}
    }
}
