//! Records the commit time of LSNs by this frontend's monotonic clock, to measure lag in time.
//!
//! The lag of a frontend is the age of the first committed entry that it has not applied. The
//! leader computes it for every frontend from its own records, so clocks of different machines are
//! never compared. A frontend that has applied all committed entries has no lag, however old the
//! last entry is.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;

/// Maximum number of samples. When there are more, [`thin`] drops some of the old ones.
const SAMPLES_MAX: usize = 512;
/// Two neighbouring samples may be 1/12 of their age apart. So the age of an old entry has a
/// relative error of at most about 1/12.
const AGE_PART: u32 = 12;
/// Minimum pause between two samples. The age of a recent entry has an error of about this size.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// The time at which `lsn` was first seen to be committed. The LSNs since the previous sample count
/// as committed at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Sample {
    lsn: u64,
    at: Instant,
}

/// Samples of LSNs and their commit times. A few hundred samples cover months, with an error in
/// proportion to the age.
#[derive(Default)]
pub struct CommitTimeline {
    samples: Mutex<Vec<Sample>>,
}

/// LSNs in ascending order, and the time since each was first seen to be committed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::cluster) struct CommitAges {
    pub lsns: Vec<u64>,
    pub ages_us: Vec<u64>,
}

impl CommitTimeline {
    fn add(&self, lsn: u64, now: Instant) {
        let mut samples = self.samples.lock();
        if samples.last().is_some_and(|last| last.lsn >= lsn) {
            return;
        }
        samples.push(Sample { lsn, at: now });
        if samples.len() > SAMPLES_MAX {
            thin(&mut samples, now);
        }
    }

    pub(in crate::cluster) fn ages(&self, now: Instant) -> CommitAges {
        let samples = self.samples.lock();
        let age = |sample: &Sample| micros(now.saturating_duration_since(sample.at));
        CommitAges {
            lsns: samples.iter().map(|sample| sample.lsn).collect(),
            ages_us: samples.iter().map(age).collect(),
        }
    }
}

impl CommitAges {
    /// Returns the age of the first committed entry after the LSN `applied`, or none if no such
    /// entry is known. The exact age is a little higher.
    pub fn first_after(&self, applied: u64) -> Option<Duration> {
        let at = self.lsns.partition_point(|lsn| *lsn <= applied);
        self.ages_us.get(at).map(|age| Duration::from_micros(*age))
    }
}

/// Drops samples whose neighbours are close enough for their age. If too many are left, drops the
/// oldest ones.
fn thin(samples: &mut Vec<Sample>, now: Instant) {
    let mut kept: Vec<Sample> = Vec::with_capacity(samples.len());
    for (at, sample) in samples.iter().enumerate() {
        let needed = match (kept.last(), samples.get(at + 1)) {
            (Some(before), Some(after)) => {
                let age = now.saturating_duration_since(after.at);
                after.at.saturating_duration_since(before.at) > age / AGE_PART
            }
            _ => true,
        };
        if needed {
            kept.push(*sample);
        }
    }
    if kept.len() > SAMPLES_MAX {
        kept.drain(..SAMPLES_MAX / 4);
    }
    *samples = kept;
}

pub(in crate::cluster) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// Records the commit times of entries in a timeline. Returns when consensus stops.
pub async fn watch_commits(cluster: Cluster, timeline: Arc<CommitTimeline>) {
    let mut committed = cluster.node().committed();
    // The first sample is the LSN that was applied before the start.
    committed.mark_changed();
    while committed.changed().await.is_ok() {
        let last = committed.borrow_and_update().saturating_sub(1);
        timeline.add(last.max(cluster.machine().lsn().0), Instant::now());
        sleep(SAMPLE_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn the_lag_is_the_age_of_the_first_entry_that_is_lacking() {
        let (commits, start) = (CommitTimeline::default(), Instant::now());
        commits.add(10, start);
        commits.add(20, start + 100 * MS);
        commits.add(20, start + 150 * MS);
        commits.add(30, start + 200 * MS);
        let ages = commits.ages(start + 1000 * MS);
        assert_eq!(ages.first_after(30), None);
        assert_eq!(ages.first_after(29), Some(800 * MS));
        assert_eq!(ages.first_after(20), Some(800 * MS));
        assert_eq!(ages.first_after(19), Some(900 * MS));
        assert_eq!(ages.first_after(0), Some(1000 * MS));
        assert_eq!(CommitAges::default().first_after(0), None);
    }

    #[test]
    fn a_month_of_commits_stays_small_and_exact_to_a_part_of_its_age() {
        let (commits, start) = (CommitTimeline::default(), Instant::now());
        let mut now = start;
        // 3.3 hours with a commit every 20 ms, then a month with a commit every minute.
        let steps = (0..600_000).map(|_| 20 * MS).chain((0..43_200).map(|_| 60_000 * MS));
        let mut truth = Vec::new();
        for (lsn, step) in (1..).zip(steps) {
            now += step;
            commits.add(lsn, now);
            truth.push(now);
        }
        let ages = commits.ages(now);
        assert!(ages.lsns.len() <= SAMPLES_MAX, "{}", ages.lsns.len());
        for applied in [0, 1000, 300_000, 599_999, 620_000, 643_000, 643_190] {
            let exact = now - truth[applied];
            let said = ages.first_after(applied as u64).unwrap();
            assert!(said <= exact, "never more than it is: {said:?} {exact:?}");
            assert!(exact - said <= exact / 8, "{said:?} instead of {exact:?}");
        }
    }
}
