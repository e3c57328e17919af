//! Reads the manifest lists and manifests of one table, for the checks of rows and of deletion
//! vectors, for the table merge, and for the copies of delete files.
//!
//! Reading has two steps. [`ManifestReader::fetch`] stops the evaluation until the host has read
//! the files. `decode`, `list` and `files` then parse a *fetched* file. They fail with a reason in
//! words if the file is missing, damaged, beyond the limits, or not the table's.
//!
//! An evaluation starts again after each *round* of reads. The choice of the files to read depends
//! on the sizes that the manifest lists state, and not on what has been read so far. So each round
//! chooses the same files.
//!
//! `PathOwner` says whose folder a file lies in, from the most trusted to the least: `Exclusive`
//! (the table's own), `Inherited` (on a branch, the table's own in the main catalog), `Claimed` (a
//! folder that the table only names), `Shared` (one that other tables name too), `Unowned`,
//! `Unknown` and `Foreign`.
//!
//! A read with `is_held` leaves the content with the host. A read with `optional_bytes_max` is
//! *optional*: it gives nothing, and does not fail the request, if the file is missing, larger than
//! that limit, or *late*, which means that the store has not delivered it in time.

use std::collections::{BTreeMap, BTreeSet};

use quorate_avro::Budget;
use quorate_avro::lists::{self, Entry};
use quorate_avro::manifests::{self, DELETED, File};
use quorate_guest::parts::{self, Reading};

use super::RowChange;
use crate::format::appends::name_of;
use crate::format::folders::is_in;
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::short;
use crate::prepare::Scope;
use crate::prepare::appends::{DOCUMENTS_MAX, FILE_BYTES_MAX, Halt};
use crate::prepare::foreign::named_folders;
use crate::state::owners::path_owners::{LocatedFile, PathOwner, PathOwners};
use crate::state::readable::reads_all;
use crate::state::rules::rows::ENCRYPTION_KEY;

/// The number of documents that the host reads for a request, if all but a few are optional. Some
/// engines write one manifest for each append, so one table may take all of these reads.
pub(in crate::prepare) const READS_MAX: usize = 10_240;
/// The number of reads that a request leaves to other checks, and that each table leaves to its
/// metadata and its lists.
const READS_OF_REQUEST: usize = 54;
const READS_OF_TABLE: usize = 2;
/// The size of the manifests in a request, in bytes: as stored, and without compression.
const BYTES_MAX: u64 = 64 << 20;
const PLAIN_BYTES_MAX: u64 = 512 << 20;
/// The bytes by which a manifest may exceed its stated size. Each read is limited to the stated
/// size plus this slack, because the host reads all files at once only if the sum of their limits
/// is low.
const SLACK_BYTES: u64 = 256 << 10;
/// The number of entries in a list.
const ENTRIES_MAX: usize = 200_000;
/// The memory of the entries and paths that a request keeps, in bytes. Compression makes a list
/// with long paths small.
pub(in crate::prepare) const KEPT_BYTES_MAX: usize = 16 << 20;
/// The number of late files that are read a second time. That read is not optional, so it has no
/// size limit but the host's own.
const LATE_MAX: usize = 2;
/// The number of files in one round that are read past the host's cache. The host limits the number
/// of such reads.
const UNCACHED_MAX: usize = 256;
/// The first bytes of a file in Iceberg's standard encryption.
const ENCRYPTED_MAGIC: &[u8] = b"AGS1";

pub(in crate::prepare) struct ManifestReader<'a> {
    scope: &'a Scope<'a>,
    change: &'a RowChange<'a>,
    pub path_owners: PathOwners<'a>,
    /// The folders for manifests that the new document names.
    named: Vec<String>,
    /// The number of further files that this table may read, and their size in bytes.
    count: usize,
    bytes: u64,
    /// The work that is left for decoding.
    budget: Budget,
    kept_bytes: usize,
    /// By location, each fetched file, or the reason why the file is not read.
    fetched: BTreeMap<String, Result<LocatedFile, &'static str>>,
    bypasses_cache: bool,
    /// True if a file has been decoded without an error.
    pub has_decoded: bool,
    /// The locations of the files that the store has, but that could not be decoded.
    undecodable: BTreeSet<String>,
}

/// Returns the name of a file for a message. The folders are left out, because their names may
/// contain partition values, which are data of the table.
pub fn file_name(location: &str) -> String {
    short(location.rsplit('/').next().unwrap_or_default())
}

impl<'a> ManifestReader<'a> {
    pub fn new(scope: &'a Scope<'a>, change: &'a RowChange<'a>) -> Self {
        Self::with_room(READS_MAX, scope, change)
    }

    /// Returns a manifest reader that asks the store even for the files that the catalog has
    /// written. The host may still have such a file in its cache after the store has lost the file.
    pub fn uncached(scope: &'a Scope<'a>, change: &'a RowChange<'a>) -> Self {
        Self { bypasses_cache: true, ..Self::new(scope, change) }
    }

    /// Returns a manifest reader for files that are copied. A request writes fewer files than it
    /// reads.
    pub fn for_copies(scope: &'a Scope<'a>, change: &'a RowChange<'a>) -> Self {
        Self::with_room(DOCUMENTS_MAX, scope, change)
    }

    fn with_room(files_max: usize, scope: &'a Scope<'a>, change: &'a RowChange<'a>) -> Self {
        let mut path_owners = match change.object {
            Some(table) => PathOwners::of_table(scope.store, table),
            None => PathOwners::of_id(scope.store, None),
        };
        let named = named_folders(change.new);
        for folder in &named {
            path_owners.name(folder);
        }

        // The tables of a request share its limits equally.
        let share = (files_max - READS_OF_REQUEST) / change.tables;
        let count = share.saturating_sub(READS_OF_TABLE);
        let [bytes, plain] = [BYTES_MAX, PLAIN_BYTES_MAX].map(|all| all / change.tables as u64);
        let (budget, fetched) = (Budget::small(plain), BTreeMap::new());
        Self {
            scope,
            change,
            path_owners,
            named,
            count,
            bytes,
            budget,
            kept_bytes: 0,
            fetched,
            bypasses_cache: false,
            has_decoded: false,
            undecodable: BTreeSet::new(),
        }
    }

    /// Returns whether a fetched file lies in a folder that the table only names, such as a shared
    /// metadata path. That file may be another table's.
    pub fn has_shared_files(&self) -> bool {
        self.fetched.values().flatten().any(|file| file.owner > PathOwner::Inherited)
    }

    /// Returns a file if it may be the table's. The new document may name the folder of another
    /// table. Files there are not read, because a verdict would tell the writer about that table's
    /// rows.
    fn own(&self, location: &str) -> Option<LocatedFile> {
        let file = self.path_owners.locate(location)?;
        let is_read = match file.owner {
            PathOwner::Exclusive | PathOwner::Inherited => true,
            PathOwner::Claimed | PathOwner::Shared => {
                self.named.iter().any(|it| is_in(&file.url, it))
            }
            PathOwner::Unowned | PathOwner::Unknown | PathOwner::Foreign => false,
        };
        (is_read && is_in(&file.url, &self.change.warehouse.location)).then_some(file)
    }

    /// Takes room for a file. The error says why the file is not read.
    fn admit(&mut self, location: &str, bytes: u64) -> Result<LocatedFile, &'static str> {
        if self.count == 0 || bytes > self.bytes.min(FILE_BYTES_MAX) {
            return Err(
                "is beyond what one request reads. Commit fewer files or tables at once, or \
                 compact the table first",
            );
        }
        (self.count, self.bytes) = (self.count - 1, self.bytes - bytes);
        self.own(location).ok_or("is not in a location that the table has for itself")
    }

    /// Returns the content of a file that this change has made, and that the store lacks so far.
    fn made(&self, url: &str) -> Option<&'a Vec<u8>> {
        self.change.lists.iter().find(|(at, _)| at == url).map(|(_, content)| content)
    }

    /// Stops until the host has read these files. Each comes with its size, if that is known.
    pub fn fetch<'f>(
        &mut self,
        files: impl IntoIterator<Item = (&'f String, Option<i64>)>,
    ) -> Result<(), Halt> {
        let mut limits = BTreeMap::new();
        for (location, bytes) in files {
            if !self.fetched.contains_key(location) {
                let admitted = self.admit(location, bytes.map_or(0, i64::unsigned_abs));
                if let (Ok(LocatedFile { url, .. }), Some(bytes @ 1..)) = (&admitted, bytes) {
                    limits.insert(url.clone(), bytes.unsigned_abs() + SLACK_BYTES);
                }
                self.fetched.insert(location.clone(), admitted);
            }
        }

        let Scope { store, documents, .. } = *self.scope;
        let counts = self.read_counts();
        let reads = |url: &str| counts.get(url).copied().unwrap_or(0);
        let ask = |urls: Vec<&String>, is_optional: bool| {
            if documents.len() + urls.len() > READS_MAX {
                // Only a request that rebases several appends together reads this much. After this
                // refusal, its first append is evaluated again without the others.
                let message = "The commit has too many manifests to be checked; split it";
                return Err(Halt::Refused(Refusal::new(Reason::TooLarge, message)));
            }
            for url in &urls {
                let optional_bytes_max =
                    is_optional.then(|| limits.get(*url).copied().unwrap_or(FILE_BYTES_MAX));
                parts::read_as(store, url, Reading { is_held: true, optional_bytes_max });
            }
            if self.bypasses_cache {
                for url in urls.iter().take(UNCACHED_MAX) {
                    parts::read_anew(store, url);
                }
            }
            Err(Halt::Read(urls.into_iter().cloned().collect()))
        };

        // The first read of each file is optional, so that a missing file does not fail the
        // request.
        let stored = self.fetched.values().flatten().map(|it| &it.url);
        let stored = stored.filter(|url| self.made(url).is_none());
        let (unread, mut absent): (Vec<_>, Vec<_>) = stored.partition(|url| reads(url) == 0);
        if !unread.is_empty() {
            return ask(unread, true);
        }

        // An optional read also gives nothing if the store is slow, and that must not decide a
        // verdict. A second read, which is not optional, tells whether the file is missing.
        absent.retain(|url| parts::size(store, url).is_none());
        if absent.is_empty() || absent.iter().any(|url| reads(url) > 1) {
            return Ok(());
        }

        // There are more reads than files, so some file was read twice already. A request gets only
        // one round of second reads, so the client must try again.
        if counts.len() < documents.len() {
            return Err(late(absent[0]));
        }
        absent.truncate(LATE_MAX);
        ask(absent, false)
    }

    /// Returns how often the host has read each file. A second read is never optional.
    fn read_counts(&self) -> BTreeMap<&'a str, usize> {
        let mut counts = BTreeMap::<&str, usize>::new();
        for document in self.scope.documents {
            *counts.entry(&document.location).or_default() += 1;
        }
        counts
    }

    /// Returns one of these fetched files that the store lacks. A file that is only late is not
    /// lost.
    pub fn find_lost<'f>(
        &self,
        locations: impl Iterator<Item = &'f str>,
    ) -> Result<Option<&'f str>, Halt> {
        let store = self.scope.store;
        let counts = self.read_counts();
        let mut doubtful = None;
        let mut is_store_slow = false;

        for location in locations {
            let Ok(LocatedFile { url, .. }) = &self.fetched[location] else { continue };
            let is_absent = self.made(url).is_none() && parts::size(store, url).is_none();
            let was_read_again = counts.get(url.as_str()).is_some_and(|count| *count > 1);
            if is_absent && was_read_again {
                return Ok(Some(location));
            }
            is_store_slow |= was_read_again;
            doubtful = doubtful.or(is_absent.then_some(url));
        }

        // `fetch` stops reading absent files again once it knows that any file is missing. So this
        // file was read only once, and may be lost or only late. A second read decides.
        let Some(url) = doubtful else { return Ok(None) };
        if is_store_slow {
            // A second read has found a file, so the store is slow. Reading the late files one by
            // one would use up the few rounds that a request has.
            return Err(late(url));
        }
        parts::read_as(store, url, Reading { is_held: true, optional_bytes_max: None });
        Err(Halt::Read(vec![url.clone()]))
    }

    /// Returns whether no engine can read a file that [`decode`](Self::decode) has tried. Of an
    /// encrypted file, only the length can be checked against the `stated_bytes`.
    pub fn is_damaged(&mut self, location: &str, stated_bytes: Option<i64>, has_key: bool) -> bool {
        if !self.undecodable.contains(location) {
            return false;
        }
        let Ok(content) = self.content(location) else { return false };
        let is_encrypted = has_key
            || content.starts_with(ENCRYPTED_MAGIC)
            || self.change.new.properties.contains_key(ENCRYPTION_KEY);
        if is_encrypted {
            return (content.len() as u64) < stated_bytes.map_or(1, i64::unsigned_abs);
        }
        quorate_avro::is_damaged(&content, &mut self.budget)
    }

    /// Decodes a fetched file. The error is the reason for an unknown verdict.
    pub fn decode<T, E>(
        &mut self,
        location: &str,
        read: impl FnOnce(&[u8], &mut Budget) -> Result<T, E>,
    ) -> Result<T, String> {
        let content = self.content(location)?;
        let result = read(&content, &mut self.budget);
        self.has_decoded |= result.is_ok();
        if result.is_err() {
            self.undecodable.insert(location.to_owned());
        }
        result.map_err(|_| damaged(location))
    }

    fn content(&self, location: &str) -> Result<Vec<u8>, String> {
        let store = self.scope.store;
        let fail = |why: &str| format!("{} {why}", file_name(location));
        let url = &self.fetched[location].as_ref().map_err(|why| fail(why))?.url;
        let content = self.made(url).cloned().or_else(|| {
            let bytes = parts::size(store, url).filter(|bytes| *bytes <= FILE_BYTES_MAX)?;
            Some(parts::slice(store, url, 0..bytes))
        });
        content.ok_or_else(|| fail("is missing or too large"))
    }

    /// Returns those manifests with live files in a fetched list that `keeps` chooses.
    pub fn list(
        &mut self,
        location: &str,
        mut keeps: impl FnMut(&Entry) -> bool,
    ) -> Result<Vec<Entry>, String> {
        let (mut entries, mut count, mut bytes) = (Vec::new(), 0, self.kept_bytes);
        self.decode(location, |file, budget| {
            lists::read(file, budget, |entry| {
                let [added, existing, _] = entry.files;
                let is_live = added != Some(0) || existing != Some(0);
                count += usize::from(is_live);
                if is_live && count <= ENTRIES_MAX && bytes <= KEPT_BYTES_MAX && keeps(entry) {
                    bytes += size_of::<Entry>() + entry.path.len();
                    entries.push(Entry { partitions: Default::default(), ..entry.clone() });
                }
                Ok(())
            })
        })?;

        if count > ENTRIES_MAX {
            return Err(format!("a snapshot has more than {ENTRIES_MAX} manifests"));
        }
        if bytes > KEPT_BYTES_MAX {
            return Err("the change has too many new or replaced manifests. Split it".to_owned());
        }
        self.kept_bytes = bytes;
        Ok(entries)
    }

    /// Returns the digests of the paths of the manifests with live files in a fetched list.
    pub fn names(&mut self, location: &str) -> Result<BTreeSet<u64>, String> {
        let mut names = BTreeSet::new();
        self.list(location, |entry| {
            names.insert(name_of(&entry.path));
            false
        })?;
        Ok(names)
    }

    /// Visits the live files of a fetched manifest that have rows. A file without a snapshot id or
    /// a sequence number inherits that of the manifest.
    pub fn files(
        &mut self,
        manifest: &Entry,
        columns: &BTreeSet<i64>,
        mut visit: impl FnMut(File),
    ) -> Result<(), String> {
        let location = &manifest.path;
        // A manifest in a shared folder may be another table's, and only the locations of its data
        // files tell. That proof is not needed for a caller who may read all tables, and so can
        // learn nothing new from another table's manifest.
        let needs_proof =
            self.fetched[location].as_ref().is_ok_and(|it| it.owner == PathOwner::Shared)
                && !reads_all(&self.scope.access(), self.change.warehouse.id);

        let mut has_others = false;
        let read =
            manifests::read(&self.content(location)?, &mut self.budget, columns, |mut file| {
                if file.status == Some(DELETED) || file.rows == Some(0) {
                    return;
                }
                if needs_proof && self.path_owners.of_file(&file.path) >= PathOwner::Shared {
                    has_others = true;
                    return;
                }
                file.snapshot = file.snapshot.or(manifest.snapshot);
                file.sequence = file.sequence.or(manifest.sequence);
                visit(file);
            });
        read.map_err(|_| damaged(location))?;

        if has_others {
            return Err(format!(
                "{} may be another table's: neither it nor its data files lie in a location that \
                 the table has for itself",
                file_name(location)
            ));
        }
        Ok(())
    }
}

fn late(url: &str) -> Halt {
    let message = format!(
        "The commit cannot be checked now, because the store has not given {url} in time. Nothing \
         was changed. Send the same request again"
    );
    Halt::Refused(Refusal::new(Reason::Busy, message))
}

fn damaged(location: &str) -> String {
    format!("{} is damaged, encrypted or too large", file_name(location))
}
