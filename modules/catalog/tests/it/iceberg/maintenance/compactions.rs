//! Compactions that wait, that decline, and that are proven.

use super::*;
use crate::iceberg::client::append;

#[test]
fn a_scheduled_compaction_waits_for_a_young_branch_that_has_changed_its_table() {
    for (ending, wait_us) in
        [("MERGE BRANCH dev INTO lake", HOUR), ("SHOW TAGS FROM lake", 7 * HOUR)]
    {
        let mut client = maintained();
        client.commit(files(500));
        client.sql("CREATE BRANCH dev ON CATALOG lake");
        client.sql("ALTER TABLE `lake@dev`.shop.orders SET ('a' = 'b')");
        client.pass(HOUR);
        assert_eq!(client.claim("merge"), None);
        client.sql(ending);
        client.pass(wait_us);
        assert!(client.claim("merge").is_some());
        client.check();
    }
}

#[test]
fn a_table_with_very_many_small_files_waits_for_no_branch() {
    let mut client = maintained();
    client.commit(files(2000));
    client.sql("CREATE BRANCH dev ON CATALOG lake");
    client.sql("ALTER TABLE `lake@dev`.shop.orders SET ('a' = 'b')");
    client.pass(HOUR);
    assert!(client.claim("merge").is_some());
}

#[test]
fn the_advice_says_why_the_compactor_has_declined() {
    let mut client = maintained();
    client.commit(files(500));
    let lease = client.claim("merge").unwrap();
    client.finish(&lease, "done", ", 'message' = 'it is encrypted'");
    let advice = "The last compaction has changed nothing: it is encrypted.";
    assert_eq!(client.shown("table_health", &[9]), [advice]);
    client.check();
}

#[test]
fn a_table_that_is_declined_while_its_files_pile_up_counts_as_failing() {
    let mut client = maintained();
    let mut compact = |count: u64, is_declined: bool| {
        client.commit(files(count));
        client.pass(HOUR);
        if let Some(lease) = client.claim("merge") {
            if is_declined {
                // A worker may repeat a statement whose answer was lost.
                client.sql(&format!("NOTE {lease} DECLINED"));
                client.sql(&format!("NOTE {lease} DECLINED"));
            }
            client.finish(&lease, "done", ", 'message' = 'a reason'");
        }
        client.check();
        let counts = client.shown("maintenance_counts", &[1, 4]);
        let piles_up = client.shown("table_health", &[9]).concat().contains("Its files pile up");
        assert_eq!(counts.contains(&"merge 1".to_owned()), piles_up, "{counts:?}");
        piles_up
    };

    // A table with one small file in each partition gains nothing either, and needs nobody.
    assert_eq!([500, 1000, 2000].map(|count| compact(count, false)), [false; 3]);
    assert_eq!([4000, 8000, 16_000].map(|count| compact(count, true)), [false, false, true]);
    // Another engine has compacted the table.
    assert!(!compact(10, true));
}

#[test]
fn the_advice_names_a_partitioning_that_the_compactor_and_pyiceberg_cannot_write() {
    let mut client = maintained();
    client.sql("CREATE TABLE lake.shop.t (ts DATE) PARTITION BY (year(ts), month(ts))");
    let advice = client.shown("table_health", &[9]).concat();
    assert!(advice.contains("the partition field ts_month has the same column"), "{advice}");
}

#[test]
fn the_catalog_vouches_only_for_the_compaction_of_a_task() {
    let mut client = maintained();
    client.commit(files(500));
    client.sql("CREATE TAG m ON CATALOG lake");
    client.sql("ALTER CATALOG lake SET ('rule.merge-only' = 'on')");
    let lease = client.claim("merge").unwrap();
    let mut commit = append(Some(1), 2);
    commit["updates"][0]["snapshot"]["summary"] = json!({ "operation": "replace" });
    client.sql(&format!("APPLY {lease} AGE 1 '{commit}'"));
    let changes = "SHOW CHANGED OBJECTS FROM `lake@m` TO lake";
    assert_eq!(client.sql(changes)[8], "1");
    client.commit(json!({ "operation": "replace" }));
    assert_eq!(client.sql(changes)[8], "0");
    client.check();
}
