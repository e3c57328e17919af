//! The setting that gives single modules beside the default one another quota.
//!
//! A quota only decides when a frontend proposes a command. So `apply` stores the setting
//! unchecked, and a value that is not valid changes no quota.

use std::ops::RangeInclusive;

use super::MachineView;
use super::module_fuel::units_by_module;

/// The name of the setting. Its value has the form `bank=1000000000;mail=50000000`.
pub const MODULE_QUOTA: &str = "module_quota";

/// The work in a second that a module can be given. The upper end is more than one thread applies.
const ALLOWED_UNITS: RangeInclusive<u64> = 10_000_000..=100_000_000_000;

impl MachineView {
    /// Returns the work in a second that an operator has given a module, in units of fuel.
    pub fn quota_of(&self, module: &str) -> Option<u64> {
        let value = self.registry().settings.get(MODULE_QUOTA)?;
        units_by_module(value, ALLOWED_UNITS)?.get(module).copied()
    }

    /// Returns the names in a value of the setting that no module beside the default one has.
    ///
    /// # Errors
    /// The reason, if the value is not valid.
    pub fn unaffected_by_quota<'v>(&self, value: &'v str) -> Result<Vec<&'v str>, String> {
        let Some(quotas) = units_by_module(value, ALLOWED_UNITS) else {
            let (min, max) = ALLOWED_UNITS.into_inner();
            return Err(format!(
                "setting '{MODULE_QUOTA}' must name each module once, with {min} to {max} units a \
                 second, as in 'bank=1000000000;mail=50000000'"
            ));
        };
        Ok(quotas.into_keys().filter(|name| self.place(Some(name)).active.is_none()).collect())
    }
}
