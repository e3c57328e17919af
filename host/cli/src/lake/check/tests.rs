#![allow(clippy::unwrap_used)]
use super::*;
use crate::lake::testing::{Lake, at};

async fn run(lake: &Lake) -> Vec<(Kind, String, String)> {
    let findings = check(&lake.files(), 1, async || Ok(lake.inventory())).await.unwrap();
    findings.into_iter().map(|finding| (finding.kind, finding.table, finding.file)).collect()
}

fn wanted(kind: Kind, table: &str, file: &str) -> (Kind, String, String) {
    (kind, table.to_owned(), at(file).to_string())
}

#[tokio::test]
async fn a_whole_warehouse_has_no_findings() {
    let mut lake = Lake::new().await;
    lake.add("live", State::Live, 3, &[("live/data/1", 1), ("live/data/0", 2)]).await;
    lake.add("dropped", State::Recoverable, 1, &[("dropped/data/1", 1)]).await;
    lake.delete("dropped/data/1").await;
    lake.put("live/data/9", "").await;
    assert_eq!(run(&lake).await, []);
}

#[tokio::test]
async fn missing_and_damaged_files_of_live_tables_are_found() {
    let mut lake = Lake::new().await;
    for name in ["a", "b", "c"] {
        lake.add(name, State::Live, 3, &[(&format!("{name}/data/1"), 1)]).await;
    }
    lake.delete("a/data/1").await;
    lake.delete("b/metadata/00003-b.metadata.json").await;
    lake.delete("c/metadata/snap-c-3.avro").await;
    lake.put("c/metadata/snap-c-3.avro", "x").await;
    assert_eq!(
        run(&lake).await,
        [
            wanted(Kind::Missing, "a", "a/data/1"),
            wanted(Kind::Missing, "b", "b/metadata/00003-b.metadata.json"),
            wanted(Kind::Damaged, "c", "c/metadata/snap-c-3.avro"),
        ]
    );
}

#[tokio::test]
async fn newer_versions_and_unknown_tables_are_found() {
    let mut lake = Lake::new().await;
    lake.add("live", State::Live, 3, &[]).await;
    lake.write("live", 5, &[]).await;
    lake.write("lost", 2, &[]).await;
    assert_eq!(
        run(&lake).await,
        [
            wanted(Kind::Newer, "live", "live/metadata/00005-live.metadata.json"),
            wanted(Kind::Unknown, at("lost").as_str(), "lost/metadata/00002-lost.metadata.json"),
        ]
    );
}
