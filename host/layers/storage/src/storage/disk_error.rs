//! Failures of the disk under the log and the state.

use std::path::Path;
use std::{fmt, io};

use super::file_check::has_rows;

/// The class of a storage failure. It decides who must act, and which exit code the process has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorageErrorKind {
    /// A read, a write or an fsync failed. A restart helps once the disk works.
    Disk,
    /// The disk is full. A restart helps once it has free space.
    Full,
    /// Stored data is missing or differs from what was written. It must be replaced.
    Damage,
}

/// A failed access to a file or database. The messages of `LogError` and `StateError` add what the
/// operator must do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskError {
    /// The class of the failure.
    pub kind: StorageErrorKind,
    /// Path of the file or folder.
    pub path: String,
    /// The error message of the system or of RocksDB, or the kind of damage.
    pub reason: String,
}

impl DiskError {
    /// Creates an error.
    pub fn new(kind: StorageErrorKind, path: impl AsRef<Path>, reason: impl Into<String>) -> Self {
        Self { kind, path: path.as_ref().display().to_string(), reason: reason.into() }
    }

    /// Converts an error of the operating system.
    pub fn from_io(path: &Path, error: &io::Error) -> Self {
        let is_full = is_lack_of_room(error);
        let kind = if is_full { StorageErrorKind::Full } else { StorageErrorKind::Disk };
        Self::new(kind, path, error.to_string())
    }

    /// Converts an error of RocksDB.
    pub fn from_rocks(path: &Path, error: &rocksdb::Error) -> Self {
        // RocksDB's binding passes on only the error's text. These are strerror(ENOSPC) and the
        // part of strerror(EDQUOT) that glibc and musl share.
        let texts = ["No space left on device", "uota exceeded"];
        let says = |text: &str| error.as_ref().contains(text);
        // A file was deleted, or a wrong digit in `CURRENT` names a manifest that does not exist.
        let lacks_file = says("No such file or directory")
            && error.as_ref().split(": ").map(Path::new).any(is_irreplaceable);
        let kind = if texts.into_iter().any(says) {
            StorageErrorKind::Full
        } else if error.kind() == rocksdb::ErrorKind::Corruption || lacks_file {
            StorageErrorKind::Damage
        } else {
            StorageErrorKind::Disk
        };
        Self::new(kind, path, error.as_ref())
    }
}

/// Returns whether a path is that of a manifest or of rows. The names of its folders do not count,
/// because an operator chooses them.
fn is_irreplaceable(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default();
    has_rows(path) || name.as_encoded_bytes().starts_with(b"MANIFEST-")
}

/// Returns whether a write has failed because a disk is full or a quota is used up.
pub(super) fn is_lack_of_room(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

impl fmt::Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, path, reason } = self;
        match kind {
            StorageErrorKind::Disk => write!(f, "cannot read or write {path}: {reason}"),
            StorageErrorKind::Full => {
                write!(f, "no space left for {path}: {reason}; make room on that disk")
            }
            StorageErrorKind::Damage => write!(f, "{path} is damaged: {reason}"),
        }
    }
}

impl std::error::Error for DiskError {}
