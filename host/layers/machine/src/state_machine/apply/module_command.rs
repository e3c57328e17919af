//! Applies one command of a module: finds the module, runs the calls, and counts their work.

use std::sync::Arc;

use super::calls::CallRunner;
use super::entry::{Ended, Guest, command_run};
use super::{Run, jobs};
use crate::faults::meet_poison;
use crate::state_machine::command_indexes::AnsweredCommand;
use crate::state_machine::position::Author;
use crate::state_machine::privileges::{CallMarks, check_active};
use crate::state_machine::traps::TrapSite;
use crate::state_machine::work::{self, CommandCost};
use crate::types::{CallBatch, ModuleDigest, Outcome, Rejection};
use crate::wasm::{EntryContext, EntryRun, Fault};

impl Run<'_> {
    /// Runs a command of a module. For a batch, `payload` has the packed calls.
    pub(super) fn module(
        &mut self,
        context: EntryContext,
        digest: ModuleDigest,
        (payload, batch): (&[u8], Option<&CallBatch>),
        guest: &mut Guest,
    ) -> Result<Ended, Fault> {
        let rejected = |rejection| Ok(Ended::unrun(Outcome::Rejected(rejection)));
        if self.registry.default.active.is_none() {
            return rejected(Rejection::NoModule);
        }
        let Some(active) = self.registry.find_active(digest) else {
            return rejected(Rejection::ModuleChanged);
        };
        let (accounts, caller) = (&self.registry.accounts, &context.caller);
        let allowed = match CallMarks::of(&active.module) {
            Some(marks) => marks.check_command(accounts, caller, (payload, batch)),
            None => check_active(accounts, caller, active),
        };
        if let Err(refusal) = allowed {
            return Ok(Ended::unrun(Outcome::Refused(refusal)));
        }
        meet_poison(context.lsn.0, payload).map_err(Fault)?;

        let begin = || {
            let limits = self.registry.limits_of(active);
            command_run(&active.module, active.place(), limits, self.tracer.clone())
        };
        let run = if active.is_beside {
            let others = guest.beside.iter_mut().filter(|(other, _)| **other != digest);
            others.for_each(|(_, run)| run.drop_instance());
            guest.beside.entry(digest).or_insert_with(begin)
        } else {
            guest.default.get_or_insert_with(|| {
                let ready = self.guests.next.take();
                // The instance that was made in advance records no calls.
                if self.tracer.is_some() {
                    return begin();
                }
                ready.filter(|ready| ready.is_of(&active.module)).unwrap_or_else(begin)
            })
        };

        let EntryContext { lsn, index, time_us, .. } = context;
        let (modules, user) = (&self.machine.shared.modules, context.caller.id);
        let mut cost = CommandCost::default();
        let mut note_call = |run: &mut EntryRun, call: &[u8], fuel: u64| {
            modules.call_counts.note_command(&active.module, call, fuel);
            let trap = run.take_trap();
            cost.add_call(fuel, trap.is_some());
            if let Some(reason) = trap {
                modules.traps.note(TrapSite::command(lsn, call), reason);
            }
        };
        let context = self.call_indexes.shifted(EntryContext { schema: active.schema, ..context });
        let (overlay, level) = (&mut self.overlay, self.registry.level);
        let mut runner = CallRunner { run, overlay, level, note_call: &mut note_call };
        let (outcome, effects) = match batch {
            Some(batch) => {
                let (results, effects) = runner.batch(&context, batch)?;
                (results.to_outcome(), effects)
            }
            None => runner.call(context, payload)?,
        };

        if let Outcome::Applied(reply) = &outcome
            && active.module.api().is_some_and(|api| !api.topics.is_empty())
        {
            modules.command_indexes.note(AnsweredCommand::new(lsn, user, payload, reply), index);
        }
        cost.bytes = work::bytes_of(payload, &self.overlay, &outcome, &effects);
        modules.work.note_command(active.place(), user, time_us, cost);

        if !effects.jobs.is_empty() || !effects.rules.is_empty() {
            let active = active.clone();
            let registry = Arc::make_mut(&mut self.registry);
            registry.rules.change(&mut self.overlay, active.name(), &effects.rules);
            jobs::change(
                registry,
                active.place(),
                &mut self.overlay,
                effects.jobs,
                (lsn, time_us),
            )?;
        }
        Ok(Ended { outcome, author: Author::Module, events: effects.events })
    }
}
