//! Tables: creation, loading, lists, names and registration.

use catalog_iceberg::state::removal::RECOVERABLE_US;
use serde_json::{Value, json};

use super::client::{
    Client, LAKE, ORDERS, REGISTER, TABLES, append, new_table, placed, renaming, request, snapshot,
    update,
};

#[test]
fn an_impossible_table_is_refused_and_leaves_no_file() {
    let mut client = Client::with_table();
    client.done("POST", "/v1/lake/namespaces/shop/views", &super::views::view("seen"));
    let placed = |location: &str| placed("t", location);
    let inside = format!("{}/data/x", client.get(ORDERS).text("/metadata/location"));
    for (body, status, kind, message) in [
        (new_table("orders"), 409, "AlreadyExistsException", "Table already exists: shop.orders"),
        (
            new_table("seen"),
            409,
            "AlreadyExistsException",
            "View with same name already exists: shop.seen",
        ),
        (new_table(""), 400, "BadRequestException", "empty"),
        (new_table("a\u{0}b"), 400, "BadRequestException", "control characters"),
        (json!({ "name": "t" }), 400, "IllegalArgumentException", "schema"),
        (placed("s3://other/t"), 400, "IllegalArgumentException", "not in the warehouse"),
        (placed("s3://bucket/lake/../t"), 400, "IllegalArgumentException", "'..'"),
        (placed(LAKE), 400, "IllegalArgumentException", "not in the warehouse"),
        (placed(&format!("{LAKE}/shop")), 400, "IllegalArgumentException", "overlaps"),
        (placed(&inside), 400, "IllegalArgumentException", "overlaps"),
    ] {
        let refused = client.refused("POST", TABLES, &body);
        assert_eq!((refused.0, refused.1.as_str()), (status, kind), "{body}: {refused:?}");
        assert!(refused.2.contains(message), "{refused:?}");
    }
    let nowhere = client.refused("POST", "/v1/lake/namespaces/x/tables", &new_table("t"));
    assert_eq!(
        (nowhere.1.as_str(), nowhere.2.as_str()),
        ("NoSuchNamespaceException", "Namespace does not exist: x")
    );
    client.check();
}

#[test]
fn a_missing_table_is_told_by_each_operation() {
    let mut client = Client::with_table();
    let rename = renaming(["shop", "x"], ["shop", "y"]);
    let report = json!({ "report-type": "scan-report", "table-name": "x" });
    for (method, path, body) in [
        ("GET", "/v1/lake/namespaces/shop/tables/x", Value::Null),
        ("HEAD", "/v1/lake/namespaces/shop/tables/x", Value::Null),
        ("DELETE", "/v1/lake/namespaces/shop/tables/x", Value::Null),
        ("POST", "/v1/lake/namespaces/shop/tables/x", append(None, 1)),
        ("POST", "/v1/lake/namespaces/shop/tables/x/metrics", report),
        ("POST", "/v1/lake/tables/rename", rename),
    ] {
        let refused = client.refused(method, path, &body);
        let wanted = (404, "NoSuchTableException".into(), "Table does not exist: shop.x".into());
        assert_eq!(refused, wanted, "{method} {path}");
    }
    // Spark asks for a table in the empty namespace.
    assert_eq!(client.refused("GET", "/v1/lake/namespaces//tables/shop", &Value::Null).0, 404);
}

#[test]
fn a_table_is_loaded_as_its_document_says() {
    let mut client = Client::with_table();
    let loaded = client.get(ORDERS);
    let location = loaded.text("/metadata-location");
    let file: Value =
        serde_json::from_slice(client.harness.documents.get(location).unwrap()).unwrap();
    assert_eq!(loaded.body["metadata"], file);
    assert_eq!(loaded.body["config"], json!({}));
    assert!(location.starts_with(&format!("{LAKE}/shop/orders-")), "{location}");
    assert!(location.contains("/metadata/00000-"), "{location}");
    assert_eq!(client.ask("HEAD", ORDERS, &Value::Null).status, 204);
    client.check();
}

#[test]
fn a_client_that_knows_the_metadata_gets_no_copy() {
    let mut client = Client::with_table();
    let tag = client.get(ORDERS).header("etag").unwrap().to_owned();
    let refs = client.get(&format!("{ORDERS}?snapshots=refs"));
    assert_ne!(refs.header("etag").unwrap(), tag);
    let mut ask = |path: &str, known: &str| {
        client.send(&request("GET", path, &Value::Null, &[("if-none-match", known)])).status
    };
    assert_eq!(ask(ORDERS, &tag), 304);
    assert_eq!(ask(ORDERS, &format!("\"x\", W/{tag}")), 304);
    assert_eq!(ask(&format!("{ORDERS}?snapshots=refs"), &tag), 200);
    assert_eq!(ask(ORDERS, "\"x\""), 200);
    client.append("orders", None, snapshot(1));
    let known = request("GET", ORDERS, &Value::Null, &[("if-none-match", &tag)]);
    assert_eq!(client.send(&known).status, 200);
}

#[test]
fn snapshots_that_no_branch_needs_can_be_left_out() {
    let mut client = Client::with_table();
    client.append("orders", None, snapshot(1));
    client.append("orders", Some(snapshot(1)), snapshot(2));
    let count = |answer: super::client::Answer| {
        answer.body["metadata"]["snapshots"].as_array().unwrap().len()
    };
    assert_eq!(count(client.get(ORDERS)), 2);
    assert_eq!(count(client.get(&format!("{ORDERS}?snapshots=refs"))), 1);
    assert_eq!(client.refused("GET", &format!("{ORDERS}?snapshots=x"), &Value::Null).0, 400);
}

#[test]
fn lists_have_the_tables_of_one_namespace_in_pages() {
    let mut client = Client::with_table();
    for name in ["b", "C", "a"] {
        client.create(name);
    }
    let names = |answer: &super::client::Answer| {
        let identifiers = answer.body["identifiers"].as_array().unwrap().iter();
        identifiers.map(|one| one["name"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let all = client.get(TABLES);
    assert_eq!(names(&all), ["a", "b", "C", "orders"]);
    assert_eq!(all.body["identifiers"][0]["namespace"], json!(["shop"]));
    let first = client.get(&format!("{TABLES}?pageToken=&pageSize=3"));
    assert_eq!(names(&first), ["a", "b", "C"]);
    let next = format!("{TABLES}?pageToken={}", first.text("/next-page-token"));
    assert_eq!(names(&client.get(&next)), ["orders"]);
}

#[test]
fn a_table_keeps_its_data_under_another_name() {
    let mut client = Client::with_table();
    client.create("other");
    client.done("POST", "/v1/lake/namespaces", &json!({ "namespace": ["old"] }));
    let rename = |namespace: &str, name: &str| renaming(["shop", "orders"], [namespace, name]);
    let path = "/v1/lake/tables/rename";
    let taken = client.refused("POST", path, &rename("shop", "other"));
    assert_eq!((taken.0, taken.1.as_str()), (409, "AlreadyExistsException"));
    assert_eq!(taken.2, "Cannot rename shop.orders to shop.other. Table already exists");
    let nowhere = client.refused("POST", path, &rename("x", "other"));
    assert_eq!(nowhere.1, "NoSuchNamespaceException");
    let before = client.get(ORDERS).body;
    client.done("POST", path, &rename("old", "orders"));
    assert_eq!(client.get("/v1/lake/namespaces/old/tables/orders").body, before);
    assert_eq!(client.get(ORDERS).status, 404);
    client.check();
}

#[test]
fn a_document_that_exists_becomes_a_table() {
    let mut client = Client::with_table();
    client.append("orders", None, snapshot(1));
    let loaded = client.get(ORDERS);
    let location = loaded.text("/metadata-location").to_owned();
    let register = |name: &str, location: &str, overwrite: bool| json!({ "name": name, "metadata-location": location, "overwrite": overwrite });
    for (body, status, kind) in [
        (register("orders", &location, false), 409, "AlreadyExistsException"),
        (register("copy", &location, false), 400, "IllegalArgumentException"),
        (register("t", &format!("{LAKE}/x.json"), false), 404, "NotFoundException"),
        (register("t", "s3://other/x.json", false), 400, "IllegalArgumentException"),
    ] {
        let refused = client.refused("POST", REGISTER, &body);
        assert_eq!((refused.0, refused.1.as_str()), (status, kind), "{body}");
    }
    client.harness.documents.put(&format!("{LAKE}/bad.json"), "{}");
    assert_eq!(
        client.refused("POST", REGISTER, &register("t", &format!("{LAKE}/bad.json"), false)).0,
        400
    );

    client.append("orders", Some(snapshot(1)), snapshot(2));
    let back = client.done("POST", REGISTER, &register("orders", &location, true));
    assert_eq!(back.body, loaded.body);
    client.done("DELETE", ORDERS, &Value::Null);
    assert_eq!(
        client.done("POST", REGISTER, &register("back", &location, false)).body,
        loaded.body
    );
    assert_eq!(client.append("back", Some(snapshot(1)), snapshot(3)).status, 200);
    client.harness.run_jobs().unwrap();
    client.check();
}

#[test]
fn a_table_that_moves_keeps_its_old_files_to_itself() {
    let mut client = Client::with_table();
    let old = client.get(ORDERS).text("/metadata/location").to_owned();
    let moved = |to: &str| update(json!({ "action": "set-location", "location": to }));
    client.append("orders", None, snapshot(1));
    client.done("POST", ORDERS, &moved(&format!("{LAKE}/new")));
    let other = placed("other", &old);
    let refused = client.refused("POST", TABLES, &other);
    assert!(refused.2.contains("overlaps with the location of table orders"), "{refused:?}");
    client.check();
    client.done("POST", ORDERS, &moved(&old));
    client.done("POST", ORDERS, &moved(&format!("{old}/inner")));
    client.check();
    for number in 0..253 {
        client.done("POST", ORDERS, &moved(&format!("{LAKE}/{number}")));
    }
    assert_eq!(client.refused("POST", ORDERS, &moved(&format!("{LAKE}/last"))).0, 400);
    client.done("DELETE", ORDERS, &Value::Null);
    client.pass(RECOVERABLE_US);
    client.done("POST", TABLES, &other);
    client.check();

    let set = json!({ "action": "set-properties", "updates": { "write.data.path": old } });
    client.create("third");
    let refused = client.refused("POST", &format!("{TABLES}/third"), &update(set));
    assert!(refused.2.contains("overlaps with the location of table other"), "{refused:?}");
}

#[test]
fn a_compressed_document_is_copied() {
    use std::io::Write as _;
    let mut client = Client::with_table();
    let loaded = client.get(ORDERS);
    let location = loaded.text("/metadata-location").to_owned();
    let plain = client.harness.documents.get(&location).unwrap().to_vec();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&plain).unwrap();
    let compressed = format!("{LAKE}/00004-x.gz.metadata.json");
    client.harness.documents.put(&compressed, gzip.finish().unwrap());
    client.done("DELETE", ORDERS, &Value::Null);
    let back = client.register("back", &compressed);
    assert_eq!(back.body["metadata"], loaded.body["metadata"]);
    assert!(back.text("/metadata-location").contains("/metadata/00005-"));
    client.check();
}

#[test]
fn a_document_in_a_foreign_folder_is_copied() {
    let mut client = Client::with_table();
    client.create("other");
    let (orders, other) = (client.get(ORDERS), client.get(&format!("{TABLES}/other")));
    let foreign = format!("{}/metadata/00001-x.json", orders.text("/metadata/location"));
    let document = other.body["metadata"].to_string();
    client.harness.documents.put(&foreign, document);
    client.done("DELETE", &format!("{TABLES}/other"), &Value::Null);
    let back = client.register("back", &foreign);
    assert_eq!(back.body["metadata"], other.body["metadata"]);
    assert!(back.text("/metadata-location").starts_with(other.text("/metadata/location")));
    client.check();
}

#[test]
fn reports_are_accepted_if_they_are_reports() {
    let mut client = Client::with_table();
    let path = format!("{ORDERS}/metrics");
    for body in [json!({}), json!({ "report-type": "x", "table-name": "t" }), json!([])] {
        assert_eq!(client.refused("POST", &path, &body).0, 400, "{body}");
    }
    let report = json!({ "report-type": "commit-report", "table-name": "orders", "metrics": {} });
    assert_eq!(client.done("POST", &path, &report).status, 204);
}
