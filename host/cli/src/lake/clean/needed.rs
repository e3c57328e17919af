//! Finds the files of a warehouse that tables need.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use anyhow::Context;
use futures_util::TryStreamExt;
use indicatif::ProgressBar;
use quorate::documents::Location;
use quorate::faults::{Defect, has_defect};

use super::spool::Spool;
use crate::lake::files::Files;
use crate::lake::iceberg::{Found, References};
use crate::lake::inventory::{Inventory, State, Table};
use crate::lake::paths::PathSet;
use crate::lake::survey::Survey;

/// The files that tables need.
pub struct Needed {
    files: Files,
    names: PathSet,
    references: References,
    /// The documents whose files are marked.
    documents: HashSet<Location>,
    /// Folders below the warehouse that have an owner of their own.
    foreign: BTreeSet<Location>,
    /// Documents below which a needed file may not be marked.
    doubts: BTreeMap<Location, Doubt>,
}

struct Doubt {
    reason: String,
    /// True if the catalog knows the document.
    is_known: bool,
}

/// The result of a listing.
pub struct Candidates {
    /// Old files that were not marked when they were listed. Some may have been marked later.
    pub files: Spool,
    /// The number of tables that the catalog does not know and whose files are marked.
    pub unknown: usize,
}

impl Needed {
    pub fn new(files: Files) -> Self {
        let references = References::new(files.clone());
        let (documents, foreign, doubts) = Default::default();
        Self { files, names: PathSet::of_names(), references, documents, foreign, doubts }
    }

    /// Marks the files of all tables that are new, or have changed since the last call.
    pub async fn mark(&mut self, inventory: &Inventory, progress: &ProgressBar) {
        let is_needed = |table: &&Table| match table.state {
            State::Live => true,
            State::Recoverable => !has_defect(Defect::EarlyPurge),
            State::Purged => false,
        };
        let needed = || inventory.tables.iter().filter(is_needed);
        progress.set_length(needed().count() as u64);
        for (number, table) in (1..).zip(needed()) {
            if self.documents.insert(table.document.clone()) {
                // Some clients delete the files of a table and then drop it.
                let is_whole = table.state == State::Live;
                self.follow(&table.document, Some(&table.name), is_whole).await;
            }
            progress.set_position(number);
        }
        // A file may be missing because the table has changed meanwhile.
        let current: HashSet<_> = needed().map(|table| &table.document).collect();
        self.doubts.retain(|document, doubt| !doubt.is_known || current.contains(document));
    }

    /// Marks the files of one document. `table` is the name of its table, if the catalog knows it.
    /// With `is_whole`, a missing file is a reason for doubt.
    async fn follow(&mut self, document: &Location, table: Option<&str>, is_whole: bool) {
        let Self { names, references, doubts, .. } = self;
        let mut doubt = |reason: String| {
            let is_known = table.is_some();
            doubts.entry(document.clone()).or_insert(Doubt { reason, is_known });
        };
        let name = table.unwrap_or("an unknown table");
        let report = &mut |found: Found<'_>| match found {
            Found::File(path) | Found::Extra(path) => names.insert(path),
            Found::Missing(path) if is_whole => doubt(format!("{name} lacks {path}")),
            Found::Missing(_) => {}
            Found::Unread(path, error) => doubt(format!("{name}: cannot use {path}: {error:#}")),
        };
        references.follow(document.as_str(), report).await;
    }

    /// Lists the files of the warehouse that were created before `before_us` and are not marked.
    /// Marks newer versions of tables, and also unknown tables if `keeps_unknown` is true: see
    /// [`Survey`].
    ///
    /// # Errors
    /// If the warehouse cannot be listed to its end.
    pub async fn candidates(
        &mut self,
        inventory: &Inventory,
        before_us: i64,
        keeps_unknown: bool,
        progress: &ProgressBar,
    ) -> anyhow::Result<Candidates> {
        let (mut survey, mut files) = (Survey::new(inventory), Spool::new()?);
        let mut listed = self.files.list(&inventory.warehouse);
        let listing = || format!("cannot list {}", inventory.warehouse);
        let mut folder = (None, false);
        while let Some(file) = listed.try_next().await.with_context(listing)? {
            progress.inc(1);
            let is_host = !survey.see(&file.location);
            let is_young = file.created_us >= before_us;
            if is_host || is_young || self.names.contains(file.location.as_str()) {
                continue;
            }
            let parent = file.location.parent();
            if folder.0 != parent {
                let place = parent.as_ref().unwrap_or(&file.location);
                folder.1 = self.files.is_inside(place, &inventory.warehouse).await?;
                folder.0 = parent;
            }
            if folder.1 {
                files.push(&file)?;
            }
        }
        let mut unknown = 0;
        for stray in survey.strays().filter(|stray| keeps_unknown || stray.table.is_some()) {
            unknown += usize::from(stray.table.is_none());
            for document in &stray.documents {
                self.follow(document, None, false).await;
            }
        }
        self.foreign = survey.foreign;
        Ok(Candidates { files, unknown })
    }

    /// Returns whether a file must not be deleted.
    pub fn contains(&self, file: &Location) -> bool {
        self.names.contains(file.as_str()) || self.foreign.iter().any(|folder| file.is_in(folder))
    }

    /// Returns the reasons why nothing may be deleted.
    pub fn doubts(&self) -> impl Iterator<Item = &str> {
        self.doubts.values().map(|doubt| &*doubt.reason)
    }
}
