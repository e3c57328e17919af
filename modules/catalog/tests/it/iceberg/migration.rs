//! States of schema 1, which has no owners of folders.

use catalog::Catalog;
use catalog_iceberg::state::keys::{
    DEFINITIONS, FOLDER_OWNERS, FOLDERS, NAMESPACES, OBJECTS, OWNERS,
};
use catalog_iceberg::state::maintenance::model::SWITCHES;
use catalog_shared::keys::{Tail, tag};
use quorate_guest::{
    Context, Description, Document, Evaluation, Failure, Machine, ReadStore, Reply, Request,
    Session, WriteStore,
};
use serde_json::{Value, json};

use super::client::{Client, LAKE, NAMESPACES as CREATE, ORDERS, TABLES, placed, set, snapshot};
use super::folders::opened;

/// A module whose command leaves the switches of maintenance as an earlier release has stored them.
/// With `IS_FIRST`, its migration leaves the rows that the catalog 1.0.0 has for the same tables.
pub struct EarlierCatalog<const IS_FIRST: bool>;

impl<const IS_FIRST: bool> Machine for EarlierCatalog<IS_FIRST> {
    type Command = u8;

    fn describe() -> Description {
        if !IS_FIRST {
            return Catalog::describe();
        }
        Description {
            schema: 1,
            migrates_from: vec![10],
            serves: Vec::new(),
            ..Catalog::describe()
        }
    }

    fn evaluate(
        _: &Session,
        _: &Context,
        _: &dyn ReadStore,
        _: Request<'_>,
        _: &[Document],
    ) -> Result<Evaluation<u8>, Failure> {
        Ok(Evaluation::Reply(Reply::done()))
    }

    fn apply(_: &Context, store: &mut dyn WriteStore, _: u8) -> Result<Reply, Failure> {
        SWITCHES.clear(store);
        Ok(Reply::done())
    }

    fn migrate(
        store: &mut dyn WriteStore,
        _: u32,
        _: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        store.delete_range(&[tag::OWNERS], &[tag::MIGRATION + 1]);
        store.delete_range(&[tag::BACKUPS], &[tag::RETIRED + 1]);
        for (id, object) in OBJECTS.iter(store).collect::<Vec<_>>() {
            for folder in object.left.iter().chain([&object.location]) {
                FOLDERS.put(store, &Tail(format!("{folder}/").into_bytes()), &id);
            }
        }
        Ok(None)
    }
}

/// Continues with the same tables in schema 1, before the first step of the migration.
fn to_schema_1(client: &mut Client) {
    client.harness = client.harness.activate::<EarlierCatalog<true>>().unwrap().serve().unwrap();
    assert_eq!(client.harness.check().unwrap(), []);
}

/// Takes one step. Returns whether more are left.
fn step(client: &mut Client) -> bool {
    let has_more = client.harness.migrate_step().unwrap();
    assert_eq!(client.harness.check().unwrap(), []);
    has_more
}

#[test]
fn the_migration_finds_the_folders_that_new_commands_would_have_recorded() {
    let mut client = Client::with_table();
    let properties = json!({ "location": format!("{LAKE}/shop/old") });
    client.done("POST", CREATE, &json!({ "namespace": ["shop", "old"], "properties": properties }));
    client.done("POST", ORDERS, &set(json!({ "write.data.path": format!("{LAKE}/rows") })));
    client.create("gone");
    client.run_as_root(&["DROP TABLE lake.shop.gone"]);
    let wanted = client.folders();
    to_schema_1(&mut client);
    assert_eq!(client.folders(), wanted, "a small state is never put off");
    assert_eq!(client.refused("POST", TABLES, &placed("t", &format!("{LAKE}/rows"))).0, 400);
    assert!(!step(&mut client));
    assert_eq!(client.folders(), wanted);
    assert_eq!(FOLDERS.iter(&client.harness.store).count(), 0);
}

#[test]
fn no_folder_is_given_away_while_a_large_state_migrates() {
    let mut client = Client::with_table();
    for number in 0..2100 {
        client.create(&format!("t{number}"));
    }
    let (data, last) = (format!("{LAKE}/shop/rows"), format!("{TABLES}/t2099"));
    client.done("POST", &last, &set(json!({ "write.data.path": data })));
    to_schema_1(&mut client);
    let refused = client.ask("POST", TABLES, &placed("t", &data));
    assert_eq!((refused.status, refused.header("retry-after")), (503, Some("1")));
    assert!(client.harness.rows("quorate.warehouse_folders", &[]).is_err());
    assert_eq!(client.append("t2098", None, snapshot(1)).status, 200);
    client.done("DELETE", &last, &Value::Null);
    client.create("new");
    assert!(step(&mut client));
    while step(&mut client) {}
    assert_eq!(client.refused("POST", TABLES, &placed("t", &data)).0, 400);
    assert_eq!(client.folders().len(), 2104);
}

#[test]
fn old_rows_that_overlap_keep_working() {
    let mut client = Client::with_table();
    let folder = client.create("other").text("/metadata/location").to_owned();
    client.run_as_root(&[
        "CREATE DATABASE lake.a",
        "CREATE DATABASE lake.b",
        "CREATE DATABASE lake.c",
    ]);
    let store = &mut client.harness.store;
    for (id, mut namespace) in NAMESPACES.iter(store).skip(1).collect::<Vec<_>>() {
        let location =
            if namespace.levels == ["c"] { "s3://other" } else { "s3://bucket/lake/both" };
        namespace.properties.insert("location".into(), location.into());
        NAMESPACES.put(store, &id, &namespace);
    }
    let (id, mut definition) = DEFINITIONS.iter(store).next().unwrap();
    definition.properties.insert("write.data.path".into(), format!("{folder}/data"));
    DEFINITIONS.put(store, &id, &definition);
    to_schema_1(&mut client);
    assert!(!step(&mut client));
    for (name, folder) in [("a", "both"), ("b", "b"), ("c", "c")] {
        let loaded = client.get(&format!("{CREATE}/{name}"));
        assert_eq!(loaded.text("/properties/location"), format!("{LAKE}/{folder}"));
    }
    for table in ["orders", "other"] {
        assert_eq!(client.append(table, None, snapshot(1)).status, 200);
    }
    assert_eq!(client.harness.check().unwrap(), []);
}

#[test]
fn the_next_commit_completes_a_path_that_the_definition_has_cut() {
    let mut client = Client::with_table();
    let data = format!("{LAKE}/rows/{}", "x".repeat(300));
    client.done("POST", ORDERS, &set(json!({ "write.data.path": data })));
    let wanted = client.folders();
    to_schema_1(&mut client);
    step(&mut client);
    assert_eq!(client.refused("POST", TABLES, &placed("t", &data)).0, 400);
    client.append("orders", None, snapshot(1));
    assert_eq!(client.folders(), wanted);
}

#[test]
fn the_check_finds_what_the_index_lacks() {
    for loses_owner in [false, true] {
        let mut client = Client::with_table();
        let store = &mut client.harness.store;
        let (key, id) = FOLDER_OWNERS.iter(store).last().unwrap();
        match loses_owner {
            true => OWNERS.delete(store, &id),
            false => FOLDER_OWNERS.delete(store, &key),
        }
        let found = client.harness.check().unwrap();
        assert!(found[0].note.starts_with("the index of locations lacks"), "{found:?}");
    }
}

#[test]
fn an_old_data_path_gets_keys_when_a_user_who_may_choose_it_sets_it_again() {
    let mut client = super::folders::client();
    let data = format!("{LAKE}/rows");
    let path = set(json!({ "write.data.path": data }));
    client.done("POST", ORDERS, &path);
    to_schema_1(&mut client);
    step(&mut client);
    client.append("orders", None, snapshot(1));
    client.log_in(super::client::JACK);
    client.done("POST", ORDERS, &path);
    assert_eq!(opened(&mut client, ORDERS).len(), 1);
    client.run_as_root(&[]);
    client.done("POST", ORDERS, &path);
    assert_eq!(opened(&mut client, ORDERS)[1..], [data]);
}

#[test]
fn an_old_table_on_the_default_folder_of_a_database_has_it_for_itself() {
    let mut client = Client::with_table();
    let store = &mut client.harness.store;
    let (id, mut object) = OBJECTS.iter(store).next().unwrap();
    object.location = format!("{LAKE}/shop");
    OBJECTS.put(store, &id, &object);
    to_schema_1(&mut client);
    step(&mut client);
    let mut folders = client.folders();
    folders.retain(|row| row.ends_with(&object.location));
    assert_eq!(folders, [format!("lake.shop.orders TABLE LIVE LOCATION {LAKE}/shop")]);
}
