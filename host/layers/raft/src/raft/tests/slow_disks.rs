//! Tests of elections where fsyncs are slow on some or all members.

use std::time::Duration;

use tokio::time::Instant;

use super::cluster::{Cluster, Member, until};
use super::hostile::Impostor;
use crate::proto::peer::{LogId, Vote, VoteRequest};
use crate::raft::{Profile, Timing};

const SYNC_TIME: Duration = Duration::from_millis(200);
/// Number of elections within which another member must lead after the leader was killed. A
/// candidate that does not wait for slow votes begins about eight in a second.
const ELECTIONS_MAX: u64 = 8;

/// Starts a cluster of three, which the first member leads. The members at the positions `slow`
/// have slow disks and the timing for them.
async fn start(slow: &[usize]) -> Cluster {
    let mut members = Vec::new();
    for at in 0..3 {
        let sync_time = if slow.contains(&at) { SYNC_TIME } else { Duration::ZERO };
        let timing = Timing::new(Profile::Fast, sync_time);
        members.push(Member::start_with(at as u64 + 1, timing).await);
    }
    let cluster = Cluster::found(members).await;
    slow.iter().for_each(|at| cluster.members[*at].slow_down(SYNC_TIME));
    assert_eq!(cluster.leader(), 0);
    cluster
}

/// Kills the first member, and checks that another one leads in time and accepts a command.
async fn replace_leader(mut cluster: Cluster) {
    let mut leader = cluster.members.remove(0);
    let before = leader.node.status().term;
    leader.kill().await;
    until("another member leads", || cluster.members.iter().any(Member::is_leader)).await;
    let after = cluster.members[0].node.status().term;
    assert!(after - before <= ELECTIONS_MAX, "from term {before} to {after}");
    cluster.members[0].write("to the new leader").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_leader_is_replaced_in_time_if_all_disks_are_slow() {
    replace_leader(start(&[0, 1, 2]).await).await;
}

/// A candidate with a fast disk and a voter with a slow one remain.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_leader_is_replaced_in_time_if_one_disk_is_slow() {
    replace_leader(start(&[2]).await).await;
}

/// Each reply to a heartbeat waits for the entries before it, and comes too late for the leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_with_a_slow_disk_keeps_contact_with_the_leader_under_load() {
    let cluster = start(&[2]).await;
    let started = Instant::now();
    let load = async {
        loop {
            cluster.members[0].write("load").await;
        }
    };
    let contact = until("the follower has contact after three seconds of load", || {
        let silence = cluster.members[2].node.leader_called();
        started.elapsed() > Duration::from_secs(3)
            && silence.is_some_and(|silence| silence < Duration::from_secs(1))
    });
    tokio::select! {
        () = load => {}
        () = contact => {}
    }
    cluster.shutdown().await;
}

/// Lets the first member, which leads, commit an entry that it cannot send to the last one.
async fn write_without_the_last(cluster: &Cluster) {
    cluster.members[0].calls.bar(Some(cluster.members[2].node.id()));
    cluster.members[2].proxy.cut();
    cluster.members[0].write("without the last member").await;
}

/// The voter with the slow disk cannot be elected itself, because its log lacks an entry.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_with_a_slow_disk_elects_the_candidate_with_the_longer_log() {
    let mut cluster = start(&[2]).await;
    write_without_the_last(&cluster).await;
    cluster.members.remove(0).kill().await;
    until("a member leads", || cluster.members.iter().any(Member::is_leader)).await;
    assert_eq!(cluster.leader(), 0, "the slow voter leads");
    cluster.members[0].write("with the slow voter").await;
    cluster.shutdown().await;
}

/// Only that leader can be elected, because the voter lacks an entry.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_stands_again_if_a_voter_has_voted_for_it_in_a_later_term() {
    let mut cluster = Cluster::start(3, Profile::Wan).await;
    write_without_the_last(&cluster).await;
    cluster.members.remove(1).kill().await;
    let (leader, voter) = (&cluster.members[0], &cluster.members[1]);
    let (node, term) = (leader.node.id().0, leader.node.status().term);
    let ballot = VoteRequest {
        vote: Some(Vote { term: term + 1, node, committed: false }),
        last_log_id: leader.last_entry().map(|last| LogId { term, node, index: last.index }),
        leadership_transfer: true,
        ..VoteRequest::default()
    };
    let mut candidate = Impostor::new(leader.node.id(), voter);
    candidate.client.vote(candidate.request(ballot)).await.unwrap();
    leader.calls.bar(None);
    until("it leads again", || leader.node.status().term > term + 1 && leader.is_leader()).await;
    leader.write("in a later term").await;
    cluster.shutdown().await;
}
