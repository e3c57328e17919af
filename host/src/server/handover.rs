//! Transfers leadership away from a leader that stops, that is far behind in applying entries,
//! whose disk is full or slow, or that does not run at its registered address.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::cluster::Health;
use crate::proto::cluster::StatusResponse;
use crate::storage::Log;
use crate::types::{Lsn, NodeId};

/// A leader that has this many committed entries still to apply transfers leadership, because
/// clients wait for the answers to their writes until it has applied them all. In normal operation,
/// about one entry is not applied yet.
const BACKLOG_MAX: u64 = 4000;
/// A leader transfers leadership after its backlog has been too large for this time, or after it
/// has not applied any entry of a backlog for this time. Before that, it may reduce the backlog
/// itself.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two checks of this frontend's backlog. A leader that fails a check tries to
/// transfer leadership each time.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Time limit for one attempt to transfer leadership.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// Transfers leadership, if this frontend leads, to the voter that has applied most entries. It
/// must be alive, have all committed entries, apply them and have free disk space. Returns false if
/// this frontend does not lead or is the only voter, and true after an attempt, even if the attempt
/// failed.
pub(super) async fn hand_over(health: &Health, why: &str) -> bool {
    hand_over_to(health, None, 0, why).await
}

/// Like [`hand_over`], but only to one of these voters.
pub(super) async fn hand_over_among(health: &Health, voters: &BTreeSet<NodeId>, why: &str) {
    hand_over_to(health, Some(voters), 0, why).await;
}

/// Like [`hand_over_among`], but only to a voter that has applied the entry at `applied_min`.
async fn hand_over_to(
    health: &Health,
    among: Option<&BTreeSet<NodeId>>,
    applied_min: u64,
    why: &str,
) -> bool {
    let cluster = health.cluster();
    let known = cluster.node().watch().borrow().clone();
    let own = cluster.identity().node;
    if !known.is_leader || known.voters.len() < 2 {
        return false;
    }
    let attempt = async {
        let committed = position(cluster.node().status().committed_lsn);
        let asked = health.ask_all().await.into_iter();
        let among = among.unwrap_or(&known.voters);
        let voters = asked.filter(|asked| asked.node != own && among.contains(&asked.node));
        let voters = voters.filter(|asked| !cluster.node().has_failed_to_take_over(asked.node));
        let voters = voters.filter_map(|asked| Some((asked.node, asked.status.ok()?)));
        let Some(to) = successor(voters, committed, applied_min) else { return };
        tracing::warn!(%to, "transferring leadership: {why}");
        if let Err(error) = cluster.node().transfer_leader(to).await {
            tracing::warn!("cannot transfer leadership: {error}");
        }
    };
    let limit = ATTEMPT_TIMEOUT + cluster.node().transfer_time();
    if timeout(limit, attempt).await.is_err() {
        tracing::warn!("the transfer of leadership took longer than {limit:?}");
    }
    true
}

/// Returns the best new leader of these voters. `committed` is the LSN of the last committed entry.
fn successor(
    voters: impl Iterator<Item = (NodeId, StatusResponse)>,
    committed: u64,
    applied_min: u64,
) -> Option<NodeId> {
    let able = voters.filter(|(_, status)| {
        !status.low_on_disk
            && status.stalled.is_empty()
            && status.last_lsn >= committed
            && status.applied_lsn >= applied_min
    });
    let best = able.max_by_key(|(node, status)| (status.applied_lsn, status.last_lsn, *node));
    best.map(|(node, _)| node)
}

fn position(lsn: Option<Lsn>) -> u64 {
    lsn.map_or(0, |lsn| lsn.0)
}

/// The committed entries that a leader has not applied, as seen again and again.
#[derive(Default)]
struct Backlog {
    /// The LSN of the last entry that was applied when the leader looked last.
    applied: u64,
    /// The time since which the backlog is too large, or nothing was applied.
    since: Option<Instant>,
}

impl Backlog {
    /// Notes the LSNs of the last applied and of the last committed entry. Returns whether another
    /// voter should lead.
    fn is_overdue(&mut self, applied: u64, committed: u64, now: Instant) -> bool {
        let stands_still = committed > applied && applied == self.applied;
        self.applied = applied;
        if !stands_still && committed.saturating_sub(applied) < BACKLOG_MAX {
            self.since = None;
            return false;
        }
        now.duration_since(*self.since.get_or_insert(now)) >= BACKLOG_TIMEOUT
    }
}

/// Transfers leadership away while this frontend has a large backlog of committed entries to apply,
/// or cannot apply any, for example because it was elected soon after it had returned and still
/// compiles its module. Only a voter that has applied at least half of the backlog takes over.
/// Never returns.
pub(super) async fn watch_backlog(health: Health, log: Log) {
    let mut seen = Backlog::default();
    loop {
        let status = health.cluster().node().status();
        let (applied, committed) = (position(status.applied_lsn), position(status.committed_lsn));
        // Entries that wait for the disk are no backlog: `slow.rs` judges the disk.
        let committed = committed.min(log.durable().map_or(0, |last| last.index));
        if !status.is_leader {
            seen = Backlog::default();
        } else if seen.is_overdue(applied, committed, Instant::now()) {
            let backlog = committed.saturating_sub(applied);
            let why = format!("this frontend has not applied {backlog} committed entries yet");
            hand_over_to(&health, None, applied + backlog.div_ceil(2), &why).await;
        }
        sleep(LOOK_INTERVAL).await;
    }
}

/// Transfers leadership away while this frontend does not run at its registered address. Such a
/// frontend can win an election, but the others cannot send it their clients' requests. Never
/// returns.
pub(super) async fn watch_address(health: Health) {
    let own = health.cluster().identity().node;
    loop {
        sleep(LOOK_INTERVAL).await;
        if !health.is_misplaced_leader().await {
            continue;
        }
        let known = health.cluster().node().watch().borrow().clone();
        // A successor cannot ask this frontend for its vote.
        let mut others = health.ask_all().await;
        others.retain(|it| it.node != own && known.voters.contains(&it.node) && it.status.is_ok());
        if others.len() > known.voters.len() / 2 {
            hand_over(&health, "this frontend does not run at its registered address").await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a voter with the LSNs of its last log entry and of its last applied entry.
    fn voter(node: u64, last_lsn: u64, applied_lsn: u64) -> (NodeId, StatusResponse) {
        (NodeId(node), StatusResponse { last_lsn, applied_lsn, ..StatusResponse::default() })
    }

    fn chosen(voters: &[(NodeId, StatusResponse)], applied_min: u64) -> Option<NodeId> {
        successor(voters.iter().cloned(), 100, applied_min)
    }

    #[test]
    fn the_voter_that_has_applied_most_and_lacks_no_committed_entry_leads_next() {
        let voters = [voter(1, 120, 40), voter(2, 110, 100), voter(3, 105, 100), voter(4, 99, 99)];
        assert_eq!(chosen(&voters, 0), Some(NodeId(2)));
        assert_eq!(chosen(&voters[2..], 0), Some(NodeId(3)));
        assert_eq!(chosen(&voters[3..], 0), None);
    }

    #[test]
    fn a_leader_with_a_backlog_keeps_its_office_if_the_others_have_one_too() {
        let voters = [voter(1, 100, 40), voter(2, 100, 50)];
        assert_eq!(chosen(&voters, 51), None);
        assert_eq!(chosen(&voters, 50), Some(NodeId(2)));
    }

    #[test]
    fn a_leader_that_applies_nothing_or_too_slowly_is_replaced_after_a_second() {
        let looks = |entries: &[(u64, u64)]| {
            let (mut seen, mut now) = (Backlog::default(), Instant::now());
            let look = |(applied, committed): &(u64, u64)| {
                now += LOOK_INTERVAL;
                seen.is_overdue(*applied, *committed, now)
            };
            entries.iter().map(look).collect::<Vec<_>>()
        };
        // One entry waits, and nothing is applied.
        assert_eq!(looks(&[(7, 8), (7, 8), (7, 8), (7, 8)]), [false, false, false, true]);
        // The leader is idle, or applies what it commits.
        assert_eq!(looks(&[(7, 7); 9]), [false; 9]);
        assert_eq!(looks(&[(7, 8), (8, 9), (9, 10), (10, 11), (11, 12)]), [false; 5]);
        let large = BACKLOG_MAX + 10;
        assert_eq!(looks(&[(1, large), (2, large), (3, large)]), [false, false, true]);
    }

    #[test]
    fn a_frontend_that_cannot_apply_or_has_no_space_is_not_chosen() {
        let (mut stalled, mut full) = (voter(2, 100, 100), voter(3, 100, 100));
        stalled.1.stalled = "the module is missing".to_owned();
        full.1.low_on_disk = true;
        assert_eq!(chosen(&[stalled, full, voter(1, 100, 7)], 0), Some(NodeId(1)));
    }
}
