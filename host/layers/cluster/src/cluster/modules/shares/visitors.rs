//! The share that all visitors of a module have together.
//!
//! Anybody can be a visitor. So each of their commands counts, also if no user has any, and none
//! counts against the quota of the module or of a user.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::time::{Instant, timeout_at};

use super::{Admitted, Budget, COMMAND_RATE, CommandSize, Share};
use crate::cluster::Cluster;
use crate::state_machine::BYTE_WORK;

/// The visitors get the quota of their module divided by this number.
const QUOTA_DIVISOR: u64 = 4;
/// Maximum number of their commands that a frontend has in flight. So many costly ones can pass
/// after cheap ones, and then stand before the command of a user.
const IN_FLIGHT_MAX: u32 = 4;
/// The greatest debt, as the time in which it is paid.
const DEBT_TIME: Duration = Duration::from_secs(60);
/// Maximum time that a command waits. Meanwhile it takes a place that the queries of others need.
const WAITING_TIME_MAX: Duration = Duration::from_secs(2);

impl Cluster {
    /// Waits until a command of a visitor may be proposed. Returns `None` if the module is no
    /// longer active, because then the command will not run.
    ///
    /// # Errors
    /// 1040 if it is not this command's turn in time.
    pub async fn admit_visitor(
        &self,
        module: Option<&str>,
        CommandSize { bytes, calls }: CommandSize,
        deadline: Instant,
    ) -> Result<Option<Admitted>, Failure> {
        let view = self.machine().view();
        let Some(active) = view.module(module).cloned() else { return Ok(None) };
        let rate = view.quota_of(active.name()).unwrap_or(COMMAND_RATE) / QUOTA_DIVISOR;
        let fuel_max = view.limits_of(&active).fuel;
        // Storage keeps the old data while the view exists.
        drop(view);

        let spent = || self.machine().spent_on_visitors(active.place());
        let new = || {
            let commands = Budget::new(rate, spent().total).with_debt_time(DEBT_TIME);
            Arc::new(Share { commands: Mutex::new(commands), ..Share::new(0, 0) })
        };
        let name = active.name().to_owned();
        let share = Arc::clone(self.inner.shares.visitors.lock().entry(name).or_insert_with(new));

        let decide = |budget: &mut Budget| {
            budget.set_rate(rate);
            let spent = spent();
            // Until the first command is applied, each is expected to use all its fuel.
            let expected = spent.expected.unwrap_or(fuel_max).saturating_mul(calls);
            budget.pause(spent.total).map_or(Ok(expected.max(BYTE_WORK * bytes)), Err)
        };
        let latest = deadline.min(Instant::now() + WAITING_TIME_MAX);
        let admitted = timeout_at(latest, share.enter(|| IN_FLIGHT_MAX, decide)).await;
        admitted.ok().flatten().map(Some).ok_or_else(|| {
            let message = "the commands of visitors have used up their share of module_quota; \
                           nothing was changed. Try again later, or log in";
            Failure::of(errors::BUSY, message)
        })
    }
}
