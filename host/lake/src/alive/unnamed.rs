//! The files that no table names any more, or yet: held ones, dead ones, and those of writers.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::orphan_commits::{LastLists, OrphanLists};
use super::{Alive, Holds, Kept, Tree};
use crate::copies::is_copy;
use crate::holds::{HoldList, OwnerHolds, Pending};
use crate::metadata::is_document;
use crate::paths::Digests;
use crate::reader::Fault;
use crate::references::{Found, References};
use crate::store::PRECISION_US;
use crate::{Listed, Place, State};

const DAY_US: i64 = 86_400_000_000;
/// The pause after which a streaming writer counts as ended, if the catalog names none.
const PAUSE_US: i64 = 30 * DAY_US;
/// The time by which the files of a checkpoint may be older than its manifest or snapshot.
const CHECKPOINT_US: i64 = DAY_US;
/// The beginning of the names of manifest lists.
const MANIFEST_LIST: &str = "snap-";
/// The ends of the names of statistics. A commit can call any file one.
const STATISTICS: [&str; 2] = [".puffin", ".stats"];

/// The proofs that files are dead, and the reasons to keep orphans.
#[derive(Default)]
pub(super) struct Unnamed {
    /// The manifest lists in the newest documents of all tables.
    pub present: Digests,
    /// The listed documents with the UUID of a known table.
    pub known_documents: Digests,
    pub last_lists: LastLists,
    orphan_lists: OrphanLists,
    /// The documents that prove files dead, with true for those that can go after their files.
    pub proofs: HashMap<Place, bool>,
    dead: Digests,
    /// The folders in which dead files may go.
    folders: BTreeSet<Place>,
    /// The files that writers may still commit, by folder.
    pending: BTreeMap<Place, Vec<Pending>>,
}

/// The facts of a listing that concern the holds.
pub struct Sightings<'l> {
    /// The retired documents that the listing has not shown.
    absent: HashSet<&'l Place>,
    /// The times of the first and last uncommitted manifest of Flink, by the folders of tables.
    checkpoints: BTreeMap<Place, (i64, i64)>,
    orphan_lists: OrphanLists,
}

impl<'l> Sightings<'l> {
    pub fn new(list: &'l HoldList) -> Self {
        let retired = list.owners.values().flat_map(|owner| &owner.retired);
        Self {
            absent: retired.map(|(place, _)| place).collect(),
            checkpoints: BTreeMap::new(),
            orphan_lists: OrphanLists::default(),
        }
    }

    pub fn add(&mut self, alive: &Alive<'_>, Listed { place, created_us, .. }: &Listed) {
        self.absent.remove(place);
        if place.name().starts_with(MANIFEST_LIST)
            && !alive.contains(place)
            && alive.owners.table_folder(place).is_some_and(|at| alive.owners.is_shared(at))
        {
            self.orphan_lists.add(place);
        }
        if is_checkpoint(place.name())
            && !alive.contains(place)
            && alive.incarnation_of(place).is_none()
            && let Some(folder) = alive.owners.table_folder(place)
        {
            let times = self.checkpoints.entry(folder.clone()).or_insert((i64::MAX, i64::MIN));
            *times = (times.0.min(*created_us), times.1.max(*created_us));
        }
    }
}

/// Returns whether a file is named as a manifest that Flink writes for a checkpoint: after its job.
/// The catalog knows no job before its first commit.
fn is_checkpoint(name: &str) -> bool {
    let is_id = |id: &str| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    let parts = name.strip_suffix(".avro").unwrap_or_default().split('-');
    parts.clone().next().is_some_and(is_id) && parts.count() >= 5
}

impl Alive<'_> {
    /// Marks the documents that holds keep, with their files. Snapshots that were in use at
    /// `before_us` or later are too young to lose their files.
    pub async fn obey(&mut self, list: &HoldList, before_us: i64) {
        let mut holds = Holds::default();
        for owner in list.owners.values() {
            let young = owner.retired.iter().filter(|(_, used_us)| *used_us >= before_us);
            let kept = owner.documents.iter().map(|document| (document, false));
            for (document, is_retired) in kept.chain(young.map(|(document, _)| (document, true))) {
                let metadata = self.reader.metadata(document).await;
                let mut tree = self.follow(document, metadata).await;
                // Engines delete the files that they expire, and users remove damaged snapshots.
                tree.fault.take_if(|(_, fault)| {
                    *fault == Fault::Missing || is_retired && !matches!(fault, Fault::Failed(_))
                });
                self.hold(&mut holds, (&owner.name, &tree), owner.folders.clone(), &|_| true);
            }
            self.unnamed.folders.extend(owner.folders.iter().cloned());
            self.await_commits(&owner.folders, &owner.writers);
        }
        self.heads.add_forks(list);
        (self.branches.incarnations, self.branches.before_us) =
            (list.incarnations(self.warehouse), before_us);
        self.holds[2] = holds;
    }

    /// Marks the metadata files of moments, unless their tables are purged.
    pub fn keep_copies(&mut self, copies: Vec<&Place>) {
        let known = self.inventory.tables.iter().filter(|table| table.state != State::Purged);
        let folders: BTreeSet<_> = known.flat_map(|table| self.owners.of(table)).collect();
        let is_known = |file: &&Place| file.ancestors().any(|folder| folders.contains(folder));
        copies.into_iter().filter(is_known).for_each(|file| self.names.insert(file.as_str()));
    }

    fn await_commits(&mut self, folders: &[Place], writers: &[Pending]) {
        for folder in folders.iter().filter(|_| !writers.is_empty()) {
            self.unnamed.pending.entry(folder.clone()).or_default().extend(writers);
        }
    }

    /// Finds the dead files in the folders in which orphans stay. All that is alive must be marked.
    ///
    /// # Errors
    /// If a folder on a disk cannot be looked up.
    pub async fn prove(
        &mut self,
        list: &HoldList,
        seen: &Sightings<'_>,
        before_us: i64,
    ) -> anyhow::Result<()> {
        self.await_unlisted(list, seen, before_us);
        self.unnamed.orphan_lists = seen.orphan_lists.clone();
        let mut holds = std::mem::take(&mut self.holds[2]);
        for owner in list.owners.values() {
            let keeps_orphans = |folder: &Place| {
                folder.is_in(self.warehouse)
                    && (self.owners.is_shared(folder) || self.unnamed.pending.contains_key(folder))
            };
            if !owner.folders.iter().any(keeps_orphans) {
                continue;
            }
            let mut references = References::new(false);
            for (document, used_us) in &owner.retired {
                let is_absent = document.is_in(self.warehouse) && seen.absent.contains(document);
                if *used_us < before_us && !is_absent {
                    let fault = self.bury(&mut references, owner, document).await;
                    let tree = Tree { fault, ..Tree::default() };
                    self.hold(&mut holds, (&owner.name, &tree), owner.folders.clone(), &|_| true);
                }
            }
        }
        self.holds[2] = self.resolved(holds).await?;
        Ok(())
    }

    /// Finds the writers that the catalog has not seen commit: those of an earlier release, and
    /// jobs of Flink before their first commit.
    fn await_unlisted(&mut self, list: &HoldList, seen: &Sightings<'_>, before_us: i64) {
        let pauses: BTreeMap<_, _> =
            list.owners.values().filter_map(|it| it.pause.clone()).collect();
        let mut found = Vec::new();
        for table in &self.inventory.tables {
            let since_us = pauses.get(&table.folder).or(pauses.get(self.warehouse));
            let since_us = since_us.copied().unwrap_or(before_us.saturating_sub(PAUSE_US));
            let folders = self.owners.of(table);
            let times = folders.iter().filter_map(|folder| seen.checkpoints.get(folder));
            let first_us = times.filter(|times| times.1 >= since_us).map(|times| times.0).min();
            let first = first_us.map(|first_us| (first_us.max(since_us), false));
            let tree = self.trees.get(&(table.document.clone(), table.state == State::Purged));
            let listed = self.unnamed.pending.get(&table.folder).into_iter().flatten();
            let is_listed = listed.map(|pending| pending.to_us).max() == Some(i64::MAX);
            let streamed = tree.and_then(|tree| tree.streamed).filter(|_| !is_listed);
            let streamed = streamed.filter(|(time_us, is_last)| *is_last || *time_us >= since_us);
            found.extend(first.into_iter().chain(streamed).map(|one| (folders.clone(), one)));
        }
        for (folders, (time_us, is_last)) in found {
            let from_us = time_us.saturating_sub(CHECKPOINT_US);
            self.await_commits(&folders, &[Pending { from_us, to_us: i64::MAX, ends: !is_last }]);
        }
    }

    /// Notes the files of a document's removed snapshots as dead, as far as they lie in the folders
    /// of its table. Returns a file that the store has not delivered.
    async fn bury(
        &mut self,
        references: &mut References,
        owner: &OwnerHolds,
        document: &Place,
    ) -> Option<(String, Fault)> {
        let Self { reader, owners, names, unnamed, .. } = self;
        let mut metadata = match reader.metadata(document).await {
            Ok(metadata) => metadata,
            Err(fault @ Fault::Failed(_)) => return Some((document.to_string(), fault)),
            Err(_) => return None,
        };
        let (mut is_spent, mut failed) = (true, None);
        metadata.remove_snapshots(|list| {
            // A later clean needs this proof for the files that a hold keeps now.
            is_spent &= unnamed.present.contains(list) || !names.contains(list);
            names.contains(list)
        });
        let is_table_file =
            |path: &str| is_document(path) || STATISTICS.iter().any(|end| path.ends_with(end));
        let report = &mut |found: Found<'_>| match found {
            Found::Extra(path) if !is_table_file(path) => {}
            Found::File(path) | Found::Extra(path) => {
                if let Ok(file) = Place::parse(path)
                    && owners.table_folder(&file).is_some_and(|at| owner.folders.contains(at))
                {
                    unnamed.dead.insert(file.as_str());
                    unnamed.orphan_lists.remove(&file);
                }
            }
            Found::Unread(path, fault @ Fault::Failed(_)) => {
                failed = Some((path.to_owned(), fault))
            }
            Found::Unread(..) => {}
        };
        references.follow(reader, (document, &metadata), report).await;
        unnamed.proofs.insert(document.clone(), is_spent);
        failed
    }

    /// Returns the reason to keep a file in the folder of a table, unless it is known to be dead.
    pub(super) fn keeps_orphan(&self, listed: &Listed, folder: &Place) -> Option<Kept> {
        let (Unnamed { dead, folders, known_documents, .. }, file) = (&self.unnamed, &listed.place);
        let is_own_document = folders.contains(folder)
            && (known_documents.contains(file.as_str()) || is_copy(file))
            && !self.unnamed.last_lists.is_orphan(file, &self.unnamed.orphan_lists);
        if is_own_document || dead.contains(file.as_str()) {
            None
        } else if self.writers_of(listed).next().is_some() {
            Some(Kept::Staged)
        } else {
            self.owners.is_shared(folder).then_some(Kept::Other)
        }
    }

    /// Returns the streaming writers that may still commit a file.
    pub fn writers_of(&self, file: &Listed) -> impl Iterator<Item = &Pending> {
        let folder =
            self.owners.table_folder(&file.place).filter(|_| !is_document(file.place.name()));
        let all = folder.and_then(|folder| self.unnamed.pending.get(folder)).into_iter().flatten();
        let [early_us, late_us] =
            [-1, 1].map(|way| file.created_us.saturating_add(way * PRECISION_US));
        all.filter(move |pending| pending.from_us <= late_us && early_us <= pending.to_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_has_the_id_of_a_job_and_four_more_parts() {
        let (job, other) = ("0f".repeat(16), "xy".repeat(16));
        assert!(is_checkpoint(&format!("{job}-0-0-1-00001.avro")));
        for name in [format!("{job}-m0"), format!("{other}-0-0-1-1"), "0f-0-0-1-1".to_owned()] {
            assert!(!is_checkpoint(&format!("{name}.avro")), "{name}");
        }
    }
}
