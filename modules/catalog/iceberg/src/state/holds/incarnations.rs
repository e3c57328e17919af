//! Tells a *clean* (the task that deletes unused files) which files of branches must stay.
//!
//! An *incarnation* is a branch from its creation or last merge up to its next merge or its drop.
//! Each incarnation writes into folders of its own, and passes through these states:
//!
//! ```text
//! open ──merge, drop──> saved, while a backup has it ──> ended ──a clean, 90 days──> forgotten
//! ```
//!
//! A clean spares the files of open and saved incarnations, and deletes those of ended ones unless
//! a table names them. The files of a forgotten incarnation count as those of unknown tables.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 155 | warehouse id, number of an incarnation or of an erasure | [`Ended`] |
//! | 156 | warehouse id, number of an incarnation | [`Saved`] |
//!
//! A *hold* is a reason to keep files. A *moment* is a point in time, here the one at which an
//! incarnation began. An *erasure* is an `ERASE TABLE`.

use quorate_guest::ReadStore;

use super::list::Hold;
use crate::state::branches::{self, Branch};
use crate::state::maintenance::settings::Settings;
use crate::state::model::Warehouse;
pub use crate::state::records::holds::Incarnation;
pub use crate::state::records::holds::{ENDED, Ended, Garbage, SAVED, Saved};

/// The moment of a saved incarnation is listed among the tags, under a name that begins so.
const MOMENT: &str = "@branch-";
/// The limit of ended incarnations in the holds of a warehouse, and also that of saved ones.
const LISTED_MAX: usize = 2000;

impl Incarnation {
    /// Returns the present incarnation of a branch.
    pub fn of(store: &dyn ReadStore, warehouse: &Warehouse, branch: &Branch) -> Self {
        // `maintenance.min-file-age`, now or when the incarnation began, whichever is longer.
        let age_us = Settings::of_catalog(warehouse).file_age_us().max(branch.file_age_us);

        // Only a commit can name files of earlier incarnations, so an unchanged branch keeps none.
        // Files that earlier incarnations got from this time on must stay. `u64::MAX` keeps none.
        let earlier_us = match branches::changed_objects(store, branch, 0).next() {
            Some(_) => branch.began.time_us.saturating_sub(age_us),
            None => u64::MAX,
        };
        Self { name: branch.incarnation.clone(), earlier_us }
    }
}

/// Returns the name of the moment of a saved incarnation. No tag can have that name.
pub fn moment(number: u64) -> String {
    format!("{MOMENT}{number}")
}

/// Returns the number of the incarnation that has a [`moment`].
pub fn of_moment(name: &str) -> Option<u64> {
    name.strip_prefix(MOMENT)?.parse().ok()
}

/// Returns whether a warehouse has an incarnation that is not forgotten.
pub fn exist(store: &dyn ReadStore, warehouse: u64) -> bool {
    branches::all(store, warehouse).next().is_some()
        || ENDED.scan_prefix(store, &warehouse).next().is_some()
        || SAVED.scan_prefix(store, &warehouse).next().is_some()
}

/// Returns the holds that tell a clean about the incarnations of a warehouse.
pub(super) fn holds(store: &dyn ReadStore, warehouse: &Warehouse) -> Vec<Hold> {
    let open =
        branches::all(store, warehouse.id).map(|branch| Incarnation::of(store, warehouse, &branch));
    let mut saved = SAVED.scan_prefix(store, &warehouse.id);
    let kept = open.chain(saved.by_ref().take(LISTED_MAX).map(|(_, saved)| saved.incarnation));
    let mut holds: Vec<_> = kept.map(Hold::Incarnation).collect();

    let mut ended = ENDED.scan_prefix(store, &warehouse.id);
    let listed = ended.by_ref().take(LISTED_MAX);
    holds.extend(listed.map(|((_, number), ended)| Hold::Ended { number, ended }));

    // The scans now stand at the first incarnations that the list has no room for.
    let unlisted_saved = saved.next().map(|((_, number), _)| number);
    let unlisted_ended = ended.next().map(|((_, number), _)| number);
    // A saved incarnation that is left out may name any earlier file.
    let earlier_us = if unlisted_saved.is_some() { 0 } else { u64::MAX };
    let first = unlisted_saved.into_iter().chain(unlisted_ended).min();
    holds.extend(first.map(|number| Hold::LaterIncarnations { number, earlier_us }));
    holds
}
