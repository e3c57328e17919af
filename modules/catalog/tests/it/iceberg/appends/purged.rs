//! No restore brings back a state whose files an engine has deleted.

use super::*;

const RESTORE: &str = "RESTORE CATALOG lake TO 'm'";
const TAG: &str = "CREATE TAG m ON CATALOG lake";

/// Checks that the restore is refused without a file, and runs with it.
fn assert_needs(client: &mut Client, file: &str) {
    let (store, documents) = (client.harness.store.clone(), client.harness.documents.clone());
    client.harness.documents.remove(file);
    let message = client.harness.text(RESTORE).unwrap_err().message;
    assert!(message.contains("its files are gone") && message.ends_with(file), "{message}");
    let explained = format!("{:?}", client.harness.text(&format!("EXPLAIN {RESTORE}")).unwrap());
    assert!(explained.contains("impossible") && explained.contains("would fail"), "{explained}");
    assert!(store == client.harness.store);
    client.harness.documents = documents;
    client.run_as_root(&[RESTORE]);
}

#[test]
fn a_dropped_table_comes_back_only_with_its_files() {
    let mut lake = Lake::new(2, false);
    let draft = lake.draft(1);
    assert_eq!(lake.send(&draft), 200);
    lake.client.run_as_root(&[TAG]);
    let document = lake.client.pointer();
    for file in [&document, draft.list(), &draft.entries[0].path] {
        lake.client.run_as_root(&["DROP TABLE lake.shop.orders"]);
        assert_needs(&mut lake.client, file);
        assert_eq!(lake.rows(), [1]);
    }
}

#[test]
fn a_table_returns_to_no_snapshot_whose_list_is_gone() {
    let mut lake = Lake::new(2, false);
    let draft = lake.draft(1);
    assert_eq!(lake.send(&draft), 200);
    lake.client.run_as_root(&[TAG]);
    lake.append(2);
    assert_needs(&mut lake.client, draft.list());
    assert_eq!(lake.metadata()["current-snapshot-id"], draft.id);
}

#[test]
fn the_search_for_the_files_of_many_tables_stays_within_the_reads_of_a_request() {
    let (mut lake, mut manifests) = (Lake::new(2, false), Vec::new());
    for number in 0..70 {
        let draft = lake.draft(1);
        assert_eq!(lake.send(&draft), 200);
        manifests.push(draft.entries[0].path.clone());
        lake.client.run_as_root(&[&format!("ALTER TABLE lake.shop.orders RENAME t{number}")]);
        lake.folder = lake.client.create("orders").text("/metadata/location").to_owned();
    }
    lake.client.run_as_root(&[TAG, "DROP DATABASE lake.shop FORCE"]);
    let harness = &mut lake.client.harness;
    harness.run_jobs().unwrap();
    let documents = harness.documents.clone();
    for (from, name) in [(0, "shop.t0"), (69, "shop.t69")] {
        manifests[from..].iter().for_each(|file| harness.documents.remove(file));
        let message = harness.text_to_end(RESTORE).unwrap_err().message;
        assert!(message.contains(&format!("{name}: its files are gone")), "{message}");
        harness.documents = documents.clone();
    }
    harness.text_to_end(RESTORE).unwrap();
    assert_eq!(lake.client.get(TABLES).body["identifiers"].as_array().unwrap().len(), 71);
}
