//! The metadata files that the catalog writes when a client loads a table at a moment.
//!
//! ```text
//! <table>/quorate-moment/metadata/<version>-<UUID that begins with the time of that version>...
//! ```
//!
//! Such a *copy* is no version of its table, and keeps no other file. The next load writes it again
//! if it is gone, but a client may open it long after its load. So it stays while a tag shows its
//! version, and for the retention after it was written.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use crate::{Listed, Place};

/// The end of the folder with the copies of a table.
const FOLDER: &str = "/quorate-moment/metadata";
/// The number of copies that one run remembers. Further ones go by their age.
const FILES_MAX: usize = 100_000;
/// The number of copies of one version that a tag keeps. Each expiry of an older snapshot leads to
/// another one.
const VARIANTS_MAX: usize = 4;
/// The precision of the times of tags.
const SECOND_US: i64 = 1_000_000;

/// The moments that a catalog keeps. Times are in microseconds since 1970, cut to whole seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeptMoments {
    /// The times of the tags, in ascending order.
    pub(crate) tags: Vec<i64>,
    /// The earliest time that the retention keeps.
    pub(crate) retained_us: Option<i64>,
}

/// Returns the time at which the version in a copy began, or `None` for any other file.
fn version_us(file: &Place) -> Option<i64> {
    let (_, name) = file.as_str().rsplit_once('/').filter(|(at, _)| at.ends_with(FOLDER))?;
    match name.strip_suffix(".metadata.json")?.split('-').collect::<Vec<_>>()[..] {
        // No engine makes a UUID of version 8.
        [_, high, low, third, _, _] if third.starts_with('8') => {
            i64::from_str_radix(&format!("{high}{low}"), 16).ok()?.checked_mul(1000)
        }
        _ => None,
    }
}

pub fn is_copy(file: &Place) -> bool {
    version_us(file).is_some()
}

/// The copies that a listing has found, by folder and by the time of their version.
#[derive(Default)]
pub struct Copies {
    folders: BTreeMap<Place, BTreeMap<i64, Vec<Listed>>>,
    count: usize,
}

impl Copies {
    /// Remembers a file if it is a copy.
    pub fn add(&mut self, file: &Listed) {
        if self.count < FILES_MAX
            && let Some(time_us) = version_us(&file.place)
            && let Some(folder) = file.place.parent()
        {
            self.folders.entry(folder).or_default().entry(time_us).or_default().push(file.clone());
            self.count += 1;
        }
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns the copies that stay. A tag has the last version that began before it.
    pub fn needed(&self, KeptMoments { tags, retained_us }: &KeptMoments) -> Vec<&Place> {
        let mut needed = Vec::new();
        for versions in self.folders.values() {
            for (began_us, files) in versions {
                let next = versions.range((Excluded(began_us), Unbounded)).next();
                let tag = tags.get(tags.partition_point(|tag| tag + SECOND_US <= *began_us));
                let is_tagged = tag.is_some_and(|tag| next.is_none_or(|(next, _)| tag <= next));
                let mut files = Vec::from_iter(files);
                files.sort_by_key(|file| std::cmp::Reverse(file.created_us));
                let stays = |(rank, file): &(usize, &Listed)| {
                    is_tagged && *rank < VARIANTS_MAX
                        || retained_us.is_some_and(|since_us| since_us <= file.created_us)
                };
                needed.extend(files.into_iter().enumerate().filter(stays).map(|(_, it)| &it.place));
            }
        }
        needed
    }
}
