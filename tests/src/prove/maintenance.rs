//! Shows that a lake on MinIO maintains itself while the leader is killed again and again.
//!
//! This file runs the servers. `tests/lake/maintained.py` appends, watches and checks.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, bail, ensure};

use super::report::{Finding, Row};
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
    let mut script = command.stdout(Stdio::piped()).spawn().context("cannot start Python")?;
    let output = script.stdout.take().expect("the output is piped");
    let rows = follow(&mut cluster, BufReader::new(output));
    if rows.is_err() {
        script.kill()?;
    }
    let status = script.wait()?;
    let mut rows = rows?;
    ensure!(status.success(), "maintained.py has failed ({status}), see above");
    rows.push(Row::agreement(&cluster.assert_agreement(0)));
    Ok(rows)
}

/// Kills the leader whenever the script says so, and returns the results of its checks.
fn follow(cluster: &mut Cluster, output: impl BufRead) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for line in output.lines() {
        let line = line?;
        match line.split('\t').collect::<Vec<_>>()[..] {
            ["kill"] => {
                let leader = cluster.leader(0);
                eprintln!("kill -9 of frontend {}, the leader", leader + 1);
                cluster.frontends[leader].kill();
                cluster.frontends[leader].start();
                cluster.wait_whole();
            }
            [what, measured, violations] => {
                rows.push(Row::new(what, measured, Finding::Violations(violations.parse()?)));
            }
            _ => bail!("maintained.py has printed an unknown line: {line}"),
        }
    }
    Ok(rows)
}
