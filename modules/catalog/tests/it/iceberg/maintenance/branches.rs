//! The facts that a clean gets about branches.

use catalog_iceberg::state::holds::incarnations::{ENDED, SAVED};

use super::*;
use crate::iceberg::branches::{CREATE, DROP, grow, metadata, on_dev};

const NONE: [&str; 0] = [];

/// Returns some columns of the holds of branches, as a clean gets them. The first is the kind.
fn incarnations(client: &Client, columns: &[usize]) -> Vec<String> {
    let mut rows = client.shown("warehouse_holds", &[&[1], columns].concat());
    rows.retain(|row| row.starts_with("BRANCH"));
    rows
}

/// Returns a client with the branch `dev`, and the folder of `orders` on that branch.
fn branched() -> (Client, String) {
    let mut client = maintained();
    client.commit(json!({}));
    client.sql(CREATE);
    let folder = metadata(&mut client, &on_dev(ORDERS))["location"].as_str().unwrap().to_owned();
    (client, folder)
}

#[test]
fn a_life_is_listed_until_a_worker_has_swept_it() {
    let (mut client, folder) = branched();
    let incarnation = folder.rsplit('/').next().unwrap();
    assert_eq!(client.shown("holds", &[3, 4]), ["BRANCH dev"]);
    assert_eq!(
        incarnations(&client, &[3, 4]),
        [format!("BRANCH {LAKE}/quorate.branches {incarnation}")]
    );
    client.work();
    client.sql(DROP);
    assert_eq!(client.shown("holds", &[3]), NONE);
    assert_eq!(incarnations(&client, &[4]), [format!("BRANCH-END {incarnation}")]);
    client.pass(DAY);
    let lease = client.claim("clean").unwrap();
    let root = format!("TABLE STAGED BRANCHES {LAKE}/quorate.branches 1");
    assert!(client.shown("warehouse_folders", &[2, 3, 4, 5, 7]).contains(&root));
    client.check();
    client.sql(&format!("NOTE {lease} SWEPT {}", incarnation.split('-').nth(1).unwrap()));
    assert_eq!(incarnations(&client, &[]), NONE);
    assert!(!client.shown("warehouse_folders", &[4]).contains(&"BRANCHES".to_owned()));
}

#[test]
fn a_life_keeps_earlier_files_from_its_first_commit_on_and_after_a_lower_age() {
    let (mut client, _) = branched();
    let earlier_ms = |client: &Client| incarnations(client, &[5])[0][7..].parse::<u64>().unwrap();
    let now_us = client.harness.time_us;
    assert!(earlier_ms(&client) > (now_us + 1000 * DAY) / 1000);
    grow(&mut client, &on_dev(ORDERS), 1002);
    client.sql("ALTER CATALOG lake SET ('maintenance.min-file-age' = '2d')");
    assert!(earlier_ms(&client).abs_diff((now_us - 3 * DAY) / 1000) < 1000);
}

#[test]
fn a_backup_keeps_the_files_and_the_base_of_a_dropped_branch() {
    let (mut client, _) = branched();
    client.commit(json!({ "operation": "overwrite" }));
    let lsns = [0; 2].map(|_| client.sql("HOLD BACKUP").remove(0));
    client.sql(DROP);
    for lsn in lsns {
        client.pass(100 * DAY);
        client.work();
        assert_eq!(
            (client.snapshots(), incarnations(&client, &[])),
            (vec![1, 2], vec!["BRANCH".into()])
        );
        assert_eq!(client.shown("holds", &[3, 4])[0], "BRANCH dev");
        assert_eq!(client.shown("history", &[0]), NONE);
        client.harness.text(&format!("RELEASE BACKUP {lsn}")).unwrap();
        client.check();
    }
    client.pass(HOUR);
    client.work();
    assert_eq!(
        (client.snapshots(), incarnations(&client, &[])),
        (vec![2], vec!["BRANCH-END".into()])
    );
    client.check();
}

#[test]
fn an_erasure_reaches_the_fork_and_its_files() {
    for (is_dropped, kind) in [(false, "BRANCH-ERASURE"), (true, "BRANCH-PURGE")] {
        let (mut client, folder) = branched();
        grow(&mut client, &on_dev(ORDERS), 1002);
        if is_dropped {
            client.sql("DROP TABLE lake.shop.orders");
        }
        client.sql("ERASE TABLE lake.shop.orders FROM HISTORY");
        assert_eq!(client.get(&on_dev(ORDERS)).status, 404);
        let around = folder.rsplit_once('/').unwrap().0;
        assert_eq!(incarnations(&client, &[3])[1..], [format!("{kind} {around}")]);
        client.check();
    }
}

#[test]
fn daily_branches_leave_no_more_rows_than_those_of_ninety_days() {
    let mut client = Client::with_table();
    for _ in 0..100 {
        client.run_as_root(&[CREATE, DROP]);
        client.pass(DAY + SECOND);
    }
    assert_eq!(incarnations(&client, &[]).len(), 89);
    assert_idle(&mut client);
    assert_eq!(incarnations(&client, &[]), NONE);
}

#[test]
fn a_list_of_lives_that_is_cut_says_where() {
    let (mut client, _) = branched();
    client.sql(DROP);
    let ((warehouse, first), ended) = ENDED.iter(&client.harness.store).next().unwrap();
    for number in first..first + 2500 {
        ENDED.put(&mut client.harness.store, &(warehouse, number), &ended);
    }
    assert_eq!(incarnations(&client, &[4])[2000..], [format!("BRANCH-CUT {}", first + 2000)]);
}

#[test]
fn a_dropped_catalog_leaves_no_life() {
    let (mut client, _) = branched();
    client.run_as_root(&[DROP, CREATE, "HOLD BACKUP", DROP, CREATE, "HOLD BACKUP"]);
    client.sql("DROP CATALOG lake FORCE");
    let store = &client.harness.store;
    assert_eq!((ENDED.iter(store).count(), SAVED.iter(store).count()), (0, 0));
    client.sql("RELEASE BACKUPS BEFORE 1000");
    assert_idle(&mut client);
}

#[test]
fn a_catalog_with_maintenance_and_the_most_branches_can_be_dropped() {
    let mut client = maintained();
    for number in 0..256 {
        client.sql(&CREATE.replace("dev", &format!("dev{number}")));
    }
    client.commit(json!({}));
    client.sql("DROP CATALOG lake FORCE");
    assert_idle(&mut client);
}

#[test]
fn a_table_owns_one_folder_for_all_its_merges_and_its_readers_get_the_files() {
    let (mut client, first) = branched();
    for id in 1002..1005 {
        grow(&mut client, &on_dev(ORDERS), id);
        client.sql("MERGE BRANCH dev INTO lake");
    }
    assert_eq!(incarnations(&client, &[]), ["BRANCH", "BRANCH-END", "BRANCH-END", "BRANCH-END"]);
    client.claim("clean").unwrap();
    let mut folders = client.shown("warehouse_folders", &[4, 5, 7, 8]);
    folders.retain(|row| row.starts_with("EARLIER"));
    assert_eq!(folders, [format!("EARLIER {} 1 OWN", first.rsplit_once('/').unwrap().0)]);
    client.check();
    let vending = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')";
    client.run_for_jack(&[vending, "GRANT SELECT ON TABLE lake.shop.orders TO USER jack"]);
    let file = quorate_guest::percent_encode(format!("{first}/data/1.parquet").as_bytes());
    assert_eq!(client.get(&format!("{ORDERS}/file-access?location={file}")).status, 204);
}
