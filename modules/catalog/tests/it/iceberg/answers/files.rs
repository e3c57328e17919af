//! At a moment and on a branch, `metadata-location` is a file with the metadata of the answer.

use std::collections::BTreeSet;

use catalog_format::random::parse_uuid;
use serde_json::{Value, json};

use crate::iceberg::branches::{CREATE, grow, on_dev, with_branch};
use crate::iceberg::client::{
    Answer, Client, JACK, LAKE, NAMESPACES, ORDERS, REGISTER, TABLES, request, set,
};
use crate::iceberg::views::view;

const TAG: &str = "CREATE TAG t ON CATALOG lake";

fn at(moment: &str, path: &str) -> String {
    path.replacen("/v1/lake/", &format!("/v1/lake@{moment}/"), 1)
}

/// Checks the file that an answer names, and returns its URL.
fn assert_file(client: &Client, answer: &Answer) -> String {
    let (url, folder) = (answer.text("/metadata-location"), answer.text("/metadata/location"));
    let name = url.strip_prefix(&format!("{folder}/metadata/")).expect(url);
    let (number, uuid) = name.strip_suffix(".metadata.json").expect(url).split_once('-').unwrap();
    assert!(number.len() == 5 && number.parse::<u32>().is_ok() && parse_uuid(uuid).is_some());
    let content = client.harness.documents.get(url).expect(url);
    assert_eq!(serde_json::from_slice::<Value>(content).unwrap(), answer.body["metadata"]);
    url.to_owned()
}

fn file(client: &mut Client, path: &str) -> String {
    let answer = client.done("GET", path, &Value::Null);
    assert_file(client, &answer)
}

#[test]
fn a_reader_gets_the_file_of_an_unchanged_changed_or_dropped_table_without_a_command() {
    let mut client = Client::with_table();
    client.create("empty");
    (1..=2).for_each(|id| grow(&mut client, ORDERS, id));
    client.done("POST", ORDERS, &set(json!({ "write.metadata.path": format!("{LAKE}/meta") })));
    client.run_as_root(&[TAG, CREATE, "GRANT SELECT ON ALL TABLES IN DATABASE lake.shop TO jack"]);
    for statement in [
        "SHOW CATALOGS",
        "ALTER TABLE lake.shop.orders ADD COLUMN city STRING",
        "ALTER TABLE lake.shop.empty ADD COLUMN city STRING",
        "DROP TABLE lake.shop.orders",
    ] {
        client.run_as_root(&[statement]);
        client.log_in(JACK);
        let before = client.harness.store.clone();
        for name in ["orders", "orders?snapshots=refs", "empty"] {
            let path = format!("{TABLES}/{name}");
            assert_ne!(file(&mut client, &at("t", &path)), file(&mut client, &on_dev(&path)));
        }
        assert!(before == client.harness.store);
    }
}

#[test]
fn a_view_and_an_empty_commit_on_a_branch_name_such_a_file_too() {
    let (mut client, views) = (Client::with_table(), format!("{NAMESPACES}/shop/views"));
    client.done("POST", &views, &view("v"));
    client.run_as_root(&[CREATE]);
    file(&mut client, &on_dev(&format!("{views}/v")));
    let answer = client.done("POST", &on_dev(ORDERS), &json!({ "updates": [] }));
    let base = assert_file(&client, &answer);
    grow(&mut client, &on_dev(ORDERS), 1);
    assert!(file(&mut client, &on_dev(ORDERS)) > base, "the fork has a higher number");
}

#[test]
fn all_moments_with_one_state_of_a_table_share_a_file() {
    let mut client = with_branch(1);
    let mut files = BTreeSet::new();
    for number in 0..20 {
        client.create(&format!("other{number}"));
        client.pass(1_000_000);
        client.run_as_root(&[&format!("CREATE TAG t{number} ON CATALOG lake")]);
        files.insert(file(&mut client, &at(&format!("t{number}"), ORDERS)));
    }
    assert_eq!(files.len(), 1);
    let base = file(&mut client, &on_dev(ORDERS));
    grow(&mut client, ORDERS, 2);
    assert_eq!(file(&mut client, &on_dev(ORDERS)), base);
}

#[test]
fn a_deleted_file_comes_back_also_for_a_client_that_has_the_metadata() {
    let mut client = with_branch(1);
    client.run_as_root(&[TAG]);
    for path in [at("t", ORDERS), on_dev(ORDERS)] {
        let answer = client.get(&path);
        client.harness.documents.remove(answer.text("/metadata-location"));
        let known = [("if-none-match", answer.header("etag").unwrap())];
        assert_eq!(client.send(&request("GET", &path, &Value::Null, &known)).status, 304);
        assert_file(&client, &answer);
    }
}

#[test]
fn no_answer_names_a_file_that_another_program_has_changed() {
    let mut client = with_branch(1);
    client.run_as_root(&[TAG]);
    for path in [at("t", ORDERS), on_dev(ORDERS)] {
        let url = file(&mut client, &path);
        client.harness.documents.put(&url, "{}");
        let (status, _, message) = client.refused("GET", &path, &Value::Null);
        assert!(status == 500 && message.contains(&url), "{message}");
    }
}

#[test]
fn such_a_file_cannot_be_registered() {
    let mut client = with_branch(1);
    client.run_as_root(&[TAG]);
    for path in [at("t", ORDERS), on_dev(ORDERS)] {
        let url = file(&mut client, &path);
        for (name, overwrite) in [("copy", false), ("orders", true)] {
            let body = json!({ "name": name, "metadata-location": url, "overwrite": overwrite });
            assert_eq!(client.refused("POST", REGISTER, &body).0, 400);
        }
    }
}
