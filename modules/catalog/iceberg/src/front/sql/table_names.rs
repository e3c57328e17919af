//! `quorate.table_names`: the tables and views of all Iceberg catalogs. It reads only the indexes
//! of names, while `information_schema.tables` reads up to four more rows for each table.
//!
//! The router calls [`scan`] for each page of a `SELECT`. The catalogs come in the order of their
//! names, and a `Walk` visits the databases, tables and views of each.

use std::ops::ControlFlow;

use quorate_guest::{Codec, ColumnType, Constraint, Failure, Relation, RelationName, RelationPage};

use super::walk::{Item, Rows, Visited, Walk};
use crate::shared::changes::DATABASE;
use crate::shared::grants::{Access, Securable};
use crate::shared::keys::tag;
use crate::shared::names::{Name, fold};
use crate::shared::refusal::invalid;
use crate::shared::sql::filter::{self, Wanted};
use crate::shared::sql::page::{Page, Row};
use crate::state::keys::{WAREHOUSE_NAMES, WAREHOUSES};

/// The name of the relation.
pub const NAME: &str = "table_names";

/// Returns the description for the host.
pub fn describe() -> Relation {
    let names = ["Catalog", "Database", "Table", "Type"];
    let columns = names.map(|name| filter::column(name, ColumnType::Text));
    Relation { name: RelationName::new(DATABASE, NAME), columns: columns.into() }
}

/// Returns one page of one catalog. A cursor has the name of a catalog, and a position in it.
///
/// # Errors
/// Fails if the cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let cursor = cursor.map_or(Ok(Default::default()), <(String, Option<Vec<u8>>)>::unpack);
    let (from, position) = cursor.map_err(|error| invalid(format!("cursor: {error}")))?;
    let Wanted { catalog, database: schema, table } =
        Wanted::of(&describe(), constraints).unwrap_or_default();

    // The index of catalogs sorts by the name in lower case (`fold`), and then by the name. A
    // filter on `Catalog` narrows the scan to a prefix of its keys.
    let prefix = catalog.narrow(vec![tag::WAREHOUSE_NAMES]);
    let mut catalogs = WAREHOUSE_NAMES.scan_from(access.store, &(fold(&from), from), &prefix);
    let Some(warehouse) = &catalogs.next().and_then(|(_, id)| WAREHOUSES.get(access.store, &id))
    else {
        return Ok(RelationPage::default());
    };

    // `row` makes the row of each object. No database is fixed, and no column is filtered.
    let (rows, column) = (Rows::Objects(row), Name::Any);
    let walk = Walk { access, warehouse, rows, namespace: None, schema, table, column };
    let is_seen = access.sees(Securable::catalog(warehouse.id));
    // The function `|_| true` keeps all rows. A catalog that the caller does not see gives none.
    let RelationPage { rows, next } = Page::build(position.as_deref(), &|_| true, |page| {
        if is_seen { walk.fill(page) } else { ControlFlow::Continue(()) }
    })?;

    // The next page continues in this catalog, or else begins the next one.
    let next = match next {
        Some(_) => Some((warehouse.name.clone(), next)),
        None => catalogs.next().map(|((_, name), _)| (name, None)),
    };
    Ok(RelationPage { rows, next: next.map(|next| next.pack()) })
}

fn row(visited: &Visited<'_>, rows: &mut Vec<Row>) {
    // The walk also visits the tables of `information_schema`, which get no row.
    if let Item::Object(name, entry) = visited.item {
        let cells = [visited.catalog, visited.schema, name, entry.kind.table_type()];
        rows.push(cells.map(Into::into).into());
    }
}
