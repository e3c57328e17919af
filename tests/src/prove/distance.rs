//! Counts the round trips that an append and a load wait for, if the frontends are far apart:
//! `make prove name=distance`.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::network::site::{OBSERVER, Site};
use crate::lake::appender::{Appender, create_table};
use crate::lake::http::Client;
use crate::lake::{Python, Rows};

const ROUND_TRIP_MS: u64 = 200;
/// The time in which all frontends measure the distance.
const SETTLING_TIME: Duration = Duration::from_secs(4);
/// The clients at one frontend. Each has a table of its own.
const CLIENTS: usize = 4;
const APPENDS: usize = 12;

/// The times of a load, and of the commit after it.
struct Times {
    load: Duration,
    append: Duration,
}

/// Prints the medians as a table in Markdown.
///
/// # Errors
/// If the network cannot be created, or a request fails.
pub fn run(dir: &Path) -> Result<()> {
    let mut site = Site::start(dir, std::env::current_exe()?)?;
    let rows = Arc::new(Rows::prepare(&Python::new(), &dir.join("lake/rows"), APPENDS));
    let [leader, follower, _] = site.cluster.leader_and_followers();
    site.switch.set(&[], ROUND_TRIP_MS)?;
    std::thread::sleep(SETTLING_TIME);
    let runtime = tokio::runtime::Runtime::new()?;
    println!("| role | append | load |\n|---|--:|--:|");
    for (role, at) in [("leader", leader), ("follower", follower), ("observer", OBSERVER)] {
        let client =
            |number| work(site.rest_port(at), format!("{role}{number}"), Arc::clone(&rows));
        let times = runtime.block_on(try_join_all((0..CLIENTS).map(client)))?;
        let median = |part: fn(&Times) -> Duration| {
            let mut all = Vec::from_iter(times.iter().flatten().map(part));
            all.sort_unstable();
            all[all.len() / 2].div_duration_f64(Duration::from_millis(ROUND_TRIP_MS))
        };
        println!("| {role} | {:.2} | {:.2} |", median(|it| it.append), median(|it| it.load));
    }
    Ok(())
}

async fn work(port: u16, table: String, rows: Arc<Rows>) -> Result<Vec<Times>> {
    let connect = || Client::new(vec![format!("127.0.0.1:{port}")], 0);
    let mut client = connect();
    create_table(&mut client, "shop", &table).await?;
    let appender = Appender::new(connect(), "shop", &table, rows);
    let path = format!("/namespaces/shop/tables/{table}");
    let mut times = Vec::new();
    for row in 0..APPENDS {
        // Otherwise the clients would fall into step, and share their round trips.
        sleep(Duration::from_millis(rand::random_range(0..ROUND_TRIP_MS))).await;
        let began = Instant::now();
        let loaded = client.call("GET", &path, None).await.map_err(|miss| anyhow!("{miss:?}"))?;
        let load = began.elapsed();
        let commit = appender.commit(&loaded["metadata"], rand::random_range(1..i64::MAX), row)?;
        let began = Instant::now();
        client.call("POST", &path, Some(&commit)).await.map_err(|miss| anyhow!("{miss:?}"))?;
        times.push(Times { load, append: began.elapsed() });
    }
    Ok(times)
}
