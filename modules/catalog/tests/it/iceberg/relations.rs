//! The relations of the database `quorate`.

use catalog_iceberg::state::removal::RECOVERABLE_US;
use quorate_guest::Value as Cell;
use serde_json::Value;

use super::client::{Client, LAKE, snapshot};

fn text(cell: &Cell) -> &str {
    match cell {
        Cell::Text(text) => text,
        other => panic!("{other:?}"),
    }
}

#[test]
fn tables_are_listed_until_their_files_can_be_deleted() {
    let mut client = Client::with_table();
    for number in 0..600 {
        client.create(&format!("t{number}"));
    }
    client.done("DELETE", "/v1/lake/namespaces/shop/tables/t0?purgeRequested=true", &Value::Null);
    client.pass(RECOVERABLE_US);
    client.done("DELETE", "/v1/lake/namespaces/shop/tables/t1", &Value::Null);
    let rows = client.harness.rows("quorate.warehouse_tables", &[]).unwrap();
    assert_eq!(rows.len(), 601);
    let state = |name: &str| {
        let row = rows.iter().find(|row| text(&row[1]) == name).unwrap();
        assert_eq!((text(&row[0]), text(&row[2])), ("lake", "TABLE"));
        assert!(text(&row[5]).starts_with(text(&row[4])), "{row:?}");
        text(&row[3]).to_owned()
    };
    assert_eq!(state("lake.shop.orders"), "LIVE");
    assert_eq!(state("lake.shop.t0"), "PURGED");
    assert_eq!(state("lake.shop.t1"), "DROPPED");
    let warehouses = client.harness.rows("quorate.warehouses", &[]).unwrap();
    assert_eq!((text(&warehouses[0][0]), text(&warehouses[0][1])), ("lake", LAKE));
}

#[test]
fn changes_tell_who_did_what() {
    let mut client = Client::with_table();
    client.append("orders", None, snapshot(1));
    let rows = client.harness.rows("quorate.changes", &[]).unwrap();
    let told = |row: &Vec<Cell>| [2, 4, 3].map(|at: usize| text(&row[at]).to_owned()).join(" ");
    assert_eq!(
        rows.iter().map(told).collect::<Vec<_>>(),
        [
            "root lake.shop.orders append",
            "root lake.shop.orders create table",
            "root lake.shop create namespace",
            "root lake create catalog",
        ]
    );
}
