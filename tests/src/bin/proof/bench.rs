//! Compares Quorate with etcd: three servers each, on this machine.
//!
//! All of them use fsync, the same keys and 256-byte values, their own APIs, and the same numbers
//! of clients. Rounds alternate between the systems, so that other load on the machine affects all.
//!
//! With `--tables`, it measures statements of the catalog instead. With `--lake`, it compares
//! Iceberg tables with other catalogs, and measures the price of history. With `--secure`, it
//! measures the price of TLS and accounts. With `--state`, it measures a cluster with a large state.
//! With `--beside`, it measures the catalog while other modules work beside it, and with
//! `--users` while one user sends costly statements.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use quorate_cli::load::Plan;
use quorate_tests::bench::compare::Rounds;
use quorate_tests::bench::peers::{self, Peer};
use quorate_tests::bench::{lake, secure, state, tables};

/// The load before each measurement.
const WARM_UP: Duration = Duration::from_secs(1);

#[derive(Args)]
pub struct Arguments {
    /// Numbers of clients to measure with
    #[arg(long, value_delimiter = ',', default_value = "1,64,256")]
    clients: Vec<usize>,
    /// Systems to compare with
    #[arg(long, value_delimiter = ',', default_value = "etcd")]
    peers: Vec<Peer>,
    /// Seconds per system, load and round
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// Number of rounds, which alternate between the systems
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Folder for the data of all systems, on the disk to be measured
    #[arg(long, default_value = ".")]
    dir: PathBuf,
    /// Folder for the file results.json, with all figures of the comparison, or for the chart
    /// rivals.svg
    #[arg(long)]
    out: Option<PathBuf>,
    /// Measures statements of the catalog with 1000 tables and then with this number, instead of
    /// the comparison
    #[arg(long)]
    tables: Option<u64>,
    /// Measures Iceberg tables instead, in the parts that --only lists
    #[arg(long)]
    lake: bool,
    /// Measures only these parts of --lake
    #[arg(long, value_delimiter = ',', requires = "lake")]
    only: Vec<lake::Part>,
    /// Numbers of snapshots of each table in the part `rustberg`
    #[arg(long, value_delimiter = ',', default_value = "10,500", requires = "lake")]
    snapshots: Vec<usize>,
    /// Numbers of tables in the part `large`
    #[arg(long, value_delimiter = ',', default_value = "10000,100000", requires = "lake")]
    sizes: Vec<usize>,
    /// File of the catalog for the part `swap`, instead of version 2.0.0 of the tests
    #[arg(long, requires = "lake")]
    module: Option<PathBuf>,
    /// Compares statements in a cluster with TLS, accounts and grants to the same statements in a
    /// cluster without them instead. Then measures writes while many clients log in
    #[arg(long)]
    secure: bool,
    /// Measures idle frontends, writes during snapshots, and restarts after kill -9 with a large
    /// state instead
    #[arg(long)]
    state: bool,
    /// Compares commits of the catalog alone with those beside other modules instead: one whose
    /// commands use up their fuel, and one that serves leases
    #[arg(long)]
    beside: bool,
    /// Compares commits alone with those beside a user who sends costly statements instead
    #[arg(long)]
    users: bool,
    /// Size of the large state in GiB
    #[arg(long, default_value_t = 1.0, requires = "state")]
    gib: f64,
}

#[tokio::main]
pub async fn run(arguments: Arguments) -> Result<()> {
    let Arguments { lake, only, snapshots, sizes, module, .. } = arguments;
    let Arguments { secure, state, gib, beside, users, .. } = arguments;
    let Arguments { clients, peers, seconds, rounds, dir, out, tables, .. } = arguments;
    // The location of a warehouse must not contain `.`.
    let dir = dir.canonicalize().with_context(|| format!("cannot use {}", dir.display()))?;
    let dir = tempfile::Builder::new().prefix("quorate-bench").tempdir_in(dir)?;
    if let Some(count) = tables {
        ensure!(count > tables::FEW, "--tables must be greater than {}", tables::FEW);
        return tables::run(dir.path(), count).await;
    }
    ensure!(rounds > 0, "--rounds must be at least 1");
    let plan = Plan { warm_up: WARM_UP, duration: Duration::from_secs(seconds), rate: None };
    let rounds = Rounds { count: rounds, plan };
    if lake {
        ensure!(!snapshots.contains(&0), "--snapshots must be at least 1");
        let module = module.unwrap_or_else(|| quorate_tests::modules::CATALOG_2.into());
        out.iter().try_for_each(std::fs::create_dir_all).context("cannot create --out")?;
        let chart = out.map(|folder| folder.join("rivals.svg"));
        let options =
            lake::Options { clients: 64, tables: 1000, snapshots, sizes, module, rounds, chart };
        return lake::run(dir.path(), &options, &only).await;
    }
    if beside {
        return lake::beside::run(dir.path(), rounds).await;
    }
    if users {
        return lake::beside::users::run(dir.path(), rounds).await;
    }
    if secure {
        return secure::run(dir.path(), &clients, rounds).await;
    }
    if state {
        ensure!(gib > 0.0, "--gib must be greater than 0");
        return state::run(dir.path(), gib, rounds).await;
    }
    peers::run(dir.path(), &peers::Options { clients, peers, rounds, out }).await
}
