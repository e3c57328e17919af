//! Chooses the catalog of a request, command, job, relation or stored row, and passes it on.
//!
//! This is the only folder that knows both catalogs. Each offers the same items in its head:
//!
//! | item | purpose | chosen by |
//! |---|---|---|
//! | a [`Catalog`](crate::shared::sql::Catalog) | evaluates statements | the name in the statement or session: [`sql`] |
//! | `Command`, `apply` | changes the state | the tag of the [`Command`] |
//! | `run_job` | removes rows of dropped objects | key and payload of the job |
//! | `relation`, `scan` | provides rows for `SELECT` and long lists | the name of the relation: [`relations`] |
//! | `names_of` | names an object on which something is granted | the id of its catalog: [`grants`] |
//! | `Check` | finds contradictions | the tag of the key: [`check`](mod@check) |
//!
//! `GRANT`, `SHOW CATALOGS` and `SHOW CATALOG RECYCLE BIN` name objects of both catalogs, so they
//! are answered here.

use catalog_iceberg as iceberg;
use quorate_guest::{Context, Failure, Reply, WriteStore, clock, errors};

use crate::shared::cached::Cached;
use crate::shared::grants::removal;
use crate::shared::model::Stamp;
use crate::starrocks;

mod batch;
mod changes;
mod check;
mod choice;
mod command;
mod comments;
pub mod grants;
mod guesses;
mod hints;
mod names;
pub mod parsers;
mod recycled;
pub mod relations;
pub mod requests;
pub mod space;
mod sql;
mod times;
mod views;

pub use check::check;
pub use command::Command;
pub use iceberg::front::http::failure as http_failure;

/// Runs one command.
///
/// # Errors
/// Returns the reason if the current state does not allow the command.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    command: Command,
) -> Result<Reply, Failure> {
    match command {
        Command::StarRocks(command) => starrocks::apply(context, store, command),
        Command::Iceberg(command) => iceberg::apply(context, store, *command),
        Command::Grant(change) => grants::apply(context, store, &change),
        Command::Pin(command) => iceberg::apply::holds::apply(context, store, *command),
        Command::Branch(command) => iceberg::apply::branches::apply(context, store, *command)
            .map_err(iceberg::apply::conflict),
        Command::Webhook(command) => iceberg::apply::webhooks::apply(context, store, *command),
        Command::Mending(step) => times::apply(context, store, *step),
        Command::Batch(batch) => batch::apply(context, store, *batch),
        Command::Expect(condition) => condition.check(store).map(|()| Reply::done()),
        Command::Refused(refused) => {
            refused.apply(context, store);
            Ok(Reply::done())
        }
        Command::Merge(merge) => {
            iceberg::apply::merge::run(context, store, *merge).0.map_err(iceberg::apply::conflict)
        }
        // After a conflict, the next evaluation finds the reason and gives the restore up.
        Command::Restore(step) => {
            iceberg::apply::restore::large::run(context, &mut Cached::new(store), *step)
                .map(|()| Reply::done())
                .map_err(|failed| Failure::of(errors::CONFLICT, failed.why.message))
        }
    }
}

/// Runs a job. Those of grants, the recycle bin, branches and publications have keys of their own.
/// Of the others, only those of the Iceberg catalog have a payload.
///
/// # Errors
/// Fails if the job is not one of this module, or would delete by age while that is paused.
pub fn run_job(
    context: &Context,
    store: &mut dyn WriteStore,
    key: &[u8],
    payload: &[u8],
) -> Result<(), Failure> {
    if starrocks::deletes_by_age(key) || iceberg::apply::times::deletes_by_age(key, payload) {
        clock::check_deletion(store)?;
    }
    if starrocks::empty_bin(store, context.time_us, key) {
        return Ok(());
    }
    if iceberg::apply::branches::run_job(context, store, key)
        || iceberg::apply::incarnations::run_job(context, store, key, payload)
    {
        return Ok(());
    }
    if let Some(result) = iceberg::apply::publication::run_job(context, store, key, payload) {
        return result;
    }
    if removal::run_job(store, key) || iceberg::apply::restore::run_job(context, store, payload) {
        return Ok(());
    }
    match payload {
        [] => starrocks::run_schedule(context, store, key)
            .unwrap_or_else(|| starrocks::run_job(store, key)),
        payload => iceberg::apply::holds::run_job(context, store, payload)
            .unwrap_or_else(|| iceberg::run_job(store, Stamp::of(context), payload)),
    }
}
