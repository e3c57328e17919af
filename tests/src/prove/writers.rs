//! Shows that many writers on one table with merging succeed, and that no row is lost or doubled.
//!
//! This file runs the servers. `tests/lake/writers.py` starts the writers and checks the tables.

use std::path::Path;

use anyhow::Result;

use super::report::Row;
use super::script;
use crate::Cluster;
use crate::lake::{self, Python, Trino};

const FRONTENDS: usize = 3;

/// A part of the proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Part {
    /// 8 processes with DuckDB, then 16 with PyIceberg, each with ten appends
    Alone,
    /// PyIceberg, DuckDB and Trino during kills of the leader, on formats 2 and 3
    Together,
}

/// Options of the proof.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Number of times that the leader is killed, for each format
    #[arg(long, default_value_t = 3)]
    pub kills: u32,
}

/// Runs a part of the proof.
///
/// # Errors
/// If the script fails.
///
/// # Panics
/// If a server does not start, or the cluster stops serving.
pub fn run(part: Part, dir: &Path, options: &Options) -> Result<Vec<Row>> {
    let trino = (part == Part::Together).then(|| Trino::start(&dir.join("trino")));
    let mut cluster = Cluster::start_prepared(dir, FRONTENDS, None, |_, _| {});
    lake::create(&cluster, &dir.join("warehouse"));
    let mut command = Python::of(&cluster).with(lake::tools(&cluster)).program("python");
    command.arg("writers.py");
    match &trino {
        Some(trino) => {
            command.envs(trino.environment()).arg("together").arg(options.kills.to_string())
        }
        None => command.arg("alone"),
    };
    script::run(&mut cluster, &mut command)
}
