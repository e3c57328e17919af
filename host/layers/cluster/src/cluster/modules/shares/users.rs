//! The share of a user of the default module.
//!
//! Ordinary commands never wait. Costly ones wait as those of a module do, but only while other
//! users have commands too. A second budget counts the processor time of long evaluations on this
//! frontend, which a statement also takes if it never becomes a command.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::roles::{ROOT_ROLE, VISITOR};
use quorate_wire::{Failure, errors};
use tokio::time::{Instant, timeout_at};

use super::{Admitted, Budget, IN_FLIGHT_MAX, Share};
use crate::cluster::Cluster;
use crate::state_machine::{UserWork, excess};
use crate::types::Caller;

/// The excess work of one user in a second: up to 5 % of the time of the thread `apply`, or 2 MB of
/// the state.
const COMMAND_RATE: u64 = 100_000_000;
/// The greatest debt, as the time in which it is paid. It covers the most costly command from each
/// of several frontends at once.
const DEBT_TIME: Duration = Duration::from_secs(60);
/// The work in flight from which on a user who is alone waits. It keeps the thread `apply` busy,
/// and another user's first command finds no long queue.
const ALONE_WORK_MAX: i128 = 1_000_000_000;
/// The interval at which a waiting command checks whether its user is alone by now.
const TICK: Duration = Duration::from_millis(250);
/// The processor time up to which an evaluation is ordinary.
const ORDINARY_TIME: Duration = Duration::from_millis(10);
/// The processor time beyond that for one user in a second, in microseconds.
const EVALUATION_RATE: u64 = 100_000;
/// The number of shares at which a frontend forgets those that no request uses.
const USERS_MAX: usize = 4096;

/// The share of one user on one frontend.
pub struct UserShare {
    user: u64,
    work: UserWork,
    share: Arc<Share>,
    /// The budget for evaluations, and the microseconds that were charged so far.
    evaluations: Mutex<(Budget, u64)>,
}

impl Cluster {
    /// Returns the share of a caller. The host and the role `root` need none, and visitors have
    /// another kind.
    pub fn user_share(&self, caller: &Caller) -> Option<Arc<UserShare>> {
        if [Caller::HOST.id, VISITOR].contains(&caller.id) || caller.roles.contains(&ROOT_ROLE) {
            return None;
        }
        let mut users = self.inner.shares.users.lock();
        if users.len() >= USERS_MAX && !users.contains_key(&caller.id) {
            users.retain(|_, share| Arc::strong_count(share) > 1);
        }
        let new = || Arc::new(UserShare::new(caller.id, self.machine().user_work().clone()));
        Some(Arc::clone(users.entry(caller.id).or_insert_with(new)))
    }
}

impl UserShare {
    fn new(user: u64, work: UserWork) -> Self {
        let commands = Budget::new(COMMAND_RATE, work.total(user)).with_debt_time(DEBT_TIME);
        let share = Arc::new(Share { commands: Mutex::new(commands), ..Share::new(0, 0) });
        Self { user, work, share, evaluations: Mutex::new((Budget::new(EVALUATION_RATE, 0), 0)) }
    }

    /// Returns whether another user has had a command shortly before this time.
    pub fn has_company(&self, now_us: u64) -> bool {
        self.work.has_company(self.user, now_us)
    }

    /// Returns whether the commands of the user have used up its share.
    pub fn is_in_debt(&self) -> bool {
        self.share.commands.lock().pause(self.work.total(self.user)).is_some()
    }

    /// Returns whether a command with this work would wait for the sake of other users.
    pub fn delays(&self, work: u64, now_us: u64) -> bool {
        excess(work) > 0 && self.has_company(now_us) && self.is_in_debt()
    }

    /// Counts the processor time of an evaluation.
    pub fn note_evaluation(&self, time: Duration) {
        let Some(excess) = time.checked_sub(ORDINARY_TIME) else { return };
        let (budget, total) = &mut *self.evaluations.lock();
        // An idle time before the evaluation must not pay for it.
        budget.pause(*total);
        *total = total.saturating_add(u64::try_from(excess.as_micros()).unwrap_or(u64::MAX));
    }

    /// Returns whether the evaluations of the user have used up its share.
    pub fn evaluates_too_much(&self) -> bool {
        let (budget, total) = &mut *self.evaluations.lock();
        budget.pause(*total).is_some()
    }

    /// Waits until a command with this work may be proposed. An ordinary one needs no right.
    ///
    /// # Errors
    /// 1040 if too many commands of the user wait, or if it is not this one's turn in time.
    pub async fn admit(
        &self,
        work: u64,
        now_us: impl Fn() -> u64,
        deadline: Instant,
    ) -> Result<Option<Admitted>, Failure> {
        if excess(work) == 0 {
            return Ok(None);
        }
        let decide = |budget: &mut Budget| {
            let is_short = budget.reserved() < ALONE_WORK_MAX;
            match budget.pause(self.work.total(self.user)) {
                Some(pause) if !is_short || self.has_company(now_us()) => Err(pause.min(TICK)),
                _ => Ok(excess(work)),
            }
        };
        let admitted =
            timeout_at(deadline, self.share.enter(|| IN_FLIGHT_MAX, decide)).await.ok().flatten();
        admitted.map(Some).ok_or_else(|| {
            let message = "your large changes have used up your quota; nothing was changed. Send \
                           fewer at once, or raise query_timeout";
            Failure::of(errors::BUSY, message)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::FutureExt;
    use futures_util::future::join_all;
    use tokio::time::{advance, sleep, timeout};

    use super::*;

    const USER: u64 = 8;
    const OTHER: u64 = 9;
    const COSTLY: u64 = 500_000_000;
    const MINUTE: Duration = Duration::from_secs(60);

    /// Returns the costly commands that 48 clients on three frontends get applied in a minute, and
    /// the most in flight. Each takes 250 ms.
    async fn flood(has_company: bool) -> (u64, u64) {
        let (work, apply) = (UserWork::default(), tokio::sync::Mutex::new(()));
        let frontends = [(); 3].map(|()| UserShare::new(USER, work.clone()));
        if has_company {
            work.note(OTHER, 0, 0);
        }
        let (begun, applied, most) = (Cell::new(0), Cell::new(0), Cell::new(0));
        let end = Instant::now() + 2 * MINUTE;
        let client = async |number: usize| {
            while let Ok(_admitted) = frontends[number % 3].admit(COSTLY, || 0, end).await {
                begun.set(begun.get() + 1);
                most.set(u64::max(most.get(), begun.get() - applied.get()));
                let _thread = apply.lock().await;
                sleep(Duration::from_millis(250)).await;
                work.note(USER, 0, COSTLY);
                applied.set(applied.get() + 1);
            }
        };
        let _ = timeout(MINUTE, join_all((0..48).map(&client))).await;
        (applied.get(), most.get())
    }

    #[tokio::test(start_paused = true)]
    async fn all_frontends_together_give_a_user_one_share_and_everything_to_one_who_is_alone() {
        let (applied, in_flight) = flood(true).await;
        assert!((12..=15).contains(&applied) && in_flight <= 3, "{applied}, {in_flight}");
        let (applied, in_flight) = flood(false).await;
        assert!(applied >= 238 && in_flight <= 9, "{applied}, {in_flight}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_debt_holds_back_only_costly_commands_and_only_in_company() {
        let (work, soon) = (UserWork::default(), Instant::now() + TICK);
        let share = UserShare::new(USER, work.clone());
        work.note(OTHER, 0, 0);
        work.note(USER, 0, COSTLY);
        assert!(share.is_in_debt());
        let cases = [(1_000_000, 0), (COSTLY, u64::MAX), (COSTLY, 0)];
        assert_eq!(cases.map(|(work, now_us)| share.delays(work, now_us)), [false, false, true]);
        assert!(matches!(share.admit(1_000_000, || 0, soon).now_or_never(), Some(Ok(None))));
        assert!(matches!(share.admit(COSTLY, || u64::MAX, soon).now_or_never(), Some(Ok(Some(_)))));
        assert!(share.admit(COSTLY, || 0, soon).await.is_err_and(|why| errors::BUSY.is(&why)));
    }

    #[tokio::test(start_paused = true)]
    async fn only_long_evaluations_use_up_the_share() {
        let share = UserShare::new(USER, UserWork::default());
        (0..1000).for_each(|_| share.note_evaluation(ORDINARY_TIME));
        assert!(!share.evaluates_too_much());
        advance(MINUTE).await;
        share.note_evaluation(Duration::from_millis(200));
        assert!(share.evaluates_too_much());
        advance(Duration::from_secs(2)).await;
        assert!(!share.evaluates_too_much());
    }
}
