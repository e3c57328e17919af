//! The merge of one table from a branch. `tests/lake/test_table_merges.py` has the files of real
//! engines.

use quorate_avro::manifests::{self, ADDED, EXISTING, File};

use super::super::branches::{CREATE, DROP, on_dev};
use super::super::client::update;
use super::*;

mod backups;
mod columns;
mod deletes;
mod files;
mod gates;
mod missing;
mod parts;
mod reviewed;
mod uploads;

const MERGE: &str = "MERGE BRANCH dev INTO lake";
const WITH_APPENDS: &str = "MERGE BRANCH dev INTO lake WITH APPENDS";

/// Returns a new data file whose rows have this id.
fn file(id: i64) -> File {
    let mut file = File::default();
    (file.path, file.status, file.rows) = (id.to_string(), Some(ADDED), Some(id.abs()));
    let metrics = file.columns.entry(1).or_default();
    (metrics.nulls, metrics.bounds) = (Some(0), [id; 2].map(|it| Some(it.to_le_bytes().to_vec())));
    file
}

impl Lake {
    /// Returns a table with the file 1, and then with the branch `dev`.
    fn branched(format: u8) -> Self {
        let mut lake = Self::new(format, false);
        lake.insert(1);
        lake.run(CREATE);
        lake
    }

    fn at(&mut self, path: String) -> &mut Self {
        self.path = path;
        self.folder = self.metadata()["location"].as_str().unwrap().to_owned();
        self
    }

    fn dev(&mut self) -> &mut Self {
        self.at(on_dev(ORDERS))
    }

    fn main(&mut self) -> &mut Self {
        self.at(ORDERS.to_owned())
    }

    fn run(&mut self, statement: &str) {
        self.client.run_as_root(&[statement]);
    }

    fn post(&mut self, commit: &Value) {
        self.client.done("POST", &self.path, commit);
    }

    fn commit_files(&mut self, draft: &Draft, files: &[File]) -> i64 {
        let (commit, manifest) = (self.write(draft), manifests::sketch(files).unwrap());
        self.client.harness.documents.put(&draft.entries[0].path, manifest);
        self.post(&commit);
        draft.id
    }

    fn insert(&mut self, id: i64) -> i64 {
        self.insert_with(id, "engine-name", "test")
    }

    fn insert_with(&mut self, id: i64, key: &str, value: &str) -> i64 {
        let mut draft = self.draft(id.abs());
        draft.snapshot["summary"][key] = value.into();
        self.commit_files(&draft, &[file(id)])
    }

    /// Puts one file in the place of all.
    fn swap_files(&mut self, operation: &str, id: i64) -> i64 {
        let mut draft = self.draft(id.abs());
        let rows: u64 = draft.entries.drain(1..).filter_map(|one| one.live_rows()).sum();
        let summary = &mut draft.snapshot["summary"];
        summary["operation"] = operation.into();
        summary["deleted-records"] = rows.to_string().into();
        summary["total-records"] = id.abs().to_string().into();
        self.commit_files(&draft, &[file(id)])
    }

    fn move_to(&mut self, snapshot: i64) {
        self.post(&update(reference("branch", "main", snapshot)));
    }

    fn expire(&mut self, ids: &[i64]) {
        self.post(&update(json!({ "action": "remove-snapshots", "snapshot-ids": ids })));
    }

    /// Returns the snapshots of `main`, the newest first.
    fn line(&mut self) -> Vec<Value> {
        let (all, table) = (self.snapshots(), self.metadata());
        let find = |id: &Value| all.iter().find(|one| one["snapshot-id"] == *id).cloned();
        let parent = |one: &Value| find(&one["parent-snapshot-id"]);
        std::iter::successors(find(&table["current-snapshot-id"]), parent).collect()
    }

    fn ancestors(&mut self) -> Vec<i64> {
        self.line().iter().map(|one| one["snapshot-id"].as_i64().unwrap()).collect()
    }

    /// Returns the files of `main` in the order of their names, each with its manifest.
    fn listed(&mut self) -> Vec<(File, Entry)> {
        let (head, mut all) = (self.line().remove(0), Vec::new());
        for entry in self.entries(&head) {
            let content = self.client.harness.documents.get(&entry.path).unwrap();
            let visit = |file: File| all.push((file, entry.clone()));
            manifests::read(content, &mut Budget::small(1 << 20), &[1].into(), visit).unwrap();
        }
        all.sort_by_key(|(file, _)| file.path.clone());
        all
    }

    fn ids(&mut self) -> Vec<i64> {
        self.listed().iter().map(|(file, _)| file.path.parse().unwrap()).collect()
    }

    /// Runs a merge that must succeed. Returns its answer as text, and continues in the lake.
    fn merge(&mut self, statement: &str) -> String {
        let answer = format!("{:?}", self.client.harness.text(statement).unwrap());
        let document = self.main().metadata().to_string();
        let table = catalog_format::metadata::Table::parse(document.as_bytes());
        table.unwrap().check().unwrap();
        self.client.check();
        answer
    }

    #[track_caller]
    fn assert_refused(&mut self, statement: &str, reason: &str) {
        let message = self.client.sql_refused(statement);
        assert!(message.contains(reason), "{message}");
    }
}

#[test]
fn a_table_that_only_the_branch_changed_gets_its_history_at_the_time_of_the_merge() {
    for format in 1..=3 {
        let mut lake = Lake::branched(format);
        let (before, base) = (lake.metadata(), lake.ancestors()[0]);
        let [first, undone] = [2, 9].map(|id| lake.dev().insert(id));
        lake.move_to(first);
        let last = lake.swap_files("overwrite", 4);
        let fork = lake.metadata();
        lake.client.pass(3_600_000_000);
        lake.merge(MERGE);
        assert_eq!((lake.ancestors(), lake.ids()), (vec![last, first, base], vec![4]));
        assert!(lake.snapshots().iter().all(|one| one["snapshot-id"] != undone));
        let after = lake.metadata();
        ["location", "properties"].iter().for_each(|name| assert_eq!(after[name], before[name]));
        for name in ["last-sequence-number", "next-row-id", "refs"] {
            assert_eq!(after[name], fork[name]);
        }
        let now_ms = after["last-updated-ms"].as_i64().unwrap();
        let logged = json!({ "snapshot-id": last, "timestamp-ms": now_ms });
        assert_eq!(after["snapshot-log"], json!([before["snapshot-log"][0], logged]));
        assert_eq!(lake.line()[1]["timestamp-ms"], now_ms - 1);
    }
}

#[test]
fn a_compaction_leaves_the_ancestry_even_if_an_expiry_has_broken_that() {
    let mut lake = Lake::branched(3);
    let base = lake.ancestors()[0];
    let compactions = [(); 3].map(|()| lake.swap_files("replace", 1));
    lake.expire(&[base, compactions[0], compactions[1]]);
    assert_eq!(lake.ancestors(), [compactions[2]]);
    let head = lake.dev().swap_files("overwrite", 2);
    assert!(lake.merge(MERGE).contains("undoes a compaction"));
    assert_eq!((lake.ancestors(), lake.ids()), (vec![head, base], vec![2]));
    let table = lake.metadata();
    assert_eq!([&table["last-sequence-number"], &table["next-row-id"]], [4, 4]);
    assert!(table["refs"].to_string().contains("quorate-moment-guard-"));
}

#[test]
fn an_expired_append_between_two_compactions_is_a_conflict() {
    let mut lake = Lake::branched(2);
    let between = [lake.swap_files("replace", 1), lake.insert(2)];
    lake.swap_files("replace", 3);
    lake.expire(&between);
    lake.dev().swap_files("overwrite", 4);
    lake.assert_refused(WITH_APPENDS, "the branch has done more than to append");
}

#[test]
fn appends_keep_a_compaction_and_need_no_permission_for_that() {
    let mut lake = Lake::branched(2);
    let compaction = lake.swap_files("replace", 1);
    lake.dev().insert(2);
    lake.merge(MERGE);
    assert_eq!((lake.ancestors()[1], lake.ids()), (compaction, vec![1, 2]));
}

#[test]
fn a_compaction_on_the_branch_gives_way_to_new_rows() {
    let mut lake = Lake::branched(2);
    lake.insert(2);
    lake.dev().swap_files("replace", 1);
    lake.merge(MERGE);
    assert_eq!(lake.ids(), [1, 2]);
}

#[test]
fn replayed_files_get_new_numbers_also_from_a_folded_manifest() {
    for format in 1..=3 {
        let mut lake = Lake::branched(format);
        let base = lake.ancestors()[0];
        let head = lake.swap_files("overwrite", 2);
        let first = lake.dev().insert(3);
        let (mut draft, mut files) = (lake.draft(4), [1, 3, 4].map(file));
        for (file, (id, sequence)) in files.iter_mut().zip([(base, 1), (first, 2)]) {
            (file.status, file.snapshot, file.sequence) =
                (Some(EXISTING), Some(id), Some(sequence));
        }
        draft.entries.truncate(1);
        (draft.entries[0].files[1], draft.entries[0].rows[1]) = (Some(2), Some(4));
        lake.commit_files(&draft, &files);
        lake.insert(5);
        lake.merge(WITH_APPENDS);

        assert_eq!(lake.ids(), [2, 3, 4, 5], "the file that the lake has removed stays away");
        let (line, listed) = (lake.ancestors(), lake.listed());
        assert_eq!(line[1..], [head, base]);
        for ((found, manifest), id) in listed[1..].iter().zip(3..) {
            let mut expected = file(id);
            expected.snapshot = Some(line[0]);
            assert_eq!((found, manifest.snapshot), (&expected, Some(line[0])));
            assert_eq!([manifest.sequence, manifest.min_sequence], [(format > 1).then_some(3); 2]);
        }
        assert_eq!(lake.line()[0]["summary"]["total-records"], "14");
        if format == 3 {
            let firsts: Vec<_> = listed.iter().filter_map(|(_, it)| it.first_row_id).collect();
            assert_eq!((firsts, &lake.metadata()["next-row-id"]), (vec![1, 8, 8, 3], &json!(15)));
        }
    }
}

#[test]
fn only_the_lake_or_the_statement_allows_a_replay() {
    let (mut lake, merging) = (Lake::branched(2), set(json!({ "commit.merge-appends": "true" })));
    lake.insert(2);
    lake.dev().insert(3);
    lake.post(&merging);
    lake.assert_refused(MERGE, "WITH APPENDS");
    lake.main().post(&merging);
    lake.merge(MERGE);
    assert_eq!(lake.ids(), [1, 2, 3]);

    lake.insert(4);
    lake.dev().insert_with(5, "etl.batch", "7");
    lake.assert_refused(MERGE, "etl.batch");
    lake.merge(WITH_APPENDS);
    assert_eq!(lake.line()[0]["summary"]["etl.batch"], "7");
}

#[test]
fn writers_that_began_before_a_replay_get_a_conflict_on_both_sides() {
    let mut lake = Lake::branched(1);
    lake.insert(2);
    lake.dev().insert(3);
    let [on_branch, in_lake] = [lake.draft(4), lake.main().draft(5)];
    lake.merge(WITH_APPENDS);
    assert_eq!([lake.send(&in_lake), lake.dev().send(&on_branch)], [409; 2]);
}

#[test]
fn a_replay_leaves_no_streaming_writer_with_a_wrong_mark() {
    for (ours, theirs, reason) in [("a", "a", "both sides"), ("c", "b", "several streaming")] {
        let mut lake = Lake::branched(2);
        lake.insert_with(2, "flink.job-id", ours);
        lake.dev().insert_with(3, "flink.job-id", "a");
        lake.insert_with(4, "flink.job-id", theirs);
        lake.assert_refused(WITH_APPENDS, reason);
    }
}

#[test]
fn a_replay_refuses_manifests_that_lack_rows_or_are_damaged() {
    let mut lake = Lake::branched(2);
    lake.insert(2);
    let draft = lake.dev().draft(4);
    lake.commit_files(&draft, &[file(3)]);
    lake.assert_refused(WITH_APPENDS, "do not have the rows");
    lake.client.harness.documents.put(&draft.entries[0].path, b"Obj\x01".to_vec());
    lake.assert_refused(WITH_APPENDS, "is damaged");
}

#[test]
fn a_restore_undoes_a_merge_and_no_append_builds_on_the_undone_rows() {
    let mut lake = Lake::branched(2);
    lake.swap_files("replace", 1);
    lake.run("CREATE TAG good ON CATALOG lake");
    let before = lake.ancestors();
    lake.dev().swap_files("overwrite", 2);
    lake.merge(MERGE);
    // The merged branch itself could not be merged again at all.
    lake.run("CREATE OR REPLACE BRANCH dev ON CATALOG lake");
    lake.run("RESTORE CATALOG lake TO 'good'");
    assert_eq!(lake.ancestors(), before);
    lake.dev().insert(3);
    lake.assert_refused(WITH_APPENDS, "rolled back, restored or replaced");
}

#[test]
fn a_branch_from_an_earlier_moment_merges_once_the_lake_is_back_there() {
    let mut lake = Lake::new(3, false);
    let base = lake.insert(1);
    lake.run("CREATE TAG good ON CATALOG lake");
    lake.insert(9);
    lake.run(&format!("{CREATE} AS OF 'good'"));
    let head = lake.dev().swap_files("overwrite", 2);
    lake.assert_refused(MERGE, "both changed rows");
    lake.run("RESTORE CATALOG lake TO 'good'");
    assert!(lake.merge(MERGE).contains("sequence numbers"));
    assert_eq!(lake.ancestors(), [head, base]);
    let table = lake.metadata();
    assert_eq!([&table["last-sequence-number"], &table["next-row-id"]], [3, 10]);
}

#[test]
fn a_table_that_was_registered_anew_is_a_conflict() {
    let mut lake = Lake::branched(2);
    let document = lake.client.pointer();
    lake.insert(2);
    lake.client.overwrite(&document);
    lake.dev().insert(3);
    lake.assert_refused(WITH_APPENDS, "registered");
}

#[test]
fn a_replayed_commit_that_is_repeated_in_any_later_life_adds_no_rows() {
    let mut lake = Lake::branched(2);
    let draft = lake.dev().draft(2);
    let (commit, manifest) = (lake.write(&draft), manifests::sketch(&[file(2)]).unwrap());
    lake.client.harness.documents.put(&draft.entries[0].path, manifest);
    lake.post(&commit);
    lake.main().insert(3);
    for statements in [&[WITH_APPENDS][..], &[MERGE], &[DROP, CREATE]] {
        lake.client.run_as_root(statements);
        lake.dev().post(&commit);
        assert_eq!(lake.listed().len(), 3, "{statements:?}");
    }
}

#[test]
fn streaming_writers_on_the_branch_find_their_progress_after_a_merge() {
    let (mut lake, query, offsets) =
        (Lake::branched(2), "spark.sql.streaming.queryId", "kafka.connect.offsets.control.sink");
    for (id, key, value) in [(2, query, "q"), (3, offsets, "3"), (4, offsets, "4")] {
        lake.dev().insert_with(id, key, value);
    }
    for id in [5, 6] {
        lake.dev().insert(id);
        lake.merge(MERGE);
        let mut summary = lake.line()[0]["summary"].take();
        assert_eq!(summary.get(query), None);
        summary[query] = "q".into();
        summary[offsets] = "4".into();
        assert_eq!(lake.dev().line()[0]["summary"], summary);
    }
}
