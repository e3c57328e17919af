//! Commits and loads while each trip to the store takes long, by clients that go round the
//! frontends as behind a load balancer.
//!
//! The time of a request shows how many trips it waits for in a row. Clients write their own files
//! beforehand and without the delay, which leaves frontends little time between two commits.
//! Quorate rebases an append that lost a race. rustberg refuses it, so its time includes a second
//! attempt without a pause: a load, two delayed trips for the lists, and a commit. The part fails
//! if an answer lacks a snapshot, or if Quorate has left an append unchecked.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures_util::future::try_join_all;
use serde_json::{Value, json};

use super::append::Append;
use super::delay::DELAY;
use super::site::{Files, Server, Site};
use super::{FRONTENDS, Failures, NAMESPACE, failed, sql};
use crate::bench::report::Spread;
use crate::lake::appender::create_table_with;
use crate::lake::http::{Client, Miss};
use crate::lake::{BUCKET, Rows};

/// Number of requests of each client in a round that are not measured, and of those that are.
const WARM_UP: usize = FRONTENDS;
const SAMPLES: usize = 4 * FRONTENDS;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    CommitAtSame,
    CommitAtNext,
    LoadAtNext,
    /// An append whose parent is no longer the head. Quorate merges it.
    LateAppend,
}

const CASES: [(Case, &str); 4] = [
    (Case::CommitAtSame, "commit, same frontend"),
    (Case::CommitAtNext, "commit, next frontend"),
    (Case::LoadAtNext, "load after a commit, next frontend"),
    (Case::LateAppend, "append that lost a race"),
];

/// Measures all catalogs of a site and prints the results.
pub async fn run(site: &Site, rounds: usize) -> Result<()> {
    println!(
        "{:<35} {:<9} {:>8} {:>13} {:>12}",
        "request", "system", "p50 ms", "min..max", "p50 / delay"
    );
    plain(site).await?;
    let mut failures = Failures::default();
    for (case, name) in CASES {
        let mut systems: Vec<_> = site.servers().iter().map(|one| (*one, Vec::new())).collect();
        for round in 0..rounds {
            for (server, times) in &mut systems {
                let clients = (0..FRONTENDS).map(|at| measure(site, *server, case, (round, at)));
                let what = format!("{name}, {}", server.name());
                let measured = failures.note(&what, try_join_all(clients).await);
                times.extend(measured.unwrap_or_default().concat());
            }
            systems.reverse();
        }
        systems.sort_by_key(|(server, _)| server.name());
        for (server, times) in systems.iter().filter(|(_, times)| !times.is_empty()) {
            print(name, server.name(), times);
        }
    }
    failures.note("the check of appends", all_were_checked(site));
    failures.end()
}

fn print(request: &str, system: &str, times: &[Duration]) {
    let Spread { median, min, max } = Spread::of(times.iter().map(|time| time.as_secs_f64() * 1e3));
    let (range, delays) = (format!("{min:.0}..{max:.0}"), median / DELAY.as_millis() as f64);
    println!("{request:<35} {system:<9} {median:>8.1} {range:>13} {delays:>12.1}");
}

/// Measures single trips to the store.
async fn plain(site: &Site) -> Result<()> {
    let (mut files, mut writes, mut reads) = (site.files(), Vec::new(), Vec::new());
    for number in 0..SAMPLES {
        let (url, began) = (format!("s3://{BUCKET}/plain-{number}"), Instant::now());
        files.write(&url, Bytes::copy_from_slice(site.rows.manifest())).await?;
        let written = Instant::now();
        files.read(&url).await?;
        writes.push(written - began);
        reads.push(written.elapsed());
    }
    print("write a small file", "the store", &writes);
    print("read it", "the store", &reads);
    Ok(())
}

/// Fails if Quorate has saved trips by accepting an append unchecked.
fn all_were_checked(site: &Site) -> Result<()> {
    let statement = "SELECT `Table` FROM quorate.table_health WHERE UncheckedAppends > 0";
    let shown = sql(&site.cluster.frontends[0], statement)?;
    ensure!(shown.rows().is_empty(), "{:?} have unchecked appends", shown.column("Table"));
    Ok(())
}

/// Returns the times of one client with a new table. It begins at the frontend at position `at`.
async fn measure(
    site: &Site,
    server: Server,
    case: Case,
    (round, at): (usize, usize),
) -> Result<Vec<Duration>> {
    let frontends = if case == Case::CommitAtSame { 1 } else { FRONTENDS };
    let mut clients: Vec<_> = (at..at + frontends).map(|at| site.client(server, at)).collect();
    let name = format!("c{}_r{round}_f{at}", case as u8);
    let properties = json!({ "commit.merge-appends": (case == Case::LateAppend).to_string() });
    create_table_with(&mut clients[0], NAMESPACE, &name, &properties).await?;
    let mut engine = Engine {
        server,
        clients,
        path: format!("/namespaces/{NAMESPACE}/tables/{name}"),
        metadata: Value::Null,
        near: site.near_files(),
        far: site.files(),
        rows: Arc::clone(&site.rows),
        appends: 0,
    };
    engine.ask(None).await?;
    let mut times = Vec::new();
    for _ in 0..WARM_UP + SAMPLES {
        times.push(engine.sample(case).await?);
    }
    Ok(times.split_off(WARM_UP))
}

/// The only client of a table.
struct Engine {
    server: Server,
    /// A connection to each frontend that it uses. Each request takes the next one.
    clients: Vec<Client>,
    path: String,
    /// The table as in the last answer.
    metadata: Value,
    /// The store without the delay, for the files that are written before the time is taken.
    near: Files,
    far: Files,
    rows: Arc<Rows>,
    /// Number of appends that it has prepared.
    appends: usize,
}

impl Engine {
    async fn sample(&mut self, case: Case) -> Result<Duration> {
        let (_, commit) = self.prepare().await?;
        let time = match case {
            Case::CommitAtSame | Case::CommitAtNext => self.ask(Some(&commit)).await?,
            Case::LoadAtNext => {
                self.ask(Some(&commit)).await?;
                self.ask(None).await?
            }
            Case::LateAppend => {
                let (mut late, outdated) = self.prepare().await?;
                self.ask(Some(&commit)).await?;
                self.append_late(&mut late, &outdated).await?
            }
        };
        let found = self.metadata["snapshots"].as_array().map_or(0, Vec::len);
        ensure!(found == self.appends, "{found} snapshots after {} appends", self.appends);
        Ok(time)
    }

    /// Writes the files of an append, and returns it with its commit.
    async fn prepare(&mut self) -> Result<(Append, Value)> {
        self.appends += 1;
        let mut append = Append::new(&self.rows);
        let commit = append.attempt(&mut self.near, &self.metadata).await?;
        Ok((append, commit))
    }

    /// Returns the time until an outdated commit has succeeded. A catalog that does not merge
    /// refuses it, and gets the next attempt without a pause.
    async fn append_late(&mut self, append: &mut Append, outdated: &Value) -> Result<Duration> {
        let began = Instant::now();
        match self.send(Some(outdated)).await {
            Err(Miss::Conflict(_)) if self.server != Server::Quorate => {
                self.ask(None).await?;
                let commit = append.attempt(&mut self.far, &self.metadata).await?;
                self.ask(Some(&commit)).await.context("the second attempt")?;
            }
            outcome => outcome.map_err(|miss| failed(&self.path, &miss))?,
        }
        Ok(began.elapsed())
    }

    /// Works like [`send`](Self::send), and returns the time until the answer.
    async fn ask(&mut self, commit: Option<&Value>) -> Result<Duration> {
        let began = Instant::now();
        self.send(commit).await.map_err(|miss| failed(&self.path, &miss))?;
        Ok(began.elapsed())
    }

    /// Sends a commit, or else loads the table.
    async fn send(&mut self, commit: Option<&Value>) -> Result<(), Miss> {
        self.clients.rotate_left(1);
        let method = if commit.is_some() { "POST" } else { "GET" };
        self.metadata = self.clients[0].call(method, &self.path, commit).await?["metadata"].take();
        Ok(())
    }
}
