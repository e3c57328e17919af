//! Tests of versions of the module and of its state.

use catalog::Catalog;
use quorate_guest::Machine;
use quorate_guest::testing::MemoryStore;

use crate::client::Client;

#[test]
fn states_of_other_schemas_are_refused() {
    let mut store = MemoryStore::default();
    for schema in [0, 10, 11, u32::MAX] {
        let failure = Catalog::migrate(&mut store, schema, None).unwrap_err();
        assert!(failure.message.contains(&format!("from schema {schema}")), "{failure}");
    }
}

#[test]
fn the_rows_of_the_second_to_ninth_schema_stay_as_they_are() {
    let mut store = Client::new().harness.store;
    let before = store.clone();
    assert_eq!(Catalog::migrate(&mut store, 2, None), Ok(None));
    assert_eq!(Catalog::migrate(&mut store, 3, None), Ok(None));
    assert_eq!(Catalog::migrate(&mut store, 4, None), Ok(None));
    assert_eq!(Catalog::migrate(&mut store, 5, None), Ok(None));
    assert_eq!(Catalog::migrate(&mut store, 6, None), Ok(None));
    assert_eq!(Catalog::migrate(&mut store, 7, None), Ok(None));
    assert_eq!(Catalog::migrate(&mut store, 8, None), Ok(None));
    assert_eq!(Catalog::migrate(&mut store, 9, None), Ok(None));
    assert!(store == before && Catalog::describe().migrates_from == [1, 2, 3, 4, 5, 6, 7, 8, 9]);
}

#[test]
fn requests_that_are_not_sql_are_refused() {
    assert_eq!(Client::empty().harness.bytes(b"x").unwrap_err().code, 1235);
}

#[test]
fn the_second_version_adds_one_relation() {
    let description = Catalog::describe();
    let added = description.relations.iter().any(|relation| relation.name.name == "table_summary");
    assert_eq!(description.schema, 10);
    let number = if cfg!(feature = "v2") { "2.0.0" } else { env!("CARGO_PKG_VERSION") };
    assert_eq!(description.version.split('+').next(), Some(number));
    assert_eq!(added, cfg!(feature = "v2"));
    if added {
        let mut client = Client::new();
        client.run("CREATE TABLE t (a INT, b INT)");
        assert_eq!(client.select("table_summary", &[(0, "d")]), [["d", "t", "2", "2"]]);
    }
}

#[test]
fn the_module_guards_its_objects_itself() {
    assert!(Catalog::describe().guarded);
}
