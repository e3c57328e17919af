//! Tables that leave for another catalog.

use serde_json::{Value, json};

use super::client::{Client, DAY_US, ORDERS, TABLES, cell_texts, placed, request, set, snapshot};

const UNREGISTER: &str = "/v1/lake/namespaces/shop/tables/orders/unregister";

/// Returns the states of the owners with the name `orders`.
fn states(client: &Client) -> Vec<String> {
    let state = |row: &String| {
        Some(row.strip_prefix("lake.shop.orders TABLE ")?.split(' ').next()?.to_owned())
    };
    client.folders().iter().filter_map(state).collect()
}

#[test]
fn the_answer_has_each_earlier_commit_and_later_ones_fail() {
    let mut client = Client::with_table();
    let key = ("idempotency-key", "017F22E2-79B0-7CC3-98C4-DC0C0C07398F");
    let unregister = request("POST", UNREGISTER, &Value::Null, &[key]);
    let slow = client.evaluate(&unregister);
    let last = client.append("orders", None, snapshot(1));
    let late = client.evaluate(&request("POST", ORDERS, &set(json!({ "a": "b" })), &[]));
    assert_eq!(client.write(&slow).body, last.body);
    assert_eq!(client.write(&late).status, 409);
    assert_eq!(client.send(&unregister).body, last.body);
    assert_eq!(client.refused("POST", UNREGISTER, &Value::Null).1, "NoSuchTableException");
    client.check();
}

#[test]
fn privileges_and_rules_are_those_of_a_load_and_a_drop() {
    for privilege in ["SELECT", "DROP"] {
        let mut client = Client::with_table();
        let grant = format!("GRANT {privilege} ON TABLE lake.shop.orders TO USER jack");
        client.run_for_jack(&[&grant]);
        assert_eq!(client.refused("POST", UNREGISTER, &Value::Null).0, 403);
    }
    let mut client = Client::with_table();
    client.done("POST", ORDERS, &set(json!({ "rule.no-drop": "on" })));
    let refused = client.ask("POST", UNREGISTER, &Value::Null);
    assert!(refused.error().2.contains("no-drop"), "{refused:?}");
    assert_eq!(states(&client), ["LIVE"]);
}

#[test]
fn the_folder_is_held_until_the_table_is_registered_again() {
    let mut client = Client::with_table();
    let left = client.done("POST", UNREGISTER, &Value::Null);
    (0..3).for_each(|_| client.pass(100 * DAY_US));
    assert_eq!(states(&client), ["UNREGISTERED"]);
    let holds = client.harness.rows("quorate.holds", &[]).unwrap();
    assert_eq!(cell_texts(&holds[0][3..5]), ["UNREGISTERED", left.text("/metadata-location")]);
    let namesake = placed("orders", left.text("/metadata/location"));
    assert!(client.refused("POST", TABLES, &namesake).2.contains("the unregistered table"));
    client.check();
    client.register("orders", left.text("/metadata-location"));
    assert_eq!(states(&client), ["LIVE"]);
    let folders = client.harness.rows("quorate.warehouse_folders", &[]).unwrap();
    let own = folders.iter().find(|row| row.contains(&"lake.shop.orders".into())).unwrap();
    assert!(own.contains(&"SHARED".into()), "the other catalog may still commit: {own:?}");
    client.check();
}

#[test]
fn no_statement_brings_the_table_back_or_purges_it() {
    let mut client = Client::with_table();
    client.run_as_root(&["CREATE TAG old ON CATALOG lake"]);
    client.done("POST", UNREGISTER, &Value::Null);
    for statement in ["RECOVER TABLE lake.shop.orders", "RESTORE TABLE lake.shop.orders TO 'old'"] {
        let refusal = client.sql_refused(statement);
        assert!(refusal.contains("it was unregistered"), "{refusal}");
    }
    let restored = client.harness.text("RESTORE CATALOG lake TO 'old'").unwrap();
    assert!(format!("{:?}", restored.warnings).contains("it was unregistered"), "{restored:?}");
    assert_eq!(client.get(&ORDERS.replace("lake", "lake@old")).status, 200);
    assert_eq!(states(&client), ["UNREGISTERED"]);
    client.run_as_root(&["ERASE TABLE lake.shop.orders FROM HISTORY"]);
    assert_eq!(states(&client), [""; 0]);
    client.check();
}

#[test]
fn the_hold_outlasts_the_database_and_ends_with_the_catalog() {
    let mut client = Client::with_table();
    client.done("POST", UNREGISTER, &Value::Null);
    for (statement, left) in [("DROP DATABASE lake.shop FORCE", 1), ("DROP CATALOG lake", 0)] {
        client.run_as_root(&[statement]);
        client.pass(100 * DAY_US);
        let held = catalog_iceberg::state::holds::UNREGISTERED.iter(&client.harness.store);
        assert_eq!((states(&client).len(), held.count()), (left, left));
        client.check();
    }
}
