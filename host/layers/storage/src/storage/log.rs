//! The log database stores the log entries, the vote, and the commit and purge positions.
//!
//! ```text
//!  RaftCore ── append, save_vote, … ──> State ── queue ──> LogWriter ── groups ──> LogDevice
//!  readers  <── tail, or the device ──   │                     │
//!  apply    <── wait_durable ────────────┴──── durable ────────┘
//! ```
//!
//! An operation appends or removes entries, or stores the vote or a position. Readers see its
//! effect at once. The log writer writes operations to the device later, in the order of the
//! requests and in groups, with at most one fsync per group. Only `save_vote` with a new vote,
//! [`Log::wait_durable`] and [`Log::barrier`] (and their variants) wait for the disk. `append`
//! waits only while its entries would make the queue exceed [`QUEUE_BYTES_MAX`].
//!
//! Invariants:
//! - A crash can lose only operations that no fsync has covered, and of these only the latest. If
//!   it undoes a truncation, it also undoes all later appends. A stored commit position never
//!   points past the stored entries.
//! - The completion of an operation is called only after an fsync that covers the operation. Only
//!   then do its entries count as durable. This is tracked by operation, not by index, because a
//!   new entry can have the index of a truncated one.
//! - The tail, which is the newest part of the log in memory, contains all entries that are not
//!   durable. So readers find each entry in the tail or on the device.
//! - After a failed write or fsync, nothing more is written and every operation fails.
//!
//! Raft is safe only if votes and acknowledged entries are never lost. A log that has lost a
//! durable vote or entry is therefore refused at open (see `fence`).

mod device;
mod error;
mod fence;
mod group;
mod layout;
mod offline;
mod pins;
mod raft;
mod rocks;
mod sim;
mod sizes;
mod speed;
mod state;
mod tail;
#[cfg(test)]
mod tests;
mod writer;

use std::ops::Range;
use std::sync::Arc;
use std::thread::JoinHandle;

pub use device::{Change, LoadedRecords, LogDevice, Slot, entry_key};
pub use error::LogError;
use fence::Fence;
pub use fence::{Acknowledged, FENCE_INTERVAL, fenced};
use group::Completion;
pub use group::{GROUP_BYTES_MAX, GROUP_ENTRIES_MAX};
use layout::entry_size;
pub use layout::unseal_entry;
pub use offline::Positions;
use parking_lot::{Condvar, Mutex};
pub use pins::LogPin;
pub use rocks::RocksLogDevice;
pub(in crate::storage) use rocks::{DATABASE_FOLDER, open_fence};
pub use sim::{SimFault, SimLogDevice};
pub use speed::DiskSpeed;
pub use state::WriteCounters;
use state::{Phase, Plan, State};
pub use tail::LogOptions;
use tokio::sync::{Notify, Semaphore, oneshot};
pub use writer::{LogWriter, Step};

use crate::faults::crash_point;
use crate::storage::record::Damage;
use crate::types::{Entry, Latency, LogId, Lsn, Vote};

/// Maximum number of bytes of entries that wait in the queue or are being written. At this limit
/// `append` waits, which blocks Raft. Commands of clients cannot reach the limit, because fewer
/// bytes of them may be in flight.
pub const QUEUE_BYTES_MAX: usize = 64 << 20;

/// Size of one read for replication or for tools, in bytes. The read ends with the entry that
/// reaches this size.
pub const READ_BYTES_MAX: usize = 2 << 20;

/// Maximum number of attempts to read a range. An attempt fails if entries are removed during it.
const READ_ATTEMPTS_MAX: u32 = 8;

/// A handle of the log. Clones share the same log. If the last clone is dropped without
/// [`close`](Self::close), queued operations are lost, as in a crash.
#[derive(Clone)]
pub struct Log {
    hold: Arc<LogHandle>,
}

/// Data that all clones of a [`Log`] share with its writer.
struct Shared {
    state: Mutex<State>,
    /// Wakes the writer when it must write the queue at once, when an operation arrives while it is
    /// idle, when [`State::acknowledged`] has changed, and when the log is closed or dropped.
    work: Condvar,
    /// Wakes threads in [`Log::wait_durable`], after each fsync and after a failure of the log.
    durable: Condvar,
    /// Wakes async tasks in [`Log::until`], after the same events.
    durable_async: Notify,
    /// Has one permit for each byte that may still be queued. Closed after a failed write or fsync.
    room: Semaphore,
    device: Arc<dyn LogDevice>,
    /// The time that each write with an fsync took.
    syncs: Latency,
    pins: pins::Pins,
}

impl Shared {
    fn announce(&self) {
        self.durable.notify_all();
        self.durable_async.notify_waiters();
    }
}

struct LogHandle {
    shared: Arc<Shared>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl LogHandle {
    fn end(&self, phase: Phase) {
        {
            let mut state = self.shared.state.lock();
            if state.phase == Phase::Open {
                state.phase = phase;
            }
        }
        self.shared.work.notify_all();
        if let Some(thread) = self.thread.lock().take() {
            // Joining cannot fail: a panic of the thread aborts the process.
            let _ = thread.join();
        }
    }
}

impl Drop for LogHandle {
    fn drop(&mut self) {
        self.end(Phase::Abandoned);
    }
}

impl Log {
    /// Opens a log and starts a thread that writes it.
    ///
    /// # Errors
    /// When the stored log is damaged or incomplete, or cannot be read, or no thread can be
    /// started.
    pub fn open(device: Arc<dyn LogDevice>, options: LogOptions) -> Result<Self, LogError> {
        let (log, writer) = Self::open_stepped(device, options)?;
        let thread = std::thread::Builder::new()
            .name("log-writer".to_owned())
            .spawn(move || {
                let run = std::panic::AssertUnwindSafe(|| writer.run());
                if std::panic::catch_unwind(run).is_err() {
                    // Callers would wait forever for the operations that are still queued.
                    std::process::abort();
                }
            })
            .map_err(|error| LogError::Thread(error.to_string()))?;
        *log.hold.thread.lock() = Some(thread);
        Ok(log)
    }

    /// Opens a log without a thread. The caller must call [`LogWriter::step`] to write anything.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn open_stepped(
        device: Arc<dyn LogDevice>,
        options: LogOptions,
    ) -> Result<(Self, LogWriter), LogError> {
        let mut state = State::load(device.location(), &device.load()?, options)?;
        let loaded = state.loaded();
        let fence = Fence::open(&*device, &loaded)?;
        state.acknowledged.clone_from(fence.acknowledged());
        let shared = Arc::new(Shared {
            state: Mutex::new(state),
            work: Condvar::new(),
            durable: Condvar::new(),
            durable_async: Notify::new(),
            room: Semaphore::new(QUEUE_BYTES_MAX),
            device,
            syncs: Latency::default(),
            pins: pins::Pins::default(),
        });
        let writer = LogWriter::new(Arc::clone(&shared), fence, loaded);
        Ok((Self { hold: Arc::new(LogHandle { shared, thread: Mutex::new(None) }) }, writer))
    }

    /// Refuses new operations and waits until the queued ones are written. Blocks. The device is
    /// released when the last clone is dropped. A log that was opened by
    /// [`open_stepped`](Self::open_stepped) does not wait: the next calls of [`LogWriter::step`]
    /// write the queued operations.
    ///
    /// # Errors
    /// When a write or an fsync has failed, before or during the call.
    pub fn close(self) -> Result<(), LogError> {
        self.hold.end(Phase::Closing);
        self.state().stopped.clone().map_or(Ok(()), Err)
    }

    /// Records that the entries up to `lsn` are applied to the state. Those that are durable may
    /// then be dropped from memory, if [`LogOptions::memory_bytes`] is exceeded. They stay on disk.
    pub fn set_applied(&self, lsn: Lsn) {
        let mut state = self.state();
        let durable = state.durable;
        state.tail.set_applied(lsn.0);
        state.tail.evict(durable);
    }

    /// Estimates the total size of the entries after `lsn`, in bytes.
    pub fn bytes_after(&self, lsn: Lsn) -> u64 {
        self.state().sizes.since(lsn.0.saturating_add(1))
    }

    /// Returns the lowest LSN from which on the entries have at most about `bytes` in total.
    /// Returns the LSN after the last entry if that entry alone is larger.
    pub fn start_of_tail(&self, bytes: u64) -> Lsn {
        Lsn(self.state().sizes.start_of_tail(bytes))
    }

    /// Gives the space of purged entries back to the disk now, if that is much and the files
    /// have more than `allowed_bytes`. Blocks.
    pub fn reclaim(&self, allowed_bytes: u64) {
        self.hold.shared.device.reclaim(self.bytes_after(Lsn(0)), allowed_bytes);
    }

    /// Checks that the log still accepts operations.
    ///
    /// # Errors
    /// When a write or an fsync has failed, or the log was closed.
    pub fn check(&self) -> Result<(), LogError> {
        self.state().check()
    }

    /// Returns the reason why the log cannot be used any more, if there is one: a failed write or
    /// fsync, or a damaged entry that was read.
    pub fn failure(&self) -> Option<LogError> {
        self.state().failure()
    }

    /// Waits until there is a [`failure`](Self::failure), and returns it. Cancel safe.
    pub async fn failed(&self) -> LogError {
        self.until(State::failure).await
    }

    /// Calls `found` now, and again after each fsync and each failure of the log, until it returns
    /// a value.
    async fn until<T>(&self, found: impl Fn(&State) -> Option<T>) -> T {
        loop {
            // Registered before the check, so that no notification between the two is missed.
            let mut announced = std::pin::pin!(self.hold.shared.durable_async.notified());
            announced.as_mut().enable();
            if let Some(found) = found(&self.state()) {
                return found;
            }
            announced.await;
        }
    }

    /// Returns counters of the writes since the log was opened, and the number of queued
    /// operations.
    pub fn written(&self) -> WriteCounters {
        let state = self.state();
        let syncs = self.hold.shared.syncs.counts();
        WriteCounters { queued: state.queue.len(), syncs, ..state.written }
    }

    /// Returns the id of the last durable entry, even if that entry was purged.
    pub fn durable(&self) -> Option<LogId> {
        self.state().durable_last
    }

    /// Blocks until an entry is durable. Its effects may be committed to the state only afterwards:
    /// a crash could otherwise leave a state that is ahead of its own log.
    ///
    /// # Errors
    /// When the log ends before that entry, has another one at its index in memory, or stops before
    /// the entry is durable. Entries that are no longer in memory are durable, so their ids are not
    /// compared.
    pub fn wait_durable(&self, id: &LogId) -> Result<(), LogError> {
        let mut state = self.state();
        while !state.is_durable(id)? {
            self.hold.shared.durable.wait(&mut state);
        }
        Ok(())
    }

    /// Does the same as [`wait_durable`](Self::wait_durable) for async callers. Cancel safe.
    ///
    /// # Errors
    /// As [`wait_durable`](Self::wait_durable).
    pub async fn until_durable(&self, id: &LogId) -> Result<(), LogError> {
        self.until(|state| state.is_durable(id).map(|durable| durable.then_some(())).transpose())
            .await
    }

    /// Waits until all earlier operations are durable, including truncations and purges. Called
    /// before a snapshot is installed: after a crash, the log must not contradict the snapshot.
    ///
    /// # Errors
    /// When the log stops or is closed.
    pub async fn barrier(&self) -> Result<(), LogError> {
        self.ask_and_wait(State::barrier).await
    }

    /// Stores a committed entry again, with [an abort](crate::types::abort) added. This is the only
    /// way in which a payload changes. Durable on return.
    ///
    /// # Errors
    /// When the log ends before the entry, or stops.
    pub async fn amend(&self, entry: Entry) -> Result<(), LogError> {
        self.ask_and_wait(|state, completion| state.amend(entry, completion)).await
    }

    /// Reads the entries of a range in order, and leaves out indexes that the log does not hold.
    /// Stops at the latest after the entry that reaches `bytes_max`, and possibly earlier: the
    /// caller must continue after the last returned entry. Only with `usize::MAX`, the result is
    /// complete. Blocks on the device for entries that are not in memory.
    ///
    /// After a damaged record or a failure of the device, [`failure`](Self::failure) returns the
    /// error too.
    ///
    /// # Errors
    /// When a record is damaged or missing, the device fails, or entries are removed in every
    /// attempt.
    pub fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<Entry>, LogError> {
        let read = self.read_unnoted(range, bytes_max);
        if let Err(error) = &read
            && error.trouble().is_some()
        {
            self.state().unreadable.get_or_insert_with(|| error.clone());
            self.hold.shared.announce();
        }
        read
    }

    /// Does the same as [`read`](Self::read), but does not record the error for
    /// [`failure`](Self::failure).
    fn read_unnoted(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<Entry>, LogError> {
        let mut plan = self.state().plan(range.clone(), bytes_max);
        for _ in 0..READ_ATTEMPTS_MAX {
            let entries = self.read_disk(&plan, bytes_max);
            let state = self.state();
            if plan.disk.is_empty() || state.removals == plan.removals {
                let mut entries = entries?;
                entries.append(&mut plan.cached);
                assert!(entries.is_sorted_by(|a, b| a.log_id.index + 1 == b.log_id.index));
                return Ok(entries);
            }
            plan = state.plan(range.clone(), bytes_max);
        }
        Err(LogError::Unstable(READ_ATTEMPTS_MAX))
    }

    fn read_disk(&self, plan: &Plan, bytes_max: usize) -> Result<Vec<Entry>, LogError> {
        if plan.disk.is_empty() {
            return Ok(Vec::new());
        }
        let device = &self.hold.shared.device;
        let damaged =
            |index, damage| LogError::Damaged { location: device.location(), index, damage };
        let records = device.read(plan.disk.clone(), bytes_max)?;
        let short = bytes_max == usize::MAX || records.is_empty();
        let mut entries = Vec::with_capacity(records.len());
        let mut next = plan.disk.start;
        for (index, record) in records {
            if index != next {
                return Err(damaged(next, Damage::Missing));
            }
            entries.push(unseal_entry(index, &record).map_err(|damage| damaged(index, damage))?);
            next += 1;
        }
        if short && next < plan.disk.end {
            return Err(damaged(next, Damage::Missing));
        }
        Ok(entries)
    }

    fn state(&self) -> parking_lot::MutexGuard<'_, State> {
        self.hold.shared.state.lock()
    }

    fn ask(
        &self,
        operation: impl FnOnce(&mut State) -> Result<(), LogError>,
    ) -> Result<(), LogError> {
        let wake = {
            let mut state = self.state();
            operation(&mut state)?;
            state.waking > 0 || state.is_idle
        };
        if wake {
            self.hold.shared.work.notify_one();
        }
        Ok(())
    }

    async fn ask_and_wait(
        &self,
        operation: impl FnOnce(&mut State, Completion) -> Result<(), LogError>,
    ) -> Result<(), LogError> {
        let (sender, receiver) = oneshot::channel();
        let completion: Completion = Box::new(move |result| {
            // The receiver is gone if the caller was cancelled.
            let _ = sender.send(result);
        });
        self.ask(|state| operation(state, completion))?;
        receiver.await.unwrap_or_else(|_| Err(self.closed()))
    }

    /// Returns the error for an operation that was not written: the failure that stopped the log,
    /// or else [`LogError::Closed`].
    fn closed(&self) -> LogError {
        let location = self.hold.shared.device.location();
        self.state().stopped.clone().unwrap_or(LogError::Closed { location })
    }

    async fn save(&self, vote: Vote) -> Result<(), LogError> {
        let confirms = self.state().confirms(&vote);
        if confirms {
            return self.ask(|state| state.confirm_vote(vote));
        }
        self.ask_and_wait(|state, completion| state.save_vote(vote, completion)).await
    }

    async fn add(&self, entries: Vec<Entry>, completion: Completion) -> Result<(), LogError> {
        let bytes = entries.iter().map(entry_size).sum::<usize>().min(QUEUE_BYTES_MAX);
        let permits = u32::try_from(bytes).expect("the queue's limit fits");
        let room = self.hold.shared.room.acquire_many(permits).await;
        let room = room.map_err(|_stopped| self.closed())?;
        self.ask(|state| state.append(entries, bytes, completion))?;
        crash_point("log-queued");
        // The writer returns the permits after the write.
        room.forget();
        Ok(())
    }
}
