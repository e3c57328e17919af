//! The time of the cluster, as a frontend knows it, and the commands that guard it.

use std::time::Duration;

use quorate_wire::Failure;
use tokio::time::Instant;

use super::Cluster;
use crate::types::timekeeping::{AHEAD_US_MIN, ClockCommand, Pause};
use crate::types::{
    Action, Caller, Feature, FrontendProblem, FrontendProblemKind, Lsn, format_time,
};

impl Cluster {
    /// Returns the real time in microseconds since 1970: that of this machine, unless a majority of
    /// the voters is known to disagree. The time of the state may be ahead of it.
    pub fn now_us(&self) -> u64 {
        self.node().clock().checked_us().unwrap_or_else(|| self.environment().now_us())
    }

    /// Returns by how much the time of the state is ahead of the clocks, if that counts.
    pub fn time_ahead(&self) -> Option<Duration> {
        let (state_us, clock) = (self.machine().view().time_us(), self.node().clock());
        let now_us = clock.checked_us()?;
        let lead_us = state_us.checked_sub(now_us).filter(|lead_us| *lead_us >= AHEAD_US_MIN)?;
        (!clock.agree(state_us, now_us)).then(|| Duration::from_micros(lead_us))
    }

    /// Returns the problem of the cluster's time, if there is one.
    pub fn time_problem(&self) -> Option<FrontendProblem> {
        let view = self.machine().view();
        let time = |us: u64| format_time(us.cast_signed());
        if self.time_ahead().is_some() {
            let upgrade =
                if view.level().has(Feature::Timekeeping) { "" } else { "`quorate upgrade` and " };
            return Some(FrontendProblemKind::TimeAhead.of(format!(
                "the cluster's time is ahead of the clocks: it stands still at {} UTC. Check that \
                 the clocks are right, then run {upgrade}ALTER SYSTEM RESET CLOCK",
                time(view.time_us())
            )));
        }
        let Pause { age_us, left_us, .. } = view.timekeeping().pause?;
        let jobs = if view.level().has(Feature::JobsWaitAfterLeap) {
            ", and the jobs that the leap has made due wait"
        } else {
            ""
        };
        Some(FrontendProblemKind::DeletionPaused.of(format!(
            "the time has leapt from {} UTC, so nothing is deleted by age for another {} h{jobs}. \
             If the clocks are right, ALTER SYSTEM CONFIRM CLOCK ends this pause. If not, set them \
             first",
            time(age_us),
            Duration::from_micros(left_us).as_secs().div_ceil(3600)
        )))
    }

    /// Runs a command for the clock, and waits until this frontend has applied it.
    pub async fn run_clock(
        &self,
        caller: &Caller,
        command: ClockCommand,
        deadline: Instant,
    ) -> Result<Lsn, Failure> {
        self.machine().view().level().require(Feature::Timekeeping)?;
        let proposed =
            self.node().proposer().propose(caller, Action::Clock(command), deadline).await;
        let (lsn, outcome) = proposed.map_err(|error| error.failure())?;
        // The outcome is known already, so it is no error if this frontend applies the entry later.
        let _ = self.wait_applied(lsn, deadline).await;
        self.answer(lsn, outcome, deadline).await
    }
}
