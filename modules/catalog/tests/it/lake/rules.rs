//! Tests of the built-in commit rules.

mod bindings;

use catalog::Catalog;
use catalog_iceberg::state::keys::WAREHOUSES;
use quorate_guest::Machine;
use quorate_guest::roles::{ROOT_ROLE, ROOT_USER};
use serde_json::{Value, json};

use super::{append, create_view, metadata, rest, shop};
use crate::client::{Client, texts};

const JACK: u64 = 100;
const ORDERS: &str = "/v1/lake/namespaces/shop/tables/orders";

/// Checks that a rule refuses a statement for this reason.
fn forbidden(client: &mut Client, statement: &str, reason: &str) {
    let failure = client.fail(statement);
    assert!(failure.code == 3819 && failure.message.contains(reason), "{statement}: {failure}");
}

/// Returns the warnings of a statement that must succeed.
fn warnings(client: &mut Client, statement: &str) -> Vec<String> {
    client.run(statement).warnings.into_iter().map(|warning| warning.message).collect()
}

/// Returns the details of the changes with this action, the newest first.
fn recorded(client: &Client, action: &str) -> Vec<String> {
    let rows = texts(&client.harness.rows("quorate.changes", &[]).unwrap());
    rows.into_iter().filter(|row| row[3] == action).map(|mut row| row.remove(5)).collect()
}

/// Runs statements for `root`, and then continues as `jack`.
fn allow(client: &mut Client, statements: &[&str]) {
    client.log_in(ROOT_USER, &[ROOT_ROLE]);
    statements.iter().for_each(|statement| drop(client.run(statement)));
    client.log_in(JACK, &[]);
}

fn snapshot(id: i64, parent: i64, operation: &str) -> Value {
    json!({ "action": "add-snapshot", "snapshot": { "snapshot-id": id, "sequence-number": id,
        "parent-snapshot-id": parent, "timestamp-ms": 1_767_268_800_000_i64 + id * 1000,
        "manifest-list": format!("s3://bucket/lake/{id}.avro"), "schema-id": 0,
        "summary": { "operation": operation } } })
}

fn branch(name: &str, id: i64) -> Value {
    json!({ "action": "set-snapshot-ref", "ref-name": name, "type": "branch", "snapshot-id": id })
}

fn commit(client: &mut Client, updates: &[Value]) -> u16 {
    let body = json!({ "requirements": [], "updates": updates });
    rest(client, "POST", ORDERS, &body.to_string()).0
}

/// Moves `shop.orders` to another database, and returns status and body.
fn move_orders(client: &mut Client, database: &str) -> (u16, String) {
    let body = json!({ "source": { "namespace": ["shop"], "name": "orders" },
        "destination": { "namespace": [database], "name": "orders" } });
    rest(client, "POST", "/v1/lake/tables/rename", &body.to_string())
}

#[test]
fn an_append_only_table_loses_no_rows() {
    let mut client = shop();
    client.run("ALTER TABLE lake.shop.orders SET ('rule.append-only' = 'on')");
    append(&mut client, 1);
    let file = "s3://bucket/lake/old.json";
    let old = metadata(&mut client, "orders").to_string();
    client.harness.documents.put(file, old);
    client.run("CREATE TAG one ON CATALOG lake");
    append(&mut client, 2);
    let head = json!({ "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": 2 });
    // An append with another parent is a conflict before any rule sees it.
    let stale = [snapshot(3, 1, "append"), branch("main", 3)];
    let body = json!({ "requirements": [head], "updates": stale }).to_string();
    assert_eq!(rest(&mut client, "POST", ORDERS, &body).0, 409);
    for updates in [
        vec![snapshot(3, 2, "delete"), branch("main", 3)],
        vec![snapshot(3, 2, "overwrite"), snapshot(4, 3, "append"), branch("main", 4)],
        vec![branch("main", 1)],
        vec![json!({ "action": "remove-snapshot-ref", "ref-name": "main" })],
    ] {
        let body = json!({ "requirements": [head], "updates": updates }).to_string();
        let (status, answer) = rest(&mut client, "POST", ORDERS, &body);
        assert!(status == 403 && answer.contains("rule.append-only"), "{body}: {answer}");
    }
    let register = json!({ "name": "orders", "metadata-location": file, "overwrite": true });
    let (status, body) =
        rest(&mut client, "POST", "/v1/lake/namespaces/shop/register", &register.to_string());
    assert!(status == 403 && body.contains("another history"), "{body}");
    forbidden(&mut client, "RESTORE TABLE lake.shop.orders TO 'one'", "main must stay");
    forbidden(&mut client, "DROP TABLE lake.shop.orders", "rows of the table must stay");
    forbidden(&mut client, "DROP DATABASE lake.shop FORCE", "rows of the table must stay");
    client.run("DROP TAG one ON CATALOG lake");

    assert_eq!(commit(&mut client, &[snapshot(3, 2, "replace"), branch("main", 3)]), 200);
    assert_eq!(commit(&mut client, &[snapshot(4, 3, "append"), branch("audit", 4)]), 200);
    assert_eq!(commit(&mut client, &[branch("main", 4)]), 200);
    assert_eq!(commit(&mut client, &[branch("audit", 3)]), 403);
    let expiry = json!({ "action": "remove-snapshots", "snapshot-ids": [1, 2] });
    assert_eq!(commit(&mut client, &[expiry]), 200);
    client.check();
}

#[test]
fn a_kept_table_is_dropped_in_no_way() {
    let mut client = shop();
    client.run("CREATE TAG early ON CATALOG lake");
    client.run("CREATE DATABASE lake.`shop.old`");
    client.run("CREATE DATABASE lake.shopping");
    client.run("CREATE TABLE lake.`shop.old`.t (a INT) PROPERTIES ('rule.no-drop' = 'on')");
    for statement in [
        "DROP TABLE lake.`shop.old`.t",
        "DROP TABLE lake.`shop.old`.t FORCE",
        "ERASE TABLE lake.`shop.old`.t FROM HISTORY",
        "DROP DATABASE lake.shop FORCE",
        "DROP CATALOG lake FORCE",
        "RESTORE CATALOG lake TO 'early'",
    ] {
        forbidden(&mut client, statement, "the table must stay");
    }
    client.run("DROP DATABASE lake.shopping FORCE");
    client.run("ALTER TABLE lake.`shop.old`.t SET ('rule.no-drop' = 'off')");
    create_view(&mut client, "v", "SELECT 1");
    client.run("ALTER DATABASE lake.shop SET ('rule.no-drop' = 'on')");
    forbidden(&mut client, "DROP VIEW lake.shop.v", "the view must stay");
    forbidden(&mut client, "DROP CATALOG lake FORCE", "must stay");
    client.check();
    client.run("ALTER DATABASE lake.shop SET ('rule.no-drop' = 'warn')");
    assert_eq!(warnings(&mut client, "DROP DATABASE lake.shop FORCE").len(), 2);
    client.check();
}

#[test]
fn versions_and_properties_are_required_of_new_tables_and_kept_by_old_ones() {
    let mut client = shop();
    client.run(
        "ALTER CATALOG lake SET ('rule.max-format-version' = '1', \
         'rule.required-properties' = 'owner, team')",
    );
    let create =
        |properties: &str| format!("CREATE TABLE lake.shop.t (a INT) PROPERTIES ({properties})");
    forbidden(&mut client, &create("'owner' = 'a', 'team' = 'b'"), "version 2 is higher than 1");
    forbidden(&mut client, &create("'format-version' = '1'"), "properties owner, team are");
    client.run(&create("'format-version' = '1', 'owner' = 'a', 'team' = 'b'"));
    forbidden(&mut client, "ALTER TABLE lake.shop.t SET ('format-version' = '2')", "higher");
    forbidden(&mut client, "ALTER TABLE lake.shop.t SET ('team' = ' ')", "property team is");
    append(&mut client, 1);
    client.run("DROP TABLE lake.shop.orders");
    client.run("RECOVER TABLE lake.shop.orders");
    let rows = client.rows("CHECK COMMIT RULE 'rule.max-format-version'");
    let found: Vec<_> = rows.iter().map(|row| [&row[0], &row[1], &row[6]]).collect();
    let orders = "lake.shop.orders";
    assert_eq!(found, [["table", orders, "NULL"], ["commit", orders, "create table"]]);
    for (name, value) in [
        ("max-format-version", "two"),
        ("max-format-version", "warn"),
        ("required-properties", "a,,b"),
        ("no-drop", "true"),
    ] {
        let failure = client.fail(&format!("ALTER CATALOG lake SET ('rule.{name}' = '{value}')"));
        assert!(failure.message.starts_with("Invalid value"), "{failure}");
    }
}

/// Returns updates that remove the property `owner`, and set this many others before it.
fn crowded_removal(count: usize, value: &str) -> [Value; 2] {
    let others = (0..count).map(|number| (format!("a{number}"), json!(value)));
    [
        json!({ "action": "set-properties", "updates": Value::Object(others.collect()) }),
        json!({ "action": "remove-properties", "removals": ["owner"] }),
    ]
}

#[test]
fn many_other_changes_do_not_hide_the_removal_of_a_required_property() {
    let mut client = shop();
    client.run("ALTER TABLE lake.shop.orders SET ('owner' = 'jill')");
    client.run("ALTER CATALOG lake SET ('rule.required-properties' = 'owner')");
    for (count, value) in [(1, "x".into()), (1000, "x".into()), (800, "x".repeat(256))] {
        assert_eq!(commit(&mut client, &crowded_removal(count, &value)), 403, "{count}");
    }
    assert_eq!(commit(&mut client, &crowded_removal(999, "x")[..1]), 200);
}

#[test]
fn a_rule_that_warns_lets_the_change_pass_and_is_recorded() {
    let mut client = shop();
    client.run("ALTER CATALOG lake SET ('rule.naming' = 'warn', 'rule.append-only' = 'warn:on')");
    assert_eq!(
        warnings(&mut client, "CREATE TABLE lake.shop.Bad (a INT)"),
        [
            "Commit rule rule.naming=snake_case warns of this change of shop.Bad: Bad is not in snake_case"
        ]
    );
    append(&mut client, 1);
    assert_eq!(commit(&mut client, &[snapshot(2, 1, "delete"), branch("main", 2)]), 200);
    let recorded = recorded(&client, "rule warning");
    assert!(recorded.len() == 2 && recorded[0].contains("operation delete"), "{recorded:?}");
    let rows = client.rows("CHECK COMMIT RULE USING 'rule.append-only=on' ON DATABASE lake.shop");
    assert_eq!(rows.iter().map(|row| &row[6]).collect::<Vec<_>>(), ["delete"]);
    client.harness.assert_replays();
}

#[test]
fn a_check_finds_the_names_of_columns_and_those_that_were_dropped() {
    let mut client = shop();
    client.run("ALTER TABLE lake.shop.orders ADD COLUMN Bad INT");
    client.run("ALTER TABLE lake.shop.orders DROP COLUMN total");
    for (rule, reason) in [
        ("naming=snake_case", "column Bad is not in snake_case"),
        ("columns=keep", "column total must stay"),
    ] {
        let check = format!("CHECK COMMIT RULE USING 'rule.{rule}' ON CATALOG lake");
        assert_eq!(client.column(&check, 2), [reason]);
    }
}

#[test]
fn each_weaker_value_and_a_move_are_exceptions() {
    let mut client = shop();
    client.harness.accounts.add_user(JACK, "jack");
    allow(
        &mut client,
        &[
            "CREATE DATABASE lake.free",
            "ALTER DATABASE lake.shop SET ('rule.no-drop' = 'on', \
             'rule.max-format-version' = '2', 'rule.required-properties' = 'a,b')",
            "GRANT ALTER, DROP ON TABLE lake.shop.orders TO USER jack",
            "GRANT CREATE TABLE ON DATABASE lake.free TO USER jack",
        ],
    );
    let set = |property: &str| format!("ALTER TABLE lake.shop.orders SET ({property})");
    for weaker in [
        "'rule.no-drop' = 'warn'",
        "'rule.max-format-version' = '3'",
        "'rule.required-properties' = 'a,c'",
    ] {
        let message = client.fail(&set(weaker)).message;
        assert!(message.contains("ALTER privilege(s) on DATABASE shop"), "{weaker}: {message}");
    }
    client.run(&set("'rule.required-properties' = 'b,a,c', 'rule.max-format-version' = '1'"));
    for property in ["'note' = 'none'", "'rule.no-drop' = 'on'"] {
        client.run(&set(property));
        let (status, body) = move_orders(&mut client, "free");
        assert!(status == 403 && body.contains("rule.no-drop is set on DATABASE shop"), "{body}");
    }
    allow(&mut client, &[&set("'rule.no-drop' = 'off', 'a' = '1', 'b' = '2', 'c' = '3'")]);
    allow(&mut client, &[&set("'rule.max-format-version' = '2'")]);
    assert_eq!(move_orders(&mut client, "free").0, 204);
}

#[test]
fn the_switch_of_an_unknown_rule_is_reported_and_can_be_ended() {
    let statements = Catalog::describe().statements;
    assert!(statements.iter().any(|it| it.syntax == "CHECK COMMIT RULE 'RULE.NO-DROP'"));
    for end in ["off", ""] {
        let mut client = shop();
        assert!(client.rows("CHECK COMMIT RULE 'RULE.NO-DROP'").is_empty());
        for place in ["CATALOG lake", "DATABASE lake.shop", "TABLE lake.shop.orders"] {
            let failure = client.fail(&format!("ALTER {place} SET ('rule.owner' = 'off')"));
            assert!(failure.message.contains("no such commit rule"), "{place}: {failure}");
        }
        let (id, mut lake) = WAREHOUSES.iter(&client.harness.store).next().unwrap();
        lake.properties.insert("rule.owner".into(), "required".into());
        WAREHOUSES.put(&mut client.harness.store, &id, &lake);
        assert!(format!("{:?}", client.harness.check()).contains("lacks that commit rule"));
        client.run("ALTER CATALOG lake SET ('comment' = 'still works')");
        let failure = client.fail("CREATE TABLE lake.shop.a (a INT)");
        assert!(failure.message.contains("rule.owner=required cannot evaluate"), "{failure}");

        let (id, mut lake) = WAREHOUSES.iter(&client.harness.store).next().unwrap();
        lake.properties.insert("rule.owner".into(), "warn:required".into());
        WAREHOUSES.put(&mut client.harness.store, &id, &lake);
        let warned = warnings(&mut client, "CREATE TABLE lake.shop.a (a INT)");
        assert!(warned[0].contains("rule.owner=warn:required cannot evaluate"), "{warned:?}");
        client.run(&format!("ALTER CATALOG lake SET ('rule.owner' = '{end}')"));
        assert!(warnings(&mut client, "CREATE TABLE lake.shop.b (a INT)").is_empty());
        client.check();
    }
}
