//! The ways in which a linearizable read finds its majority.

use std::time::Duration;

use tokio::time::Instant;

use super::cluster::{Cluster, soon};
use crate::raft::{Profile, ReadError};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_that_attest_no_vote_confirm_reads_by_heartbeats() {
    let cluster = Cluster::start(5, Profile::Wan).await;
    cluster.members.iter().for_each(|member| member.calls.blank("Attest"));
    let leader = &cluster.members[cluster.leader()];
    for reader in &cluster.members {
        let written = leader.write("write").await;
        assert!(reader.node.read_index().get(soon()).await.unwrap() >= written);
    }
    cluster.followers()[..3].iter().for_each(|follower| follower.proxy.open(false));
    let deadline = Instant::now() + Duration::from_millis(200);
    assert_eq!(leader.node.read_index().get(deadline).await, Err(ReadError::NoLeader));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_finds_the_majority_that_a_reader_does_not_reach() {
    let cluster = Cluster::start(4, Profile::Wan).await;
    let written = cluster.members[cluster.leader()].write("write").await;
    let [reader, hidden, silent] = cluster.followers()[..] else { panic!("three follow") };
    reader.calls.bar(Some(hidden.node.id()));
    silent.proxy.swallow();
    assert!(reader.node.read_index().get(soon()).await.unwrap() >= written);
    assert!(reader.calls.count("ReadIndex") > 0);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_asks_one_follower_and_reads_on_whichever_one_is_cut_off() {
    for cut_off in 0..2 {
        let cluster = Cluster::start(3, Profile::Wan).await;
        let leader = &cluster.members[cluster.leader()];
        let written = leader.write("write").await;
        let (reads, deadline) = (leader.node.read_index(), soon());

        // A round that is slow by chance asks both followers.
        loop {
            let before = leader.calls.count("Attest");
            assert!(reads.get(deadline).await.unwrap() >= written);
            if leader.calls.count("Attest") == before + 1 {
                break;
            }
        }

        let followers = cluster.followers();
        followers[cut_off].proxy.swallow();
        assert!(reads.get(soon()).await.unwrap() >= written);
        followers[1 - cut_off].proxy.swallow();
        let deadline = Instant::now() + Duration::from_millis(200);
        assert_eq!(reads.get(deadline).await, Err(ReadError::NoLeader));
        cluster.shutdown().await;
    }
}
