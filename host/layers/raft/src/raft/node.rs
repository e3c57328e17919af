//! The Raft node of a frontend: start, membership changes, status and shutdown.

mod member;
mod pre_vote;
mod reach;
mod snapshot;
mod stalled;
mod start;
mod status;
mod timers;
mod watch;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fmt, io};

pub use member::MemberError;
use openraft::ConfigError;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
pub use status::NodeStatus;
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::Raft;
use super::config::Timing;
use super::feed::{AddressOf, Distance, FeedEnd, Follower, Upstream};
use super::fence::{Admission, Fence, LostEntries};
use super::forward::Confirmed;
use super::leadership::Leadership;
use super::network::{Dial, MESSAGE_BYTES_MAX, Peers, Tcp};
use super::probe::Probes;
use super::proposer::{Active, Proposer, Stamp};
use super::read_index::ReadIndex;
use super::service::{PeerService, Service};
use super::snapshot::{OVERHEAD, RATE_MAX, Transfer};
use super::state_machine::{ApplyStatus, ExecutionMode};
use super::turns::Turns;
use crate::storage::Snapshots;
use crate::types::{BatchHeader, ClusterId, Generation, LogId, Lsn, NodeId, TypeConfig};

/// Longest time that a leader waits for its successor before it stops.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(500);
/// The round trips that come on top: the request, the vote and the first heartbeat.
const HANDOVER_ROUND_TRIPS: u32 = 3;
/// Longest time that a stop waits until the run of entries that is being applied has ended.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The identity and the settings of a frontend's Raft node.
#[derive(Clone)]
pub struct NodeOptions {
    /// The frontend's id.
    pub id: NodeId,
    /// The cluster's id.
    pub cluster: ClusterId,
    /// Number of the cluster's history. A restore or a recovery of the cluster begins a new one.
    pub generation: Generation,
    /// The election timing.
    pub timing: Timing,
    /// The first part of all request ids of this frontend. Each start needs a number that was never
    /// used before.
    pub client: u64,
    /// Creates the headers of the entries that this frontend writes.
    pub stamp: Stamp,
    /// Connects to the other frontends.
    pub dial: Arc<dyn Dial>,
    /// Selects whether entries are applied on a thread or in a task.
    pub execution_mode: ExecutionMode,
    /// Rate limit of each snapshot that this frontend sends, in bytes per second.
    pub snapshot_rate: u64,
    /// Estimated time that a snapshot takes besides its bytes. A frontend gets a snapshot instead
    /// of log entries if that saves more than this time.
    pub snapshot_overhead: Duration,
    /// Waits until clients may get the outcomes of commands up to an LSN: see [`Confirmed`]. The
    /// leader calls this before it replies to forwarded commands.
    pub confirmed: Option<Confirmed>,
    /// Returns the active module. The leader rejects new commands that another module has created.
    pub active: Option<Active>,
    /// Looks up registered addresses. Observers get snapshots at their registered address only.
    pub address_of: AddressOf,
}

impl NodeOptions {
    /// Creates options with the system's clock, random source and network. `timing` is a
    /// [`Profile`](super::Profile) if the log's disk is fast.
    pub fn new(
        id: NodeId,
        cluster: ClusterId,
        generation: Generation,
        timing: impl Into<Timing>,
    ) -> Self {
        let client = rand::random();
        Self {
            id,
            cluster,
            generation,
            timing: timing.into(),
            client,
            stamp: Arc::new(BatchHeader::now),
            dial: Arc::new(Tcp),
            execution_mode: ExecutionMode::Thread,
            snapshot_rate: RATE_MAX,
            snapshot_overhead: OVERHEAD,
            confirmed: None,
            active: None,
            address_of: Arc::new(|_| None),
        }
    }
}

impl fmt::Debug for NodeOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "frontend {} of cluster {}.{}", self.id, self.cluster, self.generation)
    }
}

/// The reason why consensus could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting is invalid.
    #[error("the settings of Raft are invalid: {0}")]
    Config(#[from] ConfigError),
    /// The apply thread could not be started.
    #[error("cannot start the thread that applies the log: {0}")]
    Thread(#[from] io::Error),
    /// The log or the state cannot be read, or they contradict each other.
    #[error("cannot start the Raft node: {0}")]
    Raft(#[from] Fatal<TypeConfig>),
}

/// The Raft node of this frontend. It runs on the tokio runtime that started it, until
/// [`shutdown`](Self::shutdown).
pub struct Node {
    id: NodeId,
    raft: Raft,
    leadership: Receiver<Leadership>,
    applying: ApplyStatus,
    proposer: Proposer,
    reads: ReadIndex,
    turns: Turns,
    service: Service,
    probes: Arc<Probes>,
    peers: Arc<Peers>,
    distance: Distance,
    started: Instant,
    snapshots: Arc<dyn Snapshots>,
    follower: Follower,
    fence: Fence,
    snapshots_made: AtomicU64,
    transfer: Arc<Transfer>,
    stamp: Stamp,
    dial: Arc<dyn Dial>,
    stop: CancellationToken,
    tasks: TaskTracker,
    may_lead_stalled: tokio::sync::watch::Sender<bool>,
}

impl Node {
    /// Returns this frontend's id.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Lets this frontend vote and lead. Call this after the other frontends were asked for the
    /// last entry that this one had acknowledged. Does nothing if [`check_log`](Self::check_log)
    /// or a heartbeat has shown that entries are lost.
    pub fn admit(&self) {
        self.fence.admit();
    }

    /// Checks that the log reaches `known`, which this frontend had acknowledged.
    ///
    /// # Errors
    /// If it does not. From then on, this frontend neither votes nor leads.
    pub fn check_log(&self, known: LogId) -> Result<(), LostEntries> {
        self.fence.check(known)
    }

    /// Waits until this frontend notices that its log has lost entries that it had acknowledged.
    pub async fn until_lost(&self) -> LostEntries {
        let mut admission = self.fence.watch();
        loop {
            if let Admission::Refused(lost) = &*admission.borrow_and_update() {
                return lost.clone();
            }
            if admission.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    /// Returns the last committed entry that a member is known to have made durable. `None` if it
    /// is unknown, or the frontend does not belong to the membership.
    pub fn acknowledged(&self, member: NodeId) -> Option<LogId> {
        let known = self.leadership.borrow();
        let is_member = known.voters.contains(&member) || known.learners.contains(&member);
        is_member.then(|| self.fence.acknowledged(member)).flatten()
    }

    /// Returns a receiver for the leader and the membership, and their changes.
    pub fn watch(&self) -> Receiver<Leadership> {
        self.leadership.clone()
    }

    /// Returns a receiver for the index after the last committed entry. It also changes while this
    /// frontend cannot apply entries. 0 until an entry is committed or applied again after a start.
    pub fn committed(&self) -> Receiver<u64> {
        self.applying.committed.clone()
    }

    /// Uses `address` for calls to a member that has moved, until the membership has another
    /// address for the member.
    pub fn redirect(&self, node: NodeId, address: String) {
        self.peers.redirect(node, address);
    }

    /// Returns the frontends and addresses that were passed to [`redirect`](Self::redirect) and are
    /// still used.
    pub fn redirected(&self) -> Vec<(NodeId, String)> {
        self.peers.redirected()
    }

    /// Returns the connector to the other frontends.
    pub fn dial(&self) -> &dyn Dial {
        &*self.dial
    }

    /// Returns a handle that proposes commands.
    pub fn proposer(&self) -> Proposer {
        self.proposer.clone()
    }

    /// Returns a handle that gives LSNs for linearizable reads.
    pub fn read_index(&self) -> ReadIndex {
        self.reads.clone()
    }

    /// Returns the handle that asks the leader for turns.
    pub fn turns(&self) -> &Turns {
        &self.turns
    }

    /// Returns the gRPC service for the other frontends. The caller adds it to a
    /// [`server`](super::server) at `edit_log_port`.
    pub fn service(&self) -> PeerService {
        PeerService::new(self.service.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Receives committed log entries from another frontend (its committed log feed) until that
    /// stream ends. Only for a frontend outside the membership. Cancel safe: a later call, for the
    /// same or another frontend, resumes without loss.
    pub async fn follow(&self, node: NodeId, address: &str) -> FeedEnd {
        self.follower.follow(node, address).await
    }

    /// Returns the frontend whose feed this frontend follows, if any.
    pub fn upstream(&self) -> Option<Upstream> {
        self.follower.upstream.borrow().clone()
    }

    /// Records whether this frontend was demoted, that is, changed from a voter to an observer,
    /// according to other frontends. Its own log may still list it as a voter, because no leader
    /// sends it the entry that removed its vote. While `aside` is true, it may nevertheless follow
    /// a feed.
    pub fn set_demoted(&self, aside: bool) {
        self.follower.aside.send_if_modified(|known| std::mem::replace(known, aside) != aside);
    }

    /// Returns a receiver that is true while other frontends report that this frontend was changed
    /// from a voter to an observer. See [`set_demoted`](Self::set_demoted).
    pub fn demoted(&self) -> Receiver<bool> {
        self.follower.aside.subscribe()
    }

    /// Returns the number of frontends that receive committed entries from this one (its committed
    /// log feed).
    pub fn feeds(&self) -> usize {
        self.service.feeds.open()
    }

    /// Counts a call of another frontend that was refused before it reached this node.
    pub fn note_refused_call(&self) {
        self.service.route.note_refused();
    }

    /// Returns the current status of this frontend.
    pub fn status(&self) -> NodeStatus {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let newest = self.snapshots.newest();
        NodeStatus {
            applied_lsn: self.applying.applied.borrow().map(|last| Lsn(last.index)),
            snapshot_lsn: newest.as_ref().map(|newest| Lsn(newest.manifest().last.index)),
            snapshot_time_us: newest.map(|newest| newest.manifest().created_us),
            snapshot_bytes_received: self.service.receiver.bytes(),
            snapshot_incoming: self.service.receiver.progress(),
            snapshots_made: self.snapshots_made.load(Ordering::Relaxed),
            snapshots_sent: self.transfer.sent(),
            turns: self.turns.counts(),
            refused_calls: self.service.route.refused(),
            ..NodeStatus::of(&metrics, self.leadership.borrow().clone())
        }
    }

    /// Changes the rate limit of each snapshot transfer, running transfers included.
    pub fn set_snapshot_rate(&self, bytes_per_second: u64) {
        self.transfer.set_rate(bytes_per_second);
    }

    /// Stops this node. A leader first transfers leadership to the voter with the longest log,
    /// which takes the cluster a few milliseconds instead of an election. Commands in flight get
    /// their outcome only if it arrives before the node stops; the others fail.
    pub async fn shutdown(&self) {
        // `successor` returns a voter only on a leader.
        if let Some(successor) = watch::successor(&self.raft, |_| true) {
            let mut leadership = self.leadership.clone();
            let handover = async {
                self.raft.trigger().transfer_leader(successor).await.ok();
                let other = |now: &Leadership| {
                    !now.is_leader && now.leader.as_ref().is_some_and(|leader| leader.id != self.id)
                };
                let _ = leadership.wait_for(other).await;
            };
            let limit = HANDOVER_TIMEOUT
                + HANDOVER_ROUND_TRIPS * self.round_trip()
                + self.service.lease.paces.entry_time();
            if timeout(limit, handover).await.is_err() {
                crate::logging::warn!(%successor, "no other voter took over leadership in time; stopping anyway");
            }
        }
        self.halt().await;
    }

    /// Stops without a transfer of leadership.
    pub(super) async fn halt(&self) {
        self.stop.cancel();
        self.tasks.wait().await;
        self.service.lease.note_term(0);
        if let Err(error) = self.raft.shutdown().await {
            crate::logging::warn!(%error, "the Raft node did not stop cleanly");
        }
        // The apply loop owns the sender of `stall` and drops it when it ends.
        let mut stall = self.applying.stall.clone();
        let ended = async { while stall.changed().await.is_ok() {} };
        if timeout(STOP_TIMEOUT, ended).await.is_err() {
            crate::logging::warn!("this frontend is still applying an entry; stopping anyway");
        }
    }
}
