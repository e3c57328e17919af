//! The relations of external catalogs for `SELECT`: information_schema, and the history of each
//! table as `orders$snapshots`.

use quorate_guest::{
    Codec as _, ColumnType, Constraint, Failure, Relation, RelationColumn, RelationName,
    RelationPage, Value, errors,
};
use quorate_sql::ObjectPrivilege;

use super::columns::comment;
use super::list::table_type;
use super::walk::{Rows, Visited, Walk};
use super::{column_search, names, warehouse};
use crate::iceberg::state::keys::{self, HISTORY, RECENT, SNAPSHOTS as SNAPSHOT_IDS};
use crate::iceberg::state::model::{Commit, Kind, Warehouse};
use crate::iceberg::state::moments::shown::Shown;
use crate::shared::calendar::timestamp_text;
use crate::shared::grants::{Access, Securable};
use crate::shared::names::{INFORMATION_SCHEMA, is_information_schema};
use crate::shared::refusal;
use crate::shared::sql::list::SHOW;
use crate::shared::sql::page::{Page, Row};
use crate::shared::sql::relations;
use crate::shared::sql::table_rows::{TableRow, number, schema_row, view_row};

/// The end of the name of a table's history.
const SNAPSHOTS: &str = "$snapshots";
/// The metadata tables of StarRocks that are not in the state of the catalog.
const IN_FILES: [&str; 6] =
    ["$history", "$metadata_log_entries", "$manifests", "$partitions", "$files", "$refs"];
/// The columns of a table's history. The first four are those of StarRocks.
const SNAPSHOT_COLUMNS: [(&str, ColumnType); 14] = [
    ("committed_at", ColumnType::Timestamp),
    ("snapshot_id", ColumnType::Int),
    ("parent_id", ColumnType::Int),
    ("operation", ColumnType::Text),
    ("added_rows", ColumnType::Int),
    ("deleted_rows", ColumnType::Int),
    ("total_rows", ColumnType::Int),
    ("added_files", ColumnType::Int),
    ("deleted_files", ColumnType::Int),
    ("total_files", ColumnType::Int),
    ("total_bytes", ColumnType::Int),
    ("user", ColumnType::Text),
    ("lsn", ColumnType::UInt),
    ("missing_snapshots", ColumnType::Int),
];
/// The maximum number of snapshots in a page.
const PAGE_SNAPSHOTS: usize = 500;

/// Describes a relation of an external catalog. Returns `None` if there is no such catalog.
///
/// # Errors
/// Fails if the catalog has no such relation, if the caller lacks a privilege, and for the tables
/// of the catalog, which have no rows here.
pub fn relation(access: &Access<'_>, name: &RelationName) -> Result<Option<Relation>, Failure> {
    let Some(catalog) = &name.catalog else { return Ok(None) };
    let shown = Shown::open(access.context, access.store, catalog)?;
    let store = shown.as_ref().map_or(access.store, |shown| shown);
    let access = &Access::new(access.context, store);
    let Some(warehouse) = keys::warehouse(store, catalog) else { return Ok(None) };
    access.check_seen(Securable::catalog(warehouse.id), &warehouse.name)?;
    let unknown = || Failure::of(errors::UNKNOWN_TABLE, format!("Unknown table '{name}'"));
    if is_information_schema(&name.schema) {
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
    if let Some(missing) = IN_FILES.iter().find(|end| name.name.ends_with(**end)) {
        let message = format!(
            "'{name}' is not supported: only engines read the files with the {}. '{SNAPSHOTS}' has \
             the history of a table",
            missing.trim_start_matches('$')
        );
        return Err(Failure::of(errors::UNSUPPORTED, message));
    }
    let table = name.name.strip_suffix(SNAPSHOTS).ok_or_else(unknown)?;
    let object = keys::object(store, namespace.id, table).ok_or_else(unknown)?;
    access.check(ObjectPrivilege::Select, object.securable(warehouse.id), table)?;
    if object.kind != Kind::Table {
        return Err(refusal::wrong_object(table, "BASE TABLE"));
    }
    let columns = SNAPSHOT_COLUMNS.map(|(name, kind)| RelationColumn::new(name, kind));
    Ok(Some(Relation { name: name.clone(), columns: columns.into() }))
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
    let shown = Shown::open(access.context, access.store, catalog)?;
    let access = &Access::new(access.context, shown.as_ref().map_or(access.store, |shown| shown));
    let warehouse = warehouse(access.store, catalog)?;
    match name.schema.as_str() {
        SHOW => super::list::scan(access, &warehouse, &name.name, cursor),
        INFORMATION_SCHEMA => system(access, &warehouse, &name.name, constraints, cursor),
        database => snapshots(access, &warehouse, database, &name.name, cursor),
    }
}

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
        "columns" => Rows::Columns,
        "views" => Rows::Objects(views),
        // StarRocks' own tables have keys, indexes and partitions that the catalog knows.
        _ => return Ok(RelationPage::default()),
    };
    let (schema, table, column) = match relations::find(name) {
        Some(relation) => relation.wanted(constraints),
        None => return Err(refusal::no_table(name)),
    };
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
    let snapshot = object.as_ref().and_then(|object| visited.snapshot(object)).unwrap_or_default();
    let engine = match object.as_ref().map(|object| object.kind) {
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
        rows: snapshot.total_records,
        row_bytes: None,
        data_bytes: snapshot.total_bytes,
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

/// Returns snapshots in the order in which they were committed. Each row tells how many
/// others only the document has, unless the catalog 1.0.0 made the last commit.
fn snapshots(
    access: &Access<'_>,
    warehouse: &Warehouse,
    database: &str,
    name: &str,
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let store = access.store;
    let missing = || refusal::no_table(&format!("{}.{database}.{name}", warehouse.name));
    let namespace = names::namespace(store, warehouse.id, database).ok_or_else(missing)?;
    let table = name.strip_suffix(SNAPSHOTS).ok_or_else(missing)?;
    let object = keys::object(store, namespace.id, table).ok_or_else(missing)?;
    access.check(ObjectPrivilege::Select, object.securable(warehouse.id), table)?;
    let (history, end) = object.history;
    let (from, unlisted) = match cursor {
        None => {
            let listed = SNAPSHOT_IDS.scan_prefix(store, &history);
            let recent = RECENT.get(store, &object.id);
            (0, recent.map(|recent| recent.snapshots.saturating_sub(listed.count() as u64)))
        }
        Some(bytes) => <(u64, Option<u64>)>::unpack(bytes).map_err(|_| missing())?,
    };
    let mut page = RelationPage::default();
    for ((_, number), commit) in
        HISTORY.scan_from(store, &(history, from), &HISTORY.prefix(&history))
    {
        // A moment has none of the later ones.
        if number >= end {
            break;
        } else if page.rows.len() == PAGE_SNAPSHOTS {
            page.next = Some((number, unlisted).pack());
            break;
        }
        page.rows.push(snapshot_row(commit, unlisted));
    }
    Ok(page)
}

fn snapshot_row(Commit { snapshot, user, at }: Commit, unlisted: Option<u64>) -> Row {
    let committed_us = u64::try_from(snapshot.timestamp_ms).unwrap_or(0).saturating_mul(1000);
    vec![
        timestamp_text(committed_us).into(),
        Value::Int(snapshot.id),
        snapshot.parent_id.into(),
        snapshot.operation.into(),
        number(snapshot.added_records),
        number(snapshot.deleted_records),
        number(snapshot.total_records),
        number(snapshot.added_files),
        number(snapshot.deleted_files),
        number(snapshot.total_files),
        number(snapshot.total_bytes),
        user.into(),
        Value::UInt(at.lsn),
        number(unlisted),
    ]
}

/// Calls [`relation`].
#[deprecated(note = "use `relation`")]
pub fn describe(access: &Access<'_>, name: &RelationName) -> Result<Option<Relation>, Failure> {
    relation(access, name)
}
