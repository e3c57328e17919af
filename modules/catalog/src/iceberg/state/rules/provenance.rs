//! Remembers who has set the rules of a table, view or database, and since when a table is under
//! its checks of rows.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 66 | id of the table, view or namespace | [`Provenance`] |

use std::collections::BTreeMap;

use quorate_guest::{ReadStore, Table, WriteStore, versioned};

use crate::iceberg::state::history;
use crate::iceberg::state::history::notes::NOTES;
use crate::iceberg::state::model::Object;
use crate::shared::keys::tag;

/// The facts by id. Most objects have no row.
pub const PROVENANCE: Table<u64, Provenance> = Table::new(tag::PROVENANCE);

#[derive(Clone, Default, PartialEq, Eq)]
pub struct Provenance {
    /// The LSN at which the table last moved under other checks, or got another history.
    arrived: u64,
    /// The user and the LSN of each property and binding that no administrator of the catalog has
    /// set, by its name.
    authors: BTreeMap<String, (u64, u64)>,
}
versioned!(struct Provenance { 1 = { arrived, authors } });

fn amend(store: &mut dyn WriteStore, id: u64, change: impl FnOnce(&mut Provenance)) {
    let old = PROVENANCE.get(store, &id).unwrap_or_default();
    let mut new = old.clone();
    change(&mut new);
    if new != old {
        PROVENANCE.put(store, &id, &new);
    }
}

/// Notes that no check here has seen the earlier snapshots of a table.
pub fn note_arrival(store: &mut dyn WriteStore, id: u64, lsn: u64) {
    amend(store, id, |known| known.arrived = lsn);
}

/// Returns whether a snapshot in the snapshot log of a table got there by a commit in its present
/// place. The entries that a table brings along are another catalog's word, or met other rules.
pub fn was_logged_here(store: &dyn ReadStore, table: &Object, snapshot: i64) -> bool {
    let arrived = PROVENANCE.get(store, &table.id).unwrap_or_default().arrived;
    let times = NOTES.get(store, &(table.history.0, snapshot)).unwrap_or_default().times;
    let added = history::find(store, table.history.0, snapshot).map(|commit| commit.at.lsn);
    times.last().map(|(lsn, _)| *lsn).or(added) > Some(arrived.max(table.created.lsn))
}
