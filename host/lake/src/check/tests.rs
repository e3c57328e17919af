#![allow(clippy::unwrap_used)]
use serde_json::json;

use super::*;
use crate::testing::{Lake, Looks, at, run};

fn found(lake: &Lake) -> Vec<(Kind, String, String)> {
    let mut catalog = lake.inventory.clone();
    let findings = run(check(&lake.store, &mut catalog, (&at(""), 1), &mut |_| {})).unwrap();
    findings.into_iter().map(|finding| (finding.kind, finding.table, finding.file)).collect()
}

fn wanted(kind: Kind, table: &str, file: &str) -> (Kind, String, String) {
    (kind, table.to_owned(), at(file).to_string())
}

#[test]
fn a_whole_warehouse_has_no_findings() {
    let mut lake = Lake::new();
    lake.add("live", State::Live, &[("/lake//live/data/1", 1), ("live/data/0", 2)]);
    lake.add("dropped", State::Recoverable, &[("dropped/data/1", 1)]);
    lake.delete("dropped/data/1");
    lake.write(("live", "live"), 1, &[("live/data/9", 1)]);
    lake.put("inner/.quorate.json", "");
    lake.write(("inner/x", "x"), 1, &[]);
    assert_eq!(found(&lake), []);
}

#[test]
fn missing_and_damaged_files_of_live_tables_are_found() {
    let mut lake = Lake::new();
    for name in ["a", "b", "c"] {
        lake.add(name, State::Live, &[(&format!("{name}/data/1"), 1)]);
    }
    lake.delete("a/data/1");
    lake.write(("b", "b"), 2, &[]);
    lake.delete("b/metadata/00003-b.metadata.json");
    lake.put("c/metadata/snap-c-3.avro", "x");
    assert_eq!(
        found(&lake),
        [
            wanted(Kind::Missing, "a", "a/data/1"),
            wanted(Kind::Missing, "b", "b/metadata/00003-b.metadata.json"),
            wanted(Kind::Damaged, "c", "c/metadata/snap-c-3.avro"),
        ]
    );
}

#[test]
fn a_broken_table_gets_the_last_snapshot_that_can_be_read() {
    for (file, readable) in [
        ("t/metadata/list3", Some(2)),
        ("t/data/2", Some(1)),
        ("t/data/1", None),
        ("t/metadata/list1", None),
    ] {
        let mut lake = Lake::new();
        lake.add_history();
        lake.delete(file);

        let mut catalog = lake.inventory.clone();
        let findings = run(check(&lake.store, &mut catalog, (&at(""), 1), &mut |_| {})).unwrap();
        let [finding] = &findings[..] else { panic!("{findings:?}") };
        assert_eq!((finding.kind, finding.file.as_str()), (Kind::Missing, at(file).as_str()));
        match readable {
            Some(id) => assert!(finding.reason.contains(&format!("rollback_to_snapshot({id})"))),
            None => assert_eq!(finding.reason, ""),
        }
    }
}

#[test]
fn newer_versions_and_unknown_tables_are_told_apart_by_their_uuids() {
    let mut lake = Lake::new();
    lake.add("live", State::Live, &[]);
    for (uuid, number) in [("live", 4), ("live", 6), ("lost", 8), ("lost", 9)] {
        lake.write(("live", uuid), number, &[]);
    }
    assert_eq!(
        found(&lake),
        [
            wanted(Kind::Newer, "live", "live/metadata/00006-live.metadata.json"),
            wanted(Kind::Unknown, at("live").as_str(), "live/metadata/00009-lost.metadata.json"),
        ]
    );
}

#[test]
fn a_newer_document_says_if_a_merge_has_written_it() {
    let mut lake = Lake::new();
    lake.add("t", State::Live, &[]);
    let summary = json!({ "quorate.branch": "dev" });
    let merged = json!({ "manifest-list": "file:///l", "timestamp-ms": 4, "summary": summary });
    let reasons_after = |number| {
        let document = lake.write(("t", "t"), number, &[]);
        lake.edit(&document, &document, &json!({ "snapshots": [merged] }));
        let mut catalog = lake.inventory.clone();
        let findings = run(check(&lake.store, &mut catalog, (&at(""), 1), &mut |_| {})).unwrap();
        Vec::from_iter(findings.into_iter().map(|finding| (finding.kind, finding.reason)))
    };
    assert_eq!(reasons_after(4), [(Kind::Newer, MERGED.to_owned())]);
    // A later commit proves that the merge has succeeded.
    assert_eq!(reasons_after(5), [(Kind::Newer, String::new())]);
}

#[test]
fn a_number_alone_does_not_make_a_document_newer_or_older() {
    let mut lake = Lake::new();
    let current = lake.add("t", State::Live, &[]);
    let (hadoop, next) = (at("t/metadata/v57.metadata.json"), "t/metadata/00001-x.metadata.json");
    lake.edit(&current, &hadoop, &json!({ "last-updated-ms": 2 }));
    assert_eq!(found(&lake), []);
    let log = |file: &Place| json!({ "metadata-log": [{ "metadata-file": file.as_str() }] });
    lake.edit(&current, &hadoop, &json!({ "last-updated-ms": 4 }));
    lake.edit(&current, &current, &log(&hadoop));
    assert_eq!(found(&lake), []);
    lake.edit(&current, &at(next), &log(&current));
    assert_eq!(found(&lake), [wanted(Kind::Newer, "t", next)]);
}

#[test]
fn what_cannot_be_looked_at_is_not_called_missing() {
    let mut lake = Lake::new();
    lake.add("a", State::Live, &[("a/data/1", 1)]);
    lake.store.lock().unlisted.push(at("a/data"));
    let document = lake.add("b", State::Live, &[]);
    lake.edit(&document, &document, &json!({ "snapshots": [{ "manifest-list": "file:///x" }] }));
    let unlisted = wanted(Kind::Unchecked, at("a/data").as_str(), "a/data");
    assert_eq!(found(&lake), [wanted(Kind::Unchecked, "b", "/x"), unlisted]);
}

#[test]
fn a_newer_document_whose_commit_may_be_running_is_not_passed_over() {
    let mut lake = Lake::new();
    lake.add("t", State::Live, &[]);
    lake.store.lock().now_us = 1;
    lake.write(("t", "t"), 4, &[]);
    assert_eq!(found(&lake), [wanted(Kind::Unchecked, "t", "t/metadata/00004-t.metadata.json")]);
}

#[test]
fn a_commit_during_the_check_hides_only_the_missing_files_that_it_has_given_up() {
    let mut lake = Lake::new();
    lake.add("t", State::Live, &[("t/needed", 1), ("t/expired", 1)]);
    let mut later = lake.inventory.clone();
    later.tables[0].document = lake.write(("t", "t"), 4, &[("t/needed", 1)]);
    ["t/needed", "t/expired"].iter().for_each(|path| drop(lake.delete(path)));
    let mut states = vec![later, lake.inventory.clone()];
    let catalog = &mut Looks(|| Ok(states.pop().unwrap()));
    let findings = run(check(&lake.store, catalog, (&at(""), 1), &mut |_| {})).unwrap();
    assert_eq!(findings, [Finding::of("t", at("t/needed").as_str(), &Fault::Missing)]);
}

#[test]
fn a_table_whose_document_is_gone_is_told_the_newer_one() {
    let (mut lake, gone) = (Lake::new(), "t/metadata/00003-t.metadata.json");
    lake.add("t", State::Live, &[]);
    lake.delete(gone);
    let newer = lake.write(("t", "t"), 7, &[]);
    assert_eq!(
        found(&lake),
        [wanted(Kind::Missing, "t", gone), wanted(Kind::Newer, "t", newer.as_str())]
    );
}

#[test]
fn the_remains_of_a_purged_table_without_its_document_are_an_unknown_table() {
    let mut lake = Lake::new();
    lake.add("t", State::Purged, &[]);
    let other = lake.write(("t", "t"), 2, &[("t/data/2", 1)]);
    assert_eq!(found(&lake), []);
    lake.delete("t/metadata/00003-t.metadata.json");
    assert_eq!(found(&lake), [wanted(Kind::Unknown, at("t").as_str(), other.as_str())]);
}
