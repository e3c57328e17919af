//! Checks that a user may run a statement, before anything is proposed.
//!
//! Statements of the host need privileges on the cluster. The active module guards its objects
//! itself. A module that does not, such as `kv`, can only be used with the privilege `USE MODULE`,
//! so a rollback to a module without grants opens nothing.

use std::time::Duration;

use quorate_sql::SystemPrivilege::{self, File, Node, Operate, Plugin};
use quorate_sql::{ClusterStatement, ModuleStatement};
use quorate_wire::Failure;
use tokio::time::Instant;

use super::Services;
use crate::session::StatementContext;
use crate::state_machine::privileges::{self, Access, CallMarks};
use crate::state_machine::{Active, MachineView};
use crate::types::{Caller, HostCommand};

/// Maximum time that a refusal waits for newer grants of other frontends.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);

/// Privileges of which a caller needs one.
type OneOf = &'static [SystemPrivilege];

impl Services {
    /// Checks that the caller has one privilege of each group.
    pub(super) async fn check_privileges(
        &self,
        context: &StatementContext,
        groups: &[OneOf],
    ) -> Result<(), Failure> {
        for one_of in groups {
            self.check_privilege(context, one_of).await?;
        }
        Ok(())
    }

    /// Checks the privileges for a command of the host, by the table that `apply` also uses.
    pub(super) async fn check_command(
        &self,
        context: &StatementContext,
        command: &HostCommand,
    ) -> Result<(), Failure> {
        if let Access::All(privileges) = privileges::needed(command) {
            for privilege in privileges {
                self.check_privilege(context, std::slice::from_ref(privilege)).await?;
            }
        }
        Ok(())
    }

    /// Checks that the caller has one of several privileges. Before a refusal, waits for grants
    /// that were acknowledged on other frontends.
    pub(super) async fn check_privilege(
        &self,
        context: &StatementContext,
        one_of: &[SystemPrivilege],
    ) -> Result<(), Failure> {
        let check = || {
            let view = self.cluster.machine().view();
            privileges::require(view.accounts(), &context.caller, one_of)
        };
        let Err(refusal) = check() else { return Ok(()) };
        let deadline = context.deadline.min(Instant::now() + REFRESH_TIMEOUT);
        match self.barrier.catch_up(deadline).await {
            Ok(()) => check(),
            Err(_) => Err(refusal),
        }
    }
}

/// Returns the groups of privileges for a statement about frontends. The caller needs one of each.
pub fn of_cluster(statement: &ClusterStatement) -> &'static [OneOf] {
    match statement {
        ClusterStatement::AddFrontends { .. }
        | ClusterStatement::DropFrontends { .. }
        | ClusterStatement::ModifyFrontendHost { .. }
        | ClusterStatement::ModifyFrontendKind { .. }
        | ClusterStatement::TransferLeader { .. }
        | ClusterStatement::TakeOverWarehouse(_)
        | ClusterStatement::SetLevel(_) => &[&[Node]],
        ClusterStatement::CreateImage | ClusterStatement::ShowFrontends => &[&[Operate, Node]],
        ClusterStatement::AbortCommand(_)
        | ClusterStatement::ConfirmClock
        | ClusterStatement::ResetClock
        | ClusterStatement::ResumeOutboxes
        | ClusterStatement::ResumeJobs
        | ClusterStatement::EndRequest(_) => &[&[Operate]],
        ClusterStatement::ShowProc(path) if super::proc::runs_module(path) => &[&[Plugin]],
        // Any user may use the console and the module's port, and commands must find them.
        ClusterStatement::ShowConfig(Some(quorate_sql::ShowFilter::Like(key)))
            if key == "http_port" || key == "rest_port" =>
        {
            &[]
        }
        ClusterStatement::ShowProc(_) | ClusterStatement::ShowConfig(_) => &[&[Operate]],
        // The privileges depend on the keys: see `check_command`.
        ClusterStatement::SetConfig(_) => &[],
    }
}

/// Works as [`of_cluster`], for a statement about modules.
pub fn of_lifecycle(statement: &ModuleStatement) -> &'static [OneOf] {
    match statement {
        ModuleStatement::Install { .. } => &[&[Plugin], &[File]],
        ModuleStatement::List | ModuleStatement::Show(_) | ModuleStatement::History => {
            &[&[Plugin, Operate]]
        }
        ModuleStatement::Activate(_)
        | ModuleStatement::Rollback(_)
        | ModuleStatement::Cancel
        | ModuleStatement::CancelOf(_)
        | ModuleStatement::Deactivate { .. }
        | ModuleStatement::Retire(_)
        | ModuleStatement::Purge(_)
        | ModuleStatement::Check { .. }
        | ModuleStatement::ExplainActivate(_)
        | ModuleStatement::ExplainRollback(_) => &[&[Plugin]],
    }
}

/// Checks that a caller may use an active module. Modules that guard their objects themselves are
/// open to all users.
///
/// # Errors
/// 5203 without the privilege `USE MODULE`, and the errors of [`Accounts::admit`].
///
/// [`Accounts::admit`]: crate::state_machine::Accounts::admit
pub fn check_module(view: &MachineView, caller: &Caller, active: &Active) -> Result<(), Failure> {
    let caller = view.accounts().admit(caller)?;
    privileges::check_active(view.accounts(), &caller, active)
}

/// Checks that a caller may use a module, or at least make one of its calls. That admits no request
/// yet: each needs [`check_call`] or [`check_module`].
///
/// # Errors
/// As [`check_module`].
pub fn check_any_use(view: &MachineView, caller: &Caller, active: &Active) -> Result<(), Failure> {
    let (accounts, caller) = (view.accounts(), view.accounts().admit(caller)?);
    if CallMarks::of(&active.module).is_some_and(|marks| marks.admit_any(accounts, &caller)) {
        return Ok(());
    }
    privileges::check_active(accounts, &caller, active)
}

/// Checks that a caller may make the call with this name.
///
/// # Errors
/// As [`check_module`], and 5203 without the role that the call needs.
pub fn check_call(
    view: &MachineView,
    caller: &Caller,
    active: &Active,
    call: &str,
) -> Result<(), Failure> {
    match CallMarks::of(&active.module) {
        Some(marks) => {
            let checked = marks.check(view.accounts(), &view.accounts().admit(caller)?, call);
            // A visitor gets the same words as for a call that does not exist.
            checked.or_else(|refusal| privileges::check_login(caller).and(Err(refusal)))
        }
        None => check_module(view, caller, active),
    }
}

/// Checks that a caller has the privilege `USE MODULE`. A guarded service does not waive it for a
/// table or an event whose readers the service has not chosen.
///
/// # Errors
/// As [`check_module`].
pub fn check_grant(view: &MachineView, caller: &Caller, active: &Active) -> Result<(), Failure> {
    let (accounts, privilege) = (view.accounts(), SystemPrivilege::UseModule);
    let caller = accounts.admit(caller)?;
    if accounts.may_use(&caller, active.name()) || accounts.may(&caller, privilege) {
        return Ok(());
    }
    Err(accounts.denied(&caller, privilege.keyword(), &format!("MODULE {}", active.name())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn needs(text: &str) -> &'static [OneOf] {
        use quorate_sql::HostStatement::{Cluster, Module};
        match quorate_sql::host_statement(text) {
            Ok(Some(Cluster(statement))) => of_cluster(&statement),
            Ok(Some(Module(statement))) => of_lifecycle(&statement),
            other => panic!("{text}: {other:?}"),
        }
    }

    #[test]
    fn statements_of_the_host_need_the_privileges_of_starrocks() {
        let cases: [(&str, &[OneOf]); 16] = [
            ("ALTER SYSTEM ABORT COMMAND AT LSN 7", &[&[Operate]]),
            ("ALTER SYSTEM CONFIRM CLOCK", &[&[Operate]]),
            ("ALTER SYSTEM RESET CLOCK", &[&[Operate]]),
            ("ALTER SYSTEM RESUME OUTBOXES", &[&[Operate]]),
            ("ALTER SYSTEM RESUME JOBS", &[&[Operate]]),
            ("ALTER SYSTEM END REQUEST 'shop:ff'", &[&[Operate]]),
            ("ALTER SYSTEM ADD FOLLOWER 'h:9010'", &[&[Node]]),
            ("ALTER SYSTEM TRANSFER LEADER TO 'h:9010'", &[&[Node]]),
            ("SHOW FRONTENDS", &[&[Operate, Node]]),
            ("SHOW PROC '/dbs'", &[&[Operate]]),
            ("ADMIN SHOW FRONTEND CONFIG", &[&[Operate]]),
            ("ADMIN SHOW FRONTEND CONFIG LIKE 'rest_port'", &[]),
            ("ADMIN SHOW FRONTEND CONFIG LIKE 'rest_%'", &[&[Operate]]),
            ("INSTALL MODULE FROM '/m.wasm'", &[&[Plugin], &[File]]),
            ("ACTIVATE MODULE 'kv@1.0.0'", &[&[Plugin]]),
            ("SHOW MODULES", &[&[Plugin, Operate]]),
        ];
        for (text, expected) in cases {
            assert_eq!(needs(text), expected, "{text}");
        }
    }
}
