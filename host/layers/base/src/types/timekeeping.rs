//! The defence of the state against a wrong time: its commands and its row.
//!
//! After a *leap* of all clocks, nothing can tell whether the time is right. So whatever deletes by
//! age *pauses*. If the time was wrong, an operator *resets* it. `docs/internals/time.md` has the
//! design.

use bytes::Bytes;
use quorate_wire::{codec, versioned};

use super::ids::Lsn;

const MINUTE_US: u64 = 60_000_000;
const HOUR_US: u64 = 60 * MINUTE_US;

// These limits change outcomes, so they belong to level 7.

/// The running time after which a pause ends.
pub const PAUSE_US: u64 = 24 * HOUR_US;
/// The greatest step of the time that is no leap.
pub const STEP_US_MAX: u64 = HOUR_US;
/// The same after a time in which the cluster was off.
pub const GAP_US_MAX: u64 = 24 * HOUR_US;
/// The lead from which the time of the state counts as ahead. Iceberg's clients accept less.
pub const AHEAD_US_MIN: u64 = MINUTE_US;

/// A command that concerns the time of the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockCommand {
    /// Begins a pause. The leader logs it before the time of a leap, or when it finds the state
    /// ahead. `age_us` is the last time that can be trusted.
    Pause {
        /// The last time that can be trusted, in microseconds since 1970.
        age_us: u64,
        /// True if the time leaps here, false if the leader has found the state ahead.
        is_leap: bool,
    },
    /// Shortens the pause that began at `since`, because time has run.
    CountDown {
        /// The LSN that identifies the pause, as in [`Pause::since`].
        since: Lsn,
        /// The running time that remains until the pause ends, in microseconds.
        left_us: u64,
    },
    /// Ends the pause: `ALTER SYSTEM CONFIRM CLOCK`.
    Confirm,
    /// Sets the time of the state back to that of the entry: `ALTER SYSTEM RESET CLOCK`.
    Reset,
    /// Takes the next step of the [`JobReview`].
    ReviewJobs,
}
codec!(enum ClockCommand {
    0 = Pause { age_us, is_leap },
    1 = CountDown { since, left_us },
    2 = Confirm,
    3 = Reset,
    4 = ReviewJobs,
});

/// The row with all that leaps and resets have left.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Timekeeping {
    /// The current pause. `None` while things are deleted by age as usual.
    pub pause: Option<Pause>,
    /// The latest `ALTER SYSTEM RESET CLOCK`. `None` if there has been none.
    pub last_reset: Option<Reset>,
    /// The walk over the jobs that is under way, if any.
    pub review: Option<JobReview>,
}
versioned!(struct Timekeeping { 1 = { pause, last_reset, review } });

impl Timekeeping {
    /// Returns the time of the state after a command for the clock at `lsn`.
    pub fn time_after(&self, lsn: Lsn, time_us: u64) -> u64 {
        self.last_reset.filter(|reset| reset.lsn == lsn).map_or(time_us, |reset| reset.to_us)
    }
}

impl Timekeeping {
    /// The key of the row in the state.
    pub const KEY: Bytes = Bytes::from_static(&[0x00, 6]);

    /// Returns the time by which things count as old at `now_us`.
    pub fn age_us(&self, now_us: u64) -> u64 {
        self.pause.map_or(now_us, |pause| pause.age_us.min(now_us))
    }
}

/// A time in which nothing is deleted by age.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pause {
    /// The LSN of the last [`ClockCommand::Pause`].
    pub since: Lsn,
    /// True if the time has leapt at `since`. If not, it did so at an unknown earlier LSN.
    pub is_leap: bool,
    /// The last time that can be trusted, in microseconds since 1970.
    pub age_us: u64,
    /// The running time until its end.
    pub left_us: u64,
}
codec!(struct Pause { since, is_leap, age_us, left_us });

// These rules change outcomes, so they belong to level 10.
impl Pause {
    /// The distance into the past from which a due time does not stand for "now".
    const OVERDUE_US: u64 = MINUTE_US;

    /// Returns whether a job that was planned at `since` can be due only because of the leap.
    pub fn has_made_due(&self, since: Lsn, due_us: u64) -> bool {
        since < self.since && due_us > self.age_us
    }

    /// Returns whether a due time that is chosen at `now_us`, during this pause, counts from the
    /// time before the leap.
    pub fn is_by_earlier_time(&self, due_us: u64, now_us: u64) -> bool {
        // The pause is logged a moment before the first entry with the new time.
        if now_us <= self.age_us.saturating_add(STEP_US_MAX) {
            return due_us > now_us;
        }

        // The leap has passed over it, so it comes from a row, as a deadline does.
        self.age_us < due_us && due_us.saturating_add(Self::OVERDUE_US) < now_us
    }
}

/// A step of the state's time backwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reset {
    /// The entry with the [`ClockCommand::Reset`].
    pub lsn: Lsn,
    /// The time of the state before the step, in microseconds since 1970.
    pub from_us: u64,
    /// The time of the state after the step, in microseconds since 1970.
    pub to_us: u64,
}
codec!(struct Reset { lsn, from_us, to_us });

impl Reset {
    /// Returns the right time of a past event. A time that the step leaves in the future was wrong.
    pub fn past_us(&self, time_us: u64) -> u64 {
        if time_us > self.to_us {
            time_us.saturating_sub(self.from_us - self.to_us)
        } else {
            time_us
        }
    }
}

/// A walk over the jobs of all modules after a pause. It wakes those that have waited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobReview {
    /// The key in the state at which the next step begins.
    pub next: Bytes,
    /// The change of their due times, after a reset.
    pub shift: Option<Shift>,
}
codec!(struct JobReview { next, shift });

/// The change of due times that follows a reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shift {
    /// The step backwards, whose length is taken off the due times.
    pub reset: Reset,
    /// The pause that the reset has ended.
    pub pause: Option<Pause>,
}
codec!(struct Shift { reset, pause });

impl Shift {
    /// The longest wait of a job of unknown age that counts as planned by the wrong time.
    const SHORT_US: u64 = HOUR_US;
    /// The time that any other such job still waits, if it was not due earlier.
    const DOUBT_US: u64 = 30 * 24 * HOUR_US;

    /// Returns the right due time of something that was planned at `since`.
    pub fn due_us(&self, since: Lsn, due_us: u64) -> u64 {
        let Reset { lsn, from_us, to_us } = self.reset;
        let shifted_us = due_us.saturating_sub(from_us - to_us);
        match self.pause {
            _ if since >= lsn => due_us,
            Some(pause) if since >= pause.since => shifted_us,
            Some(Pause { is_leap: true, .. }) => due_us,
            // It may be from before the leap, and may delete something.
            _ if due_us > from_us.saturating_add(Self::SHORT_US) => {
                due_us.min(shifted_us.max(to_us + Self::DOUBT_US))
            }
            _ => shifted_us,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_due_time_counts_from_before_the_leap_unless_it_means_now_or_later() {
        let pause = Pause { since: Lsn(20), is_leap: true, age_us: 100 * HOUR_US, left_us: 1 };
        let at = |now: u64, due: [u64; 4]| {
            due.map(|hour| pause.is_by_earlier_time(hour * HOUR_US, now * HOUR_US))
        };
        assert_eq!(at(9000, [0, 820, 9000, 9001]), [false, true, false, false]);
        assert_eq!(at(100, [0, 100, 101, 820]), [false, false, true, true]);
    }

    #[test]
    fn a_reset_shifts_only_what_the_wrong_time_has_planned_and_is_careful_in_doubt() {
        // From hour 10,000 back to hour 100.
        let reset = Reset { lsn: Lsn(50), from_us: 10_000 * HOUR_US, to_us: 100 * HOUR_US };
        let due = |is_leap, since, hour: u64| {
            let pause = Some(Pause { since: Lsn(20), is_leap, age_us: 0, left_us: 1 });
            Shift { reset, pause }.due_us(Lsn(since), hour * HOUR_US) / HOUR_US
        };
        assert_eq!([10, 30, 60].map(|since| due(true, since, 10_024)), [10_024, 124, 10_024]);
        assert_eq!([10_001, 10_024, 12_000].map(|hour| due(false, 10, hour)), [101, 820, 2100]);
        assert_eq!(due(false, 30, 10_024), 124);
    }
}
