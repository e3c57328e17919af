//! Executes `ALTER SYSTEM ABORT COMMAND`. Nothing here may wait for a recent state: this frontend
//! is blocked, and so are the others.

use std::time::Duration;

use quorate_sql::{AbortStatement, ModuleRemedy, RollbackModule};
use quorate_wire::{Failure, Reply, errors};
use tokio::time::{Instant, sleep};

use super::cluster::refused;
use super::lifecycle::Order;
use super::{Services, blocking};
use crate::session::{Answer, StatementContext};
use crate::state_machine::{Active, Blocked};
use crate::types::abort::Abort;
use crate::types::{HostCommand, Lsn, ModuleCommand};

/// Time for which the statement waits until this frontend has tried the entry again.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between two looks at that.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

impl Services {
    pub(super) async fn run_abort(
        &self,
        context: StatementContext,
        statement: AbortStatement,
    ) -> Result<Answer, Failure> {
        let Blocked { command, aborts: earlier_aborts, .. } =
            self.blocked_at(Lsn(statement.lsn))?;

        let entry = self.aborts.entry(command.lsn).await.map_err(refused)?;
        let entry = entry.ok_or_else(|| refused(format!("the log has no LSN {}", command.lsn)))?;
        let culprit = self.cluster.machine().view().culprit(&entry, command.index);
        let replacement = match (statement.remedy, &culprit.active) {
            (None, _) => None,
            (Some(remedy), Some(active)) => Some(self.remedy(&context, remedy, active).await?),
            (Some(_), None) => {
                let reason = format!("{} calls no active module", culprit.description);
                return Err(without_remedy(&reason));
            }
        };

        let operator = context.caller.clone();
        let abort = Abort { command, earlier_aborts, operator, replacement };
        self.aborts.abort(&abort, statement.force, context.deadline).await?;
        self.until_tried(&abort, context.deadline).await;

        let (view, mut reply) = (self.cluster.machine().view(), Reply::affected(1));
        if view.lsn() < command.lsn {
            let message = "the command is aborted, but this frontend has not applied its entry; \
                           `quorate status` shows whether another command blocks it";
            reply = reply.with_warning(errors::OTHER.number, message);
        } else if statement.remedy.is_some()
            && let Some(active) = culprit.active
            && view
                .active_modules()
                .any(|now| now.since == active.since && now.digest == active.digest)
        {
            let message = "the command is aborted, but its module is still active; SHOW MODULE \
                           HISTORY says why";
            reply = reply.with_warning(errors::OTHER.number, message);
        }
        Ok(Answer::new(reply, view.lsn().0))
    }

    /// Returns the command at which this frontend is blocked, if that is in the entry at `lsn`.
    fn blocked_at(&self, lsn: Lsn) -> Result<Blocked, Failure> {
        let machine = self.cluster.machine();
        let reason = match machine.blocked() {
            Some(blocked) if blocked.command.lsn == lsn => return Ok(blocked),
            Some(blocked) => format!("this frontend is blocked at LSN {}", blocked.command.lsn),
            None if machine.lsn() >= lsn => format!("this frontend has applied LSN {lsn}"),
            None => format!("this frontend is not blocked at LSN {lsn}"),
        };
        Err(refused(format!(
            "nothing was aborted: {reason}. `quorate status` names the frontends that are blocked, \
             and the LSN; run the statement on one of them"
        )))
    }

    /// Returns the command that ends the service of a module, if that would succeed.
    async fn remedy(
        &self,
        context: &StatementContext,
        remedy: ModuleRemedy,
        active: &Active,
    ) -> Result<HostCommand, Failure> {
        let name = active.name().to_owned();
        let command = match remedy {
            ModuleRemedy::Deactivate if !active.is_beside => {
                let reason = format!("'{name}' is the default module, which cannot be deactivated");
                return Err(without_remedy(&reason));
            }
            ModuleRemedy::Deactivate => {
                HostCommand::ModuleCommand(ModuleCommand::Deactivate { name })
            }
            ModuleRemedy::Rollback => {
                let view = self.cluster.machine().view();
                let planned = blocking(&self.cluster, move || {
                    let wanted = RollbackModule { name: Some(name), ..RollbackModule::default() };
                    let order = Order::rollback(&view, &wanted)?;
                    let plan = view.plan(order.place(), &order.request)?;
                    plan.refusal.map_or_else(|| Ok(order.command()), Err)
                });
                planned.await.map_err(|failure| without_remedy(&failure.message))?
            }
        };
        self.check_command(context, &command).await?;
        Ok(command)
    }

    /// Waits until this frontend has applied the amended entry, or is blocked in it again.
    async fn until_tried(&self, abort: &Abort, deadline: Instant) {
        let (machine, deadline) =
            (self.cluster.machine(), deadline.min(Instant::now() + RETRY_TIMEOUT));
        while machine.lsn() < abort.command.lsn
            && machine.blocked().is_none_or(|blocked| blocked.aborts <= abort.earlier_aborts)
            && Instant::now() < deadline
        {
            sleep(LOOK_INTERVAL).await;
        }
    }
}

fn without_remedy(reason: &str) -> Failure {
    refused(format!(
        "nothing was aborted: {reason}. Run the statement without its part from AND on, and \
         replace the module afterwards"
    ))
}
