//! Statements about rules with a condition on what they replace, and the removal of a rule.

use quorate_guest::{Evaluation, Request, errors};

use super::trial::rows;
use crate::iceberg::client::Client;

const PLACES: [&str; 3] = ["CATALOG lake", "DATABASE lake.shop", "TABLE lake.shop.orders"];

fn replace(place: &str, old: &str, new: &str) -> String {
    format!("ALTER {place} SET ('rule.rows' = '{new}') IF ('rule.rows' = '{old}')")
}

fn definition(client: &mut Client, place: &str) -> String {
    rows(client, &format!("SHOW CREATE {place}"))[0][1].clone()
}

/// Evaluates a statement, and lets another one overtake it. Its command and a repetition must fail.
#[track_caller]
fn assert_overtaken(client: &mut Client, statement: &str, other: &str) {
    let evaluation = client.harness.evaluate(Request::Text(statement)).unwrap();
    let Evaluation::Write(writing) = evaluation else { panic!("{statement}: {evaluation:?}") };
    client.run_as_root(&[other]);
    assert!(errors::CONFLICT.is(&client.harness.write(&writing).unwrap_err()), "{statement}");
    assert!(errors::CONFLICT.is(&client.harness.text(statement).unwrap_err()), "{statement}");
}

#[test]
fn a_row_check_replaces_only_the_one_that_its_statement_names() {
    for place in PLACES {
        let mut client = Client::with_table();
        assert_overtaken(&mut client, &replace(place, "", "id < 9"), &replace(place, "", "id > 0"));
        assert!(!definition(&mut client, place).contains("id < 9"));

        client.run_as_root(&[&replace(place, "id > 0", "id > 0 AND id < 9")]);
        assert!(definition(&mut client, place).contains("id > 0 AND id < 9"));
        client.check();
    }
}

#[test]
fn an_empty_value_removes_a_rule_so_that_a_later_outer_one_applies() {
    for place in &PLACES[1..] {
        let mut client = Client::with_table();
        let set = |value| format!("ALTER {place} SET ('rule.no-drop' = '{value}')");
        client.run_as_root(&[&set("off"), &set("")]);
        assert!(!definition(&mut client, place).contains("rule.no-drop"));
        client.run_as_root(&["ALTER CATALOG lake SET ('rule.no-drop' = 'on')"]);
        assert!(client.sql_refused("DROP TABLE lake.shop.orders").contains("rule.no-drop"));
    }
}

#[test]
fn a_binding_changes_or_ends_only_in_the_version_that_was_shown() {
    for change in ["ALTER COMMIT RULE r CHECK (user != 'a')", "DROP COMMIT RULE r"] {
        let mut client = Client::with_table();
        client.run_as_root(&["CREATE COMMIT RULE r ON CATALOG lake CHECK (true)"]);
        let shown = |client: &mut Client| {
            format!("{change} IF VERSION '{}'", rows(client, "SHOW COMMIT RULES")[0][14])
        };
        let outdated = shown(&mut client);
        assert_overtaken(&mut client, &outdated, "ALTER COMMIT RULE r WARN");
        assert!(rows(&mut client, "SHOW COMMIT RULES")[0][5].contains("true"));

        let current = shown(&mut client);
        client.run_as_root(&[&current]);
        assert!(rows(&mut client, "SHOW COMMIT RULES").iter().all(|row| !row[5].contains("true")));
        client.check();
    }
}

#[test]
fn a_condition_that_cannot_be_checked_is_refused() {
    let mut client = Client::with_table();
    client.run_as_root(&[
        "CREATE COMMIT RULE r ON CATALOG lake CHECK (true)",
        "CREATE BRANCH dev ON CATALOG lake",
    ]);
    for (statement, reason) in [
        ("ALTER CATALOG lake SET ('a' = 'b') IF ('a' = '')", "only the properties of rules"),
        ("ALTER CATALOG lake SET ('a' = 'b') IF ('rule.rows')", "syntax error"),
        ("DROP COMMIT RULE r IF VERSION 'newest'", "the column Version"),
        ("ALTER TABLE `lake@dev`.shop.orders SET ('a' = 'b') IF ('rule.rows' = '')", "a branch"),
    ] {
        let message = client.harness.text(statement).expect_err(statement).message;
        assert!(message.contains(reason), "{statement}: {message}");
    }
}
