//! The files of a snapshot on disk.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use crc32fast::Hasher;

use super::incoming::ExclusiveUse;
use super::manifest::{Manifest, SnapshotFile};
use super::{CHUNK_BYTES_MAX, SnapshotError, StoredSnapshot};
use crate::storage::folder::{Folder, names};
use crate::storage::sync_directory;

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
}

impl Files {
    pub fn new(path: PathBuf, manifest: Manifest, turn: Option<ExclusiveUse>) -> Arc<Self> {
        Arc::new(Self { folder: Folder::new(path, ()), manifest, _turn: turn })
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }
}

impl StoredSnapshot for Files {
    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn read(&self, file: usize, offset: u64) -> Result<Bytes, SnapshotError> {
        let Some(file) = self.manifest.files.get(file) else {
            return Err(SnapshotError::Refused(format!("it has no file number {file}")));
        };
        let path = self.path().join(&file.name);
        let left = file.size.saturating_sub(offset);
        let length = usize::try_from(left).unwrap_or(usize::MAX).min(CHUNK_BYTES_MAX);
        let mut bytes = vec![0; length];
        let read = File::open(&path).and_then(|open| open.read_exact_at(&mut bytes, offset));
        match read {
            Ok(()) => Ok(bytes.into()),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(SnapshotError::damaged(&path, "it is shorter than its manifest says"))
            }
            Err(error) => Err(SnapshotError::from_io(&path, &error)),
        }
    }

    fn folder(&self) -> Option<&Path> {
        Some(self.path())
    }

    fn outdated_bytes(&self) -> u64 {
        let tables = self.manifest.files.iter().filter(|file| file.name.ends_with(SHARED));
        let found = tables.filter_map(|file| self.path().join(&file.name).metadata().ok());
        found.filter(|facts| facts.nlink() == 1).map(|facts| facts.len()).sum()
    }

    fn verify(&self) -> Result<(), SnapshotError> {
        if read_manifest(self.path())? != self.manifest {
            let path = self.path().join(MANIFEST);
            return Err(SnapshotError::damaged(&path, "it has changed"));
        }
        for file in &self.manifest.files {
            let path = self.path().join(&file.name);
            let found = describe(self.path(), &file.name, u64::MAX);
            let found = found.map_err(|e| missing(&path, &e))?;
            if found.size != file.size {
                let reason = format!("it has {} bytes, not {}", found.size, file.size);
                return Err(SnapshotError::damaged(&path, reason));
            }
            if found.checksum != file.checksum {
                return Err(SnapshotError::damaged(&path, "its checksum does not match"));
            }
        }
        Ok(())
    }
}

/// Converts an error of a file that the snapshot must have. A missing file counts as damage.
fn missing(path: &Path, error: &io::Error) -> SnapshotError {
    match error.kind() {
        io::ErrorKind::NotFound => SnapshotError::damaged(path, "it is missing"),
        _ => SnapshotError::from_io(path, error),
    }
}

pub(super) fn read_manifest(folder: &Path) -> Result<Manifest, SnapshotError> {
    let path = folder.join(MANIFEST);
    let packed = fs::read(&path).map_err(|error| missing(&path, &error))?;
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

/// Reads a file and returns its name, size and checksum. Reads at most `bytes_per_second`.
pub(super) fn describe(
    folder: &Path,
    name: &str,
    bytes_per_second: u64,
) -> io::Result<SnapshotFile> {
    let (size, hasher) = hash_slowly(&folder.join(name), bytes_per_second)?;
    Ok(SnapshotFile { name: name.to_owned(), size, checksum: hasher.finalize() })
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
