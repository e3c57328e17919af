//! The cost until a frontend runs a catalog that differs a little from that of its program.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::cost::{self, Cost, Meter};
use super::sql;
use crate::{Frontend, eventually_within};

/// Maximum time in which a frontend compiles a catalog.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(600);
/// The first and the last one show work that a frontend does for a swap outside of it.
const PHASES: [&str; 3] =
    ["first start, until at rest", "install, activate, first statement", "then, until at rest"];

/// Lets a new frontend in each round change to the module in a file, and prints the results.
pub async fn run(dir: &Path, module: &Path, rounds: usize) -> Result<()> {
    ensure!(module.is_file(), "{} is no file", module.display());
    let module = module.to_str().context("the path of the module is no text")?;
    let mut costs = Vec::new();
    for number in 0..rounds {
        eprintln!("a new frontend changes to {module}");
        costs.push(round(&dir.join(number.to_string()), module).await?);
    }
    cost::print_header();
    for (at, phase) in PHASES.iter().enumerate() {
        cost::print(phase, &costs.iter().map(|round| round[at]).collect::<Vec<_>>());
    }
    Ok(())
}

async fn round(dir: &Path, module: &str) -> Result<[Cost; PHASES.len()]> {
    let mut frontend = Frontend::new(dir, None, None);
    frontend.start();
    let meter = Meter::start(&frontend)?;
    frontend.wait_ready();
    cost::rest(&frontend).await?;
    let start = meter.read(1)?;

    let meter = Meter::start(&frontend)?;
    swap(&frontend, module)?;
    let swap = meter.read(1)?;

    let meter = Meter::start(&frontend)?;
    cost::rest(&frontend).await?;
    Ok([start, swap, meter.read(1)?])
}

fn swap(frontend: &Frontend, module: &str) -> Result<()> {
    let ended = frontend.module(&["install", module]);
    let (shown, new) = (sql(frontend, "SHOW MODULES")?, ("State", "INSTALLED"));
    let version = shown.cell(new, "Version");
    let version = version.with_context(|| format!("no new version: {}{}", ended.out, ended.err))?;
    // The command does not wait for a long compilation.
    eventually_within(COMPILE_TIMEOUT, "the frontend accepts or refuses the module", || {
        let shown = sql(frontend, "SHOW MODULES").ok()?;
        let has = |column| shown.cell(new, column).is_some_and(|cell| !cell.is_empty());
        (has("AcknowledgedBy") || has("RefusedBy")).then_some(())
    });
    sql(frontend, &format!("ACTIVATE MODULE 'catalog@{version}'; CREATE DATABASE swapped"))
        .map(drop)
}
