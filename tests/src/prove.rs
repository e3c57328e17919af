//! Measures the promises about high availability and about swapping modules on real processes:
//! `make prove name=ha`, `make prove name=modules`.
//!
//! Each part starts a new cluster with clients that write at a moderate rate, causes an event, and
//! returns rows of a report. A gap is the longest time between two acknowledged writes, over all
//! clients that are not connected to the frontend with the event.
//! All writes are checked against the answers that their clients got; see
//! [`history`](crate::endurance::history).

pub mod answers;
pub mod distance;
pub mod failover;
pub mod idle;
pub mod kills;
pub mod lake;
pub mod load;
pub mod maintenance;
pub mod members;
pub mod network;
pub mod observers;
pub mod pauses;
mod proof;
pub mod reads;
pub mod removal;
pub mod report;
mod script;
pub mod soak;
pub mod stepped;
pub mod swaps;
pub mod transfer;
pub mod upgrade;
pub mod writers;

use std::path::Path;

use quorate::compile_cache::COMPILED_MODULES;

use crate::{Cluster, Frontend, modules};
pub use proof::Selection;
pub use report::{Finding, Row};

/// Timing of elections, the setting `election_profile`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Profile {
    /// For frontends on one machine.
    Fast,
    /// For frontends in a local network.
    Lan,
}

impl Profile {
    /// Returns the value of `election_profile`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Lan => "lan",
        }
    }
}

/// Options of the measurements of high availability.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Number of measurements per event
    #[arg(long, default_value_t = 20)]
    pub runs: usize,
    /// Seed for the times of the events
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Election timings to measure failover with
    #[arg(long = "profile", value_delimiter = ',', default_value = "fast,lan")]
    pub profiles: Vec<Profile>,
    /// Cut the network with proxies even if network namespaces are available
    #[arg(long)]
    pub proxies: bool,
}

/// Starts a cluster of `size` voters with the key/value module. They compile each module
/// themselves, as in production, because the load on the processors is part of what is measured.
fn cluster(dir: &Path, size: usize, profile: Profile) -> Cluster {
    let prepare = |_, frontend: &mut Frontend| {
        settle(frontend, profile);
        frontend.set_environment(COMPILED_MODULES, "");
    };
    Cluster::start_prepared(dir, size, Some(modules::KV), prepare)
}

/// Configures a frontend before its first start.
fn settle(frontend: &mut Frontend, profile: Profile) {
    frontend.configure("election_profile", profile.name());
}

/// Adds a frontend of this kind through the one at position `helper`. Returns its position.
fn join(cluster: &mut Cluster, kind: &str, helper: usize) -> usize {
    cluster.add_prepared(kind, helper, |next| settle(next, Profile::Fast))
}

/// Returns the positions of all frontends except one, in a cluster of this size.
fn others(size: usize, one: usize) -> Vec<usize> {
    (0..size).filter(|at| *at != one).collect()
}
