//! The condition under which a statement replaces or removes a rule: the rule is still the one that
//! the user has seen. The condition is logged before the statement's command, in one batch.

use quorate_guest::{Failure, ReadStore, codec, errors};

use super::bindings::BINDINGS;
use crate::state::keys::{DEFINITIONS, NAMESPACES, WAREHOUSES};
use crate::state::model::Properties;

/// The state of a rule on which a statement relies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RuleCondition {
    /// `IF VERSION`: the binding with this name had its last change at this LSN.
    Binding { name: String, version: u64 },
    /// `IF (..)`: the catalog, database or table with the id `place` has these properties itself.
    /// An empty value stands for a property that is not set.
    Switches { place: u64, expected: Properties },
}
codec!(enum RuleCondition { 0 = Binding { name, version }, 1 = Switches { place, expected } });

impl RuleCondition {
    /// Checks the condition. A binding that is gone is left to the statement, which names it.
    ///
    /// # Errors
    /// Fails with a conflict if the rule has changed.
    pub fn check(&self, store: &dyn ReadStore) -> Result<(), Failure> {
        let changed = match self {
            Self::Binding { name, version } => match BINDINGS.get(store, name) {
                Some(binding) if binding.changed.lsn != *version => Some(name),
                _ => None,
            },
            Self::Switches { place, expected } => {
                let own = properties_of(store, *place);
                let value = |name: &String| own.get(name).map_or("", String::as_str);
                expected.keys().find(|name| value(name) != expected[*name])
            }
        };
        let Some(name) = changed else { return Ok(()) };
        let message = format!(
            "Commit rule {name} is not as the condition says. Nothing was changed. Read the rule \
             again"
        );
        Err(Failure::of(errors::CONFLICT, message))
    }
}

/// Returns the properties of a catalog, database or table, whose ids come from one counter.
fn properties_of(store: &dyn ReadStore, place: u64) -> Properties {
    let found = WAREHOUSES.get(store, &place).map(|warehouse| warehouse.properties);
    let found = found.or_else(|| Some(NAMESPACES.get(store, &place)?.properties));
    found.unwrap_or_else(|| DEFINITIONS.get(store, &place).unwrap_or_default().properties)
}
