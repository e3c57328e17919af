//! Executes statements about the cluster and its frontends.

use quorate_sql::{ClusterStatement, KillTarget, SystemPrivilege};
use quorate_wire::{Body, Failure, Reply, Rows, errors};

use super::{Services, permission};
use crate::cluster::upgrade::raise_level;
use crate::session::{Answer, StatementContext};
use crate::types::timekeeping::ClockCommand;
use crate::types::{HostCommand, Level, OutboxCommand};

impl Services {
    pub(super) async fn run_cluster(
        &self,
        context: StatementContext,
        statement: ClusterStatement,
    ) -> Result<Answer, Failure> {
        self.check_privileges(&context, permission::of_cluster(&statement)).await?;
        match statement {
            ClusterStatement::AddFrontends { kind, addresses, force } => {
                self.add_frontends(context, kind, &addresses, force).await
            }
            ClusterStatement::DropFrontends { kind, addresses, force } => {
                self.drop_frontends(context, kind, &addresses, force).await
            }
            ClusterStatement::ModifyFrontendHost { from, to } => {
                self.move_frontend(context, &from, &to).await
            }
            ClusterStatement::ModifyFrontendKind { address, kind, force } => {
                self.change_role(context, &address, kind, force).await
            }
            ClusterStatement::TransferLeader { to, force } => {
                self.transfer_leader(context, &to, force).await
            }
            ClusterStatement::ShowFrontends => self.show_frontends(context).await,
            ClusterStatement::ShowProc(path) => self.show_proc(context, &path).await,
            ClusterStatement::ShowConfig(filter) => {
                self.show_config(&context, filter.as_ref()).await
            }
            ClusterStatement::SetConfig(properties) => self.set_config(&context, properties).await,
            ClusterStatement::SetLevel(level) => {
                self.barrier.wait(&context).await?;
                let (caller, deadline) = (&context.caller, context.deadline);
                let lsn = raise_level(&self.cluster, caller, Level(level), deadline).await?;
                Ok(Answer::new(Reply::done(), lsn.0))
            }
            ClusterStatement::AbortCommand(abort) => self.run_abort(context, abort).await,
            ClusterStatement::ConfirmClock => self.run_clock(context, ClockCommand::Confirm).await,
            ClusterStatement::ResetClock => self.run_clock(context, ClockCommand::Reset).await,
            ClusterStatement::ResumeOutboxes => {
                self.run_outbox(context, OutboxCommand::Resume).await
            }
            ClusterStatement::ResumeJobs => {
                self.run_outbox(context, OutboxCommand::ResumeJobs).await
            }
            ClusterStatement::EndRequest(id) => self.run_outbox(context, end_request(&id)?).await,
            ClusterStatement::TakeOverWarehouse(folder) => self.take_over(&context, &folder).await,
            ClusterStatement::CreateImage => {
                self.cluster.machine().usable()?;
                let taken = self.cluster.node().take_snapshot().await;
                let lsn = taken.map_err(|error| refused(error.to_string()))?;
                Ok(Answer::new(Reply::done(), lsn.0))
            }
        }
    }

    async fn run_outbox(
        &self,
        context: StatementContext,
        command: OutboxCommand,
    ) -> Result<Answer, Failure> {
        let command = HostCommand::Outbox(command);
        let lsn = self.cluster.run(&context.caller, command, context.deadline).await?;
        Ok(Answer::new(Reply::done(), lsn.0))
    }

    /// Ends a client connection of another frontend, or only the statement that it runs. Callers
    /// without the privilege `OPERATE` can only end their own connections.
    pub(super) async fn kill(
        &self,
        context: StatementContext,
        id: u64,
        target: KillTarget,
    ) -> Result<Answer, Failure> {
        let may_all = self.check_privilege(&context, &[SystemPrivilege::Operate]).await.is_ok();
        let owner = (!may_all).then_some(context.caller.id);
        self.cluster.kill(id, target, owner, context.deadline).await?;
        Ok(Answer::new(Reply::done(), self.cluster.machine().lsn().0))
    }

    /// Returns an answer with the LSN that this frontend has applied.
    pub(super) fn here(&self, rows: Rows) -> Answer {
        let lsn = self.cluster.machine().lsn().0;
        Answer::new(Reply::from(Body::Rows(rows)), lsn)
    }
}

/// Returns the command for an id, which has the name of a module, a colon and hexadecimal digits.
fn end_request(id: &str) -> Result<OutboxCommand, Failure> {
    if let Some((module, digits)) = id.rsplit_once(':')
        && let Ok(request) = hex::decode(digits)
    {
        return Ok(OutboxCommand::End { module: module.to_owned(), request: request.into() });
    }
    let message = "that is no id of a request; copy the column Id of SELECT * FROM quorate.outbox";
    Err(Failure::of(errors::INVALID_ARGUMENT, message))
}

pub(super) fn refused(message: String) -> Failure {
    Failure::of(errors::OTHER, message)
}
