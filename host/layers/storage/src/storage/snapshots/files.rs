//! The files of a snapshot on disk.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use crc32fast::Hasher;
use rustix::io::Errno;

use super::incoming::ExclusiveUse;
use super::manifest::{Manifest, SnapshotFile};
use super::{CHUNK_BYTES_MAX, SnapshotError, StoredSnapshot};
use crate::storage::file_check::{check_table, check_table_list, is_table};
use crate::storage::folder::{Folder, names};
use crate::storage::{DiskError, StorageErrorKind, sync_directory};

/// Name of the manifest's file.
pub(super) const MANIFEST: &str = "MANIFEST.quorate";
/// Suffix of RocksDB's table files. They never change after they are written, so a snapshot and a
/// state can share them by hard links.
pub(super) const SHARED: &str = ".sst";
/// RocksDB's message file, which is not part of the database.
const MESSAGES: &str = "LOG";
/// Number of bytes that are read at once to compute a checksum.
const BUFFER_BYTES: usize = 1 << 20;

/// A snapshot in a folder of its own.
#[derive(Debug)]
pub(super) struct Files {
    pub folder: Folder,
    pub manifest: Manifest,
    /// Set for a snapshot that was received and not installed yet. It keeps other snapshots from
    /// being received.
    _turn: Option<ExclusiveUse>,
    /// The first damage that was found in the files.
    damage: OnceLock<DiskError>,
}

impl Files {
    pub fn new(path: PathBuf, manifest: Manifest, turn: Option<ExclusiveUse>) -> Arc<Self> {
        let folder = Folder::new(path, ());
        Arc::new(Self { folder, manifest, _turn: turn, damage: OnceLock::new() })
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    fn file(&self, number: usize) -> Result<&SnapshotFile, SnapshotError> {
        let file = self.manifest.files.get(number);
        file.ok_or_else(|| SnapshotError::Refused(format!("it has no file number {number}")))
    }

    /// Converts an error of a file, and remembers it if it is damage.
    fn failed(&self, error: DiskError) -> SnapshotError {
        if error.kind == StorageErrorKind::Damage {
            self.damage.get_or_init(|| error.clone());
        }
        SnapshotError::of_file(error)
    }

    fn damaged(&self, name: &str, reason: &str) -> SnapshotError {
        self.failed(DiskError::new(StorageErrorKind::Damage, self.path().join(name), reason))
    }
}

impl StoredSnapshot for Files {
    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn read(&self, number: usize, offset: u64) -> Result<Bytes, SnapshotError> {
        // A receiver that refuses a file asks for all of it again, so this check follows too.
        if offset == 0 {
            self.verify_file(number)?;
        }

        let file = self.file(number)?;
        let path = self.path().join(&file.name);
        let left = file.size.saturating_sub(offset);
        let length = usize::try_from(left).unwrap_or(usize::MAX).min(CHUNK_BYTES_MAX);
        let mut bytes = vec![0; length];
        let read = File::open(&path).and_then(|open| open.read_exact_at(&mut bytes, offset));
        read.map_err(|error| self.failed(unreadable(&path, &error)))?;
        Ok(bytes.into())
    }

    fn folder(&self) -> Option<&Path> {
        Some(self.path())
    }

    fn outdated_bytes(&self) -> u64 {
        let tables = self.manifest.files.iter().filter(|file| file.name.ends_with(SHARED));
        let found = tables.filter_map(|file| self.path().join(&file.name).metadata().ok());
        found.filter(|facts| facts.nlink() == 1).map(|facts| facts.len()).sum()
    }

    fn verify_file(&self, number: usize) -> Result<(), SnapshotError> {
        // The stored manifest is checked with the first file.
        if number == 0 {
            match read_manifest(self.path()) {
                Ok(stored) if stored == self.manifest => {}
                Ok(_) => return Err(self.damaged(MANIFEST, "it has changed")),
                Err(SnapshotError::Damaged { reason, .. }) => {
                    return Err(self.damaged(MANIFEST, &reason));
                }
                Err(error) => return Err(error),
            }
        }

        let file = self.file(number)?;
        let scratch = self.path().parent().unwrap_or(self.path());
        let found = describe(&self.path().join(&file.name), u64::MAX, scratch);
        let found = found.map_err(|error| self.failed(error))?;
        if found.size != file.size {
            let reason = format!("it has {} bytes, not {}", found.size, file.size);
            return Err(self.damaged(&file.name, &reason));
        }
        if found.checksum != file.checksum {
            return Err(self.damaged(&file.name, "its checksum does not match"));
        }
        Ok(())
    }

    fn verify(&self) -> Result<(), SnapshotError> {
        (0..self.manifest.files.len()).try_for_each(|number| self.verify_file(number))?;
        check_table_list(self.path()).map_err(|error| self.failed(error))
    }

    fn damage(&self) -> Option<&DiskError> {
        self.damage.get()
    }
}

/// Converts an error of a file that must be there. Lost bytes count as damage, also those of a
/// sector that the disk cannot read.
fn unreadable(path: &Path, error: &io::Error) -> DiskError {
    let reason = match error.kind() {
        io::ErrorKind::NotFound => "it is missing".to_owned(),
        io::ErrorKind::UnexpectedEof => "it is shorter than its manifest says".to_owned(),
        _ if Errno::from_io_error(error) == Some(Errno::IO) => error.to_string(),
        _ => return DiskError::from_io(path, error),
    };
    DiskError::new(StorageErrorKind::Damage, path, reason)
}

pub(super) fn read_manifest(folder: &Path) -> Result<Manifest, SnapshotError> {
    let path = folder.join(MANIFEST);
    let packed = fs::read(&path).map_err(|e| SnapshotError::of_file(unreadable(&path, &e)))?;
    Manifest::unseal(&packed.into())
        .map_err(|damage| SnapshotError::damaged(&path, damage.to_string()))
}

/// Replaces the manifest in a folder atomically, durably on return.
pub(super) fn write_manifest(folder: &Path, manifest: &Manifest) -> io::Result<()> {
    let (path, new) = (folder.join(MANIFEST), folder.join("MANIFEST.new"));
    fs::write(&new, manifest.seal())?;
    File::open(&new)?.sync_all()?;
    fs::rename(&new, &path)?;
    sync_directory(folder)
}

/// Returns the names of all files of a snapshot, without the manifest.
pub(super) fn contents(folder: &Path) -> io::Result<Vec<String>> {
    let mut names = names(folder)?;
    names.retain(|name| name != MANIFEST && name != MESSAGES);
    Ok(names)
}

/// Reads a file and returns its name, size and checksum. Reads at most `bytes_per_second` from the
/// disk. Fails for a table file that [`check_table`] refuses, with `scratch` as its folder.
pub(in crate::storage) fn describe(
    path: &Path,
    bytes_per_second: u64,
    scratch: &Path,
) -> Result<SnapshotFile, DiskError> {
    let (size, hasher) = hash_slowly(path, bytes_per_second).map_err(|e| unreadable(path, &e))?;
    // The check comes second, so that it also finds damage that happened during the first read.
    if is_table(path) {
        check_table(path, scratch)?;
    }
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    Ok(SnapshotFile { name, size, checksum: hasher.finalize() })
}

/// Reads a file. Returns its size, and a hasher that contains its content and can take further
/// bytes.
pub(super) fn hash(path: &Path) -> io::Result<(u64, Hasher)> {
    hash_slowly(path, u64::MAX)
}

fn hash_slowly(path: &Path, bytes_per_second: u64) -> io::Result<(u64, Hasher)> {
    let started = Instant::now();
    let mut file = File::open(path)?;
    let (mut size, mut hasher) = (0, Hasher::new());
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return Ok((size, hasher)),
            Ok(read) => {
                size += read as u64;
                hasher.update(&buffer[..read]);
                let due = Duration::from_secs_f64(size as f64 / bytes_per_second as f64);
                thread::sleep(due.saturating_sub(started.elapsed()));
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}
