//! Finds the columns with one name in a large catalog, for `SELECT .. FROM
//! information_schema.columns WHERE column_name = 'email'`.
//!
//! `select.rs` normally uses a *walk* (`walk.rs`), which visits the tables by name and looks up the
//! definition of each. Those look-ups get slow once the definitions no longer fit into the host's
//! cache of rows, and they displace rows that commits need. This search reads all definitions as
//! one range, and looks up only the tables that have the column.
//!
//! A *definition* is the state's summary of a table's columns and properties. A walk has the wanted
//! database (`schema`), `table` and `column`; `Name::Any` means no filter. A `Position` is the
//! place at which a page begins. This search keeps the next id in its `part`, which is empty for
//! the first page.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use quorate_guest::Codec;

use super::columns::stored;
use super::walk::Walk;
use crate::format::names::dotted;
use crate::front::search::Search;
use crate::shared::keys::tag;
use crate::shared::names::Name;
use crate::shared::sql::filter::{Budget, Wanted};
use crate::shared::sql::page::{Page, Position};
use crate::state::keys::{DEFINITIONS, OBJECTS, live_namespace};

/// The number of databases and tables up to which a catalog is walked. This search reads the
/// definitions of all catalogs, which would make a small catalog slow if another one is large.
const WALKED_MAX: usize = 1000;
/// The value of `Position::database` that marks a cursor as one of this search. No position of a
/// walk has this value.
const MARK: &str = "*";

/// Returns whether this search takes the place of a walk.
pub(super) fn replaces(walk: &Walk<'_>, start: &Position) -> bool {
    // A later page continues in the way that the first page has chosen.
    if !start.part.is_empty() {
        return start.database == MARK;
    }

    // The catalog is large if a listing of its tables uses up this budget.
    let (wanted, budget) = (&Wanted::default(), &Budget::new(WALKED_MAX));
    walk.column != Name::Any
        && (&walk.schema, &walk.table) == (&Name::Any, &Name::Any)
        // The caller must see all databases of the catalog.
        && walk.access.sees_databases(walk.warehouse.id)
        && Search { store: walk.access.store, wanted, budget }.objects(walk.warehouse.id).is_none()
}

/// Adds the rows of the walk to a page, in the order of the tables' ids.
pub(super) fn fill(walk: &Walk<'_>, page: &mut Page<'_>) -> ControlFlow<()> {
    let Walk { access, warehouse, column, .. } = walk;
    if page.start.part.is_empty() {
        // The first page begins with the columns of `information_schema` itself.
        walk.system(page)?;
    }

    let from = u64::unpack(&page.start.part).unwrap_or(0);
    let mut databases = BTreeMap::new();
    for (id, definition) in DEFINITIONS.scan_from(access.store, &from, &[tag::DEFINITIONS]) {
        let here = || Position { part: id.pack(), ..Position::new(MARK, "") };
        // Both calls count the work that this page has done. Once the page has reached its limit,
        // `visit` ends it, and the next page begins `here`.
        page.visit(here)?;
        page.pass_columns(definition.columns.len());
        if !definition.columns.iter().any(|stored_column| column.admits(&stored_column.name)) {
            continue;
        }

        // Dropped tables have definitions too, and so have the tables of other catalogs.
        let Some(object) = OBJECTS.get(access.store, &id) else { continue };
        let database = databases.entry(object.namespace).or_insert_with(|| {
            let found = live_namespace(access.store, object.namespace)?;
            if found.warehouse != warehouse.id {
                return None;
            }
            Some((dotted(&found.levels, None), access.visible(warehouse.id, found.id)))
        });
        if let Some((schema, visible)) = database
            && visible.has(object.kind, id)
        {
            let place = (&*warehouse.name, &**schema, &*object.name);
            // Adds a row for each wanted column.
            stored(definition).fill(place, column, &here(), page)?;
        }
    }
    ControlFlow::Continue(())
}
