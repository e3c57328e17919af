//! A branch takes the folders that its lake would take, and answers with folders of its own.

use serde_json::json;

use crate::iceberg::branches::{grow, metadata, on_dev, snapshots, with_branch};
use crate::iceberg::client::{
    Answer, LAKE, NAMESPACES, TABLES, append, new_table, placed, to_schema,
};
use crate::iceberg::views::view;

const MERGE: &str = "MERGE BRANCH dev INTO lake";

fn assert_on_branch(answer: &Answer) {
    assert!(answer.text("/metadata/location").contains("/quorate.branches/new/"), "{answer:?}");
    assert!(!answer.body.to_string().contains("/wanted"), "{answer:?}");
}

#[test]
fn a_new_table_or_view_with_folders_of_the_lake_gets_those_of_the_branch() {
    let (mut client, wanted) = (with_branch(0), format!("{LAKE}/wanted/t"));
    let paths = json!({ "write.data.path": wanted, "write.metadata.path": format!("{wanted}/m") });
    let mut table = placed("t", &wanted.replace("s3:", "s3a:"));
    table["properties"] = paths;
    let mut staged = placed("staged", &wanted);
    staged["stage-create"] = true.into();
    let mut new_view = view("v");
    new_view["location"] = wanted.as_str().into();
    new_view["properties"]["write.metadata.path"] = wanted.into();
    let views = format!("{NAMESPACES}/shop/views");
    for (path, body) in [(TABLES, table), (TABLES, staged), (&views, new_view)] {
        assert_on_branch(&client.done("POST", &on_dev(path), &body));
    }
    let path = format!("{TABLES}/t");
    grow(&mut client, &on_dev(&path), 1);
    client.run_as_root(&[MERGE]);
    assert_eq!(snapshots(&mut client, &path), [1]);
    client.check();
}

#[test]
fn a_statement_with_a_folder_of_the_lake_creates_its_table_on_the_branch() {
    let mut client = with_branch(0);
    let location = format!("PROPERTIES ('location' = '{LAKE}/wanted')");
    client.run_as_root(&[&format!("CREATE TABLE `lake@dev`.shop.t (a INT) {location}")]);
    assert_on_branch(&client.get(&on_dev(&format!("{TABLES}/t"))));
}

#[test]
fn a_commit_creates_its_table_on_the_branch_unless_the_client_has_written_into_the_lake() {
    let (mut client, path) = (with_branch(0), on_dev(&format!("{TABLES}/t")));
    let mut updates = to_schema(&new_table("t")["schema"]).to_vec();
    updates.push(json!({ "action": "set-location", "location": format!("{LAKE}/wanted") }));
    let empty = json!({ "requirements": [{ "type": "assert-create" }], "updates": updates });
    let mut filled = empty.clone();
    let rows = append(None, 1)["updates"].as_array().unwrap().clone();
    filled["updates"].as_array_mut().unwrap().extend(rows);
    assert_eq!(client.refused("POST", &path, &filled).0, 400);
    assert_on_branch(&client.done("POST", &path, &empty));
}

#[test]
fn a_database_with_a_folder_of_the_lake_gets_one_of_the_branch_and_the_merge_says_so() {
    let (mut client, location) = (with_branch(0), json!({ "location": format!("{LAKE}/wanted") }));
    let body = json!({ "namespace": ["raw"], "properties": location });
    let created = client.done("POST", &on_dev(NAMESPACES), &body);
    assert!(created.text("/properties/location").contains("/quorate.branches/new/"));
    let change = on_dev(&format!("{NAMESPACES}/shop/properties"));
    client.done("POST", &change, &json!({ "updates": location }));
    for database in ["raw", "shop"] {
        let tables = on_dev(&format!("{NAMESPACES}/{database}/tables"));
        assert_on_branch(&client.done("POST", &tables, &new_table("t")));
    }
    let warnings = format!("{:?}", client.harness.text(MERGE).unwrap().warnings);
    assert!(warnings.contains("property location is not merged"), "{warnings}");
    metadata(&mut client, &format!("{NAMESPACES}/raw/tables/t"));
    client.check();
}

#[test]
fn a_folder_outside_of_the_warehouse_is_refused_as_in_the_lake() {
    let mut client = with_branch(0);
    let database = json!({ "namespace": ["d"], "properties": { "location": "s3://other/d" } });
    for (path, body) in [(TABLES, placed("t", "s3://other/t")), (NAMESPACES, database)] {
        assert_eq!(client.refused("POST", &on_dev(path), &body).0, 400);
    }
}
