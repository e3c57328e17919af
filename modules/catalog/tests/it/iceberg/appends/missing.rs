//! Snapshots whose manifest lists do not exist.

use super::*;
use crate::iceberg::client::{DAY_US, LAKE};

const MAINTAIN: &str = "ALTER CATALOG lake SET ('maintenance' = 'on')";

fn assert_gone(lake: &mut Lake, draft: &Draft) {
    let (status, _, message) = lake.client.refused("POST", ORDERS, &draft.commit());
    let wanted = format!("{} does not exist", draft.list());
    assert!(status == 400 && message.contains(&wanted), "{message}");
}

#[test]
fn a_snapshot_of_any_kind_needs_its_list_once_a_clean_can_have_deleted_it() {
    let operations = ["append", "overwrite", "delete", "replace"];
    for (operation, longest) in operations.into_iter().zip(["1d", "30d", "1d", "1h"]) {
        let mut lake = Lake::new(2, false);
        lake.client.run_as_root(&[&format!(
            "ALTER CATALOG lake SET ('maintenance.longest-write' = '{longest}', \
             'commit.check-appends' = 'false')"
        )]);
        let mut slow = lake.draft(4);
        slow.snapshot["summary"]["operation"] = operation.into();
        lake.client.harness.time_us += if longest == "1h" { DAY_US / 24 } else { DAY_US };
        assert_gone(&mut lake, &slow);
        assert_eq!((lake.send(&slow), lake.rows()), (200, vec![4]));
    }
}

#[test]
fn a_slow_writer_gets_no_conflict_after_which_it_would_write_a_new_list() {
    for (is_merging, with_list) in [(false, 409), (true, 200)] {
        let mut lake = Lake::new(2, is_merging);
        let slow = lake.draft(4);
        lake.append(1);
        lake.client.harness.time_us += DAY_US;
        assert_gone(&mut lake, &slow);
        assert_eq!(lake.send(&slow), with_list);
    }
}

#[test]
fn a_maintained_table_with_real_lists_does_not_trust_the_time_of_a_snapshot() {
    let mut lake = Lake::new(2, false);
    lake.client.run_as_root(&[MAINTAIN]);
    lake.append(1);
    let mut draft = lake.draft(4);
    assert_gone(&mut lake, &draft);
    draft.snapshot["summary"]["operation"] = "delete".into();
    assert_gone(&mut lake, &draft);
    assert_eq!(lake.send(&draft), 200);
}

#[test]
fn lists_that_no_clean_has_deleted_are_accepted() {
    for case in ["young", "made-up time", "elsewhere", "two slashes", "too large"] {
        let mut lake = Lake::new(2, false);
        lake.client.run_as_root(&[MAINTAIN]);
        let mut draft = lake.draft(4);
        lake.client.harness.time_us += DAY_US;
        match case {
            "young" => draft.snapshot["timestamp-ms"] = (lake.client.harness.time_us / 1000).into(),
            "made-up time" => draft.snapshot["timestamp-ms"] = 1.into(),
            "elsewhere" => draft.snapshot["manifest-list"] = format!("{LAKE}/l").into(),
            "two slashes" => draft.snapshot["manifest-list"] = format!("{}//l", lake.folder).into(),
            _ => lake.client.harness.documents.put(draft.list(), vec![0; 17 << 20]),
        }
        let status = lake.client.ask("POST", ORDERS, &draft.commit()).status;
        assert_eq!((status, lake.health().1), (200, [0, 0, 1]), "{case}");
    }
}

#[test]
fn a_store_that_does_not_answer_refuses_no_snapshot() {
    let mut lake = Lake::new(2, false);
    let draft = lake.draft(4);
    let request = lake.request(&draft);
    lake.client.harness.time_us += DAY_US;
    assert_eq!(slow::with_late(&lake, &request, &[draft.list()]), None);
}

#[test]
fn a_merged_append_can_be_repeated_after_its_own_list_is_gone() {
    let (mut lake, stale) = Lake::with_stale(2);
    assert_eq!(lake.send(&stale), 200);
    // The request is no recent one after these.
    (0..70).for_each(|_| lake.append(1));
    lake.client.harness.documents.remove(stale.list());
    lake.client.harness.time_us += DAY_US;
    lake.client.done("POST", ORDERS, &stale.commit());
    assert_eq!(lake.rows().pop(), Some(77));
}

#[test]
fn a_slow_transaction_keeps_one_turn_and_stays_within_the_documents_of_a_request() {
    for (count, old, is_merging) in [(2, 1, true), (85, 85, false), (128, 128, false)] {
        let mut lake = Lake::new(2, false);
        let merge = format!("ALTER CATALOG lake SET ('commit.merge-appends' = '{is_merging}')");
        lake.client.run_as_root(&[&merge]);
        let names: Vec<_> = (0..count).map(|number| format!("t{number}")).collect();
        let mut commits = Vec::new();
        for name in &names {
            lake.folder = lake.client.create(name).text("/metadata/location").to_owned();
            let draft = lake.draft(4);
            commits.push((name.as_str(), lake.write(&draft)));
            lake.client.harness.time_us += if commits.len() == old { DAY_US } else { 0 };
        }
        assert_eq!(lake.client.send(&transaction(&commits)).status, 204);
    }
}
