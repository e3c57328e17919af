//! Iceberg tables, beside other catalogs.

mod append;
pub mod beside;
mod cost;
mod delay;
mod far;
pub(crate) mod large;
mod long;
mod many;
mod publish;
mod site;
mod swap;
mod table;
mod writers;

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
    /// Commits and loads on a store with 30 ms of delay, beside rustberg
    Far,
    /// Many writers on one table, in a folder and on MinIO
    Writers,
    /// Commits to a table with 10,000 snapshots, in a folder and on MinIO
    Long,
    /// Commits and loads of many tables beside rustberg
    Rustberg,
    /// Appends and loads of 1, 8 and 64 clients beside Iceberg's REST fixture and Nessie
    Rivals,
    /// Commits with history beside those without
    History,
    /// Commits under five expressions beside those without rules
    Rules,
    /// The change to a catalog with a few other lines
    Swap,
    /// `publish --limit 0` of the catalog, in lakes of many tables
    Publish,
    /// Fifty swaps of a small module, and then of the catalog
    Swaps,
    /// Work on one table, searches and a restore, in lakes of many tables
    Large,
    /// Commits with 100 open branches beside those without, and a merge of all tables
    Branches,
}

/// Options of the measurement.
#[derive(Debug, Clone)]
pub struct Options {
    /// Number of clients of many tables. Each has a connection and tables of its own.
    pub clients: usize,
    /// Number of these tables.
    pub tables: usize,
    /// Numbers of snapshots that they have. Each is measured on its own.
    pub snapshots: Vec<usize>,
    /// Numbers of tables in the large lakes.
    pub sizes: Vec<usize>,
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
    let mut failures = Failures::default();
    for part in Part::value_variants().iter().filter(|part| only.is_empty() || only.contains(part))
    {
        let name = format!("{part:?}").to_lowercase();
        println!("\n{name}");
        // The harness panics if a server does not start.
        let ended =
            AssertUnwindSafe(measure(&dir.join(&name), options, *part)).catch_unwind().await;
        failures.note(&name, ended.unwrap_or_else(|_| Err(anyhow!("see the panic above"))));
    }
    failures.end()
}

/// Measures a part on servers of its own.
async fn measure(dir: &Path, options: &Options, part: Part) -> Result<()> {
    const ALL: &[Server] = &[Server::Quorate, Server::Rustberg, Server::Seaweedfs];
    let (alone, two, rounds) = (&ALL[..1], &ALL[..2], options.rounds.count);
    let site = |store: Store, servers| {
        Site::start(format!("{}-{store:?}", dir.display()).into(), store, servers)
    };
    match part {
        Part::Far => far::run(&site(Store::Far, two).await?, rounds).await,
        // SeaweedFS is an object store too, and has no place beside folders.
        Part::Writers => {
            writers::run(&site(Store::Minio, ALL).await?, rounds).await?;
            writers::run(&site(Store::Folder, two).await?, rounds).await
        }
        Part::Long => {
            long::run(&site(Store::Minio, ALL).await?, rounds).await?;
            long::run(&site(Store::Folder, two).await?, rounds).await
        }
        Part::Rustberg => many::run(&site(Store::Folder, two).await?, options).await,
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
        Part::History => many::history(&site(Store::Folder, alone).await?, options).await,
        Part::Rules => many::rules(&site(Store::Folder, alone).await?, options).await,
        Part::Branches => many::branches::run(&site(Store::Folder, alone).await?, options).await,
        Part::Swap => swap::run(dir, &options.module, rounds).await,
        Part::Publish => publish::in_large_lakes(dir, options).await,
        Part::Swaps => publish::again_and_again(dir, &options.module).await,
        Part::Large => large::run(dir, &options.sizes, rounds).await,
    }
}

/// The names of the measurements that have failed while the others went on.
#[derive(Default)]
struct Failures(Vec<String>);

impl Failures {
    /// Returns the result of a measurement, or prints why there is none.
    fn note<T>(&mut self, name: &str, result: Result<T>) -> Option<T> {
        if let Err(error) = &result {
            println!("{name}: FAILED: {error:#}");
            self.0.push(name.trim().to_owned());
        }
        result.ok()
    }

    fn end(self) -> Result<()> {
        ensure!(self.0.is_empty(), "these have failed: {}", self.0.join("; "));
        Ok(())
    }
}

fn sql(frontend: &Frontend, statements: &str) -> Result<Output> {
    frontend.mariadb().run(statements).map_err(anyhow::Error::msg)
}

fn failed(path: &str, miss: &Miss) -> anyhow::Error {
    anyhow!("{path}: {miss:?}")
}
