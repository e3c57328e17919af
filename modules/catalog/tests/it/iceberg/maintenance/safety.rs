//! Tests of the ways in which users could lose files or snapshots.

use catalog_iceberg::state::keys::WAREHOUSES;
use catalog_iceberg::state::maintenance::settings::Settings;
use serde_json::json;

use super::super::client::{Client, LAKE, ORDERS, request};
use super::{DAY, Maintained, SECOND, maintained};

/// Returns the status of a registration.
fn register(client: &mut Client, name: &str, url: &str) -> u16 {
    let body = json!({ "name": name, "metadata-location": url, "overwrite": true });
    client.send(&request("POST", "/v1/lake/namespaces/shop/register", &body, &[])).status
}

#[test]
fn an_old_metadata_file_is_not_registered_while_a_clean_has_a_lease() {
    let mut client = maintained();
    let old = client.pointer();
    client.commit(json!({}));
    let lease = client.claim("clean").unwrap();
    assert_eq!(register(&mut client, "orders", &old), 503);
    // The worker deletes until it learns of the pause.
    client.sql("PAUSE MAINTENANCE");
    assert_eq!(register(&mut client, "orders", &old), 503);
    client.finish(&lease, "yielded", "");
    assert_eq!(register(&mut client, "orders", &old), 200);
}

#[test]
fn a_purged_table_is_registered_once_the_lease_of_the_clean_has_ended() {
    let mut client = maintained();
    let last = client.pointer();
    client.sql("DROP TABLE lake.shop.orders FORCE");
    client.pass(2 * DAY);
    client.claim("clean").unwrap();
    assert_eq!(register(&mut client, "orders", &last), 503);
    client.pass(60 * SECOND);
    assert_eq!(register(&mut client, "orders", &last), 200);
}

#[test]
fn a_clean_delays_no_registration_of_files_that_it_spares() {
    let mut client = maintained();
    let (last, mut table) = (client.pointer(), client.get(ORDERS).body["metadata"].take());
    client.claim("clean").unwrap();
    assert_eq!(register(&mut client, "orders", &last), 200);
    client.sql("DROP TABLE lake.shop.orders");
    assert_eq!(register(&mut client, "orders", &last), 200);
    table["location"] = format!("{LAKE}/imported").into();
    table["table-uuid"] = "9c12d441-03fe-4693-9a96-a0705ddf69c1".into();
    let url = format!("{LAKE}/imported/metadata/1.metadata.json");
    client.harness.documents.put(&url, table.to_string());
    assert_eq!(register(&mut client, "imported", &url), 200);
}

#[test]
fn a_limit_of_expiry_that_cannot_be_read_keeps_the_snapshots() {
    let client = maintained();
    let (_, mut warehouse) = WAREHOUSES.iter(&client.harness.store).next().unwrap();
    // An earlier release has stored any value.
    for (name, value) in [("max-snapshot-age-ms", "365 days"), ("min-snapshots-to-keep", "-1")] {
        warehouse.properties.insert(format!("history.expire.{name}"), value.to_owned());
    }
    let policy = Settings::of_catalog(&warehouse).policy();
    assert_eq!((policy.age_ms, policy.keep), (i64::MAX, u32::MAX));
}

#[test]
fn alter_on_a_database_lets_no_snapshot_of_its_tables_expire() {
    let mut client = maintained();
    client.run_for_jack(&["GRANT ALTER ON DATABASE lake.shop TO USER jack"]);
    client.sql("ALTER DATABASE lake.shop SET ('maintenance.interval' = '2h')");
    let statement = "ALTER DATABASE lake.shop SET ('history.expire.max-snapshot-age-ms' = '1')";
    assert!(client.sql_refused(statement).contains("lets snapshots expire"));
    client.run_for_jack(&["GRANT ALTER ON CATALOG lake TO USER jack"]);
    client.sql(statement);
}
