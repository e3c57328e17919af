//! Commit rules over HTTP.

mod conditions;
mod counts;
mod doubts;
mod once;
mod refusals;
mod trial;

use quorate_guest::errors;
use serde_json::{Value, json};

use super::client::{
    Client, JACK, LAKE, NAMESPACES, ORDERS, TABLES, new_table, renaming, to_schema,
};

fn set(properties: Value) -> Value {
    json!({ "updates": properties })
}

/// Returns the commit of a schema with these columns.
fn columns(columns: &[(i32, &str)]) -> Value {
    let field = |(id, name): &(i32, &str)| json!({ "id": id, "name": name, "type": if *id == 1 { "long" } else { "string" }, "required": *id == 1 });
    let fields: Vec<_> = columns.iter().map(field).collect();
    json!({
        "requirements": [],
        "updates": to_schema(&json!({ "type": "struct", "fields": fields })),
    })
}

#[test]
fn a_change_that_breaks_a_rule_is_forbidden() {
    let mut client = Client::with_table();
    let path = "/v1/lake/namespaces/shop/properties";
    client.done("POST", path, &set(json!({ "rule.naming": "snake_case", "rule.columns": "keep" })));
    let rename = renaming(["shop", "orders"], ["shop", "Orders"]);
    for (path, body, message) in [
        (TABLES, new_table("newOrders"), "newOrders is not in snake_case"),
        ("/v1/lake/tables/rename", rename, "Orders is not in snake_case"),
        (ORDERS, columns(&[(1, "id"), (2, "name"), (3, "Price")]), "Price is not in snake_case"),
        (ORDERS, columns(&[(1, "id")]), "column name must stay"),
        (ORDERS, columns(&[(1, "id"), (2, "title")]), "column name must stay"),
    ] {
        let refused = client.refused("POST", path, &body);
        assert_eq!((refused.0, refused.1.as_str()), (403, "ForbiddenException"), "{body}");
        assert!(refused.2.contains(message), "{refused:?}");
    }
    client.done("POST", ORDERS, &columns(&[(1, "id"), (2, "name"), (3, "price")]));
    client.check();
}

#[test]
fn the_second_version_keeps_the_columns_of_all_tables() {
    let mut client = Client::with_table();
    let answer = client.ask("POST", ORDERS, &columns(&[(1, "id")]));
    assert_eq!(answer.status, if cfg!(feature = "v2") { 403 } else { 200 });
}

#[test]
fn sql_switches_rules_on_and_off() {
    let mut client = Client::with_table();
    let mut run = |statement: &str| client.harness.text(statement).map(drop);
    run("ALTER CATALOG lake SET ('rule.naming' = 'snake_case')").unwrap();
    run("ALTER DATABASE lake.shop SET ('rule.columns' = 'keep')").unwrap();
    for statement in [
        "CREATE TABLE lake.shop.Items (id INT)",
        "ALTER TABLE lake.shop.orders ADD COLUMN Price INT",
        "ALTER TABLE lake.shop.orders DROP COLUMN name",
    ] {
        let refused = run(statement).unwrap_err();
        assert!(errors::RULE_VIOLATED.is(&refused), "{statement}: {refused}");
    }
    run("ALTER TABLE lake.shop.orders SET ('rule.columns' = 'off')").unwrap();
    run("ALTER TABLE lake.shop.orders DROP COLUMN name").unwrap();
}

#[test]
fn unknown_rules_and_values_are_refused() {
    let mut client = Client::with_table();
    let path = "/v1/lake/namespaces/shop/properties";
    for properties in [json!({ "rule.naming": "CamelCase" }), json!({ "rule.price": "low" })] {
        let refused = client.refused("POST", path, &set(properties.clone()));
        assert_eq!(refused.0, 400, "{properties}");
        let commit = json!({ "updates": [{ "action": "set-properties", "updates": properties }] });
        assert_eq!(client.refused("POST", ORDERS, &commit).0, 400);
    }
}

#[test]
fn the_nearest_property_counts_until_it_is_changed() {
    let mut client = Client::with_table();
    let path = "/v1/lake/namespaces/shop/properties";
    client.done("POST", path, &set(json!({ "rule.columns": "keep" })));
    let mut both = columns(&[(1, "id")]);
    let off = json!({ "action": "set-properties", "updates": { "rule.columns": "off" } });
    both["updates"].as_array_mut().unwrap().push(off.clone());
    assert_eq!(client.refused("POST", ORDERS, &both).0, 403);
    client.done("POST", ORDERS, &json!({ "updates": [off] }));
    client.done("POST", ORDERS, &columns(&[(1, "id")]));
}

#[test]
fn an_exception_needs_alter_where_the_rule_was_set() {
    let mut client = Client::with_table();
    client.run_as_root(&[
        "CREATE DATABASE lake.free",
        "CREATE TABLE lake.free.t (a INT) PROPERTIES ('rule.columns' = 'off')",
        "ALTER CATALOG lake SET ('rule.naming' = 'snake_case')",
        "ALTER DATABASE lake.shop SET ('rule.columns' = 'keep', 'rule.naming' = 'snake_case')",
        "GRANT CREATE DATABASE ON CATALOG lake TO USER jack",
        "GRANT CREATE TABLE ON DATABASE lake.shop TO USER jack",
        "GRANT ALTER, DROP ON ALL TABLES IN DATABASE lake.shop TO USER jack",
        "GRANT DROP ON TABLE lake.free.t TO USER jack",
    ]);
    let denied = |client: &mut Client, statement: &str, place: &str| {
        client.log_in(JACK);
        let message = client.harness.text(statement).unwrap_err().message;
        assert!(
            message.contains(&format!("ALTER privilege(s) on {place}")),
            "{statement}: {message}"
        );
    };
    let off = "ALTER TABLE lake.shop.orders SET ('rule.columns' = 'off')";
    let create = "CREATE TABLE lake.shop.Bad (a INT) PROPERTIES ('rule.naming' = 'off')";
    let nested = "CREATE DATABASE lake.`shop.x` PROPERTIES ('rule.columns' = 'off')";
    for statement in [off, create, nested] {
        denied(&mut client, statement, "DATABASE shop");
    }
    let rename = renaming(["free", "t"], ["shop", "t"]);
    assert_eq!(client.refused("POST", "/v1/lake/tables/rename", &rename).0, 403);
    client.run_as_root(&["GRANT ALTER ON DATABASE lake.shop TO USER jack"]);
    denied(&mut client, create, "CATALOG lake");
    denied(&mut client, "ALTER DATABASE lake.shop SET ('rule.naming' = 'off')", "CATALOG lake");
    client.harness.text(off).unwrap();
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('table-override.rule.columns' = 'keep')",
        "CREATE TABLE lake.shop.kept (a INT)",
    ]);
    denied(&mut client, &off.replace("orders", "kept"), "CATALOG lake");
}

#[test]
fn rules_hold_for_nested_namespaces_nested_fields_and_registered_documents() {
    let mut client = Client::with_table();
    client.run_as_root(&[
        "CREATE TABLE lake.shop.t (s STRUCT<x INT, y INT>)",
        "ALTER DATABASE lake.shop SET ('rule.columns' = 'keep', 'rule.naming' = 'snake_case')",
    ]);
    client.done("POST", NAMESPACES, &json!({ "namespace": ["shop", "old"] }));
    for statement in [
        "CREATE TABLE lake.`shop.old`.Bad (a INT)",
        "CREATE TABLE lake.shop.u (s ARRAY<STRUCT<Bad INT>>)",
    ] {
        assert!(
            errors::RULE_VIOLATED.is(&client.harness.text(statement).unwrap_err()),
            "{statement}"
        );
    }
    let mut metadata = client.get(&format!("{TABLES}/t")).body["metadata"].clone();
    metadata["schemas"][0]["fields"][0]["type"]["fields"].as_array_mut().unwrap().pop();
    let file = format!("{LAKE}/less.json");
    client.harness.documents.put(&file, metadata.to_string());
    let register = json!({ "name": "t", "metadata-location": file, "overwrite": true });
    let refused = client.refused("POST", "/v1/lake/namespaces/shop/register", &register);
    assert!(refused.2.contains("column s.y must stay"), "{refused:?}");
}
