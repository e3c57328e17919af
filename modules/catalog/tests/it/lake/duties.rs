//! Tests of the work that `ALTER TABLE` and `CREATE TABLE` do as an engine.

use quorate_guest::{Evaluation, Request};
use serde_json::{Value, json};

use super::{append, lake, metadata, post};
use crate::client::Client;

const MAPPING: &str = "schema.name-mapping.default";
const MAPPED: &str = r#"(id INT, n INT) PROPERTIES ('schema.name-mapping.default' =
    '[{"field-id":1,"names":["id"]},{"field-id":2,"names":["n"]}]')"#;

/// Returns a client whose current database has the table `orders` with this definition.
fn orders(definition: &str) -> Client {
    let mut client = lake();
    client.run("CREATE DATABASE lake.shop");
    client.run("USE lake.shop");
    client.run(&format!("CREATE TABLE orders {definition}"));
    client
}

fn alter(client: &mut Client, actions: &str) -> Value {
    client.run(&format!("ALTER TABLE orders {actions}"));
    metadata(client, "orders")
}

#[track_caller]
fn refused(client: &mut Client, actions: &str, reason: &str) {
    let failure = client.fail(&format!("ALTER TABLE orders {actions}"));
    assert!(failure.message.contains(reason), "{actions}: {failure}");
}

fn commit(client: &mut Client, updates: &Value) {
    post(client, "tables/orders", &json!({"requirements": [], "updates": updates}));
}

fn mapping(metadata: &Value) -> Value {
    serde_json::from_str(metadata["properties"][MAPPING].as_str().unwrap()).unwrap()
}

#[test]
fn the_name_mapping_follows_the_columns_in_the_same_commit() {
    let mut client = orders(MAPPED);
    append(&mut client, 1);
    let after =
        alter(&mut client, "RENAME COLUMN n TO amount, ADD COLUMN m MAP<INT, STRUCT<x INT>>");
    let value =
        json!({"field-id": 5, "names": ["value"], "fields": [{"field-id": 6, "names": ["x"]}]});
    let expected = json!([{"field-id": 1, "names": ["id"]}, {"field-id": 2, "names": ["n", "amount"]},
        {"field-id": 3, "names": ["m"], "fields": [{"field-id": 4, "names": ["key"]}, value]}]);
    assert_eq!(mapping(&after), expected);
    assert_eq!(after["metadata-log"].as_array().unwrap().len(), 2);
    assert_eq!(mapping(&alter(&mut client, "RENAME COLUMN amount TO n, DROP COLUMN m")), expected);
}

#[test]
fn a_name_that_files_may_have_for_another_column_is_refused() {
    let mut client = orders(MAPPED);
    append(&mut client, 1);
    for actions in [
        "RENAME COLUMN n TO amount, ADD COLUMN n INT",
        "DROP COLUMN n, ADD COLUMN N STRING",
        "DROP COLUMN n, RENAME COLUMN id TO n",
        "RENAME COLUMN n TO x, RENAME COLUMN id TO n, RENAME COLUMN x TO id",
    ] {
        refused(&mut client, actions, "files without field ids");
    }
    alter(&mut client, "DROP COLUMN n");
    refused(&mut client, "ADD COLUMN n INT", "files without field ids");
    let expected = json!([{"field-id": 1, "names": ["id"]}, {"field-id": 3, "names": ["n"]}]);
    let freed =
        format!(r#"SET ('{MAPPING}' = '[{{"field-id":1,"names":["id"]}}]'), ADD COLUMN n INT"#);
    assert_eq!(mapping(&alter(&mut client, &freed)), expected);
    assert_eq!(mapping(&alter(&mut orders(MAPPED), "DROP COLUMN n, ADD COLUMN n INT")), expected);
}

#[test]
fn a_table_with_rows_hands_a_name_from_one_column_to_another_with_a_warning() {
    let mut client = orders("(id INT, n INT)");
    append(&mut client, 1);
    let swap = "RENAME COLUMN n TO x, RENAME COLUMN id TO n, RENAME COLUMN x TO id";
    client.warns(&format!("ALTER TABLE orders {swap}"), "Trino");
    let mut client = orders("(id INT, n INT)");
    append(&mut client, 1);
    assert_eq!(client.run("ALTER TABLE orders RENAME COLUMN n TO old").warnings, []);
    client.warns("ALTER TABLE orders ADD COLUMN N BIGINT", "column[old]");
    assert_eq!(client.column("DESC orders", 0), ["id", "old", "N"]);
    assert_eq!(client.run("ALTER TABLE orders DROP COLUMN id, ADD COLUMN id INT").warnings, []);
}

#[test]
fn a_change_that_one_engine_cannot_follow_gives_a_warning() {
    let mut client =
        orders("(f FLOAT, d DECIMAL(5,2), e FLOAT) PROPERTIES ('format-version' = '1')");
    assert!(client.run("ALTER TABLE orders MODIFY COLUMN e DOUBLE").warnings.is_empty());
    let snapshot = json!({"snapshot-id": 1, "timestamp-ms": 1, "manifests": []});
    commit(&mut client, &json!([{"action": "add-snapshot", "snapshot": snapshot}]));
    for (actions, engine) in [
        ("MODIFY COLUMN f DOUBLE", Some("Trino")),
        ("MODIFY COLUMN d DECIMAL(18,2)", None),
        ("MODIFY COLUMN d DECIMAL(19,2)", Some("Trino")),
        ("SET ('format-version' = '2')", Some("DuckDB")),
        ("SET ('format-version' = '3')", Some("PyIceberg")),
    ] {
        let warnings = client.run(&format!("ALTER TABLE orders {actions}")).warnings;
        let named = warnings.first().and_then(|warning| warning.message.split(' ').next());
        assert_eq!(named, engine, "{actions}");
    }
}

#[test]
fn properties_of_columns_follow_them() {
    let mut client = orders(
        "(a INT, b INT, c INT, s ARRAY<STRUCT<x INT>>) PROPERTIES (
        'write.metadata.metrics.column.a' = 'full', 'write.metadata.metrics.column.b' = 'none',
        'write.metadata.metrics.column.c' = 'counts', 'write.metadata.metrics.column.s.x' = 'full',
        'write.parquet.bloom-filter-fpp.column.s.element.x' = '0.1',
        'write.orc.bloom.filter.columns' = 'a, c')",
    );
    let swap = "RENAME COLUMN a TO x, RENAME COLUMN b TO a, RENAME COLUMN x TO b";
    let after = alter(
        &mut client,
        &format!("{swap}, DROP COLUMN c, ADD COLUMN c INT, RENAME COLUMN s TO t"),
    );
    let expected = json!({
        "write.metadata.metrics.column.a": "none",
        "write.metadata.metrics.column.b": "full",
        "write.metadata.metrics.column.t.x": "full",
        "write.parquet.bloom-filter-fpp.column.t.element.x": "0.1",
        "write.orc.bloom.filter.columns": "b",
        "write.parquet.compression-codec": "zstd",
    });
    assert_eq!(after["properties"], expected);
}

#[test]
fn a_column_that_the_layout_needs_cannot_be_dropped() {
    let mut client = orders(
        "(id INT, p INT, o INT, k STRUCT<x INT NOT NULL> NOT NULL, v INT) PRIMARY KEY (k.x) \
         PARTITION BY p, void(v) ORDER BY (o) PROPERTIES ('format-version' = '1')",
    );
    refused(&mut client, "DROP COLUMN k", "primary key");
    refused(&mut client, "MODIFY COLUMN k STRUCT<x INT> NULL", "primary key");
    refused(&mut client, "DROP COLUMN p", "the partition spec");
    refused(&mut client, "DROP COLUMN v", "the partition spec");
    refused(&mut client, "DROP COLUMN o", "sort order");
    let updates = json!([{"action": "add-spec", "spec": {"fields": []}},
        {"action": "set-default-spec", "spec-id": -1},
        {"action": "add-sort-order", "sort-order": {"order-id": 0, "fields": []}},
        {"action": "set-default-sort-order", "sort-order-id": -1}]);
    commit(&mut client, &updates);
    refused(&mut client, "DROP COLUMN p", "an earlier partition spec");
    alter(&mut client, "DROP COLUMN o");
    client.harness.time_us += 4 * 86_400_000_000;
    commit(&mut client, &json!([{"action": "remove-partition-specs", "spec-ids": [0]}]));
    alter(&mut client, "DROP COLUMN p");
}

#[test]
fn no_column_is_dropped_while_equality_deletes_may_compare_it() {
    let mut client = orders("(id INT, n INT)");
    let snapshot = json!({"snapshot-id": 1, "sequence-number": 1, "timestamp-ms": 1_767_268_801_000_i64,
        "manifest-list": "s3://bucket/lake/1.avro",
        "summary": {"operation": "overwrite", "total-equality-deletes": "2"}});
    let updates = json!([{"action": "add-snapshot", "snapshot": snapshot},
        {"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": 1}]);
    commit(&mut client, &updates);
    refused(&mut client, "DROP COLUMN n", "equality deletes");
    alter(&mut client, "RENAME COLUMN n TO m");
    append(&mut client, 2);
    alter(&mut client, "DROP COLUMN m");
}

#[test]
fn new_names_differ_from_those_of_columns_and_partition_fields_in_more_than_case() {
    let mut client = orders("(größe INT, p INT, ts DATETIME) PARTITION BY p, day(ts)");
    alter(&mut client, "RENAME COLUMN p TO q, RENAME COLUMN GRÖßE TO Größe");
    for (actions, reason) in [
        ("ADD COLUMN GRÖßE INT", "Duplicate"),
        ("ADD COLUMN s STRUCT<x INT, X INT>", "Duplicate"),
        ("ADD COLUMN TS_DAY INT", "partition field"),
        ("ADD COLUMN p INT", "partition field"),
        ("RENAME COLUMN ts TO ts_day", "partition field"),
        ("ADD COLUMN `$path` STRING", "hidden column"),
    ] {
        refused(&mut client, actions, reason);
    }
    alter(&mut client, "RENAME COLUMN q TO p");
    for partition in ["day(a)", "(bucket(a, 4) AS a)"] {
        let create = format!("CREATE TABLE t (a DATE, A_DAY INT) PARTITION BY {partition}");
        assert!(client.fail(&create).message.contains("partition field"), "{create}");
    }

    let field =
        |id: i32, name: &str| json!({"id": id, "name": name, "required": false, "type": "int"});
    let schema =
        json!({"type": "struct", "fields": [field(1, "ab"), field(2, "AB"), field(3, "c")]});
    post(&mut client, "tables", &json!({"name": "t", "schema": schema}));
    assert!(client.fail("ALTER TABLE t DROP COLUMN Ab").message.contains("ambiguous"));
    client.run("ALTER TABLE t DROP COLUMN AB");
    assert_eq!(client.column("DESC t", 0), ["ab", "c"]);
}

#[test]
fn values_that_engines_cannot_parse_are_refused() {
    let mut client = orders("(id INT)");
    for (key, value) in [
        ("file_format", "csv"),
        ("write.parquet.compression-codec", "zip"),
        ("read.split.target-size", "128MB"),
        ("commit.retry.num-retries", "-1"),
        ("write.delete.mode", "mor"),
        ("write.metadata.metrics.default", "truncate(0)"),
        ("write.metadata.metrics.column.nothing", "full"),
        ("write.parquet.bloom-filter-fpp.column.id", "1"),
        ("format-version", "new"),
        (MAPPING, "{"),
        (MAPPING, r#"[{"field-id":2,"names":["later"]}]"#),
        (MAPPING, r#"[{"field-id":1,"names":["a"]},{"names":["a"]}]"#),
    ] {
        let property = format!("('{key}' = '{value}')");
        assert_eq!(client.code(&format!("ALTER TABLE orders SET {property}")), 1064, "{property}");
        assert_eq!(client.code(&format!("CREATE TABLE t (id INT) PROPERTIES {property}")), 1064);
    }
    let deep = format!("{}INT{}", "STRUCT<a ".repeat(35), ">".repeat(35));
    refused(&mut client, &format!("ADD COLUMN s {deep}"), "nested");
    assert!(client.fail(&format!("CREATE TABLE t (s {deep})")).message.contains("nested"));
}

#[test]
fn defaults_and_new_types_come_with_format_version_three() {
    let mut client = orders("(id INT, ts TIMESTAMPTZ)");
    refused(&mut client, "ADD COLUMN n INT DEFAULT 1", "format version 3");
    refused(&mut client, "ADD COLUMN v VARIANT", "v3");
    let after =
        alter(&mut client, "ADD COLUMN n INT NOT NULL DEFAULT 1, SET ('format-version' = '3')");
    assert_eq!(
        (&after["format-version"], after["properties"].get("format-version")),
        (&json!(3), None)
    );
    alter(
        &mut client,
        "MODIFY COLUMN n BIGINT NOT NULL DEFAULT 2, MODIFY COLUMN ts DATETIME COMMENT 'x'",
    );
    let text = client.create_table("orders");
    assert!(text.contains("`n` bigint(20) NOT NULL DEFAULT 2 INITIAL 1"), "{text}");
    assert!(text.contains("`ts` timestamptz NULL COMMENT 'x'"), "{text}");
    refused(&mut client, "MODIFY COLUMN n BIGINT DEFAULT 2 INITIAL 2", "older rows");
    refused(&mut client, "MODIFY COLUMN ts TIMESTAMP_NS", "timestamptz to timestamp_ns");
    refused(&mut client, "ADD COLUMN m INT NOT NULL DEFAULT 1 INITIAL NULL", "older rows");
    refused(&mut client, "ADD COLUMN m INT DEFAULT 'x'", "Invalid default");
    refused(&mut client, "SET ('format-version' = '2')", "downgrade");
}

#[test]
fn a_statement_that_an_engine_overtakes_is_evaluated_again() {
    let mut client = orders("(id INT, n INT)");
    let rename = Request::Text("ALTER TABLE orders RENAME COLUMN n TO amount");
    let Ok(Evaluation::Write(late)) = client.harness.evaluate(rename) else { panic!() };
    let set = json!({MAPPING: r#"[{"field-id":2,"names":["n"]}]"#});
    commit(&mut client, &json!([{"action": "set-properties", "updates": set}]));
    assert_eq!(client.harness.write(&late).unwrap_err().code, 1020);
    let after = alter(&mut client, "RENAME COLUMN n TO amount");
    assert_eq!(mapping(&after), json!([{"field-id": 2, "names": ["n", "amount"]}]));
}
