//! The rule `rule.columns=keep`: a contract with the readers of a table. Columns and nested fields
//! can neither be dropped nor renamed.

use super::{Case, Rule};
use crate::shared::edition;

/// Version 2.0.0 of the module applies the rule to all tables, so that the demonstration shows a
/// rule that begins to hold between two commits.
pub(super) const RULE: Rule =
    Rule { property: "rule.columns", on: "keep", by_default: edition::is_second, check };

fn check(case: &Case<'_>) -> Result<(), String> {
    // The summary describes the change of the metadata. Without one, as in a rename, that stays.
    let Some(summary) = case.summary else { return Ok(()) };
    if !case.changes_columns() {
        return Ok(());
    }

    match summary.dropped.iter().chain(summary.renamed.iter().map(|(old, _)| old)).next() {
        Some(name) => Err(format!("column {name} must stay")),
        None => Ok(()),
    }
}
