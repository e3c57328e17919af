//! The two statements that a worker needs for compaction. The router calls this file by their
//! keywords.
//!
//! An *engine* is the program that compacts files for a worker. With `OFFER ENGINE`, the worker
//! tells for which catalogs it has one, so that a user's compaction does not wait in vain. With
//! `APPLY TASK`, the worker commits the result for an engine that has no login of its own.
//!
//! A *worker* is a client that claims tasks of maintenance. Its *lease* is the right to work on one
//! attempt of a task. A *draft* collects writes without storing them.

use quorate_guest::{Evaluation, Failure, Reply, Tokens};

use super::parts::items;
use super::statements::{NAME_CHARS_MAX, check_worker};
use crate::apply::holds::apply;
use crate::format::metadata::Commit;
use crate::format::metadata::proven::Proven;
use crate::format::refusal::Refusal;
use crate::prepare::{self, Prepared, appends::Company};
use crate::shared::draft::Draft;
use crate::shared::refusal::invalid;
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Columns;
use crate::state::command::{Action, Client, Command};
use crate::state::holds::PinCommand;
use crate::state::maintenance::leases;
use crate::state::maintenance::model::{Lease, Work};
use crate::state::maintenance::offers::Offer;
use crate::state::maintenance::settings::{LONGEST_WRITE, Settings};
use crate::state::model::Kind;

/// The maximum number of catalogs that an offer may name.
const CATALOGS_MAX: usize = 1000;

/// Evaluates `OFFER ENGINE 'worker' FOR {ALL [EXCEPT 'catalog', ..] | 'catalog', .. | NONE}`.
/// Returns `None` for any other statement.
///
/// # Errors
/// Fails if the statement is invalid, or if the caller is no worker.
pub fn offer(scope: &Scope<'_>, text: &str) -> Result<Option<Evaluation<PinCommand>>, Failure> {
    let tokens = &mut Tokens::new(text);
    if !tokens.accept("OFFER ENGINE") {
        return Ok(None);
    }

    let worker = tokens.string()?.chars().take(NAME_CHARS_MAX).collect();
    tokens.expect("FOR")?;
    let mut offer = Offer { is_general: tokens.accept("ALL"), ..Offer::default() };
    // The list has the exceptions. After `ALL`, it names the catalogs for which the worker has no
    // engine. Without `ALL`, it names the only catalogs for which the worker has one.
    let has_list = if offer.is_general { tokens.accept("EXCEPT") } else { !tokens.accept("NONE") };
    if has_list {
        let names =
            items(tokens, CATALOGS_MAX, |tokens| Ok((tokens.string()?.to_lowercase(), ())))?;
        offer.exceptions = names.into_keys().collect();
    }
    tokens.end()?;

    // The offer travels in the command type of pins, although it keeps no file.
    let pin_command = PinCommand::Offer { worker, offer };
    let mut store = Draft::new(scope.store);
    apply(scope.context, &mut store, pin_command.clone())?;
    Ok(Some(match store.is_unchanged() {
        // The worker in a frontend repeats its offer. If the offer changes nothing, the answer is
        // an empty list of rows, which keeps the repetition out of the audit log.
        true => Evaluation::Reply(Reply::rows(Columns::new(["Worker"]).0, Vec::new())),
        false => Evaluation::Command(pin_command),
    }))
}

/// Evaluates `APPLY TASK n LEASE k AGE milliseconds 'commit'`. `AGE` is the age of the oldest file
/// that the compaction has written, and `'commit'` is the JSON body of a REST commit. Returns
/// `None` for any other statement.
///
/// # Errors
/// Fails if the attempt has ended, if the commit is no compaction, or as a commit over HTTP does.
pub fn commit(scope: &Scope<'_>, text: &str) -> Result<Option<Evaluation<Command>>, Failure> {
    let tokens = &mut Tokens::new(text);
    if !tokens.accept("APPLY TASK") {
        return Ok(None);
    }
    check_worker(&scope.access())?;

    let task = tokens.number()?;
    tokens.expect("LEASE")?;
    let lease = Lease { task, lease: tokens.number()? };
    tokens.expect("AGE")?;
    let age_ms: u64 = tokens.number()?;
    let json = tokens.string()?;
    tokens.end()?;

    let (task, warehouse) = leases::running(scope.store, lease)?;
    // Fails if the task must not go on, for example because maintenance is paused.
    let table = leases::going_on(scope.store, &task)?.table;
    // `Work::Merge` is compaction, and has nothing to do with branches.
    let (Some((namespace, object)), Work::Merge) = (table, task.work) else {
        return Err(invalid("APPLY TASK is only for compaction"));
    };

    if age_ms >= Settings::of_catalog(&warehouse).longest_write_us() / 1000 {
        return Err(invalid(format!(
            "The compaction has written for {age_ms} ms, so a cleanup may have deleted its files. \
             Raise {LONGEST_WRITE} of the catalog"
        )));
    }

    let commit = Commit::parse(json.as_bytes()).map_err(Refusal::from)?;
    if !commit.only_replaces() {
        return Err(invalid("A compaction can only add one snapshot of the kind replace to main"));
    }

    let prepare = prepare::Scope::of(scope);
    let name = (warehouse.name.as_str(), &namespace.levels[..], object.name.as_str());
    // `Company::of(1)` is a commit of one table, which no waiting append joins.
    let mut prepared = prepare.prepare_commit(Kind::Table, name, &commit, &Company::of(1))?;

    // `Proven` records that this snapshot comes from a compaction task, and so has the same rows as
    // its parent. A diff then need not compare the rows of the two.
    if let Prepared::Write(_, Action::Commit(swap)) = &mut prepared {
        swap.summary.carry(&Proven { task: lease.task });
    }
    // Asks for a read, or tries the command and returns it with its files.
    Ok(Some(prepare.take_step(Client::Sql, prepared, |_| Reply::done())?))
}
