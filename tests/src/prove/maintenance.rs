//! Shows that a lake on MinIO maintains itself while the leader is killed again and again.
//!
//! This file runs the servers. `tests/lake/maintained.py` appends, watches and checks.

use std::path::Path;

use anyhow::Result;

use super::report::Row;
use super::script;
use crate::lake::{self, Minio, Python, Trino};
use crate::{Cluster, Frontend};

const FRONTENDS: usize = 3;

/// Options of the proof.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Number of appends
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u32).range(600..))]
    pub appends: u32,
    /// Number of times that the leader is killed, evenly spread over the appends
    #[arg(long, default_value_t = 4)]
    pub kills: u32,
}

/// Runs the proof.
///
/// # Errors
/// If the script fails.
///
/// # Panics
/// If a server does not start, or the cluster stops serving.
pub fn run(dir: &Path, options: &Options) -> Result<Vec<Row>> {
    eprintln!("starting MinIO, Trino and three frontends");
    let minio = Minio::start(&Python::new(), &dir.join("minio"));
    let trino = Trino::start(&dir.join("trino"));
    let mut cluster = Cluster::start_prepared(dir, FRONTENDS, None, |_, next: &mut Frontend| {
        for (name, value) in minio.environment() {
            next.set_environment(&name, &value);
        }
        trino.merge_for(next);
    });
    lake::create_at(&cluster, &format!("s3://{}/lake", lake::BUCKET));
    let python = Python::of(&cluster).with(lake::tools(&cluster)).with(trino.environment());
    let mut command = python.with(minio.environment()).with(minio.for_trino()).program("python");
    command.arg("maintained.py").args([options.appends, options.kills].map(|n| n.to_string()));
    script::run(&mut cluster, &mut command)
}
