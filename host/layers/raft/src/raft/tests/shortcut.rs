//! Tests of frontends that get a snapshot although the log still has their entries.

use std::sync::Arc;

use super::cluster::{Cluster, Member, until};
use crate::raft::Profile;
use crate::types::Lsn;

/// Bytes of each command.
const NOTE_BYTES: usize = 900_000;
/// With so many commands, the log is slower than a snapshot; with a tenth of them it is not.
const NOTES: usize = 50;
/// A state of this size takes longer to make than to copy.
const LARGE_STATE_BYTES: usize = 12 << 20;

/// Runs large commands, and takes a snapshot on the leader. Returns the LSN of a command after it.
async fn fill(leader: &Member, notes: usize) -> Lsn {
    leader.node.set_snapshot_rate(u64::MAX);
    let mut last = Lsn(0);
    for number in 0..notes {
        last = leader.write(format!("{number:08}").repeat(NOTE_BYTES / 8)).await;
    }
    until("all is applied", || leader.ledger.applied() >= last).await;
    leader.node.take_snapshot().await.unwrap();
    leader.write("after the snapshot").await
}

/// Waits until a frontend has run all commands. Returns whether it has installed a snapshot.
async fn has_installed(member: &Member, last: Lsn, notes: usize) -> bool {
    until("it has caught up", || member.ledger.applied() >= last).await;
    assert_eq!(member.ledger.read(|pages| pages.run.len()), notes + 1);
    let status = member.node.status();
    status.snapshot_lsn.is_some() && status.snapshot_bytes_received > 0
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_frontends_get_a_snapshot_only_instead_of_a_long_log_or_of_much_work() {
    // The log of one command fits into the first request.
    let cases = [(NOTES / 10, 0, false), (NOTES, 0, true), (1, LARGE_STATE_BYTES, true)];
    for (notes, made_bytes, expected) in cases {
        let cluster = Cluster::start(1, Profile::Wan).await;
        let leader = &cluster.members[0];
        leader.ledger.enlarge_state(made_bytes);
        let last = fill(leader, notes).await;

        let learner = Member::start(2, Profile::Wan).await;
        let (id, address) = learner.address();
        leader.node.add_learner(id, &address).await.unwrap();
        assert_eq!(has_installed(&learner, last, notes).await, expected);

        let observer = Arc::new(Member::start(10, Profile::Wan).await);
        leader.observers.lock().extend([observer.address()]);
        let (follower, (id, address)) = (Arc::clone(&observer), leader.address());
        let following = tokio::spawn(async move { follower.node.follow(id, &address).await });
        assert_eq!(has_installed(&observer, last, notes).await, expected);
        following.abort();

        assert_eq!(leader.node.status().purged_lsn, None, "the leader keeps its log");
        cluster.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_was_away_for_long_gets_a_snapshot() {
    let cluster = Cluster::start(3, Profile::Wan).await;
    let (leader, away) = (&cluster.members[cluster.leader()], cluster.followers()[0]);
    away.proxy.open(false);
    let last = fill(leader, NOTES).await;
    away.proxy.open(true);
    assert!(has_installed(away, last, NOTES).await);
    assert_eq!(cluster.agreed().await, NOTES + 1);
    cluster.shutdown().await;
}
