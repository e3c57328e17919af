//! Adds to a replicated failure what only this frontend knows: the reason of a trap, and advice.
//!
//! The text of a panic can contain anybody's data. So only users with the privilege `PLUGIN` get
//! it, who could read all rows anyway, by a module of their own.

use quorate_sql::SystemPrivilege;
use quorate_wire::{Failure, Rows, Value, fuel};

use super::order::Order;
use crate::backend::{Services, blocking};
use crate::session::StatementContext;
use crate::state_machine::{MachineView, Migration, TrapSite};
use crate::types::{AckPolicy, Caller, Feature, Lsn, Outcome, Rejection, wording};

/// Stands for a reason that this frontend does not have.
const UNKNOWN: &str = "CHECK MODULE shows the reason";

impl Services {
    /// Returns the error for a command of the module that was rejected at `lsn`.
    pub(in crate::backend) fn rejected(
        &self,
        context: &StatementContext,
        rejection: Rejection,
        (lsn, payload): (Lsn, &[u8]),
    ) -> Failure {
        let mut failure = rejection.failure();
        let view = self.cluster.machine().view();
        if rejection == Rejection::OutOfFuel
            && let Some(active) = view.module(context.module.as_deref())
        {
            let advise = if active.module.is_script() { script_advice } else { fuel::advice };
            let mut limit = view.limits_of(active).fuel;
            if view.level().has(Feature::FuelBySize) {
                let requested = active.module.description().limits.fuel;
                limit = fuel::of_command(limit, requested, payload.len());
            }
            let advice = advise(limit, active.is_beside);
            failure.message = format!("{}. {advice}", failure.message);
        }
        // The reason comes last, because MySQL's clients cut a message at 512 bytes.
        if (rejection == Rejection::Limit || self.sees_panics(context))
            && let Some(reason) = self.cluster.machine().trap(TrapSite::command(lsn, payload))
        {
            append(&mut failure.message, &reason);
        }
        failure
    }

    /// Names the voters that cannot acknowledge the module of a refused order, and the way out.
    async fn absent_voters(&self, order: &Order, failure: &Failure) -> Option<String> {
        let plan = self.cluster.machine().view().plan(order.place(), &order.request).ok()?;
        let needs_all = order.request.ack_policy == AckPolicy::All;
        if !needs_all || plan.missing.is_empty() || plan.refusal.as_ref() != Some(failure) {
            return None;
        }
        let mut absent = self.health.ask_all().await;
        absent.retain(|one| one.status.is_err() && plan.missing.contains(&one.node));
        let names = Vec::from_iter(absent.iter().map(|one| format!("{} is down", one.name())));
        (!names.is_empty()).then(|| {
            format!(
                ". {}: start all voters, or add QUORUM to go on with a majority",
                names.join(", and ")
            )
        })
    }

    /// Returns the error for an activation that was ordered after the LSN `before`.
    pub(super) async fn refused(
        &self,
        context: &StatementContext,
        before: Lsn,
        order: &Order,
        mut failure: Failure,
    ) -> Failure {
        if !tells_of_trap(&failure.message) {
            let absent = self.absent_voters(order, &failure).await;
            failure.message.extend(absent);
            return advised(&self.cluster.machine().view(), order, failure);
        }
        // This frontend may still be running the migration. The failure is final in any case.
        let _ = self.barrier.catch_up(context.deadline).await;
        let view = self.cluster.machine().view();
        let history =
            blocking(&self.cluster, move || view.whole_history().map_err(super::unreadable));
        let attempt = history.await.unwrap_or_default().into_iter().rfind(|(attempt, _)| {
            attempt.lsn > before
                && attempt.to == order.request.to
                && matches!(attempt.outcome, Outcome::Refused(_))
        });
        let reason =
            attempt.and_then(|(it, _)| self.cluster.machine().trap(TrapSite::Activation(it.lsn)));
        append(&mut failure.message, reason.as_deref().unwrap_or(UNKNOWN));
        failure
    }

    /// Adds the reasons of traps to the cells in which `rows` show that migrations have stopped.
    pub(super) fn add_stop(&self, context: &StatementContext, view: &MachineView, rows: &mut Rows) {
        if !self.sees_panics(context) {
            return;
        }
        for active in view.active_modules() {
            let Some(migration) = &view.place(active.place()).migration else { continue };
            let digest = Value::from(active.digest.to_string());
            // A list has a row for each module. The properties of one module fill all rows.
            let is_single = rows.columns.len() == 2;
            let is_shown = is_single && rows.rows.iter().any(|row| row.contains(&digest));
            for row in rows.rows.iter_mut().filter(|row| is_shown || row.contains(&digest)) {
                self.add_stop_of(migration, row);
            }
        }
    }

    fn add_stop_of(&self, migration: &Migration, row: &mut [Value]) {
        let Some(stopped) = migration.stopped.as_deref().filter(|it| tells_of_trap(it)) else {
            return;
        };
        let reason = self.cluster.machine().trap(TrapSite::step(migration));
        for cell in row {
            if let Value::Text(text) = cell
                && text.ends_with(stopped)
            {
                append(text, reason.as_deref().unwrap_or(UNKNOWN));
            }
        }
    }

    /// Adds the reasons of traps to the rows of the history, which lead from LSN to outcome,
    /// kind and code.
    pub(super) fn add_refusals(&self, context: &StatementContext, rows: &mut Rows) {
        if !self.sees_panics(context) {
            return;
        }
        for row in &mut rows.rows {
            if let [Value::UInt(lsn), .., Value::Text(outcome), _, _] = &mut row[..]
                && tells_of_trap(outcome)
                && let Some(reason) = self.cluster.machine().trap(TrapSite::Activation(Lsn(*lsn)))
            {
                append(outcome, &reason);
            }
        }
    }

    fn sees_panics(&self, context: &StatementContext) -> bool {
        sees_panics(&self.cluster.machine().view(), &context.caller)
    }
}

/// Returns the words for a script that has used up `limit`. Those of the SDK are about Rust.
fn script_advice(limit: u64, is_beside: bool) -> String {
    let mut advice = format!(
        "A command of this module has {limit} units of fuel. Do less in one command, and leave \
         the rest to a job. In `npm test`, fuelUsed of the Harness shows the cost"
    );
    if is_beside && (fuel::BESIDE_MAX..fuel::RAISED_MAX).contains(&limit) {
        advice += &format!(
            ". An operator can allow up to {} units: ADMIN SET FRONTEND CONFIG ('module_fuel' = \
             'NAME=UNITS')",
            fuel::RAISED_MAX
        );
    }
    advice
}

/// Returns whether a caller may get the texts of panics.
pub fn sees_panics(view: &MachineView, caller: &Caller) -> bool {
    view.accounts().may(caller, SystemPrivilege::Plugin)
}

/// Adds the way out to the refusal of a module that cannot migrate the stored rows.
pub fn advised(view: &MachineView, order: &Order, mut failure: Failure) -> Failure {
    let (place, order) = (order.place(), &order.request);
    if wording::cannot_migrate(&failure)
        && let Some(stored) = view.plan(place, order).ok().and_then(|plan| plan.schema)
        && let Some(target) = view.description(order.to)
    {
        failure.message = format!(
            "{}. Build it again under a new version number, with {stored} in `migrates_from` and a \
             `migrate` that converts the rows to schema {}; then install and activate that version",
            failure.message, target.schema
        );
    } else if wording::replaces_another_module(&failure) {
        failure.message += ". To keep both modules active, add BESIDE instead";
    }
    failure
}

fn tells_of_trap(message: &str) -> bool {
    Rejection::DEFECTS.iter().any(|rejection| rejection.failure().message == message)
}

fn append(message: &mut String, reason: &str) {
    *message = format!("{message} ({reason})");
}
