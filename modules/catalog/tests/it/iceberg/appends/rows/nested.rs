//! Statistics that count only a part of the rows, and lists that are larger than they seem.

use super::*;

/// Returns a file with two rows, and these counts for `place.lat`.
fn counted(values: Option<i64>, nulls: i64) -> File {
    let mut file = file(&[1, 2], 0);
    let mut metrics = file.columns[&1].clone();
    (metrics.values, metrics.nulls) = (values, Some(nulls));
    file.columns.insert(4, metrics);
    file
}

#[test]
fn a_row_without_its_struct_has_null_in_the_field() {
    let mut lake = Lake::checked(false);
    lake.client.run_as_root(&["ALTER TABLE lake.shop.orders ADD COLUMN place STRUCT<lat BIGINT>"]);
    lake.rule("rows", "place.lat IS NOT NULL");
    let files = [counted(Some(2), 0), counted(Some(1), 0), counted(None, 0), counted(None, 1)];
    assert_eq!(files.map(|one| lake.add(one)), [HOLDS, BROKEN, UNKNOWN, BROKEN]);
    // A writer that leaves NULLs out of its count of values hides no value.
    lake.rule("rows", "place.lat > 5");
    assert_eq!(lake.add(counted(Some(1), 1)), BROKEN);
}

#[test]
fn long_paths_in_a_list_count_by_their_bytes() {
    let mut lake = Lake::checked(false);
    let mut draft = lake.draft(1);
    let own = draft.entries[0].clone();
    let path = |at| format!("{}/{}{at}", lake.folder, "x".repeat(60_000));
    let long = |at| Entry { path: path(at), rows: [Some(0); 3], ..own.clone() };
    draft.entries.extend((0..300).map(long));
    let commit = lake.filled(&draft, &[file(&[1], 0)]);
    let message = lake.client.refused("POST", ORDERS, &commit).2;
    assert!(message.contains("too many new or replaced manifests"), "{message}");

    // The manifests that a commit keeps need no memory.
    lake.rule("rows", "off");
    assert_eq!(lake.verdict(&commit), HOLDS);
    lake.rule("rows", "id >= 0");
    assert_eq!([1, -1].map(|id| lake.add(file(&[id], 0))), [HOLDS, BROKEN]);
}
