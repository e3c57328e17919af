//! Many writers on one table. Each does the steps of Iceberg's Java library, with its retries.
//!
//! The part counts the appends that give up, and the acknowledged snapshots that a table lacks
//! afterwards. SeaweedFS 4.18 loses some.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;

use super::append::Append;
use super::site::{Files, Server, Site};
use super::{NAMESPACE, failed};
use crate::bench::report::Spread;
use crate::lake::Rows;
use crate::lake::appender::create_table_with;
use crate::lake::http::{Client, Miss};

/// The numbers of writers.
const WRITERS: [usize; 3] = [1, 8, 64];
/// Number of appends of all writers in a round. Each round has a new table, so that a faster catalog
/// does not get a longer history.
const APPENDS: usize = 192;
/// Java's defaults: the number of retries, and the first pause, which doubles.
const RETRIES: u32 = 4;
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// The results of one round.
struct Round {
    per_second: f64,
    given_up: usize,
    /// Number of acknowledged appends that the table lacks.
    lost: usize,
    slowest: Duration,
}

/// Measures all catalogs of a site, Quorate with and without merging, and prints the results.
pub async fn run(site: &Site, rounds: usize) -> Result<()> {
    let plain = site.servers().iter().map(|server| (server.name(), *server, false));
    let systems: Vec<_> =
        [("quorate merges", Server::Quorate, true)].into_iter().chain(plain).collect();
    println!(
        "{:<7} {:>7}  {:<15} {:>9} {:>12} {:>10} {:>8} {:>5}",
        "store", "writers", "system", "appends/s", "min..max", "slowest ms", "given up", "lost"
    );
    for writers in WRITERS {
        let mut results: Vec<_> = systems.iter().map(|_| Vec::new()).collect();
        let mut order: Vec<_> = (0..systems.len()).collect();
        for number in 0..rounds {
            for at in &order {
                let (name, server, merges) = systems[*at];
                let table = format!("w{writers}_r{number}_s{at}");
                match round(site, (server, merges), &table, writers).await {
                    Ok(round) => results[*at].push(round),
                    Err(error) if server == Server::Quorate => return Err(error),
                    Err(error) => eprintln!("leaving out a round of {name}: {error:#}"),
                }
            }
            order.reverse();
        }
        let rate = |rounds: &[Round]| Spread::of(rounds.iter().map(|round| round.per_second));
        for ((name, ..), rounds) in systems.iter().zip(&results) {
            let Spread { median, min, max } = rate(rounds);
            let slowest = rounds.iter().map(|round| round.slowest.as_millis()).max().unwrap_or(0);
            let sum = |count: fn(&Round) -> usize| rounds.iter().map(count).sum::<usize>();
            println!(
                "{:<7} {writers:>7}  {name:<15} {median:>9.1} {:>12} {slowest:>10} {:>8} {:>5}",
                site.name(),
                format!("{min:.0}..{max:.0}"),
                format!("{}/{}", sum(|round| round.given_up), rounds.len() * APPENDS),
                sum(|round| round.lost),
            );
        }
        let best = results[2..].iter().map(|rounds| rate(rounds).median).fold(0.0, f64::max);
        println!("{:>32} {:>8.2}x", "merging / best peer", rate(&results[0]).median / best);
    }
    Ok(())
}

async fn round(
    site: &Site,
    (server, merges): (Server, bool),
    table: &str,
    writers: usize,
) -> Result<Round> {
    let mut client = site.client(server, 0);
    let properties = json!({ "commit.merge-appends": merges.to_string() });
    create_table_with(&mut client, NAMESPACE, table, &properties).await?;
    let path = format!("/namespaces/{NAMESPACE}/tables/{table}");
    let began = Instant::now();
    let tasks = (0..writers).map(|number| {
        let (client, files) = (site.client(server, number), site.files());
        let mut writer = Writer { client, files, path: path.clone(), rows: Arc::clone(&site.rows) };
        tokio::spawn(async move {
            let mut times = Vec::new();
            for _ in 0..APPENDS / writers {
                let began = Instant::now();
                times.extend(writer.append().await?.then(|| began.elapsed()));
            }
            anyhow::Ok(times)
        })
    });
    let mut times = Vec::new();
    for ended in futures_util::future::join_all(tasks).await {
        times.extend(ended??);
    }
    let per_second = times.len() as f64 / began.elapsed().as_secs_f64();
    let loaded = client.call("GET", &path, None).await.map_err(|miss| failed(&path, &miss))?;
    let snapshots = loaded["metadata"]["snapshots"].as_array().map_or(0, Vec::len);
    Ok(Round {
        per_second,
        given_up: APPENDS - times.len(),
        lost: times.len().saturating_sub(snapshots),
        slowest: times.into_iter().max().unwrap_or_default(),
    })
}

struct Writer {
    client: Client,
    files: Files,
    path: String,
    rows: Arc<Rows>,
}

impl Writer {
    /// Appends a row. Returns `false` if it gives up.
    async fn append(&mut self) -> Result<bool> {
        let mut append = Append::new(&self.rows);
        for attempt in 0..=RETRIES {
            if attempt > 0 {
                let pause = FIRST_PAUSE * (1 << (attempt - 1));
                tokio::time::sleep(pause.mul_f64(rand::random_range(1.0..1.1))).await;
            }
            let path = format!("{}?snapshots=refs", self.path);
            let loaded = self.client.call("GET", &path, None).await;
            let metadata = loaded.map_err(|miss| failed(&path, &miss))?["metadata"].take();
            let commit = append.attempt(&mut self.files, &metadata).await?;
            match self.client.send("POST", &self.path, commit.to_string().into()).await {
                Ok(_) => return Ok(true),
                Err(Miss::Conflict(_)) => {}
                Err(miss) => return Err(failed(&self.path, &miss)),
            }
        }
        Ok(false)
    }
}
