//! Rows of `SHOW CATALOG RECYCLE BIN`: dropped tables and views that can still be recovered.
//!
//! The router (`route/recycled.rs`) calls [`scan`] for the part of the list that Iceberg catalogs
//! have. An unregistered table is stored as a dropped one, but is not listed.
//!
//! To *unregister* a table is to hand it over to another catalog. A *definition* is the state's
//! summary of an object's columns and properties.

use quorate_guest::{RelationPage, Value};

use crate::format::names::dotted;
use crate::shared::calendar::timestamp_text;
use crate::shared::grants::Access;
use crate::state::holds::UNREGISTERED;
use crate::state::keys::{DEFINITIONS, DROPPED, Levels, WAREHOUSES};
use crate::state::model::{Dropped, Kind};
use crate::state::moments::held_until;
use crate::state::removal::RECOVERABLE_US;

/// The number of dropped objects that are visited for one page.
const PAGE_VISITS: u32 = 500;

/// Returns one page, without objects on which the caller had no privilege.
pub fn scan(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let store = access.store;
    let page = DROPPED.page(store, cursor, PAGE_VISITS);
    // The key has the id of the catalog, the parts of the database's name, the name and the id.
    let row = |((warehouse, Levels(levels), name, id), dropped): (
        (u64, Levels, String, u64),
        Dropped,
    )| {
        // The definition is removed when the time for recovery is over, and the catalog may be
        // dropped too.
        let catalog = WAREHOUSES.get(store, &warehouse)?;
        if !DEFINITIONS.contains(store, &id) {
            return None;
        }
        if !access.sees(dropped.object.securable(warehouse)) || UNREGISTERED.contains(store, &id) {
            return None;
        }

        let kind = match dropped.object.kind {
            Kind::Table => "Table",
            Kind::View => "View",
        };
        // A point in time that has the object keeps it recoverable beyond the usual time. `until`
        // is null while a tag keeps such a point in time, because a tag does not expire.
        let until = held_until(store, warehouse, &dropped)
            .map(|time_us| timestamp_text(time_us.max(dropped.at.time_us + RECOVERABLE_US)));
        Some(vec![
            name.into(),
            kind.into(),
            catalog.name.into(),
            dotted(&levels, None).into(),
            timestamp_text(dropped.at.time_us).into(),
            until.map_or(Value::Null, Value::from),
            dropped.user.into(),
            // `purge` says that the client asked to delete the files too.
            if dropped.purge { "true".into() } else { "false".into() },
        ])
    };
    RelationPage { rows: page.entries.into_iter().filter_map(row).collect(), next: page.next }
}
