//! The rule `rule.merge-only=on`: tables, views and databases change only by the merge of a branch.
//!
//! Three kinds of changes cannot come from a branch, and so pass: maintenance, an administrator's
//! restore, and the properties that no merge carries, which are called *guards* here. Their effect
//! decides, and not the name of the request: a guard or an expiry that loses something needs an
//! administrator too.
//!
//! The judge calls [`objection`] for tables and views. `apply/protection.rs` calls the other
//! functions, for databases, for the values of guards, and for the expiries that users order.
//!
//! `Switches` has the rule properties that a *place* (a database or catalog) hands down, and `own`
//! are those of the object. A *maintainer* is an administrator or a user with `OPERATE`. *Main* is
//! the main catalog.

use quorate_sql::ObjectPrivilege;

use super::{
    FullCase, FullRule, Objection, Operation, RuleFunction, SwitchValues, Switches, append_only,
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

/// Returns the objection to a change that needs no merge, but can lose something. Only maintainers,
/// and users whom [`to_restore`] lets restore, may make such a change. `deed` completes "only a
/// user .. can".
pub fn to_loss(
    access: &Access<'_>,
    switches: &Switches<'_>,
    (on, own): (Securable, &Properties),
    deed: &str,
) -> Option<Objection> {
    if access.maintains() {
        return None;
    }
    let reason =
        format!("only a user with ALTER where this rule is set can {deed}. Ask an administrator");
    Some(Objection { reason, ..to_restore(access, switches, on, own)? })
}

/// Returns the `deed` of [`to_loss`] for a harmful property.
pub fn changing(property: &str) -> String {
    format!("change {property} in this way, because files, snapshots or checks could be lost")
}

/// Returns whether `rule.merge-only` or `rule.append-only` is enforced for a table. Both rules let
/// compactions pass, so a writer could get round them by calling another change a compaction.
pub fn trusts_compactions(switches: &Switches<'_>, own: &Properties) -> bool {
    [RULE, append_only::RULE].iter().any(|rule| {
        rule.setting(switches.value(own, rule.property)).is_some_and(|setting| !setting.warns)
    })
}

/// Returns the objection of one place to the change of a table or view.
pub(super) fn objection(
    access: &Access<'_>,
    case: &FullCase<'_>,
    switches: &Switches<'_>,
    way: ChangeOrigin,
) -> Option<Objection> {
    // The old properties count, so that a commit cannot switch off its own rule.
    let own = &case.ruling().definition.properties;
    let objection = to_direct(switches, own)?;
    match (way, case.operation) {
        (ChangeOrigin::Merge, _) | (_, Operation::Check) => None,
        (ChangeOrigin::Restore, _) | (_, Operation::Recover | Operation::Erase) => {
            to_restore(access, switches, case.object.securable(case.warehouse.id), own)
        }
        (_, Operation::Commit) => match case.summary.and_then(|summary| exemption(case, summary)) {
            // `apply/protection.rs` judges the values, because it knows those of maintenance.
            Some(Exemption::Guards) => None,

            // Any writer can call a snapshot a compaction, so the exemption holds only if the
            // caller is a maintainer.
            Some(Exemption::Maintenance) if access.maintains() => None,
            _ => Some(objection),
        },
        _ => Some(objection),
    }
}

/// The reason why a commit may need no merge.
enum Exemption {
    /// It changes only guards.
    Guards,
    /// It is a compaction or an expiry.
    Maintenance,
}

fn exemption(case: &FullCase<'_>, summary: &Summary) -> Option<Exemption> {
    // An update can do more than its name says: the property `format-version` upgrades the table,
    // and is not among the changed properties.
    let (old, new) = case.before.zip(case.after)?;
    if old.format != new.format {
        return None;
    }

    // The summary does not show all effects, such as those on statistics. So the names of the
    // updates must fit too.
    let Evidence { updates, moves, .. } = summary.carried().unwrap_or_default();
    let only = |names: &[&str]| {
        !updates.is_empty() && updates.iter().all(|update| names.contains(&&**update))
    };
    let head = case.object.current;
    let keeps_head = summary.current == head && summary.added.is_empty();

    if keeps_head && only(&["set-properties", "remove-properties"]) {
        let are_guards = !may_lack_properties(summary)
            && summary.properties.iter().all(|change| is_guard(&change.name));
        return are_guards.then_some(Exemption::Guards);
    }

    let compacts = only(&["add-snapshot", "set-snapshot-ref"])
        && matches!(&summary.added[..], [new] if new.operation == "replace"
            && new.parent_id == head
            && moves == Some(vec![Move::of_main(head, Some(new.id))]));
    let expires = keeps_head
        && only(&["remove-snapshots", "remove-statistics", "remove-partition-statistics"]);
    (compacts || expires).then_some(Exemption::Maintenance)
}
