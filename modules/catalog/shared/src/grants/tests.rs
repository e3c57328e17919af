//! Tests of the stored bytes, and of grants on objects that are dropped or moved.

use quorate_guest::testing::{MemoryStore, assert_golden};
use quorate_guest::{Key, WriteStore};
use quorate_sql::ObjectPrivilege;

use super::*;
use crate::keys::GRANTS;

fn grant() -> Grant {
    let privileges = [ObjectPrivilege::Select, ObjectPrivilege::Refresh];
    Grant {
        privileges: privileges.into_iter().collect(),
        grantable: ObjectPrivilege::Select.into(),
    }
}

fn table(database: u64, id: u64) -> Securable {
    Securable::object(INTERNAL, database, ObjectType::Table, id)
}

/// Gives a number of users privileges on an object.
fn fill(store: &mut dyn WriteStore, on: Securable, grantees: u64) {
    for grantee in 100..100 + grantees {
        GRANTS.put(store, &(on, grantee), &grant());
    }
}

fn count(store: &MemoryStore, on: Securable) -> usize {
    GRANTS.scan_prefix(store, &on).count()
}

#[test]
fn grants_are_stored_in_these_bytes() {
    assert_golden(&grant(), b"\x01\x90\x10\x10");
    assert_golden(&table(5, 6), b"\x01\x05\x06\x02");
    let mut key = Vec::new();
    table(5, 6).encode_key(&mut key);
    assert_eq!(key, b"\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x06\x02");
    assert_eq!(Securable::decode_key(&mut &key[..]), Ok(table(5, 6)));
}

#[test]
fn the_grants_on_a_dropped_object_are_removed_and_no_others() {
    let mut store = MemoryStore::default();
    let database = Securable::database(INTERNAL, 5);
    let all_tables = table(5, ALL);
    for on in [database, all_tables, table(5, 7), table(6, 7), Securable::catalog(INTERNAL)] {
        fill(&mut store, on, 3);
    }
    removal::begin(&mut store, &table(5, 7).content());
    assert_eq!((count(&store, table(5, 7)), count(&store, all_tables)), (0, 3));
    fill(&mut store, table(5, 8), 3);
    removal::begin(&mut store, &database.without_content());
    assert_eq!((count(&store, database), count(&store, all_tables)), (0, 0));
    assert_eq!(count(&store, table(5, 8)), 3);
    removal::begin(&mut store, &database.content());
    assert_eq!(count(&store, table(5, 8)), 0);
    assert_eq!(GRANTS.iter(&store).count(), 6);
    assert!(store.jobs().next().is_none());
}

#[test]
fn many_grants_are_removed_in_steps() {
    let mut store = MemoryStore::default();
    fill(&mut store, table(5, 7), 600);
    removal::begin(&mut store, &Securable::database(INTERNAL, 5).content());
    assert_eq!(count(&store, table(5, 7)), 344);
    let job = store.jobs().next().cloned().unwrap();
    assert!(removal::run_job(&mut store, &job.key));
    assert!(removal::run_job(&mut store, &job.key));
    assert_eq!(count(&store, table(5, 7)), 0);
    assert!(!removal::run_job(&mut store, &[0; 16]), "the job of another removal");
}

#[test]
fn a_table_moves_with_its_grants() {
    let mut store = MemoryStore::default();
    fill(&mut store, table(5, 7), 3);
    relocate(&mut store, table(5, 7), table(6, 7));
    relocate(&mut store, table(6, 7), table(6, 7));
    assert_eq!((count(&store, table(5, 7)), count(&store, table(6, 7))), (0, 3));
}
