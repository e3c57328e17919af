//! Clients that write through each frontend, and never repeat a write that has failed.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Mutex as Gate, OwnedMutexGuard};

use super::logins::{Logins, OwnLogin, create_token};
use super::service::Tally;
use crate::lake::http::Client;
use crate::lake::{self, CATALOG, appender};
use crate::prove::report::{Finding, Row};
use crate::{Cluster, Frontend, Mariadb, eventually};

const NAMESPACE: &str = "proof";
/// A statement that the host refuses from the second time on, when it applies the entry.
const CREATE_USER: &str = "CREATE USER twice IDENTIFIED BY 'a password of twice'";
/// Words of that refusal.
const REFUSAL: &str = "ERROR 1396";
/// Pause between two rounds of a client. A round has one write of each kind.
const ROUND_INTERVAL: Duration = Duration::from_millis(100);
/// Number of rounds that each client must get through after an event.
const ROUNDS_AFTER: usize = 10;

/// The answers that the clients have got.
#[derive(Clone, Default)]
pub struct Written {
    /// For each client, the number of its rounds.
    rounds: Vec<usize>,
    /// Acknowledged databases.
    databases: Vec<String>,
    /// For each client, the acknowledged snapshots of its table.
    snapshots: Vec<Vec<u64>>,
    /// Number of refusals that were right.
    refusals: usize,
    /// For each client, the rounds whose command the service has acknowledged.
    pub commands: Vec<Vec<usize>>,
    /// Number of repeated commands that have got their first answer again.
    repetitions: usize,
    logins: Logins,
}

/// One client for each frontend. They stop when this is dropped.
pub struct Clients {
    written: Arc<Mutex<Written>>,
    /// For each client, the lock that it holds during a round.
    gates: Vec<Arc<Gate<()>>>,
    /// Each thread ends when its sender is dropped.
    threads: Vec<(Sender<()>, JoinHandle<()>)>,
}

impl Clients {
    /// Creates the user and the tables, and starts the clients.
    pub fn start(cluster: &Cluster) -> Result<Self> {
        cluster.frontends[0].mariadb().ok(CREATE_USER);
        let size = cluster.frontends.len();
        let written = Arc::new(Mutex::new(Written {
            rounds: vec![0; size],
            snapshots: vec![Vec::new(); size],
            commands: vec![Vec::new(); size],
            ..Written::default()
        }));
        let (mut gates, mut threads) = (Vec::new(), Vec::new());
        for (at, address) in lake::addresses(cluster).into_iter().enumerate() {
            let runtime = Builder::new_current_thread().enable_all().build()?;
            let mut rest = Client::new(vec![address.clone()], 0);
            runtime.block_on(appender::create_namespace(&mut rest, NAMESPACE))?;
            runtime.block_on(appender::create_table(&mut rest, NAMESPACE, &format!("t{at}")))?;
            let (sql, written) = (cluster.frontends[at].mariadb(), Arc::clone(&written));
            let tally = Tally::at(&cluster.frontends[at]);
            let writer = Writer { at, sql, tally, address, runtime, written };
            let (gate, (stop, stopped)) = (Arc::new(Gate::new(())), channel::<()>());
            gates.push(Arc::clone(&gate));
            let writing = move || {
                while stopped.recv_timeout(ROUND_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    let _open = gate.blocking_lock();
                    writer.round();
                }
            };
            threads.push((stop, thread::spawn(writing)));
        }
        Ok(Self { written, gates, threads })
    }

    /// Lets the client of a frontend finish its round. It rests until the result is dropped.
    pub fn pause(&self, at: usize) -> OwnedMutexGuard<()> {
        Arc::clone(&self.gates[at]).blocking_lock_owned()
    }

    /// Moves the clients to a user of their own, and those of MySQL to TLS.
    pub fn leave_root(&self, frontend: &Frontend, ca_file: PathBuf) {
        let _pauses: Vec<_> = (0..self.gates.len()).map(|at| self.pause(at)).collect();
        let first_rounds = self.written.lock().rounds.clone();
        let own = OwnLogin::create(frontend, ca_file, first_rounds);
        self.written.lock().logins.own = Some(own);
    }

    /// Creates the token with which the commands that `root` has sent are repeated at the end.
    pub fn create_root_token(&self, frontend: &Frontend) {
        let authorization = create_token(frontend, "root");
        self.written.lock().logins.root = Some(authorization);
    }

    /// Waits until each client has got through some more rounds.
    pub fn wait(&self) {
        let before = self.written.lock().rounds.clone();
        eventually("each client writes", || {
            let now = self.written.lock().rounds.clone();
            now.iter().zip(&before).all(|(now, then)| *now >= then + ROUNDS_AFTER).then_some(())
        });
    }

    /// Returns the answers so far.
    pub fn written(&self) -> Written {
        self.written.lock().clone()
    }

    /// Stops the clients and returns their answers.
    pub fn stop(mut self) -> Written {
        for (stop, thread) in self.threads.drain(..) {
            drop(stop);
            thread.join().expect("a client does not panic");
        }
        self.written()
    }
}

/// The client of one frontend.
struct Writer {
    at: usize,
    sql: Mariadb,
    tally: Tally,
    /// The address for Iceberg clients.
    address: String,
    runtime: Runtime,
    written: Arc<Mutex<Written>>,
}

impl Writer {
    /// Creates a database, commits a snapshot, sends a command that the host must refuse, and calls
    /// the service.
    fn round(&self) {
        let (at, round) = (self.at, self.written.lock().rounds[self.at]);
        let failed = |what: &str, why: &str| eprintln!("client {}, {what}: {why}", at + 1);
        let logins = self.written.lock().logins.clone();
        let sql = logins.mariadb(&self.sql);

        let database = format!("w{at}_{round}");
        match sql.run(&format!("CREATE DATABASE {database}")) {
            Ok(_) => self.written.lock().databases.push(database),
            Err(error) => failed("CREATE DATABASE", &error),
        }
        let (id, parent) = (round as u64 + 1, self.written.lock().snapshots[at].last().copied());
        // A connection does not outlast the round, because the frontend may be restarted then.
        let mut rest = Client::new(vec![self.address.clone()], 0);
        let header = logins.current().map(|value| ("authorization", value.to_owned()));
        rest.set_headers(Vec::from_iter(header));
        match self.runtime.block_on(rest.call("POST", &table(at), Some(&commit(id, parent)))) {
            Ok(_) => self.written.lock().snapshots[at].push(id),
            Err(miss) => failed("commit", &format!("{miss:?}")),
        }
        match sql.run(CREATE_USER) {
            Err(error) if error.contains(REFUSAL) => self.written.lock().refusals += 1,
            other => failed("CREATE USER", &format!("{other:?}")),
        }

        match self.tally.note(&logins, at, round) {
            Ok(()) => self.written.lock().commands[at].push(round),
            Err(error) => failed("command", &format!("{error:#}")),
        }
        // The frontend may have got the other program since the round before.
        match self.tally.note(&logins, at, round.saturating_sub(1)) {
            Ok(()) => self.written.lock().repetitions += 1,
            Err(error) => failed("repeated command", &format!("{error:#}")),
        }
        self.written.lock().rounds[at] += 1;
    }
}

/// Returns the path of a client's table.
fn table(at: usize) -> String {
    format!("/namespaces/{NAMESPACE}/tables/t{at}")
}

/// Returns the commit of an append. The catalog reads no manifest list, so none is written.
fn commit(id: u64, parent: Option<u64>) -> Value {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let mut snapshot = json!({
        "snapshot-id": id,
        "sequence-number": id,
        "timestamp-ms": u64::try_from(now.as_millis()).unwrap_or_default(),
        "manifest-list": format!("file:///unwritten/snap-{id}.avro"),
        "summary": { "operation": "append" },
        "schema-id": 0,
    });
    if let Some(parent) = parent {
        snapshot["parent-snapshot-id"] = parent.into();
    }
    json!({
        "requirements": [{ "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent }],
        "updates": [
            { "action": "add-snapshot", "snapshot": snapshot },
            { "action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": id },
        ],
    })
}

impl Written {
    /// Returns rows that check that no write has failed.
    pub fn failures(&self) -> [Row; 5] {
        let rounds: usize = self.rounds.iter().sum();
        let row = |what: &str, ok: usize| Row::statements(what, ok, rounds - ok);
        [
            row("CREATE DATABASE", self.databases.len()),
            row("Iceberg commits", self.snapshots.iter().map(Vec::len).sum()),
            row("refusals of a repeated CREATE USER", self.refusals),
            row("commands of the service", self.commands.iter().map(Vec::len).sum()),
            row("commands repeated with their key", self.repetitions),
        ]
    }

    /// Returns rows that check that a frontend has each acknowledged write exactly once: those of
    /// the catalog, and those of the service. `place` ends the names of the rows.
    pub fn account(&self, place: &str, frontend: &Frontend) -> [Row; 2] {
        let what = format!("service commands {place}");
        [
            self.account_for_catalog(&format!("catalog writes {place}"), frontend),
            Tally::at(frontend).account(&what, &self.logins, &self.commands),
        ]
    }

    fn account_for_catalog(&self, what: &str, frontend: &Frontend) -> Row {
        // A database cannot exist twice: a second run of its statement shows as a failed write.
        let present = BTreeSet::from_iter(frontend.mariadb().databases("w%"));
        let mut lost = self.databases.iter().filter(|name| !present.contains(*name)).count();
        let (mut all, mut duplicate) = (self.databases.len(), 0);
        let header = self.logins.current().map(|value| format!("Authorization: {value}\r\n"));
        let header = header.unwrap_or_default();
        for (at, acknowledged) in self.snapshots.iter().enumerate() {
            let target = format!("/v1/{CATALOG}{}", table(at));
            let (_, body) = frontend.ask_with("GET", &target, &header, "");
            let loaded: Value = serde_json::from_str(&body).unwrap_or_default();
            let snapshots = loaded["metadata"]["snapshots"].as_array().into_iter().flatten();
            let listed = Vec::from_iter(snapshots.filter_map(|it| it["snapshot-id"].as_u64()));
            let ids = BTreeSet::from_iter(listed.iter().copied());
            duplicate += listed.len() - ids.len();
            lost += acknowledged.iter().filter(|id| !ids.contains(*id)).count();
            all += acknowledged.len();
        }
        let measured = format!("{lost} LOST, {duplicate} DUP of {all}");
        Row::new(what, measured, Finding::Violations(lost + duplicate))
    }
}
