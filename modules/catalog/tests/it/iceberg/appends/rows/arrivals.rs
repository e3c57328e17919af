//! Rows that reach `main` by a rollback, or with a table that moves.

use super::*;

const RENAME: &str = "/v1/lake/tables/rename";
const CHECK: &str = "ALTER TABLE lake.raw.orders SET ('rule.rows' = 'id >= 0')";

impl Lake {
    /// Returns a wrong row and its removal as two commits to a branch, and the first snapshot.
    fn slip(&mut self, branch: &'static str) -> ([Value; 2], i64) {
        let wrong = self.draft_on(branch, 1);
        let first = self.filled(&wrong, &[file(&[-1], 0)]);
        let mut right = self.draft_on(branch, 1);
        right.parent = Some(wrong.id);
        right.snapshot["parent-snapshot-id"] = wrong.id.into();
        right.snapshot["sequence-number"] = (wrong.entries[0].sequence.unwrap() + 1).into();
        right.snapshot["summary"] = json!({ "operation": "overwrite" });
        ([first, self.filled(&right, &[file(&[3], 0)])], wrong.id)
    }

    fn roll_back(&mut self, id: i64) -> &'static str {
        self.verdict(&update(reference("branch", "main", id)))
    }

    /// Returns a table that has moved to `raw`, and has got a row with this id there.
    fn moved_out(id: i64) -> Self {
        let mut lake = Self::checked(false);
        lake.client.run_as_root(&["CREATE DATABASE lake.raw"]);
        lake.client.done("POST", RENAME, &renaming(["shop", "orders"], ["raw", "orders"]));
        lake.path = ORDERS.replace("shop", "raw");
        let commit = lake.appending("main", file(&[id], 0));
        lake.client.done("POST", &lake.path, &commit);
        lake
    }

    fn move_back(&mut self) -> &'static str {
        self.verdict_at(RENAME, &renaming(["raw", "orders"], ["shop", "orders"]))
    }
}

#[test]
fn a_rollback_to_a_snapshot_that_was_never_the_head_is_checked() {
    for (way, padding) in ["transaction", "branch", "merge"].into_iter().zip([0, 300_000, 0]) {
        let mut lake = Lake::checked(false);
        lake.client.done("POST", ORDERS, &set(json!({ "padding": "x".repeat(padding) })));
        lake.add(file(&[1], 0));
        let good = lake.metadata()["current-snapshot-id"].as_i64().unwrap();
        if way == "merge" {
            lake.client.run_as_root(&["CREATE BRANCH dev ON CATALOG lake"]);
            lake.path = ORDERS.replace("lake", "lake@dev");
            lake.folder = lake.metadata()["location"].as_str().unwrap().to_owned();
        } else {
            lake.verdict(&update(reference("branch", "audit", good)));
        }
        let ([mut first, second], wrong) =
            lake.slip(if way == "branch" { "audit" } else { "main" });
        let updates = first["updates"].as_array_mut().unwrap();
        updates.extend(second["updates"].as_array().unwrap().clone());
        lake.client.done("POST", &lake.path, &first);
        match way {
            "merge" => lake.client.run_as_root(&["MERGE BRANCH dev INTO lake"]),
            "branch" => assert_eq!(lake.roll_back(wrong + 1), HOLDS),
            _ => {}
        }
        assert_eq!(lake.roll_back(wrong), BROKEN, "{way}");
        let statement =
            format!("ALTER TABLE lake.shop.orders EXECUTE rollback_to_snapshot({wrong})");
        assert!(lake.client.sql_refused(&statement).contains("rows break"));
        assert_eq!(lake.roll_back(good), HOLDS);
    }
}

#[test]
fn a_rollback_to_a_head_from_before_a_registration_or_a_move_is_checked() {
    for is_moved in [true, false] {
        let mut lake = Lake::moved_out(1);
        let (commits, wrong) = lake.slip("main");
        commits.iter().for_each(|commit| _ = lake.client.done("POST", &lake.path, commit));
        if is_moved {
            lake.client.run_as_root(&[CHECK]);
            assert_eq!(lake.move_back(), HOLDS);
        } else {
            let last = lake.client.get(&lake.path).text("/metadata-location").to_owned();
            lake.client.run_as_root(&["DROP TABLE lake.raw.orders"]);
            lake.client.create("orders");
            lake.rule("unknown-rows", "off");
            lake.client.overwrite(&last);
        }
        assert_eq!(lake.roll_back(wrong), BROKEN);
        lake.client.check();
    }
}

#[test]
fn the_rows_of_a_table_that_moves_in_are_read_whatever_its_checks_were() {
    let on_database = "ALTER DATABASE lake.raw SET ('rule.rows' = 'id >= 0')";
    let lenient = "ALTER DATABASE lake.shop SET ('rule.unknown-rows' = 'off')";
    for statement in [CHECK, on_database, lenient] {
        for (id, verdict) in [(-1, BROKEN), (1, HOLDS)] {
            let mut lake = Lake::moved_out(id);
            lake.client.run_as_root(&[statement]);
            assert_eq!(lake.move_back(), verdict, "{statement}");
            lake.client.check();
        }
    }
}

#[test]
fn a_merge_reads_the_rows_of_a_table_that_it_moves() {
    for (id, passes) in [(-1, false), (1, true)] {
        let mut lake = Lake::moved_out(id);
        lake.client.run_as_root(&[CHECK, "CREATE BRANCH dev ON CATALOG lake"]);
        let names = renaming(["raw", "orders"], ["shop", "orders"]);
        lake.client.done("POST", "/v1/lake@dev/tables/rename", &names);
        for statement in ["EXPLAIN MERGE BRANCH dev INTO lake", "MERGE BRANCH dev INTO lake"] {
            let answer = format!("{:?}", lake.client.harness.text(statement));
            assert_eq!(answer.contains("rows break"), !passes, "{answer}");
        }
        assert_eq!(lake.client.get(ORDERS).status == 200, passes);
    }
}

#[test]
fn a_move_gives_rules_the_statistics_and_is_evaluated_again_after_a_commit() {
    let mut lake = Lake::moved_out(1);
    lake.rule("rows", "off");
    lake.rule("row-statistics", "on");
    lake.client.run_as_root(&["CREATE COMMIT RULE low ON DATABASE lake.shop \
                               CHECK (new_rows == null || new_rows.columns.id.max < 9)"]);
    let names = renaming(["raw", "orders"], ["shop", "orders"]);
    let writing = lake.client.evaluate(&request("POST", RENAME, &names, &[]));
    let commit = lake.appending("main", file(&[9], 0));
    lake.client.done("POST", &lake.path, &commit);
    assert_eq!(lake.client.write(&writing).status, 409);
    assert_eq!(lake.move_back(), BROKEN);
}

#[test]
fn old_wrong_rows_hinder_no_move_under_the_same_check() {
    let mut lake = Lake::new(2, false);
    lake.add(file(&[-1], 0));
    lake.client.run_as_root(&[
        "ALTER CATALOG lake SET ('rule.rows' = 'id >= 0', 'rule.unknown-rows' = 'refuse')",
        "CREATE DATABASE lake.raw",
    ]);
    assert_eq!(lake.verdict_at(RENAME, &renaming(["shop", "orders"], ["raw", "orders"])), HOLDS);
}

#[test]
fn each_way_under_a_check_reads_the_manifests_of_many_appends() {
    let mut lake = Lake::moved_out(-1);
    for _ in 0..260 {
        let commit = lake.appending("main", file(&[1], 0));
        lake.client.done("POST", &lake.path, &commit);
    }
    let warnings = lake.client.harness.text_to_end(CHECK).unwrap().warnings;
    assert!(warnings[0].message.contains("rows break"), "{warnings:?}");
    assert_eq!(lake.move_back(), BROKEN);

    let location = lake.client.get(&lake.path).text("/metadata-location").to_owned();
    let body = json!({ "name": "orders", "metadata-location": location, "overwrite": true });
    assert_eq!(lake.verdict_at(&REGISTER.replace("shop", "raw"), &body), BROKEN);
}
