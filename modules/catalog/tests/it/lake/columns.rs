//! Tests that columns are shown whole, or with a remark that they are not.

use serde_json::{Value, json};

use super::{append, metadata, post, shop};
use crate::client::{Client, equals, texts};

/// Returns the rows of a table in `information_schema.columns`.
fn relation(client: &Client, table: &str) -> Vec<Vec<String>> {
    let wanted = [equals(1, "shop"), equals(2, table)];
    texts(&client.harness.rows("lake.information_schema.columns", &wanted).unwrap())
}

/// Creates the table `orders` anew, with optional columns that have these names and comments.
fn with_columns(columns: impl Iterator<Item = (String, String)>) -> Client {
    let mut client = shop();
    client.run("USE lake.shop");
    client.run("DROP TABLE orders");
    let field = |(id, (name, doc)): (i32, (String, String))| json!({"id": id, "name": name, "doc": doc, "required": false, "type": "int"});
    let fields: Value = (1..).zip(columns).map(field).collect();
    post(
        &mut client,
        "tables",
        &json!({"name": "orders", "schema": {"type": "struct", "fields": fields}}),
    );
    client
}

fn remove_documents(client: &mut Client) {
    let documents = &mut client.harness.documents;
    let locations: Vec<_> = documents.iter().map(|(location, _)| location.to_owned()).collect();
    locations.iter().for_each(|location| documents.remove(location));
}

#[test]
fn keys_and_defaults_are_shown_without_the_document() {
    let mut client = shop();
    client.run(
        "CREATE TABLE lake.shop.t (a INT NOT NULL, b STRING DEFAULT 'x', c INT DEFAULT 2 INITIAL 1) \
         PRIMARY KEY (a) PROPERTIES ('format-version' = '3')",
    );
    assert_eq!(relation(&client, "t")[0][16], "PRI");
    assert_eq!(client.column("DESC lake.shop.t", 3), ["true", "false", "false"]);
    let mut schema = metadata(&mut client, "t")["schemas"][0].take();
    schema["identifier-field-ids"] = json!([]);
    let updates = json!([{"action": "add-schema", "schema": schema},
        {"action": "set-current-schema", "schema-id": -1}]);
    post(&mut client, "tables/t", &json!({"updates": updates}));
    remove_documents(&mut client);
    assert_eq!(client.column("SHOW COLUMNS FROM lake.shop.t", 3), ["NO"; 3]);
    assert_eq!(client.column("DESC lake.shop.t", 4), ["NULL", "x", "2"]);
    assert_eq!(relation(&client, "t")[2][5], "2");
    assert!(client.run("DESC lake.shop.t").warnings.is_empty());
}

#[test]
fn comments_that_the_state_cannot_hold_are_marked_in_the_relation() {
    let long = "x".repeat(70_000);
    let mut client = with_columns((0..100).map(|at| (format!("c{at}"), long.clone())));
    let row = &relation(&client, "orders")[0];
    assert_eq!(row[19], format!("{}...", &long[..256]));
    assert!(row[17].starts_with("incomplete: comments"), "{}", row[17]);
    assert!(client.column("SHOW FULL COLUMNS FROM orders", 8).iter().all(|own| *own == long));
    remove_documents(&mut client);
    assert!(client.run("DESC orders").warnings[0].message.contains("is gone"));
}

#[test]
fn a_table_with_fifty_thousand_irregular_names_can_be_used() {
    let name = |at: u128| {
        format!("c{:032x}", (at + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835))
    };
    let mut client = with_columns((0..50_000).map(|at| (name(at), String::new())));
    append(&mut client, 1);
    client.run(&format!("ALTER TABLE orders RENAME COLUMN {} TO last", name(49_999)));
    assert_eq!(metadata(&mut client, "orders")["schemas"][1]["fields"][49_999]["name"], "last");
    let names = client.column("DESC orders", 0);
    assert_eq!((names.len(), names[49_999].as_str()), (50_000, "last"));
    assert!(client.create_table("orders").contains("`last` int(11)"));
    let rows = relation(&client, "orders");
    let remark = format!("incomplete: only {} of 50000 columns; see SHOW COLUMNS", rows.len());
    assert!(!rows.is_empty() && rows.iter().all(|row| row[17] == remark), "{:?}", rows[0]);
    client.check();
}
