//! A backend for tests. Its state is an LSN, and it answers most queries with their text.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_base::testing::tls::without_tls;
use quorate_sql::{AccountStatement, ClusterStatement, KillTarget};
use quorate_wire::{
    Body, BodyPart, Codec, Column, ColumnType, Failure, HttpAnswer, HttpRequest, Reply,
    SessionChange, Value, errors,
};
use tokio::time::Instant;

use crate::access::{AccountSource, Login, Logins};
use crate::config::networks::{self, Trusted};
use crate::config::{self, Config};
use crate::incoming::ConnectionLimits;
use crate::proto::client::{
    InstallModuleResponse, SaveSnapshotResponse, SubscribeRequest, SubscribeResponse,
};
use crate::query;
use crate::security::Tls;
use crate::session::{
    Answer, Audit, Backend, BackupHold, FrontendServices, FrontendStatus, Messages, Sessions,
    Settings, Statement, StatementContext,
};
use crate::state_machine::Accounts;
use crate::types::{Caller, ConnectionId, ExternalCommand, Generation, wall_clock_us};
use crate::wasm::Request;

/// The id of the only connection on other frontends.
pub(crate) const ELSEWHERE: u64 = 77;

/// The test backend. Its module understands `WRITE`, which increases the LSN, `WARN`, `USE`, `SET
/// CATALOG`, `TIME`, and `HANG`, which never ends. `SET PASSWORD` does not end either.
/// `THEN text` writes and has the follow-up `text`; `AGAIN` is its own follow-up.
#[derive(Default)]
pub(crate) struct Fake {
    lsn: AtomicU64,
    /// The replicated settings.
    settings: Mutex<BTreeMap<String, String>>,
    /// True if no leader accepts changes of the settings.
    pub is_alone: AtomicBool,
    /// True if no module is active.
    pub has_no_module: AtomicBool,
    /// The targets that `KILL` has ended on other frontends.
    pub killed: Mutex<Vec<KillTarget>>,
    pub contexts: Mutex<Vec<StatementContext>>,
    pub scopes: Mutex<Vec<query::Scope>>,
    /// The statement `LATE MEBIBYTE` is answered once this is cancelled.
    pub late_answers: tokio_util::sync::CancellationToken,
    /// The accounts of the cluster: at first only `root`, without a password.
    pub accounts: Mutex<Arc<Accounts>>,
}

/// Returns the login of `root`.
pub(crate) fn root() -> Login {
    login(&Accounts::default(), 1)
}

/// Charges the whole part of the memory that `root` can have.
pub(crate) fn use_up_memory_of_root(sessions: &Sessions) -> query::Held {
    let bytes = sessions.settings().user_memory_bytes_max;
    query::Held::existing(&sessions.memory_of(root().caller.id).account, bytes)
}

/// Returns a login as the user with this number, with all roles.
pub(crate) fn login(accounts: &Accounts, user: u64) -> Login {
    let caller = accounts.caller(user, None).expect("there is such a user");
    let account = accounts.users()[&user].name.clone();
    let (token, until_us, external, provider_token, password) = Default::default();
    Login { caller, account, token, until_us, external, provider_token, password }
}

impl Fake {
    pub fn sessions(sessions_max: usize) -> (Arc<Self>, Arc<Sessions>) {
        let fake = Arc::new(Self::default());
        let sessions = fake.frontend(sessions_max);
        (fake, sessions)
    }

    /// Returns the sessions of another frontend with the same state. It trusts 10.0.0.0/8.
    pub fn frontend(self: &Arc<Self>, sessions_max: usize) -> Arc<Sessions> {
        self.audited(sessions_max, Audit::off())
    }

    /// Works as [`frontend`](Self::frontend), with an audit log.
    pub fn audited(self: &Arc<Self>, sessions_max: usize, audit: Audit) -> Arc<Sessions> {
        let trusted = networks::list("10.0.0.0/8").expect("a network");
        let settings = Settings {
            sessions_max,
            trusted: Trusted::new(trusted, Vec::new()),
            is_insecure: true,
            memory: query::Memory::of_frontend(256 << 20),
            user_memory_bytes_max: 192 << 20,
            version: "8.0.33".to_owned(),
            current_version: "0.1.0 test".to_owned(),
            last_connection: ConnectionId(0),
            generation: Generation(2),
            audit,
            shows_arguments: false,
        };
        let fake = Arc::clone(self);
        let replicated = move || fake.settings.lock().clone().into_iter().collect();
        let logins = Logins::new(Arc::<Self>::clone(self), 3600);
        Sessions::new(Arc::<Self>::clone(self), logins, settings, replicated)
    }

    fn set(&self, settings: Vec<(String, String)>) -> Result<Answer, Failure> {
        if self.is_alone.load(Ordering::Relaxed) {
            return Err(Failure::of(errors::NO_LEADER, "no leader"));
        }
        self.settings.lock().extend(settings);
        self.lsn.fetch_add(1, Ordering::Relaxed);
        self.answer(Reply::done())
    }

    fn kill(&self, target: KillTarget, id: u64) -> Result<Answer, Failure> {
        if id != ELSEWHERE {
            return Err(Failure::of(errors::UNKNOWN_SESSION, format!("Unknown thread id: {id}")));
        }
        self.killed.lock().push(target);
        self.answer(Reply::done())
    }

    /// Returns the context of the last statement.
    pub fn last(&self) -> StatementContext {
        self.contexts.lock().last().cloned().expect("a statement came")
    }

    /// Returns whether any statement is running.
    pub fn hangs(&self) -> bool {
        self.contexts.lock().iter().any(|context| !context.cancel.is_cancelled())
    }

    /// A reply without rows and without a change of the session counts as a write.
    fn answer(&self, reply: Reply) -> Result<Answer, Failure> {
        let has_written = matches!(reply.body, Body::Done { .. }) && reply.session.is_empty();
        Ok(Answer { has_written, ..Answer::new(reply, self.lsn.load(Ordering::Relaxed)) })
    }

    /// Answers `/echo` with the request, `/document` with the text of a document between two other
    /// texts, and `/hang` never.
    async fn http(&self, packed: &[u8]) -> Result<Answer, Failure> {
        let request = HttpRequest::unpack(packed).expect("the server encodes requests");
        let text = |text: &str| BodyPart::Bytes(text.into());
        let answer = match request.path.as_str() {
            "/echo" => HttpAnswer::json(200, format!("{request:?}")),
            "/long" => HttpAnswer::json(200, request.body.len().to_string()),
            "/document" => HttpAnswer {
                body: vec![text("<"), BodyPart::Document("file:///d".to_owned()), text(">")],
                ..HttpAnswer::new(200)
            },
            "/empty" => HttpAnswer::new(204),
            "/hang" => std::future::pending().await,
            path => return Err(Failure::of(errors::NOT_FOUND, format!("no path {path}"))),
        };
        let answer = self.answer(Reply::http(answer))?;
        Ok(Answer { documents: vec![Bytes::from_static(b"document")], ..answer })
    }

    fn statement(&self, text: &str) -> Result<Answer, Failure> {
        if let Some(name) = text.strip_prefix("USE ") {
            let name = name.replace('`', "");
            return match name.as_str() {
                "missing" => {
                    Err(Failure::of(errors::UNKNOWN_DATABASE, "Unknown database 'missing'"))
                }
                _ => self.answer(Reply::done().with_session(SessionChange::Database(name))),
            };
        }
        if let Some(name) = text.strip_prefix("SET CATALOG ") {
            let database = format!("{}.", name.replace('`', ""));
            return self.answer(Reply::done().with_session(SessionChange::Database(database)));
        }
        let followed = |statement: &str, is_after_command| {
            let follow_up = Some(super::FollowUp { statement: statement.into(), is_after_command });
            Ok(Answer { follow_up, has_written: is_after_command, ..self.answer(Reply::done())? })
        };
        if let Some(next) = text.strip_prefix("THEN ") {
            self.lsn.fetch_add(1, Ordering::Relaxed);
            return followed(next, true);
        }
        match text {
            "AGAIN" => followed(text, false),
            "WRITE" => {
                self.lsn.fetch_add(1, Ordering::Relaxed);
                self.answer(Reply::affected(1))
            }
            _ if text.contains("SAVEPOINT own") => self.answer(Reply::affected(7)),
            "WARN" => self.answer(Reply::done().with_warning(1287, "odd")),
            "TIME" => {
                let column = Column::new("at", ColumnType::Timestamp);
                self.answer(Reply::rows(vec![column], vec![vec!["2026-07-15 12:00:00.5".into()]]))
            }
            _ => Err(Failure::of(errors::SYNTAX, format!("cannot read '{text}'"))),
        }
    }
}

/// Returns the answer to a query: `n` rows for `SELECT rows n`, one value of each type for `SELECT
/// types`, or else the query's text.
fn rows(sql: &str) -> Reply {
    if let Some(count) = sql.strip_prefix("SELECT rows ") {
        let count: i64 = count.parse().unwrap_or(0);
        let rows = (0..count).map(|n| vec![Value::Int(n), "x".repeat(1000).into()]).collect();
        return Reply::rows(vec![Column::new("n", ColumnType::Int), Column::text("t")], rows);
    }
    if sql == "SELECT types" {
        let columns = [
            ("i", ColumnType::Int, Value::Int(-7)),
            ("u", ColumnType::UInt, Value::UInt(u64::MAX)),
            ("d", ColumnType::Double, Value::Double(1.5)),
            ("n", ColumnType::Decimal, "12.50".into()),
            ("t", ColumnType::Text, "größe".into()),
            ("b", ColumnType::Bytes, Value::Bytes(vec![0, 255])),
            ("day", ColumnType::Date, "2024-02-29".into()),
            ("at", ColumnType::DateTime, "2024-02-29 01:02:03.5".into()),
            ("j", ColumnType::Json, "{\"a\":1}".into()),
            ("nothing", ColumnType::Int, Value::Null),
        ];
        let (names, values) =
            columns.into_iter().map(|(name, kind, value)| (Column::new(name, kind), value)).unzip();
        return Reply::rows(names, vec![values]);
    }
    Reply::rows(vec![Column::text("echo")], vec![vec![sql.into()]])
}

impl Backend for Fake {
    fn execute(
        &self,
        context: StatementContext,
        statement: Statement,
    ) -> BoxFuture<'_, Result<Answer, Failure>> {
        self.contexts.lock().push(context);
        async move {
            match statement {
                Statement::Module(request) => match &**request.for_sandbox() {
                    Request::Text(text) => match text.as_str() {
                        "HANG" => std::future::pending().await,
                        "LATE MEBIBYTE" => {
                            self.late_answers.cancelled().await;
                            self.answer(Reply::bytes(vec![7; 1 << 20]))
                        }
                        text => self.statement(text),
                    },
                    Request::Bytes(bytes) => self.answer(Reply::bytes(bytes.clone())),
                    Request::Http(packed) => self.http(packed).await,
                },
                Statement::Select(scope, sql) => {
                    self.scopes.lock().push(scope);
                    match sql.as_str() {
                        "SELECT hang" => std::future::pending().await,
                        sql => self.answer(rows(sql)),
                    }
                }
                Statement::Cluster(
                    ClusterStatement::ShowProc(name)
                    | ClusterStatement::TransferLeader { to: name, .. },
                ) if name == "hang" => std::future::pending().await,
                Statement::Account(AccountStatement::SetPassword { .. }) => {
                    std::future::pending().await
                }
                Statement::Kill { target, id } => self.kill(target, id),
                Statement::SetSettings(settings) => self.set(settings),
                other => self.answer(rows(&format!("{other:?}"))),
            }
        }
        .boxed()
    }

    fn describe(
        &self,
        context: StatementContext,
        _scope: query::Scope,
        sql: String,
    ) -> BoxFuture<'_, Result<Vec<Column>, Failure>> {
        self.contexts.lock().push(context);
        let columns = match sql.as_str() {
            "SELECT missing" => {
                Err(Failure::of(errors::UNKNOWN_COLUMN, "Unknown column 'missing'"))
            }
            _ => Ok(vec![Column::text("echo")]),
        };
        async move { columns }.boxed()
    }

    fn http_failure<'a>(
        &'a self,
        _module: Option<&'a str>,
        failure: Failure,
    ) -> BoxFuture<'a, Option<HttpAnswer>> {
        let code = failure.code.to_string();
        let answer = HttpAnswer::json(400, failure.message).with_header("errno", code);
        let answer = (!self.has_no_module.load(Ordering::Relaxed)).then_some(answer);
        std::future::ready(answer).boxed()
    }
}

impl AccountSource for Fake {
    fn accounts(&self) -> Arc<Accounts> {
        Arc::clone(&self.accounts.lock())
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        std::future::ready(()).boxed()
    }

    fn now_us(&self) -> u64 {
        wall_clock_us().cast_unsigned()
    }

    fn run(&self, _: ExternalCommand) -> BoxFuture<'_, Result<(), Failure>> {
        std::future::ready(Err(Failure::of(errors::NO_LEADER, "no leader"))).boxed()
    }
}

/// The services of a frontend that only has sessions.
pub(crate) struct FakeServices(pub Arc<Sessions>);

impl FrontendServices for FakeServices {
    fn sessions(&self) -> &Arc<Sessions> {
        &self.0
    }

    fn connection_limits(&self) -> Arc<ConnectionLimits> {
        ConnectionLimits::new(1000)
    }

    fn tls(&self) -> Arc<Tls> {
        without_tls()
    }

    fn config(&self) -> Arc<Config> {
        Arc::new(Config::from_settings(&config::Settings::new()).expect("defaults are valid"))
    }

    fn not_ready(&self) -> Option<String> {
        None
    }

    fn status(&self) -> FrontendStatus {
        panic!("there is no frontend")
    }

    fn install_module(
        &self,
        _caller: Caller,
        _component: Bytes,
        _signature: Option<String>,
        _deadline: Instant,
    ) -> BoxFuture<'_, Result<InstallModuleResponse, Failure>> {
        std::future::pending().boxed()
    }

    fn save_backup(
        &self,
        _stale: bool,
        _hold: Option<Duration>,
    ) -> BoxFuture<'_, Result<(Messages<SaveSnapshotResponse>, BackupHold), Failure>> {
        std::future::pending().boxed()
    }

    fn subscribe(
        &self,
        _request: SubscribeRequest,
        _user: u64,
    ) -> BoxFuture<'_, Result<Messages<SubscribeResponse>, Failure>> {
        std::future::pending().boxed()
    }
}
