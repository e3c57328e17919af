//! The conditions under which a user gets the privileges on what the user creates.
//!
//! `apply/creators.rs` asks this file. Privileges on a table also open its folders, through vended
//! credentials (*keys*). So it matters whether a folder is *occupied*: otherwise a user could
//! create a table on top of the files of others, and so read them.
//!
//! `state/delegation.rs` asks too, for the keys of a staged table. A *folder* is a directory or a
//! prefix in a bucket. An `Owner` lists the folders of a table: its present and earlier
//! *locations*, and its *paths*, which properties such as `write.data.path` name.

use quorate_guest::ReadStore;

use super::holds::sharing::{self, Sharing};
use super::keys::OWNERS;
use super::model::Warehouse;
use super::owners::{Folder, Owner};
use crate::shared::grants::Access;

/// The property of a catalog that gives creators their privileges. New catalogs have it.
pub const PROPERTY: &str = "creator-privileges";

/// Returns whether the caller gets privileges on what the caller creates in a catalog.
///
/// An administrator needs none. In the main catalog, [`PROPERTY`] must be on, and the caller must
/// have an account. A user of an identity provider has none, so no `REVOKE` could take the
/// privileges away again. On a branch, neither condition applies, because the privileges end when
/// the caller may no longer write on the branch.
pub fn is_entitled(access: &Access<'_>, warehouse: &Warehouse) -> bool {
    // A caller with full access is an administrator.
    if super::branches::of(access.store, warehouse).is_some() {
        return !access.is_full();
    }

    !access.is_full()
        && warehouse.properties.get(PROPERTY).is_some_and(|it| it.eq_ignore_ascii_case("true"))
        && access.context.name_of(access.context.caller.id).is_some()
}

/// Returns a folder that the keys of a table or view open, and that may have files of others.
/// `before` has the folders before the change, and those that were open then do not count. With
/// `is_registered`, no new folder counts as empty, because a registered table brings existing
/// files.
pub fn occupied_folder(
    store: &dyn ReadStore,
    id: u64,
    before: Option<&Owner>,
    is_registered: bool,
) -> Option<String> {
    let owner = OWNERS.get(store, &id)?;
    // Keys open each location, but a path only if the catalog has checked that the table may have
    // it.
    let is_open = |folder: &Folder| !folder.is_path() || folder.is_checked;
    let is_occupied = |(folder, sharing): &(&Folder, Sharing)| {
        let earlier =
            || before.iter().flat_map(|owner| &owner.folders).filter(|old| old.url == folder.url);
        let was_open =
            earlier().any(is_open) || before.is_some_and(|owner| owner.contains(&folder.url));
        // `Sharing::Own` records that the folder was empty when the table got it. That proves
        // nothing for a path that the table had before without keys, because other tables may have
        // written there since.
        let was_empty = *sharing == Sharing::Own && !is_registered && earlier().next().is_none();
        is_open(folder) && !was_open && !was_empty
    };
    sharing::of(store, id, &owner)
        .into_iter()
        .find(is_occupied)
        .map(|(folder, _)| folder.url.clone())
}
