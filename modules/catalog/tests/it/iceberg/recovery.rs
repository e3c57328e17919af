//! Dropped tables.

use catalog_iceberg::state::command::Action;
use catalog_iceberg::state::keys::{
    DEFINITIONS, DROPPED, HISTORY, last_dropped, namespace_id, warehouse_id,
};
use catalog_iceberg::state::removal::RECOVERABLE_US;
use serde_json::{Value, json};

use super::client::{Client, Logged, ORDERS, logged, snapshot};

/// Returns the command that recovers the last dropped table `shop.orders` as `name`.
fn recover(client: &Client, name: &str) -> Option<Logged> {
    let store = &client.harness.store;
    let (levels, warehouse) = (["shop".to_owned()], warehouse_id(store, "lake").unwrap());
    let dropped = last_dropped(store, warehouse, &levels, "orders")?;
    Some(logged(Action::Recover {
        id: dropped.object.id,
        warehouse,
        from: (levels.to_vec(), "orders".into()),
        to: (namespace_id(store, warehouse, &levels).unwrap(), name.into()),
    }))
}

#[test]
fn a_table_is_not_recovered_over_another_one_or_after_a_day() {
    let mut client = Client::with_table();
    client.append("orders", None, snapshot(1));
    client.done("DELETE", ORDERS, &Value::Null);
    client.create("orders");
    let command = recover(&client, "orders").unwrap();
    assert!(client.harness.apply(&command).unwrap_err().message.contains("already exists"));
    client.pass(RECOVERABLE_US);
    assert_eq!(recover(&client, "orders"), None);
    let store = &client.harness.store;
    assert_eq!((DROPPED.iter(store).count(), HISTORY.iter(store).count()), (0, 0));
    assert_eq!(DEFINITIONS.iter(store).count(), 1);
    client.check();
}

#[test]
fn a_recovered_table_is_as_it_was() {
    let mut client = Client::with_table();
    let before = client.append("orders", None, snapshot(1)).body;
    client.done("DELETE", &format!("{ORDERS}?purgeRequested=True"), &Value::Null);
    let command = recover(&client, "back").unwrap();
    client.harness.apply(&command).unwrap();
    client.harness.time_us += RECOVERABLE_US;
    assert_eq!(client.harness.run_jobs().unwrap(), 0);
    assert_eq!(client.get("/v1/lake/namespaces/shop/tables/back").body, before);
    assert_eq!(client.append("back", Some(snapshot(1)), snapshot(2)).status, 200);
    client.check();
}

#[test]
fn files_that_other_tables_may_need_are_not_purged() {
    let mut client = Client::with_table();
    let set = json!({ "action": "set-properties", "updates": { "gc.enabled": "false" } });
    client.done("POST", ORDERS, &json!({ "updates": [set] }));
    client.done("DELETE", &format!("{ORDERS}?purgeRequested=true"), &Value::Null);
    let left: Vec<_> = DROPPED.iter(&client.harness.store).map(|(_, dropped)| dropped).collect();
    assert_eq!((left.len(), left[0].purge), (1, false));
}

#[test]
fn a_purged_table_leaves_the_name_of_its_folder() {
    let mut client = Client::with_table();
    let location = client.get(ORDERS).text("/metadata/location").to_owned();
    client.done("DELETE", &format!("{ORDERS}?purgeRequested=true"), &Value::Null);
    client.pass(RECOVERABLE_US);
    let left: Vec<_> = DROPPED.iter(&client.harness.store).map(|(_, dropped)| dropped).collect();
    assert_eq!((left.len(), left[0].purge, &left[0].object.location), (1, true, &location));
    assert_eq!(recover(&client, "orders"), None);
    client.check();
    client.pass(90 * RECOVERABLE_US);
    assert_eq!(DROPPED.iter(&client.harness.store).count(), 0);
}
