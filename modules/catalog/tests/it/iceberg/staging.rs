//! Tables that a client creates after it has written their data.

use serde_json::{Value, json};

use super::client::{Client, LAKE, TABLES, new_table, request};

/// Returns the commit that ends a staged creation, from the metadata that the client got.
pub fn creation(metadata: &Value) -> Value {
    json!({
        "requirements": [{ "type": "assert-create" }],
        "updates": [
            { "action": "assign-uuid", "uuid": metadata["table-uuid"] },
            { "action": "upgrade-format-version", "format-version": 2 },
            { "action": "add-schema", "schema": metadata["schemas"][0] },
            { "action": "set-current-schema", "schema-id": -1 },
            { "action": "add-spec", "spec": metadata["partition-specs"][0] },
            { "action": "set-default-spec", "spec-id": -1 },
            { "action": "add-sort-order", "sort-order": metadata["sort-orders"][0] },
            { "action": "set-default-sort-order", "sort-order-id": -1 },
            { "action": "set-location", "location": metadata["location"] },
        ],
    })
}

pub fn staged(name: &str) -> Value {
    let mut table = new_table(name);
    table["stage-create"] = true.into();
    table
}

#[test]
fn of_two_staged_tables_with_one_name_the_second_is_refused() {
    let mut client = Client::with_table();
    assert_eq!(client.refused("POST", TABLES, &staged("orders")).0, 409);
    let [one, other] = [0; 2].map(|_| client.done("POST", TABLES, &staged("t")));
    assert_eq!(one.body.get("metadata-location"), None);
    assert_eq!(client.get(&format!("{TABLES}/t")).status, 404);
    let path = format!("{TABLES}/t");
    let created = client.done("POST", &path, &creation(&one.body["metadata"]));
    assert_eq!(created.text("/metadata/table-uuid"), one.text("/metadata/table-uuid"));
    assert_eq!(created.text("/metadata/location"), one.text("/metadata/location"));
    let again = client.done("POST", &path, &creation(&one.body["metadata"]));
    assert_eq!(again.body, created.body);
    let late = client.refused("POST", &path, &creation(&other.body["metadata"]));
    let wanted = (
        409,
        "AlreadyExistsException".into(),
        "Requirement failed: table already exists: shop.t".into(),
    );
    assert_eq!(late, wanted);
    client.check();
}

#[test]
fn a_table_in_a_file_system_has_its_folders_before_data_is_written() {
    let mut client = Client::empty();
    client.create_warehouse("lake", "file:///lake", &[]);
    client.done("POST", "/v1/lake/namespaces", &json!({ "namespace": ["shop"] }));
    for (body, files) in [(staged("t"), 0), (new_table("u"), 1)] {
        let writing = client.evaluate(&request("POST", TABLES, &body, &[]));
        let location = client.write(&writing).text("/metadata/location").to_owned();
        let folders = ["data", "metadata"].map(|name| (format!("{location}/{name}/"), Vec::new()));
        assert_eq!(writing.documents[..2], folders);
        assert_eq!(client.harness.documents.iter().count(), files);
    }
}

#[test]
fn a_staged_table_gets_defaults_and_overrides() {
    let mut client = Client::with_table();
    let mut commit = creation(&client.done("POST", TABLES, &staged("t")).body["metadata"]);
    let own =
        json!({ "action": "set-properties", "updates": { "a": "own", "rule.columns": "off" } });
    commit["updates"].as_array_mut().unwrap().push(own);
    client.run_as_root(&["ALTER CATALOG lake SET ('table-default.a' = '1', 'table-default.b' = '2', 'table-override.rule.columns' = 'keep')"]);
    let created = client.done("POST", &format!("{TABLES}/t"), &commit);
    assert_eq!(
        created.body["metadata"]["properties"],
        json!({ "a": "own", "b": "2", "rule.columns": "keep" })
    );
}

#[test]
fn a_staged_table_outside_of_the_warehouse_is_refused() {
    let mut client = Client::with_table();
    let mut metadata = client.done("POST", TABLES, &staged("t")).body["metadata"].clone();
    for location in ["s3://other/t", LAKE] {
        metadata["location"] = location.into();
        let refused = client.refused("POST", &format!("{TABLES}/t"), &creation(&metadata));
        assert_eq!(refused.0, 400, "{refused:?}");
    }
}
