//! The records of what points in time (*moments*), backups and branches keep from deletion.
//!
//! `state/holds.rs` and `state/moments.rs` have the behaviour. A *document* is a metadata file. A
//! *line* is a series of a table's records that can all be read from one document. An *incarnation*
//! is a branch from one merge to the next, with folders of its own.
//!
//! A table gets another *history* when its document is replaced. The *layer* of a branch has its
//! changed rows. An *erasure* is an `ERASE TABLE`, and a *hold* is a reason to keep files.

use quorate_guest::{ReadStore, Table, codec, versioned};

use crate::shared::keys::tag;
use crate::state::keys::{OWNERS, WAREHOUSES};
use crate::state::model::Object;

/// The documents that only moments need, by object id and line.
pub const HELD: Table<(u64, u64), Held> = Table::new(tag::HELD);

/// A table that was dropped or got another history, or an earlier version of a view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// The id of the warehouse.
    pub warehouse: u64,
    /// The levels of the namespace.
    pub levels: Vec<String>,
    /// The last record.
    pub object: Object,
}
versioned!(struct Held { 1 = { warehouse, levels, object } });

/// The garbage of branches that waits for a cleanup, by warehouse and by the number of an
/// incarnation or an erasure.
pub const ENDED: Table<(u64, u64), Ended> = Table::new(tag::ENDED_LIVES);

/// The incarnations that backups keep, by warehouse and number.
pub const SAVED: Table<(u64, u64), Saved> = Table::new(tag::SAVED_LIVES);

/// An incarnation that has ended, but whose files must stay because a held backup contains it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Saved {
    pub incarnation: Incarnation,
    /// The name of the branch.
    pub branch: String,
    /// The LSN of the moment below its layer.
    pub moment: u64,
    /// The LSNs of its beginning and its end.
    pub lsns: (u64, u64),
}
versioned!(struct Saved { 1 = { incarnation, branch, moment, lsns } });

/// An event that has made files of branches garbage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    pub time_us: u64,
    pub garbage: Garbage,
}
versioned!(struct Ended { 1 = { time_us, garbage } });

/// The files that no branch needs any more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Garbage {
    /// The files in the folders with this name.
    Incarnation(String),
    /// The files of earlier incarnations in a folder of an erased table.
    Erasure { folder: String, is_dropped: bool },
}
codec!(enum Garbage { 0 = Incarnation(name), 1 = Erasure { folder, is_dropped } });

/// Returns the lowest ids from `from` on that may have holds, at most `count`.
pub fn ids(store: &dyn ReadStore, from: u64, count: usize) -> Vec<u64> {
    let warehouses = WAREHOUSES.scan_from(store, &from, &[tag::WAREHOUSES]).map(|row| row.0);
    let owners = OWNERS.scan_from(store, &from, &[tag::OWNERS]).map(|row| row.0);
    let mut ids: Vec<_> = warehouses.take(count).chain(owners.take(count)).collect();

    // An id may have many held documents, so each read skips to the next id.
    // The first entry is `((id, line), held)`, so `.0.0` is its id.
    let next_held = |from: u64| {
        Some(HELD.page(store, Some(&HELD.stored_key(&(from, 0))), 1).entries.first()?.0.0)
    };
    ids.extend(std::iter::successors(next_held(from), |id| next_held(id + 1)).take(count));

    ids.sort_unstable();
    ids.dedup();
    ids.truncate(count);
    ids
}

/// The files of an incarnation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incarnation {
    /// The name of its folders.
    pub name: String,
    /// An engine writes files at 10:00, the branch is merged at 10:01, and the engine commits at
    /// 10:02. The new incarnation then names files in the folder of the old incarnation. Files that
    /// earlier incarnations got from this time on may be named in this way.
    pub earlier_us: u64,
}
codec!(struct Incarnation { name, earlier_us });
