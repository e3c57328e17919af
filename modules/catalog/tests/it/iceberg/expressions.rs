//! Commit rules that are expressions.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use catalog_format::cel::Shape;
use catalog_iceberg::state::rules::expression::shape::CHANGE;
use catalog_shared::calendar::parse_datetime;
use serde_json::{Value, json};

use super::client::{Client, ORDERS, TABLES, append, cell_texts, reference, to_schema, update};

const MANUAL: &str = include_str!("../../../../../docs/use/rule-expressions.md");
const ALTER: &str = "ALTER TABLE lake.shop.orders";
const CREATE: &str = "CREATE TABLE lake.shop.t (a INT)";

/// Returns the statements in the manual's list of rules.
fn of_manual() -> Vec<&'static str> {
    let block = MANUAL.split("```").find(|block| block.contains("-- 1.")).unwrap();
    block.split(';').filter_map(|text| Some(&text[text.find("CREATE")?..])).collect()
}

/// Returns a client whose table has 10 rows, under one rule of the manual.
fn under(rule: &str) -> Client {
    let mut client = Client::with_table();
    client.done("POST", ORDERS, &append(None, 1));
    client.run_as_root(&[of_manual().into_iter().find(|text| text.contains(rule)).unwrap()]);
    client
}

#[track_caller]
fn assert_has(message: &str, part: &str) {
    assert!(message.contains(part), "{message}");
}

#[test]
fn the_rules_of_the_manual_refuse_a_statement_and_pass_the_nearest_one() {
    for (rule, start, wrong, right) in [
        ("keep_columns", ALTER, "DROP COLUMN name", "ADD COLUMN b INT"),
        ("keep_columns", ALTER, "RENAME COLUMN name TO b", "ADD COLUMN b INT"),
        ("has_owner", CREATE, "", "PROPERTIES ('owner' = 'ann')"),
        ("tagged_columns", ALTER, "ADD COLUMN Phone INT", "ADD COLUMN Phone INT COMMENT '[pii]'"),
        ("has_partitions", CREATE, "ORDER BY (a)", "PARTITION BY (a)"),
        ("has_order", CREATE, "PARTITION BY (a)", "ORDER BY (a)"),
        ("zoned_times", ALTER, "ADD COLUMN b ARRAY<DATETIME>", "ADD COLUMN b ARRAY<TIMESTAMPTZ>"),
    ] {
        let mut client = under(rule);
        assert_has(&client.sql_refused(&format!("{start} {wrong}")), &format!("{rule} forbids"));
        client.run_as_root(&[&format!("{start} {right}")]);
        client.done("POST", ORDERS, &append(Some(1), 2));
    }
}

#[test]
fn an_expression_gets_the_sides_that_it_reads_after_one_that_reads_none() {
    for check in [
        "after == null || !has(after.properties.x)",
        "!after.?properties.?x.hasValue()",
        "before == null || after == null || before == after",
        "partial || !('properties' in changed)",
    ] {
        let mut client = under("few_deletes");
        client.run_as_root(&[&format!("CREATE COMMIT RULE later ON CATALOG lake CHECK ({check})")]);
        assert_has(&client.sql_refused(&format!("{ALTER} SET ('x' = '1')")), "later forbids");
        client.done("POST", ORDERS, &append(Some(1), 2));
    }
}

#[test]
fn the_rules_of_the_manual_refuse_a_commit_and_pass_the_nearest_one() {
    let nested = |doc: &str| {
        let phone =
            json!({ "id": 4, "name": "phone", "type": "int", "required": false, "doc": doc });
        let buyer = json!({ "id": 3, "name": "buyer", "required": false,
            "type": { "type": "struct", "fields": [phone] } });
        json!({ "updates": to_schema(&json!({ "type": "struct", "fields": [buyer] })) })
    };
    let write = |id: i64, summary: Value| {
        let mut commit = append(Some(id - 1), id);
        commit["updates"][0]["snapshot"]["summary"] = summary;
        commit
    };
    let fill = json!({ "operation": "append", "added-records": "1990", "total-records": "2000" });
    let delete = |rows: &str| {
        let summary = json!({ "operation": "delete", "total-records": "2000",
            "added-position-deletes": rows, "total-position-deletes": rows });
        write(3, summary)
    };
    let tags = ["release-1", "draft-1"].map(|name| reference("tag", name, 1));
    let untag = |name: &str| update(json!({ "action": "remove-snapshot-ref", "ref-name": name }));
    for (rule, first, wrong, right) in [
        ("tagged_fields", append(Some(1), 2), nested("private"), nested("[pii]")),
        ("few_deletes", write(2, fill), delete("1001"), delete("1000")),
        ("keep_releases", json!({ "updates": tags }), untag("release-1"), untag("draft-1")),
    ] {
        let mut client = under(rule);
        client.done("POST", ORDERS, &first);
        assert_has(&client.refused("POST", ORDERS, &wrong).2, &format!("{rule} forbids"));
        client.done("POST", ORDERS, &right);
    }
}

#[test]
fn only_a_publisher_moves_main() {
    let mut client = under("guarded_main");
    assert_has(&client.refused("POST", ORDERS, &append(Some(1), 2)).2, "guarded_main forbids");
    client.done("POST", ORDERS, &update(reference("branch", "work", 1)));
    client.harness.accounts.add_role(500, "publisher");
    client.harness.accounts.give_role(500, 1);
    client.harness.caller = client.harness.accounts.caller(1, &[1, 500]);
    client.done("POST", ORDERS, &append(Some(1), 2));
}

#[test]
fn the_monthly_close_ends_at_midnight_in_its_time_zone() {
    let (mut client, add) = (under("monthly_close"), format!("{ALTER} ADD COLUMN b INT"));
    let late_us = parse_datetime("2026-02-03 22:59:00").unwrap().cast_unsigned() * 1_000_000;
    client.pass(late_us - client.harness.time_us);
    assert_has(&client.sql_refused(&add), "monthly_close forbids");
    client.pass(60_000_000);
    client.run_as_root(&[&add]);
}

#[test]
fn the_rules_of_the_manual_judge_wide_tables_drops_and_recoveries() {
    let mut client = Client::with_table();
    assert_eq!(of_manual().len(), 11);
    client.run_as_root(&of_manual());
    let columns: Vec<_> = (0..1000).map(|at| format!("measured_value_{at} INT")).collect();
    let rest = "PARTITION BY (a) ORDER BY (a) PROPERTIES ('owner' = 'ann')";
    client.run_as_root(&[
        &format!("CREATE TABLE lake.shop.wide (a INT, {}) {rest}", columns.join(", ")),
        "ALTER TABLE lake.shop.wide RENAME broad",
        "DROP TABLE lake.shop.orders",
        "RECOVER TABLE lake.shop.orders",
        "DROP DATABASE lake.shop FORCE",
    ]);
    client.harness.assert_replays();
}

#[test]
fn an_expression_is_bound_changed_and_exchanged_with_an_installed_rule() {
    let mut client = Client::with_table();
    let shown = |client: &Client| {
        let row = cell_texts(&client.harness.rows("quorate.commit_rules", &[]).unwrap()[0]);
        format!("{} {}", row[1], row[5])
    };
    client.run_as_root(&["CREATE COMMIT RULE r ON CATALOG lake CHECK (name != 't')"]);
    assert_has(&client.sql_refused(CREATE), "of shop.t: (name != 't') is false");
    client.run_as_root(&["ALTER COMMIT RULE r MESSAGE 'too short'"]);
    assert_has(&client.sql_refused(CREATE), "of shop.t: too short");
    client.run_as_root(&["ALTER COMMIT RULE r CHECK (name != 'u')", CREATE]);
    assert_eq!(shown(&client), r#"cel {"check":"name != 'u'","message":"too short"}"#);
    client.harness.install_rule("any@1", |_, _| None);
    client.run_as_root(&["ALTER COMMIT RULE r USING 'any@1' PROPERTIES ('a' = 'b')"]);
    assert_eq!(shown(&client), r#"any@1 {"a":"b"}"#);
    assert_has(&client.sql_refused("ALTER COMMIT RULE r MESSAGE 'm'"), "has CHECK (expression)");
    client.run_as_root(&["ALTER COMMIT RULE r CHECK (true)"]);
    assert_eq!(shown(&client), r#"cel {"check":"true"}"#);
    assert!(client.harness.retained_rules().is_empty());
    client.check();
    client.run_as_root(&["DROP COMMIT RULE r"]);
}

#[test]
fn each_statement_refuses_a_wrong_expression_with_its_place() {
    let mut client = Client::with_table();
    client.run_as_root(&["CREATE COMMIT RULE r ON CATALOG lake CHECK (true) WARN"]);
    for (expression, reason) in [
        ("after == null || has(after.propertys.owner)", "line 1, column 28, near `propertys"),
        ("!('shema' in changed)", "'shema' never occurs"),
        ("'owner' in after.properties", "cannot evaluate a drop"),
        ("before == null || user == 'etl' || before.name == after.name", "cannot evaluate a drop"),
        ("operation == 'drop' || after.name != ''", "or an erasure"),
        ("!('remove-snapshot' in updates)", "'remove-snapshot' never occurs"),
    ] {
        for statement in [
            format!("CREATE COMMIT RULE s ON CATALOG lake CHECK ({expression})"),
            format!("CHECK COMMIT RULE ON CATALOG lake CHECK ({expression})"),
            format!("CHECK COMMIT RULE s ON CATALOG lake CHECK ({expression})"),
            format!("ALTER COMMIT RULE r CHECK ({expression})"),
            format!("ALTER COMMIT RULE r PROPERTIES ('check' = \"{expression}\")"),
        ] {
            assert_has(&client.sql_refused(&statement), reason);
        }
    }
    let misspelt = "ALTER COMMIT RULE r PROPERTIES ('mesage' = 'm')";
    assert_has(&client.sql_refused(misspelt), "no other properties");
}

#[test]
fn an_expression_without_a_verdict_refuses_or_warns() {
    let mut client = Client::with_table();
    let endless = format!("['a']{} == []", ".map(x, x + x)".repeat(40));
    let bind = format!("CREATE COMMIT RULE r ON CATALOG lake CHECK (name != 't' || {endless})");
    client.run_as_root(&[&bind, "CREATE COMMIT RULE s ON CATALOG lake CHECK (name != '')"]);
    assert_has(&client.sql_refused(CREATE), "too many steps");
    client.run_as_root(&["ALTER COMMIT RULE r WARN", CREATE]);
}

#[test]
fn each_table_of_a_command_gets_its_own_verdict() {
    let mut client = Client::with_table();
    client.run_as_root(&[CREATE, "CREATE COMMIT RULE r ON CATALOG lake CHECK (name != 't')"]);
    assert_has(&client.sql_refused("DROP DATABASE lake.shop FORCE"), "this change of shop.t");
}

/// Adds the paths of the values that lack a shape, or have another one.
fn misfits(value: &Value, shape: Option<&Shape>, path: &str, found: &mut BTreeSet<String>) {
    match (value, shape) {
        (_, Some(Shape::Any))
        | (Value::Null, Some(_))
        | (Value::Bool(_), Some(Shape::Bool))
        | (Value::Number(_), Some(Shape::Int))
        | (Value::String(_), Some(Shape::Text)) => {}
        (Value::String(word), Some(Shape::Word(words))) if words.contains(&word.as_str()) => {}
        (Value::Array(items), Some(Shape::List(shape))) => {
            items.iter().for_each(|item| misfits(item, Some(shape), path, found));
        }
        (Value::Object(entries), Some(Shape::Map(shape))) => {
            entries.values().for_each(|item| misfits(item, Some(shape), path, found));
        }
        (Value::Object(entries), Some(Shape::Object(members))) => {
            for (key, item) in entries {
                let shape = members.iter().find(|(name, _)| name == key).map(|(_, shape)| shape);
                misfits(item, shape, &format!("{path}.{key}"), found);
            }
        }
        _ => drop(found.insert(path.to_owned())),
    }
}

#[test]
fn an_expression_can_name_each_member_of_a_change() {
    let (mut client, found) = (Client::with_table(), Arc::new(Mutex::new(BTreeSet::new())));
    let log = Arc::clone(&found);
    client.harness.install_rule("shape@1", move |change, _| {
        let change: Value = serde_json::from_str(change).unwrap();
        // The check of the settings is no change.
        change.get("kind")?;
        misfits(&change, Some(&Shape::Object(CHANGE)), "", &mut log.lock().unwrap());
        None
    });
    client.run_as_root(&[
        "CREATE COMMIT RULE shape USING 'shape@1' ON CATALOG lake",
        &format!("{CREATE} PARTITION BY (a) ORDER BY (a)"),
        &format!("{ALTER} RENAME COLUMN name TO title"),
    ]);
    client.done("POST", &format!("{TABLES}/t"), &append(None, 1));
    client.run_as_root(&["DROP TABLE lake.shop.t"]);
    assert_eq!(*found.lock().unwrap(), BTreeSet::new());
}
