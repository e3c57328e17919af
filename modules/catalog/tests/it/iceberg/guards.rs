//! Changes that would cost a table its rows, its keys or its readers.

use catalog_iceberg::state::command::Action;
use catalog_iceberg::state::keys::{DEFINITIONS, WAREHOUSES};
use catalog_shared::model::Ref;
use serde_json::{Value, json};

use super::client::{
    Client, LAKE, ORDERS, REGISTER, TABLES, append, logged, new_table, placed, set, snapshot,
    update,
};
use super::folders::{client, moved, opened};

/// Stores an edited document of `orders`, and returns the request that replaces the table by it.
fn edited(client: &mut Client, edit: impl FnOnce(&mut Value)) -> Value {
    let mut metadata = client.get(ORDERS).body["metadata"].clone();
    edit(&mut metadata);
    let file = format!("{LAKE}/edited.json");
    client.harness.documents.put(&file, metadata.to_string());
    json!({ "name": "orders", "metadata-location": file, "overwrite": true })
}

#[test]
fn a_chosen_folder_has_the_time_of_its_first_choice() {
    let mut client = Client::with_table();
    let chosen = |client: &Client| -> Vec<_> {
        let rows = client.harness.rows("quorate.warehouse_folders", &[]).unwrap();
        let times = rows.into_iter().map(|row| row[6].clone());
        times.filter(|time| *time != quorate_guest::Value::Null).collect()
    };
    let inside = format!("{}/rows", client.get(ORDERS).text("/metadata/location"));
    client.done("POST", ORDERS, &set(json!({ "write.data.path": inside })));
    assert_eq!(chosen(&client), []);
    let table = placed("t", &format!("{LAKE}/sales.db"));
    client.done("POST", TABLES, &table);
    let first = chosen(&client);
    client.run_as_root(&["DROP TABLE lake.shop.t"]);
    client.harness.time_us += 5_000_000;
    client.done("POST", TABLES, &table);
    assert_eq!(chosen(&client), [first[0].clone(), first[0].clone()]);
    client.done("POST", ORDERS, &set(json!({ "write.data.path": format!("{LAKE}/raw") })));
    assert_eq!(chosen(&client).len(), 3);
    client.check();
}

#[test]
fn only_a_reader_of_a_dropped_table_registers_it() {
    let mut client = Client::with_table();
    let file = client.create("secret").body["metadata-location"].clone();
    client.run_for_jack(&[
        "GRANT CREATE TABLE ON DATABASE lake.shop TO USER jack",
        "GRANT ALL ON TABLE lake.shop.orders TO USER jack",
        "DROP TABLE lake.shop.secret",
    ]);
    for name in ["orders", "other", "secret"] {
        let body = json!({ "name": name, "metadata-location": file, "overwrite": true });
        assert!(client.refused("POST", REGISTER, &body).2.contains("overlaps"), "{name}");
    }
    client.run_for_jack(&["GRANT SELECT ON ALL TABLES IN DATABASE lake.shop TO USER jack"]);
    client.done("POST", REGISTER, &json!({ "name": "other", "metadata-location": file }));
    client.check();
}

#[test]
fn with_keys_a_database_moves_only_to_its_own_folders() {
    let mut client = client();
    let to = |name: &str| format!("ALTER DATABASE lake.shop SET ('location' = '{LAKE}/{name}')");
    client.run_for_jack(&["GRANT ALTER ON DATABASE lake.shop TO USER jack", &to("given")]);
    assert!(client.harness.text(&to("hive")).unwrap_err().message.contains("Access denied"));
    for name in ["shop", "given"] {
        client.harness.text(&to(name)).unwrap();
    }
}

#[test]
fn stored_objects_have_the_types_of_the_specification() {
    let mut client = Client::with_table();
    client.append("orders", None, 1);
    let blob = json!({ "type": "t", "snapshot-id": 1, "sequence-number": 1, "fields": [1] });
    let good = json!({
        "snapshot-id": 1, "statistics-path": "s3://s", "file-size-in-bytes": 1,
        "file-footer-size-in-bytes": 1, "blob-metadata": [blob],
    });
    let commit = |file: &Value| update(json!({ "action": "set-statistics", "statistics": file }));
    for (name, value) in [
        ("blob-metadata", json!([{}])),
        ("blob-metadata", json!([7])),
        ("key-metadata", json!(5)),
        ("snapshot-id", json!(2)),
    ] {
        let mut file = good.clone();
        file[name] = value;
        let status = if name == "snapshot-id" { 409 } else { 400 };
        assert_eq!(client.refused("POST", ORDERS, &commit(&file)).0, status, "{file}");
        if name != "snapshot-id" {
            let body = edited(&mut client, |table| table["statistics"] = json!([file]));
            assert_eq!(client.refused("POST", REGISTER, &body).0, 400, "{file}");
        }
    }
    client.done("POST", ORDERS, &commit(&good));
    for (name, value) in [("key-id", json!(5)), ("summary", json!({ "operation": "merge" }))] {
        let mut body = append(Some(1), 2);
        body["updates"][0]["snapshot"][name] = value;
        assert_eq!(client.refused("POST", ORDERS, &body).0, 400, "{name}");
    }
    client.done("POST", ORDERS, &set(json!({ "format-version": "3" })));
    for (name, value) in [
        ("encrypted-key-metadata", json!("a b")),
        ("encrypted-by-id", json!(5)),
        ("properties", json!({ "a": 1 })),
    ] {
        let mut key = json!({ "key-id": "k", "encrypted-key-metadata": "YQ==" });
        key[name] = value;
        let body = update(json!({ "action": "add-encryption-key", "encryption-key": key }));
        assert_eq!(client.refused("POST", ORDERS, &body).0, 400, "{name}");
    }
}

#[test]
fn no_snapshot_becomes_its_own_ancestor() {
    let mut client = Client::with_table();
    let add = |parent: i64, id: i64| update(append(Some(parent), id)["updates"][0].clone());
    client.done("POST", ORDERS, &add(2, 1));
    for body in [add(3, 3), add(1, 2)] {
        assert!(client.refused("POST", ORDERS, &body).2.contains("as its parent"), "{body}");
    }
    client.done("POST", ORDERS, &add(1, 3));
    for parent in [1, 3] {
        let body = edited(&mut client, |table| {
            table["snapshots"][0]["parent-snapshot-id"] = parent.into()
        });
        assert!(client.refused("POST", REGISTER, &body).2.contains("its own ancestor"));
    }
}

#[test]
fn the_folders_of_a_table_fit_into_a_policy() {
    let mut client = client();
    let to = |number: usize| moved(&format!("{LAKE}/shop/folder-{number:020}"));
    for number in 0..300 {
        client.done("POST", ORDERS, &to(number));
    }
    let folders = opened(&mut client, ORDERS);
    assert!((10..25).contains(&folders.len()), "{folders:?}");
    assert_eq!(client.append("orders", None, snapshot(1)).status, 200);
    assert!(client.refused("POST", ORDERS, &to(300)).2.contains("one more location"));
    client.done("POST", ORDERS, &to(298));
    client.check();
}

#[test]
fn a_table_gets_keys_after_it_has_left_a_folder_that_no_policy_can_name() {
    let mut client = Client::with_table();
    client.done("POST", TABLES, &placed("t", &format!("{LAKE}/shop/a$b")));
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')",
    ]);
    let (table, folder) = (format!("{TABLES}/t"), format!("{LAKE}/shop/ab"));
    client.done("POST", &table, &moved(&folder));
    assert_eq!(opened(&mut client, &table), [folder]);
}

#[test]
fn a_replaced_table_keeps_values_that_are_refused_today() {
    let mut client = Client::with_table();
    let old = [("write.metadata.path", "s3://other/x"), ("write.format.default", "csv")];
    let body = edited(&mut client, |table| {
        table["properties"] = old.into_iter().collect();
    });
    assert_eq!(client.refused("POST", REGISTER, &body).0, 400);
    let store = &mut client.harness.store;
    let (id, mut definition) = DEFINITIONS.iter(store).next().unwrap();
    definition.properties.extend(old.map(|(name, value)| (name.into(), value.into())));
    DEFINITIONS.put(store, &id, &definition);
    assert_eq!(
        client.done("POST", REGISTER, &body).text("/metadata/properties/write.format.default"),
        "csv"
    );
}

#[test]
fn invalid_properties_of_a_catalog_reach_no_table_and_can_be_removed() {
    let mut client = Client::with_table();
    let old = [
        ("table-default.write.metadata.path", "s3://other/x"),
        ("table-override.write.metadata.compression-codec", "zstd"),
        ("table-default.schema.name-mapping.default", "{"),
        ("aws.s3.secret_key", "x"),
    ];
    let alter = |name: &str, value: &str| format!("ALTER CATALOG lake SET ('{name}' = '{value}')");
    for (name, value) in old {
        assert!(client.harness.text(&alter(name, value)).is_err(), "{name}");
    }
    let (id, before) = WAREHOUSES.iter(&client.harness.store).next().unwrap();
    let warehouse = Ref { id, name: before.name.clone() };
    let set = old.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    client.harness.apply(&logged(Action::AlterWarehouse { warehouse, set })).unwrap();
    client.done("POST", TABLES, &new_table("t"));
    assert_eq!(client.get("/v1/config").body["defaults"], json!({}));
    for (name, _) in old {
        client.run_as_root(&[&alter(name, "")]);
    }
    assert_eq!(WAREHOUSES.get(&client.harness.store, &id), Some(before));
}

#[test]
fn a_kept_column_keeps_its_id_when_its_table_is_replaced() {
    let mut client = Client::with_table();
    client.run_as_root(&["ALTER DATABASE lake.shop SET ('rule.columns' = 'keep')"]);
    let body = edited(&mut client, |table| {
        table["schemas"][0]["fields"][1]["id"] = 3.into();
        table["last-column-id"] = 3.into();
    });
    assert!(client.refused("POST", REGISTER, &body).2.contains("column name must stay"));
}
