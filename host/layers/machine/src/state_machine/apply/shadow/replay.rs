//! Replays the commands of the active module with the tested one, and pairs their outcomes.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_wire::Codec;

use super::{ComparedOutcome, Shadow, ShadowEnd};
use crate::state_machine::apply::calls::{CallIndexes, CallRunner, batch_is_full, entry_is_full};
use crate::state_machine::apply::entry::command_run;
use crate::state_machine::apply::host::{Host, outcome};
use crate::state_machine::apply::jobs;
use crate::state_machine::apply::observer::{CommandResult, Observer};
use crate::state_machine::idempotency::was_turned_away;
use crate::state_machine::position::seed;
use crate::state_machine::privileges::{CallMarks, check_module};
use crate::state_machine::registry::Wait;
use crate::types::abort::Abort;
use crate::types::{
    Action, BatchCommand, BatchHeader, BatchReply, BatchResults, BatchedCall, CallBatch, Caller,
    Command, Entry, EntryPayload, KeyedCommand, Lsn, Outcome, Rejection,
};
use crate::wasm::{CallAccounts, Effects, EntryContext, EntryRun, Event, Overlay};

impl Shadow {
    /// Runs the commands and jobs in `entries` that the active module has run. Returns the outcomes
    /// of the commands. `replies` holds the outcomes from when the entries were applied. `observer`
    /// sees the commands of the module, but no entries.
    ///
    /// # Errors
    /// Fails if this frontend could not run a command or if the copy cannot be written. The copy
    /// does not change then.
    pub fn apply(
        &mut self,
        entries: &[Entry],
        replies: &[BatchReply],
        observer: &mut dyn Observer,
    ) -> Result<Vec<ComparedOutcome>, ShadowEnd> {
        let mut overlay = Overlay::new(self.state.view());
        let mut all = Vec::new();
        for (entry, reply) in entries.iter().zip(replies) {
            all.extend(self.replay_entry(entry, reply, &mut overlay, observer)?);
        }
        let writes = overlay.into_writes();
        self.replayed_keys.extend(writes.keys().cloned());
        self.state.commit(writes)?;
        Ok(all)
    }

    fn replay_entry(
        &mut self,
        entry: &Entry,
        reply: &BatchReply,
        overlay: &mut Overlay,
        observer: &mut dyn Observer,
    ) -> Result<Vec<ComparedOutcome>, ShadowEnd> {
        let mut compared = Vec::new();
        let EntryPayload::Normal(packed) = &entry.payload else { return Ok(compared) };
        let Ok((header, mut commands)) = packed.unpack() else { return Ok(compared) };
        let lsn = Lsn(entry.log_id.index);
        let aborts = Abort::split_off(lsn, &mut commands);
        self.position.clock_us = self.position.clock_us.max(header.time_us);

        let (mut guest, mut seen, mut indexes) = (None, BTreeSet::new(), CallIndexes::default());
        for (index, (packed, (at, active))) in (0u32..).zip(commands.iter().zip(&*reply.outcomes)) {
            let Ok(command) = Command::unpack(packed) else { continue };
            indexes.advance(&command.action);
            // An aborted command may end the frontend that checks the next version too.
            let is_aborted = aborts.iter().any(|abort| abort.command.index == index);
            if *at != lsn || !seen.insert(command.request) || never_ran(active) || is_aborted {
                continue;
            }
            let Some(caller) = self.registry.accounts.current(&command.caller) else { continue };
            let context = self.replayed_context(&header, lsn, index, caller);

            let (payload, batch) = match &command.action {
                action if action.module().is_some_and(|it| Some(it) != self.replaced) => continue,
                Action::Keyed(_) | Action::Batch(_) if was_turned_away(active) => continue,
                // Only the host refuses a whole batch, and the replay keeps no progress of imports.
                Action::Batch(command)
                    if command.batch.import.is_some() && matches!(active, Outcome::Refused(_)) =>
                {
                    continue;
                }
                Action::Module { payload, .. } | Action::Keyed(KeyedCommand { payload, .. }) => {
                    (payload.clone(), None)
                }
                Action::Batch(BatchCommand { batch, .. }) => {
                    let Some(as_run) = as_it_ran(batch.clone(), active) else { continue };
                    (batch.pack().into(), Some(as_run))
                }
                Action::Clock(command) => {
                    let run = |host: &mut Host<'_>| host.keep_time(*command, header.time_us);
                    outcome(self.host_at(&context, overlay, None, run))?;
                    let timekeeping = &self.registry.timekeeping;
                    self.position.clock_us = timekeeping.time_after(lsn, context.time_us);
                    continue;
                }
                Action::Host(command) => {
                    guest = None;
                    // A job that was passed over comes again in a later entry.
                    if command.runs_job() && *active == outcome(Ok(0))? {
                        continue;
                    }
                    if let Some(command) = self.to_run(command) {
                        let context = indexes.shifted(context);
                        self.host_at(&context, overlay, None, |host| host.run(command, None))?;
                    }
                    continue;
                }
            };

            observer.begin_command(&context, &command.action, &self.registry);
            overlay.savepoint();
            let run = guest.get_or_insert_with(|| {
                let limits = self.limits_for(&commands, reply);
                command_run(&self.module, self.beside.as_deref(), limits, observer.tracer())
            });
            let work = (&payload[..], batch.as_ref());
            let (tried, events) = self.run_calls(run, overlay, indexes.shifted(context), work)?;
            let (outcome, events, registry) = (&tried, &events, &self.registry);
            observer.end_command(&CommandResult {
                lsn,
                index,
                outcome,
                events,
                overlay,
                registry,
            })?;
            overlay.commit();

            let whole = ComparedOutcome { lsn, index, payload, active: active.clone(), tried };
            match batch {
                Some(batch) => compared.extend(by_call(whole, &batch)),
                None => compared.push(whole),
            }
        }
        self.position.log_id = Some(entry.log_id);
        Ok(compared)
    }

    fn replayed_context(
        &self,
        header: &BatchHeader,
        lsn: Lsn,
        index: u32,
        caller: Caller,
    ) -> EntryContext {
        EntryContext {
            lsn,
            index,
            time_us: self.position.clock_us,
            schema: self.place().active.as_ref().map_or(0, |active| active.schema),
            caller,
            seed: seed(self.cluster, lsn, index, &header.entropy),
            accounts: CallAccounts::new(&self.registry.accounts),
            rules: self.registry.call_rules(Wait::ForCompiler),
            history: None,
            lost_since_us: None,
        }
    }

    /// Runs a command with the tested module, and makes its changes of jobs and rules.
    fn run_calls(
        &mut self,
        run: &mut EntryRun,
        overlay: &mut Overlay,
        context: EntryContext,
        (payload, batch): (&[u8], Option<&CallBatch>),
    ) -> Result<(Outcome, Vec<Event>), ShadowEnd> {
        let description = self.module.description();
        let (accounts, caller) = (&self.registry.accounts, &context.caller);
        let allowed = match CallMarks::of(&self.module) {
            Some(marks) => marks.check_command(accounts, caller, (payload, batch)),
            None => check_module(accounts, caller, description),
        };
        if let Err(refusal) = allowed {
            return Ok((Outcome::Refused(refusal), Vec::new()));
        }

        let (at, level) = ((context.lsn, context.time_us), self.registry.level);
        let mut runner = CallRunner { run, overlay, level, note_call: &mut |_, _, _| () };
        let (tried, Effects { events, jobs: changes, rules }) = match batch {
            Some(batch) => {
                let (results, effects) = runner.batch(&context, batch)?;
                (results.to_outcome(), effects)
            }
            None => runner.call(context, payload)?,
        };

        self.registry.rules.change(overlay, &description.name, &rules);
        if !changes.is_empty() {
            jobs::change(&mut self.registry, self.beside.as_deref(), overlay, changes, at)?;
        }
        Ok((tried, events))
    }
}

/// Returns whether the module has not decided this outcome, so that a replay would show nothing.
fn never_ran(outcome: &Outcome) -> bool {
    use Rejection::{EntryFull, Malformed, ModuleChanged, NoModule, Stale};
    matches!(outcome, Outcome::Rejected(ModuleChanged | NoModule | Stale | Malformed | EntryFull))
        || [entry_is_full(), batch_is_full()].contains(outcome)
}

/// Returns a batch in which the calls that found their entry or batch full fail again, even if the
/// tested module needs less fuel. Returns `None` if such a call has undone the batch.
fn as_it_ran(mut batch: CallBatch, active: &Outcome) -> Option<CallBatch> {
    let Some(results) = BatchResults::of_outcome(active) else { return Some(batch) };
    for (position, outcome) in results.outcomes() {
        if let Outcome::Refused(failure) = outcome
            && never_ran(outcome)
        {
            if batch.is_atomic {
                return None;
            }
            batch.calls[position] = BatchedCall::Refused(failure.clone());
        }
    }
    Some(batch)
}

/// Splits the comparison of a batch into one for each call. Otherwise a call that the tested module
/// refuses would only look like another reply.
fn by_call(whole: ComparedOutcome, batch: &CallBatch) -> Vec<ComparedOutcome> {
    let [Some(active), Some(tried)] = [&whole.active, &whole.tried].map(BatchResults::of_outcome)
    else {
        return vec![whole];
    };

    // An atomic batch ends at its first failure, so later calls have no outcome to compare.
    let last = |results: &BatchResults| match results {
        BatchResults::Each(_) => usize::MAX,
        BatchResults::Undone { position, .. } => *position as usize,
    };
    let positions = match last(&active).min(last(&tried)) {
        usize::MAX => 0..batch.calls.len(),
        first_failure => first_failure..first_failure + 1,
    };

    // The reply of a call that was undone is not kept.
    let outcome_at = |results: &BatchResults, at: usize| match results {
        BatchResults::Each(outcomes) => outcomes[at].clone(),
        BatchResults::Undone { position, outcome } if *position as usize == at => outcome.clone(),
        BatchResults::Undone { .. } => Outcome::Applied(Bytes::new()),
    };
    let compare = |at: usize| {
        let BatchedCall::Command(payload) = &batch.calls[at] else { return None };
        let (active, tried) = (outcome_at(&active, at), outcome_at(&tried, at));
        let ComparedOutcome { lsn, index, .. } = whole;
        Some(ComparedOutcome { lsn, index, payload: payload.clone(), active, tried })
    };
    positions.filter_map(compare).collect()
}
