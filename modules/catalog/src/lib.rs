//! Two catalogs as one replicated state machine: the internal catalog of StarRocks, and catalogs of
//! Apache Iceberg.
//!
//! The module answers statements as a StarRocks frontend does, so that MySQL clients, SQLAlchemy,
//! dbt and BI tools work with it. It also answers the HTTP requests of Iceberg's engines. It stores
//! no rows of tables.
//!
//! | part | content | uses |
//! |---|---|---|
//! | `route` | chooses the catalog of each call from the host; `GRANT`, which names both | all below |
//! | `catalog-starrocks` | the internal catalog | `catalog-shared` |
//! | `catalog-iceberg` | the external catalogs | `catalog-format` |
//! | `catalog-format` | Iceberg's documents, names and URLs | `catalog-shared` |
//! | `catalog-shared` | kinds of rows, privileges, `quorate.changes`, the form of answers | nothing |
//!
//! # How a statement is processed
//!
//! 1. `route` parses it and passes it to the catalog that it names. The catalog answers a read. A
//!    write becomes a [`Command`], which first runs on a draft.
//! 2. The host logs the command. On every frontend the catalog applies it, and checks everything
//!    again.
//! 3. For `SELECT`, the catalogs provide relations. Lists are relations too (`SHOW TABLES`). The
//!    host reads them in pages, so the memory of a call does not limit their length.
//!
//! # Invariants
//!
//! - Each name refers to a record with that name, and each record has its name in the index. Ids
//!   are never reused.
//! - Records and commands have a binary format ([`quorate_guest::Codec`]). They are never stored as
//!   SQL text, because the parser may change but the log may not.

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

use catalog_iceberg::state::publication::layer;
use catalog_shared as shared;
use catalog_starrocks as starrocks;
use quorate_guest::{
    CheckPage, Codec as _, Constraint, Context, Description, Document, Evaluation, Failure,
    HttpAnswer, Limits, Machine, ReadStore, Relation, RelationName, RelationPage, Reply, Request,
    Session, WriteStore, errors,
};

use crate::route::grants::namer;
use crate::shared::cached::Cached;
use crate::shared::grants::Access;
use crate::shared::sql::Scope;

mod route;

pub use route::Command;

/// The schema version of the stored state. It is the same in both versions of the module.
const SCHEMA: u32 = 10;
/// The schema of the catalog 0.6.0. Its rows are read as they are, but it does not know which
/// merges a restore has undone.
const NINTH_SCHEMA: u32 = 9;
/// The schema of the catalog 0.5.0. Its rows are read as they are, but it knows neither the
/// footprints of merges and restores, nor the lock of their undo.
const EIGHTH_SCHEMA: u32 = 8;
/// The schema of the catalog 0.4.0. Its rows are read as they are, but it cannot read the lock of
/// an undo, and would not protect main.
const SEVENTH_SCHEMA: u32 = 7;
/// The schema of the catalog 0.3.0. Its rows are read as they are, but it cannot read today's locks
/// and branches.
const SIXTH_SCHEMA: u32 = 6;
/// The schema of the catalog 0.2.3. Its rows are the same, but it does not know which folders are
/// shared, when snapshots were last used, and what backups need.
const FIFTH_SCHEMA: u32 = 5;
/// The schema of the catalog 0.2.2. Its rows are the same, but it has no recycle bin for the
/// internal catalog, and no materialized views.
const FOURTH_SCHEMA: u32 = 4;
/// The schema of the catalog 0.2.1. Its rows are the same, but it cannot check a spliced document.
const THIRD_SCHEMA: u32 = 3;
/// The schema of the catalog 0.2.0. Its rows are the same, but it knows no moments.
const SECOND_SCHEMA: u32 = 2;
/// The schema of the catalog 1.0.0, which has no index of the owners of folders.
const FIRST_SCHEMA: u32 = 1;

/// The fuel for one command. It is enough for a table with as many partitions or columns as
/// StarRocks allows in one statement. A drop needs little fuel for any object: jobs do the rest.
const FUEL: u64 = 1_000_000_000;

/// The state machine of the catalog.
#[derive(Debug)]
pub struct Catalog;

impl Machine for Catalog {
    type Command = Command;

    fn describe() -> Description {
        Description {
            name: quorate_guest::contract::CATALOG_MODULE.to_owned(),
            version: shared::edition::version().to_owned(),
            schema: SCHEMA,
            migrates_from: (FIRST_SCHEMA..SCHEMA).collect(),
            serves: (FIRST_SCHEMA..SCHEMA).collect(),
            relations: route::relations::fixed(),
            statements: route::parsers::statements(),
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
        let evaluation = layer::read(store, |store| {
            // A load reads each of its few rows once.
            let is_write = matches!(request, Request::Http(request) if request.method == "POST");
            let cached = is_write.then(|| Cached::small(store));
            let store = cached.as_ref().map_or(store, |cached| cached as &dyn ReadStore);
            route::requests::evaluate(
                &Scope::new(session, context, store, documents, namer),
                request,
            )
        })?;
        route::space::declare(store, request, &evaluation);
        Ok(evaluation)
    }

    fn http_failure(failure: &Failure) -> HttpAnswer {
        route::http_failure(failure)
    }

    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Command,
    ) -> Result<Reply, Failure> {
        route::apply(context, store, command)
    }

    fn run_job(
        context: &Context,
        store: &mut dyn WriteStore,
        key: &[u8],
        payload: &[u8],
    ) -> Result<(), Failure> {
        route::run_job(context, store, key, payload)
    }

    fn relation(
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
    ) -> Result<Option<Relation>, Failure> {
        layer::read(store, |store| {
            route::relations::find(&Access::new(context, store, namer), name)
        })
    }

    fn scan(
        context: &Context,
        store: &dyn ReadStore,
        relation: &RelationName,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        layer::read(store, |store| {
            route::relations::scan(
                &Access::new(context, store, namer),
                relation,
                constraints,
                cursor,
            )
        })
    }

    fn migrate(
        store: &mut dyn WriteStore,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        if matches!(from_schema, SIXTH_SCHEMA | SEVENTH_SCHEMA | EIGHTH_SCHEMA | NINTH_SCHEMA) {
            return Ok(None);
        }
        if matches!(from_schema, SECOND_SCHEMA | THIRD_SCHEMA | FOURTH_SCHEMA | FIFTH_SCHEMA) {
            return Ok(catalog_iceberg::state::maintenance::queue::index_orders(store, cursor));
        }
        if from_schema != FIRST_SCHEMA {
            let message = format!("cannot migrate from schema {from_schema}");
            return Err(Failure::of(errors::OTHER, message));
        }
        // The state has the progress, so the cursor only counts the steps.
        let steps = cursor.and_then(|cursor| u64::unpack(cursor).ok()).unwrap_or(0);
        Ok((!catalog_iceberg::state::owners::migration::advance(store)).then(|| (steps + 1).pack()))
    }

    fn check(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
        route::check(store, cursor)
    }
}

quorate_guest::export!(Catalog);
