//! Tests of the checks around a merge.

use serde_json::json;

use super::*;
use crate::testing::{manifest_list_of, manifest_of};

const DOCUMENT: &str = "t/metadata/00003-t.metadata.json";

/// The catalog and the engine as a merge of the table in `/lake/t` sees them.
#[derive(Default)]
pub struct Merging {
    /// The name of the table, if it is not `t`.
    name: Option<&'static str>,
    /// The location at the claim, if the table at `/lake/t` has only got the name since.
    pub claimed: Option<&'static str>,
    /// Further folders: catalog, name, type, state, role, location and sharing.
    folders: Vec<String>,
    /// The document after the merge, if it is another one.
    later: Option<Place>,
    pub open: Vec<Place>,
    pub hangs: bool,
    pub merges: usize,
}

impl Merging {
    pub fn task(&self) -> Rows {
        let (name, location) = (self.name.unwrap_or("t"), self.claimed.unwrap_or("/lake/t"));
        let task = format!(r#"2 1 lake /lake ["a","b"] {name} {location}"#);
        rows("Task Lease Catalog Warehouse Namespace Table Location", &[task])
    }

    pub fn answer(&self, sql: &str) -> Option<Rows> {
        if sql.starts_with("SELECT Location, MetadataLocation") {
            let document = self.later.clone().filter(|_| self.merges > 0).unwrap_or(at(DOCUMENT));
            return Some(rows("Location MetadataLocation", &[format!("/lake/t {document}")]));
        }
        let mut all = vec![
            format!("lake lake.a.b.{} TABLE LIVE LOCATION /lake/t OWN", self.name.unwrap_or("t")),
            "lake lake.a.b.u TABLE LIVE LOCATION /lake/u OWN".to_owned(),
            "lake lake.c DATABASE LIVE LOCATION /lake/c OWN".to_owned(),
        ];
        all.extend(self.folders.iter().cloned());
        let all: Vec<_> = all.iter().map(|row| format!("{row} {}", all.len())).collect();
        sql.ends_with("AS Total FROM quorate.warehouse_folders")
            .then(|| rows("Catalog Name Type State Role Location Sharing Total", &all))
    }
}

/// Returns the number of merges that the engine got, and the statement that ends the task.
async fn merge(lake: Lake, merging: Merging) -> (usize, String) {
    let (script, _) = run(lake, Script { due: vec![Kind::Merge], merging, ..cleaning() }).await;
    (script.merging.merges, script.sent("FINISH").concat())
}

async fn assert_merged(lake: Lake, merging: Merging) {
    let (merges, end) = merge(lake, merging).await;
    assert!(merges == 1 && end.contains("'done', 'message' = ''"), "{end}");
}

async fn assert_refused(lake: Lake, merging: Merging, reason: &str) {
    let (merges, end) = merge(lake, merging).await;
    assert!(merges == 0 && end.contains("'failed'") && end.contains(reason), "{reason}: {end}");
}

/// Returns a lake in which `t` names this data file.
fn naming(file: &str) -> Lake {
    let lake = lake();
    lake.put("t/metadata/snap-t-3.avro", manifest_list_of(&[("/lake/t/m.avro".into(), 0)]));
    lake.put("t/m.avro", manifest_of(&[(1, file.to_owned())]));
    lake
}

/// Returns a catalog in which tables have data paths: each is a table, a folder and its sharing.
fn with_paths(paths: &[&str]) -> Merging {
    let row = |path: &&str| format!("lake lake.a.b.{}", path.replacen(' ', " TABLE LIVE DATA ", 1));
    Merging { folders: paths.iter().map(row).collect(), ..Merging::default() }
}

#[tokio::test(start_paused = true)]
async fn a_data_file_must_lie_in_the_table_in_each_reading_of_its_path() {
    for file in ["file:/lake/t//data/k=a%23b%2Fc/1", "/lake/t/1"] {
        assert_merged(naming(file), Merging::default()).await;
    }
    let climbing = ["/lake/t/../u/1", "/lake/t/%2e%2e/u/1", "/lake/t/..%2Fu/1"];
    for file in ["/lake/u/1", "/lake/t2/1", "s3://lake/t/1", "1"].iter().chain(&climbing) {
        assert_refused(naming(file), Merging::default(), &format!("{file} is not in")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_document_cannot_lead_the_engine_to_read_or_write_elsewhere() {
    let (list, manifest) = ("/lake/u/metadata/snap-u-3.avro", "/lake/u/metadata/u-3-m.avro");
    let mut cases = vec![
        (json!({ "snapshots": [{ "manifest-list": list }] }), list),
        (json!({ "snapshots": [{ "manifests": [manifest] }] }), manifest),
        (json!({ "snapshots": [{ "manifest-list": "/lake/t/later" }] }), "does not exist"),
        (json!({ "statistics": [{ "statistics-path": "/lake/u/s" }] }), "/lake/u/s"),
        (json!({ "location": "/lake/u" }), "/lake/u/data"),
    ];
    for name in ["data", "metadata", "object-storage", "folder-storage"] {
        let set = json!({ format!("write.{name}.path"): "/lake/t/../u" });
        cases.push((json!({ "properties": set }), "/lake/t/../u"));
    }
    for (fields, reason) in cases {
        let lake = lake();
        lake.edit(&at(DOCUMENT), &at(DOCUMENT), &fields);
        assert_refused(lake, Merging::default(), reason).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_link_out_of_the_table_is_refused_and_the_content_behind_it_is_not_told() {
    for (link, target, reason) in [
        ("t/data/t1", "u/data/u1", "u/data/u1"),
        ("t/data", "", "t/data"),
        ("t/metadata/t-3-m.avro", "u/metadata/u-3-m.avro", "u-3-m.avro"),
        ("t/metadata/snap-t-3.avro", "u/metadata/snap-u-3.avro", "snap-u-3.avro"),
    ] {
        let lake = lake();
        lake.store.lock().links.push((at(link), at(target)));
        assert_refused(lake, Merging::default(), &format!("{reason} is not in")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_path_counts_only_if_the_table_has_it_alone_or_an_administrator_has_opened_it() {
    assert_merged(naming("/lake/p/1"), with_paths(&["t /lake/p SHARED", "u /lake OWN"])).await;
    for (file, paths) in [
        ("/lake/p/1", &["t /lake/p FOREIGN"][..]),
        ("/lake/p/1", &["t /lake/p OWN", "u /lake/p OWN"]),
        ("/lake/p/q/1", &["t /lake/p OWN", "u /lake/p/q OWN"]),
        ("/lake/u/p/1", &["t /lake/u/p OWN"]),
        ("/lake/%75/1", &["t /lake/%75 OWN"]),
        ("/lake/c/1", &["t /lake/c OWN"]),
        ("/hive/1", &["t /hive OWN"]),
    ] {
        assert_refused(naming(file), with_paths(paths), file).await;
        let open = vec![at(file).parent().unwrap()];
        assert_merged(naming(file), Merging { open, ..with_paths(paths) }).await;
    }
    let open = || Merging { open: vec![at("s3://b/x/y")], ..Merging::default() };
    assert_merged(naming("s3a://b/x/y/1"), open()).await;
    assert_refused(naming("s3://b/x/y//1"), open(), "is not in").await;
}

#[tokio::test(start_paused = true)]
async fn a_name_that_can_mean_another_table_is_refused() {
    let beside = |name, other: &str| {
        let folders = vec![format!("{other} LOCATION /lake/v OWN")];
        Merging { name: Some(name), folders, ..Merging::default() }
    };
    for (name, other) in [
        ("t", "lake lake.A.b.T"),
        ("t", "lake lake.a.b.t"),
        ("t", "LAKE LAKE.a.b.t"),
        ("\u{212a}", "lake lake.a.b.k"),
        ("v$data", "lake lake.a.b.v"),
        ("V@7", "lake lake.a.b.v"),
        ("branch_main", "lake lake.a.b"),
    ] {
        assert_refused(lake(), beside(name, &format!("{other} TABLE LIVE")), "another table").await;
    }
    for other in [
        "second second.a.b.t TABLE LIVE",
        "lake lake.a.b.T TABLE DROPPED",
        "lake lake.a.b.t$data TABLE LIVE",
        "lake lake.a.b TABLE LIVE",
    ] {
        assert_merged(lake(), beside("t", other)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn another_table_that_has_the_name_after_the_claim_is_not_merged() {
    let merging = Merging { claimed: Some("/lake/v"), ..Merging::default() };
    let (merges, end) = merge(lake(), merging).await;
    assert!(merges == 0 && end.contains("'yielded'"), "{end}");
}

#[tokio::test(start_paused = true)]
async fn a_foreign_file_that_is_committed_during_the_merge_fails_the_task() {
    let lake = lake();
    let later = Some(lake.write(("t", "t"), 4, &[("u/data/u1", 1)]));
    let (merges, end) = merge(lake, Merging { later, ..Merging::default() }).await;
    assert!(merges == 1 && end.contains("'failed'") && end.contains("may have copied"), "{end}");
}
