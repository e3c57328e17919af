//! Confirms the LSN of linearizable reads in one round trip, and without a clock.
//!
//! After the reads have begun, the leader states its committed LSN, and a majority states that it
//! still has that leader's vote. The order of these answers does not matter, so the reading
//! frontend asks for them together. docs/internals/reliability.md has the proof.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::Fuse;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Response, Status};

use super::canvass::Canvass;
use super::{is_majority, read_state};
use crate::faults::{Repair, lacks};
use crate::proto::peer::{
    AppendRequest, AttestReply, AttestRequest, Lead, ReadIndexRequest, Voters,
};
use crate::raft::contact::MajorityContact;
use crate::raft::fence::Fence;
use crate::raft::lease::Lease;
use crate::raft::network::{Peers, Remote};
use crate::raft::service::stopped;
use crate::raft::terms::TermLimit;
use crate::raft::{Raft, wire};
use crate::types::{Lsn, NodeId, Vote};

/// Time limit of one call. It allows two of the longest round trips, and a new connection.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// The time for which the voters may answer later than the leader, beside half of its round trip.
const VOTERS_LATE: Duration = Duration::from_millis(10);

/// Asks the other frontends, and answers them.
pub(in crate::raft) struct Quorum {
    raft: Raft,
    pub peers: Arc<Peers>,
    fence: Fence,
    lease: Arc<Lease>,
    majority: MajorityContact,
    canvass: Canvass,
}

/// The state of this frontend at one instant. Published metrics could show a replaced vote.
struct Own {
    vote: Vote,
    voters: Vec<BTreeSet<NodeId>>,
    /// The committed LSN of a leader. Only a committed entry of its own term shows a leader which
    /// entries are committed.
    committed: Option<Lsn>,
}

/// The statement of a leader, which a majority must back.
struct Claim {
    vote: Vote,
    voters: Vec<BTreeSet<NodeId>>,
    committed: Lsn,
}

impl Claim {
    fn of(vote: Vote, lead: Lead) -> Option<Self> {
        let voters = lead.voters.into_iter().map(|set| set.nodes.into_iter().map(NodeId).collect());
        let claim = Self { vote, voters: voters.collect(), committed: Lsn(lead.committed_lsn) };
        (!claim.voters.is_empty()).then_some(claim)
    }

    fn is_backed(&self, votes: &BTreeMap<NodeId, Vote>) -> bool {
        let backers = votes.iter().filter(|(_, vote)| **vote == self.vote).map(|(node, _)| *node);
        is_majority(&backers.collect(), &self.voters) || lacks(Repair::ConfirmedReads)
    }
}

impl Quorum {
    pub fn new(
        raft: &Raft,
        peers: &Arc<Peers>,
        fence: &Fence,
        lease: &Arc<Lease>,
        majority: &MajorityContact,
    ) -> Arc<Self> {
        Arc::new(Self {
            raft: raft.clone(),
            peers: Arc::clone(peers),
            fence: fence.clone(),
            lease: Arc::clone(lease),
            majority: majority.clone(),
            canvass: Canvass::default(),
        })
    }

    /// Returns the LSN for the reads that have begun on this frontend.
    pub async fn confirm(&self, leader: NodeId) -> Result<Lsn, Status> {
        let id = *self.raft.node_id();
        if leader == id {
            return self.confirm_as_leader(None).await;
        }
        let own = self.own().await?;
        if is_majority(&[leader, id].into(), &own.voters) {
            return self.leave_to(leader, own.vote).await;
        }
        self.ask_all(leader, own).await
    }

    /// Returns the LSN for the reads of `sender`, which had `vote` after they began.
    pub async fn confirm_for(&self, sender: NodeId, vote: Vote) -> Result<Lsn, Status> {
        self.confirm_as_leader(Some((sender, vote))).await
    }

    /// Answers another frontend's question.
    pub async fn attest(&self) -> Result<AttestReply, Status> {
        let Own { vote, voters, committed } = self.own().await?;
        let sets = voters.iter().map(|set| Voters { nodes: set.iter().map(|id| id.0).collect() });
        Ok(AttestReply {
            vote: self.fence.is_admitted().then(|| wire::vote_out(&vote)),
            lead: committed.map(|lsn| Lead { committed_lsn: lsn.0, voters: sets.collect() }),
        })
    }

    async fn own(&self) -> Result<Own, Status> {
        read_state(&self.raft, |state| {
            let vote = *state.vote_ref();
            let committed = state.local_committed().filter(|id| id.leader_id == vote.leader_id);
            Own {
                vote,
                voters: state.membership_state.effective().get_joint_config().clone(),
                committed: committed
                    .filter(|_| state.server_state.is_leader())
                    .map(|id| Lsn(id.index)),
            }
        })
        .await
    }

    async fn confirm_as_leader(&self, reader: Option<(NodeId, Vote)>) -> Result<Lsn, Status> {
        let Own { vote, voters, committed } = self.own().await?;
        let committed =
            committed.ok_or_else(|| stopped("this frontend has not committed as the leader"))?;
        let mut backers = BTreeSet::from([*self.raft.node_id()]);
        if let Some((reader, its_vote)) = reader
            && its_vote == vote
        {
            backers.insert(reader);
        }

        let is_backer = |node: NodeId| async move { self.vote_of(node, vote).await == Some(vote) };
        let is_backed = lacks(Repair::ConfirmedReads)
            || self.canvass.finds_majority(&voters, backers, is_backer).await;
        if is_backed { Ok(committed) } else { Err(stopped("no majority backs this leader")) }
    }

    /// Asks the leader and the voters at once. The leader may reach voters that this frontend does
    /// not reach or know, so it gets the whole task if their answers are late.
    async fn ask_all(&self, leader: NodeId, own: Own) -> Result<Lsn, Status> {
        let began = Instant::now();
        let id = *self.raft.node_id();
        let mut votes = BTreeMap::from_iter(self.fence.is_admitted().then_some((id, own.vote)));
        let mut asked = BTreeSet::from_iter(own.voters.iter().flatten().copied().chain([leader]));
        asked.remove(&id);
        let mut answers: FuturesUnordered<_> =
            asked.into_iter().map(|node| async move { (node, self.ask(node).await) }).collect();
        let mut claim = None;
        let mut by_leader = std::pin::pin!(Fuse::terminated());
        loop {
            let (node, answer) = tokio::select! {
                biased;
                Some(answered) = answers.next() => answered,
                confirmed = &mut by_leader => return confirmed,
            };
            let AttestReply { vote, lead } = answer.unwrap_or_default();
            let vote = wire::vote_in(vote, TermLimit::of(&own.vote)).ok();
            votes.extend(vote.map(|vote| (node, vote)));
            if node == leader {
                claim = vote.zip(lead).and_then(|(vote, lead)| Claim::of(vote, lead));
                if claim.is_none() {
                    return self.leave_to(leader, own.vote).await;
                }
                let late = sleep(began.elapsed() / 2 + VOTERS_LATE);
                by_leader.set(late.then(move |()| self.leave_to(leader, own.vote)).fuse());
            }
            if let Some(claim) = claim.as_ref().filter(|claim| claim.is_backed(&votes)) {
                return Ok(claim.committed);
            }
        }
    }

    /// Lets the leader find the majority, in which this frontend's vote counts.
    async fn leave_to(&self, leader: NodeId, vote: Vote) -> Result<Lsn, Status> {
        let remote = self.remote(leader)?;
        let request = remote.request(ReadIndexRequest { vote: Some(wire::vote_out(&vote)) });
        let mut client = remote.control.clone();
        Ok(Lsn(detached(&remote, async move { client.read_index(request).await }).await?.lsn))
    }

    async fn ask(&self, node: NodeId) -> Result<AttestReply, Status> {
        let remote = self.remote(node)?;
        let request = remote.request(AttestRequest {});
        let mut client = remote.votes.clone();
        detached(&remote, async move { client.attest(request).await }).await
    }

    /// Returns the vote of a voter, for the leader with the vote `own`.
    async fn vote_of(&self, node: NodeId, own: Vote) -> Option<Vote> {
        match self.ask(node).await {
            Ok(AttestReply { vote: vote @ Some(_), .. }) => {
                wire::vote_in(vote, TermLimit::of(&own)).ok()
            }
            Ok(_) => self.beat(node, own).await.map(|()| own),
            Err(_) => None,
        }
    }

    /// Sends a heartbeat to a voter that has just started. The voter accepts it only if it has no
    /// later vote, and still has the entries that it has acknowledged.
    async fn beat(&self, node: NodeId, vote: Vote) -> Option<()> {
        let remote = self.remote(node).ok().filter(|_| !self.lease.is_silent())?;
        let matched = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            *metrics.replication.as_ref().filter(|_| metrics.vote == vote)?.get(&node)?
        };
        let request = remote.request(AppendRequest {
            vote: Some(wire::vote_out(&vote)),
            previous: matched.as_ref().map(wire::log_id_out),
            majority_age_ms: Some(self.majority.age_ms()),
            ..AppendRequest::default()
        });
        let mut client = remote.control.clone();
        let reply = detached(&remote, async move { client.heartbeat(request).await }).await.ok()?;
        wire::appended_in(reply, TermLimit::of(&vote)).ok()?.ok().map(drop)
    }

    fn remote(&self, node: NodeId) -> Result<Arc<Remote>, Status> {
        self.peers.member(node).map_err(Status::unavailable)
    }
}

/// Lets a call run to its end, even if a majority has answered first. HTTP/2 closes a connection on
/// which many calls are cancelled.
async fn detached<T: Send + 'static>(
    remote: &Remote,
    call: impl Future<Output = Result<Response<T>, Status>> + Send + 'static,
) -> Result<T, Status> {
    let place = Arc::clone(&remote.read_calls).acquire_owned().await.map_err(stopped)?;
    let limit = remote.round_trips.patience(CALL_TIMEOUT);
    let ended = tokio::spawn(timeout(limit, call).inspect(move |_| drop(place)));
    ended.await.map_err(stopped)?.map_err(stopped)?.map(Response::into_inner)
}
