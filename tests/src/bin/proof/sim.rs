//! Runs seeds of the simulation, each in its own process, and prints a report.

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail, ensure};
use clap::{Args, ValueEnum};
use quorate_tests::sim::batch::{Batch, COUNT, SEED_PROCESSOR_TIME, Variant};
use quorate_tests::sim::{Scenario, World};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing_subscriber::EnvFilter;

use crate::entropy;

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
    #[command(flatten)]
    variant: Variant,
    /// Lets one cluster grow to this many observers. Prints its trace, and how many of them each
    /// frontend sends the log to.
    #[arg(long, conflicts_with_all = ["mutate", "scenario", "minutes"])]
    observers: Option<usize>,
}

pub fn run(arguments: &Arguments) -> Result<()> {
    match (arguments.observers, arguments.seed) {
        (Some(observers), seed) => grow(seed.unwrap_or(1), observers),
        (None, Some(seed)) => run_here(seed, arguments.variant),
        (None, None) => run_many(arguments),
    }
}

fn grow(seed: u64, observers: usize) -> Result<()> {
    entropy::seed(seed);
    print!("{}", World::grow(seed, observers).map_err(|violation| anyhow!(violation))?);
    Ok(())
}

/// Runs a seed in this process. Prints the trace and the numbers of events. Also prints the logs of
/// the frontends that `RUST_LOG` selects, to standard error and with real times.
fn run_here(seed: u64, variant: Variant) -> Result<()> {
    let selected = EnvFilter::from_default_env();
    tracing_subscriber::fmt().with_env_filter(selected).with_writer(std::io::stderr).init();
    let seconds = Some(SEED_PROCESSOR_TIME.as_secs());
    setrlimit(Resource::Cpu, Rlimit { current: seconds, ..getrlimit(Resource::Cpu) })?;
    entropy::seed(seed);
    let (counts, violation) = World::run(seed, variant);
    for (event, count) in counts {
        println!("{COUNT}{count:>10}  {event}");
    }
    match violation {
        Some(violation) => bail!("seed {seed}: {violation}"),
        None => Ok(()),
    }
}

fn run_many(&Arguments { seeds, from, minutes, jobs, variant, .. }: &Arguments) -> Result<()> {
    let began = Instant::now();
    let end = minutes.map(|minutes| began + Duration::from_secs(60 * minutes));
    let seeds = (from..).take_while(|seed| match end {
        Some(end) => Instant::now() < end,
        None => *seed < from + seeds,
    });
    let command = vec![std::env::current_exe()?.into(), "sim".into()];
    let is_mutated = variant.mutate.is_some();
    let batch = Batch { command, variant, jobs };
    let mut tally = batch.run(seeds, |tally| is_mutated && !tally.failed.is_empty());

    println!();
    // Rare events are shown even if they never happened, because the run has not tested them then.
    for event in Scenario::value_variants().iter().flat_map(|scenario| scenario.events()) {
        tally.counts.entry((*event).to_owned()).or_default();
    }
    for (event, count) in &tally.counts {
        println!("{count:>12}  {event}");
    }
    println!("{:>12}  seeds", tally.seeds);
    println!("{:>12}  seconds", began.elapsed().as_secs());
    println!("{:>12}  violations", tally.failed.len());
    if is_mutated {
        ensure!(!tally.failed.is_empty(), "no seed has found the defect");
    } else {
        ensure!(tally.failed.is_empty(), "these seeds have failed: {:?}", tally.failed);
    }
    Ok(())
}
