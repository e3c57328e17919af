//! The simulated disk of one host: its contents, its speed and its faults.

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate::server::DiskSpace;
use quorate::state_machine::read_mark;
use quorate::storage::log::{
    Change, LoadedRecords, LogDevice, LogWriter, SimFault, SimLogDevice, Slot, Step,
};
use quorate::storage::snapshots::{Incoming, Manifest, MemorySnapshots, Snapshots, StoredSnapshot};
use quorate::storage::state::{MemoryState, StateError, StateStore};
use quorate::storage::{DiskError, FreeSpace, Identity, Notes, SnapshotError, SpaceLevel};
use quorate::types::{LogId, NodeId, View, Writes};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::context::Context;
use super::mutation::Mutation;
use super::oracle::Oracle;

/// The condition of a simulated disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum DiskCondition {
    /// Each write takes a time of this range, in milliseconds.
    Takes(RangeInclusive<u64>),
    /// The next fsync fails.
    SyncFails,
    /// The next write fails because the disk is full.
    Full,
}

/// A disk. It outlives the processes that use it. Clones share their contents.
#[derive(Clone)]
pub(super) struct Disk {
    /// The device of the log: entries and votes.
    pub log: Arc<SimLogDevice>,
    pub state: Arc<MemoryState>,
    pub snapshots: Arc<MemorySnapshots>,
    identity: Arc<Mutex<Option<Identity>>>,
    /// The join nonce, by which a repeated join request is recognised.
    pub join_nonce: Arc<Mutex<Option<u64>>>,
    /// Ids and addresses of the cluster's frontends when this one joined. They are used until the
    /// state contains the registry.
    pub members: Arc<Mutex<Vec<(NodeId, String)>>>,
    pub notes: Notes,
    pub condition: Arc<Mutex<DiskCondition>>,
    /// The duration of the slow write that is under way, in milliseconds, or 0.
    pub write_ms: Arc<AtomicU64>,
    pub space: Arc<SimulatedSpace>,
}

/// The free space of a disk.
#[derive(Default)]
pub(super) struct SimulatedSpace {
    is_low: AtomicBool,
}

impl SimulatedSpace {
    /// Makes the disk nearly full, or frees space.
    pub fn set_low(&self, is_low: bool) {
        self.is_low.store(is_low, Ordering::Relaxed);
    }
}

impl DiskSpace for SimulatedSpace {
    fn look(&self, low_bytes: u64) -> Option<FreeSpace> {
        let is_low = self.is_low.load(Ordering::Relaxed);
        Some(if is_low {
            FreeSpace { free_bytes: low_bytes / 2, level: SpaceLevel::Low }
        } else {
            FreeSpace { free_bytes: 2 * low_bytes, level: SpaceLevel::Ample }
        })
    }
}

impl Default for Disk {
    /// Creates an empty disk.
    fn default() -> Self {
        let state = Arc::new(MemoryState::new());
        Self {
            log: Arc::new(SimLogDevice::new()),
            snapshots: Arc::new(MemorySnapshots::new(Arc::clone(&state), read_mark)),
            state,
            identity: Arc::default(),
            join_nonce: Arc::default(),
            members: Arc::default(),
            notes: Notes::default(),
            condition: Arc::new(Mutex::new(DiskCondition::Takes(0..=1))),
            write_ms: Arc::default(),
            space: Arc::default(),
        }
    }
}

impl Disk {
    /// Writes the identity of the frontend. The write is durable at once.
    pub fn stamp(&self, identity: Identity) {
        *self.identity.lock() = Some(identity);
    }

    /// Returns the identity of the frontend, if it has one.
    pub fn identity(&self) -> Option<Identity> {
        *self.identity.lock()
    }

    /// Returns the last LSN in the fence file. The log writes there which entries are durable, so
    /// that it can detect their loss.
    pub fn fenced(&self) -> Option<u64> {
        quorate::storage::log::fenced(&*self.log).map(|id| id.index)
    }

    /// Ends all faults of the disk.
    pub fn recover(&self) {
        *self.condition.lock() = DiskCondition::Takes(0..=1);
        self.space.set_low(false);
    }

    /// Simulates the end of the process or of the machine. Of the writes that were not synced, the
    /// first ones survive, a random number of them.
    pub fn crash(&self, context: &Context) {
        let unsynced = self.log.unsynced();
        let kept = context.dice.index(unsynced + 1);
        if kept < unsynced {
            context.count("crashes that lost log writes");
        }
        self.log.crash(kept);
        let unflushed = self.state.unflushed();
        self.state.crash(context.dice.index(unflushed + 1));
        self.snapshots.crash();
    }
}

/// The log device of a running frontend. The oracle checks each write. Injects faults.
pub(super) struct WatchedLog {
    pub log: Arc<SimLogDevice>,
    pub host: usize,
    pub context: Arc<Context>,
    pub oracle: Arc<Mutex<Oracle>>,
    /// Ends the process at once when notified.
    pub crash: Arc<Notify>,
    /// Probability that the process ends between a write and its fsync, in millionths.
    pub crash_rate: Arc<AtomicU64>,
}

impl LogDevice for WatchedLog {
    fn fence_location(&self) -> String {
        format!("fence of host {}", self.host)
    }

    fn location(&self) -> String {
        format!("log of host {}", self.host)
    }

    fn blocks(&self) -> bool {
        false
    }

    fn load(&self) -> Result<LoadedRecords, DiskError> {
        self.log.load()
    }

    fn write(&self, changes: Vec<Change>, sync: bool) -> Result<(), DiskError> {
        self.oracle.lock().wrote(self.host, &changes);
        let has = |wanted: fn(&Change) -> bool| changes.iter().any(wanted);
        let votes = has(|change| matches!(change, Change::Set { slot: Slot::Vote, .. }));
        let entries = has(|change| matches!(change, Change::Put { .. }));
        let skips_sync = (self.context.has(Mutation::VoteWithoutSync) && votes && !entries)
            || (self.context.has(Mutation::AckBeforeSync) && entries);
        let sync = sync && !skips_sync;
        if sync && self.context.dice.chance(self.crash_rate.load(Ordering::Relaxed)) {
            // The records are written but not synced, and the process ends before it reports the
            // error.
            self.context.count("crashes in a write");
            self.log.fail(SimFault::Sync);
            self.crash.notify_one();
        }
        self.log.write(changes, sync)
    }

    fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<(u64, Bytes)>, DiskError> {
        self.log.read(range, bytes_max)
    }

    fn read_fence(&self) -> Result<Vec<u8>, DiskError> {
        self.log.read_fence()
    }

    fn write_fence(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.log.write_fence(offset, bytes)
    }
}

/// Writes the log at the speed of the disk, until the log is closed.
pub(super) async fn drive(mut writer: LogWriter, disk: Disk, context: Arc<Context>) {
    loop {
        disk.write_ms.store(0, Ordering::Relaxed);
        sleep(Duration::from_millis(1)).await;
        let condition = disk.condition.lock().clone();
        let takes_ms = match condition {
            DiskCondition::Takes(ms) => context.dice.within(&ms),
            DiskCondition::SyncFails => {
                disk.log.fail(SimFault::Sync);
                0
            }
            DiskCondition::Full => {
                disk.log.fail(SimFault::Full);
                0
            }
        };
        if takes_ms > 1 && writer.begin(Instant::now().into_std()) {
            disk.write_ms.store(takes_ms, Ordering::Relaxed);
            sleep(Duration::from_millis(takes_ms - 1)).await;
        }
        loop {
            match writer.step(Instant::now().into_std()) {
                Step::Wrote if takes_ms <= 1 => {}
                Step::Wrote | Step::Idle => break,
                Step::Ended => return,
            }
        }
    }
}

/// The state store of a running frontend. Some defects make it lose rows.
pub(super) struct WatchedState {
    pub state: Arc<MemoryState>,
    pub context: Arc<Context>,
}

/// First byte of the rows that remember requests and their outcomes.
const REQUESTS: u8 = 0x05;
/// Keys of the rows with the active module and with the progress of its migration.
const ACTIVE: &[u8] = &[0x03, 1];
const MIGRATION: &[u8] = &[0x03, 3];
/// Key prefix of the rows with the changes of each entry.
const CHANGES: &[u8] = &[0x0c, 1];

impl StateStore for WatchedState {
    fn view(&self) -> Arc<dyn View> {
        self.state.view()
    }

    fn commit(&self, mut writes: Writes) -> Result<(), StateError> {
        if self.context.has(Mutation::LostOutcome) && self.context.dice.chance(700_000) {
            writes.retain(|key, value| value.is_none() || key.first() != Some(&REQUESTS));
        }
        for (mutation, row) in [(Mutation::LostActivation, ACTIVE), (Mutation::LostStep, MIGRATION)]
        {
            if self.context.has(mutation) && self.context.dice.chance(700_000) {
                writes.retain(|key, _| key != row);
            }
        }
        if self.context.has(Mutation::LostChanges) && self.context.dice.chance(10_000) {
            writes.retain(|key, _| !key.starts_with(CHANGES));
        }
        self.state.commit(writes)?;
        // Stands for the flushes that RocksDB makes by itself from time to time.
        if self.context.dice.chance(2_000) {
            self.state.flush()?;
        }
        Ok(())
    }

    fn flush(&self) -> Result<(), StateError> {
        self.state.flush()
    }

    fn checkpoint(&self, dir: &std::path::Path) -> Result<(), StateError> {
        self.state.checkpoint(dir)
    }
}

/// Probability that the process ends at the installation of a snapshot during the faults, in
/// millionths. Half of these crashes come before the installation, half after it.
pub(super) const INSTALL_CRASH_RATE: u64 = 200_000;

/// The snapshots of a running frontend. Counts operations and injects faults.
pub(super) struct WatchedSnapshots {
    pub snapshots: Arc<MemorySnapshots>,
    /// The state that a snapshot is installed into.
    pub state: Arc<MemoryState>,
    pub context: Arc<Context>,
    /// Ends the process at once when notified.
    pub crash: Arc<Notify>,
}

impl WatchedSnapshots {
    /// Returns the last log id in the newest snapshot.
    pub fn last(&self) -> Option<LogId> {
        self.newest().map(|newest| newest.manifest().last)
    }

    /// Ends the process. The returned error stops the operation that is running.
    fn end(&self) -> SnapshotError {
        self.crash.notify_one();
        SnapshotError::Refused("simulated crash".to_owned())
    }

    /// Injects the defect [`Mutation::HalfInstall`]: writes half of the rows of a snapshot, then
    /// ends the process.
    fn install_half(&self, received: &dyn StoredSnapshot) -> Result<(), SnapshotError> {
        let mut image = Vec::new();
        loop {
            let chunk = received.read(0, image.len() as u64)?;
            if chunk.is_empty() {
                break;
            }
            image.extend_from_slice(&chunk);
        }
        let whole = quorate::types::Range { low: &[], high: &[0xff], reverse: false };
        let new = MemoryState::open_image(&image.into())?;
        let pairs = new.view().scan(whole, usize::MAX, usize::MAX)?.pairs;
        let half = pairs.len() / 2;
        let writes = pairs.into_iter().take(half).map(|(key, value)| (key, Some(value)));
        self.state.commit(writes.collect())?;
        self.state.flush()?;
        Err(self.end())
    }
}

impl Snapshots for WatchedSnapshots {
    fn blocks(&self) -> bool {
        false
    }

    fn build(&self, created_us: u64) -> Result<Arc<dyn StoredSnapshot>, SnapshotError> {
        self.context.count("snapshots built");
        self.snapshots.build(created_us)
    }

    fn newest(&self) -> Option<Arc<dyn StoredSnapshot>> {
        self.snapshots.newest()
    }

    fn receive(&self, mut manifest: Manifest) -> Result<Box<dyn Incoming>, SnapshotError> {
        self.context.count("snapshot transfers begun");
        if self.context.has(Mutation::StaleMembership) {
            manifest.membership = read_mark(&*self.state.view())?.membership;
        }
        self.snapshots.receive(manifest)
    }

    fn install(&self, received: &dyn StoredSnapshot) -> Result<(), SnapshotError> {
        if self.context.has(Mutation::HalfInstall) {
            return self.install_half(received);
        }
        let ends =
            self.context.dice.chance(self.context.install_crash_rate.load(Ordering::Relaxed));
        let before = self.context.dice.chance(500_000);
        if ends && before {
            self.context.count("crashes before an installation");
            return Err(self.end());
        }
        self.snapshots.install(received)?;
        self.context.count("snapshots installed");
        if ends {
            self.context.count("crashes after an installation");
            return Err(self.end());
        }
        Ok(())
    }
}
