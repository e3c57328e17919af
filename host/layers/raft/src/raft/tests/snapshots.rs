//! Tests of a follower that needs entries which the leader has purged.

use futures_util::future::join_all;
use futures_util::stream;

use super::cluster::{Cluster, Member, until};
use super::hostile::Impostor;
use crate::proto::peer::snapshot_part::Part;
use crate::proto::peer::snapshot_reply::Reply;
use crate::proto::peer::{SnapshotHeader, SnapshotPart, Vote};
use crate::raft::Profile;
use crate::types::{LeaderId, Lsn};

/// Bytes of each command. A snapshot contains all commands.
const NOTE_BYTES: usize = 900_000;

/// Runs `notes` large commands through a member. Returns the LSN of the last one.
async fn write(member: &Member, notes: usize) -> Lsn {
    let mut last = Lsn(0);
    for number in 0..notes {
        last = member.write(format!("{number:08}").repeat(NOTE_BYTES / 8)).await;
    }
    last
}

/// Runs commands while one member is cut off, and purges them from the logs of the others.
async fn leave_behind(cluster: &Cluster, away: usize, notes: usize) -> Lsn {
    cluster.members[away].proxy.open(false);
    let last = write(&cluster.members[(away + 1) % 3], notes).await;
    for member in [1, 2].map(|next| &cluster.members[(away + next) % 3]) {
        until("all is applied", || member.ledger.applied() >= last).await;
        let taken = member.node.take_snapshot().await.unwrap();
        assert!(taken >= last);
        member.node.purge(last).await.unwrap();
        until("the log is purged", || member.node.status().purged_lsn >= Some(last)).await;
    }
    last
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_of_five_that_swallow_everything_do_not_keep_the_leader_from_purging() {
    let cluster = Cluster::start(5, Profile::Fast).await;
    let leader = &cluster.members[cluster.leader()];
    let away = &cluster.followers()[..2];
    away.iter().for_each(|away| away.proxy.swallow());
    let last = write(leader, 3).await;
    assert!(leader.node.take_snapshot().await.unwrap() >= last);
    leader.node.purge(last).await.unwrap();
    until("the log is purged", || leader.node.status().purged_lsn >= Some(last)).await;
    assert!(leader.is_leader());
    away.iter().for_each(|away| away.proxy.open(true));
    assert_eq!(cluster.agreed().await, 3);
    cluster.shutdown().await;
}

/// Returns the index of a member that does not lead.
fn follower(cluster: &Cluster) -> usize {
    (cluster.leader() + 1) % 3
}

fn received(member: &Member) -> u64 {
    member.node.status().snapshot_bytes_received
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_purged_that_is_in_no_snapshot() {
    let cluster = Cluster::start(1, Profile::Fast).await;
    let node = &cluster.members[0].node;
    let first = cluster.members[0].write("first").await;
    node.purge(first).await.unwrap();
    let taken = node.take_snapshot().await.unwrap();
    assert_eq!(node.take_snapshot().await.unwrap(), taken, "nothing was new");
    let second = cluster.members[0].write("second").await;
    assert!(node.status().purged_lsn < Some(first));
    node.purge(second).await.unwrap();
    until("the log is purged", || node.status().purged_lsn == Some(taken)).await;
    assert_eq!(node.status().snapshot_lsn, Some(taken));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_behind_a_purged_log_gets_a_snapshot_and_goes_on() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let away = follower(&cluster);
    let last = leave_behind(&cluster, away, 3).await;
    cluster.members[away].proxy.open(true);
    cluster.settled().await;
    let status = cluster.members[away].node.status();
    assert!(status.snapshot_lsn >= Some(last) && status.snapshot_bytes_received > 0);
    cluster.members[away].write("after").await;
    assert_eq!(cluster.agreed().await, 4);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_snapshot_costs_only_what_was_missing() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let away = follower(&cluster);
    leave_behind(&cluster, away, 8).await;
    let member = &cluster.members[away];
    member.proxy.open(true);
    let size = cluster.members[cluster.leader()].ledger.snapshots().newest().unwrap();
    let size = size.manifest().size();
    for share in 1..4 {
        until("a part arrived", || received(member) > size * share / 4).await;
        member.proxy.cut();
    }
    assert_eq!(cluster.agreed().await, 8);
    // A chunk that was in flight when a connection broke is sent twice.
    let sent = received(member);
    assert!(sent >= size && sent < size + size / 2, "{sent} bytes for a snapshot of {size}");
    cluster.shutdown().await;
}

/// The acknowledgement proves that the entries are on the follower's disk. If they were not there
/// after a crash, the follower would be expelled.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_acknowledges_a_snapshot_only_when_it_is_installed() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let away = follower(&cluster);
    let last = leave_behind(&cluster, away, 2).await;
    let (leader, member) = (&cluster.members[cluster.leader()], &cluster.members[away]);
    let delay = member.ledger.delay_installation().await;
    member.proxy.open(true);
    until("the installation begins", || member.node.status().committed_lsn >= Some(last)).await;
    let transfers = leader.calls.count("InstallSnapshot");
    member.proxy.cut();
    until("it is sent again", || leader.calls.count("InstallSnapshot") > transfers + 1).await;
    let acknowledged = leader.node.status().matched.get(&member.node.id()).copied().flatten();
    assert!(acknowledged < Some(last), "{acknowledged:?}");
    drop(delay);
    assert_eq!(cluster.agreed().await, 2);
    cluster.shutdown().await;
}

/// The follower does not know which of its entries are committed. A crash must not lose them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_before_a_conflict_stay_until_the_snapshot_is_durable() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let (old, away) = (cluster.leader(), follower(&cluster));
    let leader_id = cluster.members[away].last_entry().unwrap().leader_id;
    cluster.members[away].kill().await;
    cluster.members[away].append_uncommitted(leader_id, 20).await;
    let next = &cluster.members[3 - away - old];
    cluster.members[old].node.transfer_leader(next.node.id()).await.unwrap();
    until("its successor leads", || next.is_leader()).await;
    let last = leave_behind(&cluster, away, 1).await;
    let delay = cluster.members[away].ledger.delay_installation().await;
    cluster.members[away].restart().await;
    let member = &cluster.members[away];
    member.proxy.open(true);
    until("the installation begins", || member.node.status().committed_lsn >= Some(last)).await;
    let snapshot = member.node.status().committed_lsn.unwrap();
    assert_eq!(member.last_entry().unwrap().index, snapshot.0 - 1);
    drop(delay);
    assert_eq!(cluster.agreed().await, 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_purges_a_shorter_log_of_a_later_term_that_a_snapshot_has_replaced() {
    let mut cluster = Cluster::start(1, Profile::Fast).await;
    let member = &mut cluster.members[0];
    for _ in 0..3 {
        member.write("in the snapshot").await;
    }
    let installed = member.last_entry().unwrap();
    member.kill().await;
    member.replace_log();
    let later = LeaderId { term: installed.leader_id.term + 1, ..installed.leader_id };
    member.append_uncommitted(later, 2).await;
    member.restart().await;
    assert!(member.write("after the start").await.0 > installed.index);
    assert_eq!(cluster.agreed().await, 4);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_under_way_survives_a_change_of_the_leader_and_clients_go_on() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let away = follower(&cluster);
    leave_behind(&cluster, away, 8).await;
    let member = &cluster.members[away];
    member.proxy.open(true);
    until("a part arrived", || received(member) > 2 << 20).await;
    let old = cluster.leader();
    let next = 3 - away - old;
    cluster.members[old].node.transfer_leader(cluster.members[next].node.id()).await.unwrap();
    join_all((0..20).map(|number| cluster.members[next].write(format!("meanwhile {number}"))))
        .await;
    assert_eq!(cluster.agreed().await, 28);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deposed_leader_does_not_interrupt_the_transfer_of_its_successor() {
    let cluster = Cluster::start(3, Profile::Fast).await;
    let away = follower(&cluster);
    leave_behind(&cluster, away, 8).await;
    let (old, receiver) = (cluster.leader(), &cluster.members[away]);
    let (deposed, next) = (&cluster.members[old], &cluster.members[3 - away - old]);
    let term = deposed.node.watch().borrow().term;
    let manifest = deposed.ledger.snapshots().newest().unwrap().manifest().seal();
    deposed.node.transfer_leader(next.node.id()).await.unwrap();
    until("its successor leads", || next.is_leader()).await;
    receiver.proxy.open(true);
    let knows_successor = || receiver.node.watch().borrow().term > term;
    until("a part arrived", || received(receiver) > 1 << 20 && knows_successor()).await;
    let transfers = next.calls.count("InstallSnapshot");

    let mut late = Impostor::new(deposed.node.id(), receiver);
    let vote = Some(Vote { term, node: deposed.node.id().0, committed: true });
    let header = SnapshotPart { part: Some(Part::Header(SnapshotHeader { vote, manifest })) };
    let replies = late.client.install_snapshot(late.request(stream::iter([header]))).await;
    let reply = replies.unwrap().into_inner().message().await.unwrap().unwrap().reply;
    let Some(Reply::Vote(newer)) = reply else { panic!("{reply:?}") };
    assert!(newer.term > term);
    assert_eq!(cluster.agreed().await, 8);
    assert_eq!(next.calls.count("InstallSnapshot"), transfers, "it had to begin again");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frontend_whose_log_is_purged_restarts_from_its_state() {
    let mut cluster = Cluster::start(3, Profile::Fast).await;
    let away = follower(&cluster);
    leave_behind(&cluster, away, 2).await;
    cluster.members[away].proxy.open(true);
    cluster.settled().await;
    for member in 0..3 {
        cluster.members[member].restart().await;
        assert_eq!(cluster.agreed().await, 2);
    }
    cluster.shutdown().await;
}
