//! Records when each other frontend last answered this one.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::types::{Frontend, NodeId};

/// The time of each registered frontend's last answer.
#[derive(Default)]
pub(in crate::cluster) struct LastSeen {
    last: Mutex<BTreeMap<NodeId, Instant>>,
}

impl LastSeen {
    pub fn record(&self, node: NodeId, now: Instant) {
        self.last.lock().insert(node, now);
    }

    /// Removes frontends that are no longer registered.
    pub fn retain(&self, frontends: &[(NodeId, Frontend)]) {
        self.last.lock().retain(|node, _| frontends.iter().any(|(known, _)| known == node));
    }

    /// Returns the time since each frontend's last answer. `other` has the times that another
    /// frontend measured; the shorter one counts.
    pub fn merged(&self, other: &BTreeMap<NodeId, Duration>) -> BTreeMap<NodeId, Duration> {
        let mut ages = other.clone();
        for (node, at) in self.last.lock().iter() {
            let age = at.elapsed();
            ages.entry(*node).and_modify(|known| *known = (*known).min(age)).or_insert(age);
        }
        ages
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_later_of_two_answers_counts() {
        let last_seen = LastSeen::default();
        let seconds = Duration::from_secs;
        last_seen.record(NodeId(1), Instant::now());
        last_seen.record(NodeId(2), Instant::now());
        tokio::time::advance(seconds(5)).await;
        let other = BTreeMap::from([(NodeId(1), seconds(3)), (NodeId(3), seconds(9))]);
        let merged = last_seen.merged(&other);
        let expected = [(NodeId(1), seconds(3)), (NodeId(2), seconds(5)), (NodeId(3), seconds(9))];
        assert_eq!(merged, BTreeMap::from(expected));
    }
}
