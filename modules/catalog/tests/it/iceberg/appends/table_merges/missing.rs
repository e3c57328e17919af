//! Merges of branches whose manifest lists or manifests do not exist.

use super::*;

const UNREADABLE: &str = "the table would become unreadable";
const UNCHECKED: &str = "cannot be checked";

impl Lake {
    /// Commits a snapshot with all its files.
    fn committed(&mut self, operation: &str) -> Draft {
        let mut draft = self.draft(2);
        draft.snapshot["summary"]["operation"] = operation.into();
        self.commit_files(&draft, &[file(2)]);
        draft
    }

    /// Puts a new, empty table in the place of `orders` on the branch.
    fn replace_on_dev(&mut self) {
        self.run("DROP TABLE `lake@dev`.shop.orders");
        self.client.done("POST", &on_dev(TABLES), &new_table("orders"));
    }

    /// Asserts that the merge fails while a file is missing or cut short, and then succeeds.
    #[track_caller]
    fn assert_merge_needs(&mut self, location: &str) {
        let content = self.client.harness.documents.get(location).unwrap().to_vec();
        self.client.harness.documents.remove(location);
        self.assert_told(UNREADABLE);
        for length in [0, 2, 20, content.len() - 1] {
            self.client.harness.documents.put(location, content[..length].to_vec());
            self.assert_refused(MERGE, location);
        }
        self.client.harness.documents.put(location, content);
        self.merge(MERGE);
        assert!(self.ids().contains(&2));
    }
}

#[test]
fn a_merge_needs_the_list_and_the_new_manifests_of_a_head() {
    for operation in ["append", "overwrite"] {
        for is_replaced in [false, true] {
            for is_list in [true, false] {
                let mut lake = Lake::branched(2);
                if is_replaced {
                    lake.replace_on_dev();
                }
                let head = lake.dev().committed(operation);
                lake.assert_merge_needs(if is_list { head.list() } else { &head.entries[0].path });
            }
        }
    }
}

#[test]
fn a_merge_needs_the_list_of_the_first_append_to_a_table() {
    let mut lake = Lake::new(2, false);
    lake.run(CREATE);
    let head = lake.dev().committed("append");
    lake.assert_merge_needs(head.list());
}

#[test]
fn a_merge_needs_a_list_that_the_catalog_has_never_read_if_the_table_has_data_files() {
    let mut lake = Lake::new(2, false);
    lake.run(CREATE);
    lake.replace_on_dev();
    let head = lake.dev().committed("overwrite");
    lake.client.harness.documents.put(&format!("{}/data/2.parquet", lake.folder), vec![2]);
    lake.assert_merge_needs(head.list());
}

#[test]
fn lost_lists_of_earlier_snapshots_stop_no_merge_and_hide_no_lost_file_of_the_head() {
    for is_list in [true, false] {
        let mut lake = Lake::branched(2);
        let earlier = ["overwrite"; 3].map(|operation| lake.dev().committed(operation));
        let head = lake.committed("overwrite");
        for draft in &earlier {
            lake.client.harness.documents.remove(draft.list());
        }
        lake.assert_merge_needs(if is_list { head.list() } else { &head.entries[0].path });
    }
}

#[test]
fn a_large_merge_publishes_nothing_if_a_list_is_lost() {
    let mut lake = Lake::branched(2);
    lake.run("ALTER CATALOG lake SET ('restore.step-size' = '1')");
    lake.dev().insert(3);
    lake.client.done("POST", &on_dev(TABLES), &new_table("more"));
    let head = lake.at(on_dev(&format!("{TABLES}/more"))).committed("append");
    lake.client.harness.documents.remove(head.list());
    let message = lake.client.harness.text_to_end(MERGE).unwrap_err().message;
    assert!(message.contains(UNREADABLE), "{message}");
    lake.main().insert(4);
    assert_eq!(lake.ids(), [1, 4]);
}

#[test]
fn a_script_that_never_writes_its_lists_merges_with_a_warning() {
    let mut lake = Lake::new(2, false);
    lake.run(CREATE);
    for is_replaced in [false, true] {
        if is_replaced {
            lake.replace_on_dev();
        }
        let unwritten = lake.dev().draft(2);
        lake.post(&unwritten.commit());
        assert!(lake.merge(MERGE).contains(UNCHECKED));
        assert_eq!(lake.ancestors(), [unwritten.id]);
    }
}

#[test]
fn a_list_that_is_cut_between_two_blocks_lacks_the_files_that_its_summary_counts() {
    // The totals of the base may be wrong already, and those of an overwrite that counts no removal
    // are not to be trusted.
    for (operation, inherited_error, own_error) in
        [("append", 0, 0), ("append", 3, 0), ("overwrite", 0, 3)]
    {
        let mut lake = Lake::new(2, false);
        let commit = |lake: &mut Lake, id: i64, operation: &str, error: i64| {
            let mut draft = lake.draft(id);
            let summary = &mut draft.snapshot["summary"];
            summary["operation"] = operation.into();
            summary["total-data-files"] = (id + error).to_string().into();
            summary["total-records"] = (2 * id - 1 + error).to_string().into();
            lake.commit_files(&draft, &[file(id)]);
            draft
        };
        commit(&mut lake, 1, "append", inherited_error);
        lake.run(CREATE);
        let head = commit(lake.dev(), 2, operation, inherited_error + own_error);

        if operation == "append" {
            let whole = lake.client.harness.documents.get(head.list()).unwrap().to_vec();
            let mut writer = Writer::new(2, [3; 16]);
            writer.add(&head.entries[0]).unwrap();
            lake.client.harness.documents.put(head.list(), writer.list(&[]).unwrap());
            lake.assert_told("cut short");
            lake.client.harness.documents.put(head.list(), whole);
        }
        lake.merge(MERGE);
        assert_eq!(lake.ids(), [1, 2]);
    }
}

#[test]
fn a_manifest_is_cut_only_if_both_its_length_and_its_count_of_files_disagree() {
    let length = i64::try_from(manifests::sketch(&[file(2)]).unwrap().len()).unwrap();
    for (bytes, files, is_cut) in
        [(length, 5, false), (length - 9, 1, false), (length + 9, 1, false), (length + 9, 2, true)]
    {
        let mut lake = Lake::branched(2);
        let mut draft = lake.dev().draft(2);
        (draft.entries[0].bytes, draft.entries[0].files[0]) = (Some(bytes), Some(files));
        lake.commit_files(&draft, &[file(2)]);
        assert_eq!(lake.client.harness.text(MERGE).is_err(), is_cut, "{bytes} {files}");
    }
}

#[test]
fn an_encrypted_manifest_needs_its_length_and_an_unknown_compression_is_no_damage() {
    let mut lake = Lake::branched(2);
    let head = lake.dev().committed("append");
    let path = &head.entries[0].path;
    lake.client.harness.documents.put(path, [&b"AGS1"[..], &[7; 400]].concat());
    lake.assert_told("cut short");

    let header =
        [long(2), text(b"avro.schema"), text(b"\"long\""), text(b"avro.codec"), text(b"xz")];
    let blocks = [long(0), vec![9; 16], long(1), text(b"?"), vec![9; 16]];
    let content = [b"Obj\x01".to_vec(), header.concat(), blocks.concat()].concat();
    lake.client.harness.documents.put(path, content);
    lake.assert_told(UNCHECKED);
    lake.run("ALTER DATABASE lake.shop SET ('rule.unknown-rows' = 'warn')");
    assert!(lake.merge(MERGE).contains(UNCHECKED));
}

#[test]
fn a_rebase_does_not_copy_a_list_of_main_that_is_cut_after_its_header() {
    let mut lake = Lake::branched(2);
    lake.dev().insert(3);
    let head = lake.main().committed("append");
    let whole = lake.client.harness.documents.get(head.list()).unwrap().to_vec();
    lake.client.harness.documents.put(head.list(), Writer::new(2, [3; 16]).list(&[]).unwrap());
    lake.assert_refused(WITH_APPENDS, "cut short");
    lake.client.harness.documents.put(head.list(), whole);
    lake.merge(WITH_APPENDS);
    assert_eq!(lake.ids(), [1, 2, 3]);
}

#[test]
fn a_list_lacks_an_older_delete_file_only_if_its_writer_keeps_that_total() {
    for states_sizes in [true, false] {
        let mut lake = Lake::new(2, false);
        lake.insert_with(1, "total-delete-files", "0");
        lake.run(CREATE);
        let mut draft = lake.dev().draft(2);
        draft.entries[0].content = Some(1);
        draft.snapshot["summary"] =
            json!({ "operation": "delete", "added-delete-files": "1", "total-delete-files": "2" });
        if states_sizes {
            draft.snapshot["summary"]["added-files-size"] = "700".into();
        }
        let mut deletes = file(2);
        deletes.path = format!("{}/data/2-deletes.parquet", lake.folder);
        lake.commit_files(&draft, &[deletes]);
        let refusal = lake.client.harness.text(MERGE).err();
        assert_eq!(
            refusal.map(|why| why.message.contains(UNREADABLE)),
            states_sizes.then_some(true)
        );
    }
}
