//! Decides when the next call of a module or user may be proposed: a token bucket in units of fuel.

use std::time::Duration;

use tokio::time::Instant;

/// The budget that a module can save while it is idle, as the time in which it earns it.
const SAVINGS_TIME: Duration = Duration::from_millis(250);
/// The greatest debt, as the time in which it is paid. A frontend that catches up with the log
/// does the work of hours in minutes.
const DEBT_TIME: Duration = Duration::from_secs(10);
/// The shortest pause.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const NANOSECONDS: i128 = 1_000_000_000;

/// The work that a module may still cause.
pub struct Budget {
    /// The work that is added in each second.
    rate: i128,
    /// Negative while the module is in debt.
    balance: i128,
    /// The expected work of the calls that are proposed and not applied yet.
    reserved: i128,
    debt_time: Duration,
    /// The time and the total work at the last look.
    seen: (Instant, u64),
}

impl Budget {
    /// Creates a full budget. `total` is the work so far, which is not charged.
    pub fn new(rate: u64, total: u64) -> Self {
        let rate = i128::from(rate);
        Self {
            rate,
            balance: earned(rate, SAVINGS_TIME),
            reserved: 0,
            debt_time: DEBT_TIME,
            seen: (Instant::now(), total),
        }
    }

    /// Allows a debt that takes another time than [`DEBT_TIME`] to pay.
    pub fn with_debt_time(self, debt_time: Duration) -> Self {
        Self { debt_time, ..self }
    }

    /// Changes the work that is added in each second.
    pub fn set_rate(&mut self, rate: u64) {
        self.rate = i128::from(rate);
    }

    /// Returns the work that is set aside.
    pub fn reserved(&self) -> i128 {
        self.reserved
    }

    /// Charges the work up to `total`. Returns the time after which to ask again, or `None` if a
    /// call may be proposed now. That call may cost more than is left, so no call is too large.
    pub fn pause(&mut self, total: u64) -> Option<Duration> {
        let (now, (then, before)) = (Instant::now(), self.seen);
        self.seen = (now, total);
        let balance = self.balance + earned(self.rate, now.duration_since(then));
        // The limit comes last: the work may be that of hours, proposed by other frontends.
        let balance = balance - i128::from(total.saturating_sub(before));
        self.balance =
            balance.clamp(-earned(self.rate, self.debt_time), earned(self.rate, SAVINGS_TIME));
        let lacking = u64::try_from((self.reserved - self.balance) * NANOSECONDS / self.rate);
        lacking.ok().map(|nanoseconds| Duration::from_nanos(nanoseconds).max(PAUSE_MIN))
    }

    /// Sets work aside for a call that is proposed.
    pub fn reserve(&mut self, work: u64) {
        self.reserved += i128::from(work);
    }

    /// Takes back what [`reserve`](Self::reserve) has set aside.
    pub fn release(&mut self, work: u64) {
        self.reserved -= i128::from(work);
    }
}

fn earned(rate: i128, time: Duration) -> i128 {
    rate * time.as_nanos().cast_signed() / NANOSECONDS
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_debt_is_paid_by_waiting_and_neither_debt_nor_savings_grow_without_end() {
        let mut budget = Budget::new(1000, 7000);
        assert_eq!(budget.pause(7000), None);
        assert_eq!(budget.pause(9250), Some(2 * SECOND));
        advance(SECOND).await;
        assert_eq!(budget.pause(9250), Some(SECOND));
        advance(3600 * SECOND).await;
        assert_eq!(budget.pause(9250), None);
        assert_eq!(budget.pause(10_500), Some(SECOND));
        assert_eq!(budget.pause(1 << 50), Some(DEBT_TIME));
    }

    #[tokio::test(start_paused = true)]
    async fn work_within_the_share_is_no_debt_however_long_ago_the_last_look_was() {
        let mut budget = Budget::new(1000, 0);
        advance(3600 * SECOND).await;
        assert_eq!(budget.pause(3_000_000), None);
        advance(SECOND).await;
        assert_eq!(budget.pause(3_002_250), Some(SECOND));
    }

    #[tokio::test(start_paused = true)]
    async fn calls_under_way_count_before_they_are_charged() {
        let mut budget = Budget::new(1000, 0);
        budget.reserve(1250);
        assert_eq!(budget.pause(0), Some(SECOND));
        budget.release(1250);
        assert_eq!(budget.pause(10), None);
    }
}
