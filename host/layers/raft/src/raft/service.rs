//! The gRPC service for the other frontends. Every handler checks the call's route first.
//!
//! A follower grants its leader a lease: for some time after each message from the leader, it votes
//! for no other candidate. After a restart, this frontend no longer knows whether it has granted a
//! lease. It therefore grants no vote for the duration of one lease after its start. Votes for a
//! leadership transfer are excepted, because the old leader gives up its lease. No vote at all is
//! granted before the frontend is admitted, and none if the voter or the candidate has lost entries
//! that it had acknowledged (see `fence`).
//!
//! A voter that has just voted grants no pre-vote until its disk has had time for that election.

use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::raft::{AppendEntriesRequest, AppendError, VoteRequest, VoteResponse};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Response, Status, Streaming};

use super::contact::MajorityContact;
use super::feed::Feeds;
use super::fence::Fence;
use super::forward::Confirmed;
use super::leadership::Leadership;
use super::lease::{Lease, Standing};
use super::pace::MEASURED_BYTES_MIN;
use super::proposer::Queue;
use super::read_index::Quorum;
use super::receipts::{Arrivals, Flow};
use super::route::RouteCheck;
use super::snapshot::Receiver;
use super::terms::TermLimit;
use super::turns::Table;
use super::wire::WireError;
use super::{Raft, forward, wire};
use crate::faults::{Repair, lacks};
use crate::proto::peer::peer_server::{Peer, PeerServer};
use crate::proto::peer::votes_server::Votes;
use crate::proto::peer::{
    AppendReply, AppendRequest, AttestReply, AttestRequest, FeedPart, FeedRequest, ForwardReply,
    ForwardRequest, ReadIndexReply, ReadIndexRequest, SnapshotPart, SnapshotReply,
    TransferLeaderReply, TransferLeaderRequest, TurnReply, TurnRequest, VoteReply,
    VoteRequest as VoteMessage,
};
use crate::proto::release_0_6;
use crate::storage::Log;
use crate::types::{LogId, NodeId, TypeConfig, Vote};

/// Longest time that openraft may take on this frontend to answer a heartbeat. The leader gives up
/// the call earlier. The time is long because the answer waits for the disk.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time after which a heartbeat is answered without openraft, if that is possible.
const HEARTBEAT_PATIENCE: Duration = Duration::from_millis(20);

/// The gRPC service that the other frontends call.
pub type PeerService = PeerServer<Service>;

/// Handles the calls of the other frontends.
#[derive(Clone)]
pub struct Service {
    pub(super) raft: Raft,
    pub(super) route: Arc<RouteCheck>,
    pub(super) queue: Arc<Queue>,
    pub(super) leadership: watch::Receiver<Leadership>,
    pub(super) confirmed: Option<Confirmed>,
    pub(super) receiver: Arc<Receiver>,
    pub(super) feeds: Arc<Feeds>,
    pub(super) lease: Arc<Lease>,
    /// The time from which on this frontend grants votes. Before, it votes only for the successor
    /// in a leadership transfer.
    pub(super) votes_from: Instant,
    /// The last heartbeat that this frontend could answer.
    pub(super) heard: LeaderContact,
    pub(super) majority: MajorityContact,
    pub(super) fence: Fence,
    pub(super) quorum: Arc<Quorum>,
    pub(super) turns: Arc<Table>,
}

/// The arrival time of the last heartbeat from a leader. Clones share it.
#[derive(Clone, Default)]
pub(super) struct LeaderContact {
    at: Arc<Mutex<Option<Instant>>>,
}

impl LeaderContact {
    /// Records a heartbeat that arrived at `at`.
    fn note(&self, at: Instant) {
        let mut last = self.at.lock();
        *last = Some(at).max(*last);
    }

    /// Returns the time since the last heartbeat from a leader, or `None` before the first one.
    pub fn age(&self) -> Option<Duration> {
        self.at.lock().map(|at| at.elapsed())
    }
}

type Replies<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

fn unusable(error: WireError) -> Status {
    crate::logging::warn!("refused a message of another frontend: {error}");
    Status::invalid_argument(error.to_string())
}

/// Checks that a message contains the vote of its own sender. A leader's vote is `committed`, a
/// candidate's is not.
fn check_vote(vote: &Vote, sender: NodeId, committed: bool) -> Result<(), Status> {
    if (vote.leader_id.node_id, vote.committed) == (sender, committed) {
        return Ok(());
    }
    Err(Status::invalid_argument(format!("frontend {sender} sent {vote}, which is not its vote")))
}

pub(super) fn stopped(error: impl ToString) -> Status {
    Status::unavailable(error.to_string())
}

/// Decodes and checks an append of a leader.
fn append_in(
    raft: &Raft,
    sender: NodeId,
    request: AppendRequest,
) -> Result<AppendEntriesRequest<TypeConfig>, Status> {
    let request = wire::append_in(request, TermLimit::here(raft)).map_err(unusable)?;
    check_vote(&request.vote, sender, true)?;
    Ok(request)
}

/// Fails if the log's disk hangs. The leader must not count on a voter that stores no entries.
async fn check_disk(log: &Log) -> Result<(), Status> {
    if lacks(Repair::PromptHeartbeats) {
        let last = log.positions().last;
        while log.durable() < last.min(log.positions().last) && !log.speed().hangs() {
            sleep(HEARTBEAT_PATIENCE).await;
        }
    }
    if log.speed().hangs() {
        return Err(Status::deadline_exceeded("the log's disk does not answer"));
    }
    Ok(())
}

impl Service {
    /// Checks that this frontend may vote and stand for election.
    fn check_admitted(&self) -> Result<(), Status> {
        if self.fence.is_admitted() {
            return Ok(());
        }
        Err(Status::unavailable(
            "this frontend does not vote: its log lacks entries, or it has not yet asked the \
             others whether the log is complete",
        ))
    }

    /// Decodes and checks a request for a vote or a pre-vote. Fails while this frontend must not
    /// vote: before it is admitted and, except for a leadership transfer, for one lease after its
    /// start. Also fails if this frontend or the candidate has lost acknowledged entries.
    fn ballot(&self, request: Request<VoteMessage>) -> Result<VoteRequest<TypeConfig>, Status> {
        let sender = self.route.check(request.metadata())?;
        let request = request.into_inner();
        let (limit, is_transfer) = (TermLimit::here(&self.raft), request.leadership_transfer);
        let known = wire::acknowledged_in(&request.acknowledged, limit).map_err(unusable)?;
        let vote = wire::vote_request_in(request, limit).map_err(unusable)?;
        check_vote(&vote.vote, sender, false)?;
        self.fence.hear(known);
        self.check_admitted()?;
        self.fence.check_candidate(sender, vote.last_log_id).map_err(|lost| {
            Status::failed_precondition(format!("frontend {sender} gets no vote: {lost}"))
        })?;
        let wait = self.votes_from.saturating_duration_since(Instant::now());
        if is_transfer || wait.is_zero() {
            Ok(vote)
        } else {
            Err(Status::unavailable(format!(
                "this frontend has just started and votes in {} ms",
                wait.as_millis() + 1
            )))
        }
    }

    async fn has_lease(&self) -> Result<bool, Status> {
        Ok(self.lease.holds(&Standing::read(&self.raft).await?))
    }

    /// Votes although openraft's own lease, which is longer, has not ended.
    async fn vote_freely(
        &self,
        request: VoteRequest<TypeConfig>,
    ) -> Result<VoteResponse<TypeConfig>, Status> {
        // openraft ignores the lease of a leader that has handed over.
        let leadership_transfer_from = Some(Standing::read(&self.raft).await?.vote);
        self.raft.vote(VoteRequest { leadership_transfer_from, ..request }).await.map_err(stopped)
    }

    /// Returns the answer that a request for a vote would get, and changes nothing.
    async fn would_vote(
        &self,
        request: &VoteRequest<TypeConfig>,
    ) -> Result<VoteResponse<TypeConfig>, Status> {
        let VoteResponse { vote, last_log_id, .. } =
            self.raft.pre_vote(request.clone()).await.map_err(stopped)?;
        let is_current = request.last_log_id >= last_log_id && request.vote >= vote;
        let standing = Standing::read(&self.raft).await?;
        // A voter with a longer log refuses this candidate, which may then wait in vain for its
        // election. Each candidate that yields so is followed by a better one, so this ends.
        let is_candidate = vote.leader_id.node_id == *self.raft.node_id();
        let yields = is_candidate && request.last_log_id > last_log_id;
        let disturbs = request.vote != vote && self.lease.is_electing(&standing) && !yields;
        let is_shunned = self.lease.shuns(request.vote.leader_id.node_id);
        let is_free = !disturbs && !is_shunned && !self.lease.holds(&standing);
        Ok(VoteResponse::new(vote, last_log_id, is_current && is_free))
    }

    /// Returns whether the answer to a heartbeat is known while openraft waits for room in the
    /// log's queue. The answer only says that this frontend has granted no later vote, and has
    /// `previous` on its disk. The log gets each vote before it is granted.
    fn can_vouch(&self, vote: Vote, previous: Option<LogId>) -> bool {
        let log = &self.lease.paces.log;
        log.positions().vote <= Some(vote)
            && log.durable() >= previous
            && !log.speed().hangs()
            && !lacks(Repair::PromptHeartbeats)
    }
}

#[tonic::async_trait]
impl Votes for Service {
    async fn attest(
        &self,
        request: Request<AttestRequest>,
    ) -> Result<Response<AttestReply>, Status> {
        self.route.check(request.metadata())?;
        self.quorum.attest().await.map(Response::new)
    }
}

/// Starts the look for a crash of the leader when its stream of entries is dropped.
struct StreamEndWatch(Arc<Lease>);

impl Drop for StreamEndWatch {
    fn drop(&mut self) {
        self.0.stream_ended.notify_one();
    }
}

#[tonic::async_trait]
impl Peer for Service {
    type AppendStream = Replies<AppendReply>;
    type ForwardStream = Replies<ForwardReply>;
    type InstallSnapshotStream = Replies<SnapshotReply>;
    type FeedStream = Replies<FeedPart>;

    async fn append(
        &self,
        request: Request<Streaming<AppendRequest>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let sender = self.route.check(request.metadata())?;
        // openraft takes a stream without errors. The first error therefore ends the stream, and
        // requests before it are still answered.
        let raft = self.raft.clone();
        let arrivals = Arrivals::of(&request);
        let counted = arrivals.clone();
        let paces = Arc::clone(&self.lease.paces);
        let requests = tokio_stream::StreamExt::map_while(request.into_inner(), move |request| {
            paces.note_message(counted.take_message(0));
            request
                .and_then(|request| append_in(&raft, sender, request))
                .map_err(|status| crate::logging::debug!(%status, "an append stream ended"))
                .ok()
        });
        // openraft drops the requests after the last one, or unread if the broken connection drops
        // the replies first. So only the drop tells of each end of the stream.
        let watch = StreamEndWatch(Arc::clone(&self.lease));
        let end = stream::poll_fn(move |_| {
            let _lives_with_the_requests = &watch;
            Poll::Ready(None)
        });
        let replies = self.raft.stream_append(requests.chain(end));
        let replies = replies.map(|reply| reply.map(wire::appended_out).map_err(stopped));
        Ok(Response::new(Box::pin(arrivals.among(replies, self.lease.paces.inflow.clone()))))
    }

    async fn heartbeat(
        &self,
        request: Request<AppendRequest>,
    ) -> Result<Response<AppendReply>, Status> {
        let sender = self.route.check(request.metadata())?;
        let request = request.into_inner();
        let limit = TermLimit::here(&self.raft);
        let known = wire::acknowledged_in(&request.acknowledged, limit).map_err(unusable)?;
        let (majority, age_ms) = (self.majority.clone(), request.majority_age_ms.unwrap_or(0));
        let request = append_in(&self.raft, sender, request)?;
        let arrived = Instant::now();
        self.lease.note_heartbeat(sender);
        let (previous, last) =
            (request.prev_log_id, request.entries.last().map(|entry| entry.log_id));
        let (raft, heard, fence) = (self.raft.clone(), self.heard.clone(), self.fence.clone());
        let (vote, log) = (request.vote, self.lease.paces.log.clone());
        // The leader may give up the call, which drops this handler. On a slow disk the reply takes
        // longer, but shows that this frontend follows a leader.
        let mut answered = tokio::spawn(async move {
            let response = timeout(HEARTBEAT_TIMEOUT, raft.append_entries(request)).await;
            let response = response
                .map_err(|_elapsed| Status::deadline_exceeded("the log's disk does not answer"))?
                .map_err(stopped)?;
            if matches!(response, Err(AppendError::HigherVote(_))) {
                return Ok(response);
            }
            check_disk(&log).await?;
            heard.note(arrived);
            majority.hear(arrived, age_ms);
            fence.hear(known);
            Ok::<_, Status>(response)
        });
        let response = match timeout(HEARTBEAT_PATIENCE, &mut answered).await {
            Ok(response) => response.map_err(stopped)??,
            Err(_elapsed) if last.is_none() && self.can_vouch(vote, previous) => {
                self.heard.note(arrived);
                self.majority.hear(arrived, age_ms);
                Ok(previous)
            }
            Err(_elapsed) => answered.await.map_err(stopped)??,
        };
        Ok(Response::new(wire::appended_out(response)))
    }

    async fn pre_vote(&self, request: Request<VoteMessage>) -> Result<Response<VoteReply>, Status> {
        let request = self.ballot(request)?;
        // The candidate can be reached. If this frontend leads and pauses after failed calls to it,
        // it sends entries again at once.
        let candidate = request.vote.leader_id.node_id;
        self.raft.trigger().reset_backoff([candidate]).await.map_err(stopped)?;
        self.lease.petitioners.note(candidate);
        let response = self.would_vote(&request).await?;
        if response.vote_granted {
            self.lease.note_promise(request.vote.leader_id.term);
        }
        Ok(Response::new(wire::voted_out(&response, &self.fence.known())))
    }

    async fn vote(&self, request: Request<VoteMessage>) -> Result<Response<VoteReply>, Status> {
        let is_transfer = request.get_ref().leadership_transfer;
        let request = self.ballot(request)?;
        let is_promised = self.lease.has_promised(request.vote.leader_id.term);
        let response = if is_transfer || is_promised || !self.has_lease().await? {
            self.vote_freely(request).await?
        } else {
            VoteResponse { vote_granted: false, ..self.would_vote(&request).await? }
        };
        Ok(Response::new(wire::voted_out(&response, &self.fence.known())))
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderReply>, Status> {
        let sender = self.route.check(request.metadata())?;
        let limit = TermLimit::here(&self.raft);
        let request = wire::transfer_in(request.into_inner(), limit).map_err(unusable)?;
        check_vote(request.from_leader(), sender, true)?;
        self.check_admitted()?;
        if request.to_node_id() == self.raft.node_id() {
            self.lease.note_succession(request.from_leader(), request.last_log_id().copied());
        }
        self.lease.note_handover(request.from_leader());
        let response = self.raft.handle_transfer_leader(request).await.map_err(stopped)?;
        Ok(Response::new(wire::transferred_out(response)))
    }

    async fn forward(
        &self,
        request: Request<Streaming<ForwardRequest>>,
    ) -> Result<Response<Self::ForwardStream>, Status> {
        self.route.check(request.metadata())?;
        let (queue, leadership) = (self.queue.clone(), self.leadership.clone());
        let confirmed = self.confirmed.clone();
        let arrivals = Arrivals::of(&request);
        let replies = forward::serve(request.into_inner(), queue, leadership, confirmed);
        Ok(Response::new(Box::pin(arrivals.among(replies, Flow::default()))))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<SnapshotPart>>,
    ) -> Result<Response<Self::InstallSnapshotStream>, Status> {
        let sender = self.route.check(request.metadata())?;
        let arrivals = Arrivals::of(&request);
        let counted = arrivals.clone();
        let paces = Arc::clone(&self.lease.paces);
        // Chunks follow each other without a pause, so small ones are measured together.
        let messages = request
            .into_inner()
            .inspect(move |_| paces.note_message(counted.take_message(MEASURED_BYTES_MIN)));
        let replies = self.receiver.serve(sender, messages.boxed());
        let replies = arrivals.among(replies, self.lease.paces.inflow.clone());
        Ok(release_0_6::snapshot_replies_out(replies.boxed()))
    }

    async fn read_index(
        &self,
        request: Request<ReadIndexRequest>,
    ) -> Result<Response<ReadIndexReply>, Status> {
        let sender = self.route.check(request.metadata())?;
        let vote = wire::vote_in(request.into_inner().vote, TermLimit::here(&self.raft));
        let lsn = self.quorum.confirm_for(sender, vote.map_err(unusable)?).await?.0;
        Ok(Response::new(ReadIndexReply { lsn }))
    }

    async fn turn(&self, request: Request<TurnRequest>) -> Result<Response<TurnReply>, Status> {
        let sender = self.route.check(request.metadata())?;
        if !self.leadership.borrow().is_leader {
            return Err(Status::unavailable("this frontend does not lead"));
        }
        self.turns.answer(sender, request.into_inner()).await.map(Response::new)
    }

    async fn feed(
        &self,
        request: Request<Streaming<FeedRequest>>,
    ) -> Result<Response<Self::FeedStream>, Status> {
        let subscriber = self.route.check(request.metadata())?;
        let parts = self.feeds.serve(subscriber, request.into_inner())?;
        Ok(Response::new(Box::pin(parts)))
    }
}
