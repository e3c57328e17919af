//! Measures a module for applications: the price of the macro, lookups, and many subscribers.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;

use super::report::Spread;
use super::usage::{Usage, resident_bytes};
use crate::application::Application;
use crate::{Cluster, modules};

/// The number of rounds, and the length of each.
const ROUNDS: usize = 7;
const ROUND: Duration = Duration::from_secs(2);
const SUBSCRIBERS: usize = 5000;
/// The subscribers that read nothing, and the events that all get in each round.
const STALLED: usize = 500;
const EVENTS: usize = 20;

/// Runs all parts, and prints their figures.
///
/// # Errors
/// If a request fails, or if a subscriber misses an event.
pub fn run() -> Result<()> {
    calls()?;
    lookups()?;
    subscribers()
}

/// Returns the processor time of a cluster for each operation, in microseconds.
fn cost(cluster: &Cluster, work: &(impl Fn() -> Result<u32> + ?Sized)) -> Result<f64> {
    let (before, began, mut count) = (Usage::of(&cluster.processes())?, Instant::now(), 0);
    while began.elapsed() < ROUND {
        count += work()?;
    }
    let used = Usage::of(&cluster.processes())?.since(before).cpu;
    Ok(used.as_secs_f64() * 1e6 / f64::from(count))
}

/// Loads two clusters at the same time, so that noise meets both, and prints the ratio of their costs.
fn compare(
    name: &str,
    clusters: [&Cluster; 2],
    work: impl Fn(usize) -> Result<u32> + Sync,
) -> Result<()> {
    let round = |_| {
        std::thread::scope(|scope| {
            let second = scope.spawn(|| cost(clusters[1], &|| work(1)));
            let first = cost(clusters[0], &|| work(0))?;
            Ok([first, second.join().expect("the client does not panic")?])
        })
    };
    let rounds = (0..ROUNDS).map(round).collect::<Result<Vec<_>>>()?;
    let [first, second] = [0, 1].map(|at| Spread::of(rounds.iter().map(|it| it[at])).median);
    let ratio = Spread::of(rounds.iter().map(|[first, second]| second / first));
    println!("{name}: {first:.0} us and {second:.0} us of processor time, ratio {ratio:.2?}");
    Ok(())
}

fn seats(cluster: &Cluster, at: usize) -> Application {
    Application::new(&cluster.frontends[at], "seats")
}

fn calls() -> Result<()> {
    let [by_hand, by_macro] = [modules::SEATS_BY_HAND, modules::SEATS].map(|file| {
        let cluster = Cluster::start(1);
        cluster.frontends[0].module(&["publish", file]).expect(0, &[]);
        cluster
    });
    let (clusters, next) = ([&by_hand, &by_macro], AtomicU32::new(0));
    for (name, has_key) in [("by hand, by the macro", false), ("by hand, with a key", true)] {
        compare(name, clusters, |at| {
            let (seat, mut client) = (next.fetch_add(1, Ordering::Relaxed), seats(clusters[at], 0));
            if has_key {
                client = client.with("Idempotency-Key", &format!("{seat:036}"));
            }
            let answer = client.call("reserve", &json!({"show": "a", "seat": seat, "guest": "b"}));
            ensure!(answer.status == 200, "{answer:?}");
            Ok(1)
        })?;
    }
    Ok(())
}

fn lookups() -> Result<()> {
    const ROWS: [u32; 2] = [2500, 250_000];
    const STATEMENTS: u32 = 500;
    let clusters = ROWS.map(|rows| {
        let cluster = Cluster::start_with(1, Some(modules::SEATS));
        for first in (0..rows).step_by(500) {
            let part = json!({"show": "aida", "first": first, "count": 500});
            assert_eq!(seats(&cluster, 0).call("fill", &part).status, 200);
        }
        cluster
    });
    for (name, condition) in [
        ("key in 2,500 and 250,000 rows", "`show` = 'aida' AND seat = '#'"),
        ("index in 2,500 and 250,000 rows", "guest = 'guest #'"),
    ] {
        compare(name, clusters.each_ref(), |at| {
            let seats = (0..STATEMENTS).map(|_| rand::random_range(0..ROWS[at]).to_string());
            let select = |seat: String| {
                format!("SELECT seat FROM seats.seats WHERE {};", condition.replace('#', &seat))
            };
            let found =
                clusters[at].frontends[0].mariadb().ok(&seats.map(select).collect::<String>());
            ensure!(found.text.lines().count() == 2 * STATEMENTS as usize, "a row is missing");
            Ok(STATEMENTS)
        })?;
    }
    Ok(())
}

fn subscribers() -> Result<()> {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit })?;
    let mut cluster = Cluster::start_with(1, Some(modules::SEATS));
    cluster.add_observer();
    cluster.wait_whole();
    let observer = cluster.frontends[1].process().context("the observer runs")?;
    let memory = || resident_bytes(observer).map(|bytes| bytes >> 20);
    let (idle, client) = (memory()?, seats(&cluster, 1));
    let streams = (0..SUBSCRIBERS).map(|_| client.follow("").ok()).collect::<Option<Vec<_>>>();
    let mut streams =
        streams.context("the observer has refused a subscriber; raise `ulimit -n`")?;
    let (connected, mut times) = (memory()?, Vec::new());
    let mut round = |bytes: usize, events: usize| {
        let text = |number| format!("{number:0bytes$}");
        let began = Instant::now();
        for number in 0..events {
            seats(&cluster, 0).call("notify", &json!({"text": text(number)})).position();
        }
        for stream in &mut streams[STALLED..] {
            let texts = stream.take(events).map(|event| event.data);
            ensure!(texts.eq((0..events).map(text)), "a subscriber has missed an event");
        }
        Ok(began.elapsed().as_secs_f64())
    };
    for _ in 0..ROUNDS {
        times.push(round(100, 1)?);
    }
    println!(
        "{SUBSCRIBERS} subscribers: an event has reached all after {:.3?} s",
        Spread::of(times)
    );
    let peaks = (0..ROUNDS).map(|_| round(1000, EVENTS).and_then(|_| memory()));
    let peak = peaks.collect::<Result<Vec<_>>>()?.into_iter().max().unwrap_or_default();
    println!("the observer's memory: {idle} MiB, {connected} MiB with them, {peak} MiB under load");
    Ok(())
}
