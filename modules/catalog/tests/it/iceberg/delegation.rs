//! Keys of the storage for engines.

use quorate_guest::Delegation;
use serde_json::{Value, json};

use super::client::{Answer, Client, LAKE, ORDERS, TABLES, new_table, request};

const DELEGATION: (&str, &str) =
    ("x-iceberg-access-delegation", "remote-signing, vended-credentials");

/// Returns a client of `root` with the table `shop.orders`, whose catalog gives keys to engines.
fn client() -> Client {
    let mut client = Client::with_table();
    enable(&mut client, "true");
    client
}

fn enable(client: &mut Client, value: &str) {
    let set = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = ";
    client.harness.text(&format!("{set}'{value}')")).unwrap();
}

/// Sends a request as an engine that asks for keys.
fn ask(client: &mut Client, method: &str, path: &str, body: &Value) -> Answer {
    client.send(&request(method, path, body, &[DELEGATION]))
}

/// Returns the access of the keys in an answer, `read` or `write`, or an empty text.
fn access(answer: &Answer) -> &str {
    assert!(answer.status < 300, "{answer:?}");
    let key = answer.body["config"]["key"].as_str().unwrap_or_default();
    let credentials = answer.body["storage-credentials"].as_array();
    let credential = credentials.map_or("", |all| all[0]["config"]["key"].as_str().unwrap());
    assert_eq!(credential, key);
    key.split_once(' ').map_or("", |(access, _)| access)
}

#[test]
fn an_engine_gets_keys_only_if_it_asks_and_the_catalog_allows_it() {
    let mut client = client();
    assert_eq!(access(&client.get(ORDERS)), "");
    enable(&mut client, "false");
    assert_eq!(access(&ask(&mut client, "GET", ORDERS, &Value::Null)), "");
    let refused = client.refused("GET", &format!("{ORDERS}/credentials"), &Value::Null);
    assert_eq!((refused.0, refused.2.contains("is not true")), (406, true), "{refused:?}");
    let wrong = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'yes')";
    assert!(client.harness.text(wrong).is_err());
    enable(&mut client, "TRUE");
    let loaded = ask(&mut client, "GET", ORDERS, &Value::Null);
    assert_eq!(access(&loaded), "write");
    let prefix = loaded.text("/storage-credentials/0/prefix");
    assert_eq!(prefix, loaded.text("/metadata/location"));
    let partial = ask(&mut client, "GET", &format!("{ORDERS}?snapshots=refs"), &Value::Null);
    assert_eq!(access(&partial), "write");
    let renewed = client.get(&format!("{ORDERS}/credentials"));
    assert_eq!(renewed.body["storage-credentials"], loaded.body["storage-credentials"]);
    client.check();
}

#[test]
fn the_keys_of_a_user_can_do_what_the_user_may_do() {
    let mut client = client();
    client.run_for_jack(&["GRANT INSERT ON TABLE lake.shop.orders TO USER jack"]);
    let none = Value::Null;
    assert_eq!(ask(&mut client, "GET", ORDERS, &none).status, 403);
    assert_eq!(client.get(&format!("{ORDERS}/credentials")).status, 403);
    client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.orders TO USER jack"]);
    assert_eq!(access(&ask(&mut client, "GET", ORDERS, &none)), "write");
    client.run_for_jack(&["REVOKE INSERT ON TABLE lake.shop.orders FROM USER jack"]);
    assert_eq!(access(&ask(&mut client, "GET", ORDERS, &none)), "read");
}

#[test]
fn a_new_table_comes_with_keys_only_for_users_who_may_use_all_tables() {
    let mut client = client();
    client.run_for_jack(&["GRANT CREATE TABLE ON DATABASE lake.shop TO USER jack"]);
    let staged = super::staging::staged("c");
    assert_eq!(access(&ask(&mut client, "POST", TABLES, &new_table("a"))), "");
    assert_eq!(access(&ask(&mut client, "POST", TABLES, &staged)), "");
    client.run_for_jack(&["GRANT SELECT, INSERT ON ALL TABLES IN DATABASE lake.shop TO USER jack"]);
    assert_eq!(access(&ask(&mut client, "POST", TABLES, &staged)), "write");
    let key = ("idempotency-key", "017F22E2-79B0-7CC3-98C4-DC0C0C07398F");
    let create = request("POST", TABLES, &new_table("b"), &[DELEGATION, key]);
    assert_eq!(access(&client.send(&create)), "write");
    assert_eq!(access(&client.send(&create)), "write");
    let all = "REVOKE SELECT, INSERT ON ALL TABLES IN DATABASE lake.shop FROM USER jack";
    client.run_for_jack(&[all]);
    assert_eq!(access(&client.send(&create)), "", "the recorded answer has no keys");
    client.check();
}

#[test]
fn a_staged_table_gets_no_keys_for_the_folder_of_another_one() {
    let mut client = client();
    let orders = client.get(ORDERS).text("/metadata/location").to_owned();
    for location in [orders.clone(), format!("{orders}/data"), format!("{LAKE}/shop")] {
        let mut staged = super::staging::staged("t");
        staged["location"] = json!(location);
        let refused = ask(&mut client, "POST", TABLES, &staged);
        assert_eq!(refused.error().0, 400, "{location}");
    }
}

#[test]
fn a_table_gets_no_folder_in_which_others_may_have_left_files() {
    let mut client = client();
    client.run_for_jack(&["GRANT CREATE TABLE ON DATABASE lake.shop TO USER jack"]);
    for is_staged in [true, false] {
        for (folder, status) in [("finance", 403), ("shop/a/b", 403), ("shop/t", 200)] {
            let mut table = new_table("t");
            table["stage-create"] = json!(is_staged);
            table["location"] = json!(format!("{LAKE}/{folder}"));
            let answer = client.ask("POST", TABLES, &table);
            assert_eq!(answer.status, status, "{folder}: {answer:?}");
        }
    }
    client.run_for_jack(&["GRANT ALTER ON TABLE lake.shop.t TO USER jack"]);
    let location = format!("{LAKE}/finance");
    let moved = json!({ "updates": [{ "action": "set-location", "location": location }] });
    let table = format!("{TABLES}/t");
    assert_eq!(client.ask("POST", &table, &moved).error().0, 403);
    let off = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'false')";
    client.run_for_jack(&[off]);
    client.done("POST", &table, &moved);
    client.check();
}

#[test]
fn keys_are_sent_again_though_the_metadata_is_the_same() {
    let mut client = client();
    let tag = client.get(ORDERS).header("etag").unwrap().to_owned();
    let known = ("if-none-match", tag.as_str());
    let plain = client.send(&request("GET", ORDERS, &Value::Null, &[known]));
    assert_eq!(plain.status, 304);
    let loaded = client.send(&request("GET", ORDERS, &Value::Null, &[known, DELEGATION]));
    assert_eq!((access(&loaded), loaded.header("etag")), ("write", None));
    assert_eq!(loaded.header("cache-control"), Some("no-store"));
}

#[test]
fn the_path_style_of_the_catalog_comes_with_the_keys_of_a_table_branch_and_tag() {
    let mut client = client();
    for statement in [
        "ALTER CATALOG lake SET ('aws.s3.enable_path_style_access' = 'true')",
        "CREATE BRANCH dev ON CATALOG lake",
        "CREATE TAG v1 ON CATALOG lake",
    ] {
        client.harness.text(statement).unwrap();
    }
    for warehouse in ["lake", "lake@dev", "lake@v1"] {
        let config = client.get(&format!("/v1/config?warehouse={warehouse}"));
        let prefix = config.text("/overrides/prefix");
        let path = format!("/v1/{prefix}/namespaces/shop/tables/orders/credentials");
        let answer = client.harness.http(&request("GET", &path, &Value::Null, &[]));
        let Some(Delegation::KeysWithDefaults(_, defaults)) =
            answer.body.iter().find_map(Delegation::of)
        else {
            panic!("{warehouse}: {answer:?}");
        };
        assert_eq!(json!(defaults), json!({ "s3.path-style-access": "true" }));
    }
}

#[test]
fn a_writer_gets_no_keys_that_write_a_protected_table_except_on_a_branch() {
    let mut client = client();
    client.run_for_jack(&[
        "GRANT WRITER ON CATALOG lake TO jack",
        "GRANT CREATE BRANCH ON CATALOG lake TO jack",
        "ALTER CATALOG lake SET ('rule.merge-only' = 'on')",
    ]);
    client.harness.text("CREATE BRANCH dev ON CATALOG lake").unwrap();
    assert_eq!(access(&ask(&mut client, "GET", ORDERS, &Value::Null)), "read");
    let on_branch = ask(&mut client, "GET", &ORDERS.replace("lake", "lake@dev"), &Value::Null);
    assert!(on_branch.text("/config/key").starts_with("write"));
}
