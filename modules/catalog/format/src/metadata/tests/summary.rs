//! Summaries of changes, which are logged in place of documents.

use quorate_guest::Codec;

use super::*;
use crate::metadata::{Column, Extent, PropertyChange, SnapshotSummary, Summary};

fn summary(old: Option<&[u8]>, new: &[u8]) -> Summary {
    let old = old.map(|old| Table::parse(old).unwrap());
    let summary = Summary::of_table(old.as_ref(), &Table::parse(new).unwrap()).unwrap();
    assert_eq!(Summary::unpack(&summary.pack()).as_ref(), Ok(&summary));
    Summary { effects: None, ..summary }
}

#[test]
fn a_new_table_is_described_with_columns_and_properties() {
    let found = summary(None, &orders());
    let column = |name: &str, sql_type: &str, required, comment: Option<&str>| Column {
        name: name.to_owned(),
        sql_type: sql_type.to_owned(),
        required,
        comment: comment.map(str::to_owned),
        is_key: name == "id",
        default: None,
    };
    let property = |name: &str, value: &str| PropertyChange {
        name: name.to_owned(),
        value: Some(value.to_owned()),
    };
    let wanted = Summary {
        operation: "create".to_owned(),
        format_version: 2,
        columns: Some(vec![
            column("id", "bigint(20)", true, None),
            column("time", "datetime", false, Some("when")),
            column("price", "decimal(10, 2)", false, None),
        ]),
        properties: vec![
            property("owner", "ann"),
            property("write.parquet.compression-codec", "zstd"),
        ],
        extent: Extent::Whole,
        ..Summary::default()
    };
    assert_eq!(found, wanted);
}

#[test]
fn an_append_is_described_by_its_snapshot_only() {
    let old = append(&orders(), 5);
    let found = summary(Some(&old), &append(&old, 6));
    let snapshot = SnapshotSummary {
        id: 6,
        parent_id: Some(5),
        sequence_number: 2,
        timestamp_ms: NOW + 2000,
        operation: "append".to_owned(),
        added_records: Some(10),
        total_records: Some(10),
        ..SnapshotSummary::default()
    };
    let wanted = Summary {
        operation: "append".to_owned(),
        format_version: 2,
        current: Some(6),
        added: vec![snapshot],
        ..Summary::default()
    };
    assert_eq!(found, wanted);
    assert!(found.pack().len() < 80, "{} bytes", found.pack().len());
}

#[test]
fn dropped_and_renamed_columns_are_named() {
    let updates = r#"{"action": "add-schema", "schema": {"type": "struct", "fields": [
        {"id": 1, "name": "number", "required": true, "type": "long"},
        {"id": 2, "name": "time", "required": false, "type": "timestamptz"}]}},
        {"action": "set-current-schema", "schema-id": -1},
        {"action": "remove-properties", "removals": ["owner"]}"#;
    let found = summary(Some(&orders()), &change(&orders(), updates));
    assert_eq!(found.operation, "alter");
    assert_eq!(found.dropped, ["price"]);
    assert_eq!(found.renamed, [("id".to_owned(), "number".to_owned())]);
    assert_eq!(found.columns.unwrap().len(), 2);
    assert_eq!(found.properties, [PropertyChange { name: "owner".to_owned(), value: None }]);
}

#[test]
fn expiry_and_rollback_have_their_own_names() {
    let old = append(&append(&orders(), 5), 6);
    let rollback = change(&old, &branch("main", 5));
    assert_eq!(summary(Some(&old), &rollback).operation, "rollback");
    let expired = change(&old, r#"{"action": "remove-snapshots", "snapshot-ids": [5]}"#);
    let found = summary(Some(&old), &expired);
    assert_eq!((found.operation.as_str(), found.removed, found.added), ("expire", vec![5], vec![]));
}

/// Summaries are logged, so their bytes must never change.
#[test]
fn the_format_of_summaries_is_fixed() {
    let summary = Summary {
        operation: "append".to_owned(),
        format_version: 2,
        current: Some(1),
        added: vec![SnapshotSummary {
            id: 1,
            sequence_number: 3,
            timestamp_ms: 4,
            operation: "append".to_owned(),
            added_records: Some(5),
            ..SnapshotSummary::default()
        }],
        removed: vec![6],
        columns: Some(vec![Column {
            name: "a".to_owned(),
            sql_type: "int(11)".to_owned(),
            required: true,
            comment: Some("c".to_owned()),
            ..Column::default()
        }]),
        extent: Extent::Unknown,
        dropped: vec!["b".to_owned()],
        renamed: vec![("x".to_owned(), "y".to_owned())],
        properties: vec![PropertyChange { name: "p".to_owned(), value: None }],
        partition: Some(String::new()),
        sort: None,
        facts: None,
        dialects: Vec::new(),
        effects: None,
    };
    let bytes = b"\x01\x06append\x02\x01\x02\x01\x01\x02\x00\x06\x08\x06append\x01\x05\0\0\0\0\0\0\
        \x01\x0c\x01\x01\x01\x01a\x07int(11)\x01\x01\x01c\x01\x01b\x01\x01x\x01y\x01\x01\x01p\0\x01\0\0\0";
    assert_eq!(summary.pack().escape_ascii().to_string(), bytes.escape_ascii().to_string());
}

#[test]
fn a_summary_stays_small_whatever_the_table_has() {
    let column = |id: i32| {
        let doc = "x".repeat(10_000);
        format!(
            r#"{{"id": {id}, "name": "c{id}", "required": false, "type": "int", "doc": "{doc}"}}"#
        )
    };
    let columns: Vec<_> = (1..1000).map(column).collect();
    let property = |id: i32| format!(r#""p{id}": "{}""#, "y".repeat(1000));
    let properties: Vec<_> = (0..2000).map(property).collect();
    let request = format!(
        r#"{{"name": "t", "schema": {{"type": "struct", "fields": [{}]}}, "properties": {{{}}}}}"#,
        columns.join(","),
        properties.join(",")
    );
    let document = create(&request).unwrap();
    let found = Summary::of_table(None, &Table::parse(&document).unwrap()).unwrap();
    assert!(found.pack().len() < 400_000, "{} bytes", found.pack().len());
}
