//! The log's device in memory, for simulations and tests. They can make writes fail, simulate a
//! power loss and damage records.
//!
//! Crash model: a group is all changes of one write. Groups that were synced survive a crash. Of
//! the groups written since then, any number of the latest are lost. A torn group counts as lost,
//! because RocksDB drops a batch in the WAL whose checksum does not match. A group whose fsync
//! failed counts as not synced, so a crash may keep or lose it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::device::{Change, LoadedRecords, LogDevice, Slot, collect_bytes};
use super::layout::unseal_slot;
use crate::storage::{DiskError, StorageErrorKind};
use crate::types::{LogId, Vote};

/// The way in which the next write fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SimFault {
    /// Nothing is written.
    Write,
    /// The disk is full; nothing is written.
    Full,
    /// The group is written, but its fsync fails.
    Sync,
}

/// A device without a disk and without threads. Deterministic.
#[derive(Debug, Default)]
pub struct SimLogDevice {
    disk: Mutex<Disk>,
    /// Time that each fsync blocks its thread.
    sync_time: Mutex<Duration>,
}

#[derive(Debug, Default)]
struct Disk {
    /// The durable records. They do not contain the changes in `unsynced`.
    synced: Image,
    /// The groups that a crash may lose.
    unsynced: Vec<Vec<Change>>,
    /// The records as readers see them: `synced` with all groups in `unsynced`.
    seen: Image,
    fence: Vec<u8>,
    /// The failure of the next write.
    fault: Option<SimFault>,
    writes: u64,
    syncs: u64,
}

#[derive(Debug, Clone, Default)]
struct Image {
    entries: BTreeMap<u64, Bytes>,
    slots: BTreeMap<Slot, Bytes>,
}

impl SimLogDevice {
    /// Creates an empty device.
    pub fn new() -> Self {
        Self::default()
    }

    /// Makes the next write fail.
    pub fn fail(&self, fault: SimFault) {
        self.disk.lock().fault = Some(fault);
    }

    /// Makes each fsync block its thread for this time. For tests with real time.
    pub fn slow_down(&self, sync_time: Duration) {
        *self.sync_time.lock() = sync_time;
    }

    /// Cancels a failure that [`fail`](Self::fail) has requested.
    pub fn mend(&self) {
        self.disk.lock().fault = None;
    }

    /// Simulates a power loss. Of the groups that are not synced, the first `kept` survive.
    pub fn crash(&self, kept: usize) {
        let mut disk = self.disk.lock();
        let unsynced = std::mem::take(&mut disk.unsynced);
        for group in unsynced.into_iter().take(kept) {
            disk.synced.change(group);
        }
        disk.seen = disk.synced.clone();
        disk.fault = None;
    }

    /// Returns how many groups a crash may lose.
    pub fn unsynced(&self) -> usize {
        self.disk.lock().unsynced.len()
    }

    /// Returns the record of an entry, as readers see it.
    pub fn seen(&self, index: u64) -> Option<Bytes> {
        self.disk.lock().seen.entries.get(&index).cloned()
    }

    /// Returns the lowest index that readers see.
    pub fn first_seen(&self) -> Option<u64> {
        self.disk.lock().seen.entries.keys().next().copied()
    }

    /// Returns the durable record of an entry. Ignores changes that are not synced.
    pub fn synced(&self, index: u64) -> Option<Bytes> {
        self.disk.lock().synced.entries.get(&index).cloned()
    }

    /// Returns the index up to which the log was purged, as readers see it.
    pub fn purged(&self) -> Option<u64> {
        let record = self.disk.lock().seen.slots.get(&Slot::Purged).cloned()?;
        unseal_slot::<Option<LogId>>(Slot::Purged, &record).ok()?.map(|id| id.index)
    }

    /// Returns the index of the last durable entry. Ignores changes that are not synced.
    pub fn last_synced(&self) -> Option<u64> {
        self.disk.lock().synced.entries.keys().next_back().copied()
    }

    /// Returns the durable vote.
    pub fn voted(&self) -> Option<Vote> {
        let record = self.disk.lock().synced.slots.get(&Slot::Vote).cloned()?;
        unseal_slot(Slot::Vote, &record).ok()
    }

    /// Returns how many groups were written, and how many fsyncs succeeded.
    pub fn writes_and_syncs(&self) -> (u64, u64) {
        let disk = self.disk.lock();
        (disk.writes, disk.syncs)
    }

    /// Removes the entries from `index` on, although they were synced. Simulates a disk that lost
    /// data, or an old copy of the files.
    pub fn forget_from(&self, index: u64) {
        let mut disk = self.disk.lock();
        disk.synced.change(vec![Change::Remove(index..=u64::MAX)]);
        disk.seen.change(vec![Change::Remove(index..=u64::MAX)]);
    }

    /// Removes a named record, although it was synced.
    pub fn forget(&self, slot: Slot) {
        let mut disk = self.disk.lock();
        disk.synced.slots.remove(&slot);
        disk.seen.slots.remove(&slot);
    }

    /// Flips one bit of an entry's record.
    pub fn damage(&self, index: u64) {
        let mut disk = self.disk.lock();
        let Disk { synced, seen, .. } = &mut *disk;
        for image in [synced, seen] {
            if let Some(record) = image.entries.get_mut(&index) {
                let mut damaged = record.to_vec();
                damaged[0] ^= 1;
                *record = damaged.into();
            }
        }
    }

    /// Flips one bit of the fence file, in the byte at `offset`.
    pub fn damage_fence(&self, offset: usize) {
        if let Some(byte) = self.disk.lock().fence.get_mut(offset) {
            *byte ^= 1;
        }
    }
}

impl Image {
    fn change(&mut self, changes: Vec<Change>) {
        for change in changes {
            match change {
                Change::Put { index, record } => {
                    self.entries.insert(index, record);
                }
                Change::Remove(range) => self.entries.retain(|index, _| !range.contains(index)),
                Change::Set { slot, record } => {
                    self.slots.insert(slot, record);
                }
            }
        }
    }
}

impl LogDevice for SimLogDevice {
    fn fence_location(&self) -> String {
        format!("fence in {}", self.location())
    }

    fn location(&self) -> String {
        "memory".to_owned()
    }

    fn blocks(&self) -> bool {
        false
    }

    fn load(&self) -> Result<LoadedRecords, DiskError> {
        let Image { entries, slots } = &self.disk.lock().seen;
        Ok(LoadedRecords {
            slots: slots.iter().map(|(slot, record)| (*slot, record.clone())).collect(),
            first: entries.keys().next().copied(),
            last: entries.last_key_value().map(|(index, record)| (*index, record.clone())),
            bytes: entries.values().map(|record| record.len() as u64).sum(),
        })
    }

    fn write(&self, changes: Vec<Change>, sync: bool) -> Result<(), DiskError> {
        if sync {
            let sync_time = *self.sync_time.lock();
            std::thread::sleep(sync_time);
        }
        let mut disk = self.disk.lock();
        let failed = |kind, reason: &str| Err(DiskError::new(kind, self.location(), reason));
        let fault = disk.fault.take();
        match fault {
            Some(SimFault::Full) => return failed(StorageErrorKind::Full, "simulated"),
            Some(SimFault::Write) => {
                return failed(StorageErrorKind::Disk, "simulated write error");
            }
            Some(SimFault::Sync) | None => {}
        }
        disk.writes += 1;
        disk.seen.change(changes.clone());
        disk.unsynced.push(changes);
        if fault.is_some() {
            return failed(StorageErrorKind::Disk, "simulated fsync error");
        }
        if sync {
            disk.syncs += 1;
            for group in std::mem::take(&mut disk.unsynced) {
                disk.synced.change(group);
            }
        }
        Ok(())
    }

    fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<(u64, Bytes)>, DiskError> {
        let disk = self.disk.lock();
        let records =
            disk.seen.entries.range(range).map(|(index, record)| (*index, record.clone()));
        collect_bytes(records.map(Ok), bytes_max)
    }

    fn read_fence(&self) -> Result<Vec<u8>, DiskError> {
        Ok(self.disk.lock().fence.clone())
    }

    fn write_fence(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let mut disk = self.disk.lock();
        let start = usize::try_from(offset).expect("the fence file is small");
        let end = start + bytes.len();
        if disk.fence.len() < end {
            disk.fence.resize(end, 0);
        }
        disk.fence[start..end].copy_from_slice(bytes);
        Ok(())
    }
}
