//! Tests with tables that only an earlier release accepted, and with damaged groups.

use catalog::Catalog;
use catalog_starrocks::keys::{self, GROUPS, MEMBERS, OBJECTS};
use catalog_starrocks::model::{self, Object, Table};
use quorate_guest::testing::Harness;
use quorate_sql::{IndexDef, Property};

/// Returns a catalog with the table `d.t`, whose record `change` has changed.
fn stored(change: impl FnOnce(&mut Table)) -> (Harness<Catalog>, (u64, u64)) {
    let mut harness = Harness::new();
    harness.text("CREATE DATABASE d").unwrap();
    let table = "CREATE TABLE d.t (k INT, a INT, j JSON, z INT) DISTRIBUTED BY HASH(k) BUCKETS 2";
    harness.text(table).unwrap();
    let database = keys::database(&harness.store, "d").unwrap().id;
    let Some(Object::Table(mut table)) = keys::object(&harness.store, database, "t") else {
        panic!()
    };
    change(&mut table);
    let place = (database, table.id);
    OBJECTS.put(&mut harness.store, &place, &Object::Table(table));
    (harness, place)
}

fn set(table: &mut Table, key: &str, value: &str) {
    model::set_properties(
        &mut table.properties,
        &[Property { key: key.into(), value: value.into() }],
    );
}

#[test]
fn a_wrong_table_of_an_earlier_release_can_be_changed_but_not_made_worse() {
    let (mut harness, _) = stored(|table| {
        table.columns[2].generated = Some("sum(nothing)".into());
        let (columns, using) = (vec!["a".into(), "j".into()], Some("GIN".into()));
        let properties = Vec::new();
        table.indexes.push(IndexDef {
            name: "i".into(),
            columns,
            using,
            properties,
            comment: None,
        });
        set(table, "compression", "zip9");
        set(table, "bloom_filter_columns", "nope");
        set(table, "data_quota", "much");
    });
    for action in ["ADD INDEX w (z) USING GIN", "SET ('bloom_filter_columns' = 'other')"] {
        assert_eq!(harness.text(&format!("ALTER TABLE d.t {action}")).unwrap_err().code, 1064);
    }
    for action in [
        "COMMENT = 'c'",
        "ADD COLUMN b INT",
        "RENAME COLUMN j TO l",
        "MODIFY COLUMN a BIGINT",
        "SET ('write_quorum' = 'ALL')",
        "ADD INDEX w (z)",
        "DROP COLUMN a",
        "DROP INDEX i",
    ] {
        harness.text(&format!("ALTER TABLE d.t {action}")).unwrap();
        assert_eq!(harness.check().unwrap(), []);
    }
    for statement in ["SHOW CREATE TABLE d.t", "DROP TABLE d.t", "USE d", "RECOVER TABLE t"] {
        harness.text(statement).unwrap();
    }
}

#[test]
fn a_table_of_an_earlier_release_joins_its_group_when_the_property_is_set_again() {
    let (mut harness, _) = stored(|table| set(table, "colocate_with", "g"));
    let groups =
        |harness: &Harness<Catalog>| harness.rows("quorate.colocation_groups", &[]).unwrap();
    harness.text("ALTER TABLE d.t DISTRIBUTED BY HASH(a) BUCKETS 3").unwrap();
    assert!(groups(&harness).is_empty());
    assert_eq!(harness.check().unwrap(), []);
    harness.text("ALTER TABLE d.t SET ('colocate_with' = 'g')").unwrap();
    assert_eq!(groups(&harness)[0][3], "t".into());
}

#[test]
fn damaged_groups_are_found() {
    let notes = |damage: fn(&mut Harness<Catalog>, (u64, u64))| {
        let (mut harness, place) = stored(|_| {});
        harness.text("ALTER TABLE d.t SET ('colocate_with' = 'g')").unwrap();
        damage(&mut harness, place);
        harness.check().unwrap().into_iter().map(|finding| finding.note).collect::<String>()
    };
    assert_eq!(notes(|_, _| {}), "");
    assert!(
        notes(|harness, place| MEMBERS.delete(&mut harness.store, &place)).contains("no member")
    );
    let unlisted = notes(|harness, (database, table)| {
        GROUPS.delete(&mut harness.store, &(database, "g".into(), table));
    });
    assert!(unlisted.contains("lacks its member"), "{unlisted}");
    let other = notes(|harness, place| {
        let mut group = MEMBERS.get(&harness.store, &place).unwrap();
        group.buckets = Some(9);
        MEMBERS.put(&mut harness.store, &place, &group);
    });
    assert!(other.contains("no table that matches"), "{other}");
}
