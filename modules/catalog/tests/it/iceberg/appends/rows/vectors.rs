//! Snapshots that lose deletion vectors, or have deletes under a wrong partition spec.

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
fn no_vector_is_lost_while_a_manifest_cannot_be_read() {
    let mut lake = with_two_vectors();
    let (commit, replaced) = deleting(&mut lake, &[1], true);
    let parent = lake.snapshots().pop().unwrap();
    let lists = [&parent, &commit["updates"][0]["snapshot"]].map(|it| &it["manifest-list"]);
    let [old, new] = lists.map(|list| list.as_str().unwrap());
    assert_needs_files(&mut lake, &commit, &[old, new, &replaced.unwrap().path]);
}

#[test]
fn no_delete_gets_a_wrong_partition_spec_while_a_manifest_cannot_be_read() {
    let mut lake = Lake::new(2, false);
    let data = file(&[1], 0);
    lake.add(data.clone());
    let field = json!({ "source-id": 1, "field-id": 1000, "name": "id", "transform": "identity" });
    let updates = json!([
        { "action": "add-spec", "spec": { "spec-id": 1, "fields": [field] } },
        { "action": "set-default-spec", "spec-id": -1 },
    ]);
    lake.client.done("POST", ORDERS, &json!({ "requirements": [], "updates": updates }));

    // DuckDB names the data file in the bounds of this column.
    let (mut draft, mut deletes) = (lake.draft(1), without_statistics());
    let path = Some(data.path.into_bytes());
    deletes.columns.entry(2_147_483_646).or_default().bounds = [path.clone(), path];
    draft.entries[0].content = Some(1);
    draft.snapshot["summary"] =
        json!({ "operation": "delete", "added-delete-files": "1", "added-position-deletes": "1" });
    let commit = lake.filled(&draft, &[deletes]);
    let files = [draft.list(), &draft.entries[0].path, &draft.entries[1].path];
    assert_needs_files(&mut lake, &commit, &files);
}

/// Checks that a faulty commit passes without one of these files only if the table asks for that.
fn assert_needs_files(lake: &mut Lake, commit: &Value, locations: &[&str]) {
    for location in locations {
        assert_eq!(lake.client.refused("POST", ORDERS, commit).0, 400);
        let content = lake.client.harness.documents.get(location).unwrap().to_vec();
        lake.client.harness.documents.remove(location);
        assert_eq!(lake.client.refused("POST", ORDERS, commit).0, 503, "{location}");
        lake.client.harness.documents.put(location, "damaged");
        assert_eq!(lake.client.refused("POST", ORDERS, commit).0, 503, "{location}");
        lake.client.harness.documents.put(location, content);
    }

    lake.client.harness.documents.put(locations[0], "damaged");
    lake.rule("unknown-rows", "warn");
    lake.client.done("POST", ORDERS, commit);
    assert_eq!(lake.warnings(), 1);
}
