//! The log's writer: forms groups of operations, writes them, and reports what is durable.
//!
//! The writer does not delay a group that somebody waits for: while one group is synced, the
//! operations of the next one gather in the queue. The other operations wait for such a group, but
//! no longer than [`WRITE_DELAY`].

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::Shared;
use super::error::LogError;
use super::fence::{Durable, FENCE_INTERVAL, Fence};
use super::group::{Completion, Group};
use super::speed::DiskSpeed;
use super::state::{Phase, State};
use crate::faults::crash_point;
use crate::storage::DiskError;

/// Longest time for which a commit position waits until an append takes it along. Then it gets a
/// write of its own, without an fsync. After a kill, the next start applies the entries up to the
/// stored position, and a recovery keeps them.
const WRITE_DELAY: Duration = Duration::from_millis(20);

/// The result of [`LogWriter::step`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// No operation was queued.
    Idle,
    /// One group of operations was written, or its write failed.
    Wrote,
    /// The log is closed or dropped; further steps do nothing.
    Ended,
}

/// Writes the operations of a log. [`Log::open`](super::Log::open) runs this on a thread. A
/// simulation calls [`step`](Self::step) itself.
pub struct LogWriter {
    shared: Arc<Shared>,
    fence: Fence,
    /// The last entry and the vote, as of the last group that was written.
    written: Durable,
    /// True if `written` has changed since the last fsync.
    unsynced: bool,
    /// False in a simulation, whose time stands still during a step.
    has_thread: bool,
}

impl LogWriter {
    pub(super) fn new(shared: Arc<Shared>, fence: Fence, loaded: Durable) -> Self {
        Self { shared, fence, written: loaded, unsynced: false, has_thread: false }
    }

    /// Notes `now` as the beginning of the current write, if an operation is queued. Returns
    /// whether one is. A simulation calls this when a write begins, and [`step`](Self::step) when
    /// it ends.
    pub fn begin(&mut self, now: Instant) -> bool {
        let mut state = self.shared.state.lock();
        let waits = !state.queue.is_empty();
        state.writing_since = waits.then_some(now);
        waits
    }

    /// Writes one group of operations from the queue, and syncs it if a caller waits for that. Then
    /// updates the fence file if that is due, also if the queue was empty. Blocks on the device.
    pub fn step(&mut self, now: Instant) -> Step {
        let (operations, phase, stopped) = {
            let mut state = self.shared.state.lock();
            if state.phase == Phase::Abandoned {
                return Step::Ended;
            }
            let operations = state.take_group();
            state.writing_since =
                (!operations.is_empty()).then(|| state.writing_since.unwrap_or(now));
            (operations, state.phase, state.stopped.is_some())
        };
        if operations.is_empty() {
            let result = match (stopped, phase) {
                (true, _) => Ok(()),
                (false, Phase::Open) => self.settle(now),
                (false, _) => self.finish(now),
            };
            if let Err(cause) = result {
                self.stop(cause, Vec::new());
            }
            return if phase == Phase::Open { Step::Idle } else { Step::Ended };
        }
        let mut group = Group::form(operations, self.written);
        let completions = std::mem::take(&mut group.completions);
        match self.write(group, now) {
            Ok(()) => {
                complete(completions, &Ok(()));
                if let Err(cause) = self.settle(now) {
                    self.stop(cause, Vec::new());
                }
            }
            Err(cause) => self.stop(cause, completions),
        }
        Step::Wrote
    }

    fn write(&mut self, group: Group, now: Instant) -> Result<(), DiskError> {
        let device = &*self.shared.device;
        if let Some(last) = group.lowest {
            self.fence.lower(device, last)?;
        }
        let began = Instant::now();
        device.write(group.changes, group.sync)?;
        let took = began.elapsed();
        if group.durable.last != self.written.last {
            crash_point("log-synced");
        }
        if group.durable.vote != self.written.vote {
            crash_point("vote-synced");
        }
        // The fence file may contain the last entry and the vote only after both were synced. It
        // does not contain the commit position, so a change of that position alone needs no fsync.
        let moved = group.durable != self.written;
        self.written = group.durable;
        self.unsynced = !group.sync && (self.unsynced || moved);
        let mut state = self.shared.state.lock();
        let since = state.writing_since.take().unwrap_or(now);
        state.written.entries += group.entries as u64;
        state.written.bytes += group.bytes as u64;
        if group.sync {
            self.shared.syncs.record(took);
            let ended = self.present(now);
            state.syncs.note(ended.duration_since(since), ended);
            state.set_durable(group.through, group.durable.last);
        }
        let durable = state.durable;
        state.tail.evict(durable);
        drop(state);
        self.shared.room.add_permits(group.bytes);
        if group.sync {
            self.shared.announce();
        }
        Ok(())
    }

    /// Updates the fence file if the last entry and the vote are durable, and the last update was
    /// at least [`FENCE_INTERVAL`] ago.
    fn settle(&mut self, now: Instant) -> Result<(), DiskError> {
        self.fence.look()?;
        // The log waits only for an update that hangs.
        let pause = if self.fence.is_pending() { DiskSpeed::SLOWEST } else { FENCE_INTERVAL };
        if self.unsynced || !self.fence.is_due(now, pause) {
            return Ok(());
        }
        self.advance_fence(now)
    }

    fn advance_fence(&mut self, now: Instant) -> Result<(), DiskError> {
        let mut state = self.shared.state.lock();
        let acknowledged = state.acknowledged.clone();
        // On a slow disk, the fence would be due after each group, and double its time.
        let is_beside = self.has_thread && state.syncs.last() >= DiskSpeed::SLOW;
        state.writing_since = Some(self.present(now));
        drop(state);
        let device = &self.shared.device;
        let advanced = if is_beside {
            self.fence.advance_beside(device, &self.written, acknowledged, now)
        } else {
            self.fence.advance(&**device, &self.written, acknowledged, now)
        };
        self.shared.state.lock().writing_since = None;
        advanced
    }

    /// Returns the present time within a step that began at `now`.
    fn present(&self, now: Instant) -> Instant {
        if self.has_thread { Instant::now() } else { now }
    }

    /// Makes all written operations durable, and then updates the fence file.
    fn finish(&mut self, now: Instant) -> Result<(), DiskError> {
        if std::mem::take(&mut self.unsynced) {
            self.shared.device.write(Vec::new(), true)?;
        }
        self.advance_fence(now)?;
        self.fence.join()
    }

    /// Stops the log after a failure. It is unknown what reached the disk, so nothing more is
    /// written.
    fn stop(&self, cause: DiskError, mut completions: Vec<Completion>) {
        let error = LogError::Stopped { location: self.shared.device.location(), cause };
        let error = {
            let mut state = self.shared.state.lock();
            completions.extend(state.queue.drain(..).filter_map(|queued| queued.completion));
            state.waking = 0;
            state.writing_since = None;
            state.stopped.get_or_insert(error).clone()
        };
        crate::logging::error!(%error, "cannot write the log");
        self.shared.room.close();
        self.shared.announce();
        complete(completions, &Err(error));
    }

    /// Runs the writer until the log is closed or dropped.
    pub(super) fn run(mut self) {
        self.has_thread = true;
        loop {
            self.wait();
            if self.step(Instant::now()) == Step::Ended {
                return;
            }
        }
    }

    /// Waits until the queue must be written, the fence file is due, or the log has ended.
    fn wait(&self) {
        let work = &self.shared.work;
        let mut state = self.shared.state.lock();
        loop {
            let rests = |state: &mut State| state.phase == Phase::Open && state.waking == 0;
            work.wait_while_for(&mut state, rests, WRITE_DELAY);
            if state.phase != Phase::Open || !state.queue.is_empty() {
                return;
            }
            let lags = !self.unsynced && self.fence.lags(&self.written, &state.acknowledged);
            state.is_idle = true;
            let is_due = if state.stopped.is_some() || !(lags || self.fence.is_pending()) {
                work.wait(&mut state);
                false
            } else {
                work.wait_for(&mut state, FENCE_INTERVAL).timed_out()
            };
            state.is_idle = false;
            if is_due {
                return;
            }
        }
    }
}

/// Calls the completion of the newest operation first. openraft treats a completion as a watermark
/// that covers all earlier operations, so the other completions wake no task.
fn complete(completions: Vec<Completion>, result: &Result<(), LogError>) {
    for completion in completions.into_iter().rev() {
        completion(result.clone());
    }
}
