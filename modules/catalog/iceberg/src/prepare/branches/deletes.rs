//! Copies the delete files that a commit on a branch has written outside of the branch's folders.
//!
//! DuckDB puts a delete file beside its data file, and on a branch that data file may lie in a
//! folder of the lake. No table of the lake names the new delete file, so a clean or an engine
//! would remove it as an orphan. The catalog therefore copies the delete file into the branch's
//! folder. It also writes new manifests and a new manifest list, which name the copy.
//!
//! There is a second reason for a copy. If a catalog gives engines keys for S3, the keys of a
//! branch can overwrite any delete file that is named as DuckDB names them: see [`uploads`]. So
//! each new delete file with such a name gets a copy with another name, also in a commit to the
//! lake.
//!
//! The stage `copy_deletes` of a commit calls [`copy`]. The *lake* is the main catalog, and a
//! *clean* is the catalog's cleanup of unused files.
//!
//! *Keys* are the storage credentials that engines get. An *upload* is a delete file that the keys
//! of a branch may put into the lake's folders.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use quorate_avro::lists::{self, Entry, Writer};
use quorate_avro::manifests::ADDED;

use super::uploads;
use crate::format::branches::incarnation_of;
use crate::format::folders::{self, is_in};
use crate::format::metadata::{Commit, SnapshotFacts};
use crate::format::random::Random;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::appends::{Halt, list_header};
use crate::prepare::rows::RowChange;
use crate::prepare::rows::manifest_reader::KEPT_BYTES_MAX;
use crate::prepare::rows::manifest_reader::{ManifestReader, file_name};
use crate::prepare::{Documents, Scope};
use crate::state::branches::Branch;
use crate::state::delegation::may_inherit;
use crate::state::model::Object;
use crate::state::owners::path_owners::PathOwner;

/// The size of the entries of a copied list without compression, in bytes.
const LIST_BYTES_MAX: usize = 32 << 20;

/// The locations of files, each with its size if that is known.
type Sizes = BTreeMap<String, Option<i64>>;

/// The files that the catalog writes for a commit.
#[derive(Default)]
pub struct Copies {
    pub files: Documents,
    /// The new manifest lists, by snapshot.
    pub lists: BTreeMap<i64, String>,
}

/// Returns the copies that a commit to `table` needs. Reads no file unless the commit adds deletes.
pub(in crate::prepare) fn copy(
    scope: &Scope<'_>,
    (branch, table): (Option<&Branch>, &Object),
    (commit, change): (&Commit<'_>, &RowChange<'_>),
    random: &mut Random,
) -> Result<Copies, Halt> {
    if branch.is_none() && !uploads::are_offered(change.warehouse) {
        return Ok(Copies::default());
    }

    // Take the first snapshot that adds deletes, and all after it. The later snapshots list the
    // manifests of the earlier ones, so their lists must name the copies too.
    let added = commit.valid_snapshots().into_iter().skip_while(|(one, _)| !one.adds_deletes());
    let added: Vec<_> = added.filter_map(|(one, list)| Some((one, list?))).collect();
    if added.is_empty() {
        return Ok(Copies::default());
    }

    let mut attempt = |renames: bool| {
        let mut copier = Copier {
            scope,
            manifest_reader: ManifestReader::for_copies(scope, change),
            warehouse: change.warehouse.id,
            branch,
            table,
            renames,
            format: change.new.format_version,
            random,
            made: Copies::default(),
        };
        let (manifests, files) = copier.find(&added)?;
        if files.is_empty() {
            return Ok(Copies::default());
        }
        copier.fetch(&files)?;
        copier.run(&added, &manifests, &files).map_err(|why| refused(&why))
    };

    // Java's library names its files in another way, so its commits need no reads for this.
    let is_of_java = added.iter().all(|(one, _)| one.is_of_java());
    if uploads::are_offered(change.warehouse) && !is_of_java {
        // With `true`, the attempt also copies files that lie in a safe place but have DuckDB's
        // kind of name.
        match attempt(true) {
            // A failure to rename files is no reason to refuse the commit. The files keep their
            // names, and branches then get no keys for uploads to this table.
            Err(Halt::Refused(_)) => {}
            renamed => return renamed,
        }
    }
    if branch.is_some() { attempt(false) } else { Ok(Copies::default()) }
}

fn refused(why: &str) -> Halt {
    let message = format!(
        "Cannot keep the delete files of this commit in the location of the branch: {why}. Nothing \
         was changed. Use an engine that writes delete files into the location of the table, such \
         as Spark or Trino. If a limit was reached, change fewer data files at once"
    );
    Halt::Refused(Refusal::new(Reason::Argument, message))
}

/// Finds and copies the misplaced delete files of one commit.
struct Copier<'a> {
    scope: &'a Scope<'a>,
    manifest_reader: ManifestReader<'a>,
    warehouse: u64,
    branch: Option<&'a Branch>,
    table: &'a Object,
    /// True if files with DuckDB's names are copied even if they lie in a safe place.
    renames: bool,
    format: u8,
    random: &'a mut Random,
    made: Copies,
}

impl Copier<'_> {
    /// Stops until the host has read these files. Refuses a file outside of the table's folders:
    /// the caller can read the copy, and could otherwise get at any file by naming it in a commit.
    fn fetch(&mut self, files: &Sizes) -> Result<(), Halt> {
        let (access, warehouse, table) = (self.scope.access(), self.warehouse, self.table);
        for path in files.keys() {
            // `Exclusive` is a folder that the table has for itself, and `Inherited` such a folder
            // in the lake, which may have gone to another table since.
            let is_open = self.manifest_reader.path_owners.locate(path).is_some_and(|file| {
                match file.owner {
                    PathOwner::Exclusive => true,
                    PathOwner::Inherited => {
                        may_inherit(&access, warehouse, table, folders::parent(&file.url))
                    }
                    PathOwner::Claimed
                    | PathOwner::Shared
                    | PathOwner::Unowned
                    | PathOwner::Unknown
                    | PathOwner::Foreign => false,
                }
            });
            if !is_open {
                return Err(refused(&format!(
                    "{} is in no location of the table",
                    file_name(path)
                )));
            }
        }

        self.manifest_reader.fetch(files.iter().map(|(path, bytes)| (path, *bytes)))
    }

    /// Returns the delete manifests of these snapshots, and their new files that need a copy.
    fn find(&mut self, added: &[(&SnapshotFacts, String)]) -> Result<(Vec<Entry>, Sizes), Halt> {
        let is_new = |id: Option<i64>| added.iter().any(|(one, _)| Some(one.id) == id);
        self.fetch(&added.iter().map(|(_, list)| (list.clone(), None)).collect())?;
        let mut manifests = BTreeMap::new();
        for (_, list) in added {
            let new = self.manifest_reader.list(list, |one| !one.is_data() && is_new(one.snapshot));
            let new = new.map_err(|why| refused(&why))?.into_iter();
            manifests.extend(new.map(|one| (one.path.clone(), one)));
        }
        self.fetch(&manifests.values().map(|one| (one.path.clone(), one.bytes)).collect())?;

        // A file is safe from a cleanup in two places. One is a folder of this branch, of any
        // incarnation, because a cleanup spares young files there while the branch is open. The
        // other is outside of the warehouse, where no cleanup looks.
        let is_safe = |path: &str| {
            self.branch.is_none_or(|branch| {
                incarnation_of(&branch.name, path).is_some()
                    || folders::resolve(path)
                        .is_ok_and(|url| !is_in(&url, &branch.warehouse_location))
            })
        };
        let needs_copy = |path: &str| !is_safe(path) || self.renames && uploads::covers(path);

        // A file is new by its status or its sequence number. Its snapshot id tells nothing,
        // because DuckDB gives the id of the new snapshot also to old files.
        let first = added.iter().map(|(one, _)| one.sequence_number).min();

        let (mut files, mut bytes) = (Sizes::new(), 0);
        for manifest in manifests.values() {
            let read = self.manifest_reader.files(manifest, &BTreeSet::new(), |file| {
                if (file.status == Some(ADDED) || file.sequence >= first) && needs_copy(&file.path)
                {
                    bytes += size_of_val(&file) + file.path.len();
                    if bytes <= KEPT_BYTES_MAX {
                        files.insert(file.path, file.bytes);
                    }
                }
            });
            read.map_err(|why| refused(&why))?;
            if bytes > KEPT_BYTES_MAX {
                return Err(refused("it has too many delete files"));
            }
        }
        Ok((manifests.into_values().collect(), files))
    }

    /// Copies the delete files, then the manifests, then the lists, because each names the new
    /// locations of those before.
    fn run(
        mut self,
        added: &[(&SnapshotFacts, String)],
        manifests: &[Entry],
        files: &Sizes,
    ) -> Result<Copies, String> {
        let mut paths = BTreeMap::new();
        for path in files.keys() {
            let content =
                self.manifest_reader.decode(path, |file, _| Ok::<_, Infallible>(file.to_vec()))?;
            paths.insert(path.clone(), self.add("data", path, content));
        }

        let mut copies = BTreeMap::new();
        for Entry { path, .. } in manifests {
            // The sync marker of the new Avro file.
            let sync = self.random.bytes();
            let content = self.manifest_reader.decode(path, |file, budget| {
                quorate_avro::replay::with_paths(file, budget, &paths, sync)
            })?;
            let bytes = i64::try_from(content.len()).ok();
            copies.insert(path, (self.add("metadata", path, content), bytes));
        }

        for (snapshot, list) in added {
            let content = self.list(snapshot, list, &copies)?;
            let copy = self.add("metadata", list, content);
            self.made.lists.insert(snapshot.id, copy);
        }
        Ok(self.made)
    }

    /// Returns a list that names the copies of manifests, each with its size.
    fn list(
        &mut self,
        snapshot: &SnapshotFacts,
        list: &str,
        copies: &BTreeMap<&String, (String, Option<i64>)>,
    ) -> Result<Vec<u8>, String> {
        let SnapshotFacts { id, parent_id, sequence_number, first_row_id, .. } = *snapshot;
        let mut writer = Writer::new(self.format, self.random.bytes());
        let mut is_whole = true;
        self.manifest_reader.decode(list, |file, budget| {
            lists::read(file, budget, |entry| {
                let copy = copies.get(&entry.path).cloned();
                let copy = copy.map(|(path, bytes)| Entry { path, bytes, ..entry.clone() });
                is_whole &= writer.plain_bytes() <= LIST_BYTES_MAX;
                if is_whole { writer.add(copy.as_ref().unwrap_or(entry)) } else { Ok(()) }
            })
        })?;

        let header = list_header(self.format, (id, parent_id), sequence_number, first_row_id);
        match writer.list(&header) {
            Ok(content) if is_whole => Ok(content),
            _ => Err(format!("{} is too large", file_name(list))),
        }
    }

    /// Adds the copy of a file, and returns its location. The copy gets a random prefix, because a
    /// clean recognises the files that a table uses by their names alone. If the copy had the same
    /// name, the clean would never delete the original.
    fn add(&mut self, folder: &str, original: &str, content: Vec<u8>) -> String {
        let name = uploads::uncovered(original.rsplit('/').next().unwrap_or_default());
        let url = format!("{}/{folder}/{}-{name}", self.table.location, self.random.id());
        // Engines compare locations as texts. So the URL must begin as the table's own URLs do, for
        // example with `file:/` and not `file:///`.
        let location = self.table.metadata.spelling().write(&url);
        self.made.files.push((url, content));
        location
    }
}
