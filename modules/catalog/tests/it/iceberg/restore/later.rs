//! A restore keeps what later snapshots and running writers need.

use catalog_iceberg::state::moments::UNDO;
use serde_json::{Value, json};

use super::{CATALOG, DAY_US, TABLE, tagged, texts, warnings};
use crate::iceberg::client::{Client, NAMESPACES, ORDERS, TABLES, new_table, set, to_schema};

const MAPPING: &str = "schema.name-mapping.default";
const TAG: &str = "CREATE TAG m ON CATALOG lake";

fn field(id: i32, required: bool, kind: impl Into<Value>) -> Value {
    json!({ "id": id, "name": format!("c{id}"), "required": required, "type": kind.into() })
}

fn schema(fields: &[Value]) -> Value {
    json!({ "type": "struct", "fields": fields })
}

fn keyed(identifiers: &[i32], fields: &[Value]) -> Value {
    json!({ "type": "struct", "fields": fields, "identifier-field-ids": identifiers })
}

fn set_schema(client: &mut Client, schema: &Value) {
    client.done("POST", ORDERS, &json!({ "updates": to_schema(schema) }));
}

/// Restores the table, and returns it with the warnings. `EXPLAIN` must have the same warnings, and
/// a second restore must change nothing.
fn restore(client: &mut Client) -> (Value, String) {
    let (explained, restored) = (client.sql(&format!("EXPLAIN {TABLE}")), client.sql(TABLE));
    assert_eq!(warnings(&explained), warnings(&restored));
    assert_eq!(texts(&client.sql(TABLE))[0][0], "0");
    assert_eq!(
        client.content("lake")["shop.orders"]["refs"],
        client.content("lake@m")["shop.orders"]["refs"]
    );
    (client.table("shop.orders"), warnings(&restored).join("\n"))
}

fn current_schema(table: &Value) -> Value {
    let mut all = table["schemas"].as_array().unwrap().iter();
    let mut found = all.find(|one| one["schema-id"] == table["current-schema-id"]).unwrap().clone();
    found.as_object_mut().unwrap().remove("schema-id");
    found
}

/// Returns schema and warnings after a restore to `then`.
fn restored(then: &Value, since: &[Value]) -> (Value, String) {
    let mut client = Client::with_table();
    set_schema(&mut client, then);
    client.sql(TAG);
    since.iter().for_each(|schema| set_schema(&mut client, schema));
    let (table, warnings) = restore(&mut client);
    (current_schema(&table), warnings)
}

#[test]
fn no_field_gets_narrower_at_any_depth_even_if_it_was_dropped_since() {
    let nested = |required: bool, [whole, real, decimal]: [&str; 3]| {
        let list = json!({ "type": "list", "element-id": 6, "element-required": required,
            "element": schema(&[field(7, required, real), field(10, true, "int")]) });
        let map = json!({ "type": "map", "key-id": 8, "key": whole, "value-id": 9,
            "value-required": required, "value": decimal });
        schema(&[field(3, required, whole), field(4, false, list), field(5, false, map)])
    };
    let narrow = nested(true, ["int", "float", "decimal(5, 2)"]);
    let wide = nested(false, ["long", "double", "decimal(20, 2)"]);
    let since = [wide.clone(), schema(&[field(11, false, "int")])];
    for count in [1, 2] {
        let (found, warnings) = restored(&narrow, &since[..count]);
        assert_eq!(found, wide);
        assert!(warnings.contains("c3, c4.element.c7, c5.key, c5.value keeps its"), "{warnings}");
        assert!(warnings.contains("c3, c4.element, c4.element.c7, c5.value is optional"));
    }
    assert_eq!(restored(&wide, &[narrow]), (wide, String::new()));
}

#[test]
fn a_replaced_type_goes_back_with_a_warning() {
    let then = schema(&[field(3, true, "decimal(5, 2)"), field(4, true, "int")]);
    let since = schema(&[field(3, true, "decimal(9, 3)"), field(4, true, "string")]);
    let (found, warnings) = restored(&then, &[since]);
    assert_eq!(found, then);
    assert!(warnings.contains("column c3, c4 had another type"), "{warnings}");
}

#[test]
fn a_key_comes_back_whole_or_not_at_all_and_the_columns_of_a_later_one_stay() {
    let [three, four, five] = [3, 4, 5].map(|id| field(id, true, "int"));
    let then = keyed(&[3, 4], &[three.clone(), four.clone()]);
    assert_eq!(restored(&then, &[schema(&[three.clone(), four])]).0, then);
    let (found, warnings) = restored(&then, &[keyed(&[5], &[three.clone(), five])]);
    assert_eq!(found, schema(&[three, field(4, false, "int"), field(5, false, "int")]));
    assert!(warnings.contains("no identifier fields") && warnings.contains("c5 stays"));
}

#[test]
fn a_table_that_was_registered_again_gets_no_narrower() {
    let mut client = tagged();
    let file = client.pointer();
    client.write_rows("shop.orders");
    client.overwrite(&file);
    client.sql("ALTER TABLE lake.shop.orders DROP COLUMN id");
    client.sql(TABLE);
    let id = current_schema(&client.table("shop.orders"))["fields"][0].take();
    assert_eq!(id, json!({ "id": 1, "name": "id", "required": false, "type": "long" }));
}

#[test]
fn the_name_mapping_reads_the_files_of_both_times() {
    let mapping = |names: &[&str]| {
        let one = |(names, id): (&&str, i32)| {
            let names = Vec::from_iter(names.split_whitespace());
            json!({ "field-id": id, "names": names })
        };
        Value::from_iter(names.iter().zip(1..).filter(|(names, _)| !names.is_empty()).map(one))
    };
    let cases: [([&[&str]; 3], &str); 4] = [
        ([&[], &["id", "name"], &["id", "name"]], "keeps the names"),
        ([&[], &["key"], &["key id", "name"]], "keeps the names"),
        ([&["id", "name"], &["key", "", "note"], &["id key", "name", "note"]], "keeps the names"),
        ([&["id", "name"], &["id", "", "name"], &["id", "name"]], "do not cherry-pick"),
    ];
    for ([then, now, wanted], warning) in cases {
        let mut client = Client::with_table();
        if !then.is_empty() {
            client.done("POST", ORDERS, &set(json!({ MAPPING: mapping(then).to_string() })));
        }
        client.sql(TAG);
        client.done("POST", ORDERS, &set(json!({ MAPPING: mapping(now).to_string() })));
        let (table, warnings) = restore(&mut client);
        let found = table["properties"][MAPPING].as_str().unwrap();
        assert_eq!(serde_json::from_str::<Value>(found).unwrap(), mapping(wanted));
        assert!(warnings.contains(warning), "{warnings}");
    }
}

#[test]
fn a_warning_names_the_streaming_writers_whose_rows_go() {
    let mut client = Client::with_table();
    let stream = |client: &mut Client, name: &str, value: &str| {
        let mut commit = client.next_snapshot("shop.orders");
        commit["updates"][0]["snapshot"]["summary"][name] = value.into();
        client.done("POST", ORDERS, &commit);
    };
    stream(&mut client, "flink.job-id", "early");
    client.sql(TAG);
    stream(&mut client, "flink.job-id", "late");
    stream(&mut client, "kafka.connect.offsets.topic.sink", "{}");
    let (_, warnings) = restore(&mut client);
    let names = ": flink.job-id=late, kafka.connect.offsets.topic.sink";
    assert!(warnings.ends_with(names), "{warnings}");
}

#[test]
fn in_format_1_a_later_partition_field_stays_void() {
    let (mut client, mut table) = (Client::new(), new_table("orders"));
    client.sql("CREATE DATABASE lake.shop");
    table["properties"] = json!({ "format-version": "1" });
    client.done("POST", TABLES, &table);
    client.sql(TAG);
    super::content::partition_by(&mut client, 2, "name");
    let (table, _) = restore(&mut client);
    let void = json!([{ "name": "name", "transform": "void", "source-id": 2, "field-id": 1000 }]);
    assert_eq!((&table["partition-spec"], &table["default-spec-id"]), (&void, &json!(2)));
}

#[test]
fn a_database_comes_back_with_its_last_guards_also_after_days() {
    let mut client = tagged();
    client.sql("ALTER DATABASE lake.shop SET ('maintenance' = 'off', 'note' = 'x')");
    client.sql("DROP DATABASE lake.shop FORCE");
    client.pass(3 * DAY_US);
    assert_eq!(warnings(&client.sql(CATALOG)), ["shop: property maintenance stays as it is now"]);
    let shop = client.get(&format!("{NAMESPACES}/shop")).body["properties"].take();
    assert_eq!((&shop["maintenance"], &shop["note"]), (&json!("off"), &Value::Null));
    client.sql("DROP TAG m ON CATALOG lake");
    for _ in 0..2 {
        client.pass(8 * DAY_US);
    }
    assert_eq!(UNDO.iter(&client.harness.store).count(), 0);
}
