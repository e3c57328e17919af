//! Errors of a data directory.

use std::io;
use std::path::{Path, PathBuf};

use rustix::io::Errno;

use super::FORMAT;
use crate::storage::StorageErrorKind;
use crate::types::MAJORITY_CURE;

/// The reason why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// Another process uses the directory.
    #[error(
        "{path} is in use: stop the frontend that uses it (process {holder}), or wait until the \
         `quorate` command that uses it has ended"
    )]
    InUse {
        /// The data directory or the PID file.
        path: PathBuf,
        /// The process id in the lock file. A tool that reads the directory of a stopped frontend
        /// does not write its id, so this may be the id of that frontend.
        holder: String,
    },
    /// The directory is not empty and belongs to another program.
    #[error(
        "{path} is not a data directory of Quorate and not empty ('{found}'); name an empty or a \
         new directory"
    )]
    Foreign {
        /// Path of the directory.
        path: PathBuf,
        /// Name of a file or folder in the directory.
        found: String,
    },
    /// Release df14fc4, or a program before it, wrote the directory.
    #[error(
        "data directory {0} is from an old release (df14fc4 or earlier), and was left unchanged; \
         make a new one from it with `quorate convert {0} --meta-dir NEW`"
    )]
    Earlier(PathBuf),
    /// Another version of Quorate wrote the directory.
    #[error(
        "data directory {path} has format {found}, this version reads {FORMAT}; start the version \
         that wrote it, or begin with an empty directory"
    )]
    OtherFormat {
        /// Path of the directory.
        path: PathBuf,
        /// Format version of the directory.
        found: u64,
    },
    /// A file of the directory differs from what was written, or a folder is empty.
    #[error(
        "{path} is damaged: {reason}; bring back an intact copy if you can. {MAJORITY_CURE}. With \
         a majority, drop the frontend from the cluster, empty its data directory and add it again"
    )]
    Damaged {
        /// Path of the file or folder.
        path: PathBuf,
        /// The kind of damage.
        reason: String,
    },
    /// A file or folder belongs to another user, and this process may not use it.
    #[error(
        "{path} belongs to user {owner}, and user {user} may not use it; run this as the user of \
         the frontend, or if that is {user}, run as root: {remedy}"
    )]
    OtherOwner {
        /// Path of the file or folder.
        path: PathBuf,
        /// The id of its owner.
        owner: u32,
        /// The id of the user of this process.
        user: u32,
        /// The command that gives the files to that user.
        remedy: String,
    },
    /// A file or folder cannot be read.
    #[error("cannot read {path}: {source}; check its owner and permissions")]
    Unreadable {
        /// Path of the file or folder.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// A file or folder cannot be written.
    #[error(
        "cannot write {path}: {source}; check its owner and permissions, and the free space on its \
         disk"
    )]
    Unwritable {
        /// Path of the file or folder.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
}

impl DirectoryError {
    pub(super) fn unwritable(path: &Path, source: io::Error) -> Self {
        Self::Unwritable { path: path.to_owned(), source }
    }

    /// Returns the class of the storage failure, or `None` if storage is not the cause.
    pub fn trouble(&self) -> Option<StorageErrorKind> {
        match self {
            Self::Damaged { .. } => Some(StorageErrorKind::Damage),
            Self::Unreadable { source, .. } | Self::Unwritable { source, .. } => {
                match Errno::from_io_error(source)? {
                    Errno::NOSPC | Errno::DQUOT => Some(StorageErrorKind::Full),
                    Errno::IO => Some(StorageErrorKind::Disk),
                    // The path is wrong, or permissions are missing.
                    _ => None,
                }
            }
            Self::InUse { .. }
            | Self::Foreign { .. }
            | Self::OtherOwner { .. }
            | Self::Earlier(_)
            | Self::OtherFormat { .. } => None,
        }
    }
}
