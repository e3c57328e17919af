//! The values in a refusal, and the record of the latest refusals.

use crate::iceberg::client::{Client, cell_texts, renaming};

const RULE: &str = "CREATE COMMIT RULE r ON CATALOG lake CHECK (dropped_columns.size() == 0)";
const DROP: &str = "ALTER TABLE lake.shop.orders DROP COLUMN name";
const REASON: &str = "(dropped_columns.size() == 0) is false";
const VALUES: &str = ". Values: dropped_columns = ['name']";

/// Runs a statement that a rule refuses, and its epilogue. Returns the message.
fn refuse(client: &mut Client, statement: &str) -> String {
    let message = client.sql_refused(statement);
    client.harness.run_epilogue().expect("a rule has refused").unwrap();
    message
}

/// Returns the rows of `quorate.rule_refusals` without their times.
fn kept(client: &Client) -> Vec<String> {
    let rows = client.harness.rows("quorate.rule_refusals", &[]).unwrap();
    rows.iter().map(|row| cell_texts(&row[1..]).join(" | ")).collect()
}

#[test]
fn only_readers_of_the_table_learn_the_values_that_broke_a_rule() {
    let mut client = Client::with_table();
    client.run_for_jack(&[RULE, "GRANT ALTER ON TABLE lake.shop.orders TO jack"]);
    assert!(refuse(&mut client, DROP).ends_with(REASON));
    assert_eq!(kept(&client), ["jack | lake | lake.shop.orders | r | 1 | NULL"]);

    client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.orders TO jack"]);
    assert!(refuse(&mut client, DROP).ends_with(&format!("{REASON}{VALUES}")));
    assert_eq!(
        kept(&client),
        [format!("jack | lake | lake.shop.orders | r | 2 | {REASON}{VALUES}")]
    );

    client.run_for_jack(&["REVOKE ALTER, SELECT ON TABLE lake.shop.orders FROM jack"]);
    assert!(kept(&client).is_empty());
    client.run_as_root(&["ERASE TABLE lake.shop.orders FROM HISTORY"]);
    assert!(kept(&client).is_empty());
    client.check();
    client.harness.assert_replays();
}

#[test]
fn the_refusal_of_a_new_table_stays_hidden_from_the_readers_of_the_next_one() {
    let mut client = Client::with_table();
    client.run_as_root(&["ALTER CATALOG lake SET ('rule.naming' = 'snake_case')"]);
    refuse(&mut client, "CREATE TABLE lake.shop.`It's` (a INT)");
    let all = kept(&client);
    assert!(
        all[0].starts_with("root | lake | lake.shop.It's | rule.naming=snake_case | 1 | "),
        "{all:?}"
    );
    client.run_for_jack(&[
        "CREATE TABLE lake.shop.t (a INT)",
        "GRANT SELECT ON TABLE lake.shop.t TO jack",
    ]);
    assert!(kept(&client).is_empty());
}

#[test]
fn the_creator_of_a_table_learns_the_values_only_as_a_reader_of_its_database() {
    const CREATE: &str = "CREATE TABLE lake.shop.t (a INT)";
    let mut client = Client::with_table();
    client.run_for_jack(&[
        "CREATE COMMIT RULE r ON CATALOG lake CHECK (name != 't')",
        "GRANT CREATE TABLE ON DATABASE lake.shop TO jack",
    ]);
    assert!(refuse(&mut client, CREATE).ends_with("is false"));
    client.run_for_jack(&["GRANT READER ON DATABASE lake.shop TO jack"]);
    assert!(refuse(&mut client, CREATE).ends_with("is false. Values: name = 't'"));
}

#[test]
fn the_refusal_that_ends_a_large_merge_or_restore_is_kept_once() {
    for statement in ["MERGE BRANCH dev INTO lake", "RESTORE CATALOG lake TO 'before'"] {
        let mut client = Client::with_table();
        client.run_as_root(&[
            "ALTER CATALOG lake SET ('restore.step-size' = '1')",
            "CREATE TAG before ON CATALOG lake",
            "CREATE TABLE lake.shop.a (id INT)",
            "CREATE TABLE lake.shop.b (id INT)",
            "CREATE BRANCH dev ON CATALOG lake",
            "DROP TABLE `lake@dev`.shop.a",
            "DROP TABLE `lake@dev`.shop.b",
            "CREATE COMMIT RULE r ON CATALOG lake CHECK (name != 'b')",
        ]);
        let reason = "(name != 'b') is false. Values: name = 'b'";
        let message = client.harness.text_to_end(statement).unwrap_err().message;
        assert!(message.contains(reason), "{message}");
        let restores = client.harness.rows("quorate.restores", &[]).unwrap();
        assert!(restores[0].contains(&"FAILED".into()), "{restores:?}");
        assert!(client.harness.run_epilogue().is_none());
        let branch = if statement.starts_with("MERGE") { "merge of branch dev: " } else { "" };
        assert_eq!(
            kept(&client),
            [format!("root | lake | lake.shop.b | r | 1 | {branch}{reason}")]
        );
        // Nothing was published, and the lock is gone.
        client.run_as_root(&["ALTER TABLE lake.shop.a ADD COLUMN more INT"]);
        client.check();
        client.harness.assert_replays();
    }
}

#[test]
fn the_latest_thousand_refusals_stay_and_repetitions_push_none_out() {
    let mut client = Client::with_table();
    client.run_as_root(&["ALTER CATALOG lake SET ('rule.naming' = 'snake_case')"]);
    for number in (0..=1000).chain([1000, 999, 1000]) {
        refuse(&mut client, &format!("CREATE TABLE lake.shop.T{number} (a INT)"));
    }
    let all = kept(&client);
    let cells = |at: usize| Vec::from_iter(all[at].split(" | ").skip(2).step_by(2)).join(" ");
    assert_eq!(all.len(), 1000);
    assert_eq!([0, 1, 999].map(cells), ["lake.shop.T1000 3", "lake.shop.T999 2", "lake.shop.T1 1"]);
}

#[test]
fn the_longest_texts_fit_into_an_epilogue() {
    let mut client = Client::with_table();
    let (message, name) = ("''\u{10ffff}".repeat(600), "'".repeat(250));
    client.run_as_root(&[&format!(
        "CREATE COMMIT RULE r ON CATALOG lake CHECK (false) MESSAGE '{message}'"
    )]);
    refuse(&mut client, &format!("CREATE TABLE lake.shop.`{name}` (a INT)"));
    assert!(kept(&client)[0].contains(&name));
}

#[test]
fn a_refused_move_shows_no_values_to_a_reader_of_only_the_target() {
    let mut client = Client::with_table();
    client.run_for_jack(&[
        "CREATE DATABASE lake.open",
        "CREATE COMMIT RULE r ON DATABASE lake.open CHECK (name != 'orders')",
        "GRANT ALTER, DROP ON TABLE lake.shop.orders TO jack",
        "GRANT READER ON DATABASE lake.open TO jack",
        "GRANT CREATE TABLE ON DATABASE lake.open TO jack",
    ]);
    let moved = renaming(["shop", "orders"], ["open", "orders"]);
    let (.., message) = client.refused("POST", "/v1/lake/tables/rename", &moved);
    assert!(message.ends_with("is false"), "{message}");
}

#[test]
fn a_failing_job_pushes_out_only_its_own_refusals() {
    let mut client = Client::with_table();
    client.run_as_root(&[RULE, "ALTER CATALOG lake SET ('rule.naming' = 'snake_case')"]);
    refuse(&mut client, DROP);
    client.run_for_jack(&["GRANT WRITER ON CATALOG lake TO jack"]);
    for number in (0..1001).chain([500]) {
        client.harness.text(&format!("CREATE TABLE lake.shop.T{number} (a INT)")).unwrap_err();
        client.harness.run_epilogue().unwrap().unwrap();
    }
    let all = kept(&client);
    assert!(all.len() == 1000 && all[999].starts_with("root"), "{}", all[999]);
    assert_eq!(all.iter().filter(|row| row.contains(".T500 ")).count(), 1);
}

#[test]
fn the_refusal_of_a_merge_names_its_branch() {
    for step_size in [1, 100] {
        let mut client = Client::with_table();
        client.run_as_root(&[
            RULE,
            &format!("ALTER CATALOG lake SET ('restore.step-size' = '{step_size}')"),
            "CREATE BRANCH dev ON CATALOG lake",
            "CREATE TABLE `lake@dev`.shop.more (a INT)",
            &DROP.replace("lake", "`lake@dev`"),
        ]);
        client.harness.text_to_end("MERGE BRANCH dev INTO lake").unwrap_err();
        client.harness.run_epilogue().transpose().unwrap();
        let reason = format!("merge of branch dev: {REASON}{VALUES}");
        assert_eq!(kept(&client), [format!("root | lake | lake.shop.orders | r | 1 | {reason}")]);
    }
}
