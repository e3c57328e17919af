//! Runs a load, and measures the servers meanwhile.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use quorate_cli::load::{self, Client, Plan, Report};

use super::usage::Usage;
use super::{KEYS, System};

/// Number of clients that write the keys before the first load.
pub const FILLERS: usize = 64;

/// Values that only grow, by name.
pub type Counters = BTreeMap<String, f64>;

/// The results of one run, without the warm-up.
pub struct Measured {
    /// The answers to the clients.
    pub report: Report,
    /// Resource usage of all servers.
    pub usage: Usage,
    /// Increase of the servers' counters.
    pub counters: Counters,
}

/// Runs the clients and measures the servers of `system`.
///
/// # Errors
/// If no request succeeds, or a server has ended.
pub async fn measure<C: Client>(
    system: &dyn System,
    plan: Plan,
    clients: Vec<C>,
) -> Result<Measured> {
    let sample = || anyhow::Ok((Usage::of(&system.processes())?, system.counters()));
    let mut before = None;
    let report = load::run(&plan, clients, || before = Some(sample()), |_| ()).await;
    let (usage_before, counters_before) = before.context("the load ended in its warm-up")??;
    let (usage, mut counters) = sample()?;
    let error = report.first_error.as_deref().unwrap_or("there was none");
    ensure!(report.done > 0, "no request succeeded: {error}");
    for (name, value) in &mut counters {
        *value -= counters_before.get(name).copied().unwrap_or_default();
    }
    Ok(Measured { report, usage: usage.since(usage_before), counters })
}

/// Writes every key once, so that reads find a value.
///
/// # Errors
/// If a request fails.
pub async fn fill<C: Client>(clients: Vec<C>) -> Result<()> {
    let count = clients.len();
    let tasks = (0..KEYS).zip(clients).map(|(first, mut client)| {
        tokio::spawn(async move {
            for number in (first..KEYS).step_by(count) {
                client.request(number).await?;
            }
            anyhow::Ok(())
        })
    });
    for task in tasks.collect::<Vec<_>>() {
        task.await??;
    }
    Ok(())
}
