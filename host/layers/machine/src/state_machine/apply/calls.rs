//! Runs what a command of the log has for its module: one call, or a batch of them.
//!
//! The log and the dry run of a new version both use this file, so that they cannot differ.

use std::sync::Arc;

use quorate_wire::{Failure, errors};

use crate::state_machine::accounts::is_external;
use crate::state_machine::keys;
use crate::types::{
    Action, BatchResults, BatchedCall, CallBatch, Caller, Feature, Level, Outcome, Rejection,
};
use crate::wasm::{
    Effects, EntryContext, EntryRun, Fault, Overlay, REPLY_BYTES_MAX, UserDirectory,
};

/// The size of the results from which on the further calls of a batch do not run, in bytes. The
/// state keeps the results as one reply. This limit changes outcomes, so it belongs to level 9.
const RESULTS_BYTES_MAX: usize = REPLY_BYTES_MAX;
/// The same for the fuel that the calls have used: about 50 ms, for which all other commands wait.
pub(super) const BATCH_FUEL_MAX: u64 = 100_000_000;
/// The same for results and events together. So a batch that has an entry to itself always fits.
const BATCH_ANSWERED_BYTES_MAX: usize = 16 << 20;

/// Gives each call in an entry an index of its own.
///
/// A module may take the LSN and the index of its context for a unique, rising number. So the calls
/// of a batch get consecutive indexes, and all later commands of the entry move up. Only the called
/// code sees these indexes. Aborts, the change feed and positions count commands.
#[derive(Clone, Copy, Default)]
pub(super) struct CallIndexes {
    /// The amount by which the present command moves up.
    shift: u32,
    /// The same for the next command.
    next_shift: u32,
}

impl CallIndexes {
    /// Goes on to the next command of the entry, whether that command will run or not.
    pub fn advance(&mut self, action: &Action) {
        self.shift = self.next_shift;
        if let Action::Batch(command) = action {
            let further_calls = command.batch.calls.len().saturating_sub(1);
            self.next_shift += u32::try_from(further_calls).expect("an entry has limited bytes");
        }
    }

    /// Returns the context of the present command as the called code sees it.
    pub fn shifted(self, context: EntryContext) -> EntryContext {
        EntryContext { index: context.index + self.shift, ..context }
    }
}

/// Returns the outcome of a call at level 9 that has failed only because earlier calls of its
/// module have used up the fuel or the room of the entry. Digests cover these words.
pub(super) fn entry_is_full() -> Outcome {
    let message = "earlier commands have used up the module's fuel or room in one log entry; \
                   nothing was changed. Try again";
    Outcome::Refused(Failure::of(errors::BUSY, message))
}

/// Returns the outcome of a call that has not run, because the earlier calls of its batch have
/// reached a limit. Digests cover these words.
pub(super) fn batch_is_full() -> Outcome {
    let message = "earlier calls have used up the fuel of the batch or the room for its results; \
                   this call has not run. Send fewer calls at once";
    Outcome::Refused(Failure::of(errors::TOO_LARGE, message))
}

/// Runs the calls of one command.
pub(super) struct CallRunner<'a> {
    pub run: &'a mut EntryRun,
    pub overlay: &'a mut Overlay,
    pub level: Level,
    /// Is told of each call that has run, with its payload and the fuel that it has used.
    pub note_call: &'a mut dyn FnMut(&mut EntryRun, &[u8], u64),
}

impl CallRunner<'_> {
    /// Runs one call, as [`EntryRun::apply`] does.
    pub fn call(
        &mut self,
        context: EntryContext,
        payload: &[u8],
    ) -> Result<(Outcome, Effects), Fault> {
        if self.level.has(Feature::FuelBySize) {
            self.run.grant_fuel_by_size();
        }
        let fuel_before = self.run.fuel_left();
        let is_short = fuel_before < self.run.call_fuel(payload.len());
        let (outcome, effects) = self.apply(context, payload)?;
        let fuel = fuel_before - self.run.fuel_left();
        (self.note_call)(self.run, payload, fuel);

        // The same call may fit into the next entry, so its client must not be told to give up.
        let has_run_out = outcome == Outcome::Rejected(Rejection::OutOfFuel);
        if ((is_short && has_run_out) || self.run.lacked_room())
            && self.level.has(Feature::FullEntryRefusal)
        {
            return Ok((entry_is_full(), effects));
        }
        Ok((outcome, effects))
    }

    /// Runs the module's code. An external caller enters the directory of a service first, so that
    /// the call can look it up. It stays there only if the call stores a row or a job.
    fn apply(
        &mut self,
        context: EntryContext,
        payload: &[u8],
    ) -> Result<(Outcome, Effects), Fault> {
        let Some(directory) = self.directory_for(&context.caller) else {
            return self.run.apply(self.overlay, context, payload);
        };

        // A fault leaves these savepoints open, but it also drops the whole overlay.
        self.overlay.savepoint();
        directory.record(self.overlay, context.caller.id, &context.caller.name)?;
        self.overlay.savepoint();
        let (outcome, effects) = self.run.apply(self.overlay, context, payload)?;
        let has_stored = !self.overlay.top().is_empty() || !effects.jobs.is_empty();
        self.overlay.commit();
        if has_stored {
            self.overlay.commit();
        } else {
            self.overlay.rollback();
        }
        Ok((outcome, effects))
    }

    /// Returns the directory that keeps the name of a caller, if there is one.
    fn directory_for(&self, caller: &Caller) -> Option<UserDirectory> {
        if !is_external(caller) || !self.level.has(Feature::UserDirectories) {
            return None;
        }
        let module = self.run.module();
        UserDirectory::of(module.api().map(Arc::as_ref), keys::space(&module.description().name))
    }

    /// Runs the calls of a batch in order. Returns the effects of those whose writes stay.
    pub fn batch(
        &mut self,
        context: &EntryContext,
        batch: &CallBatch,
    ) -> Result<(BatchResults, Effects), Fault> {
        let (mut outcomes, mut effects) =
            (Vec::with_capacity(batch.calls.len()), Effects::default());
        let (mut results_bytes, fuel_before) = (0, self.run.fuel_left());
        let answered_before = self.run.answered_bytes();

        // A fault leaves this savepoint open, but it also drops the whole overlay.
        self.overlay.savepoint();
        for (position, call) in (0u32..).zip(&batch.calls) {
            let is_full = results_bytes >= RESULTS_BYTES_MAX
                || fuel_before - self.run.fuel_left() >= BATCH_FUEL_MAX
                || self.run.answered_bytes() - answered_before >= BATCH_ANSWERED_BYTES_MAX;
            let outcome = match call {
                BatchedCall::Refused(failure) => Outcome::Refused(failure.clone()),
                BatchedCall::Command(_) if is_full => batch_is_full(),
                BatchedCall::Command(_) if self.run.has_answered_enough() => entry_is_full(),
                BatchedCall::Command(payload) => {
                    let (outcome, own) = self.call(context_of_call(context, position), payload)?;
                    effects.events.extend(own.events);
                    effects.jobs.extend(own.jobs);
                    effects.rules.extend(own.rules);
                    outcome
                }
            };

            if batch.is_atomic && !matches!(outcome, Outcome::Applied(_)) {
                self.overlay.rollback();
                return Ok((BatchResults::Undone { position, outcome }, Effects::default()));
            }
            results_bytes += match &outcome {
                Outcome::Applied(reply) => reply.len(),
                Outcome::Refused(failure) => {
                    // The run counts only replies, but a batch can have a thousand refusals.
                    self.run.count_answered(failure.message.len());
                    failure.message.len()
                }
                Outcome::Rejected(_) => 0,
            };
            outcomes.push(outcome);
        }
        self.overlay.commit();
        Ok((BatchResults::Each(outcomes), effects))
    }
}

/// Returns the context of one call of a batch. Each call has a seed of its own, or else all calls
/// would make the same UUIDs.
fn context_of_call(of_batch: &EntryContext, position: u32) -> EntryContext {
    let seed = blake3::keyed_hash(&of_batch.seed, &position.to_le_bytes()).into();
    EntryContext { index: of_batch.index + position, seed, ..of_batch.clone() }
}
