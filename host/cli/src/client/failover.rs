//! The client of a command, which goes on at the next endpoint when its frontend fails.
//!
//! The request that met the failure is sent again only if it has not left, or if a second run does
//! no harm. Otherwise its caller gets the error, and later requests go to the next endpoint.

use std::error::Error;
use std::iter::successors;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate::proto::client::{Consistency, ExecuteRequest, ExecuteResponse, execute_request};
use quorate_refusal::is_error;
use quorate_sql::{
    ClusterStatement, HostStatement, ModuleStatement, begins_with_any, host_statement, is_query,
};
use quorate_wire::errors;
use tonic::{ConnectError, Response, Status};

use super::{Connector, DEFAULT_MODULE, GrpcClient, call_error, request};
use crate::table;

/// The time in which the next frontend must have caught up. It may have to elect a leader first.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// A client of a frontend's gRPC port. Calls of the [`GrpcClient`] in it stay with that frontend.
#[derive(Clone)]
pub struct Client {
    connection: Connection,
    failover: Option<Arc<Failover>>,
}

#[derive(Clone)]
struct Connection {
    address: String,
    grpc: GrpcClient,
}

struct Failover {
    connector: Connector,
    endpoints: Vec<String>,
    /// The connection of all clones of a client, so that only one of them waits for a dead machine.
    current: Mutex<Connection>,
}

impl Client {
    pub(super) fn new(address: &str, grpc: GrpcClient) -> Self {
        Self { connection: Connection { address: address.to_owned(), grpc }, failover: None }
    }

    pub(super) fn with_failover(self, connector: Connector, endpoints: Vec<String>) -> Self {
        let current = Mutex::new(self.connection.clone());
        Self { failover: Some(Arc::new(Failover { connector, endpoints, current })), ..self }
    }

    /// Returns the endpoint that is in use since the last request.
    pub fn address(&self) -> &str {
        &self.connection.address
    }

    /// Executes a request. One that only reads is repeated after a lost answer.
    pub async fn send(&mut self, request: ExecuteRequest) -> Result<ExecuteResponse, Status> {
        let is_repeatable = match &request.request {
            Some(execute_request::Request::Statement(statement)) => is_repeatable(statement),
            _ => false,
        };
        self.call(is_repeatable, move |grpc| execute_at(grpc, request.clone())).await
    }

    /// Makes a call, at most once at each endpoint.
    pub async fn call<T, F>(
        &mut self,
        is_repeatable: bool,
        attempt: impl Fn(GrpcClient) -> F,
    ) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let mut untried = Vec::new();
        if let Some(failover) = &self.failover {
            self.connection = failover.current.lock().clone();
            untried = failover.endpoints.clone();
        }
        loop {
            untried.retain(|address| *address != self.connection.address);
            let answer = attempt(self.connection.grpc.clone());
            let status = match answer.await {
                Ok(response) => return Ok(response.into_inner()),
                Err(status) => status,
            };
            if !is_fault_of_frontend(&status) || !Box::pin(self.move_on(&mut untried)).await {
                return Err(status);
            }
            if !is_repeatable && !is_unsent(&status) {
                return Err(status);
            }
        }
    }

    /// Takes endpoints from `untried` until one can serve. Returns false if none can.
    async fn move_on(&mut self, untried: &mut Vec<String>) -> bool {
        let Some(failover) = self.failover.clone() else { return false };
        while !untried.is_empty() {
            let address = untried.remove(0);
            let Ok(channel) = failover.connector.channel(&address).await else { continue };
            let grpc = failover.connector.grpc(channel);

            // The next statement may need what the command has written through the last frontend.
            let wait =
                request(DEFAULT_MODULE, "SELECT 1", Consistency::Linearizable, CATCH_UP_TIMEOUT);
            let waited = tokio::time::timeout(CATCH_UP_TIMEOUT, execute_at(grpc.clone(), wait));
            if waited.await.is_ok_and(|answer| answer.is_ok()) {
                table::print_error(&format!("{} does not serve; using {address}", self.address()));
                self.connection = Connection { address, grpc };
                *failover.current.lock() = self.connection.clone();
                return true;
            }
        }
        false
    }
}

impl Deref for Client {
    type Target = GrpcClient;

    fn deref(&self) -> &GrpcClient {
        &self.connection.grpc
    }
}

impl DerefMut for Client {
    fn deref_mut(&mut self) -> &mut GrpcClient {
        &mut self.connection.grpc
    }
}

pub(super) async fn execute_at(
    mut grpc: GrpcClient,
    request: ExecuteRequest,
) -> Result<Response<ExecuteResponse>, Status> {
    grpc.execute(request).await
}

/// Returns whether a second run of a statement has no further effect.
fn is_repeatable(statement: &str) -> bool {
    match host_statement(statement) {
        Ok(Some(HostStatement::Module(ModuleStatement::Check { .. }))) => true,
        Ok(Some(HostStatement::Cluster(ClusterStatement::ShowConfig(_)))) => true,
        Ok(Some(HostStatement::Cluster(ClusterStatement::SetLevel(_)))) => true,
        _ => is_query(statement) || begins_with_any(statement, &["SHOW", "EXPLAIN"]),
    }
}

/// Returns whether another frontend may not have this error. Only an error of the connection has a
/// source.
fn is_fault_of_frontend(status: &Status) -> bool {
    let error = call_error(status);
    status.source().is_some()
        || is_error(&error, errors::SHUTTING_DOWN)
        || is_error(&error, errors::NO_LEADER)
}

/// Returns whether no frontend has got the request. The error of a frontend cannot tell, because it
/// may come after the first steps of a statement.
fn is_unsent(status: &Status) -> bool {
    successors(status.source(), |&cause| cause.source()).any(|cause| cause.is::<ConnectError>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_that_could_take_effect_twice_is_not_repeated() {
        for (statement, expected) in [
            ("show modules", true),
            ("(SELECT 1)", true),
            ("EXPLAIN ACTIVATE MODULE 'kv@1.0.0'", true),
            ("CHECK MODULE 'kv@1.0.0' LIMIT 0", true),
            ("ADMIN SHOW FRONTEND CONFIG LIKE 'rest_port'", true),
            ("ALTER SYSTEM SET LEVEL 10", true),
            ("ROLLBACK MODULE", false),
            ("CREATE TOKEN", false),
            ("CALL reserve('aida', 7, 'ann')", false),
            ("CHECK IN ann", false),
        ] {
            assert_eq!(is_repeatable(statement), expected, "{statement}");
        }
    }
}
