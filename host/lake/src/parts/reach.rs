//! Finds out which tables name only files in their own folders, and tells the catalog.
//!
//! A table that cannot be read, or has a path that could mean a file elsewhere, is not confined.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, ensure};
use futures_util::TryStreamExt;
use futures_util::future::join_all;
use percent_encoding::percent_decode_str;
use quorate_sql::quote_string;

use super::index::{ITEMS_MAX, Index, Row, View};
use super::{TABLES_MAX, TOO_MANY, again};
use crate::branches::{Incarnation, Incarnations, table_folder};
use crate::copies::is_copy;
use crate::metadata::{Metadata, is_document};
use crate::owners::Owners;
use crate::paths::Digests;
use crate::reader::{Fault, PARALLEL, Reader};
use crate::references::{Found, References};
use crate::survey::{Heads, Survey};
use crate::{Entry, Place, State, Store};

/// The number of folders of branches beyond which an unknown table with files there is a stray.
const MERGED_MAX: usize = 10_000;

/// The reason for which a clean reads a document.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    /// All its files must exist.
    Table,
    /// Its files stay as far as they exist.
    Held,
    /// Its files stay only if it forbids their deletion.
    Purged,
}

/// Reads tables for one task.
pub struct Examiner<'a> {
    index: Index<'a>,
    reader: Reader<'a>,
    /// The warehouses, each as it is written and without symbolic links.
    warehouses: Vec<[Place; 2]>,
    /// The versions that were read and are not confined, by id.
    refused: BTreeMap<u64, String>,
    /// The branches of the task's warehouse.
    pub incarnations: Incarnations,
}

impl<'a> Examiner<'a> {
    pub async fn new(
        index: Index<'a>,
        store: &'a dyn Store,
        all: &[Place],
        incarnations: Incarnations,
    ) -> Self {
        let (reader, mut warehouses) = (Reader::new(store, all).await, Vec::new());
        for warehouse in all {
            let real = reader.real_folder(warehouse).await;
            warehouses.extend(real.map(|real| [warehouse.clone(), real]));
        }
        Self { index, reader, warehouses, refused: BTreeMap::new(), incarnations }
    }

    /// Reads the unconfined tables of all catalogs. Returns the number of those that stay so.
    pub async fn tables(&mut self) -> anyhow::Result<usize> {
        let mut from = 0;
        while let Some(ids) = self.index.page("UNCONFINED", &mut from).await? {
            // A note for every few tables keeps the progress of an attempt that ends early.
            for some in Vec::from_iter(ids).chunks(ITEMS_MAX) {
                let mut owners = self.index.owners(some.iter().copied().collect()).await?;
                owners.retain(|id, rows| self.refused.get(id) != Some(&rows[0].detail));
                let (confined, mut items) = (self.confined(&owners).await?, Vec::new());
                for (id, rows) in &owners {
                    let version = &rows[0].detail;
                    if confined.contains_key(id) && !version.is_empty() {
                        items.push(format!("{id} AT {version}"));
                    } else {
                        items.push(id.to_string());
                        self.refused.insert(*id, version.clone());
                    }
                }
                ensure!(self.refused.len() <= TABLES_MAX, TOO_MANY);
                self.index.note_list("CONFINED", &items).await?;
            }
        }
        Ok(self.refused.len())
    }

    /// Returns the confined ones among some owners, with their bounds.
    async fn confined(
        &self,
        owners: &BTreeMap<u64, Vec<Row>>,
    ) -> anyhow::Result<BTreeMap<u64, Vec<Place>>> {
        let (mut confined, mut documents) = (BTreeMap::new(), Vec::new());
        for (id, rows) in owners {
            let View { inventory, holds, .. } = View::of(rows.clone())?;
            let folders: Vec<_> = inventory.folders.into_iter().map(|it| it.place).collect();
            // The index of the catalog finds a folder only in this spelling.
            let is_indexed =
                |it: &Place| rows.iter().any(|row| row.is_folder() && row.location == it.as_str());
            if !folders.iter().chain(inventory.tables.iter().map(|it| &it.folder)).all(is_indexed) {
                continue;
            }
            confined.insert(*id, self.bounds(&folders));
            for table in inventory.tables {
                let purpose = if table.state == State::Purged { Use::Purged } else { Use::Table };
                documents.push((*id, table.document, purpose));
            }
            for held in holds.owners.into_values() {
                let retired = held.retired.into_iter().filter(|(_, used_us)| *used_us > 0);
                let all = held.documents.into_iter().chain(retired.map(|(place, _)| place));
                documents.extend(all.map(|document| (*id, document, Use::Held)));
            }
        }
        let (mut last, mut references) = (None, References::new(true));
        for some in documents.chunks(PARALLEL) {
            let read = join_all(some.iter().map(|(_, place, _)| self.reader.metadata(place))).await;
            for ((id, document, purpose), metadata) in some.iter().zip(read) {
                // A manifest is within the bounds of one table, and outside of those of another.
                if last.replace(*id) != Some(*id) {
                    references = References::new(true);
                }
                let Some(bounds) = confined.get(id) else { continue };
                if !self
                    .is_within(&mut references, bounds, (document, metadata), *purpose, &mut |_| {
                        false
                    })
                    .await
                {
                    confined.remove(id);
                }
            }
        }
        Ok(confined)
    }

    /// Returns the folders that lie in a warehouse, also without the links that lead to that. Any
    /// other folder could be a second name of a table's.
    fn bounds(&self, folders: &[Place]) -> Vec<Place> {
        let both = |folder: &Place| {
            let real = self.warehouses.iter().find_map(|[from, to]| folder.moved(from, to))?;
            Some([folder.clone(), real])
        };
        folders.iter().filter_map(both).flatten().collect()
    }

    /// Returns whether all files of a document are within bounds, or accepted by `is_safe`.
    async fn is_within(
        &self,
        references: &mut References,
        bounds: &[Place],
        (document, metadata): (&Place, Result<Metadata, Fault>),
        purpose: Use,
        is_safe: &mut (dyn FnMut(&str) -> bool + Send),
    ) -> bool {
        let has_exactly =
            |path: &str| Place::parse(path).is_ok_and(|it| bounds.iter().any(|own| it.is_in(own)));
        let has = |path: &str| {
            has_exactly(path)
                && (!path.contains('%')
                    || has_exactly(&percent_decode_str(path).decode_utf8_lossy()))
        };
        let is_harmless = |fault: Fault| fault == Fault::Missing && purpose != Use::Table;
        let metadata = match metadata {
            Ok(metadata) if purpose == Use::Purged && metadata.allows_deletion() => return true,
            Ok(metadata) => metadata,
            Err(fault) => return is_harmless(fault),
        };
        let mut is_within = metadata.folders().iter().all(|folder| has(folder.as_str()));
        if is_within {
            let report = &mut |found: Found<'_>| match found {
                Found::File(path) | Found::Extra(path) => {
                    is_within = is_within && (has(path) || is_safe(path))
                }
                Found::Unread(_, fault) => is_within &= is_harmless(fault),
            };
            references.follow(&self.reader, (document, &metadata), report).await;
        }
        is_within
    }

    /// Tells the catalog which of its strays still may name files outside of their folders.
    pub async fn strays(&self, warehouse: &Place, urls: &[String]) -> anyhow::Result<()> {
        let mut items = Vec::new();
        for url in urls {
            let folder = Place::parse(url).ok().filter(|folder| folder.is_in(warehouse));
            let found = self.strays_in(folder.as_slice()).await?;
            items.push(again(quote_string(url), found.values().any(|reaches| *reaches)));
        }
        self.index.note_list("STRAYS", &items).await
    }

    /// Returns the folders with documents that the catalog does not know, each with true if these
    /// may name files outside of their table's folder.
    async fn strays_in(&self, folders: &[Place]) -> anyhow::Result<BTreeMap<Place, bool>> {
        let near = self.index.owners(self.index.near(folders).await?).await?;
        let View { inventory, .. } = View::of(near.into_values().flatten())?;
        let (mut heads, owners) = (Heads::default(), Owners::new(&inventory));
        for some in inventory.tables.chunks(PARALLEL) {
            let read = join_all(some.iter().map(|it| self.reader.metadata(&it.document))).await;
            some.iter()
                .zip(read)
                .for_each(|(it, read)| heads.add(&it.document, read.as_ref().ok()));
        }
        let mut found = BTreeMap::new();
        for folder in folders {
            let whole = [(folder.clone(), true)];
            let survey =
                Survey::take(&self.reader, (folder, 0), &whole, &heads, &mut |_| Ok(())).await?;
            let strays = survey.strays(&inventory.tables, &heads, &owners);
            let mut reaches = !survey.unread.is_empty() || !survey.unlisted.is_empty();
            for stray in &strays {
                let bounds = self.bounds(std::slice::from_ref(stray.folder));
                let mut references = References::new(true);
                let mut merged = BTreeSet::new();
                let is_safe = &mut |path: &str| {
                    let found = self.swept_folder(stray.folder, path);
                    found
                        .filter(|_| merged.len() < MERGED_MAX)
                        .map(|it| merged.insert(it))
                        .is_some()
                };
                for (document, _) in &stray.documents {
                    let read = (*document, self.reader.metadata(document).await);
                    reaches |=
                        !self.is_within(&mut references, &bounds, read, Use::Held, is_safe).await;
                }
                reaches = reaches || !self.index.near(&Vec::from_iter(merged)).await?.is_empty();
            }
            if reaches || !strays.is_empty() {
                found.insert(folder.clone(), reaches);
            }
        }
        Ok(found)
    }

    /// Returns the folder of a file that a table has from an incarnation which the catalog has
    /// forgotten. No worker deletes there unless the folder has an owner. So the tables that daily
    /// merges replace do not fill the list of strays.
    fn swept_folder(&self, table: &Place, path: &str) -> Option<Place> {
        let is_plain = !percent_decode_str(path).decode_utf8_lossy().contains("/..");
        let file = Place::parse(path).ok().filter(|_| is_plain)?;
        let [warehouse, real] = self.warehouses.iter().find(|[it, _]| table.is_in(it))?;
        let file = file.moved(real, warehouse).unwrap_or(file);
        Incarnation::of(&file)
            .filter(|it| it.warehouse == warehouse.as_str() && !self.incarnations.knows(*it))?;
        table_folder(&file)
    }

    /// Lists a warehouse, and tells the catalog its strays. An earlier search has read the
    /// documents from before `covered_us` that lie beside those of a known table.
    pub async fn search(&self, warehouse: &Place, covered_us: Option<i64>) -> anyhow::Result<()> {
        // The current documents and their folders.
        let (mut known, mut from) = (Digests::default(), 0);
        while let Some(ids) = self.index.page("ALL", &mut from).await? {
            let owners = self.index.owners(ids).await?;
            for table in owners.values().flatten().filter(|row| row.part == "TABLE") {
                Place::parse(&table.detail)?.ancestors().take(2).for_each(|it| known.insert(it));
            }
        }
        let (mut entries, mut seen) = (self.reader.store.list(warehouse), Digests::default());
        let (listing, mut found) = (|| format!("cannot list {warehouse}"), Vec::new());
        while let Some(entry) = entries.try_next().await.with_context(listing)? {
            if let Entry::File(file) = entry
                && is_document(file.place.name())
                && Incarnation::of(&file.place).is_none()
                && !is_copy(&file.place)
                && !known.contains(file.place.as_str())
                && let Some(folder) = file.place.parent()
                && (Some(file.created_us) >= covered_us || !known.contains(folder.as_str()))
                && !seen.contains(folder.as_str())
            {
                seen.insert(folder.as_str());
                found.push(folder);
            }
            if found.len() == ITEMS_MAX {
                self.note_strays_in(&std::mem::take(&mut found)).await?;
            }
        }
        self.note_strays_in(&found).await?;
        self.index.note("SEARCHED").await
    }

    async fn note_strays_in(&self, folders: &[Place]) -> anyhow::Result<()> {
        let found = self.strays_in(folders).await?.into_iter();
        let items = found.map(|(folder, reaches)| again(quote_string(folder.as_str()), reaches));
        self.index.note_list("STRAYS", &Vec::from_iter(items)).await
    }
}
