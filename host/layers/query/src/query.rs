//! Runs SELECT statements over relations, by an embedded SQLite, and reads answers that modules
//! return page by page ([`list`]), under the same limits.
//!
//! This layer knows nothing of Raft, storage or modules. It reads through [`Relations`], a
//! consistent view of all tables that SELECT can name. A statement is processed in five steps:
//!
//! 1. [`parse`] reads the text with `sqlparser`'s MySQL dialect. It accepts a single query and
//!    nothing else.
//! 2. [`shape`] derives the names and types of the result columns from the syntax tree, as far as
//!    possible.
//! 3. [`rewrite`] turns the tree into one with the same meaning for SQLite. Strings and variables
//!    become bound parameters, so text from clients never has to be quoted.
//! 4. [`engine`] opens a new in-memory connection and registers only the tables ([`table`]) and
//!    functions ([`function`]) that the statement names. Nothing outlives the query, so sessions
//!    cannot see each other's data. Opening a connection takes some tens of microseconds.
//! 5. The rows are collected under limits, and each column gets one type. [`stream`] does that for
//!    one part of the rows at a time.
//!
//! StarRocks' own tables and views have columns but no rows: see [`definitions`].
//!
//! # Text
//! The text of system tables compares without regard to ASCII case, like MySQL's default collation
//! for ASCII. A module's data compares by bytes, as its keys do: see [`TextKind`]. So do results of
//! functions, bytes, dates and JSON. Bytes pass through SQLite as text without a character set, so
//! that `key = 'abc'` and `key >= 'a'` work as expected.
//!
//! # Bounds
//! Time: [`Limits::deadline`] and [`Cancel`] are checked every [`PROGRESS_OPERATIONS`] steps of
//! SQLite's virtual machine, before every page of a relation, before every function call with long
//! arguments, during `LIKE` and `REGEXP` on long texts, and during `SLEEP`. Memory:
//! [`Limits::memory_bytes`] covers the syntax tree, everything that SQLite allocates
//! ([`allocator`]), the rows of the result, the pages held by cursors, and the arguments of
//! functions. Nothing is written to temporary files.
//!
//! # Limits of the dialect
//! `@u := v`, `INTO OUTFILE`, `WITH ROLLUP`, `LATERAL`, and `ALL` subqueries are refused. If a
//! relation has several rows that are equal in every column, a query with `OR` may return only one
//! of them.

mod alias;
mod allocator;
mod calendar;
mod definitions;
mod engine;
mod failure;
mod function;
mod guard;
mod listing;
mod memory;
mod parse;
mod regexp;
mod rewrite;
mod service_table;
mod shape;
mod table;
mod tables;
#[cfg(test)]
mod tests;
mod zone;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

pub use function::string;
pub use listing::list;
pub use memory::{Held, Memory};
use quorate_sql::AliasedCatalog;
use quorate_wire::{Column, Constraint, Failure, Place, Relation, RelationName, Rows, Value};
pub use service_table::ServiceTable;
pub use table::size;
pub use zone::Zone;

use crate::types::Cancel;

/// The database of the host's own relations. Clients can name it without a catalog in every
/// session.
pub const HOST_DATABASE: &str = "quorate";
/// The maximum length of a query in bytes. Longer queries are refused.
pub const SQL_BYTES_MAX: usize = quorate_sql::limits::TEXT_BYTES_MAX;
/// The maximum number of nested operators and keywords, such as in `a + b + c`. Queries with more
/// are refused. This bounds the depth of the syntax tree. Chains of OR, AND or UNION are exempt.
pub const OPERATORS_MAX: usize = 1000;
/// The maximum number of SELECTs in a query, including subqueries, but without the inner terms of
/// long chains of UNION. Queries with more are refused.
pub const SELECTS_MAX: usize = 64;
/// The maximum number of columns of a result, which is the most that SQLite allows.
const COLUMNS_MAX: usize = 2000;
/// The number of steps of SQLite's virtual machine between two checks of deadline, cancellation and
/// memory.
pub const PROGRESS_OPERATIONS: i32 = 200;

/// A consistent view of all relations that SELECT can read. Dropped when the query ends.
pub trait Relations: Send + Sync {
    /// Returns the relation that a client means by `name`, or `None` if it does not exist. Blocks.
    ///
    /// # Errors
    /// Returns an error that the client gets instead of "unknown table".
    fn find(&self, name: &RelationName) -> Result<Option<Relation>, Failure>;

    /// Returns one page of `relation`, which comes from [`find`](Self::find) or, for [`list`], from
    /// the answer of a module. `cursor` is the [`Page::next`] of the previous page, or `None` for
    /// the first page. Each row must have a value for each column. The constraints may be ignored,
    /// because [`select`] filters every row again. Blocks.
    ///
    /// # Errors
    /// Returns the error for the client.
    fn scan(
        &self,
        relation: &Relation,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<Page, Failure>;

    /// Returns the key and the indexes of a relation, if it is a table of a service. Blocks.
    fn service_table(&self, _relation: &Relation) -> Option<ServiceTable> {
        None
    }

    /// Returns the meaning of the texts in a column.
    fn text_kind(&self, _relation: &Relation, _column: usize) -> TextKind {
        TextKind::Name
    }
}

/// The meaning of a column's texts, which decides how they compare.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextKind {
    /// The column belongs to a system table, and ignores case. A query that also reads a module's
    /// data ignores the case only where it compares the column with constants or other such names.
    Name,
    /// A module's data, which compares by bytes.
    Data,
    /// A UUID in a module's key. Its hexadecimal digits mean the same in either case.
    Uuid,
}

/// A part of a relation's rows.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Page {
    /// The rows.
    pub rows: Vec<Vec<Value>>,
    /// The cursor of the next page. `None` after the last page.
    pub next: Option<Vec<u8>>,
}

/// Some consecutive rows of a result that is streamed.
#[derive(Debug)]
pub struct RowPart {
    /// The rows. The type of a computed column holds the values of this part, and may differ in the
    /// next one.
    pub rows: Rows,
    /// The memory of the rows, which counts for the query until the receiver drops it.
    pub held: Held,
}

/// The receiver of a streamed result. It may block, and its error ends the query.
pub type RowSink<'a> = &'a mut (dyn FnMut(RowPart) -> Result<(), Failure> + Send);

/// The session data that a query can use.
#[derive(Debug, Clone)]
pub struct Scope {
    /// The value of `CONNECTION_ID()`.
    pub connection_id: u64,
    /// The user part of `USER()`.
    pub user: String,
    /// The host part of `USER()`.
    pub host: String,
    /// The value of `CURRENT_USER()`, such as `'jack'@'%'`.
    pub account: String,
    /// The value of `CURRENT_ROLE()`: the names of the active roles, or `NONE`.
    pub roles: String,
    /// The current catalog and database, if set: the text of a [`Place`]. Unqualified tables are
    /// looked up there.
    pub database: Option<String>,
    /// The values of `@@x` and `@@session.x`, by lower-case name. Unknown variables are NULL.
    pub system_variables: Arc<BTreeMap<String, Value>>,
    /// The values of `@@global.x`, by lower-case name.
    pub global_variables: Arc<BTreeMap<String, Value>>,
    /// Returns the value of a system variable that the two maps lack, if there is one.
    pub unset_variable: fn(&str) -> Option<Value>,
    /// The values of `@x`, by lower-case name.
    pub user_variables: Arc<BTreeMap<String, Value>>,
    /// The value of `NOW()`, in microseconds since 1970.
    pub now_us: i64,
    /// The value of `VERSION()`, for example `8.0.33`.
    pub version: String,
    /// The value of `CURRENT_VERSION()`.
    pub current_version: String,
    /// The value of `LAST_QUERY_ID()`.
    pub last_query_id: String,
}

impl Scope {
    /// Returns the current catalog, without its alias, and the current database.
    pub fn place(&self) -> Place<'_> {
        let place = Place::parse(self.database.as_deref().unwrap_or_default());
        Place { catalog: place.catalog.map(|name| AliasedCatalog::parse(name).catalog), ..place }
    }

    /// Returns the second name of the current catalog, if the session has given it one.
    fn catalog_alias(&self) -> Option<&str> {
        AliasedCatalog::parse(Place::parse(self.database.as_deref()?).catalog?).alias
    }

    /// Returns whether `@@sql_mode` contains the mode `name`.
    fn has_sql_mode(&self, name: &str) -> bool {
        match self.system_variables.get("sql_mode") {
            Some(Value::Text(modes)) => modes.split(',').any(|mode| mode == name),
            _ => false,
        }
    }

    /// Returns the time zone of the session.
    fn zone(&self) -> Zone {
        match self.system_variables.get("time_zone") {
            Some(Value::Text(name)) => Zone::or_utc(name),
            _ => Zone::or_utc(""),
        }
    }

    /// Returns a view of `relations` with all points in time converted to the session's time zone.
    fn localised(&self, relations: Arc<dyn Relations>) -> Arc<dyn Relations> {
        Arc::new(zone::LocalTimes::new(relations, self.zone()))
    }
}

/// The limits of one query.
#[derive(Debug, Clone)]
pub struct Limits {
    /// The time at which the query fails with error 3024.
    pub deadline: Instant,
    /// The maximum memory of the query. Exceeding it fails with error 1041.
    pub memory_bytes: usize,
    /// The memory account of all clients of the frontend, in which the query's memory also counts.
    /// If it is used up, the query fails with error 1037.
    pub clients: Arc<Memory>,
    /// The maximum number of result rows. Exceeding it fails with error 1104.
    pub rows_max: usize,
}

/// Runs one query. Blocks, so it needs a thread that may block.
///
/// # Errors
/// Returns MySQL's codes: 1064 for syntax, 1054 and 1052 for columns, 5502 for an unknown table
/// (StarRocks' code), 1046 for no database, 1305 and 1582 for functions, 3024 for the deadline,
/// 1317 for a cancelled query, 1041 and 1037 for memory, 1104 for too many rows, 1235 for
/// unsupported syntax. Errors of [`Relations::scan`] are passed on.
pub fn select(
    sql: &str,
    scope: &Scope,
    relations: Arc<dyn Relations>,
    limits: &Limits,
    cancel: &Cancel,
) -> Result<Rows, Failure> {
    let guard = Arc::new(guard::Guard::new(limits, cancel));
    with_plan(sql, scope, relations, &guard, |plan, relations| {
        engine::run(plan, relations, limits.rows_max, None, &guard)
    })
}

/// Runs one query, and hands its rows to `sink` whenever they fill a part. Returns the rows after
/// the last full part. So the limits on rows and memory do not bound the size of the result.
///
/// # Errors
/// Returns the errors of [`select`] and of `sink`, also after some parts.
pub fn stream(
    sql: &str,
    scope: &Scope,
    relations: Arc<dyn Relations>,
    limits: &Limits,
    cancel: &Cancel,
    sink: RowSink<'_>,
) -> Result<Rows, Failure> {
    let (guard, sink) = (Arc::new(guard::Guard::new(limits, cancel)), Some(sink));
    with_plan(sql, scope, relations, &guard, |plan, relations| {
        engine::run(plan, relations, limits.rows_max, sink, &guard)
    })
}

/// Returns the names and types of a query's columns without running it. Columns of unknown type are
/// text. Placeholders `?` stand for NULL.
///
/// # Errors
/// As [`select`], as far as parsing and preparing find errors.
pub fn describe(
    sql: &str,
    scope: &Scope,
    relations: Arc<dyn Relations>,
    limits: &Limits,
    cancel: &Cancel,
) -> Result<Vec<Column>, Failure> {
    let guard = Arc::new(guard::Guard::new(limits, cancel));
    with_plan(sql, scope, relations, &guard, |plan, relations| {
        engine::describe(plan, relations, &guard)
    })
}

/// Plans a query and passes the plan to `work`, within the limits of `guard`.
fn with_plan<T: Send>(
    sql: &str,
    scope: &Scope,
    relations: Arc<dyn Relations>,
    guard: &guard::Guard,
    work: impl FnOnce(&rewrite::Plan, &Arc<dyn Relations>) -> Result<T, Failure> + Send,
) -> Result<T, Failure> {
    guard.check()?;
    guard.charge(parse::memory(sql)?)?;
    parse::with_stack(sql, || {
        let relations = scope.localised(relations);
        plan(sql, scope, &relations)
            .and_then(|plan| guard.catch(|| work(&plan, &relations)))
            .map_err(|failure| definitions::explained(failure, sql, scope, &*relations))
    })
}

fn plan(
    sql: &str,
    scope: &Scope,
    relations: &Arc<dyn Relations>,
) -> Result<rewrite::Plan, Failure> {
    let pipes_concatenate = scope.has_sql_mode("PIPES_AS_CONCAT");
    let mut parsed = parse::query(sql, pipes_concatenate)?;
    if let Some(alias) = scope.catalog_alias() {
        alias::resolve_in_conditions(&mut parsed.query, alias)?;
    }
    let tables = tables::Tables::of(&parsed.query, scope, &**relations)?;
    let outputs = shape::outputs(&parsed, scope, &tables);
    rewrite::plan(parsed.query, outputs, scope, &tables)
}
