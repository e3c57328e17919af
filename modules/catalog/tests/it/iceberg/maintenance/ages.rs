//! Tests of ages that count from the last use.

use catalog_iceberg::state::history::USED;
use catalog_iceberg::state::holds::ledger::LEDGERS;
use serde_json::json;

use super::super::client::{Client, ORDERS, reference, update};
use super::{DAY, HOUR, Maintained, assert_idle, maintained};

fn point(client: &mut Client, name: &str, id: i64) {
    let set = reference("branch", name, id);
    client.done("POST", ORDERS, &update(set));
}

/// Checks the snapshots shortly before and after five days from now.
#[track_caller]
fn assert_expiry_in_five_days(client: &mut Client, before: &[i64], after: &[i64]) {
    for (time_us, wanted) in [(0, before), (5 * DAY - 2 * HOUR, before), (4 * HOUR, after)] {
        client.pass(time_us);
        client.work();
        assert_eq!(client.snapshots(), wanted);
    }
}

#[test]
fn a_wrong_delete_in_a_table_that_has_rested_can_be_rolled_back_for_the_whole_age() {
    let mut client = maintained();
    client.commit(json!({}));
    client.pass(6 * DAY);
    client.commit(json!({ "operation": "delete" }));
    assert_expiry_in_five_days(&mut client, &[1, 2], &[2]);
    client.pass(DAY);
    client.work();
    assert_idle(&mut client);
}

#[test]
fn a_snapshot_that_is_rolled_back_ages_from_then() {
    let mut client = maintained();
    (0..2).for_each(|_| client.commit(json!({})));
    client.pass(6 * DAY);
    point(&mut client, "main", 1);
    assert_expiry_in_five_days(&mut client, &[1, 2], &[1]);
}

#[test]
fn the_head_of_a_dropped_branch_ages_from_then_and_leaves_no_gap_in_main() {
    for has_history in [false, true] {
        let mut client = maintained();
        if has_history {
            client.sql("CREATE TAG empty ON CATALOG lake");
        }
        (0..4).for_each(|_| client.commit(json!({})));
        point(&mut client, "audit", 2);
        point(&mut client, "other", 4);
        client.pass(6 * DAY);
        for name in ["audit", "other"] {
            let drop = json!({ "action": "remove-snapshot-ref", "ref-name": name });
            client.done("POST", ORDERS, &update(drop));
        }
        assert_expiry_in_five_days(&mut client, &[2, 3, 4], &[4]);
        client.check();
    }
}

#[test]
fn the_head_of_a_branch_that_expires_ages_from_then() {
    let mut client = maintained();
    (0..2).for_each(|_| client.commit(json!({})));
    point(&mut client, "audit", 1);
    client.pass(6 * DAY);
    client.sql("ALTER CATALOG lake SET ('history.expire.max-ref-age-ms' = '1000')");
    assert_expiry_in_five_days(&mut client, &[1, 2], &[2]);
}

#[test]
fn snapshots_of_an_earlier_release_age_from_the_last_commit_of_that_release() {
    let mut client = maintained();
    client.commit(json!({}));
    client.pass(6 * DAY);
    client.commit(json!({}));
    LEDGERS.clear(&mut client.harness.store);
    USED.clear(&mut client.harness.store);
    assert_expiry_in_five_days(&mut client, &[1, 2], &[2]);
}

#[test]
fn the_files_of_a_snapshot_that_a_person_expires_stay_for_their_age() {
    let mut client = maintained();
    client.commit(json!({}));
    client.pass(6 * DAY);
    client.commit(json!({ "operation": "overwrite" }));
    let document = client.pointer();
    client.sql("ALTER TABLE lake.shop.orders EXECUTE expire_snapshots(now() - INTERVAL 1 DAY)");
    assert_eq!(client.snapshots(), [2]);
    assert_eq!(client.shown("holds", &[2, 3, 4]), [format!("orders EXPIRED {document}")]);
    client.pass(3 * DAY + HOUR);
    assert_eq!(client.shown("holds", &[3]), [""; 0]);
}
