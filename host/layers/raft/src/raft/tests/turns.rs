//! Tests of turns between frontends.

use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

use super::cluster::{Cluster, Member};
use crate::raft::{Profile, TurnCounts};
use crate::types::Lsn;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_gets_the_turn_and_the_lsn_when_another_one_ends_its_turn() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    cluster.settled().await;
    {
        let followers = cluster.followers();
        let (one, other) = (followers[0].node.turns(), followers[1].node.turns());
        let first = one.take("t".into()).await;
        let mut second = pin!(other.take("t".into()));
        assert!(timeout(Duration::from_millis(100), &mut second).await.is_err());
        other.take("another key".into()).await;
        first.end(Lsn(77));
        assert_eq!(second.await.after, Lsn(77));
        assert_eq!(other.counts(), TurnCounts { granted: 2, ungranted: 0, served: 0 });
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_leader_a_request_goes_on_at_once() {
    let member = Member::start(1, Profile::Fast).await;
    assert_eq!(member.node.turns().take("t".into()).await.after, Lsn(0));
    assert_eq!(member.node.turns().counts().ungranted, 1);
    member.node.shutdown().await;
}
