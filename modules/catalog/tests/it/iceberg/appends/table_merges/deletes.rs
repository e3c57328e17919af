//! Delete files that a writer on a branch puts beside the lake's data files.

use catalog_format::folders::is_in;

use super::*;
use crate::iceberg::client::placed;

impl Lake {
    /// Writes delete files whose content is their path, and returns their commit on the branch.
    pub(super) fn deleting(&mut self, paths: &[String]) -> Value {
        let draft = self.dev().draft(1);
        self.deleting_as(draft, &file(1), paths)
    }

    pub(super) fn deleting_as(
        &mut self,
        mut draft: Draft,
        entry: &File,
        paths: &[String],
    ) -> Value {
        draft.entries[0].content = Some(1);
        draft.snapshot["summary"] = json!({ "operation": "delete", "added-delete-files": "1" });
        let (commit, mut files) = (self.write(&draft), vec![entry.clone(); paths.len()]);
        let documents = &mut self.client.harness.documents;
        for (file, path) in files.iter_mut().zip(paths) {
            file.path.clone_from(path);
            documents.put(path, path.as_bytes().to_vec());
        }
        documents.put(&draft.entries[0].path, manifests::sketch(&files).unwrap());
        commit
    }

    #[track_caller]
    fn assert_not_deleting(&mut self, paths: &[String]) {
        let commit = self.deleting(paths);
        assert_eq!(self.client.refused("POST", &self.path, &commit).0, 400);
    }
}

#[test]
fn a_delete_file_in_the_lakes_folder_is_copied_once_and_the_merge_takes_the_copy() {
    for format in [2, 3] {
        let mut lake = Lake::branched(format);
        let stray = format!("{}/data/day=1%202/a.parquet", lake.folder);
        let fork = lake.dev().folder.clone();
        let own = format!("{fork}/data/z.parquet");
        let commit = lake.deleting(&[stray.clone(), own.clone()]);
        lake.post(&commit);
        lake.post(&commit);
        lake.merge(MERGE);
        let [_, (copy, manifest), (kept, _)] = &lake.listed()[..] else { panic!("three files") };
        assert!(is_in(&copy.path, &fork), "{copy:?}");
        assert_eq!((&kept.path, &copy.columns), (&own, &file(1).columns));
        let content = |path| lake.client.harness.documents.get(path).unwrap();
        assert_eq!(content(&copy.path), stray.as_bytes());
        assert_eq!(manifest.bytes, content(&manifest.path).len().try_into().ok());
    }
}

#[test]
fn a_snapshot_whose_delete_files_are_on_the_branch_stays_as_it_is() {
    let mut lake = Lake::branched(2);
    let paths: Vec<_> = (0..300).map(|at| format!("{}/{at}", lake.dev().folder)).collect();
    let commit = lake.deleting(&paths);
    lake.post(&commit);
    assert_eq!(lake.line()[0], commit["updates"][0]["snapshot"]);
}

#[test]
fn an_old_delete_file_with_the_id_of_the_new_snapshot_is_not_copied() {
    let mut lake = Lake::branched(3);
    let paths = [format!("{}/data/a.puffin", lake.folder)];
    let (draft, mut old) = (lake.dev().draft(1), file(1));
    (old.status, old.snapshot, old.sequence) = (Some(EXISTING), Some(draft.id), Some(1));
    let commit = lake.deleting_as(draft, &old, &paths);
    lake.post(&commit);
    assert_eq!(lake.line()[0], commit["updates"][0]["snapshot"]);
}

#[test]
fn a_delete_may_span_the_merge_of_another_table() {
    let mut lake = Lake::branched(2);
    let commit = lake.deleting(&[format!("{}/data/a.parquet", lake.folder)]);
    lake.client.done("POST", &on_dev(TABLES), &new_table("other"));
    lake.run(MERGE);
    lake.post(&commit);
    let (copy, _) = lake.dev().listed().remove(1);
    assert!(is_in(&copy.path, &lake.folder), "{copy:?}");
}

#[test]
fn more_delete_files_than_a_request_copies_are_refused() {
    let mut lake = Lake::branched(2);
    let paths: Vec<_> = (0..199).map(|at| format!("{}/{at}", lake.folder)).collect();
    lake.assert_not_deleting(&paths);
    let commit = lake.deleting(&paths[1..]);
    lake.post(&commit);
}

#[test]
fn no_file_of_another_table_is_copied() {
    let mut lake = Lake::branched(2);
    let home = lake.folder.clone();
    let other = lake.client.done("POST", TABLES, &new_table("secret"));
    lake.run("GRANT SELECT ON TABLE lake.shop.orders TO USER jack");
    lake.run("DROP TABLE lake.shop.orders");
    lake.client.done("POST", TABLES, &placed("orders", &home));
    lake.client.run_for_jack(&["GRANT USAGE ON CATALOG `lake@dev` TO USER jack"]);
    for folder in [other.text("/metadata/location"), &home] {
        lake.assert_not_deleting(&[format!("{folder}/data/rows.parquet")]);
    }
    // A manifest has the bounds of columns.
    let mut draft = lake.dev().draft(1);
    draft.entries[0].path = format!("{home}/metadata/later.avro");
    let commit = lake.deleting_as(draft, &file(1), &[]);
    assert_eq!(lake.client.refused("POST", &lake.path, &commit).0, 400);
}
