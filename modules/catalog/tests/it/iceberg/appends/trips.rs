//! Counts the trips to the store that a commit waits for, one after the other.

use super::*;
use crate::iceberg::client::cell_texts;

impl Lake {
    /// Returns the kinds of files in each trip of the last commit. Leaves out the first trip, which
    /// must only read the metadata that a frontend has in memory.
    fn trips(&self) -> Vec<String> {
        let kind = |location: &String| {
            let kinds = ["missing", "json", "merged", "snap", "m0"];
            kinds.into_iter().find(|kind| location.contains(kind)).unwrap()
        };
        let trips = self.client.harness.trips();
        assert!(trips[0].iter().all(|location| kind(location) == "json"), "{trips:?}");
        trips[1..].iter().map(|trip| trip.iter().map(kind).collect::<Vec<_>>().join(" ")).collect()
    }
}

#[test]
fn a_checked_append_takes_one_trip_and_does_not_read_the_list_of_its_parent() {
    for is_merging in [false, true] {
        let mut lake = Lake::new(2, is_merging);
        for rows in 1..4 {
            lake.append(rows);
            assert_eq!(lake.trips(), ["snap json"]);
        }
        assert_eq!(lake.health().1, [0; 3]);
    }
}

#[test]
fn an_overwrite_of_a_maintained_table_and_the_append_after_it_take_one_trip_each() {
    let mut lake = Lake::new(2, false);
    lake.client.done("POST", ORDERS, &set(json!({ "maintenance": "on" })));
    lake.append(1);
    let mut overwrite = lake.draft(2);
    overwrite.snapshot["summary"]["operation"] = "overwrite".into();
    assert_eq!(lake.send(&overwrite), 200);
    assert_eq!(lake.trips(), ["missing json"]);
    lake.append(3);
    assert_eq!(lake.trips(), ["snap snap json"]);
    assert_eq!(lake.health().1, [0; 3]);
}

#[test]
fn a_deletion_vector_that_silently_replaces_another_is_counted_from_its_list() {
    let (mut lake, mut total) = (Lake::new(3, false), 0);
    lake.append(800);
    let mut trips = Vec::new();
    for vector in [100, 150, 0, 700] {
        let mut draft = lake.draft(vector);
        total += vector;
        if vector > 0 {
            draft.entries.retain(Entry::is_data);
            draft.entries[0].content = Some(1);
        }
        draft.snapshot["summary"] = json!({
            "operation": if vector > 0 { "delete" } else { "append" },
            "total-records": "800",
            "added-position-deletes": vector.to_string(),
            "total-position-deletes": total.to_string(),
        });
        let request = lake.request(&draft);
        if vector > 0 {
            // The next delete must be able to read this manifest.
            let manifest = quorate_avro::manifests::sketch(&[]).unwrap();
            lake.client.harness.documents.put(&draft.entries[0].path, manifest);
        }
        assert_eq!(lake.client.send(&request).status, 200);
        trips.push(lake.trips().join(", "));
    }
    // A delete also reads its parent's list and the changed manifests, to find lost vectors.
    assert_eq!(
        trips,
        ["snap snap, json", "snap snap, m0, json", "snap snap json", "snap snap, m0, json"]
    );
    let rows = lake.client.harness.rows("lake.shop.orders$snapshots", &[]).unwrap();
    let counts = rows[1..].iter().map(|row| cell_texts(&row[5..7]).join(" "));
    assert_eq!(Vec::from_iter(counts), ["100 700", "50 650", "NULL 650", "550 100"]);
}

#[test]
fn a_spliced_document_and_a_transaction_take_one_trip() {
    let mut lake = Lake::new(2, false);
    lake.client.done("POST", TABLES, &new_table("other"));
    for _ in 0..40 {
        let mut draft = lake.draft(1);
        draft.snapshot["summary"]["note"] = "x".repeat(2000).into();
        assert_eq!(lake.send(&draft), 200);
        assert_eq!(lake.trips(), ["snap json"]);
    }
    let draft = lake.draft(1);
    let both = transaction(&[("orders", lake.write(&draft)), ("other", set(json!({ "a": "b" })))]);
    assert_eq!(lake.client.send(&both).status, 204);
    assert_eq!(lake.trips(), ["snap json json"]);
}

#[test]
fn merged_appends_take_two_trips_however_many_they_are() {
    let (mut lake, stale) = Lake::with_stale(2);
    assert_eq!(lake.send(&stale), 200);
    assert_eq!(lake.trips(), ["snap snap", "m0 snap merged json"]);
    let drafts: Vec<_> = (0..32).map(|_| lake.draft(1)).collect();
    let requests: Vec<_> = drafts.iter().map(|draft| lake.request(draft)).collect();
    let versions = lake.versions();
    assert_eq!(lake.together(&requests), [200; 32]);
    assert_eq!((lake.trips().len(), lake.versions()), (2, versions + 1));
}

#[test]
fn a_merged_append_without_rows_reads_no_manifest() {
    let (mut lake, mut stale) = Lake::with_stale(2);
    stale.entries.remove(0);
    stale.snapshot["summary"] = json!({ "operation": "append" });
    assert_eq!(lake.send(&stale), 200);
    assert_eq!(lake.trips(), ["snap snap", "snap merged json"]);
}

#[test]
fn an_append_whose_manifest_turns_out_wrong_is_left_out_of_a_merge_that_is_being_written() {
    let (mut lake, stale) = Lake::with_stale(2);
    let mut wrong = lake.draft(8);
    wrong.file[3] = Some(7);
    let requests = [lake.request(&stale), lake.request(&wrong)];
    assert_eq!(lake.together(&requests), [200, 409]);
    assert_eq!(lake.rows(), [1, 3, 7]);
}

#[test]
fn the_check_refuses_an_append_whose_document_is_being_written() {
    let mut lake = Lake::new(2, false);
    lake.append(1);
    let mut lossy = lake.draft(2);
    lossy.entries.truncate(1);
    assert_eq!(lake.refused(&lossy).0, 400);
    assert_eq!(lake.trips(), ["snap json"]);
}

#[test]
fn nothing_is_written_early_into_a_new_folder_or_for_a_commit_that_apply_would_refuse() {
    let mut lake = Lake::new(2, false);
    let other = lake.client.done("POST", TABLES, &new_table("other"));
    for (path, status) in [(other.text("/metadata/location"), 400), ("s3://bucket/lake/new", 200)] {
        let draft = lake.draft(1);
        let mut commit = lake.write(&draft);
        let update = set(json!({ "write.metadata.path": path }))["updates"][0].take();
        commit["updates"].as_array_mut().unwrap().push(update);
        assert_eq!(lake.client.ask("POST", ORDERS, &commit).status, status);
        assert_eq!(lake.client.harness.trips()[1], [draft.list()]);
    }
}
