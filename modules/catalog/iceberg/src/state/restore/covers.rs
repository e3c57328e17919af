//! Says which rows a restore or merge may change: the rows that it *covers*.
//!
//! The lock of an atomic publish stops other writers of these rows, and the plan of a restore
//! leaves out all other rows. A restore covers the rows that have changed in a range of LSNs, which
//! the undo rows show. An undo covers the objects with the footprints of its command. A merge
//! covers the rows in its branch's layer.
//!
//! An *undo* is a restore that takes back one merge or restore, which has left a *footprint* on
//! each object that it changed. An *undo row* has the value of a key before a change. A *layer* has
//! the rows that one *incarnation* of a branch (up to its merge) has changed.

use quorate_guest::ReadStore;

use super::footprints::CommandId;
use super::model::Restore;
use crate::shared::keys::tag;
use crate::state::branches;
use crate::state::moments::undo;
use crate::state::publication::lease::Covers;
pub use crate::state::records::footprints::UndoLimit;

impl Covers {
    /// Returns the rows of a restore, or of an undo.
    pub(crate) fn of(restore: &Restore, limit: Option<UndoLimit>) -> Self {
        match limit {
            None => Self::All,
            Some(UndoLimit::Until(until)) => Self::Undone { after: restore.at.lsn, until },
            Some(UndoLimit::Command(command)) => Self::Command(command),
        }
    }

    /// Returns the limit, if these are the rows of an undo.
    pub(crate) fn limit(self) -> Option<UndoLimit> {
        match self {
            Self::Undone { until, .. } => Some(UndoLimit::Until(until)),
            Self::Command(command) => Some(UndoLimit::Command(command)),
            Self::All | Self::Changed(..) | Self::Incarnation(_) => None,
        }
    }

    /// Returns whether the publication may change the row with this stored key.
    pub fn row(self, store: &dyn ReadStore, key: &[u8]) -> bool {
        assert!(undo::is_recorded(key), "undo rows and layers both have such a row");
        match self {
            Self::All => true,
            Self::Changed(after, until) | Self::Undone { after, until } => {
                undo::first_change(store, key, after).is_some_and(|lsn| lsn <= until)
            }
            Self::Command(command) if matches!(key[0], tag::LAKE_OBJECTS | tag::NAMESPACES) => {
                command.footprint(store, undo::id_in(key)).is_some()
            }
            // The rows of names have no footprints, so every name that the command's log entry has
            // changed counts. Only the lock asks about names, so at worst a few more writers wait.
            Self::Command(CommandId { lsn, .. }) => {
                undo::first_change(store, key, lsn - 1) == Some(lsn)
            }
            Self::Incarnation(number) => branches::layer::has(store, number, key),
        }
    }
}
