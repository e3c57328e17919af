//! Reads the answers of frontends up to release 0.5.0, which have some facts only in texts for
//! people. Those texts no longer change. No other file of the program cuts up such a text.

use quorate::proto::client::Rows;
use quorate::types::wording;

use crate::module::plan::PlanFacts;
use crate::status::Doubt;
use crate::table::{properties, property};

/// Returns the facts in the rows of `EXPLAIN ACTIVATE MODULE` or `EXPLAIN ROLLBACK MODULE`.
pub fn plan_facts(plan: &Rows) -> PlanFacts {
    let names = |name: &str| -> Vec<String> {
        let list = property(plan, name).unwrap_or_default();
        list.split_terminator(", ").map(str::to_owned).collect()
    };
    let module = |name: &str| Some(property(plan, name)?.rsplit_once(", schema ")?.0.to_owned());
    let refuser = |cell: String| Some(cell.split_once(": ")?.0.to_owned());
    let missing_voters = names("MissingVoters");
    PlanFacts {
        from_module: module("From"),
        to_name: module("To").and_then(|to| Some(to.split_once('@')?.0.to_owned())),
        // This counts observers too, which the plan does not tell from voters.
        voters: names("AcknowledgedBy").len() + missing_voters.len(),
        missing_voters,
        refusing_frontends: properties(plan, "RefusedBy").into_iter().filter_map(refuser).collect(),
    }
}

/// Returns whether the column `Migration` of `SHOW MODULES` shows one that has stopped.
pub fn has_migration_stopped(progress: &str) -> bool {
    wording::has_migration_stopped(progress)
}

/// Removes the warnings of `SHOW FRONTENDS` that doubt its rows, and returns the first of them.
pub fn take_doubt(warnings: &mut Vec<String>) -> Option<Doubt> {
    let reason = warnings.iter().find(|warning| wording::is_outdated(warning))?.clone();
    warnings.retain(|warning| !wording::is_outdated(warning));
    Some(Doubt { lacks_majority: wording::lacks_majority(&reason), reason })
}

#[cfg(test)]
mod tests {
    use quorate::proto::client::{Column, Row, Value, value};

    use super::*;

    fn plan(properties: &[[&str; 2]]) -> Rows {
        let column = |name: &str| Column { name: name.to_owned(), ..Column::default() };
        let cell = |text: &str| Value { value: Some(value::Value::Text(text.to_owned())) };
        Rows {
            columns: ["Property", "Value"].map(column).into(),
            rows: properties.iter().map(|row| Row { values: row.map(cell).into() }).collect(),
        }
    }

    #[test]
    fn the_facts_of_a_plan_come_from_its_texts() {
        let facts = plan_facts(&plan(&[
            ["From", "kv@1.0.0, schema 1"],
            ["To", "lease@0.2.0, schema 2"],
            ["AcknowledgedBy", "a_9010_1"],
            ["RefusedBy", "c_9010_3: it imports x: y"],
            ["MissingVoters", "b_9010_2, c_9010_3"],
        ]));
        let expected = PlanFacts {
            from_module: Some("kv@1.0.0".to_owned()),
            to_name: Some("lease".to_owned()),
            voters: 3,
            missing_voters: vec!["b_9010_2".to_owned(), "c_9010_3".to_owned()],
            refusing_frontends: vec!["c_9010_3".to_owned()],
        };
        assert_eq!(facts, expected);

        let first = plan_facts(&plan(&[["To", "kv@1.0.0, schema 1"], ["MissingVoters", ""]]));
        assert_eq!((first.from_module, first.missing_voters), (None, Vec::new()));
    }

    #[test]
    fn a_doubt_is_told_from_other_warnings() {
        let doubt = "no majority of the followers answers; this is what this frontend knows at \
                     LSN 7, it may be out of date";
        let mut warnings = vec!["root has no password".to_owned(), doubt.to_owned()];
        assert!(
            take_doubt(&mut warnings).is_some_and(|it| it.lacks_majority && it.reason == doubt)
        );
        assert!(take_doubt(&mut warnings).is_none());
        assert_eq!(warnings, ["root has no password"]);
    }
}
