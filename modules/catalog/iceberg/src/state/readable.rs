//! Decides which files a frontend may read for a user of a table.
//!
//! `front/http/files.rs` calls [`check`] before a frontend reads a data file or manifest for a
//! user. The frontend has credentials for the whole warehouse, so this check keeps the user to one
//! table.
//!
//! A writer can name any file in a manifest, so a manifest does not prove that a file belongs to
//! the table. Instead, the file must be in a folder that the table's [keys](super::delegation)
//! would open. But a catalog that vends no keys lets a table take a folder with files of other
//! tables: a new `orders` may get the folder of a dropped `orders`. Only users who may read all
//! tables can read files in such a folder.
//!
//! A *folder* is a directory or a prefix. A table has *locations*, and may have *paths*, which
//! properties such as `write.data.path` name. *Keys* are vended credentials, and a *moment* is a
//! point in time.

use quorate_sql::ObjectPrivilege;

use super::holds::UNREGISTERED;
use super::holds::sharing::{self, Sharing};
use super::keys::OWNERS;
use super::model::{Kind, Object, Warehouse};
use super::owners::path_owners::{PathOwner, PathOwners};
use super::owners::{self, OVERLAPS_MAX, Owner, Part, databases, migration};
use crate::format::folders::{self, is_in};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, Access, Securable};

/// The endings of the files that have rows or lead to rows. The creator of a catalog can put a
/// table around any folder that a frontend reaches, and must not be able to read other files there,
/// such as secrets or backups.
const ENDINGS: [&str; 4] = [".parquet", ".parq", ".avro", ".puffin"];

/// Checks that a caller with `SELECT` on a table may read a file, whose URL is in the normal form
/// of `folders::normal`, such as `file:///x`. `table` may be the table's record at a moment, but
/// `access` has the present state.
pub(crate) fn check(
    access: &Access<'_>,
    warehouse: &Warehouse,
    table: &Object,
    file: &str,
) -> Result<(), Refusal> {
    let store = access.store;
    let root = &*warehouse.location;
    let denied =
        |why: &str| Err(Refusal::new(Reason::Denied, format!("Cannot read {file}: {why}")));
    check_ending(file)?;

    let owner = OWNERS.get(store, &table.id);
    let path_owners = PathOwners::of_table(store, table);
    if !path_owners.folders().any(|folder| is_in(folder, root) && is_in(file, folder)) {
        return denied(
            "the file is in no location that the table has in its warehouse. Use a query engine",
        );
    }

    // Find the other tables that have a folder around the file.
    let floor = databases::around(store, file).map_or(root, |(folder, _)| folder);
    let mut around = owners::around(store, Part::Locations, file, "");
    around.extend(owners::around(store, Part::Paths, file, floor));
    let others = around.iter().filter(|(_, id)| *id != table.id);
    let mut others = others.filter_map(|(_, id)| owners::find(store, *id));
    // Only `Exclusive` and `Inherited` mean that the table has the folder for itself, here or in
    // the main catalog.
    let is_opened_by_keys = match path_owners.of_folder(folders::parent(file)) {
        PathOwner::Exclusive | PathOwner::Inherited => true,
        PathOwner::Claimed
        | PathOwner::Shared
        | PathOwner::Unowned
        | PathOwner::Unknown
        | PathOwner::Foreign => false,
    };

    // A reader of all tables may read a shared folder, if the same holds for the catalogs of the
    // other owners. Anybody else needs certainty that no other table has files there.
    let is_open = if reads_all(access, warehouse.id) {
        others.all(|other| other.warehouse == warehouse.id || reads_all(access, other.warehouse))
    } else {
        is_opened_by_keys
            && migration::is_complete(store)
            && !UNREGISTERED.contains(store, &table.id)
            && around.len() < OVERLAPS_MAX
            && others.next().is_none()
            && owner.as_ref().is_some_and(|owner| has_own_past(access, table.id, owner, file))
    };

    if is_open {
        return Ok(());
    }
    denied(
        "the location may also have files of other tables, so you need SELECT on all tables of \
         their catalogs. Ask for that, or use a query engine",
    )
}

/// Returns whether the caller may read all tables of a catalog.
pub(crate) fn reads_all(access: &Access<'_>, warehouse: u64) -> bool {
    access.may(ObjectPrivilege::Select, Securable::object(warehouse, ALL, Kind::Table, ALL))
}

/// Checks that a file is of a kind that has rows or leads to rows.
pub(crate) fn check_ending(file: &str) -> Result<(), Refusal> {
    if ENDINGS.iter().any(|ending| file.ends_with(ending)) {
        return Ok(());
    }
    let endings = ENDINGS.join(", ");
    let message =
        format!("Cannot read {file}: the name ends in none of {endings}. Use a query engine");
    Err(Refusal::new(Reason::Denied, message))
}

/// Returns whether the folder of a file was empty when the table got it, or was chosen by a user of
/// all tables.
fn has_own_past(access: &Access<'_>, id: u64, owner: &Owner, file: &str) -> bool {
    let folders = sharing::of(access.store, id, owner).into_iter();
    let around = folders.filter(|(folder, _)| is_in(file, &folder.url));
    let innermost = around.max_by_key(|(folder, _)| folder.url.len());
    // `Foreign` marks a folder that had files of others when the table got it.
    innermost.is_some_and(|(_, sharing)| sharing != Sharing::Foreign)
}
