//! The documents that a restore writes.

use serde_json::{Value, json};

use super::{CATALOG, TABLE, new_query, tagged, texts, warnings};
use crate::iceberg::client::{Client, NAMESPACES, ORDERS, reference, set};
use crate::iceberg::views::view;

pub(super) fn partition_by(client: &mut Client, source: i32, name: &str) {
    let fields = json!([{ "source-id": source, "name": name, "transform": "identity" }]);
    let updates = json!([
        { "action": "add-spec", "spec": { "spec-id": 1, "fields": fields } },
        { "action": "set-default-spec", "spec-id": -1 },
    ]);
    client.done("POST", ORDERS, &json!({ "updates": updates }));
}

#[test]
fn the_content_goes_back_and_no_counter_does() {
    let mut client = tagged();
    client.sql("ALTER TABLE lake.shop.orders DROP COLUMN id");
    client.sql("ALTER TABLE lake.shop.orders ADD COLUMN note STRING");
    partition_by(&mut client, 2, "name");
    client.write_rows("shop.orders");
    let branch = reference("branch", "b", 20);
    client.change("shop.orders", branch);
    client.done("POST", ORDERS, &set(json!({ "format-version": "3", "owner": "ann" })));
    let before = client.get(ORDERS);
    client.sql(TABLE);
    assert_eq!(client.content("lake"), client.content("lake@m"));
    let after = client.get(ORDERS);
    let (old, new) = (&before.body["metadata"], &after.body["metadata"]);
    for kept in
        ["last-column-id", "last-partition-id", "next-row-id", "format-version", "snapshots"]
    {
        assert_eq!(new[kept], old[kept], "{kept}");
    }
    assert_eq!(new["schemas"][3]["fields"][0]["required"], false);
    assert_eq!((&new["current-schema-id"], &new["last-sequence-number"]), (&json!(3), &json!(3)));
    assert!(after.text("/metadata-location") > before.text("/metadata-location"));
    let log = new["snapshot-log"].as_array().unwrap();
    assert_eq!(Vec::from_iter(log.iter().map(|entry| &entry["snapshot-id"])), [10, 20, 10]);
    assert!(log.is_sorted_by_key(|entry| entry["timestamp-ms"].as_i64()));
    assert_eq!(texts(&client.sql(TABLE))[0][0], "0");
    client.check();
}

#[test]
fn a_writer_that_began_before_gets_a_conflict() {
    for writes_rows in [true, false] {
        let mut client = tagged();
        client.sql("ALTER TABLE lake.shop.orders DROP COLUMN id");
        if writes_rows {
            client.write_rows("shop.orders");
        }
        let mut late = client.next_snapshot("shop.orders");
        client.sql(TABLE);
        assert_eq!(client.refused("POST", ORDERS, &late).0, 409);
        late["requirements"] = json!([]);
        assert_eq!(client.refused("POST", ORDERS, &late).0, 409);
        client.write_rows("shop.orders");
    }
}

#[test]
fn guarding_properties_stay_with_a_warning() {
    let mut client = tagged();
    client.done("POST", ORDERS, &set(json!({ "gc.enabled": "false", "owner": "ann" })));
    client.sql("ALTER DATABASE lake.shop SET ('rule.naming' = 'snake_case', 'note' = 'x')");
    assert_eq!(
        warnings(&client.sql(CATALOG)),
        [
            "shop: property rule.naming stays as it is now",
            "shop.orders: property gc.enabled stays as it is now"
        ]
    );
    let table = client.table("shop.orders")["properties"].take();
    assert_eq!((&table["gc.enabled"], &table["owner"]), (&json!("false"), &Value::Null));
    let shop = client.get(&format!("{NAMESPACES}/shop")).body["properties"].take();
    assert_eq!((&shop["rule.naming"], &shop["note"]), (&json!("snake_case"), &Value::Null));
}

#[test]
fn a_column_stays_that_a_later_partition_spec_uses() {
    let mut client = tagged();
    client.sql("ALTER TABLE lake.shop.orders DROP COLUMN id");
    client.sql("ALTER TABLE lake.shop.orders ADD COLUMN region STRING");
    partition_by(&mut client, 3, "region");
    let restored = client.sql(TABLE);
    let warning = "shop.orders: column region stays, because a later partition spec uses it";
    assert_eq!(warnings(&restored)[1..], [warning]);
    let columns = texts(&client.sql("DESC lake.shop.orders"));
    assert_eq!(Vec::from_iter(columns.iter().map(|row| &row[0])), ["id", "name", "region"]);
    assert_eq!(client.table("shop.orders")["default-spec-id"], 0);
    assert_eq!(texts(&client.sql(TABLE))[0][0], "0");
}

#[test]
fn a_view_gets_a_query_that_its_document_has_forgotten() {
    let mut client = Client::with_table();
    let views = format!("{NAMESPACES}/shop/views");
    client.done("POST", &views, &view("v"));
    client.sql("CREATE TAG m ON CATALOG lake");
    for number in 2..15 {
        client.done("POST", &format!("{views}/v"), &new_query(&format!("SELECT {number}")));
    }
    let before = client.content("lake");
    let restored = client.sql("RESTORE TABLE lake.shop.v TO 'm'");
    assert_eq!(client.content("lake")["shop.v"]["query"][0]["sql"], "SELECT 1");
    client.undo(&restored);
    assert_eq!(client.content("lake"), before);
}

#[test]
fn a_table_that_was_registered_again_gets_its_earlier_history() {
    let mut client = Client::with_table();
    let first = client.pointer();
    client.write_rows("shop.orders");
    client.sql("CREATE TAG m ON CATALOG lake");
    client.overwrite(&first);
    client.sql("ALTER TABLE lake.shop.orders ADD COLUMN note STRING");
    let before = client.content("lake");
    let restored = client.sql(TABLE);
    assert!(warnings(&restored)[0].contains("registered again"));
    assert_eq!(client.content("lake"), client.content("lake@m"));
    assert_eq!(client.table("shop.orders")["last-column-id"], 3);
    client.undo(&restored);
    assert_eq!(client.content("lake"), before);
    client.harness.run_jobs().unwrap();
    client.check();
}

#[test]
fn a_lost_document_refuses_the_whole_restore() {
    let mut client = tagged();
    client.write_rows("shop.orders");
    client.create("young");
    let location = client.pointer();
    client.harness.documents.remove(&location);
    assert!(client.sql_refused(CATALOG).ends_with(&location));
    assert_eq!(texts(&client.sql(&format!("EXPLAIN {CATALOG}")))[0][2], "impossible");
}
