//! Tests of tasks that read only a part of the lake.

use super::*;

mod reach;

/// The time up to which searches cover files.
const COVERED_US: i64 = 1000;

/// A lake with a catalog that remembers what workers have found.
struct Site {
    lake: Lake,
    indexes: Option<Indexes>,
}

/// The result of a task.
#[derive(Debug, PartialEq)]
struct Done {
    deleted: Vec<Place>,
    end: String,
    /// The numbers of statements, of their rows, of files that were read and that were listed.
    work: [usize; 4],
}

impl Site {
    /// Returns the usual lake with further tables, after a clean of all.
    async fn with_tables(count: usize) -> Self {
        let mut lake = lake();
        lake.inventory.tables[0].name = "lake.a.b.t".to_owned();
        for number in 0..count {
            lake.add(&format!("x{number}"), Live, &[(&format!("x{number}/data/{number}"), 1)]);
        }
        let mut site = Self { lake, indexes: Some(Indexes::default()) };
        site.indexes().covered_us = COVERED_US;
        assert_eq!(site.clean(None).await.deleted, [at("t/data/lost"), at("u/data/lost")]);
        site
    }

    fn indexes(&mut self) -> &mut Indexes {
        self.indexes.as_mut().unwrap()
    }

    async fn clean(&mut self, table: Option<usize>) -> Done {
        self.work(Kind::Clean, table).await
    }

    async fn work(&mut self, kind: Kind, table: Option<usize>) -> Done {
        let (mut indexes, store) = (self.indexes.take().unwrap(), Arc::new(Memory::default()));
        indexes.follow(self.lake.inventory.clone());
        (indexes.ordered, indexes.rows) = (table, 0);
        let mut script = Script { due: vec![kind], indexes: Some(indexes), ..Script::default() };
        (script.is_ordered, script.merging.claimed) = (table.is_some(), Some("file:///lake/t"));
        std::mem::swap(&mut *store.lock(), &mut *self.lake.store.lock());
        let (mut script, deleted) = run_on(store.clone(), script).await;
        let mut content = std::mem::take(&mut *store.lock());
        let (read, listed) =
            (std::mem::take(&mut content.reads), std::mem::take(&mut content.listed));
        (*self.lake.store.lock(), self.indexes) = (content, script.indexes.take());
        assert!(script.sent("SELECT").iter().all(|sql| sql == COUNTS), "no task reads all tables");
        let work = [script.sent("READ").len(), self.indexes().rows, read.len(), listed];
        Done { deleted, end: script.sent("FINISH").concat(), work }
    }

    /// Gives `t` (0) or `u` (1) a version that names one file.
    fn commit(&mut self, table: usize, number: u32, file: &str) -> Place {
        let name = ["t", "u"][table];
        let document = self.lake.write((name, name), number, &[(file, 1)]);
        self.lake.inventory.tables[table].document = document.clone();
        document
    }
}

#[tokio::test(start_paused = true)]
async fn work_on_one_table_is_the_same_in_a_small_and_a_large_lake() {
    let mut all = Vec::new();
    for count in [2, 100] {
        let mut site = Site::with_tables(count).await;
        let idle = site.clean(Some(0)).await;
        site.indexes().trusts_search = true;
        site.lake.put("t/data/lost", "");
        let ordered = site.clean(Some(0)).await;
        assert_eq!(ordered.deleted, [at("t/data/lost")]);
        site.commit(0, 4, "t/data/t2");
        let scheduled = site.clean(None).await;
        assert!(scheduled.deleted.contains(&at("t/data/t1")), "{scheduled:?}");
        assert!(scheduled.end.contains("'again_after' = '7000ms'"), "{scheduled:?}");
        let merge = site.work(Kind::Merge, Some(0)).await;
        assert!(merge.end.contains("'done', 'message' = ''"), "{merge:?}");
        all.push([idle, ordered, scheduled, merge]);
    }
    assert_eq!(all[0], all[1]);
}

#[tokio::test(start_paused = true)]
async fn a_file_stays_while_another_table_names_it_in_any_way() {
    for path in ["t/data/x", "s3://alias/t/data/x", "u/%2E%2E/t/data/x", "u/link/x"] {
        let mut site = Site::with_tables(0).await;
        site.lake.store.lock().links.push((at("u/link"), at("t/data")));
        site.lake.put("t/data/x", "");
        let document = site.commit(1, 4, path);
        assert_eq!(site.clean(Some(0)).await.deleted, [], "{path}");
        site.commit(1, 5, "u/data/u2");
        site.indexes().holds.push((1, "DOCUMENT", document));
        assert_eq!(site.clean(Some(0)).await.deleted, [], "{path} in a backup");
        site.indexes().holds.clear();
        assert_eq!(site.clean(Some(0)).await.deleted, [at("t/data/x")], "{path}");
        assert_eq!(site.indexes().unconfined, [].into());
    }
}

#[tokio::test(start_paused = true)]
async fn a_file_stays_while_a_forgotten_or_unknown_table_names_it() {
    let mut site = Site::with_tables(0).await;
    site.commit(1, 4, "t/data/x");
    site.lake.inventory.tables.pop();
    assert_eq!(site.clean(Some(0)).await.deleted, []);
    site.lake.write(("stranger", "s"), 1, &[("t/data/y", 1)]);
    site.indexes().visits_all = true;
    assert_eq!(site.clean(None).await.deleted, []);
    assert_eq!(site.clean(Some(0)).await.deleted, []);
    site.lake.delete("stranger/metadata/00001-s.metadata.json");
    assert_eq!(site.clean(Some(0)).await.deleted, [at("t/data/y")]);
}

#[tokio::test(start_paused = true)]
async fn a_file_stays_if_another_catalog_has_got_it_since_the_last_search() {
    // A table of its own, a table beside a known one, and a newer version of a known one.
    for stranger in [("stranger", "s"), ("u", "s"), ("u", "u")] {
        for (table, is_expired) in [(Some(0), true), (None, true), (Some(0), false)] {
            let mut site = Site::with_tables(0).await;
            site.lake.put("t/data/lost", "");
            site.lake.put("t/data/orphan", "");
            if is_expired {
                site.commit(0, 4, "t/data/t2");
            }
            site.lake.store.lock().now_us = COVERED_US;
            // An entry with the status 0 names a file that exists already.
            let entry = (if is_expired { "t/data/t1" } else { "t/data/orphan" }, 0);
            site.lake.write(stranger, 4, &[entry]);
            let deleted = site.clean(table).await.deleted;
            let are_gone = [entry.0, "t/data/lost"].map(|file| deleted.contains(&at(file)));
            assert_eq!(are_gone, [false, true], "{stranger:?} {table:?} {entry:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_changed_table_that_the_store_does_not_deliver_keeps_the_files_of_others() {
    let mut site = Site::with_tables(0).await;
    let document = site.commit(1, 4, "t/data/x");
    site.lake.fail(document.as_str(), u32::MAX);
    let done = site.clean(Some(0)).await;
    assert!(done.deleted.is_empty() && done.end.contains("cleans none of them"), "{done:?}");
}

#[tokio::test(start_paused = true)]
async fn a_marker_around_the_folder_of_a_table_keeps_its_files() {
    let mut site = Site::with_tables(0).await;
    site.lake.add("inner/v", Live, &[("inner/v/data/v1", 1)]);
    site.lake.put("inner/v/data/lost", "");
    site.lake.put("inner/.quorate.json", "{}");
    assert_eq!(site.clean(Some(2)).await.deleted, []);
}

#[tokio::test(start_paused = true)]
async fn only_a_table_with_young_garbage_is_visited_again() {
    let mut site = Site::with_tables(0).await;
    site.lake.store.lock().now_us = 3 * HOUR_US / 2;
    site.lake.put("u/data/young", "");
    site.indexes().visits_all = true;
    assert_eq!(site.clean(None).await.deleted, []);
    assert_eq!(site.indexes().littered, [1].into());
}

#[tokio::test(start_paused = true)]
async fn a_table_in_a_backup_and_the_tables_of_a_failed_part_are_visited_again() {
    let mut site = Site::with_tables(0).await;
    let [first, second] = [0, 1].map(|id| site.lake.inventory.tables[id].document.clone());
    site.indexes().holds = vec![(0, "RETIRED", first), (1, "DOCUMENT", second)];
    site.indexes().visits_all = true;
    site.clean(None).await;
    assert_eq!(site.indexes().littered, [1].into());
    site.lake.delete("t/metadata/t-3-m.avro");
    site.clean(None).await;
    assert_eq!(site.indexes().littered, [0, 1].into());
}

#[tokio::test(start_paused = true)]
async fn a_merge_is_refused_for_a_namesake_and_for_a_neighbour_in_its_folder() {
    let mut site = Site::with_tables(0).await;
    site.lake.own("u", Live, crate::Role::Further, "t/data");
    assert!(site.work(Kind::Merge, Some(0)).await.end.contains("open_folder"));
    site.lake.inventory.tables[1].name = "lake.A.b.T".to_owned();
    assert!(site.work(Kind::Merge, Some(0)).await.end.contains("another table"));
}

const INCARNATION: &str = "0000000a-7-x";
const OF_T: &str = "quorate.branches/tables/t";

#[tokio::test(start_paused = true)]
async fn the_catalog_forgets_a_life_when_its_last_garbage_is_gone() {
    let mut site = Site::with_tables(0).await;
    let (merged, unmerged) =
        (format!("{OF_T}/{INCARNATION}/data/m"), format!("{OF_T}/{INCARNATION}/data/u"));
    let late = format!("quorate.branches/new/{INCARNATION}/db/n/data/late");
    site.commit(0, 4, &merged);
    site.lake.own("lake.a.b.t", Live, crate::Role::Further, OF_T);
    site.lake.put(&unmerged, "");
    site.indexes().incarnations.insert(7, ("BRANCH-END", INCARNATION, HOUR_US / 1000));
    let waiting = site.clean(None).await;
    assert!(site.lake.has(&unmerged) && waiting.end.contains("'1000ms'"), "{waiting:?}");
    assert!(site.work(Kind::Merge, Some(0)).await.end.contains("'done', 'message' = ''"));

    site.indexes().incarnations.insert(7, ("BRANCH-END", INCARNATION, 0));
    site.lake.store.lock().now_us = HOUR_US;
    site.lake.put(&late, "");
    assert_eq!(site.clean(None).await.deleted, [at(&unmerged)]);
    site.lake.store.lock().now_us = 0;
    site.lake.put(&late, "");
    assert_eq!(site.clean(Some(0)).await.deleted, []);
    assert_eq!(site.clean(None).await.deleted, [at(&late)]);
    assert!(site.indexes().incarnations.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_forgotten_table_with_merged_files_is_a_stray_only_while_a_worker_may_delete_there() {
    for is_owned in [false, true] {
        let mut site = Site::with_tables(0).await;
        site.commit(1, 4, &format!("{OF_T}/{INCARNATION}/data/m"));
        site.lake.inventory.tables.pop();
        if is_owned {
            site.lake.own("lake.a.b.t", Live, crate::Role::Further, OF_T);
        }
        site.indexes().incarnations.insert(7, ("BRANCH-END", INCARNATION, 0));
        site.indexes().visits_all = true;
        for strays in [1, usize::from(is_owned)] {
            assert_eq!(site.clean(None).await.deleted, []);
            assert_eq!(site.indexes().strays.len(), strays);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_files_of_a_merge_that_was_never_logged_go_after_the_next_commit() {
    let (mut site, file) = (Site::with_tables(0).await, format!("{OF_T}/{INCARNATION}/data/m"));
    site.lake.store.lock().now_us = COVERED_US;
    site.lake.write(("t", "t"), 4, &[(&file, 1)]);
    site.indexes().incarnations.insert(7, ("BRANCH-END", INCARNATION, 0));
    assert_eq!(site.clean(None).await.deleted, []);
    site.commit(0, 6, "t/data/t2");
    assert!(site.clean(None).await.deleted.contains(&at(&file)));
}

#[tokio::test(start_paused = true)]
async fn a_life_stays_in_the_catalog_after_a_doubt_or_a_failed_deletion() {
    let garbage = format!("quorate.branches/new/{INCARNATION}/db/n/data/x");
    for failing in [&garbage, "t/metadata/t-3-m.avro"] {
        let mut site = Site::with_tables(0).await;
        site.lake.put(&garbage, "");
        site.indexes().incarnations.insert(7, ("BRANCH-END", INCARNATION, 0));
        site.indexes().visits_all = true;
        site.lake.fail(failing, u32::MAX);
        assert!(site.clean(None).await.end.contains("'failed'"), "{failing}");
        assert_eq!(site.indexes().incarnations.len(), 1, "{failing}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_table_whose_garbage_the_store_has_kept_is_visited_again() {
    let mut site = Site::with_tables(0).await;
    site.lake.put("u/data/lost", "");
    site.lake.fail("u/data/lost", u32::MAX);
    site.indexes().visits_all = true;
    site.clean(None).await;
    assert!(site.indexes().littered.contains(&1));
}

#[tokio::test(start_paused = true)]
async fn the_files_that_stay_are_counted_over_all_parts() {
    let mut site = Site::with_tables(6).await;
    site.lake.put("x5/_checkpoint", "");
    site.indexes().visits_all = true;
    let end = site.clean(None).await.end;
    assert!(end.contains("Kept: 2 unused files that other programs may own"), "{end}");
}
