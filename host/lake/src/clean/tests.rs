#![allow(clippy::unwrap_used)]
use serde_json::json;

use super::*;
use crate::State::{Live, Purged, Recoverable, Staged};
use crate::testing::{Lake, Looks, at, manifest_list_of, manifest_of, run};
use crate::{Role, Table};

mod branches;
mod copies;
mod doubts;
mod holds;
mod scopes;

const MANIFEST: &str = "t/metadata/t-3-m.avro";
const LIST: &str = "t/metadata/snap-t-3.avro";
const DOCUMENT: &str = "t/metadata/00003-t.metadata.json";

fn usual() -> Wanted {
    let warehouse = at("");
    Wanted { warehouse, before_us: 1, unknown_tables: false, other_files: false, delete: true }
}

fn everything() -> Wanted {
    Wanted { unknown_tables: true, other_files: true, ..usual() }
}

/// Cleans a warehouse. Returns the paths of the garbage, and the summary.
fn clean_with(
    lake: &Lake,
    catalog: &mut (impl Catalog + Send),
    wanted: &Wanted,
) -> anyhow::Result<(Vec<String>, Summary)> {
    let mut found = Vec::new();
    let garbage = &mut |file: &Listed| {
        found.push(file.place.below(&wanted.warehouse).unwrap()[1..].to_owned());
        Ok(())
    };
    let observer = Observer { progress: &mut |_| {}, garbage };
    let summary = run(clean(&lake.store, catalog, wanted, observer))?;
    found.sort();
    Ok((found, summary))
}

fn cleaned(lake: &Lake, wanted: &Wanted) -> (Vec<String>, Summary) {
    clean_with(lake, &mut lake.inventory.clone(), wanted).unwrap()
}

fn garbage(lake: &Lake, wanted: &Wanted) -> Vec<String> {
    cleaned(lake, wanted).0
}

/// Returns a warehouse with the live tables `t` and `u`. Each has a file with rows, and garbage.
fn lake() -> Lake {
    let mut lake = Lake::new();
    lake.add("t", Live, &[("t/data/t1", 1), ("t/data/old", 2)]);
    lake.add("u", Live, &[("u/data/u1", 1)]);
    lake.put("t/data/old", "12345");
    lake.put("u/data/lost", "12345");
    lake
}

const BOTH: [&str; 2] = ["t/data/old", "u/data/lost"];

#[test]
fn only_files_that_no_table_needs_are_deleted() {
    let mut lake = lake();
    lake.add("dropped", Recoverable, &[("u/data/2", 1)]);
    lake.write(("t", "t"), 2, &[]);
    lake.put("t/metadata/t.puffin", "");
    lake.put("t/metadata/00009-torn.metadata.json", "{\"format");
    lake.put("t/data/.folder-17", "");
    lake.put("t/data/_day=1/x", "");
    let wanted = [
        "t/data/.folder-17",
        "t/data/_day=1/x",
        "t/data/old",
        "t/metadata/00009-torn.metadata.json",
        "t/metadata/snap-t-2.avro",
        "t/metadata/t-2-m.avro",
        "u/data/lost",
    ];
    let before = lake.store.lock().files.len();
    assert_eq!(garbage(&lake, &Wanted { delete: false, ..usual() }), wanted);
    assert!(garbage(&lake, &Wanted { before_us: 0, ..everything() }).is_empty());
    assert_eq!(lake.store.lock().files.len(), before);
    assert_eq!(garbage(&lake, &usual()), wanted);
    assert_eq!(lake.store.lock().files.len(), before - wanted.len());
    assert_eq!(cleaned(&lake, &usual()), (Vec::new(), Summary::default()));
}

#[test]
fn a_purged_table_goes_whole_also_after_a_failed_deletion() {
    let mut lake = Lake::new();
    lake.add("t", Purged, &[("t/data/1", 1), ("hive/adopted", 1)]);
    lake.write(("t", "t"), 1, &[]);
    lake.write(("t", "t"), 7, &[]);
    lake.fail("t/data/1", 1);
    assert_eq!(cleaned(&lake, &usual()).1.failures, ["503 SlowDown"]);
    assert_eq!(garbage(&lake, &usual()), ["t/data/1", DOCUMENT]);
    assert!(lake.has("hive/adopted") && lake.store.lock().files.len() == 2);
}

#[test]
fn later_commits_of_a_purged_table_without_its_document_count_as_an_unknown_table() {
    let mut lake = Lake::new();
    lake.add("t", Purged, &[("t/data/1", 1)]);
    lake.write(("t", "t"), 4, &[("t/data/4", 1)]);
    lake.delete(DOCUMENT);
    assert_eq!(cleaned(&lake, &usual()).1.unknown_tables, 1);
    assert!(lake.has("t/data/4") && !lake.has("t/data/1"));
    cleaned(&lake, &Wanted { unknown_tables: true, ..usual() });
    assert!(!lake.has("t/data/4"));
}

#[test]
fn a_purged_table_goes_whole_after_a_moment_has_kept_its_earlier_self() {
    let mut lake = Lake::new();
    lake.add("t", Purged, &[("t/data/2", 1)]);
    let document = lake.write(("t", "t"), 1, &[("t/data/1", 1)]);
    let earlier = Table { state: Recoverable, document, ..lake.inventory.tables[0].clone() };
    lake.inventory.tables.push(earlier);
    cleaned(&lake, &usual());
    assert!(lake.has("t/data/1") && lake.has(DOCUMENT));
    lake.inventory.tables.pop();
    cleaned(&lake, &usual());
    assert!(!lake.has("t/data/1") && !lake.has(DOCUMENT));
}

#[test]
fn files_of_tables_of_other_catalogs_are_kept() {
    let mut lake = lake();
    lake.add("/second/b", Live, &[("shared/b1.parquet", 1), ("t/data/adopted", 1)]);
    lake.own("b", Live, Role::Further, "shared");
    lake.put("shared/b0.parquet", "");
    lake.put("shared/000000_0", "");
    assert_eq!(garbage(&lake, &usual()), ["shared/b0.parquet", "t/data/old", "u/data/lost"]);
    assert_eq!(garbage(&lake, &everything()), ["shared/000000_0"]);
}

#[test]
fn files_of_other_programs_are_counted_and_need_their_own_flag() {
    let mut lake = lake();
    lake.own("sales", Live, Role::Database, "sales.db");
    lake.own("t", Live, Role::Further, "sales.db");
    lake.own("view", Live, Role::View, "view");
    let others = [
        "_checkpoints/chk-7/_metadata",
        "_dlt_pipeline_state/1.jsonl",
        "sales.db/hive/dt=1/000000_0.parquet",
        "t/_temporary/0/part.parquet",
        "t/data/.t1.crc",
        "t/delta/_delta_log/0.json",
        "t/delta/part-0.parquet",
        "t/metadata/version-hint.text",
        "view/part.parquet",
    ];
    others.iter().for_each(|path| lake.put(path, "x"));
    let (deleted, summary) = cleaned(&lake, &Wanted { unknown_tables: true, ..usual() });
    assert_eq!(deleted, BOTH);
    assert_eq!(summary.kept, [(Kept::Other, Amount { files: 9, bytes: 9 })].into());
    assert_eq!(garbage(&lake, &Wanted { other_files: true, ..usual() }), others);
}

#[test]
fn backups_are_kept_with_all_flags() {
    let lake = lake();
    for path in ["a.qbk", "t/data/a.qbk", "t/a.qbk.x1.part"] {
        lake.put(path, "x");
    }
    assert_eq!(garbage(&lake, &everything()), BOTH);
}

#[test]
fn other_warehouses_and_staged_tables_are_kept_with_all_flags() {
    let mut lake = lake();
    lake.put("t/inner/.quorate-2.json", "");
    lake.write(("t/inner/x", "x"), 1, &[("u/data/lost", 1)]);
    lake.put("t/inner/y", "");
    lake.inventory.warehouses.push(at("nested"));
    lake.put("nested/y", "");
    lake.own("new", Staged, Role::Table, "new");
    lake.put("new/data/y", "");
    let (deleted, summary) = cleaned(&lake, &everything());
    assert_eq!(deleted, ["t/data/old"]);
    let kept = [Kept::Staged, Kept::Foreign].map(|reason| summary.kept[&reason].files);
    assert_eq!((kept, summary.unknown_tables), ([1, 2], 0));
}

/// After a restore, the catalog has old pointers and lacks tables.
#[test]
fn newer_versions_and_unknown_tables_are_kept() {
    let lake = lake();
    lake.write(("t", "t"), 5, &[("t/data/5", 1)]);
    lake.write(("lost", "lost"), 2, &[("lost/data/2", 1), ("u/data/adopted", 1)]);
    lake.put("lost/data/unused", "");
    lake.put("lost/metadata/version-hint.text", "2");
    let (deleted, summary) = cleaned(&lake, &Wanted { other_files: true, ..usual() });
    assert_eq!((deleted, summary.unknown_tables), (BOTH.map(String::from).into(), 1));
    let (deleted, summary) = cleaned(&lake, &Wanted { unknown_tables: true, ..usual() });
    assert_eq!((deleted.len(), summary.unknown_tables), (6, 0), "{deleted:?}");
    assert!(lake.has("t/data/5") && lake.has("lost/metadata/version-hint.text"));
}

#[test]
fn an_unknown_table_that_the_store_does_not_deliver_keeps_the_files_that_it_may_have_adopted() {
    let lake = lake();
    lake.write(("lost", "lost"), 2, &[("u/data/adopted", 1)]);
    lake.fail("lost/metadata/00002-lost.metadata.json", u32::MAX);
    let (deleted, summary) = cleaned(&lake, &usual());
    assert_eq!((deleted, summary.doubts.len()), (Vec::<String>::new(), 1));
}

#[test]
fn two_tables_in_one_folder_are_told_apart_by_their_uuids() {
    for (number, state) in [(1, Live), (3, Live), (9, Live), (1, Purged)] {
        let mut lake = lake();
        lake.inventory.tables[0].state = state;
        let document = lake.write(("t", "other"), number, &[("t/data/other", 1)]);
        let (deleted, summary) = cleaned(&lake, &usual());
        assert_eq!(summary.unknown_tables, 1);
        assert!(!deleted.iter().any(|path| path.contains("other")), "{deleted:?}");
        assert_eq!(garbage(&lake, &everything()).len(), 4);
        assert!(!lake.store.has(&document) && lake.has("t/data/t1") == (state == Live));
    }
}

#[test]
fn an_unknown_table_stays_if_it_is_in_use_and_never_takes_a_database_with_it() {
    let lake = lake();
    lake.write(("busy", "busy"), 1, &[("busy/data/1", 1)]);
    let shared = lake.write(("shared", "shared"), 1, &[]);
    lake.edit(&shared, &shared, &json!({ "properties": { "gc.enabled": "false" } }));
    lake.edit(&shared, &at("db/copy.metadata.json"), &json!({ "properties": {} }));
    lake.put("db/hive/000000_0", "");
    lake.store.lock().now_us = 1;
    lake.write(("busy", "busy"), 2, &[("busy/data/1", 2)]);
    assert_eq!(garbage(&lake, &Wanted { unknown_tables: true, ..usual() }), BOTH);
}

#[test]
fn each_value_of_gc_enabled_but_true_keeps_the_folders_of_a_table() {
    for (value, state, stays) in [
        ("false", Live, true),
        ("FALSE", Purged, true),
        ("no", Recoverable, true),
        (" true", Live, true),
        ("TRUE", Live, false),
    ] {
        let mut lake = lake();
        lake.inventory.tables[0].state = state;
        lake.edit(&at(DOCUMENT), &at(DOCUMENT), &json!({ "properties": { "gc.enabled": value } }));
        assert_eq!(garbage(&lake, &everything()), BOTH[usize::from(stays)..], "{value}");
    }
}

#[test]
fn no_spelling_makes_a_live_file_look_like_garbage() {
    let mut lake = Lake::new();
    lake.inventory.warehouses.push(at("s3://b/w"));
    let files = ["s3a://b/w/s/1", "s3n://b//w/s/./2", "s3://b/w/s/k=a%20b/3%25", "wasbs://x/4?v=1"];
    let manifest = manifest_of(&files.map(|path| (1, path.to_owned())));
    let list = manifest_list_of(&[("s3a://b/w/s/m%201.avro".to_owned(), manifest.len())]);
    lake.put("s3://b/w/s/m 1.avro", manifest);
    lake.put("s3://b/w/s/l.avro", list);
    let document = lake.add("s3://b/w/s", Live, &[]);
    let snapshots = json!({ "snapshots": [{ "manifest-list": "S3A://b/w//s/l.avro" }] });
    lake.edit(&document, &document, &snapshots);
    ["1", "2", "k=a b/3%", "4", "5"]
        .iter()
        .for_each(|name| lake.put(&format!("s3://b/w/s/{name}"), ""));
    let (deleted, summary) = cleaned(&lake, &Wanted { warehouse: at("s3://b/w"), ..everything() });
    assert_eq!(deleted, ["s/5", "s/metadata/s-3-m.avro", "s/metadata/snap-s-3.avro"]);
    assert_eq!(summary.doubts, []);
}

#[test]
fn links_on_a_disk_hide_no_live_file_and_lead_to_no_deletion() {
    let mut lake = lake();
    lake.add("v", Live, &[("v/data/link", 1), ("/alias/v/data/v1", 1)]);
    lake.delete("v/data/link");
    lake.put("v/data/v1", "");
    lake.put("hive/000000_0", "");
    lake.put("/etc/passwd", "");
    let links = [("v/data/link", "u/data/lost"), ("t/in", "hive"), ("t/out", "/etc")];
    lake.store.lock().links = links.map(|(link, target)| (at(link), at(target))).into();
    let (deleted, summary) = cleaned(&lake, &usual());
    assert_eq!((deleted, summary.kept[&Kept::Link].files), (vec!["t/data/old".to_owned()], 2));
}

#[test]
fn a_doubt_keeps_the_files_of_its_table_and_of_strangers_and_no_others() {
    for path in [DOCUMENT, LIST, MANIFEST] {
        for harm in ["missing", "damaged", "cut", "failed"] {
            let lake = lake();
            lake.put("hive/000000_0", "");
            lake.write(("lost", "lost"), 1, &[]);
            let content = lake.delete(path);
            // An Avro file is valid up to the mark after its header.
            let mark = content.windows(6).position(|bytes| bytes == b"16 byt");
            match harm {
                "damaged" => lake.put(path, "Obj"),
                "cut" => lake.put(path, content.slice(..mark.unwrap_or(9) + 6)),
                "failed" => {
                    lake.put(path, content);
                    lake.fail(path, u32::MAX);
                }
                _ => {}
            }
            let (deleted, summary) = cleaned(&lake, &everything());
            let [doubt] = &summary.doubts[..] else { panic!("{path} {harm}: {summary:?}") };
            assert_eq!((&*doubt.table, &*doubt.file), ("t", at(path).as_str()));
            // Only the document tells if the table has adopted files.
            assert_eq!(doubt.is_everywhere, (path, harm) == (DOCUMENT, "failed"));
            assert_eq!(deleted, BOTH[1 + usize::from(doubt.is_everywhere)..], "{path} {harm}");
        }
    }
}

#[test]
fn a_doubt_also_keeps_the_folders_in_which_its_table_can_have_files() {
    let properties = |name: &str, value: &str| json!({ "properties": { name: value } });
    let lender = json!([{ "statistics-path": "/lake/u/x.puffin" }]);
    let garbage_with = |fields: &serde_json::Value| {
        let lake = lake();
        lake.edit(&at(DOCUMENT), &at(DOCUMENT), fields);
        lake.fail(MANIFEST, u32::MAX);
        garbage(&lake, &everything())
    };
    assert_eq!(garbage_with(&properties("owner", "ann")), ["u/data/lost"]);
    for fields in [
        properties("schema.name-mapping.default", "[]"),
        properties("gc.enabled", "false"),
        properties("write.data.path", "/lake/u/data"),
        json!({ "statistics": lender }),
    ] {
        assert_eq!(garbage_with(&fields), [""; 0], "{fields}");
    }
}

#[test]
fn nothing_outside_of_the_warehouses_is_read() {
    for path in ["/etc/passwd", "/lake/t/../../etc/passwd", "/lake/t/out/passwd", "s3://b/x"] {
        let lake = lake();
        lake.put("/etc/passwd", "");
        lake.store.lock().links = vec![(at("t/out"), at("/etc"))];
        let snapshots = json!({ "snapshots": [{ "manifest-list": path }] });
        lake.edit(&at(DOCUMENT), &at(DOCUMENT), &snapshots);
        let (deleted, summary) = cleaned(&lake, &usual());
        assert_eq!((deleted, &*summary.doubts[0].file), (vec![BOTH[1].to_owned()], path));
        let is_own = |read: &Place| read.parent().unwrap().name() == "metadata";
        assert!(lake.store.lock().reads.iter().all(is_own), "{path}");
    }
}

#[test]
fn a_manifest_that_has_failed_is_read_again_after_a_commit() {
    for times in [1, u32::MAX] {
        let lake = lake();
        let next = at("t/metadata/00004-t.metadata.json");
        lake.fail(MANIFEST, times);
        let (mut inventory, mut looks) = (lake.inventory.clone(), 0);
        let look = || {
            looks += 1;
            if looks == 2 {
                lake.edit(&at(DOCUMENT), &next, &json!({ "last-updated-ms": 4 }));
                inventory.tables[0].document = next.clone();
            }
            Ok(inventory.clone())
        };
        let (deleted, summary) = clean_with(&lake, &mut Looks(look), &usual()).unwrap();
        assert_eq!(deleted, BOTH[summary.doubts.len()..]);
        assert_eq!(summary.doubts.len(), usize::from(times > 1));
    }
}

#[test]
fn a_dropped_table_whose_files_are_gone_is_no_doubt() {
    let mut lake = lake();
    lake.inventory.tables[0].state = Recoverable;
    lake.delete(LIST);
    let (deleted, summary) = cleaned(&lake, &usual());
    assert_eq!((deleted, summary.doubts), (vec![BOTH[1].to_owned()], Vec::new()));
}

#[test]
fn a_folder_that_was_not_listed_or_a_damaged_stray_keeps_its_table() {
    for case in 0..2 {
        let lake = lake();
        let stray = lake.write(("t", "other"), 1, &[("t/data/old", 1)]);
        match case {
            0 => lake.store.lock().unlisted.push(at("t/metadata")),
            _ => lake.edit(&stray, &stray, &json!({ "format-version": 4 })),
        }
        let (deleted, summary) = cleaned(&lake, &everything());
        assert_eq!((deleted, summary.doubts.len()), (vec![BOTH[1].to_owned()], 1), "{case}");
    }
}

#[test]
fn a_table_that_is_registered_or_renamed_during_the_run_is_kept() {
    for from in 2..=3 {
        let lake = lake();
        let document = lake.write(("new", "new"), 1, &[("new/data/n", 1), ("u/data/lost", 1)]);
        let (mut inventory, mut looks) = (lake.inventory.clone(), 0);
        let new = Table {
            name: "new".into(),
            folder: at("new"),
            document,
            ..inventory.tables[0].clone()
        };
        let look = || {
            looks += 1;
            inventory.tables[0].name = format!("t{looks}");
            inventory.tables.extend((looks == from).then(|| new.clone()));
            Ok(inventory.clone())
        };
        assert_eq!(clean_with(&lake, &mut Looks(look), &everything()).unwrap().0, BOTH[..1]);
    }
}

#[test]
fn nothing_is_deleted_without_a_fresh_list_of_tables() {
    for (failing, is_empty) in [(1, false), (2, false), (3, false), (1, true), (3, true)] {
        let (lake, mut looks) = (lake(), 0);
        let look = || {
            looks += 1;
            anyhow::ensure!(looks != failing || is_empty, "the frontend is away");
            Ok(if looks == failing { Default::default() } else { lake.inventory.clone() })
        };
        assert!(clean_with(&lake, &mut Looks(look), &everything()).is_err());
        assert!(BOTH.iter().all(|path| lake.has(path)));
    }
}

#[test]
fn a_table_on_the_folder_of_a_database_owns_it() {
    let mut lake = lake();
    lake.own("db", Live, Role::Database, "t");
    assert_eq!(garbage(&lake, &Wanted { delete: false, ..usual() }), BOTH);
    lake.edit(&at(DOCUMENT), &at(DOCUMENT), &json!({ "properties": { "gc.enabled": "false" } }));
    assert_eq!(garbage(&lake, &everything()), BOTH[1..]);
}

#[test]
fn a_file_that_a_defect_has_taken_for_garbage_stays_and_is_reported() {
    let (lake, wanted) = (lake(), usual());
    let mut alive = run(Alive::new(&lake.store, &wanted.warehouse)).unwrap();
    run(alive.mark(lake.inventory.clone(), &mut |_| {})).unwrap();
    let listed = |path, created_us| Listed { place: at(path), bytes: 5, created_us };
    for (file, fault) in [
        (listed(DOCUMENT, 0), "is the metadata file"),
        (listed(LIST, 0), "a manifest list"),
        (listed("t/data/old", 1), "is too young"),
    ] {
        let error = run(remove(&alive, &(), &wanted, &file)).unwrap_err().to_string();
        assert!(error.contains(fault) && lake.store.has(&file.place), "{error}");
    }
    for (path, fault) in [("/lake2/t/x", "is outside"), ("x", "is in no location")] {
        let error = check_garbage(&alive, &wanted, &listed(path, 0)).unwrap_err().to_string();
        assert!(error.contains(fault), "{error}");
    }
    assert_eq!(run(remove(&alive, &(), &wanted, &listed("u/data/lost", 0))).unwrap(), None);
}
