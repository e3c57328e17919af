//! Branches, and tables with wrong rows from the time before their rule.

use super::*;

impl Lake {
    /// Commits a snapshot that has only these files.
    fn rewrite(&mut self, branch: &'static str, operation: &str, files: &[File]) -> &'static str {
        let mut draft = self.draft_on(branch, files.iter().filter_map(|file| file.rows).sum());
        draft.entries.truncate(1);
        draft.snapshot["summary"] = json!({ "operation": operation });
        let commit = self.filled(&draft, files);
        self.verdict(&commit)
    }

    fn head(&mut self, branch: &str) -> Option<i64> {
        self.metadata()["refs"][branch]["snapshot-id"].as_i64()
    }

    fn move_branch(&mut self, branch: &str, to: &str) -> &'static str {
        let head = self.head(to);
        self.verdict(&update(reference("branch", branch, head)))
    }

    /// Returns a table whose branch `audit` has a wrong row, and many snapshots after that row.
    fn with_audit(snapshots: i64) -> Self {
        let mut lake = Self::checked(false);
        lake.client.done("POST", ORDERS, &set(json!({ "padding": "x".repeat(300_000) })));
        lake.add(file(&[1], 0));
        lake.move_branch("audit", "main");
        for id in -1..snapshots {
            let commit = lake.appending("audit", file(&[id], 0));
            assert_eq!(lake.verdict(&commit), HOLDS);
        }
        lake
    }
}

#[test]
fn a_branch_reaches_main_only_once_its_rows_are_corrected() {
    let mut lake = Lake::with_audit(20);
    assert_eq!(lake.move_branch("main", "audit"), BROKEN);
    lake.rewrite("audit", "replace", &[file(&[-1, 19], 0)]);
    assert_eq!(lake.move_branch("main", "audit"), BROKEN);
    lake.rewrite("audit", "overwrite", &[file(&[0, 19], 0)]);
    assert_eq!(lake.move_branch("main", "audit"), HOLDS);
}

#[test]
fn a_branch_that_replaces_main_is_checked_too() {
    let mut lake = Lake::with_audit(0);
    lake.add(file(&[2], 0));
    assert_eq!(lake.move_branch("main", "audit"), BROKEN);
}

#[test]
fn only_deletes_that_may_apply_to_a_wrong_file_leave_a_doubt() {
    for (target, verdict) in [(Some(1), BROKEN), (Some(-1), UNKNOWN), (None, UNKNOWN)] {
        let mut lake = Lake::with_audit(0);
        let (mut draft, mut deletes) = (lake.draft_on("audit", 1), without_statistics());
        draft.snapshot["summary"] = json!({ "operation": "delete" });
        draft.entries[0].content = Some(1);
        deletes.target = target.map(|id| file(&[id], 0).path);
        let commit = lake.filled(&draft, &[deletes]);
        lake.verdict(&commit);
        assert_eq!(lake.move_branch("main", "audit"), verdict);
    }
}

#[test]
fn old_wrong_rows_hinder_no_append_compaction_or_rollback() {
    let (mut lake, mut old) = (Lake::checked(false), file(&[-5], 0));
    lake.add_unchecked(old.clone());
    lake.move_branch("before", "main");
    (old.status, old.snapshot) = (Some(EXISTING), lake.head("main"));
    // Java's writers fold older manifests into that of an append.
    let folded = [-1, 1].map(|id| lake.rewrite("main", "append", &[old.clone(), file(&[id], 0)]));
    assert_eq!(folded, [BROKEN, HOLDS]);
    assert_eq!(lake.add(file(&[2], 0)), HOLDS);
    assert_eq!(lake.rewrite("main", "replace", &[file(&[-5, 1, 2], 0)]), HOLDS);
    assert_eq!(lake.rewrite("main", "overwrite", &[file(&[1], 0)]), HOLDS);
    assert_eq!(lake.move_branch("main", "before"), HOLDS);
}

#[test]
fn a_rewritten_file_is_wrong_only_if_it_is_worse_than_the_removed_ones() {
    let mut lake = Lake::checked(false);
    lake.add_unchecked(file(&[-5, 1], 1));
    lake.rule("not-null", "on");
    for (files, verdict) in [
        (vec![file(&[-5], 0)], UNKNOWN),
        (vec![file(&[-6], 0)], BROKEN),
        (vec![file(&[1], 1)], UNKNOWN),
        (vec![file(&[1], 2)], BROKEN),
        (vec![file(&[-5, 1], 1), file(&[-1], 0)], BROKEN),
        (vec![file(&[-5, 1], 1), file(&[1], 0)], HOLDS),
    ] {
        assert_eq!(lake.rewrite("main", "overwrite", &files), verdict, "{files:?}");
    }
}

#[test]
fn files_from_before_a_column_excuse_no_wrong_value() {
    let mut lake = Lake::checked(false);
    lake.add_unchecked(without_statistics());
    assert_eq!(lake.rewrite("main", "overwrite", &[file(&[-1], 0)]), BROKEN);
}
