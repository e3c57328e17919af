//! The *inventory*: the system tables that list what the catalogs own in their warehouses. `SELECT`
//! and `quorate lake` read them page by page.
//!
//! `quorate lake clean` deletes the files that belong to none of the tables here. So a caller gets
//! either all rows or an error, and never only the tables that it may see.
//!
//! These four are in the database `quorate`:
//!
//! - `warehouses`: each catalog with its location
//! - `warehouse_tables`: the metadata files (*documents*) whose files must stay, of live and
//!   dropped tables and views, and of those that only points in time (*moments*) need
//! - `warehouse_folders`: each location (*folder*) with its *owner*, a database, table or view
//! - `warehouse_ages`: the time for which files must stay
//!
//! An owner's `Holder` tells whether it is a database, or a live, dropped or *staged* table: one
//! whose creation is not committed yet. *Levels* are the parts of a namespace's name. The workers
//! of maintenance get some of these rows too, through `maintenance/parts.rs`.

use quorate_guest::contract;
use quorate_guest::{
    ColumnType, Failure, ReadStore, Relation, RelationColumn, RelationName, RelationPage, Value,
    errors,
};

use super::maintenance::relations::{cleaned, cleans_catalog};
use crate::format::branches::root;
use crate::format::names::dotted;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::DATABASE;
use crate::shared::draft::Draft;
use crate::shared::grants::Access;
use crate::state::holds::{UNREGISTERED, incarnations, sharing};
use crate::state::keys::{
    DEFINITIONS, DROPPED, DROPPED_PLACES, Levels, NAMESPACES, OBJECTS, OWNERS, WAREHOUSES,
    is_attached,
};
use crate::state::maintenance::leases::check_worker;
use crate::state::model::{Dropped, Object, Warehouse};
use crate::state::moments::{HELD, Held};
use crate::state::owners::{Folder, Holder, Owner, Role, migration};
use crate::state::publication::{Lock, layer};
use crate::state::removal::{self, DroppedKey};

mod ages;
pub mod filtered;

/// The number of rows of a page.
const PAGE_ROWS: u32 = 500;
/// The number of owners of a page. Each can have hundreds of folders.
const PAGE_OWNERS: u32 = 50;
/// The relation with the index of folders.
const FOLDERS: &str = "warehouse_folders";
/// The relation with one row for each catalog.
const WAREHOUSES_NAME: &str = contract::table::WAREHOUSES;

/// Reads one page after a cursor.
type InventoryPageReader = fn(&dyn ReadStore, Option<&[u8]>) -> RelationPage;

/// Names and types of columns.
type InventoryColumns = &'static [(&'static str, ColumnType)];

/// Names, columns and pages of the relations.
const RELATIONS: [(&str, InventoryColumns, InventoryPageReader); 4] = [
    (
        FOLDERS,
        &[
            ("Catalog", ColumnType::Text),
            ("Name", ColumnType::Text),
            ("Type", ColumnType::Text),
            ("State", ColumnType::Text),
            // What the owner uses the location for: it is the present location, a path for data or
            // metadata, or an earlier location or path.
            ("Role", ColumnType::Text),
            ("Location", ColumnType::Text),
            // The time at which a client chose the location. `NULL` if the catalog has generated
            // the location, or if the location came with the table's files.
            ("ChosenMs", ColumnType::Int),
            // 1 if the cleanup that is running may delete there.
            ("Cleaned", ColumnType::Int),
            // What a cleanup may delete there. `OWN`: orphans too. `SHARED`: only the files of
            // removed snapshots. `FOREIGN`: nothing.
            ("Sharing", ColumnType::Text),
        ],
        folders,
    ),
    (
        "warehouse_tables",
        &[
            ("Catalog", ColumnType::Text),
            ("Name", ColumnType::Text),
            ("Type", ColumnType::Text),
            ("State", ColumnType::Text),
            ("Location", ColumnType::Text),
            ("MetadataLocation", ColumnType::Text),
        ],
        tables,
    ),
    (
        WAREHOUSES_NAME,
        &[
            ("Name", ColumnType::Text),
            (contract::table::LOCATION_COLUMN, ColumnType::Text),
            ("CreateTime", ColumnType::Timestamp),
        ],
        warehouses,
    ),
    (ages::NAME, ages::COLUMNS, ages::page),
];

/// Returns the descriptions for the host.
pub fn describe() -> impl Iterator<Item = Relation> {
    RELATIONS.iter().map(|(name, columns, _)| {
        let columns = columns.iter().enumerate().map(|(at, (column, kind))| RelationColumn {
            // The scan uses a query's filter on such a column.
            constrainable: filtered::narrows(name, at),
            ..RelationColumn::new(column, *kind)
        });
        Relation { name: RelationName::new(DATABASE, name), columns: columns.collect() }
    })
}

/// Returns one page of a relation.
///
/// # Errors
/// Fails if there is no such relation, or if the caller may not work on maintenance. Fails while
/// the index of folders is built.
pub fn scan(
    access: &Access<'_>,
    name: &str,
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let found = RELATIONS.iter().find(|(known, ..)| *known == name);
    let unknown =
        || Failure::of(errors::UNKNOWN_TABLE, format!("Unknown table '{DATABASE}.{name}'"));
    let (.., page) = found.ok_or_else(unknown)?;

    check_worker(access)?;

    // `warehouse_folders` and `warehouse_ages` need a complete index of owners. If a migration is
    // still building that index, the migration is finished here on a draft, which stores nothing.
    let mut store = Draft::new(access.store);
    if [FOLDERS, ages::NAME].contains(&name) {
        migration::finish(&mut store)?;
    }
    Ok(page(&store, cursor))
}

/// Returns one page of `warehouse_folders`. The pages follow the ids of the owners. A table keeps
/// its id when it is dropped or recovered, so such a change between two pages hides no row.
fn folders(store: &dyn ReadStore, cursor: Option<&[u8]>) -> RelationPage {
    let page = OWNERS.page(store, cursor, PAGE_OWNERS);
    let rows = page.entries.iter().flat_map(|(id, owner)| folders_of(store, *id, owner));

    // Only the first page has the locations of the branches.
    let warehouses = cursor.is_none().then(|| WAREHOUSES.iter(store)).into_iter().flatten();
    let branches = warehouses.filter_map(|(_, warehouse)| folder_of_branches(store, &warehouse));
    RelationPage { rows: branches.chain(rows).collect(), next: page.next }
}

/// Returns the row of `warehouse_folders` for the folder that contains all branches of a catalog.
/// The row poses as that of a staged table, so that a cleanup which does not know about branches
/// deletes nothing there.
pub(crate) fn folder_of_branches(store: &dyn ReadStore, of: &Warehouse) -> Option<Vec<Value>> {
    // An *incarnation* is a branch between two merges. A catalog without any incarnation has no
    // files of branches, and needs no row.
    if !incarnations::exist(store, of.id) {
        return None;
    }
    // The columns up to `Location`, and then `ChosenMs`, `Cleaned` and `Sharing`.
    let names = [&*of.name, &of.name, "TABLE", "STAGED", "BRANCHES", &root(&of.location)];
    let rest = [Value::Null, Value::Int(cleans_catalog(store, of).into()), "OWN".into()];
    Some(names.into_iter().map(Value::from).chain(rest).collect())
}

/// Returns the rows of `warehouse_folders` for one owner.
pub(crate) fn folders_of(store: &dyn ReadStore, id: u64, owner: &Owner) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    let Some(warehouse) = WAREHOUSES.get(store, &owner.warehouse) else { return rows };
    let is_cleaned = cleaned(store, &warehouse, (id, owner));
    let catalog = warehouse.name;
    let Some((name, kind, state)) = describe_owner(store, id, owner) else { return rows };
    let name = format!("{catalog}.{name}");
    let kind = kind.to_uppercase();

    for (folder @ Folder { url, role, chosen_us, .. }, sharing) in sharing::of(store, id, owner) {
        let role = match role {
            Role::Location => "LOCATION",
            Role::Data => "DATA",
            Role::Metadata => "METADATA",
            Role::Earlier | Role::EarlierPath => "EARLIER",
        };

        let cells: [&str; 6] = [&catalog, &name, &kind, state, role, url];
        let chosen = chosen_us.map_or(Value::Null, |us| Value::Int((us / 1000).cast_signed()));
        let cells = cells.into_iter().map(|text| text.to_owned().into());
        let sharing = (owner.holder != Holder::Database).then(|| sharing.name().to_owned());
        rows.push(
            cells.chain([chosen, Value::Int(is_cleaned(folder).into()), sharing.into()]).collect(),
        );
    }
    rows
}

/// Returns name, type and state of an owner.
fn describe_owner(
    store: &dyn ReadStore,
    id: u64,
    owner: &Owner,
) -> Option<(String, &'static str, &'static str)> {
    Some(match &owner.holder {
        Holder::Database => {
            let (_, levels, state) = place(store, id)?;
            (dotted(&levels, None), "database", state)
        }
        Holder::Live => {
            let object = OBJECTS.get(store, &id)?;
            let (_, levels, state) = place(store, object.namespace)?;
            (dotted(&levels, Some(&object.name)), object.kind.name(), state)
        }
        // The table was handed over, so another catalog may have it now.
        Holder::Dropped { levels, name } if UNREGISTERED.contains(store, &id) => {
            (dotted(levels, Some(name)), "table", "UNREGISTERED")
        }
        Holder::Dropped { levels, name } => {
            let key = (owner.warehouse, Levels(levels.clone()), name.clone(), id);
            // A table's definition (its columns and properties) is removed when the table can no
            // longer be recovered. So a table without a definition is purged.
            let state = if DEFINITIONS.contains(store, &id) { "DROPPED" } else { "PURGED" };
            (dotted(levels, Some(name)), DROPPED.get(store, &key)?.object.kind.name(), state)
        }
        Holder::Staged { namespace, name, .. } => {
            let levels = place(store, *namespace).map(|(_, levels, _)| levels).unwrap_or_default();
            (dotted(&levels, Some(name)), "table", "STAGED")
        }
    })
}

fn warehouses(store: &dyn ReadStore, cursor: Option<&[u8]>) -> RelationPage {
    let page = WAREHOUSES.page(store, cursor, PAGE_ROWS);
    let row = |(_, warehouse): (u64, Warehouse)| {
        let created = timestamp_text(warehouse.created.time_us);
        vec![warehouse.name.into(), warehouse.location.into(), created.into()]
    };
    RelationPage { rows: page.entries.into_iter().map(row).collect(), next: page.next }
}

/// Returns one page of `warehouse_tables`: live tables and views first, then dropped ones, then
/// those that only points in time need. A cursor is a stored key, so its first byte tells in which
/// of the three groups the page begins.
fn tables(store: &dyn ReadStore, cursor: Option<&[u8]>) -> RelationPage {
    let mut page = RelationPage::default();
    if cursor.is_some_and(|key| key >= &HELD_TAG[..]) {
        return held(store, cursor, page);
    }

    let mut from = cursor;
    if from.is_none_or(|key| key < &DROPPED_TAG[..]) {
        let objects = OBJECTS.page(store, from, PAGE_ROWS);
        let prepared = prepared_rows(store, objects.entries.iter().map(|(id, _)| *id));
        let rows = objects.entries.into_iter().filter_map(|(_, object)| live_row(store, object));
        page.rows.extend(rows.chain(prepared));
        if objects.next.is_some() {
            page.next = objects.next;
            return page;
        }
        from = None;
    }

    let dropped = DROPPED.page(store, from, PAGE_ROWS);
    page.rows.extend(prepared_rows(store, dropped.entries.iter().map(|((.., id), _)| *id)));
    page.rows.extend(dropped.entries.into_iter().filter_map(|entry| dropped_row(store, entry)));
    page.next = dropped.next;
    if page.next.is_some() { page } else { held(store, None, page) }
}

/// Adds the metadata files that only points in time need. They are listed as dropped tables and
/// views, so that their files stay.
fn held(store: &dyn ReadStore, cursor: Option<&[u8]>, mut page: RelationPage) -> RelationPage {
    let held = HELD.page(store, cursor, PAGE_ROWS);
    page.rows.extend(held.entries.into_iter().filter_map(|(_, held)| held_row(store, held)));
    RelationPage { next: held.next, ..page }
}

/// Returns the rows of `warehouse_tables` for one id.
pub(crate) fn tables_of(store: &dyn ReadStore, id: u64) -> Vec<Vec<Value>> {
    let live = OBJECTS.get(store, &id).and_then(|object| live_row(store, object));
    let last = live.or_else(|| dropped_row(store, removal::dropped(store, id)?));
    let held = HELD.scan_prefix(store, &id).filter_map(|(_, held)| held_row(store, held));
    last.into_iter().chain(held).chain(prepared_rows(store, [id])).collect()
}

/// Returns rows for the metadata files that a large restore or merge has prepared for `ids`, but
/// has not published yet. The rows pose as dropped tables and views, so that the files stay. They
/// are on the same page as the current files of these ids. So a cleanup sees each file, whether it
/// reads that page before or after the publication.
fn prepared_rows(store: &dyn ReadStore, ids: impl IntoIterator<Item = u64>) -> Vec<Vec<Value>> {
    let mut locks = Lock::all(store);
    // Each running large restore or merge has a lock, whose `visible` is set once its changes are
    // published.
    locks.retain(|lock| lock.visible.is_none());
    let of_id = |id| {
        let object = locks.iter().find_map(|lock| layer::prepared(store, lock, id))?;
        let owner = OWNERS.get(store, &id)?;
        let (name, ..) = describe_owner(store, id, &owner)?;
        row(store, owner.warehouse, &name, "DROPPED", object)
    };
    ids.into_iter().filter_map(of_id).collect()
}

fn live_row(store: &dyn ReadStore, object: Object) -> Option<Vec<Value>> {
    let (warehouse, levels, state) = place(store, object.namespace)?;
    row(store, warehouse, &dotted(&levels, Some(&object.name)), state, object)
}

fn dropped_row(store: &dyn ReadStore, (key, dropped): (DroppedKey, Dropped)) -> Option<Vec<Value>> {
    let (warehouse, levels, name, id) = key;
    // A table's definition (its columns and properties) is removed when the table can no longer be
    // recovered. So a table without a definition is purged.
    let state = if DEFINITIONS.contains(store, &id) { "DROPPED" } else { "PURGED" };
    row(store, warehouse, &dotted(&levels.0, Some(&name)), state, dropped.object)
}

fn held_row(store: &dyn ReadStore, Held { warehouse, levels, object }: Held) -> Option<Vec<Value>> {
    // If `dropped_row` lists the very same record, a second row is not needed.
    let is_listed = DEFINITIONS.contains(store, &object.id)
        && removal::dropped(store, object.id).is_some_and(|(_, dropped)| dropped.object == object);
    let name = dotted(&levels, Some(&object.name));
    let cells = row(store, warehouse, &name, "DROPPED", object)?;
    if is_listed { None } else { Some(cells) }
}

/// Returns the id of a namespace's catalog, its levels, and the `State` of the tables in it. The
/// tables of a dropped namespace keep their live records until a job drops them, but are shown as
/// `DROPPED` at once.
fn place(store: &dyn ReadStore, id: u64) -> Option<(u64, Vec<String>, &'static str)> {
    match NAMESPACES.get(store, &id) {
        Some(namespace) => {
            // A namespace also counts as dropped if it is no longer attached to its catalog.
            let state = if is_attached(store, &namespace) { "LIVE" } else { "DROPPED" };
            Some((namespace.warehouse, namespace.levels, state))
        }
        None => {
            let dropped = DROPPED_PLACES.get(store, &id)?;
            Some((dropped.warehouse, dropped.levels, "DROPPED"))
        }
    }
}

/// The first bytes of the keys in `DROPPED` and in `HELD`. `tables` compares its cursor with them.
/// `HELD` has the records that only points in time need.
const DROPPED_TAG: [u8; 1] = [crate::shared::keys::tag::DROPPED];
const HELD_TAG: [u8; 1] = [crate::shared::keys::tag::HELD];

/// Returns a row of `warehouse_tables`, or `None` if the catalog is gone.
fn row(
    store: &dyn ReadStore,
    warehouse: u64,
    name: &str,
    state: &str,
    object: Object,
) -> Option<Vec<Value>> {
    let catalog = WAREHOUSES.get(store, &warehouse)?.name;
    let name = format!("{catalog}.{name}");
    let kind = object.kind.name().to_uppercase();
    let location = object.location;
    // The URL of the metadata file, in the one form in which URLs are compared: for example,
    // `file:/x` becomes `file:///x`.
    let metadata = object.metadata.normal();
    Some(vec![
        catalog.into(),
        name.into(),
        kind.into(),
        state.into(),
        location.into(),
        metadata.into(),
    ])
}
