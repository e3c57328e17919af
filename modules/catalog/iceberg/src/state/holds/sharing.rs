//! Records whether other programs may have files in a table's folder (a directory or a prefix).
//!
//! The answer, a [`Sharing`], decides which files a cleanup may delete there. A cleanup knows two
//! kinds of garbage: a *dead* file belonged to a snapshot that the catalog knows to be removed, and
//! an *orphan* is a file that no snapshot is known to have named. For example, a table that is
//! registered in `s3://b/old` may lie among the files of another catalog. Those files look like
//! orphans, but must stay. `apply/folder_sharing.rs` decides and stores the sharing when a table
//! gets a folder.
//!
//! A folder is either a *location* of the table, or a *path* that one of its properties names, such
//! as `write.data.path`.
//!
//! An `Owner` lists the folders of one table or view. A client can create a table in two requests:
//! the first *stages* the table, which reserves its folders, and the second is a commit that
//! creates the table.

use std::collections::BTreeMap;

use quorate_guest::{ReadStore, Table, codec};

use super::WAREHOUSE_HOLDS;
use crate::format::folders::is_in;
use crate::format::metadata::{Effects, Origin};
use crate::shared::keys::tag;
use crate::state::keys::OWNERS;
use crate::state::owners::{self, Folder, Holder, Owner, Part};
use crate::state::removal;

/// The sharing of each folder, by the id of the table or view and then by the folder's URL. A
/// folder that a table got under an earlier release has no entry, so [`of`] guesses its sharing.
pub const FOLDER_SHARINGS: Table<u64, BTreeMap<String, Sharing>> = Table::new(tag::TENURES);

/// Says whether other programs may have files in a folder, and so what a cleanup may delete there.
///
/// A folder that may have had files when the table got it is `Shared` or `Foreign`. The privileges
/// of the user who gave the folder to the table decide which. An administrator can change the
/// sharing later, with `EXECUTE own_folders()` or `EXECUTE share_folders()`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    /// The folder was empty when the table got it. A cleanup deletes dead files and orphans.
    Own,
    /// The folder may have files of other programs, and the user had `SELECT` and `INSERT` on all
    /// tables of the catalog. A cleanup deletes dead files, but no orphans.
    Shared,
    /// The folder may have files of other programs, and the user lacked those privileges. A cleanup
    /// deletes nothing. Otherwise that user could have any file in the folder deleted, by adding
    /// the file to a snapshot and then expiring the snapshot.
    Foreign,
}
codec!(enum Sharing { 0 = Own, 1 = Shared, 2 = Foreign });

impl Sharing {
    /// Returns the word that system tables such as `quorate.warehouse_folders` show.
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

    // Earlier releases stored no sharing, so such a folder counts as `Shared`. A location with a
    // random name was probably made for this table, but a client may also have registered it with
    // files of others in it. So that location, and the folders in it, count as `Own` only after an
    // administrator has run `ALTER CATALOG .. EXECUTE own_folders()`, which sets `trusts_names`.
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

/// Returns whether a folder is a location whose name looks generated, such as `orders-3fa85f64`.
///
/// This catalog ends the name of a new location with 8 random hexadecimal digits, and Trino with
/// the 32 digits of a UUID. A person may also write 8 digits, as in `orders-20240131`. So 8 digits
/// count only if they do not look like a date, and no client is known to have chosen the folder.
fn has_random_name(folder: &Folder) -> bool {
    let end = folder.url.rsplit('-').next().unwrap_or_default();
    let is_date = end.parse::<u32>().is_ok() && (end.starts_with("19") || end.starts_with("20"));
    // `chosen_us` is set if a client has chosen the folder.
    !folder.is_path()
        && end.bytes().all(|byte| byte.is_ascii_hexdigit())
        && (end.len() == 32 || end.len() == 8 && folder.chosen_us.is_none() && !is_date)
}

/// Returns the sharing that the folder `url` has already, and keeps when a table or view gets it.
/// Returns `None` if no earlier sharing applies. `id` and `uuid` identify that table or view, and
/// `id` is `None` if it is new. `effects` describes the request that gives it the folder.
///
/// A sharing applies in three cases, which are tried in this order. First, the table has `url`
/// already, or has a location around it. Second, the same table had `url` as a location while it
/// was staged, or before it was dropped. Third, `url` is a path of any live table, or of that
/// staged or dropped one. The folder of any other dropped table does not count, because other
/// programs may have written there since the drop.
pub fn known(
    store: &dyn ReadStore,
    id: Option<u64>,
    uuid: &str,
    effects: &Effects,
    url: &str,
) -> Option<Sharing> {
    let is_same_table = |other: &u64| match OWNERS.get(store, other).map(|owner| owner.holder) {
        // A staged table is taken for this table if the request is a commit, because a commit
        // creates a table only as the second request of a staged creation. A plain creation or a
        // registration is no commit, and has no digest in `effects.request`.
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
