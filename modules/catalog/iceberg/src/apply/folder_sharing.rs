//! Records whether other programs may have files in a table's locations (*folders*).
//!
//! `apply::folders` calls this file when a table gets a folder. The folder's [`Sharing`] tells the
//! cleanup what it may delete there: also orphans in an `Own` folder, which was empty; only the
//! files of expired snapshots in a `Shared` one; nothing in a `Foreign` one.
//!
//! [`fit_keys`] limits the folders of a table to those that one policy of vended credentials
//! (*keys*) can name.
//!
//! An `Owner` lists the folders of one table: its location, its *paths* (folders that
//! `write.*.path` properties name), and the earlier ones of both. `who` is the table that wants a
//! folder.

use std::collections::BTreeMap;

use super::Change;
use super::folders::Claimant;
use crate::format::branches;
use crate::format::folders::is_in;
use crate::format::metadata::Origin;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::ALL;
use crate::state::delegation::{Ways, fits_policy};
use crate::state::holds::sharing::{self, FOLDER_SHARINGS, Sharing};
use crate::state::keys::WAREHOUSES;
use crate::state::owners::{self, Folder, Owner, Part, Role};

impl Change<'_> {
    /// Decides the sharing of each folder that an owner is about to get. Call this before the
    /// earlier owners lose the folders, because their sharing may pass on.
    pub(super) fn sharing_of_new(
        &self,
        who: &Claimant<'_>,
        owner: &Owner,
        location: &str,
    ) -> BTreeMap<String, Sharing> {
        let mut gained = BTreeMap::new();
        let urls = [location].into_iter().chain(who.effects.paths.iter().map(|path| &*path.url));
        for url in urls.filter(|url| owner.folders.iter().all(|folder| folder.url != *url)) {
            // A location that the catalog has assigned has a random name, so it is empty.
            // `seen.empty` has the other folders that the evaluation has found empty.
            let is_assigned = url == location && who.effects.origin == Origin::Assigned;
            let is_empty = is_assigned || self.seen.empty.iter().any(|empty| empty == url);
            let sharing = if is_empty {
                Sharing::Own
            } else if let Some(known) =
                sharing::known(self.store, Some(who.id), who.uuid, who.effects, url)
            {
                known
            } else if is_in(url, location) {
                gained.get(location).copied().unwrap_or(Sharing::Shared)
            } else {
                Sharing::Shared
            };

            // In a `Shared` folder, the cleanup deletes the files of expired snapshots. A writer of
            // the table could list any file of the folder in a snapshot, let that snapshot expire,
            // and so have the file deleted. So the folder is `Foreign` unless it lies in a folder
            // that the table has already, or the caller may adopt its files.
            let is_foreign =
                sharing == Sharing::Shared && !owner.contains(url) && !self.may_adopt(who, url);
            gained.insert(url.to_owned(), if is_foreign { Sharing::Foreign } else { sharing });
        }
        gained
    }

    /// Returns whether the caller may make the files in a folder those of a table.
    fn may_adopt(&self, who: &Claimant<'_>, url: &str) -> bool {
        // This takes `SELECT` and `INSERT` on all tables of the catalog that contains the folder.
        let containing_warehouse =
            WAREHOUSES.iter(self.store).find(|(_, warehouse)| is_in(url, &warehouse.location));
        self.uses_tables(containing_warehouse.map_or(who.place.warehouse.id, |(id, _)| id), ALL)
    }

    /// Adds the sharing of new folders, and forgets that of folders which the owner has lost.
    pub(super) fn save_sharing(
        &mut self,
        id: u64,
        owner: &Owner,
        gained: BTreeMap<String, Sharing>,
    ) {
        let mut all = FOLDER_SHARINGS.get(self.store, &id).unwrap_or_default();
        all.extend(gained);
        all.retain(|url, _| owner.folders.iter().any(|folder| folder.url == *url));
        FOLDER_SHARINGS.put(self.store, &id, &all);
    }

    /// Changes the `Own` folders of an unregistered table to `Shared`, except those of branches.
    /// The catalog that takes the table over may write there, even after the table is registered
    /// here again.
    pub(super) fn open_to_others(&mut self, id: u64) {
        let Some(owner) = owners::find(self.store, id) else { return };
        let all = sharing::of(self.store, id, &owner).into_iter();
        let own =
            all.filter(|(folder, it)| *it == Sharing::Own && !branches::is_within(&folder.url));
        let shared = own.map(|(folder, _)| (folder.url.clone(), Sharing::Shared)).collect();
        self.save_sharing(id, &owner, shared);
    }

    /// Returns [`Folder::chosen_us`] for a folder that an owner is about to get. A folder keeps its
    /// time when it passes from a staged, dropped or sharing table to another one.
    pub(super) fn chosen_us(&self, owner: &Owner, url: &str, is_chosen: bool) -> Option<u64> {
        // `chosen_us` is the time at which a client chose the folder, or `None` if no client did.
        let has =
            |folder: &&Folder| folder.url == url || !folder.is_path() && is_in(url, &folder.url);
        let around = owner.folders.iter().filter(has);
        let own = around.max_by_key(|folder| folder.url.len()).cloned();
        let other = |part| owners::exactly(self.store, part, url);
        match own.or_else(|| other(Part::Locations)).or_else(|| other(Part::Paths)) {
            Some(known) => known.chosen_us,
            None => is_chosen.then_some(self.stamp.time_us),
        }
    }
}

/// Keeps the folders of a table few enough for a policy of temporary keys. A table without
/// snapshots forgets its earlier folders, the oldest first, until the rest fit. It forgets no more
/// than that, because a writer may still be at work in an earlier folder.
pub(super) fn fit_keys(who: &Claimant<'_>, old: &Owner, new: &mut Owner) -> Result<(), Refusal> {
    let warehouse = &who.place.warehouse;
    let fits = |owner: &Owner| {
        // Keys open each present or earlier location. They open a path only within the warehouse,
        // and only if the catalog has checked that the table may have it.
        let is_opened = |folder: &&Folder| {
            !folder.is_path() || folder.is_checked && is_in(&folder.url, &warehouse.location)
        };
        let opened: Vec<_> =
            owner.folders.iter().filter(is_opened).map(|folder| &*folder.url).collect();
        fits_policy(owner.location(), &opened)
    };

    let is_left = |folder: &Folder| matches!(folder.role, Role::Earlier | Role::EarlierPath);
    // `is_empty` means that the table has no snapshots.
    while who.is_empty
        && Ways::offered(warehouse).keys
        && let Some(oldest) = new.folders.iter().position(is_left)
        && !fits(new)
    {
        new.folders.remove(oldest);
    }

    // Refuse only a commit that adds a folder, so that a table which is over the limit still works.
    let is_added = |folder: &Folder| old.folders.iter().all(|known| known.url != folder.url);
    let has_grown = new.folders.iter().any(is_added) && new.folders.iter().any(is_left);
    if !Ways::offered(warehouse).keys || !has_grown || fits(new) {
        return Ok(());
    }
    let message = format!(
        "Invalid location: keys for {} could not name one more location beside those in which it \
         may have files. Choose one of them, or copy the rows into a new table",
        who.name
    );
    Err(Refusal::new(Reason::Argument, message))
}
