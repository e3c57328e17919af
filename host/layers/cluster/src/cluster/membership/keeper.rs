//! Changes Raft's membership, on the leader, until it matches the registry.
//!
//! [`plan`] chooses one step at a time:
//!
//! - A registered follower that has announced its ports becomes a learner.
//! - A learner that is alive and has caught up becomes a voter. Raft only knows the highest entry
//!   that the learner has ever acknowledged. The learner may have lost entries since then, so the
//!   leader asks it. Only applied entries count, because a new leader that has not applied the log
//!   could not answer clients.
//! - A voter that was dropped or became an observer loses its vote as soon as the other voters have
//!   a live majority. Then it is removed.
//! - A changed address is copied from the registry.
//!
//! The quorum is never reduced to admit a frontend. A change of one voter takes one log entry. A
//! change of several may take two (joint consensus). If it was interrupted between them, it is
//! finished before any other step.

mod plan;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use plan::{HEARD_MAX, Next, ReadyCounts, Registered, Step};
use tokio::time::{Instant, sleep};

use crate::cluster::changes::Changes;
use crate::cluster::{Cluster, Health};
use crate::raft::{MemberError, Node};
use crate::types::{Lsn, NodeId};

/// Pause between two checks for answers of the voters. Voters answer every heartbeat.
const HEARD_INTERVAL: Duration = Duration::from_millis(10);
/// Minimum pause between two comparisons of registry and membership, except after a successful
/// change of the membership.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// Changes Raft's membership while this frontend leads. Never returns.
pub async fn keep_membership(health: Health) {
    let cluster = health.cluster();
    let mut changes = Changes::of(cluster);
    let mut looks = ReadyCounts::new();
    loop {
        changes.seen();
        let applied = applied_by_learners(&health).await;
        match next_step(cluster, &applied, &mut looks) {
            Next::Step(step) => {
                if let Err(error) = take(cluster.node(), step).await {
                    crate::logging::warn!("cannot change the membership, trying again: {error}");
                    sleep(LOOK_INTERVAL).await;
                }
                continue;
            }
            Next::Later => {}
            Next::Nothing => {
                changes.wait().await;
                // The others need not read the registry after each entry.
                changes.leading().await;
            }
        }
        sleep(LOOK_INTERVAL).await;
    }
}

/// Asks the learners of this leader for the last entries that they have applied. The result lacks
/// learners that do not answer.
async fn applied_by_learners(health: &Health) -> BTreeMap<NodeId, Lsn> {
    let status = health.cluster().node().status();
    let frontends = health.cluster().machine().view().frontends();
    let learners = frontends.iter().filter(|(node, _)| {
        status.is_leader && status.learners.contains(node) && plan::is_alive(*node, &status)
    });
    let asked = learners.map(|(node, frontend)| async move {
        let answer = health.ask(*node, frontend).await.ok()?;
        Some((*node, Lsn(answer.last_lsn.min(answer.applied_lsn))))
    });
    join_all(asked).await.into_iter().flatten().collect()
}

fn next_step(cluster: &Cluster, applied: &BTreeMap<NodeId, Lsn>, looks: &mut ReadyCounts) -> Next {
    let status = cluster.node().status();
    let view = cluster.machine().view();
    let registered = Registered {
        frontends: view.frontends().into_iter().collect(),
        is_founded: view.cluster().is_some(),
        membership_lsn: view.membership().log_id().map(|id| Lsn(id.index)),
    };
    plan::next(&registered, &status, applied, looks)
}

async fn take(node: &Node, step: Step) -> Result<(), MemberError> {
    match step {
        Step::Finish => {
            crate::logging::info!("finishing an interrupted change of the voters");
            node.finish_change().await
        }
        Step::HandOver(to) => {
            crate::logging::info!(
                "transferring leadership to frontend {to}, because this frontend was dropped or \
                 became an observer"
            );
            node.transfer_leader(to).await
        }
        Step::Demote(leaving) => {
            let names = leaving.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ");
            crate::logging::info!(
                "removing the votes of frontends that were dropped or became observers: {names}"
            );
            node.demote(leaving).await
        }
        Step::Move(addresses) => {
            for (id, address) in &addresses {
                crate::logging::info!("the address of frontend {id} is now {address}");
            }
            node.set_addresses(addresses).await
        }
        Step::Learn(id, address) => {
            crate::logging::info!("frontend {id} at {address} becomes a learner");
            node.add_learner(id, &address).await
        }
        Step::Remove(id) => {
            crate::logging::info!("removing frontend {id} from the membership");
            node.remove(id).await
        }
        Step::Promote(id) => {
            crate::logging::info!("frontend {id} has caught up and becomes a voter");
            node.promote(id).await
        }
    }
}

impl Cluster {
    /// Waits for answers of the voters, for at most a second, and returns those that answered.
    /// Returns none if this frontend does not lead.
    pub(in crate::cluster) async fn heard_voters(&self) -> Option<BTreeSet<NodeId>> {
        let asked = Instant::now();
        loop {
            let status = self.node().status();
            let since = asked.elapsed();
            let heard = |node: &NodeId| {
                *node == status.id || status.heard.get(node).is_some_and(|age| *age < since)
            };
            let alive: BTreeSet<_> = status.voters.iter().copied().filter(heard).collect();
            if !status.is_leader {
                return None;
            }
            if alive.len() == status.voters.len() || since >= HEARD_MAX {
                return Some(alive);
            }
            sleep(HEARD_INTERVAL).await;
        }
    }
}
