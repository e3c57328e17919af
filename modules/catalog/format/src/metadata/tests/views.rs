//! Views: creation, replacement and the limits of their history.

use super::*;
use crate::metadata::{NewView, Summary, View};

const VIEW: &str = r#"{"name": "recent", "properties": {"comment": "c"},
    "schema": {"type": "struct", "schema-id": 5, "fields": [
        {"id": 1, "name": "id", "required": false, "type": "long"}]},
    "view-version": {"version-id": 1, "timestamp-ms": 1700000000000, "schema-id": 0,
        "summary": {"engine-name": "spark"}, "default-catalog": "lake", "default-namespace": ["shop"],
        "representations": [{"type": "sql", "sql": "SELECT 1", "dialect": "Spark"}]}}"#;

fn view() -> Vec<u8> {
    NewView::parse(VIEW.as_bytes()).unwrap().build("s3://lake/v/", UUID, NOW).unwrap().to_json()
}

fn try_replace(document: &[u8], updates: &str) -> Result<Option<Vec<u8>>> {
    let body = format!(
        r#"{{"requirements": [{{"type": "assert-view-uuid", "uuid": "{UUID}"}}], "updates": [{updates}]}}"#
    );
    let commit = Commit::parse(body.as_bytes())?;
    let view = View::parse(document)?;
    Ok(commit.change_view(&view, NOW + 1000)?.map(|view| view.to_json()))
}

/// Returns the updates that replace the query of a view.
fn query(version: i32, sql: &str, dialect: &str) -> String {
    format!(
        r#"{{"action": "add-view-version", "view-version": {{"version-id": {version},
            "timestamp-ms": 1700000000001, "schema-id": 0, "summary": {{}},
            "default-namespace": ["shop"],
            "representations": [{{"type": "sql", "sql": "{sql}", "dialect": "{dialect}"}}]}}}},
        {{"action": "set-current-view-version", "view-version-id": -1}}"#
    )
}

fn refuse(updates: &str) -> String {
    try_replace(&view(), updates).unwrap_err().message().to_owned()
}

#[test]
fn a_new_view_has_version_1_and_schema_0() {
    let wanted = serde_json::json!({
        "view-uuid": UUID, "format-version": 1, "location": "s3://lake/v",
        "properties": {"comment": "c"},
        "schemas": [{"type": "struct", "schema-id": 0, "fields": [
            {"id": 1, "name": "id", "required": false, "type": "long"}]}],
        "current-version-id": 1,
        "versions": [{"version-id": 1, "timestamp-ms": 1_700_000_000_000_i64, "schema-id": 0,
            "summary": {"engine-name": "spark"}, "default-catalog": "lake",
            "default-namespace": ["shop"],
            "representations": [{"type": "sql", "sql": "SELECT 1", "dialect": "Spark"}]}],
        "version-log": [{"timestamp-ms": 1_700_000_000_000_i64, "version-id": 1}],
    });
    assert_eq!(json(&view()), wanted);
    let document = view();
    let found = Summary::of_view(None, &View::parse(&document).unwrap()).unwrap();
    assert_eq!((found.operation.as_str(), found.current), ("create", Some(1)));
    assert_eq!((found.dialects, found.columns.unwrap().len()), (vec!["spark".to_owned()], 1));
}

#[test]
fn a_view_is_replaced_by_a_new_version_with_a_new_schema() {
    let schema = r#"{"action": "add-schema", "schema": {"type": "struct", "fields": [
        {"id": 1, "name": "x", "required": false, "type": "string"}]}}"#;
    let updates = format!(
        "{schema}, {}",
        query(2, "SELECT 2", "spark").replace(r#""schema-id": 0"#, r#""schema-id": -1"#)
    );
    let new = try_replace(&view(), &updates).unwrap().unwrap();
    let found = json(&new);
    assert_eq!(
        (&found["current-version-id"], &found["versions"][1]["schema-id"]),
        (&2.into(), &1.into())
    );
    assert_eq!(
        found["version-log"][1],
        serde_json::json!({"timestamp-ms": 1_700_000_000_001_i64, "version-id": 2})
    );

    let (old, document) = (view(), new.clone());
    let (old, document) = (View::parse(&old).unwrap(), View::parse(&document).unwrap());
    let summary = Summary::of_view(Some(&old), &document).unwrap();
    assert_eq!((summary.operation.as_str(), summary.renamed.len()), ("replace", 1));

    let back = r#"{"action": "set-current-view-version", "view-version-id": 1}"#;
    let found = json(&try_replace(&new, back).unwrap().unwrap());
    assert_eq!(
        found["version-log"][2],
        serde_json::json!({"timestamp-ms": NOW + 1000, "version-id": 1})
    );
    let found = json(&try_replace(&new, &query(9, "SELECT 1", "spark")).unwrap().unwrap());
    assert_eq!(found["current-version-id"], 9, "another summary makes another version");
}

#[test]
fn an_equal_version_keeps_its_old_number() {
    let first = try_replace(&view(), &query(1, "SELECT 2", "spark")).unwrap().unwrap();
    assert_eq!(json(&first)["current-version-id"], 2);
    assert_eq!(try_replace(&first, &query(7, "SELECT 2", "spark")), Ok(None));
}

#[test]
fn old_versions_expire() {
    let limit = r#"{"action": "set-properties", "updates": {"version.history.num-entries": "2"}}"#;
    let mut document = try_replace(&view(), limit).unwrap().unwrap();
    for number in 2..5 {
        let sql = format!("SELECT {number}");
        document = try_replace(&document, &query(number, &sql, "spark")).unwrap().unwrap();
    }
    let found = json(&document);
    let ids = |list: &str| {
        let items = found[list].as_array().unwrap().iter();
        items.map(|item| item["version-id"].as_i64().unwrap()).collect::<Vec<_>>()
    };
    assert_eq!((ids("versions"), ids("version-log")), (vec![3, 4], vec![3, 4]));
}

#[test]
fn invalid_changes_of_views_are_refused_with_the_reason() {
    let two = query(2, "SELECT 2", "spark")
        .replace("}]", r#"}, {"type": "sql", "sql": "", "dialect": "SPARK"}]"#);
    let refusals = [
        (
            query(2, "SELECT 2", "trino"),
            "Cannot replace view due to loss of view dialects (replace.drop-dialect.allowed=false):\nPrevious dialects: [spark]\nNew dialects: [trino]",
        ),
        (two, "Invalid view version: Cannot add multiple queries for dialect spark"),
        (
            query(2, "SELECT 2", "spark").replace(r#""schema-id": 0"#, r#""schema-id": 4"#),
            "Cannot add version with unknown schema: 4",
        ),
        (
            query(2, "SELECT 2", "spark").replace(r#""schema-id": 0"#, r#""schema-id": -1"#),
            "Cannot set last added schema: no schema has been added",
        ),
        (
            r#"{"action": "set-current-view-version", "view-version-id": 9}"#.to_owned(),
            "Cannot set current version to unknown version: 9",
        ),
        (
            r#"{"action": "set-current-view-version", "view-version-id": -1}"#.to_owned(),
            "Cannot set last version id: no current version id has been set",
        ),
        (
            r#"{"action": "add-schema", "schema": {"type": "struct", "fields": [
                {"id": 1, "name": "a", "required": true, "type": "int"},
                {"id": 1, "name": "b", "required": true, "type": "int"}]}}"#
                .to_owned(),
            "Invalid schema: multiple fields for id 1: a, b",
        ),
        (r#"{"action": "assign-uuid", "uuid": "x"}"#.to_owned(), "Cannot reassign uuid"),
        (
            r#"{"action": "upgrade-format-version", "format-version": 0}"#.to_owned(),
            "Cannot downgrade v1 view to v0",
        ),
        (
            r#"{"action": "upgrade-format-version", "format-version": 23}"#.to_owned(),
            "Unsupported format version: 23",
        ),
        (
            r#"{"action": "set-properties", "updates": {"version.history.num-entries": "0"}}"#
                .to_owned(),
            "version.history.num-entries must be positive but was 0",
        ),
        (
            r#"{"action": "set-default-spec", "spec-id": 0}"#.to_owned(),
            "Cannot apply update set-default-spec to a view",
        ),
    ];
    for (updates, reason) in refusals {
        assert_eq!(refuse(&updates), reason);
    }
    let allowed =
        r#"{"action": "set-properties", "updates": {"replace.drop-dialect.allowed": "true"}}"#;
    let updates = format!("{allowed}, {}", query(2, "SELECT 2", "trino"));
    assert!(try_replace(&view(), &updates).unwrap().is_some());
}

#[test]
fn a_view_keeps_unknown_fields_and_checks_its_uuid() {
    let document =
        String::from_utf8(view()).unwrap().replacen('{', r#"{"flavour": {"a": 1.0},"#, 1);
    let updates = r#"{"action": "remove-properties", "removals": ["comment"]},
        {"action": "set-location", "location": "s3://lake/w"}"#;
    let found = json(&try_replace(document.as_bytes(), updates).unwrap().unwrap());
    assert_eq!(found["flavour"], serde_json::json!({"a": 1.0}));
    assert_eq!(
        (&found["location"], &found["properties"]),
        (&"s3://lake/w".into(), &serde_json::json!({}))
    );

    let other = document.replace(UUID, "y");
    let error = try_replace(other.as_bytes(), updates).unwrap_err();
    let wanted = format!("Requirement failed: view UUID does not match: expected y != {UUID}");
    assert_eq!(error, Error::Conflict(wanted));
}
