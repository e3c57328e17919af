//! Limits the share of the log and of the thread `apply` that a module beside the default one gets.
//!
//! Every frontend applies all commands, and so knows the work that a module causes in the whole
//! cluster. It lets the module's commands wait before they are proposed while that work exceeds a
//! [`Budget`]. A command under way counts with the work that is expected of it, so many clients at
//! once cannot pass before the first one is charged. Nothing of this changes an outcome.
//!
//! The budget protects other modules, so it holds only while they have commands too. A module that
//! is alone may use the whole cluster, but only with little work in flight.
//!
//! Each user of the default module has such a share, too: see `users`. So have the `visitors` of
//! each module together.

mod budget;
mod users;
mod visitors;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout, timeout_at};

use self::budget::Budget;
pub use self::users::UserShare;
use crate::cluster::Cluster;
use crate::state_machine::{Active, BYTE_WORK, WorkKind};

/// The work for the commands of one module in a second, in units of fuel: 5 to 10 % of the time of
/// the thread `apply`, or 4 MB of the log. The setting `module_quota` changes it.
const COMMAND_RATE: u64 = 200_000_000;
/// The work for its jobs. They have a budget of their own, so that neither kind starves the other.
const JOB_RATE: u64 = COMMAND_RATE / 4;
/// Maximum number of commands of one module that a frontend has in flight. So many can pass if
/// cheap commands are followed by costly ones.
const IN_FLIGHT_MAX: u32 = 32;
/// The same for a module that is alone. A raised quota gives a number in between.
const ALONE_IN_FLIGHT_MAX: u32 = 1024;
/// The work in flight on one frontend from which on a module that is alone waits: about 10 ms of
/// the thread `apply`. The first command of another module finds this much ahead of itself.
const ALONE_WORK_MAX: i128 = 20_000_000;
/// The interval at which a waiting command looks whether its module is alone.
const ALONE_TICK: Duration = Duration::from_millis(250);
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
    /// By the names of the modules that have had a command of a visitor.
    visitors: Mutex<BTreeMap<String, Arc<Share>>>,
}

struct Share {
    commands: Mutex<Budget>,
    jobs: Mutex<Budget>,
    waiting: Semaphore,
    /// Held by the command that has waited longest.
    first: tokio::sync::Mutex<()>,
    /// Has a permit for each command of a module that is alone. Other commands take several.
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

/// The figures that decide at one moment whether the next command of a module may be proposed.
#[derive(Clone, Copy)]
struct ModuleLoad {
    /// The work that the module has caused while other modules had commands too.
    contested_work: u64,
    /// The work to expect of one call.
    expected_work: u64,
    is_alone: bool,
    /// The work that the module may cause in a second, unless it is alone.
    rate: u64,
}

impl ModuleLoad {
    /// Returns the number of commands that a frontend may have in flight.
    fn in_flight_max(self) -> u32 {
        if self.is_alone {
            return ALONE_IN_FLIGHT_MAX;
        }
        let in_proportion = u64::from(IN_FLIGHT_MAX) * self.rate / COMMAND_RATE;
        u32::try_from(in_proportion).unwrap_or(u32::MAX).clamp(IN_FLIGHT_MAX, ALONE_IN_FLIGHT_MAX)
    }
}

/// The size of a command, as far as it is known before the command runs.
#[derive(Debug, Clone, Copy)]
pub struct CommandSize {
    /// The length of the payload, which counts against the share of the module.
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
        size: CommandSize,
        deadline: Instant,
    ) -> Result<Admitted, Failure> {
        let (name, share) = (module.name(), self.share(module.name()));
        let (machine, view) = (self.machine(), self.machine().view());
        let (fuel_max, rate) =
            (view.limits_of(module).fuel, view.quota_of(name).unwrap_or(COMMAND_RATE));
        let (began, began_us) = (Instant::now(), view.time_us());
        // Storage keeps the old data while the view exists.
        drop(view);

        // The time of the log stands still while all commands wait. This frontend's own clock may
        // differ from that time by more than a company lasts.
        let now_us = || {
            let waited_us = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
            machine.view().time_us().max(began_us.saturating_add(waited_us))
        };

        // Until the first command is applied, each is expected to use all its fuel.
        let load = || ModuleLoad {
            contested_work: machine.contested_work().total(name),
            expected_work: machine.spent(name, WorkKind::Command).expected.unwrap_or(fuel_max),
            is_alone: !machine.contested_work().has_company(name, now_us()),
            rate,
        };
        let admitted = share.admit(load, size);
        let latest = deadline.min(Instant::now() + WAITING_TIME_MAX);
        timeout_at(latest, admitted).await.ok().flatten().ok_or_else(|| {
            let message = format!(
                "the module '{name}' has used up its quota; nothing was changed. Try again later, \
                 or send it fewer or cheaper commands"
            );
            Failure::of(errors::BUSY, message)
        })
    }

    /// Returns how long the next job of a module beside must wait, if it must. A module that is
    /// alone runs up no debt.
    pub(in crate::cluster) fn job_pause(&self, module: &str, now_us: u64) -> Option<Duration> {
        let share = self.share(module);
        let mut budget = share.jobs.lock();
        let total = self.machine().spent(module, WorkKind::Job).total;
        if !self.machine().contested_work().has_company(module, now_us) {
            *budget = Budget::new(JOB_RATE, total);
        }
        budget.pause(total)
    }

    fn share(&self, module: &str) -> Arc<Share> {
        let new = || {
            let jobs = self.machine().spent(module, WorkKind::Job).total;
            Arc::new(Share::new(self.machine().contested_work().total(module), jobs))
        };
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
            in_flight: Arc::new(Semaphore::new(ALONE_IN_FLIGHT_MAX as usize)),
            ended: Notify::new(),
        }
    }

    /// Waits for the turn of a command. Returns `None` if too many wait.
    async fn admit(
        self: &Arc<Self>,
        load: impl Fn() -> ModuleLoad,
        CommandSize { bytes, calls }: CommandSize,
    ) -> Option<Admitted> {
        let decide = |budget: &mut Budget| {
            let ModuleLoad { contested_work, expected_work, is_alone, rate } = load();
            budget.set_rate(rate);
            let pause = budget.pause(contested_work);
            let pause = if is_alone {
                (budget.reserved() >= ALONE_WORK_MAX).then_some(ALONE_TICK)
            } else {
                pause.map(|pause| pause.min(ALONE_TICK))
            };
            pause.map_or(Ok((expected_work * calls).max(BYTE_WORK * bytes)), Err)
        };
        self.enter(|| load().in_flight_max(), decide).await
    }

    /// Waits until fewer than `in_flight_max` commands are in flight, and then until `decide`
    /// returns the work to reserve for a command, and not a pause.
    async fn enter(
        self: &Arc<Self>,
        in_flight_max: impl FnOnce() -> u32,
        decide: impl Fn(&mut Budget) -> Result<u64, Duration>,
    ) -> Option<Admitted> {
        let _waiting = self.waiting.try_acquire().ok()?;
        let _first = self.first.lock().await;
        let permits = ALONE_IN_FLIGHT_MAX / in_flight_max();
        let place = Arc::clone(&self.in_flight).acquire_many_owned(permits).await.ok()?;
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
    const IN_COMPANY: ModuleLoad = ModuleLoad {
        contested_work: 0,
        expected_work: FUEL_MAX,
        is_alone: false,
        rate: COMMAND_RATE,
    };

    /// Returns the commands that 256 clients get applied in one second, and the most in flight.
    async fn flood(at_first: ModuleLoad, work: u64, size: CommandSize) -> (u64, u32) {
        let (share, load) = (Arc::new(Share::new(0, 0)), Cell::new(at_first));
        let (applied, in_flight, most) = (Cell::new(0), Cell::new(0), Cell::new(0));
        let client = || async {
            while let Some(_admitted) = share.admit(|| load.get(), size).await {
                in_flight.set(in_flight.get() + 1);
                most.set(most.get().max(in_flight.get()));
                sleep(Duration::from_millis(5)).await;
                in_flight.set(in_flight.get() - 1);
                applied.set(applied.get() + 1);
                let contested_work = if at_first.is_alone { 0 } else { applied.get() * work };
                load.set(ModuleLoad {
                    contested_work,
                    expected_work: work / size.calls,
                    ..at_first
                });
            }
        };
        let _ = timeout(Duration::from_secs(1), join_all((0..256).map(|_| client()))).await;
        (applied.get(), most.get())
    }

    fn single(bytes: u64) -> CommandSize {
        CommandSize { bytes, calls: 1 }
    }

    #[tokio::test(start_paused = true)]
    async fn many_clients_with_costly_commands_get_no_more_than_the_share() {
        let (applied, in_flight) = flood(IN_COMPANY, FUEL_MAX, single(10)).await;
        assert!((10..=14).contains(&applied) && in_flight <= 4, "{applied}, {in_flight}");
        let (applied, in_flight) = flood(IN_COMPANY, BYTE_WORK << 20, single(1 << 20)).await;
        assert!((3..=6).contains(&applied) && in_flight <= 2, "{applied}, {in_flight}");
        let batch = CommandSize { bytes: 10, calls: 500 };
        let (applied, in_flight) = flood(IN_COMPANY, FUEL_MAX, batch).await;
        assert!((10..=14).contains(&applied) && in_flight <= 4, "{applied}, {in_flight}");
    }

    #[tokio::test(start_paused = true)]
    async fn cheap_commands_run_by_the_thousand() {
        let (applied, in_flight) = flood(IN_COMPANY, 40_000, single(100)).await;
        assert!(applied > 4000 && in_flight == IN_FLIGHT_MAX, "{applied}, {in_flight}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_module_that_is_alone_has_no_rate_but_little_work_in_flight() {
        let alone = ModuleLoad { is_alone: true, ..IN_COMPANY };
        let (applied, in_flight) = flood(alone, 40_000, single(100)).await;
        assert!(applied > 40_000 && in_flight == 256, "{applied}, {in_flight}");
        let (applied, in_flight) = flood(alone, FUEL_MAX / 4, single(100)).await;
        assert!(applied > 600 && in_flight == 4, "{applied}, {in_flight}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_operator_can_raise_and_lower_the_share() {
        let with_rate = |rate| flood(ModuleLoad { rate, ..IN_COMPANY }, 40_000, single(100));
        let (applied, in_flight) = with_rate(4 * COMMAND_RATE).await;
        assert!((16_000..=26_000).contains(&applied) && in_flight == 128, "{applied}, {in_flight}");
        let (applied, _) = with_rate(COMMAND_RATE / 10).await;
        assert!((400..=700).contains(&applied), "{applied}");
    }
}
