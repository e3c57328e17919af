//! Lists a warehouse, and finds in it what the catalog does not know.
//!
//! After a restore, the catalog has old pointers: there may be tables that it does not know, and
//! newer versions of those that it knows. A table that was dropped without its files also leaves
//! such documents. Two tables can share a folder, so documents are told apart by their UUIDs.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use anyhow::Context;
use futures_util::{StreamExt, stream};

use crate::alive::LastLists;
use crate::branches::Incarnation;
use crate::copies::is_copy;
use crate::forks::LostCommits;
use crate::holds::{Fork, HoldList};
use crate::memory::strays::Strays;
use crate::metadata::{Metadata, Version, is_document, is_junk};
use crate::owners::Owners;
use crate::paths::Digests;
use crate::reader::{Fault, PARALLEL, Reader};
use crate::{Entry, Listed, Place, State, Table};

/// The name of the folder with the metadata documents of a table.
const METADATA: &str = "metadata";
/// The beginning of the names of the markers by which a cluster claims a folder.
const MARKER: &str = ".quorate";
/// The name of the first marker of a folder.
const FIRST_MARKER: &str = ".quorate.json";
/// Files and folders that mark a table of Delta, Hudi or Spark's streams, or a checkpoint of Flink.
const OTHER_FORMATS: [&str; 4] = ["_delta_log", ".hoodie", "_spark_metadata", "_metadata"];
/// Number of documents that are collected before they are read.
const DOCUMENTS: usize = 64;

/// The current documents of known tables, as far as they were read.
#[derive(Default)]
pub struct Heads {
    heads: HashMap<Place, Head>,
    /// These documents, and those in their metadata logs.
    named: Digests,
    /// The UUIDs of the known tables, each with its forks.
    uuids: HashMap<String, Vec<Fork>>,
}

struct Head {
    uuid: Option<String>,
    version: Version,
}

impl Heads {
    /// Adds a document, with its content if it could be read.
    pub fn add(&mut self, document: &Place, metadata: Option<&Metadata>) {
        self.named.insert(document.as_str());
        let Some(metadata) = metadata else { return };
        for earlier in metadata.earlier().filter_map(|path| Place::parse(path).ok()) {
            self.named.insert(earlier.as_str());
        }
        let head = Head { uuid: metadata.uuid(), version: metadata.version(document) };
        if let Some(uuid) = &head.uuid {
            self.uuids.entry(uuid.clone()).or_default();
        }
        self.heads.insert(document.clone(), head);
    }

    pub fn add_forks(&mut self, list: &HoldList) {
        for fork in list.owners.values().flat_map(|owner| &owner.forks) {
            self.uuids.entry(fork.uuid.clone()).or_default().push(fork.clone());
        }
    }

    /// Returns whether a document is a current one, or in the metadata log of one.
    pub fn names(&self, document: &Place) -> bool {
        self.named.contains(document.as_str())
    }
}

/// The result of a listing.
#[derive(Default)]
pub struct Survey {
    /// Folders below the warehouse that have a marker of their own.
    pub foreign: BTreeSet<Place>,
    /// Folders of tables in other formats.
    pub other_formats: BTreeSet<Place>,
    /// Folders of which files may be missing, with the reasons.
    pub unlisted: BTreeMap<Place, String>,
    /// Documents that no known table names and that cannot be read, by the folders of their tables.
    pub unread: BTreeMap<Place, (Place, Fault)>,
    /// Documents that no known table names, but that have the UUID of one.
    pub known_documents: Digests,
    pub last_lists: LastLists,
    pub lost: LostCommits,
    /// Documents that no known table names, by the folders and UUIDs of their tables.
    groups: BTreeMap<(Place, Option<String>), Group>,
    memory: Strays,
}

/// The last documents of one table in one folder.
#[derive(Default)]
struct Group {
    /// The latest document, those with the highest number, and those that continue a known one.
    documents: Vec<Document>,
    is_young: bool,
}

struct Document {
    place: Place,
    version: Version,
    /// The current documents of known tables that its metadata log names.
    continues: Vec<Place>,
    is_view: bool,
    is_in_location: bool,
    allows_deletion: bool,
}

/// An unknown table, or a newer version of a known one.
pub struct Stray<'a> {
    /// The folder of the table, as far as the place of its documents tells.
    pub folder: &'a Place,
    /// True if the whole folder is surely that of the table.
    pub owns_folder: bool,
    /// The table; `None` if the catalog does not know it.
    pub table: Option<&'a Table>,
    /// The documents that may be current, the latest last. Commits may have run at once.
    pub documents: Vec<(&'a Place, Version)>,
    /// True if a document is young, or forbids the deletion of files.
    pub is_in_use: bool,
}

impl Survey {
    /// Lists folders of a warehouse, and passes each file but the markers to `see`. Files that were
    /// created at `young_us` or later are young. The listing of the folders with true must succeed.
    /// Any other is in doubt if it fails, because a user can name any folder.
    ///
    /// # Errors
    /// If the listing fails, or `see` does.
    pub async fn take(
        reader: &Reader<'_>,
        (warehouse, young_us): (&Place, i64),
        listed: &[(Place, bool)],
        heads: &Heads,
        see: &mut (dyn FnMut(&Listed) -> anyhow::Result<()> + Send),
    ) -> anyhow::Result<Self> {
        let (mut survey, mut documents) = (Self::default(), Vec::new());
        let folders = heads.heads.keys().filter_map(table_folder);
        survey.memory = Strays::new(folders.chain([warehouse.clone()]));
        survey.find_markers(reader, warehouse, listed).await;
        for (folder, is_needed) in listed {
            let mut entries = reader.store.list(folder);
            while let Some(entry) = entries.next().await {
                let file = match entry.with_context(|| format!("cannot list {folder}")) {
                    Ok(Entry::File(file)) => file,
                    Ok(Entry::Unlisted(folder, reason)) => {
                        survey.unlisted.insert(folder, reason);
                        continue;
                    }
                    Err(error) if *is_needed => return Err(error),
                    Err(error) => {
                        survey.unlisted.insert(folder.clone(), format!("{error:#}"));
                        break;
                    }
                };
                let place = &file.place;
                if place.name().starts_with(MARKER) {
                    survey.foreign.extend(place.parent().filter(|folder| folder != warehouse));
                    continue;
                }
                survey.other_formats.extend(other_format(place, warehouse));
                see(&file)?;
                // That of a branch or moment is neither an unknown table nor a newer version.
                let is_of_lake = || Incarnation::of(place).is_none() && !is_copy(place);
                if is_document(place.name()) && !heads.names(place) && is_of_lake() {
                    let is_young = file.created_us >= young_us;
                    documents.push((file, is_young));
                }
                if documents.len() == DOCUMENTS {
                    survey.read(reader, std::mem::take(&mut documents), heads).await;
                }
            }
        }
        survey.read(reader, documents, heads).await;
        Ok(survey)
    }

    /// Looks for markers between the warehouse and the listed folders.
    async fn find_markers(
        &mut self,
        reader: &Reader<'_>,
        warehouse: &Place,
        listed: &[(Place, bool)],
    ) {
        let mut between = BTreeSet::new();
        for (folder, _) in listed {
            let around = std::iter::successors(folder.parent(), Place::parent);
            between.extend(around.take_while(|outer| !warehouse.is_in(outer)));
        }
        for folder in between {
            match reader.content(&format!("{folder}/{FIRST_MARKER}")).await {
                Ok(_) => drop(self.foreign.insert(folder)),
                // No file is deleted behind a link that leaves the warehouse.
                Err(Fault::Missing | Fault::Outside) => {}
                Err(fault) => drop(self.unlisted.insert(folder, fault.to_string())),
            }
        }
    }

    async fn read(&mut self, reader: &Reader<'_>, documents: Vec<(Listed, bool)>, heads: &Heads) {
        let reads = documents.into_iter().map(|(file, is_young): (Listed, bool)| async move {
            let content = reader.content(file.place.as_str()).await;
            (file, is_young, content)
        });
        let mut reads = stream::iter(reads).buffer_unordered(PARALLEL);
        while let Some((file, is_young, content)) = reads.next().await {
            let Some(folder) = table_folder(&file.place) else { continue };
            if let Some((folder, fault)) = self.memory.overflow(&reader.room, &file.place) {
                self.unread.entry(folder).or_insert((file.place, fault));
                continue;
            }
            let json = content.as_deref().map_err(Fault::clone).and_then(|it| reader.unpack(it));
            let fault = match json {
                Ok((json, _held)) => match reader.parse(&json) {
                    Ok(metadata) => {
                        self.add(&file, &metadata, heads, is_young);
                        continue;
                    }
                    Err(_) if is_junk(&json) => continue,
                    Err(fault) => fault,
                },
                Err(Fault::Missing | Fault::Outside) => continue,
                Err(fault) => fault,
            };
            self.memory.count(&file.place, fault.to_string().len());
            // A document that the store has not delivered may hide more than a damaged one.
            if !matches!(self.unread.get(&folder), Some((_, Fault::Failed(_)))) {
                self.unread.insert(folder, (file.place, fault));
            }
        }
    }

    /// Takes in a document that no known table names.
    fn add(&mut self, file: &Listed, metadata: &Metadata, heads: &Heads, is_young: bool) {
        let (place, uuid) = (&file.place, metadata.uuid());
        let folder = table_folder(place).expect("a document that was read has a folder");
        let document = Document::new(place.clone(), &folder, metadata, heads);
        let group = self.groups.entry((folder, uuid.clone())).or_default();
        let before = group.documents.len() + self.lost.tips.len();
        group.add(document, is_young);
        if let Some(forks) = uuid.as_ref().and_then(|uuid| heads.uuids.get(uuid)) {
            if self.last_lists.add(place, metadata) {
                self.known_documents.insert(place.as_str());
            }
            self.lost.add(forks, file, metadata);
        }
        if group.documents.len() + self.lost.tips.len() > before {
            self.memory.count(place, uuid.map_or(0, |uuid| uuid.len()));
        }
    }

    /// Returns whether a place is in a folder with a marker of its own.
    pub fn is_foreign(&self, place: &Place) -> bool {
        place.ancestors().any(|folder| self.foreign.contains(folder))
    }

    /// Returns the unknown tables, and the newer versions of `tables`.
    pub fn strays<'a>(
        &'a self,
        tables: &'a [Table],
        heads: &Heads,
        owners: &Owners,
    ) -> Vec<Stray<'a>> {
        let mut known: HashMap<&str, Vec<(&Table, Version)>> = HashMap::new();
        for table in tables {
            if let Some(Head { uuid: Some(uuid), version }) = heads.heads.get(&table.document) {
                known.entry(uuid).or_default().push((table, *version));
            }
        }
        let mut strays = Vec::new();
        for ((folder, uuid), group) in &self.groups {
            let same = uuid.as_deref().and_then(|uuid| known.get(uuid)).into_iter().flatten();
            let is_home = |table: &Table| {
                table_folder(&table.document).as_ref() == Some(folder)
                    || owners.of(table).iter().any(|own| folder.is_in(own))
            };
            // A dropped table may have been registered again, and a table may have copies.
            let rank = |(table, _): &&(&Table, Version)| {
                (is_home(table), table.state != State::Purged, table.state == State::Live)
            };
            let owner = same.max_by_key(rank);
            let all =
                || group.documents.iter().filter(|one| !heads.named.contains(one.place.as_str()));
            let is_newer = |one: &&Document| {
                owner.is_some_and(|(table, version)| {
                    table.state != State::Purged
                        && (one.continues.contains(&table.document)
                            || one.version.is_after(version))
                })
            };
            let newer: Vec<_> = all().filter(is_newer).collect();
            let (table, documents) = match owner {
                Some((table, _)) if !newer.is_empty() => (Some(*table), newer),
                // A view needs nothing in its earlier folders.
                Some((table, _)) if is_home(table) || all().all(|one| one.is_view) => continue,
                _ => (None, all().collect()),
            };
            if !documents.is_empty() {
                strays.push(Stray {
                    folder,
                    owns_folder: documents.iter().all(|one| one.is_in_location),
                    table,
                    is_in_use: group.is_young || documents.iter().any(|one| !one.allows_deletion),
                    documents: documents.iter().map(|one| (&one.place, one.version)).collect(),
                });
            }
        }
        strays
    }
}

impl Document {
    fn new(place: Place, folder: &Place, metadata: &Metadata, heads: &Heads) -> Self {
        let earlier = metadata.earlier().filter_map(|path| Place::parse(path).ok());
        Self {
            version: metadata.version(&place),
            continues: earlier.filter(|earlier| heads.heads.contains_key(earlier)).collect(),
            is_view: metadata.is_view(),
            // The folders above it may have other names, because of symbolic links.
            is_in_location: metadata.location().is_ok_and(|own| own.name() == folder.name()),
            allows_deletion: metadata.allows_deletion(),
            place,
        }
    }
}

impl Group {
    fn add(&mut self, document: Document, is_young: bool) {
        self.is_young |= is_young;
        let at = self.documents.partition_point(|known| known.version <= document.version);
        self.documents.insert(at, document);
        let highest = self.documents.iter().map(|one| one.version.number).max();
        // From the latest to the earliest, so that the latest that continues a known one stays.
        let (mut continued, mut kept) = (HashSet::new(), Vec::new());
        for one in std::mem::take(&mut self.documents).into_iter().rev() {
            let before = continued.len();
            continued.extend(one.continues.iter().cloned());
            if kept.is_empty() || Some(one.version.number) == highest || continued.len() > before {
                kept.push(one);
            }
        }
        self.documents.extend(kept.into_iter().rev());
    }
}

/// Returns the folder of the table that has this metadata document.
fn table_folder(document: &Place) -> Option<Place> {
    let folder = document.parent()?;
    if folder.name() == METADATA { folder.parent() } else { Some(folder) }
}

/// Returns the folder of the table in another format that a file marks.
fn other_format(file: &Place, warehouse: &Place) -> Option<Place> {
    let mut inside = file.ancestors().take_while(|place| place.len() > warehouse.as_str().len());
    inside.find_map(|place| {
        let (folder, name) = place.rsplit_once('/')?;
        OTHER_FORMATS.contains(&name).then(|| Place::parse(folder).ok())?
    })
}

#[cfg(test)]
mod tests;
