//! Carries the changed values of properties that a summary cuts, so that rules read them whole.

use std::collections::BTreeMap;

use quorate_guest::versioned;

use super::Summary;
use super::properties::ROW_CONDITION;
use super::summary::TEXT_MAX;

/// The size of the values of one change, in bytes.
const BYTES_MAX: usize = 32 << 10;

type Properties = BTreeMap<String, String>;

/// By name, the long values before and after a change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LongValues {
    pub before: Properties,
    pub after: Properties,
}
versioned!(struct LongValues { 1 = { before, after } });

/// Returns whether a summary may lack the end of a value.
pub fn may_be_cut(name: &str, value: &str) -> bool {
    name != ROW_CONDITION && value.len() >= TEXT_MAX && value.chars().count() >= TEXT_MAX
}

impl Summary {
    /// Adds the long values of the changed properties, as many as fit.
    pub fn carry_values(&mut self, old: Option<&Properties>, new: &Properties) {
        let mut room = BYTES_MAX;
        let [after, before] = [Some(new), old].map(|side| {
            let changed = self.properties.iter().filter_map(|it| side?.get_key_value(&it.name));
            let long = changed.filter(|(name, value)| {
                let rest = room.checked_sub(name.len() + value.len());
                rest.filter(|_| may_be_cut(name, value)).map(|rest| room = rest).is_some()
            });
            long.map(|(name, value)| (name.clone(), value.clone())).collect()
        });
        if room < BYTES_MAX {
            self.carry(&LongValues { before, after });
        }
    }
}
