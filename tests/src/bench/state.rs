//! A cluster with a large state: idle frontends, writes while snapshots are taken, and restarts
//! after `kill -9`.
//!
//! Idle frontends are measured first, because a restart frees memory that a long run has left in
//! use. Before each round of snapshots and before each restart, a tenth of the values is written
//! again. Without that, a snapshot would share nearly all files with the previous one, and a
//! restart would find the whole state in table files.
//!
//! The run needs about ten times as much free disk space as the state has.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use quorate::proto::client::Consistency;
use quorate_cli::load::{self, Plan};
use tokio::runtime::Runtime;

use super::compare::Rounds;
use super::idle::{self, Idle};
use super::{key, value};
use crate::endurance::client::Client;
use crate::endurance::fill;
use crate::mysql::{Connection, Login};
use crate::prove::Row;
use crate::prove::answers::{Seen, ms};
use crate::prove::load::Load;
use crate::prove::report::{self, Times};
use crate::{Cluster, eventually, eventually_async, modules};

/// The positions of all frontends.
const ALL: [usize; 3] = [0, 1, 2];
const GIB: f64 = (1_u64 << 30) as f64;
/// Size of each value that fills the state, in bytes. Larger values fill it faster.
const VALUE_BYTES: usize = 64 << 10;
/// The part of the values that is written again before a measurement.
const REWRITTEN: u64 = 10;

/// Number of clients that write, read and query before frontends are idle.
const MIXED_CLIENTS: usize = 24;
/// Duration of their load, the pause after it, and the measured time, relative to the duration of a
/// run. With the default of five seconds, these are one minute, five minutes and one minute.
const MIXED: u32 = 12;
const SETTLE: u32 = 60;
const IDLE: u32 = 12;

/// Number of clients per frontend that write during snapshots and restarts.
const WRITERS: usize = 2;
/// Acknowledged writes per client before a measurement, and while a frontend is down.
const WRITES: usize = 10;
/// A frontend that does not answer within this time after its start has failed.
const RESTART_LIMIT: Duration = Duration::from_secs(300);
/// The settings that decide when frontends take snapshots by themselves, and a value that no run
/// reaches.
const TRIGGERS: [&str; 3] =
    ["snapshot_log_bytes", "snapshot_log_entries", "snapshot_interval_seconds"];
const NEVER: u64 = 1 << 40;

/// Measures a state of `gib` GiB and prints the results.
///
/// # Errors
/// If the state cannot be written, or a measurement or a check fails.
pub async fn run(dir: &Path, gib: f64, rounds: Rounds) -> Result<()> {
    let dir = dir.to_owned();
    let rows = tokio::task::spawn_blocking(move || measure(&dir, gib, rounds)).await??;
    report::print(&rows)
}

/// Works like [`run`], but returns the results. Must not be called from an async thread.
///
/// # Errors
/// As [`run`].
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn measure(dir: &Path, gib: f64, Rounds { count, plan }: Rounds) -> Result<Vec<Row>> {
    eprintln!("starting three frontends");
    let cluster = Cluster::start_in(dir, ALL.len(), Some(modules::KV));
    let values = (gib * GIB / VALUE_BYTES as f64).ceil() as u64;
    let mut site = Site { cluster, values, runtime: Runtime::new()? };
    eprintln!("writing {gib} GiB");
    site.write(values)?;
    let mut rows = site.idle(plan.duration)?;
    // A snapshot that a frontend takes by itself could fall into a time without snapshots.
    let never = TRIGGERS.map(|key| format!("\"{key}\" = \"{NEVER}\"")).join(", ");
    site.cluster.frontends[0].mariadb().ok(&format!("ADMIN SET FRONTEND CONFIG ({never})"));
    let load = Load::start(&site.cluster, &ALL, WRITERS)?;
    rows.extend(site.snapshots(&load, count, plan.duration)?);
    for is_leader in [false, true] {
        rows.extend(site.restarts(&load, count, is_leader)?);
    }
    rows.push(Row::account("writes", &load.judge()?));
    rows.push(Row::agreement(&site.cluster.assert_agreement(0)));
    Ok(rows)
}

/// A running cluster.
struct Site {
    cluster: Cluster,
    /// Number of values that fill the state.
    values: u64,
    runtime: Runtime,
}

impl Site {
    /// Writes the first `count` values, whether they exist or not.
    fn write(&self, count: u64) -> Result<()> {
        let leader = &self.cluster.frontends[self.cluster.leader(0)];
        self.runtime.block_on(fill::fill(leader, count, VALUE_BYTES))
    }

    /// Measures each frontend after clients have used all of them. `unit` is the duration of a run.
    fn idle(&self, unit: Duration) -> Result<Vec<Row>> {
        let leader = self.cluster.leader(0);
        let name = |at: usize| if at == leader { "quorate (leader)" } else { "quorate (follower)" };
        let processes = self.cluster.processes().into_iter().enumerate();
        let servers = processes.map(|(at, process)| (name(at), vec![process])).collect();
        self.runtime.block_on(use_all(&self.cluster, unit * MIXED))?;
        eprintln!("measuring idle frontends for {} s", (unit * (SETTLE + IDLE)).as_secs());
        let measuring = idle::measure(servers, unit * SETTLE, unit * IDLE);
        let measured = self.runtime.block_on(measuring)?;
        Ok(measured.iter().map(Idle::row).collect())
    }

    /// Measures writes while each frontend takes a snapshot, in each of `count` rounds, and as long
    /// without a snapshot before each. `length` is the minimum time of both.
    fn snapshots(&self, load: &Load, count: usize, length: Duration) -> Result<[Row; 2]> {
        let (mut quiet, mut busy, mut times) = (Vec::new(), Vec::new(), Times::default());
        for _ in 0..count {
            self.write(self.values / REWRITTEN)?;
            // RocksDB compacts the new values, which also delays writes.
            thread::park_timeout(length);
            for frontend in &self.cluster.frontends {
                let client = frontend.mariadb();
                let without = watch(load, length, || ());
                let with = watch(load, length, || {
                    let began = Instant::now();
                    eventually("the frontend takes a snapshot", || {
                        client.run("ALTER SYSTEM CREATE IMAGE").ok()
                    });
                    times.push(began.elapsed());
                });
                eprintln!("slowest write during a snapshot: {with}; without: {without}");
                quiet.push(without);
                busy.push(with);
            }
        }
        let slowest = |all: &[Seen]| all.iter().map(|seen| seen.slowest).max().unwrap_or_default();
        let (with, without) = (slowest(&busy), slowest(&quiet));
        let ok = busy.iter().map(|seen| seen.ok).sum();
        let failures = busy.iter().map(|seen| seen.failures).sum();
        Ok([
            Row::figure(
                format!("snapshot of {}: slowest write meanwhile", self.size()),
                format!("{:.1} ms, without {:.1} ms; snapshots {times}", ms(with), ms(without)),
            ),
            Row::statements("snapshots: statements", ok, failures),
        ])
    }

    /// Kills the leader or a follower `count` times. Measures the time from its start to its first
    /// answer, and to its first answer that includes all acknowledged writes.
    fn restarts(&mut self, load: &Load, count: usize, is_leader: bool) -> Result<[Row; 2]> {
        let role = if is_leader { "the leader" } else { "a follower" };
        let (mut first, mut current) = (Times::default(), Times::default());
        for _ in 0..count {
            let at = if is_leader { self.cluster.leader(0) } else { self.cluster.follower() };
            let others = [(at + 1) % ALL.len(), (at + 2) % ALL.len()];
            self.write(self.values / REWRITTEN)?;
            let killed = Instant::now();
            self.cluster.frontends[at].kill();
            load.wait(&others, killed, WRITES);
            let began = Instant::now();
            self.cluster.frontends[at].start();
            let mut client = Client::new(vec![self.cluster.frontends[at].rpc()], 0);
            self.runtime.block_on(read(&mut client, Consistency::Any));
            let answered = began.elapsed();
            self.runtime.block_on(read(&mut client, Consistency::Linearizable));
            let caught_up = began.elapsed();
            eprintln!("restart of {role}: answers after {answered:.2?}, current {caught_up:.2?}");
            first.push(answered);
            current.push(caught_up);
            self.cluster.wait_whole();
            load.wait(&[at], began, 1);
        }
        let what = format!("kill -9 of {role} with {}: from its start", self.size());
        Ok([
            Row::figure(format!("{what} to its first answer"), first.to_string()),
            Row::figure("the same, until it has all acknowledged writes", current.to_string()),
        ])
    }

    /// Returns the size of all values, for reports.
    fn size(&self) -> String {
        format!("{:.2} GiB", self.values as f64 * VALUE_BYTES as f64 / GIB)
    }
}

/// Returns the writes of all clients while `act` runs, and for at least `length`.
fn watch(load: &Load, length: Duration, act: impl FnOnce()) -> Seen {
    let began = load.wait(&ALL, Instant::now(), WRITES);
    act();
    thread::park_timeout(length.saturating_sub(began.elapsed()));
    // A write that still waits belongs to this time, so its answer must come before the end.
    load.seen(&ALL, began, load.wait(&ALL, Instant::now(), 1))
}

/// Reads the first value again and again until the frontend of this client returns it.
async fn read(client: &mut Client, consistency: Consistency) {
    let key = fill::key(0);
    eventually_async(RESTART_LIMIT, "the frontend answers a read", async || {
        let answer = client.call(&kv::Request::Get { key: &key }, consistency).await.ok()?;
        let answer = kv::Response::unpack(&answer);
        matches!(answer, Ok(kv::Response::Get(Some(_)))).then_some(())
    })
    .await;
}

/// Lets clients write, read and query system relations through all frontends, as fast as they can.
async fn use_all(cluster: &Cluster, duration: Duration) -> Result<()> {
    let login = Login { user: "root".to_owned(), password: String::new(), tls: None };
    let mut clients = Vec::new();
    for frontend in cluster.frontends.iter().cycle().take(MIXED_CLIENTS) {
        let sql = Connection::open(frontend.query_port(), &login).await?;
        clients.push(Mixed { kv: Client::new(vec![frontend.rpc()], 0), sql, value: value() });
    }
    eprintln!("{MIXED_CLIENTS} clients write, read and query for {} s", duration.as_secs());
    let plan = Plan { warm_up: Duration::ZERO, duration, rate: None };
    let report = load::run(&plan, clients, || (), |_| ()).await;
    ensure!(report.done > 0, "no request succeeded: {:?}", report.first_error);
    eprintln!("{} requests, {} failed", report.done, report.failed);
    Ok(())
}

/// A client that uses a frontend over gRPC and MySQL in turn.
struct Mixed {
    kv: Client,
    sql: Connection,
    value: Vec<u8>,
}

impl load::Client for Mixed {
    async fn request(&mut self, n: u64) -> Result<()> {
        let key = key(n / 4);
        let request = match n % 4 {
            0 => kv::Request::Put { key: &key, value: &self.value },
            1 => kv::Request::Get { key: &key },
            2 => return self.sql.run("SELECT * FROM quorate.frontends").await,
            _ => return self.sql.run("SELECT * FROM quorate.modules").await,
        };
        let answer = self.kv.call(&request, Consistency::Session).await;
        answer.map(drop).map_err(|miss| anyhow!("{miss:?}"))
    }
}
