//! Manifest lists in the folders of other tables.

use super::*;
use crate::iceberg::client::{LAKE, placed};

const PAY: &str = "/v1/lake/namespaces/shop/tables/pay";

/// Returns `orders` beside the table `pay`, which has the folders `pay` and `lists`.
fn with_pay() -> Lake {
    let mut lake = Lake::new(1, true);
    lake.client.done("POST", TABLES, &placed("pay", &format!("{LAKE}/pay")));
    lake.client.done("POST", PAY, &set(json!({ "write.metadata.path": format!("{LAKE}/lists") })));
    lake
}

fn draft_at(lake: &mut Lake, list: &str) -> Draft {
    let mut draft = lake.draft(4);
    draft.snapshot["manifest-list"] = format!("s3a://bucket/lake/{list}").into();
    draft
}

fn assert_foreign(lake: &mut Lake, path: &str, commit: &Value) {
    let (status, _, message) = lake.client.refused("POST", path, commit);
    assert!(status == 400 && message.contains("location of another table"), "{message}");
}

#[test]
fn a_list_in_the_folder_of_another_table_is_refused_in_any_spelling() {
    let mut lake = with_pay();
    // A path around all tables does not make their folders its own.
    lake.client.done("POST", ORDERS, &set(json!({ "write.data.path": LAKE })));
    for list in ["pay/metadata/l", "/pay/l", "x//.././pay/l", "pay/l?a/b", "lists/l"] {
        let commit = draft_at(&mut lake, list).commit();
        assert_foreign(&mut lake, ORDERS, &commit);
    }
    lake.client.done("DELETE", PAY, &Value::Null);
    let mut draft = draft_at(&mut lake, "pay/l");
    draft.snapshot["summary"]["operation"] = "overwrite".into();
    draft.snapshot["key-id"] = "k".into();
    assert_foreign(&mut lake, ORDERS, &draft.commit());
    draft.snapshot["manifests"] = json!([draft.snapshot["manifest-list"].take()]);
    assert_foreign(&mut lake, ORDERS, &draft.commit());
}

#[test]
fn a_new_table_cannot_begin_with_the_list_of_another() {
    let mut lake = with_pay();
    let commit = json!({
        "requirements": [{ "type": "assert-create" }],
        "updates": [
            { "action": "add-schema", "schema": new_table("copy")["schema"] },
            { "action": "set-current-schema", "schema-id": -1 },
            { "action": "add-snapshot", "snapshot": draft_at(&mut lake, "pay/l").snapshot },
        ],
    });
    assert_foreign(&mut lake, &format!("{TABLES}/copy"), &commit);
}

#[test]
fn a_table_writes_lists_into_folders_that_it_shares() {
    let mut lake = with_pay();
    let first = draft_at(&mut lake, "pay/l").commit();
    let mut commit = draft_at(&mut lake, "lists/l").commit();
    let share = set(json!({ "write.metadata.path": format!("{LAKE}/lists") }));
    commit["updates"].as_array_mut().unwrap().push(share["updates"][0].clone());
    assert_eq!(lake.client.ask("POST", ORDERS, &commit).status, 200);
    lake.client.done("DELETE", PAY, &Value::Null);
    lake.client.done("POST", TABLES, &placed("pay", &format!("{LAKE}/pay")));
    assert_eq!(lake.client.ask("POST", PAY, &first).status, 200);
}

#[test]
fn a_registered_table_with_a_foreign_list_goes_on_but_no_merge_copies_from_it() {
    let mut lake = with_pay();
    let stale = lake.draft(4);
    lake.append(1);
    let (mut table, foreign) = (lake.metadata(), format!("{LAKE}/pay/l"));
    let own = std::mem::replace(&mut table["snapshots"][0]["manifest-list"], json!(foreign));
    let (documents, file) = (&mut lake.client.harness.documents, format!("{}/m.json", lake.folder));
    documents.put(&foreign, documents.get(own.as_str().unwrap()).unwrap().to_vec());
    documents.put(&file, table.to_string());
    lake.client.overwrite(&file);
    assert_eq!(lake.refused(&stale).0, 409);
    lake.append(2);
    assert_eq!(lake.rows(), [1, 3]);
}
