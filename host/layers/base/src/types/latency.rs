//! Counts durations for monitoring.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Upper bounds of the buckets of a [`Latency`], in microseconds. One more bucket counts longer
/// durations.
pub const LATENCY_BOUNDS_US: [u64; 13] =
    [50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 1_000_000];
const BUCKETS: usize = LATENCY_BOUNDS_US.len() + 1;

/// A histogram of durations. Many threads can record into it without a lock.
#[derive(Debug, Default)]
pub struct Latency {
    buckets: [AtomicU64; BUCKETS],
    sum_ns: AtomicU64,
}

/// The durations that a [`Latency`] has recorded so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LatencyCounts {
    /// The number of durations in each bucket.
    pub buckets: [u64; BUCKETS],
    /// The sum of all durations.
    pub sum: Duration,
}

impl Latency {
    /// Records a duration.
    pub fn record(&self, took: Duration) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let bucket = LATENCY_BOUNDS_US.partition_point(|bound| *bound < micros);
        self.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        let nanos = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
        self.sum_ns.fetch_add(nanos, Ordering::Relaxed);
    }

    /// Returns the durations recorded so far.
    pub fn counts(&self) -> LatencyCounts {
        LatencyCounts {
            buckets: self.buckets.each_ref().map(|bucket| bucket.load(Ordering::Relaxed)),
            sum: Duration::from_nanos(self.sum_ns.load(Ordering::Relaxed)),
        }
    }
}

impl LatencyCounts {
    /// Returns the number of durations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_duration_is_in_the_first_bucket_that_is_not_too_short() {
        let latency = Latency::default();
        for micros in [0, 50, 51, 1_000_000, 1_000_001] {
            latency.record(Duration::from_micros(micros));
        }
        let counts = latency.counts();
        let mut expected = [0; BUCKETS];
        (expected[0], expected[1], expected[12], expected[13]) = (2, 1, 1, 1);
        assert_eq!(counts.buckets, expected);
        assert_eq!((counts.count(), counts.sum), (5, Duration::from_micros(2_000_102)));
    }
}
