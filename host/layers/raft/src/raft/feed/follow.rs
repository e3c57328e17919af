//! Receives the committed log feed of another frontend, the upstream.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{Fuse, FusedFuture};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, AppendError};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

use super::inlet::Inlet;
use super::{CREDIT_BYTES, HOPS_MAX, OPEN_TIMEOUT, SILENCE_MAX, Upstream};
use crate::faults::{Defect, has_defect};
use crate::proto::peer::feed_part::Part;
use crate::proto::peer::feed_request::Request as Asked;
use crate::proto::peer::{FeedBatch, FeedHello, FeedPulse, FeedRequest};
use crate::raft::contact::MajorityContact;
use crate::raft::network::Peers;
use crate::raft::pace::Paces;
use crate::raft::receipts::Arrivals;
use crate::raft::terms::TermLimit;
use crate::raft::{Raft, wire};
use crate::types::{Entry, LogId, NodeId, Vote, decode_entry};

/// Maximum number of queued messages to the upstream.
const REQUESTS_QUEUED_MAX: usize = 16;

/// The reason why this frontend no longer receives the feed of an upstream.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FeedEnd {
    /// The upstream could not be reached, stopped sending, refused, or has no contact with a
    /// leader. Another upstream may work.
    #[error("the feed from frontend {node} ended: {reason}")]
    Lost {
        /// The upstream's id.
        node: NodeId,
        /// The reason.
        reason: String,
    },
    /// The upstream has committed other entries than this frontend. A change of the upstream does
    /// not help.
    #[error("frontend {node} has committed other entries than this frontend: {reason}")]
    Diverged {
        /// The upstream's id.
        node: NodeId,
        /// The entries that differ.
        reason: String,
    },
    /// Consensus has stopped on this frontend.
    #[error("the Raft node has stopped: {0}")]
    Stopped(String),
}

/// Follows one upstream at a time.
#[derive(Clone)]
pub(in crate::raft) struct Follower {
    pub raft: Raft,
    pub peers: Arc<Peers>,
    pub upstream: watch::Sender<Option<Upstream>>,
    /// True if other frontends report that this frontend is no longer a voter, although its own log
    /// still lists it as one.
    pub aside: watch::Sender<bool>,
    pub majority: MajorityContact,
    paces: Arc<Paces>,
    /// The last LSN that the upstream has applied, by its last pulse.
    pub upstream_lsn: Arc<AtomicU64>,
}

/// Consecutive entries that have arrived under one vote.
struct Run {
    vote: Vote,
    previous: Option<LogId>,
    entries: Vec<Entry>,
    bytes: usize,
}

impl Run {
    fn add_to(self, runs: &mut VecDeque<Self>) {
        match runs.back_mut() {
            Some(last) if last.is_continued_by(&self) => {
                last.entries.extend(self.entries);
                last.bytes += self.bytes;
            }
            _ => runs.push_back(self),
        }
    }

    fn is_continued_by(&self, next: &Self) -> bool {
        let last = self.entries.last().map(|entry| entry.log_id).or(self.previous);
        self.vote == next.vote && last == next.previous
    }
}

/// Publishes that there is no upstream when this value is dropped, so also when `follow` is
/// cancelled.
struct Following<'a>(&'a watch::Sender<Option<Upstream>>);

impl Drop for Following<'_> {
    fn drop(&mut self) {
        self.0.send_replace(None);
    }
}

impl Follower {
    pub fn new(
        raft: Raft,
        peers: Arc<Peers>,
        majority: MajorityContact,
        paces: Arc<Paces>,
    ) -> Self {
        let (upstream, aside) = (watch::Sender::new(None), watch::Sender::new(false));
        Self { raft, peers, upstream, aside, majority, paces, upstream_lsn: Arc::default() }
    }

    /// Receives the committed log entries that the frontend `node` sends (its committed log feed),
    /// until that stream ends. Cancel safe: entries that were not stored are requested again.
    pub async fn follow(&self, node: NodeId, address: &str) -> FeedEnd {
        let _following = Following(&self.upstream);
        let ended = self.run(node, address).await;
        ended.err().unwrap_or_else(|| lost(node, "the upstream closed the stream"))
    }

    async fn run(&self, node: NodeId, address: &str) -> Result<(), FeedEnd> {
        let remote = self.peers.get(node, address).map_err(|reason| lost(node, reason))?;
        self.check_standing(node)?;
        let committed = self.position();
        let (requests, queue) = mpsc::channel(REQUESTS_QUEUED_MAX);
        let vote = self.raft.metrics().borrow_watched().vote;
        let hello = FeedHello {
            committed: committed.as_ref().map(wire::log_id_out),
            credit: CREDIT_BYTES,
            vote: Some(wire::vote_out(&vote)),
        };
        let hello = FeedRequest { request: Some(Asked::Hello(hello)) };
        requests.try_send(hello).expect("the queue is empty");
        let mut client = remote.bulk.clone();
        let arrivals = Arrivals::default();
        let mut request = remote.request(ReceiverStream::new(queue));
        request.extensions_mut().insert(arrivals.clone());
        let call = client.feed(request);
        let opened = timeout(remote.round_trips.patience(OPEN_TIMEOUT), call).await;
        let opened = opened.map_err(|_| lost(node, "it does not answer"))?;
        let parts = opened.map_err(|status| ended(node, &status))?.into_inner();
        let inlet = Inlet {
            parts,
            arrivals,
            requests,
            flow: remote.flow.clone(),
            paces: Arc::clone(&self.paces),
            round_trips: Arc::clone(&self.peers.round_trips),
            last_pulse: None,
        };
        self.take(node, address, inlet).await
    }

    /// Goes on reading while entries are stored, and then stores all that have come with one fsync.
    /// The credit limits them.
    async fn take(&self, node: NodeId, address: &str, mut inlet: Inlet) -> Result<(), FeedEnd> {
        let requests = inlet.requests.clone();
        let mut vote = None;
        let mut waiting: VecDeque<Run> = VecDeque::new();
        let mut storing = pin!(Fuse::terminated());
        loop {
            if storing.is_terminated()
                && let Some(run) = waiting.pop_front()
            {
                storing.set(self.store(node, run, &requests).fuse());
            }
            let part = tokio::select! {
                biased;
                stored = &mut storing => {
                    stored?;
                    continue;
                }
                part = inlet.next() => part.map_err(|status| ended(node, &status))?,
            };
            self.check_standing(node)?;
            match part {
                None => return Ok(()),
                Some(Part::Pulse(pulse)) => {
                    let at = Upstream {
                        node,
                        address: address.to_owned(),
                        hops: pulse.hops,
                        heard: (Instant::now(), Duration::from_millis(pulse.silence_ms)),
                    };
                    self.heard(at)?;
                    self.upstream_lsn
                        .store(pulse.applied.map_or(0, |id| id.index), Ordering::Relaxed);
                    let age_ms = pulse.majority_age_ms.unwrap_or(pulse.silence_ms);
                    self.majority.hear(Instant::now(), age_ms);
                    if let Some(newer) = vote_of(node, &pulse, TermLimit::here(&self.raft))?
                        .filter(|new| vote != Some(*new))
                    {
                        vote = Some(newer);
                        let previous = self.raft.metrics().borrow_watched().local_committed;
                        waiting.push_back(Run {
                            vote: newer,
                            previous,
                            entries: Vec::new(),
                            bytes: 0,
                        });
                    }
                }
                Some(Part::Batch(batch)) => {
                    let vote = vote.ok_or_else(|| lost(node, "entries came before a vote"))?;
                    let bytes = batch.entries.iter().map(bytes::Bytes::len).sum::<usize>();
                    let (previous, entries) = entries(node, batch, TermLimit::of(&vote))?;
                    Run { vote, previous, entries, bytes }.add_to(&mut waiting);
                }
            }
        }
    }

    async fn store(
        &self,
        node: NodeId,
        run: Run,
        requests: &mpsc::Sender<FeedRequest>,
    ) -> Result<(), FeedEnd> {
        self.append(node, run.vote, run.previous, run.entries).await?;
        if run.bytes == 0 {
            return Ok(());
        }
        let credit = FeedRequest { request: Some(Asked::Credit(run.bytes as u64)) };
        requests.send(credit).await.map_err(|_| lost(node, "the upstream is gone"))
    }

    /// Returns the last entry that this frontend knows to be committed. The feed begins after it.
    fn position(&self) -> Option<LogId> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let committed = metrics.local_committed;
        if has_defect(Defect::FeedUnchecked) {
            let end = metrics.last_log_index;
            return committed.map(|id| LogId { index: end.unwrap_or(id.index), ..id });
        }
        committed
    }

    /// Checks that this frontend may follow a feed. A voter may not, because it gets the log from
    /// its leader. It may if other frontends report that it is no longer a voter.
    fn check_standing(&self, node: NodeId) -> Result<(), FeedEnd> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let votes = metrics.membership_config.voter_ids().any(|voter| voter == metrics.id);
        if votes && !*self.aside.borrow() {
            return Err(lost(node, "a voter gets the log from its leader"));
        }
        Ok(())
    }

    /// Publishes the upstream. Fails if it is too many hops away from the leader, or has had no
    /// contact with a leader for [`SILENCE_MAX`].
    fn heard(&self, at: Upstream) -> Result<(), FeedEnd> {
        let node = at.node;
        if at.hops > HOPS_MAX {
            return Err(lost(node, format!("it is {} hops from the leader", at.hops)));
        }
        if at.heard.1 >= SILENCE_MAX {
            return Err(lost(node, "it has no contact with a leader"));
        }
        self.upstream.send_replace(Some(at));
        Ok(())
    }

    /// Passes entries to openraft as appends of the leader, and waits until they are durable.
    async fn append(
        &self,
        node: NodeId,
        vote: Vote,
        previous: Option<LogId>,
        entries: Vec<Entry>,
    ) -> Result<(), FeedEnd> {
        let last = entries.last().map(|entry| entry.log_id).or(previous);
        if last.is_some_and(|last| last.leader_id > vote.leader_id) {
            return Err(lost(node, "it sent entries of a leader that it did not announce"));
        }
        let request =
            AppendEntriesRequest { vote, prev_log_id: previous, leader_commit: last, entries };
        let response = self.raft.append_entries(request).await;
        match response.map_err(|error| FeedEnd::Stopped(error.to_string()))? {
            Ok(_) => Ok(()),
            Err(AppendError::HigherVote(vote)) => {
                Err(lost(node, format!("it does not know of the newer vote {vote} yet")))
            }
            Err(AppendError::Conflict { .. }) => {
                Err(lost(node, "its entries do not continue the log of this frontend"))
            }
        }
    }
}

fn vote_of(node: NodeId, pulse: &FeedPulse, limit: TermLimit) -> Result<Option<Vote>, FeedEnd> {
    let Some(vote) = pulse.vote else { return Ok(None) };
    let vote = wire::vote_in(Some(vote), limit).map_err(|error| lost(node, error))?;
    // openraft accepts appends only from a leader, whose vote is committed.
    Ok(Some(vote).filter(|vote| vote.committed))
}

fn entries(
    node: NodeId,
    batch: FeedBatch,
    limit: TermLimit,
) -> Result<(Option<LogId>, Vec<Entry>), FeedEnd> {
    let entries: Result<Vec<_>, _> = batch.entries.iter().map(decode_entry).collect();
    let entries = entries.map_err(|error| lost(node, error))?;
    let previous = wire::log_id_in(batch.previous, limit).map_err(|error| lost(node, error))?;
    let first = previous.map_or(0, |last| last.index + 1);
    for (due, entry) in (first..).zip(&entries) {
        let found = entry.log_id.index;
        if found != due {
            return Err(lost(node, format!("it sent entry {found} instead of {due}")));
        }
    }
    Ok((previous, entries))
}

fn lost(node: NodeId, reason: impl ToString) -> FeedEnd {
    FeedEnd::Lost { node, reason: reason.to_string() }
}

fn ended(node: NodeId, status: &Status) -> FeedEnd {
    match status.code() {
        Code::DataLoss => FeedEnd::Diverged { node, reason: status.message().to_owned() },
        _ => lost(node, status.message()),
    }
}
