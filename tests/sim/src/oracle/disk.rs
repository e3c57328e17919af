//! The log entries and votes that a disk has made durable.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use quorate::storage::log::SimLogDevice;
use quorate::storage::snapshots::{MemorySnapshots, Snapshots};
use quorate::types::NodeId;

use super::aborts::is_same_entry;

/// A disk that a host has, or had before it got a new one.
pub(super) struct Disk {
    pub node: Option<NodeId>,
    pub log: Arc<SimLogDevice>,
    snapshots: Arc<MemorySnapshots>,
    /// All entries that were durable before the disk was set back to an older state. The last ones
    /// are lost.
    pub forgotten: BTreeMap<u64, Bytes>,
}

impl Disk {
    pub fn new(log: Arc<SimLogDevice>, snapshots: Arc<MemorySnapshots>) -> Self {
        Self { node: None, log, snapshots, forgotten: BTreeMap::new() }
    }

    /// Returns whether the disk has or had a durable record.
    pub fn kept(&self, index: u64, record: &Bytes) -> bool {
        is_same_entry(index, self.log.synced(index), record)
            || is_same_entry(index, self.forgotten.get(&index).cloned(), record)
    }

    /// Returns whether the log was purged up to `index` or further.
    pub fn purged(&self, index: u64) -> bool {
        self.log.purged() >= Some(index)
    }

    /// Returns whether the disk has any log entry, or a snapshot that replaces entries.
    pub fn has_entries(&self) -> bool {
        self.log.last_synced().max(self.log.purged()).is_some() || self.snapshots.newest().is_some()
    }
}
