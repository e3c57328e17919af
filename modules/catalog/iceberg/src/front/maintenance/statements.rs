//! Evaluates the statements with which a worker does a task, and `PAUSE` and `RESUME MAINTENANCE`.
//!
//! A worker sends `CLAIM TASK`, and gets a task with a *lease*: the right to work on it for some
//! time. It extends the lease with `RENEW TASK n LEASE k`, and reports with `FINISH TASK`. For an
//! expiry it sends `RUN TASK`, and the catalog does the work. The router parses these statements,
//! and calls [`evaluate`]. Most become a `Step` in a command.

use quorate_guest::{Evaluation, Failure, Reply};
use quorate_sql::{Property, TaskLease, TaskStatement};

use super::execute;
pub use super::execute::execute;
use crate::shared::duration;
use crate::shared::refusal::invalid;
use crate::shared::sql::Scope;
use crate::state::command::{Action, Client, Command};
use crate::state::keys;
pub use crate::state::maintenance::leases::check_worker;
use crate::state::maintenance::model::{Claim, Ending, Lease, Report, Step, Work};
use crate::state::maintenance::settings::time_us;
use crate::state::maintenance::{SECOND_US, leases};

/// The length of a lease if the worker names none, and the longest one.
const LEASE_US: u64 = 60 * SECOND_US;
const LEASE_US_MAX: u64 = 24 * 60 * LEASE_US;
/// The maximum lengths of a worker's name and of a message, in characters. Longer texts are cut.
pub(super) const NAME_CHARS_MAX: usize = 200;
const MESSAGE_CHARS_MAX: usize = 2000;

/// Evaluates a statement that names no table.
///
/// # Errors
/// Fails if the caller lacks a privilege, if a property is invalid, or if a lease is lost.
pub fn evaluate(
    scope: &Scope<'_>,
    statement: TaskStatement,
) -> Result<Evaluation<Command>, Failure> {
    let lease_of = |TaskLease { task, lease }| Lease { task, lease };
    // `WAIT FOR TASK` is open to ordinary users, who wait for the tasks that they have ordered. All
    // other statements are for workers.
    if !matches!(statement, TaskStatement::Wait(_)) {
        // A worker needs all privileges on the objects, or `OPERATE`.
        check_worker(&scope.access())?;
    }

    let step = match statement {
        TaskStatement::Pause => Step::Pause(true),
        TaskStatement::Resume => Step::Pause(false),
        TaskStatement::Claim(properties) => Step::Claim(claim(scope, properties)?),
        TaskStatement::Renew(lease) => Step::Renew(lease_of(lease)),
        TaskStatement::Finish(lease, properties) => {
            Step::Finish(lease_of(lease), report(properties)?)
        }
        TaskStatement::Run(lease) => return run(scope, lease_of(lease)),
        TaskStatement::Wait(number) => return execute::wait(scope, number),
        TaskStatement::Execute { .. } => return Err(invalid("EXECUTE needs an Iceberg table")),
    };
    let action = Action::Maintain(Box::new(step));
    Ok(Evaluation::Command(Command { action, client: Client::Sql }))
}

/// Evaluates `RUN TASK`.
fn run(scope: &Scope<'_>, lease: Lease) -> Result<Evaluation<Command>, Failure> {
    // `None` means that this attempt has its result already.
    match leases::held(scope.store, lease)? {
        None => Ok(Evaluation::Reply(Reply::done())),
        Some(task) if task.work == Work::Expire => execute::go_on(scope, lease, &task),
        Some(task) => Err(invalid(format!(
            "RUN TASK is only for expire. The worker itself does a {}, and then sends FINISH TASK",
            task.work.name()
        ))),
    }
}

/// Reads the properties of `CLAIM TASK`.
fn claim(scope: &Scope<'_>, properties: Vec<Property>) -> Result<Claim, Failure> {
    let worker = scope.context.caller.name.clone();
    // By default the worker takes all kinds: expiry, cleanup and compaction (`merge`).
    let kinds = Work::ALL.to_vec();
    let mut claim = Claim { worker, kinds, lease_us: LEASE_US, skip: Vec::new() };

    for Property { key, value } in properties {
        let wrong = |wanted: &str| wrong(&key, &value, wanted);
        match key.as_str() {
            "worker" => claim.worker = value.chars().take(NAME_CHARS_MAX).collect(),
            "kinds" => {
                let kind =
                    |name: &str| Work::ALL.into_iter().find(|work| work.name() == name.trim());
                let kinds: Option<_> = value.split(',').map(kind).collect();
                claim.kinds = kinds.ok_or_else(|| wrong("some of expire,clean,merge"))?;
            }
            "lease" => {
                let lease_us = time_us(&value).filter(|us| *us <= LEASE_US_MAX);
                claim.lease_us = lease_us.ok_or_else(|| wrong("a time up to 1d, such as 60s"))?;
            }
            // The catalogs whose tasks the worker does not want.
            "skip" => {
                let names: Vec<String> = serde_json::from_str(&value)
                    .map_err(|_| wrong("a JSON array of names of catalogs"))?;
                let ids = names.iter().filter_map(|name| keys::warehouse_id(scope.store, name));
                claim.skip = ids.collect();
            }
            _ => return Err(unknown(&key, "worker, kinds, lease and skip")),
        }
    }
    Ok(claim)
}

/// Reads the properties of `FINISH TASK`.
fn report(properties: Vec<Property>) -> Result<Report, Failure> {
    const ENDINGS: &str = "done, failed, yielded or skipped";
    let mut report = Report::default();
    let mut ending = None;

    for Property { key, value } in properties {
        let wrong = |wanted: &str| wrong(&key, &value, wanted);
        let number = || value.parse().map_err(|_| wrong("a whole number"));
        match (key.as_str(), value.as_str()) {
            ("state", "done") => ending = Some(Ending::Done),
            ("state", "failed") => ending = Some(Ending::Failed),
            // The attempt has lost a conflict with a writer of the table.
            ("state", "yielded") => ending = Some(Ending::Yielded),
            // The worker has done nothing, because this cluster does not own the warehouse.
            ("state", "skipped") => ending = Some(Ending::Skipped),
            ("state", _) => return Err(wrong(ENDINGS)),
            ("message", text) => report.message = text.chars().take(MESSAGE_CHARS_MAX).collect(),
            ("files", _) => report.files = number()?,
            ("bytes", _) => report.bytes = number()?,
            ("again_after", text) => {
                let after_us =
                    duration::parse(&key, text).map_err(|_| wrong("a time such as 12h"))?;
                report.again_after_us = Some(after_us);
            }
            _ => return Err(unknown(&key, "state, message, files, bytes and again_after")),
        }
    }

    let missing = || invalid(format!("'state' is missing in PROPERTIES. Use {ENDINGS}"));
    Ok(Report { ending: ending.ok_or_else(missing)?, ..report })
}

fn wrong(key: &str, value: &str, wanted: &str) -> Failure {
    let value: String = value.chars().take(NAME_CHARS_MAX).collect();
    invalid(format!("Invalid value for {key}: {value}. Use {wanted}"))
}

fn unknown(key: &str, known: &str) -> Failure {
    let key: String = key.chars().take(NAME_CHARS_MAX).collect();
    invalid(format!("Unknown property '{key}'. This statement has {known}"))
}
