//! Tests with requests and documents as clients send and write them.

use serde_json::Value;

use super::{Commit, Error, NewTable, Result, Table};

mod create;
mod documents;
mod expiry;
mod hostile;
mod layout;
mod random;
mod requirements;
mod snapshots;
mod summary;
mod views;

/// The time of all changes, in milliseconds since 1970.
const NOW: i64 = 1_770_000_000_000;
const UUID: &str = "0198f5a2-7c3e-7d41-b1a6-5d8c9e0f1a2b";
const LOCATION: &str = "s3://lake/shop/orders";

/// The request that creates the table of most tests, of format version 2.
const ORDERS: &str = r#"{
    "name": "orders",
    "schema": {"type": "struct", "schema-id": 0, "identifier-field-ids": [1], "fields": [
        {"id": 1, "name": "id", "required": true, "type": "long"},
        {"id": 2, "name": "time", "required": false, "type": "timestamptz", "doc": "when"},
        {"id": 3, "name": "price", "required": false, "type": "decimal(10,2)"}
    ]},
    "partition-spec": {"spec-id": 0, "fields": [
        {"source-id": 2, "field-id": 1000, "transform": "day", "name": "time_day"}
    ]},
    "properties": {"owner": "ann"}
}"#;

fn orders() -> Vec<u8> {
    create(ORDERS).unwrap()
}

/// Creates a table in another format version.
fn orders_of_version(version: u8) -> Vec<u8> {
    let version = format!(r#""properties": {{"format-version": "{version}", "#);
    create(&ORDERS.replace(r#""properties": {"#, &version)).unwrap()
}

fn create(request: &str) -> Result<Vec<u8>> {
    NewTable::parse(request.as_bytes())?.build(LOCATION, UUID, NOW)?.to_json()
}

/// Applies updates to a document, a second later. Returns `None` if they change nothing.
fn try_change(document: &[u8], updates: &str) -> Result<Option<Vec<u8>>> {
    let body = format!(r#"{{"requirements": [], "updates": [{updates}]}}"#);
    let commit = Commit::parse(body.as_bytes())?;
    let table = Table::parse(document)?;
    let changed = commit.change(&table, "s3://lake/old.json", table.last_updated_ms + 1000)?;
    if let Some(table) = &changed {
        table.check().expect("a new document keeps the rules");
    }
    changed.map(|table| table.to_json()).transpose()
}

fn change(document: &[u8], updates: &str) -> Vec<u8> {
    try_change(document, updates).unwrap().expect("the updates change the table")
}

/// Returns the message with which updates are refused because they are invalid.
fn refusal(document: &[u8], updates: &str) -> String {
    match try_change(document, updates) {
        Err(Error::Invalid(message)) => message,
        other => panic!("expected a refusal: {other:?}"),
    }
}

fn json(document: &[u8]) -> Value {
    serde_json::from_slice(document).unwrap()
}

/// Returns the update that adds a snapshot with 10 rows. In version 3 its rows begin at
/// `first_row`.
fn snapshot(id: i64, parent: Option<i64>, sequence: i64, first_row: i64) -> String {
    let parent = parent.map(|id| format!(r#""parent-snapshot-id": {id},"#)).unwrap_or_default();
    let time = NOW + sequence * 1000;
    format!(
        r#"{{"action": "add-snapshot", "snapshot": {{
            "sequence-number": {sequence}, "snapshot-id": {id}, {parent} "timestamp-ms": {time},
            "summary": {{"operation": "append", "added-records": "10", "total-records": "10"}},
            "manifest-list": "s3://lake/snap-{id}.avro", "schema-id": 0,
            "first-row-id": {first_row}, "added-rows": 10
        }}}}"#
    )
}

/// Returns the update that moves a branch.
fn branch(name: &str, id: i64) -> String {
    format!(
        r#"{{"action": "set-snapshot-ref", "ref-name": "{name}", "type": "branch", "snapshot-id": {id}}}"#
    )
}

/// Appends a snapshot to the main branch.
fn append(document: &[u8], id: i64) -> Vec<u8> {
    let table = Table::parse(document).unwrap();
    let sequence = if table.format_version == 1 { 0 } else { table.last_sequence_number + 1 };
    let add = snapshot(id, table.current_snapshot_id, sequence, table.next_row_id);
    change(document, &format!("{add}, {}", branch("main", id)))
}
