//! Tests of SQL on Iceberg catalogs.

mod catalogs;
mod columns;
mod databases;
mod duties;
mod guards;
mod history;
mod relations;
mod rules;
mod script;
mod seams;
mod shown;
mod spark;
mod tables;
mod views;
mod webhooks;

use quorate_guest::{Body, HttpRequest, Machine};
use serde_json::{Value, json};

use crate::client::Client;

/// The statement that creates the catalog `lake`.
const CREATE: &str = "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', \
                      'iceberg.catalog.warehouse' = 's3://bucket/lake/')";

/// Returns a client with the catalog `lake`.
fn lake() -> Client {
    let mut client = Client::empty();
    client.run(CREATE);
    client
}

/// Returns a client with the table `lake.shop.orders`.
fn shop() -> Client {
    let mut client = lake();
    client.run("CREATE DATABASE lake.shop");
    client.run(
        "CREATE TABLE lake.shop.orders (id BIGINT NOT NULL COMMENT 'the id', placed DATETIME, \
         total DECIMAL(12, 2)) COMMENT 'all orders' PARTITION BY day(placed), bucket(id, 16)",
    );
    client
}

/// Sends a request as a client of Iceberg's REST protocol, and returns status and body.
fn rest(client: &mut Client<impl Machine>, method: &str, path: &str, body: &str) -> (u16, String) {
    let request = HttpRequest {
        method: method.into(),
        path: path.into(),
        body: body.into(),
        ..HttpRequest::default()
    };
    let answer = client.harness.http(&request);
    let body = client.harness.body(&answer);
    (answer.status, String::from_utf8(body).unwrap())
}

/// Sends a request below the namespace `shop` that must succeed.
fn post(client: &mut Client, path: &str, body: &Value) {
    let path = format!("/v1/lake/namespaces/shop/{path}");
    let (status, answer) = rest(client, "POST", &path, &body.to_string());
    assert_eq!(status, 200, "{body}: {answer}");
}

/// Returns the metadata of a table in `lake.shop`, as engines get it.
fn metadata(client: &mut Client, table: &str) -> Value {
    let (status, body) =
        rest(client, "GET", &format!("/v1/lake/namespaces/shop/tables/{table}"), "");
    assert_eq!(status, 200, "{body}");
    serde_json::from_str::<Value>(&body).unwrap()["metadata"].take()
}

/// Creates a view in `lake.shop`, as Spark does.
fn create_view(client: &mut Client, name: &str, query: &str) {
    let field = json!({"id": 1, "name": "id", "required": false, "type": "long"});
    let query = json!({"type": "sql", "sql": query, "dialect": "spark"});
    let view = json!({"name": name, "schema": {"type": "struct", "fields": [field]},
        "view-version": {"version-id": 1, "timestamp-ms": 1, "schema-id": 0, "summary": {},
        "default-namespace": ["shop"], "representations": [query]}});
    post(client, "views", &view);
}

/// Commits a snapshot with 10 new rows to `lake.shop.orders`. Ids begin with 1.
fn append(client: &mut Client<impl Machine>, id: i64) {
    let parent =
        if id > 1 { format!(r#""parent-snapshot-id":{},"#, id - 1) } else { String::new() };
    let total = id * 10;
    let body = format!(
        r#"{{"requirements":[],"updates":[{{"action":"add-snapshot","snapshot":{{
        "snapshot-id":{id},{parent}"sequence-number":{id},"timestamp-ms":{},"schema-id":0,
        "manifest-list":"s3://bucket/lake/{id}.avro","summary":{{"operation":"append",
        "added-records":"10","total-records":"{total}","total-data-files":"{id}"}}}}}},
        {{"action":"set-snapshot-ref","ref-name":"main","type":"branch","snapshot-id":{id}}}]}}"#,
        1_767_268_800_000_i64 + id * 1000
    );
    let (status, answer) = rest(client, "POST", "/v1/lake/namespaces/shop/tables/orders", &body);
    assert_eq!(status, 200, "{answer}");
}

/// Returns the message of a statement that must fail with 1235.
fn unsupported(client: &mut Client, statement: &str) -> String {
    let failure = client.fail(statement);
    assert_eq!(failure.code, 1235, "{statement}: {failure}");
    failure.message
}

#[test]
fn clients_of_iceberg_see_what_sql_creates_and_the_reverse() {
    let mut client = shop();
    let (status, body) = rest(&mut client, "GET", "/v1/lake/namespaces/shop/tables/orders", "");
    assert_eq!(status, 200);
    for part in
        [r#""transform":"day""#, r#""transform":"bucket[16]""#, r#""type":"decimal(12, 2)""#]
    {
        assert!(body.contains(part), "{part} in {body}");
    }
    let table = r#"{"name":"users","schema":{"type":"struct","fields":[
        {"id":1,"name":"id","required":true,"type":"uuid"},
        {"id":2,"name":"tags","required":false,"type":{"type":"list","element-id":3,
        "element":"string","element-required":false}}]}}"#;
    let (status, body) = rest(&mut client, "POST", "/v1/lake/namespaces/shop/tables", table);
    assert_eq!(status, 200, "{body}");
    assert_eq!(client.column("SHOW TABLES FROM lake.shop", 0), ["orders", "users"]);
    assert_eq!(
        client.rows("DESC lake.shop.users"),
        [
            ["id", "varbinary", "NO", "false", "NULL", ""],
            ["tags", "array<string>", "YES", "false", "NULL", ""]
        ]
    );
    client.check();
    client.harness.assert_replays();
}

#[test]
fn statements_that_need_no_document_work_while_the_warehouse_is_away() {
    let mut client = shop();
    let locations: Vec<String> =
        client.harness.documents.iter().map(|(location, _)| location.to_owned()).collect();
    locations.iter().for_each(|location| client.harness.documents.remove(location));
    assert_eq!(client.column("SHOW TABLES FROM lake.shop", 0), ["orders"]);
    assert_eq!(client.rows("DESC lake.shop.orders").len(), 3);
    let columns = client.create_table("lake.shop.orders");
    assert!(
        columns.contains("`total` decimal(12, 2)") && columns.contains("incomplete"),
        "{columns}"
    );
    client.run("ALTER TABLE lake.shop.orders RENAME old");
    client.run("DROP TABLE lake.shop.old");
    client.run("RECOVER TABLE lake.shop.old");
    let failure = client.fail("ALTER TABLE lake.shop.old ADD COLUMN note STRING");
    assert!(failure.message.contains("s3://bucket/lake"), "{failure}");
    client.run("CREATE DATABASE d");
    client.run("CREATE TABLE d.t (a INT)");
}

/// Returns whether a statement answers with rows.
fn has_rows(client: &mut Client, statement: &str) -> bool {
    matches!(client.run(statement).body, Body::Rows(_))
}
