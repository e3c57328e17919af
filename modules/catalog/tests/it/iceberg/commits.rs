//! Commits to one table and to several.

use catalog_iceberg::state::keys::HISTORY;
use catalog_shared::keys::CHANGES;
use serde_json::{Value, json};

use super::client::{Client, ORDERS, TRANSACTION, append, new_table, snapshot, to_schema};

#[test]
fn a_requirement_that_does_not_hold_is_a_conflict() {
    let mut client = Client::with_table();
    client.append("orders", None, snapshot(1));
    let late = client.refused("POST", ORDERS, &append(None, snapshot(2)));
    assert_eq!((late.0, late.1.as_str()), (409, "CommitFailedException"));
    assert!(
        late.2.starts_with("Requirement failed: branch main was created concurrently"),
        "{late:?}"
    );
    let uuid = json!({
        "requirements": [{ "type": "assert-table-uuid", "uuid": "x" }],
        "updates": [],
    });
    assert_eq!(client.refused("POST", ORDERS, &uuid).0, 409);
    client.check();
}

/// The answer to the first request was lost, and neither has an `Idempotency-Key`.
#[test]
fn a_commit_that_comes_again_is_no_conflict() {
    let mut client = Client::with_table();
    client.append("orders", None, snapshot(1));
    let last = client.append("orders", Some(snapshot(1)), snapshot(2));
    let lsn = client.harness.lsn;
    assert_eq!(client.append("orders", None, snapshot(1)).body, last.body);
    assert_eq!(client.harness.lsn, lsn);
    let mut other = append(None, snapshot(1));
    other["updates"][0]["snapshot"]["manifest-list"] = "s3://other".into();
    assert_eq!(client.refused("POST", ORDERS, &other).0, 409);
    // A snapshot that was only added before is not yet in a branch.
    let both = append(Some(snapshot(2)), snapshot(3));
    client.done("POST", ORDERS, &json!({ "updates": [both["updates"][0]] }));
    assert_eq!(client.refused("POST", ORDERS, &both).0, 400);

    client.create("items");
    let mut schema = new_table("items")["schema"].clone();
    schema["fields"][1]["id"] = 3.into();
    let changes = json!({ "table-changes": [
        {
            "identifier": { "namespace": ["shop"], "name": "items" },
            "requirements": [{ "type": "assert-current-schema-id", "current-schema-id": 0 }],
            "updates": to_schema(&schema),
        },
        change("orders", Some(snapshot(2)), snapshot(4)),
    ] });
    for _ in 0..2 {
        client.done("POST", TRANSACTION, &changes);
    }
}

#[test]
fn unknown_updates_and_requirements_are_refused() {
    let mut client = Client::with_table();
    for body in [
        json!({ "requirements": [], "updates": [{ "action": "explode" }] }),
        json!({ "requirements": [{ "type": "assert-luck" }], "updates": [] }),
        json!({ "requirements": [] }),
        json!({ "updates": [{ "action": "set-location", "location": "s3://other/x" }] }),
    ] {
        assert_eq!(client.refused("POST", ORDERS, &body).0, 400, "{body}");
    }
}

#[test]
fn each_commit_gets_a_document_of_its_own() {
    let mut client = Client::with_table();
    let first = client.append("orders", None, snapshot(1));
    let second = client.append("orders", Some(snapshot(1)), snapshot(2));
    assert_eq!((first.status, second.status), (200, 200));
    assert!(first.text("/metadata-location").contains("/metadata/00001-"));
    assert!(second.text("/metadata-location").contains("/metadata/00002-"));
    assert_eq!(second.body["metadata"]["current-snapshot-id"], snapshot(2));
    assert_eq!(client.get(ORDERS).body, second.body);
    assert_eq!(client.get(ORDERS).header("etag"), second.header("etag"));
    let history: Vec<_> = HISTORY.iter(&client.harness.store).map(|(_, commit)| commit).collect();
    let ids: Vec<_> = history.iter().map(|commit| commit.snapshot.id).collect();
    assert_eq!(ids, [snapshot(1), snapshot(2)]);
    assert_eq!((history[1].user.as_str(), history[1].snapshot.total_records), ("root", Some(20)));
    client.check();
}

#[test]
fn a_commit_without_effect_writes_nothing() {
    let mut client = Client::with_table();
    let before = client.get(ORDERS);
    let lsn = client.harness.lsn;
    let nothing = json!({ "requirements": [], "updates": [] });
    assert_eq!(client.done("POST", ORDERS, &nothing).body, before.body);
    assert_eq!(client.harness.lsn, lsn);
}

#[test]
fn expired_snapshots_leave_the_history() {
    let mut client = Client::with_table();
    client.append("orders", None, snapshot(1));
    client.append("orders", Some(snapshot(1)), snapshot(2));
    let expire = json!({
        "requirements": [],
        "updates": [{ "action": "remove-snapshots", "snapshot-ids": [snapshot(1)] }],
    });
    client.done("POST", ORDERS, &expire);
    let history = HISTORY.iter(&client.harness.store).map(|(_, commit)| commit.snapshot.id);
    assert_eq!(history.collect::<Vec<_>>(), [snapshot(2)]);
    client.check();
}

#[test]
fn a_snapshot_that_is_added_again_stays_although_its_removal_was_pending() {
    const EXPIRED: i64 = 300;
    let mut client = Client::with_table();
    for number in 1..=EXPIRED + 1 {
        let parent = (number > 1).then(|| snapshot(number - 1));
        client.append("orders", parent, snapshot(number));
    }
    let ids: Vec<_> = (1..=EXPIRED).map(snapshot).collect();
    let updates = json!([{ "action": "remove-snapshots", "snapshot-ids": ids }]);
    client.done("POST", ORDERS, &json!({ "requirements": [], "updates": updates }));
    // The last one is the parent of the snapshot that stays, and cannot come after it.
    let ids = &ids[..ids.len() - 1];
    let again = ids.iter().zip(EXPIRED + 2..).map(|(id, sequence_number)| {
        let mut update = append(None, *id)["updates"][0].clone();
        update["snapshot"]["sequence-number"] = sequence_number.into();
        update
    });
    let updates: Vec<_> = again.collect();
    client.done("POST", ORDERS, &json!({ "requirements": [], "updates": updates }));
    client.harness.run_jobs().unwrap();
    let history = HISTORY.iter(&client.harness.store).map(|(_, commit)| commit.snapshot.id);
    assert_eq!(history.collect::<Vec<_>>(), [&[snapshot(EXPIRED + 1)], ids].concat());
    client.check();
}

#[test]
fn the_feed_tells_snapshot_operation_and_rows() {
    let mut client = Client::with_table();
    client.harness.events.clear();
    client.append("orders", None, snapshot(1));
    let [event] = &client.harness.events[..] else { panic!("{:?}", client.harness.events) };
    assert_eq!(event.key, b"lake.shop.orders");
    let body: Value = serde_json::from_slice(&event.body).unwrap();
    assert_eq!(body["action"], "append");
    assert_eq!(body["snapshot-id"], snapshot(1));
    assert_eq!(body["added-rows"], 10);
    let last = CHANGES.iter(&client.harness.store).last().unwrap().1;
    assert_eq!((last.object.as_str(), last.action.as_str()), ("lake.shop.orders", "append"));
    assert_eq!((last.user.as_str(), last.details.as_bytes()), ("root", &event.body[..]));
}

#[test]
fn the_feed_tells_all_rows_of_a_commit_with_several_snapshots() {
    let mut client = Client::with_table();
    let (mut both, second) = (append(None, snapshot(1)), append(Some(snapshot(1)), snapshot(2)));
    let updates = both["updates"].as_array_mut().unwrap();
    updates.extend(second["updates"].as_array().unwrap().clone());
    client.done("POST", ORDERS, &both);
    let event = client.harness.events.last().unwrap();
    let body: Value = serde_json::from_slice(&event.body).unwrap();
    assert_eq!((&body["snapshot-id"], &body["added-rows"]), (&snapshot(2).into(), &20.into()));
    assert_eq!(body["total-rows"], 20);
}

fn change(table: &str, parent: Option<i64>, id: i64) -> Value {
    let mut change = append(parent, id);
    change["identifier"] = json!({ "namespace": ["shop"], "name": table });
    change
}

#[test]
fn a_transaction_changes_all_tables_or_none() {
    let mut client = Client::with_table();
    client.create("items");
    client.append("items", None, snapshot(1));
    let late = json!({ "table-changes": [
        change("orders", None, snapshot(1)),
        change("items", None, snapshot(2)),
    ] });
    assert_eq!(client.refused("POST", TRANSACTION, &late).1, "CommitFailedException");
    let missing = json!({ "table-changes": [change("orders", None, 1), change("x", None, 2)] });
    assert_eq!(client.refused("POST", TRANSACTION, &missing).1, "NoSuchTableException");
    let twice = json!({ "table-changes": [change("orders", None, 1), change("orders", None, 2)] });
    assert_eq!(client.refused("POST", TRANSACTION, &twice).0, 400);

    let changes = json!({ "table-changes": [
        change("orders", None, snapshot(1)),
        change("items", Some(snapshot(1)), snapshot(2)),
    ] });
    assert_eq!(client.done("POST", TRANSACTION, &changes).status, 204);
    let current = |client: &mut Client, table: &str| {
        let loaded = client.get(&format!("/v1/lake/namespaces/shop/tables/{table}"));
        loaded.body["metadata"]["current-snapshot-id"].as_i64()
    };
    assert_eq!(current(&mut client, "orders"), Some(snapshot(1)));
    assert_eq!(current(&mut client, "items"), Some(snapshot(2)));
    let nothing = json!({ "table-changes": [] });
    assert_eq!(client.done("POST", TRANSACTION, &nothing).status, 204);
    client.check();
}

#[test]
fn a_document_that_another_program_changed_is_never_built_upon() {
    let mut client = Client::with_table();
    let location = client.pointer();
    let document = client.harness.documents.get(&location).unwrap().to_vec();
    let changed = String::from_utf8(document).unwrap().replace("orders", "others");
    client.harness.documents.put(&location, changed);
    let refused = client.refused("POST", ORDERS, &append(None, 1));
    assert_eq!(refused.0, 500);
    assert!(refused.2.contains("changed by another program"), "{refused:?}");
    client.harness.documents.remove(&location);
    let gone = client.refused("POST", ORDERS, &append(None, 1));
    assert_eq!((gone.0, gone.1.as_str()), (404, "NotFoundException"));
    assert!(gone.2.starts_with("Failed to open input stream for file: "), "{gone:?}");
    // Lists and drops read no document.
    client.done("GET", "/v1/lake/namespaces/shop/tables", &Value::Null);
    client.done("DELETE", ORDERS, &Value::Null);
}
