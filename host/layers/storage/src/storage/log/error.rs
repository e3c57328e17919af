//! Errors of the log.

use std::{fmt, io};

use crate::storage::record::Damage;
use crate::storage::{DiskError, StorageErrorKind};
use crate::types::{LogId, MAJORITY_CURE};

/// The remedy for a frontend whose log is damaged or incomplete. It ends the error message.
const HEAL: LogCure = LogCure;

struct LogCure;

impl fmt::Display for LogCure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "this frontend must not vote with this log, so bring back the missing files if you \
             can. {MAJORITY_CURE}. With a majority, drop the frontend with ALTER SYSTEM DROP \
             FOLLOWER, empty its data directory and add it again"
        )
    }
}

/// An error of the log.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// The record of an entry is damaged or missing.
    #[error("entry {index} of the log in {location} is damaged: {damage}; {HEAL}")]
    Damaged {
        /// Location of the log.
        location: String,
        /// The entry's index.
        index: u64,
        /// The kind of damage.
        damage: Damage,
    },
    /// The record of the vote, of the commit position or of the purge position is damaged.
    #[error("the {record} record of the log in {location} is damaged: {damage}; {HEAL}")]
    DamagedRecord {
        /// Location of the log.
        location: String,
        /// Name of the record.
        record: &'static str,
        /// The kind of damage.
        damage: Damage,
    },
    /// Both copies in the fence file are damaged. A crash can damage only one.
    #[error(
        "{fence} is damaged, so it is unknown whether the log in {location} is complete; if you \
         know that it is, remove {fence}; otherwise {HEAL}"
    )]
    DamagedFence {
        /// Location of the log.
        location: String,
        /// Path of the fence file.
        fence: String,
    },
    /// The log has lost entries or a vote that this frontend had made durable, and that it may have
    /// acknowledged to other frontends.
    #[error(
        "the log in {location} has lost durable data: its {what} is {found}, but this frontend had \
         made {fence} durable; {HEAL}"
    )]
    Behind {
        /// Location of the log.
        location: String,
        /// The lost part: `last entry` or `vote`.
        what: &'static str,
        /// The value that the log has.
        found: String,
        /// The value that the fence file has.
        fence: String,
    },
    /// A write or an fsync failed. It is unknown what reached the disk, so nothing more is written.
    #[error(
        "the log in {location} has stopped: {cause}; restart this frontend once the disk works"
    )]
    Stopped {
        /// Location of the log.
        location: String,
        /// The first failed write or fsync.
        cause: DiskError,
    },
    /// The log was closed.
    #[error("the log in {location} is closed")]
    Closed {
        /// Location of the log.
        location: String,
    },
    /// An appended entry does not follow the last one.
    #[error("entry {found} cannot be appended to the log: entry {expected} comes next")]
    Gap {
        /// The index after the last entry.
        expected: u64,
        /// The index of the appended entry.
        found: u64,
    },
    /// The log does not hold this entry, or holds another entry at its index.
    #[error("entry {0} is not in the log")]
    NoSuchEntry(LogId),
    /// Entries were removed during every attempt to read a range.
    #[error("cannot read the log: entries were removed during each of {0} attempts")]
    Unstable(u32),
    /// The writer's thread could not be started.
    #[error("cannot start the thread that writes the log: {0}")]
    Thread(String),
    /// The log database or the fence file could not be opened or read.
    #[error("{}{}", .0, remedy(.0.kind))]
    Device(DiskError),
}

impl LogError {
    /// Returns the class of the storage failure, or `None` if storage is not the cause.
    pub fn trouble(&self) -> Option<StorageErrorKind> {
        match self {
            Self::Damaged { .. }
            | Self::DamagedRecord { .. }
            | Self::DamagedFence { .. }
            | Self::Behind { .. } => Some(StorageErrorKind::Damage),
            Self::Stopped { cause, .. } | Self::Device(cause) => Some(cause.kind),
            Self::Closed { .. }
            | Self::Gap { .. }
            | Self::NoSuchEntry(_)
            | Self::Unstable(_)
            | Self::Thread(_) => None,
        }
    }
}

fn remedy(kind: StorageErrorKind) -> String {
    if kind == StorageErrorKind::Damage { format!("; {HEAL}") } else { String::new() }
}

impl From<DiskError> for LogError {
    fn from(error: DiskError) -> Self {
        Self::Device(error)
    }
}

impl From<LogError> for io::Error {
    fn from(error: LogError) -> Self {
        let full = error.trouble() == Some(StorageErrorKind::Full);
        let kind = if full { io::ErrorKind::StorageFull } else { io::ErrorKind::Other };
        Self::new(kind, error)
    }
}
