//! Tests with messages that no working frontend sends, from a raw client with a valid route.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::stream;
use quorate_wire::Codec;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request};

use super::cluster::{Cluster, Member};
use super::ledger::note;
use crate::proto::peer::feed_request::Request as Asked;
use crate::proto::peer::peer_client::PeerClient;
use crate::proto::peer::snapshot_part::Part;
use crate::proto::peer::{
    AppendRequest, Fate, FeedHello, FeedRequest, ForwardRequest, LogId, SnapshotHeader,
    SnapshotPart, TransferLeaderRequest, Vote, VoteRequest,
};
use crate::raft::{Profile, ROUTE_KEY, RouteCheck};
use crate::types::{
    Action, Caller, ClusterId, Command, Frontend, FrontendKind, Generation, HostCommand, Lsn,
    NodeId, Outcome, Rejection, RequestId,
};

/// Calls one frontend in the name of another.
pub(super) struct Impostor {
    pub client: PeerClient<Channel>,
    sender: NodeId,
    target: NodeId,
}

impl Impostor {
    pub fn new(sender: NodeId, target: &Member) -> Self {
        let endpoint = Endpoint::from_shared(format!("http://{}", target.proxy.address));
        let client = PeerClient::new(endpoint.unwrap().connect_lazy());
        Self { client, sender, target: target.node.id() }
    }

    pub fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        let route = RouteCheck::new(ClusterId(1), Generation(1), self.sender);
        request.metadata_mut().insert(ROUTE_KEY, route.stamp(self.target));
        request
    }

    /// Makes every call that carries a vote or a log id, with this term in it. Returns the status
    /// code of each call.
    async fn send_term(&mut self, term: u64, node: NodeId) -> BTreeMap<&'static str, Code> {
        let vote = |committed| Some(Vote { term, node: node.0, committed });
        let last = Some(LogId { term, node: node.0, index: 1 });
        let mut codes = BTreeMap::new();
        let mut note = |call, code: Result<(), tonic::Status>| {
            codes.insert(call, code.map_or_else(|status| status.code(), |()| Code::Ok));
        };
        let append = AppendRequest { vote: vote(true), ..AppendRequest::default() };
        let heartbeat = self.client.heartbeat(self.request(append.clone())).await;
        note("heartbeat", heartbeat.map(|_| ()));
        let request = self.request(stream::iter([append]));
        // An invalid request ends the stream without a reply.
        let appended = match self.client.append(request).await {
            Ok(replies) => match replies.into_inner().message().await {
                Ok(None) => Err(tonic::Status::invalid_argument("ended")),
                other => other.map(|_| ()),
            },
            Err(status) => Err(status),
        };
        note("append", appended);
        let ballot = VoteRequest {
            vote: vote(false),
            leadership_transfer: true,
            last_log_id: last,
            ..VoteRequest::default()
        };
        note("vote", self.client.vote(self.request(ballot.clone())).await.map(|_| ()));
        note("pre_vote", self.client.pre_vote(self.request(ballot)).await.map(|_| ()));
        let transfer =
            TransferLeaderRequest { from: vote(true), to: self.target.0, last_log_id: last };
        let transferred = self.client.transfer_leader(self.request(transfer)).await;
        note("transfer_leader", transferred.map(|_| ()));
        let header = SnapshotHeader { vote: vote(true), manifest: Bytes::new() };
        let part = SnapshotPart { part: Some(Part::Header(header)) };
        let installed = self.client.install_snapshot(self.request(stream::iter([part]))).await;
        let installed = match installed {
            Ok(replies) => replies.into_inner().message().await.map(|_| ()),
            Err(status) => Err(status),
        };
        note("install_snapshot", installed);
        let hello = FeedHello { committed: None, credit: 0, vote: vote(true) };
        let hello = FeedRequest { request: Some(Asked::Hello(hello)) };
        let fed = match self.client.feed(self.request(stream::iter([hello]))).await {
            Ok(parts) => parts.into_inner().message().await.map(|_| ()),
            Err(status) => Err(status),
        };
        note("feed", fed);
        codes
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_message_raises_the_term_to_where_elections_end() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let leader = cluster.leader();
    for target in &cluster.members {
        for sender in &cluster.members {
            let sender = sender.node.id();
            let codes = Impostor::new(sender, target).send_term(u64::MAX, sender).await;
            assert_eq!(codes.len(), 7);
            assert!(codes.values().all(|code| *code == Code::InvalidArgument), "{codes:?}");
        }
    }
    let other = (leader + 1) % 3;
    cluster.members[other].write("writes go on").await;
    cluster.members[leader].kill().await;
    cluster.members[other].write("another one was elected").await;
    cluster.members[leader].restart().await;
    assert_eq!(cluster.agreed().await, 2);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_vote_counts_only_from_the_frontend_that_it_names() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let (sender, named) = (cluster.members[0].node.id(), cluster.members[1].node.id());
    let mut impostor = Impostor::new(sender, &cluster.members[2]);
    let mut codes = impostor.send_term(1000, named).await;
    // Snapshots are excepted: an observer gets them from frontends that do not lead. Feeds are
    // excepted too: the vote of an observer names the leader that it has followed.
    codes.remove("install_snapshot");
    codes.remove("feed");
    assert!(codes.values().all(|code| *code == Code::InvalidArgument), "{codes:?}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_founds_or_recovers_a_cluster_through_its_leader() {
    let cluster = Cluster::start(2, Profile::Fast).await;
    let leader = cluster.leader();
    let sender = cluster.members[1 - leader].node.id();
    let mut impostor = Impostor::new(sender, &cluster.members[leader]);
    let before = cluster.members[leader].node.status().last_lsn;
    let (cluster_id, generation) = (ClusterId(1), Generation(2));
    let frontend = || Frontend::new(FrontendKind::Follower, "127.0.0.9", 9010);
    for command in [
        HostCommand::Found { cluster: cluster_id, generation, frontend: frontend() },
        HostCommand::Recover {
            cluster: cluster_id,
            generation,
            frontend: frontend(),
            note: String::new(),
        },
    ] {
        let command = Command {
            request: RequestId { client: 9, sequence: 1 },
            floor: 1,
            caller: Caller::HOST,
            action: Action::Host(command),
        };
        let group = ForwardRequest {
            group: 1,
            commands: vec![command.pack().into()],
            first_attempt: true,
            insists: false,
        };
        let request = impostor.request(stream::iter([group]));
        let status = match impostor.client.forward(request).await {
            Ok(replies) => replies.into_inner().message().await.unwrap_err(),
            Err(status) => status,
        };
        assert_eq!(status.code(), Code::PermissionDenied, "{status}");
    }
    assert_eq!(cluster.members[leader].node.status().last_lsn, before);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_of_a_newer_release_fails_alone() {
    let cluster = Cluster::start(2, Profile::Fast).await;
    let leader = cluster.leader();
    let sender = cluster.members[1 - leader].node.id();
    let mut impostor = Impostor::new(sender, &cluster.members[leader]);
    let command = |sequence, text: &str| {
        let request = RequestId { client: 9, sequence };
        Command { request, floor: 1, caller: Caller::HOST, action: note(text) }.pack()
    };
    // The first byte is the version of the layout.
    let mut newer = command(2, "newer");
    newer[0] = u8::MAX;
    let groups = [
        (vec![command(1, "before"), newer.clone(), command(3, "after")], true),
        (vec![newer], false),
    ];
    let groups = (1..).zip(groups).map(|(group, (commands, first_attempt))| {
        let commands = commands.into_iter().map(Bytes::from).collect();
        ForwardRequest { group, commands, first_attempt, insists: false }
    });
    let request = impostor.request(stream::iter(groups.collect::<Vec<_>>()));
    let mut replies = impostor.client.forward(request).await.unwrap().into_inner();
    let mut outcomes = Vec::new();
    while let Some(reply) = replies.message().await.unwrap() {
        assert_eq!(reply.fate(), Fate::Answered);
        outcomes.push((reply.group, Vec::<(Lsn, Outcome)>::unpack(&reply.outcomes).unwrap()));
    }
    // The leader answers a refused group at once.
    outcomes.sort_by_key(|(group, _)| *group);
    let outcomes: Vec<_> = outcomes.into_iter().map(|(_, outcomes)| outcomes).collect();
    let [mixed, repeated]: [Vec<_>; 2] = outcomes.try_into().unwrap();
    let [before, refused, after]: [_; 3] = mixed.try_into().unwrap();
    assert_eq!(before.1, Outcome::Applied("before".into()));
    let (Lsn(0), Outcome::Refused(failure)) = refused else { panic!("{refused:?}") };
    assert!(failure.message.contains("older release"), "{failure}");
    assert_eq!(after.1, Outcome::Applied("after".into()));
    // An earlier leader may have logged a repeated command, so its outcome is unknown.
    assert_eq!(repeated, [(Lsn(0), Outcome::Rejected(Rejection::Stale))]);
    assert_eq!(cluster.agreed().await, 2);
    cluster.shutdown().await;
}
