//! No engine on a branch learns of a way to delete or change a file of the lake.

use serde_json::{Value, json};

use super::{CREATE, DROP, grow, metadata, on_dev, snapshots, with_branch};
use crate::iceberg::client::{
    Client, LAKE, NAMESPACES, ORDERS, REGISTER, TABLES, append, new_table, placed, reference,
    request, set, update,
};
use crate::iceberg::folders::moved;
use crate::iceberg::views::view;

const KEY: [(&str, &str); 1] = [("idempotency-key", "00000000-0000-4000-8000-000000000001")];

fn removal(ids: &[i64]) -> Value {
    update(json!({ "action": "remove-snapshots", "snapshot-ids": ids }))
}

/// Checks a table of a branch, and returns its location.
fn assert_fenced(table: &Value, folder: &str) -> String {
    let location = table["location"].as_str().unwrap();
    assert!(location.starts_with(&format!("{LAKE}/quorate.branches/{folder}/")), "{location}");
    assert_eq!(table["properties"]["gc.enabled"], "false");
    for name in ["data.path", "metadata.path", "metadata.delete-after-commit.enabled"] {
        assert_eq!(table["properties"].get(format!("write.{name}")), None, "{name}");
    }
    for entry in table["metadata-log"].as_array().unwrap() {
        assert!(entry["metadata-file"].as_str().unwrap().starts_with(location), "{entry}");
    }
    location.to_owned()
}

#[test]
fn a_table_has_its_own_folder_and_no_file_of_the_lake_but_its_heads() {
    let (mut client, orders) = (Client::with_table(), on_dev(ORDERS));
    (1..=3).for_each(|id| grow(&mut client, ORDERS, id));
    let properties = json!({
        "write.data.path": format!("{LAKE}/shop/data"),
        "write.metadata.path": format!("{LAKE}/shop/meta"),
        "write.metadata.delete-after-commit.enabled": "true",
        "write.metadata.previous-versions-max": "1",
    });
    let statistics = json!({ "action": "set-statistics", "statistics": {
        "snapshot-id": 3, "statistics-path": format!("{LAKE}/3.puffin"), "blob-metadata": [],
        "file-size-in-bytes": 9, "file-footer-size-in-bytes": 1,
    } });
    for commit in [set(properties), update(statistics), update(reference("tag", "first", 1))] {
        client.done("POST", ORDERS, &commit);
    }
    client.run_as_root(&[CREATE]);
    let (before, base) = (client.harness.documents.clone(), metadata(&mut client, &orders));
    let location = assert_fenced(&base, "tables");
    assert_eq!(base["table-uuid"], metadata(&mut client, ORDERS)["table-uuid"]);
    assert!(!base.to_string().contains("puffin"));
    assert_eq!(client.done("POST", &orders, &json!({ "updates": [] })).body["metadata"], base);
    assert_eq!(metadata(&mut client, &format!("{orders}?snapshots=refs")), base);
    for id in 4..=6 {
        grow(&mut client, &orders, id);
        assert_eq!(assert_fenced(&metadata(&mut client, &orders), "tables"), location);
    }
    assert_eq!(snapshots(&mut client, &orders), [1, 3, 4, 5, 6]);
    assert!(before.iter().all(|(url, _)| client.harness.documents.get(url).is_some()));
    client.check();
}

#[test]
fn a_fork_names_the_document_of_a_backup_so_that_no_engine_takes_it_for_an_orphan() {
    let (mut client, orders) = (Client::with_table(), on_dev(ORDERS));
    client.done("POST", ORDERS, &set(json!({ "write.metadata.previous-versions-max": "1" })));
    client.run_as_root(&[CREATE]);
    grow(&mut client, &orders, 1);
    let saved = client.get(&orders).text("/metadata-location").to_owned();
    client.run_as_root(&["HOLD BACKUP"]);
    (2..=4).for_each(|id| grow(&mut client, &orders, id));
    assert_eq!(metadata(&mut client, &orders)["metadata-log"][0]["metadata-file"], saved);
}

#[test]
fn no_commit_takes_the_fence_down() {
    let mut client = with_branch(1);
    let (orders, young) = (on_dev(ORDERS), on_dev(&format!("{TABLES}/young")));
    let real = client.get(ORDERS).text("/metadata/location").to_owned();
    client.done("POST", &on_dev(TABLES), &new_table("young"));
    grow(&mut client, &young, 1);
    for (id, path) in [(2, &orders), (3, &orders), (2, &young)] {
        let unset = update(json!({ "action": "remove-properties", "removals": ["gc.enabled"] }));
        let mut expiry = append(Some(id - 1), id);
        expiry["updates"].as_array_mut().unwrap().push(removal(&[1])["updates"][0].take());
        for commit in [
            expiry,
            unset,
            moved(&real),
            set(json!({ "gc.enabled": "true" })),
            set(json!({ "write.data.path": real })),
            set(json!({ "write.metadata.path": real })),
        ] {
            let (status, _, message) = client.refused("POST", path, &commit);
            assert!(status == 400 && message.contains("on a branch"), "{commit}: {message}");
        }
        grow(&mut client, path, id);
    }
    let file = json!({ "name": "copy", "metadata-location": client.pointer() });
    assert_eq!(client.refused("POST", &on_dev(REGISTER), &file).0, 406);
}

#[test]
fn lake_and_branch_cannot_choose_each_others_folders() {
    let (mut client, tables) = (with_branch(1), on_dev(TABLES));
    let given = format!("ALTER CATALOG lake SET ('table-default.write.data.path' = '{LAKE}/all')");
    client.run_as_root(&[&given]);
    assert_fenced(&client.done("POST", &tables, &new_table("young")).body["metadata"], "new");
    let mut with_path = new_table("t");
    let fork = client.get(&on_dev(ORDERS)).text("/metadata/location").to_owned();
    with_path["properties"] = json!({ "write.data.path": fork });
    let database = |url: &str| json!({ "namespace": ["d"], "properties": { "location": url } });
    let wages = client.create("wages").text("/metadata/location").to_owned();
    let mut theft = append(Some(1), 2);
    theft["updates"][0]["snapshot"]["manifest-list"] = format!("{wages}/metadata/1.avro").into();
    let (outside, fenced) = ("is not in the warehouse", "end with their branches");
    for (path, body, reason) in [
        (&*tables, placed("t", &fork), outside),
        (&tables, with_path, fenced),
        (&on_dev(NAMESPACES), database(&fork), outside),
        (&on_dev(ORDERS), theft, "in the location of another table"),
        (TABLES, placed("t", &fork), fenced),
        (ORDERS, set(json!({ "write.data.path": fork })), fenced),
        (NAMESPACES, database(&format!("{LAKE}/quorate.branches")), fenced),
    ] {
        let (status, _, message) = client.refused("POST", path, &body);
        assert!(status == 400 && message.contains(reason), "{path} {body}: {message}");
    }
}

#[test]
fn the_base_outlasts_expiry_and_drop_in_the_lake() {
    let (mut client, orders) = (with_branch(2), on_dev(ORDERS));
    let base = metadata(&mut client, &orders);
    (3..=4).for_each(|id| grow(&mut client, ORDERS, id));
    client.done("POST", ORDERS, &removal(&[1, 2, 3]));
    assert_eq!(snapshots(&mut client, ORDERS), [2, 4]);
    assert_eq!(metadata(&mut client, &orders), base);
    client.run_as_root(&["DROP DATABASE lake.shop FORCE"]);
    client.pass(3 * super::DAY_US);
    assert_eq!(metadata(&mut client, &orders), base);
    grow(&mut client, &orders, 1003);
    client.check();
}

#[test]
fn a_view_changes_in_the_folder_of_the_branch() {
    let (mut client, views) = (Client::with_table(), format!("{NAMESPACES}/shop/views"));
    client.done("POST", &views, &view("v"));
    client.run_as_root(&[CREATE]);
    let path = format!("{views}/v");
    client.done("POST", &path, &set(json!({ "owner": "bob" })));
    let location = client.get(&on_dev(&path)).text("/metadata/location").to_owned();
    let changed = client.done("POST", &on_dev(&path), &set(json!({ "a": "1" })));
    assert!(location.contains("/quorate.branches/tables/"));
    assert!(changed.text("/metadata-location").starts_with(&location));
    assert_eq!(changed.body["metadata"]["properties"], json!({ "owner": "ann", "a": "1" }));
    assert_eq!(metadata(&mut client, &path)["properties"], json!({ "owner": "bob" }));
}

#[test]
fn a_repeated_request_never_gets_the_table_of_the_lake() {
    let mut client = with_branch(1);
    let commit = request("POST", &on_dev(ORDERS), &append(Some(1), 2), &KEY);
    let first = client.send(&commit);
    assert_eq!(client.send(&commit).body, first.body);
    for statement in [DROP, CREATE] {
        client.run_as_root(&[statement]);
        assert_fenced(&client.send(&commit).body["metadata"], "tables");
    }
}

#[test]
fn a_load_makes_the_folders_of_a_fork_on_a_disk() {
    let mut client = Client::empty();
    client.create_warehouse("lake", "file:///lake", &[]);
    client.run_as_root(&[
        "CREATE DATABASE lake.shop",
        "CREATE TABLE lake.shop.orders (a INT)",
        CREATE,
    ]);
    let location = client.get(&on_dev(ORDERS)).text("/metadata/location").to_owned();
    let written = client.evaluate(&request("GET", &on_dev(ORDERS), &Value::Null, &[])).documents;
    assert_eq!(written, ["data", "metadata"].map(|name| (format!("{location}/{name}/"), vec![])));
    let drop = request("DELETE", &on_dev(ORDERS), &Value::Null, &[]);
    assert_eq!(client.evaluate(&drop).owned, ["file:///lake"]);
}

#[test]
fn a_commit_that_is_repeated_after_its_merge_gets_no_conflict() {
    let mut client = with_branch(0);
    client.done("POST", &on_dev(TABLES), &new_table("young"));
    let paths = [on_dev(ORDERS), on_dev(TABLES) + "/young"];
    paths.iter().for_each(|path| (1..=2).for_each(|id| grow(&mut client, path, id)));
    client.run_as_root(&["MERGE BRANCH dev INTO lake"]);
    for time_us in [0, super::DAY_US] {
        client.pass(time_us);
        for path in &paths {
            assert_fenced(&client.done("POST", path, &append(None, 1)).body["metadata"], "tables");
            assert_eq!(snapshots(&mut client, path), [2]);
        }
    }
    client.check();
}

#[test]
fn an_expiry_that_spans_a_merge_is_refused_although_the_branch_lacks_its_snapshots() {
    let (mut client, orders) = (Client::with_table(), on_dev(ORDERS));
    client.run_as_root(&[CREATE]);
    (1..=2).for_each(|id| grow(&mut client, &orders, id));
    client.run_as_root(&["MERGE BRANCH dev INTO lake"]);
    assert_eq!(client.refused("POST", &orders, &removal(&[1])).0, 400);
}
