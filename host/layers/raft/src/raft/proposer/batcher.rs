//! The task that takes batches of commands from the proposal queue. A leader writes each batch to
//! the log as one entry; any other frontend sends it to the leader.
//!
//! On a local network, the leader has one batch in flight at a time, and at a distance more
//! (`RoundTrips::places`). While it is synced and applied, new commands
//! gather in the queue. When the batch is answered, the commands that wait by then become the next
//! one. `Queue::pack` limits its size. After a batch with many commands, the leader first waits a
//! moment for the clients that just got their answers ([`LeaderWait`]). Other frontends send their
//! batches without waiting for an answer, up to [`GROUPS_MAX`], so that they reach the next entry
//! of the leader.
//!
//! When the leader or the term changes, the batches in flight have an unknown outcome. Their
//! proposers send the commands again, with the same request ids, to the new leader.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use openraft::errors::ClientWriteError;
use openraft::raft::ClientWriteResult;
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::faults::{Defect, has_defect};
use crate::raft::Raft;
use crate::raft::contact::MajorityContact;
use crate::raft::forward::{GROUPS_MAX, Link};
use crate::raft::leadership::Leadership;
use crate::raft::network::Peers;
use crate::raft::proposer::Stamp;
use crate::raft::proposer::queue::{Answer, Expected, Origin, ProposalBatch, Queue};
use crate::raft::proposer::returning::{FollowerWait, LeaderWait, returning};
use crate::types::{Backoff, Batch, EntryResponder, Lsn, ModuleDigest, NodeId, TypeConfig};

/// Returns the active modules, and an LSN at which they are active.
pub type Active = Arc<dyn Fn() -> Option<(Lsn, Vec<ModuleDigest>)> + Send + Sync>;

/// First and longest pause before this frontend connects to the leader again. The pause doubles
/// each time, and begins anew once the leader has answered a batch.
const RECONNECT_PAUSE: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(200));
/// Interval at which the queue drops commands whose proposers stopped waiting.
const SWEEP_INTERVAL: Duration = Duration::from_millis(100);

pub(in crate::raft) struct Batcher {
    pub own: NodeId,
    pub raft: Raft,
    pub queue: Arc<Queue>,
    pub peers: Arc<Peers>,
    pub leadership: watch::Receiver<Leadership>,
    pub stamp: Stamp,
    pub active: Option<Active>,
    pub majority: MajorityContact,
    pub unanswered: Arc<crate::raft::probe::Unanswered>,
}

/// The destination of batches.
enum ProposalTarget {
    Log {
        raft: Raft,
        stamp: Stamp,
        queue: Arc<Queue>,
        /// The entries in flight.
        under_way: FuturesUnordered<BoxFuture<'static, Settled>>,
        wait: LeaderWait,
        /// True if an entry of this term was applied. If no entry is in flight either, this
        /// frontend has applied its whole log, and so knows the active module.
        is_current: bool,
    },
    Leader {
        link: Box<Link>,
        wait: FollowerWait,
    },
}

/// The end of a log entry in flight. The default is that of an entry without a result.
#[derive(Default)]
struct Settled {
    is_applied: bool,
    /// The time since the entry was proposed.
    took: Duration,
    /// The commands of the clients that just got their answers.
    returning: Option<Expected>,
}

impl Batcher {
    /// Runs until it is dropped or consensus stops. Then it closes the queue.
    pub async fn run(mut self) {
        let mut backoff = RECONNECT_PAUSE;
        loop {
            let current = self.leadership.borrow_and_update().clone();
            if current.stopped.is_some() {
                return;
            }
            let wait = match self.target(&current).await {
                Some(target) => {
                    if self.pump(target, &current, &mut backoff).await {
                        backoff.reset();
                        continue;
                    }
                    backoff.pause()
                }
                None if current.leader.is_some() => backoff.pause(),
                None => SWEEP_INTERVAL,
            };
            if let Ok(Err(_closed)) = timeout(wait, self.leadership.changed()).await {
                return;
            }
            self.queue.sweep();
            backoff.advance();
        }
    }

    async fn target(&mut self, current: &Leadership) -> Option<ProposalTarget> {
        let leader = current.leader.as_ref()?;
        if leader.id == self.own {
            return Some(ProposalTarget::Log {
                raft: self.raft.clone(),
                stamp: self.stamp.clone(),
                queue: self.queue.clone(),
                under_way: FuturesUnordered::new(),
                wait: LeaderWait::default(),
                is_current: false,
            });
        }
        let remote = match self.peers.get(leader.id, &leader.address) {
            Ok(remote) => remote,
            Err(reason) => {
                crate::logging::warn!(%reason, "cannot send commands to the leader, trying again");
                return None;
            }
        };
        let stages = self.queue.stages.clone();
        tokio::select! {
            opened = Link::open(&remote, stages, self.unanswered.clone()) => match opened {
                Ok(link) => {
                    let (link, wait) = (Box::new(link), FollowerWait::default());
                    Some(ProposalTarget::Leader { link, wait })
                }
                Err(status) => {
                    crate::logging::debug!(leader = %leader.id, %status, "cannot forward to the leader");
                    None
                }
            },
            () = changed(&mut self.leadership, current) => None,
        }
    }

    /// Sends batches to `target`. Returns true when the leader or the term changes, and false when
    /// `target` fails. Resets `backoff` whenever a batch is answered.
    async fn pump(
        &mut self,
        mut target: ProposalTarget,
        current: &Leadership,
        backoff: &mut Backoff,
    ) -> bool {
        let active = self.active.clone();
        loop {
            let expected = target.expected();
            let has_room = target.has_room(self.peers.round_trips.places().into());
            tokio::select! {
                biased;
                () = changed(&mut self.leadership, current) => return true,
                open = target.settle(), if target.is_watched() => {
                    if !open {
                        return false;
                    }
                    backoff.reset();
                }
                in_time = self.queue.ready(expected), if has_room => {
                    if let ProposalTarget::Log { wait, .. } = &mut target
                        && !in_time
                    {
                        wait.fail();
                    }
                    let Some(batch) = self.queue.pack(target.origin(active.as_ref())) else {
                        continue;
                    };
                    if current.is_leader && !self.majority.allows_writes(&self.raft) {
                        batch.refuse(&Answer::NotAppended);
                    } else if !target.submit(batch).await {
                        return false;
                    }
                }
                // While the target has room, `pack` drops these commands.
                () = sleep(SWEEP_INTERVAL), if !has_room => self.queue.sweep(),
            }
        }
    }
}

impl Drop for Batcher {
    fn drop(&mut self) {
        self.queue.close();
    }
}

/// Waits until the leader or the term changes, or consensus stops.
async fn changed(leadership: &mut watch::Receiver<Leadership>, current: &Leadership) {
    // An error means that the frontend shuts down, which ends the batcher too.
    let _ = leadership.wait_for(|now| !now.same_leader(current)).await;
}

impl ProposalTarget {
    fn origin(&self, active: Option<&Active>) -> Origin {
        match self {
            Self::Leader { .. } => Origin::Here,
            Self::Log { under_way, is_current, .. } => {
                let knows = *is_current && under_way.is_empty();
                Origin::Anywhere(active.filter(|_| knows).and_then(|active| active()))
            }
        }
    }

    fn has_room(&self, entries_max: usize) -> bool {
        match self {
            Self::Log { under_way, .. } => under_way.len() < entries_max,
            Self::Leader { link, .. } => link.pending() < GROUPS_MAX,
        }
    }

    /// Returns the commands that the next batch waits for.
    fn expected(&self) -> Option<Expected> {
        match self {
            Self::Log { wait, .. } => wait.expected,
            Self::Leader { link, wait } if link.pending() + 1 == GROUPS_MAX => wait.expected(),
            Self::Leader { .. } => None,
        }
    }

    /// Returns whether `settle` has something to wait for: a reply, or the end of the stream.
    fn is_watched(&self) -> bool {
        match self {
            Self::Log { under_way, .. } => !under_way.is_empty(),
            Self::Leader { .. } => true,
        }
    }

    /// Sends a batch. Returns false if the target failed.
    async fn submit(&mut self, batch: ProposalBatch) -> bool {
        match self {
            Self::Leader { link, wait } => {
                wait.sent(batch.commands.len(), link.pending() + 1 == GROUPS_MAX);
                link.submit(batch).await
            }
            Self::Log { raft, stamp, queue, under_way, .. } => {
                let commands = batch.commands.len();
                let entry = Batch::pack(stamp(), batch.commands.iter());
                let (settled, ended) = oneshot::channel();
                let batch = Arc::new(Mutex::new(Some(batch)));
                let (unanswered, queue) = (Arc::downgrade(&batch), queue.clone());
                let proposed = Instant::now();
                let responder = EntryResponder::new(move |committed: Option<Instant>, result| {
                    if let Some(committed) = committed {
                        let replicated = committed.saturating_duration_since(proposed);
                        queue.stages.replicate.record(replicated);
                        queue.stages.apply.record(committed.elapsed());
                    }
                    let took = proposed.elapsed();
                    // Comes before the answers. After them, clients that return at once would be
                    // counted twice.
                    let returning = returning(commands, queue.waiting(), took);
                    let batch = unanswered.upgrade().and_then(|batch| batch.lock().take());
                    // The batcher has dropped the batch if the leader or the term has changed.
                    let is_applied = batch.is_some_and(|batch| settle(batch, result));
                    let _ = settled.send(Settled { is_applied, took, returning });
                });
                if raft.client_write_ff(entry, Some(responder)).await.is_err() {
                    if let Some(batch) = batch.lock().take() {
                        batch.refuse(&Answer::NotAppended);
                    }
                    return false;
                }
                let in_flight = async move {
                    let ended = ended.await;
                    // Without a result, this drops the batch, and its outcome is unknown.
                    drop(batch);
                    ended.unwrap_or_default()
                };
                under_way.push(in_flight.boxed());
                true
            }
        }
    }

    /// Waits until a batch is answered. Returns false if the target failed.
    async fn settle(&mut self) -> bool {
        match self {
            Self::Log { under_way, wait, is_current, .. } => {
                let Some(settled) = under_way.next().await else { return false };
                *is_current |= settled.is_applied;
                wait.begin(settled.returning, settled.took);
                true
            }
            Self::Leader { link, wait } => {
                let Some(commands) = link.settle().await else { return false };
                wait.answered(commands);
                true
            }
        }
    }
}

/// Passes the result of a log entry to the proposers of its commands. Returns whether the entry was
/// applied. The thread that applies entries calls this, because one more task on the way would
/// delay every answer.
fn settle(batch: ProposalBatch, result: ClientWriteResult<TypeConfig>) -> bool {
    match result {
        Ok(response) => {
            batch.answer(&response.data.outcomes);
            return true;
        }
        Err(ClientWriteError::ForwardToLeader(_)) => batch.refuse(&Answer::NotAppended),
        Err(ClientWriteError::LogEntryDiscarded(_)) if has_defect(Defect::DiscardedIsRefused) => {
            batch.refuse(&Answer::NotAppended)
        }
        // Another leader's entry has replaced this one. Dropping the batch tells its proposers that
        // the outcome is unknown.
        Err(_) => drop(batch),
    }
    false
}
