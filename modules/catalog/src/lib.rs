//! A StarRocks-compatible metadata catalog as a replicated state machine.
//!
//! It stores the definitions of databases, tables (with all of StarRocks' DDL), partitions and
//! views, but not their data. It answers statements as a StarRocks frontend does, so that MySQL
//! clients, SQLAlchemy, dbt and BI tools work with it.
//!
//! # How a statement is processed
//!
//! 1. [`evaluate`](mod@evaluate) parses it. [`query`] answers reads. A write becomes a
//!    [`command::Command`], which first runs on a [`draft`].
//! 2. The host logs the command. [`apply`] runs it on every frontend, checks everything again and
//!    writes [`model`] records under the [`keys`]. [`define`] contains StarRocks' rules for tables.
//!    [`removal`] removes the rows of dropped objects in steps.
//! 3. [`query::relations`] provides information_schema for the host's `SELECT`. Lists are relations
//!    too (`SHOW TABLES`). The host reads them in pages, so the memory of a call does not limit
//!    their length.
//!
//! [`iceberg`] is a catalog beside the one of StarRocks: its clients are engines, which send HTTP
//! requests and keep the rows in files. [`grants`] guards the objects of both, and [`check`] finds
//! contradictions in their state.
//!
//! # Invariants
//!
//! - Each name refers to a record with that name, and each record has its name in the index. Ids
//!   are never reused.
//! - Key columns come first. Names of columns, indexes, rollups and partitions are unique in their
//!   table. Partitions of a table do not overlap.
//! - Records and commands have a binary format ([`quorate_guest::Codec`]). They are never stored as
//!   SQL text, because the parser may change but the log may not.
//!
//! # Limits
//!
//! A dropped object of the internal catalog cannot be recovered, with or without `FORCE`. The query
//! of a view is stored as text, and only simple column lists are derived from it. The catalog
//! stores no rows of tables.

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

use quorate_guest::{
    CheckPage, Constraint, Context, Description, Document, Evaluation, Failure, HttpAnswer, Limits,
    Machine, ReadStore, Relation, RelationName, RelationPage, Reply, Request, Session,
    StatementKind, WriteStore,
};
use quorate_sql::ObjectPrivilege;

use crate::shared::grants::{Access, INTERNAL, Securable};
use crate::shared::{grants, refusal};
use crate::starrocks::{apply, keys, model, query, removal};

mod check;
mod evaluate;
pub mod iceberg;
mod shared;
mod starrocks;
#[cfg(test)]
mod tests;

pub use starrocks::command::{Command, Ref, Target};

/// The version of the module. `Cargo.toml` has the number, and explains the features.
const VERSION: &str = if cfg!(feature = "v2") {
    "2.0.0"
} else if cfg!(feature = "shipped") {
    env!("CARGO_PKG_VERSION")
} else {
    concat!(env!("CARGO_PKG_VERSION"), "+local")
};
/// The schema version of the stored state. It is the same in both versions of the module.
const SCHEMA: u32 = 1;

/// The fuel for one command. It is enough for a table with as many partitions or columns as
/// StarRocks allows in one statement. A drop needs little fuel for any object: see [`removal`].
const FUEL: u64 = 1_000_000_000;

/// The state machine of the catalog.
#[derive(Debug)]
pub struct Catalog;

impl Machine for Catalog {
    type Command = Command;

    fn describe() -> Description {
        Description {
            name: "catalog".to_owned(),
            version: VERSION.to_owned(),
            schema: SCHEMA,
            migrates_from: Vec::new(),
            serves: Vec::new(),
            relations: relations(),
            statements: statements(),
            limits: Limits { fuel: FUEL, ..Limits::default() },
            guarded: true,
        }
    }

    fn evaluate(
        session: &Session,
        context: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
        documents: &[Document],
    ) -> Result<Evaluation<Command>, Failure> {
        match request {
            Request::Text(text) => {
                evaluate::text(&evaluate::Scope { session, context, store, documents }, text)
            }
            Request::Http(request) => {
                Ok(iceberg::http::evaluate(context, store, request, documents))
            }
            Request::Bytes(_) => Err(refusal::unsupported("requests in bytes")),
        }
    }

    fn http_failure(failure: &Failure) -> HttpAnswer {
        iceberg::http::failure(failure)
    }

    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Command,
    ) -> Result<Reply, Failure> {
        apply::run(context, store, command)
    }

    /// Runs a job. All jobs remove rows of dropped objects. Those of the Iceberg catalog have a
    /// payload.
    fn run_job(
        context: &Context,
        store: &mut dyn WriteStore,
        key: &[u8],
        payload: &[u8],
    ) -> Result<(), Failure> {
        if grants::removal::run_job(store, key) {
            return Ok(());
        }
        match payload {
            [] => removal::run_job(store, key),
            payload => {
                let now = model::Stamp { lsn: context.lsn, time_us: context.time_us };
                iceberg::removal::run(store, now, payload).map_err(|_| refusal::unknown_job())
            }
        }
    }

    /// Describes the relations of external catalogs. Refuses tables and views that clients created,
    /// because they have no rows here.
    fn relation(
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
    ) -> Result<Option<Relation>, Failure> {
        let access = Access::new(context, store);
        if name.catalog.is_some() {
            return iceberg::sql::select::describe(&access, name);
        }
        let Some(database) = keys::database(store, &name.schema) else { return Ok(None) };
        let Some(entry) = keys::entry(store, database.id, &name.name) else { return Ok(None) };
        let on = Securable::object(INTERNAL, database.id, entry.kind, entry.id);
        access.check(ObjectPrivilege::Select, on, &name.name)?;
        Err(refusal::no_rows(name))
    }

    fn scan(
        context: &Context,
        store: &dyn ReadStore,
        relation: &RelationName,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        let access = Access::new(context, store);
        if relation.catalog.is_some() {
            return iceberg::sql::select::scan(&access, relation, constraints, cursor);
        }
        match (relation.schema.as_str(), relation.name.as_str()) {
            (query::list::SHOW, statement) => query::list::scan(&access, statement, cursor),
            (query::changes::DATABASE, query::changes::NAME) => {
                Ok(query::changes::scan(&access, constraints, cursor))
            }
            (query::changes::DATABASE, grants::relation::NAME) => {
                Ok(grants::relation::scan(&access, constraints, cursor))
            }
            (query::changes::DATABASE, name) => iceberg::inventory::scan(&access, name, cursor),
            (_, name) => query::relations::scan(&access, name, constraints, cursor),
        }
    }

    fn check(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
        check::check(store, cursor)
    }
}

quorate_guest::export!(Catalog);

/// Returns the relations that do not depend on the state.
fn relations() -> Vec<Relation> {
    let system = query::relations::RELATIONS.iter().map(|relation| relation.describe());
    let own = [query::changes::relation(), grants::relation::describe()];
    system.chain(own).chain(iceberg::inventory::describe()).collect()
}

/// Returns the kinds of statements, for the module's description. `quorate_sql` defines the
/// grammar.
fn statements() -> Vec<StatementKind> {
    let reads = ["SHOW ..", "DESC[RIBE] name", "USE name", "SET CATALOG name"];
    let writes = [
        "CREATE EXTERNAL CATALOG ..",
        "ALTER CATALOG ..",
        "DROP CATALOG ..",
        "CREATE DATABASE ..",
        "ALTER DATABASE ..",
        "DROP DATABASE ..",
        "CREATE TABLE ..",
        "CREATE TABLE .. LIKE ..",
        "ALTER TABLE ..",
        "TRUNCATE TABLE ..",
        "DROP TABLE ..",
        "RECOVER TABLE ..",
        "CREATE VIEW ..",
        "ALTER VIEW ..",
        "DROP VIEW ..",
        "GRANT .. ON .. TO ..",
        "REVOKE .. ON .. FROM ..",
    ];
    reads.map(StatementKind::reads).into_iter().chain(writes.map(StatementKind::writes)).collect()
}
