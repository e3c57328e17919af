//! The jobs of maintenance: they visit many tables in steps, and end orders that nobody takes.
//!
//! A *job* is work that the catalog does later, in a log entry of its own. Unlike a *task*, it
//! needs no worker. A job that has too many rows for one step adds itself again with a cursor.
//! [`Job`] lists the three kinds. An *order* is a task that `ALTER TABLE .. EXECUTE` has added. Its
//! statement waits for the result, so a job *watches* the order, and fails it in time.
//!
//! To *review* a table is to decide which of its tasks are due. `Work::Merge` is a compaction.
//! `TALLIES` counts the tasks of each kind in each catalog. A worker's *offer* says for which
//! catalogs it has an engine that compacts.

use quorate_guest::{ReadStore, WriteStore};

use super::model::{ORDERS, PLANS, State, TALLIES, TASKS, Task, Work};
use super::offers::{self, INSTALL};
use super::settings::Settings;
use super::{SECOND_US, due, queue};
use crate::state::keys::{
    NAMESPACE_NAMES, OBJECT_NAMES, OBJECTS, WAREHOUSES, live_namespace, name_key,
};
use crate::state::publication::Lock;
pub use crate::state::records::jobs::Job;
use crate::state::records::jobs::Position;
use crate::state::removal::{self, Removal};

/// The number of namespaces, tables and plans that one step visits.
const STEP_ROWS: usize = 64;
/// The time for which an ordered task waits for a worker.
pub const PATIENCE_US: u64 = 60 * SECOND_US;
/// The time for which an order waits while workers do other tasks of its kind in its catalog.
const QUEUED_US_MAX: u64 = 24 * 60 * PATIENCE_US;
/// The time for which an ordered compaction waits if all known workers lack an engine. A worker
/// that has made no offer may still have an engine, and needs this time to ask for the task.
/// Workers ask twice a second, but only every four seconds until some catalog has had a task. Until
/// then, the longer `FIRST_GRACE_US` applies.
const GRACE_US: u64 = 2 * SECOND_US;
const FIRST_GRACE_US: u64 = 6 * SECOND_US;

/// Adds a job that runs at this time.
pub fn begin(store: &mut dyn WriteStore, due_us: u64, job: Job) {
    removal::begin_at(store, due_us, &Removal::Maintenance(job));
}

/// Removes a job.
pub fn cancel(store: &mut dyn WriteStore, job: Job) {
    let mut key = Vec::new();
    job.key(&mut key);
    store.delete_job(&key);
}

/// Runs a job.
pub fn run(store: &mut dyn WriteStore, now_us: u64, job: Job) {
    match job {
        Job::Review { warehouse, place, from } => {
            if let Some(from) = review(store, now_us, (warehouse, place), from) {
                begin(store, 0, Job::Review { warehouse, place, from });
            }
        }
        Job::Release { warehouse, from } => {
            if let Some(from) = release(store, now_us, warehouse, from) {
                begin(store, 0, Job::Release { warehouse, from });
            }
        }
        Job::Watch { task } => watch(store, now_us, task),
    }
}

/// Reviews the next tables of a catalog, or of the database `place` and those in it. Returns the
/// position of the next step, or `None` at the end.
fn review(
    store: &mut dyn WriteStore,
    now_us: u64,
    (warehouse, place): (u64, u64),
    (parent, name, mut table): Position,
) -> Option<Position> {
    let warehouse = WAREHOUSES.get(store, &warehouse)?;
    let levels = match place == warehouse.id {
        true => Vec::new(),
        false => live_namespace(store, place)?.levels,
    };

    let (from, all) = ((warehouse.id, parent, name), NAMESPACE_NAMES.prefix(&warehouse.id));
    let found: Vec<_> = NAMESPACE_NAMES.scan_from(store, &from, &all).take(STEP_ROWS + 1).collect();

    let mut rows_left = STEP_ROWS;
    for (key, id) in found {
        // The name of the table in the cursor counts only in the cursor's own namespace.
        let cursor_table = std::mem::take(&mut table);
        let first = if key == from { cursor_table } else { String::new() };
        let (_, parent, name) = key;
        if rows_left == 0 {
            return Some((parent, name, first));
        }
        rows_left -= 1;

        let namespace = live_namespace(store, id).filter(|one| one.levels.starts_with(&levels));
        let Some(namespace) = namespace else { continue };
        let around = Settings::of(store, &warehouse, &namespace);
        let names = OBJECT_NAMES.scan_from(store, &name_key(id, &first), &OBJECT_NAMES.prefix(&id));
        for ((.., table), entry) in names.take(rows_left + 1).collect::<Vec<_>>() {
            if rows_left == 0 {
                return Some((parent, name, table));
            }
            rows_left -= 1;
            if let Some(object) = OBJECTS.get(store, &entry.id) {
                let settings = around.table(store, object.id);
                due::review(store, now_us, &settings, &namespace, &object);
            }
        }
    }
    None
}

/// Reviews the next tables whose expiries have kept snapshots for points in time. Returns the table
/// at which the next step begins.
fn release(store: &mut dyn WriteStore, now_us: u64, warehouse: u64, from: u64) -> Option<u64> {
    // A plan has the open task of a table and kind. `is_held` says that the last expiry has kept
    // snapshots for points in time (moments).
    let plans = PLANS.scan_from(store, &(warehouse, from, 0), &PLANS.prefix(&warehouse));
    let mut plans: Vec<_> = plans.take(STEP_ROWS + 1).collect();
    let next = plans.split_off(plans.len().min(STEP_ROWS)).pop();

    for ((_, table, work), plan) in plans {
        // A running expiry may have read the moments before the change.
        if work == Work::Expire as u8 && (plan.is_held || plan.task.is_some()) {
            due::arrived(store, now_us, table);
        }
    }
    next.map(|((_, table, _), _)| table)
}

/// Returns the time for which an ordered task waits for its worker.
pub(super) fn patience_us(store: &dyn ReadStore, task: &Task) -> u64 {
    if unserved(store, task).is_none() {
        return PATIENCE_US;
    }

    let mut tallies = TALLIES.iter(store);
    if tallies.any(|(_, tally)| tally.done + tally.failed > 0) { GRACE_US } else { FIRST_GRACE_US }
}

/// Returns the name of the catalog of a new compaction, if all known workers lack an engine for it.
fn unserved(store: &dyn ReadStore, task: &Task) -> Option<String> {
    // `lease` counts the attempts.
    let is_new = task.work == Work::Merge && task.lease == 0 && is_open_to_workers(store, task);
    if !is_new {
        return None;
    }
    let warehouse = WAREHOUSES.get(store, &task.warehouse)?;
    offers::lacks_engine(store, &warehouse).then_some(warehouse.name)
}

/// Returns whether workers could claim a task: maintenance runs, and its catalog is not locked.
fn is_open_to_workers(store: &dyn ReadStore, task: &Task) -> bool {
    // A large restore or merge locks its catalog.
    !queue::control(store).is_paused
        && Lock::all(store).iter().all(|lock| lock.warehouse != task.warehouse)
}

/// Looks at the first open orders at once, because a new offer can shorten their wait.
pub(crate) fn offered(store: &mut dyn WriteStore) {
    for task in ORDERS.all(store).take(STEP_ROWS).collect::<Vec<_>>() {
        begin(store, 0, Job::Watch { task });
    }
}

/// Fails an order that has waited too long for a worker, or else looks at it again later.
fn watch(store: &mut dyn WriteStore, now_us: u64, number: u64) {
    let Some(mut task) = TASKS.get(store, &number).filter(|task| task.is_open()) else { return };

    // `lease_us.1` is the end of the lease.
    let since_us = if task.state == State::Running { task.lease_us.1 } else { task.due_us };
    let tally = TALLIES.get(store, &(task.warehouse, task.work as u8)).unwrap_or_default();
    let is_queued = task.state == State::Waiting && tally.running > 0;
    let patience_us = if is_queued { QUEUED_US_MAX } else { patience_us(store, &task) };
    if now_us < since_us.saturating_add(patience_us) {
        // An order that waits behind running tasks may wait for a day, but only for a minute once
        // no such task runs. So the job looks at that order every minute.
        let from_us = if is_queued { now_us } else { since_us };
        let next_us = from_us.saturating_add(patience_us.min(PATIENCE_US));
        return begin(store, next_us, Job::Watch { task: number });
    }

    let seconds = patience_us / SECOND_US;
    task.message = match task.work {
        _ if queue::control(store).is_paused => "Maintenance was paused".to_owned(),
        Work::Expire => "Its statement was ended before the last round. Run it again".to_owned(),
        Work::Clean => format!(
            "No worker has taken it within {seconds} seconds. Check that one runs and is not busy"
        ),
        Work::Merge => match unserved(store, &task) {
            Some(catalog) => {
                format!("No worker has an engine that compacts tables of {catalog}. {INSTALL}")
            }
            None => format!(
                "No worker with an engine has taken it within {seconds} seconds. Give a worker an \
                 engine: see docs/use/compaction.md"
            ),
        },
    };

    // A worker with an engine would have taken the order, so the offering workers are dead.
    if task.work == Work::Merge
        && is_open_to_workers(store, &task)
        && let Some(warehouse) = WAREHOUSES.get(store, &task.warehouse)
    {
        offers::disproved(store, &warehouse);
    }

    queue::count(store, &task, |tally| tally.failed += 1);
    queue::end(store, now_us, number, &task, State::Failed);
}
