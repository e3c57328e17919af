//! Measures how long writes stop when the leader is killed, stopped, or cut off from the others.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};
use rustix::process::Signal;

use super::load::Load;
use super::network::Network;
use super::report::{Row, Times};
use super::{Options, Profile, others, settle};
use crate::endurance::history::Verdict;
use crate::sim::Dice;
use crate::{Cluster, modules};

const FRONTENDS: usize = 3;
/// Number of clients per frontend.
const CLIENTS: usize = 2;
/// Acknowledged writes per client before the event: the first number, plus a random number below
/// the second. The random part varies the time between the last heartbeat and the event.
const WRITES_BEFORE: (usize, usize) = (5, 12);
/// Acknowledged writes per client after the event, before the leader returns.
const WRITES_AFTER: usize = 10;

/// A fault of the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// `kill -9`, and a restart later.
    Kill,
    /// SIGSTOP, and SIGCONT later.
    Stop,
    /// A cut between the leader and the others, which is healed later.
    Cut,
}

impl Fault {
    fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill -9 of the leader",
            Self::Stop => "SIGSTOP of the leader",
            Self::Cut => "cut of the leader",
        }
    }

    /// Causes the fault at the frontend `at`, or ends it.
    fn switch(
        self,
        is_on: bool,
        cluster: &mut Cluster,
        at: usize,
        network: Option<&Network>,
    ) -> Result<()> {
        let frontend = &mut cluster.frontends[at];
        match (self, is_on) {
            (Self::Kill, true) => frontend.kill(),
            (Self::Kill, false) => frontend.start(),
            (Self::Stop, true) => frontend.signal(Signal::STOP),
            (Self::Stop, false) => frontend.signal(Signal::CONT),
            (Self::Cut, _) => network.context("a cut needs a network")?.connect(at, !is_on)?,
        }
        Ok(())
    }
}

/// The results for one fault and one election profile.
#[derive(Default)]
struct Measured {
    /// For each run, the longest time in which no client of the other frontends had a write
    /// acknowledged.
    gaps: Times,
    /// For each run, the longest time in which one of these clients had no write acknowledged.
    client_gaps: Times,
    /// The same as `gaps`, for the time in which the old leader returned.
    returns: Times,
    verdict: Verdict,
}

/// Measures how long writes stop during a fault, with each election profile.
///
/// # Errors
/// If the measurement fails.
///
/// # Panics
/// If the cluster does not form or stops serving.
pub fn run(dir: &Path, fault: Fault, options: &Options) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for profile in &options.profiles {
        let network = match fault {
            Fault::Cut => Some(Network::new(FRONTENDS, options.proxies)?),
            Fault::Kill | Fault::Stop => None,
        };
        let dir = dir.join(profile.name());
        let measured = measure(&dir, fault, *profile, options, network.as_ref())?;
        let method = network.map_or(String::new(), |network| format!(" ({})", network.name()));
        let what = format!("{}{method}, {}", fault.name(), profile.name());
        rows.extend(report(&what, &measured));
    }
    Ok(rows)
}

fn measure(
    dir: &Path,
    fault: Fault,
    profile: Profile,
    options: &Options,
    network: Option<&Network>,
) -> Result<Measured> {
    let mut cluster = Cluster::start_prepared(dir, FRONTENDS, Some(modules::KV), |at, frontend| {
        settle(frontend, profile);
        if let Some(network) = network {
            network.place(at, frontend).expect("a frontend can be connected to the network");
        }
    });
    let load = Load::start(&cluster, &[0, 1, 2], CLIENTS)?;
    let dice = Dice::new(options.seed);
    let mut measured = Measured::default();
    for run in 1..=options.runs {
        let leader = cluster.leader(0);
        let rest = others(FRONTENDS, leader);
        load.wait(&[0, 1, 2], Instant::now(), WRITES_BEFORE.0 + dice.index(WRITES_BEFORE.1));

        let event = Instant::now();
        fault.switch(true, &mut cluster, leader, network)?;
        let seen = load.seen(&rest, event, load.wait(&rest, event, WRITES_AFTER));
        measured.gaps.push(seen.gap);
        measured.client_gaps.push(seen.client_gap);

        let back = Instant::now();
        fault.switch(false, &mut cluster, leader, network)?;
        cluster.wait_whole();
        load.wait(&[leader], back, 1);
        let returned = load.seen(&rest, back, Instant::now());
        measured.returns.push(returned.gap);
        eprintln!(
            "{}, {}, run {run}: {} ms without a write, {} ms for one client, {} failed; {} ms \
             without a write when the leader returned",
            fault.name(),
            profile.name(),
            seen.gap.as_millis(),
            seen.client_gap.as_millis(),
            seen.failures,
            returned.gap.as_millis()
        );
    }
    measured.verdict = load.judge()?;
    cluster.assert_agreement(0);
    Ok(measured)
}

fn report(what: &str, measured: &Measured) -> [Row; 3] {
    let gaps = format!("{}; one client: {}", measured.gaps, measured.client_gaps);
    [
        Row::figure(format!("{what}: no writes"), gaps),
        Row::figure(format!("{what}: when it is back"), measured.returns.to_string()),
        Row::account(&format!("{what}: writes"), &measured.verdict),
    ]
}
