//! Measures the log's disk by its latest fsyncs.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::Log;

/// The number of fsyncs whose median is the usual time.
const SAMPLES: usize = 5;
/// The time for which the fsyncs of a slow disk have been slow.
const LASTING: Duration = Duration::from_secs(5);
/// The time without an fsync after which a disk is no longer known to be slow.
const MEMORY: Duration = Duration::from_secs(30);

/// The speed of a log's disk at one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskSpeed {
    /// The median time of the latest fsyncs.
    pub usual: Duration,
    /// The time of the last fsync.
    pub last: Duration,
    /// The age of the write that is under way.
    pub writing: Duration,
    /// True if the usual time has been at least [`Self::SLOW`] for some seconds.
    pub is_slow: bool,
}

impl DiskSpeed {
    /// The shortest fsync that is slow.
    pub const SLOW: Duration = Duration::from_millis(100);
    /// The longest fsync that the time limits between frontends allow.
    pub const SLOWEST: Duration = Duration::from_secs(3);

    /// Returns a cautious estimate of the next fsync.
    pub fn worst(&self) -> Duration {
        self.usual.max(self.last).max(self.writing)
    }

    /// Returns whether a write takes longer than on a disk that is only slow. A write that cuts the
    /// log back has up to three fsyncs.
    pub fn hangs(&self) -> bool {
        self.writing > Self::SLOWEST.max(3 * self.usual.min(Self::SLOWEST))
    }
}

#[derive(Default)]
pub(super) struct Syncs {
    latest: VecDeque<Duration>,
    usual: Duration,
    /// The ends of the first and of the last fsync since the usual time is slow.
    slow: Option<std::ops::Range<Instant>>,
}

impl Syncs {
    pub fn note(&mut self, took: Duration, now: Instant) {
        self.latest.push_front(took);
        self.latest.truncate(SAMPLES);
        let mut sorted = Vec::from(self.latest.clone());
        sorted.sort_unstable();
        self.usual = sorted[(sorted.len() - 1) / 2];
        let since = self.slow.take().map_or(now, |slow| slow.start);
        self.slow = (self.usual >= DiskSpeed::SLOW).then_some(since..now);
    }

    pub fn last(&self) -> Duration {
        self.latest.front().copied().unwrap_or_default()
    }

    fn is_slow(&self, now: Instant) -> bool {
        self.slow.as_ref().is_some_and(|slow| {
            slow.end.duration_since(slow.start) >= LASTING && now.duration_since(slow.end) < MEMORY
        })
    }
}

impl Log {
    /// Returns the present speed of the disk.
    pub fn speed(&self) -> DiskSpeed {
        let now = tokio::time::Instant::now().into_std();
        let state = self.state();
        DiskSpeed {
            usual: state.syncs.usual,
            last: state.syncs.last(),
            writing: state.writing_since.map_or(Duration::ZERO, |since| now.duration_since(since)),
            is_slow: state.syncs.is_slow(now),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_slow_while_most_of_its_fsyncs_have_been_slow_for_seconds() {
        let mut syncs = Syncs::default();
        let mut now = Instant::now();
        let mut is_slow_after = |times_ms: &[u64], idle: Duration| {
            for took in times_ms.iter().copied().map(Duration::from_millis) {
                now += took;
                syncs.note(took, now);
            }
            syncs.is_slow(now + idle)
        };
        assert!(!is_slow_after(&[1, 1, 1, 9000, 9000, 1, 1, 1], Duration::ZERO));
        assert!(!is_slow_after(&[600; 8], LASTING));
        assert!(is_slow_after(&[600; 4], Duration::ZERO));
        assert!(!is_slow_after(&[], MEMORY));
        assert!(!is_slow_after(&[1; 3], Duration::ZERO));
    }
}
