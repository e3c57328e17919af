//! Branches of a whole catalog.

use serde_json::Value;

use super::client::{Client, ORDERS, append};

pub(super) const CREATE: &str = "CREATE BRANCH dev ON CATALOG lake";
pub(super) const DROP: &str = "DROP BRANCH dev ON CATALOG lake";

/// Returns a path of the catalog `lake` for its branch `dev`.
pub(super) fn on_dev(path: &str) -> String {
    path.replacen("/v1/lake/", "/v1/lake-branch-dev/", 1)
}

/// Returns a client with the branch `dev`, before which `orders` got the snapshots 1 to `last`.
pub(super) fn with_branch(last: i64) -> Client {
    let mut client = Client::with_table();
    (1..=last).for_each(|id| grow(&mut client, ORDERS, id));
    client.run_as_root(&[CREATE]);
    client
}

/// Appends a snapshot to the table with this path. The sequence number is `id % 1000`.
pub(super) fn grow(client: &mut Client, path: &str, id: i64) {
    let parent = metadata(client, path)["refs"]["main"]["snapshot-id"].as_i64();
    client.done("POST", path, &append(parent, id));
}

pub(super) fn metadata(client: &mut Client, path: &str) -> Value {
    client.done("GET", path, &Value::Null).body["metadata"].take()
}

pub(super) fn snapshots(client: &mut Client, path: &str) -> Vec<i64> {
    let all = metadata(client, path)["snapshots"].take();
    all.as_array().unwrap().iter().map(|one| one["snapshot-id"].as_i64().unwrap()).collect()
}

#[test]
fn lake_and_branch_see_none_of_each_others_commits() {
    let (mut client, orders) = (with_branch(2), on_dev(ORDERS));
    let loaded = metadata(&mut client, &orders);
    grow(&mut client, ORDERS, 3);
    client.run_as_root(&["ALTER TABLE lake.shop.orders ADD COLUMN city STRING"]);
    assert_eq!(metadata(&mut client, &orders), loaded, "no counter moves under a writer");
    grow(&mut client, &orders, 1003);
    grow(&mut client, ORDERS, 4);
    grow(&mut client, &orders, 1004);
    assert_eq!(snapshots(&mut client, &orders), [2, 1003, 1004]);
    assert_eq!(snapshots(&mut client, ORDERS), [1, 2, 3, 4]);
    client.check();
    client.run_as_root(&[DROP]);
    client.pass(0);
    client.check();
}
