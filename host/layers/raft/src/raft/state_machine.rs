//! Connects openraft with the state machine.
//!
//! openraft passes each new commit position to [`StateMachine`] through a bounded channel, and
//! waits while that channel is full. [`StateMachine`] therefore only records the position.
//! [`ApplyLoop`] reads the committed entries from the log and applies several at once, which is
//! called a run. So a frontend that applies entries slowly, or cannot apply one, still votes and
//! stores new entries. `last_applied` in openraft's metrics is the recorded position;
//! [`ApplyStatus`] has the last entry that was applied.
//!
//! To apply an entry, the loop executes WebAssembly and waits for the disk. It therefore has a
//! thread of its own with a large stack. In simulations it is a task ([`ExecutionMode`]).
//!
//! After a retryable fault, the loop applies the entry again, after pauses that grow, and publishes
//! the reason as [`Stall`]. Meanwhile the frontend votes and stores further entries, and a
//! leader transfers leadership to a voter that has got further. After any other fault the loop
//! ends, and [`Node`](super::Node) stops consensus on this frontend.
//!
//! A stalled frontend stands for election only if the layer above allows it (`node/stalled.rs`).
//!
//! A snapshot is installed between two runs, once all earlier changes of the log are durable
//! ([`Apply::barrier`]). Then the loop reads the new state ([`Apply::reload`]). A snapshot can also
//! replace a state to which the next entry cannot be applied.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine, SnapshotMeta};
use openraft::{RaftLogReader, RaftSnapshotBuilder};
use parking_lot::Mutex;
use tokio::runtime::Handle as Runtime;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::sleep;

use super::apply::{Apply, ApplyError, LogBarrier};
use super::snapshot::{Handle, Snapshot, blocking, described};
use crate::storage::{Log, SnapshotError, Snapshots};
use crate::types::{Entry, LeaderId, LogId, Membership, StoredMembership, TypeConfig};

/// Maximum number of entries in a run. The log limits their bytes: it returns portions of
/// [`READ_BYTES_MAX`](crate::storage::log::READ_BYTES_MAX).
const RUN_ENTRIES_MAX: u64 = 1024;
/// Stack size of the apply thread, for modules and the host.
const STACK_BYTES: usize = crate::types::APPLY_THREAD_STACK_BYTES;
/// First and longest pause before an entry that failed is applied again. The pause doubles each
/// time.
const STALL_PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(2));

/// The reason why applying is stalled, or `None` if it is not.
pub(super) type Stall = Option<String>;

/// The thread or task that applies entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExecutionMode {
    /// A thread of its own, which may block.
    Thread,
    /// A task. Nothing may block, so the loop awaits [`Apply::gate`] before each run.
    Inline,
}

/// The progress of applying.
#[derive(Clone)]
pub(super) struct ApplyStatus {
    /// The index after the last committed entry, as [`Node::committed`](super::Node::committed)
    /// returns it.
    pub committed: watch::Receiver<u64>,
    /// The last applied entry.
    pub applied: watch::Receiver<Option<LogId>>,
    /// The reason why applying is stalled. Closes when the loop has ended. If a fault has ended it,
    /// the reason stays.
    pub stall: watch::Receiver<Stall>,
    /// Weak, because the loop ends when openraft drops its sender.
    installs: mpsc::WeakSender<Install>,
    barrier: LogBarrier,
}

impl ApplyStatus {
    /// Replaces the state by a snapshot of entries that the log has committed, and that are not
    /// applied. openraft ignores such a snapshot, because it takes those entries for applied.
    pub async fn skip_to(&self, snapshot: Handle) -> io::Result<()> {
        let installs = self.installs.upgrade().ok_or_else(applying_ended)?;
        install(&self.barrier, &installs, snapshot).await
    }
}

/// Returns when a snapshot is durable in place of the state.
async fn install(
    barrier: &LogBarrier,
    installs: &mpsc::Sender<Install>,
    snapshot: Handle,
) -> io::Result<()> {
    barrier().await.map_err(io::Error::other)?;
    let (done, installed) = oneshot::channel();
    installs.send(Install { snapshot, done }).await.map_err(|_| applying_ended())?;
    Ok(installed.await.map_err(|_| applying_ended())??)
}

fn applying_ended() -> io::Error {
    io::Error::other("cannot install a snapshot: applying has ended")
}

/// The proposers that wait for the outcomes of entries, by index of the entry. Only a leader has
/// any.
type Waiting = Arc<Mutex<BTreeMap<u64, ApplyResponder<TypeConfig>>>>;

/// A snapshot to install in place of the state.
struct Install {
    snapshot: Handle,
    done: oneshot::Sender<Result<(), SnapshotError>>,
}

/// Tells the apply loop what is committed. Never waits for an entry to be applied.
pub(super) struct StateMachine {
    /// The last applied entry and membership. openraft asks for them only when it starts.
    applied: (Option<LogId>, StoredMembership),
    /// Index after the last committed entry.
    committed: watch::Sender<u64>,
    waiting: Waiting,
    installs: mpsc::Sender<Install>,
    barrier: LogBarrier,
    snapshots: Arc<dyn Snapshots>,
}

impl StateMachine {
    /// Starts the apply loop. It ends when the state machine is dropped.
    pub fn start(
        apply: Box<dyn Apply>,
        execution_mode: ExecutionMode,
        log: Log,
        snapshots: Arc<dyn Snapshots>,
    ) -> io::Result<(Self, ApplyStatus)> {
        let (applied, barrier) = (apply.applied(), apply.barrier());
        let (committed, announced) = watch::channel(0);
        let (installs, asked) = mpsc::channel(1);
        let (last, stall) = (watch::Sender::new(applied.0), watch::Sender::new(None));
        let status = ApplyStatus {
            committed: announced.clone(),
            applied: last.subscribe(),
            stall: stall.subscribe(),
            installs: installs.downgrade(),
            barrier: Arc::clone(&barrier),
        };
        let waiting = Waiting::default();
        let applying = ApplyLoop {
            apply,
            execution_mode,
            log,
            snapshots: Arc::clone(&snapshots),
            committed: announced,
            waiting: Arc::clone(&waiting),
            installs: asked,
            next: applied.0.map_or(0, |last| last.index + 1),
            must_reload: false,
            applied: last,
            stall,
        };
        match execution_mode {
            ExecutionMode::Inline => drop(tokio::spawn(applying.run())),
            ExecutionMode::Thread => {
                let runtime = Runtime::current();
                thread::Builder::new()
                    .name("apply".to_owned())
                    .stack_size(STACK_BYTES)
                    .spawn(move || runtime.block_on(applying.run()))?;
            }
        }
        Ok((Self { applied, committed, waiting, installs, barrier, snapshots }, status))
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Handle;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok(self.applied.clone())
    }

    /// Notes that these entries are committed, and which proposers wait for them. Announces each
    /// entry at once, because after a restart openraft may read many of them from the disk.
    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + Send,
    {
        while let Some(item) = entries.next().await {
            let (entry, proposer) = item?;
            if let Some(proposer) = proposer {
                self.waiting.lock().insert(entry.log_id.index, proposer);
            }
            self.committed.send_replace(entry.log_id.index + 1);
        }
        Ok(())
    }

    /// Returns a builder if there is a snapshot or `force` is set. [`Node`](super::Node) takes the
    /// snapshots. openraft calls this to learn of the newest one.
    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        let is_there = force || self.snapshots.newest().is_some();
        is_there.then(|| Builder(Arc::clone(&self.snapshots)))
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder(Arc::clone(&self.snapshots))
    }

    /// Returns when the snapshot is durable in place of the state. Readers see it a moment later.
    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<LeaderId, Membership>,
        snapshot: Handle,
    ) -> io::Result<()> {
        install(&self.barrier, &self.installs, snapshot).await?;
        self.applied = (meta.last_log_id, meta.last_membership.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.snapshots.newest().map(described))
    }
}

/// Applies committed entries.
struct ApplyLoop {
    apply: Box<dyn Apply>,
    execution_mode: ExecutionMode,
    log: Log,
    snapshots: Arc<dyn Snapshots>,
    committed: watch::Receiver<u64>,
    waiting: Waiting,
    installs: mpsc::Receiver<Install>,
    /// Index of the next entry to apply.
    next: u64,
    /// True if a snapshot has replaced the state, and the state was not read again yet.
    must_reload: bool,
    applied: watch::Sender<Option<LogId>>,
    /// The last field, so that the state is closed when this channel closes.
    stall: watch::Sender<Stall>,
}

impl ApplyLoop {
    /// Runs until openraft drops the state machine or a permanent fault occurs.
    async fn run(mut self) {
        if let Err(error) = self.apply_all().await {
            crate::logging::error!("{error}");
            self.stall.send_replace(Some(error.to_string()));
        }
    }

    async fn apply_all(&mut self) -> Result<(), ApplyError> {
        let mut pause = Duration::ZERO;
        loop {
            let is_behind = self.must_reload || self.next < *self.committed.borrow_and_update();
            tokio::select! {
                biased;
                // Comes first, because a snapshot may replace an entry that cannot be applied.
                install = self.installs.recv() => {
                    let Some(install) = install else { return Ok(()) };
                    self.install(install).await?;
                    pause = Duration::ZERO;
                }
                () = wait(pause), if is_behind => pause = self.step(pause).await?,
                changed = self.committed.changed(), if !is_behind => {
                    if changed.is_err() {
                        return Ok(());
                    }
                }
            }
        }
    }

    /// Reads a replaced state, or applies the next run. Returns the pause before the next step;
    /// `pause` was the one before this step.
    async fn step(&mut self, pause: Duration) -> Result<Duration, ApplyError> {
        let done = if self.must_reload { self.reload() } else { self.apply_run().await };
        match done {
            Ok(()) => {
                self.stall.send_if_modified(|reason| reason.take().is_some());
                Ok(Duration::ZERO)
            }
            Err(error) if error.retryable => {
                crate::logging::error!("{error}; this frontend applies no later entry meanwhile");
                self.stall.send_replace(Some(error.message));
                Ok((2 * pause).clamp(STALL_PAUSE.0, STALL_PAUSE.1))
            }
            Err(error) => Err(error),
        }
    }

    fn reload(&mut self) -> Result<(), ApplyError> {
        self.apply.reload()?;
        self.must_reload = false;
        self.applied.send_replace(self.apply.applied().0);
        Ok(())
    }

    async fn apply_run(&mut self) -> Result<(), ApplyError> {
        let mut entries = self.committed_entries().await?;
        if self.execution_mode == ExecutionMode::Inline
            && let Some(last) = entries.last()
        {
            let durable = self.apply.gate(last.log_id);
            durable.await?;
        }
        let replies = loop {
            match self.apply.apply(&entries) {
                // The first half may not contain the entry that fails.
                Err(error) if error.retryable && entries.len() > 1 => {
                    entries.truncate(entries.len() / 2);
                }
                applied => break applied?,
            }
        };
        let Some(last) = entries.get(..replies.len()).and_then(<[Entry]>::last) else {
            return Err(permanent("the state machine returned no replies"));
        };
        self.next = last.log_id.index + 1;
        self.applied.send_replace(Some(last.log_id));
        // The answers wake many tasks. openraft must not wait for the lock meanwhile.
        let answers: Vec<_> = {
            let mut waiting = self.waiting.lock();
            let answer = |(entry, reply): (&Entry, _)| {
                waiting.remove(&entry.log_id.index).map(|proposer| (proposer, reply))
            };
            entries.iter().zip(replies).filter_map(answer).collect()
        };
        for (proposer, reply) in answers {
            proposer.send(reply);
        }
        self.apply.prepare();
        Ok(())
    }

    /// Reads the entries of the next run. While applying is stalled, reads only one entry, because
    /// that entry may be the cause.
    async fn committed_entries(&mut self) -> Result<Vec<Entry>, ApplyError> {
        let entries_max = if self.stall.borrow().is_some() { 1 } else { RUN_ENTRIES_MAX };
        let end = (self.next + entries_max).min(*self.committed.borrow());
        let entries = self.log.limited_get_log_entries(self.next, end).await;
        let entries = entries.map_err(permanent)?;
        if entries.is_empty() {
            return Err(permanent(format!(
                "entry {} is committed, but missing in the log",
                self.next
            )));
        }
        Ok(entries)
    }

    async fn install(&mut self, Install { snapshot, done }: Install) -> Result<(), ApplyError> {
        let last = snapshot.manifest().last;
        // The stall has ended, or another snapshot has come, since this one was asked for.
        if last.index < self.next {
            let _ = done.send(Ok(()));
            return Ok(());
        }

        let install = move |snapshots: &dyn Snapshots| snapshots.install(&*snapshot);
        let installed = blocking(&self.snapshots, install).await;
        let failure = installed.as_ref().err().map(permanent);
        // If the installation failed, openraft stops. If nothing waits for the result any more,
        // openraft has stopped already.
        let _ = done.send(installed);
        if let Some(failure) = failure {
            return Err(failure);
        }
        // The outcomes of entries that the snapshot replaces stay unknown.
        self.waiting.lock().clear();
        (self.next, self.must_reload) = (last.index + 1, true);
        Ok(())
    }
}

/// Waits without a timer if there is no pause, because a timer takes at least a millisecond.
async fn wait(pause: Duration) {
    if !pause.is_zero() {
        sleep(pause).await;
    }
}

/// Returns the error for a fault that a retry cannot mend.
fn permanent(reason: impl ToString) -> ApplyError {
    ApplyError { retryable: false, message: reason.to_string() }
}

/// Gives openraft the newest snapshot. Takes a snapshot only if there is none yet.
pub(super) struct Builder(Arc<dyn Snapshots>);

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = Handle;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        if let Some(newest) = self.0.newest() {
            return Ok(described(newest));
        }
        Ok(described(blocking(&self.0, |snapshots| snapshots.build(0)).await?))
    }
}
