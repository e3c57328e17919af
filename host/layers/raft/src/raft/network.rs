//! Sends openraft's messages to the other frontends over gRPC.
//!
//! Each peer has three connections. Log entries go through one stream on the bulk connection (see
//! [`append`]). Heartbeats, votes and leadership transfers are single calls on the control
//! connection, so that log entries cannot delay them. Snapshots have a connection of their own (see
//! [`snapshot`](super::snapshot)). A peer that cannot be called is reported as `Unreachable`, which
//! makes openraft pause before the next attempt. A failed call never counts as a reply.

mod append;
mod call_error;
mod early_vote;
mod granted;
mod peers;
mod shortcut;
mod transport;
mod watchdog;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{BoxStream, FuturesUnordered};
use futures_util::{Stream, StreamExt};
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use parking_lot::Mutex;
pub use peers::{MESSAGE_BYTES_MAX, server};
pub(super) use peers::{Peers, Remote};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Response, Status};
pub use transport::{Called, Dial, GrpcChannel, SecureTcp, Tcp, Transport};

use self::early_vote::Ends;
use self::shortcut::Shortcut;
use super::config::PRE_VOTE_TIMEOUT;
use super::contact::MajorityContact;
use super::fence::Fence;
use super::lease::Lease;
use super::pace::Paces;
use super::snapshot::{self, Handle, Snapshot, Transfer};
use super::terms::TermLimit;
use super::wire::{self, WireError};
use crate::proto::peer::{AppendReply, AppendRequest, VoteReply};
use crate::storage::Log;
use crate::types::{NodeId, Peer, TypeConfig, Vote};

pub(super) type Error = RPCError<TypeConfig>;

/// Creates a [`Sender`] for each peer when openraft asks for one.
#[derive(Clone)]
pub(super) struct Network {
    pub own: NodeId,
    pub peers: Arc<Peers>,
    pub transfer: Arc<Transfer>,
    pub fence: Fence,
    pub majority: MajorityContact,
    pub lease: Arc<Lease>,
    pub log: Log,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Sender;

    async fn new_client(&mut self, target: NodeId, node: &Peer) -> Sender {
        self.sender(target, node, Purpose::Replicate)
    }

    async fn new_heartbeat_client(&mut self, target: NodeId, node: &Peer) -> Sender {
        self.sender(target, node, Purpose::Heartbeat)
    }
}

impl Network {
    pub fn new(
        own: NodeId,
        peers: &Arc<Peers>,
        transfer: &Arc<Transfer>,
        fence: &Fence,
        log: &Log,
    ) -> Self {
        let (peers, transfer) = (Arc::clone(peers), Arc::clone(transfer));
        let majority = MajorityContact::default();
        let paces = Arc::new(Paces::new(log.clone(), Arc::clone(&peers.round_trips)));
        let lease = Arc::new(Lease::new(Arc::clone(&peers.round_trips), paces));
        Self { own, peers, transfer, fence: fence.clone(), majority, lease, log: log.clone() }
    }

    fn sender(&self, target: NodeId, node: &Peer, purpose: Purpose) -> Sender {
        let (own, peers) = (self.own, self.peers.clone());
        let (address, transfer) = (node.address.clone(), self.transfer.clone());
        let (fence, log) = (self.fence.clone(), self.log.clone());
        let (majority, lease) = (self.majority.clone(), self.lease.clone());
        Sender { own, target, address, peers, purpose, transfer, fence, majority, lease, log }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Replicate,
    Heartbeat,
}

/// Sends openraft's messages to one peer.
pub(super) struct Sender {
    own: NodeId,
    target: NodeId,
    /// The peer's address when openraft requested this sender. It may be outdated, because openraft
    /// keeps the sender when the membership gets a new address for the peer.
    address: String,
    peers: Arc<Peers>,
    purpose: Purpose,
    transfer: Arc<Transfer>,
    fence: Fence,
    majority: MajorityContact,
    lease: Arc<Lease>,
    log: Log,
}

impl Sender {
    fn ends(&self) -> Ends {
        Ends { own: self.own, peer: self.target }
    }

    fn remote(&self) -> Result<Arc<Remote>, Error> {
        let remote = self.peers.get(self.target, &self.address);
        remote.map_err(|reason| Error::Unreachable(Unreachable::from_string(reason)))
    }

    /// Waits for the reply to a call, at most for `limit`, which comes from openraft.
    async fn call<T>(
        &self,
        action: RPCTypes,
        limit: Duration,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, Error> {
        match timeout(limit, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(failed(&status)),
            Err(_elapsed) => {
                let (id, target) = (self.own, self.target);
                Err(Error::Timeout(Timeout { action, id, target, timeout: limit }))
            }
        }
    }

    /// Sends a heartbeat, and again after each interval until a reply comes. openraft sends the
    /// next one only then, so a distant follower would hear too little. A reply to any copy shows
    /// what one to the first would.
    async fn beat(
        &self,
        remote: &Remote,
        heartbeat: AppendRequest,
    ) -> Result<Response<AppendReply>, Status> {
        let mut copies = FuturesUnordered::new();
        let interval = self.lease.round_trips.heartbeat();
        loop {
            if !self.lease.is_silent() {
                let majority_age_ms = Some(self.majority.age_ms());
                let copy = remote.request(AppendRequest { majority_age_ms, ..heartbeat.clone() });
                let mut client = remote.control.clone();
                copies.push(async move { client.heartbeat(copy).await });
            }
            tokio::select! {
                biased;
                Some(reply) = copies.next() => return reply,
                () = sleep(interval) => {}
            }
        }
    }

    /// Converts the reply to a request for a vote or a pre-vote. Records the acknowledged entries
    /// that the voter knows.
    fn voted(
        &self,
        request: &VoteRequest<TypeConfig>,
        reply: VoteReply,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        let limit = TermLimit::of(&request.vote);
        let known = wire::acknowledged_in(&reply.acknowledged, limit).map_err(unusable)?;
        self.fence.hear(known);
        wire::voted_in(reply, limit).map_err(unusable)
    }
}

/// Converts a gRPC error. openraft pauses before the next call after `Unreachable`, but not after
/// `Network`, which stands for a call that broke off.
pub(super) fn failed(status: &Status) -> Error {
    let reason = status.message();
    match status.code() {
        Code::Cancelled | Code::DeadlineExceeded => {
            Error::Network(NetworkError::from_string(reason))
        }
        _ => Error::Unreachable(Unreachable::from_string(reason)),
    }
}

/// Reports an invalid reply as `Unreachable`, so that openraft pauses before the next call.
fn unusable(error: WireError) -> Error {
    crate::logging::warn!("ignored an invalid reply of another frontend: {error}");
    Error::Unreachable(Unreachable::from_string(error))
}

impl RaftNetworkV2<TypeConfig> for Sender {
    type SnapshotData = Handle;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, Error> {
        let remote = self.remote()?;
        let acknowledged = self.fence.entries_for(self.target, &rpc);
        let call = self.beat(&remote, wire::heartbeat_out(&rpc, &acknowledged));
        let reply = self.call(RPCTypes::AppendEntries, option.hard_ttl(), call).await?;
        let reply = wire::appended_in(reply, TermLimit::of(&rpc.vote)).map_err(unusable)?;
        self.fence.check_reply(self.target, self.ends().in_append(reply))
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, Error>>, Error>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        match self.purpose {
            Purpose::Heartbeat => stream_append_sequential(self, input, option),
            Purpose::Replicate => Box::pin(async move {
                self.lease.hold_back_entries().await;
                let shortcut = Arc::new(Shortcut {
                    target: self.target,
                    remote: self.remote()?,
                    transfer: self.transfer.clone(),
                    fence: self.fence.clone(),
                    log: self.log.clone(),
                    peers: self.peers.clone(),
                    lease: self.lease.clone(),
                    chosen: Mutex::default(),
                    given_up: Notify::new(),
                });
                let requests = Arc::clone(&shortcut).requests(input);
                let remote = Arc::clone(&shortcut.remote);
                let replies = append::open(&shortcut.remote, requests, self.transfer.holds.clone());
                let replies = replies.await.inspect_err(|error| remote.note_failure(error))?;
                let (fence, ends) = (self.fence.clone(), self.ends());
                let checked =
                    replies.map(move |reply| fence.check_reply(ends.peer, ends.in_append(reply?)));
                let checked = checked.inspect(move |reply| match reply {
                    Ok(Ok(_)) => *remote.replication_failure.lock() = None,
                    Ok(Err(_conflict)) => {}
                    Err(error) => remote.note_failure(error),
                });
                Ok(shortcut.replies(checked) as BoxStream<'s, _>)
            }),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        let remote = self.remote()?;
        let mut client = remote.control.clone();
        let request = wire::vote_request_out(&rpc, option.hard_ttl(), &self.fence.known());
        let call = client.vote(remote.request(request));
        let reply = self.call(RPCTypes::Vote, option.hard_ttl(), call).await?;
        let mut response = self.voted(&rpc, reply)?;
        self.ends().disown(&mut response.vote, rpc.vote.leader_id.term + 1);
        remote.granted.note(&response);
        Ok(response)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Error> {
        let remote = self.remote()?;
        let mut client = remote.control.clone();
        let request = wire::vote_request_out(&rpc, option.hard_ttl(), &self.fence.known());
        let (began, call) = (Instant::now(), client.pre_vote(remote.request(request)));
        let reply =
            self.call(RPCTypes::Vote, option.hard_ttl().min(PRE_VOTE_TIMEOUT), call).await?;
        // Without a leader there are no probes.
        self.lease.round_trips.note(self.target, began.elapsed());
        let mut response = self.voted(&rpc, reply)?;
        self.ends().disown(&mut response.vote, rpc.vote.leader_id.term);
        Ok(response)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let remote = self.remote()?;
        let sent = snapshot::send(&remote, &self.transfer, vote, snapshot.snapshot, cancel);
        let mut response = sent.await.inspect_err(|error| remote.note_failure(error))?;
        self.ends().disown(&mut response.vote, vote.leader_id.term + 1);
        Ok(response)
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Error> {
        self.lease.note_handover(req.from_leader());
        self.lease.successors.note_chosen(*req.to_node_id(), req.from_leader().leader_id.term);
        let remote = self.remote()?;
        let mut client = remote.control.clone();
        let call = client.transfer_leader(remote.request(wire::transfer_out(&req)));
        let reply = self.call(RPCTypes::TransferLeader, option.hard_ttl(), call).await?;
        wire::transferred_in(&req, reply).map_err(unusable)
    }
}
