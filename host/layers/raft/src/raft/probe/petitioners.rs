//! Counts the voters that ask this frontend for pre-votes although it has a leader.
//!
//! That leader does not serve them, and may not even reach them. They can call this frontend, so it
//! might serve more voters as the leader. The answer to a probe tells the leader their number.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::metadata::MetadataMap;

use crate::types::NodeId;

const PETITIONERS_KEY: &str = "quorate-petitioners";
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

    /// Adds their number to an answer, unless it is 0.
    pub fn attach(&self, metadata: &mut MetadataMap) {
        let count = self.0.lock().values().filter(|at| at.elapsed() < MEMORY).count();
        if count > 0 {
            metadata.insert(PETITIONERS_KEY, count.into());
        }
    }

    /// Reads the number in an answer. Releases before 0.6.0 send none.
    pub fn read(metadata: &MetadataMap) -> usize {
        let text = metadata.get(PETITIONERS_KEY).and_then(|value| value.to_str().ok());
        text.and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}
