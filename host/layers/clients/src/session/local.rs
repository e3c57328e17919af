//! Runs the statements of other parts of this program, which are no clients.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use quorate_sql::is_query;
use quorate_wire::{Body, Failure, Reply, errors};
use tokio::time::{Instant, timeout_at};

use super::{AuditEvent, AuditKind, Consistency, Request, Sessions, Statement, StatementContext};
use crate::query::Scope;
use crate::types::{Caller, Cancel, wall_clock_us};

/// Time that is given to the backend after the deadline, for a more exact error.
const GRACE: Duration = Duration::from_secs(1);

/// Cancels the work of the backend when it is dropped.
struct Cancelling(Cancel);

impl Drop for Cancelling {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

impl Sessions {
    /// Runs a query or a statement of the module with all privileges, without a session. So no
    /// global variable and no limit on sessions applies, and no metric counts it.
    ///
    /// The caller is the host, with `name` in brackets, which the name of no user has. The audit
    /// log gets the statements that may have changed something: not queries, and not those that
    /// return an empty result set.
    pub async fn execute_local(
        &self,
        name: &str,
        sql: &str,
        (consistency, timeout): (Consistency, Duration),
    ) -> Result<Reply, Failure> {
        let (began, user) = (Instant::now(), format!("({name})"));
        let context = StatementContext {
            caller: Caller { id: Caller::HOST.id, name: user.clone(), ..Caller::root() },
            consistency,
            ..StatementContext::without_session(began + timeout)
        };
        let _cancelling = Cancelling(context.cancel.clone());
        let is_query = is_query(sql);
        let statement = match is_query {
            true => Statement::Select(self.local_scope(&user), sql.to_owned()),
            false => Statement::Module(Request::of_text(sql.to_owned())),
        };
        let backend = self.backend();
        let late = |_| Failure::of(errors::TIMEOUT, "the statement took too long");
        let answer = timeout_at(began + timeout + GRACE, backend.execute(context, statement)).await;
        let answer = answer.map_err(late)??;
        let is_empty = matches!(&answer.reply.body, Body::Rows(rows) if rows.rows.is_empty());
        if !is_query && !is_empty {
            self.audit().record(AuditEvent {
                client: Ipv4Addr::LOCALHOST.to_string(),
                account: user.clone(),
                user,
                lsn: answer.lsn,
                statement: sql.to_owned(),
                ..AuditEvent::ended(AuditKind::Statement, began.into_std())
            });
        }
        Ok(answer.reply)
    }

    fn local_scope(&self, user: &str) -> Scope {
        let variables = Arc::new(super::variables::defaults());
        Scope {
            connection_id: 0,
            user: user.to_owned(),
            host: Ipv4Addr::LOCALHOST.to_string(),
            account: user.to_owned(),
            roles: "root".to_owned(),
            database: None,
            system_variables: Arc::clone(&variables),
            global_variables: variables,
            unset_variable: super::variables::unset,
            user_variables: Arc::default(),
            now_us: wall_clock_us(),
            version: self.settings().version.clone(),
            current_version: self.settings().current_version.clone(),
            last_query_id: String::new(),
        }
    }
}
