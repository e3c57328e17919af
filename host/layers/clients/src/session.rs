//! The session of one client. All client protocols use it.
//!
//! A [`Session`] keeps the client's data between two statements: its current database, its
//! variables, its prepared statements, the warnings of the last statement, and the greatest LSN
//! that the client has seen. [`Session::execute`] answers one statement:
//!
//! 1. The session itself answers `SET`, `SHOW VARIABLES`, `KILL` and the like. Statements about
//!    frontends and modules, queries, and all other text go to the [`Backend`].
//! 2. The backend gets the session's token: the greatest LSN of all answers so far, or `wait_lsn`
//!    if the client has set that to a greater one. It answers from a state that includes the
//!    token's LSN. The LSN of its answer raises the token. The client can read it from
//!    `@@last_lsn`, together with the generation of the cluster ([`LogPosition`]), and pass it to
//!    another frontend as `wait_lsn`.
//! 3. The session keeps the database change, the warnings and the error of the answer for the next
//!    statement.
//!
//! Each statement is a transaction of its own, and is durable when it is answered. `BEGIN`,
//! `COMMIT` and `autocommit` are accepted because clients send them, and `transaction` refuses the
//! statements that would rely on them. Only queries can share a `snapshot`.
//!
//! [`Sessions`] is the registry of one frontend's sessions, with `SHOW PROCESSLIST` and `KILL`. The
//! id of a session tells its frontend, so `KILL` also ends sessions of other frontends. The servers
//! for client protocols get the registry from [`FrontendServices`], whose module explains how to
//! add such a server.
//!
//! Statements run for the user that has logged in, with the roles that are active and that the user
//! still has (`identity`). Each statement is recorded in the audit log, without passwords.
//!
//! `query_timeout` limits the duration of a statement. When a statement's future is dropped, the
//! backend's work is cancelled. A session runs one statement at a time.

mod answer;
mod application;
mod audit;
mod backend;
mod backups;
mod carried;
pub mod credentials;
mod diagnostics;
mod execute;
#[cfg(test)]
pub(crate) mod fake;
pub mod front;
mod http;
mod identity;
mod kept;
pub mod lasting;
mod line_queue;
mod live;
mod local;
mod outline;
mod permission;
mod prepared;
mod relations;
mod request;
mod running;
mod services;
mod sessions;
mod set;
mod show;
pub(crate) mod signpost;
mod snapshot;
mod steps;
mod streaming;
mod tally;
#[cfg(test)]
mod tests;
pub mod trace;
mod transaction;
mod user_memory;
mod variables;
mod visitors;
mod watch;
pub mod web;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use application::HostRoute;
pub use application::{ActiveModule, Application, BATCH_CALLS_MAX, BATCH_PATH, types_in};
pub use audit::{Audit, AuditEvent, AuditFormat, AuditKind};
pub use backend::{
    Answer, Backend, Consistency, IncomingWebhook, Statement, StatementContext, Undelivered,
};
pub use backups::{BackupHold, BackupStatus, privileges_to_save};
use diagnostics::Diagnostics;
pub use diagnostics::shortened;
pub use execute::answer_bytes;
pub use http::{HttpCounted, HttpReply, Receipt, Verdict};
use identity::Identity;
pub use kept::{keep, keep_with};
pub use line_queue::LineQueue;
pub(crate) use live::{ERROR_EVENT, POSITION_EVENT};
pub use live::{LiveBatch, LiveEvent};
pub use permission::AllOf;
pub(crate) use permission::{require, while_permitted};
pub use prepared::Description;
use prepared::Prepared;
pub(crate) use prepared::unknown as unknown_statement;
use quorate_sql::AliasedCatalog;
use quorate_wire::{Failure, Place, SessionChange, Value, errors};
pub use relations::relations;
pub use request::{Call, Request, SentKey, check_repeated_head, json_text};
use running::Running;
pub use services::{
    DocumentCounts, FrontendServices, FrontendStatus, HealthReport, MODULE_BYTES_MAX, Messages,
    ModuleStanding, incoming, incoming_within,
};
use sessions::Entry;
pub use sessions::{CurrentQuery, RESERVED_SESSIONS, Sessions, Settings};
pub use show::filtered;
pub use snapshot::{SnapshotState, TransactionSnapshot};
pub use steps::{FollowUp, Steps};
pub use tally::Counted;
use tokio::sync::mpsc::Sender;
use tokio_util::sync::CancellationToken;
use transaction::Transaction;
pub use transaction::TransactionDemands;
pub(crate) use user_memory::UploadCharge;
pub use user_memory::UserMemory;
use variables::{SessionValues, Values};
pub(crate) use visitors::{VISITOR_BODY_BYTES_MAX, Visit, visitor_body_too_large, visitor_login};
pub use watch::{Delivery, LiveQuery, LiveResult, LiveResults, QueryKind, Subscription};
pub(crate) use watch::{WATCH_PATH, WatchAnswer, WatchClient};

use crate::access::Login;
use crate::query::{self, Held, Memory};
use crate::types::{Caller, LogPosition, Lsn, wall_clock_us};

/// Maximum size of a packet from a client, in bytes. Reported in `@@max_allowed_packet`. A
/// statement has at most 1 MiB, also with the values of its parameters.
pub const PACKET_BYTES_MAX: usize = 4 << 20;

/// Maximum memory of a session, in bytes: for variables, prepared statements and received packets.
const SESSION_BYTES_MAX: usize = 32 << 20;

/// The first bytes of a session's memory, which are not charged to the memory of all clients
/// (`client_mem_limit`).
pub const SESSION_BYTES_FREE: usize = 64 << 10;

/// One client's session. Ends when it is dropped.
pub struct Session {
    sessions: Arc<Sessions>,
    entry: Arc<Entry>,
    memory: Arc<Memory>,
    /// The memory of `user_values`.
    user_values_held: Held,
    /// The memory of the last answer, until the client has it.
    answer_held: Held,
    /// The receiver of the next query's rows, if the client takes them in parts.
    row_sink: Option<Sender<query::RowPart>>,
    /// The number of rows that the running statement has sent in parts.
    streamed_rows: u64,
    identity: Identity,
    database: Option<String>,
    values: SessionValues,
    user_values: Values,
    last_lsn: u64,
    /// The value of `last_lsn` when the variable of the same name was set.
    stored_lsn: u64,
    transaction: Transaction,
    diagnostics: Diagnostics,
    prepared: Prepared,
    changes: Changes,
    last_query_id: String,
    released: bool,
    /// True if the client's next statement gets another session.
    has_one_statement: bool,
    /// True if the client takes the session's values to its next statement.
    is_carried: bool,
    interactive: bool,
    /// The names of the cipher and of the version of TLS. Both are empty without TLS.
    cipher: [String; 2],
}

/// Changes of a session since the last [`Session::take_changes`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Changes {
    /// The new current database, if it changed.
    pub database: Option<String>,
    /// The greatest LSN of all answers so far, with its generation, if it changed.
    pub last_lsn: Option<LogPosition>,
}

impl Session {
    fn new(sessions: Arc<Sessions>, entry: Arc<Entry>) -> Self {
        let memory = session_memory(&sessions.settings().memory);
        Self {
            values: SessionValues::new(sessions.globals()),
            sessions,
            entry,
            user_values_held: Held::none(&memory),
            answer_held: Held::none(&memory),
            row_sink: None,
            streamed_rows: 0,
            prepared: Prepared::new(&memory),
            memory,
            identity: Identity::none(),
            database: None,
            user_values: Values::default(),
            last_lsn: 0,
            stored_lsn: 0,
            transaction: Transaction::default(),
            diagnostics: Diagnostics::default(),
            changes: Changes::default(),
            last_query_id: String::new(),
            released: false,
            has_one_statement: false,
            is_carried: false,
            interactive: false,
            cipher: <_>::default(),
        }
    }

    /// Returns the connection id: the number of a [`ConnectionId`](crate::types::ConnectionId).
    pub fn id(&self) -> u64 {
        self.entry.id
    }

    /// Returns the registry that contains this session.
    pub fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// Returns the account for the memory that the session uses. Servers charge it with the data
    /// that they keep for the client.
    pub fn memory(&self) -> &Arc<Memory> {
        &self.memory
    }

    /// Returns the memory of the user for whom the session runs.
    pub(crate) fn user_memory(&self) -> UserMemory {
        self.sessions.memory_of(self.identity.caller().id)
    }

    /// Releases the memory of the last answer. Servers call this when the client has the answer.
    /// The next statement does it too.
    pub fn forget_answer(&mut self) {
        self.answer_held = Held::none(&self.memory);
    }

    /// Returns the greatest LSN of all answers so far, or 0 before the first one.
    pub fn last_lsn(&self) -> u64 {
        self.last_lsn
    }

    /// Returns the greatest LSN of all answers so far, with its generation.
    fn position(&self) -> LogPosition {
        match self.last_lsn {
            0 => LogPosition::default(),
            lsn => LogPosition { generation: self.sessions.settings().generation, lsn: Lsn(lsn) },
        }
    }

    /// Resets the session, sets its user and clears its current database. The server gets the login
    /// from [`Logins`](crate::access::Logins), which checks the credentials. Before this call, the
    /// session runs no statement.
    pub fn admit(&mut self, login: Login) {
        self.identity = Identity::new(login, &self.sessions.logins().accounts());
        self.memory = session_memory(&self.user_memory().account);
        self.database = None;
        self.reset();
        self.entry.identify(self.identity.caller());
        self.entry.set_database(None);
    }

    /// Lets a session that has just authenticated run for the user whom its token names.
    pub(crate) fn act_for(&mut self, user: u64) -> Result<(), Failure> {
        self.identity.act_for(user, &self.sessions.logins().accounts())?;
        self.entry.identify(self.identity.caller());
        Ok(())
    }

    /// Returns the user with the roles that it has now, for servers that run the requests of a
    /// client at the same time and so outside of its session.
    ///
    /// # Errors
    /// 1045 if the user was dropped, or if the token of the login was dropped or has expired. Then
    /// the session is released.
    pub fn caller(&mut self) -> Result<&Caller, Failure> {
        self.refresh_user()?;
        Ok(self.identity.caller())
    }

    /// Resets variables, active roles, prepared statements, warnings and an open transaction. Keeps
    /// the user, the database and the greatest LSN.
    pub fn reset(&mut self) {
        self.identity.reset();
        self.values = SessionValues::new(self.sessions.globals());
        self.user_values = Values::default();
        self.user_values_held = Held::none(&self.memory);
        self.transaction = Transaction::default();
        self.diagnostics = Diagnostics::default();
        self.prepared = Prepared::new(&self.memory);
        self.changes = Changes::default();
        self.store_lsn();
        self.store_catalog();
        if self.interactive {
            self.make_interactive();
        }
    }

    /// Applies the idle timeout of interactive clients (`interactive_timeout`) to this session, now
    /// and after each [`reset`](Self::reset).
    pub fn make_interactive(&mut self) {
        self.interactive = true;
        let timeout = self.values.unsigned("interactive_timeout");
        self.store("wait_timeout", signed(timeout));
    }

    /// Sets the names of the cipher and of the version of TLS, for `SHOW STATUS`.
    pub fn set_cipher(&mut self, cipher: [String; 2]) {
        self.cipher = cipher;
    }

    /// Sets `read_consistency`, `query_timeout` and `wait_lsn`, for protocols that send them with
    /// each statement, and open a session for each. The timeout is rounded down to whole seconds,
    /// but is at least one second.
    pub fn set_options(
        &mut self,
        consistency: Consistency,
        timeout: Duration,
        wait_lsn: LogPosition,
    ) {
        let name = match consistency {
            // A stricter global value would keep the command line from a frontend without a leader.
            Consistency::Auto if self.values.text("read_consistency") == "session" => "session",
            Consistency::Auto => "auto",
            Consistency::Session => "session",
            Consistency::Linearizable | Consistency::LinearizableChange => "linearizable",
            Consistency::Bounded { max_staleness } => {
                self.store("max_staleness_ms", signed(max_staleness.as_millis()));
                "bounded"
            }
            Consistency::Any => "any",
        };
        self.has_one_statement = true;
        self.store("autocommit", Value::Int(1));
        self.store("read_consistency", Value::from(name));
        self.store("query_timeout", signed(timeout.as_secs().max(1)));
        self.store("wait_lsn", Value::from(wait_lsn.to_string()));
    }

    /// Gives the session all rows, and times in UTC, whatever `SET GLOBAL` has chosen.
    pub(crate) fn reset_result_options(&mut self) {
        self.store("time_zone", Value::from("UTC"));
        self.store("sql_select_limit", Value::UInt(u64::MAX));
    }

    /// Returns how long the client may be idle.
    pub fn idle_timeout(&self) -> Duration {
        Duration::from_secs(self.values.unsigned("wait_timeout"))
    }

    /// Returns how long the client may take to send a part of a request.
    pub fn read_timeout(&self) -> Duration {
        Duration::from_secs(self.values.unsigned("net_read_timeout"))
    }

    /// Returns how long the client may take to accept a part of an answer.
    pub fn write_timeout(&self) -> Duration {
        Duration::from_secs(self.values.unsigned("net_write_timeout"))
    }

    /// Returns `@@autocommit`.
    pub fn autocommit(&self) -> bool {
        self.values.get("autocommit") == Some(&Value::Int(1))
    }

    /// Returns whether the client has begun a transaction.
    pub fn in_transaction(&self) -> bool {
        self.transaction.open
    }

    /// Returns how many warnings and errors the last statement has caused. As in MySQL, that is 0
    /// for `SHOW WARNINGS`, or a client that fetches all warnings would ask without end.
    pub fn warning_count(&self) -> usize {
        self.diagnostics.new_count()
    }

    /// Returns the changes since the last call.
    pub fn take_changes(&mut self) -> Changes {
        std::mem::take(&mut self.changes)
    }

    /// Returns whether a statement, such as `COMMIT RELEASE`, ended the session, or the user was
    /// dropped.
    pub fn is_released(&self) -> bool {
        self.released
    }

    /// Returns a token that is cancelled when `KILL` ends the session.
    pub fn killed(&self) -> CancellationToken {
        self.entry.killed.clone()
    }

    /// Sets `@@last_lsn` to the greatest LSN of all answers so far.
    fn store_lsn(&mut self) {
        self.stored_lsn = self.last_lsn;
        self.store("last_lsn", Value::from(self.position().to_string()));
    }

    /// Sets `@@catalog` to the current catalog.
    fn store_catalog(&mut self) {
        let place = Place::parse(self.database.as_deref().unwrap_or_default());
        let catalog = AliasedCatalog::parse(place.catalog_name()).catalog.into();
        self.store("catalog", catalog);
    }

    fn store(&mut self, name: &'static str, value: Value) {
        self.values.set(name, value);
    }

    /// Applies the LSN and the session changes of an answer.
    fn take_over(&mut self, lsn: u64, changes: &[SessionChange]) {
        if lsn > self.last_lsn {
            self.last_lsn = lsn;
            self.changes.last_lsn = Some(self.position());
        }
        for change in changes {
            match change {
                SessionChange::Database(name) => {
                    self.database = Some(name.clone());
                    self.changes.database = Some(name.clone());
                    self.entry.set_database(Some(name));
                    self.store_catalog();
                }
            }
        }
    }

    /// Looks up the user and its roles in the accounts that this frontend has applied, before a
    /// statement. The session ends if the user was dropped. Also updates `@@last_lsn`: the session
    /// of a gRPC request mostly ends before a second statement could read it.
    fn refresh_user(&mut self) -> Result<(), Failure> {
        if self.stored_lsn != self.last_lsn {
            self.store_lsn();
        }
        self.identity.confirm(self.sessions.logins()).inspect_err(|_| self.released = true)
    }

    /// Returns the name of the module that the client has chosen, if it has.
    fn module(&self) -> Option<&str> {
        Some(self.values.text("module")).filter(|name| !name.is_empty())
    }

    fn consistency(&self) -> Consistency {
        match self.values.text("read_consistency") {
            "linearizable" => Consistency::Linearizable,
            "bounded" => {
                let staleness_ms = self.values.unsigned("max_staleness_ms");
                Consistency::Bounded { max_staleness: Duration::from_millis(staleness_ms) }
            }
            "any" => Consistency::Any,
            "session" => Consistency::Session,
            // In StarRocks, this is the way to ask for the leader's state.
            _ if self.values.text("follower_query_forward_mode") == "leader" => {
                Consistency::Linearizable
            }
            _ => Consistency::Auto,
        }
    }

    fn context(&self, running: &Running) -> StatementContext {
        let mut context = StatementContext {
            session_id: self.id(),
            caller: self.identity.caller().clone(),
            module: self.module().map(str::to_owned),
            database: self.database.clone(),
            consistency: self.consistency(),
            demands: TransactionDemands::default(),
            snapshot: None,
            token: self.last_lsn,
            foreign_position: None,
            deadline: running.deadline,
            cancel: running.cancel.clone(),
            row_sink: None,
        };
        let wanted = self.values.text("wait_lsn").parse();
        context.wait_for(wanted.unwrap_or_default(), self.sessions.settings().generation);
        context
    }

    /// Returns the context of a query.
    fn own_scope(&mut self) -> query::Scope {
        let values = self.values.all();
        self.scope(&values, &self.user_values)
    }

    /// Returns the context of a query, with the given variables instead of the session's own.
    fn scope(&self, values: &Values, user_values: &Values) -> query::Scope {
        query::Scope {
            connection_id: self.id(),
            user: self.identity.user().to_owned(),
            host: self.entry.host.clone(),
            account: self.identity.account().to_owned(),
            roles: self.identity.roles().to_owned(),
            database: self.database.clone(),
            system_variables: Arc::clone(values),
            global_variables: self.sessions.globals(),
            unset_variable: variables::unset,
            user_variables: Arc::clone(user_values),
            now_us: wall_clock_us(),
            version: self.sessions.settings().version.clone(),
            current_version: self.sessions.settings().current_version.clone(),
            last_query_id: self.last_query_id.clone(),
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.sessions.remove(self.id());
    }
}

/// Returns a new account for a session, as a part of another one.
fn session_memory(whole: &Arc<Memory>) -> Arc<Memory> {
    whole.part("memory that a session can have", SESSION_BYTES_MAX, SESSION_BYTES_FREE)
}

/// Converts a number to the signed type that MySQL clients expect for counts.
fn signed(number: impl TryInto<i64>) -> Value {
    number.try_into().unwrap_or(i64::MAX).into()
}

/// Returns the error for a statement of MySQL or StarRocks that is not supported.
fn unsupported(what: &str) -> Failure {
    Failure::of(errors::UNSUPPORTED, format!("{what} is not supported"))
}
