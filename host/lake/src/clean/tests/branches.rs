//! Tests of the clean and the check in a warehouse with branches.

use super::holds::{Listing, listing};
use super::*;
use crate::check::check;
use crate::{HoldList, Inventory};

const SECOND_US: i64 = 1_000_000;
const OF_T: &str = "quorate.branches/tables/t";
const FORK: &str = "quorate.branches/tables/t/0000000a-7-x";
const NEW: &str = "quorate.branches/new/0000000a-7-x/db/_n";
const OPEN: &str = "BRANCH quorate.branches 0 0000000a-7-x";
const ENDED: &str = "BRANCH-END quorate.branches 50 0000000a-7-x";
const NONE: [&str; 0] = [];

/// Returns a lake with the table `t`, and a branch that has changed it and has created `n`.
fn branched() -> Lake {
    let mut lake = Lake::new();
    lake.add("t", Live, &[("t/data/t1", 1)]);
    lake.write((FORK, "t"), 9, &[(&format!("{FORK}/data/forked"), 1)]);
    lake.write((NEW, "n"), 1, &[(&format!("{NEW}/data/new"), 1)]);
    lake
}

/// Lets `t` name the file of its fork.
fn merge(lake: &mut Lake) {
    let files = [("t/data/t1", 0), (&format!("{FORK}/data/forked"), 0)];
    lake.inventory.tables[0].document = lake.write(("t", "t"), 4, &files);
    lake.own("t", Live, Role::Further, OF_T);
}

/// Cleans the files that are older than 100 seconds. Returns the names of deleted ones with rows.
fn deleted_by(lake: &Lake, catalog: &mut (impl Catalog + Send), wanted: Wanted) -> Vec<String> {
    let wanted = Wanted { before_us: 100 * SECOND_US, ..wanted };
    let (all, summary) = clean_with(lake, catalog, &wanted).unwrap();
    assert_eq!(summary.failures, NONE);
    all.iter().filter_map(|path| Some(path.split_once("/data/")?.1.to_owned())).collect()
}

fn deleted(lake: &Lake, holds: &[&str]) -> Vec<String> {
    deleted_by(lake, &mut listing(lake, holds), usual())
}

#[test]
fn a_branch_keeps_its_files_until_its_last_query_has_ended() {
    let lake = branched();
    let young = "BRANCH-END quorate.branches 100 0000000a-7-x";
    let cut = "BRANCH-CUT quorate.branches 99 7";
    for holds in [&[OPEN][..], &[young], &[cut], &[ENDED, "TAKE-OVER /lake 0"]] {
        assert_eq!(deleted_by(&lake, &mut listing(&lake, holds), everything()), NONE, "{holds:?}");
    }
    assert_eq!(garbage(&lake, &everything()), NONE, "the catalog lists no holds");
    assert_eq!(deleted(&lake, &[ENDED]), ["new", "forked"]);
    assert!(lake.store.lock().files.keys().all(|file| !file.is_in(&at("quorate.branches"))));
}

#[test]
fn a_damaged_branch_is_neither_a_doubt_nor_a_finding() {
    let mut lake = branched();
    merge(&mut lake);
    lake.put(&format!("{FORK}/metadata/t-9-m.avro"), "damaged");
    lake.fail(&format!("{NEW}/metadata/00001-n.metadata.json"), u32::MAX);
    let mut catalog = listing(&lake, &[OPEN]);
    assert_eq!(run(check(&lake.store, &mut catalog, (&at(""), 1), &mut |_| {})).unwrap(), []);
    lake.store.lock().unlisted.push(at(&format!("{FORK}/odd")));
    let (_, summary) = clean_with(&lake, &mut catalog, &usual()).unwrap();
    assert_eq!((summary.doubts, summary.unknown_tables), (Vec::new(), 0));
}

#[test]
fn a_merged_file_stays_until_it_is_dead_or_its_table_is_purged() {
    for is_purged in [false, true] {
        let mut lake = branched();
        merge(&mut lake);
        lake.put(&format!("{FORK}/data/unmerged"), "");
        assert_eq!(deleted(&lake, &[ENDED]), ["new", "unmerged"]);
        if is_purged {
            (lake.inventory.tables[0].state, lake.inventory.folders[0].state) = (Purged, Purged);
        } else {
            lake.inventory.tables[0].document = lake.write(("t", "t"), 5, &[("t/data/t2", 1)]);
        }
        assert_eq!(deleted(&lake, &[]), ["forked", "t1"]);
    }
}

#[test]
fn a_merge_between_the_tables_and_the_holds_loses_no_file() {
    struct Merging(Inventory, Listing);
    impl Catalog for Merging {
        async fn look(&mut self) -> anyhow::Result<Inventory> {
            Ok(self.0.clone())
        }

        async fn holds(&mut self) -> anyhow::Result<HoldList> {
            self.0 = self.1.look().await?;
            self.1.holds().await
        }
    }
    let mut lake = branched();
    let before = lake.inventory.clone();
    merge(&mut lake);
    assert_eq!(deleted_by(&lake, &mut Merging(before, listing(&lake, &[ENDED])), usual()), ["new"]);
}

#[test]
fn the_next_life_keeps_the_files_of_a_writer_that_spans_the_merge() {
    let lake = branched();
    lake.store.lock().now_us = 40 * SECOND_US;
    lake.put(&format!("{FORK}/data/spanning"), "");
    let next = "BRANCH quorate.branches 40 0000000a-8-y";
    assert_eq!(deleted(&lake, &[ENDED, next]), ["new", "forked"]);
    assert_eq!(deleted(&lake, &[ENDED, "BRANCH quorate.branches 0 0000000b-8-y"]), ["spanning"]);
}

#[test]
fn an_erasure_takes_the_files_of_one_table_from_the_lives_before_it() {
    let lake = branched();
    lake.put(&format!("{OF_T}/0000000b-9-y/data/later"), "");
    let erasure = format!("BRANCH-ERASURE {OF_T} 0 8");
    let later = "BRANCH quorate.branches 0 0000000b-9-y";
    assert_eq!(deleted(&lake, &[OPEN, &erasure, later]), ["forked"]);
    let (lake, next) = (branched(), "BRANCH quorate.branches 0 0000000a-9-y");
    assert_eq!(deleted(&lake, &[ENDED, &erasure, next]), NONE);
    assert_eq!(deleted(&lake, &[ENDED, &erasure.replace("ERASURE", "PURGE"), next]), ["forked"]);
}

#[test]
fn the_files_of_a_life_that_the_catalog_does_not_know_go_with_unknown_tables() {
    let lake = branched();
    assert_eq!(deleted(&lake, &["BRANCH-END quorate.branches 0 0000000a-7-other"]), NONE);
    let wanted = Wanted { unknown_tables: true, ..usual() };
    assert_eq!(deleted_by(&lake, &mut listing(&lake, &[]), wanted), ["new", "forked"]);
}

#[test]
fn a_forgotten_table_keeps_its_merged_files_also_if_it_cannot_be_read() {
    let lake = branched();
    let document = lake.write(("n", "n"), 2, &[]);
    let list = format!("{NEW}/metadata/snap-n-1.avro");
    let snapshots = json!({ "snapshots": [{ "manifest-list": at(&list).as_str() }] });
    lake.edit(&document, &document, &snapshots);
    assert_eq!(deleted(&lake, &[ENDED]), ["forked"]);
    lake.put(&list, "damaged");
    assert_eq!(deleted(&lake, &[ENDED]), NONE);
    lake.edit(&document, &document, &json!({ "format-version": 9 }));
    assert_eq!(deleted(&lake, &[ENDED]), NONE);
}

#[test]
fn a_cut_list_does_not_make_an_earlier_life_known() {
    assert_eq!(deleted(&branched(), &["BRANCH-CUT quorate.branches 99 8"]), NONE);
}

#[test]
fn only_an_end_that_is_old_and_a_later_erasure_make_garbage() {
    let erasures = [6, 7, 8].map(|number| format!("BRANCH-ERASURE {OF_T} 0 {number}"));
    let incarnations =
        |holds: &[&str]| listing(&branched(), holds).1.incarnations(&at("")).unwrap();
    assert_eq!(incarnations(&erasures.each_ref().map(|it| &**it)).causes(&at(FORK)), [8]);
    let due = [50, 51].map(|seconds| incarnations(&[ENDED]).due(seconds * SECOND_US).len());
    assert_eq!(due, [0, 1]);
}
