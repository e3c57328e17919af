//! Answers the statements that the session handles itself.

use std::sync::Arc;

use quorate_sql::{Account, KillTarget, RoleChoice, SessionStatement, SystemPrivilege};
use quorate_wire::{Column, ColumnType, Failure, Reply};

use crate::session::running::{Effect, Running};
use crate::session::{Session, Statement, show, signed};
use crate::state_machine::Accounts;

impl Session {
    pub(super) async fn answer(
        &mut self,
        statement: SessionStatement,
        sql: &str,
        running: &Running,
    ) -> Result<Reply, Failure> {
        match statement {
            SessionStatement::Set(assignments) => {
                let had_autocommit = self.autocommit();
                let reply = self.set(assignments, running).await?;
                if had_autocommit && !self.autocommit() {
                    self.check_lasting()?;
                }
                self.drop_needless_snapshot();
                Ok(reply)
            }
            SessionStatement::SetTransaction { scope, modes } => {
                self.set_transaction(scope, &modes, running).await
            }
            SessionStatement::Begin(modes) => self.begin_transaction(&modes, running).await,
            SessionStatement::Commit(completion) => {
                self.end_transaction(completion);
                Ok(Reply::done())
            }
            SessionStatement::Rollback(completion) => self.roll_back(completion),
            // `execute` answers it, because the module may have savepoints.
            SessionStatement::Savepoint => Ok(Reply::done()),
            SessionStatement::RollbackToSavepoint => self.roll_back_to_savepoint(sql),
            SessionStatement::ShowVariables { scope, filter } => {
                let globals = self.sessions.globals();
                show::variables(scope, &self.values.all(), &globals, filter.as_ref())
            }
            SessionStatement::ShowStatus { filter, .. } => {
                show::status(self.sessions.status(&self.cipher), filter.as_ref())
            }
            SessionStatement::ShowWarnings(limit) => Ok(self.diagnostics.warnings(limit.as_ref())),
            SessionStatement::ShowErrors(limit) => Ok(self.diagnostics.errors(limit.as_ref())),
            SessionStatement::CountWarnings => {
                Ok(counted("@@session.warning_count", self.diagnostics.count()))
            }
            SessionStatement::CountErrors => {
                Ok(counted("@@session.error_count", self.diagnostics.error_count()))
            }
            SessionStatement::ShowProcesslist { full } => {
                let rows = self.sessions.processlist(full, self.only_own());
                Ok(Reply::rows(rows.columns, rows.rows))
            }
            SessionStatement::ShowEngines => Ok(show::engines()),
            SessionStatement::ShowCollation(filter) => show::collations(filter.as_ref()),
            SessionStatement::ShowCharacterSet(filter) => show::charsets(filter.as_ref()),
            SessionStatement::ShowPlugins => Ok(show::plugins()),
            SessionStatement::LockTables => self.lock_tables(sql, running).await,
            SessionStatement::ShowPrivileges => Ok(show::privileges()),
            SessionStatement::Kill { target, id } => self.kill(id, target, running).await,
        }
    }

    /// Executes `KILL`. Without the privilege `OPERATE`, a user can only end own sessions.
    async fn kill(&self, id: u64, target: KillTarget, running: &Running) -> Result<Reply, Failure> {
        if !self.sessions.kill(self.only_own(), id, target) {
            let backend = self.sessions.backend();
            let killed = backend.execute(self.context(running), Statement::Kill { target, id });
            running.wait(Effect::Possible, killed).await?;
        }
        Ok(Reply::done())
    }

    /// Returns the number of the user if it may only see and end its own sessions.
    fn only_own(&self) -> Option<u64> {
        let caller = self.identity.caller();
        let may_all = self.sessions.logins().accounts().may(caller, SystemPrivilege::Operate);
        (!may_all).then_some(caller.id)
    }

    /// Executes `SET ROLE`.
    pub(super) async fn set_roles(
        &mut self,
        choice: &RoleChoice,
        running: &Running,
    ) -> Result<Reply, Failure> {
        let accounts = self.recent_accounts(running).await?;
        self.identity.set_roles(choice, &accounts)?;
        Ok(Reply::done())
    }

    /// Executes `EXECUTE AS .. WITH NO REVERT`.
    pub(super) async fn execute_as(
        &mut self,
        user: &Account,
        running: &Running,
    ) -> Result<Reply, Failure> {
        let accounts = self.recent_accounts(running).await?;
        self.identity.impersonate(user, &accounts)?;
        self.entry.identify(self.identity.caller());
        Ok(Reply::done())
    }

    /// Returns the accounts after everything that the client has seen, for example its own `GRANT`.
    pub(super) async fn recent_accounts(
        &self,
        running: &Running,
    ) -> Result<Arc<Accounts>, Failure> {
        let backend = self.sessions.backend();
        let waited = backend.execute(self.context(running), Statement::Wait);
        running.wait(Effect::None, waited).await?;
        Ok(self.sessions.logins().accounts())
    }
}

fn counted(name: &str, count: usize) -> Reply {
    Reply::rows(vec![Column::new(name, ColumnType::Int)], vec![vec![signed(count)]])
}
