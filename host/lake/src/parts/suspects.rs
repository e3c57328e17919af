//! Tells whether the last search for strays is enough for the garbage of a part.
//!
//! Another catalog can write a table into the warehouse at any time, and only a search finds that
//! table. It gets a file in our folders in two ways. It writes the file itself, and commits within
//! the longest write. Or it takes the file from a manifest of ours, and that manifest becomes
//! garbage no later than the file.

use std::fmt;

use crate::Listed;
use crate::metadata::is_document;

/// The error which tells that a part must begin again after a search.
#[derive(Debug)]
pub struct NeedsSearch;

impl fmt::Display for NeedsSearch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the task must search the warehouse for unknown tables")
    }
}

impl std::error::Error for NeedsSearch {}

/// The files of a part that no table names, but for metadata documents.
#[derive(Clone, Default)]
pub struct Suspects {
    has_manifest: bool,
    /// The time of the youngest file that is old enough to go.
    youngest_us: Option<i64>,
}

impl Suspects {
    pub fn add(&mut self, file: &Listed, is_old: bool) {
        let name = file.place.name();
        self.has_manifest |= name.ends_with(".avro");
        if is_old && !is_document(name) {
            self.youngest_us = self.youngest_us.max(Some(file.created_us));
        }
    }

    /// Returns whether a table may need these files that a search has missed. The search has seen
    /// the commits of all files from before `covered_us`.
    pub fn need_search(&self, covered_us: i64) -> bool {
        self.youngest_us.is_some_and(|youngest_us| self.has_manifest || youngest_us >= covered_us)
    }
}
