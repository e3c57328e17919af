//! The rule `rule.no-drop=on`: tables and views are neither dropped nor erased.

use super::{FullCase, FullRule, RuleFunction, SwitchValues};

pub(super) const RULE: FullRule = FullRule {
    property: "rule.no-drop",
    values: SwitchValues::One("on"),
    by_default: || false,
    is_guard: true,
    check: RuleFunction::Full(check),
};

fn check(case: &FullCase<'_>, _: &str) -> Result<(), String> {
    // `after` is the table or view after the change. Only a drop or an `ERASE TABLE` leaves none.
    match case.after {
        Some(_) => Ok(()),
        None => Err(format!("the {} must stay", case.object.kind.name())),
    }
}
