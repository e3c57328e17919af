//! The device that the log is written to. It stores the encoded entries by index, and three named
//! records: the vote, the commit position and the purge position.
//!
//! A device does not decode the records. [`RocksLogDevice`](super::RocksLogDevice) stores them on
//! disk, [`SimLogDevice`](super::SimLogDevice) in memory.

use std::ops::{Range, RangeInclusive};
use std::path::PathBuf;

use bytes::Bytes;

use super::Log;
use crate::storage::{DiskError, StorageErrorKind};

/// The name of a record that belongs to no entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Slot {
    /// The vote.
    Vote,
    /// The commit position: the last entry that is known to be committed.
    Committed,
    /// The purge position: the last purged entry.
    Purged,
}

impl Slot {
    /// All names.
    pub const ALL: [Self; 3] = [Self::Vote, Self::Committed, Self::Purged];

    /// Returns the name as text, for keys and errors.
    pub fn name(self) -> &'static str {
        match self {
            Self::Vote => "vote",
            Self::Committed => "committed",
            Self::Purged => "purged",
        }
    }

    /// Returns the key of the record: a zero byte and the name.
    pub fn key(self) -> Vec<u8> {
        [b"\0", self.name().as_bytes()].concat()
    }
}

/// Returns the key of an entry's record: a byte 1 and the index in big endian. Keys sort by index.
pub fn entry_key(index: u64) -> [u8; 9] {
    let mut key = [1; 9];
    key[1..].copy_from_slice(&index.to_be_bytes());
    key
}

/// A change to the stored records. A record is sealed: it has a version and a checksum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Stores the record of an entry.
    Put {
        /// The entry's index.
        index: u64,
        /// The sealed record.
        record: Bytes,
    },
    /// Removes the entries with these indexes.
    Remove(RangeInclusive<u64>),
    /// Stores a named record.
    Set {
        /// The record's name.
        slot: Slot,
        /// The sealed record.
        record: Bytes,
    },
}

/// The records and sizes that a device returns when a log is opened.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoadedRecords {
    /// The records with a name: vote, commit position and purge position.
    pub slots: Vec<(Slot, Bytes)>,
    /// Index of the first stored entry.
    pub first: Option<u64>,
    /// Index and record of the last stored entry.
    pub last: Option<(u64, Bytes)>,
    /// Approximate size of all entries in bytes.
    pub bytes: u64,
}

/// Stores the log's records. Only one thread writes at a time. Many threads may read meanwhile;
/// they see either all changes of a write or none.
pub trait LogDevice: Send + Sync + 'static {
    /// Returns the place of the records for error messages, such as a path.
    fn location(&self) -> String;

    /// Returns the place of the fence file for error messages, such as a path.
    fn fence_location(&self) -> String;

    /// Returns whether reads may wait for a disk. If so, they must not run on an async thread.
    fn blocks(&self) -> bool;

    /// Reads the named records, the first index and the last entry.
    ///
    /// # Errors
    /// When the disk cannot be read.
    fn load(&self) -> Result<LoadedRecords, DiskError>;

    /// Makes the changes in order, all of them or none, even in a crash. With `sync`, these changes
    /// and all earlier writes are durable on return, even if `changes` is empty. Without `sync`, a
    /// crash may undo the write, but it never undoes a write and keeps a later one.
    ///
    /// # Errors
    /// When the write or the fsync fails. It is then unknown what is durable.
    fn write(&self, changes: Vec<Change>, sync: bool) -> Result<(), DiskError>;

    /// Gives the space of purged entries back, if that is worth a rewrite of the other entries,
    /// which have about `kept_bytes`.
    fn reclaim(&self, _kept_bytes: u64, _allowed_bytes: u64) {}

    /// Reads the records of entries with these indexes in ascending order. Stops after the record
    /// with which the total size reaches `bytes_max`.
    ///
    /// # Errors
    /// When the disk cannot be read.
    fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<(u64, Bytes)>, DiskError>;

    /// Reads the fence file, which repeats the id of the last durable entry and the vote (see
    /// `fence`). Returns no bytes if there is no file.
    ///
    /// # Errors
    /// When the disk cannot be read.
    fn read_fence(&self) -> Result<Vec<u8>, DiskError>;

    /// Overwrites part of the fence file, durably on return. A crash may tear the write.
    ///
    /// # Errors
    /// When the write or the fsync fails.
    fn write_fence(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;

    /// Returns the folder of the database and then its table files, if they are on a disk.
    fn files(&self) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Writes the records in the WAL from memory to a table file, if the disk has room. The WAL is
    /// read only at a start, so its damage would stay hidden for as long as the log is idle.
    fn retire_wal(&self) {}
}

impl Log {
    pub(in crate::storage) fn device(&self) -> &dyn LogDevice {
        &*self.hold.shared.device
    }

    /// Makes damage that was found outside of the log's own reads its [`failure`](Self::failure).
    /// Ignores other errors.
    pub(in crate::storage) fn report_damage(&self, error: &DiskError) {
        if error.kind == StorageErrorKind::Damage {
            self.state().unreadable.get_or_insert_with(|| error.clone().into());
            self.hold.shared.announce();
        }
    }
}

/// Collects records until their total size reaches `bytes_max`.
pub(super) fn collect_bytes(
    records: impl Iterator<Item = Result<(u64, Bytes), DiskError>>,
    bytes_max: usize,
) -> Result<Vec<(u64, Bytes)>, DiskError> {
    let (mut found, mut bytes) = (Vec::new(), 0);
    for record in records {
        let (index, record) = record?;
        bytes += record.len();
        found.push((index, record));
        if bytes >= bytes_max {
            break;
        }
    }
    Ok(found)
}
