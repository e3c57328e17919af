//! Commands that change the replicated settings.

use std::collections::BTreeSet;

use quorate_wire::{Codec, errors};

use super::host::{Halt, Host, refuse, refuse_with};
use crate::state_machine::keys;
use crate::state_machine::module_fuel::{self, MODULE_FUEL};
use crate::state_machine::signature;
use crate::types::Feature;

/// The setting that allows several frontends on one host, if it is `true`.
pub const ALLOW_COLOCATED: &str = "allow_colocated";

/// Maximum number of settings. Further names are refused. All global variables and configuration
/// keys fit.
pub const SETTINGS_MAX: usize = 2048;
const NAME_BYTES_MAX: usize = 128;

/// The same two limits below level 5.
const EARLIER_LIMITS: (usize, usize) = (256, 64);

const VALUE_BYTES_MAX: usize = 4 << 10;

impl Host<'_> {
    /// Changes all given settings or none. If a name occurs twice, the last value counts.
    pub fn set_all(&mut self, settings: Vec<(String, String)>) -> Result<u64, Halt> {
        let (settings_max, name_bytes_max) = match self.registry.level.has(Feature::MoreSettings) {
            true => (SETTINGS_MAX, NAME_BYTES_MAX),
            false => EARLIER_LIMITS,
        };
        let mut added = BTreeSet::new();
        for (name, value) in &settings {
            check(name, value, name_bytes_max)?;
            let is_fuel = name == MODULE_FUEL && self.registry.level.has(Feature::ModuleFuel);
            if is_fuel && module_fuel::parse(value).is_none() {
                return Err(refuse_with(errors::INVALID_VARIABLE_VALUE, module_fuel::expected()));
            }
            if !self.registry.settings.contains_key(name) {
                added.insert(name);
            }
        }
        if !added.is_empty() && self.registry.settings.len() + added.len() > settings_max {
            let message = format!("a cluster can have at most {settings_max} settings");
            return Err(refuse(message));
        }
        let mut changed = 0;
        for (name, value) in settings {
            if self.registry.settings.get(&name) != Some(&value) {
                self.put(keys::setting(&name), value.pack());
                self.registry.settings.insert(name, value);
                changed += 1;
            }
        }
        Ok(changed)
    }
}

/// Checks the name and the value of a setting.
fn check(name: &str, value: &str, name_bytes_max: usize) -> Result<(), Halt> {
    let letters = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    if name.is_empty() || name.len() > name_bytes_max || !name.bytes().all(letters) {
        return Err(refuse_with(errors::UNKNOWN_VARIABLE, format!("unknown setting '{name}'")));
    }
    let is_flag = value == "true" || value == "false";
    let wrong = match name {
        ALLOW_COLOCATED | signature::REQUIRE => !is_flag,
        signature::TRUSTED_KEYS => !signature::are_keys(value),
        _ => false,
    };
    if wrong || value.len() > VALUE_BYTES_MAX {
        return Err(refuse_with(
            errors::INVALID_VARIABLE_VALUE,
            format!("setting '{name}' cannot have this value"),
        ));
    }
    Ok(())
}
