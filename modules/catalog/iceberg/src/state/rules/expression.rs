//! The rule that judges a change by an expression in its settings. The catalog runs this rule
//! itself, so nothing is installed or compiled for it.
//!
//! The expression is CEL, such as `operation != 'drop'`, over the JSON of the change. [`check`]
//! examines it when a user binds it. The judge runs it through [`Expressions`]. Work is counted in
//! *steps*, so that no expression runs without an end.
//!
//! A *binding* attaches the rule to a catalog, database or table, and has its settings. The *sides*
//! are the members `before` and `after`. An *erasure* is an `ERASE TABLE`. A `Document` here is the
//! parsed JSON of a change.

use std::collections::BTreeMap;

use quorate_guest::rules::Verdict;
use quorate_sql::RuleUse;

use crate::format::cel::{Condition, Document, ErrorKind, Scrutiny, Steps};
use crate::format::rows::condition;
use crate::state::model::Properties;

pub mod shape;

/// The name of the rule in a binding. The name of an installed rule has an `@`.
pub(crate) const RULE: &str = RuleUse::CEL;
/// The advice for a user who means a condition on rows.
pub const ROW_CHECK: &str = "To check the rows of an Iceberg table, write ALTER TABLE t SET \
                             ('rule.rows' = 'amount >= 0')";
/// The steps of one evaluation.
const STEPS_MAX: usize = 1_000_000;
/// The steps for finding the values that explain a refusal.
const GROUNDS_STEPS_MAX: usize = STEPS_MAX / 10;
/// The steps for reading one byte of an expression.
const PARSING_STEPS: usize = 4;
/// The size of an expression, in bytes.
const BYTES_MAX: usize = 8 << 10;
/// The members of the drop or erasure of a plain table, besides `operation`.
const REMOVAL: &str = r#""version": 1, "kind": "table", "time": "2030-01-01T00:00:00Z",
    "user": "", "roles": [], "catalog": "", "database": [""], "name": "", "after": null,
    "before": {"database": [""], "name": "", "format-version": 2, "location": "", "properties": {},
        "columns": [], "fields": [], "partition": [], "order": []},
    "changed": [], "updates": [], "refs": [], "snapshots": [], "dropped-columns": [],
    "renamed-columns": [], "rollback": false, "lost-rows": 0, "removed-snapshots": 0,
    "via": "", "partial": false"#;

/// Checks the settings of a binding.
///
/// # Errors
/// Returns the message for the user, with the place of a mistake in the expression.
pub(crate) fn check(settings: &Properties) -> Result<(), String> {
    let is_known = |name: &String| name == RuleUse::CHECK || name == RuleUse::MESSAGE;
    let text = match settings.get(RuleUse::CHECK) {
        Some(text) if settings.keys().all(is_known) => text,
        _ => {
            return Err("Such a rule has CHECK (expression), may have MESSAGE, and has no other \
                        properties"
                .to_owned());
        }
    };
    if text.len() > BYTES_MAX {
        return Err(format!("An expression has at most {BYTES_MAX} bytes. Split the rule"));
    }

    let condition = Condition::new(text, shape::CHANGE, Scrutiny::Full).map_err(|error| {
        let is_about_rows = error.kind == ErrorKind::Name && condition::parse(text).is_ok();
        let advice = if is_about_rows { format!("{ROW_CHECK}. ") } else { String::new() };
        format!("{advice}Wrong expression at {}", error.describe(text))
    })?;

    // The dry run on the present tables meets no drop. An expression that forgets that `after` can
    // be null would then fail at the first real drop, so drops are tried here.
    for operation in ["drop", "erase"] {
        let change = Document::of_json(&format!(r#"{{"operation": "{operation}", {REMOVAL}}}"#));
        if let Err(error) = condition.holds(&change, &mut Steps(STEPS_MAX))
            && error.kind == ErrorKind::Null
        {
            return Err(format!(
                "The expression cannot evaluate a drop or an erasure, in which `after` is null. \
                 Begin with `after == null ||`. See {}",
                error.describe(text)
            ));
        }
    }
    Ok(())
}

/// Returns the sides of a change that the expressions in some settings may read.
pub(super) fn sides<'a>(
    all: impl Iterator<Item = &'a Properties> + Clone,
) -> super::json::ShownMembers {
    let texts = all.filter_map(|settings| settings.get(RuleUse::CHECK));
    let is_named = |variable| texts.clone().any(|text| text.contains(variable));
    // `partial` is written only together with both sides.
    if is_named("partial") { super::json::BOTH } else { ["before", "after"].map(is_named) }
}

/// Returns whether the expression in some settings may read the time of a change.
pub(super) fn reads_time(settings: &Properties) -> bool {
    let text = settings.get(RuleUse::CHECK).map_or("", String::as_str);
    text.split(|letter: char| !letter.is_ascii_alphabetic() && letter != '_')
        .any(|word| word == "time")
}

/// The expressions that one command has read, by their texts.
#[derive(Default)]
pub(super) struct Expressions(BTreeMap<String, Result<Condition, String>>);

impl Expressions {
    /// Returns the verdict of a binding on a change, and the number of steps for the verdict.
    pub fn judge(&mut self, change: &Document, settings: &Properties) -> (Verdict, usize) {
        let text = settings.get(RuleUse::CHECK).map_or("", String::as_str);
        let mut steps = Steps(STEPS_MAX);
        // The first use of an expression pays for parsing it, and later ones only for the look-up.
        let mut parsing = text.len() / 8;
        let condition = self.0.entry(text.to_owned()).or_insert_with(|| {
            parsing = PARSING_STEPS * text.len();
            // `check` has examined the literals already, so names and types are enough here.
            Condition::new(text, shape::CHANGE, Scrutiny::Types).map_err(|it| it.describe(text))
        });

        let message = settings.get(RuleUse::MESSAGE).filter(|message| !message.is_empty());
        let verdict = match condition.as_ref().map(|it| it.holds(change, &mut steps)) {
            Ok(Ok(true)) => Verdict::Accepted,
            Ok(Ok(false)) => {
                Verdict::Refused(message.cloned().unwrap_or_else(|| format!("({text}) is false")))
            }
            Ok(Err(error)) => Verdict::Failed(error.describe(text)),
            Err(mistake) => Verdict::Failed(mistake.clone()),
        };
        (verdict, parsing + STEPS_MAX - steps.0)
    }

    /// Returns the values for which a binding has just refused a change.
    pub fn grounds(&self, change: &Document, settings: &Properties) -> Option<String> {
        let condition = self.0.get(settings.get(RuleUse::CHECK)?)?.as_ref().ok()?;
        Some(condition.grounds(change, &mut Steps(GROUNDS_STEPS_MAX)))
    }
}
