//! Updates of schemas, partition specs, sort orders, properties, and the table itself.

use super::*;

/// Returns the update that adds a schema: the columns of the table, and one more.
fn schema_with(id: i32, name: &str, kind: &str) -> String {
    format!(
        r#"{{"action": "add-schema", "schema": {{"type": "struct", "schema-id": 77,
            "identifier-field-ids": [1], "fields": [
            {{"id": 1, "name": "id", "required": true, "type": "long"}},
            {{"id": 2, "name": "time", "required": false, "type": "timestamptz", "doc": "when"}},
            {{"id": 3, "name": "price", "required": false, "type": "decimal(10, 2)"}},
            {{"id": {id}, "name": "{name}", "required": false, "type": "{kind}"}}]}}}}"#
    )
}

const USE_SCHEMA: &str = r#"{"action": "set-current-schema", "schema-id": -1}"#;
const USE_SPEC: &str = r#"{"action": "set-default-spec", "spec-id": -1}"#;
const USE_ORDER: &str = r#"{"action": "set-default-sort-order", "sort-order-id": -1}"#;

#[test]
fn a_new_schema_gets_the_next_id_and_an_equal_one_the_old_id() {
    let first = change(&orders(), &format!("{}, {USE_SCHEMA}", schema_with(4, "note", "string")));
    let found = json(&first);
    assert_eq!((&found["current-schema-id"], &found["last-column-id"]), (&1.into(), &4.into()));
    assert_eq!(found["schemas"][1]["schema-id"], 1);

    let back = change(&first, r#"{"action": "set-current-schema", "schema-id": 0}"#);
    let again = change(&back, &format!("{}, {USE_SCHEMA}", schema_with(4, "note", "string")));
    let found = json(&again);
    assert_eq!(found["current-schema-id"], 1);
    assert_eq!(found["schemas"].as_array().unwrap().len(), 2);
    assert_eq!(try_change(&again, &schema_with(4, "note", "string")), Ok(None));
}

#[test]
fn schemas_that_clients_could_not_use_are_refused() {
    let refusals = [
        (USE_SCHEMA.to_owned(), "Cannot set last added schema: no schema has been added"),
        (USE_SCHEMA.replace("-1", "5"), "Cannot set current schema to unknown schema: 5"),
        (schema_with(3, "note", "int"), "multiple fields for id 3"),
        (schema_with(4, "note", "timestamp_ns"), "timestamp_ns is not supported until v3"),
        // A partition field of another column has this name.
        (
            format!("{}, {USE_SCHEMA}", schema_with(4, "time_day", "int")),
            "sourced from different field in schema: time_day",
        ),
    ];
    for (updates, reason) in refusals {
        let message = refusal(&orders(), &updates);
        assert!(message.contains(reason), "{reason}: {message}");
    }
    let dropped = r#"{"action": "add-schema", "schema": {"type": "struct", "fields": []}}"#;
    let message = refusal(&orders(), &format!("{dropped}, {USE_SCHEMA}"));
    assert_eq!(message, "Cannot find source column for partition field: 1000: time_day: day(2)");
}

#[test]
fn columns_may_have_defaults_from_version_3_on() {
    let default = schema_with(4, "n", "int").replace("\"int\"", "\"int\", \"initial-default\": 7");
    let message = refusal(&orders(), &default);
    assert!(message.contains("Invalid initial default for n"), "{message}");
    let found = json(&change(&orders_of_version(3), &default));
    assert_eq!(found["schemas"][1]["fields"][3]["initial-default"], 7);
}

/// Returns the update that adds a partition spec with one field.
fn spec(transform: &str, source: i32, name: &str, id: Option<i32>) -> String {
    let id = id.map(|id| format!(r#""field-id": {id},"#)).unwrap_or_default();
    format!(
        r#"{{"action": "add-spec", "spec": {{"spec-id": 9, "fields": [
            {{{id} "source-id": {source}, "transform": "{transform}", "name": "{name}"}}]}}}}"#
    )
}

#[test]
fn partition_fields_keep_their_numbers() {
    let first = change(&orders(), &format!("{}, {USE_SPEC}", spec("bucket[4]", 1, "b", None)));
    let found = json(&first);
    assert_eq!((&found["default-spec-id"], &found["last-partition-id"]), (&1.into(), &1001.into()));
    assert_eq!(found["partition-specs"][1]["fields"][0]["field-id"], 1001);

    let renamed = change(&first, &format!("{}, {USE_SPEC}", spec("day", 2, "d", None)));
    let found = json(&renamed);
    assert_eq!(
        found["partition-specs"][2]["fields"][0]["field-id"], 1000,
        "equal but for its name"
    );
    assert_eq!(found["last-partition-id"], 1001);

    let back = change(&renamed, &format!("{}, {USE_SPEC}", spec("day", 2, "time_day", Some(1000))));
    assert_eq!(json(&back)["default-spec-id"], 0);
    let removed = change(&back, r#"{"action": "remove-partition-specs", "spec-ids": [1, 2, 8]}"#);
    assert_eq!(json(&removed)["partition-specs"].as_array().unwrap().len(), 1);
}

#[test]
fn partition_specs_that_clients_could_not_use_are_refused() {
    let refusals = [
        (USE_SPEC.to_owned(), "Cannot set last added spec: no spec has been added"),
        (USE_SPEC.replace("-1", "5"), "Cannot set default partition spec to unknown spec: 5"),
        (
            spec("day", 9, "d", None),
            "Cannot find source column for partition field: 1001: d: day(9)",
        ),
        (spec("hour", 3, "d", None), "Invalid source type decimal(10, 2) for transform: hour"),
        (spec("day", 2, "", None), "Cannot use empty partition name"),
        (spec("day", 2, "price", None), "sourced from different field in schema: price"),
    ];
    for (updates, reason) in refusals {
        let message = refusal(&orders(), &updates);
        assert!(message.contains(reason), "{reason}: {message}");
    }
    let message = refusal(&orders_of_version(1), &spec("bucket[2]", 1, "b", Some(1001)));
    assert!(
        message.starts_with("Spec does not use sequential IDs that are required in v1"),
        "{message}"
    );
}

/// Returns the update that adds a sort order with one field.
fn order(transform: &str, source: i32) -> String {
    format!(
        r#"{{"action": "add-sort-order", "sort-order": {{"order-id": 4, "fields": [
            {{"source-id": {source}, "transform": "{transform}", "direction": "asc",
              "null-order": "nulls-first"}}]}}}}"#
    )
}

#[test]
fn sort_orders_count_from_one_because_zero_is_unsorted() {
    let sorted = change(&orders(), &format!("{}, {USE_ORDER}", order("identity", 1)));
    assert_eq!(json(&sorted)["default-sort-order-id"], 1);
    let unsorted = r#"{"action": "add-sort-order", "sort-order": {"order-id": 0, "fields": []}}"#;
    let back = change(&sorted, &format!("{unsorted}, {USE_ORDER}"));
    assert_eq!(json(&back)["default-sort-order-id"], 0);
    let again = change(&back, &format!("{}, {USE_ORDER}", order("identity", 1)));
    assert_eq!(json(&again)["default-sort-order-id"], 1);
    assert_eq!(json(&again)["sort-orders"].as_array().unwrap().len(), 2);

    assert_eq!(
        refusal(&orders(), USE_ORDER),
        "Cannot set last added sort order: no sort order has been added"
    );
    let message = refusal(&orders(), &order("year", 1));
    assert_eq!(message, "Invalid source type long for transform: year");
    let message = refusal(&orders(), &order("identity", 8));
    assert_eq!(message, "Cannot find source column for sort field: identity(8) ASC NULLS FIRST");
}

#[test]
fn the_format_version_only_goes_up() {
    let upgrade = |version: i32| {
        format!(r#"{{"action": "upgrade-format-version", "format-version": {version}}}"#)
    };
    assert_eq!(refusal(&orders(), &upgrade(1)), "Cannot downgrade v2 table to v1");
    assert_eq!(
        refusal(&orders(), &upgrade(4)),
        "Cannot upgrade table to unsupported format version: v4 (supported: v3)"
    );
    assert_eq!(try_change(&orders(), &upgrade(2)), Ok(None));
    let found = json(&change(&append(&orders(), 5), &upgrade(3)));
    assert_eq!((&found["format-version"], &found["next-row-id"]), (&3.into(), &0.into()));
}

#[test]
fn the_uuid_never_changes() {
    let assign = |uuid: &str| format!(r#"{{"action": "assign-uuid", "uuid": "{uuid}"}}"#);
    assert_eq!(refusal(&orders(), &assign("other")), "Cannot reassign uuid");
    assert_eq!(try_change(&orders(), &assign(UUID)), Ok(None));
}

#[test]
fn properties_and_location_change_with_the_names_of_old_and_new_clients() {
    let found = json(&change(
        &orders(),
        r#"{"action": "set-properties", "updates": {"a": "1", "b": "2"}},
           {"action": "set-properties", "updated": {"c": "3"}},
           {"action": "remove-properties", "removals": ["a", "unknown"]},
           {"action": "remove-properties", "removed": ["owner"]},
           {"action": "set-location", "location": "s3://lake/moved//"}"#,
    ));
    let wanted = serde_json::json!({"b": "2", "c": "3", "write.parquet.compression-codec": "zstd"});
    assert_eq!(found["properties"], wanted);
    assert_eq!(found["location"], "s3://lake/moved");
    let message = refusal(&orders(), r#"{"action": "set-properties", "updates": {"a": 1}}"#);
    assert!(message.starts_with("Cannot parse field updates"), "{message}");
}

#[test]
fn the_log_of_documents_is_limited_by_a_property() {
    let set = |value: i32| {
        format!(
            r#"{{"action": "set-properties", "updates": {{"write.metadata.previous-versions-max": "{value}"}}}}"#
        )
    };
    let mut document = orders();
    for _ in 0..4 {
        document = change(&document, &set(3));
    }
    let table = Table::parse(&document).unwrap();
    assert_eq!(table.metadata_log.len(), 3);
    let document = change(&document, &set(0));
    let log = json(&document)["metadata-log"].clone();
    let time = NOW + 4000;
    assert_eq!(
        log,
        serde_json::json!([{"timestamp-ms": time, "metadata-file": "s3://lake/old.json"}])
    );
}

#[test]
fn the_time_of_the_last_change_never_runs_backwards() {
    let document = orders();
    let body = r#"{"updates": [{"action": "set-properties", "updates": {"a": "b"}}]}"#;
    let table = Table::parse(&document).unwrap();
    let commit = Commit::parse(body.as_bytes()).unwrap();
    let changed = commit.change(&table, "", NOW - 5000).unwrap().unwrap();
    assert_eq!(changed.last_updated_ms, NOW);
}
