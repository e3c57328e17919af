//! Tests of the statements of workers.

use catalog_iceberg::state::maintenance::leases::FAILURES_MAX;
use catalog_iceberg::state::maintenance::queue::ENDED_MAX;
use serde_json::json;

use super::super::client::{Client, JACK, LAKE};
use super::{DAY, HOUR, Maintained, SECOND, assert_idle, files, maintained};

#[test]
fn a_task_passes_to_another_worker_when_its_lease_ends() {
    let mut client = maintained();
    assert_eq!(client.sql(r#"CLAIM TASK PROPERTIES ('skip' = '["lake", "gone"]')"#), [""; 0]);
    let row = client.sql("CLAIM TASK PROPERTIES ('lease' = '10s')");
    assert_eq!(
        row[..8],
        ["1", "1", "clean", "lake", LAKE, "NULL", "NULL", r#"{"min_age_ms":259200000}"#]
    );
    client.pass(9 * SECOND);
    client.sql("RENEW TASK 1 LEASE 1");
    client.pass(9 * SECOND);
    assert_eq!(client.claim("clean"), None);
    client.pass(SECOND);
    assert!(client.sql_refused("RENEW TASK 1 LEASE 1").contains("has ended"));
    assert_eq!(client.claim("clean").unwrap(), "TASK 1 LEASE 2");
    let late = client.sql_refused("FINISH TASK 1 LEASE 1 PROPERTIES ('state' = 'done')");
    assert!(late.contains("is at lease 2"), "{late}");
    (0..2).for_each(|_| client.finish("TASK 1 LEASE 2", "done", ", 'files' = '3', 'bytes' = '4'"));
    assert_eq!(
        client.shown("maintenance_counts", &[1, 2, 3, 4, 5, 6, 7, 8]),
        ["clean 0 0 0 1 1 3 4"]
    );
    assert_idle(&mut client);
}

#[test]
fn a_clean_comes_again_for_young_garbage_and_for_commits_during_its_run() {
    let mut client = maintained();
    let lease = client.claim("clean").unwrap();
    client.finish(&lease, "done", ", 'again_after' = '3d'");
    client.pass(2 * DAY);
    assert_eq!(client.claim("clean"), None);
    client.pass(DAY);
    let lease = client.claim("clean").unwrap();
    client.commit(json!({}));
    client.finish(&lease, "done", "");
    client.pass(DAY - 1);
    assert_eq!(client.claim("clean"), None);
    client.pass(1);
    assert_eq!(client.work(), ["clean"]);
    assert_idle(&mut client);
}

#[test]
fn failures_back_off_and_in_the_end_wait_for_a_commit() {
    let mut client = maintained();
    for failures in 1..=FAILURES_MAX {
        let lease = client.claim("clean").unwrap();
        client.finish(&lease, "failed", ", 'message' = 'away'");
        assert_eq!(client.shown("maintenance", &[5, 8, 15]), [format!("FAILED {failures} away")]);
        assert_eq!(client.shown("maintenance_counts", &[4]), [u64::from(failures > 2).to_string()]);
        client.pass(((60 * SECOND) << (failures - 1).min(8)) - 1);
        assert_eq!(client.claim("clean"), None);
        client.pass(1);
    }
    assert_idle(&mut client);
    client.commit(json!({}));
    assert_eq!(client.work(), ["clean"]);
    assert_eq!(client.shown("maintenance_counts", &[4]), ["0"]);
}

#[test]
fn a_task_that_yields_or_is_skipped_has_not_failed_and_does_not_spin() {
    let mut client = maintained();
    for state in ["yielded", "skipped"] {
        let lease = client.claim("clean").unwrap();
        client.finish(&lease, state, "");
        client.commit(json!({}));
        assert_eq!(client.claim("clean"), None);
        assert_eq!(client.shown("maintenance", &[5, 8])[0], "SCHEDULED 0");
        client.pass(HOUR);
    }
}

#[test]
fn a_pause_stops_workers_and_users_until_it_ends() {
    let mut client = maintained();
    client.commit(files(50));
    let lease = client.claim("clean").unwrap();
    client.sql("PAUSE MAINTENANCE");
    assert_eq!(client.claim("merge"), None);
    assert!(client.sql_refused(&format!("RENEW {lease}")).contains("is paused"));
    let refused = client.sql_refused("ALTER TABLE lake.shop.orders EXECUTE expire_snapshots()");
    assert!(refused.contains("RESUME MAINTENANCE"));
    assert_eq!(client.shown("warehouse_folders", &[7]), ["0", "0"]);
    client.finish(&lease, "failed", "");
    assert_eq!(client.shown("maintenance", &[5, 8]), ["PAUSED 0", "PAUSED 0"]);
    assert_eq!(client.shown("table_health", &[8]), ["PAUSED"]);
    client.sql("RESUME MAINTENANCE");
    client.pass(HOUR);
    assert_eq!(client.work(), ["merge", "clean"]);
}

#[test]
fn tasks_follow_a_rename_and_end_with_a_drop() {
    let mut client = maintained();
    client.commit(files(50));
    client.sql("ALTER TABLE lake.shop.orders RENAME `o'ld`");
    let row = client.sql("CLAIM TASK PROPERTIES ('kinds' = 'merge')");
    assert_eq!(row[5..8], [r#"["shop"]"#, "o'ld", "{}"]);
    assert_eq!(row[8..9], client.shown("warehouse_tables", &[4]));
    assert_eq!(row[9..], ["0", &(client.harness.time_us / 1000).to_string()]);
    client.sql("DROP TABLE lake.shop.`o'ld`");
    assert!(
        client.sql_refused(&format!("RENEW TASK {} LEASE 1", row[0])).contains("There is no task")
    );
    client.sql("RECOVER TABLE lake.shop.`o'ld`");
    assert!(client.claim("merge").is_some());
    client.sql("DROP CATALOG lake FORCE");
    client.pass(2 * DAY);
    assert_idle(&mut client);
    assert_eq!(client.harness.store.pairs().filter(|(key, _)| key[0] > 46).count(), 0);
}

#[test]
fn only_the_last_ended_tasks_are_kept() {
    let mut client = maintained();
    for _ in 0..ENDED_MAX + 5 {
        let lease = client.claim("clean").unwrap();
        client.finish(&lease, "done", ", 'again_after' = '1d'");
        client.pass(DAY);
    }
    let numbers = client.shown("maintenance", &[0]);
    assert_eq!((numbers.len() as u64, &*numbers[0]), (ENDED_MAX + 1, "6"));
}

#[test]
fn wrong_statements_of_workers_change_nothing() {
    let mut client = maintained();
    client.claim("clean");
    for (statement, wanted) in [
        ("CLAIM TASK PROPERTIES ('kinds' = 'wash')", "Use some of expire,clean,merge"),
        ("CLAIM TASK PROPERTIES ('lease' = '0')", "Invalid value for lease"),
        ("CLAIM TASK PROPERTIES ('skip' = 'lake')", "JSON array"),
        ("CLAIM TASK PROPERTIES ('color' = 'red')", "Unknown property 'color'"),
        ("RUN TASK 1 LEASE 1", "only for expire"),
        ("RENEW TASK 9 LEASE 1", "There is no task 9"),
        ("FINISH TASK 1 LEASE 1", "'state' is missing"),
        ("FINISH TASK 1 LEASE 1 PROPERTIES ('state' = 'done', 'files' = '-1')", "whole number"),
    ] {
        assert!(client.sql_refused(statement).contains(wanted), "{statement}");
    }
    client.log_in(JACK);
    for statement in
        ["CLAIM TASK", "RENEW TASK 1 LEASE 1", "RUN TASK 1 LEASE 1", "PAUSE MAINTENANCE"]
    {
        assert!(client.sql_refused(statement).contains("MAINTAIN"), "{statement}");
    }
    assert!(client.sql_refused("WAIT FOR TASK 1").contains("There is no task 1"));
    for relation in ["maintenance", "maintenance_counts", "table_health"] {
        assert_eq!(client.shown(relation, &[0]), [""; 0]);
    }
    client.harness.accounts.grant("OPERATE", JACK);
    client.finish("TASK 1 LEASE 1", "done", "");
}

#[test]
fn the_counts_tell_when_the_next_task_can_be_claimed() {
    let mut client = maintained();
    let lease = client.claim("clean").unwrap();
    client.finish(&lease, "done", ", 'again_after' = '3d'");
    let next_ms = (client.harness.time_us + 3 * DAY).div_ceil(1000);
    assert_eq!(client.shown("maintenance_counts", &[2, 9]), [format!("0 {next_ms}")]);
    client.harness.time_us = next_ms * 1000;
    assert_eq!(client.work(), ["clean"]);
    assert_eq!(client.shown("maintenance_counts", &[2, 9]), ["0 NULL"]);
}

#[test]
fn each_user_sees_a_pause_also_without_a_maintained_table() {
    let mut client = Client::new();
    for (statement, is_paused) in [("PAUSE MAINTENANCE", "1"), ("RESUME MAINTENANCE", "0")] {
        client.run_for_jack(&[statement]);
        assert_eq!(client.shown("maintenance_status", &[0]), [is_paused]);
    }
}
