//! The system table `quorate.warehouse_ages`, from which `quorate lake clean` learns how old a file
//! must be before it may be deleted. `inventory.rs` checks the caller, and calls `page`.
//!
//! Each catalog has a row with its location and that age. The age is `NULL` if the catalog's
//! settings are *unclear*: a property may be meant to keep files, but is not understood. A table
//! has rows only if its own settings are unclear. It then has one row, with the age `NULL`, for
//! each of its locations (*folders*).

use quorate_guest::{ColumnType, ReadStore, RelationPage, Value, clock};

use super::{InventoryColumns, PAGE_OWNERS, describe_owner};
use crate::state::keys::{OBJECTS, OWNERS, WAREHOUSES, live_namespace};
use crate::state::maintenance::settings::Settings;
use crate::state::model::Warehouse;
use crate::state::owners::{Holder, Owner};

pub(super) const NAME: &str = "warehouse_ages";

pub(super) const COLUMNS: InventoryColumns = &[
    ("Name", ColumnType::Text),
    ("Location", ColumnType::Text),
    ("MinAgeMs", ColumnType::Int),
    // While deletion is paused after a leap of the clocks: the last time that can be trusted.
    ("PausedAtMs", ColumnType::Int),
];

/// Returns one page. The first page begins with the rows of all catalogs.
pub(super) fn page(store: &dyn ReadStore, cursor: Option<&[u8]>) -> RelationPage {
    let mut rows = Vec::new();
    if cursor.is_none() {
        rows.extend(WAREHOUSES.iter(store).map(|(_, warehouse)| of_catalog(store, &warehouse)));
    }
    // An *owner* is a database, table or view with its locations. Its `Holder` tells which, and
    // whether a table is live.
    let owners = OWNERS.page(store, cursor, PAGE_OWNERS);
    rows.extend(
        owners.entries.iter().filter_map(|(id, owner)| of_owner(store, *id, owner)).flatten(),
    );
    RelationPage { rows, next: owners.next }
}

fn of_catalog(store: &dyn ReadStore, warehouse: &Warehouse) -> Vec<Value> {
    let settings = Settings::of_catalog(warehouse);
    let age_us = if settings.is_unclear() { None } else { Some(settings.file_age_us()) };
    let ms = |us: Option<u64>| us.map_or(Value::Null, |us| Value::Int((us / 1000).cast_signed()));
    let texts = [&warehouse.name, &warehouse.location];
    let texts = texts.into_iter().map(|text| Value::from(text.as_str()));
    texts.chain([ms(age_us), ms(clock::paused_at(store))]).collect()
}

/// Returns the rows of a live table whose settings are unclear. Returns `None` if the settings of
/// its catalog are unclear too, because the row of the catalog then covers all its tables.
fn of_owner(store: &dyn ReadStore, id: u64, owner: &Owner) -> Option<Vec<Vec<Value>>> {
    let warehouse = WAREHOUSES.get(store, &owner.warehouse)?;
    let namespace = match &owner.holder {
        Holder::Live => live_namespace(store, OBJECTS.get(store, &id)?.namespace)?,
        Holder::Database | Holder::Staged { .. } | Holder::Dropped { .. } => return None,
    };

    let of_database = Settings::of(store, &warehouse, &namespace);
    if Settings::of_catalog(&warehouse).is_unclear() || !of_database.table(store, id).is_unclear() {
        return None;
    }

    let (name, ..) = describe_owner(store, id, owner)?;
    let name = format!("{}.{name}", warehouse.name);
    // A *path* is a location that a property such as `write.data.path` names or has named. Such a
    // property can name any folder, also one of another table. So a path gets a row only if the
    // catalog has checked that this table may have it.
    let folders = owner.folders.iter().filter(|folder| !folder.is_path() || folder.is_checked);
    let row = |url: &str| {
        let texts = [name.as_str(), url].map(Value::from);
        // Neither `MinAgeMs` nor `PausedAtMs` has a value.
        texts.into_iter().chain([Value::Null, Value::Null]).collect()
    };
    Some(folders.map(|folder| row(&folder.url)).collect())
}
