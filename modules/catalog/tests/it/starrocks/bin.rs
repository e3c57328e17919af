//! Tests of the stored and logged bytes, of costs, and of the check.

use catalog::Catalog;
use catalog_shared::keys::FIRST_ID;
use catalog_shared::keys::tag;
use catalog_shared::model::Ref;
use catalog_shared::model::Stamp;
use catalog_starrocks::bin::*;
use catalog_starrocks::keys::{DATABASES, PARTITIONS};
use catalog_starrocks::model::Database;
use catalog_starrocks::{Command, Target};
use quorate_guest::Machine;
use quorate_guest::testing::{Harness, assert_golden};
use quorate_guest::{Indexing as _, Key as _, WriteStore};

use crate::counting::Counting;

const TABLE: Slot = ((FIRST_ID, 0), FIRST_ID + 1);

/// Returns a catalog with the database `d`, whose table `t` was dropped.
fn harness() -> Harness<Catalog> {
    let mut harness = Harness::new();
    let create =
        "CREATE TABLE d.t (a INT) PARTITION BY RANGE (a) (START ('0') END ('2') EVERY (1))";
    for statement in ["CREATE DATABASE d", create, "DROP TABLE d.t"] {
        harness.text(statement).unwrap();
    }
    harness
}

#[test]
fn rows_are_stored_in_these_bytes() {
    let at = Stamp { lsn: 3, time_us: 4 };
    let dropped = Dropped { name: "P".into(), rank: 2, at, user: "u".into() };
    assert_golden(&dropped, b"\x01\x01P\x02\x03\x04\x01u");
    let database = Database { id: 5, name: "d".into(), properties: Vec::new(), created: at };
    assert_golden(&Kept::Database(database), b"\x00\x01\x05\x01d\x00\x03\x04");
    let numbers = |all: &[u64]| all.iter().flat_map(|it| it.to_be_bytes()).collect::<Vec<_>>();
    let (slot, mut name) = (((5, 6), 7), Vec::new());
    "p".to_owned().encode_key(&mut name);
    assert_eq!(ENTRIES.stored_key(&slot), [vec![70], numbers(&[5, 6, 7])].concat());
    let named = [vec![71], numbers(&[5, 6]), name, numbers(&[2, 5, 6, 7])].concat();
    assert_eq!(NAMES.stored(&slot, &dropped), Some(named));
    assert_eq!(TIMES.stored(&slot, &dropped), Some([vec![72], numbers(&[4, 5, 6, 7])].concat()));
    assert_eq!(KEPT.stored_key(&slot), [vec![73], numbers(&[5, 6, 7])].concat());
    assert_eq!(AWAITED.stored_key(&0), [74, 0]);
}

#[test]
fn commands_are_logged_in_these_bytes() {
    let database = || Ref { id: 5, name: "d".into() };
    let target = || Target { database: database(), object: Ref { id: 6, name: "t".into() } };
    for (command, bytes) in [
        (
            Command::RecycleDatabase { database: database(), if_exists: true },
            &b"\x14\x05\x01d\x01"[..],
        ),
        (
            Command::RecycleTable { target: target(), if_exists: false },
            b"\x15\x05\x01d\x06\x01t\x00",
        ),
        (
            Command::AlterTableRecycling { target: target(), actions: Vec::new() },
            b"\x16\x05\x01d\x06\x01t\x00",
        ),
        (Command::RecoverDatabase { name: "d".into() }, b"\x17\x01d"),
        (Command::RecoverTable { database: database(), name: "t".into() }, b"\x18\x05\x01d\x01t"),
        (
            Command::RecoverPartition { target: target(), name: "p".into() },
            b"\x19\x05\x01d\x06\x01t\x01p",
        ),
    ] {
        assert_golden(&command, bytes);
    }
}

#[test]
fn a_drop_of_a_partition_as_earlier_releases_logged_it_keeps_nothing() {
    let mut harness = harness();
    harness.text("RECOVER TABLE d.t").unwrap();
    let database = Ref { id: FIRST_ID, name: "d".into() };
    let target = Target { database, object: Ref { id: TABLE.1, name: "t".into() } };
    let actions = vec![quorate_sql::AlterAction::DropPartition {
        temporary: false,
        if_exists: false,
        name: "p0".into(),
        force: false,
    }];
    harness.apply(&Command::AlterTable { target, actions }.into()).unwrap();
    assert_eq!(PARTITIONS.iter(&harness.store).count(), 1);
    assert_eq!(BIN.iter(&harness.store).count(), 0);
}

#[test]
fn damage_is_found() {
    let notes = |damage: fn(&mut dyn WriteStore)| {
        let mut harness = harness();
        damage(&mut harness.store);
        let notes: Vec<_> = harness.check().unwrap().into_iter().map(|it| it.note).collect();
        notes.join("; ")
    };
    assert_eq!(notes(|_| ()), "");
    for (expected, note) in [
        ("lacks the record of 't'", notes(|store| KEPT.delete(store, &TABLE))),
        ("lacks the entry of 't'", notes(|store| ENTRIES.delete(store, &TABLE))),
        ("index 72 has a key that belongs to no", notes(|store| ENTRIES.delete(store, &TABLE))),
        ("index 71 lacks an entry", notes(|store| assert_eq!(NAMES.clear(store), 1))),
        ("for ever", notes(|store| AWAITED.delete(store, &0))),
        ("lacks its 2 partitions", notes(|store| assert_eq!(PARTITIONS.clear(store), 2))),
        (
            "has 1 partitions, but records 2",
            notes(|store| PARTITIONS.delete(store, &(FIRST_ID, TABLE.1, 0, "p1".into()))),
        ),
        (
            "'d' exists and is in the recycle bin",
            notes(|store| {
                let database = DATABASES.get(store, &FIRST_ID).unwrap();
                let at = database.created;
                keep(store, TOP, &Kept::Database(database), at, "root");
            }),
        ),
    ] {
        assert!(note.contains(expected), "{expected}: {note}");
    }
}

#[test]
fn a_dropped_table_does_not_make_the_check_look_up_the_others() {
    const TABLES: usize = 300;
    let mut harness = harness();
    for number in 0..TABLES {
        harness.text(&format!("CREATE TABLE d.n{number} (a INT)")).unwrap();
    }
    harness.text("DROP TABLE d.n150").unwrap();
    harness.store.delete_range(&[tag::CHANGES], &[tag::CHANGES + 1]);
    let (store, mut cursor) = (Counting::new(&harness.store), None);
    loop {
        let page = Catalog::check(&store, cursor.as_deref()).unwrap();
        assert_eq!(page.findings, []);
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    assert!(store.rows() < 4 * TABLES, "{} rows", store.rows());
}
