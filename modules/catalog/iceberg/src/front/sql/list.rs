//! `SHOW DATABASES`, `SHOW TABLES` and `SHOW TABLE STATUS` of an external catalog.
//!
//! A list can be too long for one answer, so it is made in two steps. First, `evaluate` checks the
//! statement and returns a `Listing`, which tells the host to read a system table (*relation*). The
//! name of that relation is the text of the statement, such as `SHOW DATABASES`. The host then
//! calls [`scan`] for each page, which parses that text again. The internal catalog, which has
//! StarRocks' own tables, works in the same way.
//!
//! A `Walk` visits the databases and tables whose names fit `schema` and `table`, and makes the
//! rows.

use quorate_guest::{Failure, Listing, RelationName, RelationPage, SortKey};
use quorate_sql::{
    CatalogStatement, DatabaseName, Show, ShowFilter, ShowTables, catalog_statement,
};

use super::columns::comment;
use super::walk::{Item, Rows, Visited, Walk};
use super::{Lake, names, unsupported, unsupported_but};
use crate::shared::grants::{Access, Securable};
use crate::shared::names::{INFORMATION_SCHEMA, Name, is_information_schema};
use crate::shared::refusal;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::list::{SHOW, beginning};
use crate::shared::sql::page::{Page, Row};
use crate::shared::sql::relations;
use crate::shared::sql::table_rows::StatusRow;
use crate::state::model::{Kind, Namespace, Warehouse};

/// The source of the rows that a statement shows.
struct List {
    columns: Columns,
    rows: Rows,
    namespace: Option<Namespace>,
    schema: Name,
    table: Name,
    filter: Option<ShowFilter>,
}

/// Checks a statement that shows databases or tables, and names the relation with its rows.
pub(super) fn evaluate(lake: &Lake<'_>, mut show: Show) -> Result<Listing, Failure> {
    // `scan` gets only the text of the statement, and the catalog from the relation's name. So the
    // text must name the database, even if the user has relied on the session's current one.
    match &mut show {
        Show::Databases { catalog, .. } => *catalog = None,
        Show::Tables(ShowTables { database, .. }) | Show::TableStatus { database, .. } => {
            let name = database.as_ref().map(|database| database.name.as_str());
            let name = lake.scope.database_name(name)?;
            *database = Some(DatabaseName { catalog: None, name });
        }
        _ => {}
    }
    let List { columns, filter, .. } = List::of(&lake.scope.access(), &lake.warehouse, &show)?;
    columns.check(filter.as_ref())?;
    let relation = RelationName {
        catalog: Some(lake.warehouse.name.clone()),
        ..RelationName::new(SHOW, &show.to_string())
    };
    let mut listing = Listing::new(relation, columns.0);
    if let Show::Databases { .. } = show {
        // The walk returns namespaces in the order of their parents' ids, so the host must sort
        // them by name.
        listing.order_by = vec![SortKey { column: 0, descending: false }];
    }
    Ok(listing)
}

/// Returns one page of the rows that a statement shows.
///
/// # Errors
/// Fails if `statement` is not one that [`evaluate`] puts into a listing, if its database no longer
/// exists, or if the cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    warehouse: &Warehouse,
    statement: &str,
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let Ok(CatalogStatement::Show(show)) = catalog_statement(statement) else {
        return Err(unsupported(statement));
    };
    let List { columns, rows, namespace, schema, table, filter } =
        List::of(access, warehouse, &show)?;
    let fulfils = |row: &Row| columns.fulfils(row, filter.as_ref());
    let walk = Walk { access, warehouse, rows, namespace, schema, table, column: Name::Any };
    Page::build(cursor, &fulfils, |page| walk.fill(page))
}

impl List {
    fn of(access: &Access<'_>, warehouse: &Warehouse, show: &Show) -> Result<Self, Failure> {
        let (database, filter, columns, rows) = match show {
            Show::Databases { filter, .. } => {
                let rows = Rows::Databases(|visited| vec![visited.name().into()]);
                (None, filter, Columns::new(["Database"]), rows)
            }
            Show::Tables(ShowTables { full, database: Some(database), filter }) => {
                let title = format!("Tables_in_{}", database.name);
                let names = [&title[..]].into_iter().chain(full.then_some("Table_type"));
                let rows = Rows::Objects(if *full { name_and_type } else { name });
                (Some(database), filter, Columns::new(names), rows)
            }
            Show::TableStatus { database: Some(database), filter } => {
                (Some(database), filter, StatusRow::columns(), Rows::Objects(status))
            }
            Show::Partitions { .. } => {
                return Err(unsupported_but(
                    "SHOW PARTITIONS",
                    "the partitions are in the files of the table, which engines read",
                ));
            }
            other => return Err(unsupported(&other.to_string())),
        };
        let mut list = Self {
            columns,
            rows,
            namespace: None,
            schema: Name::Any,
            table: Name::Any,
            filter: filter.clone(),
        };
        // `beginning` narrows the walk to the names that begin as a `LIKE` pattern does.
        match database {
            None => list.schema = beginning(filter.as_ref()),
            Some(database) if is_information_schema(&database.name) => {
                list.schema = Name::Exact(INFORMATION_SCHEMA.to_owned());
                list.table = beginning(filter.as_ref());
            }
            // A caller without any privilege in the catalog must not learn which databases exist.
            // So that caller gets an empty list for any name.
            Some(DatabaseName { name, .. }) if !access.sees(Securable::catalog(warehouse.id)) => {
                list.schema = Name::Exact(name.clone());
            }
            Some(DatabaseName { name, .. }) => {
                let full = || format!("{}.{name}", warehouse.name);
                let found = names::namespace(access.store, warehouse.id, name);
                let found = found.ok_or_else(|| refusal::unknown_database(&full()))?;
                list.namespace = Some(found);
                list.table = beginning(filter.as_ref());
            }
        }
        Ok(list)
    }
}

/// Returns the `TABLE_TYPE` of a table, view or relation.
pub(super) fn table_type(visited: &Visited<'_>) -> &'static str {
    match visited.item {
        Item::Object(_, entry) => entry.kind.table_type(),
        Item::Database | Item::Relation(_) => relations::SYSTEM_VIEW,
    }
}

fn name(visited: &Visited<'_>, rows: &mut Vec<Row>) {
    rows.push(vec![visited.name().into()]);
}

fn name_and_type(visited: &Visited<'_>, rows: &mut Vec<Row>) {
    rows.push(vec![visited.name().into(), table_type(visited).into()]);
}

/// Makes the row of a table or view in `SHOW TABLE STATUS`. Relations of information_schema have
/// none.
fn status(visited: &Visited<'_>, rows: &mut Vec<Row>) {
    let Some(object) = visited.object() else { return };
    let comment = comment(visited.definition());
    let totals = visited.totals(&object);
    let status = StatusRow {
        name: visited.name(),
        is_table: object.kind == Kind::Table,
        engine: "Iceberg",
        version: Some(object.format),
        rows: totals.rows,
        row_bytes: None,
        data_bytes: totals.bytes,
        data_bytes_max: None,
        created_us: object.created.time_us,
        changed_us: object.changed.time_us,
        comment: &comment,
    };
    rows.push(status.values());
}
