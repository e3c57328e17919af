//! Says which rows a restore or merge may change: the rows that it *covers*.
//!
//! The gate of an atomic publish stops the writers of these rows, and the plan of a restore leaves
//! out all others. A restore covers the rows that have changed in a range of LSNs, which the undo
//! rows show. A merge covers the rows in its branch's layer.

use quorate_guest::ReadStore;

use super::model::Restore;
use crate::state::branches;
use crate::state::moments::undo;
use crate::state::publication::lease::Covers;

impl Covers {
    /// Returns the rows of a restore, which may take back only the changes up to an LSN.
    pub fn of(restore: &Restore, until: Option<u64>) -> Self {
        until.map_or(Self::All, |until| Self::Undone { after: restore.at.lsn, until })
    }

    /// Returns whether the publication may change the row with this stored key.
    pub fn row(self, store: &dyn ReadStore, key: &[u8]) -> bool {
        assert!(undo::is_recorded(key), "undo rows and layers both have such a row");
        match self {
            Self::All => true,
            Self::Changed(after, until) | Self::Undone { after, until } => {
                undo::first_change(store, key, after).is_some_and(|lsn| lsn <= until)
            }
            Self::Incarnation(number) => branches::layer::has(store, number, key),
        }
    }
}
