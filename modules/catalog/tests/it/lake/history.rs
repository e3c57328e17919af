//! Tests of `quorate.changes`.

use super::{append, shop};
use crate::client::{Client, texts};

fn changes(client: &Client) -> Vec<Vec<String>> {
    texts(&client.harness.rows("quorate.changes", &[]).unwrap())
}

#[test]
fn what_fails_or_changes_nothing_adds_no_row() {
    let mut client = shop();
    let before = changes(&client);
    client.fail("DROP TABLE lake.shop.nothing");
    client.run("CREATE DATABASE IF NOT EXISTS lake.shop");
    client.run("SHOW CATALOGS");
    assert_eq!(changes(&client), before);
}

#[test]
fn each_change_of_any_catalog_is_listed_with_its_user_newest_first() {
    let mut client = shop();
    append(&mut client, 1);
    client.run("CREATE DATABASE d");
    client.run("CREATE TABLE d.t (a INT)");
    client.harness.time_us += 1_000_000;
    client.run("ALTER TABLE d.t ADD COLUMN b INT, COMMENT = 'x'");
    let rows = changes(&client);
    let actions: Vec<_> = rows.iter().rev().map(|row| format!("{} {}", row[3], row[4])).collect();
    assert_eq!(
        actions,
        [
            "create catalog lake",
            "create namespace lake.shop",
            "create table lake.shop.orders",
            "append lake.shop.orders",
            "create database default_catalog.d",
            "create table default_catalog.d.t",
            "alter table default_catalog.d.t",
        ]
    );
    let lsn = client.harness.lsn.to_string();
    assert_eq!(rows[0][..3], [lsn.as_str(), "2026-01-01 12:00:01", "root"]);
    assert_eq!(rows[0][5], r#"{"actions":["ADD COLUMN `b` int(11)","COMMENT = \"x\""]}"#);
    assert!(rows[3][5].contains(r#""added-rows":10"#), "{}", rows[3][5]);
}

#[test]
fn the_list_comes_in_pages_and_ends_at_a_wanted_lsn() {
    let mut client = Client::new();
    for number in 0..600 {
        client.run(&format!("ALTER DATABASE d SET ('a' = '{number}')"));
    }
    assert_eq!(changes(&client).len(), 601);
    let lsn = quorate_guest::Constraint {
        column: 0,
        operator: quorate_guest::Operator::Ge,
        value: quorate_guest::Value::UInt(595),
    };
    let last = client.harness.rows("quorate.changes", &[lsn]).unwrap();
    assert_eq!(last.len(), 7);
}

#[test]
fn a_renamed_database_gives_its_name_to_the_older_changes_of_its_tables() {
    let mut client = Client::new();
    client.run("CREATE TABLE d.t (a INT)");
    client.run("ALTER DATABASE d RENAME e");
    let name = quorate_guest::Constraint {
        column: 6,
        operator: quorate_guest::Operator::Eq,
        value: "default_catalog.e.t".into(),
    };
    let rows = texts(&client.harness.rows("quorate.changes", &[name]).unwrap());
    let names: Vec<_> = rows.iter().map(|row| [row[4].as_str(), row[6].as_str()]).collect();
    assert_eq!(names, [["default_catalog.d.t", "default_catalog.e.t"]]);
}
