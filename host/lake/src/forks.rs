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

use crate::holds::Fork;
use crate::metadata::{Metadata, document_number};
use crate::paths::Digests;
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

impl LostCommits {
    /// Takes in a document that no table names. `forks` are those of the tables with its UUID.
    pub fn add(&mut self, forks: &[Fork], file: &Listed, metadata: &Metadata) {
        let earlier = || metadata.earlier().filter_map(|path| Place::parse(path).ok());
        let is_lost = |fork: &&Fork| {
            let descends = |from: &Place| earlier().any(|one| one == *from);
            if fork.first.as_ref().is_some_and(|first| *first == file.place || descends(first)) {
                return false;
            }
            let written_us = file.created_us.min(metadata.updated_us());
            if descends(&fork.base) {
                let margin_us = if fork.first.is_some() { HAND_OVER_US } else { 0 };
                return written_us <= fork.time_us.saturating_add(margin_us);
            }
            let numbers = [&file.place, &fork.base].map(|one| document_number(one.as_str()));
            numbers[0] > numbers[1] && written_us <= fork.time_us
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
