//! Clients get locations in the spelling that they chose.

use serde_json::{Value, json};

use super::client::{Client, LAKE, NAMESPACES, ORDERS, TABLES, new_table, placed, request, set};

const SPELLED: &str = "s3a://bucket/lake";

fn with_warehouse(url: &str) -> Client {
    let mut client = Client::empty();
    client.run_as_root(&[
        &format!(
            "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', \
             'iceberg.catalog.warehouse' = '{url}/', \
             'iceberg.catalog.vended-credentials-enabled' = 'true')"
        ),
        "CREATE DATABASE lake.shop",
    ]);
    client
}

#[test]
fn all_locations_have_the_spelling_of_the_warehouse_and_the_inventory_has_the_normal_one() {
    for (url, normal) in
        [("file:/lake", "file:///lake"), (SPELLED, LAKE), ("abfs://c@a/l", "abfss://c@a/l")]
    {
        let mut client = with_warehouse(url);
        client.create("orders");
        client.run_as_root(&["ALTER TABLE lake.shop.orders ADD COLUMN more INT"]);
        let table = client.get(ORDERS);
        for at in ["-location", "/location", "/metadata-log/0/metadata-file"] {
            let location = table.text(&format!("/metadata{at}"));
            assert!(location.starts_with(&format!("{url}/shop/orders-")), "{location}");
        }
        for object in ["CATALOG lake", "DATABASE lake.shop", "TABLE lake.shop.orders"] {
            let shown = format!("{:?}", client.harness.text(&format!("SHOW CREATE {object}")));
            assert_eq!((shown.matches(url).count(), shown.contains(normal)), (1, false), "{shown}");
        }
        for relation in ["warehouses", "warehouse_tables", "warehouse_folders"] {
            let rows = format!("{:?}", client.harness.rows(&format!("quorate.{relation}"), &[]));
            assert!(rows.contains(normal) && !rows.contains(url), "{rows}");
        }
        client.check();
    }
}

#[test]
fn the_nearest_choice_counts_also_for_the_prefix_of_keys() {
    let mut client = with_warehouse(SPELLED);
    let properties = json!({ "location": "s3n://bucket/lake/a" });
    client.done("POST", NAMESPACES, &json!({ "namespace": ["a"], "properties": properties }));
    let inner = client.done("POST", NAMESPACES, &json!({ "namespace": ["a", "b"] }));
    assert_eq!(inner.text("/properties/location"), "s3n://bucket/lake/a/b");
    let keys = [("x-iceberg-access-delegation", "vended-credentials")];
    for (mut table, is_staged, start) in [
        (new_table("a"), false, SPELLED),
        (new_table("b"), true, SPELLED),
        (placed("c", "s3://bucket/lake/c"), false, LAKE),
        (placed("d", "s3n://bucket/lake//d"), true, "s3n://bucket/lake/d"),
    ] {
        table["stage-create"] = is_staged.into();
        let created = client.send(&request("POST", TABLES, &table, &keys));
        let prefix = created.text("/storage-credentials/0/prefix");
        assert!(prefix.starts_with(start), "{prefix}");
        assert_eq!(prefix, created.text("/metadata/location"));
    }
    let renewed = client.get(&format!("{TABLES}/b/credentials"));
    assert!(renewed.text("/storage-credentials/0/prefix").starts_with(SPELLED));
}

#[test]
fn a_registered_document_gets_the_spelling_of_its_table_and_only_older_ones_are_deleted() {
    let mut client = with_warehouse(SPELLED);
    let first = client.create("orders").text("/metadata-location").to_owned();
    client.done("DELETE", ORDERS, &Value::Null);
    let register = json!({ "name": "orders", "metadata-location": first.replace(SPELLED, LAKE) });
    let registered = client.done("POST", &format!("{NAMESPACES}/shop/register"), &register);
    assert_eq!(registered.text("/metadata-location"), first);
    let [_, logged, last] = ["a", "b", "c"].map(|value| {
        let properties = json!({
            "write.metadata.delete-after-commit.enabled": "true",
            "write.metadata.previous-versions-max": "1",
            "value": value,
        });
        client.done("POST", ORDERS, &set(properties)).text("/metadata-location").to_owned()
    });
    // The last document of the dropped table has a hold.
    let left: Vec<_> = client.harness.documents.iter().map(|(url, _)| url).collect();
    assert_eq!(left, [first, logged, last]);
}
