//! Tests of members that lose their vote and regain it, and of members that move.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::timeout;

use super::cluster::{Cluster, Member, PATIENCE, until};
use super::hostile::Impostor;
use crate::proto::peer::{Vote, VoteRequest};
use crate::raft::{LostEntries, MemberError, Profile};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_is_demoted_goes_on_receiving_and_votes_again() {
    let cluster = Cluster::start(3, Profile::Lan).await;
    let (leader, other) = (&cluster.members[cluster.leader()], cluster.followers()[0]);
    let id = other.node.id();
    let own = BTreeSet::from([leader.node.id()]);
    assert!(matches!(leader.node.demote(own).await, Err(MemberError::Refused(_))));
    leader.node.demote(BTreeSet::from([id])).await.unwrap();
    until("it knows", || other.node.status().learners.contains(&id)).await;
    assert_eq!(leader.node.status().voters.len(), 2);
    leader.write("meanwhile").await;
    leader.node.promote(id).await.unwrap();
    assert_eq!(cluster.agreed().await, 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_moved_is_reached_where_it_is_now() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let leader = cluster.leader();
    let away = (leader + 1) % 3;
    cluster.members[away].move_away().await;
    cluster.members[leader].write("while it is lost").await;
    let moved = cluster.members[away].address();
    cluster.members[leader].node.set_addresses(BTreeMap::from([moved.clone()])).await.unwrap();
    assert_eq!(cluster.agreed().await, 1);
    for member in &cluster.members {
        until("it knows", || member.node.status().addresses[&moved.0] == moved.1).await;
    }
    // The moved member leads, and the others forward commands to its new address.
    cluster.members[leader].node.transfer_leader(moved.0).await.unwrap();
    cluster.settled().await;
    cluster.members[leader].write("there").await;
    assert_eq!(cluster.agreed().await, 2);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_majority_that_moved_at_once_elects_as_soon_as_one_that_stayed_is_told() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    for at in [1, 2] {
        cluster.members[at].move_away().await;
    }
    let redirect = |member: usize, moved: usize| {
        let (node, to) = cluster.members[moved].address();
        cluster.members[member].node.redirect(node, to);
    };
    redirect(0, 1);
    redirect(0, 2);
    until("one leads", || cluster.members.iter().any(Member::is_leader)).await;
    redirect(1, 2);
    redirect(2, 1);
    cluster.members[0].write("together").await;
    assert_eq!(cluster.agreed().await, 1);
    cluster.shutdown().await;
}

/// Starts the killed member `away` with an empty log, which is the oldest possible copy of a data
/// directory. Waits until it has learnt from member `next` that it lost entries.
async fn start_without_log(cluster: &mut Cluster, away: usize, next: usize) -> LostEntries {
    let id = cluster.members[away].node.id();
    cluster.members[away] = Member::start(id.0, Profile::Fast).await;
    let old = &cluster.members[away];
    cluster.members[next].node.redirect(id, old.proxy.address.clone());
    let lost = timeout(PATIENCE, old.node.until_lost()).await.unwrap();
    assert_eq!(lost.last, None);
    lost
}

/// Writes entries, and waits until member `witness` knows that member `away` has acknowledged them.
async fn acknowledge(cluster: &Cluster, away: usize, witness: usize) {
    let leader = &cluster.members[cluster.leader()];
    // openraft sends a short log from its beginning, without a look at what the member has.
    for number in 0..40 {
        leader.write(format!("acknowledged {number}")).await;
    }
    cluster.settled().await;
    let id = cluster.members[away].node.id();
    until("the witness knows what the member has", || {
        let known = cluster.members[witness].node.acknowledged(id).map(|last| last.index);
        known == leader.node.status().last_lsn.map(|last| last.0)
    })
    .await;
}

/// The frontend was admitted before anybody could tell it what it had.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_an_older_log_does_not_vote_for_one_that_knows_what_it_had() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let leader = cluster.leader();
    let (away, next) = ((leader + 1) % 3, (leader + 2) % 3);
    acknowledge(&cluster, away, next).await;
    cluster.members[away].kill().await;
    cluster.members[leader].kill().await;

    start_without_log(&mut cluster, away, next).await;
    assert!(!cluster.members[next].is_leader(), "it was elected by a voter without entries");
    cluster.members[leader].restart().await;
    cluster.members[next].write("by voters with complete logs").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_candidate_that_lacks_what_it_had_acknowledged_gets_no_vote() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let leader = cluster.leader();
    let (candidate, voter) = ((leader + 1) % 3, (leader + 2) % 3);
    acknowledge(&cluster, candidate, voter).await;
    let id = cluster.members[candidate].node.id();
    let mut impostor = Impostor::new(id, &cluster.members[voter]);
    let ballot = VoteRequest {
        vote: Some(Vote { term: 1000, node: id.0, committed: false }),
        leadership_transfer: true,
        ..VoteRequest::default()
    };
    let request = impostor.request(ballot);
    let status = impostor.client.vote(request).await.unwrap_err();
    assert!(status.message().contains("it had acknowledged"), "{status}");
    assert!(cluster.members[leader].is_leader());
    cluster.shutdown().await;
}

/// A new leader does not know from its own replication what the member had.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_comes_back_with_an_older_log_notices_that_and_is_not_filled_up_again() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let leader = cluster.leader();
    let (away, next) = ((leader + 1) % 3, (leader + 2) % 3);
    acknowledge(&cluster, away, next).await;
    cluster.members[away].kill().await;
    let to = cluster.members[next].node.id();
    cluster.members[leader].node.transfer_leader(to).await.unwrap();

    let lost = start_without_log(&mut cluster, away, next).await;
    let old = &cluster.members[away];
    assert!(old.node.check_log(lost.known).is_err());
    cluster.members[next].write("without it").await;
    assert_eq!(old.node.status().last_lsn, None);
    cluster.shutdown().await;
}
