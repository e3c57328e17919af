//! Executes a statement: the session answers it, or asks the backend, and records the result.

use std::borrow::Cow;
use std::time::{Duration, Instant};

use quorate_sql::limits::TEXT_BYTES_MAX;
use quorate_sql::{
    Account, AccountStatement, Assignment, ClusterStatement, HostStatement, ModuleStatement,
    ParseError, RoleChoice, Scope, SessionStatement, SetValue, TokenKind, host_statement, is_query,
    quote_ident, redacted, tokens,
};
use quorate_wire::{
    Body, BodyPart, ColumnType, DEFAULT_CATALOG, Failure, Reply, Rows, Value, errors,
};

use crate::contract::ContractStatement;
use crate::query::{Held, Zone, size};
use crate::session::diagnostics::shortened;
use crate::session::outline::outline;
use crate::session::running::{Effect, Running};
use crate::session::trace::{Trace, of_statement};
use crate::session::{
    Answer, AuditEvent, AuditKind, Request, Session, Statement, StatementContext, Steps, signed,
};

/// A parsed statement.
enum Parsed {
    /// The session answers the statement itself.
    Session(SessionStatement),
    /// `SET ROLE`.
    SetRoles(RoleChoice),
    /// `EXECUTE AS .. WITH NO REVERT`.
    ExecuteAs(Account),
    /// The backend executes the statement.
    Backend(Statement),
}

/// The end of a statement, for the audit log.
pub(super) struct Ended<'a> {
    pub began: Instant,
    /// The error number or HTTP status. 0 after success.
    pub error: u16,
    pub rows: u64,
    pub is_query: bool,
    /// The text without secrets.
    pub statement: &'a str,
}

impl Statement {
    /// Returns false for a statement that surely only reads.
    pub fn may_change(&self) -> bool {
        matches!(effect(self), Effect::Possible)
    }
}

/// Returns whether a statement may still take effect after the session stopped waiting for it.
fn effect(statement: &Statement) -> Effect {
    match statement {
        Statement::Select(..)
        | Statement::Cluster(
            ClusterStatement::ShowFrontends
            | ClusterStatement::ShowProc(_)
            | ClusterStatement::ShowConfig(_),
        )
        | Statement::Lifecycle(
            ModuleStatement::List
            | ModuleStatement::Show(_)
            | ModuleStatement::History
            | ModuleStatement::ExplainActivate(_)
            | ModuleStatement::ExplainRollback(_),
        )
        | Statement::Account(
            AccountStatement::Show { .. } | AccountStatement::ShowProperties { .. },
        )
        | Statement::CheckChoice
        | Statement::TakeSnapshot
        | Statement::Wait => Effect::None,
        Statement::Module(_)
        | Statement::Cluster(_)
        | Statement::Lifecycle(_)
        | Statement::Account(_)
        | Statement::Kill { .. }
        | Statement::SetSettings(_) => Effect::Possible,
    }
}

/// Returns whether a statement asks for the warnings or errors of the previous one. Such a
/// statement replaces them only if it fails itself.
fn asks_for_warnings(statement: &SessionStatement) -> bool {
    matches!(
        statement,
        SessionStatement::ShowWarnings(_)
            | SessionStatement::ShowErrors(_)
            | SessionStatement::CountWarnings
            | SessionStatement::CountErrors
    )
}

fn begins_like_a_savepoint(sql: &str) -> bool {
    // Tokens leave comments out, but a module's grammar need not consist of them.
    let token = tokens(sql).ok().and_then(|tokens| Some(tokens.first()?.text));
    let first = token.or_else(|| sql.split_whitespace().next()).unwrap_or_default();
    ["SAVEPOINT", "RELEASE"].iter().any(|word| first.eq_ignore_ascii_case(word))
}

/// Returns whether a module has refused a statement because it lacks it.
fn is_unknown(failure: &Failure) -> bool {
    errors::SYNTAX.is(failure) || errors::UNSUPPORTED.is(failure)
}

/// Names a space without a width, which counts as a letter and so may have caused a failure. Text
/// that was copied from a web page often has one. A space with a width counts as a blank.
fn with_odd_space(sql: &str, mut failure: Failure) -> Failure {
    // This class has the errors of syntax and of unknown names.
    if !failure.sqlstate.starts_with("42") || sql.is_ascii() {
        return failure;
    }
    let is_odd = |c: &char| matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}');
    let all = tokens(sql).unwrap_or_default();
    let mut bare =
        all.iter().filter(|it| !matches!(it.kind, TokenKind::String | TokenKind::Quoted));
    let found = bare.find_map(|token| Some((token.start, token.text.chars().find(is_odd)?)));

    if let Some((start, space)) = found {
        let (line, code) = (sql[..start].matches('\n').count() + 1, u32::from(space));
        let hint = format!(". Line {line} has the invisible character U+{code:04X}; remove it");
        failure.message.push_str(&hint);
    }
    failure
}

/// Converts a parser's error into an error for the client.
pub(super) fn syntax(error: ParseError) -> Failure {
    Failure::new(error.errno(), error.sqlstate(), error.to_string())
}

/// Refuses a statement that is too long. The parser would call that a syntax error.
pub(super) fn check_length(sql: &str) -> Result<(), Failure> {
    if sql.len() > TEXT_BYTES_MAX {
        let reason = format!("a statement has at most {TEXT_BYTES_MAX} bytes");
        return Err(Failure::of(errors::TOO_LARGE, reason));
    }
    Ok(())
}

impl Session {
    /// Executes one statement.
    ///
    /// If the future is dropped, the backend's work is cancelled. A change that was already
    /// proposed may still take effect.
    ///
    /// # Errors
    /// The error for the client: 1064 for a text that cannot be parsed, 1153 for one that is too
    /// long, 1045 if the user was dropped, 1317 after `KILL`, 3024 after `query_timeout`, and every
    /// error of the backend and the module.
    pub async fn execute(&mut self, sql: &str) -> Result<Reply, Failure> {
        let trace = Trace::of_statement(self.sessions.requests(), of_statement(sql));
        trace.scope(self.execute_traced(sql, &trace)).await
    }

    async fn execute_traced(&mut self, sql: &str, trace: &Trace) -> Result<Reply, Failure> {
        self.forget_answer();
        let began = Instant::now();
        let (mut keeps_warnings, mut is_query) = (false, false);
        // A text that is too long is refused before anything reads it.
        let shown = match sql.len() {
            ..=TEXT_BYTES_MAX => self.shown(sql),
            length => format!("a statement of {length} bytes").into(),
        };
        let result = match self.refresh_user().and_then(|()| self.parse(sql)) {
            // `mysqldump --single-transaction` sets savepoints. They have no effect, unless the
            // module has its own.
            Ok(Parsed::Session(SessionStatement::Savepoint)) => {
                let asked = Statement::Module(Request::of_text(sql.to_owned()));
                match self.ask(asked, &shown).await {
                    Err(failure) if is_unknown(&failure) => {
                        self.transaction.note_savepoint(sql);
                        Ok(Reply::done())
                    }
                    answer => answer,
                }
            }
            Ok(Parsed::Session(statement)) => {
                keeps_warnings = asks_for_warnings(&statement);
                let running = self.begin(&shown, false);
                self.answer(statement, sql, &running).await.and_then(|reply| {
                    self.answer_held.resize(answer_bytes(&reply))?;
                    Ok(reply)
                })
            }
            Ok(Parsed::SetRoles(choice)) => {
                let running = self.begin(&shown, false);
                self.set_roles(&choice, &running).await
            }
            Ok(Parsed::ExecuteAs(user)) => {
                let running = self.begin(&shown, false);
                self.execute_as(&user, &running).await
            }
            Ok(Parsed::Backend(Statement::Cluster(ClusterStatement::ResetClock))) => {
                self.reset_clock(&shown).await
            }
            Ok(Parsed::Backend(statement)) => {
                is_query = matches!(statement, Statement::Select(..));
                let closes =
                    matches!(&statement, Statement::Account(it) if self.identity.closes(it));
                let changes_password = matches!(
                    &statement, Statement::Account(it) if self.identity.changes_password(it)
                );
                let reply = self.ask(statement, &shown).await;
                if changes_password && reply.is_ok() {
                    self.identity.follow_password(&self.sessions.logins().accounts());
                }
                if closes && reply.is_ok() {
                    self.identity.know_password();
                }
                reply
            }
            Err(failure) => Err(failure),
        };
        let result = result.map_err(|failure| shortened(with_odd_space(sql, failure)));
        if keeps_warnings && result.is_ok() {
            self.diagnostics.keep();
        } else {
            self.record(&result);
        }
        self.sessions.note(began, result.is_err());
        self.last_query_id = trace.id.to_string();
        let streamed_rows = std::mem::take(&mut self.streamed_rows);
        self.audit(&Ended {
            began,
            error: result.as_ref().map_or_else(|failure| failure.code, |_| 0),
            rows: streamed_rows + result.as_ref().map_or(0, rows),
            is_query,
            statement: &shown,
        });
        result
    }

    /// Executes a request in bytes that only the client and the module interpret.
    ///
    /// # Errors
    /// The same as [`execute`](Self::execute).
    pub async fn execute_bytes(&mut self, request: Vec<u8>) -> Result<Reply, Failure> {
        self.forget_answer();
        let (began, length) = (Instant::now(), request.len());
        let trace = Trace::of_statement(self.sessions.requests(), "payload");
        let result = match self.refresh_user() {
            Ok(()) => {
                trace.scope(self.ask(Statement::Module(Request::of_bytes(request)), "")).await
            }
            Err(failure) => Err(failure),
        };
        let result = result.map_err(shortened);
        self.record(&result);
        self.sessions.note(began, result.is_err());
        self.last_query_id = trace.id.to_string();
        self.audit(&Ended {
            began,
            error: result.as_ref().map_or_else(|failure| failure.code, |_| 0),
            rows: 0,
            is_query: false,
            statement: &format!("a request of {length} bytes"),
        });
        result
    }

    /// Returns a statement as the audit log and the process list show it.
    pub(super) fn shown<'a>(&self, sql: &'a str) -> Cow<'a, str> {
        if self.sessions.settings().shows_arguments { redacted(sql) } else { outline(sql).into() }
    }

    /// Records a statement or request in the audit log.
    pub(super) fn audit(&self, ended: &Ended<'_>) {
        let audit = self.sessions.audit();
        if audit.is_on() {
            audit.record(self.audit_event(ended));
        }
    }

    pub(super) fn audit_event(&self, ended: &Ended<'_>) -> AuditEvent {
        let Ended { began, error, rows, is_query, statement } = *ended;
        AuditEvent {
            client: self.entry.host.clone(),
            user: self.identity.user().to_owned(),
            account: self.identity.account().to_owned(),
            module: self.module().unwrap_or_default().to_owned(),
            place: self.database.clone().unwrap_or_default(),
            error,
            rows,
            session: self.id(),
            query_id: self.last_query_id.clone(),
            is_query,
            lsn: self.last_lsn,
            statement: statement.to_owned(),
            ..AuditEvent::ended(AuditKind::Statement, began)
        }
    }

    /// Changes the current database with the module's `USE` statement. The name may be
    /// `catalog.database`, also if the database's own name contains dots.
    ///
    /// # Errors
    /// The module's error, for example for an unknown database.
    pub async fn use_database(&mut self, name: &str) -> Result<Reply, Failure> {
        let parts: Vec<String> = name.splitn(2, '.').map(quote_ident).collect();
        self.execute(&format!("USE {}", parts.join("."))).await
    }

    pub(super) fn record(&mut self, result: &Result<Reply, Failure>) {
        self.diagnostics.record(result);
        self.store_counts();
    }

    pub(super) fn store_counts(&mut self) {
        self.store("warning_count", signed(self.diagnostics.count()));
        self.store("error_count", signed(self.diagnostics.error_count()));
    }

    fn parse(&mut self, sql: &str) -> Result<Parsed, Failure> {
        check_length(sql)?;
        if sql.chars().all(|c| c.is_whitespace() || c == ';') {
            return Err(Failure::of(errors::EMPTY_QUERY, "Query was empty"));
        }
        let found = match host_statement(sql) {
            // A module may have a grammar of its own for savepoints.
            Err(_) if begins_like_a_savepoint(sql) => None,
            found => found.map_err(syntax)?,
        };
        Ok(Parsed::Backend(match found {
            Some(HostStatement::Session(statement)) => match new_catalog(&statement) {
                Some(name) => Statement::Module(Request::of_text(
                    ContractStatement::SetCatalog(name).to_string(),
                )),
                None => return Ok(Parsed::Session(statement)),
            },
            Some(HostStatement::Cluster(statement)) => Statement::Cluster(statement),
            Some(HostStatement::Account(AccountStatement::SetRoles(choice))) => {
                return Ok(Parsed::SetRoles(choice));
            }
            Some(HostStatement::Account(AccountStatement::ExecuteAs(user))) => {
                return Ok(Parsed::ExecuteAs(user));
            }
            Some(HostStatement::Account(statement)) => {
                self.identity.check_own(&statement)?;
                Statement::Account(statement)
            }
            Some(HostStatement::Module(statement)) => Statement::Lifecycle(statement),
            None if is_query(sql) => Statement::Select(self.own_scope(), sql.to_owned()),
            None => Statement::Module(Request::of_text(sql.to_owned())),
        }))
    }

    /// Records that a statement runs, and begins its time limit.
    pub(super) fn begin(&self, sql: &str, is_query: bool) -> Running {
        let seconds = self.values.unsigned("query_timeout");
        let mut timeout = Duration::from_secs(seconds);
        let limit_ms = self.values.unsigned("max_execution_time");
        if is_query && limit_ms > 0 {
            timeout = timeout.min(Duration::from_millis(limit_ms));
        }
        self.sessions.begin_statement();
        Running::new(&self.entry, sql, timeout)
    }

    /// Lets the backend reset the cluster's time, and then the module mend its own times. The
    /// second part has a time limit of its own, and its error says how to go on.
    async fn reset_clock(&mut self, sql: &str) -> Result<Reply, Failure> {
        self.demands().check_write(false)?;
        let running = self.begin(sql, false);
        let backend = self.sessions.backend();
        let answer = backend
            .execute(self.context(&running), Statement::Cluster(ClusterStatement::ResetClock));
        let Answer { reply, lsn, follow_up, .. } = running.wait(Effect::Possible, answer).await?;
        drop(running);
        self.take_over(lsn, &[]);
        let Some(follow_up) = follow_up else { return Ok(reply) };
        let mended = self.ask(Statement::Module(Request::of_text(follow_up.statement)), sql).await;
        mended.map_err(|mut failure| {
            failure.message = format!(
                "the stored times and files are not all mended yet; remove this cause, then run \
                 ALTER SYSTEM RESET CLOCK again: {}",
                failure.message
            );
            failure
        })
    }

    /// Lets the backend execute a statement. `SHOW PROCESSLIST` shows it as `sql`.
    async fn ask(&mut self, statement: Statement, sql: &str) -> Result<Reply, Failure> {
        let is_query = matches!(statement, Statement::Select(..));
        if is_query && let Some(client) = self.row_sink.take() {
            // In a box, because each other statement would need its memory otherwise.
            return Box::pin(self.stream(statement, sql, client)).await;
        }

        let (effect, demands) = (effect(&statement), self.demands());
        // Only the module can tell whether its statement writes.
        if effect == Effect::Possible && !matches!(statement, Statement::Module(_)) {
            demands.check_write(false)?;
        }

        let running = self.begin(sql, is_query);
        let snapshot = self.snapshot_for(demands);
        let context = StatementContext { demands, snapshot, ..self.context(&running) };
        let mut steps = Steps::default();
        let answer = steps.run(&self.sessions, context, statement);
        let answer = running.wait(effect, answer).await;
        // Earlier steps stay, also if a later one has failed.
        self.note_statement(steps.has_written);
        self.take_over(steps.lsn, &[]);
        let Answer { mut reply, lsn, .. } = answer.map_err(|failure| steps.explain(failure))?;
        match &mut reply.body {
            Body::Rows(rows) if is_query => self.apply_select_limit(rows),
            // Convert timestamps to the time zone of the session, and to text as in StarRocks. For
            // queries, the backend has already converted them.
            Body::Rows(rows) => {
                let zone = self.values.text("time_zone");
                Zone::or_utc(zone).localise(rows, ColumnType::Text);
            }
            _ => {}
        }
        self.take_over(lsn, &reply.session);
        self.answer_held = Held::existing(&self.memory, answer_bytes(&reply));
        Ok(reply)
    }

    /// Drops the rows of a query that are beyond `sql_select_limit`.
    pub(super) fn apply_select_limit(&self, rows: &mut Rows) {
        let left = self.values.unsigned("sql_select_limit").saturating_sub(self.streamed_rows);
        rows.rows.truncate(usize::try_from(left).unwrap_or(usize::MAX));
    }
}

/// Returns the name in `SET catalog = name`, which StarRocks treats like `SET CATALOG name`. The
/// module knows the catalogs.
fn new_catalog(statement: &SessionStatement) -> Option<&str> {
    let SessionStatement::Set(assignments) = statement else { return None };
    match &assignments[..] {
        [Assignment::Variable { scope: Scope::Session, name, value }]
            if name.eq_ignore_ascii_case("catalog") =>
        {
            match value {
                SetValue::Default => Some(DEFAULT_CATALOG),
                SetValue::String(name) | SetValue::Word(name) => Some(name),
                _ => None,
            }
        }
        _ => None,
    }
}

/// Returns the approximate memory of an answer's rows or bytes, in bytes.
pub fn answer_bytes(reply: &Reply) -> usize {
    match &reply.body {
        Body::Done { .. } => 0,
        Body::Bytes(bytes) => bytes.len(),
        Body::Http(answer) => {
            let part = |part: &BodyPart| match part {
                BodyPart::Bytes(bytes) => bytes.len(),
                BodyPart::Document(location) => location.len(),
                BodyPart::Keys { folders, renewal, .. } => {
                    folders.iter().chain([renewal]).map(String::len).sum()
                }
            };
            answer.body.iter().map(part).sum()
        }
        Body::Rows(rows) => {
            let row = |row: &Vec<Value>| size_of_val(row) + row.iter().map(size).sum::<usize>();
            rows.rows.iter().map(row).sum()
        }
    }
}

/// Returns the number of rows of an answer.
fn rows(reply: &Reply) -> u64 {
    match &reply.body {
        Body::Rows(rows) => rows.rows.len() as u64,
        Body::Done { .. } | Body::Bytes(_) | Body::Http(_) => 0,
    }
}
