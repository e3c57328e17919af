//! Tables and databases that were dropped, created or renamed since the moment.

use super::{CATALOG, DAY_US, TABLE, tagged, texts, warnings};
use crate::iceberg::client::Client;

const SHOP: &str = "RESTORE DATABASE lake.shop TO 'm'";

/// Runs a restore that must lead to the moment `m`, and undoes it.
fn there_and_back(client: &mut Client, statement: &str) {
    let before = client.content("lake");
    let restored = client.sql(statement);
    assert_eq!(client.content("lake"), client.content("lake@m"), "{statement}");
    client.undo(&restored);
    assert_eq!(client.content("lake"), before, "{statement}");
    client.check();
}

#[test]
fn a_purged_table_comes_back_after_its_day_and_its_successor_can_be_recovered() {
    let mut client = tagged();
    client.write_rows("shop.orders");
    client.sql("DROP TABLE lake.shop.orders FORCE");
    client.create("orders");
    client.pass(200 * DAY_US);
    there_and_back(&mut client, TABLE);
    client.sql(TABLE);
    let bin = texts(&client.sql("SHOW CATALOG RECYCLE BIN"));
    assert_eq!((bin.len(), &*bin[0][0], &*bin[0][7]), (1, "orders", "false"));
}

#[test]
fn a_dropped_database_comes_back_with_those_in_it() {
    let mut client = Client::with_table();
    client.sql("CREATE DATABASE lake.`shop.eu` PROPERTIES ('note' = 'x')");
    client.sql("CREATE TABLE lake.`shop.eu`.t (a INT)");
    client.sql("CREATE TAG m ON CATALOG lake");
    client.sql("DROP DATABASE lake.shop FORCE");
    there_and_back(&mut client, SHOP);
    client.sql("CREATE DATABASE lake.shop");
    there_and_back(&mut client, CATALOG);
    client.sql("DROP DATABASE lake.shop");
    client.sql("RESTORE TABLE lake.`shop.eu`.t TO 'm'");
    assert_eq!(
        Vec::from_iter(client.content("lake").into_keys()),
        ["shop", "shop.eu", "shop.eu.t"]
    );
}

#[test]
fn swapped_names_go_back() {
    let mut client = Client::with_table();
    client.create("next");
    client.sql("CREATE TAG m ON CATALOG lake");
    for (from, to) in [("orders", "old"), ("next", "orders"), ("old", "next")] {
        client.rename(&format!("shop.{from}"), &format!("shop.{to}"));
    }
    client.write_rows("shop.next");
    for statement in [TABLE, SHOP] {
        there_and_back(&mut client, statement);
    }
    client.write_rows("shop.orders");
    client.sql(TABLE);
    assert_eq!(client.table("shop.next")["current-snapshot-id"], 10);
}

#[test]
fn a_table_that_the_statement_does_not_name_keeps_its_name() {
    let mut client = tagged();
    client.rename("shop.orders", "shop.old");
    client.create("orders");
    let message = client.sql_refused("RESTORE TABLE lake.shop.old TO 'm'");
    assert!(message.contains("another table or view has that name now"), "{message}");
    there_and_back(&mut client, TABLE);
}

#[test]
fn a_database_is_not_restored_while_a_table_has_crossed_its_border() {
    let mut client = Client::with_table();
    client.sql("CREATE DATABASE lake.attic");
    client.sql("CREATE TAG m ON CATALOG lake");
    client.rename("shop.orders", "attic.orders");
    assert!(client.sql_refused(SHOP).contains("has moved out of shop and is attic.orders now"));
    assert!(client.sql_refused("RESTORE DATABASE lake.attic TO 'm'").contains("moved into attic"));
    there_and_back(&mut client, TABLE);
    client.sql("DROP TABLE lake.attic.orders");
    there_and_back(&mut client, SHOP);
}

#[test]
fn other_databases_stay_as_they_are() {
    let mut client = tagged();
    client.sql("CREATE DATABASE lake.shops");
    client.sql("CREATE TABLE lake.shops.t (a INT)");
    client.write_rows("shop.orders");
    assert_eq!(texts(&client.sql(SHOP))[0][0], "1");
    assert!(client.content("lake").contains_key("shops.t"));
}

#[test]
fn an_erased_table_is_neither_restored_nor_dropped() {
    let mut client = tagged();
    client.write_rows("shop.orders");
    client.create("young");
    client.sql("ERASE TABLE lake.shop.orders FROM HISTORY");
    assert!(client.sql_refused(TABLE).ends_with("it was erased from the history"));
    assert!(warnings(&client.sql(CATALOG))[0].starts_with("shop.orders: it stays as it is now"));
    assert_eq!(client.table("shop.orders")["current-snapshot-id"], 20);
    client.sql("DROP TABLE lake.shop.orders");
    assert_eq!(texts(&client.sql(CATALOG))[0][0], "0");
}
