//! The rule `rule.no-drop=on`: tables and views are neither dropped nor erased.

use super::{Case, Rule, Values};

pub(super) const RULE: Rule = Rule {
    property: "rule.no-drop",
    values: Values::One("on"),
    by_default: false,
    is_guard: true,
    check,
};

fn check(case: &Case<'_>, _: &str) -> Result<(), String> {
    match case.after {
        Some(_) => Ok(()),
        None => Err(format!("the {} must stay", case.object.kind.name())),
    }
}
