//! Tests of stopped leaders, broken connections and lost majorities.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use openraft::network::RPCOption;
use openraft::raft::VoteRequest;
use openraft::{RaftNetworkFactory, RaftNetworkV2};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, timeout};

use super::cluster::{Cluster, Member, PATIENCE, soon, until};
use super::ledger::{Ledger, away, note};
use crate::raft::fence::Fence;
use crate::raft::network::{Network, Peers};
use crate::raft::snapshot::Transfer;
use crate::raft::{ApplyError, MemberError, Profile, ProposeError, ReadError, RouteCheck, Tcp};
use crate::storage::log::SimLogDevice;
use crate::storage::{Log, LogOptions};
use crate::types::{Caller, ClusterId, Generation, NodeId, Outcome, Peer, Vote};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broken_connections_and_a_killed_leader_lose_and_repeat_nothing() {
    const TASKS: usize = 24;
    const EACH: usize = 60;
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let done = Arc::new(AtomicUsize::new(0));
    let killed = cluster.leader();
    let mut tasks = JoinSet::new();
    for task in 0..TASKS {
        // A killed frontend cannot answer its clients, so all clients use the others.
        let proposer = cluster.members[(killed + 1 + task % 2) % 3].node.proposer();
        let done = done.clone();
        tasks.spawn(async move {
            for number in 0..EACH {
                let text = format!("{task}-{number}");
                let answer = proposer.propose(&Caller::HOST, note(&text), soon()).await.unwrap();
                assert_eq!(answer.1, Outcome::Applied(text.into()));
                done.fetch_add(1, Ordering::Relaxed);
            }
        });
    }
    let total = TASKS * EACH;
    for step in 1..10 {
        until("commands go on", || done.load(Ordering::Relaxed) >= total * step / 10).await;
        match step {
            4 => cluster.members[killed].kill().await,
            7 => cluster.members[killed].restart().await,
            _ => cluster.members[step % 3].proxy.cut(),
        }
    }
    while let Some(task) = tasks.join_next().await {
        task.unwrap();
    }
    assert_eq!(cluster.agreed().await, total);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_end_of_the_stream_and_a_closed_port_are_evidence_of_a_crash() {
    let mut cluster = Cluster::start(3, Profile::Wan).await;
    let term = cluster.members[0].node.status().term;
    // Without a second voter, no heartbeat of a new leader ends the evidence.
    cluster.members[2].kill().await;
    let mut crashes = cluster.members[1].node.lease().crashes();
    cluster.members[0].proxy.close();
    cluster.members[0].kill().await;
    cluster.members[1].proxy.cut();
    timeout(PATIENCE, crashes.wait_for(|crashed| *crashed == Some(term))).await.unwrap().unwrap();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_commands_fail_in_time_and_the_frontend_lives() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let leader = cluster.leader();
    let others: Vec<_> = (0..3).filter(|index| *index != leader).collect();
    for member in &cluster.members {
        member.proxy.open(false);
    }
    let alone = &cluster.members[leader];
    let limit = Duration::from_millis(400);
    // Commands that were appended before the lease ended have an unknown outcome.
    let mut errors = Vec::new();
    while errors.last() != Some(&ProposeError::NoLeader) {
        let start = Instant::now();
        let proposer = alone.node.proposer();
        errors
            .push(proposer.propose(&Caller::HOST, note("lost"), start + limit).await.unwrap_err());
        assert!(start.elapsed() < 2 * limit, "the deadline was not kept");
        assert!(errors.len() < 20, "{errors:?}");
    }
    assert!(errors[..errors.len() - 1].iter().all(|error| *error == ProposeError::OutcomeUnknown));
    for index in others {
        let node = &cluster.members[index].node;
        let read = node.read_index().get(Instant::now() + limit).await;
        assert_eq!(read, Err(ReadError::NoLeader));
        let error =
            node.proposer().propose(&Caller::HOST, note("lost"), Instant::now() + limit).await;
        assert!(matches!(error, Err(ProposeError::NoLeader | ProposeError::OutcomeUnknown)));
    }
    for member in &cluster.members {
        member.proxy.open(true);
    }
    for member in &cluster.members {
        member.write("back").await;
    }
    cluster.settled().await;
    assert!(cluster.agreed().await >= 3);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_is_away_is_called_now_and_then_and_not_all_the_time() {
    let mut cluster = Cluster::start(3, Profile::Wan).await;
    let leader = cluster.leader();
    let away = (leader + 1) % 3;
    cluster.members[away].kill().await;
    cluster.members[away].proxy.open(false);
    let (proxy, node) = (cluster.members[away].proxy.clone(), &cluster.members[leader].node);
    let away = cluster.members[away].node.id();
    let silent = |time| node.status().heard.get(&away).is_some_and(|age| *age >= time);
    until("it is missed", || silent(Duration::from_secs(1))).await;
    cluster.members[leader].write("without it").await;
    let before = proxy.connections();
    until("it is away for longer", || silent(Duration::from_secs(3))).await;
    // The leader sends a heartbeat every 150 ms, and entries in short bursts with pauses of up to
    // half a second. Without the pauses there would be thousands of connections.
    let made = proxy.connections() - before;
    assert!((1..200).contains(&made), "{made} connections in two seconds");
    for member in &cluster.members {
        member.node.halt().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frontend_whose_link_to_the_leader_breaks_often_is_back_at_once_each_time() {
    /// Without an answer in between, the pause before the next connection would be 200 ms by then.
    const BREAKS: usize = 7;
    let cluster = Cluster::start(2, Profile::Wan).await;
    let leader = &cluster.members[cluster.leader()].proxy;
    let follower = cluster.followers()[0];
    let mut fastest = Duration::MAX;
    for number in 0..2 * BREAKS {
        // The leader answers on the link before it breaks.
        follower.write(number.to_string()).await;
        let (before, start) = (leader.connections(), Instant::now());
        leader.cut();
        until("it connects again", || leader.connections() > before).await;
        if number >= BREAKS {
            fastest = fastest.min(start.elapsed());
        }
    }
    assert!(fastest < Duration::from_millis(100), "{fastest:?}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_shuts_down_hands_over_without_an_election_timeout() {
    let mut cluster = Cluster::start(3, Profile::Wan).await;
    let stopping = cluster.leader();
    let start = Instant::now();
    cluster.members[stopping].node.shutdown().await;
    cluster.members.remove(stopping);
    until("another leads", || cluster.members.iter().any(Member::is_leader)).await;
    assert!(start.elapsed() < lease(), "{:?}", start.elapsed());
    for member in &cluster.members {
        member.write("after").await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frontend_that_cannot_apply_hands_over_votes_on_and_recovers() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let broken = &cluster.members[cluster.leader()];
    broken.ledger.fail(Some(away()));
    broken.write("kept").await;
    assert!(!broken.is_leader());
    assert_eq!(broken.node.status().stalled.as_deref(), Some("disk is away"));
    broken.ledger.fail(None);
    until("it applies again", || broken.node.status().stalled.is_none()).await;
    assert_eq!(cluster.agreed().await, 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_reaches_the_only_frontend_that_can_apply() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let [healthy, broken @ ..] = &cluster.members[..] else { panic!() };
    healthy.node.transfer_leader(broken[1].node.id()).await.unwrap();
    broken.iter().for_each(|member| member.ledger.fail(Some(away())));
    healthy.write("kept").await;
    until("the healthy frontend leads", || healthy.is_leader()).await;
    broken.iter().for_each(|member| member.ledger.fail(None));
    assert_eq!(cluster.agreed().await, 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_stays_while_no_frontend_can_apply() {
    let cluster = Cluster::start(3, Profile::Lan).await;
    cluster.agreed().await;
    let leader = &cluster.members[cluster.leader()];
    let term = leader.node.status().term;
    cluster.members.iter().for_each(|member| member.ledger.fail(Some(away())));

    // A leader looks for a successor five times a second.
    assert!(timeout(Duration::from_secs(2), leader.write("kept")).await.is_err());
    assert_eq!((leader.is_leader(), leader.node.status().term), (true, term));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_cannot_apply_still_completes_a_majority_after_many_commits() {
    // openraft's channel to the state machine has room for 1,024 advances of the commit position.
    const COMMITS: usize = 1100;
    let mut cluster = Cluster::start(3, Profile::Lan).await;
    let writer = cluster.leader();
    let (stalled, other) = ((writer + 1) % 3, (writer + 2) % 3);
    cluster.members[stalled].ledger.fail(Some(away()));
    for number in 0..COMMITS {
        cluster.members[writer].write(number.to_string()).await;
    }
    cluster.members[other].kill().await;
    cluster.members[writer].write("stored by the stalled follower").await;
    assert_eq!(cluster.members[stalled].node.status().stalled.as_deref(), Some("disk is away"));
    cluster.members[stalled].ledger.fail(None);
    cluster.members[other].restart().await;
    assert_eq!(cluster.agreed().await, COMMITS + 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frontend_that_cannot_apply_restarts_and_votes() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let leader = cluster.leader();
    let (stalled, other) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.members[stalled].ledger.fail(Some(away()));
    for number in 0..10 {
        cluster.members[leader].write(number.to_string()).await;
    }
    let knows = |member: &Member| member.node.status().committed_lsn;
    until("it knows what is committed", || {
        knows(&cluster.members[stalled]) == knows(&cluster.members[leader])
    })
    .await;
    let restarted = timeout(PATIENCE, cluster.members[stalled].restart()).await;
    restarted.expect("the start does not wait for entries that cannot be applied");
    cluster.members[leader].kill().await;
    cluster.members[other].write("by a leader that the stalled frontend elected").await;
    cluster.members[stalled].ledger.fail(None);
    cluster.members[leader].restart().await;
    assert_eq!(cluster.agreed().await, 11);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_alone_that_cannot_apply_answers_in_time_and_stops() {
    let cluster = Cluster::start(1, Profile::Fast).await;
    let member = &cluster.members[0];
    member.ledger.fail(Some(away()));
    let limit = Instant::now() + Duration::from_millis(300);
    let proposed = member.node.proposer().propose(&Caller::HOST, note("stored"), limit).await;
    assert_eq!(proposed, Err(ProposeError::OutcomeUnknown));
    // The position is not applied, but known: openraft still works.
    assert!(member.node.read_index().get(soon()).await.unwrap() > member.ledger.applied());
    timeout(PATIENCE, cluster.shutdown()).await.expect("a stop does not wait for the entry");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fault_that_cannot_pass_stops_the_frontend_and_says_why() {
    let member = Member::start(1, Profile::Fast).await;
    member.node.initialize(&member.proxy.address).await.unwrap();
    // Otherwise the fault could hit the leader's blank entry, and nothing would be proposed.
    member.write("before").await;
    let fault = ApplyError { retryable: false, message: "the state is damaged".to_owned() };
    member.ledger.fail(Some(fault));
    let proposed = member.node.proposer().propose(&Caller::HOST, note("lost"), soon()).await;
    assert_eq!(proposed, Err(ProposeError::OutcomeUnknown));
    let mut watch = member.node.watch();
    let stopped =
        timeout(Duration::from_secs(5), watch.wait_for(|now| now.stopped.is_some())).await;
    let reason = stopped.unwrap().unwrap().stopped.clone().unwrap();
    assert!(reason.contains("the state is damaged"), "{reason}");
    member.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_come_and_go_through_the_leader_only() {
    let cluster = Cluster::start(3, Profile::Lan).await;
    let leader = cluster.leader();
    let (at, other) = (&cluster.members[leader].node, &cluster.members[(leader + 1) % 3].node);
    assert_eq!(other.remove(at.id()).await, Err(MemberError::NotLeader(Some(at.id()))));
    assert!(matches!(at.remove(at.id()).await, Err(MemberError::Refused(_))));
    assert!(matches!(at.transfer_leader(NodeId(9)).await, Err(MemberError::NotVoter(_))));
    at.transfer_leader(other.id()).await.unwrap();
    until("the successor knows", || other.status().is_leader).await;
    // A new leader that a majority has not confirmed yet refuses the change.
    let removing = async {
        while let Err(error) = other.remove(at.id()).await {
            assert_eq!(error, MemberError::NotLeader(None));
        }
    };
    timeout(PATIENCE, removing).await.expect("the successor is heard by a majority in time");
    until("it is gone", || other.status().voters.len() == 2).await;
    assert!(other.status().learners.is_empty());
    cluster.members[(leader + 1) % 3].write("by two").await;
    cluster.shutdown().await;
}

/// A leader may still rely on a lease that the voter granted before a restart.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_just_started_grants_no_vote_until_a_lease_has_passed() {
    let start = Instant::now();
    let member = Member::start(3, Profile::Wan).await;
    let mut candidate = sender(2, &member.proxy.address).await;
    let ballot = |term| VoteRequest::new(Vote::new(term, NodeId(2)), None);
    let option = RPCOption::new(Duration::from_secs(5));
    let refused = candidate.vote(ballot(1), option.clone()).await.unwrap_err();
    assert!(refused.to_string().contains("just started"), "{refused}");
    assert!(candidate.pre_vote(ballot(1), option.clone()).await.is_err());
    let mut transfer = ballot(1);
    transfer.leadership_transfer_from = Some(Vote::new_committed(0, NodeId(1)));
    assert!(candidate.vote(transfer, option.clone()).await.unwrap().vote_granted);
    let mut tick = interval(Duration::from_millis(10));
    let granted = async {
        loop {
            tick.tick().await;
            if let Ok(response) = candidate.vote(ballot(2), option.clone()).await {
                break response.vote_granted;
            }
        }
    };
    assert!(timeout(Duration::from_secs(10), granted).await.unwrap());
    assert!(start.elapsed() >= lease());
    member.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_cannot_be_reached_grants_nothing() {
    let option = RPCOption::new(Duration::from_millis(500));
    let ballot = VoteRequest::new(Vote::new(1, NodeId(2)), None);
    for address in ["127.0.0.1:1", "not an address"] {
        let mut candidate = sender(2, address).await;
        assert!(candidate.pre_vote(ballot.clone(), option.clone()).await.is_err());
        assert!(candidate.vote(ballot.clone(), option.clone()).await.is_err());
    }
}

/// Returns the lease of the members that use the slowest profile.
fn lease() -> Duration {
    crate::raft::Timing::from(Profile::Wan).lease()
}

pub(super) async fn sender(
    own: u64,
    address: &str,
) -> impl RaftNetworkV2<crate::types::TypeConfig> {
    let own = NodeId(own);
    let route = Arc::new(RouteCheck::new(ClusterId(1), Generation(1), own));
    let transfer = Arc::new(Transfer::new(Ledger::default().snapshots(), 1));
    let trips = Arc::new(crate::raft::round_trips::RoundTrips::new(Profile::Fast.into()));
    let peers = Arc::new(Peers::new(Arc::new(Tcp), route, trips));
    let device = Arc::new(SimLogDevice::new());
    let (log, _) = Log::open_stepped(device, LogOptions::default()).unwrap();
    let mut network = Network::new(own, &peers, &transfer, &Fence::new(own, log.clone()), &log);
    network.new_client(NodeId(3), &Peer { address: address.to_owned() }).await
}
