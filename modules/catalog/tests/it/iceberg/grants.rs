//! Privileges of the users who send requests.

use catalog_iceberg::state::removal::RECOVERABLE_US;
use catalog_shared::keys::GRANTS;
use serde_json::{Value, json};

use super::client::{
    Client, JACK, LAKE, ORDERS, REGISTER, TABLES, append, new_table, renaming, request, snapshot,
};

const JILL: u64 = 101;

/// Returns a client with the tables `shop.orders` and `shop.users`. Its user is `jack`, who has no
/// privileges.
fn client() -> Client {
    let mut client = Client::with_table();
    client.create("users");
    client.harness.accounts.add_user(JILL, "jill");
    client.log_in(JACK);
    client
}

/// Checks that a request is refused for the lack of `privilege`.
fn denied(client: &mut Client, method: &str, path: &str, body: &Value, privilege: &str) {
    let (status, kind, message) = client.refused(method, path, body);
    assert_eq!((status, kind.as_str()), (403, "ForbiddenException"), "{method} {path}: {message}");
    let wanted = format!("the {privilege} for this operation");
    assert!(message.contains(&wanted), "{method} {path}: {message}");
}

fn names(client: &mut Client, path: &str, field: &str) -> Vec<String> {
    let answer = client.get(path);
    let items = answer.body[field].as_array().unwrap().iter();
    items.map(|item| item["name"].as_str().or(item[0].as_str()).unwrap().to_owned()).collect()
}

#[test]
fn a_user_without_privileges_changes_and_loads_nothing() {
    let mut client = client();
    let none = Value::Null;
    let staged = super::staging::staged("t");
    let rename = renaming(["shop", "orders"], ["shop", "t"]);
    let registered = json!({ "name": "t", "metadata-location": "s3://bucket/lake/x.json" });
    let namespace = json!({ "namespace": ["a"] });
    for (method, path, body, privilege) in [
        ("GET", "/v1/config?warehouse=lake", &none, "ANY privilege(s) on CATALOG lake"),
        ("POST", "/v1/lake/namespaces", &namespace, "CREATE DATABASE privilege(s) on CATALOG lake"),
        ("GET", "/v1/lake/namespaces/shop", &none, "ANY privilege(s) on DATABASE shop"),
        ("HEAD", "/v1/lake/namespaces/shop", &none, "ANY privilege(s) on DATABASE shop"),
        ("DELETE", "/v1/lake/namespaces/shop", &none, "DROP privilege(s) on DATABASE shop"),
        ("POST", TABLES, &new_table("t"), "CREATE TABLE privilege(s) on DATABASE shop"),
        ("POST", TABLES, &staged, "CREATE TABLE privilege(s) on DATABASE shop"),
        ("POST", REGISTER, &registered, "CREATE TABLE privilege(s) on DATABASE shop"),
        ("GET", ORDERS, &none, "ANY privilege(s) on TABLE orders"),
        ("HEAD", ORDERS, &none, "ANY privilege(s) on TABLE orders"),
        ("POST", ORDERS, &append(None, snapshot(1)), "ANY privilege(s) on TABLE orders"),
        ("DELETE", ORDERS, &none, "ANY privilege(s) on TABLE orders"),
        ("POST", "/v1/lake/tables/rename", &rename, "ANY privilege(s) on TABLE orders"),
    ] {
        denied(&mut client, method, path, body, privilege);
    }
    assert_eq!(client.get("/v1/config").error().0, 404);
    assert!(names(&mut client, "/v1/lake/namespaces", "namespaces").is_empty());
    assert!(names(&mut client, TABLES, "identifiers").is_empty());
}

#[test]
fn the_url_of_a_warehouse_tells_nothing_to_a_user_without_privileges() {
    let mut client = client();
    let path = format!("/v1/config?warehouse={LAKE}");
    let (status, _, message) = client.refused("GET", &path, &Value::Null);
    assert_eq!((status, message), (404, format!("Warehouse does not exist: {LAKE}")));
    client.harness.caller = client.harness.accounts.caller(1, &[1]);
    assert_eq!(client.get(&path).body["overrides"]["prefix"], "lake");
}

#[test]
fn a_commit_needs_the_privilege_for_its_kind_of_change() {
    let mut client = client();
    client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.orders TO USER jack"]);
    assert_eq!(client.get("/v1/config").text("/overrides/prefix"), "lake");
    assert_eq!(names(&mut client, "/v1/lake/namespaces", "namespaces"), ["shop"]);
    assert_eq!(names(&mut client, TABLES, "identifiers"), ["orders"]);
    assert_eq!(client.get(ORDERS).status, 200);
    let property = json!({ "action": "set-properties", "updates": { "owner": "ann" } });
    let rows = append(None, snapshot(1));
    let mut both = rows.clone();
    both["updates"].as_array_mut().unwrap().push(property.clone());
    let mut overwrite = append(Some(snapshot(1)), snapshot(2));
    overwrite["updates"][0]["snapshot"]["summary"]["operation"] = json!("overwrite");

    denied(&mut client, "POST", ORDERS, &rows, "INSERT privilege(s) on TABLE orders");
    client.run_for_jack(&["GRANT INSERT ON TABLE lake.shop.orders TO USER jack"]);
    denied(&mut client, "POST", ORDERS, &both, "ALTER privilege(s) on TABLE orders");
    client.done("POST", ORDERS, &rows);
    denied(&mut client, "POST", ORDERS, &overwrite, "UPDATE privilege(s) on TABLE orders");
    let set = json!({ "updates": [property] });
    denied(&mut client, "POST", ORDERS, &set, "ALTER privilege(s) on TABLE orders");
    client.run_for_jack(&["GRANT ALTER, UPDATE ON TABLE lake.shop.orders TO USER jack"]);
    client.done("POST", ORDERS, &set);
    client.done("POST", ORDERS, &overwrite);
    client.check();
}

#[test]
fn a_table_keeps_its_privileges_when_it_moves_or_is_recovered() {
    let mut client = client();
    let rename = renaming(["shop", "orders"], ["old", "orders"]);
    client.run_for_jack(&[
        "CREATE DATABASE lake.old",
        "GRANT SELECT, ALTER, DROP ON TABLE lake.shop.orders TO USER jack",
    ]);
    let path = "/v1/lake/tables/rename";
    denied(&mut client, "POST", path, &rename, "CREATE TABLE privilege(s) on DATABASE old");
    client.run_for_jack(&["GRANT CREATE TABLE ON DATABASE lake.old TO USER jack"]);
    client.done("POST", path, &rename);
    let moved = "/v1/lake/namespaces/old/tables/orders";
    assert_eq!(client.get(moved).status, 200);

    client.run_for_jack(&["DROP DATABASE lake.old FORCE", "CREATE DATABASE lake.old"]);
    client.run_for_jack(&["CREATE TABLE lake.old.orders (a INT)"]);
    assert_eq!(client.get(moved).status, 403, "another table with the old name");
    client.run_for_jack(&["DROP TABLE lake.old.orders"]);
    assert_eq!(client.harness.text("RECOVER TABLE lake.old.orders").unwrap_err().code, 5203);
    client.check();
    client.pass(RECOVERABLE_US);
    assert_eq!(GRANTS.iter(&client.harness.store).count(), 0);
    client.check();
}

#[test]
fn a_recovered_table_has_its_privileges_again() {
    let mut client = client();
    client.run_for_jack(&[
        "GRANT SELECT ON TABLE lake.shop.orders TO USER jack",
        "DROP DATABASE lake.shop FORCE",
        "CREATE DATABASE lake.shop",
        "RECOVER TABLE lake.shop.orders",
        "RECOVER TABLE lake.shop.users",
    ]);
    assert_eq!(names(&mut client, TABLES, "identifiers"), ["orders"]);
    assert_eq!(client.get(ORDERS).status, 200);
    client.check();
}

#[test]
fn a_privilege_that_was_revoked_before_the_commit_does_not_count() {
    let mut client = client();
    client.run_for_jack(&["GRANT SELECT, INSERT ON TABLE lake.shop.orders TO USER jack"]);
    let writing = client.evaluate(&request("POST", ORDERS, &append(None, snapshot(1)), &[]));
    client.run_for_jack(&["REVOKE INSERT ON TABLE lake.shop.orders FROM USER jack"]);
    assert_eq!(client.write(&writing).error().0, 403);
}

#[test]
fn nobody_sees_the_rest_of_a_large_database_that_was_dropped() {
    let mut client = client();
    let tables: Vec<_> = (0..100).map(|n| format!("CREATE TABLE lake.shop.t{n} (a INT)")).collect();
    client.run_for_jack(&tables.iter().map(String::as_str).collect::<Vec<_>>());
    client.run_for_jack(&[
        "CREATE DATABASE lake.`shop.old`",
        "CREATE TABLE lake.`shop.old`.t (a INT)",
        "GRANT SELECT ON TABLE lake.`shop.old`.t TO USER jack",
    ]);
    let grants = |client: &Client| client.harness.rows("quorate.object_grants", &[]).unwrap().len();
    assert_eq!(grants(&client), 1);
    client.run_for_jack(&[
        "DROP DATABASE lake.shop FORCE",
        "CREATE DATABASE lake.shop",
        "GRANT DROP ON DATABASE lake.shop TO USER jack",
    ]);
    assert_eq!(grants(&client), 1);
    client.harness.text("DROP DATABASE lake.shop FORCE").unwrap();
    client.check();
}

#[test]
fn nested_databases_are_dropped_only_with_the_privilege_on_each() {
    let mut client = client();
    client.run_for_jack(&[
        "CREATE DATABASE lake.`shop.old`",
        "CREATE DATABASE lake.`shop.old.older`",
        "GRANT DROP ON DATABASE lake.shop TO USER jack",
        "GRANT DROP ON DATABASE lake.`shop.old` TO USER jack",
    ]);
    let drop = "DROP DATABASE lake.shop FORCE";
    let failure = client.harness.text(drop).unwrap_err();
    assert!(failure.message.contains("on DATABASE shop.old.older"), "{failure}");
    client.run_for_jack(&["GRANT DROP ON DATABASE lake.`shop.old.older` TO USER jack"]);
    client.harness.text(drop).unwrap();
    client.check();
}

#[test]
fn a_commit_to_a_dropped_catalog_is_not_refused_for_a_lack_of_privileges() {
    let mut client = client();
    let databases: Vec<_> = (0..100).map(|n| format!("CREATE DATABASE lake.d{n}")).collect();
    client.run_for_jack(&databases.iter().map(String::as_str).collect::<Vec<_>>());
    client.run_for_jack(&["GRANT SELECT, INSERT ON TABLE lake.shop.orders TO USER jack"]);
    let writing = client.evaluate(&request("POST", ORDERS, &append(None, snapshot(1)), &[]));
    client.run_for_jack(&["DROP CATALOG lake FORCE"]);
    assert_eq!(client.write(&writing).error().0, 409);
}

#[test]
fn an_answer_is_repeated_only_for_its_user() {
    let mut client = client();
    client.run_for_jack(&["GRANT CREATE DATABASE ON CATALOG lake TO USER jack"]);
    let headers = [("idempotency-key", "017F22E2-79B0-7CC3-98C4-DC0C0C07398F")];
    let body = json!({ "namespace": ["a"] });
    let create = request("POST", "/v1/lake/namespaces", &body, &headers);
    let first = client.send(&create);
    assert_eq!((first.status, client.send(&create)), (200, first.clone()));
    client.log_in(JILL);
    let lsn = client.harness.lsn;
    assert_eq!(client.send(&create).error().0, 400);
    let other = [("idempotency-key", "017F22E2-79B0-7CC3-98C4-DC0C0C073990")];
    let refused = request("POST", "/v1/lake/namespaces", &body, &other);
    assert_eq!(client.send(&refused).error().0, 403);
    assert_eq!(client.harness.lsn, lsn, "strangers fill no log");
}

#[test]
fn the_list_for_cleaning_is_whole_or_refused() {
    let mut client = client();
    client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.orders TO USER jack"]);
    let relation = "quorate.warehouse_tables";
    assert_eq!(client.harness.rows(relation, &[]).unwrap_err().code, 5203);
    assert_eq!(client.harness.rows("quorate.warehouse_folders", &[]).unwrap_err().code, 5203);
    client.harness.accounts.grant("OPERATE", JACK);
    assert_eq!(client.harness.rows(relation, &[]).unwrap().len(), 2);
    assert!(client.harness.rows("lake.shop.orders$snapshots", &[]).unwrap().is_empty());
    let hidden = client.harness.rows("lake.shop.users$snapshots", &[]);
    assert_eq!(hidden.unwrap_err().code, 5203);
    assert_eq!(client.harness.rows("lake.shop.users", &[]).unwrap_err().code, 5203);
}
