//! Tests that the check finds every kind of damage, and reports nothing else.

use catalog::Catalog;
use catalog_shared::grants::{Grant, INTERNAL, Securable};
use catalog_shared::keys::tag;
use catalog_shared::keys::{FIRST_ID, GRANTS, NEXT_ID, Tail};
use catalog_shared::model::Stamp;
use catalog_starrocks::keys::{self, ROWS, SPANS};
use catalog_starrocks::keys::{DATABASE_NAMES, DATABASES, OBJECT_NAMES, OBJECTS, PARTITIONS};
use catalog_starrocks::model::Partition;
use catalog_starrocks::model::{Object, Table};
use quorate_guest::store::PAGE_ROWS_MAX;
use quorate_guest::testing::Harness;
use quorate_guest::{Machine, Severity, WriteStore};

use crate::counting::Counting;

fn harness() -> Harness<Catalog> {
    let mut harness = Harness::new();
    for statement in [
        "CREATE DATABASE d",
        "CREATE TABLE d.t (a INT, b INT) DUPLICATE KEY (a) PARTITION BY RANGE(a) (PARTITION p VALUES \
         LESS THAN (5), PARTITION q VALUES LESS THAN (9)) DISTRIBUTED BY HASH(a)",
        "CREATE TABLE d.u (a INT)",
        "CREATE VIEW d.v AS SELECT 1",
    ] {
        harness.text(statement).unwrap();
    }
    harness
}

/// Returns the findings in a catalog whose store was changed by `damage`.
fn found(damage: impl FnOnce(&mut dyn WriteStore)) -> Vec<String> {
    let mut harness = harness();
    damage(&mut harness.store);
    let findings = harness.check().unwrap();
    assert!(findings.iter().all(|finding| finding.severity == Severity::Error));
    findings.into_iter().map(|finding| finding.note).collect()
}

/// Changes the stored record of the table `d.t`.
fn change_table(store: &mut dyn WriteStore, change: impl FnOnce(&mut Table)) {
    let database = keys::database(store, "d").unwrap();
    let Some(Object::Table(mut table)) = keys::object(store, database.id, "t") else { panic!() };
    let key = (database.id, table.id);
    change(&mut table);
    OBJECTS.put(store, &key, &Object::Table(table));
}

#[test]
fn damage_is_found() {
    let notes = |damage: fn(&mut dyn WriteStore)| found(damage).join("; ");
    for (expected, note) in [
        ("a corrupt value: ", notes(|store| store.put(&DATABASES.stored_key(&FIRST_ID), b"\x09"))),
        ("a corrupt key: ", notes(|store| store.put(&[4, 1], b""))),
        ("unknown tag 99", notes(|store| store.put(&[99], b""))),
        ("was never assigned", notes(|store| NEXT_ID.put(store, &0, &FIRST_ID))),
        (
            "lacks database 'd'",
            notes(|store| DATABASE_NAMES.delete(store, &("d".into(), "d".into()))),
        ),
        ("no such database", notes(|store| DATABASES.delete(store, &FIRST_ID))),
        (
            "is indexed as 'x'",
            notes(|store| DATABASE_NAMES.put(store, &("x".into(), "d".into()), &FIRST_ID)),
        ),
        (
            "there is no database 7",
            notes(|store| {
                let object = keys::object(store, FIRST_ID, "v").unwrap();
                OBJECTS.put(store, &(7, object.id()), &object);
            }),
        ),
        ("no such object", notes(|store| OBJECTS.delete(store, &(FIRST_ID, FIRST_ID + 1)))),
        (
            "lacks object 'v'",
            notes(|store| OBJECT_NAMES.delete(store, &(FIRST_ID, "v".into(), "v".into()))),
        ),
        ("belongs to no table", notes(|store| OBJECTS.delete(store, &(FIRST_ID, FIRST_ID + 1)))),
        ("has no columns", notes(|store| change_table(store, |table| table.columns.clear()))),
        (
            "after a value column",
            notes(|store| change_table(store, |table| table.columns.reverse())),
        ),
        (
            "two columns with one name",
            notes(|store| change_table(store, |table| table.columns[1].name = "A".into())),
        ),
        (
            "cannot be distributed",
            notes(|store| change_table(store, |table| table.columns[0].name = "c".into())),
        ),
        (
            "is not partitioned, but has 2",
            notes(|store| change_table(store, |table| table.partitioning = None)),
        ),
        (
            "the partitions 'r' and 'p' overlap",
            notes(|store| {
                let key = (FIRST_ID, FIRST_ID + 1, 0, "p".to_owned());
                let mut partition = PARTITIONS.get(store, &key).unwrap();
                partition.name = "r".into();
                PARTITIONS.put(store, &(key.0, key.1, 0, "r".into()), &partition);
            }),
        ),
        (
            "has 2 partitions, but records 3",
            notes(|store| change_table(store, |table| table.partitions = 3)),
        ),
        (
            "lacks its 2 partitions",
            notes(|store| {
                PARTITIONS.delete_prefix(store, &(FIRST_ID, FIRST_ID + 1));
            }),
        ),
        (
            "lacks a range or value of partition 'p'",
            notes(|store| {
                SPANS.delete_prefix(store, &(FIRST_ID, FIRST_ID + 1));
            }),
        ),
        (
            "impossible privileges",
            notes(|store| {
                let key = (Securable::database(INTERNAL, FIRST_ID), 100);
                GRANTS.put(store, &key, &Grant::default());
            }),
        ),
        (
            "a value that partition 'p' does not have",
            notes(|store| {
                let key = (FIRST_ID, FIRST_ID + 1, 0, Tail(vec![7]));
                ROWS.put(store, &key, &"p".to_owned());
            }),
        ),
        (
            "overlap",
            notes(|store| {
                let (key, mut span) =
                    SPANS.scan_prefix(store, &(FIRST_ID, FIRST_ID + 1)).next().unwrap();
                span.upper = vec![0xf0];
                SPANS.put(store, &key, &span);
            }),
        ),
    ] {
        assert!(note.contains(expected), "{expected}: {note}");
    }
}

#[test]
fn a_partition_without_a_table_is_found() {
    let (database, table) = (FIRST_ID, FIRST_ID + 1);
    let stray = found(|store| {
        let created = Stamp { lsn: 1, time_us: 1 };
        let extent = catalog_starrocks::model::Extent::All;
        let name = "x".to_owned();
        let partition =
            Partition { id: table, name, extent, buckets: None, properties: Vec::new(), created };
        PARTITIONS.put(store, &(database, table + 1_000, 0, "x".into()), &partition);
    });
    assert_eq!(stray, ["partition 'x' belongs to no table"]);
}

#[test]
fn a_sound_state_gives_no_findings_on_any_page() {
    let mut harness = harness();
    for number in 0..300 {
        harness.text(&format!("CREATE TABLE d.n{number} (a INT)")).unwrap();
    }
    assert_eq!(harness.check().unwrap(), []);
}

#[test]
fn tables_and_partitions_of_a_sound_state_are_not_looked_up() {
    const TABLES: usize = 300;
    let mut harness = harness();
    for number in 0..TABLES {
        harness.text(&format!("CREATE TABLE d.n{number} (a INT)")).unwrap();
    }
    // Without the rows of `quorate.changes`, whose check reads a counter.
    harness.store.delete_range(&[tag::CHANGES], &[tag::CHANGES + 1]);
    let (mut cursor, mut rows) = (None, 0);
    loop {
        let store = Counting::new(&harness.store);
        let page = Catalog::check(&store, cursor.as_deref()).unwrap();
        rows += store.rows();
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    // A table has three rows: its record, its name and its partition.
    assert!(rows < 4 * TABLES, "{rows} rows");
}

#[test]
fn the_cost_of_a_page_does_not_depend_on_the_number_of_partitions() {
    let mut harness = harness();
    let batch = |from: u32| format!("START ('{from}') END ('{}') EVERY (1)", from + 4_000);
    let ranges = format!("PARTITION BY RANGE (a) ({})", batch(0));
    harness.text(&format!("CREATE TABLE d.many (a INT) {ranges}")).unwrap();
    harness.text(&format!("ALTER TABLE d.many ADD PARTITIONS {}", batch(4_000))).unwrap();
    let lists: Vec<_> =
        (0..3_000).map(|n| format!("PARTITION l{n} VALUES IN ({n}, {})", n + 5_000)).collect();
    let lists = format!("PARTITION BY LIST (a) ({})", lists.join(", "));
    harness.text(&format!("CREATE TABLE d.listed (a INT NOT NULL) {lists}")).unwrap();
    let (mut cursor, mut pages) = (None, 0);
    loop {
        let store = Counting::new(&harness.store);
        let page = Catalog::check(&store, cursor.as_deref()).unwrap();
        assert_eq!(page.findings, []);
        assert!(store.rows() <= 6 * PAGE_ROWS_MAX as usize, "{} rows", store.rows());
        pages += 1;
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    assert!(pages > 20, "{pages} pages");
}

#[test]
fn a_page_ends_early_if_its_rows_refer_to_large_ones() {
    let mut harness = harness();
    for number in 0..40 {
        let comment = "x".repeat(200_000);
        harness.text(&format!("CREATE TABLE d.n{number} (a INT COMMENT '{comment}')")).unwrap();
    }
    let mut cursor = None;
    loop {
        let page = Catalog::check(&harness.store, cursor.as_deref()).unwrap();
        assert_eq!(page.findings, []);
        cursor = page.next;
        let Some(next) = &cursor else { break };
        assert!(next.len() < 100, "{} bytes", next.len());
    }
}

#[test]
fn an_invalid_cursor_is_refused() {
    assert_eq!(Catalog::check(&harness().store, Some(&[7])).unwrap_err().code, 1105);
}
