//! The commands that wait for the leader's answer. A path may pass small packets and lose large
//! ones, so probes take the size of commands that are overdue.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Time after which commands are overdue. It is longer than a write at the greatest distance.
const OVERDUE: Duration = Duration::from_secs(1);
/// Maximum size of a probe. No packet is larger.
const PADDING_BYTES_MAX: usize = 64 << 10;

/// The time of the first group of commands that counts, and the size of the largest one since.
#[derive(Default)]
pub(in crate::raft) struct Unanswered(Mutex<Option<(Instant, usize)>>);

impl Unanswered {
    /// Notes a group of commands that was sent. The note outlasts its stream.
    pub fn sent(&self, bytes: usize) {
        let mut unanswered = self.0.lock();
        let (_, most) = unanswered.get_or_insert_with(|| (Instant::now(), 0));
        *most = bytes.max(*most);
    }

    /// Notes that the leader has answered commands or a probe. That says nothing of larger ones.
    pub fn answered(&self, bytes: usize) {
        self.0.lock().take_if(|(_, most)| bytes >= PADDING_BYTES_MAX.min(*most));
    }

    /// Returns the size that a probe must have.
    pub fn padding_bytes(&self) -> usize {
        let overdue = self.0.lock().filter(|(since, _)| since.elapsed() >= OVERDUE);
        overdue.map_or(0, |(_, bytes)| bytes.min(PADDING_BYTES_MAX))
    }
}
