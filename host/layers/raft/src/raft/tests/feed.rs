//! Tests of the committed log feed to frontends outside the membership.

use std::sync::Arc;
use std::time::Duration;

use openraft::RaftNetworkV2;
use openraft::network::RPCOption;
use openraft::raft::VoteRequest;
use tokio::task::JoinHandle;
use tokio::time::{interval, timeout};

use super::cluster::{Cluster, Member, PATIENCE, soon, until};
use super::failover::sender;
use super::ledger::away;
use crate::raft::{FeedEnd, HOPS_MAX, MemberError, Node, Profile};
use crate::types::{Lsn, NodeId, Vote};

/// An observer that follows its upstreams in turn. When one fails, it continues with the next.
struct Observer {
    member: Arc<Member>,
    following: JoinHandle<()>,
}

type Upstreams = Vec<(NodeId, String)>;

impl Observer {
    async fn start(id: u64, upstreams: Upstreams) -> Self {
        Self::of(Member::start(id, Profile::Fast).await, upstreams)
    }

    fn of(member: Member, upstreams: Upstreams) -> Self {
        let member = Arc::new(member);
        let following = tokio::spawn(follow(Arc::clone(&member), upstreams));
        Self { member, following }
    }

    fn node(&self) -> &Node {
        &self.member.node
    }

    /// Waits until the upstream has sent another pulse.
    async fn pulse(&self) {
        let heard = || self.node().upstream().map(|upstream| upstream.heard.0);
        let last = heard();
        until("the upstream sends a pulse", || heard().is_some_and(|at| Some(at) != last)).await;
    }

    async fn reaches(&self, lsn: Lsn) {
        until("the observer has applied it", || self.member.ledger.applied() >= lsn).await;
    }
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.following.abort();
    }
}

async fn follow(member: Arc<Member>, upstreams: Upstreams) {
    let mut rounds = interval(Duration::from_millis(5));
    loop {
        rounds.tick().await;
        for (node, address) in &upstreams {
            member.node.follow(*node, address).await;
        }
    }
}

fn same(cluster: &Cluster, observer: &Observer) {
    let run = cluster.members[0].ledger.read(|pages| pages.run.clone());
    assert!(
        observer.member.ledger.read(|pages| pages.run == run),
        "the observer ran other commands"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_observer_applies_what_is_committed_forwards_writes_and_confirms_reads() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let first = cluster.members[0].write("before").await;
    let observer = Observer::start(10, vec![cluster.followers()[0].address()]).await;
    observer.reaches(first).await;
    let own = observer.member.write("through the observer").await;
    let confirmed = observer.node().read_index().get(soon()).await.unwrap();
    assert!(confirmed >= own);
    observer.reaches(confirmed).await;
    same(&cluster, &observer);
    let status = observer.node().status();
    assert!(status.voters.len() == 3 && !status.voters.contains(&NodeId(10)));
    assert!(!status.is_leader && status.leader.is_some());
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn observers_chain_up_to_the_limit_of_hops() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let mut upstream = cluster.followers()[0].address();
    let mut chain = Vec::new();
    for number in 0..HOPS_MAX {
        let observer = Observer::start(10 + u64::from(number), vec![upstream]).await;
        upstream = observer.member.address();
        until("it is fed", || observer.node().upstream().is_some()).await;
        chain.push(observer);
    }
    let last = cluster.members[0].write("down the chain").await;
    for observer in &chain {
        observer.reaches(last).await;
        same(&cluster, observer);
    }
    let beyond = Member::start(20, Profile::Fast).await;
    let end = beyond.node.follow(upstream.0, &upstream.1).await;
    let FeedEnd::Lost { reason, .. } = end else { panic!("{end}") };
    assert!(reason.contains("hops"), "{reason}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_observer_whose_upstream_dies_goes_on_at_the_next_without_gap_or_repeat() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let upstreams = cluster.followers().iter().map(|member| member.address()).collect();
    let observer = Observer::start(10, upstreams).await;
    for number in 0..50 {
        cluster.members[0].write(number.to_string()).await;
    }
    until("it is fed", || observer.node().upstream().is_some()).await;
    let upstream = observer.node().upstream().unwrap().node;
    let dying = cluster.members.iter().position(|m| m.node.id() == upstream).unwrap();
    cluster.members[dying].kill().await;
    let last = cluster.members[(dying + 1) % 3].write("after").await;
    observer.reaches(last).await;
    assert_eq!(observer.member.ledger.read(|pages| pages.run.len()), 51);
    cluster.members[dying].restart().await;
    cluster.settled().await;
    same(&cluster, &observer);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_observer_leaves_an_upstream_that_cannot_apply() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let upstreams = cluster.followers().iter().map(|member| member.address()).collect();
    let observer = Observer::start(10, upstreams).await;
    let before = cluster.members[0].write("before").await;
    observer.reaches(before).await;
    until("it is fed", || observer.node().upstream().is_some()).await;
    let upstream = observer.node().upstream().unwrap().node;
    let stalled = cluster.members.iter().find(|member| member.node.id() == upstream).unwrap();
    stalled.ledger.fail(Some(away()));
    let after = cluster.members[0].write("after").await;
    observer.reaches(after).await;
    stalled.ledger.fail(None);
    assert_eq!(cluster.agreed().await, 2);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_observer_that_needs_purged_entries_gets_a_snapshot_from_its_upstream() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let mut last = Lsn(0);
    for number in 0..20 {
        last = cluster.members[0].write(number.to_string()).await;
    }
    cluster.settled().await;
    let upstream = cluster.followers()[0];
    upstream.node.take_snapshot().await.unwrap();
    upstream.node.purge(last).await.unwrap();
    until("the log is purged", || upstream.node.status().purged_lsn >= Some(last)).await;
    // Snapshots go to registered addresses only.
    let unregistered = Member::start(11, Profile::Fast).await;
    let (id, address) = upstream.address();
    let end = unregistered.node.follow(id, &address).await;
    let FeedEnd::Lost { reason, .. } = end else { panic!("{end}") };
    assert!(reason.contains("frontend 11 is not registered"), "{reason}");
    assert_eq!(unregistered.node.status().snapshot_bytes_received, 0);
    let observer = Observer::start(10, vec![upstream.address()]).await;
    let (id, address) = observer.member.address();
    upstream.observers.lock().insert(id, address);
    observer.reaches(last).await;
    assert!(observer.node().status().snapshot_bytes_received > 0);
    let offers = upstream.calls.count("InstallSnapshot");
    for _ in 0..4 {
        observer.pulse().await;
    }
    assert_eq!(upstream.calls.count("InstallSnapshot"), offers, "it was offered again");
    let after = cluster.members[0].write("after").await;
    observer.reaches(after).await;
    assert_eq!(observer.member.ledger.read(|pages| pages.run.len()), 21);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_observer_that_voted_in_a_term_without_a_leader_follows_the_next_leader() {
    let cluster = Cluster::start(2, Profile::Fast).await;
    let voter = Member::start(3, Profile::Fast).await;
    let mut candidate = sender(9, &voter.proxy.address).await;
    let mut ballot = VoteRequest::new(Vote::new(50, NodeId(9)), None);
    ballot.leadership_transfer_from = Some(Vote::new_committed(49, NodeId(1)));
    let option = RPCOption::new(Duration::from_secs(5));
    assert!(candidate.vote(ballot, option).await.unwrap().vote_granted);
    let upstreams = cluster.members.iter().map(|member| member.address()).collect();
    let observer = Observer::of(voter, upstreams);
    until("it is fed", || observer.node().upstream().is_some()).await;
    let last = cluster.members[0].write("after").await;
    observer.reaches(last).await;
    observer.member.write("through the observer").await;
    assert_eq!(cluster.agreed().await, 2);
    assert!(cluster.members[0].node.watch().borrow().term > 50);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frontend_that_is_behind_or_cut_off_feeds_nobody() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let away = cluster.followers()[0];
    let observer = Observer::start(10, vec![cluster.members[cluster.leader()].address()]).await;
    let lone = Member::start(30, Profile::Fast).await;
    let end = observer.node().follow(NodeId(30), &lone.proxy.address).await;
    assert!(matches!(&end, FeedEnd::Lost { reason, .. } if reason.contains("leader")), "{end}");
    // The next frontend leads a cluster of its own, which does not have the observer's entries.
    let last = cluster.members[0].write("x").await;
    observer.reaches(last).await;
    let stale = Member::start(31, Profile::Fast).await;
    stale.node.initialize(&stale.proxy.address).await.unwrap();
    until("it leads itself", || stale.is_leader()).await;
    let end = observer.node().follow(NodeId(31), &stale.proxy.address).await;
    assert!(matches!(&end, FeedEnd::Lost { .. } | FeedEnd::Diverged { .. }), "{end}");
    assert_eq!(away.ledger.applied(), observer.member.ledger.applied());
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_observer_becomes_a_follower_leads_and_goes_back_without_a_copy_of_its_data() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let observer = Observer::start(10, vec![cluster.followers()[0].address()]).await;
    for number in 0..20 {
        cluster.members[0].write(number.to_string()).await;
    }
    at_leader(&cluster, async |leader| {
        leader.add_learner(NodeId(10), &observer.member.proxy.address).await?;
        leader.promote(NodeId(10)).await
    })
    .await;
    until("it votes", || observer.node().status().voters.contains(&NodeId(10))).await;
    let as_follower = observer.member.write("as a follower").await;
    observer.reaches(as_follower).await;
    at_leader(&cluster, async |leader| leader.transfer_leader(NodeId(10)).await).await;
    observer.member.write("as the leader").await;
    let back = cluster.members[0].node.id();
    let mut tick = interval(Duration::from_millis(10));
    // On a busy machine another member may have been elected in the meantime.
    while observer.member.is_leader() {
        tick.tick().await;
        observer.node().transfer_leader(back).await.ok();
    }
    at_leader(&cluster, async |leader| leader.demote([NodeId(10)].into()).await).await;
    until("it votes no more", || !observer.node().status().voters.contains(&NodeId(10))).await;
    at_leader(&cluster, async |leader| leader.remove(NodeId(10)).await).await;
    until("it is fed", || observer.node().upstream().is_some()).await;
    let last = observer.member.write("as an observer again").await;
    observer.reaches(last).await;
    assert_eq!(observer.node().status().snapshot_bytes_received, 0);
    assert_eq!(observer.member.ledger.read(|pages| pages.run.len()), 23);
    cluster.shutdown().await;
}

/// Applies a change on the current leader, and repeats it until it succeeds.
async fn at_leader(cluster: &Cluster, change: impl AsyncFn(&Node) -> Result<(), MemberError>) {
    let mut tick = interval(Duration::from_millis(10));
    let done = async {
        loop {
            tick.tick().await;
            for member in cluster.members.iter().filter(|member| member.is_leader()) {
                if change(&member.node).await.is_ok() {
                    return;
                }
            }
        }
    };
    timeout(PATIENCE, done).await.expect("the leader does it in time");
}
