//! Snapshots and files that stay as long as moments need them.

use super::super::client::reference;
use super::*;

fn expire(client: &mut Client, ids: &[i64]) -> Value {
    let body = update(json!({ "action": "remove-snapshots", "snapshot-ids": ids }));
    client.done("POST", ORDERS, &body).body["metadata"].take()
}

fn refs(metadata: &Value) -> Vec<&str> {
    metadata["refs"].as_object().unwrap().keys().map(String::as_str).collect()
}

/// Returns the states in the inventory.
fn states(client: &Client) -> Vec<quorate_guest::Value> {
    let rows = client.harness.rows("quorate.warehouse_tables", &[]).unwrap();
    rows.into_iter().map(|mut row| row.remove(3)).collect()
}

#[test]
fn an_expiry_leaves_the_retained_ancestors_without_a_hole() {
    let mut client = with_snapshots(2);
    client.run_as_root(&[RETAIN]);
    let mut both = append(Some(2), 3);
    let more = append(Some(3), 4)["updates"].take();
    both["updates"].as_array_mut().unwrap().extend(more.as_array().unwrap().clone());
    client.done("POST", ORDERS, &both);
    let table = expire(&mut client, &[1, 2, 3]);
    assert_eq!((snapshots(&table), refs(&table)), (vec![2, 3, 4], vec!["main"]));
    assert_eq!(table["snapshot-log"].as_array().unwrap().len(), 2);
    client.pass(8 * DAY_US);
    assert_eq!(snapshots(&expire(&mut client, &[2, 3])), [4]);
}

#[test]
fn a_snapshot_behind_a_hole_has_a_tag_and_goes_with_it() {
    let mut client = with_snapshots(2);
    client.run_as_root(&[TAG]);
    grow(&mut client, 3..=4);
    let table = expire(&mut client, &[1, 2, 3]);
    assert_eq!((snapshots(&table), refs(&table)), (vec![2, 4], vec!["main", "quorate-moment-2"]));
    let then = metadata(&mut client, &at("t", "orders"));
    assert_eq!((snapshots(&then), refs(&then)), (vec![2], vec!["main"]));
    for change in [
        json!({ "action": "remove-snapshot-ref", "ref-name": "quorate-moment-2" }),
        reference("tag", "quorate-moment-2", 4),
    ] {
        assert_eq!(client.refused("POST", ORDERS, &update(change)).0, 400);
    }

    client.run_as_root(&[UNTAG]);
    grow(&mut client, 5..=6);
    let table = metadata(&mut client, ORDERS);
    assert_eq!(snapshots(&table), [4, 5, 6]);
    let guard = refs(&table)[1];
    assert!(guard.starts_with("quorate-moment-guard-"), "{guard}");
    assert_eq!(table["refs"][guard]["snapshot-id"], 6);
    client.pass(DAY_US);
    grow(&mut client, 7..=7);
    assert_eq!(refs(&metadata(&mut client, ORDERS)), ["main"]);
    client.check();
}

#[test]
fn a_needed_snapshot_gets_a_tag_also_if_the_expiry_spares_it() {
    let mut client = with_snapshots(1);
    client.run_as_root(&[TAG]);
    grow(&mut client, 2..=4);
    client.run_as_root(&["CREATE TAG u ON CATALOG lake"]);
    let back = reference("branch", "main", 3);
    client.done("POST", ORDERS, &update(back));
    let table = expire(&mut client, &[2]);
    assert_eq!(refs(&table), ["main", "quorate-moment-1", "quorate-moment-4-aside"]);
    client.run_as_root(&[UNTAG, "DROP TAG u ON CATALOG lake"]);
    let table = client.done("POST", ORDERS, &set(json!({ "a": "b" }))).body["metadata"].take();
    assert_eq!((snapshots(&table), refs(&table).len()), (vec![3, 4], 2));
}

#[test]
fn an_expired_snapshot_that_was_a_head_again_does_not_go_with_its_tag() {
    let ways: [&[&str]; 2] = [
        &["RESTORE CATALOG lake TO 't'", "RESTORE CATALOG lake TO 'u'"],
        &[
            "ALTER TABLE lake.shop.orders EXECUTE rollback_to_snapshot(2)",
            "ALTER TABLE lake.shop.orders EXECUTE rollback_to_snapshot(4)",
        ],
    ];
    for back_and_forth in ways {
        let mut client = with_snapshots(2);
        client.run_as_root(&[TAG]);
        grow(&mut client, 3..=4);
        expire(&mut client, &[1, 2, 3]);
        client.run_as_root(&["CREATE TAG u ON CATALOG lake", RETAIN]);
        client.run_as_root(back_and_forth);
        client.run_as_root(&[UNTAG, "ALTER CATALOG lake SET ('history.retention' = 'off')"]);
        client.done("POST", ORDERS, &set(json!({ "a": "b" })));
        assert_eq!(snapshots(&metadata(&mut client, ORDERS)), [2, 4]);
        assert_eq!(snapshots(&expire(&mut client, &[2])), [4]);
        client.check();
    }
}

#[test]
fn a_schema_stays_while_a_moment_has_it() {
    let mut client = Client::with_table();
    client.run_as_root(&[TAG, "ALTER TABLE lake.shop.orders DROP COLUMN name"]);
    client.done("POST", ORDERS, &update(json!({ "action": "remove-schemas", "schema-ids": [0] })));
    let then = metadata(&mut client, &at("t", "orders"));
    assert_eq!(then["schemas"][0]["fields"][1]["name"], "name");
}

#[test]
fn a_purged_table_keeps_its_files_and_folder_until_its_tag_goes() {
    let mut client = with_snapshots(1);
    client.run_as_root(&[TAG, "DROP TABLE lake.shop.orders FORCE"]);
    client.pass(100 * DAY_US);
    assert_eq!(states(&client), ["DROPPED".into()]);
    assert!(client.folders().iter().any(|row| row.contains("TABLE DROPPED")));
    assert_eq!(client.harness.store.jobs().count(), 0);
    client.run_as_root(&[UNTAG]);
    client.pass(0);
    assert_eq!(states(&client), ["PURGED".into()]);
    client.check();
}

#[test]
fn a_replaced_table_is_read_from_its_own_last_document_or_fails() {
    let mut client = with_snapshots(1);
    let first = client.pointer();
    grow(&mut client, 2..=2);
    client.run_as_root(&[TAG]);
    grow(&mut client, 3..=3);
    let last = client.pointer();
    client.overwrite(&first);
    client.pass(0);
    assert_eq!(states(&client), ["LIVE".into(), "DROPPED".into()]);
    assert_eq!(snapshots(&metadata(&mut client, &at("t", "orders"))), [1, 2]);
    assert_eq!(client.harness.rows("lake@t.shop.orders$snapshots", &[]).unwrap().len(), 2);
    client.check();
    client.harness.documents.remove(&last);
    let (status, _, message) = client.refused("GET", &at("t", "orders"), &Value::Null);
    assert!(status == 404 && message.contains("cannot be read at this point in time"), "{message}");
}

#[test]
fn an_erased_table_is_in_no_earlier_moment() {
    let mut client = with_snapshots(1);
    for name in ["gone", "old", "other"] {
        client.create(name);
    }
    client.run_as_root(&[RETAIN, TAG, "DROP TABLE lake.shop.gone"]);
    client.run_as_root(&["ALTER TABLE lake.shop.old RENAME new"]);
    grow(&mut client, 2..=2);
    for name in ["orders", "gone", "old"] {
        client.run_as_root(&[&format!("ERASE TABLE lake.shop.{name} FROM HISTORY")]);
        assert_eq!(client.get(&at("t", name)).status, 404);
    }
    client.pass(1_000_000);
    let listed = client.get("/v1/lake@t/namespaces/shop/tables").body;
    assert_eq!(listed["identifiers"], json!([{ "namespace": ["shop"], "name": "other" }]));
    assert_eq!(client.get(&at("2026-01-01T12:00:01Z", "new")).status, 200);
    assert_eq!(snapshots(&expire(&mut client, &[1])), [2]);
    assert_eq!(states(&client)[3..], ["PURGED".into()]);
    client.check();
}

#[test]
fn an_erasure_reaches_a_table_that_was_dropped_and_registered_again() {
    let mut client = with_snapshots(1);
    let last = client.pointer();
    client.run_as_root(&[TAG, "DROP TABLE lake.shop.orders"]);
    client.register("orders", &last);
    assert_eq!(client.get(&at("t", "orders")).status, 200);
    client.run_as_root(&["ERASE TABLE lake.shop.orders FROM HISTORY"]);
    assert_eq!(client.get(&at("t", "orders")).status, 404);
    assert_eq!(states(&client), ["LIVE".into()]);
    client.pass(DAY_US);
    client.check();
}

#[test]
fn the_recycle_bin_tells_how_long_moments_keep_a_table() {
    let mut client = Client::with_table();
    client.run_as_root(&[RETAIN, TAG, "DROP TABLE lake.shop.orders"]);
    let bin = |client: &mut Client| shown(client, "SHOW CATALOG RECYCLE BIN");
    assert!(bin(&mut client).contains("Null"));
    client.run_as_root(&[UNTAG]);
    client.pass(6 * DAY_US);
    assert!(bin(&mut client).contains("2026-01-08 12:00:00"));
    client.pass(2 * DAY_US);
    assert_eq!(bin(&mut client), "[]");
}
