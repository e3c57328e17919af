//! The registry of one frontend's sessions: ids, the limit, `SHOW PROCESSLIST`, `KILL`.

mod current;
mod limit;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

pub use current::CurrentQuery;
use parking_lot::Mutex;
use quorate_sql::KillTarget;
use quorate_wire::{Column, ColumnType, Failure, Rows, Value, errors};
use tokio_util::sync::CancellationToken;

use crate::access::{Login, Logins};
use crate::config::networks::Trusted;
use crate::incoming::{PerUser, Places};
use crate::query::Memory;
use crate::session::http::HttpTally;
use crate::session::tally::{Counted, Tally};
use crate::session::trace::{QueryId, RequestTally, Trace};
use crate::session::variables::{self, Values};
use crate::session::visitors::Visitors;
use crate::session::{Audit, Backend, Session, signed};
use crate::types::{Caller, ConnectionId, Generation};

/// Maximum number of bytes of a running statement that `SHOW FULL PROCESSLIST` shows.
const INFO_BYTES_MAX: usize = 8 << 10;

/// Maximum number of characters of a running statement that `SHOW PROCESSLIST` shows, as in MySQL.
const INFO_CHARS_SHORT: usize = 100;

/// Maximum number of bytes of a statement in the program's log.
const EXCERPT_BYTES_MAX: usize = 1 << 10;

/// Number of sessions above the limit that only clients with a loopback address can open. So an
/// operator on this machine can still connect, list the sessions and end some of them.
pub const RESERVED_SESSIONS: usize = 16;

/// Number of sessions above the limit for the requests of users who have no session yet. It is
/// below [`RESERVED_SESSIONS`], so that clients of other machines cannot use those up.
const FIRST_SESSIONS: usize = 8;

/// Settings for the sessions of one frontend.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Maximum number of open sessions at the start. [`Sessions::set_limit`] changes it. Further
    /// clients get error 1040.
    pub sessions_max: usize,
    /// The addresses from which clients can open sessions.
    pub trusted: Trusted,
    /// True if clients are served while `root` has no password.
    pub is_insecure: bool,
    /// The account that is charged with the memory of all clients.
    pub memory: Arc<Memory>,
    /// The bytes of that account that one user can fill.
    pub user_memory_bytes_max: usize,
    /// The MySQL version that is reported to clients, in `@@version`.
    pub version: String,
    /// The value of `current_version()`, such as `3.5.0 quorate-0.2.3`.
    pub current_version: String,
    /// The first session gets the connection id that follows this one.
    pub last_connection: ConnectionId,
    /// The generation of the cluster, to which the LSNs of all answers belong.
    pub generation: Generation,
    /// The log of statements.
    pub audit: Audit,
    /// True if that log and the process list show statements with their values.
    pub shows_arguments: bool,
}

/// Returns the replicated settings, by name.
type ReplicatedSettings = Box<dyn Fn() -> Vec<(String, String)> + Send + Sync>;

/// The values of the global variables, and the data from which they were made.
struct Globals {
    sessions_max: usize,
    replicated: Vec<(String, String)>,
    values: Values,
}

/// The open sessions.
struct Entries {
    by_id: BTreeMap<u64, Arc<Entry>>,
    last_id: ConnectionId,
}

/// All sessions of one frontend.
pub struct Sessions {
    backend: Arc<dyn Backend>,
    logins: Arc<Logins>,
    settings: Settings,
    pub(super) sessions_max: AtomicUsize,
    replicated: ReplicatedSettings,
    globals: Mutex<Globals>,
    entries: Mutex<Entries>,
    opened: AtomicU64,
    sessions_seen_max: AtomicU64,
    statements: AtomicU64,
    tally: Tally,
    http: HttpTally,
    requests: Arc<RequestTally>,
    pub(super) watch_streams: super::watch::OpenStreams,
    pub(super) user_memory: PerUser<Memory>,
    /// The webhooks under way. They have no sessions.
    pub(crate) webhooks: Places,
    pub(crate) visitors: Arc<Visitors>,
    draining: AtomicBool,
    last_steps: CancellationToken,
    started: Instant,
}

impl Sessions {
    /// Creates an empty registry. `logins` knows the accounts of the cluster. `replicated` returns
    /// the replicated settings, which contain the values of `SET GLOBAL`.
    pub fn new(
        backend: Arc<dyn Backend>,
        logins: Arc<Logins>,
        settings: Settings,
        replicated: impl Fn() -> Vec<(String, String)> + Send + Sync + 'static,
    ) -> Arc<Self> {
        let sessions_max = settings.sessions_max;
        let globals = Globals::new(&settings.version, sessions_max, replicated());
        let entries = Entries { by_id: BTreeMap::new(), last_id: settings.last_connection };
        Arc::new(Self {
            backend,
            logins,
            settings,
            sessions_max: AtomicUsize::new(sessions_max),
            replicated: Box::new(replicated),
            globals: Mutex::new(globals),
            entries: Mutex::new(entries),
            opened: AtomicU64::new(0),
            sessions_seen_max: AtomicU64::new(0),
            statements: AtomicU64::new(0),
            tally: Tally::new(),
            http: HttpTally::default(),
            requests: Arc::new(RequestTally::new()),
            watch_streams: super::watch::OpenStreams::default(),
            user_memory: PerUser::default(),
            webhooks: Places::default(),
            visitors: Visitors::new(),
            draining: AtomicBool::new(false),
            last_steps: CancellationToken::new(),
            started: Instant::now(),
        })
    }

    /// Returns the reason why a client at this address is not served, or `None` if it may log in.
    pub(crate) fn refusal(&self, address: IpAddr) -> Option<String> {
        if !self.settings.is_insecure && self.logins().accounts().is_open() {
            let reason = "root has no password, so this frontend serves nobody: start it with \
                          --reset-root-password-from FILE, or set insecure = true";
            return Some(reason.to_owned());
        }
        let trusted = &self.settings.trusted;
        if let Some(reason) = trusted.refusal_while_open(address)
            && self.logins().accounts().is_open()
        {
            return Some(reason);
        }
        trusted.refusal(address)
    }

    /// Opens a session for a client at `address`. The session has no user until
    /// [`Session::authenticate`].
    ///
    /// # Errors
    /// 1045 if the address is not trusted, 1040 if there are too many sessions, 1053 after
    /// [`drain`](Self::drain).
    pub fn open(self: &Arc<Self>, address: IpAddr) -> Result<Session, Failure> {
        self.open_within_limit(address, None)
    }

    /// Opens a session for a client that has logged in already. A user who has no session yet gets
    /// one even if the requests and connections of others have reached the limit.
    ///
    /// # Errors
    /// As for [`open`](Self::open).
    pub fn open_for(self: &Arc<Self>, address: IpAddr, login: Login) -> Result<Session, Failure> {
        let mut session = self.open_within_limit(address, Some(login.caller.id))?;
        session.admit(login);
        Ok(session)
    }

    fn open_within_limit(
        self: &Arc<Self>,
        address: IpAddr,
        user: Option<u64>,
    ) -> Result<Session, Failure> {
        if let Some(reason) = self.refusal(address) {
            crate::logging::warn!("access denied: {reason}");
            return Err(Failure::of(errors::ACCESS_DENIED, format!("Access denied: {reason}")));
        }
        if self.draining.load(Ordering::Acquire) {
            return Err(Failure::of(errors::SHUTTING_DOWN, "Server shutdown in progress"));
        }
        let reserved = if address.to_canonical().is_loopback() { RESERVED_SESSIONS } else { 0 };
        let mut entries = self.entries.lock();
        let (open, ids) = (entries.by_id.len(), ConnectionId::PER_FRONTEND as usize);
        let mut sessions_max = self.sessions_max.load(Ordering::Relaxed).saturating_add(reserved);
        // A client that has not logged in yet counts as the owner of all sessions.
        if open >= sessions_max && !entries.by_id.values().any(|entry| entry.is_of(user)) {
            sessions_max += FIRST_SESSIONS;
        }
        if open >= sessions_max.min(ids) {
            return Err(Failure::of(errors::BUSY, "Too many connections"));
        }
        let id = entries.new_id();
        self.opened.fetch_add(1, Ordering::Relaxed);
        let entry = Arc::new(Entry {
            id,
            host: address.to_canonical().to_string(),
            killed: CancellationToken::new(),
            state: Mutex::new(State {
                user: None,
                counts_for: None,
                database: None,
                since: Instant::now(),
                statement: None,
                query: None,
            }),
        });
        entries.by_id.insert(id, Arc::clone(&entry));
        self.sessions_seen_max.fetch_max(open as u64 + 1, Ordering::Relaxed);
        drop(entries);
        Ok(Session::new(Arc::clone(self), entry))
    }

    /// Removes an ended session from the registry.
    pub(super) fn remove(&self, id: u64) {
        self.entries.lock().by_id.remove(&id);
    }

    /// Refuses new sessions from now on, because the frontend shuts down. Open sessions continue.
    pub fn drain(&self) {
        self.draining.store(true, Ordering::Release);
    }

    /// Returns the token that ends all statements before their next follow-up. A frontend cancels
    /// it when it stops, because it waits for running statements.
    pub fn last_steps(&self) -> &CancellationToken {
        &self.last_steps
    }

    /// Changes the maximum number of open sessions. Open sessions continue, even above it.
    pub fn set_limit(&self, sessions_max: usize) {
        self.sessions_max.store(sessions_max, Ordering::Relaxed);
    }

    /// Returns the number of statements begun since the start.
    pub fn statements(&self) -> u64 {
        self.statements.load(Ordering::Relaxed)
    }

    /// Returns the number, the failures and the total time of all finished statements.
    pub fn counted(&self) -> Counted {
        self.tally.counted()
    }

    /// Returns the counter of the HTTP requests that the module answers.
    pub fn http(&self) -> &HttpTally {
        &self.http
    }

    /// Returns the durations of requests by operation.
    pub fn requests(&self) -> &Arc<RequestTally> {
        &self.requests
    }

    /// Returns the latencies of statements at the quantiles `parts`, over the last one to two
    /// minutes, or `None` if no statement ended in that time.
    pub fn latencies<const N: usize>(&self, parts: [f64; N]) -> Option<[Duration; N]> {
        self.tally.quantiles(parts, Instant::now())
    }

    /// Counts a statement that begins.
    pub(super) fn begin_statement(&self) {
        self.statements.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a finished statement and its latency.
    pub(super) fn note(&self, began: Instant, failed: bool) {
        let now = Instant::now();
        self.tally.note(now.saturating_duration_since(began), failed, now);
    }

    /// Returns the number of open sessions.
    pub fn count(&self) -> usize {
        self.entries.lock().by_id.len()
    }

    /// Returns the IP address of the client of an open session.
    pub fn client_of(&self, id: u64) -> Option<String> {
        self.entries.lock().by_id.get(&id).map(|entry| entry.host.clone())
    }

    /// Ends a session of this frontend, or only the statement that it runs. Returns false if there
    /// is no session with that id. With `owner`, finds only sessions of the user with that number.
    pub fn kill(&self, owner: Option<u64>, id: u64, target: KillTarget) -> bool {
        let entry = self.entries.lock().by_id.get(&id).cloned();
        let Some(entry) = entry.filter(|entry| entry.is_of(owner)) else { return false };
        match target {
            KillTarget::Connection => entry.killed.cancel(),
            KillTarget::Query => {
                if let Some((_, killed)) = &entry.state.lock().statement {
                    killed.cancel();
                }
            }
        }
        true
    }

    /// Returns the rows of `SHOW PROCESSLIST` for the sessions of this frontend, or only for those
    /// of the user with the number `owner`. They show the first 100 characters of each running
    /// statement, or its first 8 KiB if `full` is set.
    pub fn processlist(&self, full: bool, owner: Option<u64>) -> Rows {
        let mut entries: Vec<_> = self.entries.lock().by_id.values().cloned().collect();
        entries.retain(|entry| entry.is_of(owner));
        Rows {
            columns: vec![
                Column::new("Id", ColumnType::Int),
                Column::text("User"),
                Column::text("Host"),
                Column::text("db"),
                Column::text("Command"),
                Column::new("Time", ColumnType::Int),
                Column::text("State"),
                Column::text("Info"),
            ],
            rows: entries.iter().map(|entry| entry.row(full)).collect(),
        }
    }

    /// Returns one line for `COM_STATISTICS`.
    pub fn statistics(&self) -> String {
        format!(
            "Uptime: {}  Threads: {}  Questions: {}",
            self.started.elapsed().as_secs(),
            self.count(),
            self.statements.load(Ordering::Relaxed),
        )
    }

    /// Returns the rows of `SHOW STATUS`: names and values, sorted by name. `cipher` has the names
    /// of the cipher and of the version of TLS of the session that asks.
    pub(super) fn status(&self, cipher: &[String; 2]) -> Vec<(&'static str, String)> {
        let [cipher, version] = cipher.clone();
        let is_running = |entry: &&Arc<Entry>| entry.state.lock().statement.is_some();
        let running = self.entries.lock().by_id.values().filter(is_running).count();
        vec![
            ("Connections", self.opened.load(Ordering::Relaxed).to_string()),
            ("Max_used_connections", self.sessions_seen_max.load(Ordering::Relaxed).to_string()),
            ("Questions", self.statements.load(Ordering::Relaxed).to_string()),
            ("Ssl_cipher", cipher),
            ("Ssl_version", version),
            ("Threads_connected", self.count().to_string()),
            ("Threads_running", running.to_string()),
            ("Uptime", self.started.elapsed().as_secs().to_string()),
        ]
    }

    /// Returns the backend that executes the statements of sessions.
    pub fn backend(&self) -> Arc<dyn Backend> {
        Arc::clone(&self.backend)
    }

    /// Returns the accounts of the cluster, and the check of credentials.
    pub fn logins(&self) -> &Arc<Logins> {
        &self.logins
    }

    /// Returns the log of logins and statements.
    pub fn audit(&self) -> &Audit {
        &self.settings.audit
    }

    /// Returns the settings that the sessions were created with.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the global variables: the defaults, replaced by the values of `SET GLOBAL` that this
    /// frontend has applied.
    pub(super) fn globals(&self) -> Values {
        let replicated = (self.replicated)();
        let sessions_max = self.sessions_max.load(Ordering::Relaxed);
        let mut globals = self.globals.lock();
        if (globals.sessions_max, &globals.replicated) != (sessions_max, &replicated) {
            *globals = Globals::new(&self.settings.version, sessions_max, replicated);
        }
        Arc::clone(&globals.values)
    }
}

impl Globals {
    fn new(version: &str, sessions_max: usize, replicated: Vec<(String, String)>) -> Self {
        let mut values = variables::defaults();
        values.insert("version".to_owned(), version.into());
        values.insert("max_connections".to_owned(), signed(sessions_max));
        let set = replicated.iter().filter_map(|(name, text)| variables::replicated(name, text));
        values.extend(set.map(|(name, value)| (name.to_owned(), value)));
        Self { sessions_max, replicated, values: Arc::new(values) }
    }
}

impl Entries {
    /// Returns the next id that no open session has.
    fn new_id(&mut self) -> u64 {
        loop {
            self.last_id = self.last_id.next();
            let id = self.last_id.0.into();
            if !self.by_id.contains_key(&id) {
                return id;
            }
        }
    }
}

/// A session as `SHOW PROCESSLIST` and `KILL` see it.
pub(super) struct Entry {
    pub id: u64,
    /// The IP address of the client.
    pub host: String,
    /// Cancelled when `KILL` ends the session.
    pub killed: CancellationToken,
    state: Mutex<State>,
}

struct State {
    /// Number and name of the user. `None` until the client has authenticated.
    user: Option<(u64, String)>,
    /// The user whose `max_user_connections` the session counts against. `EXECUTE AS` keeps it.
    counts_for: Option<u64>,
    database: Option<String>,
    /// The time when the session was opened, or when its last statement began or ended.
    since: Instant,
    /// The text of the running statement, and the token with which `KILL` cancels it.
    statement: Option<(String, CancellationToken)>,
    /// The id of the running or last statement.
    query: Option<QueryId>,
}

impl Entry {
    /// Records the user.
    pub fn identify(&self, caller: &Caller) {
        self.state.lock().user = Some((caller.id, caller.name.clone()));
    }

    /// Records the current database.
    pub fn set_database(&self, database: Option<&str>) {
        self.state.lock().database = database.map(str::to_owned);
    }

    /// Returns whether the session belongs to a user, or `owner` is `None`.
    fn is_of(&self, owner: Option<u64>) -> bool {
        owner.is_none() || self.state.lock().user.as_ref().map(|(user, _)| *user) == owner
    }

    /// Records that a statement runs, given its text without passwords. Returns a token that is
    /// cancelled when `KILL` ends the statement or the session.
    pub fn begin(&self, sql: &str) -> CancellationToken {
        let killed = self.killed.child_token();
        let shown = sql[..sql.floor_char_boundary(INFO_BYTES_MAX)].to_owned();
        let mut state = self.state.lock();
        state.since = Instant::now();
        state.query = Some(Trace::current_id().unwrap_or_else(QueryId::random));
        state.statement = Some((shown, killed.clone()));
        killed
    }

    /// Returns the beginning of the running statement, for the program's log.
    pub fn excerpt(&self) -> String {
        let state = self.state.lock();
        let text = state.statement.as_ref().map_or("", |(sql, _)| sql.as_str());
        text[..text.floor_char_boundary(EXCERPT_BYTES_MAX)].to_owned()
    }

    /// Records that the statement has ended.
    pub fn end(&self) {
        let mut state = self.state.lock();
        state.since = Instant::now();
        state.statement = None;
    }

    fn row(&self, full: bool) -> Vec<Value> {
        let state = self.state.lock();
        let chars_max = if full { usize::MAX } else { INFO_CHARS_SHORT };
        let info: Option<String> =
            state.statement.as_ref().map(|(sql, _)| sql.chars().take(chars_max).collect());
        let command = match (&state.user, &info) {
            (None, _) => "Connect",
            (Some(_), Some(_)) => "Query",
            (Some(_), None) => "Sleep",
        };
        vec![
            Value::from(self.id),
            state.user.as_ref().map_or("unauthenticated user", |(_, name)| name.as_str()).into(),
            self.host.as_str().into(),
            state.database.as_deref().into(),
            command.into(),
            signed(state.since.elapsed().as_secs()),
            (if info.is_some() { "executing" } else { "" }).into(),
            info.into(),
        ]
    }
}
