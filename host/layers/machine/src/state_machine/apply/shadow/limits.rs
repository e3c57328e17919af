//! The fuel of a tested module, if the setting `module_fuel` has changed during the replayed log.

use bytes::Bytes;
use quorate_wire::{Codec, Limits};

use super::Shadow;
use crate::state_machine::MODULE_FUEL;
use crate::types::{Action, BatchReply, BatchResults, Command, Outcome, Rejection};

/// Returns whether these settings change the fuel of modules.
pub(super) fn sets_fuel(settings: &[(String, String)]) -> bool {
    settings.iter().any(|(name, _)| name == MODULE_FUEL)
}

/// Returns whether a command, or any call of a batch, has run out of fuel.
fn has_run_out(command: &Bytes, outcome: &Outcome) -> bool {
    let out_of_fuel = Outcome::Rejected(Rejection::OutOfFuel);
    let action = Command::unpack_shared(command).map(|command| command.action);

    // The reply of a single call could look like the results of a batch.
    if matches!(action, Ok(Action::Batch(_)))
        && let Some(results) = BatchResults::of_outcome(outcome)
    {
        return results.outcomes().iter().any(|(_, outcome)| **outcome == out_of_fuel);
    }
    *outcome == out_of_fuel
}

impl Shadow {
    /// Returns the limits for the commands of an entry, given their outcomes in the cluster.
    ///
    /// These are the present limits, so that a version passes for which the fuel was raised. An
    /// entry in which the fuel ran out keeps the limits of its time, or else unchanged code would
    /// seem to have other outcomes.
    pub(super) fn limits_for(&self, commands: &[Bytes], reply: &BatchReply) -> Limits {
        let mut ended = commands.iter().zip(&*reply.outcomes);
        match self.present_limits {
            Some(present) if !ended.any(|(command, (_, it))| has_run_out(command, it)) => present,
            _ => self.registry.limits_at(self.beside.as_deref(), self.module.description().limits),
        }
    }
}
