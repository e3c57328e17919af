//! The rule `rule.required-properties=a,b`: new tables and views have these properties, and keep
//! them.
//!
//! A *side* is the table `before` or `after` the change, and a drop has no `after`. The *summary*
//! is what the command tells about the change, with only a limited number of properties.

use super::{FullCase, FullRule, RuleFunction, Side, SwitchValues, may_lack_properties};

/// The length of the list, in characters. A summary cuts values at 256.
const LIST_CHARS_MAX: usize = 250;

pub(super) const RULE: FullRule = FullRule {
    property: "rule.required-properties",
    values: SwitchValues::Many {
        called: "names with commas between them (at most 250 characters)",
        is_valid: |list| {
            list.chars().count() <= LIST_CHARS_MAX && names(list).all(|name| !name.is_empty())
        },
        is_weaker: |new, old| names(old).any(|name| names(new).all(|kept| kept != name)),
    },
    by_default: || false,
    is_guard: false,
    check: RuleFunction::Full(check),
};

fn names(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim)
}

fn check(case: &FullCase<'_>, list: &str) -> Result<(), String> {
    let Some(after) = case.after else { return Ok(()) };
    let has = |side: Side<'_>, name: &str| {
        side.definition.properties.get(name).is_some_and(|value| !value.trim().is_empty())
    };
    // A table that has lacked a property in this database may go on without it.
    let is_due = |name: &&str| case.earlier_here().is_none_or(|before| has(before, name));

    // The summary may have left out the removal of a required property.
    if let Some(summary) = case.summary.filter(|summary| may_lack_properties(summary))
        && let Some(name) = names(list)
            .filter(is_due)
            .find(|name| summary.properties.iter().all(|change| change.name != *name))
    {
        return Err(format!(
            "too many properties change at once to check {name}; use more commits"
        ));
    }

    let missing: Vec<_> = names(list).filter(|name| !has(after, name)).filter(is_due).collect();
    match missing[..] {
        [] => Ok(()),
        [name] => Err(format!("the property {name} is required")),
        _ => Err(format!("the properties {} are required", missing.join(", "))),
    }
}
