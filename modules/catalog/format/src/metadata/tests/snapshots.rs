//! Updates of snapshots, references, statistics and encryption keys.

use super::*;

fn ids(document: &[u8]) -> Vec<i64> {
    Table::parse(document).unwrap().snapshots.iter().map(|snapshot| snapshot.id).collect()
}

/// Returns the ids in the log of current snapshots.
fn log(document: &[u8]) -> Vec<i64> {
    let log = json(document)["snapshot-log"].clone();
    log.as_array().unwrap().iter().map(|entry| entry["snapshot-id"].as_i64().unwrap()).collect()
}

fn remove(ids: &str) -> String {
    format!(r#"{{"action": "remove-snapshots", "snapshot-ids": [{ids}]}}"#)
}

/// Returns the message with which a client is asked to repeat its change.
fn conflict(document: &[u8], updates: &str) -> String {
    match try_change(document, updates) {
        Err(Error::Conflict(message)) => message,
        other => panic!("expected a conflict: {other:?}"),
    }
}

#[test]
fn an_append_adds_a_snapshot_and_moves_the_branch() {
    let document = append(&append(&orders(), 9_007_199_254_740_993), 6);
    let found = json(&document);
    assert_eq!(ids(&document), [9_007_199_254_740_993, 6], "exact beyond 2^53");
    assert_eq!(
        (&found["current-snapshot-id"], &found["last-sequence-number"]),
        (&6.into(), &2.into())
    );
    assert_eq!(found["refs"], serde_json::json!({"main": {"snapshot-id": 6, "type": "branch"}}));
    assert_eq!(
        found["snapshot-log"][1],
        serde_json::json!({"timestamp-ms": NOW + 2000, "snapshot-id": 6})
    );
    let table = Table::parse(&document).unwrap();
    assert_eq!(table.snapshots[1].facts().unwrap().parent_id, Some(9_007_199_254_740_993));
    assert_eq!(table.without_history().snapshots.len(), 1);
}

#[test]
fn a_snapshot_for_an_older_version_of_the_table_is_a_conflict() {
    let document = append(&orders(), 5);
    let old = conflict(&document, &snapshot(6, Some(5), 1, 0));
    assert_eq!(
        old,
        "Validation failed, please retry: Cannot add snapshot with sequence number 1 older than last sequence number 1"
    );
    // A snapshot without a parent replaces the table, whatever was in it.
    assert_eq!(json(&change(&document, &snapshot(6, None, 1, 0)))["last-sequence-number"], 1);
    assert_eq!(refusal(&document, &snapshot(5, None, 2, 0)), "Snapshot already exists for id: 5");
    // Version 1 has no sequence numbers.
    let document = append(&append(&orders_of_version(1), 5), 6);
    assert_eq!(json(&document).get("last-sequence-number"), None);
}

#[test]
fn rows_are_numbered_from_version_3_on() {
    let document = append(&append(&orders_of_version(3), 5), 6);
    assert_eq!(json(&document)["next-row-id"], 20);
    let message = conflict(&document, &snapshot(7, Some(6), 3, 19));
    assert_eq!(
        message,
        "Validation failed, please retry: Cannot add a snapshot, first-row-id is behind table next-row-id: 19 < 20"
    );
    let gap = change(&document, &snapshot(7, Some(6), 3, 100));
    assert_eq!(json(&gap)["next-row-id"], 110);
    let missing = snapshot(7, Some(6), 3, 20).replace("first-row-id", "first");
    assert_eq!(refusal(&document, &missing), "Cannot add a snapshot: first-row-id is null");
    let missing = snapshot(7, Some(6), 3, 20).replace("added-rows", "added");
    assert_eq!(refusal(&document, &missing), "Cannot add a snapshot: added-rows is null");
    let endless = snapshot(7, Some(6), 3, i64::MAX);
    assert_eq!(refusal(&document, &endless), "Invalid added-rows: 10");
}

#[test]
fn a_transaction_logs_only_the_snapshot_that_was_visible() {
    let document = append(&orders(), 5);
    let updates = [
        snapshot(6, Some(5), 2, 0),
        branch("main", 6),
        snapshot(7, Some(6), 3, 0),
        branch("main", 7),
    ];
    let document = change(&document, &updates.join(","));
    assert_eq!((ids(&document), log(&document)), (vec![5, 6, 7], vec![5, 7]));
}

#[test]
fn a_rollback_is_logged_with_the_time_of_the_change() {
    let document = append(&append(&orders(), 5), 6);
    let back = change(&document, &branch("main", 5));
    assert_eq!(log(&back), [5, 6, 5]);
    let found = json(&back);
    assert_eq!(found["snapshot-log"][2]["timestamp-ms"], found["last-updated-ms"]);
}

#[test]
fn wrong_clocks_of_clients_do_not_make_a_table_unreadable() {
    let document = append(&orders(), 5);
    let time = |sequence: i64| (NOW + sequence * 1000).to_string();
    let early = snapshot(6, Some(5), 2, 0).replace(&time(2), "1000");
    let late = snapshot(6, Some(5), 2, 0).replace(&time(2), "9000000000000");
    for (add, wanted) in [(early, NOW + 1000 - 60_000), (late, NOW + 2000 + 60_000)] {
        let found = json(&change(&document, &format!("{add}, {}", branch("main", 6))));
        assert_eq!(found["snapshot-log"][1]["timestamp-ms"], wanted);
    }
}

#[test]
fn a_commit_cannot_exchange_a_snapshot_under_its_id() {
    let exchange = format!("{}, {}", remove("5"), snapshot(5, None, 9, 0));
    assert_eq!(
        refusal(&append(&orders(), 5), &exchange),
        "Cannot replace snapshot 5: give the new snapshot another id"
    );
}

#[test]
fn removed_snapshots_take_statistics_and_log_with_them() {
    let mut document = orders();
    for id in 5..9 {
        document = append(&document, id);
    }
    let statistics = r#"{"action": "set-statistics", "statistics": {"snapshot-id": 6,
        "statistics-path": "s3://s", "file-size-in-bytes": 1, "file-footer-size-in-bytes": 1,
        "blob-metadata": []}}"#;
    let incomplete = statistics.replace("blob-metadata", "blobs");
    assert_eq!(refusal(&document, &incomplete), "Cannot parse missing field: blob-metadata");
    let document = change(&document, &format!("{}, {statistics}", branch("old", 6)));
    // Java clients send an update for each snapshot.
    let expire = format!("{}, {}", remove("6"), remove("1, 2"));
    assert!(conflict(&document, &expire).ends_with("branch old refers to it"));
    let unset = r#"{"action": "remove-snapshot-ref", "ref-name": "old"}"#;
    let document = change(&document, &format!("{expire}, {unset}"));
    assert_eq!((ids(&document), log(&document)), (vec![5, 7, 8], vec![7, 8]));
    let found = json(&document);
    assert_eq!((found["refs"].get("old"), &found["statistics"]), (None, &serde_json::json!([])));

    assert!(conflict(&document, &remove("8")).ends_with("branch main refers to it"));
    assert_eq!(try_change(&document, &remove("99")), Ok(None));
    let moved = refusal(&document, &format!("{}, {}", remove("5"), branch("b", 5)));
    assert_eq!(moved, "Cannot set b to unknown snapshot: 5");
}

#[test]
fn references_have_rules_for_expiry() {
    let document = append(&orders(), 5);
    let set = |name: &str, rest: &str| {
        format!(
            r#"{{"action": "set-snapshot-ref", "ref-name": "{name}", "snapshot-id": 5, "type": {rest}}}"#
        )
    };
    let audit =
        r#""branch", "min-snapshots-to-keep": 2, "max-snapshot-age-ms": 3, "max-ref-age-ms": 4"#;
    let found = json(&change(&document, &set("audit", audit)));
    let wanted = serde_json::json!({"snapshot-id": 5, "type": "branch", "min-snapshots-to-keep": 2,
        "max-snapshot-age-ms": 3, "max-ref-age-ms": 4});
    assert_eq!(found["refs"]["audit"], wanted);
    let refusals = [
        ("main", r#""tag""#, "Cannot set main to a tag, it must be a branch"),
        (
            "t",
            r#""tag", "min-snapshots-to-keep": 2"#,
            "Tags do not support setting minSnapshotsToKeep",
        ),
        ("t", r#""tag", "max-snapshot-age-ms": 2"#, "Tags do not support setting maxSnapshotAgeMs"),
        (
            "b",
            r#""branch", "min-snapshots-to-keep": 0"#,
            "Min snapshots to keep must be greater than 0",
        ),
        (
            "b",
            r#""branch", "max-snapshot-age-ms": 0"#,
            "Max snapshot age must be greater than 0 ms",
        ),
        ("b", r#""branch", "max-ref-age-ms": 0"#, "Max reference age must be greater than 0"),
        ("b", r#""twig""#, "Invalid snapshot ref type: twig"),
    ];
    for (name, rest, reason) in refusals {
        assert_eq!(refusal(&document, &set(name, rest)), reason);
    }
    assert!(conflict(&document, &branch("b", 1)).ends_with("Cannot set b to unknown snapshot: 1"));
    assert_eq!(try_change(&document, &branch("main", 5)), Ok(None));
    let gone = change(&document, r#"{"action": "remove-snapshot-ref", "ref-name": "main"}"#);
    assert_eq!(json(&gone)["current-snapshot-id"], -1);
    assert_eq!(
        try_change(&document, r#"{"action": "remove-snapshot-ref", "ref-name": "x"}"#),
        Ok(None)
    );
}

#[test]
fn each_snapshot_has_one_file_of_each_kind_of_statistics() {
    let document = append(&orders(), 5);
    let set = |kind: &str, path: &str| {
        format!(
            r#"{{"action": "set-{kind}", "{kind}": {{"snapshot-id": 5, "statistics-path": "{path}",
                "file-size-in-bytes": 1, "file-footer-size-in-bytes": 1, "blob-metadata": []}}}}"#
        )
    };
    for kind in ["statistics", "partition-statistics"] {
        let document = change(&document, &format!("{}, {}", set(kind, "a"), set(kind, "b")));
        let found = json(&document)[kind].clone();
        assert_eq!(
            (found.as_array().unwrap().len(), &found[0]["statistics-path"]),
            (1, &"b".into())
        );
        let remove = format!(r#"{{"action": "remove-{kind}", "snapshot-id": 5}}"#);
        assert_eq!(json(&change(&document, &remove))[kind], serde_json::json!([]));
        let replaced = change(&document, &format!("{remove}, {}", set(kind, "c")));
        assert_eq!(json(&replaced)[kind][0]["statistics-path"], "c");
    }
}

#[test]
fn encryption_keys_are_listed_from_version_3_on() {
    let add = r#"{"action": "add-encryption-key", "encryption-key": {"key-id": "k",
        "encrypted-key-metadata": "c2VjcmV0", "encrypted-by-id": "m"}}"#;
    let message = refusal(&orders(), add);
    assert_eq!(message, "Cannot add an encryption key to a table of format v2: it needs v3");
    let document = change(&orders_of_version(3), add);
    assert_eq!(json(&document)["encryption-keys"][0]["encrypted-by-id"], "m");
    assert_eq!(try_change(&document, add), Ok(None));
    let removed = change(&document, r#"{"action": "remove-encryption-key", "key-id": "k"}"#);
    assert_eq!(json(&removed).get("encryption-keys"), None);
}
