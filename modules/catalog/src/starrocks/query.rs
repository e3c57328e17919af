//! Answers read-only statements: `SHOW`, `DESC`, and the relations of information_schema for the
//! host's `SELECT`. [`walk`] makes the rows of all answers that can be long, page by page.
//!
//! Column names and values are those of StarRocks. The catalog stores no data, so numbers about
//! storage (rows, sizes, data versions) are 0 and other such values are NULL.

use quorate_guest::{Evaluation, Failure, Reply};
use quorate_sql::{CreateOf, DatabaseName, Describe, Show, ShowTables};

use crate::evaluate::Scope;
use crate::iceberg::sql::{catalogs, recycled};
use crate::starrocks::command::Command;

mod answer;
pub mod changes;
mod columns;
mod create;
pub mod list;
pub mod page;
pub mod partitions;
pub mod projection;
pub mod relations;
pub mod table_rows;
mod walk;

pub use answer::{Answer, Columns};
pub use walk::Name;

/// The name of the internal catalog.
pub const CATALOG: &str = quorate_guest::DEFAULT_CATALOG;

/// The database that contains the relations.
pub const INFORMATION_SCHEMA: &str = "information_schema";

/// The reserved databases of StarRocks. Only the first one exists here. Clients cannot use the
/// names of the others.
const SYSTEM_DATABASES: [&str; 3] = [INFORMATION_SCHEMA, "sys", "_statistics_"];

/// The character set that MySQL clients get.
pub const CHARSET: &str = "utf8";
/// The collation that MySQL clients get.
pub const COLLATION: &str = "utf8_general_ci";

/// Returns whether a name is that of a system database. Case does not matter.
pub fn is_system(name: &str) -> bool {
    SYSTEM_DATABASES.iter().any(|system| system.eq_ignore_ascii_case(name))
}

/// Returns whether a name is `information_schema`. Case does not matter.
pub fn is_information_schema(name: &str) -> bool {
    name.eq_ignore_ascii_case(INFORMATION_SCHEMA)
}

/// Answers a `SHOW`.
///
/// # Errors
/// Fails if a name in the statement or its condition is unknown.
pub fn show(scope: &Scope<'_>, show: Show) -> Result<Evaluation<Command>, Failure> {
    if let Some(evaluation) = external(scope, &show)? {
        return Ok(evaluation);
    }
    let reply = match &show {
        Show::Databases { .. }
        | Show::Tables(_)
        | Show::TableStatus { .. }
        | Show::Partitions { .. } => return list::evaluate(scope, show),
        Show::Catalogs(filter) => catalogs::show(scope, filter.as_ref()),
        Show::Create(CreateOf::Catalog(name)) => catalogs::show_create(scope, name),
        Show::RecycleBin(filter) => return recycled::evaluate(filter.clone()),
        Show::Columns(show) => columns::show(scope, show),
        Show::Create(of) => create::show(scope, of),
        Show::Index { table, filter } => columns::index(scope, table, filter.as_ref()),
        Show::Alter { job, database, tail } => {
            let database = scope.database_name(database.as_ref())?;
            list::existing(scope.store, &database)?;
            partitions::alter_jobs(*job, tail)
        }
        Show::Nothing(list) => Answer::new(list.columns.split(", ")).reply(None),
    };
    reply.map(Evaluation::Reply)
}

/// Answers a `SHOW` of objects in an external catalog. Returns `None` for all others, and for those
/// that [`columns::find_in`] can find in any catalog.
fn external(scope: &Scope<'_>, show: &Show) -> Result<Option<Evaluation<Command>>, Failure> {
    let of_database = |name: &Option<DatabaseName>| name.as_ref()?.catalog.clone();
    let catalog = match show {
        Show::Databases { catalog, .. } => catalog.clone(),
        Show::Tables(ShowTables { database, .. })
        | Show::TableStatus { database, .. }
        | Show::Alter { database, .. } => of_database(database),
        Show::Partitions { table, .. } => table.catalog.clone(),
        Show::Create(CreateOf::Table(name) | CreateOf::View(name)) => name.catalog.clone(),
        Show::Create(CreateOf::Database(name)) => name.catalog.clone(),
        Show::Create(CreateOf::Catalog(_))
        | Show::Catalogs(_)
        | Show::Columns(_)
        | Show::Index { .. }
        | Show::RecycleBin(_)
        | Show::Nothing(_) => return Ok(None),
    };
    let Some(lake) = scope.lake(catalog.as_deref())? else { return Ok(None) };
    match show {
        Show::Create(of) => lake.show_create(of),
        _ => lake.list(show.clone()).map(Some),
    }
}

/// Answers a `DESC`.
///
/// # Errors
/// Fails if a name is unknown.
pub fn describe(scope: &Scope<'_>, describe: &Describe) -> Result<Reply, Failure> {
    columns::describe(scope, describe)
}
