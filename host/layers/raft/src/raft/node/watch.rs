//! Watches openraft and the apply loop, and publishes leader and membership to the rest of the
//! frontend. While this frontend cannot apply entries or is not admitted (see `raft/fence.rs`), it
//! does not stand for election; `stalled.rs` has the exception. A leader that cannot apply entries
//! transfers leadership to a voter that has applied more. If all stall at one entry, it stays.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::raft::Raft;
use crate::raft::fence::{Admission, Fence};
use crate::raft::leadership::{Leader, Leadership};
use crate::raft::lease::Lease;
use crate::raft::network::Peers;
use crate::raft::probe::Probes;
use crate::raft::state_machine::Stall;
use crate::types::{LogId, NodeId};

/// Interval at which a leader that cannot apply entries tries to transfer leadership. The first
/// attempt comes this long after the election, because a new leader does not know yet how much of
/// the log each voter has.
const HAND_OVER_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Watch {
    pub raft: Raft,
    pub stall: watch::Receiver<Stall>,
    pub peers: Arc<Peers>,
    pub publish: watch::Sender<Leadership>,
    pub fence: Fence,
    pub lease: Arc<Lease>,
    /// True while this frontend may stand for election.
    pub is_eligible: watch::Sender<bool>,
    pub may_lead_stalled: watch::Receiver<bool>,
    pub probes: Arc<Probes>,
}

impl Watch {
    /// Runs until it is dropped or consensus stops.
    pub async fn run(mut self) {
        let mut server = self.raft.server_metrics();
        let mut admission = self.fence.watch();
        // The members' addresses that `peers` knows.
        let mut reported = BTreeMap::new();
        let mut alive = true;
        let mut leads_since: Option<Instant> = None;
        let mut last_leader = None;
        while alive {
            let stalled = self.stall.borrow_and_update().clone();
            let (now, addresses) = {
                let server = server.borrow_and_update();
                let members = server.membership_config.membership().nodes();
                let addresses = members.map(|(node, peer)| (*node, peer.address.clone()));
                (Leadership::of(&server, stalled), addresses.collect::<BTreeMap<_, _>>())
            };
            if addresses != reported {
                self.peers.keep(addresses.clone());
                // The first membership after a start may be outdated, and lack members whose
                // acknowledged entries are known.
                if !reported.is_empty() {
                    self.fence.keep(|member| addresses.contains_key(member));
                }
                reported = addresses;
            }
            let is_admitted = *admission.borrow_and_update() == Admission::Admitted;
            let may_lead = *self.may_lead_stalled.borrow_and_update() || now.stalled.is_none();
            self.is_eligible.send_replace(is_admitted && may_lead);
            self.log_leader(&now, &mut last_leader);
            leads_since = now.is_leader.then(|| leads_since.unwrap_or_else(Instant::now));
            if leads_since.is_some_and(|since| since.elapsed() >= HAND_OVER_INTERVAL) {
                self.hand_over(&now).await;
            }
            self.publish.send_if_modified(|known| {
                let modified = *known != now;
                known.clone_from(&now);
                modified
            });
            let hands_over = now.stalled.is_some() && now.is_leader;
            tokio::select! {
                changed = server.changed() => alive = changed.is_ok(),
                // Another voter may have caught up since the last attempt.
                () = sleep(HAND_OVER_INTERVAL), if hands_over => {}
                // Closes when applying has ended.
                changed = self.stall.changed() => alive = changed.is_ok(),
                Ok(()) = admission.changed() => {}
                Ok(()) = self.may_lead_stalled.changed() => {}
            }
        }
        let reason = self.end().await;
        self.publish.send_modify(|known| {
            known.is_leader = false;
            known.stopped = Some(reason);
        });
    }

    /// Logs a new leader. `last` has the previous one with its term.
    fn log_leader(&self, now: &Leadership, last: &mut Option<(u64, Leader)>) {
        let Some(leader) = &now.leader else { return };
        let previous = last.replace((now.term, leader.clone()));
        let is_member = |own| now.voters.contains(own) || now.learners.contains(own);
        let reason = match previous {
            Some((term, previous)) if (term, previous.id) == (now.term, leader.id) => return,
            None => "the first leader since the start of this frontend".to_owned(),
            Some((term, previous)) if self.lease.is_handed_over(term) => {
                format!("{} has handed over, and its log says why", previous.address)
            }
            Some((_, previous)) if is_member(self.raft.node_id()) => {
                format!("a majority has lost contact with {}", previous.address)
            }
            Some((_, previous)) => {
                format!("the logs of the voters say why not {}", previous.address)
            }
        };
        let who = if now.is_leader { "this frontend" } else { &leader.address };
        crate::logging::info!(term = now.term, leader = %leader.id, "{who} is the new leader: {reason}");
    }

    /// Stops openraft, if it has not stopped yet, and returns the reason of the end.
    async fn end(&self) -> String {
        let state = self.raft.metrics().borrow_watched().running_state.clone();
        // If openraft still runs, the apply loop has ended. After a fault, `stall` has the reason.
        let fault = self.stall.borrow().clone();
        if let Err(error) = self.raft.shutdown().await {
            crate::logging::warn!(%error, "the Raft node did not stop cleanly");
        }
        let ended = state.err().map(|end| end.to_string());
        ended.or(fault).unwrap_or_else(|| "the thread that applies the log panicked".to_owned())
    }

    /// Transfers leadership if this frontend has it and cannot apply entries.
    async fn hand_over(&self, now: &Leadership) {
        let is_able =
            |voter| self.probes.is_ahead(voter) && !self.lease.successors.has_failed(voter);
        if now.stalled.is_some()
            && now.is_leader
            && !self.lease.is_handed_over(now.term)
            && let Some(to) = successor(&self.raft, is_able)
        {
            crate::logging::warn!(%to, "transferring leadership: this frontend cannot apply entries");
            self.raft.trigger().transfer_leader(to).await.ok();
        }
    }
}

/// Returns the voter that has most of this leader's log, of those that `is_able` accepts. `None` if
/// there is no such voter or this frontend does not lead. Of voters with equal logs, returns the
/// one with the next higher id, and after the highest id the one with the lowest.
pub(super) fn successor(raft: &Raft, is_able: impl Fn(NodeId) -> bool) -> Option<NodeId> {
    let metrics = raft.metrics().borrow_watched().clone();
    let voters = metrics.membership_config.voter_ids();
    let matched = metrics.replication?;
    let candidates = voters
        .filter(|voter| voter != raft.node_id() && is_able(*voter))
        .filter_map(|voter| Some((matched.get(&voter).copied()??, voter)));
    next_of(*raft.node_id(), candidates)
}

/// Returns the successor of the leader `own` from the voters and the last entry of each.
fn next_of(own: NodeId, voters: impl Iterator<Item = (LogId, NodeId)>) -> Option<NodeId> {
    let best = voters.max_by_key(|(last, voter)| (*last, *voter > own, Reverse(*voter)));
    best.map(|(_, voter)| voter)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;

    #[test]
    fn leadership_reaches_every_voter_in_turn_if_their_logs_are_equal() {
        let last = |index| LogId { leader_id: LeaderId { term: 1, node_id: NodeId(1) }, index };
        let next = |own, voters: &[(u64, u64)]| {
            next_of(NodeId(own), voters.iter().map(|(voter, index)| (last(*index), NodeId(*voter))))
        };
        assert_eq!(next(1, &[(2, 7), (3, 7)]), Some(NodeId(2)));
        assert_eq!(next(2, &[(1, 7), (3, 7)]), Some(NodeId(3)));
        assert_eq!(next(3, &[(1, 7), (2, 7)]), Some(NodeId(1)));
        assert_eq!(next(1, &[(2, 7), (3, 8)]), Some(NodeId(3)), "a longer log comes first");
        assert_eq!(next(1, &[]), None);
    }
}
