//! Records whether other programs may have files in a table's folder (a directory or a prefix).
//!
//! The answer, a [`Sharing`], decides which files a cleanup may delete there. For example, a table
//! that is registered in `s3://b/old` may lie among the files of another catalog, which look like
//! orphans. `apply/folder_sharing.rs` stores the answer when a table gets a folder.
//!
//! A folder is either a *location* of the table, or a *path* that one of its properties names, such
//! as `write.data.path`.
//!
//! An `Owner` lists the folders of one table or view. A *staged* table is one that a later commit
//! will create.

use std::collections::BTreeMap;

use quorate_guest::{ReadStore, Table, codec};

use super::WAREHOUSE_HOLDS;
use crate::format::folders::is_in;
use crate::format::metadata::{Effects, Origin};
use crate::shared::keys::tag;
use crate::state::keys::OWNERS;
use crate::state::owners::{self, Folder, Holder, Owner, Part};
use crate::state::removal;

/// The sharing of the folders of a table or view, by URL. Folders of earlier releases are missing.
pub const FOLDER_SHARINGS: Table<u64, BTreeMap<String, Sharing>> = Table::new(tag::TENURES);

/// The files that a clean may delete in a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    /// Orphans and dead files: the folder was empty when its table got it.
    Own,
    /// Only dead files: those of snapshots that the catalog saw go.
    Shared,
    /// None. The folder had files, and its user could make any of them look dead.
    Foreign,
}
codec!(enum Sharing { 0 = Own, 1 = Shared, 2 = Foreign });

impl Sharing {
    /// Returns the word in relations.
    pub fn name(self) -> &'static str {
        match self {
            Self::Own => "OWN",
            Self::Shared => "SHARED",
            Self::Foreign => "FOREIGN",
        }
    }
}

/// Returns the folders of a table or view with their sharing.
pub fn of<'o>(store: &dyn ReadStore, id: u64, owner: &'o Owner) -> Vec<(&'o Folder, Sharing)> {
    let stored = FOLDER_SHARINGS.get(store, &id).unwrap_or_default();

    // A folder of an earlier release has no row, and nothing tells whether the catalog made it or a
    // client registered it. Its random name counts only if an administrator says so.
    let guessed = |folder: &Folder| {
        let is_around = |outer: &&Folder| outer.url == folder.url || is_in(&folder.url, &outer.url);
        let is_own = owner.folders.iter().filter(is_around).any(has_random_name)
            && WAREHOUSE_HOLDS.get(store, &owner.warehouse).is_some_and(|held| held.trusts_names);
        if is_own { Sharing::Own } else { Sharing::Shared }
    };

    let sharing =
        |folder: &Folder| stored.get(&folder.url).copied().unwrap_or_else(|| guessed(folder));
    owner.folders.iter().map(|folder| (folder, sharing(folder))).collect()
}

/// Returns whether a location ends as those that the catalog or Trino make up, and not in a date.
fn has_random_name(folder: &Folder) -> bool {
    let end = folder.url.rsplit('-').next().unwrap_or_default();
    let is_date = end.parse::<u32>().is_ok() && (end.starts_with("19") || end.starts_with("20"));
    // `chosen_us` is set if a client has chosen the folder.
    !folder.is_path()
        && end.bytes().all(|byte| byte.is_ascii_hexdigit())
        && (end.len() == 32 || end.len() == 8 && folder.chosen_us.is_none() && !is_date)
}

/// Returns the sharing that a table or view takes over with the folder `url`, if any is known. `id`
/// is `None` for a new object.
///
/// The folder may lie in one of the object's own, be a path of a live table, or come from the same
/// table while that was staged or dropped. A folder that any other table has left does not count,
/// because other programs may have come there since.
pub fn known(
    store: &dyn ReadStore,
    id: Option<u64>,
    uuid: &str,
    effects: &Effects,
    url: &str,
) -> Option<Sharing> {
    let is_same_table = |other: &u64| match OWNERS.get(store, other).map(|owner| owner.holder) {
        // Of the requests that create a table, only the end of a staging is a commit.
        // Only a commit has a digest in `request`.
        Some(Holder::Staged { .. }) => effects.request.is_some(),
        _ => removal::dropped(store, *other).is_some_and(|(_, dropped)| {
            effects.origin == Origin::Registered && dropped.object.uuid.eq_ignore_ascii_case(uuid)
        }),
    };

    // Of the folders that one owner has around `url`, the innermost decides.
    let sharing_for = |id: u64| {
        let owner = owners::find(store, id)?;
        let has =
            |folder: &Folder| folder.url == url || !folder.is_path() && is_in(url, &folder.url);
        let around = of(store, id, &owner).into_iter().filter(|(folder, _)| has(folder));
        around.max_by_key(|(folder, _)| folder.url.len()).map(|(_, sharing)| sharing)
    };

    let earlier = owners::at(store, Part::Locations, url).filter(is_same_table);
    let is_live =
        |id: &u64| OWNERS.get(store, id).is_some_and(|owner| owner.holder == Holder::Live);
    let sharers = owners::at(store, Part::Paths, url).filter(|id| is_live(id) || is_same_table(id));
    id.into_iter().chain(earlier).chain(sharers).find_map(sharing_for)
}
