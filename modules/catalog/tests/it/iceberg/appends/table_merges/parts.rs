//! Columns, partition specs, properties, a table's own branches, and views.

use super::*;
use crate::iceberg::client::to_schema;

impl Lake {
    fn change_columns(&mut self, change: impl FnOnce(&mut Vec<Value>)) {
        let mut schema = new_table("")["schema"].take();
        change(schema["fields"].as_array_mut().unwrap());
        self.post(&json!({ "updates": to_schema(&schema) }));
    }

    fn add_column(&mut self, name: &str) {
        let column = json!({ "id": 3, "name": name, "type": "string", "required": false });
        self.change_columns(|all| all.push(column));
    }

    fn partition_by(&mut self, source: i64) {
        let field = json!({ "source-id": source, "name": "part", "transform": "bucket[4]" });
        let add = json!({ "action": "add-spec", "spec": { "fields": [field] } });
        self.post(&json!({ "updates": [add, { "action": "set-default-spec", "spec-id": -1 }] }));
    }
}

#[test]
fn an_id_that_both_sides_have_given_is_a_conflict_even_after_its_field_is_gone() {
    let mut lake = Lake::branched(2);
    lake.add_column("city");
    lake.dev().add_column("secret");
    lake.insert(2);
    lake.assert_refused(MERGE, "both changed the columns");
    lake.change_columns(|_| ());
    lake.assert_refused(MERGE, "the same ids to new columns");

    let mut lake = Lake::branched(2);
    lake.partition_by(1);
    lake.dev().partition_by(2);
    lake.assert_refused(MERGE, "both changed the partitioning");
    lake.main().post(&update(json!({ "action": "set-default-spec", "spec-id": 0 })));
    lake.assert_refused(MERGE, "the same ids to partition fields");

    let mut lake = Lake::branched(2);
    lake.change_columns(|all| all[1]["name"] = "ours".into());
    lake.change_columns(|_| ());
    lake.dev().change_columns(|all| all[1]["name"] = "theirs".into());
    lake.assert_refused(MERGE, "two schemas with the id 1");
}

#[test]
fn the_layout_of_one_side_merges_with_the_rows_of_the_other_if_these_fit() {
    for [one, other] in [[Lake::main, Lake::dev], [Lake::dev, Lake::main]] {
        let mut lake = Lake::branched(2);
        other(&mut lake).insert(2);
        one(&mut lake).change_columns(|all| all[1]["required"] = true.into());
        lake.assert_refused(MERGE, "made a column required");
        lake.add_column("city");
        lake.partition_by(3);
        let wanted = lake.metadata();
        lake.merge(MERGE);
        assert_eq!(lake.ids(), [1, 2]);
        for name in
            ["schemas", "current-schema-id", "last-column-id", "partition-specs", "default-spec-id"]
        {
            assert_eq!(lake.metadata()[name], wanted[name]);
        }
    }
}

#[test]
fn rows_of_the_branch_conflict_with_a_dropped_column_and_with_an_upgrade() {
    let mut lake = Lake::branched(2);
    lake.dev().insert(2);
    lake.main().change_columns(|all| all.truncate(1));
    lake.assert_refused(MERGE, "main has dropped a column");
    lake.change_columns(|_| ());
    lake.post(&set(json!({ "format-version": "3" })));
    lake.assert_refused(MERGE, "main has changed the format version");
}

#[test]
fn properties_and_tags_merge_by_name() {
    let mut lake = Lake::branched(2);
    let base = lake.ancestors()[0];
    lake.post(&set(json!({ "a": "lake", "b": "lake" })));
    lake.post(&update(reference("tag", "ours", base)));
    let head = lake.dev().insert(2);
    lake.post(&set(json!({ "b": "dev", "c": "dev", "format-version": "3" })));
    lake.assert_refused(MERGE, "both changed the property b");
    lake.post(&set(json!({ "b": "lake" })));
    lake.post(&update(reference("tag", "ours", head)));
    lake.assert_refused(MERGE, "branch or tag ours");
    lake.post(&update(reference("tag", "ours", base)));
    lake.post(&update(reference("tag", "theirs", head)));
    lake.merge(MERGE);
    let table = lake.metadata();
    assert_eq!(["a", "b", "c"].map(|name| &table["properties"][name]), ["lake", "lake", "dev"]);
    assert_eq!(["ours", "theirs"].map(|name| &table["refs"][name]["snapshot-id"]), [base, head]);
    assert_eq!(table["format-version"], 3);
}

#[test]
fn snapshots_outside_of_main_share_neither_files_with_a_replay_nor_row_ids() {
    let mut lake = Lake::branched(3);
    let base = lake.ancestors()[0];
    lake.insert(2);
    let head = lake.dev().insert(3);
    lake.post(&update(reference("tag", "theirs", head)));
    lake.assert_refused(WITH_APPENDS, "tagged");
    lake.move_to(base);
    lake.assert_refused(WITH_APPENDS, "the same row ids");
}

#[test]
fn a_staged_snapshot_stays_staged() {
    let mut lake = Lake::branched(2);
    let mut draft = lake.dev().draft(2);
    draft.snapshot["summary"]["wap.id"] = "job".into();
    let staging = update(lake.write(&draft)["updates"][0].take());
    lake.post(&staging);
    lake.merge(MERGE);
    assert_eq!((lake.ids(), lake.rows()), (vec![1], vec![1, 3]));
}

#[test]
fn a_view_takes_the_query_of_the_side_that_has_changed_it() {
    const VIEWS: &str = "/v1/lake/namespaces/shop/views";
    let version = |sql: &str| {
        json!({
            "version-id": 1, "timestamp-ms": 1, "schema-id": 0, "summary": {},
            "default-namespace": ["shop"],
            "representations": [{ "type": "sql", "dialect": "spark", "sql": sql }],
        })
    };
    let replace = |sql: &str| {
        json!({ "updates": [
            { "action": "add-view-version", "view-version": version(sql) },
            { "action": "set-current-view-version", "view-version-id": -1 },
        ] })
    };
    let (mut lake, mut view, path) = (Lake::branched(2), new_table("v"), format!("{VIEWS}/v"));
    view["view-version"] = version("SELECT 1");
    lake.client.done("POST", &on_dev(VIEWS), &view);
    lake.merge(MERGE);
    lake.at(path.clone()).post(&set(json!({ "comment": "ours" })));
    lake.at(on_dev(&path)).post(&replace("SELECT 2"));
    lake.merge(MERGE);
    let merged = lake.at(path.clone()).metadata();
    assert_eq!(merged["versions"][1]["version-id"], merged["current-version-id"]);
    assert_eq!(merged["versions"][1]["representations"][0]["sql"], "SELECT 2");
    assert_eq!(merged["properties"], json!({ "comment": "ours" }));
    assert!(!lake.folder.contains("quorate.branches"));
    lake.post(&replace("SELECT 3"));
    lake.at(on_dev(&path)).post(&replace("SELECT 4"));
    lake.assert_refused(MERGE, "both changed the query");
    lake.client.done("DELETE", &on_dev(&path), &Value::Null);
    lake.assert_refused(MERGE, "dropped or replaced it, and main has changed it");
}
