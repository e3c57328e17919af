//! Stores tasks, and keeps plans, counts and the list of ended tasks consistent with them.
//!
//! [`due`](super::due) adds tasks with [`wake`], and [`leases`](super::leases) changes and ends
//! them. A *scheduled* task has a *slot*, which is its catalog, table and kind. The *plan* in that
//! slot names the one open task, and remembers when the last one was done. An *ordered* task comes
//! from `ALTER TABLE .. EXECUTE`, and has no plan. A *tally* counts the tasks of one kind in a
//! catalog.

use quorate_guest::{Indexing, ReadStore, WriteStore};

use super::jobs::{self, Job};
use super::model::{
    CONTROL, Control, ENDED, ORDERS, PLANS, Slot, State, Subject, TALLIES, TASKS, Tally, Task, Work,
};
use crate::state::keys::{OBJECTS, WAREHOUSES, live_namespace};
use crate::state::model::{Namespace, Object};

/// The number of ended tasks that are kept, of the scheduled ones and of the ordered ones.
pub const ENDED_MAX: u64 = 1000;
/// The number of failures in a row from which a task counts as failing.
pub const FAILING: u64 = 3;
/// The first schema in which [`ORDERS`] is complete.
pub(crate) const ORDERS_SCHEMA: u32 = 6;
/// The number of tasks in a step of the migration to that schema.
const STEP_TASKS: u32 = 1000;

/// Adds the open orders among some tasks to their index. Returns the cursor of the next step.
pub fn index_orders(store: &mut dyn WriteStore, cursor: Option<&[u8]>) -> Option<Vec<u8>> {
    let page = TASKS.page(store, cursor, STEP_TASKS);
    for key in page.entries.iter().filter_map(|(number, task)| ORDERS.stored(number, task)) {
        store.put(&key, &[]);
    }
    page.next
}

/// Returns the state of all maintenance.
pub fn control(store: &dyn ReadStore) -> Control {
    CONTROL.get(store, &0).unwrap_or_default()
}

/// Returns a table as the subject of tasks.
pub fn subject(namespace: &Namespace, object: &Object) -> Subject {
    let (levels, name) = (namespace.levels.clone(), object.name.clone());
    Subject { id: object.id, namespace: namespace.id, levels, name }
}

/// Returns a table with its namespace, unless it was dropped.
pub fn live(store: &dyn ReadStore, id: u64) -> Option<(Namespace, Object)> {
    let object = OBJECTS.get(store, &id)?;
    Some((live_namespace(store, object.namespace)?, object))
}

/// Returns the table of a task under its present name, or else its last known one.
pub fn present(store: &dyn ReadStore, task: &Task) -> Option<Subject> {
    let known = task.table.as_ref()?;
    Some(live(store, known.id).map_or_else(|| known.clone(), |(at, object)| subject(&at, &object)))
}

/// Changes the counts of a task's kind, unless its catalog was dropped.
pub fn count(store: &mut dyn WriteStore, task: &Task, change: impl FnOnce(&mut Tally)) {
    let key = (task.warehouse, task.work as u8);
    let old = TALLIES.get(store, &key);
    let mut tally = old.clone().unwrap_or_default();
    change(&mut tally);
    if old.as_ref() != Some(&tally) && (old.is_some() || WAREHOUSES.contains(store, &key.0)) {
        TALLIES.put(store, &key, &tally);
    }
}

/// Stores a task, or removes it if `new` is `None`. Updates the counts of running and failing
/// tasks.
pub fn save(store: &mut dyn WriteStore, number: u64, new: Option<&Task>) {
    let old = TASKS.get(store, &number);
    let Some(task) = new.or(old.as_ref()) else { return };

    let running = |task: Option<&Task>| task.is_some_and(|task| task.state == State::Running);
    let failing = |task: Option<&Task>| task.is_some_and(|t| t.is_open() && t.failures >= FAILING);
    count(store, task, |tally| {
        let moved = |count: u64, is: &dyn Fn(Option<&Task>) -> bool| {
            (count + u64::from(is(new))).saturating_sub(is(old.as_ref()).into())
        };
        tally.running = moved(tally.running, &running);
        tally.failing = moved(tally.failing, &failing);
        // `cleaning` names the catalog's one running cleanup.
        tally.cleaning.take_if(|cleaning| *cleaning == number);
        if task.work == Work::Clean && running(new) {
            tally.cleaning = Some(number);
        }
    });

    match new {
        Some(task) => TASKS.put(store, &number, task),
        None => drop(TASKS.delete(store, &number)),
    }
}

/// Makes scheduled work due at `due_us`, but no earlier than `interval_us` after its last success.
/// Adds a task if the slot has none. Writes nothing if the open task is due earlier.
pub fn wake(
    store: &mut dyn WriteStore,
    (warehouse, table, work): (u64, Option<&Subject>, Work),
    (due_us, interval_us): (u64, u64),
) {
    // A task for the whole catalog has 0 in the place of a table.
    let slot = (warehouse, table.map_or(0, |table| table.id), work as u8);
    let mut plan = PLANS.get(store, &slot).unwrap_or_default();
    let earliest_us = if plan.done_us == 0 { 0 } else { plan.done_us.saturating_add(interval_us) };
    let due_us = due_us.max(earliest_us);

    let open = plan.task.and_then(|number| Some((number, TASKS.get(store, &number)?)));
    let Some((number, mut task)) = open else {
        let mut control = control(store);
        control.last_task += 1;
        CONTROL.put(store, &0, &control);
        plan.task = Some(control.last_task);
        PLANS.put(store, &slot, &plan);
        let task = Task { warehouse, table: table.cloned(), work, due_us, ..Task::default() };
        return save(store, control.last_task, Some(&task));
    };

    match task.state {
        // The worker may have missed the change, so another run follows this one.
        State::Running if task.again_us.is_none_or(|again_us| due_us < again_us) => {
            task.again_us = Some(due_us);
        }
        // The pause after a failure is not shortened.
        State::Waiting if due_us.max(task.rest_us) < task.due_us => {
            task.due_us = due_us.max(task.rest_us);
        }
        _ => return,
    }
    TASKS.put(store, &number, &task);
}

/// Removes a plan with its task. A worker that has the task loses its lease.
pub fn cancel(store: &mut dyn WriteStore, slot: &Slot) {
    let Some(plan) = PLANS.get(store, slot) else { return };
    PLANS.delete(store, slot);
    super::model::DECLINED.delete(store, slot);
    // `Merge` is a compaction. Its declines count how often no engine has taken the table.
    if slot.2 == Work::Merge as u8 {
        super::declines::forget(store, (slot.0, slot.1));
    }
    if let Some(number) = plan.task {
        save(store, number, None);
    }
}

/// Removes a scheduled task that has nothing to do. Its plan stays.
pub fn withdraw(store: &mut dyn WriteStore, number: u64, task: &Task) {
    save(store, number, None);
    vacate(store, task);
}

/// Frees the slot of a scheduled task for the next one.
fn vacate(store: &mut dyn WriteStore, task: &Task) {
    if let Some(mut plan) = PLANS.get(store, &task.slot()) {
        plan.task = None;
        PLANS.put(store, &task.slot(), &plan);
    }
}

/// Ends a task, and forgets the oldest of those that have ended.
pub fn end(store: &mut dyn WriteStore, now_us: u64, number: u64, task: &Task, state: State) {
    let table = present(store, task);
    save(store, number, Some(&Task { state, table, ended_us: Some(now_us), ..task.clone() }));

    // Orders have a list of their own, so that scheduled tasks do not push them out.
    let mut control = control(store);
    let (list, count) = match task.order {
        None => (0, &mut control.ended.0),
        Some(_) => (1, &mut control.ended.1),
    };
    ENDED.put(store, &(list, *count), &number);
    if let Some(oldest) = count.checked_sub(ENDED_MAX) {
        if let Some(number) = ENDED.get(store, &(list, oldest)) {
            TASKS.delete(store, &number);
        }
        ENDED.delete(store, &(list, oldest));
    }
    *count += 1;
    CONTROL.put(store, &0, &control);

    match task.order {
        None => vacate(store, task),
        Some(_) => jobs::cancel(store, Job::Watch { task: number }),
    }
}
