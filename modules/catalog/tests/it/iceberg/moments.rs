//! Tags, the retention, and reading a catalog as it was.

use catalog_shared::keys::tag;
use quorate_guest::{Body, Evaluation, ReadStore, Request};
use serde_json::{Value, json};

use super::client::{Client, DAY_US, JACK, ORDERS, TABLES, append, request, set, update};

mod bytes;
mod fence;
mod keeping;
mod model;

const RETAIN: &str = "ALTER CATALOG lake SET ('history.retention' = '7d')";
const TAG: &str = "CREATE TAG t ON CATALOG lake";
const UNTAG: &str = "DROP TAG t ON CATALOG lake";

/// Returns the path of a table in `shop` at a moment.
fn at(moment: &str, table: &str) -> String {
    format!("/v1/lake@{moment}/namespaces/shop/tables/{table}")
}

/// Returns a client whose table `orders` has the snapshots 1 to `last`.
fn with_snapshots(last: i64) -> Client {
    let mut client = Client::with_table();
    grow(&mut client, 1..=last);
    client
}

fn grow(client: &mut Client, ids: std::ops::RangeInclusive<i64>) {
    for id in ids {
        client.done("POST", ORDERS, &append(Some(id - 1).filter(|parent| *parent > 0), id));
    }
}

fn metadata(client: &mut Client, path: &str) -> Value {
    client.done("GET", path, &Value::Null).body["metadata"].take()
}

/// Returns the metadata of the present as a moment shows it.
fn fenced(mut table: Value) -> Value {
    table["location"] = format!("{}/quorate-moment", table["location"].as_str().unwrap()).into();
    table["properties"]["gc.enabled"] = "false".into();
    table
}

fn snapshots(metadata: &Value) -> Vec<i64> {
    let all = metadata["snapshots"].as_array().unwrap();
    all.iter().map(|one| one["snapshot-id"].as_i64().unwrap()).collect()
}

/// Returns the answer to a statement as a text.
fn shown(client: &mut Client, statement: &str) -> String {
    match client.harness.text(statement).unwrap().body {
        Body::Rows(rows) => format!("{:?}", rows.rows),
        other => panic!("{other:?}"),
    }
}

fn rows_of_moments(client: &Client) -> usize {
    client.harness.store.scan(&[tag::JOURNALS], &[tag::DOCUMENT_PARTS + 1], false, 1000).pairs.len()
}

#[test]
fn a_tag_shows_no_later_snapshot_column_or_property() {
    let mut client = with_snapshots(2);
    let mut before = fenced(metadata(&mut client, ORDERS));
    client.run_as_root(&[TAG]);
    assert_eq!(metadata(&mut client, &at("t", "orders")), before);
    client.pass(DAY_US);
    grow(&mut client, 3..=4);
    client.done("POST", ORDERS, &set(json!({ "owner": "ann", "format-version": "3" })));
    client.run_as_root(&["ALTER TABLE lake.shop.orders DROP COLUMN name"]);
    before["metadata-log"] = json!([]);
    assert_eq!(metadata(&mut client, &at("t", "orders")), before);
    assert_eq!(snapshots(&metadata(&mut client, &at("t", "orders?snapshots=refs"))), [2]);

    let (then, now) = (client.get(&at("t", "orders")), client.get(ORDERS));
    assert_ne!(then.text("/metadata-location"), now.text("/metadata-location"));
    assert_ne!(then.header("etag"), now.header("etag"));
    let known = [("if-none-match", then.header("etag").unwrap())];
    assert_eq!(client.send(&request("GET", &at("t", "orders"), &Value::Null, &known)).status, 304);
    client.check();
}

#[test]
fn sql_reads_a_moment_as_a_catalog() {
    let mut client = with_snapshots(1);
    client.run_as_root(&[RETAIN, TAG]);
    client.pass(1_000_000);
    grow(&mut client, 2..=2);
    client.run_as_root(&[
        "ALTER TABLE lake.shop.orders DROP COLUMN name",
        "DROP DATABASE lake.shop FORCE",
    ]);
    for moment in ["`lake@t`", "`lake@2026-01-01T12:00:00.5Z`"] {
        assert!(shown(&mut client, &format!("SHOW DATABASES FROM {moment}")).contains("shop"));
        assert!(shown(&mut client, &format!("DESC {moment}.shop.orders")).contains("\"name\""));
        client.run_as_root(&[&format!("SET CATALOG {moment}"), "USE shop"]);
        assert!(shown(&mut client, "SHOW TABLES").contains("orders"));
        assert!(shown(&mut client, "SHOW CREATE TABLE orders").contains("`name`"));
        assert!(shown(&mut client, "SHOW TAGS").contains("2026-01-01 12:00:00"));
        for write in
            ["DROP TABLE orders", "CREATE DATABASE d", "GRANT DROP ON ALL DATABASES TO jack"]
        {
            assert!(client.sql_refused(write).contains("can only be read"), "{write}");
        }
    }
    assert_eq!(client.harness.rows("lake@t.shop.orders$snapshots", &[]).unwrap().len(), 1);
    let noon = || "2026-01-01 12:00:00".into();
    let row = ["lake".into(), "7d".into(), noon(), quorate_guest::Value::UInt(1), noon()];
    assert_eq!(client.harness.rows("quorate.history", &[]).unwrap(), [row]);
}

#[test]
fn a_prefix_stays_with_its_moment_and_only_reads() {
    let mut client = with_snapshots(1);
    client.run_as_root(&[TAG]);
    let config = client.get("/v1/config?warehouse=lake%40t");
    let prefix = config.text("/overrides/prefix");
    assert_eq!(prefix, format!("lake-at-1-{}-t", client.harness.lsn));
    assert!(!config.body["endpoints"].to_string().contains("DELETE"));
    let path = format!("/v1/{prefix}/namespaces/shop/tables/orders");
    grow(&mut client, 2..=2);
    assert_eq!(snapshots(&metadata(&mut client, &path)), [1]);
    for (method, body) in [("POST", append(Some(2), 3)), ("DELETE", Value::Null)] {
        let (status, _, message) = client.refused(method, &path, &body);
        assert!(status == 403 && message.contains("can only be read"), "{message}");
    }
    client.run_as_root(&[UNTAG]);
    assert!(client.refused("GET", &path, &Value::Null).2.contains("no such tag"));
    client.run_as_root(&[TAG]);
    assert!(client.refused("GET", &path, &Value::Null).2.contains("another point in time now"));
}

#[test]
fn a_relation_shows_the_newest_state_at_a_time_after_the_last_entry() {
    let mut client = with_snapshots(1);
    let later = "lake@2026-01-02.shop.orders$snapshots";
    let refusal = client.harness.rows(later, &[]).unwrap_err().message;
    assert!(refusal.contains("only tagged points in time"), "{refusal}");
    client.run_as_root(&[RETAIN]);
    grow(&mut client, 2..=2);
    assert_eq!(client.harness.rows(later, &[]).unwrap().len(), 2);
}

#[test]
fn a_moment_exists_only_while_it_is_retained() {
    let mut client = with_snapshots(1);
    let why = |client: &mut Client, moment: &str| {
        let path = format!("/v1/config?warehouse=lake@{moment}");
        client.refused("GET", &path, &Value::Null).2
    };
    assert!(why(&mut client, "1:2").contains("only tagged points in time"));
    client.pass(DAY_US);
    client.run_as_root(&[RETAIN]);
    let position = format!("1:{}", client.harness.lsn);
    for (moment, reason) in [
        ("2026-01-02", "before the retention"),
        ("1:2", "before the retention"),
        ("2026-01-03", "in the future"),
        ("1:999", "in the future"),
        ("7:1", "not in the history"),
        ("4711", "Invalid point in time"),
        ("", "Invalid point in time"),
    ] {
        assert!(why(&mut client, moment).contains(reason), "{moment}");
    }
    for id in 2..=4 {
        client.pass(2 * DAY_US);
        grow(&mut client, id..=id);
    }
    for (moment, last) in [("2026-01-03", 1), ("2026-01-04T12:00:00Z", 2), ("2026-01-08", 3)] {
        assert_eq!(metadata(&mut client, &at(moment, "orders"))["current-snapshot-id"], last);
    }
    client.run_as_root(&["CREATE TAG t ON CATALOG lake AS OF '2026-01-05'"]);
    client.harness.time_us += 6 * DAY_US;
    client.run_as_root(&["ALTER CATALOG lake SET ('history.retention' = '30d')"]);
    for moment in ["2026-01-03", &position] {
        assert!(why(&mut client, moment).contains("before the retention"), "{moment}");
    }
    client.pass(40 * DAY_US);
    assert_eq!(client.harness.store.jobs().count(), 0);
    assert_eq!(snapshots(&metadata(&mut client, &at("t", "orders"))), [1, 2]);
    client.check();
}

#[test]
fn wrong_statements_change_nothing() {
    let mut client = Client::new();
    client.run_as_root(&[TAG, "CREATE TAG IF NOT EXISTS t ON CATALOG lake"]);
    client.run_as_root(&["DROP TAG IF EXISTS u ON CATALOG lake"]);
    for (statement, reason) in [
        ("ALTER CATALOG lake SET ('history.retention' = '1h')", "running writers"),
        (TAG, "already exists"),
        ("CREATE TAG `1:2` ON CATALOG lake", "Incorrect tag name"),
        ("CREATE TAG u ON CATALOG lake AS OF 'v'", "no such tag"),
        ("CREATE TAG u ON CATALOG default_catalog", "has no points in time"),
        ("CREATE TAG u ON CATALOG `lake@t`", "can only be read"),
        ("DROP TAG u ON CATALOG lake", "Unknown tag"),
        ("DROP CATALOG lake", "has tags"),
        ("ERASE TABLE lake.shop.orders FROM HISTORY", "doesn't exist"),
    ] {
        let message = client.sql_refused(statement);
        assert!(message.contains(reason), "{statement}: {message}");
    }
    let changes = format!("{:?}", client.harness.rows("quorate.changes", &[]).unwrap());
    assert!(changes.contains("create tag") && changes.contains("lake@t"), "{changes}");
    client.run_as_root(&["DROP CATALOG lake FORCE"]);
    client.pass(0);
    assert_eq!(rows_of_moments(&client), 0);
}

#[test]
fn the_privileges_of_today_count_and_keys_only_read() {
    let mut client = with_snapshots(1);
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')",
        "CREATE DATABASE lake.secret",
        TAG,
        "SET CATALOG lake",
        "GRANT SELECT, INSERT ON ALL TABLES IN DATABASE shop TO jack",
    ]);
    let keys = |client: &mut Client| {
        client.log_in(JACK);
        client.get(&at("t", "orders/credentials")).body["storage-credentials"].to_string()
    };
    assert!(keys(&mut client).contains("\"read "));
    for statement in [UNTAG, RETAIN, "ERASE TABLE shop.orders FROM HISTORY"] {
        assert!(client.sql_refused(statement).contains("Access denied"), "{statement}");
    }
    client.run_as_root(&[]);
    let name = |namespace| json!({ "namespace": [namespace], "name": "orders" });
    let rename = json!({ "source": name("shop"), "destination": name("secret") });
    client.done("POST", "/v1/lake/tables/rename", &rename);
    assert_eq!(keys(&mut client), "null");
    client
        .run_as_root(&["GRANT SELECT ON TABLE secret.orders TO jack", "DROP TABLE secret.orders"]);
    client.pass(5 * DAY_US);
    assert!(keys(&mut client).contains("\"read "));
}

#[test]
fn a_catalog_without_history_writes_nothing_more_and_a_tag_little() {
    let mut client = with_snapshots(3);
    assert_eq!(rows_of_moments(&client), 0);
    client.run_as_root(&[TAG]);
    assert_eq!(rows_of_moments(&client), 3);
    grow(&mut client, 4..=9);
    client.pass(60_000_000);
    assert_eq!(client.harness.store.jobs().count(), 0);
    assert_eq!(rows_of_moments(&client), 7);
}

#[test]
fn a_commit_is_evaluated_again_if_the_history_has_changed_meanwhile() {
    let mut client = with_snapshots(2);
    let expiry = update(json!({ "action": "remove-snapshots", "snapshot-ids": [1] }));
    for (body, statement) in [(append(Some(2), 3), RETAIN), (expiry, TAG)] {
        let writing = client.evaluate(&request("POST", ORDERS, &body, &[]));
        client.run_as_root(&[statement]);
        assert_eq!(client.write(&writing).status, 409, "{statement}");
    }
    // An append removes nothing, so no tag is in its way.
    let writing = client.evaluate(&request("POST", ORDERS, &append(Some(2), 3), &[]));
    let Ok(Evaluation::Write(untag)) = client.harness.evaluate(Request::Text(UNTAG)) else {
        panic!("the tag exists");
    };
    client.harness.write(&untag).unwrap();
    assert_eq!(client.write(&writing).status, 200);
}

#[test]
fn a_catalog_of_an_earlier_release_keeps_its_name_and_properties() {
    let mut client = with_snapshots(1);
    client.create_warehouse("lake@t", "s3://bucket/other", &[]);
    client.done("POST", "/v1/lake@t/namespaces", &json!({ "namespace": ["own"] }));
    let mut lake = catalog_iceberg::state::keys::warehouse(&client.harness.store, "lake").unwrap();
    lake.properties.insert("history.retention".to_owned(), "for ever".to_owned());
    catalog_iceberg::state::keys::WAREHOUSES.put(&mut client.harness.store, &lake.id, &lake);
    client.harness.evaluate(Request::Text("ALTER CATALOG lake SET ('comment' = 'old')")).unwrap();
    client.done("GET", TABLES, &Value::Null);
    assert_eq!(rows_of_moments(&client), 0);
}

#[test]
fn the_name_of_a_tag_may_look_like_a_prefix() {
    let mut client = with_snapshots(1);
    client.run_as_root(&["CREATE TAG `close-at-2026-12` ON CATALOG lake"]);
    grow(&mut client, 2..=2);
    let config = client.done("GET", "/v1/config?warehouse=lake@close-at-2026-12", &Value::Null);
    let path = format!("/v1/{}/namespaces/shop/tables/orders", config.text("/overrides/prefix"));
    assert_eq!(snapshots(&metadata(&mut client, &path)), [1]);
}

#[test]
fn an_erasure_warns_of_deleted_rows_and_succeeds_without_the_metadata_file() {
    let mut client = Client::with_table();
    let erase = |client: &mut Client| {
        let reply = client.harness.text("ERASE TABLE lake.shop.orders FROM HISTORY").unwrap();
        reply.warnings.into_iter().map(|warning| warning.message).collect::<String>()
    };
    assert_eq!(erase(&mut client), "");

    let mut deletion = append(None, 1);
    deletion["updates"][0]["snapshot"]["summary"]["operation"] = "delete".into();
    client.done("POST", ORDERS, &deletion);
    assert!(erase(&mut client).contains("rewrite_data_files(rewrite_all => true)"));

    let location = client.pointer();
    client.harness.documents.remove(&location);
    assert!(erase(&mut client).contains("cannot be read"));
}
