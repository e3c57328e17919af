//! Tests of which tables count as confined to their folders, and which folders have strays.

use serde_json::json;

use super::*;
use crate::State::{self, Purged};

const MANIFEST: &str = "u/metadata/u-4-m.avro";

impl Site {
    /// Cleans `t`. Returns whether later cleans of `t` need not read `u`.
    async fn confines_u(&mut self) -> bool {
        self.clean(Some(0)).await;
        !self.indexes().unconfined.contains(&1)
    }

    /// Cleans all tables after a search, and returns the strays.
    async fn strays(&mut self) -> Vec<Place> {
        self.indexes().visits_all = true;
        self.clean(None).await;
        self.indexes().strays.iter().map(|url| at(url)).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_table_is_confined_if_each_reading_of_its_paths_is_inside() {
    for (path, is_confined) in [("u/a%20b", true), ("u/%2E%2E/t/x", false), ("t/x", false)] {
        let mut site = Site::with_tables(0).await;
        site.commit(1, 4, path);
        assert_eq!(site.confines_u().await, is_confined, "{path}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_table_is_not_confined_to_a_folder_that_the_index_spells_otherwise() {
    let mut site = Site::with_tables(0).await;
    site.commit(1, 4, "u/data/x");
    site.indexes().is_respelled = true;
    assert!(!site.confines_u().await);
}

#[tokio::test(start_paused = true)]
async fn a_table_that_lacks_a_file_or_writes_elsewhere_is_not_confined() {
    let harms: [fn(&Lake, &Place); 3] = [
        |lake, _| drop(lake.delete(MANIFEST)),
        |lake, document| drop(lake.delete(document.as_str())),
        |lake, document| {
            let elsewhere = json!({ "properties": { "write.data.path": "/lake/t/data" } });
            lake.edit(document, document, &elsewhere);
        },
    ];
    for (number, harm) in harms.into_iter().enumerate() {
        let mut site = Site::with_tables(0).await;
        let document = site.commit(1, 4, "u/data/x");
        harm(&site.lake, &document);
        assert!(!site.confines_u().await, "{number}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_held_version_may_lack_files_but_none_may_be_undelivered() {
    for (file, is_missing) in [(MANIFEST, true), (MANIFEST, false), ("", true), ("", false)] {
        let mut site = Site::with_tables(0).await;
        let held = site.commit(1, 4, "u/data/x");
        site.commit(1, 5, "u/data/y");
        let file = if file.is_empty() { held.as_str() } else { file };
        match is_missing {
            true => drop(site.lake.delete(file)),
            false => site.lake.fail(file, u32::MAX),
        }
        site.indexes().holds.push((1, "DOCUMENT", held.clone()));
        assert_eq!(site.confines_u().await, is_missing, "{file}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_version_that_was_just_in_use_keeps_its_files_in_other_tables() {
    for (held_ms, deleted) in [(2 * HOUR_US / 1000, vec![]), (0, vec![at("t/data/x")])] {
        let mut site = Site::with_tables(0).await;
        let retired = site.commit(1, 4, "t/data/x");
        site.commit(1, 5, "u/data/y");
        site.indexes().holds.push((1, "RETIRED", retired));
        site.indexes().held_ms = held_ms;
        assert_eq!(site.clean(Some(0)).await.deleted, deleted);
        assert_eq!(site.confines_u().await, held_ms == 0);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_purged_table_that_allows_deletion_needs_no_file_elsewhere() {
    let cases: [(State, _, _); 3] =
        [(Purged, "true", true), (Purged, "false", false), (Live, "true", false)];
    for (state, allows, is_confined) in cases {
        let mut site = Site::with_tables(0).await;
        let document = site.commit(1, 4, "t/data/x");
        site.lake.edit(&document, &document, &json!({ "properties": { "gc.enabled": allows } }));
        site.lake.inventory.tables[1].state = state;
        assert_eq!(site.confines_u().await, is_confined, "{state:?} {allows}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_table_that_shares_a_manifest_list_with_its_neighbour_is_not_confined() {
    let mut site = Site::with_tables(0).await;
    site.commit(0, 4, "t/data/x");
    let clone = site.commit(1, 4, "u/data/y");
    let snapshots =
        json!({ "snapshots": [{ "manifest-list": at("t/metadata/snap-t-4.avro").as_str() }] });
    site.lake.edit(&clone, &clone, &snapshots);
    assert!(!site.confines_u().await);
    site.commit(0, 5, "t/data/z");
    site.clean(Some(0)).await;
    assert!(site.lake.has("t/data/x"));
}

#[tokio::test(start_paused = true)]
async fn a_manifest_that_a_neighbour_names_too_is_read_for_its_own_table() {
    let mut site = Site::with_tables(0).await;
    let clone = site.commit(0, 4, "t/data/y");
    site.commit(1, 4, "t/data/x");
    let list = at("u/metadata/snap-u-4.avro");
    site.lake.edit(&clone, &clone, &json!({ "snapshots": [{ "manifest-list": list.as_str() }] }));
    assert!(!site.confines_u().await);
}

#[tokio::test(start_paused = true)]
async fn an_unknown_table_is_a_stray_if_it_reaches_out_or_cannot_be_seen_whole() {
    const DOCUMENT: &str = "s/metadata/00001-s.metadata.json";
    let harms: [(fn(&Lake), _); 4] = [
        (|_| {}, false),
        (|lake| drop(lake.write(("s", "s"), 1, &[("t/data/x", 1)])), true),
        (|lake| lake.fail(DOCUMENT, u32::MAX), true),
        (|lake| lake.store.lock().unlisted.push(at("s/metadata/odd")), true),
    ];
    for (number, (harm, is_stray)) in harms.into_iter().enumerate() {
        let mut site = Site::with_tables(0).await;
        site.lake.write(("s", "s"), 1, &[("s/data/1", 1)]);
        harm(&site.lake);
        assert_eq!(
            site.strays().await,
            Vec::from_iter(is_stray.then(|| at("s/metadata"))),
            "{number}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_stray_that_is_gone_leaves_the_list_without_a_search() {
    let mut site = Site::with_tables(0).await;
    let document = site.lake.write(("s", "s"), 1, &[("t/data/x", 1)]);
    assert_eq!(site.strays().await, [at("s/metadata")]);
    site.lake.delete(document.as_str());
    (site.indexes().visits_all, site.indexes().trusts_search) = (false, true);
    assert_eq!(site.clean(Some(0)).await.deleted, [at("t/data/x")]);
    assert_eq!(site.indexes().strays, [].into());
}

#[tokio::test(start_paused = true)]
async fn a_table_that_was_copied_in_with_old_times_keeps_its_files() {
    let mut site = Site::with_tables(0).await;
    site.lake.put("t/data/lost", "");
    site.lake.write(("s", "s"), 1, &[("t/data/x", 1)]);
    assert_eq!(site.clean(Some(0)).await.deleted, [at("t/data/lost")]);
}
