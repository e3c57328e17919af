//! The ways in which merging could lose or repeat rows.

use super::*;
use crate::iceberg::client::{LAKE, to_schema, update};

/// Checks that a stale append gets a conflict after a change of it or of its table.
fn assert_conflict(format: u8, change: impl FnOnce(&mut Lake, &mut Draft)) {
    let (mut lake, mut stale) = Lake::with_stale(format);
    change(&mut lake, &mut stale);
    assert_eq!(lake.refused(&stale).0, 409);
}

#[test]
fn merging_is_off_by_default_because_an_append_may_have_read_the_table() {
    let mut lake = Lake::new(2, false);
    let stale = lake.draft(4);
    lake.append(1);
    assert_eq!(lake.refused(&stale).0, 409);
    let properties = json!({ "updates": { "commit.merge-appends": "true" } });
    lake.client.done("POST", "/v1/lake/namespaces/shop/properties", &properties);
    assert_eq!((lake.send(&stale), lake.rows()), (200, vec![1, 5]));
    assert_conflict(2, |_, stale| stale.snapshot["summary"]["operation"] = "overwrite".into());
}

#[test]
fn a_writer_that_notes_its_progress_in_the_summary_gets_its_conflict() {
    for key in ["kafka.connect.offsets", "flink.job-id", "spark.sql.streaming.epochId", "mine"] {
        assert_conflict(2, |_, stale| stale.snapshot["summary"][key] = "0".into());
    }
    assert_conflict(2, |_, stale| stale.snapshot["summary"]["deleted-records"] = "1".into());
}

#[test]
fn a_repeated_request_succeeds_and_is_not_merged_twice() {
    let (mut lake, stale) = Lake::with_stale(2);
    let request = lake.request(&stale);
    for later in [0, 1, 70, 0] {
        assert_eq!(lake.client.send(&request).status, 200);
        // Java's library deletes the list that the snapshot does not name.
        lake.client.harness.documents.remove(stale.list());
        (0..later).for_each(|_| lake.append(1));
    }
    assert_eq!(lake.rows().pop(), Some(7 + 71));
    let mut other = stale.clone();
    other.snapshot["timestamp-ms"] = 1.into();
    assert_eq!(lake.refused(&other).0, 409);
}

#[test]
fn a_list_that_is_not_its_parents_plus_new_files_is_not_merged() {
    assert_conflict(2, |_, stale| {
        stale.entries.truncate(1);
        (stale.entries[0].files[1], stale.entries[0].rows[1]) = (Some(1), Some(1));
    });
    assert_conflict(2, |_, stale| stale.entries[0].files[2] = Some(1));
    assert_conflict(2, |_, stale| stale.entries[0].content = Some(1));
    assert_conflict(2, |_, stale| drop(stale.entries.pop()));
    assert_conflict(2, |_, stale| drop(stale.entries.remove(0)));
    assert_conflict(2, |_, stale| stale.entries[1].path.push('x'));
    assert_conflict(2, |_, stale| stale.entries.push(stale.entries[0].clone()));
    assert_conflict(2, |_, stale| stale.file[0] = Some(0));
    assert_conflict(2, |_, stale| stale.file[3] = Some(5));
}

#[test]
fn a_manifest_with_numbers_of_its_own_is_not_merged() {
    assert_conflict(2, |_, stale| stale.file[1] = Some(5));
    assert_conflict(2, |_, stale| stale.file[2] = Some(2));
    assert_conflict(3, |_, stale| stale.file[4] = Some(1));
}

#[test]
fn an_append_is_not_merged_into_a_table_that_has_become_another_one() {
    let fields = json!([{ "id": 1, "name": "id", "type": "long", "required": true }]);
    let spec = json!([{ "source-id": 1, "field-id": 1000, "name": "id", "transform": "identity" }]);
    for (format, updates) in [
        (1, json!([{ "action": "upgrade-format-version", "format-version": 2 }])),
        (2, json!([{ "action": "upgrade-format-version", "format-version": 3 }])),
        (2, json!(to_schema(&json!({ "type": "struct", "fields": fields })))),
        (
            2,
            json!([
                { "action": "add-spec", "spec": { "fields": spec } },
                { "action": "set-default-spec", "spec-id": -1 },
            ]),
        ),
    ] {
        let commit = json!({ "updates": updates });
        assert_conflict(format, |lake, _| drop(lake.client.done("POST", ORDERS, &commit)));
    }
    assert_conflict(3, |_, stale| stale.snapshot["key-id"] = "k".into());
    assert_conflict(2, |lake, stale| {
        let first = stale.parent;
        *stale = lake.draft(4);
        let rollback = reference("branch", "main", first);
        lake.client.done("POST", ORDERS, &update(rollback));
        lake.append(8);
    });
}

#[test]
fn fields_go_by_id_and_only_bounded_files_of_the_table_are_read() {
    let (mut lake, stale) = Lake::with_stale(2);
    let commit = lake.write(&stale);
    let record = |one: &Entry| {
        let numbers = [one.snapshot, one.spec, one.bytes].into_iter().chain(one.rows);
        numbers.chain(one.files).collect()
    };
    let records: Vec<_> = stale.entries.iter().map(|one| (record(one), &*one.path)).collect();
    let list = avro(&[503, 502, 501, 512, 513, 514, 504, 505, 506], &records);
    lake.client.harness.documents.put(stale.list(), [&list[..], &vec![0; 17 << 20]].concat());
    assert_eq!(lake.client.refused("POST", ORDERS, &commit).0, 409);
    lake.client.harness.documents.put(stale.list(), list);
    assert_eq!(
        (lake.client.ask("POST", ORDERS, &commit).status, lake.rows()),
        (200, vec![1, 3, 7])
    );

    assert_conflict(2, |_, stale| stale.entries[0].path = format!("{LAKE}/other/m.avro"));
    assert_conflict(2, |_, stale| stale.snapshot["manifest-list"] = format!("{LAKE}/l").into());
}

#[test]
fn a_merged_list_has_the_spelling_of_its_writer() {
    let (mut lake, mut stale) = Lake::with_stale(2);
    stale.snapshot["manifest-list"] = stale.list().replace("s3:", "s3a:").into();
    assert_eq!((lake.send(&stale), lake.rows()), (200, vec![1, 3, 7]));
    let list = lake.snapshots()[2]["manifest-list"].to_string();
    assert!(list.contains("s3a://") && list.contains("-merged-"), "{list}");
}

#[test]
fn only_the_requirement_for_the_head_departs_from_the_specification() {
    let (mut lake, stale) = Lake::with_stale(2);
    let commit = lake.write(&stale);
    for (list, item) in [
        ("requirements", json!({ "type": "assert-table-uuid", "uuid": "other" })),
        ("requirements", json!({ "type": "assert-ref-snapshot-id", "ref": "b", "snapshot-id": 1 })),
        ("updates", json!({ "action": "set-properties", "updates": { "offset": "5" } })),
    ] {
        let mut commit = commit.clone();
        commit[list].as_array_mut().unwrap().push(item);
        assert_eq!(lake.client.refused("POST", ORDERS, &commit).0, 409);
    }
    lake.client.create("other");
    let both = transaction(&[("orders", commit), ("other", set(json!({ "a": "b" })))]);
    assert_eq!(lake.client.send(&both).status, 409);
}

#[test]
fn waiting_appends_share_one_metadata_file_and_each_has_its_snapshot() {
    for format in 1..=3 {
        let mut lake = Lake::new(format, true);
        let drafts = [1, 2, 4, 8].map(|rows| lake.draft(rows));
        let (requests, before) = (drafts.each_ref().map(|one| lake.request(one)), lake.versions());
        assert_eq!(lake.together(&requests[..2]), [200; 2]);
        assert_eq!(lake.together(&requests[2..]), [200; 2]);
        assert_eq!((lake.versions() - before, lake.rows()), (2, vec![1, 3, 7, 15]));
        let mut parent = None;
        for ((number, snapshot), draft) in (1_i64..).zip(lake.snapshots()).zip(&drafts) {
            let own = lake.entries(&snapshot).remove(0);
            let (sequence, rows) = ((format > 1).then_some(number), (1_i64 << number) - 1);
            let first = (format > 2).then_some(rows / 2);
            let numbers = ["snapshot-id", "parent-snapshot-id", "sequence-number", "first-row-id"];
            let numbers = numbers.map(|name| snapshot[name].as_i64());
            assert_eq!(numbers, [Some(draft.id), parent, sequence, first]);
            assert_eq!(
                [own.sequence, own.min_sequence, own.first_row_id],
                [sequence, sequence, first]
            );
            assert_eq!(snapshot["summary"]["total-records"], rows.to_string());
            assert!(snapshot["manifest-list"].as_str().unwrap().starts_with(&lake.folder));
            parent = Some(draft.id);
        }
        assert_eq!(lake.metadata()["next-row-id"].as_i64(), (format > 2).then_some(15));
        assert_eq!(lake.health().1, [0, 3, 0]);
        lake.client.check();
    }
}
