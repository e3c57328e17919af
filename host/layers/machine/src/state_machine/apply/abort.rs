//! Applies the [aborts](crate::types::abort) of an operator.
//!
//! An aborted command runs none of its own code. But the leader proposes jobs, steps of migrations
//! and scheduled activations by itself, and would propose the same poison again at once. So such
//! work ends as it does after a trap.

use quorate_wire::Codec;

use super::Run;
use super::host::{Host, outcome};
use crate::state_machine::culprit::at_place;
use crate::state_machine::{jobs, keys};
use crate::types::abort::Abort;
use crate::types::wording::STATE_DIFFERS;
use crate::types::{HostCommand, JobId, OutboxCommand, Outcome, PlaceCommand};
use crate::wasm::Fault;

/// The error that an aborted job or step of a migration keeps.
pub(super) const ABORTED: &str = "an operator has aborted it, because no frontend could run it";

impl Run<'_> {
    /// Stores the aborts of the present entry, so that its digest covers them.
    pub(super) fn record_aborts(&mut self) {
        for abort in &self.aborts {
            let key = keys::abort(abort.command.lsn, abort.earlier_aborts);
            self.overlay.put(key, abort.pack().into());
        }
    }

    /// Returns the abort of a command in the present entry. Of several, the newest counts: the
    /// replacement in an earlier one may have been poisoned too.
    pub(super) fn abort_of(&self, index: u32) -> Option<&Abort> {
        self.aborts.iter().rfind(|abort| abort.command.index == index)
    }

    /// Applies the entry that has decided an abort. By now, the abort must be in the state.
    pub(super) fn confirm_abort(&mut self, abort: &Abort) -> Result<Outcome, Fault> {
        let key = keys::abort(abort.command.lsn, abort.earlier_aborts);
        if self.overlay.get(&key)?.is_some() {
            return outcome(Ok(1));
        }

        // The command has run in this very run, which the fault discards.
        if self.machine.lsn() < abort.command.lsn {
            self.machine.shared.gate.await_amendment(abort);
            return Err(Fault(format!("an operator has aborted {}", abort.command)));
        }

        // The mark is not stored, so that the frontend can start and fetch a snapshot. Each start
        // finds this entry again.
        let reason = format!(
            "{STATE_DIFFERS}: it has run {}, which an operator has aborted. It replaces its state \
             by a snapshot of another frontend",
            abort.command
        );
        self.machine.shared.quarantine.send_replace(Some(reason.clone()));
        Err(Fault(reason))
    }
}

impl Host<'_> {
    /// Keeps the leader from proposing an aborted command again.
    pub fn give_up(&mut self, command: HostCommand) -> Result<(), Fault> {
        if let HostCommand::Outbox(OutboxCommand::Finish { module, request, claim, result }) =
            command
        {
            return self.finish(&module, &request, (claim, result), None).map(drop);
        }
        let Some((place, command)) = at_place(command) else { return Ok(()) };
        self.beside = place;
        match command {
            PlaceCommand::RunJob(id) => self.postpone_job(&id)?,
            PlaceCommand::MigrateStep { since, step } => {
                self.stop_migration(since, step, ABORTED)?
            }
            PlaceCommand::RunScheduled { since } => {
                if self.place().scheduled.as_ref().is_some_and(|one| one.since == since) {
                    outcome(self.cancel_scheduled())?;
                }
            }
            PlaceCommand::Activate(_) | PlaceCommand::CancelScheduled => {}
        }
        Ok(())
    }

    fn postpone_job(&mut self, id: &JobId) -> Result<(), Fault> {
        let Some(active) = self.place().active.clone() else { return Ok(()) };
        let Some(job) = jobs::take(self.overlay, active.name(), id)? else { return Ok(()) };
        let job = job.aborted(ABORTED.to_owned(), self.context.lsn, self.context.time_us);
        jobs::put(self.overlay, active.name(), &job);
        super::jobs::find_first(self.registry.place_mut(active.place()), self.overlay, None)
    }
}
