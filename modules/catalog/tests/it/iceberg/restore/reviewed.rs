//! `RESTORE .. IF VERSION` discards nothing that its plan has not shown.

use quorate_guest::errors;

use super::steps::{MINUTE_US, many};
use super::{CATALOG, TABLE, tagged, texts};
use crate::iceberg::client::Client;

const DATABASE: &str = "RESTORE DATABASE lake.shop TO 'm'";
const WHOLE: &str = "ALTER CATALOG lake SET ('restore.step-size' = '0')";
const SINGLY: &str = "ALTER CATALOG lake SET ('restore.step-size' = '1')";
const RETAIN: &str = "ALTER CATALOG lake SET ('history.retention' = '7d')";

/// Returns the statement with the version of its present plan.
fn reviewed(client: &mut Client, statement: &str) -> String {
    let plan = texts(&client.sql(&format!("EXPLAIN {statement}")));
    format!("{statement} IF VERSION '{}'", plan[0][7])
}

#[track_caller]
fn assert_outdated(client: &mut Client, statement: &str, object: &str) {
    let before = client.content("lake");
    let failure = client.harness.text_to_end(statement).expect_err(statement);
    assert!(errors::CONFLICT.is(&failure) && failure.message.contains(object), "{failure}");
    assert_eq!(client.content("lake"), before);
}

#[test]
fn each_later_change_of_what_a_restore_would_overwrite_stops_it() {
    for setting in [WHOLE, SINGLY, RETAIN] {
        for (change, object) in [
            ("ALTER TABLE lake.shop.t0 ADD COLUMN note STRING", "shop.t0"),
            ("ALTER TABLE lake.shop.orders ADD COLUMN note STRING", "shop.orders"),
            ("ALTER TABLE lake.shop.t1 RENAME other", "shop.t1"),
            ("DROP TABLE lake.shop.t1", "shop.t1"),
            ("CREATE TABLE lake.shop.young (id INT)", "shop.young"),
            ("CREATE DATABASE lake.young", "database young"),
            ("ALTER DATABASE lake.shop SET ('note' = 'second')", "database shop"),
        ] {
            let mut client = many(2);
            client.sql(setting);
            client.sql("ALTER DATABASE lake.shop SET ('note' = 'first')");
            let restore = reviewed(&mut client, CATALOG);
            client.sql(change);
            // Without a retention, a job removes the undo rows that the tag does not need.
            client.pass(2 * MINUTE_US);
            assert_outdated(&mut client, &restore, object);

            let restore = reviewed(&mut client, CATALOG);
            client.sql(&restore);
            assert_eq!(client.content("lake"), client.content("lake@m"));
        }
    }
}

#[test]
fn changes_outside_of_a_restore_do_not_stop_it() {
    for (setting, statement) in [(WHOLE, TABLE), (WHOLE, DATABASE), (SINGLY, DATABASE)] {
        let mut client = many(2);
        client.sql(setting);
        client.sql("ALTER DATABASE lake.shop SET ('note' = 'first')");
        client.write_rows("shop.orders");
        let restore = reviewed(&mut client, statement);
        client.sql("CREATE DATABASE lake.other");
        client.sql("CREATE TABLE lake.other.t (id INT)");
        client.pass(2 * MINUTE_US);
        client.sql(&restore);
        assert_eq!(client.content("lake")["shop.orders"], client.content("lake@m")["shop.orders"]);
        client.check();
    }
}

#[test]
fn a_commit_between_the_evaluation_and_the_command_stays() {
    let mut client = tagged();
    client.write_rows("shop.orders");
    let restore = reviewed(&mut client, TABLE);
    let writing = client.prepared(&restore);
    client.write_rows("shop.orders");
    assert!(errors::CONFLICT.is(&client.harness.write(&writing).unwrap_err()));
    assert_outdated(&mut client, &restore, "shop.orders");
    assert_outdated(&mut client, &format!("EXPLAIN {restore}"), "shop.orders");
}

#[test]
fn a_resumed_restore_keeps_its_condition() {
    for (tables, setting) in [(130, WHOLE), (3, SINGLY)] {
        let mut client = many(tables);
        client.sql(setting);
        let restore = reviewed(&mut client, CATALOG);
        let resume = client.step(&restore);
        // The lock of a large restore gives way to the writer, and the restore begins again.
        client.pass(MINUTE_US);
        client.write_rows("shop.t0");
        assert_outdated(&mut client, &resume, "shop.t0");
    }
}

#[test]
fn a_tag_that_was_made_again_is_not_the_reviewed_one() {
    let mut client = tagged();
    client.write_rows("shop.orders");
    let restore = reviewed(&mut client, TABLE);
    client.sql("DROP TAG m ON CATALOG lake");
    client.sql("CREATE TAG m ON CATALOG lake");
    assert_outdated(&mut client, &restore, "tag m");
}

#[test]
fn a_condition_needs_a_version_of_this_catalog() {
    let mut client = tagged();
    for version in ["", "7", "1:999999", "9:1"] {
        let message = client.sql_refused(&format!("{TABLE} IF VERSION '{version}'"));
        assert!(message.contains("the column Version of EXPLAIN RESTORE"), "{message}");
    }
}

#[test]
fn the_event_of_a_restore_has_its_undo_which_takes_a_condition_too() {
    for setting in [WHOLE, SINGLY] {
        let mut client = many(2);
        client.sql(setting);
        let before = client.content("lake");
        client.sql(DATABASE);
        let events = client.harness.events.iter();
        let mut told =
            events.map(|event| serde_json::from_slice::<serde_json::Value>(&event.body).unwrap());
        let event = told.find(|body| body["action"] == "restore database").unwrap();
        let undo = reviewed(&mut client, event["undo"].as_str().unwrap());
        client.sql(&undo);
        assert_eq!(client.content("lake"), before);
    }
}
