//! Views.

use serde_json::{Value, json};

use super::client::{Client, LAKE, new_table, renaming};

const VIEWS: &str = "/v1/lake/namespaces/shop/views";

fn version(id: i32, sql: &str) -> Value {
    json!({
        "version-id": id,
        "timestamp-ms": 1_767_268_800_000_i64,
        "schema-id": 0,
        "summary": { "engine-name": "spark" },
        "default-namespace": ["shop"],
        "representations": [{ "type": "sql", "dialect": "spark", "sql": sql }],
    })
}

pub fn view(name: &str) -> Value {
    json!({
        "name": name,
        "schema": new_table(name)["schema"],
        "view-version": version(1, "SELECT 1"),
        "properties": { "owner": "ann" },
    })
}

#[test]
fn a_view_cannot_take_the_name_of_a_table() {
    let mut client = Client::with_table();
    client.done("POST", VIEWS, &view("v"));
    for (name, message) in [
        ("orders", "Table with same name already exists: shop.orders"),
        ("v", "View already exists: shop.v"),
    ] {
        let refused = client.refused("POST", VIEWS, &view(name));
        assert_eq!(refused, (409, "AlreadyExistsException".into(), message.into()));
    }
    let missing = client.refused("GET", &format!("{VIEWS}/orders"), &Value::Null);
    let wanted = (404, "NoSuchViewException".into(), "View does not exist: shop.orders".into());
    assert_eq!(missing, wanted);
    assert_eq!(client.refused("GET", "/v1/lake/namespaces/shop/tables/v", &Value::Null).0, 404);
    client.check();
}

#[test]
fn a_view_is_replaced_renamed_and_dropped() {
    let mut client = Client::with_table();
    let created = client.done("POST", VIEWS, &view("v"));
    let path = format!("{VIEWS}/v");
    assert_eq!(client.get(&path).body, created.body);
    let replace = json!({
        "requirements": [{ "type": "assert-view-uuid", "uuid": created.body["metadata"]["view-uuid"] }],
        "updates": [
            { "action": "add-view-version", "view-version": version(2, "SELECT 2") },
            { "action": "set-current-view-version", "view-version-id": -1 },
        ],
    });
    let replaced = client.done("POST", &path, &replace);
    assert_eq!(replaced.body["metadata"]["current-version-id"], 2);
    let names = |client: &mut Client| {
        let list = client.get(VIEWS).body["identifiers"].clone();
        list.as_array().unwrap().iter().map(|one| one["name"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(names(&mut client), ["v"]);
    let rename = renaming(["shop", "v"], ["shop", "w"]);
    client.done("POST", "/v1/lake/views/rename", &rename);
    assert_eq!(names(&mut client), ["w"]);
    let location = replaced.text("/metadata-location");
    client.done("DELETE", &format!("{VIEWS}/w"), &Value::Null);
    let register = json!({ "name": "x", "metadata-location": location });
    let path = "/v1/lake/namespaces/shop/register-view";
    let damaged = replaced.body["metadata"].to_string().replace("\"id\":2", "\"id\":1");
    client.harness.documents.put(&format!("{LAKE}/x.json"), damaged);
    let unreadable = json!({ "name": "x", "metadata-location": format!("{LAKE}/x.json") });
    assert_eq!(client.refused("POST", path, &unreadable).0, 400);
    assert_eq!(client.done("POST", path, &register).body, replaced.body);
    client.check();
}

#[test]
fn an_engine_that_acts_for_users_runs_no_view_as_its_stated_owner() {
    let (mut client, mut body) = (Client::with_table(), view("v"));
    body["properties"]["trino.run-as-owner"] = json!("bob");
    client.done("POST", VIEWS, &body);
    client.run_as_root(&["CREATE TAG past ON CATALOG lake", "CREATE BRANCH dev ON CATALOG lake"]);
    body["name"] = json!("w");
    client.done("POST", &VIEWS.replace("lake", "lake@dev"), &body);
    for (catalog, name) in [("lake", "v"), ("lake@past", "v"), ("lake@dev", "v"), ("lake@dev", "w")]
    {
        let path = format!("{}/{name}", VIEWS.replace("lake", catalog));
        client.run_as_root(&[]);
        let mut wanted = client.get(&path).body;
        let properties = wanted["metadata"]["properties"].as_object_mut().unwrap();
        assert_eq!(properties.remove("trino.run-as-owner"), Some(json!("bob")));
        client.harness.caller.roles.push(quorate_guest::roles::actor_mark(700));
        let shown = client.get(&path).body;
        // A view that a branch has not written names the file with the metadata of each answer.
        if (catalog, name) == ("lake@dev", "v") {
            wanted["metadata-location"] = shown["metadata-location"].clone();
        }
        assert_eq!(shown, wanted, "{path}");
    }
}
