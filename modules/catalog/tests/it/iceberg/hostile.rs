//! Requests that no client should send.

use quorate_guest::HttpRequest;
use serde_json::{Value, json};

use super::client::{
    Client, LAKE, ORDERS, REGISTER, TABLES, append, new_table, request, snapshot, to_schema,
};

/// The paths that accept a body.
const PATHS: [&str; 10] = [
    "/v1/lake/namespaces",
    "/v1/lake/namespaces/shop/properties",
    TABLES,
    REGISTER,
    "/v1/lake/namespaces/shop/views",
    ORDERS,
    "/v1/lake/namespaces/shop/tables/orders/metrics",
    "/v1/lake/tables/rename",
    "/v1/lake/views/rename",
    "/v1/lake/transactions/commit",
];

fn raw(path: &str, body: impl Into<Vec<u8>>) -> HttpRequest {
    HttpRequest { body: body.into(), ..request("POST", path, &Value::Null, &[]) }
}

#[test]
fn broken_bodies_are_refused_in_the_form_of_the_specification() {
    let mut client = Client::with_table();
    let before = client.harness.store.clone();
    let deep = "[".repeat(10_000) + &"]".repeat(10_000);
    let field = format!("{{\"updates\":{deep}}}");
    for path in PATHS {
        for body in
            ["", "{", "null", "[]", "{\"name\":", "\u{feff}{}", &deep, &field, "{\"a\":1,\"a\":2}"]
        {
            let answer = client.send(&raw(path, body));
            let shown = &body[..body.len().min(20)];
            // An empty change of properties changes nothing.
            let is_empty = path.ends_with("properties") && answer.status == 200;
            assert!(answer.status == 400 || is_empty, "{path} {shown}: {answer:?}");
        }
        assert_eq!(client.send(&raw(path, b"{\"name\":\"\xff\"}")).status, 400, "{path}");
    }
    assert!(client.harness.store == before);
}

#[test]
fn a_body_of_ten_megabytes_is_answered() {
    let mut client = Client::with_table();
    let long = "x".repeat(10 << 20);
    let properties = json!({ "updates": { "k": long } });
    let path = "/v1/lake/namespaces/shop/properties";
    assert_eq!(client.refused("POST", path, &properties).0, 413);
    let mut table = new_table("t");
    table["schema"]["fields"][1]["name"] = long.clone().into();
    assert!([400, 413].contains(&client.refused("POST", TABLES, &table).0));
    let column =
        |id: i32| json!({ "id": id, "name": format!("c{id}"), "type": "int", "required": false });
    table["schema"]["fields"] = (1..100_000).map(column).collect();
    let refused = client.refused("POST", TABLES, &table);
    assert!([400, 413].contains(&refused.0), "{refused:?}");
    assert!(refused.2.len() < 10_000);
}

#[test]
fn a_document_that_is_nested_too_deep_is_not_registered() {
    let mut client = Client::with_table();
    let metadata = client.get(ORDERS).body["metadata"].to_string();
    client.done("DELETE", ORDERS, &Value::Null);
    let deep = "[".repeat(10_000) + &"]".repeat(10_000);
    let location = format!("{LAKE}/deep.json");
    client.harness.documents.put(&location, metadata.replacen('{', &format!("{{\"a\":{deep},"), 1));
    let register = json!({ "name": "t", "metadata-location": location });
    let refused = client.refused("POST", REGISTER, &register);
    assert_eq!(refused.0, 400, "{refused:?}");
}

/// The drop of a database writes the records and events of many tables at once.
#[test]
fn a_document_with_a_long_uuid_is_not_registered() {
    let mut client = Client::with_table();
    let mut metadata = client.get(ORDERS).body["metadata"].clone();
    client.done("DELETE", ORDERS, &Value::Null);
    metadata["table-uuid"] = "x".repeat(300_000).into();
    let location = format!("{LAKE}/long.json");
    client.harness.documents.put(&location, metadata.to_string());
    let register = json!({ "name": "t", "metadata-location": location });
    let refused = client.refused("POST", REGISTER, &register);
    assert_eq!(refused.0, 400, "{refused:?}");
}

/// The host rejects a command whose answer, events or values exceed 1 MiB, and then no client can
/// tell what happened. In JSON, a control character takes six bytes.
#[test]
fn a_change_that_the_host_would_reject_is_not_logged() {
    let mut client = Client::with_table();
    let long = "\u{1}".repeat(200_000);
    let namespace = json!({ "namespace": ["a"], "properties": { "k": long } });
    assert_eq!(client.refused("POST", "/v1/lake/namespaces", &namespace).0, 413);
    let removals = json!({ "removals": [long] });
    let path = "/v1/lake/namespaces/shop/properties";
    assert_eq!(client.refused("POST", path, &removals).0, 413);

    let mut table = new_table("t");
    table["schema"]["fields"][1]["name"] = long.into();
    client.done("POST", TABLES, &table);
    let schema = json!({ "type": "struct", "fields": [table["schema"]["fields"][0]] });
    let drop = json!({ "updates": to_schema(&schema) });
    client.done("POST", "/v1/lake/namespaces/shop/tables/t", &drop);
    assert!(client.harness.events.last().unwrap().body.len() < 10_000);
}

#[test]
fn names_that_nobody_could_look_up_are_refused_in_sql_too() {
    let mut client = Client::with_table();
    for statement in
        ["ALTER TABLE lake.shop.orders RENAME `a\u{1}b`", "CREATE DATABASE lake.`shop..a`"]
    {
        let failure = client.harness.text(statement).unwrap_err();
        assert!(failure.message.starts_with("Invalid name"), "{failure}");
    }
    client.check();
}

#[test]
fn large_integers_stay_exact() {
    let mut client = Client::with_table();
    let id = snapshot(1);
    assert_eq!(client.append("orders", None, id).status, 200);
    let loaded = client.get(ORDERS);
    assert_eq!(loaded.body["metadata"]["current-snapshot-id"].as_i64(), Some(id));
    let text = append(Some(id), 5)
        .to_string()
        .replace("\"snapshot-id\":5", "\"snapshot-id\":99999999999999999999");
    assert_eq!(client.send(&raw(ORDERS, text)).status, 400);
}

#[test]
fn any_path_gets_an_answer() {
    let mut client = Client::with_table();
    let long = format!("/v1/lake/namespaces/{}", "a".repeat(100_000));
    let levels = format!("/v1/lake/namespaces/{}", "a%1F".repeat(1000));
    for path in [&long, &levels, "", "v1", "/v1/lake/namespaces/%", "/v1/lake/namespaces/%1F"] {
        let answer = client.ask("GET", path, &Value::Null);
        assert!([400, 404].contains(&answer.status), "{answer:?}");
        assert!(answer.body.to_string().len() < 10_000);
    }
}
