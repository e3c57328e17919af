//! Runs many seeds, each in a process of its own, and adds up their events.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use clap::ValueEnum;
use futures_util::{StreamExt, stream};
use tokio::process::Command;

use super::mutation::Mutation;
use super::scenario::Scenario;

/// First word of the lines with the numbers of events, which follow the trace of a seed.
pub const COUNT: &str = "count ";
/// Processor time after which the process of a seed ends itself. A seed takes a few seconds.
pub const SEED_PROCESSOR_TIME: Duration = Duration::from_secs(600);
/// Time after which the process of a seed is killed, for the case that it waits without computing.
/// Beside other tests, a process of the lowest priority can get a thirtieth of a processor.
const SEED_TIMEOUT: Duration = Duration::from_secs(3000);
/// Number of trace lines that are shown for a failed seed.
const LINES_SHOWN: usize = 40;

/// The options that decide a history, beside the seed.
#[derive(Debug, Clone, Copy, Default, clap::Args)]
pub struct Variant {
    /// Injects a defect and ends when a seed finds it.
    #[arg(long)]
    pub mutate: Option<Mutation>,
    /// Steers each seed into a situation that few reach by chance.
    #[arg(long)]
    pub scenario: Option<Scenario>,
}

impl Variant {
    /// Returns the arguments with which `proof sim` runs a seed of this variant.
    pub fn arguments(self, seed: u64) -> Vec<String> {
        let mut arguments = vec![format!("--seed={seed}")];
        for (option, value) in [
            ("mutate", self.mutate.and_then(|it| it.to_possible_value())),
            ("scenario", self.scenario.and_then(|it| it.to_possible_value())),
        ] {
            arguments.extend(value.map(|value| format!("--{option}={}", value.get_name())));
        }
        arguments
    }
}

/// The results of seeds.
#[derive(Debug, Default)]
pub struct Tally {
    /// Number of seeds that have ended.
    pub seeds: u64,
    /// The number of events of each kind, in the seeds that have not failed.
    pub counts: BTreeMap<String, u64>,
    /// The seeds that have failed.
    pub failed: Vec<u64>,
}

impl Tally {
    /// Returns those of these events that never happened.
    pub fn missing<'a>(&self, events: &[&'a str]) -> Vec<&'a str> {
        let is_missing = |event: &&str| self.counts.get(*event).is_none_or(|count| *count == 0);
        events.iter().copied().filter(is_missing).collect()
    }
}

/// The way in which seeds are run.
#[derive(Debug)]
pub struct Batch {
    /// The command `proof sim`: a program and its first arguments.
    pub command: Vec<OsString>,
    /// The options of all seeds.
    pub variant: Variant,
    /// Number of seeds that run at the same time.
    pub jobs: usize,
}

impl Batch {
    /// Runs the seeds, or as many as it takes to satisfy `is_enough`. Prints the progress, and for
    /// each failed seed the end of its trace and the command that replays it.
    ///
    /// # Panics
    /// If it is called from an async thread.
    pub fn run(
        &self,
        seeds: impl Iterator<Item = u64>,
        is_enough: impl Fn(&Tally) -> bool,
    ) -> Tally {
        let runs = stream::iter(seeds).map(|seed| async move { (seed, self.run_one(seed).await) });
        let mut runs = runs.buffer_unordered(self.jobs.max(1));
        let (began, mut tally) = (Instant::now(), Tally::default());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime without threads");
        while !is_enough(&tally)
            && let Some((seed, result)) = runtime.block_on(runs.next())
        {
            tally.seeds += 1;
            match result {
                Ok(counts) => {
                    for (event, count) in counts {
                        *tally.counts.entry(event).or_default() += count;
                    }
                }
                Err(trace) => {
                    let arguments = self.variant.arguments(seed).join(" ");
                    println!(
                        "seed {seed} FAILED\n{trace}\nreplay it: make sim args='{arguments}'\n"
                    );
                    tally.failed.push(seed);
                }
            }
            if tally.seeds.is_multiple_of(20) {
                let (failed, seconds) = (tally.failed.len(), began.elapsed().as_secs());
                println!("{} seeds, {failed} failed, {seconds} s", tally.seeds);
            }
        }
        tally
    }

    /// Runs a seed and returns the number of events of each kind.
    ///
    /// # Errors
    /// The end of the trace and the standard error, if the process has failed, for example because
    /// it found a violation. Another error if it takes longer than [`SEED_TIMEOUT`].
    async fn run_one(&self, seed: u64) -> Result<Vec<(String, u64)>> {
        let mut command = Command::new(&self.command[0]);
        command.args(&self.command[1..]).args(self.variant.arguments(seed)).kill_on_drop(true);
        let output = tokio::time::timeout(SEED_TIMEOUT, command.output()).await??;
        let printed = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() {
            let trace: Vec<_> = printed.lines().filter(|line| !line.starts_with(COUNT)).collect();
            let end = trace[trace.len().saturating_sub(LINES_SHOWN)..].join("\n");
            bail!("{end}\n{}{}", String::from_utf8_lossy(&output.stderr), output.status);
        }
        let counts = printed.lines().filter_map(|line| {
            let (count, event) = line.strip_prefix(COUNT)?.trim_start().split_once("  ")?;
            Some((event.to_owned(), count.parse().ok()?))
        });
        Ok(counts.collect())
    }
}
