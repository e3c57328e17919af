//! The index of folders and their owners, for all catalogs together.
//!
//! A *folder* is a directory or a prefix in a bucket. The index tells whose files lie there, which
//! decides where a new table may go, what credentials open, and what a cleanup may delete. The
//! folders *around* `s3://b/db/t` are `s3://b/db` and `s3://b`. A *floor* is a folder at which such
//! a search outwards stops. A *path* is a folder that a property such as `write.data.path` names.
//!
//! A database owns its folder, in which its tables and nested databases get theirs. A table or view
//! owns its location, its earlier locations, and the folders that its properties name. It keeps
//! them while it can be recovered or waits to be purged. A staged table owns them before it exists.
//!
//! `apply` decides who may take a folder. Several owners can still have the
//! same one: tables may share a data path, a table may be created again in the folder of its
//! dropped namesake, and the catalog 1.0.0 allowed more.
//!
//! The index has three *parts*: the folders of databases, the locations of tables and views, and
//! their paths. A *staged* table is one that a later commit will create.

use std::collections::BTreeSet;

use quorate_guest::store::prefix_end;
use quorate_guest::{ReadStore, WriteStore};

use super::keys::{FOLDER_OWNERS, OWNERS, WAREHOUSES};
use crate::format::folders::is_in;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::keys::Tail;
pub use crate::state::model::owner::{Folder, Holder, Owner, Part, Role, prefix};

pub mod databases;
pub mod migration;
pub mod path_owners;

/// The number of owners that one search reads. Callers refuse a folder that overlaps with so many.
pub const OVERLAPS_MAX: usize = 1000;

/// Stores an owner or, with `None`, removes it.
pub fn save(store: &mut dyn WriteStore, id: u64, owner: Option<&Owner>) {
    let keys = |owner: Option<&Owner>| -> BTreeSet<Tail> {
        let owners = owner.into_iter();
        owners.flat_map(|owner| owner.folders.iter().map(|one| owner.key(id, one))).collect()
    };
    let (old, new) = (keys(OWNERS.get(store, &id).as_ref()), keys(owner));
    old.difference(&new).for_each(|key| FOLDER_OWNERS.delete(store, key));
    new.difference(&old).for_each(|key| FOLDER_OWNERS.put(store, key, &id));

    match owner {
        Some(owner) => OWNERS.put(store, &id, owner),
        None => OWNERS.delete(store, &id),
    }
}

/// Changes the state of an owner. It keeps its folders.
pub fn set_holder(store: &mut dyn WriteStore, id: u64, holder: Holder) {
    if let Some(owner) = OWNERS.get(store, &id) {
        OWNERS.put(store, &id, &Owner { holder, ..owner });
    }
}

/// Returns an owner, unless its catalog was dropped.
pub fn find(store: &dyn ReadStore, id: u64) -> Option<Owner> {
    OWNERS.get(store, &id).filter(|owner| WAREHOUSES.contains(store, &owner.warehouse))
}

fn scan(store: &dyn ReadStore, prefix: Tail) -> impl Iterator<Item = u64> {
    FOLDER_OWNERS.scan_prefix(store, &prefix).map(|(_, id)| id).take(OVERLAPS_MAX)
}

/// Returns the owners of a folder and of the folders in it.
pub fn within(store: &dyn ReadStore, part: Part, url: &str) -> Vec<u64> {
    scan(store, prefix(part, url)).collect()
}

/// Returns the owners of exactly this folder.
pub(crate) fn at<'s>(
    store: &'s dyn ReadStore,
    part: Part,
    url: &str,
) -> impl Iterator<Item = u64> + use<'s> {
    let Tail(mut exact) = prefix(part, url);
    // In a key, a zero follows the folder. The keys of inner folders go on with a name.
    exact.push(0);
    scan(store, Tail(exact))
}

/// Returns the record of a folder that one of its owners has.
pub fn exactly(store: &dyn ReadStore, part: Part, url: &str) -> Option<Folder> {
    let owner = at(store, part, url).find_map(|id| find(store, id))?;
    owner.folders.into_iter().find(|folder| folder.url == url)
}

/// Returns the folders around a folder with their owners, the innermost first. Leaves out `floor`
/// and the folders around that.
pub fn around<'u>(
    store: &dyn ReadStore,
    part: Part,
    url: &'u str,
    floor: &str,
) -> Vec<(&'u str, u64)> {
    let ends = url.rmatch_indices('/').map(|(at, _)| at).take_while(|at| *at > floor.len());
    // The second condition stops at the `//` after the scheme.
    let folders = ends.map(|end| &url[..end]).take_while(|folder| !folder.ends_with('/'));
    let owners = folders.flat_map(|folder| at(store, part, folder).map(move |id| (folder, id)));
    owners.take(OVERLAPS_MAX).collect()
}

/// Returns the owners of the folders that overlap with one, as [`around`] and [`within`] do.
pub fn overlapping(store: &dyn ReadStore, part: Part, url: &str, floor: &str) -> Vec<u64> {
    let outer = around(store, part, url, floor).into_iter().map(|(_, id)| id);
    outer.chain(within(store, part, url)).collect()
}

/// Returns the paths of a table that its vended credentials open: those that it has for itself, in
/// its warehouse but outside of its locations.
pub fn own_paths(store: &dyn ReadStore, id: u64, warehouse: &str) -> Vec<String> {
    let Some(owner) = OWNERS.get(store, &id) else { return Vec::new() };
    let is_alone = |url: &str| {
        let floor = databases::around(store, url).map_or(warehouse, |(folder, _)| folder);
        overlapping(store, Part::Paths, url, floor).iter().all(|other| *other == id)
    };

    // `is_checked` says that the catalog has checked that the table may have the path.
    let paths = owner.folders.iter().filter(|folder| folder.is_path() && folder.is_checked);
    let paths = paths.map(|folder| &folder.url);
    let paths = paths.filter(|url| is_in(url, warehouse) && !owner.contains(url) && is_alone(url));
    paths.cloned().collect::<BTreeSet<_>>().into_iter().collect()
}

/// Returns the range of the keys that follow that of a folder and lie in the same folder.
pub(crate) fn after(owner: &Owner, id: u64, folder: &Folder) -> (Vec<u8>, Vec<u8>) {
    let stored = FOLDER_OWNERS.stored_key(&owner.key(id, folder));
    // A zero and the id follow the folder.
    let end = prefix_end(&stored[..stored.len() - 1 - size_of::<u64>()]);
    ([&stored[..], &[0]].concat(), end)
}

/// Fails if the folder of a new warehouse overlaps with that of another one. Both are in normal
/// form.
///
/// # Errors
/// Names the other warehouse.
pub fn check_warehouse(store: &dyn ReadStore, folder: &str) -> Result<(), Refusal> {
    let overlaps = |other: &str| other == folder || is_in(other, folder) || is_in(folder, other);
    match WAREHOUSES.iter(store).find(|(_, other)| overlaps(&other.location)) {
        None => Ok(()),
        Some((_, other)) => {
            let message = format!(
                "Invalid location: {folder} overlaps with the warehouse of catalog '{}'",
                other.name
            );
            Err(Refusal::new(Reason::Argument, message))
        }
    }
}
