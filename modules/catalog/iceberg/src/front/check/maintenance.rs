//! The part of the state's check (`check.rs`) for maintenance: expiry, compaction and cleanup.
//!
//! A *plan* schedules one kind of work for one table or catalog; its key is a *slot*. A *task* is
//! one run of such work. Each open task belongs to a plan, unless a user has *ordered* it with
//! `ALTER TABLE .. EXECUTE`. A *tally* counts the tasks of one kind in a catalog.
//!
//! `state/maintenance/reach.rs` explains the rows that tell a cleanup which tables to read.
//!
//! `tag` is the first byte of a key, which tells the kind of the row. A *warehouse* is a catalog,
//! and an *owner* is a database, table or view in the index of locations.

use quorate_guest::Table;

use super::Check;
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::keys::tag;
use crate::state::keys::{OBJECTS, OWNERS, WAREHOUSES};
use crate::state::maintenance::model::{
    CONTROL, Control, ORDERS, PLANS, Plan, QUEUE, Slot, State, Switch, TALLIES, Tally, Task, Work,
};
use crate::state::maintenance::offers::Offer;
use crate::state::maintenance::reach::{Attempt, FRONTIER, REACH, Rounds, UNCONFINED};
use crate::state::model::{Object, Warehouse};
use crate::state::owners::Owner;

/// The tasks without their index, for look-ups that do not panic on damaged data.
const TASKS: Table<u64, Task> = Table::new(tag::TASKS);

impl Check<'_> {
    /// Checks a row. `stored` is its key, which begins with `tag`.
    pub(super) fn row_of_tasks(&self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        let key = &stored[1..];
        match tag {
            // The one row, under the key 0, with the pause and the highest number of a task.
            tag::MAINTENANCE => decoded_key::<u8>(key).and(decoded::<Control>(value)).map(drop),
            // A *switch* turns maintenance on or off. The key has the ids of the catalog and of the
            // thing that is switched; `audit.id` checks that an id was assigned.
            tag::SWITCHES => {
                decoded::<Switch>(value)?;
                self.audit.id(decoded_key::<(u64, u64)>(key)?.1)
            }
            // The catalogs for which a worker has a compaction engine.
            tag::OFFERS => decoded_key::<String>(key).and(decoded::<(u64, Offer)>(value)).map(drop),
            tag::PLANS => self.plan(decoded_key(key)?, &decoded(value)?),
            tag::TASKS => self.task(decoded_key(key)?, &decoded(value)?),
            tag::TASK_QUEUE => self.audit.index_key(&QUEUE, &TASKS, stored),
            // Each entry of this index needs its task. The reverse is not checked: before the
            // migration has ended, an order may lack its entry.
            tag::TASK_ORDERS => self.audit.index_key(&ORDERS, &TASKS, stored),
            tag::ENDED_TASKS => {
                let number = decoded_key::<(u8, u64)>(key).and(decoded(value))?;
                let has_ended = self.find_task(number)?.is_some_and(|task| !task.is_open());
                ensure(has_ended, || format!("task {number} is listed as ended, but is not"))
            }
            tag::REACH => self.reach(decoded_key(key)?, decoded(value)?),
            // A table or view that the next scheduled cleanup visits.
            tag::LITTERED => {
                let (warehouse, id): (u64, u64) =
                    decoded::<Attempt>(value).and(decoded_key(key))?;
                let owner: Option<Owner> = self.audit.read(&OWNERS.stored_key(&id))?;
                let exists = owner.is_some_and(|owner| owner.warehouse == warehouse);
                ensure(exists, || format!("a cleanup is to visit {id}, which does not exist"))
            }
            // The last cleanups that covered a whole catalog.
            tag::ROUNDS => {
                let id = decoded::<Rounds>(value).and(decoded_key(key))?;
                let catalog: Option<Warehouse> = self.audit.read(&WAREHOUSES.stored_key(&id))?;
                ensure(catalog.is_some(), || format!("cleanups are noted for the unknown id {id}"))
            }
            _ => self.tally(decoded_key(key)?, &decoded(value)?),
        }
    }

    /// Checks a row about *unconfined* tables, which may name files outside of their locations. All
    /// ids from the *frontier* on count as unconfined, so only lower ids are listed.
    fn reach(&self, key @ (part, id): (u8, u64), value: u64) -> Verdict {
        // The row with this key stores the frontier, which may be the next unassigned id.
        if key == FRONTIER {
            return self.audit.id(value.saturating_sub(1));
        }

        let frontier: Option<u64> = self.audit.read(&REACH.stored_key(&FRONTIER))?;
        let fits = part == UNCONFINED && frontier.is_some_and(|frontier| id < frontier);
        ensure(fits, || format!("{id} is listed as unconfined beyond the frontier"))
    }

    fn find_task(&self, number: u64) -> Result<Option<Task>, String> {
        self.audit.read(&TASKS.stored_key(&number))
    }

    /// Checks that the table or catalog of a plan exists, and that the plan's task is open.
    fn plan(&self, slot @ (warehouse, table, _): Slot, plan: &Plan) -> Verdict {
        let exists = match table {
            // The slot of a whole catalog has 0 in place of a table.
            0 => self.audit.read::<Warehouse>(&WAREHOUSES.stored_key(&warehouse))?.is_some(),
            _ => self.audit.read::<Object>(&OBJECTS.stored_key(&table))?.is_some(),
        };
        ensure(exists, || format!("maintenance is planned for {slot:?}, which does not exist"))?;

        let Some(number) = plan.task else { return Ok(()) };
        let fits =
            self.find_task(number)?.is_some_and(|task| task.is_open() && task.slot() == slot);
        ensure(fits, || format!("a plan has task {number}, which is not its open one"))
    }

    /// Checks a task against the counter of tasks, its plan, its tally and the queue.
    fn task(&self, number: u64, task: &Task) -> Verdict {
        let control: Option<Control> = self.audit.read(&CONTROL.stored_key(&0))?;
        let is_given = control.is_some_and(|control| number <= control.last_task);
        ensure(is_given, || format!("task {number} has a number that was never given"))?;

        if task.is_open() && task.order.is_none() {
            let plan: Option<Plan> = self.audit.read(&PLANS.stored_key(&task.slot()))?;
            let is_planned = plan.is_some_and(|plan| plan.task == Some(number));
            ensure(is_planned, || format!("task {number} belongs to no plan"))?;
        }

        // A catalog has one running cleanup at a time.
        if (task.work, task.state) == (Work::Clean, State::Running) {
            let key = TALLIES.stored_key(&(task.warehouse, task.work as u8));
            let is_alone =
                self.audit.read::<Tally>(&key)?.is_none_or(|tally| tally.cleaning == Some(number));
            ensure(is_alone, || format!("task {number} cleans beside another one"))?;
        }

        self.audit.indexed(&QUEUE, &number, task)
    }

    /// Checks that the catalog of a tally exists, and that the cleanup which it names is running.
    fn tally(&self, (warehouse, _): (u64, u8), tally: &Tally) -> Verdict {
        let catalog: Option<Warehouse> = self.audit.read(&WAREHOUSES.stored_key(&warehouse))?;
        ensure(catalog.is_some(), || format!("tasks are counted for the unknown id {warehouse}"))?;

        let Some(number) = tally.cleaning else { return Ok(()) };
        let runs = self.find_task(number)?.is_some_and(|task| task.state == State::Running);
        ensure(runs, || format!("task {number} counts as cleaning, but does not run"))
    }
}
