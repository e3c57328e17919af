//! The rule `rule.max-format-version=N`: no table gets a version that some engines cannot read.

use super::{FullCase, FullRule, RuleFunction, SwitchValues};
use crate::state::model::Kind;

pub(super) const RULE: FullRule = FullRule {
    property: "rule.max-format-version",
    values: SwitchValues::Many {
        called: "1, 2, 3",
        is_valid: |value| matches!(value, "1" | "2" | "3"),
        is_weaker: |new, old| new > old,
    },
    by_default: || false,
    is_guard: false,
    check: RuleFunction::Full(check),
};

fn check(case: &FullCase<'_>, value: &str) -> Result<(), String> {
    // `after` is the table after the change. A drop has none.
    let Some(after) = case.after else { return Ok(()) };
    if case.object.kind != Kind::Table {
        return Ok(());
    }

    // A table that has had a higher version in this database may keep it.
    let had = case.earlier_here().map_or(0, |before| before.format);
    let allowed = had.max(value.parse().unwrap_or(u64::MAX));
    if after.format > allowed {
        return Err(format!("format version {} is higher than {value}", after.format));
    }
    Ok(())
}
