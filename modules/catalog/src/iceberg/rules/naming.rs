//! The rule `rule.naming=snake_case`: names of tables, views and new columns and nested fields
//! have small letters, digits and `_` only.

use super::{Case, Operation, Rule, Values};
use crate::iceberg::names::is_snake_case;

pub(super) const RULE: Rule = Rule {
    property: "rule.naming",
    values: Values::One("snake_case"),
    by_default: false,
    is_guard: false,
    check,
};

fn check(case: &Case<'_>, _: &str) -> Result<(), String> {
    let Some(after) = case.after else { return Ok(()) };
    let is_named = case.before.is_none() || case.operation == Operation::Rename;
    if is_named && !is_snake_case(after.name) {
        return Err(format!("{} is not in snake_case", after.name));
    }
    let irregular = match case.summary.and_then(|summary| summary.effects.as_ref()) {
        Some(effects) => effects.irregular_names.first(),
        None if case.operation == Operation::Check => {
            after.definition.columns.iter().map(|one| &one.name).find(|name| !is_snake_case(name))
        }
        None => None,
    };
    irregular.map_or(Ok(()), |name| Err(format!("column {name} is not in snake_case")))
}
