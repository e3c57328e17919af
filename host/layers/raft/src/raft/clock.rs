//! The time on which a majority of the voters agrees.
//!
//! A frontend keeps the last agreed time, and goes on from there by its monotonic clock. Its wall
//! clock counts only while it is close to that. The leader reads the clocks of the voters with its
//! [probes](super::probe), and the others get the agreed time in the answers to theirs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::faults::{Repair, lacks};
use crate::types::NodeId;

/// Time for which the reading of another voter's clock counts.
const READING_AGE_MAX: Duration = Duration::from_secs(3);
/// The least difference that counts. A reading can be wrong by half a round trip.
const TOLERANCE_MIN: Duration = Duration::from_secs(1);

type Source<T> = Box<dyn Fn() -> T + Send + Sync>;

/// The wall clock of a frontend, checked against those of the others.
pub struct AgreedClock {
    machine: Source<u64>,
    tolerance: Source<Duration>,
    agreed: Mutex<Option<Reading>>,
    /// True until a time is agreed.
    is_awaited: Arc<AtomicBool>,
    /// The clocks of the other voters.
    voters: Mutex<BTreeMap<NodeId, Reading>>,
}

/// A time in microseconds since 1970, and the moment at which it was read.
#[derive(Clone, Copy)]
struct Reading(u64, Instant);

impl Reading {
    fn now_us(self) -> u64 {
        self.0.saturating_add(u64::try_from(self.1.elapsed().as_micros()).unwrap_or(u64::MAX))
    }
}

/// The judgement of the voters' clocks, with a time in microseconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// A majority agrees with this frontend.
    Own(u64),
    /// These voters are a majority, and agree on another time.
    Others(u64, BTreeSet<NodeId>),
    /// No majority agrees. The clocks of a majority have reached this time.
    Split(u64),
    /// No majority has answered.
    Unknown,
}

impl AgreedClock {
    /// `machine` returns the wall clock, and `tolerance` the difference up to which clocks agree.
    pub fn new(
        machine: impl Fn() -> u64 + Send + Sync + 'static,
        tolerance: impl Fn() -> Duration + Send + Sync + 'static,
    ) -> Self {
        Self {
            machine: Box::new(machine),
            tolerance: Box::new(tolerance),
            agreed: Mutex::default(),
            is_awaited: Arc::new(AtomicBool::new(true)),
            voters: Mutex::default(),
        }
    }

    /// Returns a clock that nobody keeps, and for which no command waits.
    pub fn unkept() -> Self {
        let clock = Self::new(|| 0, || Duration::ZERO);
        clock.is_awaited.store(false, Ordering::Relaxed);
        clock
    }

    /// Returns this machine's wall clock, unchecked.
    pub fn machine_us(&self) -> u64 {
        (self.machine)()
    }

    /// Returns the agreed time, or `None` if this frontend has not learnt it since its start.
    pub fn checked_us(&self) -> Option<u64> {
        let (agreed_us, own_us) = ((*self.agreed.lock())?.now_us(), self.machine_us());
        let is_trusted = self.agree(own_us, agreed_us) || lacks(Repair::AgreedTime);
        Some(if is_trusted { own_us } else { agreed_us })
    }

    /// Goes on from this time.
    pub fn set(&self, time_us: u64) {
        self.set_at(time_us, Instant::now());
    }

    /// Goes on from the time that a moment had.
    pub fn set_at(&self, time_us: u64, at: Instant) {
        *self.agreed.lock() = Some(Reading(time_us, at));
        self.is_awaited.store(false, Ordering::Relaxed);
    }

    pub(super) fn awaited(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_awaited)
    }

    /// Returns whether two times are the same, as far as clocks may differ.
    pub fn agree(&self, one_us: u64, other_us: u64) -> bool {
        Duration::from_micros(one_us.abs_diff(other_us)) <= (self.tolerance)().max(TOLERANCE_MIN)
    }

    /// Records the clock that a voter had at a moment.
    pub(super) fn note(&self, voter: NodeId, at: Instant, time_us: u64) {
        let mut voters = self.voters.lock();
        voters.retain(|_, Reading(_, at)| at.elapsed() < READING_AGE_MAX);
        voters.insert(voter, Reading(time_us, at));
    }

    /// Compares the clock of this frontend, `own`, with those of the other voters.
    pub fn verdict(&self, own: NodeId, voters: &BTreeSet<NodeId>) -> Verdict {
        let own_us = self.machine_us();
        let mut clocks = vec![(own_us, own)];
        for (voter, reading @ Reading(_, at)) in self.voters.lock().iter() {
            if voters.contains(voter) && at.elapsed() < READING_AGE_MAX {
                clocks.push((reading.now_us(), *voter));
            }
        }
        clocks.sort_unstable();
        let majority = voters.len() / 2 + 1;
        let with = |time_us: u64| -> BTreeSet<NodeId> {
            let close = clocks.iter().filter(|(other_us, _)| self.agree(time_us, *other_us));
            close.map(|(_, voter)| *voter).collect()
        };
        if with(own_us).len() >= majority {
            return Verdict::Own(own_us);
        }
        match clocks.iter().find(|(time_us, _)| with(*time_us).len() >= majority) {
            Some((time_us, _)) => Verdict::Others(*time_us, with(*time_us)),
            None => clocks
                .iter()
                .rev()
                .nth(majority - 1)
                .map_or(Verdict::Unknown, |(us, _)| Verdict::Split(*us)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;

    use super::*;

    const SECOND_US: u64 = 1_000_000;

    /// Returns the verdict of voter 0 among `size` voters. The first ones have these clocks.
    fn verdict(size: u64, seconds: &[u64]) -> Verdict {
        let own_us = seconds[0] * SECOND_US;
        let clock = AgreedClock::new(move || own_us, || Duration::from_secs(5));
        for (voter, seconds) in (0..).zip(seconds).skip(1) {
            clock.note(NodeId(voter), Instant::now(), seconds * SECOND_US);
        }
        clock.verdict(NodeId(0), &(0..size).map(NodeId).collect())
    }

    #[tokio::test(start_paused = true)]
    async fn a_majority_of_all_voters_decides_which_time_it_is() {
        let others = |seconds: u64, voters: &[u64]| {
            Verdict::Others(seconds * SECOND_US, voters.iter().copied().map(NodeId).collect())
        };
        for (size, seconds, expected) in [
            (1, &[900][..], Verdict::Own(900 * SECOND_US)),
            (3, &[100, 104, 900], Verdict::Own(100 * SECOND_US)),
            (3, &[900, 100, 104], others(100, &[1, 2])),
            (3, &[1, 100, 104], others(100, &[1, 2])),
            (3, &[900, 100, 500], Verdict::Split(500 * SECOND_US)),
            (3, &[900, 100], Verdict::Split(100 * SECOND_US)),
            (5, &[900, 900, 100], Verdict::Split(100 * SECOND_US)),
            (3, &[900], Verdict::Unknown),
        ] {
            assert_eq!(verdict(size, seconds), expected, "{seconds:?} of {size}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_goes_on_by_the_monotonic_clock_while_the_wall_clock_is_wrong() {
        let wall = Arc::new(AtomicU64::new(100));
        let read = Arc::clone(&wall);
        let machine = move || read.load(Ordering::Relaxed) * SECOND_US;
        let clock = AgreedClock::new(machine, || Duration::from_secs(5));
        assert_eq!(clock.checked_us(), None);
        clock.set(100 * SECOND_US);
        tokio::time::advance(Duration::from_secs(60)).await;
        for (shown, taken) in [(163, 163), (9_000_000, 160), (1, 160), (160, 160)] {
            wall.store(shown, Ordering::Relaxed);
            assert_eq!(clock.checked_us(), Some(taken * SECOND_US));
        }
    }
}
