//! Changes of metadata that give stored rows other values, or hide new rows from the checks.

use super::*;

fn with_default(lake: &mut Lake, kind: &str, default: &Value) -> Vec<Value> {
    let mut schema = lake.metadata()["schemas"][0].take();
    let mut field = json!({ "id": 4, "name": "c", "type": kind, "required": false });
    if !default.is_null() {
        field["initial-default"] = default.clone();
    }
    let inner = json!({ "type": "struct", "fields": [field] });
    let outer = json!({ "id": 3, "name": "s", "type": inner, "required": false });
    schema["fields"].as_array_mut().unwrap().push(outer);
    to_schema(&schema).into()
}

#[test]
fn an_initial_default_keeps_its_value_in_any_spelling_unless_the_table_is_replaced() {
    for (kind, values) in [
        ("long", json!([50, 50, 5])),
        ("long", json!([null, null, 5])),
        ("long", json!([5, 5, null])),
        ("string", json!(["a", "a", "A"])),
        ("double", json!([1, 1.0, 1.000_000_1])),
        ("decimal(9,2)", json!(["10.00", "10", "1.00"])),
        ("date", json!(["2026-01-10", "2026-01-10", "2026-01-01"])),
        ("time", json!(["10:00:00", "10:00:00.000000", "10:00:00.000001"])),
    ] {
        let mut lake = Lake::new(3, false);
        lake.append(1);
        let [first, same, mut other] =
            [0, 1, 2].map(|at| with_default(&mut lake, kind, &values[at]));
        lake.client.done("POST", ORDERS, &json!({ "updates": first }));
        lake.client.done("POST", ORDERS, &json!({ "updates": same }));
        let (_, _, message) = lake.client.refused("POST", ORDERS, &json!({ "updates": other }));
        assert!(message.contains("initial default of column c"), "{values}: {message}");
        other.push(json!({ "action": "remove-snapshot-ref", "ref-name": "main" }));
        lake.client.done("POST", ORDERS, &json!({ "updates": other }));
    }
}

#[test]
fn a_name_mapping_that_moves_or_removes_a_name_has_an_unknown_verdict() {
    let mut lake = Lake::checked(false);
    lake.add(file(&[1], 0));
    for (first, second, verdict) in [
        ("id", "name", HOLDS),
        ("id key", "name", HOLDS),
        ("name key", "id", UNKNOWN),
        ("id", "name", UNKNOWN),
    ] {
        let field =
            |id, names: &str| json!({ "field-id": id, "names": Vec::from_iter(names.split(' ')) });
        let mapping = json!([field(1, first), field(2, second)]).to_string();
        assert_eq!(lake.verdict(&set(json!({ "schema.name-mapping.default": mapping }))), verdict);
    }
}

#[test]
fn who_ends_the_statistics_of_a_checked_column_needs_the_right_to_end_the_check() {
    let setting =
        |text| format!("ALTER TABLE lake.shop.orders SET ('write.metadata.metrics.{text}')");
    for blinding in
        ["default' = 'none", "column.id' = 'counts", "max-inferred-column-defaults' = '0"]
    {
        let Lake { mut client, .. } = Lake::checked(false);
        client.run_for_jack(&["GRANT WRITER ON CATALOG lake TO jack"]);
        assert_eq!(client.harness.text(&setting("column.name' = 'none")).unwrap().warnings, []);
        assert!(client.sql_refused(&setting(blinding)).contains("Access denied"));
        client.run_as_root(&[]);
        let reply = client.harness.text(&setting(blinding)).unwrap();
        assert!(reply.warnings[0].message.contains("cannot check the column id"));
    }
}

#[test]
fn a_shared_metadata_path_under_a_check_gets_a_warning() {
    let Lake { mut client, .. } = Lake::checked(false);
    client.create("other");
    let [_, second] = ["orders", "other"].map(|name| {
        let path = "('write.metadata.path' = 's3://bucket/lake/shared')";
        client.harness.text(&format!("ALTER TABLE lake.shop.{name} SET {path}")).unwrap()
    });
    assert!(format!("{second:?}").contains("cannot check the tables that share"), "{second:?}");
}
