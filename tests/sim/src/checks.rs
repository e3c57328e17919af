//! Seeds in which checks of rows and expressions judge a crowd of writers.
//!
//! The id of a snapshot decides its rows, so each commit has one right verdict, whatever the store
//! does. Warnings are part of the state: a frontend with another verdict gets another digest.
//! One more rule comes and goes, also between the evaluation of a commit and its `apply`.

use std::ops::RangeInclusive;
use std::time::Duration;

use quorate::wasm::Request;
use quorate_avro::manifests::{self, ADDED, File};
use serde_json::Value;
use tokio::time::sleep;

use super::writer::Writer;

const BY_ROWS: &str = "checks: refused by a condition for rows";
const BY_EXPRESSION: &str = "checks: refused by an expression";
const RULE_CHANGED: &str = "checks: rules bound or dropped";
/// The events that the scenario must reach.
pub(super) const EVENTS: [&str; 6] = [
    RULE_CHANGED,
    BY_ROWS,
    BY_EXPRESSION,
    "appends: merged on format 2",
    "warehouse: calls refused",
    "fault: crash",
];

/// The rules, which are in force before the first table exists.
const STATEMENTS: [&str; 3] = [
    "ALTER CATALOG lake SET ('rule.rows' = 'id >= 0', 'rule.not-null' = 'warn', \
     'rule.unknown-rows' = 'refuse', 'rule.row-statistics' = 'on')",
    "CREATE COMMIT RULE IF NOT EXISTS low_ids ON CATALOG lake \
     CHECK (new_rows == null || new_rows.files == 0 || new_rows.columns.id.max < 100)",
    "CREATE COMMIT RULE IF NOT EXISTS few_rows ON CATALOG lake \
     CHECK (new_rows == null || new_rows.records < 3) WARN",
];

/// The name of the rule that comes and goes.
pub(super) const PASSING_RULE: &str = "passing";
/// Its condition, which about every second commit fulfils. It only warns.
const PASSING_CHECK: &str =
    "new_rows == null || new_rows.files == 0 || new_rows.columns.id.max < 6";
/// The pause between two changes of that rule, in milliseconds.
const PASSING_MS: RangeInclusive<u64> = 10..=400;

/// Returns the value of the column `id` in the new rows of a snapshot.
fn value(snapshot: i64) -> i64 {
    match snapshot % 11 {
        0 => -1,
        1 => 100,
        other => other,
    }
}

/// Returns the manifest of a snapshot's only new file. Some files have a NULL.
pub(super) fn manifest(path: &str, snapshot: i64, rows: i64) -> Vec<u8> {
    let mut file = File::default();
    (file.status, file.path, file.rows) = (Some(ADDED), path.to_owned(), Some(rows));
    let metrics = file.columns.entry(1).or_default();
    metrics.nulls = Some((rows == 2).into());
    metrics.bounds.fill(Some(value(snapshot).to_le_bytes().to_vec()));
    manifests::sketch(&[file]).expect("a manifest can be written to memory")
}

impl Writer {
    pub(super) fn is_checked(&self) -> bool {
        self.crowd.is_some_and(|crowd| crowd.is_checked)
    }

    /// Puts the rules of the seed in force. Returns false if that may have failed.
    pub(super) async fn set_checks(&self) -> bool {
        for statement in if self.is_checked() { &STATEMENTS[..] } else { &[] } {
            let request = Request::Text((*statement).to_owned());
            let Some(Ok(_)) = self.ask(request, true).await else { return false };
        }
        true
    }

    /// Binds and drops a rule in turn, until `stop` is set.
    pub(super) async fn change_rules(self) {
        let statements = [
            format!(
                "CREATE COMMIT RULE {PASSING_RULE} ON CATALOG lake CHECK ({PASSING_CHECK}) WARN"
            ),
            format!("DROP COMMIT RULE {PASSING_RULE}"),
        ];
        for statement in statements.into_iter().cycle().take_while(|_| !self.is_stopped()) {
            sleep(Duration::from_millis(self.context.dice.within(&PASSING_MS))).await;
            if let Some(Ok(_)) = self.ask(Request::Text(statement), true).await {
                self.context.count(RULE_CHANGED);
            }
        }
    }

    /// Returns the event for the refusal that a commit or transaction must get, if any.
    pub(super) fn breach(&self, request: &Value) -> Option<&'static str> {
        if let Some(commits) = request["table-changes"].as_array() {
            return commits.iter().find_map(|commit| self.breach(commit));
        }
        let snapshot = &request["updates"][0]["snapshot"];
        let has_rows = self.is_checked() && snapshot["summary"]["added-records"] != "0";
        match value(snapshot["snapshot-id"].as_i64().filter(|_| has_rows)?) {
            ..0 => Some(BY_ROWS),
            100.. => Some(BY_EXPRESSION),
            _ => None,
        }
    }
}
