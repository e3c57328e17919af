#![allow(clippy::unwrap_used)]
use std::cell::RefCell;

use super::*;
use crate::lake::inventory::{State, Table};
use crate::lake::testing::{Lake, at};

const ALL: Wanted = Wanted { before_us: 1, unknown_tables: false, delete: true };

/// Cleans a warehouse. Returns the names of the files that were found, and the summary.
async fn run(lake: &Lake, wanted: &Wanted) -> anyhow::Result<(Vec<String>, Summary)> {
    let mut found = Vec::new();
    let look = async || Ok(lake.inventory());
    let print = &mut |file: &Listed| {
        found.push(file.location.as_str()[at("").as_str().len() + 1..].to_owned());
        Ok(())
    };
    let summary = clean(&lake.files(), wanted, look, print).await?;
    found.sort();
    Ok((found, summary))
}

/// Returns a warehouse with a live, a recoverable and a purged table.
async fn lake() -> Lake {
    let mut lake = Lake::new().await;
    lake.add("live", State::Live, 3, &[("live/data/1", 1), ("live/data/0", 2)]).await;
    lake.add("dropped", State::Recoverable, 1, &[("elsewhere/2", 1)]).await;
    lake.add("purged", State::Purged, 1, &[("purged/data/3", 1)]).await;
    lake
}

#[tokio::test]
async fn only_files_that_no_table_needs_are_deleted() {
    let lake = lake().await;
    let needed = lake.paths().into_iter().filter(|path| !path.starts_with("purged/"));
    let needed: Vec<_> = needed.collect();
    let orphans = [
        "live/data/0",
        "live/metadata/00001-live.metadata.json",
        "live/metadata/00003-b.metadata.json",
        "live/metadata/snap-9.avro",
        "staged/data/s",
    ];
    for orphan in orphans {
        lake.put(orphan, "12345").await;
    }
    // The table names this document, and these statistics.
    lake.put("live/metadata/00002-live.metadata.json", "").await;
    lake.put("live/metadata/s.puffin", "").await;

    let before = lake.paths();
    let (listed, summary) = run(&lake, &Wanted { delete: false, ..ALL }).await.unwrap();
    assert_eq!(lake.paths(), before);
    assert!(orphans.iter().all(|orphan| listed.iter().any(|file| file == orphan)), "{listed:?}");
    assert_eq!((listed.len(), summary.doubts.len()), (orphans.len() + 4, 0), "{listed:?}");
    assert!(summary.bytes > 25);

    assert_eq!(run(&lake, &ALL).await.unwrap().0, listed);
    let mut left = lake.paths();
    left.retain(|path| !path.ends_with("00002-live.metadata.json") && !path.ends_with("s.puffin"));
    assert_eq!(left, needed);
    assert_eq!(run(&lake, &ALL).await.unwrap(), (Vec::new(), Summary::default()));
}

#[tokio::test]
async fn young_files_and_folders_of_others_are_kept() {
    let lake = lake().await;
    lake.put("other/.quorate-2.json", "").await;
    lake.put("other/x", "").await;
    lake.put("x", "").await;
    let young = Wanted { before_us: 0, ..ALL };
    assert!(run(&lake, &young).await.unwrap().0.is_empty());
    let (deleted, _) = run(&lake, &ALL).await.unwrap();
    assert!(deleted.contains(&"x".to_owned()) && !deleted.contains(&"other/x".to_owned()));
    assert!(lake.paths().contains(&".quorate.json".to_owned()));
}

#[tokio::test]
async fn nothing_is_deleted_if_a_live_table_cannot_be_read() {
    for (missing, damaged) in [
        ("live/metadata/00003-live.metadata.json", false),
        ("live/metadata/snap-live-3.avro", false),
        ("live/metadata/live-3-m.avro", true),
    ] {
        let lake = lake().await;
        lake.delete(missing).await;
        if damaged {
            lake.put(missing, "Obj").await;
        }
        let before = lake.paths();
        let (deleted, summary) = run(&lake, &ALL).await.unwrap();
        assert!(deleted.is_empty() && lake.paths() == before);
        assert!(summary.doubts[0].contains(missing), "{:?}", summary.doubts);
    }
}

#[tokio::test]
async fn a_dropped_table_whose_files_are_gone_does_not_matter() {
    let lake = lake().await;
    lake.delete("dropped/metadata/00001-dropped.metadata.json").await;
    let (deleted, summary) = run(&lake, &ALL).await.unwrap();
    assert!(deleted.contains(&"elsewhere/2".to_owned()));
    assert!(summary.doubts.is_empty());
}

/// After a restore, the catalog has old pointers and lacks tables.
#[tokio::test]
async fn newer_versions_and_unknown_tables_are_kept() {
    let lake = lake().await;
    lake.write("live", 5, &[("live/data/5", 1)]).await;
    lake.write("lost", 2, &[("far/away", 1)]).await;
    let (deleted, summary) = run(&lake, &ALL).await.unwrap();
    assert_eq!(summary.unknown, 1);
    assert!(deleted.iter().all(|file| file.starts_with("purged/")), "{deleted:?}");
    let (deleted, summary) = run(&lake, &Wanted { unknown_tables: true, ..ALL }).await.unwrap();
    assert_eq!(summary.unknown, 0);
    assert!(deleted.contains(&"far/away".to_owned()), "{deleted:?}");
    assert!(lake.paths().contains(&"live/data/5".to_owned()));
}

#[tokio::test]
async fn a_file_that_a_table_has_got_meanwhile_is_kept() {
    let lake = lake().await;
    let files = lake.files();
    let orphans = lake.write("new", 1, &[("new/data/n", 1)]).await;
    let lake = RefCell::new(lake);
    let mut looks = 0;
    let look = async || {
        looks += 1;
        if looks == 2 {
            let folder = at("new");
            let (name, state) = ("new".to_owned(), State::Live);
            let document = orphans.clone();
            lake.borrow_mut().tables.push(Table { name, state, folder, document });
        }
        Ok(lake.borrow().inventory())
    };
    let wanted = Wanted { unknown_tables: true, ..ALL };
    let summary = clean(&files, &wanted, look, &mut |_| Ok(())).await.unwrap();
    assert!(lake.borrow().paths().contains(&"new/data/n".to_owned()));
    assert_eq!(summary.files, 4);
}
