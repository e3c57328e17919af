//! The system tables (*relations*) inside an Iceberg catalog: `information_schema`, and the
//! metadata tables such as `orders$snapshots`.
//!
//! For `SELECT .. FROM lake.information_schema.tables`, the host first gets the columns from
//! [`relation`], and then reads the pages with [`scan`]. The catalog may also be a branch or a
//! point in time (*moment*). The rows of the Iceberg tables themselves are in files, so a `SELECT`
//! from one gets an error that says how to read them.
//!
//! `Branched` is the store of a branch, and `Shown` that of a point in time; each is `None` for any
//! other name. A *warehouse* is the record of a catalog.

use quorate_guest::{
    ColumnType, Constraint, Failure, Relation, RelationColumn, RelationName, RelationPage, errors,
};
use quorate_sql::ObjectPrivilege;

use super::columns::comment;
use super::history::{HistoryScan, MetadataTable};
use super::list::table_type;
use super::walk::{Rows, Visited, Walk};
use super::{column_search, names, warehouse};
use crate::shared::grants::{Access, Securable};
use crate::shared::names::{INFORMATION_SCHEMA, is_information_schema};
use crate::shared::refusal;
use crate::shared::sql::list::SHOW;
use crate::shared::sql::page::{Page, Row};
use crate::shared::sql::table_rows::{TableRow, number, schema_row, view_row};
use crate::shared::sql::{filter, relations};
use crate::state::access_of;
use crate::state::branches::Branched;
use crate::state::history::rows::TableTotals;
use crate::state::keys;
use crate::state::model::{Kind, Warehouse};
use crate::state::moments::shown::Shown;

/// The end of the name of a table's history.
const SNAPSHOTS: &str = "$snapshots";
/// The metadata tables that StarRocks offers, but whose rows are in the table's files and not in
/// the state. A `SELECT` from one is refused.
const IN_FILES: [&str; 4] = ["$metadata_log_entries", "$manifests", "$partitions", "$files"];
/// The relation of information_schema by which a client compares two moments, and its columns.
const VERSIONS: &str = "iceberg_tables";
const VERSION_COLUMNS: [(&str, ColumnType); 9] = [
    ("TABLE_SCHEMA", ColumnType::Text),
    ("TABLE_NAME", ColumnType::Text),
    ("TABLE_TYPE", ColumnType::Text),
    ("TABLE_ID", ColumnType::Int),
    ("CHANGE_LSN", ColumnType::Int),
    ("SNAPSHOT_ID", ColumnType::Int),
    ("TABLE_ROWS", ColumnType::Int),
    ("ROWS_EXACT", ColumnType::Int),
    ("DATA_LENGTH", ColumnType::Int),
];

/// Describes a relation of an external catalog. Returns `None` if there is no such catalog.
///
/// # Errors
/// Fails if the catalog has no such relation, if the caller lacks a privilege, and for the tables
/// of the catalog, which have no rows here.
pub fn relation(access: &Access<'_>, name: &RelationName) -> Result<Option<Relation>, Failure> {
    let Some(catalog) = &name.catalog else { return Ok(None) };

    // The name may be that of a branch or a point in time, whose store then replaces the present
    // one.
    let branched = Branched::open(access.context, access.store, catalog)?;
    let access =
        &access_of(access.context, branched.as_ref().map_or(access.store, |branched| branched));
    let shown = Shown::for_relation(access, catalog)?;
    let store = shown.as_ref().map_or(access.store, |shown| shown);
    let access = &access_of(access.context, store);
    let Some(warehouse) = keys::warehouse(store, catalog) else { return Ok(None) };
    access.check_seen(Securable::catalog(warehouse.id), &warehouse.name)?;

    let unknown = || Failure::of(errors::UNKNOWN_TABLE, format!("Unknown table '{name}'"));
    if is_information_schema(&name.schema) {
        if name.name.eq_ignore_ascii_case(VERSIONS) {
            let catalog = Some(warehouse.name);
            let name = RelationName { catalog, ..RelationName::new(INFORMATION_SCHEMA, VERSIONS) };
            let columns = VERSION_COLUMNS.map(|(name, kind)| RelationColumn::new(name, kind));
            return Ok(Some(Relation { name, columns: columns.into() }));
        }
        let found = relations::find(&name.name).ok_or_else(unknown)?;
        let mut relation = found.describe();
        relation.name.catalog = Some(warehouse.name);
        return Ok(Some(relation));
    }

    let namespace = names::namespace(store, warehouse.id, &name.schema).ok_or_else(unknown)?;
    if let Some(object) = keys::object(store, namespace.id, &name.name) {
        access.check(ObjectPrivilege::Select, object.securable(warehouse.id), &object.name)?;
        return Err(match object.kind {
            Kind::Table => no_rows(&warehouse, name),
            Kind::View => refusal::no_rows(name),
        });
    }

    if let Some(table) = IN_FILES.iter().find_map(|end| name.name.strip_suffix(end)) {
        let message = format!(
            "'{name}' is not supported: its rows come from files in the warehouse. Read it in a \
             query engine, such as Spark or Trino. The catalog has `{table}$history`, \
             `{table}$refs`, and `{table}{SNAPSHOTS}` with the number and size of the files"
        );
        return Err(Failure::of(errors::UNSUPPORTED, message));
    }

    let (found, table) = MetadataTable::named(&name.name).ok_or_else(unknown)?;
    let object = keys::object(store, namespace.id, table).ok_or_else(unknown)?;
    access.check(ObjectPrivilege::Select, object.securable(warehouse.id), table)?;
    if object.kind != Kind::Table {
        return Err(refusal::wrong_object(table, "BASE TABLE"));
    }
    Ok(Some(Relation { name: name.clone(), columns: found.columns() }))
}

/// Returns the refusal for `SELECT` from a table, which says who can read it.
fn no_rows(warehouse: &Warehouse, name: &RelationName) -> Failure {
    let RelationName { schema, name: table, .. } = name;
    let message = format!(
        "'{name}' has its rows in files, which this SQL does not read. The table's tab Rows in the \
         console shows the first rows. For queries, connect a query engine such as DuckDB, Spark \
         or Trino to the warehouse '{}', and read {schema}.{table}: Connect in the console has the \
         lines with the address (rest_port). `{table}{SNAPSHOTS}` has the history",
        warehouse.name
    );
    Failure::of(errors::UNSUPPORTED, message)
}

/// Returns one page of a relation that [`relation`] or a listing names.
///
/// # Errors
/// Fails if the catalog or table no longer exists, if the caller lacks a privilege, or if the
/// cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    name: &RelationName,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let catalog = name.catalog.as_deref().unwrap_or_default();
    // The store is chosen as in `relation`.
    let branched = Branched::open(access.context, access.store, catalog)?;
    let access =
        &access_of(access.context, branched.as_ref().map_or(access.store, |branched| branched));
    let shown = Shown::for_relation(access, catalog)?;
    let access = &access_of(access.context, shown.as_ref().map_or(access.store, |shown| shown));
    let warehouse = warehouse(access.store, catalog)?;

    match name.schema.as_str() {
        // The schema `SHOW` has the lists of `SHOW` statements, each named by its statement's text.
        SHOW => super::list::scan(access, &warehouse, &name.name, cursor),
        INFORMATION_SCHEMA => system(access, &warehouse, &name.name, constraints, cursor),
        database => {
            let (store, name) = (access.store, &name.name);
            let missing = || refusal::no_table(&format!("{}.{database}.{name}", warehouse.name));
            let namespace = names::namespace(store, warehouse.id, database).ok_or_else(missing)?;
            let (found, name) = MetadataTable::named(name).ok_or_else(missing)?;
            let table = &keys::object(store, namespace.id, name).ok_or_else(missing)?;
            access.check(ObjectPrivilege::Select, table.securable(warehouse.id), name)?;
            let past = shown.as_ref().map(|shown| &shown.past);
            let subject = HistoryScan { store, past, table, cursor, inherited: None };
            let subject = match &branched {
                Some(branched) => subject.on_branch(branched),
                None => subject,
            };
            // Each metadata table has its own function for a page.
            (found.page)(&subject)
        }
    }
}

/// Returns one page of a table of `information_schema`.
fn system(
    access: &Access<'_>,
    warehouse: &Warehouse,
    name: &str,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let rows = match name {
        "schemata" => Rows::Databases(schemata),
        "tables" => Rows::Objects(tables),
        VERSIONS => Rows::Objects(versions),
        "columns" => Rows::Columns,
        "views" => Rows::Objects(views),
        // The other relations describe keys, indexes, partitions and the like. The state has those
        // only for StarRocks' own tables, so the relations are empty here.
        _ => return Ok(RelationPage::default()),
    };

    let (schema, table, column) = match relations::find(name) {
        Some(relation) => relation.wanted(constraints),
        // `iceberg_tables` has the database in its first column, and the table in its second.
        None => [Some(0), Some(1), None].map(|at| filter::name(constraints, at)).into(),
    };

    // A *walk* visits the wanted databases and tables by name, and `rows` makes the rows of each.
    // In a large catalog, a search for one column name is faster without it.
    let walk = Walk { access, warehouse, rows, namespace: None, schema, table, column };
    Page::build(cursor, &|_| true, |page| match column_search::replaces(&walk, &page.start) {
        true => column_search::fill(&walk, page),
        false => walk.fill(page),
    })
}

fn schemata(visited: &Visited<'_>) -> Row {
    schema_row(visited.catalog, visited.schema, [None; 2])
}

fn tables(visited: &Visited<'_>, rows: &mut Vec<Row>) {
    let object = visited.object();
    let comment = comment(visited.definition());
    let totals = object.as_ref().map(|object| visited.totals(object)).unwrap_or_default();
    let engine = match object.as_ref().map(|object| object.kind) {
        // A table of `information_schema` itself, which has no record.
        None => "MEMORY",
        Some(Kind::Table) => "Iceberg",
        Some(Kind::View) => "",
    };
    let table = TableRow {
        catalog: visited.catalog,
        schema: visited.schema,
        name: visited.name(),
        table_type: table_type(visited),
        engine,
        version: object.as_ref().map(|object| object.format),
        row_format: None,
        rows: totals.rows,
        row_bytes: None,
        data_bytes: totals.bytes,
        created_us: object.as_ref().map(|object| object.created.time_us),
        changed_us: object.as_ref().map(|object| object.changed.time_us),
        comment: &comment,
    };
    rows.push(table.values());
}

/// Makes the row of a view. Its query is in the metadata document, which `SHOW CREATE VIEW` reads.
fn views(visited: &Visited<'_>, rows: &mut Vec<Row>) {
    if table_type(visited) == "VIEW" {
        rows.push(view_row((visited.catalog, visited.schema, visited.name()), None));
    }
}

/// Makes the row of `iceberg_tables` for a table or view.
fn versions(visited: &Visited<'_>, rows: &mut Vec<Row>) {
    let Some(object) = visited.object() else { return };
    let totals = TableTotals::of(visited.store, &object);
    rows.push(vec![
        visited.schema.into(),
        visited.name().into(),
        table_type(visited).into(),
        number(Some(object.id)),
        // `CHANGE_LSN`: the log entry of the last change.
        number(Some(object.changed.lsn)),
        object.current.filter(|_| object.kind == Kind::Table).into(),
        number(totals.rows),
        number(totals.is_exact.map(u64::from)),
        number(totals.bytes),
    ]);
}
