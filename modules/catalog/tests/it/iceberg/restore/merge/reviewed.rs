//! A merge with `IF VERSION` gives main what the diff of that version shows, or fails.

use super::*;
use crate::iceberg::client::{new_table, renaming, to_schema};
use crate::iceberg::restore::new_query;
use crate::iceberg::views::view;

const SWAP: &str = "ALTER TABLE @.shop.orders RENAME old; ALTER TABLE @.shop.items RENAME orders";

/// Makes changes. A word that SQL lacks stands for a request, with the catalog and the object.
fn change(client: &mut Client, script: &str) {
    for step in script.split_terminator("; ") {
        match step.split(' ').collect::<Vec<_>>()[..] {
            ["append", catalog, name @ "shop.modern"] => {
                let url = path(catalog, "tables", name);
                let mut commit = insertion(client, &url);
                commit["updates"][0]["snapshot"]["first-row-id"] = 0.into();
                commit["updates"][0]["snapshot"]["added-rows"] = 10.into();
                client.done("POST", &url, &commit);
            }
            ["append", catalog, name] => insert(client, catalog, name),
            ["move", catalog, view] => {
                let body = renaming(["shop", view], ["shop", "moved"]);
                client.done("POST", &format!("/v1/{catalog}/views/rename"), &body);
            }
            ["query", catalog, name] => {
                client.done("POST", &path(catalog, "views", name), &new_query("SELECT 2"));
            }
            // One commit drops a column and adds one with the same name, whose values are NULL.
            ["clear", catalog, name] => {
                let mut schema = new_table("")["schema"].take();
                schema["fields"][1]["id"] = 3.into();
                let commit = json!({ "updates": to_schema(&schema) });
                client.done("POST", &path(catalog, "tables", name), &commit);
            }
            // The older rows get a value in a new column.
            ["fill", catalog, name] => {
                let mut schema = new_table("")["schema"].take();
                schema["fields"].as_array_mut().unwrap().push(json!({
                    "id": 3, "name": "c", "type": "int", "required": false, "initial-default": 7,
                }));
                let commit = json!({ "updates": to_schema(&schema) });
                client.done("POST", &path(catalog, "tables", name), &commit);
            }
            _ => run(client, step),
        }
    }
}

/// Returns a client whose branch has changes, and the merge of that version.
fn reviewed(on_branch: &str, demand: &str) -> (Client, String) {
    let mut client = Client::with_table();
    client.create("items");
    let mut modern = new_table("modern");
    modern["properties"] = json!({ "format-version": "3" });
    client.done("POST", "/v1/lake/namespaces/shop/tables", &modern);
    client.done("POST", "/v1/lake/namespaces/shop/views", &view("v"));
    change(&mut client, "append lake shop.orders; append lake shop.items");
    client.sql(CREATE);
    change(&mut client, on_branch);
    let version = texts(&client.sql("SHOW BRANCHES FROM lake"))[0][8].clone();
    (client, format!("{MERGE} IF VERSION '{version}{demand}'"))
}

#[track_caller]
fn assert_outdated(client: &mut Client, merge: &str, case: &str) {
    let before = client.content("lake");
    let told = client.sql(&format!("EXPLAIN {merge}"));
    let failure = client.harness.text_to_end(merge).expect_err(case);
    assert!(errors::CONFLICT.is(&failure), "{case}: {failure}");
    assert_eq!(warnings(&told)[0], format!("MERGE would fail. {}", failure.message), "{case}");
    assert_eq!(client.content("lake"), before, "{case}");
}

#[test]
fn a_change_of_main_that_alters_the_result_fails_only_a_merge_with_a_condition() {
    for (on_branch, in_main) in [
        (SWAP, "append lake shop.items"),
        (SWAP, "clear lake shop.items"),
        (SWAP, "ALTER TABLE lake.shop.items ADD COLUMN c INT"),
        (SWAP, "ALTER TABLE lake.shop.items SET ('a' = 'b')"),
        (SWAP, "ERASE TABLE lake.shop.orders FROM HISTORY; DROP TABLE lake.shop.orders"),
        ("ALTER TABLE @.shop.items RENAME parts", "append lake shop.items"),
        ("ALTER TABLE @.shop.items RENAME parts", "ALTER TABLE lake.shop.items RENAME parts"),
        ("move lake@dev v", "query lake shop.v"),
        ("append lake@dev shop.items", "ALTER TABLE lake.shop.items RENAME parts"),
        ("append lake@dev shop.items", "ALTER TABLE lake.shop.items RENAME COLUMN name TO title"),
        ("append lake@dev shop.modern", "fill lake shop.modern"),
        ("fill lake@dev shop.modern", "append lake shop.modern"),
        ("clear lake@dev shop.items", "append lake shop.items"),
        (
            "DROP TABLE @.shop.items",
            "DROP TABLE lake.shop.items; CREATE TABLE lake.shop.items (a INT)",
        ),
    ] {
        for size in ["", SINGLY] {
            let on_branch = format!("CREATE TABLE @.shop.t (a INT); {on_branch}");
            let (mut client, merge) = reviewed(&on_branch, "");
            run(&mut client, size);
            change(&mut client, in_main);
            assert_outdated(&mut client, &merge, &format!("{on_branch} | {in_main} | {size}"));
            let without_condition = client.sql(EXPLAIN);
            assert!(warnings(&without_condition).iter().all(|text| !text.contains("would fail")));
            client.sql(MERGE);
            client.check();
        }
    }
}

#[test]
fn a_change_of_main_that_leaves_the_result_as_shown_fails_no_merge() {
    let rebasing = "ALTER DATABASE lake.shop SET ('commit.merge-appends' = 'true')";
    for (on_branch, in_main) in [
        (SWAP, "append lake shop.modern; CREATE TABLE lake.shop.u (a INT)"),
        (SWAP, "ALTER TABLE lake.shop.items SET ('rule.columns' = 'keep')"),
        (SWAP, rebasing),
        ("append lake@dev shop.items", "ALTER TABLE lake.shop.items ADD COLUMN c INT"),
        ("append lake@dev shop.items", "ALTER TABLE lake.shop.items SET ('a' = 'b')"),
        ("ALTER TABLE @.shop.items ADD COLUMN c INT", "append lake shop.items"),
        ("ALTER TABLE @.shop.items RENAME COLUMN name TO title", "append lake shop.items"),
        ("ALTER TABLE @.shop.items SET ('a' = 'b')", "append lake shop.items"),
        ("DROP TABLE @.shop.items", "DROP TABLE lake.shop.items"),
        ("DROP TABLE @.shop.items", "ERASE TABLE lake.shop.orders FROM HISTORY"),
    ] {
        for size in ["", SINGLY] {
            let on_branch = format!("CREATE TABLE @.shop.t (a INT); {on_branch}");
            let (mut client, merge) = reviewed(&on_branch, "");
            run(&mut client, size);
            change(&mut client, in_main);
            let merged = client.harness.text_to_end(&merge);
            assert!(merged.is_ok(), "{on_branch} | {in_main}: {merged:?}");
            assert!(client.content("lake").contains_key("shop.t"));
        }
    }
}

#[test]
fn a_version_with_rows_also_demands_the_rows_that_main_had_in_the_merged_tables() {
    let on_branch = "ALTER TABLE @.shop.items ADD COLUMN c INT";
    let (mut client, merge) = reviewed(on_branch, "+rows");
    change(&mut client, "append lake shop.items");
    assert_outdated(&mut client, &merge, on_branch);

    let (mut client, merge) = reviewed(on_branch, "+rows");
    change(&mut client, "append lake shop.orders");
    assert_eq!(texts(&client.sql(&merge))[0][0], "1");
}

#[test]
fn a_change_between_the_evaluation_and_the_command_fails_the_condition() {
    let (mut client, merge) = reviewed(SWAP, "");
    let writing = client.prepared(&merge);
    change(&mut client, "append lake shop.items");
    assert!(errors::CONFLICT.is(&client.harness.write(&writing).unwrap_err()));
    assert_outdated(&mut client, &merge, SWAP);
}

#[test]
fn a_large_merge_keeps_its_condition_when_its_lock_has_given_way() {
    let (mut client, merge) = reviewed(SWAP, "");
    client.sql(SINGLY);
    let resume = client.step(&merge);
    client.harness.time_us += 60_000_000;
    change(&mut client, "append lake shop.items");
    let before = client.content("lake");
    let failure = client.harness.text_to_end(&resume).unwrap_err();
    assert!(failure.message.contains("main has changed"), "{failure}");
    assert_eq!(client.content("lake"), before);
}

#[test]
fn a_merge_with_a_condition_does_not_resume_one_without() {
    let (mut client, merge) = reviewed(SWAP, "");
    change(&mut client, &format!("{SINGLY}; append lake shop.items"));
    client.step(MERGE);
    let before = client.content("lake");
    client.harness.text_to_end(&merge).unwrap_err();
    assert_eq!(client.content("lake"), before);
}

#[test]
fn blanks_around_a_version_do_not_count_and_another_sign_is_shown() {
    let (mut client, merge) = reviewed(SWAP, ";");
    assert!(client.sql_refused(&merge).contains(";\""));
    assert_eq!(texts(&client.sql(&merge.replace(";'", " \r\n'")))[0][0], "2");
}
