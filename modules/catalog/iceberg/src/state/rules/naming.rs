//! The rule `rule.naming=snake_case`: names of tables, views and new columns and nested fields
//! have small letters, digits and `_` only.
//!
//! `case.before` is `None` for a new table, and `case.summary` if the metadata stays, as in a
//! rename. An *irregular* name is one that is not in snake_case.

use super::{Case, Rule};
use crate::format::names::is_snake_case;

pub(super) const RULE: Rule =
    Rule { property: "rule.naming", on: "snake_case", by_default: || false, check };

fn check(case: &Case<'_>) -> Result<(), String> {
    // A commit keeps the table's name, so an old name that breaks the rule does not stop it.
    let checks_name = case.before.is_none() || case.summary.is_none();
    if checks_name && !is_snake_case(&case.object.name) {
        return Err(format!("{} is not in snake_case", case.object.name));
    }

    // A commit lists its new irregular names. A table that is checked as it is has no such list.
    let effects = case.summary.and_then(|summary| summary.effects.as_ref());
    let irregular = match effects {
        Some(effects) => effects.irregular_names.first(),
        None if case.before.is_none() && case.summary.is_none() => {
            case.after.columns.iter().map(|column| &column.name).find(|name| !is_snake_case(name))
        }
        None => None,
    };

    match irregular {
        Some(name) => Err(format!("column {name} is not in snake_case")),
        None => Ok(()),
    }
}
