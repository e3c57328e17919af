//! Measures the time that writes spend in each stage, for monitoring.

use crate::types::{Latency, LatencyCounts};

/// The stages of a write on this frontend. `docs/operate/monitor.md` describes them.
#[derive(Debug, Default)]
pub struct WriteStages {
    /// The module turns a request into a command.
    pub evaluate: Latency,
    /// A command waits in the proposal queue.
    pub queue: Latency,
    /// The leader answers a group of forwarded commands.
    pub forward: Latency,
    /// A majority stores an entry of this leader.
    pub replicate: Latency,
    /// This leader applies a committed entry.
    pub apply: Latency,
    /// The answer to a client follows the outcome of its command.
    pub reply: Latency,
}

/// The names and the durations of all stages.
pub type StageCounts = [(&'static str, LatencyCounts); 7];

impl WriteStages {
    /// Returns the durations recorded so far. `append` has those of the log.
    pub fn counts(&self, append: LatencyCounts) -> StageCounts {
        [
            ("evaluate", self.evaluate.counts()),
            ("queue", self.queue.counts()),
            ("forward", self.forward.counts()),
            ("append", append),
            ("replicate", self.replicate.counts()),
            ("apply", self.apply.counts()),
            ("reply", self.reply.counts()),
        ]
    }
}
