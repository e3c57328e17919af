//! Gives tasks to workers, and takes in their results.
//!
//! `apply/maintenance.rs` calls this file for the statements of workers. A task goes through
//! [`claim`], any number of [`renew`], and [`settle`]. An *ordered* task comes from `ALTER TABLE ..
//! EXECUTE`, and ends for good. A *scheduled* task is tried again after a pause, and leaves a
//! *plan* for its successor. `Work::Merge` is a compaction.
//!
//! The lease of a task has the number of its attempt, and ends by the time of the log. A worker's
//! result is accepted even after its lease has ended, until the next attempt at the task begins. A
//! result that is sent twice changes nothing.
//!
//! A task's `lease_us` has the length of its lease and then its end. Its `slot` is the key of its
//! plan. A *tally* counts the tasks of one kind in a catalog. An attempt *yields* if it loses
//! against a writer. The *load* of a table is the number and size of its files.

use quorate_guest::{ReadStore, Reply, Value, WriteStore, clock};
use quorate_sql::SystemPrivilege;
use serde_json::json;

use super::jobs::{self, Job, PATIENCE_US};
use super::model::{
    CONTROL, Claim, DECLINED, Ending, Lease, NEVER, PLANS, QUEUE, Report, Round, State, TALLIES,
    TASKS, Task, Work,
};
use super::queue::{self, control};
use super::settings::{self, Settings};
use super::{SECOND_US, declines, due, offers};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{Access, Denied};
use crate::shared::sql::answer::Columns;
use crate::state::keys::{HISTORY, WAREHOUSES};
use crate::state::model::{Namespace, Object, Warehouse};
use crate::state::publication::Lock;

/// The number of tasks without work that one claim removes.
const STALE_MAX: usize = 64;
/// The pause after the first failure, unless the interval is shorter. Each further one doubles it.
const RETRY_US: u64 = 60 * SECOND_US;
/// The number of times that the pause doubles.
const DOUBLINGS_MAX: u64 = 8;
/// A worker skips a task if another cluster owns the warehouse. The task then waits for the first
/// pause, doubled this many times. The pause of a task that yields doubles at most this often.
const DOUBLINGS_SKIPPED: u64 = 4;
/// The number of failures in a row after which a scheduled task waits for a commit.
pub const FAILURES_MAX: u64 = 50;
/// The number of attempts at an ordered task, and the pause between them.
const ORDER_ATTEMPTS_MAX: u64 = 5;
const ORDER_RETRY_US: u64 = SECOND_US;
/// The pause of a compaction that waits for a branch. Each new look costs an entry of the log, so a
/// short interval does not shorten the pause.
const BRANCH_RECHECK_US: u64 = 10 * 60 * SECOND_US;
/// The number of snapshots in which the end of a compaction looks for its commits.
const COMMITS_MAX: usize = 2000;

/// Returns the refusal for work while maintenance is paused.
pub fn paused() -> Refusal {
    Refusal::new(Reason::Argument, "Maintenance is paused. RESUME MAINTENANCE lets tasks run again")
}

/// Checks that a kind of work may run. Nothing runs during `PAUSE MAINTENANCE`. After the clock has
/// leapt, only compactions run, because expiries and cleans delete by age.
pub(crate) fn check_running(store: &dyn ReadStore, work: Work) -> Result<(), Refusal> {
    if control(store).is_paused {
        return Err(paused());
    }
    if work == Work::Merge {
        return Ok(());
    }
    clock::check_deletion(store)
        .map_err(|why| Refusal::new(Reason::Argument, format!("Not now: {}", why.message)))
}

/// Pauses maintenance or resumes it.
pub fn pause(store: &mut dyn WriteStore, is_paused: bool) {
    let mut control = control(store);
    if control.is_paused != is_paused {
        control.is_paused = is_paused;
        CONTROL.put(store, &0, &control);
    }
}

/// The catalog and table on which a task works.
pub struct Target {
    /// The catalog.
    pub warehouse: Warehouse,
    /// The table, unless the task is for the whole catalog.
    pub table: Option<(Namespace, Object)>,
}

impl Target {
    /// Returns the target of a task, or `None` if the target was dropped or maintenance is off for
    /// it. An ordered task on a table keeps its target even while maintenance is off.
    pub fn of(store: &dyn ReadStore, task: &Task) -> Option<Self> {
        let warehouse = WAREHOUSES.get(store, &task.warehouse)?;
        let Some(table) = &task.table else {
            let is_used = settings::is_used(store, task.warehouse);
            return is_used.then_some(Self { warehouse, table: None });
        };
        let target = Self { warehouse, table: Some(queue::live(store, table.id)?) };
        let is_on = task.order.is_some() || target.read(store, |settings| settings.is_on(store));
        is_on.then_some(target)
    }

    /// Calls a function with the settings.
    fn read<T>(&self, store: &dyn ReadStore, read: impl FnOnce(&Settings<'_>) -> T) -> T {
        match &self.table {
            None => read(&Settings::of_catalog(&self.warehouse)),
            Some((namespace, object)) => {
                read(&Settings::of(store, &self.warehouse, namespace).table(store, object.id))
            }
        }
    }

    fn interval_us(&self, store: &dyn ReadStore) -> u64 {
        self.read(store, |settings| match self.table {
            None => settings.clean_interval_us(),
            Some(_) => settings.interval_us(),
        })
    }
}

/// Gives a worker the task that has waited longest. The answer has no row if none is due.
pub fn claim(store: &mut dyn WriteStore, now_us: u64, claim: &Claim) -> Reply {
    let names = [
        "Task",
        "Lease",
        "Kind",
        "Catalog",
        "Warehouse",
        "Namespace",
        "Table",
        "Arguments",
        "Location",
        "Ordered",
        "TimeMs",
    ];

    offers::claimed(store, now_us, claim);

    // A due task may turn out to have no work. The worker then gets the next one.
    let mut row = None;
    for _ in 0..STALE_MAX {
        let Some((number, task)) = next(store, now_us, claim) else { break };
        row = take(store, now_us, claim, number, task);
        if row.is_some() {
            break;
        }
    }

    let columns = Columns::new(names).integers(&["Task", "Lease", "Ordered", "TimeMs"]);
    Reply::rows(columns.0, row.into_iter().collect())
}

/// Returns the due task that has waited longest, among those that the worker wants and may get.
fn next(store: &dyn ReadStore, now_us: u64, claim: &Claim) -> Option<(u64, Task)> {
    let kinds: Vec<_> =
        claim.kinds.iter().filter(|kind| check_running(store, **kind).is_ok()).collect();
    // A large restore or merge locks its catalog.
    let locks = Lock::all(store);
    let is_wanted = |(warehouse, work): &(u64, u8)| {
        locks.iter().all(|lock| lock.warehouse != *warehouse)
            && !claim.skip.contains(warehouse)
            && kinds.iter().any(|kind| **kind as u8 == *work)
    };

    // A catalog has one clean at a time, so its running clean hides the waiting ones.
    let firsts =
        TALLIES.iter(store).filter(|(key, _)| is_wanted(key)).filter_map(|(key, tally)| {
            let number = tally.cleaning.or_else(|| QUEUE.keys_prefix(store, &key).next())?;
            Some((number, TASKS.get(store, &number)?))
        });
    // `turn_us` is the time from which a worker can get the task.
    let due = firsts.filter(|(_, task)| task.turn_us().is_some_and(|turn_us| turn_us <= now_us));
    due.min_by_key(|(number, task)| (task.turn_us(), *number))
}

/// Begins an attempt and returns the row for its worker, unless the task has nothing to do.
fn take(
    store: &mut dyn WriteStore,
    now_us: u64,
    claim: &Claim,
    number: u64,
    mut task: Task,
) -> Option<Vec<Value>> {
    let Some(target) = Target::of(store, &task) else {
        abandon(store, now_us, number, task);
        return None;
    };

    // A running task is due only if its lease has ended. That counts as a failed attempt.
    if task.state == State::Running {
        let message = format!("The lease of worker {} has ended without a result", task.worker);
        let attempts_max = if task.order.is_some() { ORDER_ATTEMPTS_MAX } else { FAILURES_MAX };
        if task.failures + 1 >= attempts_max {
            let report = Report { ending: Ending::Failed, message, ..Report::default() };
            settle(store, now_us, (number, task), &report);
            return None;
        }
        task.failures += 1;
        task.message = message;
        queue::count(store, &task, |tally| tally.failed += 1);
    }

    // A scheduled compaction may have become needless since it was woken.
    if let (Work::Merge, None, Some((_, object))) = (task.work, &task.order, &target.table) {
        let mut plan = PLANS.get(store, &task.slot()).unwrap_or_default();
        // Remember the files and the number of the next snapshot, to measure the gain later.
        plan.began = (due::load(store, object), object.history.1);
        if !target.read(store, |settings| due::needs_merge(settings, &plan, plan.began.0)) {
            queue::withdraw(store, number, &task);
            return None;
        }

        // If a young branch has changed the table, the merge of that branch would undo the
        // compaction. So the compaction waits, unless the table has very many small files.
        if let Some(branch) = due::awaited_branch(store, now_us, task.warehouse, object.id)
            && !target.read(store, |settings| due::is_urgent(settings, &plan, plan.began.0))
        {
            task.message = format!("It waits for the merge of branch {branch}");
            task.state = State::Waiting;
            task.rest_us = now_us + BRANCH_RECHECK_US;
            task.due_us = task.rest_us;
            queue::save(store, number, Some(&task));
            return None;
        }
        PLANS.put(store, &task.slot(), &plan);
    }

    begin(&mut task, now_us, &claim.worker, claim.lease_us);
    queue::save(store, number, Some(&task));

    let arguments = arguments(&task, &target.warehouse, now_us);
    let location = target.table.as_ref().map(|(_, table)| table.location.clone());
    let (levels, name) = target.table.map(|(at, table)| (json!(at.levels), table.name)).unzip();
    Some(vec![
        number.cast_signed().into(),
        task.lease.cast_signed().into(),
        task.work.name().into(),
        target.warehouse.name.into(),
        target.warehouse.location.into(),
        levels.map(|levels| levels.to_string()).into(),
        name.into(),
        arguments.into(),
        location.into(),
        i64::from(task.order.is_some()).into(),
        now_us.div_ceil(1000).cast_signed().into(),
    ])
}

/// Starts the next attempt at a task, with a new lease.
fn begin(task: &mut Task, now_us: u64, worker: &str, lease_us: u64) {
    task.state = State::Running;
    task.lease += 1;
    worker.clone_into(&mut task.worker);
    task.started_us = Some(now_us);
    task.ended_us = None;
    task.again_us = None;
    task.lease_us = (lease_us, now_us.saturating_add(lease_us));
}

/// Returns the JSON of the column `Arguments`.
fn arguments(task: &Task, warehouse: &Warehouse, now_us: u64) -> String {
    let order = task.order.clone().unwrap_or_default();
    if task.work != Work::Clean {
        return order.arguments.unwrap_or_else(|| "{}".to_owned());
    }

    // Whatever the order says, files that a running writer may still commit must stay.
    let settings = Settings::of_catalog(warehouse);
    let age_us = order.before_us.map_or(settings.file_age_us(), |us| now_us.saturating_sub(us));
    json!({ "min_age_ms": age_us.max(settings.longest_write_us()).div_ceil(1000) }).to_string()
}

/// Ends a task whose table or catalog was dropped, or is no longer maintained.
fn abandon(store: &mut dyn WriteStore, now_us: u64, number: u64, mut task: Task) {
    if task.order.is_none() {
        return queue::cancel(store, &task.slot());
    }
    "The table was dropped".clone_into(&mut task.message);
    queue::end(store, now_us, number, &task, State::Failed);
}

/// Returns the task of a lease, or `None` if that attempt has its result already.
///
/// # Errors
/// Fails if the task is gone, or if the lease is not its last one.
pub fn held(store: &dyn ReadStore, Lease { task, lease }: Lease) -> Result<Option<Task>, Refusal> {
    let message = match TASKS.get(store, &task) {
        Some(found) if found.lease == lease && lease > 0 => {
            let is_running = found.state == State::Running;
            return Ok(is_running.then_some(found));
        }
        Some(found) => format!("Task {task} is at lease {}, not {lease}", found.lease),
        None => format!(
            "There is no task {task}. Its table may be dropped, or maintenance switched off"
        ),
    };
    Err(Refusal::new(Reason::Argument, format!("{message}. Stop working on it")))
}

/// Returns the task of a lease with its catalog. Fails unless that attempt may go on.
pub(crate) fn running(store: &dyn ReadStore, lease: Lease) -> Result<(Task, Warehouse), Refusal> {
    let ended = || Refusal::new(Reason::Argument, "The attempt has ended. Stop working on it");
    let task = held(store, lease)?.ok_or_else(ended)?;
    let warehouse = going_on(store, &task)?.warehouse;
    Ok((task, warehouse))
}

/// Returns the target of a task on which work may go on.
///
/// # Errors
/// Fails if [`check_running`] does, or if the table or catalog was dropped. Switching maintenance
/// off stops a scheduled task, but not an ordered task on a table. A task for a whole catalog stops
/// when maintenance is off everywhere in that catalog.
pub fn going_on(store: &dyn ReadStore, task: &Task) -> Result<Target, Refusal> {
    check_running(store, task.work)?;
    let message = "The task has ended: its table was dropped, or maintenance was switched off";
    Target::of(store, task).ok_or_else(|| Refusal::new(Reason::Argument, message))
}

/// Extends a lease by its length.
///
/// # Errors
/// Fails if the lease has ended, or if work may not go on.
pub fn renew(store: &mut dyn WriteStore, now_us: u64, lease: Lease) -> Result<(), Refusal> {
    let Some(mut task) = held(store, lease)?.filter(|task| now_us < task.lease_us.1) else {
        let Lease { task, lease } = lease;
        let message = format!("Lease {lease} of task {task} has ended. Stop working on it");
        return Err(Refusal::new(Reason::Argument, message));
    };
    going_on(store, &task)?;

    task.lease_us.1 = now_us.saturating_add(task.lease_us.0);
    TASKS.put(store, &lease.task, &task);
    Ok(())
}

/// Ends the attempt at a running task with a worker's report. The task then ends, or waits for its
/// next attempt.
pub fn settle(
    store: &mut dyn WriteStore,
    now_us: u64,
    (number, mut task): (u64, Task),
    report: &Report,
) {
    // A worker that was told to stop has not failed.
    let is_stopped = report.ending == Ending::Failed && check_running(store, task.work).is_err();
    let ending = if is_stopped && task.order.is_none() { Ending::Yielded } else { report.ending };
    // An order is tried again only if it has yielded, and only a few times.
    let is_last =
        task.order.is_some() && (ending != Ending::Yielded || task.lease >= ORDER_ATTEMPTS_MAX);
    let is_failure = ending == Ending::Failed || is_last && ending != Ending::Done;

    task.ended_us = Some(now_us);
    task.message = message(ending, &report.message);
    task.files = task.files.saturating_add(report.files);
    task.bytes = task.bytes.saturating_add(report.bytes);
    task.failures = if ending == Ending::Done { 0 } else { task.failures + u64::from(is_failure) };
    queue::count(store, &task, |tally| {
        tally.done += u64::from(ending == Ending::Done);
        tally.failed += u64::from(is_failure);
        tally.files = tally.files.saturating_add(report.files);
        tally.bytes = tally.bytes.saturating_add(report.bytes);
    });

    if is_last {
        let state = if is_failure { State::Failed } else { State::Done };
        return queue::end(store, now_us, number, &task, state);
    }
    let Some(target) = Target::of(store, &task) else {
        return abandon(store, now_us, number, task);
    };

    let retry_us = RETRY_US.min(target.interval_us(store));
    let pause_us = match ending {
        Ending::Done => {
            let next_us = report.again_after_us.map(|after_us| now_us.saturating_add(after_us));
            return complete(store, now_us, (number, &task), &target, next_us);
        }
        Ending::Yielded if task.order.is_some() => ORDER_RETRY_US,
        Ending::Yielded => retry_us << (task.lease - 1).min(DOUBLINGS_SKIPPED),
        Ending::Skipped => retry_us << DOUBLINGS_SKIPPED,
        Ending::Failed => retry_us << (task.failures - 1).min(DOUBLINGS_MAX),
    };
    task.state = State::Waiting;
    // A commit can make a task due again, even after `NEVER`, but not before `rest_us`.
    task.rest_us = now_us.saturating_add(pause_us);
    task.due_us = if is_failure && task.failures >= FAILURES_MAX { NEVER } else { task.rest_us };
    queue::save(store, number, Some(&task));
}

fn message(ending: Ending, told: &str) -> String {
    let default = match ending {
        Ending::Done => "",
        Ending::Failed => "The worker gave no reason",
        Ending::Yielded => "It lost against a writer",
        Ending::Skipped => "The cluster does not own the warehouse",
    };
    if told.is_empty() { default } else { told }.to_owned()
}

/// Ends a scheduled task with success, and schedules the next one if there is more to do.
fn complete(
    store: &mut dyn WriteStore,
    now_us: u64,
    (number, task): (u64, &Task),
    target: &Target,
    next_us: Option<u64>,
) {
    queue::end(store, now_us, number, task, State::Done);
    let mut plan = PLANS.get(store, &task.slot()).unwrap_or_default();
    plan.done_us = now_us;

    if let (Work::Merge, Some((namespace, object))) = (task.work, &target.table) {
        // The files that writers have added meanwhile count for the next compaction.
        let (mut left, from) = plan.began;
        let history = object.history.0;
        let commits = HISTORY.scan_from(store, &(history, from), &HISTORY.prefix(&history));
        let snapshots = commits.take(COMMITS_MAX).map(|(_, commit)| commit.snapshot);
        for compaction in snapshots.filter(|compaction| compaction.operation == "replace") {
            let gain = compaction
                .deleted_files
                .unwrap_or(0)
                .saturating_sub(compaction.added_files.unwrap_or(0));
            left.files = left.files.saturating_sub(gain);
        }
        plan.merged = left.least(due::load(store, object));

        let (before, after) = (plan.began.0, plan.merged);
        let has_gained = after.files < before.files || after.deletes < before.deletes;
        plan.futile = if has_gained { 0 } else { plan.futile.saturating_add(1) };
        // `DECLINED` keeps the worker's reason for leaving the table as it was.
        match has_gained || task.message.is_empty() {
            true => DECLINED.delete(store, &task.slot()),
            false => DECLINED.put(store, &task.slot(), &task.message),
        }
        let attempt = Lease { task: number, lease: task.lease };
        declines::completed(store, (task.warehouse, object.id), attempt);

        PLANS.put(store, &task.slot(), &plan);
        let around = Settings::of(store, &target.warehouse, namespace);
        let settings = around.table(store, object.id);
        return due::review_files(store, now_us, &settings, namespace, object);
    }

    PLANS.put(store, &task.slot(), &plan);
    // More is due if the worker says so, or if a change has woken the task while it ran.
    if let Some(due_us) = next_us.into_iter().chain(task.again_us).min() {
        let times = (due_us, target.interval_us(store));
        queue::wake(store, (task.warehouse, task.table.as_ref(), task.work), times);
    }
}

/// Records a *round* (one commit) of an expiry, after that commit was applied. `task` is the row
/// from before the commit, because the commit must not make the same expiry due again.
pub fn expired(
    store: &mut dyn WriteStore,
    now_us: u64,
    (number, mut task): (u64, Task),
    round: &Round,
) {
    task.snapshots += round.swap.as_ref().map_or(0, |swap| swap.summary.removed.len() as u64);

    // An ordered expiry needs a further round. The `ALTER TABLE .. EXECUTE` that ordered it runs
    // that round under the same lease, so the lease is extended.
    if task.order.is_some() && round.is_partial {
        task.lease_us.1 = now_us.saturating_add(task.lease_us.0);
        return queue::save(store, number, Some(&task));
    }

    let message = match round.held {
        0 => String::new(),
        held => format!("Tags or the history of the catalog keep {held} more: see quorate.holds"),
    };
    let again_after_us = round.next_us.map(|next_us| next_us.saturating_sub(now_us));
    let report = Report { message, again_after_us, ..Report::default() };
    settle(store, now_us, (number, task.clone()), &report);

    if task.order.is_none()
        && let Some(mut plan) = PLANS.get(store, &task.slot())
    {
        plan.is_held = round.held > 0;
        PLANS.put(store, &task.slot(), &plan);
        if round.is_partial {
            queue::wake(store, (task.warehouse, task.table.as_ref(), task.work), (now_us, 0));
        }
    }
}

/// Adds an ordered task. An ordered expiry needs no worker, because the user's statement does the
/// work itself. So the expiry starts at once, with `user` as its worker.
///
/// # Errors
/// Fails if maintenance is paused, or if the number is taken.
pub fn order(
    store: &mut dyn WriteStore,
    (now_us, user): (u64, &str),
    number: u64,
    task: &mut Task,
) -> Result<(), Refusal> {
    check_running(store, task.work)?;
    let mut control = control(store);
    if TASKS.contains(store, &number) {
        return Err(Refusal::new(Reason::Conflict, "another task has got the number meanwhile"));
    }
    control.last_task = control.last_task.max(number);
    CONTROL.put(store, &0, &control);

    task.due_us = now_us;
    if task.work == Work::Expire {
        begin(task, now_us, user, PATIENCE_US);
    }
    queue::save(store, number, Some(task));

    let until_us = now_us + jobs::patience_us(store, task);
    jobs::begin(store, until_us, Job::Watch { task: number });
    Ok(())
}

/// Checks that the caller may work for all catalogs.
///
/// # Errors
/// Fails unless the caller may do everything with the objects of all catalogs, or has `MAINTAIN`
/// or `OPERATE`.
pub fn check_worker(access: &Access<'_>) -> Result<(), Denied> {
    if access.maintains() { Ok(()) } else { access.check_system(SystemPrivilege::Maintain) }
}
