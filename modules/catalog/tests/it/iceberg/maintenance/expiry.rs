//! Tests of scheduled expiries and merges.

use quorate_guest::{Evaluation, Request};
use serde_json::json;

use super::super::client::{Client, LAKE, ORDERS, append, request, set, update};
use super::{DAY, HOUR, Maintained, SECOND, assert_idle, files, maintained};

/// Returns a maintained table with three snapshots, one a day.
fn three_days() -> Client {
    let mut client = maintained();
    for _ in 0..3 {
        client.commit(json!({}));
        client.pass(DAY);
    }
    client
}

#[test]
fn snapshots_expire_at_their_time_and_then_nothing_is_written() {
    let mut client = three_days();
    let file = json!({ "snapshot-id": 1, "statistics-path": format!("{LAKE}/1.stats"),
        "file-size-in-bytes": 1, "file-footer-size-in-bytes": 1, "blob-metadata": [] });
    client.done("POST", ORDERS, &update(json!({ "action": "set-statistics", "statistics": file })));
    client.pass(3 * DAY - HOUR);
    assert_eq!((client.work(), client.snapshots()), (vec!["expire", "clean"], vec![1, 2, 3]));
    client.pass(HOUR);
    assert_eq!(client.work(), [""; 0]);
    client.pass(SECOND);
    assert_eq!((client.work(), client.snapshots()), (vec!["expire"], vec![2, 3]));
    assert!(!client.get(ORDERS).body.to_string().contains("1.stats"));
    client.pass(9 * DAY);
    assert_eq!((client.work(), client.snapshots()), (vec!["expire", "clean"], vec![3]));
    assert_eq!(client.get(ORDERS).body["metadata"]["metadata-log"].as_array().unwrap().len(), 1);
    assert_eq!(client.harness.rows("lake.shop.orders$snapshots", &[]).unwrap().len(), 1);
    assert_eq!(client.shown("maintenance_counts", &[1, 5]), ["expire 3", "clean 2"]);
    assert_idle(&mut client);
}

#[test]
fn a_commit_to_a_table_that_is_due_writes_no_row_of_maintenance() {
    let mut client = three_days();
    let rows = |client: &Client| -> Vec<_> {
        let own = client.harness.store.pairs().filter(|(key, _)| (46..=52).contains(&key[0]));
        own.map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
    };
    let before = rows(&client);
    client.commit(json!({}));
    assert_eq!(rows(&client), before);
}

#[test]
fn limits_are_inherited_and_gc_enabled_is_respected() {
    let mut client = three_days();
    client.sql("ALTER CATALOG lake SET ('history.expire.max-snapshot-age-ms' = '1')");
    client.sql("ALTER DATABASE lake.shop SET ('history.expire.min-snapshots-to-keep' = '2')");
    client.done("POST", ORDERS, &set(json!({ "gc.enabled": "false" })));
    client.work();
    assert_eq!(client.snapshots(), [1, 2, 3]);
    client.done("POST", ORDERS, &set(json!({ "gc.enabled": "true" })));
    client.pass(HOUR);
    client.work();
    assert_eq!(client.snapshots(), [2, 3]);
}

#[test]
fn a_tag_of_the_catalog_keeps_its_snapshot_until_it_is_dropped() {
    let mut client = maintained();
    client.commit(json!({}));
    client.sql("CREATE TAG t ON CATALOG lake");
    (0..2).for_each(|_| client.commit(json!({})));
    client.pass(6 * DAY);
    client.work();
    assert_eq!(client.snapshots(), [1, 3]);
    assert_idle(&mut client);
    client.sql("DROP TAG t ON CATALOG lake");
    assert_eq!((client.work(), client.snapshots()), (vec!["expire", "clean"], vec![3]));
    client.pass(DAY);
    client.work();
    assert_idle(&mut client);
}

#[test]
fn the_retention_keeps_snapshots_and_then_lets_them_go() {
    let mut client = maintained();
    client.sql("ALTER CATALOG lake SET ('history.retention' = '10d')");
    (0..3).for_each(|_| client.commit(json!({})));
    client.pass(6 * DAY);
    assert_eq!((client.work(), client.snapshots()), (vec!["expire", "clean"], vec![1, 2, 3]));
    client.pass(3 * DAY);
    assert_eq!(client.claim("expire"), None);
    client.pass(2 * DAY);
    client.work();
    assert_eq!(client.snapshots(), [3]);
    client.pass(11 * DAY);
    client.work();
    assert_idle(&mut client);
}

#[test]
fn an_expiry_and_a_writer_that_overtake_each_other_both_succeed() {
    let mut client = three_days();
    client.pass(9 * DAY);
    let run = format!("RUN {}", client.claim("expire").unwrap());
    let Ok(Evaluation::Write(late)) = client.harness.evaluate(Request::Text(&run)) else {
        panic!()
    };
    client.commit(json!({}));
    assert_eq!(client.harness.write(&late).unwrap_err().code, 1020);
    // The host evaluates the loser again, and the requirements of a writer still hold.
    let commit = request("POST", ORDERS, &append(Some(4), 5), &[]);
    let late = client.evaluate(&commit);
    client.sql(&run);
    assert_eq!(client.harness.write(&late).unwrap_err().code, 1020);
    assert_eq!((client.send(&commit).status, client.snapshots()), (200, vec![3, 4, 5]));
    let lsn = client.harness.lsn;
    client.sql(&run);
    assert_eq!(client.harness.lsn, lsn);
}

/// Returns a maintained table with 30,001 old snapshots.
fn very_long() -> Client {
    let mut client = maintained();
    let mut table = client.get(ORDERS).body["metadata"].take();
    let snapshot = |id: i64| {
        json!({ "snapshot-id": id << 40, "parent-snapshot-id": (id - 1) << 40, "timestamp-ms": id,
            "sequence-number": 0, "manifest-list": "s3://l" })
    };
    table["snapshots"] = (1..=30_001).map(snapshot).collect();
    table["current-snapshot-id"] = (30_001_i64 << 40).into();
    table["refs"] = json!({ "main": { "type": "branch", "snapshot-id": 30_001_i64 << 40 } });
    let location = format!("{}/metadata/9.metadata.json", table["location"].as_str().unwrap());
    client.harness.documents.put(&location, table.to_string());
    client.overwrite(&location);
    client.pass(6 * DAY);
    client
}

#[test]
fn an_ordered_expiry_runs_all_its_rounds_without_a_worker_or_a_pause() {
    let mut client = very_long();
    client.sql("ALTER TABLE lake.shop.orders EXECUTE expire_snapshots()");
    let wait = client.harness.follow_up().unwrap();
    client.sql(&wait);
    assert_eq!(client.sql(&wait)[1], "30000");
}

#[test]
fn an_erased_table_loses_the_snapshots_that_a_tag_has_kept() {
    let mut client = maintained();
    client.commit(json!({}));
    client.sql("CREATE TAG t ON CATALOG lake");
    client.commit(json!({}));
    client.pass(6 * DAY);
    client.work();
    assert_idle(&mut client);
    client.sql("ERASE TABLE lake.shop.orders FROM HISTORY");
    assert_eq!((client.work(), client.snapshots()), (vec!["expire", "clean"], vec![2]));
}

#[test]
fn the_end_of_the_retention_makes_the_expiry_due_at_once() {
    let mut client = maintained();
    client.sql("ALTER CATALOG lake SET ('history.retention' = '100d')");
    (0..2).for_each(|_| client.commit(json!({})));
    client.pass(6 * DAY);
    client.work();
    client.pass(DAY);
    client.sql("ALTER CATALOG lake SET ('history.retention' = 'off')");
    assert_eq!((client.work(), client.snapshots()), (vec!["expire", "clean"], vec![2]));
}

#[test]
fn a_very_long_history_expires_in_rounds() {
    let mut client = very_long();
    assert_eq!(client.work(), ["expire", "expire", "clean"]);
    let done = client.shown("maintenance", &[1, 14]);
    assert_eq!(done, ["clean 0", "expire 20000", "expire 10000"]);
}

#[test]
fn a_merge_is_due_by_the_counts_and_waits_longer_when_it_gains_nothing() {
    let mut client = maintained();
    let merges = |client: &mut Client, summary| {
        client.commit(summary);
        client.pass(HOUR);
        client.work().contains(&"merge")
    };
    assert!(!merges(&mut client, files(49)));
    client.commit(files(50));
    client.sql("OFFER ENGINE 'w' FOR NONE");
    assert!(client.shown("table_health", &[9])[0].contains("extra [compaction]"));
    client.sql("OFFER ENGINE 'w' FOR ALL");
    let health = client.shown("table_health", &[2, 3, 4, 5, 6, 8, 9]);
    let advice = "The table needs compaction: it waits for a worker with an engine.";
    assert_eq!(health, [format!("orders 2 50 10 0 ON {advice}")]);
    let lease = client.claim("merge").unwrap();
    client.commit(files(60));
    let mut merged = files(11);
    merged["operation"] = "replace".into();
    (merged["deleted-data-files"], merged["added-data-files"]) = ("50".into(), "1".into());
    client.commit(merged);
    client.finish(&lease, "done", "");
    assert!(!merges(&mut client, files(50)));
    // The ten files that came during the merge count, and the one that it has left does not.
    assert!(merges(&mut client, files(51)));
    assert!(!merges(&mut client, files(150)));
    assert!(merges(&mut client, files(151)));
    let mut deleted = files(151);
    deleted["total-delete-files"] = "200".into();
    assert!(merges(&mut client, deleted));
    let large =
        json!({ "total-data-files": "5000", "total-files-size": (5000_u64 << 29).to_string() });
    assert!(!merges(&mut client, large));
}

#[test]
fn files_without_a_stated_size_make_a_merge_due() {
    let mut client = maintained();
    client.commit(json!({ "total-data-files": "50" }));
    assert!(client.work().contains(&"merge"));
}
