//! The setting that raises the fuel of single modules beside the default one.
//!
//! Fuel decides outcomes, so the setting counts from level 9 on. Below that, it is stored unchecked
//! like any unknown setting. A value that is not valid raises nothing.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use quorate_wire::Limits;
use quorate_wire::fuel::{BESIDE_MAX, RAISED_MAX};

use super::MachineView;
use super::place::{Active, limits_at};
use super::registry::Registry;
use crate::types::Feature;

/// The name of the setting. Its value has the form `shop=30000000;mail=15000000`.
pub const MODULE_FUEL: &str = "module_fuel";

/// Returns the fuel by the name of the module, or `None` if the value is not valid.
pub(super) fn parse(value: &str) -> Option<BTreeMap<&str, u64>> {
    units_by_module(value, BESIDE_MAX..=RAISED_MAX)
}

/// Parses a setting that gives single modules a number of units within a range.
pub(super) fn units_by_module(
    value: &str,
    allowed: RangeInclusive<u64>,
) -> Option<BTreeMap<&str, u64>> {
    let mut fuel = BTreeMap::new();
    for item in value.split([';', ',']).map(str::trim_ascii).filter(|item| !item.is_empty()) {
        let (name, units) = item.split_once('=')?;
        let (name, units) = (name.trim_ascii(), units.trim_ascii().parse::<u64>().ok()?);
        let is_allowed = !name.is_empty() && allowed.contains(&units);
        if !is_allowed || fuel.insert(name, units).is_some() {
            return None;
        }
    }
    Some(fuel)
}

/// Returns the refusal of a value that is not valid.
pub(super) fn expected() -> String {
    format!(
        "setting '{MODULE_FUEL}' must name each module once, with {BESIDE_MAX} to {RAISED_MAX} \
         units, as in 'shop=30000000;mail=15000000'"
    )
}

impl Registry {
    /// Returns the limits of commands and jobs for a module in a place, from its declared ones.
    pub fn limits_at(&self, place: Option<&str>, declared: Limits) -> Limits {
        match place.and_then(|name| self.raised_fuel(name)) {
            Some(raised) => Limits { fuel: declared.fuel.min(raised), ..declared },
            None => limits_at(place, declared),
        }
    }

    /// Returns the limits of each command and job of an active module.
    pub fn limits_of(&self, active: &Active) -> Limits {
        self.limits_at(active.place(), active.module.description().limits)
    }

    fn raised_fuel(&self, name: &str) -> Option<u64> {
        if !self.level.has(Feature::ModuleFuel) {
            return None;
        }
        parse(self.settings.get(MODULE_FUEL)?)?.get(name).copied()
    }
}

impl MachineView {
    /// Returns the names in a value of the setting that no module beside the default one has.
    pub fn unaffected_by_fuel<'v>(&self, value: &'v str) -> Vec<&'v str> {
        let names = parse(value).unwrap_or_default().into_keys();
        names.filter(|name| self.place(Some(name)).active.is_none()).collect()
    }

    /// Returns the limits that commands and jobs of a module would have in a place.
    pub fn limits_at(&self, place: Option<&str>, declared: Limits) -> Limits {
        self.registry().limits_at(place, declared)
    }

    /// Returns the limits of each command and job of an active module.
    pub fn limits_of(&self, active: &Active) -> Limits {
        self.registry().limits_of(active)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_names_each_module_once_with_units_within_the_limits() {
        let both = BTreeMap::from([("a", BESIDE_MAX), ("b-2", RAISED_MAX)]);
        assert_eq!(parse(" a = 10000000 , b-2=100000000;"), Some(both));
        assert_eq!(parse(""), Some(BTreeMap::new()));
        let twice = "a=20000000;a=20000000";
        for wrong in ["20000000", "=20000000", "a=9999999", "a=100000001", "a=20M", twice] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
