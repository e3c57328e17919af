//! New tables, created at once or staged.

use super::*;

#[test]
fn a_new_table_has_the_document_of_the_reference_implementation() {
    let found = json(&orders());
    let wanted = serde_json::json!({
        "format-version": 2,
        "table-uuid": UUID,
        "location": LOCATION,
        "last-sequence-number": 0,
        "last-updated-ms": NOW,
        "last-column-id": 3,
        "current-schema-id": 0,
        "schemas": [{"type": "struct", "schema-id": 0, "identifier-field-ids": [1], "fields": [
            {"id": 1, "name": "id", "required": true, "type": "long"},
            {"id": 2, "name": "time", "required": false, "type": "timestamptz", "doc": "when"},
            {"id": 3, "name": "price", "required": false, "type": "decimal(10, 2)"},
        ]}],
        "default-spec-id": 0,
        "partition-specs": [{"spec-id": 0, "fields": [
            {"name": "time_day", "transform": "day", "source-id": 2, "field-id": 1000},
        ]}],
        "last-partition-id": 1000,
        "default-sort-order-id": 0,
        "sort-orders": [{"order-id": 0, "fields": []}],
        "properties": {"owner": "ann", "write.parquet.compression-codec": "zstd"},
        "current-snapshot-id": -1,
        "refs": {},
        "snapshots": [],
        "statistics": [],
        "partition-statistics": [],
        "snapshot-log": [],
        "metadata-log": [],
    });
    assert_eq!(found, wanted);
}

#[test]
fn fields_get_new_numbers_level_by_level() {
    let document = create(
        r#"{"name": "t", "schema": {"type": "struct", "identifier-field-ids": [40], "fields": [
            {"id": 10, "name": "point", "required": true, "type": {"type": "struct", "fields": [
                {"id": 40, "name": "x", "required": true, "type": "int"}]}},
            {"id": 20, "name": "tags", "required": false, "type": {"type": "map",
                "key-id": 50, "key": "string", "value-id": 60, "value-required": false,
                "value": {"type": "list", "element-id": 70, "element": "int",
                          "element-required": true}}},
            {"id": 30, "name": "last", "required": false, "type": "string"}]},
        "partition-spec": {"fields": [
            {"source-id": 40, "transform": "bucket[4]", "name": "b"},
            {"source-id": 30, "transform": "truncate[2]", "name": "t"}]},
        "write-order": {"order-id": 7, "fields": [{"source-id": 30, "transform": "identity",
            "direction": "desc", "null-order": "nulls-last"}]}}"#,
    );
    let found = json(&document.unwrap());
    let schema = &found["schemas"][0];
    assert_eq!(schema["identifier-field-ids"], serde_json::json!([4]));
    let fields = schema["fields"].as_array().unwrap();
    let ids: Vec<_> = fields.iter().map(|field| field["id"].as_i64().unwrap()).collect();
    assert_eq!(ids, [1, 2, 3]);
    assert_eq!(fields[0]["type"]["fields"][0]["id"], 4);
    assert_eq!(
        (&fields[1]["type"]["key-id"], &fields[1]["type"]["value-id"]),
        (&5.into(), &6.into())
    );
    assert_eq!(fields[1]["type"]["value"]["element-id"], 7);
    assert_eq!(found["last-column-id"], 7);

    let spec = &found["partition-specs"][0]["fields"];
    assert_eq!((&spec[0]["source-id"], &spec[0]["field-id"]), (&4.into(), &1000.into()));
    assert_eq!((&spec[1]["source-id"], &spec[1]["field-id"]), (&3.into(), &1001.into()));
    assert_eq!(found["last-partition-id"], 1001);
    assert_eq!(
        (&found["default-sort-order-id"], &found["sort-orders"][0]["order-id"]),
        (&1.into(), &1.into())
    );
    assert_eq!(found["sort-orders"][0]["fields"][0]["source-id"], 3);
}

#[test]
fn the_property_format_version_chooses_the_version_and_is_not_stored() {
    let old = json(&orders_of_version(1));
    assert_eq!(old["format-version"], 1);
    assert_eq!(old["schema"], old["schemas"][0], "readers of version 1 want the schema alone");
    assert_eq!(old["partition-spec"], old["partition-specs"][0]["fields"]);
    assert_eq!(old.get("last-sequence-number"), None);

    let new = json(&orders_of_version(3));
    assert_eq!(new["format-version"], 3);
    assert_eq!(new["next-row-id"], 0);
    assert_eq!(new["current-snapshot-id"], Value::Null);
    assert_eq!(new["properties"].get("format-version"), None);
}

#[test]
fn invalid_tables_are_refused_with_the_reason() {
    let variant = ORDERS.replace("decimal(10,2)", "variant");
    let refusals = [
        (ORDERS.replace("\"long\"", "\"lang\""), "Cannot parse type string to primitive: lang"),
        (ORDERS.replace("decimal(10,2)", "decimal(39,2)"), "decimal(39,2)"),
        (variant, "Invalid type for price: variant is not supported until v3"),
        (ORDERS.replace("\"price\"", "\"id\""), "multiple fields for name id: 1 and 3"),
        (ORDERS.replace("\"id\": 3", "\"id\": 2"), "multiple fields for id 2"),
        (
            ORDERS.replace("[1]", "[3]"),
            "Cannot add field price as an identifier field: not a required field",
        ),
        (ORDERS.replace("[1]", "[9]"), "Cannot add fieldId 9 as an identifier field"),
        (
            ORDERS.replace("\"source-id\": 2", "\"source-id\": 9"),
            "Cannot find source column with id 9",
        ),
        (
            ORDERS.replace("\"source-id\": 2", "\"source-id\": 1"),
            "Invalid source type long for transform: day",
        ),
        (ORDERS.replace("\"day\"", "\"bucket[0]\""), "Invalid number of buckets: 0 (must be > 0)"),
        (ORDERS.replace("time_day", "price"), "sourced from different field in schema: price"),
        (ORDERS.replace("owner", "format-version"), "Invalid format-version: ann"),
        (
            ORDERS.replace("\"owner\": \"ann\"", "\"format-version\": \"4\""),
            "Unsupported format version: v4 (supported: v3)",
        ),
        (ORDERS.replace("owner", "commit.retry.num-retries"), "must have integer value"),
        (ORDERS.replace("owner", "write.metadata.metrics.column.x"), "could not find column x"),
        (
            ORDERS.replace("owner", "encryption.key-id"),
            "Invalid properties for v2: [encryption.key-id]",
        ),
        (ORDERS.replace("\"name\": \"orders\",", ""), "Cannot parse missing field: name"),
        (
            ORDERS.replace("\"name\": \"orders\"", "\"name\": 7"),
            "Cannot parse field name: invalid type",
        ),
    ];
    for (request, reason) in refusals {
        let error = create(&request).unwrap_err();
        assert!(error.message().contains(reason), "{reason}: {error}");
    }
}

/// The updates of a Java client at the end of a staged creation.
fn staged() -> String {
    let (add, main) = (snapshot(5, None, 1, 0), branch("main", 5));
    format!(
        r#"{{"requirements": [{{"type": "assert-create"}}], "updates": [
        {{"action": "assign-uuid", "uuid": "00000000-0000-0000-0000-000000000001"}},
        {{"action": "upgrade-format-version", "format-version": 3}},
        {{"action": "add-schema", "last-column-id": 1, "schema": {{"type": "struct", "schema-id": 0,
            "fields": [{{"id": 1, "name": "id", "required": true, "type": "long"}}]}}}},
        {{"action": "set-current-schema", "schema-id": -1}},
        {{"action": "add-spec", "spec": {{"spec-id": 0, "fields": [
            {{"name": "id_b", "transform": "bucket[4]", "source-id": 1, "field-id": 1000}}]}}}},
        {{"action": "set-default-spec", "spec-id": -1}},
        {{"action": "add-sort-order", "sort-order": {{"order-id": 0, "fields": []}}}},
        {{"action": "set-default-sort-order", "sort-order-id": -1}},
        {{"action": "set-location", "location": "s3://lake/staged/"}},
        {{"action": "set-properties", "updates": {{"a": "b"}}}}, {add}, {main}]}}"#
    )
}

#[test]
fn a_commit_ends_a_staged_creation() {
    let body = staged();
    let commit = Commit::parse(body.as_bytes()).unwrap();
    assert!(commit.creates());
    let table = commit.create(LOCATION, UUID, NOW, Default::default()).unwrap();
    table.check().unwrap();
    assert_eq!(table.uuid.as_deref(), Some("00000000-0000-0000-0000-000000000001"));
    assert_eq!((table.format_version, table.location.as_str()), (3, "s3://lake/staged"));
    assert_eq!((table.last_column_id, table.last_partition_id), (1, 1000));
    assert_eq!((table.current_snapshot_id, table.next_row_id), (Some(5), 10));
    assert_eq!(table.metadata_log.len(), 0);
    assert_eq!(table.properties.len(), 1, "the client has already seen the defaults");
}

/// PyIceberg cannot read such a table.
#[test]
fn a_table_without_a_true_uuid_is_refused() {
    let body = staged().replace("00000000-0000", "x");
    let error = Commit::parse(body.as_bytes())
        .unwrap()
        .create(LOCATION, UUID, NOW, Default::default())
        .unwrap_err();
    assert_eq!(error.message(), "Cannot set uuid: it is no UUID");
}

#[test]
fn a_creation_without_details_gets_defaults() {
    let body = r#"{"requirements": [{"type": "assert-create"}], "updates": [
        {"action": "add-schema", "schema": {"type": "struct", "fields": []}}]}"#;
    let table = Commit::parse(body.as_bytes())
        .unwrap()
        .create("s3://lake/t/", UUID, NOW, Default::default())
        .unwrap();
    assert_eq!((table.uuid.as_deref(), table.location.as_str()), (Some(UUID), "s3://lake/t"));
    assert_eq!((table.partition_specs.len(), table.sort_orders.len()), (1, 1));
    assert_eq!(table.format_version, 2);
    table.check().unwrap();
}

#[test]
fn a_staged_table_must_not_exist_yet() {
    let (body, existing) = (staged(), orders());
    let commit = Commit::parse(body.as_bytes()).unwrap();
    let error = commit.change(&Table::parse(&existing).unwrap(), "", NOW).unwrap_err();
    assert_eq!(error, Error::Conflict("Requirement failed: table already exists".to_owned()));

    let other = body.replace("[{\"type\": \"assert-create\"}]", "[{\"type\": \"assert-create\"}, {\"type\": \"assert-default-spec-id\", \"default-spec-id\": 0}]");
    let error = Commit::parse(other.as_bytes())
        .unwrap()
        .create("", UUID, NOW, Default::default())
        .unwrap_err();
    assert!(error.message().starts_with("Invalid create requirements"), "{error}");
}
