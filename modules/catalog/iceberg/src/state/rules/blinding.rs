//! Finds the properties that end a row check without naming it: engines then write no statistics.
//!
//! Row checks read only the statistics in manifests. With `write.metadata.metrics.default = none`,
//! engines write no bounds, so `rule.rows = 'amount >= 0'` can no longer judge new files. Such a
//! check is *blinded*.
//!
//! `Switches` has the rule properties that the table inherits. `ROWS` is the rule `rule.rows`, and
//! `NOT_NULL` is `rule.not-null`. A *term* is a part of the condition that tests one column.

use super::Switches;
use super::rows::{NOT_NULL, ROWS};
use crate::format::rows::condition::parse;
use crate::state::model::{Definition, Properties};

/// The beginning of the properties that tell engines which statistics to write.
pub const METRICS: &str = "write.metadata.metrics.";

/// A check that can no longer judge a column.
pub struct Blinded {
    pub rule: &'static str,
    column: String,
}

/// The statistics that engines write for a column, from the fewest up.
#[derive(PartialEq, PartialOrd)]
enum Metrics {
    None,
    Counts,
    Bounds,
}

impl Metrics {
    /// Returns the statistics that these properties give a column. `position` is that of the column
    /// in the table, or that of the top-level column around it.
    fn of(properties: &Properties, column: &str, position: usize) -> Self {
        let value = |name: &str| properties.get(&format!("{METRICS}{name}"));
        let mode = value(&format!("column.{column}")).or_else(|| value("default"));
        let inferred = value("max-inferred-column-defaults").and_then(|it| it.parse().ok());
        match mode.map(|mode| mode.trim().to_ascii_lowercase()).as_deref() {
            None if inferred.is_some_and(|count: usize| count <= position) => Self::None,
            Some("none") => Self::None,
            Some("counts") => Self::Counts,
            _ => Self::Bounds,
        }
    }
}

impl Blinded {
    /// Returns the first check of a table whose statistics the new properties take away.
    pub fn by(switches: &Switches<'_>, before: &Properties, after: &Definition) -> Option<Self> {
        let own = &after.properties;
        let terms = ROWS.value_for(switches, own).and_then(|it| parse(it).ok()).unwrap_or_default();
        let checks_nulls = NOT_NULL.value_for(switches, own).is_some();

        after.columns.iter().enumerate().find_map(|(position, top)| {
            let loses = |rule, column: String, needed: Metrics| {
                let [old, new] = [before, own].map(|all| Metrics::of(all, &column, position));
                (new < old && new < needed).then_some(Self { rule, column })
            };

            let mut checked = terms.iter().filter(|term| term.begins_with(&top.name));
            let blinded = checked.find_map(|term| {
                let mut names = [term.column(), top.name.clone()].into_iter();
                names.find_map(|name| loses(ROWS.property, name, Metrics::Bounds))
            });
            if blinded.is_none() && checks_nulls && top.required {
                return loses(NOT_NULL.property, top.name.clone(), Metrics::Counts);
            }
            blinded
        })
    }

    /// Says what the properties do, and how to keep the check.
    pub fn explanation(&self) -> String {
        let Self { rule, column } = self;
        format!(
            "Commit rule {rule} cannot check the column {column} without its statistics. To keep \
             them, also set '{METRICS}column.{column}' = 'full'"
        )
    }
}
