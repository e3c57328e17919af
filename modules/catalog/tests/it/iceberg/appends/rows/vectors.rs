//! Snapshots that lose deletion vectors.

use super::*;

/// Returns a commit after which only these data files have vectors, and a manifest that it replaces.
fn deleting(lake: &mut Lake, targets: &[i64], keeps_data: bool) -> (Value, Option<Entry>) {
    let mut draft = lake.draft(1);
    let replaced = draft.entries.iter().find(|it| !it.is_data()).cloned();
    draft.entries.retain(Entry::is_data);
    draft.entries.truncate(if keeps_data { usize::MAX } else { 1 });
    draft.entries[0].content = Some(1);
    let vectors = targets.iter().map(|id| {
        let mut vector = without_statistics();
        vector.path = "s3://bucket/all.puffin".into();
        vector.target = Some(file(&[*id], 0).path);
        vector
    });
    let mut commit = lake.filled(&draft, &Vec::from_iter(vectors));
    commit["updates"][0]["snapshot"]["summary"] = json!({ "operation": "delete" });
    (commit, replaced)
}

fn with_two_vectors() -> Lake {
    let mut lake = Lake::new(3, false);
    lake.add(file(&[1], 0));
    lake.add(file(&[2], 0));
    let (commit, _) = deleting(&mut lake, &[1, 2], true);
    lake.client.done("POST", ORDERS, &commit);
    lake
}

#[test]
fn a_vector_leaves_only_for_a_successor_or_with_its_data_file() {
    let mut lake = with_two_vectors();
    let (commit, _) = deleting(&mut lake, &[1], true);
    let (status, _, message) = lake.client.refused("POST", ORDERS, &commit);
    assert!(status == 400 && message.contains("deletion vector of 2.parquet"), "{message}");
    for (targets, keeps_data) in [(&[2, 1][..], true), (&[], false)] {
        let (commit, _) = deleting(&mut lake, targets, keeps_data);
        lake.client.done("POST", ORDERS, &commit);
    }
    assert_eq!(lake.warnings(), 0);
}

#[test]
fn a_manifest_that_cannot_be_read_gives_a_warning() {
    let mut lake = with_two_vectors();
    let (commit, replaced) = deleting(&mut lake, &[1], true);
    lake.client.harness.documents.put(&replaced.unwrap().path, "damaged");
    lake.client.done("POST", ORDERS, &commit);
    assert_eq!(lake.warnings(), 1);
}
