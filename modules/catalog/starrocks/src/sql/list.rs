//! `SHOW` of databases, tables and partitions.
//!
//! The evaluation names a relation after the statement, and the host reads its pages with [`scan`].

use quorate_guest::{Failure, Listing, ReadStore, RelationName, RelationPage, errors};
use quorate_sql::{
    CatalogStatement, DatabaseName, Limit, Show, ShowFilter, ShowTables, catalog_statement,
};

use super::walk::{Named, Rows, Walk};
use super::{Found, Internal, data, database, find, materialized, partitions, schedules};
use crate::keys::ROWS;
use crate::model::{Kind, Object};
use crate::shared::grants::Access;
use crate::shared::names::{INFORMATION_SCHEMA, Name, is_information_schema};
use crate::shared::refusal;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::list::{SHOW, beginning};
use crate::shared::sql::page::{Page, Row};
use crate::shared::sql::relations;
use crate::shared::sql::table_rows::StatusRow;

/// The source of the rows that a statement shows.
struct List {
    columns: Columns,
    rows: Rows,
    schema: Name,
    table: Name,
    filter: Option<ShowFilter>,
}

impl Internal<'_> {
    /// Checks a statement that shows databases, tables or partitions, and names the relation with
    /// its rows.
    pub(super) fn list(&self, show: Show) -> Result<Listing, Failure> {
        let show = self.complete(show)?;
        let List { columns, filter, .. } = List::of(&self.scope.access(), &show)?;
        columns.check(filter.as_ref())?;
        let mut listing = Listing::new(RelationName::new(SHOW, &show.to_string()), Vec::new());
        if let Show::Partitions { tail, .. } | Show::Materialized { tail, .. } = &show {
            listing.order_by = columns.sort_keys(&tail.order_by)?;
            if let Some(Limit { offset, count }) = tail.limit {
                (listing.offset, listing.limit) = (offset, Some(count));
            }
        }
        listing.columns = columns.0;
        Ok(listing)
    }

    /// Adds the session's database to a statement that names none: [`scan`] knows no session.
    fn complete(&self, mut show: Show) -> Result<Show, Failure> {
        match &mut show {
            Show::Tables(ShowTables { database, .. })
            | Show::Data(database)
            | Show::DynamicPartitions(database)
            | Show::TableStatus { database, .. } => {
                let name = self.database_name(database.as_ref())?;
                *database = Some(DatabaseName { catalog: None, name });
            }
            Show::Materialized { database, .. } => {
                let name = database.take().map(|database| database.name);
                let name = name.or(self.scope.current().database.map(str::to_owned));
                *database = name.map(|name| DatabaseName { catalog: None, name });
            }
            Show::Partitions { table, .. } => {
                table.database = Some(self.database_of(table)?);
                table.catalog = None;
            }
            _ => {}
        }
        Ok(show)
    }
}

/// Returns one page of the rows that a statement shows.
///
/// # Errors
/// Fails if `statement` is not one that a listing names, if its database or table no longer
/// exists, or if the cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    statement: &str,
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let Ok(CatalogStatement::Show(show)) = catalog_statement(statement) else {
        return Err(no_list(statement));
    };
    let List { columns, rows, schema, table, filter } = List::of(access, &show)?;
    let fulfils = |row: &Row| columns.fulfils(row, filter.as_ref());
    let walk = Walk { access, rows, schema, table, column: Name::Any };
    let mut page = Page::build(cursor, &fulfils, |page| walk.fill(page))?;
    if let (Show::Data(Some(of)), None) = (&show, &page.next) {
        page.rows.extend(data::totals(database(access.store, &of.name).ok()));
    }
    Ok(page)
}

impl List {
    fn of(access: &Access<'_>, show: &Show) -> Result<Self, Failure> {
        let store = access.store;
        match show {
            Show::Databases { filter, .. } => Ok(Self {
                columns: Columns::new(["Database"]),
                rows: Rows::Databases(|_, name| vec![name.into()]),
                schema: beginning(filter.as_ref()),
                table: Name::Any,
                filter: filter.clone(),
            }),
            Show::Tables(ShowTables { full, database: Some(database), filter }) => {
                let title = format!("Tables_in_{}", database.name);
                let names = [&title[..]].into_iter().chain(full.then_some("Table_type"));
                Ok(Self {
                    columns: Columns::new(names),
                    rows: Rows::Names(if *full { name_and_type } else { name }),
                    schema: existing(store, &database.name)?,
                    table: beginning(filter.as_ref()),
                    filter: filter.clone(),
                })
            }
            Show::TableStatus { database: Some(database), filter } => Ok(Self {
                columns: StatusRow::columns(),
                rows: Rows::Names(status),
                schema: existing(store, &database.name)?,
                table: beginning(filter.as_ref()),
                filter: filter.clone(),
            }),
            Show::Data(Some(database)) => Ok(Self {
                columns: Columns::new(data::COLUMNS),
                rows: Rows::Names(data::row),
                schema: existing(store, &database.name)?,
                table: Name::Any,
                filter: None,
            }),
            Show::Materialized { database, tail } => Ok(Self {
                columns: materialized::columns(),
                rows: Rows::Materialized,
                schema: database.as_ref().map_or(Ok(Name::Any), |of| existing(store, &of.name))?,
                table: Name::Any,
                filter: tail.filter.clone().map(ShowFilter::Where),
            }),
            Show::DynamicPartitions(Some(database)) => Ok(Self {
                columns: schedules::columns(),
                rows: Rows::Objects(schedules::rows),
                schema: existing(store, &database.name)?,
                table: Name::Any,
                filter: None,
            }),
            Show::Partitions { temporary, table: name, tail } => {
                let schema = name.database.as_deref().unwrap_or_default();
                let found = find(access, schema, &name.name)?;
                if matches!(&found, Found::Object(_, of) if of.kind() == Kind::Materialized) {
                    return Err(refusal::unsupported("the partitions of a materialized view"));
                }
                let Found::Object(database, Object::Table(table)) = found else {
                    let full = format!("{schema}.{}", name.name);
                    return Err(refusal::wrong_object(&full, "BASE TABLE"));
                };
                let place = (database.id, table.id, u8::from(*temporary));
                let listed = ROWS.scan_prefix(store, &place).next().is_some();
                let kinds: &[bool] = if *temporary { &[true] } else { &[false] };
                Ok(Self {
                    columns: partitions::columns(listed),
                    rows: Rows::Partitions(partitions::row, kinds),
                    schema: Name::Exact(database.name),
                    table: Name::Exact(table.name),
                    filter: tail.filter.clone().map(ShowFilter::Where),
                })
            }
            other => Err(no_list(&other.to_string())),
        }
    }
}

fn no_list(statement: &str) -> Failure {
    Failure::of(errors::UNKNOWN_SYSTEM_TABLE, format!("Unknown table '{SHOW}.{statement}'"))
}

/// Returns the condition that selects the database `name`. Fails if there is no such database.
pub(super) fn existing(store: &dyn ReadStore, name: &str) -> Result<Name, Failure> {
    if is_information_schema(name) {
        return Ok(Name::Exact(INFORMATION_SCHEMA.to_owned()));
    }
    Ok(Name::Exact(database(store, name)?.name))
}

fn name(named: &Named<'_>) -> Option<Row> {
    Some(vec![named.name.into()])
}

fn name_and_type(named: &Named<'_>) -> Option<Row> {
    let kind = named.entry.map_or(relations::SYSTEM_VIEW, |entry| entry.kind.table_type());
    Some(vec![named.name.into(), kind.into()])
}

/// Returns the row of a table or view in `SHOW TABLE STATUS`. Relations of information_schema have
/// none.
fn status(named: &Named<'_>) -> Option<Row> {
    let entry = named.entry?;
    let is_table = entry.kind == Kind::Table;
    let nothing = is_table.then_some(0);
    let status = StatusRow {
        name: named.name,
        is_table,
        engine: "StarRocks",
        version: None,
        rows: nothing,
        row_bytes: nothing,
        data_bytes: nothing,
        data_bytes_max: nothing,
        created_us: entry.created_us,
        changed_us: entry.changed_us,
        comment: &entry.comment,
    };
    Some(status.values())
}
