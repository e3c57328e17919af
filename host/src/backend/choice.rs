//! Finds the module that a client has chosen, and its share of this frontend.

use std::sync::Arc;
use std::time::Duration;

use quorate_wire::roles::VISITOR;
use quorate_wire::{Failure, Reply, errors};
use tokio::time::{Instant, timeout};

use super::Services;
use super::permission::check_any_use;
use crate::cluster::modules::shares::{Admitted, CommandSize, UserShare};
use crate::session::{Answer, StatementContext};
use crate::state_machine::privileges::check_login;
use crate::state_machine::{Active, MachineView};
use crate::types::{Caller, Rejection};

/// Maximum number of bytes of a name in an error. No module has a longer one.
const NAME_BYTES_MAX: usize = 100;
/// The longest time for which a request waits until a new cluster has activated its first module.
const FIRST_MODULE_TIME: Duration = Duration::from_secs(30);

/// Returns the module with this name, or the default module, if the caller has any use of it.
///
/// # Errors
/// 1032 if no module with this name is active, 1105 if none at all is, and the errors of
/// [`check_any_use`].
pub fn chosen<'v>(
    view: &'v MachineView,
    caller: &Caller,
    name: Option<&str>,
) -> Result<&'v Active, Failure> {
    let Some(active) = view.module(name) else {
        // A visitor does not learn which modules exist.
        check_login(caller)?;
        return Err(match name {
            Some(name) => inactive(view, caller, name),
            None => Rejection::NoModule.failure(),
        });
    };
    check_any_use(view, caller, active)?;
    Ok(active)
}

/// Returns the module with this name if it is active beside the default module.
pub fn beside<'v>(view: &'v MachineView, name: Option<&str>) -> Option<&'v Active> {
    view.module(name).filter(|active| active.is_beside)
}

/// Returns whether the path `/modules/NAME` chooses a module. If not, the default module gets the
/// whole path, because it may serve such paths itself. The catalog of a release does not.
pub fn has_path(view: &MachineView, name: &str) -> bool {
    let Some(default) = view.active() else { return true };
    view.shipped_with(default.digest).is_some()
        || default.name() == name && default.module.api().is_some()
        || beside(view, Some(name)).is_some()
        || view.active_modules().any(|active| active.is_beside) && is_installed(view, name)
}

fn is_installed(view: &MachineView, name: &str) -> bool {
    let mut descriptions = view.installed().into_iter().filter_map(|it| view.description(it));
    descriptions.any(|description| description.name == name)
}

fn inactive(view: &MachineView, caller: &Caller, name: &str) -> Failure {
    let name = &name[..name.floor_char_boundary(NAME_BYTES_MAX)];
    let reason = match is_installed(view, name) {
        true => "it is installed, and waits for ACTIVATE MODULE .. BESIDE",
        false => "it is not installed",
    };
    let usable = view.active_modules().filter(|active| check_any_use(view, caller, active).is_ok());
    let names: Vec<_> = usable.map(Active::name).collect();
    let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    let message = format!("the module '{name}' is not active: {reason}. You can use: {names}");
    Failure::of(errors::NOT_FOUND, message)
}

impl Services {
    /// Waits for the end of a first start, as a request waits for an election. Half of the time is
    /// left to the request, so that its error says what is missing.
    pub(super) async fn await_first_module(&self, deadline: Instant) {
        let machine = self.cluster.machine();
        let mut applied = machine.subscribe();
        let activated =
            async { while machine.view().active().is_none() && applied.changed().await.is_ok() {} };
        let left = deadline.saturating_duration_since(Instant::now());
        let _ = timeout(FIRST_MODULE_TIME.min(left / 2), activated).await;
    }

    /// Returns the share of the caller. A module beside has one share for all its users.
    fn user_share(&self, context: &StatementContext) -> Option<Arc<UserShare>> {
        let is_beside = |name| beside(&self.cluster.machine().view(), Some(name)).is_some();
        let is_beside = context.module.as_deref().is_some_and(is_beside);
        if is_beside { None } else { self.cluster.user_share(&context.caller) }
    }

    /// Returns whether a command must wait for the share of its user. It must not hold a turn
    /// meanwhile, or other users would wait with it.
    pub(super) fn must_wait(&self, context: &StatementContext, work: u64) -> bool {
        let now_us = || self.cluster.environment().now_us();
        work > 0 && self.user_share(context).is_some_and(|share| share.delays(work, now_us()))
    }

    /// Waits until a command of the chosen module may be proposed. `work` is 0 if it is unknown.
    pub(super) async fn admit(
        &self,
        context: &StatementContext,
        size: CommandSize,
        work: u64,
    ) -> Result<Option<Admitted>, Failure> {
        if context.caller.id == VISITOR {
            let module = context.module.as_deref();
            return Box::pin(self.cluster.admit_visitor(module, size, context.deadline)).await;
        }
        if work > 0
            && let Some(share) = self.user_share(context)
        {
            let now_us = || self.cluster.environment().now_us();
            return Box::pin(share.admit(work, now_us, context.deadline)).await;
        }
        let find = |name| beside(&self.cluster.machine().view(), Some(name)).cloned();
        let Some(active) = context.module.as_deref().and_then(find) else { return Ok(None) };
        Box::pin(self.cluster.admit(&active, size, context.deadline)).await.map(Some)
    }

    /// Checks that the caller can use the module of the context. Before a refusal, waits for the
    /// activations and grants that were acknowledged on other frontends.
    pub(super) async fn check_choice(&self, context: StatementContext) -> Result<Answer, Failure> {
        let check = || {
            let view = self.cluster.machine().view();
            let found = chosen(&view, &context.caller, context.module.as_deref());
            found.map(|_| Answer::new(Reply::done(), view.lsn().0))
        };
        if let Ok(answer) = check() {
            return Ok(answer);
        }
        self.barrier.catch_up(context.deadline).await?;
        check()
    }
}
