//! Keeps the time that the leader stamps on entries. `docs/internals/time.md` has the design.
//!
//! The leader takes the time on which a majority of the voters agrees. Before it takes one that has
//! leapt, it logs a pause of all that deletes by age.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate_wire::Failure;
use rustix::time::{ClockId, clock_gettime};
use tokio::time::{Instant, sleep};

use super::handover::hand_over_among;
use crate::cluster::{Cluster, Environment, Health};
use crate::faults::{Repair, lacks};
use crate::raft::{AgreedClock, NodeOptions, Verdict};
use crate::types::timekeeping::{ClockCommand, GAP_US_MAX, Pause, STEP_US_MAX};
use crate::types::{BatchHeader, Caller, Feature, Lsn, NodeId, format_time};

/// Pause between two comparisons of the clocks.
const INTERVAL: Duration = Duration::from_millis(250);
/// The same while commands wait for the first time, and between two steps of a review of jobs.
const SHORT_INTERVAL: Duration = Duration::from_millis(5);
/// Time limit of a command.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which a majority must disagree before the leader hands over. Clocks that are set
/// together do not leap at the same moment.
const OUTVOTED_TIME: Duration = Duration::from_secs(1);
/// Pause between two attempts to hand over.
const HAND_OVER_INTERVAL: Duration = Duration::from_secs(10);
/// Running time after which the rest of a pause is logged. A new leader loses at most that much.
const COUNT_INTERVAL: Duration = Duration::from_secs(600);
/// The shortest sleep of a machine that counts, and the time after it in which the clocks agree
/// anew.
const WAKING_TIME: Duration = Duration::from_secs(60);
/// Pause between two warnings about the time.
const WARN_INTERVAL: Duration = Duration::from_secs(600);

/// Lets a node stamp the time of the returned clock, which [`keep_time`] sets.
pub(super) fn stamp_agreed_time(node: &mut NodeOptions, of: &Environment) -> Arc<AgreedClock> {
    let (environment, config) = (of.clone(), of.config.clone());
    let clock =
        AgreedClock::new(move || environment.now_us(), move || config.get().max_clock_delta);
    let (clock, unchecked) = (Arc::new(clock), Arc::clone(&node.stamp));
    let read = Arc::clone(&clock);
    // A time of 0 leaves that of the state as it is.
    let stamp = move || BatchHeader { time_us: read.checked_us().unwrap_or(0), ..unchecked() };
    node.stamp = Arc::new(stamp);
    clock
}

/// Keeps the time while this frontend leads. Never returns while the Raft node runs.
pub(super) async fn keep_time(health: Health) {
    let mut leadership = health.cluster().node().watch();
    while leadership.wait_for(|known| known.is_leader).await.is_ok() {
        tokio::select! {
            biased;
            _ = leadership.wait_for(|known| !known.is_leader) => {}
            () = Keeper::new(&health).run() => {}
        }
    }
}

/// The memory of one leader.
struct Keeper<'a> {
    health: &'a Health,
    cluster: &'a Cluster,
    /// The time at which it hands over, while a majority disagrees.
    hand_over_at: Option<Instant>,
    countdown: Countdown,
    sleeps: Sleeps,
    warned: Option<(String, Instant)>,
}

impl<'a> Keeper<'a> {
    fn new(health: &'a Health) -> Self {
        let (cluster, countdown) = (health.cluster(), Countdown::default());
        Self {
            health,
            cluster,
            hand_over_at: None,
            countdown,
            sleeps: Sleeps::after(time_asleep()),
            warned: None,
        }
    }

    async fn run(mut self) {
        loop {
            let looked = self.look().await;
            let is_busy = self.cluster.node().clock().checked_us().is_none()
                || self.cluster.machine().view().timekeeping().review.is_some();
            if let Err(failure) = &looked {
                tracing::debug!("cannot keep the time yet: {failure}");
            }
            sleep(if is_busy && looked.is_ok() { SHORT_INTERVAL } else { INTERVAL }).await;
        }
    }

    async fn look(&mut self) -> Result<(), Failure> {
        let (node, own) = (self.cluster.node(), self.cluster.identity().node);
        if node.clock().checked_us().is_none() {
            // Only the newest state tells for how long the cluster was off.
            self.cluster.catch_up_until(Instant::now() + COMMAND_TIMEOUT).await?;
        }
        let voters = node.watch().borrow().voters.clone();
        let verdict = node.clock().verdict(own, &voters);
        let hand_over_at = self.hand_over_at.take();
        let mut warning = None;
        match verdict {
            _ if lacks(Repair::AgreedTime) => node.clock().set(node.clock().machine_us()),
            Verdict::Own(time_us) => self.take(time_us).await?,
            Verdict::Others(time_us, others) => {
                self.take(time_us).await?;
                self.yield_to(&others, hand_over_at).await;
                warning = Some("a majority of the voters disagrees with the clock of this leader");
            }
            Verdict::Split(time_us) if node.clock().checked_us().is_none() => {
                self.take(time_us.max(self.cluster.machine().view().time_us())).await?;
            }
            Verdict::Split(_) => warning = Some("no majority of the voters' clocks agrees"),
            Verdict::Unknown => {}
        }
        let advice = |what| format!("{what}: synchronise the clocks. Entries get the agreed time");
        self.warn(warning.map(advice).or_else(|| Some(self.cluster.time_problem()?.text)));
        match self.next_command() {
            Some(command) => self.propose(command).await,
            None => Ok(()),
        }
    }

    /// Goes on from this time. If it has leapt, a pause is in the log before any entry has it.
    async fn take(&mut self, time_us: u64) -> Result<(), Failure> {
        let (clock, read) = (self.cluster.node().clock(), Instant::now());
        let (state_us, level) = {
            let view = self.cluster.machine().view();
            (view.time_us(), view.level())
        };
        let has_woken = self.sleeps.has_just_ended(time_asleep());
        let leap = before_leap(clock.checked_us(), state_us, time_us);
        // A machine that has slept counts as one that was off.
        if let Some(age_us) = leap.filter(|last_us| !has_woken || time_us - last_us > GAP_US_MAX) {
            if level.has(Feature::Timekeeping) {
                self.propose(ClockCommand::Pause { age_us, is_leap: true }).await?;
            }
            let [from, to] = [age_us, time_us].map(|us| format_time(us.cast_signed()));
            tracing::warn!("the time leaps from {from} to {to} UTC");
        }
        clock.set_at(time_us, read);
        Ok(())
    }

    async fn yield_to(&mut self, others: &BTreeSet<NodeId>, planned: Option<Instant>) {
        let mut at = planned.unwrap_or_else(|| Instant::now() + OUTVOTED_TIME);
        if Instant::now() >= at {
            let why = "a majority of the voters disagrees with the clock of this frontend";
            hand_over_among(self.health, others, why).await;
            at = Instant::now() + HAND_OVER_INTERVAL;
        }
        self.hand_over_at = Some(at);
    }

    /// Returns the command that begins a pause, counts it down, or wakes jobs after it.
    fn next_command(&mut self) -> Option<ClockCommand> {
        let (view, lead) = (self.cluster.machine().view(), self.cluster.time_ahead());
        if !view.level().has(Feature::Timekeeping) {
            return None;
        }
        let timekeeping = view.timekeeping();
        if timekeeping.pause.is_none() && lead > Some(Duration::from_micros(STEP_US_MAX)) {
            return Some(ClockCommand::Pause { age_us: self.cluster.now_us(), is_leap: false });
        }
        // While the state is ahead, only a reset ends the pause.
        let counted = self.countdown.due(timekeeping.pause.filter(|_| lead.is_none()));
        counted.or(timekeeping.review.as_ref().map(|_| ClockCommand::ReviewJobs))
    }

    async fn propose(&self, command: ClockCommand) -> Result<(), Failure> {
        let deadline = Instant::now() + COMMAND_TIMEOUT;
        self.cluster.run_clock(&Caller::HOST, command, deadline).await.map(drop)
    }

    fn warn(&mut self, text: Option<String>) {
        let Some(text) = text else { return };
        if self
            .warned
            .as_ref()
            .is_none_or(|(last, at)| *last != text || at.elapsed() >= WARN_INTERVAL)
        {
            tracing::warn!("{text}");
            self.warned = Some((text, Instant::now()));
        }
    }
}

/// Returns the last time that can be trusted, if the step to `time_us` is a leap. `agreed_us` is
/// unknown after a start of the whole cluster, and `state_us` is 0 before its first entry.
fn before_leap(agreed_us: Option<u64>, state_us: u64, time_us: u64) -> Option<u64> {
    let last_us = agreed_us.unwrap_or(0).max(state_us);
    let step_us_max = if agreed_us.is_some() { STEP_US_MAX } else { GAP_US_MAX };
    (state_us > 0 && time_us > last_us.saturating_add(step_us_max)).then_some(last_us)
}

/// Returns the time for which this machine has been suspended since its start.
fn time_asleep() -> Duration {
    let read = |clock| Duration::try_from(clock_gettime(clock)).unwrap_or_default();
    read(ClockId::Boottime).saturating_sub(read(ClockId::Monotonic))
}

/// Notices that the machine has slept, as a laptop does each night.
struct Sleeps {
    total: Duration,
    woken: Option<Instant>,
}

impl Sleeps {
    fn after(total: Duration) -> Self {
        Self { total, woken: None }
    }

    fn has_just_ended(&mut self, total: Duration) -> bool {
        if total >= std::mem::replace(&mut self.total, total) + WAKING_TIME {
            self.woken = Some(Instant::now());
        }
        self.woken.is_some_and(|woken| woken.elapsed() < WAKING_TIME)
    }
}

/// The LSN and the rest of a pause, and the time since which this leader has seen both.
#[derive(Default)]
struct Countdown(Option<((Lsn, u64), Instant)>);

impl Countdown {
    /// Returns the command that takes the running time from a pause, if one is due.
    fn due(&mut self, pause: Option<Pause>) -> Option<ClockCommand> {
        let seen = self.0.take();
        let Pause { since, left_us, .. } = pause?;
        let same = seen.filter(|(known, _)| *known == (since, left_us));
        let (_, began) = *self.0.insert(same.unwrap_or(((since, left_us), Instant::now())));
        let left = Duration::from_micros(left_us).saturating_sub(began.elapsed());
        let left_us = u64::try_from(left.as_micros()).unwrap_or(left_us);
        (left.is_zero() || began.elapsed() >= COUNT_INTERVAL)
            .then_some(ClockCommand::CountDown { since, left_us })
    }
}

/// Returns the metrics of the cluster's time.
pub(super) fn metrics(cluster: &Cluster) -> String {
    let pause = cluster.machine().view().timekeeping().pause;
    let gauges = [
        (
            "quorate_time_ahead_seconds",
            "Lead of the cluster's time over the clocks; 0 below a minute.",
            cluster.time_ahead().unwrap_or_default(),
        ),
        (
            "quorate_deletion_pause_seconds",
            "Running time until things are deleted by age again, after a leap of the time.",
            Duration::from_micros(pause.map_or(0, |pause| pause.left_us)),
        ),
    ];
    let mut text = quorate_base::prometheus::MetricsText::default();
    for (name, help, value) in gauges {
        text.gauge(name, help, value.as_secs());
    }
    text.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::timekeeping::PAUSE_US;

    const HOUR_US: u64 = 3_600_000_000;

    #[test]
    fn an_hour_is_a_leap_while_the_cluster_runs_and_a_day_after_it_was_off() {
        let before = |agreed: Option<u64>, state: u64, time: u64| {
            let found = before_leap(agreed.map(|it| it * HOUR_US), state * HOUR_US, time * HOUR_US);
            found.map(|us| us / HOUR_US)
        };
        assert_eq!([101, 102, 5].map(|time| before(Some(100), 10, time)), [None, Some(100), None]);
        assert_eq!([34, 35].map(|time| before(None, 10, time)), [None, Some(10)]);
        // A new cluster, and clocks that return to the time of the state.
        assert_eq!([before(None, 0, 500), before(Some(5), 100, 101)], [None, None]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_sleep_explains_a_step_of_the_clock_only_for_a_minute() {
        let night = Duration::from_hours(10);
        let mut sleeps = Sleeps::after(night);
        assert_eq!(
            [1, 2, 2].map(|nights| sleeps.has_just_ended(nights * night)),
            [false, true, true]
        );
        tokio::time::advance(WAKING_TIME).await;
        assert!(!sleeps.has_just_ended(2 * night));
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_ends_after_a_day_in_which_it_was_counted() {
        let mut pause = Pause { since: Lsn(7), is_leap: true, age_us: 1, left_us: PAUSE_US };
        let (mut countdown, mut commands, began) = (Countdown::default(), 0, Instant::now());
        while pause.left_us > 0 {
            // The state is ahead for the first two hours.
            let is_counted = began.elapsed() >= Duration::from_hours(2);
            match countdown.due(is_counted.then_some(pause)) {
                Some(ClockCommand::CountDown { left_us, .. }) => {
                    (pause.left_us, commands) = (left_us, commands + 1);
                }
                _ => tokio::time::advance(Duration::from_secs(60)).await,
            }
        }
        assert_eq!((began.elapsed(), commands), (Duration::from_hours(26), 144));
    }
}
