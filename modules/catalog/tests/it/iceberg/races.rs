//! Requests whose objects change between evaluation and application.

use serde_json::{Value, json};

use super::client::{
    Client, ORDERS, TABLES, TRANSACTION, append, new_table, renaming, request, snapshot,
};

#[test]
fn a_request_on_a_moved_state_changes_nothing() {
    let rename = renaming(["shop", "orders"], ["shop", "t"]);
    let commit = append(None, snapshot(1));
    let none = Value::Null;
    let empty = json!({ "namespace": ["shop", "a"] });
    for (late, first) in [
        (("POST", ORDERS, &commit), ("POST", ORDERS, &commit)),
        (("POST", ORDERS, &commit), ("DELETE", ORDERS, &none)),
        (("POST", ORDERS, &commit), ("POST", "/v1/lake/tables/rename", &rename)),
        (("DELETE", ORDERS, &none), ("POST", "/v1/lake/tables/rename", &rename)),
        (("POST", "/v1/lake/tables/rename", &rename), ("POST", TABLES, &new_table("t"))),
        (("POST", TABLES, &new_table("t")), ("POST", TABLES, &new_table("t"))),
        (("POST", "/v1/lake/namespaces", &empty), ("POST", "/v1/lake/namespaces", &empty)),
    ] {
        let mut client = Client::with_table();
        let writing = client.evaluate(&request(late.0, late.1, late.2, &[]));
        client.done(first.0, first.1, first.2);
        let before = (client.harness.store.clone(), client.harness.documents.clone());
        assert_eq!(client.write(&writing).error().0, 409, "{late:?} after {first:?}");
        assert!(before == (client.harness.store.clone(), client.harness.documents.clone()));
        client.check();
    }
}

#[test]
fn a_transaction_fails_if_a_table_on_which_it_only_has_requirements_has_changed() {
    let mut client = Client::with_table();
    client.create("items");
    let name = |table: &str| json!({ "namespace": ["shop"], "name": table });
    let mut changed = append(None, snapshot(1));
    changed["identifier"] = name("items");
    let is_empty = json!({ "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": null });
    let required =
        json!({ "identifier": name("orders"), "requirements": [is_empty], "updates": [] });
    let body = json!({ "table-changes": [changed, required] });
    let writing = client.evaluate(&request("POST", TRANSACTION, &body, &[]));
    client.append("orders", None, snapshot(2));
    let before = client.harness.store.clone();
    assert_eq!(client.write(&writing).status, 409);
    assert!(before == client.harness.store);
}

#[test]
fn changes_that_do_not_touch_each_other_all_go_through() {
    let mut client = Client::with_table();
    let property = json!({
        "requirements": [],
        "updates": [{ "action": "set-properties", "updates": { "owner": "ann" } }],
    });
    let writing = client.evaluate(&request("POST", ORDERS, &property, &[]));
    client.append("orders", None, snapshot(1));
    assert_eq!(client.write(&writing).status, 409);
    // The host evaluates the request again on the new document.
    let metadata = client.done("POST", ORDERS, &property).body["metadata"].clone();
    assert_eq!(metadata["current-snapshot-id"], snapshot(1));
    assert_eq!(metadata["properties"]["owner"], "ann");
}

#[test]
fn a_drop_does_not_wait_for_writers() {
    let mut client = Client::with_table();
    let writing = client.evaluate(&request("DELETE", ORDERS, &Value::Null, &[]));
    client.append("orders", None, snapshot(1));
    assert_eq!(client.write(&writing).status, 204);
}
