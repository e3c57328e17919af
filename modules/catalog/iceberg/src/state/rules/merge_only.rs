//! The rule `rule.merge-only=on`: tables, views and databases change only by the merge of a branch.
//!
//! Three kinds of changes cannot come from a branch, and so pass: maintenance, an administrator's
//! restore, and the properties that no merge carries.
//!
//! Those properties are called *guards* here. The judge calls [`objection`] for tables and views,
//! and `apply/protection.rs` calls [`to_direct`] and [`to_restore`].

use quorate_sql::ObjectPrivilege;

use super::{
    FullCase, FullRule, Objection, Operation, RuleFunction, SwitchValues, Switches,
    may_lack_properties,
};
use crate::format::metadata::Summary;
use crate::format::metadata::evidence::{Evidence, Move};
use crate::format::metadata::properties::is_guard;
use crate::shared::grants::{Access, Securable};
use crate::state::model::Properties;

/// The rule's own check is empty, because a check does not learn by which way a change comes.
/// [`objection`] judges instead.
pub const RULE: FullRule = FullRule {
    property: "rule.merge-only",
    values: SwitchValues::One("on"),
    by_default: || false,
    is_guard: true,
    check: RuleFunction::Full(|_, _| Ok(())),
};
const ADVICE: &str = "main takes changes only by merge. Make the change on a branch (CREATE BRANCH), \
                      and publish it with MERGE BRANCH";

/// The way by which a change comes.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum ChangeOrigin {
    #[default]
    Direct,
    Merge,
    Restore,
}

/// Returns the objection to any direct change of something with its `own` properties.
pub fn to_direct(switches: &Switches<'_>, own: &Properties) -> Option<Objection> {
    let warns = RULE.setting(switches.value(own, RULE.property))?.warns;
    let rule = format!("{}=on", RULE.property);
    Some(Objection { rule, reason: ADVICE.to_owned(), warns, has_failed: false })
}

/// Returns the objection to a restore, unless the caller could as well end the rule for `on`.
pub fn to_restore(
    access: &Access<'_>,
    switches: &Switches<'_>,
    on: Securable,
    own: &Properties,
) -> Option<Objection> {
    let objection = to_direct(switches, own)?;

    let may_alter = |on| access.may(ObjectPrivilege::Alter, on);
    let may_end = switches.check_end(access, RULE.property).is_ok()
        && (!own.contains_key(RULE.property) || may_alter(on));

    if may_end || may_alter(Securable::catalog(on.catalog)) {
        return None;
    }

    let reason = "only a user with ALTER where this rule is set can restore. Ask an administrator";
    Some(Objection { reason: reason.to_owned(), ..objection })
}

/// Returns the objection of one place to the change of a table or view.
pub(super) fn objection(
    access: &Access<'_>,
    case: &FullCase<'_>,
    switches: &Switches<'_>,
    way: ChangeOrigin,
) -> Option<Objection> {
    let own = &case.ruling().definition.properties;
    let objection = to_direct(switches, own)?;
    match (way, case.operation) {
        (ChangeOrigin::Merge, _) | (_, Operation::Check) => None,
        (ChangeOrigin::Restore, _) | (_, Operation::Recover | Operation::Erase) => {
            to_restore(access, switches, case.object.securable(case.warehouse.id), own)
        }
        (_, Operation::Commit)
            if case.summary.is_some_and(|summary| is_upkeep(access, case, summary)) =>
        {
            None
        }
        _ => Some(objection),
    }
}

/// Returns whether a commit only sets guards, or is maintenance. Any writer can call a snapshot a
/// compaction, so only the word of a maintainer counts.
fn is_upkeep(access: &Access<'_>, case: &FullCase<'_>, summary: &Summary) -> bool {
    let Evidence { updates, moves, .. } = summary.carried().unwrap_or_default();
    let only = |names: &[&str]| {
        !updates.is_empty() && updates.iter().all(|update| names.contains(&&**update))
    };
    if only(&["set-properties", "remove-properties"]) {
        return !may_lack_properties(summary)
            && summary.properties.iter().all(|change| is_guard(&change.name));
    }

    let before = case.object.current;
    let compacts = matches!(&summary.added[..], [new] if new.operation == "replace"
        && new.parent_id == before
        && moves == Some(vec![Move::of_main(before, Some(new.id))]));
    let expires = summary.current == before
        && only(&["remove-snapshots", "remove-statistics", "remove-partition-statistics"]);
    access.maintains() && (expires || compacts && only(&["add-snapshot", "set-snapshot-ref"]))
}
