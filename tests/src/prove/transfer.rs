//! Measures how long writes stop when the leader hands over: on request, or because it stops.

use std::path::Path;
use std::time::Instant;

use anyhow::{Result, ensure};
use rustix::process::Signal;

use super::load::Load;
use super::report::{Row, Times};
use super::{Options, Profile, cluster, others};
use crate::sim::Dice;

const FRONTENDS: usize = 3;
/// Number of clients per frontend.
const CLIENTS: usize = 2;
/// Acknowledged writes per client before and after a transfer.
const WRITES_AROUND: usize = 10;

/// The reason for a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// `ALTER SYSTEM TRANSFER LEADER TO`. The old leader and its clients stay.
    Statement,
    /// SIGTERM. The old leader ends and is restarted.
    Terminate,
}

/// Measures transfers for one reason.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path, order: Order, options: &Options) -> Result<Vec<Row>> {
    let what = match order {
        Order::Statement => "TRANSFER LEADER",
        Order::Terminate => "SIGTERM of the leader",
    };
    let mut cluster = cluster(dir, FRONTENDS, Profile::Fast);
    let load = Load::start(&cluster, &[0, 1, 2], CLIENTS)?;
    let dice = Dice::new(options.seed);
    let (mut gaps, mut client_gaps) = (Times::default(), Times::default());
    let (mut ok, mut failures) = (0, 0);
    for run in 1..=options.runs {
        let leader = cluster.leader(0);
        load.wait(&[0, 1, 2], Instant::now(), WRITES_AROUND);
        let mut staying = others(FRONTENDS, leader);
        let event = Instant::now();
        match order {
            Order::Statement => {
                let to = cluster.frontends[*dice.pick(&staying)].address();
                let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO \"{to}\"");
                cluster.frontends[leader].mariadb().ok(&transfer);
                staying.push(leader);
            }
            Order::Terminate => {
                cluster.frontends[leader].signal(Signal::TERM);
                let code = cluster.frontends[leader].wait_end();
                ensure!(code == Some(0), "the leader ended with exit code {code:?} after SIGTERM");
            }
        }
        let ended = load.wait(&staying, Instant::now(), WRITES_AROUND);
        let seen = load.seen(&staying, event, ended);
        gaps.push(seen.gap);
        client_gaps.push(seen.client_gap);
        ok += seen.ok;
        failures += seen.failures;
        eprintln!(
            "{what}, run {run}: {} ms without a write, {} ms for one client, {} failed of {}",
            seen.gap.as_millis(),
            seen.client_gap.as_millis(),
            seen.failures,
            seen.ok + seen.failures
        );
        if order == Order::Terminate {
            cluster.frontends[leader].start();
            cluster.wait_whole();
        }
    }
    let verdict = load.judge()?;
    cluster.assert_agreement(0);
    Ok(vec![
        Row::figure(format!("{what}: no writes"), format!("{gaps}; one client: {client_gaps}")),
        Row::statements(format!("{what}: statements on running frontends"), ok, failures),
        Row::account(&format!("{what}: writes"), &verdict),
    ])
}
