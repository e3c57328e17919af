//! Measures many observers: their cost for the leader, and the time that they need to find another
//! upstream, which is the frontend that they receive the log from. Also checks their digests.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use quorate::proto::client::Consistency;
use tokio::runtime::Runtime;

use super::load::Load;
use super::report::{Finding, Row, Times};
use super::{Options, Profile, cluster, join, others};
use crate::bench::usage::Usage;
use crate::endurance::client::Client;
use crate::{Cluster, Frontend, eventually, eventually_async};

const VOTERS: usize = 3;
const OBSERVERS: usize = 20;
/// Number of clients that write, all through the leader.
const CLIENTS: usize = 4;
/// Minimum time between the beginnings of two writes of a client. That gives 40 writes per second,
/// which twenty observers on two cores can apply.
const WRITE_INTERVAL: Duration = Duration::from_millis(100);
/// Time over which the leader's processor time is measured, with and without observers in turn.
const PHASE: Duration = Duration::from_secs(20);
/// Number of measurements with observers.
const ROUNDS: usize = 3;
/// Time within which observers must catch up.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(120);
/// Maximum number of upstreams that are killed.
const KILLS_MAX: usize = 6;

/// The leader's processor time per write in each measurement, in microseconds.
#[derive(Default)]
struct Cost(Vec<f64>);

impl Cost {
    fn mean(&self) -> f64 {
        self.0.iter().sum::<f64>() / self.0.len().max(1) as f64
    }

    /// Returns half of the difference between the maximum and the minimum, relative to the mean.
    fn noise(&self) -> f64 {
        let least = self.0.iter().copied().fold(f64::INFINITY, f64::min);
        let greatest = self.0.iter().copied().fold(0.0, f64::max);
        (greatest - least) / 2.0 / self.mean()
    }
}

/// Measures a cluster with and without observers.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path, options: &Options) -> Result<Vec<Row>> {
    let mut cluster = cluster(dir, VOTERS, Profile::Fast);
    let leader = cluster.leader(0);
    let followers = others(VOTERS, leader);
    let runtime = Runtime::new()?;
    let mut load = Load::new(WRITE_INTERVAL)?;
    load.add(leader, &cluster.frontends[leader], CLIENTS);

    let (mut without, mut with) = (Cost::default(), Cost::default());
    without.0.push(phase(&cluster, leader, &load)?);
    for number in 0..OBSERVERS {
        join(&mut cluster, "OBSERVER", followers[number % followers.len()]);
    }
    let observers: Vec<_> = (VOTERS..VOTERS + OBSERVERS).collect();
    let mut caught_up = Times::default();
    for round in 1..=ROUNDS {
        caught_up.push(catch_up(&runtime, &cluster, leader, &observers)?);
        with.0.push(phase(&cluster, leader, &load)?);
        if round < ROUNDS {
            for observer in &observers {
                cluster.frontends[*observer].stop();
            }
            without.0.push(phase(&cluster, leader, &load)?);
            // Twenty starts at once would keep the voters from the processors for longer than an
            // election timeout.
            for observer in &observers {
                cluster.frontends[*observer].start_and_wait();
            }
        }
        let (without, with) = (without.mean(), with.mean());
        eprintln!(
            "observers, round {round}: the leader used {without:.0} us of processor time per write \
             without observers, {with:.0} us with them"
        );
    }
    ensure!(cluster.leader(leader) == leader, "the leader changed while it was measured");
    let fed = upstreams(&cluster, leader);
    let by_leader = fed.iter().filter(|at| **at == Some(leader)).count();
    let unfed = fed.iter().filter(|at| at.is_none()).count();

    let kills = options.runs.min(KILLS_MAX);
    let mut moved = Times::default();
    for kill in 1..=kills {
        let took = lose_upstream(&runtime, &mut cluster, leader)?;
        let ms = took.as_millis();
        eprintln!("observers, kill {kill}: all had another upstream after {ms} ms");
        moved.push(took);
    }
    let verdict = load.judge()?;
    let shown = cluster.assert_agreement(leader);
    ensure!(shown.rows().len() == VOTERS + OBSERVERS, "a frontend is missing:\n{}", shown.text);
    let cost = with.mean() / without.mean() - 1.0;
    let costs = format!(
        "{:+.1} %: {:.0} us (noise {:.1} %), without {:.0} us (noise {:.1} %)",
        cost * 100.0,
        with.mean(),
        with.noise() * 100.0,
        without.mean(),
        without.noise() * 100.0
    );
    let fed = format!("{} of {OBSERVERS}", OBSERVERS - by_leader - unfed);
    Ok(vec![
        Row::figure(format!("leader's processor time per write, {OBSERVERS} observers"), costs),
        Row::new(
            "observers fed by followers or observers",
            fed,
            Finding::Violations(by_leader + unfed),
        ),
        Row::figure("started observers: until all have applied", caught_up.to_string()),
        Row::agreement(&shown),
        Row::figure(
            "kill -9 of an upstream: until each of its observers applies writes",
            moved.to_string(),
        ),
        Row::account("writes beside observers", &verdict),
    ])
}

/// Returns the leader's processor time per acknowledged write, in microseconds.
fn phase(cluster: &Cluster, leader: usize, load: &Load) -> Result<f64> {
    let process = cluster.frontends[leader].process().context("the leader runs")?;
    // The measurement starts after the writes have continued.
    let from = load.wait(&[leader], Instant::now(), 5);
    let before = Usage::of(&[process])?;
    std::thread::park_timeout(PHASE);
    let to = Instant::now();
    let used = Usage::of(&[process])?.since(before);
    let writes = load.seen(&[leader], from, to).ok;
    ensure!(writes > 0, "no writes in {PHASE:?}");
    Ok(used.cpu.as_secs_f64() * 1e6 / writes as f64)
}

/// Writes a key through a frontend and returns its LSN.
pub(super) async fn put(client: &mut Client, key: &[u8], value: &[u8]) -> Result<u64> {
    let request = kv::Request::Put { key, value };
    let answer = client.call(&request, Consistency::Session).await;
    let answer = answer.map_err(|miss| anyhow::anyhow!("a put: {miss:?}"))?;
    match kv::Response::unpack(&answer)? {
        kv::Response::Put { version } => Ok(version),
        other => anyhow::bail!("a put was answered by {other:?}"),
    }
}

/// Writes a key and returns the time until all these observers have applied it.
fn catch_up(
    runtime: &Runtime,
    cluster: &Cluster,
    through: usize,
    observers: &[usize],
) -> Result<Duration> {
    let began = Instant::now();
    let mut client = Client::new(vec![cluster.frontends[through].rpc()], 0);
    let lsn = runtime.block_on(put(&mut client, b"catch up", b"now"))?;
    // All observers catch up at the same time, so the order of the checks does not matter.
    for at in observers {
        runtime.block_on(applied(cluster.frontends[*at].rpc(), lsn));
    }
    Ok(began.elapsed())
}

/// Reads until the frontend has applied an LSN.
async fn applied(rpc: String, lsn: u64) {
    let mut client = Client::new(vec![rpc], 0);
    let read = kv::Request::Get { key: b"catch up" };
    let caught_up = async || client.call_after(&read, Consistency::Session, lsn).await.ok();
    eventually_async(CATCH_UP_LIMIT, "an observer has caught up", caught_up).await;
}

/// Returns the position of each observer's upstream, as the frontend at `asked` shows it.
fn upstreams(cluster: &Cluster, asked: usize) -> Vec<Option<usize>> {
    let shown = cluster.frontends[asked].mariadb().ok("SHOW FRONTENDS");
    let of = |frontend: &Frontend| {
        let upstream = shown.of_frontend(frontend, "Upstream")?;
        cluster.frontends.iter().position(|other| other.address() == upstream)
    };
    cluster.frontends[VOTERS..].iter().map(of).collect()
}

/// Kills the follower that feeds most observers. Returns the time until all these observers have
/// applied a write that was made after the kill.
fn lose_upstream(runtime: &Runtime, cluster: &mut Cluster, leader: usize) -> Result<Duration> {
    let all = eventually("every observer has an upstream", || {
        upstreams(cluster, leader).into_iter().collect::<Option<Vec<_>>>()
    });
    let fed_by = |at: usize| all.iter().filter(|upstream| **upstream == at).count();
    let victim = others(VOTERS, leader).into_iter().max_by_key(|at| fed_by(*at));
    let victim = victim.context("there are followers")?;
    let fed = (0..all.len()).filter(|number| all[*number] == victim);
    let orphans: Vec<_> = fed.map(|number| VOTERS + number).collect();
    ensure!(!orphans.is_empty(), "no follower feeds any observer: {all:?}");
    cluster.frontends[victim].kill();
    let took = catch_up(runtime, cluster, leader, &orphans)?;
    cluster.frontends[victim].start();
    cluster.wait_whole();
    Ok(took)
}
