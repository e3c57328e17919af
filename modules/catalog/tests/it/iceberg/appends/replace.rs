//! Tests of compactions: the check of their rows, and their commit by a worker.

use quorate_sql::quote_string;
use serde_json::{Value, json};

use super::{Draft, Lake, set};
use crate::iceberg::client::JACK;

/// Returns a table with ten rows in data files. Its totals deny any delete file.
fn ten_rows(has_deletes: bool) -> Lake {
    let mut lake = Lake::new(2, false);
    lake.append(10);
    if has_deletes {
        let mut delete = lake.draft(3);
        delete.entries[0].content = Some(1);
        delete.snapshot["summary"] = json!({ "operation": "delete", "total-delete-files": "0" });
        assert_eq!(lake.send(&delete), 200);
    }
    lake
}

/// Returns a `replace` whose list has one file with these rows.
fn replace(lake: &mut Lake, rows: i64, mut summary: Value) -> Draft {
    let mut draft = lake.draft(rows);
    draft.entries.truncate(1);
    summary["operation"] = "replace".into();
    draft.snapshot["summary"] = summary;
    draft
}

fn counts(deleted: i64, added: i64) -> Value {
    json!({ "deleted-records": deleted.to_string(), "added-records": added.to_string() })
}

#[test]
fn a_replace_that_loses_or_gains_rows_is_refused() {
    for (has_deletes, rows, summary, wanted) in [
        (false, 9, counts(10, 9), "removes 10 rows and adds 9"),
        (false, 6, json!({ "deleted-records": "4" }), "removes 4 rows and adds 0"),
        (false, 20, json!({ "added-records": "10" }), "removes 0 rows and adds 10"),
        (true, 11, counts(10, 11), "removes 10 rows and adds 11"),
    ] {
        let mut lake = ten_rows(has_deletes);
        let draft = replace(&mut lake, rows, summary);
        let (status, _, message) = lake.refused(&draft);
        assert!(status == 400 && message.contains(wanted), "{message}");
    }
}

#[test]
fn a_replace_passes_if_deletes_or_wrong_counts_can_explain_it() {
    for (has_deletes, rows, summary) in [
        (false, 10, counts(10, 10)),
        (true, 7, counts(10, 7)),
        // A rewrite of manifests corrects the counts of a list, or a total.
        (false, 8, json!({ "total-records": "8" })),
        (false, 10, counts(20, 10)),
        (false, 10, json!({ "added-records": "10" })),
        (false, 10, json!({ "added-records": "10", "deleted-data-files": "1" })),
    ] {
        let mut lake = ten_rows(has_deletes);
        let draft = replace(&mut lake, rows, summary.clone());
        assert_eq!(lake.send(&draft), 200, "{summary}");
    }
}

#[test]
fn the_lists_alone_refute_a_writers_replace_of_a_table_whose_rule_trusts_compactions() {
    for (rule, is_on_branch) in [("rule.merge-only", true), ("rule.append-only", false)] {
        for (has_deletes, rows, summary, status) in [
            (false, 9, counts(10, 10), 400),
            (false, 11, json!({}), 400),
            (true, 11, counts(10, 10), 400),
            (false, 10, json!({}), 200),
            (true, 7, counts(10, 7), 200),
        ] {
            let mut lake = ten_rows(has_deletes);
            lake.client.run_for_jack(&[
                &format!("ALTER DATABASE lake.shop SET ('{rule}' = 'on')"),
                "GRANT WRITER ON CATALOG lake TO jack",
                "GRANT CREATE BRANCH ON CATALOG lake TO jack",
            ]);
            if is_on_branch {
                lake.client.harness.text("CREATE BRANCH dev ON CATALOG lake").unwrap();
                lake.path = lake.path.replace("/lake/", "/lake-branch-dev/");
            }
            let draft = replace(&mut lake, rows, summary.clone());
            assert_eq!(lake.send(&draft), status, "{rule}: {rows} rows, {summary}");
        }
    }
}

#[test]
fn a_worker_commits_only_a_fresh_replace_and_only_during_its_merge() {
    let mut lake = ten_rows(false);
    lake.client.harness.text("ALTER TABLE lake.shop.orders EXECUTE rewrite_data_files()").unwrap();
    let task = lake.client.harness.follow_up().unwrap().replace("WAIT FOR ", "");
    let apply = |age_ms: u64, commit: &Value| {
        format!("APPLY {task} LEASE 1 AGE {age_ms} {}", quote_string(&commit.to_string()))
    };
    let merge = replace(&mut lake, 10, counts(10, 10));
    let (lossy, append) = (replace(&mut lake, 9, counts(10, 9)), lake.draft(1));
    let aside = Draft { branch: "other", ..merge.clone() };
    let [merge, lossy, append, aside] = [merge, lossy, append, aside].map(|one| lake.write(&one));
    assert!(lake.client.sql_refused(&apply(0, &merge)).contains("Stop working"));
    lake.client.run_as_root(&["CLAIM TASK"]);
    for (statement, wanted) in [
        (apply(0, &append), "can only add"),
        (apply(0, &aside), "can only add"),
        (apply(0, &set(json!({ "a": "b" }))), "can only add"),
        (apply(0, &lossy), "must keep all rows"),
        (apply(86_400_000, &merge), "longest-write"),
    ] {
        let message = lake.client.sql_refused(&statement);
        assert!(message.contains(wanted), "{message}");
    }
    lake.client.run_as_root(&[&apply(0, &merge), &apply(1, &merge)]);
    assert_eq!(lake.rows(), [10, 10]);
    lake.client.run_for_jack(&["GRANT ALL ON TABLE lake.shop.orders TO USER jack"]);
    for statement in [&apply(0, &merge), "OFFER ENGINE 'w' FOR NONE"] {
        assert!(lake.client.sql_refused(statement).contains("MAINTAIN"));
    }
}

#[test]
fn a_worker_compacts_with_the_privileges_to_maintain_and_to_insert() {
    let mut lake = ten_rows(false);
    lake.client.harness.text("ALTER TABLE lake.shop.orders EXECUTE rewrite_data_files()").unwrap();
    let task = lake.client.harness.follow_up().unwrap().replace("WAIT FOR ", "");
    let merge = replace(&mut lake, 10, counts(10, 10));
    let commit = quote_string(&lake.write(&merge).to_string());

    lake.client.run_for_jack(&["GRANT INSERT, ALTER ON ALL TABLES IN CATALOG lake TO USER jack"]);
    lake.client.harness.accounts.grant("MAINTAIN", JACK);
    lake.client.harness.text("CLAIM TASK").unwrap();
    lake.client.harness.text(&format!("APPLY {task} LEASE 1 AGE 0 {commit}")).unwrap();
    lake.client.run_as_root(&[]);
    assert_eq!(lake.rows(), [10, 10]);
}
