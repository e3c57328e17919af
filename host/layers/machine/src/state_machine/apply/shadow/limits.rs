//! The fuel of a tested module, if the setting `module_fuel` has changed during the replayed log.

use quorate_wire::Limits;

use super::Shadow;
use crate::state_machine::MODULE_FUEL;
use crate::types::{BatchReply, Outcome, Rejection};

/// Returns whether these settings change the fuel of modules.
pub(super) fn sets_fuel(settings: &[(String, String)]) -> bool {
    settings.iter().any(|(name, _)| name == MODULE_FUEL)
}

impl Shadow {
    /// Returns the limits for the commands of an entry, given their outcomes in the cluster.
    ///
    /// These are the present limits, so that a version passes for which the fuel was raised. An
    /// entry in which the fuel ran out keeps the limits of its time, or else unchanged code would
    /// seem to have other outcomes.
    pub(super) fn limits_for(&self, reply: &BatchReply) -> Limits {
        let out_of_fuel = Outcome::Rejected(Rejection::OutOfFuel);
        let has_run_out = reply.outcomes.iter().any(|(_, outcome)| *outcome == out_of_fuel);
        match self.present_limits {
            Some(present) if !has_run_out => present,
            _ => self.registry.limits_at(self.beside.as_deref(), self.module.description().limits),
        }
    }
}
