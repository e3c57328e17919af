//! Requests of clients that encode names or "none" in their own way.

use serde_json::{Value, json};

use super::client::{
    Answer, Client, NAMESPACES, ORDERS, TABLES, TRANSACTION, append, new_table, reference, request,
    snapshot, update,
};

const PYTHON: &str = "PyIceberg 0.12.0";
const JAVA: &str = "Apache Iceberg 1.10.2";

fn send(client: &mut Client, version: &str, method: &str, path: &str) -> Answer {
    client.send(&request(method, path, &Value::Null, &[("x-client-version", version)]))
}

#[test]
fn a_namespace_is_found_by_the_same_spellings_in_path_and_query() {
    let mut client = Client::new();
    for name in ["a b", "c+d", "ä", "100%"] {
        for levels in [json!([name]), json!([name, "x"]), json!([name, "x", "y"])] {
            client.done("POST", NAMESPACES, &json!({ "namespace": levels }));
        }
    }
    client.run_as_root(&["CREATE TAG t ON CATALOG lake"]);
    for (written, levels) in [
        ("a+b", &["a b", "x"][..]),
        ("a%2520b", &["a b", "x"]),
        ("c+d", &["c+d", "x"]),
        ("c%252Bd%1Fx", &["c+d", "x", "y"]),
        ("%25C3%25A4%251Fx", &["ä", "x", "y"]),
        ("100%", &["100%", "x"]),
    ] {
        for prefix in ["lake", "lake%2540t"] {
            let loaded = client.get(&format!("/v1/{prefix}/namespaces/{written}"));
            assert_eq!(loaded.body["namespace"], json!(levels[..levels.len() - 1]), "{written}");
            for version in ["", PYTHON] {
                let path = format!("/v1/{prefix}/namespaces?parent={written}");
                let listed = send(&mut client, version, "GET", &path);
                assert_eq!(listed.body["namespaces"], json!([levels]), "{path}");
            }
        }
    }
    client.done("POST", &format!("{NAMESPACES}/c+d%1Fx/tables"), &new_table("t"));
    let named = |name: &str| json!({ "namespace": ["c+d\u{1f}x"], "name": name });
    let rename = json!({ "source": named("t"), "destination": named("u") });
    client.done("POST", "/v1/lake/tables/rename", &rename);
    assert_eq!(client.get(&format!("{NAMESPACES}/c%2Bd%1Fx/tables/u")).status, 200);
}

#[test]
fn a_warehouse_is_found_by_each_spelling_of_its_name_and_url() {
    let mut client = Client::new();
    client.create_warehouse("a+b", "s3://bucket/a+b", &[]);
    for written in ["a+b", "a%2Bb", "a%252Bb", "s3://bucket/a+b"] {
        let config = client.get(&format!("/v1/config?warehouse={written}"));
        assert_eq!(config.text("/overrides/prefix"), "a%2Bb");
    }
    for prefix in ["a+b", "a%252Bb"] {
        client.done("POST", &format!("/v1/{prefix}/namespaces"), &json!({ "namespace": [prefix] }));
    }
    assert_eq!(client.get("/v1/config?warehouse=100%").status, 404);
    client.create_warehouse("a b", "s3://bucket/other", &[]);
    assert_eq!(client.refused("DELETE", "/v1/a+b/namespaces/a%2Bb", &Value::Null).0, 400);
}

#[test]
fn a_drop_hits_only_the_table_that_its_client_means() {
    let path = format!("{TABLES}/a+b");
    for (version, left) in [(PYTHON, "a b"), (JAVA, "a+b")] {
        let mut client = Client::with_table();
        client.create("a b");
        client.create("a+b");
        assert_eq!(client.refused("DELETE", &path, &Value::Null).0, 400);
        assert_eq!(client.refused("DELETE", &format!("{TABLES}/a%2520b"), &Value::Null).0, 404);
        for (method, status) in [("GET", 200), ("DELETE", 204), ("GET", 404), ("DELETE", 404)] {
            assert_eq!(send(&mut client, version, method, &path).status, status, "{version}");
        }
        assert_eq!(client.get(TABLES).text("/identifiers/0/name"), left);
    }
}

#[test]
fn a_staged_table_is_created_under_the_name_that_was_staged() {
    let (mut client, mut table) = (Client::with_table(), new_table("a+b"));
    table["stage-create"] = true.into();
    client.done("POST", TABLES, &table);
    let commit = json!({ "requirements": [{ "type": "assert-create" }], "updates": [
        { "action": "add-schema", "schema": table["schema"] },
        { "action": "set-current-schema", "schema-id": -1 },
        { "action": "add-spec", "spec": { "spec-id": 0, "fields": [] } },
        { "action": "set-default-spec", "spec-id": -1 },
        { "action": "add-sort-order", "sort-order": { "order-id": 0, "fields": [] } },
        { "action": "set-default-sort-order", "sort-order-id": -1 },
    ] });
    client.done("POST", &format!("{TABLES}/a+b"), &commit);
    assert_eq!(client.get(TABLES).text("/identifiers/0/name"), "a+b");
}

#[test]
fn minus_one_is_no_snapshot() {
    let mut client = Client::with_table();
    assert_eq!(client.append("orders", Some(-1), snapshot(1)).status, 200);
    assert_eq!(client.append("orders", Some(-1), snapshot(2)).status, 409);
    client.create("t");
    let mut commit = append(Some(-1), snapshot(1));
    commit["identifier"] = json!({ "namespace": ["shop"], "name": "t" });
    client.done("POST", TRANSACTION, &json!({ "table-changes": [commit] }));
    client.check();
}

#[test]
fn a_minus_one_that_can_never_hold_is_no_conflict() {
    let mut client = Client::with_table();
    for (field, status) in [
        ("last-assigned-partition-id", 200),
        ("last-assigned-field-id", 400),
        ("current-schema-id", 400),
        ("default-spec-id", 400),
        ("default-sort-order-id", 400),
    ] {
        let requirement = json!({ "type": format!("assert-{field}"), field: -1 });
        let commit = json!({ "requirements": [requirement], "updates": [] });
        assert_eq!(client.ask("POST", ORDERS, &commit).status, status, "{field}");
    }
    let tag = reference("tag", "t", -1);
    assert_eq!(client.refused("POST", ORDERS, &update(tag)).0, 400);
}
