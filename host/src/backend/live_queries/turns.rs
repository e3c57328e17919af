//! Limits how many live queries of a module run at once. After a swap all of them want to.
//!
//! A stream first tries a quick turn, unless its queries took long the last time. If that turn is
//! too short, the stream begins again with a slow turn. So slow queries hold up quick ones only for
//! a moment. One user can have half of the turns of either lane.

use std::time::Duration;

use crate::incoming::{FairPermit, FairSemaphore};

const QUICK_TURNS: usize = 4;
const SLOW_TURNS: usize = 2;
/// Each turn has a thread, so a run never waits again.
pub(super) const THREADS: usize = QUICK_TURNS + SLOW_TURNS;
/// The [cost] at which a run in a quick turn is cut off, and the turn begins no further run.
pub(super) const QUICK_COST: Duration = Duration::from_millis(100);
/// The factor by which the duration of a run counts less than its processor time.
pub(super) const WAITING_DISCOUNT: u32 = 10;

/// Returns the cost of a run. On a busy machine a thread of low priority waits long for a
/// processor, which must not put a quick query behind the slow ones. But a run can also be slow by
/// its disk.
pub(super) fn cost(processor_time: Duration, duration: Duration) -> Duration {
    processor_time.max(duration / WAITING_DISCOUNT)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Quick,
    Slow,
}

impl Lane {
    /// Returns the lane for queries whose last runs had this cost together. The margin keeps a
    /// query near the limit from being cut off again and again.
    pub fn after(cost: Duration) -> Self {
        if cost < QUICK_COST / 2 { Self::Quick } else { Self::Slow }
    }
}

/// The turns of a module, by lane.
pub(super) struct Turns([FairSemaphore; 2]);

/// The right to run one query at a time.
pub(super) struct Turn {
    pub lane: Lane,
    /// The cost of its runs so far.
    pub used: Duration,
    _permit: FairPermit,
}

impl Turn {
    pub fn is_used_up(&self) -> bool {
        self.lane == Lane::Quick && self.used >= QUICK_COST
    }
}

impl Default for Turns {
    fn default() -> Self {
        Self([QUICK_TURNS, SLOW_TURNS].map(|turns| FairSemaphore::new(turns, turns / 2)))
    }
}

impl Turns {
    /// Waits for a turn. Streams get theirs in the order in which they have asked.
    pub async fn take(&self, user: u64, lane: Lane) -> Turn {
        Turn { lane, used: Duration::ZERO, _permit: self.0[lane as usize].acquire(user).await }
    }
}
