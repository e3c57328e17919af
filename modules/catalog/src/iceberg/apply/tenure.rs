//! Since when a table has a folder, and how long it keeps one that it has left.

use super::Change;
use super::folders::Claimant;
use crate::iceberg::delegation::{fits_policy, gives_keys};
use crate::iceberg::folders::is_in;
use crate::iceberg::owners::{self, Folder, Owner, Part, Role};
use crate::iceberg::refusal::{Reason, Refusal};

impl Change<'_> {
    /// Returns [`Folder::chosen_us`] for a folder that an owner is about to get. A folder keeps its
    /// time when it passes from a staged, dropped or sharing table to another one.
    pub(super) fn chosen_us(&self, owner: &Owner, url: &str, is_chosen: bool) -> Option<u64> {
        let has = |one: &&Folder| one.url == url || !one.is_path() && is_in(url, &one.url);
        let around = owner.folders.iter().filter(has);
        let own = around.max_by_key(|one| one.url.len()).cloned();
        let other = |part| owners::exactly(self.store, part, url);
        match own.or_else(|| other(Part::Locations)).or_else(|| other(Part::Paths)) {
            Some(known) => known.chosen_us,
            None => is_chosen.then_some(self.stamp.time_us),
        }
    }
}

/// Keeps the folders of a table few enough for a policy of temporary keys. A table without
/// snapshots forgets the oldest of those that it has left. It keeps the others, because a writer
/// may still be at work there.
pub(super) fn fit_keys(who: &Claimant<'_>, old: &Owner, new: &mut Owner) -> Result<(), Refusal> {
    let warehouse = &who.place.warehouse;
    let fits = |owner: &Owner| {
        let is_opened = |one: &&Folder| {
            !one.is_path() || one.is_checked && is_in(&one.url, &warehouse.location)
        };
        let opened: Vec<_> = owner.folders.iter().filter(is_opened).map(|one| &*one.url).collect();
        fits_policy(owner.location(), &opened)
    };
    let is_left = |one: &Folder| matches!(one.role, Role::Earlier | Role::EarlierPath);
    while who.is_empty
        && gives_keys(warehouse)
        && let Some(oldest) = new.folders.iter().position(is_left)
        && !fits(new)
    {
        new.folders.remove(oldest);
    }
    let is_added = |one: &Folder| old.folders.iter().all(|known| known.url != one.url);
    let has_grown = new.folders.iter().any(is_added) && new.folders.iter().any(is_left);
    if !gives_keys(warehouse) || !has_grown || fits(new) {
        return Ok(());
    }
    let message = format!(
        "Invalid location: keys for {} could not name one more folder beside those in which it may \
         have files. Choose one of them, or copy the rows into a new table",
        who.name
    );
    Err(Refusal::new(Reason::Argument, message))
}
