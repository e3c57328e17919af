//! Commit rules: conditions that each change of a table or view must fulfil.
//!
//! A rule judges a change when it is applied, so no client can get round it. It is switched on by a
//! property of a table, a namespace or a warehouse. The nearest one counts, so that `off` in a
//! table makes an exception, which needs `ALTER` where the rule was set: see [`Switches`]. A commit
//! that changes the property itself is judged by its old value.
//!
//! To add a rule, write a file like [`columns`] and add its constant to [`RULES`]. A rule must
//! depend on the [`Case`] only, because every frontend must come to the same result. `CHECK MODULE`
//! shows which commits of the past a new module would have refused.

use super::metadata::Summary;
use super::model::{Definition, Namespace, Object, Properties, Warehouse};
use super::names::dotted;
use super::refusal::{Reason, Refusal};

mod columns;
mod naming;
mod switches;

pub use switches::Switches;

/// All rules.
const RULES: [Rule; 2] = [naming::RULE, columns::RULE];
/// The beginning of the properties that switch rules on.
pub const PREFIX: &str = "rule.";
/// The value that switches a rule off.
const OFF: &str = "off";

/// A commit rule.
struct Rule {
    /// The property that switches the rule on.
    property: &'static str,
    /// The value that does so.
    on: &'static str,
    /// True if the rule also holds where no property is set.
    by_default: bool,
    /// Returns the reason if the change breaks the rule.
    check: fn(&Case<'_>) -> Result<(), String>,
}

/// A change that is judged.
pub struct Case<'a> {
    /// The warehouse.
    pub warehouse: &'a Warehouse,
    /// The namespace in which the object is after the change, with the rules of its parents.
    pub namespace: &'a Namespace,
    /// The object, with the name that it has after the change.
    pub object: &'a Object,
    /// The definition before the change; `None` if the object is new.
    pub before: Option<&'a Definition>,
    /// The definition after the change.
    pub after: &'a Definition,
    /// The change of the metadata document; `None` if only the name changes.
    pub summary: Option<&'a Summary>,
}

impl Case<'_> {
    /// Returns whether columns may have been added, dropped or renamed.
    fn changes_columns(&self) -> bool {
        self.summary.is_some_and(|summary| summary.columns.is_some())
    }
}

/// Checks a change.
///
/// # Errors
/// Fails if it breaks a rule. The message names rule and reason.
pub fn check(case: &Case<'_>) -> Result<(), Refusal> {
    let own = &case.before.unwrap_or(case.after).properties;
    let properties = [own, &case.namespace.properties, &case.warehouse.properties];
    for rule in RULES.iter().filter(|rule| rule.is_on(&properties)) {
        if let Err(why) = (rule.check)(case) {
            let name = dotted(&case.namespace.levels, Some(&case.object.name));
            let Rule { property, on, .. } = rule;
            let message =
                format!("Commit rule {property}={on} forbids this change of {name}: {why}");
            return Err(Refusal::new(Reason::Forbidden, message));
        }
    }
    Ok(())
}

/// Returns whether columns must stay. `properties` are those of a table, its namespace and its
/// warehouse.
pub fn keeps_columns(properties: &[&Properties]) -> bool {
    columns::RULE.is_on(properties)
}

impl Rule {
    fn is_on(&self, properties: &[&Properties]) -> bool {
        let value = properties.iter().find_map(|properties| properties.get(self.property));
        value.map_or(self.by_default, |value| value == self.on)
    }
}

/// Checks properties that a client sets.
///
/// # Errors
/// Fails if one has the name of a rule that does not exist, or a value that the rule does not know.
pub fn check_properties<'p>(
    properties: impl IntoIterator<Item = (&'p String, &'p String)>,
) -> Result<(), Refusal> {
    for (name, value) in properties {
        if !name.starts_with(PREFIX) {
            continue;
        }
        let message = match RULES.iter().find(|rule| rule.property == name) {
            Some(rule) if value == rule.on || value == OFF => continue,
            Some(rule) => format!("Invalid value for {name}: {value}. Use {} or {OFF}", rule.on),
            None => format!("Invalid property {name}: there is no such commit rule"),
        };
        return Err(Refusal::new(Reason::Argument, message));
    }
    Ok(())
}
