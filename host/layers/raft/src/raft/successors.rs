//! Remembers the voters that did not take over the leadership from this frontend.
//!
//! A failed handover costs an election, and the same frontend may lead again. The reason for the
//! handover, such as a slow disk, is still there. Without this memory, the cluster would spend its
//! time in elections.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::types::NodeId;

/// The time for which a voter that did not take over is not chosen again, unless by an operator. It
/// doubles with each further failure.
const FIRST_PAUSE: Duration = Duration::from_secs(4);
const PAUSE_MAX: Duration = Duration::from_secs(32);

/// The voters that this frontend has chosen as its successors since another frontend last led.
#[derive(Default)]
pub(super) struct Successors(Mutex<BTreeMap<NodeId, Choice>>);

struct Choice {
    at: Instant,
    /// The term that this frontend has handed over.
    term: u64,
    pause: Duration,
}

impl Successors {
    /// Notes a handover. Each voter is told of it, so this is called several times in a term.
    pub fn note_chosen(&self, successor: NodeId, term: u64) {
        let mut chosen = self.0.lock();
        chosen.retain(|_, choice| choice.at.elapsed() < 2 * PAUSE_MAX);
        let pause = match chosen.get(&successor) {
            Some(earlier) if earlier.term == term => earlier.pause,
            Some(earlier) => PAUSE_MAX.min(2 * earlier.pause),
            None => FIRST_PAUSE,
        };
        chosen.insert(successor, Choice { at: Instant::now(), term, pause });
    }

    /// Notes that another frontend leads, which is all that a handover is for.
    pub fn note_other_leader(&self) {
        self.0.lock().clear();
    }

    /// Returns the voter that was chosen last.
    pub fn latest(&self) -> Option<NodeId> {
        self.0.lock().iter().max_by_key(|(_, choice)| choice.at).map(|(voter, _)| *voter)
    }

    /// Returns whether a voter was chosen in vain a short time ago.
    pub fn has_failed(&self, voter: NodeId) -> bool {
        self.0.lock().get(&voter).is_some_and(|choice| choice.at.elapsed() < choice.pause)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_pause_of_a_failed_successor_grows_until_another_frontend_leads() {
        let (successors, voter) = (Successors::default(), NodeId(2));
        for (term, seconds) in (1..).zip([4, 8, 16, 32, 32]) {
            successors.note_chosen(voter, term);
            successors.note_chosen(voter, term);
            advance(Duration::from_secs(seconds - 1)).await;
            assert!(successors.has_failed(voter) && !successors.has_failed(NodeId(3)));
            advance(Duration::from_secs(1)).await;
            assert!(!successors.has_failed(voter));
        }

        successors.note_chosen(voter, 6);
        successors.note_other_leader();
        assert!(!successors.has_failed(voter));
    }
}
