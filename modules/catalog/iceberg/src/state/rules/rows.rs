//! The rules about rows, such as `rule.rows = 'amount >= 0'` and `rule.not-null = on`.
//!
//! `apply` reads no files. So the evaluation (`prepare/rows.rs`) compares the statistics in the
//! manifests with these rules, and the command carries the [`Findings`]. This file turns the
//! findings into objections. A verdict is *unknown* if the statistics do not decide it.
//!
//! A *switch* is the property of a rule. `Switches` has those that a *place* (a database or
//! catalog) hands down, and `own` are the properties of the table. A *case* is the change as a rule
//! sees it.

use std::collections::BTreeMap;

use quorate_guest::codec;

use super::json::InputExtras;
use super::judge::plain;
use super::{FullCase, FullRule, OFF, Objection, Operation, RuleFunction, SwitchValues, Switches};
use crate::format::appends::name_of;
use crate::format::metadata::properties::ROW_CONDITION;
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::condition::parse;
use crate::format::rows::{Findings, Verdict};
use crate::state::model::{Kind, Object, Properties};

/// New rows fulfil a condition.
pub const ROWS: FullRule = FullRule {
    values: SwitchValues::Many {
        called: "a condition",
        is_valid: |value| parse(value).is_ok(),
        is_weaker: |new, old| {
            let [new, old] = [new, old].map(|text| parse(text).unwrap_or_default());
            old.iter().any(|term| !new.contains(term))
        },
    },
    ..switch(ROW_CONDITION, "")
};
/// Required columns have no NULL.
pub const NOT_NULL: FullRule = switch("rule.not-null", "on");
/// Says what happens if the statistics do not decide the two rules above. Without a value, the
/// change is refused. The same holds for the other checks that need a table's manifests.
pub const UNKNOWN: FullRule =
    FullRule { by_default: || true, ..switch("rule.unknown-rows", "refuse") };
/// Bound rules get the statistics of new rows.
pub const STATISTICS: FullRule = switch("rule.row-statistics", "on");
pub const RULES: [FullRule; 4] = [ROWS, NOT_NULL, UNKNOWN, STATISTICS];

/// The property that turns on Iceberg's standard encryption, which hides manifests from checks.
pub const ENCRYPTION_KEY: &str = "encryption.key-id";

/// The findings on all rows of a table that moves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspected {
    /// The version of the table.
    pub version: u64,
    pub findings: Findings,
}
codec!(struct Inspected { version, findings });

/// Returns whether a table with its `own` properties comes under a new check of rows when it moves
/// from `left` to `to`. A check is new even if the table or its old database has an equal one,
/// because that check may have been set after the rows were written.
pub fn comes_under_new_checks(
    table: &Object,
    own: &Properties,
    [left, to]: [&Switches<'_>; 2],
) -> bool {
    let is_met = |rule: &FullRule| {
        let place = to.origin(rule.property);
        rule.value_for(to, own).is_some() && place.is_some() && place != left.origin(rule.property)
    };
    table.kind == Kind::Table
        && table.current.is_some()
        && [ROWS, NOT_NULL, STATISTICS].iter().any(is_met)
}

/// Returns a rule without a check of its own: [`objections`] judges for all four.
const fn switch(property: &'static str, on: &'static str) -> FullRule {
    let (values, check) = (SwitchValues::One(on), RuleFunction::Full(|_, _| Ok(())));
    FullRule { property, values, by_default: || false, is_guard: false, check }
}

impl FullRule {
    /// Returns the value without `warn:`, if the rule is on for a table with its `own` properties.
    pub(crate) fn value_for<'v>(
        &self,
        switches: &'v Switches<'_>,
        own: &'v Properties,
    ) -> Option<&'v str> {
        Some(self.setting(switches.value(own, self.property))?.value)
    }
}

/// Returns whether an unknown verdict refuses a change of a table with its `own` properties.
pub fn is_strict(switches: &Switches<'_>, own: &Properties) -> bool {
    UNKNOWN.setting(switches.value(own, UNKNOWN.property)).is_some_and(|it| !it.warns)
}

/// Returns whether a row check refuses a change of a table if the verdict is unknown.
pub fn refuses_unknown(switches: &Switches<'_>, own: &Properties) -> bool {
    let refuses = |rule: &FullRule| {
        rule.setting(switches.value(own, rule.property)).is_some_and(|it| !it.warns)
    };
    is_strict(switches, own) && [ROWS, NOT_NULL].iter().any(refuses)
}

/// Returns a digest of the checks that tables inherit in a place, if any is on.
pub fn inherited(switches: &Switches<'_>) -> Option<u64> {
    let none = Properties::new();
    let value = |rule: FullRule| switches.value(&none, rule.property).unwrap_or(OFF);
    let values = [ROWS, NOT_NULL, STATISTICS].map(value);
    (values != [OFF; 3]).then(|| name_of(&values.join("\n")))
}

/// Fails with a conflict if the findings stem from other checks, as on a frontend that lags. The
/// host then evaluates the request again. Only inherited checks are compared, because a change of
/// the table's own properties changes its version, which is a conflict anyway.
pub fn check_fresh(case: &FullCase<'_>, switches: &Switches<'_>) -> Result<(), Refusal> {
    let Some(summary) = case.summary.filter(|summary| summary.current.is_some()) else {
        return Ok(());
    };
    let is_checked = case.object.kind == Kind::Table
        && case.operation != Operation::Restore
        && (summary.current != case.object.current || summary.columns.is_some());
    if !is_checked {
        return Ok(());
    }

    let Some(now) = inherited(switches) else { return Ok(()) };
    let evaluated = summary.carried().and_then(|found: Findings| found.inherited);
    if evaluated != Some(now) {
        return Err(Refusal::new(Reason::Conflict, "the checks of rows have changed meanwhile"));
    }
    Ok(())
}

/// Returns the refusal of a value of [`ROWS`].
pub fn invalid(why: &str) -> Refusal {
    Refusal::new(Reason::Argument, format!("Invalid value for {ROW_CONDITION}: {why}"))
}

/// Fails with the place of the mistake if a property is a wrong condition.
pub(super) fn check_syntax(name: &str, value: &str) -> Result<(), Refusal> {
    if name != ROW_CONDITION || value == OFF {
        return Ok(());
    }
    parse(value.strip_prefix("warn:").unwrap_or(value)).map(drop).map_err(|why| {
        invalid(&format!("{why}. Use {OFF}, or a condition such as id IS NOT NULL AND total >= 0"))
    })
}

/// Returns the objections to a change. `left` has the switches of a place that the table leaves.
/// `values` gets the statistics that break each rule.
pub(super) fn objections(
    case: &FullCase<'_>,
    (switches, left): (&Switches<'_>, Option<&Switches<'_>>),
    further: &InputExtras,
    values: &mut BTreeMap<String, String>,
) -> Vec<Objection> {
    // The old properties count, so that a commit cannot switch off its own rule.
    let own = &case.ruling().definition.properties;
    let found = further.findings(case);
    let mut objections = Vec::new();
    for (rule, mut verdict, present) in
        [(ROWS, found.rows, found.present_rows), (NOT_NULL, found.not_null, found.present_not_null)]
    {
        let mut add_objection = |reason: &str, warns| {
            let (rule, reason) = (rule.property.to_owned(), plain(reason));
            objections.push(Objection { rule, reason, warns, has_failed: false });
        };

        // Rows that were in the table before only give a warning.
        if let Verdict::Unknown(why) | Verdict::Broken(why) | Verdict::BrokenBy(why, _) = present {
            add_objection(
                &format!("the rule holds for new rows only. Among the present ones, {why}"),
                true,
            );
        }

        let value = switches.value(own, rule.property);
        // `further.rows` is set for a table that moves under other checks, or replaces another.
        if further.rows.is_some()
            && let Some(left) = left
            && super::is_weaker(rule.property, left.value(own, rule.property), value)
        {
            verdict.add(Verdict::Unknown("the table comes from a place without this rule".into()));
        }

        let setting = || rule.setting(value);
        let unknown = || UNKNOWN.setting(switches.value(own, UNKNOWN.property));
        if let Verdict::BrokenBy(_, found) = &verdict {
            values.insert(rule.property.to_owned(), found.clone());
        }
        if let Verdict::Broken(why) | Verdict::BrokenBy(why, _) = &verdict
            && let Some(setting) = setting()
        {
            add_objection(why, setting.warns);
        } else if let Verdict::Unknown(why) = &verdict
            && let Some((setting, unknown)) = setting().zip(unknown())
        {
            let reason = format!("the result is unknown ({}): {why}", UNKNOWN.property);
            add_objection(&reason, setting.warns || unknown.warns);
        }
    }
    objections
}
