//! The lives of branches, as a clean must know them.
//!
//! ```text
//! open ──merge, drop──> saved, while a backup has it ──> ended ──a clean, 90 days──> forgotten
//! ```
//!
//! A clean spares the files of open and saved lives, and deletes those of ended ones unless a table
//! names them. The files of a forgotten life count as those of unknown tables.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 155 | warehouse id, number of a life or of an erasure | [`Ended`] |
//! | 156 | warehouse id, number of a life | [`Saved`] |

use quorate_guest::{ReadStore, Table, codec, versioned};

use super::list::Hold;
use crate::shared::keys::tag;
use crate::state::branches::{self, Branch};
use crate::state::maintenance::settings::Settings;
use crate::state::model::Warehouse;

pub const ENDED: Table<(u64, u64), Ended> = Table::new(tag::ENDED_LIVES);
pub const SAVED: Table<(u64, u64), Saved> = Table::new(tag::SAVED_LIVES);

/// The beginning of the name under which the moment of a saved life is among those of tags.
const MOMENT: &str = "@branch-";
/// The number of ended lives, and that of saved ones, in the holds of a warehouse.
const LISTED_MAX: usize = 2000;

/// The files of a life.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Life {
    /// The name of its folders.
    pub name: String,
    /// An engine writes files at 10:00, the branch is merged at 10:01, and the engine commits at
    /// 10:02. The new life then names files in the folder of the old life. Files that earlier lives
    /// got from this time on may be named in this way.
    pub earlier_us: u64,
}
codec!(struct Life { name, earlier_us });

/// A life that has ended, but that a held backup has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Saved {
    pub life: Life,
    /// The name of the branch.
    pub branch: String,
    /// The LSN of the moment below its layer.
    pub moment: u64,
    /// The LSNs of its beginning and its end.
    pub lsns: (u64, u64),
}
versioned!(struct Saved { 1 = { life, branch, moment, lsns } });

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
    Life(String),
    /// The files of earlier lives in a folder of an erased table.
    Erasure { folder: String, is_dropped: bool },
}
codec!(enum Garbage { 0 = Life(name), 1 = Erasure { folder, is_dropped } });

impl Life {
    /// Returns the present life of a branch.
    pub fn of(store: &dyn ReadStore, warehouse: &Warehouse, branch: &Branch) -> Self {
        let age_us = Settings::of_catalog(warehouse).file_age_us().max(branch.file_age_us);
        let earlier_us = match branches::changed_objects(store, branch, 0).next() {
            Some(_) => branch.began.time_us.saturating_sub(age_us),
            None => u64::MAX,
        };
        Self { name: branch.life.clone(), earlier_us }
    }
}

/// Returns the name of the moment of a saved life. No tag can have that name.
pub fn moment(number: u64) -> String {
    format!("{MOMENT}{number}")
}

/// Returns the number of the life that has a [`moment`].
pub fn of_moment(name: &str) -> Option<u64> {
    name.strip_prefix(MOMENT)?.parse().ok()
}

/// Returns whether a warehouse has a life that is not forgotten.
pub fn exist(store: &dyn ReadStore, warehouse: u64) -> bool {
    branches::all(store, warehouse).next().is_some()
        || ENDED.scan_prefix(store, &warehouse).next().is_some()
        || SAVED.scan_prefix(store, &warehouse).next().is_some()
}

/// Returns the holds that tell a clean about the lives of a warehouse.
pub(super) fn holds(store: &dyn ReadStore, warehouse: &Warehouse) -> Vec<Hold> {
    let open = branches::all(store, warehouse.id).map(|it| Life::of(store, warehouse, &it));
    let mut saved = SAVED.scan_prefix(store, &warehouse.id);
    let kept = open.chain(saved.by_ref().take(LISTED_MAX).map(|(_, saved)| saved.life));
    let mut holds: Vec<_> = kept.map(Hold::Life).collect();
    let mut ended = ENDED.scan_prefix(store, &warehouse.id);
    let listed = ended.by_ref().take(LISTED_MAX);
    holds.extend(listed.map(|((_, number), ended)| Hold::Ended { number, ended }));
    let (saved, ended) = (saved.next().map(|(key, _)| key.1), ended.next().map(|(key, _)| key.1));
    // A saved life that is left out may name any earlier file.
    let earlier_us = if saved.is_some() { 0 } else { u64::MAX };
    let first = saved.into_iter().chain(ended).min();
    holds.extend(first.map(|number| Hold::LaterLives { number, earlier_us }));
    holds
}
