//! Runs seeds of the simulation, each in its own process, and prints a report.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use futures_util::{StreamExt, stream};
use quorate_tests::sim::{Mutation, World};
use tokio::process::Command;
use tracing_subscriber::EnvFilter;

use crate::entropy;

/// Time after which the process of a seed is killed. A seed takes a few seconds.
const SEED_TIMEOUT: Duration = Duration::from_secs(600);
/// Number of trace lines that are shown for a failed seed.
const LINES_SHOWN: usize = 40;
/// First word of the lines with the numbers of events, which follow the trace.
const COUNT: &str = "count ";
/// Events that only some of a hundred seeds cause. The report shows them even if they never
/// happened, because the run has not tested them then.
const RARE_EVENTS: [&str; 8] = [
    "epochs: put in force",
    "feeds from another observer",
    "frontends moved to another address",
    "leaders whose disk hangs",
    "modules: activated at their LSN",
    "modules: activated at their time",
    "modules: migrations that stopped",
    "modules: rolled back",
];

#[derive(Debug, Args)]
pub struct Arguments {
    /// Runs one seed and prints its trace.
    #[arg(long)]
    seed: Option<u64>,
    /// Number of seeds to run.
    #[arg(long, default_value_t = 300)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Runs for this many minutes instead of a number of seeds.
    #[arg(long)]
    minutes: Option<u64>,
    /// Number of seeds that run at the same time.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Injects a defect and ends when a seed finds it.
    #[arg(long)]
    mutate: Option<Mutation>,
    /// Lets one cluster grow to this many observers. Prints its trace, and how many of them each
    /// frontend sends the log to.
    #[arg(long, conflicts_with_all = ["mutate", "minutes"])]
    observers: Option<usize>,
}

pub fn run(arguments: &Arguments) -> Result<()> {
    let code = match (arguments.observers, arguments.seed) {
        (Some(observers), seed) => grow(seed.unwrap_or(1), observers),
        (None, Some(seed)) => run_here(seed, arguments.mutate),
        (None, None) => run_many(arguments),
    };
    ensure!(code == ExitCode::SUCCESS, "the simulation has failed");
    Ok(())
}

fn grow(seed: u64, observers: usize) -> ExitCode {
    entropy::seed(seed);
    match World::grow(seed, observers) {
        Ok(report) => {
            print!("{report}");
            ExitCode::SUCCESS
        }
        Err(violation) => {
            println!("{violation}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a seed in this process. Prints the trace and the numbers of events. Also prints the logs of
/// the frontends that `RUST_LOG` selects, to standard error and with real times.
fn run_here(seed: u64, mutation: Option<Mutation>) -> ExitCode {
    let selected = EnvFilter::from_default_env();
    tracing_subscriber::fmt().with_env_filter(selected).with_writer(std::io::stderr).init();
    entropy::seed(seed);
    let (counts, violation) = World::run(seed, mutation);
    for (event, count) in counts {
        println!("{COUNT}{count:>10}  {event}");
    }
    let Some(violation) = violation else { return ExitCode::SUCCESS };
    println!("seed {seed}: {violation}");
    ExitCode::FAILURE
}

/// Runs a seed in its own process and returns the number of events of each kind.
///
/// # Errors
/// The end of the trace and the standard error, if the process has failed, for example because it
/// found a violation. Another error if it takes longer than [`SEED_TIMEOUT`].
async fn run_apart(seed: u64, mutation: Option<Mutation>) -> anyhow::Result<BTreeMap<String, u64>> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["sim", "--seed", &seed.to_string()]).kill_on_drop(true);
    if let Some(mutation) = mutation.and_then(|mutation| mutation.to_possible_value()) {
        command.args(["--mutate", mutation.get_name()]);
    }
    let output = tokio::time::timeout(SEED_TIMEOUT, command.output()).await??;
    let printed = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        let trace: Vec<_> = printed.lines().filter(|line| !line.starts_with(COUNT)).collect();
        let end = trace[trace.len().saturating_sub(LINES_SHOWN)..].join("\n");
        anyhow::bail!("{end}\n{}{}", String::from_utf8_lossy(&output.stderr), output.status);
    }
    let counts = printed.lines().filter_map(|line| {
        let (count, event) = line.strip_prefix(COUNT)?.trim_start().split_once("  ")?;
        Some((event.to_owned(), count.parse().ok()?))
    });
    Ok(counts.collect())
}

fn run_many(arguments: &Arguments) -> ExitCode {
    let (began, mutation) = (Instant::now(), arguments.mutate);
    let end = arguments.minutes.map(|minutes| began + Duration::from_secs(60 * minutes));
    let seeds = (arguments.from..).take_while(|seed| match end {
        Some(end) => Instant::now() < end,
        None => *seed < arguments.from + arguments.seeds,
    });
    let runs =
        stream::iter(seeds).map(|seed| async move { (seed, run_apart(seed, mutation).await) });
    let mut runs = runs.buffer_unordered(arguments.jobs.max(1));
    let (mut seeds, mut counts) = (0_u64, BTreeMap::<String, u64>::new());
    let mut failed = Vec::new();
    let collect = async {
        while let Some((seed, result)) = runs.next().await {
            seeds += 1;
            match result {
                Ok(found) => {
                    for (event, count) in found {
                        *counts.entry(event).or_default() += count;
                    }
                }
                Err(trace) => {
                    println!("seed {seed} FAILED\n{trace}\n");
                    failed.push(seed.to_string());
                }
            }
            if seeds.is_multiple_of(20) {
                println!("{seeds} seeds, {} failed, {} s", failed.len(), began.elapsed().as_secs());
            }
            if mutation.is_some() && !failed.is_empty() {
                break;
            }
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime without threads").block_on(collect);

    println!();
    for event in RARE_EVENTS {
        counts.entry(event.to_owned()).or_default();
    }
    for (event, count) in &counts {
        println!("{count:>12}  {event}");
    }
    println!("{seeds:>12}  seeds");
    println!("{:>12}  seconds", began.elapsed().as_secs());
    println!("{:>12}  violations", failed.len());
    if !failed.is_empty() {
        println!("failed: {}; replay one with `make sim SEED={}`", failed.join(", "), failed[0]);
    }
    // With an injected defect, success means that a seed has found it.
    if failed.is_empty() == mutation.is_none() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
