//! Branches of a whole catalog.

use catalog::Catalog;
use quorate_guest::testing::EvaluationStore;
use quorate_guest::{Body, Context, Machine, Request};
use serde_json::Value;

use super::client::{Client, DAY_US, ORDERS, TABLES, append, cell_texts, request};

mod alias;
mod fence;
mod names;
mod random;
mod rights;
mod size;
mod statements;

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

/// Returns one column of the answer to a statement.
pub(super) fn column(client: &mut Client, statement: &str, at: usize) -> Vec<String> {
    match client.harness.text(statement).expect(statement).body {
        Body::Rows(rows) => rows.rows.iter().flat_map(|row| cell_texts(&row[at..=at])).collect(),
        other => panic!("{other:?}"),
    }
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

#[test]
fn rules_judge_nothing_on_a_branch() {
    let mut client = with_branch(0);
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('rule.rows' = 'id > 0', 'rule.unknown-rows' = 'refuse')",
        "CREATE COMMIT RULE r ON CATALOG lake CHECK (name != 'orders')",
    ]);
    assert_eq!(client.refused("POST", ORDERS, &append(None, 1)).0, 403);
    grow(&mut client, &on_dev(ORDERS), 1);
    client.run_as_root(&["DROP DATABASE `lake@dev`.shop FORCE"]);
}

#[test]
fn a_branch_from_any_step_of_a_large_restore_takes_commits() {
    let (mut client, names) = (Client::with_table(), ["a", "b", "c"]);
    names.iter().for_each(|name| _ = client.create(name));
    client.run_as_root(&["CREATE TAG m ON CATALOG lake"]);
    names.iter().for_each(|name| _ = client.append(name, None, 1));
    let singly = "ALTER CATALOG lake SET ('restore.step-size' = '1')";
    client.run_as_root(&[singly, "RESTORE CATALOG lake TO 'm'"]);
    let mut forks = Vec::new();
    while let Some(resume) = client.harness.follow_up() {
        let head = metadata(&mut client, &format!("{TABLES}/c"))["refs"]["main"].take();
        let path = format!("/v1/lake@b{}/namespaces/shop/tables/c", forks.len());
        client.run_as_root(&[&format!("CREATE BRANCH b{} ON CATALOG lake", forks.len())]);
        grow(&mut client, &path, 9);
        forks.push((path, Vec::from_iter(head["snapshot-id"].as_i64().into_iter().chain([9]))));
        client.run_as_root(&[&resume]);
    }
    assert_ne!(forks[0].1, forks.last().unwrap().1);
    for (path, wanted) in forks {
        assert_eq!(snapshots(&mut client, &path), wanted, "{path}");
    }
    client.check();
}

#[test]
fn writers_on_a_branch_do_not_take_the_turn_of_the_lake() {
    let mut client = with_branch(0);
    client.run_as_root(&["ALTER CATALOG lake SET ('commit.merge-appends' = 'true')"]);
    let Client { harness } = &client;
    let context = Context { caller: harness.caller.clone(), ..Context::default() };
    let [lake, branch] = [ORDERS, &on_dev(ORDERS)].map(|path| {
        let store = EvaluationStore::new(&harness.store);
        let commit = Request::Http(&request("POST", path, &append(None, 1), &[]));
        Catalog::evaluate(&harness.session, &context, &store, commit, &[]).unwrap();
        store.asked().turn.unwrap()
    });
    assert_ne!(lake, branch);
}
