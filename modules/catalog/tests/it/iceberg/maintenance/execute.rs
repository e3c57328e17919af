//! Tests of `ALTER TABLE .. EXECUTE`.

use serde_json::json;

use super::super::client::{Client, ORDERS, set};
use super::{DAY, Maintained, SECOND, assert_idle, maintained};

/// Sends the statement for a procedure, and returns its follow-up.
fn execute(client: &mut Client, procedure: &str) -> String {
    client.sql(&format!("ALTER TABLE lake.shop.orders EXECUTE {procedure}"));
    client.harness.follow_up().unwrap()
}

#[test]
fn expire_snapshots_needs_no_worker_and_no_switch() {
    let mut client = Client::with_table();
    (0..4).for_each(|_| client.commit(json!({})));
    client.pass(SECOND);
    let wait = execute(&mut client, "expire_snapshots()");
    assert_eq!(client.sql(&wait)[1], "0");
    let wait = execute(&mut client, "expire_snapshots(older_than => now(), retain_last => 2)");
    assert_eq!(client.sql(&wait)[1], "2");
    assert_eq!((client.harness.follow_up(), client.snapshots()), (None, vec![3, 4]));
    let wait = execute(&mut client, "expire_snapshots('2999-01-01 00:00:00.5')");
    assert_eq!(client.sql(&wait)[1], "1");
    assert_idle(&mut client);
}

#[test]
fn remove_orphan_files_waits_for_the_running_clean_and_gives_the_result() {
    let mut client = maintained();
    client.create("other");
    client.sql("CLAIM TASK PROPERTIES ('lease' = '1h')");
    let wait = execute(&mut client, "remove_orphan_files(now() - INTERVAL 2 DAY)");
    client.pass(100 * SECOND);
    assert_eq!(client.claim("clean"), None);
    client.sql(&wait);
    assert_eq!(client.harness.follow_up().unwrap(), wait);
    client.finish("TASK 1 LEASE 1", "done", "");
    let row = client.sql("CLAIM TASK");
    assert_eq!(row[6..8], ["orders", r#"{"min_age_ms":172900000}"#]);
    assert_eq!(client.shown("warehouse_folders", &[7]), ["0", "1", "0"]);
    client.finish(&format!("TASK {} LEASE 1", row[0]), "done", ", 'files' = '2', 'bytes' = '7'");
    assert_eq!(client.sql(&wait)[1..4], ["0", "2", "7"]);
    assert_idle(&mut client);
}

#[test]
fn rewrite_data_files_gives_the_error_of_the_engine_or_says_that_there_is_none() {
    let mut client = Client::with_table();
    let wait = execute(&mut client, "rewrite_data_files(min_file_size_bytes => 5)");
    let row = client.sql("CLAIM TASK");
    assert_eq!(row[7], r#"{"min_file_size_bytes":5}"#);
    assert_eq!(row[9], "1");
    client.finish(&format!("TASK {} LEASE 1", row[0]), "yielded", "");
    client.pass(SECOND);
    let lease = client.claim("merge").unwrap();
    client.finish(&lease, "failed", ", 'message' = 'Trino is away'");
    assert!(client.sql_refused(&wait).ends_with("has failed: Trino is away"));
    let wait = execute(&mut client, "rewrite_data_files()");
    client.pass(60 * SECOND);
    assert!(
        client
            .sql_refused(&wait)
            .contains("No worker with an engine has taken it within 60 seconds")
    );
    assert_idle(&mut client);
}

#[test]
fn wrong_calls_change_nothing() {
    let mut client = Client::with_table();
    let refused = |client: &mut Client, procedure: &str, wanted: &str| {
        let message =
            client.sql_refused(&format!("ALTER TABLE lake.shop.orders EXECUTE {procedure}"));
        assert!(message.contains(wanted), "{procedure}: {message}");
    };
    refused(&mut client, "expire_snapshots('yesterday')", "is no time");
    refused(&mut client, "remove_orphan_files(now())", "files of running writers");
    refused(
        &mut client,
        "remove_orphan_files(location => 's3://bucket/x')",
        "the argument location",
    );
    client.done("POST", ORDERS, &set(json!({ "gc.enabled": "false" })));
    refused(&mut client, "expire_snapshots()", "gc.enabled");
    refused(&mut client, "remove_orphan_files()", "gc.enabled");
    client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.orders TO USER jack"]);
    refused(&mut client, "rewrite_data_files()", "ALTER privilege");
    client.pass(DAY);
    assert_eq!(client.shown("table_health", &[2]), ["orders"]);
}

/// Orders a merge that no worker takes. Returns the seconds until the order fails, and the error.
fn order_in_vain(client: &mut Client) -> (u64, String) {
    let wait = execute(client, "rewrite_data_files()");
    let ended = (1..=60).find_map(|seconds| {
        client.pass(SECOND);
        Some((seconds, client.harness.text(&wait).err()?.message))
    });
    ended.unwrap()
}

#[test]
fn rewrite_data_files_fails_soon_unless_a_worker_offers_an_engine_for_the_catalog() {
    let mut client = Client::with_table();
    for (catalogs, worker) in [
        ("NONE", "NULL"),
        ("'other'", "NULL"),
        ("'other', 'LAKE'", "w"),
        ("ALL EXCEPT 'lake'", "NULL"),
        ("ALL EXCEPT 'other'", "w"),
        ("NONE", "NULL"),
    ] {
        let offer = format!("OFFER ENGINE 'w' FOR {catalogs}");
        client.sql(&offer);
        let lsn = client.harness.lsn;
        client.sql(&offer);
        assert_eq!(client.harness.lsn, lsn);
        assert_eq!(client.shown("table_health", &[13]), [worker]);
        let (seconds, message) = order_in_vain(&mut client);
        let found = [seconds <= 6, message.contains("extra [compaction]")];
        assert_eq!(found, [worker == "NULL"; 2], "{catalogs}");
    }
    client.check();
}

#[test]
fn a_worker_without_an_engine_shortens_the_wait_of_an_open_order() {
    let mut client = Client::with_table();
    let wait = execute(&mut client, "rewrite_data_files()");
    client.sql("OFFER ENGINE 'plain' FOR NONE");
    client.pass(5 * SECOND);
    client.sql(&wait);
    client.pass(SECOND);
    assert!(client.sql_refused(&wait).contains("extra [compaction]"));
}

#[test]
fn a_worker_that_makes_no_offer_gets_orders_and_is_awaited_once_after_its_death() {
    let mut client = Client::with_table();
    assert_eq!([(); 2].map(|()| order_in_vain(&mut client).0), [60, 60]);
    client.sql("OFFER ENGINE 'plain' FOR NONE");
    assert_eq!(order_in_vain(&mut client).0, 2);
    execute(&mut client, "rewrite_data_files()");
    assert_eq!(client.work(), ["merge"]);
    assert_idle(&mut client);
    assert_eq!([(); 2].map(|()| order_in_vain(&mut client).0), [60, 2]);
    assert_eq!(client.claim("merge"), None);
    assert_eq!(order_in_vain(&mut client).0, 60);
}
