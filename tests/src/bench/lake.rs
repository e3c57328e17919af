//! Iceberg tables, beside other catalogs.

mod cost;
mod many;
mod site;
mod swap;
mod swaps;
mod table;

use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use clap::ValueEnum;
use futures_util::FutureExt;

use self::site::{Server, Site, Store};
use super::compare::Rounds;
use crate::lake::http::Miss;
use crate::{Frontend, Output};

const FRONTENDS: usize = 3;
const NAMESPACE: &str = "bench";

/// A part of the measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// Appends and loads of 1, 8 and 64 clients beside Iceberg's REST fixture and Nessie
    Rivals,
    /// Commits with history beside those without
    History,
    /// Commits under five expressions beside those without rules
    Rules,
    /// The change to a catalog with a few other lines
    Swap,
    /// Fifty swaps of a small module, and then of the catalog
    Swaps,
}

/// Options of the measurement.
#[derive(Debug, Clone)]
pub struct Options {
    /// Number of clients of many tables. Each has a connection and tables of its own.
    pub clients: usize,
    /// Number of these tables.
    pub tables: usize,
    /// The file of the catalog to which a frontend changes.
    pub module: PathBuf,
    /// The rounds for each kind of request.
    pub rounds: Rounds,
    /// The file for the chart of the part `rivals`.
    pub chart: Option<PathBuf>,
}

/// Measures these parts, or all if none is given, and prints the results.
///
/// # Errors
/// If a system does not start, or a request to Quorate fails. The other parts are measured first.
pub async fn run(dir: &Path, options: &Options, only: &[Part]) -> Result<()> {
    let mut failed = Vec::new();
    for part in Part::value_variants().iter().filter(|part| only.is_empty() || only.contains(part))
    {
        let name = format!("{part:?}").to_lowercase();
        println!("\n{name}");
        // The harness panics if a server does not start.
        let ended =
            AssertUnwindSafe(measure(&dir.join(&name), options, *part)).catch_unwind().await;
        if let Err(error) = ended.unwrap_or_else(|_| Err(anyhow!("see the panic above"))) {
            println!("{name}: FAILED: {error:#}");
            failed.push(name);
        }
    }
    ensure!(failed.is_empty(), "these have failed: {}", failed.join("; "));
    Ok(())
}

/// Measures a part on servers of its own.
async fn measure(dir: &Path, options: &Options, part: Part) -> Result<()> {
    const ALONE: &[Server] = &[Server::Quorate];
    let site = |store: Store, servers| {
        Site::start(format!("{}-{store:?}", dir.display()).into(), store, servers)
    };
    match part {
        Part::Rivals => {
            const RIVALS: &[Server] =
                &[Server::Quorate, Server::Single, Server::Fixture, Server::Nessie];
            // Nessie has no warehouses in folders.
            let folder =
                many::rivals::run(&site(Store::Folder, &RIVALS[..3]).await?, options).await?;
            let minio = many::rivals::run(&site(Store::Minio, RIVALS).await?, options).await?;
            let panels = Vec::from_iter(folder.into_iter().chain(minio));
            options.chart.as_ref().map_or(Ok(()), |file| many::rivals::draw(file, &panels))
        }
        Part::History => many::history(&site(Store::Folder, ALONE).await?, options).await,
        Part::Rules => many::rules(&site(Store::Folder, ALONE).await?, options).await,
        Part::Swap => swap::run(dir, &options.module, options.rounds.count).await,
        Part::Swaps => swaps::run(dir, &options.module).await,
    }
}

fn sql(frontend: &Frontend, statements: &str) -> Result<Output> {
    frontend.mariadb().run(statements).map_err(anyhow::Error::msg)
}

fn failed(path: &str, miss: &Miss) -> anyhow::Error {
    anyhow!("{path}: {miss:?}")
}
