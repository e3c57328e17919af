//! Applies the commands that hand out and finish maintenance tasks.
//!
//! A *worker* claims a task and gets a *lease* on it, renews the lease while it works, and reports
//! the result. A user can also *order* a task for one table. An expiry of snapshots runs in
//! *rounds*, each of which may commit a metadata file. `state::maintenance` keeps the queue; this
//! file checks the privileges. The only commit rule that can refuse an order is `rule.merge-only`,
//! which lets a table change only by the merge of a branch.
//!
//! A *clean* is the task that deletes files which no table needs. A user orders a task with
//! `ALTER TABLE .. EXECUTE`, and the order's `before_us` is the argument `older_than` of that
//! statement.

use quorate_guest::Reply;
use quorate_sql::ObjectPrivilege;

use super::Change;
use crate::format::refusal::{Reason, Refusal};
use crate::state::maintenance::leases::check_worker;
use crate::state::maintenance::model::{Order, Round, Step, Task, Work};
use crate::state::maintenance::settings::{Settings, check_deletion};
use crate::state::maintenance::{leases, queue};
use crate::state::model::{Namespace, Object};

impl Change<'_> {
    /// Checks the privileges for a step, and applies it.
    pub(super) fn maintain(&mut self, step: Step) -> Result<Reply, Refusal> {
        let now_us = self.stamp.time_us;

        // Most steps need the privileges of a worker. An order and a round of an expiry can also
        // come from an ordinary user, so their arms below check the privileges.
        if !matches!(step, Step::Order { .. } | Step::Expire(..)) {
            check_worker(&self.access())?;
        }

        match step {
            Step::Pause(is_paused) => leases::pause(self.store, is_paused),
            Step::Claim(claim) => return Ok(leases::claim(self.store, now_us, &claim)),
            Step::Renew(lease) => leases::renew(self.store, now_us, lease)?,
            Step::Finish(lease, report) => {
                if let Some(task) = leases::held(self.store, lease)? {
                    // The lease is still this worker's, so record the result of its attempt.
                    leases::settle(self.store, now_us, (lease.task, task), &report);
                }
            }
            Step::Expire(lease, round) => {
                // The attempt may have ended since this round was evaluated, for example if a
                // worker has sent `RUN TASK` twice. No table will then use the metadata file that
                // was written for this round. So refuse the round: the host deletes the new files
                // of a refused command.
                let ended = || Refusal::new(Reason::Conflict, "the task has ended meanwhile");
                let task = leases::held(self.store, lease)?.ok_or_else(ended)?;
                match (&task.order, &task.table) {
                    (Some(_), Some(table)) => drop(self.altered(table.id)?),
                    _ => check_worker(&self.access())?,
                }
                // Fail if the table was dropped, if maintenance is paused, or if deletions are
                // stopped after a leap of the clock. The property `maintenance = off` stops a
                // scheduled task too, but not one that a user has ordered.
                leases::going_on(self.store, &task)?;
                self.expire((lease.task, task), &round)?;
            }
            Step::Order { number, table, work, order, round } => {
                let (namespace, object) = self.altered(table)?;
                if work == Work::Clean {
                    self.check_clean(&namespace, &object, &order)?;
                } else if work == Work::Expire {
                    // If the order could expire snapshots that scheduled maintenance would keep,
                    // `rule.merge-only` may refuse the order or warn of it.
                    self.hear_of_expiry(&namespace, &object, &order)?;
                }
                let (warehouse, table) = (namespace.warehouse, queue::subject(&namespace, &object));
                let (table, order) = (Some(table), Some(order));
                let mut task = Task { warehouse, table, work, order, ..Task::default() };
                leases::order(self.store, (now_us, &self.context.caller.name), number, &mut task)?;
                if let Some(round) = round {
                    self.expire((number, task), &round)?;
                }
            }
        }
        Ok(Reply::done())
    }

    /// Returns a table on which the caller has `ALTER`.
    fn altered(&self, id: u64) -> Result<(Namespace, Object), Refusal> {
        let dropped = || Refusal::new(Reason::NoTable, "The table was dropped");
        let (namespace, object) = queue::live(self.store, id).ok_or_else(dropped)?;
        let on = object.securable(namespace.warehouse);
        self.access().check(ObjectPrivilege::Alter, on, &object.name)?;
        Ok((namespace, object))
    }

    /// Checks that the caller may order a clean. `ALTER` on the table is enough if scheduled
    /// maintenance would delete the same files anyway. Any other clean needs `DROP` on the table or
    /// `ALTER` on the catalog.
    fn check_clean(
        &self,
        namespace: &Namespace,
        table: &Object,
        order: &Order,
    ) -> Result<(), Refusal> {
        let warehouse = self.warehouse(namespace.warehouse)?;
        // `around` has the maintenance settings of the table's databases and catalog. `own` adds
        // the properties of the table itself.
        let around = Settings::of(self.store, &warehouse, namespace);
        let own = around.table(self.store, table.id);
        if order.before_us.is_none() && own.is_unclear() {
            let message = "A property of the table, its database or its catalog may be meant to \
                           keep files, but is not understood. Correct it, or name older_than";
            return Err(Refusal::new(Reason::Invalid, message));
        }
        // Only a catalog can set the age below which no file is deleted, so `around` has that age.
        let usual_us = self.stamp.time_us.saturating_sub(around.file_age_us());

        // A scheduled clean deletes only files from before `usual_us`, and so does an order without
        // `before_us`.
        let keeps_usual_age = order.before_us.is_none_or(|before_us| before_us <= usual_us);
        if keeps_usual_age && own.is_on(self.store) {
            return Ok(());
        }
        check_deletion(
            &self.access(),
            &warehouse,
            table.securable(warehouse.id),
            "remove orphan files",
        )
    }

    /// Commits one round of an expiry, and records its progress in the task.
    fn expire(&mut self, task: (u64, Task), round: &Round) -> Result<(), Refusal> {
        // The swap points the table at its new metadata file. A round in which nothing expires has
        // no swap.
        if let Some(swap) = &round.swap {
            self.commit((**swap).clone())?;
        }
        leases::expired(self.store, self.stamp.time_us, task, round);
        Ok(())
    }
}
