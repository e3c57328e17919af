//! Seeds in which checks of rows and expressions judge a crowd of writers.
//!
//! The id of a snapshot decides its rows, so each commit has one right verdict, whatever the store
//! does. Warnings are part of the state: a frontend with another verdict gets another digest.

use quorate::session::Request;
use quorate_avro::manifests::{self, ADDED, File};
use serde_json::Value;

use super::writer::Writer;

const BY_ROWS: &str = "checks: refused by a condition for rows";
const BY_EXPRESSION: &str = "checks: refused by an expression";
/// The events that the scenario must reach.
pub(super) const EVENTS: [&str; 5] = [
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
