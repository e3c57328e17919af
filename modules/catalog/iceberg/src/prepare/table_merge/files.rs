//! The check of a table merge that the table's new files lie in the table's own locations.
//!
//! A merge copies no data. If a merged file lay elsewhere, others could still change the table's
//! rows after the review, and the purge of another table or the end of another branch would delete
//! the file. So a file in the location of another table or branch refuses the merge, and a file
//! outside of all locations gets a warning. If files cannot be checked, there is a *doubt*: a
//! refusal, or a warning if `rule.unknown-rows` says so.
//!
//! `PathOwner` says whose folder a file lies in. Its variants are ordered: those up to `Shared` are
//! folders that the table has or names, and `Unowned`, `Unknown` and `Foreign` follow. `name_of`
//! gives a digest of a path. A file is *cut* if it decodes, but has lost its end. A *replay* is the
//! rebase of the branch's appends.

use std::collections::{BTreeMap, BTreeSet};

use quorate_avro::lists;
use quorate_avro::manifests::{self, DELETED};
use quorate_sql::ObjectPrivilege;

use super::counts::{ListedFiles, StatedManifest};
use super::missing::cut_lists;
use super::{MergeInterruption, Onto, TableMerge};
use crate::format::appends::name_of;
use crate::format::folders;
use crate::format::metadata::{Error, Table};
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::short;
use crate::prepare::Scope;
use crate::prepare::rows::manifest_reader::{ManifestReader, READS_MAX, file_name};
use crate::prepare::rows::{RowChange, UNLISTED};
use crate::state::branches::Branched;
use crate::state::keys::{NAMESPACES, OWNERS};
use crate::state::owners::path_owners::{PathOwner, PathOwners};
use crate::state::rules::Switches;
use crate::state::rules::rows::{UNKNOWN, is_strict};

/// The greatest number of lists that are read for new snapshots, and for the older snapshots on
/// which the new ones build.
const LISTS_MAX: usize = 32;
const PARENTS_MAX: usize = 8;
/// The length of the path of a manifest, in bytes.
const PATH_BYTES_MAX: usize = 2048;
/// The number of manifests and files that are remembered as inherited, by their digests.
const INHERITED_MAX: usize = 500_000;

/// A manifest list or a manifest that the check reads.
pub(super) struct ManifestSource {
    pub path: String,
    /// The numbers that a list has for this manifest.
    pub stated: StatedManifest,
    /// True if the list may have an encryption key for this manifest.
    pub has_key: bool,
    /// True if the head of a branch or tag of the table needs this file.
    is_current: bool,
}

impl ManifestSource {
    fn list(path: String, is_current: bool) -> Self {
        Self { path, stated: StatedManifest::default(), has_key: false, is_current }
    }

    fn manifest(entry: &lists::Entry, is_current: bool) -> Self {
        let stated = StatedManifest { bytes: entry.bytes, files: entry.files };
        // `is_foreign` marks an entry with an encryption key, or with a value that `Entry` cannot
        // hold.
        Self { path: entry.path.clone(), stated, has_key: entry.is_foreign, is_current }
    }
}

/// The lists and manifests in which a change differs from the older snapshots.
#[derive(Default)]
struct NewFiles {
    lists: Vec<ManifestSource>,
    new: Vec<ManifestSource>,
    gone: Vec<ManifestSource>,
    /// The reason why one of the `new` manifests is unread, as in [`OutsideFiles`].
    doubt: Option<(String, bool)>,
}

/// The files so far that are not in the table's own folders.
#[derive(Default)]
struct OutsideFiles {
    /// The first file in the location of another table or branch.
    foreign: Option<String>,
    /// The first file outside of all folders, and the number of these.
    outside: Option<(String, u64)>,
    /// The first reason why files cannot be checked, and whether it concerns the head of a branch
    /// or tag. Such a reason replaces any other, because only it can refuse the merge.
    doubt: Option<(String, bool)>,
    /// True if the change names manifest lists, but none that the catalog can read.
    lacks_lists: bool,
}

impl OutsideFiles {
    /// Notes a new file by the owner of its location.
    fn add(&mut self, path: &str, owner: PathOwner, is_current: bool) {
        match owner {
            PathOwner::Exclusive
            | PathOwner::Inherited
            | PathOwner::Claimed
            | PathOwner::Shared => {}
            PathOwner::Foreign => _ = self.foreign.get_or_insert_with(|| path.to_owned()),
            PathOwner::Unowned => self.outside.get_or_insert_with(|| (path.to_owned(), 0)).1 += 1,
            PathOwner::Unknown => self.doubt("they lie in too many other locations", is_current),
        }
    }

    /// Notes that some files cannot be checked.
    fn doubt(&mut self, why: &str, is_current: bool) {
        if self.doubt.as_ref().is_none_or(|(_, known)| is_current && !known) {
            self.doubt = Some((why.to_owned(), is_current));
        }
    }
}

impl Scope<'_> {
    /// Checks the files of the snapshots that a change adds. Returns the warnings.
    pub(super) fn check_files(
        &self,
        table_merge: &TableMerge<'_>,
        change: &RowChange<'_>,
    ) -> Result<Vec<String>, MergeInterruption> {
        let mut found = OutsideFiles::default();
        let manifest_reader = &mut ManifestReader::uncached(self, change);
        let path_owners = self.path_owners(table_merge);

        // A first pass only asks whether any file lies elsewhere. If none does, the older manifests
        // need not be read.
        let mut has_others = false;
        let NewFiles { lists, new, mut gone, doubt } =
            self.read_whole(table_merge, change, manifest_reader, &mut found, |path| {
                has_others |= path_owners.of_file(path) > PathOwner::Shared;
            })?;
        if lists.is_empty() && found.doubt.is_none() {
            return Ok(Vec::new());
        }

        if has_others {
            // A manifest that an engine has rewritten names older files too. The table had those
            // before, so they do not count.
            gone.retain(|one| path_owners.of_file(&one.path) <= PathOwner::Shared);
            manifest_reader.fetch(sized(&gone))?;
            let mut inherited = BTreeSet::new();
            visit(manifest_reader, &gone, &mut OutsideFiles::default(), |path, _, _| {
                if inherited.len() < INHERITED_MAX {
                    inherited.insert(name_of(path));
                }
            });

            visit(manifest_reader, &new, &mut found, |path, is_current, found| {
                if !inherited.contains(&name_of(path)) {
                    found.add(path, path_owners.of_file(path), is_current);
                }
            });
        }

        if let Some((why, is_current)) = doubt {
            found.doubt(&why, is_current);
        }
        // The lists and manifests are new files of the table too.
        for source in lists.iter().chain(&new) {
            found.add(&source.path, path_owners.of_file(&source.path), source.is_current);
        }
        Ok(self.verdict(table_merge, change, manifest_reader, found)?)
    }

    /// Fails unless the lists and manifests that a change adds are whole. A replay checks the fork
    /// this way before it copies manifests. The copy of a cut manifest would look whole, so the
    /// loss could never be noticed afterwards.
    pub(super) fn check_whole(
        &self,
        table_merge: &TableMerge<'_>,
        change: &RowChange<'_>,
    ) -> Result<(), MergeInterruption> {
        let manifest_reader = &mut ManifestReader::uncached(self, change);
        let found = &mut OutsideFiles::default();
        self.read_whole(table_merge, change, manifest_reader, found, |_| ()).map(drop)
    }

    /// Reads the lists and manifests that a change adds, and passes the path of each live file to
    /// `each`. Fails if a head needs a list or manifest that is missing, cut or damaged.
    fn read_whole(
        &self,
        table_merge: &TableMerge<'_>,
        change: &RowChange<'_>,
        manifest_reader: &mut ManifestReader<'_>,
        found: &mut OutsideFiles,
        mut each: impl FnMut(&str),
    ) -> Result<NewFiles, MergeInterruption> {
        let (lists, parents) = snapshots(change, found)?;
        if lists.is_empty() {
            return Ok(NewFiles::default());
        }

        // Read the lists, to find the manifests that are new.
        for folder in self.path_owners(table_merge).locations() {
            manifest_reader.path_owners.add(folder);
        }
        manifest_reader.fetch(sized(&parents).chain(sized(&lists)))?;
        let mut sums = BTreeMap::new();
        let (new, gone) = difference(manifest_reader, (&lists, &parents), &mut sums, found);
        found.lacks_lists = !lists.iter().any(|list| sums.contains_key(&list.path));
        manifest_reader.fetch(sized(&new))?;

        let mut first_pass = OutsideFiles::default();
        let mut cut = visit(manifest_reader, &new, &mut first_pass, |path, _, _| each(path));
        cut.extend(cut_lists(change, &sums)?);

        let needed = Vec::from_iter(lists.iter().chain(&new).filter(|one| one.is_current));
        self.refuse_lost(table_merge, change, manifest_reader, &needed, &cut)?;
        Ok(NewFiles { lists, new, gone, doubt: first_pass.doubt })
    }

    /// Returns the locations that count as the merged table's own. Of the directory that all its
    /// forks share, only the location of this fork counts.
    fn path_owners(
        &self,
        &TableMerge { branch, fork, onto, .. }: &TableMerge<'_>,
    ) -> PathOwners<'_> {
        let mut path_owners = match onto {
            Onto::Existing(now) => {
                let mut owner = OWNERS.get(self.store, &now.id);
                if let Some(owner) = &mut owner {
                    owner.folders.retain(|it| it.url != folders::parent(&fork.location));
                }
                PathOwners::of_owner(self.store, Some(now.id), owner)
            }
            Onto::New { .. } => {
                let owner = OWNERS.get(&Branched::new(self.store, branch), &fork.id);
                PathOwners::of_owner(self.store, Some(fork.id), owner)
            }
        };
        path_owners.move_to(&fork.location);
        path_owners
    }

    /// Returns whether a message may show the folders of a file, whose names may contain partition
    /// values. The caller must be allowed to read the table, unless the table is new, and no
    /// fetched file may be another table's.
    pub(super) fn shows_folders(
        &self,
        table_merge: &TableMerge<'_>,
        change: &RowChange<'_>,
        manifest_reader: &ManifestReader<'_>,
    ) -> bool {
        let on = change.object.unwrap_or(table_merge.fork).securable(table_merge.warehouse.id);
        let reads = change.object.is_none() || self.access().may(ObjectPrivilege::Select, on);
        reads && !manifest_reader.has_shared_files()
    }

    /// Turns the findings into a refusal, or into warnings.
    fn verdict(
        &self,
        table_merge: &TableMerge<'_>,
        change: &RowChange<'_>,
        manifest_reader: &ManifestReader<'_>,
        OutsideFiles { foreign, outside, doubt, lacks_lists }: OutsideFiles,
    ) -> Result<Vec<String>, Refusal> {
        let shows_folders = self.shows_folders(table_merge, change, manifest_reader);
        let shown = |path: &str| if shows_folders { short(path) } else { file_name(path) };

        if let Some(path) = foreign {
            let message = format!(
                "its new file {} lies in the location of another table or branch, whose users can \
                 still change or delete it. Write these rows into the table on a new branch",
                shown(&path)
            );
            return Err(Refusal::new(Reason::Argument, message));
        }

        let outside = outside.map(|(path, count)| {
            let files = if count == 1 { "file lies" } else { "files lie" };
            format!(
                "{count} new {files} outside of the locations of all tables, first {}. Whoever can \
                 write there can change the table's rows",
                shown(&path)
            )
        });

        let Some((why, is_current)) = doubt else { return Ok(Vec::from_iter(outside)) };
        let text = format!("the locations of some new files cannot be checked: {why}");
        let switches = Switches::of(
            self.store,
            change.warehouse,
            NAMESPACES.get(self.store, &change.namespace),
        );
        let own = &change.old.unwrap_or(change.new).properties;

        // Scripts commit lists that they never write. `refuse_lost` has refused a list that a real
        // table has lost, so the others pass unless somebody has set the rule.
        let is_exempt = lacks_lists && switches.value(own, UNKNOWN.property).is_none();
        if is_current && is_strict(&switches, own) && !is_exempt {
            let message = format!(
                "rule.unknown-rows refuses the merge, because {text}. To merge unchecked files, \
                 set that property to warn in main"
            );
            return Err(Refusal::new(Reason::Forbidden, message));
        }
        Ok(outside.into_iter().chain([text]).collect())
    }
}

/// Returns the paths with their sizes, as [`ManifestReader::fetch`] takes them.
fn sized(all: &[ManifestSource]) -> impl Iterator<Item = (&String, Option<i64>)> {
    all.iter().map(|one| (&one.path, one.stated.bytes))
}

/// Returns the manifest lists to compare: those that together name the files of all new snapshots,
/// with the heads first, and those of the older snapshots on which the new ones build.
fn snapshots(
    change: &RowChange<'_>,
    found: &mut OutsideFiles,
) -> Result<(Vec<ManifestSource>, Vec<ManifestSource>), Error> {
    let RowChange { old, new, .. } = *change;
    let ids = |table: &Table<'_>| BTreeSet::from_iter(table.snapshots.iter().map(|one| one.id));
    let known = old.map(ids).unwrap_or_default();
    let heads: BTreeSet<_> = new.refs.values().map(|one| one.snapshot_id).collect();

    // An append has all files of its parent. So a snapshot that an append continues needs no check
    // of its own, unless it is a head. The others are the *tips*.
    let (mut tips, mut continued, mut parents) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for snapshot in new.snapshots.iter().rev().filter(|snapshot| !known.contains(&snapshot.id)) {
        let facts = snapshot.facts()?;
        if heads.contains(&snapshot.id) || !continued.contains(&snapshot.id) {
            tips.push((snapshot, heads.contains(&snapshot.id)));
        }
        if facts.operation() == "append" {
            continued.extend(facts.parent());
        }
        let parent = facts.parent().or(old.and_then(|old| old.current_snapshot_id));
        parents.extend(parent.filter(|id| known.contains(id)));
    }

    // Only `LISTS_MAX` lists are read, so `main` and the other heads come first.
    tips.sort_by_key(|(snapshot, is_head)| {
        (Some(snapshot.id) != new.current_snapshot_id, !is_head)
    });
    let mut lists = Vec::new();
    for (snapshot, is_current) in tips {
        match snapshot.list() {
            None => found.doubt(UNLISTED, is_current),
            Some(path) if lists.len() < LISTS_MAX => {
                lists.push(ManifestSource::list(path, is_current))
            }
            Some(_) => found.doubt(
                "the branch has too many snapshots, so only the newest were read. Merge more often",
                is_current,
            ),
        }
    }

    let parents = parents.into_iter().filter_map(|id| new.list_of(id)).take(PARENTS_MAX);
    Ok((lists, parents.map(|path| ManifestSource::list(path, false)).collect()))
}

/// Returns the manifests that only the `new` lists have, and the manifests of the `old` lists that
/// some new list lacks. Adds the sums of each readable list to `sums`.
fn difference(
    manifest_reader: &mut ManifestReader<'_>,
    (new, old): (&[ManifestSource], &[ManifestSource]),
    sums: &mut BTreeMap<String, ListedFiles>,
    found: &mut OutsideFiles,
) -> (Vec<ManifestSource>, Vec<ManifestSource>) {
    let mut read = |list: &ManifestSource, each: &mut dyn FnMut(&lists::Entry)| {
        let mut listed = ListedFiles::NONE;
        let result = manifest_reader.decode(&list.path, |file, budget| {
            lists::read(file, budget, |entry| {
                listed.add(entry);
                each(entry);
                Ok(())
            })
        });
        if result.is_ok() {
            sums.insert(list.path.clone(), listed);
        }
        result
    };
    let fits =
        |all: &[ManifestSource], path: &str| all.len() < READS_MAX && path.len() <= PATH_BYTES_MAX;

    // Count for each older manifest the new lists that have it. If an older list is unreadable, its
    // manifests count as new.
    let mut older = BTreeMap::new();
    for list in old {
        _ = read(list, &mut |entry| {
            if older.len() < INHERITED_MAX {
                older.insert(name_of(&entry.path), 0);
            }
        });
    }

    let (mut added, mut gone, mut noted) = (Vec::new(), Vec::new(), BTreeSet::new());
    for list @ &ManifestSource { is_current, .. } in new {
        let result = read(list, &mut |entry| match older.get_mut(&name_of(&entry.path)) {
            Some(count) => *count += 1,
            None if noted.contains(&entry.path) => {}
            None if fits(&added, &entry.path) => {
                noted.insert(entry.path.clone());
                added.push(ManifestSource::manifest(entry, is_current));
            }
            None => found.doubt(
                "the branch has too many new manifests. Compact the table there",
                is_current,
            ),
        });
        result.unwrap_or_else(|why| found.doubt(&why, is_current));
    }

    // The counts have only digests, so the paths of the missing manifests take a second pass.
    if older.values().all(|count| *count >= new.len()) {
        return (added, gone);
    }
    for list in old {
        _ = read(list, &mut |entry| {
            let is_gone = older.get(&name_of(&entry.path)).is_none_or(|count| *count < new.len());
            if is_gone && fits(&gone, &entry.path) {
                gone.push(ManifestSource::manifest(entry, false));
            }
        });
    }
    (added, gone)
}

/// Visits the live files in fetched manifests, even those that an entry declares as old or as
/// having no rows. Returns the paths of the manifests that decode, but are cut.
fn visit(
    manifest_reader: &mut ManifestReader<'_>,
    sources: &[ManifestSource],
    found: &mut OutsideFiles,
    mut each: impl FnMut(&str, bool, &mut OutsideFiles),
) -> BTreeSet<String> {
    let mut cut = BTreeSet::new();
    for &ManifestSource { ref path, stated, is_current, .. } in sources {
        let (mut bytes, mut live_files) = (0, 0);
        let read = manifest_reader.decode(path, |content, budget| {
            bytes = content.len() as u64;
            manifests::read(content, budget, &BTreeSet::new(), |file| {
                if file.status != Some(DELETED) {
                    live_files += 1;
                    each(&file.path, is_current, found);
                }
            })
        });
        if let Err(why) = read {
            found.doubt(&why, is_current);
        } else if stated.is_cut(bytes, live_files) {
            cut.insert(path.clone());
        }
    }
    cut
}
