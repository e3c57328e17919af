//! The interface through which sessions execute statements.

use std::fmt;
use std::time::Duration;

use axum::http::HeaderMap;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_sql::{AccountStatement, ClusterStatement, KillTarget, ModuleStatement};
use quorate_wire::{Column, Failure, HttpAnswer, Reply};
use tokio::sync::mpsc::Sender;
use tokio::time::Instant;

use crate::query;
use crate::session::{FollowUp, Request, TransactionDemands, TransactionSnapshot};
use crate::types::{Caller, Cancel, Generation, LogPosition};

/// The time for which a streamed query may keep its state. Storage keeps the old value of each row
/// that changes meanwhile.
const STREAM_TIME_MAX: Duration = Duration::from_secs(24 * 3600);

/// The freshness that a statement requires of the state it reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consistency {
    /// The default of statements: `LinearizableChange` for the data of an application, and
    /// `Session` for the host's own tables and those of the module that ships.
    Auto,
    /// The state includes the LSN in [`StatementContext::token`].
    Session,
    /// The state includes every write that any frontend acknowledged before the statement began.
    Linearizable,
    /// As `Linearizable`, for a request that may be a change. If its evaluation reads documents and
    /// ends with new documents and a command, the state may be older. `apply` refuses such a
    /// command if the state no longer names the documents that were read. The state may also be
    /// older for a command whose evaluation has read nothing.
    LinearizableChange,
    /// The state includes the LSN in [`StatementContext::token`], and is at most this old.
    Bounded {
        /// The greatest age of the state.
        max_staleness: Duration,
    },
    /// Any state that this frontend has applied.
    Any,
}

/// The sender of a statement, and the limits for its answer.
#[derive(Debug, Clone)]
pub struct StatementContext {
    /// The connection id: see [`ConnectionId`](crate::types::ConnectionId). 0 outside of a session.
    pub session_id: u64,
    /// The authenticated user with its active roles. The backend checks the privileges for all
    /// statements of the host.
    pub caller: Caller,
    /// The name of the module that the client has chosen. `None` means the default module.
    pub module: Option<String>,
    /// The current database of the session.
    pub database: Option<String>,
    /// The required freshness of the state that the statement reads.
    pub consistency: Consistency,
    /// The things that the client's transaction relies on. Only a statement has any.
    pub demands: TransactionDemands,
    /// The snapshot of the transaction, if the client relies on one and can have it.
    pub snapshot: Option<TransactionSnapshot>,
    /// The greatest LSN that the client has seen. The state that the statement reads must include
    /// it, except with [`Consistency::Any`].
    pub token: u64,
    /// A position that the client has seen in another generation of the cluster. The statement
    /// fails if this frontend's log does not contain it, except with [`Consistency::Any`].
    pub foreign_position: Option<LogPosition>,
    /// The time by which the backend must answer. The session waits one second longer, and then
    /// returns a timeout error.
    pub deadline: Instant,
    /// Cancelled when the session no longer waits for the answer.
    pub cancel: Cancel,
    /// The receiver of a query's rows, if the client takes them in parts. The answer then has only
    /// the last rows. The backend must drop it with the end of the statement.
    pub row_sink: Option<Sender<query::RowPart>>,
}

impl StatementContext {
    /// Returns the context of a statement that `root` runs outside of a session. A server for
    /// clients must replace the caller by that of the client's [`Login`](crate::access::Login).
    pub fn without_session(deadline: Instant) -> Self {
        Self {
            session_id: 0,
            caller: Caller::root(),
            module: None,
            database: None,
            consistency: Consistency::Session,
            demands: TransactionDemands::default(),
            snapshot: None,
            token: 0,
            foreign_position: None,
            deadline,
            cancel: Cancel::default(),
            row_sink: None,
        }
    }

    /// Returns the time by which a query must have read all rows. The size of a streamed result is
    /// open, so the session limits the time for each part instead, and cancels a late query.
    pub fn read_deadline(&self) -> Instant {
        if self.row_sink.is_some() { self.deadline + STREAM_TIME_MAX } else { self.deadline }
    }

    /// Makes the statement wait for a position that the client has seen on any frontend. `own` is
    /// the generation of this frontend. A position without a generation belongs to it. One of
    /// another generation is stored as `foreign_position`.
    pub fn wait_for(&mut self, position: LogPosition, own: Generation) {
        if position.generation == own || position.generation == Generation(0) {
            self.token = self.token.max(position.lsn.0);
        } else {
            self.foreign_position = Some(position);
        }
    }
}

/// A statement that a [`Backend`] executes.
#[derive(Debug)]
pub enum Statement {
    /// A request that the chosen module evaluates. If the result is a command, the backend proposes
    /// it and answers after this frontend has applied it.
    Module(Request),
    /// A query: the session data that it can use, and its text.
    Select(query::Scope, String),
    /// A statement that changes or shows the frontends of the cluster.
    Cluster(ClusterStatement),
    /// A statement that installs, activates, retires or shows modules.
    Lifecycle(ModuleStatement),
    /// A statement that changes or shows users, roles, tokens and privileges. The session itself
    /// executes `SET ROLE` and `EXECUTE AS`.
    Account(AccountStatement),
    /// Waits until the state is as recent as the context requires. The answer is empty.
    Wait,
    /// Puts the newest state into the snapshot of the context. The answer is empty.
    TakeSnapshot,
    /// Checks that the caller can use the module of the context. The answer is empty.
    CheckChoice,
    /// Ends a connection of another frontend, or only the statement that it runs. Callers without
    /// the privilege `OPERATE` can only end their own connections.
    Kill {
        /// The connection, or only its statement.
        target: KillTarget,
        /// The connection id that the client has named.
        id: u64,
    },
    /// Sets replicated settings, all of them or none. The session uses them for global variables.
    SetSettings(Vec<(String, String)>),
}

/// The answer to a statement.
#[derive(Clone, PartialEq)]
pub struct Answer {
    /// The reply for the client.
    pub reply: Reply,
    /// The applied LSN that the reply is based on. The session remembers the greatest one.
    pub lsn: u64,
    /// The contents of the documents and keys in the answer to an HTTP request, in the order of its
    /// parts.
    pub documents: Vec<Bytes>,
    /// The statement that the module wants next. [`Steps`](super::Steps) runs it.
    pub follow_up: Option<FollowUp>,
    /// True if a command has run, which no `ROLLBACK` undoes.
    pub has_written: bool,
}

/// Omits the documents, because keys may be among them.
impl fmt::Debug for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { reply, lsn, .. } = self;
        f.debug_struct("Answer").field("reply", reply).field("lsn", lsn).finish_non_exhaustive()
    }
}

impl Answer {
    /// Creates an answer without documents.
    pub fn new(reply: Reply, lsn: u64) -> Self {
        Self { reply, lsn, documents: Vec::new(), follow_up: None, has_written: false }
    }
}

/// A webhook as it has arrived. Nothing about it is verified.
pub struct IncomingWebhook {
    /// The module that the path names.
    pub module: String,
    /// The receiver that the path names.
    pub receiver: String,
    /// All headers.
    pub headers: HeaderMap,
    /// The raw body.
    pub body: Vec<u8>,
}

/// The reason why a webhook is not known to have run.
pub enum Undelivered {
    /// No receiver of the module has signed it.
    Unverified,
    /// It is verified, but no active module of that name has the hook.
    NoHook,
    /// It is verified, but the hook or the cluster has failed.
    Failed(Failure),
}

impl From<Failure> for Undelivered {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// Executes the statements of sessions on the state of the cluster. The servers for client
/// protocols reach it through [`FrontendServices`](super::FrontendServices).
///
/// A caller may drop a future before it is done, because the client has disconnected or the
/// deadline has passed. A command that was proposed by then still takes effect. A session sends
/// each statement once; the backend is responsible for retries.
pub trait Backend: Send + Sync + 'static {
    /// Executes a statement.
    fn execute(
        &self,
        context: StatementContext,
        statement: Statement,
    ) -> BoxFuture<'_, Result<Answer, Failure>>;

    /// Waits until this frontend has lost its contact with a leader, and returns the error with
    /// which an HTTP client is sent to another frontend.
    fn until_cut_off(&self) -> BoxFuture<'_, Failure> {
        Box::pin(std::future::pending())
    }

    /// Returns the columns of a query's result without running the query.
    fn describe(
        &self,
        context: StatementContext,
        scope: query::Scope,
        sql: String,
    ) -> BoxFuture<'_, Result<Vec<Column>, Failure>>;

    /// Lets the module with this name, or the default one, turn a failure into the answer to an
    /// HTTP request. Returns `None` if the module is not active or cannot do it.
    fn http_failure<'a>(
        &'a self,
        module: Option<&'a str>,
        failure: Failure,
    ) -> BoxFuture<'a, Option<HttpAnswer>>;

    /// Returns whether the path `/modules/NAME` chooses a module, in the state that this frontend
    /// has applied. Otherwise the default module gets the whole path.
    fn has_path(&self, _name: &str) -> bool {
        false
    }

    /// Returns the interface for applications of the module with this name, or of the default one,
    /// in the state that this frontend has applied.
    ///
    /// # Errors
    /// Fails if the module is not active, or if the caller may not use it.
    fn application(
        &self,
        _caller: &Caller,
        _name: Option<&str>,
    ) -> Result<Option<super::Application>, Failure> {
        Ok(None)
    }

    /// Returns whether the chosen module itself answers `POST` at a path of the host.
    fn has_post_route(
        &self,
        _context: StatementContext,
        _path: &'static str,
    ) -> BoxFuture<'_, Result<bool, Failure>> {
        Box::pin(std::future::ready(Ok(false)))
    }

    /// Returns whether a module has a hook, in the state that this frontend has applied.
    fn has_hook(&self, _module: &str, _receiver: &str) -> bool {
        false
    }

    /// Verifies a webhook, and runs its hook unless that has taken it before. Returns an LSN at
    /// which it has run.
    fn deliver(&self, _webhook: IncomingWebhook) -> BoxFuture<'_, Result<u64, Undelivered>> {
        Box::pin(std::future::ready(Err(Undelivered::Unverified)))
    }

    /// Returns the modules that are active in the state that this frontend has applied, the default
    /// one first.
    fn active_modules(&self, _caller: &Caller) -> Vec<super::ActiveModule> {
        Vec::new()
    }
}
