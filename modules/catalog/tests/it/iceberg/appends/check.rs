//! The check of appends.

use super::*;
use crate::iceberg::client::LAKE;

fn with_two(format: u8) -> Lake {
    let mut lake = Lake::new(format, false);
    lake.append(1);
    lake.append(2);
    lake
}

#[test]
fn an_append_that_lacks_its_own_or_an_older_manifest_is_refused_for_good() {
    for (format, lost) in [(1, 0), (2, 0), (2, 1), (3, 2)] {
        let mut lake = with_two(format);
        let mut draft = lake.draft(4);
        let rows = 7 - draft.entries.remove(lost).rows[0].unwrap();
        let (status, kind, message) = lake.refused(&draft);
        assert_eq!((status, &*kind), (400, "IllegalArgumentException"));
        let wanted =
            format!("has {rows} rows, but the table had 3 and the snapshot claims to add 4");
        assert!(message.contains(&wanted) && message.contains("commit.check-appends"), "{message}");
        assert_eq!(lake.client.send(&transaction(&[("orders", draft.commit())])).status, 400);
        assert_eq!(lake.health().1, [0; 3]);
    }
}

#[test]
fn first_and_staged_snapshots_and_those_without_counts_in_the_summary_are_checked() {
    let mut lake = Lake::new(2, false);
    let mut first = lake.draft(4);
    first.entries.clear();
    assert_eq!(lake.refused(&first).0, 400);
    lake.append(1);
    let mut staged = lake.draft(4);
    staged.snapshot["summary"] = json!({ "operation": "append" });
    staged.entries.clear();
    let commit = json!({ "updates": [lake.write(&staged)["updates"][0]] });
    assert_eq!(lake.client.refused("POST", ORDERS, &commit).0, 400);
}

#[test]
fn folded_manifests_dropped_deletes_and_wrong_totals_pass() {
    let mut lake = with_two(2);
    let mut delete = lake.draft(9);
    delete.snapshot["summary"] = json!({ "operation": "delete" });
    delete.entries[0].content = Some(1);
    (delete.entries[1].files, delete.entries[1].rows) = ([0, 0, 1].map(Some), [0, 0, 2].map(Some));
    assert_eq!(lake.send(&delete), 200);
    let mut folded = lake.draft(4);
    folded.entries.truncate(1);
    (folded.entries[0].files[1], folded.entries[0].rows[1]) = (Some(1), Some(1));
    folded.snapshot["summary"]["total-records"] = "1000".into();
    assert_eq!((lake.send(&folded), lake.health().1), (200, [0; 3]));
}

#[test]
fn a_fold_that_corrects_the_counts_of_another_writer_passes() {
    let mut lake = with_two(2);
    // Some releases of ClickHouse note the total of the table for a new manifest.
    let mut inflated = lake.draft(4);
    inflated.entries[0].rows[1] = Some(7);
    assert_eq!(lake.send(&inflated), 200);
    let mut folded = lake.draft(8);
    folded.entries.truncate(1);
    (folded.entries[0].files[1], folded.entries[0].rows[1]) = (Some(3), Some(6));
    assert_eq!(lake.refused(&folded).0, 400);
    folded.entries[0].rows[1] = Some(7);
    assert_eq!((lake.send(&folded), lake.health().1), (200, [0, 0, 1]));
}

#[test]
fn each_snapshot_of_a_commit_is_compared_with_its_own_parent() {
    for (lacks_rows, status) in [(false, 200), (true, 400)] {
        let mut lake = with_two(2);
        let (mut delete, mut append) = (lake.draft(1), lake.draft(4));
        delete.snapshot["summary"] = json!({ "operation": "overwrite" });
        delete.entries.truncate(1);
        append.entries.truncate(1);
        append.entries.extend(delete.entries.iter().filter(|_| !lacks_rows).cloned());
        append.snapshot["parent-snapshot-id"] = delete.id.into();
        append.snapshot["sequence-number"] = 4.into();
        let (first, mut commit) = (lake.write(&delete), lake.write(&append));
        commit["updates"].as_array_mut().unwrap().insert(0, first["updates"][0].clone());
        assert_eq!(lake.client.ask("POST", ORDERS, &commit).status, status);
    }
}

#[test]
fn a_commit_of_many_appends_is_checked_as_far_as_the_limit_allows() {
    // The lists exist; the 15th lacks rows; no list exists.
    for (has_lists, wrong, status, unchecked) in
        [(true, 0, 200, 184), (true, 15, 400, 0), (false, 0, 200, 200)]
    {
        let mut lake = with_two(2);
        let (mut updates, mut last) = (Vec::new(), None::<Draft>);
        for number in 1..=200 {
            let mut draft = lake.draft(4);
            if let Some(last) = last {
                draft.entries.truncate(1);
                draft.entries.extend(last.entries.into_iter().skip(usize::from(number == wrong)));
                draft.snapshot["parent-snapshot-id"] = last.id.into();
            }
            draft.snapshot["sequence-number"] = (2 + number).into();
            let commit = if has_lists { lake.write(&draft) } else { draft.commit() };
            updates.extend(commit["updates"].as_array().unwrap().iter().cloned());
            last = Some(draft);
        }
        assert_eq!(lake.client.ask("POST", ORDERS, &json!({ "updates": updates })).status, status);
        assert_eq!(lake.health().1, [0, 0, unchecked]);
    }
}

#[test]
fn a_list_that_cannot_be_read_is_accepted_and_counted() {
    let without_counts = avro(&[512], &[(vec![None], "m")]);
    let contents = [None, Some(b"PAR1".to_vec()), Some(without_counts), Some(vec![0; 17 << 20])];
    for content in contents {
        let mut lake = with_two(1);
        let draft = lake.draft(4);
        content
            .into_iter()
            .for_each(|bytes| lake.client.harness.documents.put(draft.list(), bytes));
        lake.client.done("POST", ORDERS, &draft.commit());
        assert_eq!(lake.health().1, [0, 0, 1]);
    }
    let elsewhere = format!("{LAKE}/other/snap.avro");
    for (field, value) in [("manifest-list", &*elsewhere), ("key-id", "k")] {
        let mut lake = with_two(3);
        let mut draft = lake.draft(4);
        draft.entries.clear();
        draft.snapshot[field] = value.into();
        assert_eq!((lake.send(&draft), lake.health().1), (200, [0, 0, 1]));
        lake.client.check();
    }
}

#[test]
fn the_list_of_the_last_append_is_not_read_again() {
    let mut lake = with_two(2);
    let mut draft = lake.draft(4);
    draft.entries.pop();
    let head = lake.snapshots().pop().unwrap();
    lake.client.harness.documents.remove(head["manifest-list"].as_str().unwrap());
    assert_eq!(lake.refused(&draft).0, 400);
}

#[test]
fn the_nearest_property_switches_the_check() {
    let mut lake = with_two(2);
    let mut draft = lake.draft(4);
    draft.entries.pop();
    lake.client.run_as_root(&["ALTER CATALOG lake SET ('commit.check-appends' = 'false')"]);
    lake.client.done("POST", ORDERS, &set(json!({ "commit.check-appends": "TRUE" })));
    assert_eq!(lake.refused(&draft).0, 400);
    let removal = json!({ "action": "remove-properties", "removals": ["commit.check-appends"] });
    lake.client.done("POST", ORDERS, &json!({ "updates": [removal] }));
    assert_eq!((lake.send(&draft), lake.health().1), (200, [0; 3]));
    // A value that cannot be read does not switch the check off.
    let mut lake = with_two(2);
    let mut draft = lake.draft(4);
    draft.entries.pop();
    lake.client.done("POST", ORDERS, &set(json!({ "commit.check-appends": "no" })));
    assert_eq!(lake.refused(&draft).0, 400);
}
