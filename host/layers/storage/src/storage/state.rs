//! The state database: an ordered map of byte strings, changed by atomic batches.
//!
//! A commit is atomic and visible at once, but not durable. The end of the process may undo the
//! latest commits, but never one commit without all later ones. The log then replays them.
//! [`StateStore::flush`] makes all commits durable. An orderly close does too.

mod compact_bytes;
mod directories;
mod known_ranges;
mod memory;
mod rocks;
mod row_cache;
mod shared_map;
mod snapshot;
#[cfg(test)]
mod tests;
mod unflushed;

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
pub use directories::StateDirectories;
pub use memory::MemoryState;
pub use rocks::{RocksState, RocksStateOptions};

use super::{DiskError, StorageErrorKind};
use crate::types::{Range, Scan, View, ViewError, Writes};

/// Stores the state. Calls block on disk, so they must not come from an async thread.
pub trait StateStore: Send + Sync + 'static {
    /// Returns a view of the state as of the last commit.
    fn view(&self) -> Arc<dyn View>;

    /// Makes all changes atomically. Views taken afterwards include them. Two threads must not
    /// commit changes to the same key at the same time.
    ///
    /// # Errors
    /// When storage fails. It is then unknown whether the changes were made, so the frontend must
    /// stop.
    fn commit(&self, writes: Writes) -> Result<(), StateError>;

    /// Removes the pairs in `low <= key < high`, in a commit of its own. Other threads may commit
    /// at the same time if they do not change these keys.
    ///
    /// # Errors
    /// As [`commit`](Self::commit).
    fn remove(&self, low: &[u8], high: &[u8]) -> Result<(), StateError> {
        let range = Range { low, high, reverse: false };
        let found = self.view().scan(range, usize::MAX, usize::MAX).map_err(|error| {
            DiskError::new(StorageErrorKind::Disk, "the state", error.to_string())
        })?;
        self.commit(found.pairs.into_iter().map(|(key, _)| (key, None)).collect())
    }

    /// Makes all commits durable.
    ///
    /// # Errors
    /// When storage fails.
    fn flush(&self) -> Result<(), StateError>;

    /// Merges the files of a slice of the keys that begins at `from`, which drops overwritten and
    /// removed pairs. Returns the start of the next slice, if there is one. Blocks.
    fn compact(&self, _from: &[u8]) -> Option<Vec<u8>> {
        None
    }

    /// Returns the free disk space that the store needs to work off a backlog of flushes and
    /// merges. Returns 0 if it keeps up with the writes. May block.
    fn backlog_room_bytes(&self) -> u64 {
        0
    }

    /// Returns the size of all commits since the store was opened.
    fn written_bytes(&self) -> u64 {
        0
    }

    /// Writes a durable copy of the current state to the new directory `dir`. The same kind of
    /// store can open it. The copy shares files with the store where possible, so both should be on
    /// one disk.
    ///
    /// # Errors
    /// When `dir` exists, or storage fails.
    fn checkpoint(&self, dir: &Path) -> Result<(), StateError>;
}

/// An error of the state store.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}{}", .0, remedy(.0.kind))]
pub struct StateError(pub DiskError);

fn remedy(kind: StorageErrorKind) -> &'static str {
    match kind {
        StorageErrorKind::Disk => "; restart this frontend once the disk works",
        StorageErrorKind::Full => "",
        StorageErrorKind::Damage => {
            "; a running frontend heals this by itself. If it is stopped, remove the directory \
             `state` in its data directory (meta_dir) and start it: it makes the state anew"
        }
    }
}

impl From<DiskError> for StateError {
    fn from(error: DiskError) -> Self {
        Self(error)
    }
}

/// Collects pairs for [`View::scan`]: at most `rows_max`, and at most `bytes_max` bytes unless the
/// first pair alone is larger.
fn portion(
    pairs: impl Iterator<Item = Result<(Bytes, Bytes), ViewError>>,
    rows_max: usize,
    bytes_max: usize,
) -> Result<Scan, ViewError> {
    let mut found = Vec::new();
    let mut bytes = 0usize;
    for pair in pairs {
        let (key, value) = pair?;
        bytes = bytes.saturating_add(key.len() + value.len());
        if found.len() == rows_max || (bytes > bytes_max && !found.is_empty()) {
            return Ok(Scan { pairs: found, done: false });
        }
        found.push((key, value));
    }
    Ok(Scan { pairs: found, done: true })
}

/// Returns whether a range cannot contain a key. RocksDB must not be queried with such a range.
fn is_void(range: &Range<'_>) -> bool {
    range.low >= range.high
}
