//! Namespaces: nested, with any characters, in pages.

use catalog_iceberg::state::keys::NAMESPACES;
use serde_json::{Value, json};

use super::client::Client;

fn create(client: &mut Client, levels: &[&str]) {
    client.done("POST", "/v1/lake/namespaces", &json!({ "namespace": levels }));
}

#[test]
fn impossible_changes_of_namespaces_are_refused() {
    let mut client = Client::with_table();
    create(&mut client, &["a"]);
    create(&mut client, &["a", "b"]);
    let path = "/v1/lake/namespaces";
    let long = "x".repeat(1001);
    for (method, path, body, status, kind, message) in [
        (
            "POST",
            path,
            json!({ "namespace": ["a"] }),
            409,
            "AlreadyExistsException",
            "Namespace already exists: a",
        ),
        (
            "POST",
            path,
            json!({ "namespace": ["x", "y"] }),
            404,
            "NoSuchNamespaceException",
            "Namespace does not exist: x",
        ),
        ("POST", path, json!({ "namespace": [] }), 400, "BadRequestException", "no levels"),
        ("POST", path, json!({ "namespace": [""] }), 400, "BadRequestException", "empty"),
        ("POST", path, json!({ "namespace": ["a\u{7}"] }), 400, "BadRequestException", "control"),
        ("POST", path, json!({ "namespace": [long] }), 400, "BadRequestException", "bytes"),
        ("POST", path, json!({ "namespace": vec!["a"; 33] }), 400, "BadRequestException", "levels"),
        ("POST", path, json!({}), 400, "IllegalArgumentException", "missing field: namespace"),
        (
            "GET",
            "/v1/lake/namespaces?parent=x",
            Value::Null,
            404,
            "NoSuchNamespaceException",
            "Namespace does not exist: x",
        ),
        (
            "GET",
            "/v1/lake/namespaces/x%1Fy",
            Value::Null,
            404,
            "NoSuchNamespaceException",
            "Namespace does not exist: x.y",
        ),
        (
            "DELETE",
            "/v1/lake/namespaces/x",
            Value::Null,
            404,
            "NoSuchNamespaceException",
            "does not exist",
        ),
        (
            "DELETE",
            "/v1/lake/namespaces/a",
            Value::Null,
            409,
            "NamespaceNotEmptyException",
            "Namespace a is not empty",
        ),
        (
            "DELETE",
            "/v1/lake/namespaces/shop",
            Value::Null,
            409,
            "NamespaceNotEmptyException",
            "is not empty",
        ),
        (
            "POST",
            "/v1/lake/namespaces/a/properties",
            json!({ "updates": { "k": "v" }, "removals": ["k"] }),
            422,
            "UnprocessableEntityException",
            "[k]",
        ),
    ] {
        let refused = client.refused(method, path, &body);
        assert_eq!((refused.0, refused.1.as_str()), (status, kind), "{method} {path} {body}");
        assert!(refused.2.contains(message), "{refused:?}");
    }
    client.check();
}

#[test]
fn names_may_have_any_characters_that_clients_can_show() {
    let mut client = Client::new();
    create(&mut client, &["a/b. c"]);
    create(&mut client, &["a/b. c", "ä%1F"]);
    for path in ["a%2Fb.+c", "a%2Fb.%20c%1F%C3%A4%251F"] {
        let path = format!("/v1/lake/namespaces/{path}");
        assert_eq!(client.ask("HEAD", &path, &Value::Null).status, 204, "{path}");
    }
    let below = client.get("/v1/lake/namespaces?parent=a%2Fb.+c");
    assert_eq!(below.body["namespaces"], json!([["a/b. c", "ä%1F"]]));
    client.done("DELETE", "/v1/lake/namespaces/a%2Fb.+c%1F%C3%A4%251F", &Value::Null);
    client.done("DELETE", "/v1/lake/namespaces/a%2Fb.+c", &Value::Null);
    assert_eq!(client.get("/v1/lake/namespaces").body["namespaces"], json!([]));
    client.check();
}

#[test]
fn properties_are_set_removed_and_shown() {
    let mut client = Client::new();
    let body = json!({ "namespace": ["a"], "properties": { "owner": "ann", "x": "1" } });
    let (location, mut wanted) = ("s3://bucket/lake/a", body.clone());
    wanted["properties"]["location"] = location.into();
    assert_eq!(client.done("POST", "/v1/lake/namespaces", &body).body, wanted);
    let change = json!({ "updates": { "owner": "bob" }, "removals": ["x", "y"] });
    let answer = client.done("POST", "/v1/lake/namespaces/a/properties", &change);
    assert_eq!(answer.body, json!({ "updated": ["owner"], "removed": ["x"], "missing": ["y"] }));
    let loaded = client.get("/v1/lake/namespaces/a");
    assert_eq!(
        loaded.body,
        json!({ "namespace": ["a"], "properties": { "location": location, "owner": "bob" } })
    );
}

#[test]
fn pages_have_each_name_once_and_end() {
    let mut client = Client::new();
    for name in ["A", "a", "b", "c+d", "e"] {
        create(&mut client, &[name]);
    }
    assert_eq!(client.get("/v1/lake/namespaces").body["next-page-token"], Value::Null);
    let (mut names, mut token) = (Vec::new(), String::new());
    loop {
        let path = format!("/v1/lake/namespaces?pageSize=2&pageToken={token}");
        let page = client.get(&path).body;
        names.extend(page["namespaces"].as_array().unwrap().clone());
        let Some(next) = page["next-page-token"].as_str() else { break };
        token = next.to_owned();
    }
    assert_eq!(names, [json!(["A"]), json!(["a"]), json!(["b"]), json!(["c+d"]), json!(["e"])]);
    for query in ["pageSize=0", "pageSize=-1", "pageSize=x", "pageToken=xyz", "pageToken=ff"] {
        let refused = client.refused("GET", &format!("/v1/lake/namespaces?{query}"), &Value::Null);
        assert_eq!(refused.0, 400, "{query}");
    }
    let all = client.get("/v1/lake/namespaces?pageToken=&pageSize=99999999999999999999");
    assert_eq!(all.body["namespaces"].as_array().unwrap().len(), 5);
}

#[test]
fn a_new_namespace_has_nothing_of_a_dropped_one_with_the_same_name() {
    let mut client = Client::with_table();
    for number in 0..200 {
        client.create(&format!("t{number}"));
    }
    create(&mut client, &["shop", "old"]);
    create(&mut client, &["shop", "old", "older"]);
    client.harness.text("DROP DATABASE lake.shop FORCE").unwrap();
    create(&mut client, &["shop"]);
    let children = |client: &mut Client, parent: &str| {
        let path = format!("/v1/lake/namespaces?parent={parent}");
        client.get(&path).body["namespaces"].clone()
    };
    assert_eq!(children(&mut client, "shop"), json!([]));
    for path in ["/v1/lake/namespaces?parent=shop%1Fold", "/v1/lake/namespaces/shop%1Fold%1Folder"]
    {
        assert_eq!(client.refused("GET", path, &Value::Null).0, 404, "{path}");
    }
    client.done("DELETE", "/v1/lake/namespaces/shop", &Value::Null);

    create(&mut client, &["shop"]);
    create(&mut client, &["shop", "old"]);
    client.check();
    assert!(client.harness.run_jobs().unwrap() > 1, "the old content was still there");
    assert_eq!(children(&mut client, "shop"), json!([["shop", "old"]]));
    assert_eq!(children(&mut client, "shop%1Fold"), json!([]));
    client.check();
    client.harness.assert_replays();
}

#[test]
fn a_namespace_with_other_levels_than_its_parent_is_damaged() {
    let mut client = Client::new();
    create(&mut client, &["a"]);
    create(&mut client, &["a", "b"]);
    client.check();
    let (id, mut namespace) = NAMESPACES.iter(&client.harness.store).last().unwrap();
    namespace.levels[0] = "x".into();
    NAMESPACES.put(&mut client.harness.store, &id, &namespace);
    let found = client.harness.check().unwrap();
    let notes: Vec<_> = found.iter().map(|finding| finding.note.as_str()).collect();
    assert_eq!(notes, ["namespace 'x.b' has other levels than its parent"]);
}

#[test]
fn a_change_is_told_with_the_name_of_its_user() {
    let mut client = Client::new();
    client.harness.events.clear();
    create(&mut client, &["a"]);
    let [event] = &client.harness.events[..] else { panic!("{:?}", client.harness.events) };
    assert_eq!((event.topic.as_str(), &event.key[..]), ("iceberg", &b"lake.a"[..]));
    let body: Value = serde_json::from_slice(&event.body).unwrap();
    assert_eq!(body, json!({ "action": "create namespace", "user": "root" }));
}

#[test]
fn a_user_finds_a_deep_namespace_from_the_top_and_learns_nothing_else() {
    let mut client = Client::with_table();
    for levels in [&["raw"][..], &["raw", "crm"], &["raw", "crm", "eu"], &["raw", "hr"]] {
        create(&mut client, levels);
    }
    client.run_as_root(&["ALTER DATABASE lake.raw SET ('owner' = 'ann')"]);
    client.run_for_jack(&["GRANT READER ON DATABASE lake.`raw.crm.eu` TO jack"]);

    let mut below = |parent: &str| {
        client.get(&format!("/v1/lake/namespaces?parent={parent}")).body["namespaces"].clone()
    };
    assert_eq!(below(""), json!([["raw"]]));
    assert_eq!(below("raw"), json!([["raw", "crm"]]));
    assert_eq!(below("raw%1Fcrm"), json!([["raw", "crm", "eu"]]));

    // Some clients load each namespace that they have listed.
    let raw = client.get("/v1/lake/namespaces/raw").body;
    assert_eq!(raw, json!({ "namespace": ["raw"], "properties": {} }));
    client.done("HEAD", "/v1/lake/namespaces/raw", &Value::Null);
    assert_eq!(client.refused("GET", "/v1/lake/namespaces/raw%1Fhr", &Value::Null).0, 403);
    assert_eq!(client.refused("DELETE", "/v1/lake/namespaces/raw", &Value::Null).0, 403);
}
