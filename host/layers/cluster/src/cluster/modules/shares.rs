//! Limits the share of the log and of the thread `apply` that a module beside the default one gets.
//!
//! Every frontend applies all commands, and so knows the work that a module causes in the whole
//! cluster. It lets the module's commands wait before they are proposed while that work exceeds a
//! [`Budget`]. A command under way counts with the work that is expected of it, so many clients at
//! once cannot pass before the first one is charged. Nothing of this changes an outcome.
//!
//! Each user of the default module has such a share, too: see `users`.

mod budget;
mod users;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout, timeout_at};

use self::budget::Budget;
#[doc(hidden)]
pub use self::users::UserShare;
use crate::cluster::Cluster;
use crate::state_machine::{Active, BYTE_WORK, Spent, WorkKind};

/// The work for the commands of one module in a second, in units of fuel: 5 to 10 % of the time of
/// the thread `apply`, or 4 MB of the log.
const COMMAND_RATE: u64 = 200_000_000;
/// The work for its jobs. They have a budget of their own, so that neither kind starves the other.
const JOB_RATE: u64 = COMMAND_RATE / 4;
/// Maximum number of commands of one module that a frontend has in flight. So many can pass if
/// cheap commands are followed by costly ones.
const IN_FLIGHT_MAX: usize = 32;
/// Maximum number of commands of one module that wait on a frontend. Further ones are refused.
const WAITING_MAX: usize = 4096;
/// Maximum time that a command waits.
const WAITING_TIME_MAX: Duration = Duration::from_secs(30);

/// The shares of one frontend.
#[derive(Default)]
pub(in crate::cluster) struct Shares {
    /// By the names of the modules that were active beside since its start.
    modules: Mutex<BTreeMap<String, Arc<Share>>>,
    /// By the ids of users.
    users: Mutex<BTreeMap<u64, Arc<UserShare>>>,
}

struct Share {
    commands: Mutex<Budget>,
    jobs: Mutex<Budget>,
    waiting: Semaphore,
    /// Held by the command that has waited longest.
    first: tokio::sync::Mutex<()>,
    in_flight: Arc<Semaphore>,
    /// Notified when a command is no longer in flight.
    ended: Notify,
}

/// The right to propose one command. Drop it after this frontend has applied the command.
pub struct Admitted {
    share: Arc<Share>,
    reserved: u64,
    _place: OwnedSemaphorePermit,
}

/// What is known of a command before it runs.
#[derive(Debug, Clone, Copy)]
#[doc(hidden)]
pub struct CommandSize {
    pub bytes: u64,
    /// The number of calls, which is 1 unless the command is a batch.
    pub calls: u64,
}

impl Cluster {
    /// Waits until a command of a module beside may be proposed. Commands keep their order.
    ///
    /// # Errors
    /// 1040 if too many commands of the module wait, or if it is not this one's turn in time.
    pub async fn admit(
        &self,
        module: &Active,
        bytes: usize,
        deadline: Instant,
    ) -> Result<Admitted, Failure> {
        self.admit_calls(module, CommandSize { bytes: bytes as u64, calls: 1 }, deadline).await
    }

    /// Works as [`admit`](Self::admit), also for a batch.
    #[doc(hidden)]
    pub async fn admit_calls(
        &self,
        module: &Active,
        size: CommandSize,
        deadline: Instant,
    ) -> Result<Admitted, Failure> {
        let (name, share) = (module.name(), self.share(module.name()));
        let spent = || self.machine().spent(name, WorkKind::Command);
        let fuel_max = self.machine().view().limits_of(module).fuel;
        let admitted = share.admit(spent, fuel_max, size);
        let latest = deadline.min(Instant::now() + WAITING_TIME_MAX);
        timeout_at(latest, admitted).await.ok().flatten().ok_or_else(|| {
            let message = format!(
                "the module '{name}' has used up its quota; nothing was changed. Try again later, \
                 or send it fewer or cheaper commands"
            );
            Failure::of(errors::BUSY, message)
        })
    }

    /// Returns how long the next job of a module beside must wait, if it must. Jobs are proposed
    /// one at a time.
    pub(in crate::cluster) fn job_pause(&self, module: &str) -> Option<Duration> {
        let share = self.share(module);
        let mut budget = share.jobs.lock();
        budget.pause(self.machine().spent(module, WorkKind::Job).total)
    }

    fn share(&self, module: &str) -> Arc<Share> {
        let total = |kind| self.machine().spent(module, kind).total;
        let new = || Arc::new(Share::new(total(WorkKind::Command), total(WorkKind::Job)));
        Arc::clone(self.inner.shares.modules.lock().entry(module.to_owned()).or_insert_with(new))
    }
}

impl Share {
    /// Creates a share after so much work for commands and jobs.
    fn new(commands: u64, jobs: u64) -> Self {
        Self {
            commands: Mutex::new(Budget::new(COMMAND_RATE, commands)),
            jobs: Mutex::new(Budget::new(JOB_RATE, jobs)),
            waiting: Semaphore::new(WAITING_MAX),
            first: tokio::sync::Mutex::default(),
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
            ended: Notify::new(),
        }
    }

    /// Waits for the turn of a command. Returns `None` if too many wait. Until the first command is
    /// applied, each is expected to use `fuel_max`.
    async fn admit(
        self: &Arc<Self>,
        spent: impl Fn() -> Spent,
        fuel_max: u64,
        CommandSize { bytes, calls }: CommandSize,
    ) -> Option<Admitted> {
        let decide = move |budget: &mut Budget| {
            let Spent { total, expected } = spent();
            let work = (expected.unwrap_or(fuel_max) * calls).max(BYTE_WORK * bytes);
            budget.pause(total).map_or(Ok(work), Err)
        };
        self.enter(decide).await
    }

    /// Waits until `decide` returns the work to reserve for a command, and not a pause.
    async fn enter(
        self: &Arc<Self>,
        decide: impl Fn(&mut Budget) -> Result<u64, Duration>,
    ) -> Option<Admitted> {
        let _waiting = self.waiting.try_acquire().ok()?;
        let _first = self.first.lock().await;
        let place = Arc::clone(&self.in_flight).acquire_owned().await.ok()?;
        loop {
            let decided = decide(&mut self.commands.lock());
            match decided {
                Ok(reserved) => {
                    self.commands.lock().reserve(reserved);
                    return Some(Admitted { share: Arc::clone(self), reserved, _place: place });
                }
                Err(pause) => _ = timeout(pause, self.ended.notified()).await,
            }
        }
    }
}

impl Drop for Admitted {
    fn drop(&mut self) {
        self.share.commands.lock().release(self.reserved);
        self.share.ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::future::join_all;
    use tokio::time::sleep;

    use super::*;

    const FUEL_MAX: u64 = 20_000_000;

    /// Returns the commands that 64 clients get applied in one second, and the most in flight.
    async fn flood(work: u64, bytes: u64) -> (u64, usize) {
        let share = Arc::new(Share::new(0, 0));
        let (spent, most) = (Cell::new(Spent::default()), Cell::new(0));
        let client = || async {
            while let Some(_admitted) =
                share.admit(|| spent.get(), FUEL_MAX, CommandSize { bytes, calls: 1 }).await
            {
                most.set(most.get().max(IN_FLIGHT_MAX - share.in_flight.available_permits()));
                sleep(Duration::from_millis(5)).await;
                spent.set(Spent { total: spent.get().total + work, expected: Some(work) });
            }
        };
        let _ = timeout(Duration::from_secs(1), join_all((0..64).map(|_| client()))).await;
        (spent.get().total / work, most.get())
    }

    #[tokio::test(start_paused = true)]
    async fn many_clients_with_costly_commands_get_no_more_than_the_share() {
        let (applied, in_flight) = flood(FUEL_MAX, 10).await;
        assert!((10..=14).contains(&applied) && in_flight <= 4, "{applied}, {in_flight}");
        let (applied, in_flight) = flood(BYTE_WORK << 20, 1 << 20).await;
        assert!((3..=6).contains(&applied) && in_flight <= 2, "{applied}, {in_flight}");
    }

    #[tokio::test(start_paused = true)]
    async fn cheap_commands_run_by_the_thousand() {
        let (applied, in_flight) = flood(40_000, 100).await;
        assert!(applied > 4000 && in_flight == IN_FLIGHT_MAX, "{applied}, {in_flight}");
    }
}
