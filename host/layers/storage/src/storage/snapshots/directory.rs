//! Snapshots on disk.
//!
//! ```text
//! snapshots/
//!   snap-<lsn>-<term>-<node>/       a snapshot: complete, durable, not newer than the state
//!   snap-<..>.<time>/               the same, built again to free files of merged tables
//!   tmp-<..>                        a snapshot that is being built or removed; removed at open
//!   incoming-<lsn>-<term>-<node>/   a snapshot that is being received, or is not installed yet
//! ```
//!
//! A received snapshot is renamed to `snap-` only after it was installed. Until then it is newer
//! than the state, and the log may hold entries that conflict with it.
//!
//! Opening the folder removes damaged snapshots and logs an error for each. No data is lost,
//! because a new snapshot can be built from the state.
//!
//! Snapshots share table files with the state and with each other. The checksum of a table file is
//! computed for the first snapshot that contains it, if the file passes its own checksums, and
//! later manifests copy the checksum. If the file is damaged later, the checksum does not match,
//! and the file is not sent. Each new snapshot also reads a few old files again, to find such
//! damage before the log is purged.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::files::{Files, SHARED, contents, describe, read_manifest, write_manifest};
use super::incoming::{ExclusiveUse, IncomingFiles};
use super::manifest::{Manifest, SnapshotFile};
use super::{Incoming, OUTDATED_BYTES_MIN, ReadMark, SnapshotError, Snapshots, StoredSnapshot};
use crate::faults::crash_point;
use crate::storage::folder::{TEMPORARY, discard, names, remove};
use crate::storage::space::{Space, Watermarks};
use crate::storage::state::{RocksState, RocksStateOptions, StateDirectories, StateStore};
use crate::storage::{DiskError, StorageErrorKind, sync_directory};
use crate::types::{LogId, Lsn};

const SNAPSHOT: &str = "snap-";
const INCOMING: &str = "incoming-";
/// Number of table files that are read again for each new snapshot, to find damage, although the
/// previous snapshot has them too.
pub(super) const REREAD_TABLES: usize = 8;
/// Maximum speed at which they are read. They usually come from the disk, unlike new table files,
/// and faster reads would delay the fsyncs of the log.
const REREAD_BYTES_PER_SECOND: u64 = 128 << 20;
/// Number of bytes that must stay free after a snapshot is received.
const FREE_BYTES_MIN: u64 = 256 << 20;
/// Options for opening the state in a new snapshot, from which only the rows for its manifest are
/// read.
const LOOK: RocksStateOptions = RocksStateOptions::with_block_cache(1 << 20);

/// The snapshots in a folder. The state that they belong to is on the same disk.
pub struct DirectorySnapshots {
    path: PathBuf,
    state: Arc<StateDirectories>,
    mark: ReadMark,
    newest: Mutex<Option<Arc<Files>>>,
    /// Name of the table file that was last read again to find damage. The next snapshot continues
    /// after it: see [`next_in_turn`].
    reread: Mutex<String>,
    building: Arc<Mutex<bool>>,
    receiving: Arc<Mutex<bool>>,
}

impl DirectorySnapshots {
    /// Opens the folder and removes unusable snapshots from it. If the state is empty, rebuilds it
    /// from the newest undamaged snapshot first. `purged` is the last entry that was purged from
    /// the log. No other instance may use the folder.
    ///
    /// # Errors
    /// When the folder or the state cannot be read, or the state cannot be rebuilt.
    pub fn open(
        path: &Path,
        state: Arc<StateDirectories>,
        mark: ReadMark,
        purged: Option<LogId>,
    ) -> Result<Self, SnapshotError> {
        let failed = |error: io::Error| SnapshotError::from_io(path, &error);
        fs::create_dir_all(path).map_err(failed)?;
        if mark(&*state.view())?.last.is_none() {
            rebuild_empty_state(path, &state, mark, purged)?;
        }
        let applied = mark(&*state.view())?.last;
        let mut snapshots: Vec<Arc<Files>> = Vec::new();
        for name in names(path).map_err(failed)? {
            let inner = path.join(&name);
            let keep = if name.starts_with(SNAPSHOT) {
                match usable(&inner, applied.as_ref()) {
                    Ok(files) => {
                        snapshots.push(files);
                        true
                    }
                    Err(error) => {
                        crate::logging::error!("removing an unusable snapshot: {error}");
                        false
                    }
                }
            } else if name.starts_with(INCOMING) {
                // The state does not need a snapshot with fewer entries than it has applied.
                read_manifest(&inner).is_ok_and(|manifest| Some(manifest.last) > applied)
            } else {
                !name.starts_with(TEMPORARY)
            };
            if !keep {
                remove(&inner).map_err(failed)?;
            }
        }
        snapshots.sort_by_key(|files| (files.manifest.last, files.manifest.created_us));
        let newest = snapshots.pop();
        snapshots.iter().for_each(|older| older.folder.retire_atomically());
        Ok(Self {
            path: path.to_owned(),
            state,
            mark,
            newest: Mutex::new(newest),
            reread: Mutex::default(),
            building: Arc::default(),
            receiving: Arc::default(),
        })
    }

    fn failed(&self, error: &io::Error) -> SnapshotError {
        SnapshotError::from_io(&self.path, error)
    }

    /// Removes all files and folders whose names begin with `prefix`, except the path `kept`.
    fn remove_all(&self, prefix: &str, kept: Option<&Path>) -> Result<(), SnapshotError> {
        let names = names(&self.path).map_err(|error| self.failed(&error))?;
        let paths = names.iter().filter(|n| n.starts_with(prefix)).map(|n| self.path.join(n));
        paths
            .filter(|path| Some(&**path) != kept)
            .try_for_each(|path| remove(&path))
            .map_err(|error| self.failed(&error))
    }

    /// Gives a transfer the files of an interrupted one. Two snapshots of a sender share most
    /// files.
    fn inherit(&self, path: &Path) -> io::Result<()> {
        match names(&self.path)?.into_iter().find(|name| name.starts_with(INCOMING)) {
            Some(earlier) if !path.exists() => fs::rename(self.path.join(earlier), path),
            _ => Ok(()),
        }
    }

    /// Renames the folder of a complete and durable snapshot to its final name.
    fn complete(&self, folder: &Path, manifest: Manifest) -> Result<Arc<Files>, SnapshotError> {
        let mut path = self.path.join(format!("{SNAPSHOT}{}", manifest.name()));
        if self.newest().is_some_and(|newest| newest.manifest().last == manifest.last) {
            // The earlier snapshots of this entry stay until nobody reads them.
            let mut paths =
                (manifest.created_us..).map(|time| path.with_extension(time.to_string()));
            path = paths.find(|path| !path.exists()).expect("a folder has few names");
        }
        discard(&path)
            .and_then(|()| fs::rename(folder, &path))
            .and_then(|()| sync_directory(&self.path))
            .map_err(|error| self.failed(&error))?;
        Ok(Files::new(path, manifest, None))
    }

    /// Makes a snapshot the newest one, unless there is a newer one by now. Returns the newest.
    fn replace(&self, files: Arc<Files>) -> Arc<Files> {
        assert!(
            (self.mark)(&*self.state.view())
                .map_or(true, |mark| mark.last >= Some(files.manifest.last)),
            "the snapshot contains entries that the state has not applied"
        );
        let mut newest = self.newest.lock();
        match &*newest {
            Some(known) if known.manifest.last > files.manifest.last => {
                files.folder.retire_atomically();
                Arc::clone(known)
            }
            _ => {
                if let Some(older) = newest.replace(Arc::clone(&files)) {
                    older.folder.retire_atomically();
                }
                files
            }
        }
    }

    /// Writes a checkpoint of the state and its manifest to `folder`. A checkpoint flushes the
    /// state, so all commits in it are also durable in the state itself, and the state is never
    /// behind its snapshot.
    fn checkpoint(&self, folder: &Path, created_us: u64) -> Result<Manifest, SnapshotError> {
        self.state.with_current(|state| {
            let applied = (self.mark)(&*state.view())?.last;
            // Flushes most of the data first, so that little is left to flush for the checkpoint.
            state.flush()?;
            crash_point("snapshot-flushed");
            state.checkpoint(folder).map_err(|error| checkpoint_failed(state, error.0))?;
            crash_point("snapshot-checkpointed");

            let mark = {
                let copy = RocksState::open_read_only(folder, LOOK);
                let copy = copy.map_err(|error| checkpoint_failed(state, error.0))?;
                (self.mark)(&*copy.view())
            };
            // If damage has kept the mark from being read, this reports it to the state.
            let files = self.describe_all(folder, state)?;
            let mark = mark?;
            // RocksDB takes some damage of its list for the torn end that a crash leaves.
            if mark.last < applied {
                return Err(state.damaged("the list of its table files ends too early").into());
            }

            let manifest = Manifest::new(mark, created_us, files)?;
            write_manifest(folder, &manifest).map_err(|error| self.failed(&error))?;
            crash_point("snapshot-described");
            Ok(manifest)
        })
    }

    /// Returns name, size and checksum of all files of a new snapshot of `state`, and makes the
    /// files durable. Of the table files that the newest snapshot has too, reads only the next
    /// [`REREAD_TABLES`]. For the others, copies size and checksum from the manifest of that
    /// snapshot.
    ///
    /// # Errors
    /// When the disk fails, or a table file is damaged. The state then reports the damage too.
    fn describe_all(
        &self,
        folder: &Path,
        state: &RocksState,
    ) -> Result<Vec<SnapshotFile>, SnapshotError> {
        let failed = |error: io::Error| self.failed(&error);
        let newest = self.newest.lock().clone();
        let old = newest.map_or_else(BTreeMap::new, |newest| shared_tables(&newest, folder));
        let mut reread = self.reread.lock();
        let due = next_in_turn(&old, &reread);
        let mut files = Vec::new();
        for name in contents(folder).map_err(failed)? {
            let known = old.get(&name);
            if let Some(known) = known
                && !due.contains(&name)
            {
                files.push(known.clone());
                continue;
            }
            let rate = if known.is_some() { REREAD_BYTES_PER_SECOND } else { u64::MAX };
            let found = describe(&folder.join(&name), rate, &self.path);
            let found = found.map_err(|error| checkpoint_failed(state, error))?;
            if known.is_some_and(|known| *known != found) {
                let reason = format!("the content of the table file {name} has changed");
                return Err(state.damaged(&reason).into());
            }
            File::open(folder.join(&name)).and_then(|file| file.sync_all()).map_err(failed)?;
            files.push(found);
        }
        if let Some(last) = due.last() {
            reread.clone_from(last);
        }
        Ok(files)
    }

    /// Removes the files of interrupted transfers that the state no longer needs, because it has
    /// applied the entries in the meantime.
    fn remove_obsolete_transfers(&self, applied: &LogId) -> Result<(), SnapshotError> {
        // While a snapshot is being received, its files are in use.
        let Some(_turn) = ExclusiveUse::take(&self.receiving) else { return Ok(()) };
        for name in names(&self.path).map_err(|error| self.failed(&error))? {
            let path = self.path.join(&name);
            let is_needed = || read_manifest(&path).is_ok_and(|manifest| manifest.last > *applied);
            if name.starts_with(INCOMING) && !is_needed() {
                remove(&path).map_err(|error| self.failed(&error))?;
            }
        }
        Ok(())
    }
}

/// Converts an error of a file in a checkpoint. Damage of such a file is damage of the state.
fn checkpoint_failed(state: &RocksState, error: DiskError) -> SnapshotError {
    if error.kind == StorageErrorKind::Damage {
        return state.damaged(&error.finding()).into();
    }
    error.into()
}

/// Returns the files of `newest` that are the same files in the folder of a new snapshot, by name:
/// table files, which both share by hard links with the state. Leaves out a file that is known to
/// be damaged, so that it is checked like a new one.
fn shared_tables(newest: &Files, folder: &Path) -> BTreeMap<String, SnapshotFile> {
    let id = |path: PathBuf| fs::metadata(path).map(|found| (found.dev(), found.ino())).ok();
    let is_shared = |file: &&SnapshotFile| {
        let old = id(newest.path().join(&file.name));
        file.name.ends_with(SHARED) && old.is_some() && old == id(folder.join(&file.name))
    };
    let damaged = newest.damage().map(|damage| Path::new(&damage.path));
    let is_trusted = |file: &&SnapshotFile| damaged.is_none_or(|path| !path.ends_with(&file.name));
    let shared = newest.manifest.files.iter().filter(is_shared).filter(is_trusted);
    shared.map(|file| (file.name.clone(), file.clone())).collect()
}

/// Returns the names of the next [`REREAD_TABLES`] files after `last`. Begins again after the end.
pub(super) fn next_in_turn(files: &BTreeMap<String, SnapshotFile>, last: &str) -> Vec<String> {
    let after = files.range::<str, _>((Excluded(last), Unbounded));
    let again = files.range::<str, _>((Unbounded, Included(last)));
    after.chain(again).take(REREAD_TABLES).map(|(name, _)| name.clone()).collect()
}

/// Rebuilds an empty state from the newest snapshot that is not damaged. A state is empty after an
/// operator has removed a damaged one. Its snapshots may have the same damage, because they share
/// table files. Without a usable snapshot, the state stays empty if nothing was purged from the
/// log, because the log can then rebuild it. Otherwise returns [`SnapshotError::NoBase`].
fn rebuild_empty_state(
    path: &Path,
    state: &StateDirectories,
    mark: ReadMark,
    purged: Option<LogId>,
) -> Result<(), SnapshotError> {
    let names = names(path).map_err(|error| SnapshotError::from_io(path, &error))?;
    let folders = names.iter().filter(|name| name.starts_with(SNAPSHOT)).map(|n| path.join(n));
    let readable = folders.filter_map(|folder| Some((read_manifest(&folder).ok()?, folder)));
    // The log continues a snapshot only if no entry between the two was purged.
    let mut bases: Vec<_> = readable.filter(|(base, _)| Some(base.last) >= purged).collect();
    bases.sort_by_key(|(manifest, _)| std::cmp::Reverse(manifest.last));
    for (manifest, folder) in bases {
        crate::logging::warn!("the state is empty: rebuilding it from {}", folder.display());
        match Files::new(folder.clone(), manifest.clone(), None).verify() {
            Ok(()) => return replace_state(state, mark, &manifest, &folder),
            Err(error) => crate::logging::error!("cannot rebuild the state from it: {error}"),
        }
    }
    match purged {
        None => Ok(()),
        Some(purged) => {
            let directory = path.parent().unwrap_or(path).display().to_string();
            Err(SnapshotError::NoBase { directory, purged: Lsn(purged.index) })
        }
    }
}

/// Replaces the state by a copy of the snapshot in `folder`, durably.
fn replace_state(
    state: &StateDirectories,
    mark: ReadMark,
    manifest: &Manifest,
    folder: &Path,
) -> Result<(), SnapshotError> {
    crash_point("install-begun");
    let staged = state.stage()?;
    copy(manifest, folder, staged.path())?;
    crash_point("install-linked");
    let new = state.open_staged(&staged)?;
    if !manifest.is_of(&mark(&*new.view())?) {
        new.retire();
        let reason = "it does not hold the state that its manifest describes";
        return Err(SnapshotError::damaged(folder, reason));
    }
    new.flush()?;
    crash_point("install-opened");
    state.adopt(staged, new)?;
    crash_point("install-swapped");
    Ok(())
}

/// Copies a snapshot's files to the folder of a state, durably. Table files are hard linked.
fn copy(manifest: &Manifest, from: &Path, to: &Path) -> Result<(), SnapshotError> {
    for file in &manifest.files {
        let (source, target) = (from.join(&file.name), to.join(&file.name));
        let copied = if file.name.ends_with(SHARED) {
            fs::hard_link(&source, &target)
        } else {
            fs::copy(&source, &target)
                .and_then(|_| fs::File::open(&target))
                .and_then(|copy| copy.sync_all())
        };
        copied.map_err(|error| SnapshotError::from_io(&target, &error))?;
    }
    sync_directory(to).map_err(|error| SnapshotError::from_io(to, &error))
}

/// A list of snapshots, the newest first.
pub type Stored = Vec<Arc<dyn StoredSnapshot>>;

/// Returns the usable snapshots in a folder, and for each other snapshot the reason why it cannot
/// be used. Snapshots newer than `applied`, the last entry that the state has applied, cannot be
/// used. Changes no file. No [`DirectorySnapshots`] may use the folder meanwhile.
///
/// # Errors
/// When the folder cannot be read.
pub fn stored(
    path: &Path,
    applied: Option<&LogId>,
) -> Result<(Stored, Vec<SnapshotError>), SnapshotError> {
    let names = names(path).map_err(|error| SnapshotError::from_io(path, &error))?;
    let (mut found, mut unusable) = (Stored::new(), Vec::new());
    for name in names.iter().filter(|name| name.starts_with(SNAPSHOT)) {
        match usable(&path.join(name), applied) {
            Ok(files) => found.push(files),
            Err(error) => unusable.push(error),
        }
    }
    found.sort_by_key(|snapshot| std::cmp::Reverse(snapshot.manifest().last));
    Ok((found, unusable))
}

/// Copies the files of a snapshot to the folder `to`, where they can be opened as a state. The
/// folder must be empty or absent.
///
/// # Errors
/// When the snapshot is in memory, or the disk fails.
pub fn create_state(snapshot: &dyn StoredSnapshot, to: &Path) -> Result<(), SnapshotError> {
    let from = snapshot.folder().ok_or(SnapshotError::Empty)?;
    fs::create_dir_all(to).map_err(|error| SnapshotError::from_io(to, &error))?;
    copy(snapshot.manifest(), from, to)
}

/// Opens the snapshot in a folder. Fails if its manifest is damaged, a file is missing or has
/// another size, or the snapshot is newer than `applied`. Does not read the files.
fn usable(path: &Path, applied: Option<&LogId>) -> Result<Arc<Files>, SnapshotError> {
    let manifest = read_manifest(path)?;
    if Some(&manifest.last) > applied {
        return Err(SnapshotError::damaged(
            path,
            "it contains entries that the state has not applied",
        ));
    }
    for file in &manifest.files {
        let path = path.join(&file.name);
        let size = fs::metadata(&path).map(|found| found.len());
        if !size.is_ok_and(|size| size == file.size) {
            return Err(SnapshotError::damaged(&path, "it is missing or has another size"));
        }
    }
    Ok(Files::new(path.to_owned(), manifest, None))
}

impl Snapshots for DirectorySnapshots {
    fn blocks(&self) -> bool {
        true
    }

    fn state_on_disk(&self) -> Option<Arc<StateDirectories>> {
        Some(Arc::clone(&self.state))
    }

    fn build(&self, created_us: u64) -> Result<Arc<dyn StoredSnapshot>, SnapshotError> {
        let _turn = ExclusiveUse::take(&self.building).ok_or(SnapshotError::Busy("being built"))?;
        let applied = (self.mark)(&*self.state.view())?.last.ok_or(SnapshotError::Empty)?;
        self.remove_obsolete_transfers(&applied)?;
        if let Some(newest) = self.newest()
            && newest.manifest().last == applied
            && newest.damage().is_none()
            && newest.outdated_bytes() < OUTDATED_BYTES_MIN
        {
            return Ok(newest);
        }
        let name = format!("{TEMPORARY}build");
        self.remove_all(&name, None)?;
        let temporary = self.path.join(name);
        let built = self
            .checkpoint(&temporary, created_us)
            .and_then(|manifest| self.complete(&temporary, manifest));
        if built.is_err() {
            // Best effort: building the next snapshot removes the folder too.
            let _ = remove(&temporary);
        }
        let built = built?;
        crash_point("snapshot-renamed");
        let newest = self.replace(built);
        crash_point("snapshot-replaced");
        Ok(newest)
    }

    fn newest(&self) -> Option<Arc<dyn StoredSnapshot>> {
        self.newest.lock().clone().map(|files| files as _)
    }

    fn receive(&self, manifest: Manifest) -> Result<Box<dyn Incoming>, SnapshotError> {
        let turn =
            ExclusiveUse::take(&self.receiving).ok_or(SnapshotError::Busy("being received"))?;
        let path = self.path.join(format!("{INCOMING}{}", manifest.name()));
        self.inherit(&path).map_err(|error| self.failed(&error))?;
        self.remove_all(INCOMING, Some(&path))?;
        let incoming = IncomingFiles::begin(path, manifest, turn)?;
        let missing = incoming.missing();
        let space = Space::new(&self.path, Watermarks::default());
        let free = space.check().map_err(|error| self.failed(&io::Error::other(error)))?.free_bytes;
        let needed = missing.saturating_add(FREE_BYTES_MIN);
        if free < needed {
            let path = self.path.display().to_string();
            return Err(SnapshotError::NoRoom { path, needed, free });
        }
        Ok(Box::new(incoming))
    }

    fn install(&self, received: &dyn StoredSnapshot) -> Result<(), SnapshotError> {
        let manifest = received.manifest();
        let incoming = self.path.join(format!("{INCOMING}{}", manifest.name()));
        if received.folder() != Some(&incoming) {
            return Err(SnapshotError::Refused("it was not received by this frontend".to_owned()));
        }
        let replaced = replace_state(&self.state, self.mark, manifest, &incoming);
        if matches!(replaced, Err(SnapshotError::Damaged { .. })) {
            // Best effort: the files are useless. The sender has to build another snapshot.
            let _ = remove(&incoming);
        }
        replaced?;
        let installed = self.complete(&incoming, manifest.clone())?;
        crash_point("install-renamed");
        self.replace(installed);
        Ok(())
    }
}
