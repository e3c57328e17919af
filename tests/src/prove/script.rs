//! Runs a script that makes the checks of a proof.
//!
//! The script prints the line `kill` when the leader is to be killed, and gets an empty line once
//! the cluster is whole again. For each check it prints a line with its name, what was measured,
//! and the number of violations, separated by tabs. Progress goes to standard error.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail, ensure};

use super::report::{Finding, Row};
use crate::Cluster;

/// Returns the results of the script's checks, and that of a comparison of all frontends.
pub(super) fn run(cluster: &mut Cluster, command: &mut Command) -> Result<Vec<Row>> {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut script = command.spawn().context("cannot start Python")?;
    let rows = follow(cluster, &mut script);
    if rows.is_err() {
        script.kill()?;
    }
    let status = script.wait()?;
    let mut rows = rows?;
    ensure!(status.success(), "the script has failed ({status}), see above");
    rows.push(Row::agreement(&cluster.assert_agreement(0)));
    Ok(rows)
}

fn follow(cluster: &mut Cluster, script: &mut Child) -> Result<Vec<Row>> {
    let mut input = script.stdin.take().expect("the input is piped");
    let output = script.stdout.take().expect("the output is piped");
    let mut rows = Vec::new();
    for line in BufReader::new(output).lines() {
        let line = line?;
        match line.split('\t').collect::<Vec<_>>()[..] {
            ["kill"] => {
                let leader = cluster.leader(0);
                eprintln!("kill -9 of frontend {}, the leader", leader + 1);
                cluster.frontends[leader].kill();
                cluster.frontends[leader].start();
                cluster.wait_whole();
                writeln!(input).context("the script has ended, see above")?;
            }
            [what, measured, violations] => {
                rows.push(Row::new(what, measured, Finding::Violations(violations.parse()?)));
            }
            _ => bail!("the script has printed an unknown line: {line}"),
        }
    }
    Ok(rows)
}
