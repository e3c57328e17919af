//! The metadata files of moments.

use super::holds::{Listing, listing};
use super::*;
use crate::{HoldList, Inventory, KeptMoments};

const SECOND_US: i64 = 1_000_000;

struct Keeping(Listing, KeptMoments);

impl Catalog for Keeping {
    async fn look(&mut self) -> anyhow::Result<Inventory> {
        self.0.look().await
    }

    async fn holds(&mut self) -> anyhow::Result<HoldList> {
        self.0.holds().await
    }

    async fn moments(&mut self) -> anyhow::Result<KeptMoments> {
        Ok(self.1.clone())
    }
}

/// Returns a lake whose table `t` has copies. Each has the second of its version, and its own.
fn with_copies(state: crate::State, copies: &[(i64, i64)]) -> Lake {
    let mut lake = Lake::new();
    lake.add("t", state, &[("t/data/t1", 1)]);
    let content = lake.store.lock().files[&at(DOCUMENT)].0.clone();
    for (version, written) in copies {
        lake.store.lock().now_us = written * SECOND_US;
        let uuid = format!("00000000-{:04x}-8000-8000-{written:012}", version * 1000);
        lake.put(&format!("t/quorate-moment/metadata/00009-{uuid}.metadata.json"), content.clone());
    }
    lake
}

/// Cleans, and returns the seconds at which the remaining copies were written.
fn left(lake: &Lake, tags: &[i64], retained: Option<i64>) -> Vec<i64> {
    let tags = tags.iter().map(|tag| tag * SECOND_US).collect();
    let moments = KeptMoments { tags, retained_us: retained.map(|since| since * SECOND_US) };
    let catalog = &mut Keeping(listing(lake, &["FOLDER t 0"]), moments);
    let wanted = Wanted { before_us: 100 * SECOND_US, ..usual() };
    let (_, summary) = clean_with(lake, catalog, &wanted).unwrap();
    assert_eq!((summary.unknown_tables, summary.kept.len()), (0, 0));
    let store = lake.store.lock();
    let copies = store.files.iter().filter(|(file, _)| file.is_in(&at("t/quorate-moment")));
    copies.map(|(_, (_, created_us))| created_us / SECOND_US).collect()
}

#[test]
fn a_copy_stays_while_it_is_young_or_a_tag_or_the_retention_shows_its_version() {
    let lake = with_copies(Live, &[(10, 51), (20, 52), (30, 53), (40, 54), (50, 55), (60, 101)]);
    assert_eq!(left(&lake, &[5, 25, 45], Some(55)), [52, 54, 55, 101]);
    assert_eq!(left(&lake, &[25], None), [52, 101]);
    assert_eq!(left(&lake, &[], None), [101]);
}

#[test]
fn a_tag_keeps_only_the_last_copies_of_its_version() {
    let lake = with_copies(Live, &Vec::from_iter((51..=57).map(|written| (10, written))));
    assert_eq!(left(&lake, &[10], None), [54, 55, 56, 57]);
}

#[test]
fn copies_go_from_a_shared_folder_and_with_a_purged_table() {
    let mut shared = with_copies(Live, &[(10, 51)]);
    shared.inventory.chosen.push((at("t"), 0));
    assert_eq!(left(&shared, &[], None), [0; 0]);
    assert_eq!(left(&with_copies(Purged, &[(10, 51)]), &[20], Some(0)), [0; 0]);
}

#[test]
fn a_file_of_an_engine_in_the_folder_of_copies_is_no_copy() {
    let file = |version| {
        let uuid = format!("00000000-0001-{version}000-8000-000000000000");
        at(&format!("t/quorate-moment/metadata/00009-{uuid}.metadata.json"))
    };
    assert_eq!([4, 8].map(|version| crate::copies::is_copy(&file(version))), [false, true]);
}
