//! Errors of snapshots.

use std::io;
use std::path::Path;

use crate::storage::state::StateError;
use crate::storage::{DiskError, StorageErrorKind};
use crate::types::{Lsn, ViewError};

/// A snapshot could not be built, received or installed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// Another snapshot is being built or received.
    #[error("a snapshot is already {0}; try again when that is done")]
    Busy(&'static str),
    /// No entry was applied yet, so there is no state to build a snapshot of.
    #[error(
        "this frontend has not applied any log entry yet, so there is no state to take a snapshot \
         of"
    )]
    Empty,
    /// A read, a write or an fsync failed.
    #[error("a snapshot failed: {0}")]
    Disk(#[from] DiskError),
    /// Stored or received data is missing or differs from what was written.
    #[error(
        "the snapshot in {path} is damaged and cannot be used: {reason}. Its frontend replaces it \
         while it runs; try again after that"
    )]
    Damaged {
        /// Path of the file or folder.
        path: String,
        /// The kind of damage.
        reason: String,
    },
    /// The state is missing, and neither a snapshot nor the log can rebuild it.
    #[error(
        "the state in {directory} is missing and cannot be rebuilt: no snapshot is intact, and the \
         log begins after LSN {purged}; save a backup of another frontend with `quorate snapshot \
         save FILE`, then run `quorate cluster rebuild --meta-dir {directory} --from FILE`"
    )]
    NoBase {
        /// The data directory.
        directory: String,
        /// The last LSN that was purged from the log.
        purged: Lsn,
    },
    /// The caller's request does not fit the snapshot.
    #[error("the snapshot is refused: {0}")]
    Refused(String),
    /// The disk has not enough free space for the snapshot.
    #[error("a snapshot needs {needed} bytes in {path}, {free} are free; make room on that disk")]
    NoRoom {
        /// Path of the folder for the snapshot.
        path: String,
        /// Number of bytes that must be free: the missing part of the snapshot, and a reserve.
        needed: u64,
        /// Number of free bytes.
        free: u64,
    },
    /// The state store failed.
    #[error(transparent)]
    State(#[from] StateError),
    /// The state could not be read.
    #[error(transparent)]
    View(#[from] ViewError),
}

impl SnapshotError {
    /// Returns the class of the storage failure, or `None` if storage is not the cause.
    pub fn trouble(&self) -> Option<StorageErrorKind> {
        match self {
            Self::Damaged { .. } | Self::NoBase { .. } => Some(StorageErrorKind::Damage),
            Self::NoRoom { .. } => Some(StorageErrorKind::Full),
            Self::Disk(error) | Self::State(StateError(error)) => Some(error.kind),
            Self::Busy(_) | Self::Empty | Self::Refused(_) | Self::View(_) => None,
        }
    }

    pub(super) fn from_io(path: &Path, error: &io::Error) -> Self {
        Self::Disk(DiskError::from_io(path, error))
    }

    /// Converts an error of one of a snapshot's files.
    pub fn of_file(error: DiskError) -> Self {
        match error.kind {
            StorageErrorKind::Damage => Self::Damaged { path: error.path, reason: error.reason },
            StorageErrorKind::Disk | StorageErrorKind::Full => Self::Disk(error),
        }
    }

    pub(super) fn damaged(path: &Path, reason: impl Into<String>) -> Self {
        Self::Damaged { path: path.display().to_string(), reason: reason.into() }
    }
}

impl From<SnapshotError> for io::Error {
    fn from(error: SnapshotError) -> Self {
        Self::other(error)
    }
}
