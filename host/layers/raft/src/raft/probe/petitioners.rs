//! Counts the voters that ask this frontend for pre-votes although it has a leader.
//!
//! That leader does not serve them, and may not even reach them. They can call this frontend, so it
//! might serve more voters as the leader. The answer to a probe tells the leader their number.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::types::NodeId;

/// The time for which a request counts. A voter without a leader asks again sooner.
const MEMORY: Duration = Duration::from_secs(5);

/// The time of each voter's last request for a pre-vote.
#[derive(Default)]
pub(in crate::raft) struct Petitioners(Mutex<BTreeMap<NodeId, Instant>>);

impl Petitioners {
    pub fn note(&self, candidate: NodeId) {
        let mut requests = self.0.lock();
        requests.retain(|_, at| at.elapsed() < MEMORY);
        requests.insert(candidate, Instant::now());
    }

    /// Forgets the requests of an election that has ended.
    pub fn clear(&self) {
        self.0.lock().clear();
    }

    pub fn count(&self) -> usize {
        self.0.lock().values().filter(|at| at.elapsed() < MEMORY).count()
    }
}
