//! The rule that tells whether a file can be deleted.
//!
//! A file is *alive* if a file with its name is in the tree of a live or recoverable table of any
//! catalog, of a newer version of one, of an unknown table, or of a document that a
//! [hold](crate::holds) keeps. Names have random parts, and unlike paths they are the same in each
//! spelling. What was alive once stays so until the end of a run.
//!
//! A file that is not alive is garbage only if it lies below a folder of a known table and can be
//! that table's ([`owners`](crate::owners)), and if nothing holds that folder ([`Kept`]).
//!
//! Such a file is *dead* if a snapshot named it that the catalog saw go. Any other is an *orphan*.
//! Orphans stay in a folder that was not empty when its table got it, and while a streaming writer
//! may still commit them.
//!
//! The folders of [`branches`] have a further rule.
//!
//! # Doubts
//! A file that cannot be read may name any other. If that stopped all deletions, one writer could
//! stop them for everybody. So a doubt about a table holds the places where it can have files:
//!
//! - its own folders, and the folders of other tables in which it was seen to have files;
//! - everything outside of the folders of known tables;
//! - everything but metadata documents, if the table has adopted files, or if its document was not
//!   read and so could say that. Only `add_files` and its like put files of one table into the
//!   folder of another. This reaches another catalog only if the store has failed.

mod branches;
mod orphan_commits;
mod unnamed;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use futures_util::future::join_all;

use self::branches::Branches;
pub use self::orphan_commits::LastLists;
pub use self::unnamed::Sightings;
use self::unnamed::Unnamed;
use crate::branches::table_folder;
use crate::metadata::{Metadata, is_document};
use crate::owners::{Owners, is_own};
use crate::paths::PathSet;
use crate::reader::{Fault, PARALLEL, Reader};
use crate::references::{Found, References};
use crate::survey::{Heads, Survey};
use crate::{Inventory, Listed, Place, Progress, Role, State, Store};

/// The number of folders of branches that a table can hold without owning them.
const MERGED_MAX: usize = 1000;

/// The reason why a file stays although no table is known to need it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kept {
    /// It is no file of a known or unknown Iceberg table.
    Other,
    /// It is in the folder of a table that the catalog does not know.
    UnknownTable,
    /// A table that could not be read may need it.
    Doubt,
    /// It is in a folder of a table whose `gc.enabled` is off.
    Shared,
    /// It is in the folder of a staged or unregistered table, or a writer may still commit it.
    Staged,
    /// It is in another warehouse inside this one.
    Foreign,
    /// It is a symbolic link, or lies behind one.
    Link,
}

/// A file or folder that could not be read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Doubt {
    /// The name of the table, or its folder if the name is not known.
    pub table: String,
    /// The path of the file or folder.
    pub file: String,
    /// The reason, for people.
    pub reason: String,
    /// True if the table may have files in the folder of any other table.
    pub is_everywhere: bool,
}

/// The result of reading the tree below one document.
#[derive(Default)]
struct Tree {
    /// The worst fault, with its file.
    fault: Option<(String, Fault)>,
    /// The folders that the document names.
    folders: Vec<Place>,
    /// The folders of branches in which it has files, and which no table owns.
    merged: BTreeSet<Place>,
    is_shared: bool,
    may_be_anywhere: bool,
    /// The result of [`Metadata::streamed_us`].
    streamed: Option<(i64, bool)>,
    /// The UUID of the table.
    uuid: Option<String>,
}

/// The folders in which nothing is deleted, and the doubts.
#[derive(Default)]
struct Holds {
    folders: BTreeMap<Place, Kept>,
    /// The doubts, with true for those about tables that have folders or files in the warehouse.
    doubts: BTreeMap<Doubt, bool>,
}

impl Holds {
    fn hold(&mut self, folders: impl IntoIterator<Item = Place>, reason: Kept) {
        self.folders.extend(folders.into_iter().map(|folder| (folder, reason)));
    }
}

/// The files that are needed in one warehouse.
pub struct Alive<'a> {
    pub reader: Reader<'a>,
    warehouse: &'a Place,
    /// The warehouse without symbolic links.
    real: Place,
    pub inventory: Inventory,
    pub owners: Owners,
    pub heads: Heads,
    names: PathSet,
    references: References,
    /// The documents that were read, and whether their tables were purged then.
    trees: HashMap<(Place, bool), Tree>,
    /// The folders of tables in which each table was seen to have files, by its UUID.
    used: HashMap<Option<String>, BTreeSet<Place>>,
    /// The holds that follow from the last inventory, from the listing, and from held documents.
    holds: [Holds; 3],
    /// The folders of unknown tables, and whether their files can go.
    unknown: BTreeMap<Place, bool>,
    other_formats: BTreeSet<Place>,
    unnamed: Unnamed,
    branches: Branches,
}

impl<'a> Alive<'a> {
    pub async fn new(store: &'a dyn Store, warehouse: &'a Place) -> anyhow::Result<Self> {
        let reader = Reader::new(store, &[]).await;
        Ok(Self {
            real: reader.real_folder(warehouse).await?,
            reader,
            warehouse,
            inventory: Inventory::default(),
            owners: Owners::default(),
            heads: Heads::default(),
            names: PathSet::of_names(),
            references: References::new(warehouse.is_on_disk()),
            trees: HashMap::new(),
            used: HashMap::new(),
            holds: Default::default(),
            unknown: BTreeMap::new(),
            other_formats: BTreeSet::new(),
            unnamed: Unnamed::default(),
            branches: Branches::default(),
        })
    }

    /// Reads the tables that are new or have changed since the last call. Returns their number.
    ///
    /// # Errors
    /// If the warehouse is none of the inventory, or if a folder on a disk cannot be looked up.
    pub async fn mark(
        &mut self,
        inventory: Inventory,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> anyhow::Result<usize> {
        let warehouse = self.warehouse;
        anyhow::ensure!(inventory.warehouses.contains(warehouse), "no catalog has {warehouse}");
        if inventory.warehouses != self.inventory.warehouses {
            self.reader = Reader::new(self.reader.store, &inventory.warehouses).await;
        }
        self.owners = Owners::new(&inventory);
        self.inventory = inventory;
        let tables = self.inventory.tables.iter();
        let keys = tables.map(|table| (table.document.clone(), table.state == State::Purged));
        let new: Vec<_> = keys.filter(|key| !self.trees.contains_key(key)).collect();
        for (some, done) in new.chunks(PARALLEL).zip((0..).step_by(PARALLEL)) {
            let read =
                join_all(some.iter().map(|(document, _)| self.reader.metadata(document))).await;
            for (key, metadata) in some.iter().zip(read) {
                self.heads.add(&key.0, metadata.as_ref().ok());
                let lists = metadata.iter().flat_map(Metadata::snapshots).filter(|_| !key.1);
                lists
                    .flat_map(|one| &one.manifest_list)
                    .for_each(|it| self.unnamed.present.insert(it));
                let tree = match metadata {
                    Ok(metadata) if key.1 && metadata.allows_deletion() => Tree::default(),
                    Err(Fault::Missing | Fault::Damaged(_)) if key.1 => Tree::default(),
                    metadata => self.follow(&key.0, metadata).await,
                };
                self.trees.insert(key.clone(), tree);
            }
            progress(Progress::Tables(done + some.len()));
        }
        self.holds[0] = self.resolved(self.holds_of_tables()).await?;
        Ok(new.len())
    }

    /// Marks the files below one document.
    async fn follow(&mut self, document: &Place, metadata: Result<Metadata, Fault>) -> Tree {
        self.names.insert(document.as_str());
        let metadata = match metadata {
            Ok(metadata) => metadata,
            Err(fault) => {
                let may_be_anywhere = matches!(fault, Fault::Failed(_) | Fault::Outside);
                let fault = Some((document.to_string(), fault));
                return Tree { fault, may_be_anywhere, ..Tree::default() };
            }
        };
        let mut tree = Tree {
            fault: None,
            folders: metadata.folders(),
            merged: BTreeSet::new(),
            is_shared: !metadata.allows_deletion(),
            may_be_anywhere: metadata.has_adopted_files(),
            streamed: metadata.streamed_us(),
            uuid: metadata.uuid(),
        };
        let Self { names, owners, .. } = self;
        let used = self.used.entry(tree.uuid.clone()).or_default();
        let report = &mut |found: Found<'_>| match found {
            Found::File(path) | Found::Extra(path) => {
                names.insert(path);
                let place = Place::parse(path).ok();
                let folder = place.as_ref().and_then(|place| owners.table_folder(place));
                used.extend(folder.filter(|folder| !used.contains(*folder)).cloned());
                if folder.is_none() && tree.merged.len() < MERGED_MAX {
                    tree.merged.extend(place.as_ref().and_then(table_folder));
                }
            }
            Found::Unread(path, fault) => {
                if tree.fault.as_ref().is_none_or(|(_, known)| weight(known) < weight(&fault)) {
                    tree.fault = Some((path.to_owned(), fault));
                }
            }
        };
        self.references.follow(&self.reader, (document, &metadata), report).await;
        tree
    }

    fn holds_of_tables(&self) -> Holds {
        let mut holds = Holds::default();
        for table in &self.inventory.tables {
            let is_purged = table.state == State::Purged;
            let tree = &self.trees[&(table.document.clone(), is_purged)];
            // Some clients delete the files of a table and then drop it.
            let tells = |fault: &Fault| table.state == State::Live || *fault != Fault::Missing;
            self.hold(&mut holds, (&table.name, tree), self.owners.of(table), &tells);
        }
        holds.hold(self.owners.staged.iter().cloned(), Kept::Staged);
        let inner = |other: &&Place| other.is_in(self.warehouse) && *other != self.warehouse;
        holds.hold(self.inventory.warehouses.iter().filter(inner).cloned(), Kept::Foreign);
        holds
    }

    /// Holds the folders of a table if it is shared or in doubt. A fault is reported, and holds
    /// more than these folders, if `tells` returns true for it.
    fn hold(
        &self,
        holds: &mut Holds,
        (name, tree): (&str, &Tree),
        mut folders: Vec<Place>,
        tells: &dyn Fn(&Fault) -> bool,
    ) {
        // A property may name the folder of a whole database, which must not hold its other tables.
        let is_narrow = |folder: &&Place| {
            !self.warehouse.is_in(folder)
                && self.owners.nearest(folder) != Some((*folder, Role::Database))
        };
        folders.extend(tree.folders.iter().chain(&tree.merged).cloned());
        let is_here = |folder: &Place| folder.is_in(self.warehouse) || self.warehouse.is_in(folder);
        let has_folder = folders.iter().any(is_here);
        let folders = || folders.iter().filter(is_narrow).cloned();
        if tree.is_shared {
            holds.hold(folders(), Kept::Shared);
        }
        let Some((file, fault)) = &tree.fault else { return };
        holds.hold(folders(), Kept::Doubt);
        if tells(fault) {
            let used = || self.used.get(&tree.uuid).into_iter().flatten();
            holds.hold(used().cloned(), Kept::Doubt);
            let is_everywhere =
                tree.may_be_anywhere && (has_folder || matches!(fault, Fault::Failed(_)));
            let (table, file, reason) = (name.to_owned(), file.clone(), fault.to_string());
            let is_near = is_everywhere || has_folder || used().any(is_here);
            holds.doubts.insert(Doubt { table, file, reason, is_everywhere }, is_near);
        }
    }

    /// Also holds the folders to which symbolic links lead from the held ones.
    async fn resolved(&self, mut holds: Holds) -> anyhow::Result<Holds> {
        let mut real = Vec::new();
        for (folder, reason) in &holds.folders {
            if self.warehouse.is_on_disk() && folder.is_in(self.warehouse) {
                let target = self.reader.real_folder(folder).await?;
                real.extend(target.moved(&self.real, self.warehouse).map(|place| (place, *reason)));
            }
        }
        holds.folders.extend(real);
        Ok(holds)
    }

    /// Takes in what a listing has found. Returns the number of unknown tables that are kept. With
    /// `releases`, these are only the ones that are in use.
    ///
    /// # Errors
    /// If a folder on a disk cannot be looked up.
    pub async fn learn(&mut self, survey: Survey, releases: bool) -> anyhow::Result<usize> {
        let mut holds = Holds::default();
        let unlisted = survey.unlisted.iter().map(|(at, why)| (at, at, why.clone(), false));
        let unread = survey.unread.iter().map(|(at, (file, fault))| {
            (at, file, fault.to_string(), matches!(fault, Fault::Failed(_)))
        });
        for (folder, file, reason, is_everywhere) in unlisted.chain(unread) {
            if self.incarnation_of(folder).is_some() {
                holds.hold([folder.clone()], Kept::Doubt);
            } else if !survey.is_foreign(folder) {
                self.branches.is_unsure |= self.owners.table_folder(folder).is_none();
                let folder = self.owners.table_folder(folder).unwrap_or(folder);
                let (table, file) = (folder.to_string(), file.to_string());
                holds.doubts.insert(Doubt { table, file, reason, is_everywhere }, true);
                holds.hold([folder.clone()], Kept::Doubt);
            }
        }
        let releases = releases && holds.doubts.is_empty() && self.doubts(true).next().is_none();
        self.branches.releases = releases;
        let (tables, mut kept) = (self.inventory.tables.clone(), 0);
        for stray in survey.strays(&tables, &self.heads, &self.owners) {
            let is_foreign = survey.is_foreign(stray.folder);
            let is_unknown = stray.table.is_none() && !is_foreign;
            let goes = is_unknown && releases && !stray.is_in_use;
            if is_unknown && stray.owns_folder && !self.owners.is_taken(stray.folder) {
                *self.unknown.entry(stray.folder.clone()).or_insert(true) &= goes;
            }
            if goes {
                continue;
            }
            kept += usize::from(is_unknown && !self.is_held(stray.folder));
            let name = stray.table.map_or(stray.folder.as_str(), |table| &table.name);
            let folders = stray.table.map_or(vec![stray.folder.clone()], |t| self.owners.of(t));
            let is_among_known = self.owners.table_folder(stray.folder).is_some();
            for (document, _) in stray.documents {
                let metadata = self.reader.metadata(document).await;
                let mut tree = self.follow(document, metadata).await;
                // The client of a failed commit deletes its manifests, so a missing file is no
                // reason to keep others.
                tree.fault.take_if(|(_, fault)| *fault == Fault::Missing);
                let tells = |fault: &Fault| {
                    !is_foreign && (is_among_known || matches!(fault, Fault::Failed(_)))
                };
                self.hold(&mut holds, (name, &tree), folders.clone(), &tells);
                if stray.table.is_some() {
                    self.branches.attempted.extend(tree.merged);
                }
            }
        }
        for (document, name) in &survey.lost.tips {
            let metadata = self.reader.metadata(document).await;
            let mut tree = self.follow(document, metadata).await;
            tree.fault.take_if(|(_, fault)| *fault == Fault::Missing);
            let folders = self.owners.table_folder(document).into_iter().cloned().collect();
            self.hold(&mut holds, (name, &tree), folders, &|_| true);
        }
        self.unnamed.known_documents = survey.known_documents;
        self.unnamed.last_lists = survey.last_lists;
        holds.hold(survey.foreign, Kept::Foreign);
        self.holds[1] = self.resolved(holds).await?;
        self.other_formats = survey.other_formats;
        Ok(kept)
    }

    /// Returns whether a table is known to need a file.
    pub fn contains(&self, file: &Place) -> bool {
        self.names.contains(file.as_str())
    }

    /// Returns whether a file was seen as the newest document of a live or recoverable table, or as
    /// a manifest list in one. Such a file is always [contained](Self::contains).
    pub fn is_root_of_tree(&self, file: &Place) -> bool {
        self.trees.contains_key(&(file.clone(), false))
            || self.unnamed.present.contains(file.as_str())
    }

    /// Returns the reason to keep a file that is not [contained](Self::contains), or `None` if it
    /// is garbage. With `others`, files of other programs are garbage, too.
    pub fn reason_to_keep(&self, listed: &Listed, others: bool) -> Option<Kept> {
        let file = &listed.place;
        // A backup of a cluster, also one that is being written, whatever a table says of it.
        if file.name().split('.').skip(1).any(|ending| ending == "qbk") {
            return Some(Kept::Other);
        }
        let held = self.holds.iter().flat_map(|holds| {
            file.ancestors().filter_map(move |folder| holds.folders.get(folder).copied())
        });
        if let Some(reason) = held.max() {
            return Some(reason);
        }
        if let Some(incarnation) = self.unmerged(file) {
            return self.keeps_unmerged(incarnation);
        }
        let is_sure = self.doubts(true).next().is_none();
        let (known, role) = self.owners.nearest(file).unwrap_or((self.warehouse, Role::Database));
        let unknown = file.ancestors().find_map(|folder| self.unknown.get_key_value(folder));
        let (folder, role) = match unknown.filter(|(folder, _)| folder.is_in(known)) {
            Some((folder, true)) if is_sure => (folder, Role::Table),
            Some(_) => return Some(Kept::UnknownTable),
            // No property can name the folder of a branch, so it counts as a location.
            None if self.incarnation_of(file).is_some() => (known, Role::Table),
            None => (known, role),
        };
        let mut inside = file.ancestors().take_while(|place| place.len() >= folder.as_str().len());
        let orphan = self.keeps_orphan(listed, folder);
        if orphan == Some(Kept::Staged) {
            return orphan;
        }
        if orphan.is_some()
            || !is_own(file, folder, role)
            || inside.any(|place| self.other_formats.contains(place))
        {
            return (!(others && is_sure)).then_some(Kept::Other);
        }
        (self.is_doubt_everywhere() && !is_document(file.name())).then_some(Kept::Doubt)
    }

    /// Returns whether a file in the warehouse is a symbolic link, or lies behind one. Then its
    /// path does not tell whose it is.
    pub async fn is_linked(&self, file: &Place) -> anyhow::Result<bool> {
        let real = self.reader.real(file).await?;
        // If the file is gone, `real` is a folder around it.
        Ok(!file.moved(self.warehouse, &self.real).is_some_and(|direct| direct.is_in(&real)))
    }

    /// Returns the documents that go last: those of purged tables, and those that prove files dead.
    /// Each comes with true if it can go. It must stay as long as any of its files is held.
    pub fn last_documents(&self) -> HashMap<Place, bool> {
        let purged = self.inventory.tables.iter().filter(|table| table.state == State::Purged);
        let is_sure = !self.is_doubt_everywhere();
        let is_free = |table| is_sure && !self.owners.of(table).iter().any(|own| self.is_held(own));
        let mut last = self.unnamed.proofs.clone();
        last.values_mut().for_each(|is_spent| *is_spent &= is_sure);
        // A moment may have the table from before it was dropped and registered. Without the last
        // document, the files of that time would later pass for those of an unknown table.
        let earlier = self.inventory.tables.iter().filter(|one| one.state == State::Recoverable);
        let earlier: BTreeSet<_> = earlier.map(|table| &table.folder).collect();
        purged.for_each(|table| {
            *last.entry(table.document.clone()).or_insert(true) &=
                is_free(table) && !earlier.contains(&table.folder)
        });
        last
    }

    fn is_held(&self, place: &Place) -> bool {
        let holds = |holds: &Holds| place.ancestors().any(|at| holds.folders.contains_key(at));
        self.holds.iter().any(holds)
    }

    fn is_doubt_everywhere(&self) -> bool {
        self.doubts(false).any(|doubt| doubt.is_everywhere)
    }

    /// Returns the doubts that hold folders of tables here. With `all`, also those that hold only
    /// the files of unknown tables and of other programs.
    pub fn doubts(&self, all: bool) -> impl Iterator<Item = &Doubt> {
        let doubts = self.holds.iter().flat_map(|holds| &holds.doubts);
        doubts.filter_map(move |(doubt, is_near)| (all || *is_near).then_some(doubt))
    }
}

/// Orders faults by what they may hide.
fn weight(fault: &Fault) -> u8 {
    match fault {
        Fault::Missing => 0,
        Fault::Damaged(_) | Fault::Outside => 1,
        Fault::Failed(_) => 2,
    }
}
