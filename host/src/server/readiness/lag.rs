//! Measures how long a read would wait here: the time since the leader had applied an entry that
//! this frontend still lacks.
//!
//! The commit position of this frontend cannot tell, because a slow disk holds it back too.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// The lag from which clients are better served elsewhere.
pub(super) const LAG_MAX: Duration = Duration::from_secs(2);
/// The time for which the lag must then stay below half of that. A slow disk catches up in bursts.
const RECOVERY_TIME: Duration = Duration::from_secs(5);
/// The maximum number of samples. Without the later ones, the lag of a frontend that catches up is
/// too small for a moment.
const SAMPLES_MAX: usize = 1024;

#[derive(Default)]
pub(super) struct LagWatch {
    /// The LSNs that the leader has applied and this frontend has not, with the time of each.
    samples: VecDeque<(u64, Instant)>,
    /// While this frontend counts as lagging: the last time at which its lag was large.
    lagged: Option<Instant>,
}

impl LagWatch {
    /// Notes the last applied LSNs. Returns whether this frontend counts as lagging.
    pub fn note(&mut self, own_lsn: u64, leader_lsn: u64, now: Instant) -> bool {
        let is_new = self.samples.back().is_none_or(|(lsn, _)| *lsn < leader_lsn);
        if is_new && self.samples.len() < SAMPLES_MAX {
            self.samples.push_back((leader_lsn, now));
        }
        self.samples.retain(|(lsn, _)| *lsn > own_lsn);

        let limit = if self.lagged.is_some() { LAG_MAX / 2 } else { LAG_MAX };
        if self.at(now) >= limit {
            self.lagged = Some(now);
        }
        self.lagged.take_if(|at| now.duration_since(*at) >= RECOVERY_TIME);
        self.lagged.is_some()
    }

    /// Returns the lag by the LSNs that were noted last.
    pub fn at(&self, now: Instant) -> Duration {
        self.samples.front().map_or(Duration::ZERO, |(_, at)| now.duration_since(*at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Judges looks, each with its second, the own LSN and that of the leader.
    fn judged<const N: usize>(looks: [(u64, u64, u64); N]) -> [bool; N] {
        let (mut watch, start) = (LagWatch::default(), Instant::now());
        looks.map(|(second, own, leader)| {
            watch.note(own, leader, start + Duration::from_secs(second))
        })
    }

    #[test]
    fn many_entries_that_are_applied_soon_are_no_lag() {
        assert_eq!(judged([(0, 0, 9000), (1, 9000, 18_000), (2, 18_000, 27_000)]), [false; 3]);
    }

    #[test]
    fn one_entry_that_waits_is_a_lag_until_the_frontend_has_kept_up_for_a_while() {
        let looks = [(0, 7, 8), (1, 7, 8), (2, 7, 8), (3, 8, 9), (4, 8, 9), (8, 9, 9), (9, 9, 9)];
        assert_eq!(judged(looks), [false, false, true, true, true, true, false]);
    }
}
