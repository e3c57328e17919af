//! Random changes: each either gives a document that keeps all rules, or is refused.

use proptest::prelude::*;

use super::*;
use crate::metadata::Summary;

/// Updates with small numbers, so that they often refer to something that exists.
fn update() -> impl Strategy<Value = String> {
    let small = || -1..4_i64;
    let column = |(name, id, kind): (&str, i64, &str)| {
        format!(r#"{{"id": {id}, "name": "{name}", "required": false, "type": "{kind}"}}"#)
    };
    let name = || prop::sample::select(vec!["id", "time", "price", "time_day", "a", "b"]);
    let kind = || prop::sample::select(vec!["long", "timestamptz", "string", "decimal(10, 2)"]);
    let columns = prop::collection::vec((name(), 1..6_i64, kind()).prop_map(column), 0..5);
    let transform =
        prop::sample::select(vec!["identity", "day", "void", "bucket[4]", "truncate[3]"]);
    let field = (name(), 1..5_i64, transform);
    let number = |action: &'static str, field: &'static str| {
        move |id: i64| format!(r#"{{"action": "{action}", "{field}": {id}}}"#)
    };
    prop_oneof![
        columns.prop_map(|columns| format!(
            r#"{{"action": "add-schema", "schema": {{"type": "struct", "fields": [{}]}}}}"#,
            columns.join(",")
        )),
        small().prop_map(number("set-current-schema", "schema-id")),
        prop::collection::vec(field.clone(), 0..3).prop_map(|fields| {
            let fields = fields.into_iter().map(|(name, id, transform)| {
                format!(r#"{{"name": "{name}", "source-id": {id}, "transform": "{transform}"}}"#)
            });
            let fields: Vec<_> = fields.collect();
            format!(r#"{{"action": "add-spec", "spec": {{"fields": [{}]}}}}"#, fields.join(","))
        }),
        small().prop_map(number("set-default-spec", "spec-id")),
        field.prop_map(|(_, id, transform)| format!(
            r#"{{"action": "add-sort-order", "sort-order": {{"order-id": 1, "fields": [
                {{"source-id": {id}, "transform": "{transform}", "direction": "asc",
                  "null-order": "nulls-last"}}]}}}}"#
        )),
        small().prop_map(number("set-default-sort-order", "sort-order-id")),
        (0..9_i64, prop::option::of(0..9_i64), 0..9_i64, 0..50_i64)
            .prop_map(|(id, parent, sequence, row)| snapshot(id, parent, sequence, row)),
        (prop::sample::select(vec!["main", "other"]), 0..9_i64).prop_map(|(n, id)| branch(n, id)),
        (0..9_i64)
            .prop_map(|id| format!(r#"{{"action": "remove-snapshots", "snapshot-ids": [{id}]}}"#)),
        Just(r#"{"action": "remove-snapshot-ref", "ref-name": "main"}"#.to_owned()),
        small().prop_map(|id| format!(r#"{{"action": "remove-schemas", "schema-ids": [{id}]}}"#)),
        small().prop_map(|id| format!(
            r#"{{"action": "remove-partition-specs", "spec-ids": [{id}]}}"#
        )),
        (1..5_i64).prop_map(number("upgrade-format-version", "format-version")),
    ]
}

proptest! {
    #[test]
    fn every_change_gives_a_valid_document_or_is_refused(
        version in 1..4_u8,
        commits in prop::collection::vec(prop::collection::vec(update(), 1..4), 1..12),
    ) {
        let mut document = orders_of_version(version);
        for updates in commits {
            // `try_change` checks the rules of the new document.
            let Ok(Some(next)) = try_change(&document, &updates.join(",")) else { continue };
            let (old, new) = (Table::parse(&document).unwrap(), Table::parse(&next).unwrap());
            prop_assert_eq!(&new.to_json().unwrap(), &next, "reading and writing changes nothing");
            prop_assert!(new.last_updated_ms >= old.last_updated_ms);
            prop_assert!(new.last_sequence_number >= old.last_sequence_number);
            prop_assert!(new.last_column_id >= old.last_column_id);
            prop_assert!(new.next_row_id >= old.next_row_id);
            let summary = Summary::of_table(Some(&old), &new).unwrap();
            let count = old.snapshots.len() + summary.added.len() - summary.removed.len();
            prop_assert_eq!(new.snapshots.len(), count);
            document = next;
        }
    }

    #[test]
    fn damaged_input_never_panics(
        at in any::<prop::sample::Index>(),
        byte in any::<u8>(),
        end in any::<prop::sample::Index>(),
    ) {
        let document = append(&orders_of_version(3), 5);
        let commit = format!(
            r#"{{"requirements": [{{"type": "assert-create"}}], "updates": [
                {{"action": "add-schema", "schema": {{"type": "struct", "fields": [
                    {{"id": 1, "name": "a", "required": true, "type": "int"}}]}}}}, {}, {}]}}"#,
            snapshot(6, None, 2, 10),
            branch("main", 6)
        );
        for original in [document.as_slice(), ORDERS.as_bytes(), commit.as_bytes()] {
            let mut damaged = original.to_vec();
            damaged[at.index(original.len())] = byte;
            for bytes in [damaged.as_slice(), &original[..end.index(original.len())]] {
                if let Ok(table) = Table::parse(bytes) {
                    let _ = (table.check(), table.to_json(), Summary::of_table(None, &table));
                }
                if let Ok(new) = NewTable::parse(bytes) {
                    let _ = new.build(LOCATION, UUID, NOW);
                }
                if let Ok(commit) = Commit::parse(bytes) {
                    let table = Table::parse(&document).unwrap();
                    let _ = commit.create(LOCATION, UUID, NOW, Default::default());
                    let _ = commit.change(&table, "", NOW);
                }
            }
        }
    }
}
