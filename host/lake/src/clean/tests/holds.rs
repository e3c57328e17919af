//! Tests of the clean and the check with a catalog that lists holds.

use super::*;
use crate::check::{Kind, check};
use crate::holds::decode;
use crate::{HoldList, Inventory};

const SECOND_US: i64 = 1_000_000;
const EARLIER: &str = "t/metadata/00001-t.metadata.json";

pub(super) struct Listing(pub Inventory, pub HoldList);

impl Catalog for Listing {
    async fn look(&mut self) -> anyhow::Result<Inventory> {
        Ok(self.0.clone())
    }

    async fn holds(&mut self) -> anyhow::Result<HoldList> {
        Ok(self.1.clone())
    }
}

/// Returns a catalog with holds of `t`. Each has a kind, a path, seconds, and perhaps a detail.
pub(super) fn listing(lake: &Lake, holds: &[&str]) -> Listing {
    let mut list = HoldList { is_known: true, ..HoldList::default() };
    for hold in holds {
        let parts: Vec<_> = hold.splitn(4, ' ').chain([""]).collect();
        let (place, time_ms) = (at(parts[1]), format!("{}000", parts[2]));
        let hold = decode(parts[0].into(), place.to_string(), parts[3].into(), &time_ms).unwrap();
        list.add(1, "t".into(), hold).unwrap();
    }
    Listing(lake.inventory.clone(), list)
}

/// Cleans the files that are older than 100 seconds. Returns the deleted ones with rows.
fn deleted(lake: &Lake, holds: &[&str]) -> Vec<String> {
    let wanted = Wanted { before_us: 100 * SECOND_US, unknown_tables: true, ..usual() };
    let mut all = clean_with(lake, &mut listing(lake, holds), &wanted).unwrap().0;
    all.retain(|path| !path.contains("/metadata/"));
    all
}

/// Returns a table whose document [`EARLIER`] has a snapshot that is gone, and with an orphan.
fn overwritten() -> Lake {
    let mut lake = Lake::new();
    lake.write(("t", "t"), 1, &[("t/dead", 1), ("t/adopted", 1)]);
    lake.add("t", Live, &[("t/adopted", 1)]);
    lake.put("t/orphan", "");
    lake
}

#[test]
fn the_files_of_a_backup_and_of_a_snapshot_that_was_just_in_use_stay() {
    for hold in [format!("DOCUMENT {EARLIER} 0"), format!("RETIRED {EARLIER} 100")] {
        let lake = overwritten();
        lake.fail(EARLIER, 1);
        assert_eq!(deleted(&lake, &[&hold, "FOLDER t 0"]), [""; 0]);
        assert_eq!(deleted(&lake, &[&hold, "FOLDER t 0"]), ["t/orphan"]);
        assert!(lake.has(EARLIER));
        assert_eq!(deleted(&lake, &[&format!("RETIRED {EARLIER} 99")]), ["t/dead"]);
    }
}

#[test]
fn a_shared_folder_loses_only_dead_files_and_a_foreign_one_none() {
    let mut lake = overwritten();
    lake.inventory.chosen.push((at("t"), 0));
    lake.put("t/notes.metadata.json", "of another program");
    let statistics = json!({ "statistics": [{ "statistics-path": "/lake/t/orphan" }] });
    lake.edit(&at(EARLIER), &at(EARLIER), &statistics);
    let (retired, files) = (format!("RETIRED {EARLIER} 0"), lake.store.lock().files.len());
    deleted(&lake, &[&retired]);
    assert_eq!(lake.store.lock().files.len(), files);
    assert_eq!(deleted(&lake, &[&retired, "FOLDER t 0"]), ["t/dead"]);
    assert_eq!(lake.store.lock().files.len(), files - 4);
}

#[test]
fn the_proof_that_a_file_is_dead_outlasts_a_backup_that_needs_the_file() {
    let mut lake = overwritten();
    lake.inventory.chosen.push((at("t"), 0));
    let (retired, saved) = (format!("RETIRED {EARLIER} 0"), "t/metadata/00000-x.metadata.json");
    lake.edit(&at(EARLIER), &at(saved), &json!({}));
    assert_eq!(deleted(&lake, &[&retired, "FOLDER t 0", &format!("DOCUMENT {saved} 0")]), [""; 0]);
    assert_eq!(deleted(&lake, &[&retired, "FOLDER t 0"]), ["t/dead"]);
}

#[test]
fn a_table_cannot_prove_a_file_dead_in_the_folder_of_another() {
    let mut lake = overwritten();
    lake.add("u", Live, &[]);
    lake.write(("t", "t"), 1, &[("t/dead", 1), ("u/hive", 1)]);
    lake.inventory.chosen = vec![(at("t"), 0), (at("u"), 0)];
    assert_eq!(deleted(&lake, &[&format!("RETIRED {EARLIER} 0"), "FOLDER t 0"]), ["t/dead"]);
}

#[test]
fn a_paused_writer_keeps_the_later_orphans_but_no_dead_file() {
    let lake = overwritten();
    lake.store.lock().now_us = 50 * SECOND_US;
    ["t/pending", "t/dead"].iter().for_each(|path| lake.put(path, ""));
    let holds = [&format!("RETIRED {EARLIER} 60"), "FOLDER t 0", "WRITER t 40"];
    assert_eq!(deleted(&lake, &holds), ["t/dead", "t/orphan"]);
    assert_eq!(deleted(&lake, &[]), ["t/pending"]);
}

#[test]
fn a_checkpoint_of_flink_waits_for_the_first_commit_of_its_job() {
    let (lake, job) = (overwritten(), "0f".repeat(16));
    lake.put(&format!("t/metadata/{job}-{job}-00000-0-1-00001.avro"), "");
    assert_eq!(deleted(&lake, &["PAUSE /lake 0"]), [""; 0]);
    assert_eq!(deleted(&lake, &["PAUSE /lake 1"]), ["t/dead", "t/orphan"]);
}

#[test]
fn a_writer_that_only_an_earlier_release_has_seen_keeps_its_files_for_its_pause() {
    let (lake, list) = (overwritten(), at(LIST).to_string());
    let streamed = json!({ "manifest-list": list, "summary": { "kafka.connect.offsets.t": "{}" } });
    let snapshots = json!({ "snapshots": [streamed, { "manifest-list": list }] });
    lake.edit(&at(DOCUMENT), &at(DOCUMENT), &snapshots);
    assert_eq!(deleted(&lake, &["PAUSE /lake 0"]), [""; 0]);
    assert_eq!(deleted(&lake, &["PAUSE /lake 1"]), ["t/dead", "t/orphan"]);
}

#[test]
fn commits_from_before_a_take_over_are_named_and_kept_after_later_ones() {
    let mut lake = Lake::new();
    lake.add("t", Live, &[]);
    lake.write(("t", "t"), 4, &[("t/2", 1)]);
    let lost = lake.write(("t", "t"), 5, &[("t/2", 1), ("t/3", 1)]);
    let unknown = lake.write(("new", "new"), 1, &[("new/1", 1)]);
    lake.put("t/pending", "");
    lake.store.lock().now_us = 20 * SECOND_US;
    let own = |number: u32| at(&format!("t/metadata/{number:05}-own.metadata.json"));
    for number in 4..=9 {
        let before = std::mem::replace(&mut lake.inventory.tables[0].document, own(number));
        let log = json!([{ "metadata-file": before.as_str() }]);
        lake.edit(
            &before,
            &own(number),
            &json!({ "metadata-log": log, "last-updated-ms": 20_000 }),
        );
    }
    let fork = format!("FORK {DOCUMENT} 10 t {}", own(4));
    let lacking = [(Kind::Newer, lost.as_str()), (Kind::Unknown, unknown.as_str())];
    for (registered, wanted) in [(own(8), &lacking[..]), (lost.clone(), &lacking[1..])] {
        let holds =
            ["TAKE-OVER /lake 10", &fork, &format!("REGISTERED {registered} 0"), "FOLDER t 0"];
        assert_eq!(deleted(&lake, &holds), [""; 0]);
        let catalog = &mut listing(&lake, &holds);
        let found = run(check(&lake.store, catalog, (&at(""), 0), &mut |_| {})).unwrap();
        assert_eq!(found.iter().map(|one| (one.kind, &*one.file)).collect::<Vec<_>>(), wanted);
    }
    assert_eq!(deleted(&lake, &[]), ["new/1", "t/2", "t/3", "t/pending"]);
}

#[test]
fn a_broken_table_of_another_catalog_holds_nothing_here() {
    let mut lake = lake();
    let document = lake.add("/second/b", Live, &[]);
    lake.edit(&document, &document, &json!({ "properties": { "gc.enabled": "false" } }));
    lake.delete("/second/b/metadata/snap-b-3.avro");
    let (deleted, summary) = cleaned(&lake, &usual());
    assert_eq!((deleted, summary.doubts), (BOTH.map(String::from).into(), Vec::new()));
}

#[test]
fn a_document_that_a_registration_has_displaced_is_not_called_newer() {
    let mut lake = Lake::new();
    lake.add("t", Live, &[]);
    let displaced = lake.write(("t", "t"), 5, &[]);
    let found = |holds: &[&str]| {
        run(check(&lake.store, &mut listing(&lake, holds), (&at(""), 1), &mut |_| {})).unwrap()
    };
    assert_eq!(found(&[])[0].file, displaced.as_str());
    assert_eq!(found(&["DOCUMENT t/metadata/00005-t.metadata.json 0"]), []);
}

#[test]
fn a_commit_of_another_catalog_in_a_shared_folder_keeps_its_document() {
    let mut lake = Lake::new();
    lake.write(("t", "t"), 1, &[("t/dead", 1)]);
    let (ours, theirs) = ("t/metadata/00000-t.metadata.json", "t/metadata/00002-old.metadata.json");
    lake.edit(&at(EARLIER), &at(ours), &json!({}));
    lake.write(("t", "old"), 2, &[("t/late", 1)]);
    lake.edit(&at(theirs), &at(theirs), &json!({ "table-uuid": "t" }));
    lake.add("t", Live, &[]);
    lake.inventory.chosen.push((at("t"), 0));
    assert_eq!(deleted(&lake, &[&format!("RETIRED {EARLIER} 0"), "FOLDER t 0"]), ["t/dead"]);
    assert_eq!([ours, EARLIER, theirs].map(|path| lake.has(path)), [false, false, true]);
    lake.inventory.chosen.clear();
    assert_eq!(deleted(&lake, &["FOLDER t 0"]), ["t/late"]);
    assert!(!lake.has(theirs));
}

#[test]
fn a_hold_of_a_later_release_is_an_error() {
    let error = decode("LEGAL".into(), "/lake/t".into(), String::new(), "0").unwrap_err();
    assert!(error.to_string().contains("unknown pin 'LEGAL'"), "{error}");
}

#[test]
fn a_damaged_version_keeps_all_files_of_its_table_if_a_backup_has_it() {
    for (kind, wanted) in [("DOCUMENT", &[][..]), ("RETIRED", &["t/dead", "t/orphan"])] {
        let lake = overwritten();
        lake.put("t/metadata/t-1-m.avro", "Obj");
        assert_eq!(deleted(&lake, &[&format!("{kind} {EARLIER} 100"), "FOLDER t 0"]), wanted);
    }
}

#[test]
fn the_proof_that_a_file_is_dead_outlasts_a_failure_of_the_store() {
    for failing in [EARLIER, "t/metadata/t-1-m.avro"] {
        let mut lake = overwritten();
        lake.inventory.chosen.push((at("t"), 0));
        let holds = [&format!("RETIRED {EARLIER} 0"), "FOLDER t 0"];
        lake.fail(failing, u32::MAX);
        let wanted = Wanted { before_us: 100 * SECOND_US, ..usual() };
        let (garbage, summary) = clean_with(&lake, &mut listing(&lake, &holds), &wanted).unwrap();
        assert!(garbage.is_empty() && summary.doubts.iter().any(|it| it.table == "t"), "{failing}");
        lake.fail(failing, 0);
        assert_eq!(deleted(&lake, &holds), ["t/dead"], "{failing}");
    }
}

#[test]
fn a_shared_folder_loses_the_statistics_and_all_documents_of_a_dead_snapshot() {
    let mut lake = overwritten();
    lake.inventory.chosen.push((at("t"), 0));
    let gone = ["t/metadata/old.stats", "t/metadata/00000-x.metadata.json"];
    lake.put(gone[0], "");
    lake.edit(&at(EARLIER), &at(gone[1]), &json!({}));
    let statistics = json!({ "statistics": [{ "statistics-path": at(gone[0]).as_str() }] });
    lake.edit(&at(EARLIER), &at(EARLIER), &statistics);
    deleted(&lake, &[&format!("RETIRED {EARLIER} 0"), "FOLDER t 0"]);
    assert_eq!(gone.map(|path| lake.has(path)), [false; 2]);
}

#[test]
fn a_checkpoint_waits_for_thirty_days_if_the_catalog_names_no_pause() {
    const DAY_US: i64 = 86_400 * SECOND_US;
    for (before_us, is_kept) in [(30 * DAY_US, true), (30 * DAY_US + 1, false)] {
        let (lake, job) = (overwritten(), "0f".repeat(16));
        lake.put(&format!("t/metadata/{job}-{job}-00000-0-1-00001.avro"), "");
        clean_with(&lake, &mut listing(&lake, &[]), &Wanted { before_us, ..usual() }).unwrap();
        assert_eq!(lake.has("t/orphan"), is_kept, "{before_us}");
    }
}

#[test]
fn a_paused_writer_keeps_the_files_that_a_store_dates_a_second_too_early() {
    for (created_us, is_kept) in [(39 * SECOND_US, true), (39 * SECOND_US - 1, false)] {
        let lake = overwritten();
        lake.store.lock().now_us = created_us;
        lake.put("t/pending", "");
        deleted(&lake, &["FOLDER t 0", "WRITER t 40"]);
        assert_eq!(lake.has("t/pending"), is_kept, "{created_us}");
    }
}

#[test]
fn a_rival_commit_within_ten_minutes_of_a_take_over_is_named() {
    for (seconds, is_named) in [(610, true), (611, false)] {
        let mut lake = Lake::new();
        let base = lake.add("t", Live, &[]);
        lake.store.lock().now_us = seconds * SECOND_US;
        let rival = lake.write(("t", "t"), 4, &[("t/2", 1)]);
        lake.edit(&rival, &rival, &json!({ "last-updated-ms": seconds * 1000 }));
        let own = |number: u32| at(&format!("t/metadata/{number:05}-own.metadata.json"));
        for number in 4..=5 {
            let before = std::mem::replace(&mut lake.inventory.tables[0].document, own(number));
            let log = json!([{ "metadata-file": before.as_str() }]);
            let fields = json!({ "metadata-log": log, "last-updated-ms": 1_000_000 });
            lake.edit(&base, &own(number), &fields);
        }
        let holds = ["TAKE-OVER /lake 10", &format!("FORK {DOCUMENT} 10 t {}", own(4))];
        let catalog = &mut listing(&lake, &holds);
        let found = run(check(&lake.store, catalog, (&at(""), 0), &mut |_| {})).unwrap();
        assert_eq!(found.iter().any(|one| one.file == rival.as_str()), is_named, "{found:?}");
    }
}

#[test]
fn a_take_over_keeps_the_files_that_a_store_dates_a_second_too_late() {
    for (created_us, is_kept) in [(11 * SECOND_US, true), (11 * SECOND_US + 1, false)] {
        let lake = overwritten();
        lake.store.lock().now_us = created_us;
        lake.put("t/pending", "");
        deleted(&lake, &["FOLDER t 0", &format!("FORK {DOCUMENT} 10 t")]);
        assert_eq!(lake.has("t/pending"), is_kept, "{created_us}");
    }
}
