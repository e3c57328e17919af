//! Iceberg tables, beside other catalogs.

pub mod beside;
mod long;
mod many;
mod site;
mod table;
mod writers;

use std::path::Path;

use anyhow::Result;
use clap::ValueEnum;

use self::site::Site;
use super::compare::Rounds;
use crate::lake::http::Miss;

const FRONTENDS: usize = 3;
const NAMESPACE: &str = "bench";

/// A part of the measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// Many writers on one table, in a folder and on MinIO
    Writers,
    /// Commits to a table with 10,000 snapshots, in a folder and on MinIO
    Long,
    /// Commits and loads of many tables beside rustberg
    Rustberg,
    /// Commits with history beside those without
    History,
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
    /// The rounds for each kind of request.
    pub rounds: Rounds,
}

/// Measures one part or all, and prints the results.
///
/// # Errors
/// If a system does not start, or a request to Quorate fails.
///
/// # Panics
/// If a cluster does not form.
pub async fn run(dir: &Path, options: &Options, only: Option<Part>) -> Result<()> {
    let has = |part| only.is_none_or(|only| only == part);
    let stores: &[bool] =
        if has(Part::Writers) || has(Part::Long) { &[true, false] } else { &[false] };
    for is_minio in stores {
        let site = Site::start(dir, *is_minio).await?;
        if has(Part::Writers) {
            writers::run(&site, options.rounds.count).await?;
        }
        if has(Part::Long) {
            long::run(&site, options.rounds.count).await?;
        }
        if has(Part::Rustberg) && !is_minio {
            many::run(&site, options).await?;
        }
        if has(Part::History) && !is_minio {
            many::history(&site, options).await?;
        }
    }
    Ok(())
}

fn failed(path: &str, miss: &Miss) -> anyhow::Error {
    anyhow::anyhow!("{path}: {miss:?}")
}
