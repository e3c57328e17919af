//! Reports a slow disk or link in `fe.log`, and hands over if the leader's disk is the slow one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::handover::hand_over_among;
use crate::cluster::Health;
use crate::storage::log::DiskSpeed;
use crate::types::NodeId;

const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// One write of this length is reason enough to hand over.
const LONG_WRITE: Duration = Duration::from_secs(2);
/// The factor by which the other disks must be faster. Disks that share their storage differ less.
const MUCH_FASTER: u32 = 8;
/// The time in which a frontend hands over once for slow fsyncs. The load that slows a disk down
/// may move with the leadership.
const HAND_OVER_INTERVAL: Duration = Duration::from_secs(30);

/// Never returns.
pub(super) async fn watch_pace(health: Health) {
    let node = health.cluster().node();
    let mut logged = Vec::new();
    let mut handed_over: Option<Instant> = None;
    loop {
        sleep(LOOK_INTERVAL).await;
        let pace = node.pace();
        for problem in pace.problems().filter(|problem| !logged.contains(&problem.kind)) {
            tracing::warn!("{}", problem.text);
        }
        logged = pace.problems().map(|problem| problem.kind).collect();

        let has_rested = handed_over.is_none_or(|at| at.elapsed() >= HAND_OVER_INTERVAL);
        let own = DiskSpeed { is_slow: pace.disk.is_slow && has_rested, ..pace.disk };
        let known = node.watch().borrow().clone();
        let faster = &much_faster(own, &node.other_disks()) & &known.voters;
        // Otherwise each write would still wait for a slow disk.
        if known.is_leader && faster.len() > known.voters.len() / 2 {
            let why = match own.writing >= LONG_WRITE {
                true => "the disk does not answer",
                false => "the disks of a majority are much faster",
            };
            hand_over_among(&health, &faster, why).await;
            handed_over = (!node.watch().borrow().is_leader).then(Instant::now).or(handed_over);
        }
    }
}

fn much_faster(own: DiskSpeed, others: &BTreeMap<NodeId, DiskSpeed>) -> BTreeSet<NodeId> {
    let is_faster = |other: DiskSpeed| {
        let bar = other.worst().saturating_mul(MUCH_FASTER);
        (own.writing >= LONG_WRITE && bar <= own.writing)
            || (own.hangs() && other.worst() <= own.writing / 2)
            || (own.is_slow && bar <= own.usual.min(own.last))
    };
    others.iter().filter(|(_, disk)| is_faster(**disk)).map(|(node, _)| *node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(sync_ms: u64, writing_ms: u64) -> DiskSpeed {
        let usual = Duration::from_millis(sync_ms);
        let writing = Duration::from_millis(writing_ms);
        DiskSpeed { usual, last: usual, writing, is_slow: usual >= DiskSpeed::SLOW }
    }

    #[test]
    fn a_leader_gives_way_only_to_disks_that_are_much_faster() {
        let others = [disk(1, 0), disk(400, 0), disk(1, 1900)];
        let others = (0..).map(NodeId).zip(others).collect();
        let faster = |own| Vec::from_iter(much_faster(own, &others).into_iter().map(|it| it.0));
        assert_eq!(faster(disk(50, 1000)), [0_u64; 0]);
        assert_eq!(faster(disk(2000, 0)), [0]);
        assert_eq!(faster(disk(1, 2000)), [0]);
        assert_eq!(faster(disk(1, 4000)), [0, 1, 2]);
    }
}
