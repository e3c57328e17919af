//! Tests of commands and reads through every frontend.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tonic::Code;

use super::cluster::{Cluster, Member, soon, until};
use super::ledger::note;
use crate::proto::peer::peer_client::PeerClient;
use crate::proto::peer::{self, ReadIndexRequest};
use crate::raft::{Profile, ProposeError, ROUTE_KEY, RouteCheck};
use crate::types::{Caller, ClusterId, ENTRY_BYTES_MAX, Generation, Lsn, NodeId, Outcome};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frontend_alone_leads_and_runs_commands() {
    let member = Member::start(1, Profile::Fast).await;
    let proposer = member.node.proposer();
    let early = proposer.propose(&Caller::HOST, note("early"), Instant::now()).await;
    assert_eq!(early, Err(ProposeError::NoLeader));
    member.node.initialize(&member.proxy.address).await.unwrap();
    assert!(member.node.initialize(&member.proxy.address).await.is_err());
    let lsn = member.write("first").await;
    assert_eq!(member.ledger.read(|pages| pages.run.clone()), [(lsn, Bytes::from("first"))]);
    assert!(member.node.read_index().get(soon()).await.unwrap() >= lsn);
    member.node.shutdown().await;
    let late = proposer.propose(&Caller::HOST, note("late"), soon()).await;
    assert_eq!(late, Err(ProposeError::Stopped));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_through_every_frontend_run_once_in_one_order() {
    const TASKS: usize = 64;
    const EACH: usize = 160;
    let cluster = Cluster::start(3, Profile::Lan).await;
    let mut tasks = JoinSet::new();
    for task in 0..TASKS {
        let proposer = cluster.members[task % 3].node.proposer();
        tasks.spawn(async move {
            let mut last = Lsn(0);
            for number in 0..EACH {
                let text = format!("{task}-{number}");
                let (lsn, outcome) =
                    proposer.propose(&Caller::HOST, note(&text), soon()).await.unwrap();
                assert_eq!(outcome, Outcome::Applied(text.into()));
                assert!(lsn > last, "a command ran before the one that its client sent earlier");
                last = lsn;
            }
        });
    }
    while let Some(done) = tasks.join_next().await {
        done.unwrap();
    }
    assert_eq!(cluster.agreed().await, TASKS * EACH);
    let texts: BTreeSet<_> = cluster.members[0]
        .ledger
        .read(|pages| pages.run.iter().map(|(_, text)| text.clone()).collect());
    assert_eq!(texts.len(), TASKS * EACH);
    let entries = cluster.members[0].ledger.applied().0 as usize;
    assert!(entries < TASKS * EACH / 2, "{entries} entries: commands are not packed together");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_sees_every_write_acknowledged_before_it() {
    let cluster = Cluster::start(3, Profile::Lan).await;
    for round in 0..60 {
        let reader = &cluster.members[(round + 1) % 3];
        let written = cluster.members[round % 3].write("write").await;
        let reads = (0..8).map(|_| {
            let reads = reader.node.read_index();
            async move { reads.get(soon()).await.unwrap() }
        });
        for position in reads.collect::<JoinSet<_>>().join_all().await {
            assert!(position >= written, "a read at {position} misses the write at {written}");
        }
    }
    cluster.shutdown().await;
}

/// Starts a cluster whose followers can call the leader, but get no heartbeats any more.
async fn without_heartbeats(size: u64) -> (Cluster, Lsn) {
    let cluster = Cluster::start(size, Profile::Wan).await;
    let written = cluster.members[cluster.leader()].write("write").await;
    cluster.settled().await;
    cluster.followers().iter().for_each(|follower| follower.proxy.open(false));
    (cluster, written)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_vote_of_a_follower_confirms_its_read_among_three_voters_but_not_among_five() {
    for (size, is_confirmed) in [(3, true), (5, false)] {
        let (cluster, written) = without_heartbeats(size).await;
        let deadline = Instant::now() + Duration::from_millis(900);
        let read = cluster.followers()[0].node.read_index().get(deadline).await;
        assert_eq!(read.is_ok_and(|lsn| lsn >= written), is_confirmed, "{size}: {read:?}");
        cluster.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_has_voted_in_a_later_term_confirms_no_read() {
    let (cluster, _) = without_heartbeats(3).await;
    let (leader, follower) = (&cluster.members[cluster.leader()], cluster.followers()[0]);
    let ((node, address), (sender, _)) = (leader.address(), follower.address());
    let channel = tonic::transport::Endpoint::from_shared(format!("http://{address}"));
    let mut client = PeerClient::new(channel.unwrap().connect_lazy());
    let route = RouteCheck::new(ClusterId(1), Generation(1), sender).stamp(node);
    let term = leader.node.status().term;
    for (term, is_confirmed) in [(term, true), (term + 1, false)] {
        let vote = Some(peer::Vote { term, node: node.0, committed: true });
        let mut request = tonic::Request::new(ReadIndexRequest { vote });
        request.metadata_mut().insert(ROUTE_KEY, route.clone());
        assert_eq!(client.read_index(request).await.is_ok(), is_confirmed, "term {term}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_meant_for_another_frontend_is_refused() {
    let member = Member::start(3, Profile::Fast).await;
    let channel =
        tonic::transport::Endpoint::from_shared(format!("http://{}", member.proxy.address));
    let mut client = PeerClient::new(channel.unwrap().connect_lazy());
    let foreign = RouteCheck::new(ClusterId(2), Generation(1), NodeId(1)).stamp(NodeId(3));
    let older = RouteCheck::new(ClusterId(1), Generation(0), NodeId(1)).stamp(NodeId(3));
    let astray = RouteCheck::new(ClusterId(1), Generation(1), NodeId(1)).stamp(NodeId(2));
    for route in [Some(foreign), Some(older), Some(astray), None] {
        let mut request = tonic::Request::new(ReadIndexRequest::default());
        if let Some(route) = route {
            request.metadata_mut().insert(ROUTE_KEY, route);
        }
        let status = client.read_index(request).await.unwrap_err();
        assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
    }
    assert_eq!(member.node.status().refused_calls, 4);
    member.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_too_large_for_an_entry_is_refused_before_it_is_proposed() {
    let member = Member::start(1, Profile::Fast).await;
    member.node.initialize(&member.proxy.address).await.unwrap();
    let too_large = note("x".repeat(ENTRY_BYTES_MAX));
    let error = member.node.proposer().propose(&Caller::HOST, too_large, soon()).await.unwrap_err();
    assert!(matches!(error, ProposeError::TooLarge { .. }));
    assert_eq!(error.failure().code, 1153);
    member.write("x".repeat(ENTRY_BYTES_MAX - 100)).await;
    member.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_commands_reach_a_follower_that_was_away() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let away = cluster.followers()[0];
    away.proxy.open(false);
    for _ in 0..20 {
        cluster.members[cluster.leader()].write("x".repeat(900_000)).await;
    }
    away.proxy.open(true);
    assert_eq!(cluster.agreed().await, 20);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replies_that_together_exceed_a_message_reach_a_follower() {
    const REPLY_BYTES: usize = 1 << 20;
    let cluster = Cluster::start(2, Profile::Fast).await;
    cluster.members.iter().for_each(|member| member.ledger.enlarge_replies(REPLY_BYTES));
    // While the first commands are on their way, the others gather and form a group.
    let mut waiting = JoinSet::new();
    for number in 0..30 {
        let proposer = cluster.followers()[0].node.proposer();
        waiting.spawn(async move {
            proposer.propose(&Caller::HOST, note(number.to_string()), soon()).await
        });
    }
    for answer in waiting.join_all().await {
        let (_, outcome) = answer.unwrap();
        assert!(matches!(outcome, Outcome::Applied(reply) if reply.len() == REPLY_BYTES));
    }
    assert_eq!(cluster.agreed().await, 30);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn too_many_commands_are_refused_and_the_rest_goes_on() {
    let member = Member::start(1, Profile::Fast).await;
    let proposer = member.node.proposer();
    let mut waiting = JoinSet::new();
    let chunk = "x".repeat(ENTRY_BYTES_MAX - 100);
    let mut overloaded = 0;
    for _ in 0..100 {
        let (proposer, action) = (proposer.clone(), note(&chunk));
        waiting.spawn(async move { proposer.propose(&Caller::HOST, action, soon()).await });
    }
    // Refused commands return at once. The others wait for a leader.
    while let Ok(Some(done)) = timeout(Duration::from_millis(500), waiting.join_next()).await {
        assert_eq!(done.unwrap(), Err(ProposeError::Overloaded));
        overloaded += 1;
    }
    assert!((30..100).contains(&overloaded), "{overloaded} of 100 MiB were refused");
    member.node.initialize(&member.proxy.address).await.unwrap();
    while let Some(done) = waiting.join_next().await {
        done.unwrap().unwrap();
    }
    member.write("again").await;
    until("all is applied", || member.ledger.read(|pages| pages.run.len()) == 101 - overloaded)
        .await;
    member.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_without_room_passes_commands_on() {
    let cluster = Cluster::start(2, Profile::Lan).await;
    let follower = cluster.members[1 - cluster.leader()].node.proposer();
    follower.set_full(true);
    follower.propose(&Caller::HOST, note("passed on"), soon()).await.unwrap();
    assert_eq!(cluster.agreed().await, 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_room_refuses_what_others_forward_until_it_has_some() {
    let cluster = Cluster::start(2, Profile::Lan).await;
    let leader = cluster.leader();
    let own = cluster.members[leader].node.proposer();
    let other = cluster.members[1 - leader].node.proposer();
    own.set_full(true);
    let refused = own.propose(&Caller::HOST, note("own"), soon()).await;
    assert_eq!(refused, Err(ProposeError::NoSpace));
    let refused = other.propose(&Caller::HOST, note("forwarded"), soon()).await;
    assert_eq!(refused, Err(ProposeError::LeaderNoSpace));
    let failure = ProposeError::LeaderNoSpace.failure();
    assert!(failure.code == 1021 && failure.message.contains("nothing was changed"));
    // The command waits some time for free space or another leader.
    let waiting =
        tokio::spawn(async move { other.propose(&Caller::HOST, note("waiting"), soon()).await });
    own.set_full(false);
    assert!(waiting.await.unwrap().is_ok());
    assert_eq!(cluster.agreed().await, 1);
    cluster.shutdown().await;
}
