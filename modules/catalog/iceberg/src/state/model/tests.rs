//! Golden tests for the bytes of every record. The bytes must never change.

use quorate_guest::testing::assert_golden;

use super::*;
use crate::shared::changes::Change;
use crate::state::keys::Levels;

const CREATED: Stamp = Stamp { lsn: 1, time_us: 2 };
const CHANGED: Stamp = Stamp { lsn: 3, time_us: 4 };

fn text(text: &str) -> String {
    text.to_owned()
}

fn properties() -> Properties {
    [(text("a"), text("b"))].into()
}

fn object() -> Object {
    Object {
        id: 7,
        kind: Kind::View,
        namespace: 6,
        name: text("t"),
        version: 3,
        metadata: Pointer { location: text("l"), digest: [1; 16] },
        uuid: text("u"),
        location: text("f"),
        left: vec![text("g")],
        format: 2,
        current: Some(-1),
        history: (7, 9),
        created: CREATED,
        changed: CHANGED,
    }
}

#[test]
fn a_warehouse_and_a_namespace_are_stored_in_these_bytes() {
    let (name, location) = (text("w"), text("s3://b"));
    let warehouse = Warehouse { id: 5, name, location, properties: properties(), created: CREATED };
    assert_golden(&warehouse, b"\x01\x05\x01w\x06s3://b\x01\x01a\x01b\x01\x02");
    let levels = vec![text("x"), text("y")];
    let (properties, created) = (properties(), CREATED);
    let namespace = Namespace { id: 7, warehouse: 5, parent: 6, levels, properties, created };
    assert_golden(&namespace, b"\x01\x07\x05\x06\x02\x01x\x01y\x01\x01a\x01b\x01\x02");
}

#[test]
fn an_object_is_stored_in_these_bytes() {
    let bytes = [
        &b"\x01\x07\x01\x06\x01t\x03\x01l"[..],
        &[1; 16],
        b"\x01u\x01f\x01\x01g\x02\x01\x01\x07\x09\x01\x02\x03\x04",
    ];
    assert_golden(&object(), &bytes.concat());
    let dropped = Dropped { object: object(), purge: true, user: text("ann"), at: CHANGED };
    let bytes = [&b"\x01"[..], &bytes.concat(), b"\x01\x03ann\x03\x04"].concat();
    assert_golden(&dropped, &bytes);
    assert_golden(&Entry { id: 7, kind: Kind::Table }, b"\x07\x00");
}

#[test]
fn a_dropped_place_is_stored_in_these_bytes() {
    let (catalog, levels, user) = (text("w"), vec![text("x"), text("y")], text("ann"));
    let place = DroppedPlace { warehouse: 5, catalog, levels, user, at: CHANGED };
    assert_golden(&place, b"\x01\x05\x01w\x02\x01x\x01y\x03ann\x03\x04");
}

#[test]
fn a_definition_is_stored_in_these_bytes() {
    let column = Column {
        name: text("c"),
        sql_type: text("int"),
        required: true,
        comment: Some(text("x")),
        ..Column::default()
    };
    let definition = Definition {
        columns: vec![column],
        extent: Extent::Unknown,
        partition: text("p"),
        sort: text("s"),
        properties: properties(),
        dialects: vec![text("d")],
    };
    let bytes = b"\x01\x01\x01\x01c\x03int\x01\x01\x01x\x01p\x01s\x01\x01a\x01b\x01\x01d";
    assert_golden(&definition, bytes);
    let column = Column { is_key: true, default: Some(text("1")), ..definition.columns[0].clone() };
    let definition =
        Definition { columns: vec![column], extent: Extent::Beginning(9), ..Definition::default() };
    let bytes = b"\x02\x00\x01\x02\x01c\x03int\x01\x01\x01x\x01\x01\x011\x03\x09\0\0\0\0";
    assert_golden(&definition, bytes);
}

#[test]
fn the_history_is_stored_in_these_bytes() {
    let snapshot = SnapshotSummary { id: 5, operation: text("append"), ..Default::default() };
    let commit = Commit { snapshot, user: text("ann"), at: CHANGED };
    let bytes = b"\x01\x01\x0a\x00\x00\x00\x06append\x00\x00\x00\x00\x00\x00\x00\x03ann\x03\x04";
    assert_golden(&commit, bytes);
    let change = Change {
        at: CHANGED,
        user: text("ann"),
        object: text("w.x.t"),
        on: Securable::object(5, 6, Kind::Table, 7),
        action: text("append"),
        details: text("{}"),
    };
    assert_golden(&change, b"\x01\x03\x04\x03ann\x05w.x.t\x05\x06\x07\x02\x06append\x02{}");
}

#[test]
fn the_levels_of_a_namespace_are_stored_in_these_bytes() {
    let mut key = Vec::new();
    quorate_guest::Key::encode_key(&Levels(vec![text("a"), text("b")]), &mut key);
    assert_eq!(key, b"\x01a\0\0\x01b\0\0\0");
}
