//! The properties of the checks, and changes of checked columns.

use super::*;

fn alter(name: &str, value: &str) -> String {
    format!("ALTER TABLE lake.shop.orders SET ('rule.{name}' = '{value}')")
}

#[test]
fn the_user_chooses_what_each_verdict_means() {
    let mut lake = Lake::new(2, false);
    lake.rule("rows", "id >= 0");
    assert_eq!((lake.add(without_statistics()), lake.warnings()), (UNKNOWN, 0));
    lake.rule("unknown-rows", "warn");
    assert_eq!((lake.add(without_statistics()), lake.warnings()), (HOLDS, 1));
    lake.rule("unknown-rows", "off");
    assert_eq!((lake.add(without_statistics()), lake.warnings()), (HOLDS, 1));
    lake.rule("unknown-rows", "refuse");
    assert_eq!((lake.add(without_statistics()), lake.warnings()), (UNKNOWN, 1));
    lake.rule("rows", "warn:id >= 0");
    assert_eq!((lake.add(without_statistics()), lake.warnings()), (HOLDS, 2));
    assert_eq!((lake.add(file(&[-1], 0)), lake.warnings()), (HOLDS, 3));
}

#[test]
fn a_condition_that_could_have_no_effect_is_refused() {
    let mut lake = Lake::new(2, false);
    let long = |terms| format!("{}id < 10", "id > 0 AND ".repeat(terms));
    for (condition, why) in [
        ("id > 0 OR id < 5", "expected AND at: OR id < 5"),
        ("id > name", "expected a number"),
        ("id IS NOT", "expected NULL at the end"),
        ("di > 0", "no column di"),
        ("name > 0", "of type string cannot be compared"),
        ("id > 0.5", "cannot be compared with 0.5"),
        (&long(500), "at most 2000 characters"),
    ] {
        let properties = format!("PROPERTIES ('rule.rows' = '{condition}')");
        let create = format!("CREATE TABLE lake.shop.t (id INT, name STRING) {properties}");
        for statement in [alter("rows", condition), create] {
            let message = lake.client.sql_refused(&statement);
            assert!(message.contains(why), "{message}");
        }
    }
    lake.client.run_as_root(&[&alter("rows", &long(150))]);
    assert_eq!([9, 10].map(|id| lake.add(file(&[id], 0))), [HOLDS, BROKEN]);
}

#[test]
fn a_new_rule_of_a_table_warns_of_present_rows() {
    let mut lake = Lake::new(2, false);
    lake.add(file(&[5], 1));
    for (name, value, count) in
        [("rows", "id > 4", 0), ("rows", "id > 5", 1), ("not-null", "on", 1)]
    {
        assert_eq!(lake.client.harness.text(&alter(name, value)).unwrap().warnings.len(), count);
    }
    // An empty list would say that no table breaks the rule.
    assert!(lake.client.sql_refused("CHECK COMMIT RULE 'rule.rows'").contains("reads no files"));
}

#[test]
fn only_who_may_alter_the_place_of_a_check_can_weaken_the_check() {
    let mut lake = Lake::checked(false);
    lake.rule("not-null", "on");
    lake.client.run_for_jack(&["GRANT ALL ON TABLE lake.shop.orders TO USER jack"]);
    for (name, value) in [
        ("rows", "off"),
        ("rows", "warn:id >= 0"),
        ("rows", "id >= -1"),
        ("not-null", "off"),
        ("unknown-rows", "warn"),
    ] {
        assert!(lake.client.sql_refused(&alter(name, value)).contains("is set on"), "{value}");
    }
    lake.client.harness.text(&alter("rows", "id BETWEEN 0 AND 9")).unwrap();
    let mut commit = lake.appending("main", file(&[10], 0));
    let removal = json!({ "action": "remove-properties", "removals": ["rule.rows"] });
    commit["updates"].as_array_mut().unwrap().push(removal);
    assert_eq!(lake.verdict(&commit), BROKEN);
}

#[test]
fn a_checked_column_keeps_its_name_unless_the_condition_changes_too() {
    let mut lake = Lake::checked(false);
    for actions in [
        "DROP COLUMN id",
        "RENAME COLUMN id TO number",
        "RENAME COLUMN id TO number, ADD COLUMN id INT",
    ] {
        let message = lake.client.sql_refused(&format!("ALTER TABLE lake.shop.orders {actions}"));
        assert!(message.contains("the condition names column id"), "{message}");
    }
    lake.client.run_as_root(&[
        "ALTER TABLE lake.shop.orders DROP COLUMN name",
        "ALTER TABLE lake.shop.orders RENAME COLUMN id TO n, SET ('rule.rows' = 'n >= 0')",
    ]);
    assert_eq!(lake.add(file(&[-1], 0)), BROKEN);
}

#[test]
fn a_column_becomes_required_only_if_no_present_row_lacks_a_value() {
    for (old, verdict) in
        [(file(&[1], 0), HOLDS), (file(&[1], 1), BROKEN), (without_statistics(), UNKNOWN)]
    {
        let mut lake = Lake::checked(false);
        lake.add_unchecked(old);
        lake.rule("not-null", "on");
        assert_eq!([1, 0].map(|nulls| lake.add(file(&[2], nulls))), [BROKEN, HOLDS]);
        let mut schema = new_table("orders")["schema"].take();
        schema["fields"][1]["required"] = true.into();
        assert_eq!(lake.verdict(&json!({ "updates": to_schema(&schema) })), verdict);
        lake.client.run_as_root(&["ALTER TABLE lake.shop.orders SET ('format-version' = '3'), \
                                   ADD COLUMN n INT NOT NULL DEFAULT '1'"]);
    }
}

#[test]
fn the_rows_of_a_table_that_moves_under_a_check_are_unknown() {
    let mut lake = Lake::checked(false);
    lake.add(file(&[1], 0));
    lake.client.run_as_root(&["CREATE DATABASE lake.raw"]);
    let names = [["shop", "orders"], ["shop", "t"], ["raw", "t"], ["shop", "t"]];
    let rename =
        |at: usize| lake.verdict_at("/v1/lake/tables/rename", &renaming(names[at], names[at + 1]));
    assert_eq!([0, 1, 2].map(rename), [HOLDS, HOLDS, UNKNOWN]);
}

#[test]
fn a_commit_that_was_evaluated_before_its_database_got_a_check_is_evaluated_again() {
    let mut lake = Lake::new(2, false);
    let commit = lake.appending("main", file(&[-1], 0));
    let writing = lake.client.evaluate(&request("POST", ORDERS, &commit, &[]));
    lake.rule("rows", "id >= 0");
    assert_eq!(lake.client.write(&writing).status, 409);
    assert_eq!(lake.verdict(&commit), BROKEN);
}

#[test]
fn a_restore_brings_back_rows_from_before_the_check() {
    let mut lake = Lake::checked(false);
    lake.add_unchecked(file(&[-1], 0));
    let head = lake.metadata()["current-snapshot-id"].take();
    lake.client.run_as_root(&["CREATE TAG t ON CATALOG lake"]);
    lake.add(file(&[1], 0));
    lake.client.run_as_root(&["RESTORE CATALOG lake TO 't'"]);
    assert_eq!(lake.metadata()["current-snapshot-id"], head);
}

#[test]
fn checks_leave_views_alone() {
    let mut view = new_table("v");
    view["view-version"] = json!({
        "version-id": 1, "timestamp-ms": 1, "schema-id": 0, "summary": {}, "default-namespace": [],
        "representations": [{ "type": "sql", "sql": "SELECT 1, 'a'", "dialect": "spark" }],
    });
    assert_eq!(Lake::checked(false).verdict_at("/v1/lake/namespaces/shop/views", &view), HOLDS);
}

#[test]
fn a_column_that_takes_a_checked_name_is_checked_whole() {
    let mut lake = Lake::checked(false);
    lake.rule("rows", "amount >= 0");
    lake.add(file(&[-1], 0));
    // The table repeats the term of its database, although the table lacks that column.
    lake.client.run_as_root(&[&alter("rows", "amount >= 0 AND name IS NOT NULL")]);
    let why = lake.client.sql_refused("ALTER TABLE lake.shop.orders RENAME COLUMN id TO amount");
    assert!(why.contains("rows break amount >= 0"), "{why}");
}

#[test]
fn the_owner_of_a_check_decides_on_its_unknown_results() {
    let mut lake = Lake::new(2, false);
    lake.client.run_for_jack(&["GRANT ALL ON TABLE lake.shop.orders TO USER jack"]);
    lake.client.harness.text(&alter("rows", "id >= 0")).unwrap();
    lake.client.harness.text(&alter("unknown-rows", "warn")).unwrap();
    assert_eq!((lake.add(without_statistics()), lake.warnings()), (HOLDS, 1));
}

#[test]
fn a_merge_publishes_no_wrong_row_that_a_delete_may_have_removed() {
    let mut lake = Lake::checked(false);
    lake.add(file(&[1], 0));
    lake.client.run_as_root(&["CREATE BRANCH dev ON CATALOG lake"]);
    lake.path = ORDERS.replace("/lake/", "/lake-branch-dev/");
    lake.folder = lake.metadata()["location"].as_str().unwrap().to_owned();
    let (path, wrong) = (lake.path.clone(), file(&[-5, 7], 0));
    let commit = lake.appending("main", wrong.clone());
    lake.client.done("POST", &path, &commit);

    let (mut draft, mut deletes) = (lake.draft(1), without_statistics());
    draft.entries[0].content = Some(1);
    draft.snapshot["summary"] = json!({ "operation": "delete" });
    (deletes.path, deletes.target) = (format!("{}/d.parquet", lake.folder), Some(wrong.path));
    let commit = lake.filled(&draft, &[deletes]);
    lake.client.done("POST", &path, &commit);

    let message = lake.client.sql_refused("MERGE BRANCH dev INTO lake");
    assert!(
        message.contains("rule.unknown-rows") && message.contains("may be deleted"),
        "{message}"
    );
}
