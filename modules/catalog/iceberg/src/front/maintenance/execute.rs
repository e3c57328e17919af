//! Lets a user order maintenance of one table, as with `ALTER TABLE orders EXECUTE
//! expire_snapshots(retain_last => 10)`.
//!
//! The statement logs an *order*: a task with the user's arguments. The statement then names
//! `WAIT FOR TASK n` as its follow-up, which the host repeats until the task has ended. Workers do
//! compactions (`Work::Merge`) and cleanups (`Work::Clean`). An expiry needs no worker: the user's
//! statement does its first *round*, and each `WAIT FOR TASK` does one more.
//!
//! A *follow-up* is the statement that the host runs next. A *lease* names one attempt of a task. A
//! `Step` is the part of a command that changes tasks, and *documents* are the new metadata files
//! that the host writes before it.

use quorate_guest::requests::continue_with;
use quorate_guest::{Evaluation, Failure, Reply, errors};
use quorate_sql::{Cutoff, ObjectName, ObjectPrivilege, Procedure, TaskStatement};
use serde_json::json;

use super::relations::{int, sees};
use crate::format::folders;
use crate::format::metadata::properties::may_delete_files;
use crate::front::sql::{Found, Lake};
use crate::prepare::{self, Expiring, Place};
use crate::shared::calendar::{parse_datetime, timestamp_text};
use crate::shared::refusal::{self, invalid};
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Columns;
use crate::state::command::{Action, Client, Command};
use crate::state::maintenance::model::{Lease, Order, Round, State, Step, TASKS, Task, Work};
use crate::state::maintenance::settings::{LONGEST_WRITE, Settings};
use crate::state::maintenance::{SECOND_US, leases, queue};
use crate::state::model::{Kind, Object};

/// The maximum size of the arguments of a compaction, in bytes.
const ARGUMENTS_BYTES_MAX: usize = 16 << 10;

type Evaluated = Result<Evaluation<Command>, Failure>;

/// Evaluates `ALTER TABLE .. EXECUTE`.
///
/// # Errors
/// Fails if the caller lacks `ALTER`, if an argument is invalid, or if maintenance is paused.
pub fn execute(lake: &Lake<'_>, name: &ObjectName, procedure: Procedure) -> Evaluated {
    let scope = lake.scope;
    let warehouse = lake.warehouse.clone();
    // The definition is the state's summary of the table's columns and properties.
    let Found { object, definition } = lake.find(name)?;
    if object.kind != Kind::Table {
        return Err(refusal::wrong_object(&name.to_string(), "BASE TABLE"));
    }
    scope.access().check(ObjectPrivilege::Alter, object.securable(warehouse.id), &object.name)?;

    // The state of all maintenance: the pause, and the highest number of a task.
    let control = queue::control(scope.store);
    if control.is_paused {
        return Err(leases::paused().into());
    }

    let place = Place { warehouse, namespace: lake.namespace(name.database.as_deref())? };
    let (work, order) = order(scope, &place, &object, procedure)?;
    if work != Work::Merge && !may_delete_files(&definition.properties) {
        return Err(invalid(format!(
            "gc.enabled of {} is false: other tables may need its files. Set it to true first",
            object.name
        )));
    }

    // The follow-up must name the task before the command has run, so the task's number is chosen
    // here. A random gap of up to 255 makes it unlikely that another task takes the number first.
    let number = control.last_task + 1 + u64::from(scope.context.seed()[0]);
    let table = object.id;
    let arguments = order.clone();
    let step = |round| Step::Order { number, table, work, order, round };
    continue_with(scope.store, &TaskStatement::Wait(number).to_string());

    match work {
        Work::Expire => expire(scope, (&place, &object), &arguments, |round| step(Some(round))),
        _ => log(scope, step(None), Vec::new()),
    }
}

/// Checks the arguments of a procedure, and returns the kind of its task and the order.
fn order(
    scope: &Scope<'_>,
    place: &Place,
    object: &Object,
    procedure: Procedure,
) -> Result<(Work, Order), Failure> {
    let now_us = scope.context.time_us;
    let order = Order { user: scope.context.caller.id, ..Order::default() };
    let time_us =
        |cutoff: Option<Cutoff>| cutoff.map(|cutoff| cutoff_us(&cutoff, now_us)).transpose();
    Ok(match procedure {
        Procedure::ExpireSnapshots { older_than, retain_last } => {
            (Work::Expire, Order { before_us: time_us(older_than)?, keep: retain_last, ..order })
        }
        Procedure::RemoveOrphanFiles { older_than, location } => {
            if location.is_some_and(|url| folders::resolve(&url).as_ref() != Ok(&object.location)) {
                let message = "remove_orphan_files cleans all locations of the table, and no \
                               other. Leave out the argument location";
                return Err(Failure::of(errors::UNSUPPORTED, message));
            }

            // The longest time that a writer may take between writing a file and committing it.
            let write_us = Settings::of_catalog(&place.warehouse).longest_write_us();
            let before_us = time_us(older_than)?;
            let latest_us = now_us.saturating_sub(write_us);
            if before_us.is_some_and(|before_us| before_us > latest_us) {
                return Err(invalid(format!(
                    "older_than must be {} UTC or earlier, or files of running writers could be \
                     deleted. If no writer takes that long, lower {LONGEST_WRITE} of the catalog",
                    timestamp_text(latest_us)
                )));
            }

            (Work::Clean, Order { before_us, ..order })
        }
        Procedure::RewriteDataFiles {
            rewrite_all,
            min_file_size_bytes,
            batch_size,
            batch_parallelism,
            filter,
        } => {
            let mut given = json!({
                "rewrite_all": rewrite_all,
                "min_file_size_bytes": min_file_size_bytes,
                "batch_size": batch_size,
                "batch_parallelism": batch_parallelism,
                "where": filter.map(|filter| filter.to_string()),
            });

            // The worker gets only the arguments that the user has given.
            if let Some(members) = given.as_object_mut() {
                members.retain(|_, value| !value.is_null());
            }
            let arguments = given.to_string();
            if arguments.len() > ARGUMENTS_BYTES_MAX {
                let message = format!("WHERE has more than {ARGUMENTS_BYTES_MAX} bytes. Split it");
                return Err(invalid(message));
            }
            (Work::Merge, Order { arguments: Some(arguments), ..order })
        }
    })
}

/// Converts the argument `older_than` to microseconds since 1970.
fn cutoff_us(cutoff: &Cutoff, now_us: u64) -> Result<u64, Failure> {
    let text = match cutoff {
        Cutoff::SecondsAgo(ago) => return Ok(now_us.saturating_sub(ago.saturating_mul(SECOND_US))),
        Cutoff::Time(text) => text,
    };

    let plain = text.strip_suffix('Z').unwrap_or(text);
    let (whole, fraction) = plain.split_once('.').unwrap_or((plain, ""));
    let is_fraction = fraction.len() <= 6 && fraction.bytes().all(|byte| byte.is_ascii_digit());
    let micros = if is_fraction { format!("{fraction:0<6}").parse::<u64>().ok() } else { None };
    let (seconds, micros) = parse_datetime(whole).zip(micros).ok_or_else(|| {
        let shown: String = text.chars().take(100).collect();
        invalid(format!("older_than '{shown}' is no time. Write '2026-12-01 08:00:00', in UTC"))
    })?;
    Ok(seconds.max(0).unsigned_abs() * SECOND_US + micros)
}

/// Evaluates the next round of a running expiry.
pub(super) fn go_on(scope: &Scope<'_>, lease: Lease, task: &Task) -> Evaluated {
    // Fails if the task must not go on, for example because maintenance is paused.
    let leases::Target { warehouse, table } = leases::going_on(scope.store, task)?;
    let (namespace, object) = table.ok_or_else(|| invalid("The task has no table"))?;
    // The user may have lost the privilege since the last round.
    if task.order.is_some() {
        let on = object.securable(warehouse.id);
        scope.access().check(ObjectPrivilege::Alter, on, &object.name)?;
    }

    let order = task.order.clone().unwrap_or_default();
    let place = Place { warehouse, namespace };
    expire(scope, (&place, &object), &order, |round| Step::Expire(lease, round))
}

/// Evaluates one round of an expiry, or asks the host for the table's metadata file first. `step`
/// makes the command for the round.
fn expire(
    scope: &Scope<'_>,
    (place, object): (&Place, &Object),
    order: &Order,
    step: impl FnOnce(Round) -> Step,
) -> Evaluated {
    match prepare::Scope::of(scope).expire(place, object, order)? {
        Expiring::Read(wanted) => Ok(Evaluation::Read(wanted)),
        Expiring::Planned(round, documents) => log(scope, step(round), documents),
    }
}

fn log(scope: &Scope<'_>, step: Step, documents: Vec<(String, Vec<u8>)>) -> Evaluated {
    Ok(prepare::Scope::of(scope).log_action(
        Client::Sql,
        Action::Maintain(Box::new(step)),
        documents,
    )?)
}

/// Evaluates `WAIT FOR TASK`: returns the result of an ended task, or names itself as the
/// follow-up.
pub(super) fn wait(scope: &Scope<'_>, number: u64) -> Evaluated {
    let store = scope.store;
    let caller = scope.context.caller.id;
    // A task is the caller's own if the caller has ordered it. A task without an order was
    // scheduled by the catalog.
    let is_own = |task: &Task| task.order.as_ref().is_some_and(|order| order.user == caller);
    let task = TASKS.get(store, &number).filter(|task| is_own(task) || sees(&scope.access(), task));
    let Some(task) = task else {
        let message = format!("There is no task {number}. quorate.maintenance lists the last ones");
        return Err(Failure::of(errors::NOT_FOUND, message));
    };

    if task.state == State::Done {
        let columns = Columns::new(["Task", "Snapshots", "Files", "Bytes", "Message"]);
        let columns = columns.integers(&["Task", "Snapshots", "Files", "Bytes"]);
        let numbers = [number, task.snapshots, task.files, task.bytes].map(int);
        let row = numbers.into_iter().chain([task.message.into()]).collect();
        return Ok(Evaluation::Reply(Reply::rows(columns.0, vec![row])));
    }

    // A scheduled task goes back to `Waiting` after a failure, for its next attempt. The caller is
    // told of that failure too.
    let has_failed = task.state == State::Waiting && task.order.is_none() && task.failures > 0;
    if task.state == State::Failed || has_failed {
        let message = format!("Task {number} has failed: {}", task.message);
        return Err(Failure::of(errors::OTHER, message));
    }

    // The wait ends with an error if maintenance was paused, or if the table was dropped.
    leases::going_on(store, &task)?;
    continue_with(store, &TaskStatement::Wait(number).to_string());
    match task.work == Work::Expire && is_own(&task) {
        true => go_on(scope, Lease { task: number, lease: task.lease }, &task),
        false => Ok(Evaluation::Reply(Reply::done())),
    }
}
