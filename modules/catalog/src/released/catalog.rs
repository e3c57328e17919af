//! The state machine for programs that link the catalog and know only [`Command`].

use catalog_iceberg::front::restore::large::without_limit;
use catalog_iceberg::released::twin;
use quorate_guest::{
    CheckPage, Constraint, Context, Description, Document, Evaluation, Failure, HttpAnswer,
    Machine, ReadStore, Relation, RelationName, RelationPage, Reply, Request, Session, WriteStore,
};

use crate::Command;
use crate::WholeCatalog;
use crate::route::grants::namer;
use crate::route::{self, layer};
use crate::shared::sql::Scope;

/// The [`WholeCatalog`] without the requests that need other commands than a [`Command`]. It holds
/// no backups, knows no streaming writers, and takes each folder that a client chooses as shared.
/// It refuses a restore that does not fit into one command.
#[derive(Debug)]
pub struct Catalog;

impl Machine for Catalog {
    type Command = Command;

    fn describe() -> Description {
        Description { statements: route::statements(), ..WholeCatalog::describe() }
    }

    fn evaluate(
        session: &Session,
        context: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
        documents: &[Document],
    ) -> Result<Evaluation<Command>, Failure> {
        let evaluation = layer::read(store, |store| {
            route::evaluate(&Scope { session, context, store, documents, namer }, request)
        });
        Ok(twin::evaluation(evaluation?)?)
    }

    fn http_failure(failure: &Failure) -> HttpAnswer {
        WholeCatalog::http_failure(failure)
    }

    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Command,
    ) -> Result<Reply, Failure> {
        let mut reply = WholeCatalog::apply(context, store, command.into())?;
        // A `Command` cannot limit a restore, so the `Undo` must do without that clause.
        if let quorate_guest::Body::Rows(rows) = &mut reply.body
            && rows.columns.last().is_some_and(|column| column.name == "Undo")
            && let Some(quorate_guest::Value::Text(undo)) = rows.rows[0].last_mut()
        {
            // Each statement in the cell ends with the same clauses, which have no semicolon.
            let rest = &undo[without_limit(undo).trim_end().len()..];
            let clauses = rest.split(';').next().unwrap_or_default();
            *undo = undo.replace(clauses, "");
        }
        Ok(reply)
    }

    fn run_job(
        context: &Context,
        store: &mut dyn WriteStore,
        key: &[u8],
        payload: &[u8],
    ) -> Result<(), Failure> {
        WholeCatalog::run_job(context, store, key, payload)
    }

    fn relation(
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
    ) -> Result<Option<Relation>, Failure> {
        WholeCatalog::relation(context, store, name)
    }

    fn scan(
        context: &Context,
        store: &dyn ReadStore,
        relation: &RelationName,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        WholeCatalog::scan(context, store, relation, constraints, cursor)
    }

    fn migrate(
        store: &mut dyn WriteStore,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        WholeCatalog::migrate(store, from_schema, cursor)
    }

    fn check(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
        WholeCatalog::check(store, cursor)
    }
}
