//! Finds the commits that an earlier owner of a warehouse made after the backup from which this
//! cluster was restored.
//!
//! ```text
//!              backup       take-over
//! … ── base ──┬── lost ── lost │
//!             └────────────────┼── first ── … ── current
//! ```
//!
//! The catalog has stored `base` and `first`, so no later commit hides the lost ones. Metadata logs
//! tell the two lines apart. Times decide only where a log is too short for that.

use std::collections::BTreeMap;

use crate::holds::{Fork, HoldList};
use crate::metadata::{Metadata, document_number};
use crate::paths::Digests;
use crate::reader::Reader;
use crate::{Listed, Place};

/// The time after a take-over in which the earlier owner may still have committed.
const HAND_OVER_US: i64 = 10 * 60 * 1_000_000;

/// The last documents of the lines that the catalog lacks.
#[derive(Default)]
pub struct LostCommits {
    /// The documents, with the names of their tables.
    pub tips: BTreeMap<Place, String>,
    /// The documents that a later lost one continues.
    continued: Digests,
}

fn number(document: &Place) -> u64 {
    document_number(document.as_str())
}

impl LostCommits {
    /// Takes out the commits that clients have brought back. A clean does not: it keeps their files
    /// in any case.
    pub async fn forget_registered(&mut self, reader: &Reader<'_>, holds: &HoldList) {
        for fork in holds.owners.values().flat_map(|owner| &owner.forks) {
            for document in &fork.registered {
                let Ok(metadata) = reader.metadata(document).await else { continue };
                let earlier = metadata.earlier().filter_map(|path| Place::parse(path).ok());
                let line: Vec<_> = earlier.chain([document.clone()]).collect();
                // A line of the earlier owner goes on where its metadata log ends.
                let mut floor =
                    if metadata.updated_us() <= fork.time_us { number(document) } else { 0 };
                line.iter()
                    .rev()
                    .for_each(|one| floor -= u64::from(floor.checked_sub(1) == Some(number(one))));
                self.tips.retain(|tip, table| {
                    !line.contains(tip) && (*table != fork.table || number(tip) >= floor)
                });
            }
        }
    }

    /// Takes in a document that no table names. `forks` are those of the tables with its UUID.
    pub fn add(&mut self, forks: &[Fork], file: &Listed, metadata: &Metadata) {
        let earlier = || metadata.earlier().filter_map(|path| Place::parse(path).ok());
        let is_lost = |fork: &&Fork| {
            let descends = |from: &Place| earlier().any(|one| one == *from);
            if fork.first.as_ref().is_some_and(|first| *first == file.place || descends(first)) {
                return false;
            }
            let written_us = file.created_us.min(metadata.updated_us());
            // After a registration, commits of this cluster continue the other line, too.
            let first = fork.first.as_ref().filter(|_| fork.registered.is_empty()).map(number);
            let is_sibling =
                earlier().chain([file.place.clone()]).any(|it| Some(number(&it)) == first);
            let margin_us = if is_sibling { HAND_OVER_US } else { 0 };
            (descends(&fork.base) || number(&file.place) > number(&fork.base))
                && written_us <= fork.time_us.saturating_add(margin_us)
        };
        let Some(fork) = forks.iter().find(is_lost) else { return };
        for document in earlier() {
            self.tips.remove(&document);
            self.continued.insert(document.as_str());
        }
        if !self.continued.contains(file.place.as_str()) {
            self.tips.insert(file.place.clone(), fork.table.clone());
        }
    }
}
