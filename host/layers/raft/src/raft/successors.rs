//! Remembers the voters that did not take over the leadership from this frontend.
//!
//! A failed handover costs an election, and often the same frontend leads again. The reason for the
//! handover, such as a slow disk, is still there. Without this memory, the cluster would spend its
//! time in elections.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::types::NodeId;

/// The time for which a voter that did not take over is not chosen again, unless by an operator.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The time at which each voter was chosen as the successor, until it is seen to lead.
#[derive(Default)]
pub(super) struct Successors(Mutex<BTreeMap<NodeId, Instant>>);

impl Successors {
    pub fn note_chosen(&self, successor: NodeId) {
        let mut chosen = self.0.lock();
        chosen.retain(|_, at| at.elapsed() < RETRY_PAUSE);
        chosen.insert(successor, Instant::now());
    }

    pub fn note_leader(&self, leader: NodeId) {
        self.0.lock().remove(&leader);
    }

    /// Returns the voter that was chosen last, unless it has led since.
    pub fn latest(&self) -> Option<NodeId> {
        self.0.lock().iter().max_by_key(|(_, at)| **at).map(|(voter, _)| *voter)
    }

    /// Returns whether a voter was chosen a short time ago, and has not led since.
    pub fn has_failed(&self, voter: NodeId) -> bool {
        self.0.lock().get(&voter).is_some_and(|at| at.elapsed() < RETRY_PAUSE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_chosen_voter_has_failed_until_it_leads_or_the_pause_ends() {
        let (successors, voters) = (Successors::default(), [NodeId(1), NodeId(2), NodeId(3)]);
        successors.note_chosen(NodeId(1));
        successors.note_chosen(NodeId(2));
        successors.note_leader(NodeId(2));
        assert_eq!(voters.map(|voter| successors.has_failed(voter)), [true, false, false]);

        tokio::time::advance(RETRY_PAUSE).await;
        assert!(!successors.has_failed(NodeId(1)));
    }
}
