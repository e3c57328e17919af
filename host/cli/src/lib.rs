//! The program `quorate`: the command line. The default feature `lake` adds the tools for
//! warehouses, and the catalog module with which a new cluster starts.
//!
//! Commands print data to standard output and everything else to standard error. The `exit` module
//! defines the exit codes.

#![warn(missing_docs)]
#![cfg_attr(not(feature = "lake"), allow(dead_code, reason = "some helpers serve only the lake"))]

mod allocator;
mod bench;
mod cert;
mod client;
mod daemon;
mod dev;
mod doctor;
mod edition;
mod exit;
mod first_module;
mod help;
mod interval;
#[cfg(feature = "lake")]
mod lake;
mod lasting;
pub mod load;
mod log;
mod login;
mod manual;
mod module;
mod prompt;
mod recover;
mod repair;
mod replay;
mod restart;
mod settings;
mod signals;
mod snapshot;
mod sql;
mod start;
mod status;
mod stop;
mod subscribe;
mod systemd;
mod table;
mod token;
mod upgrade;
mod verify;
mod waiting;

use std::num::NonZero;

/// Commits to Iceberg tables, for benchmarks.
#[cfg(feature = "lake")]
pub use bench::Appends;
use clap::{Parser, Subcommand};
pub use client::calls;
pub use client::conversation::Conversation;
pub use client::tls;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
/// The clean-up of a warehouse, for simulations.
#[cfg(feature = "lake")]
pub use lake::{Inventory, State, Table, clean_up};
use quorate::config::secrets::Secrets;

#[derive(Parser)]
#[command(name = "quorate", version = env!("QUORATE_VERSION"), max_term_width = 100)]
#[command(about = edition::ABOUT, after_help = edition::EXAMPLE)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a frontend (one server of a cluster) until it is stopped
    Start(start::Arguments),
    /// Stop a frontend that runs on this machine
    Stop(stop::Arguments),
    /// Run a development cluster on this machine
    Dev(dev::Arguments),
    /// Measure a cluster with many clients at once
    Bench(bench::Arguments),
    /// Make certificates and keys for TLS
    Cert(cert::Arguments),
    /// Repair a stopped frontend
    Cluster(repair::Arguments),
    /// Check settings, machine, cluster and safety for production; takes the options of start
    Doctor(doctor::Arguments),
    /// Write the manual pages and the completions for shells
    #[command(hide = true)]
    Manual(manual::Arguments),
    /// Create, check, install and activate modules
    Module(module::Arguments),
    /// Recover a cluster that has permanently lost its majority
    Recover(recover::Arguments),
    /// Replay one log entry of a stopped frontend and show what it did
    Replay(replay::Arguments),
    /// Save, verify and restore backups; take Raft snapshots
    #[command(visible_alias = "backup")]
    Snapshot(snapshot::Arguments),
    /// Run SQL statements over gRPC
    Sql(sql::Arguments),
    /// Show the health of a cluster, and whether frontends may be stopped
    Status(status::Arguments),
    /// Print committed changes as JSON, one object per line
    Subscribe(subscribe::Arguments),
    /// Create, list and revoke tokens with which programs log in
    Token(token::Arguments),
    #[command(about = upgrade::ABOUT)]
    Upgrade(upgrade::Arguments),
    /// Replay the log of a stopped frontend and compare the state digests
    Verify(verify::Arguments),
    #[command(flatten)]
    OfLake(edition::LakeCommand),
}

/// An error and the exit code of the process.
struct Exit {
    code: u8,
    error: anyhow::Error,
}

impl<E: Into<anyhow::Error>> From<E> for Exit {
    fn from(error: E) -> Self {
        Self { code: exit::FAILED, error: error.into() }
    }
}

impl Exit {
    fn new(code: u8, error: impl Into<anyhow::Error>) -> Self {
        Self { code, error: error.into() }
    }

    fn usage(error: impl Into<anyhow::Error>) -> Self {
        Self::new(exit::USAGE, error)
    }
}

/// Parses the arguments, runs the command and ends the process.
pub fn main() -> ! {
    let (arguments, matches) = help::parse();
    let done = match arguments.command {
        Command::Start(arguments) if arguments.daemon => daemon::launch(&arguments),
        command => run(command),
    };
    exit::end(match done {
        Ok(()) => exit::DONE,
        Err(exit) => report(&login::with_password_hint(exit, &matches)),
    })
}

/// The number of processors for each thread that runs consensus. These threads mostly pass messages
/// on, and leave writes to disks to other threads. With more of them, almost every message would
/// wake another thread.
const PROCESSORS_PER_WORKER: usize = 4;

fn run(command: Command) -> Result<(), Exit> {
    let mut threads = tokio::runtime::Builder::new_multi_thread();
    if let Command::Start(_) = &command {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        threads.worker_threads(processors.div_ceil(PROCESSORS_PER_WORKER));
    }
    let runtime = threads.enable_all().build()?;
    let done = runtime.block_on(execute(command));
    // Do not wait for blocking threads: one of them may hang in a read from a disk that failed.
    runtime.shutdown_background();
    done
}

/// Returns the future of a command. With a box for each, a change of one command does not make the
/// compiler optimise all others again.
fn execute(command: Command) -> LocalBoxFuture<'static, Result<(), Exit>> {
    match command {
        Command::Start(arguments) => start::run(arguments).boxed_local(),
        Command::Stop(arguments) => stop::run(arguments).boxed_local(),
        Command::Dev(arguments) => dev::run(arguments).boxed_local(),
        Command::Bench(arguments) => bench::run(arguments).boxed_local(),
        Command::Cert(arguments) => async move { cert::run(&arguments) }.boxed_local(),
        Command::Cluster(arguments) => repair::run(arguments).boxed_local(),
        Command::Doctor(arguments) => doctor::run(arguments).boxed_local(),
        Command::Manual(arguments) => async move { manual::run(&arguments) }.boxed_local(),
        Command::Module(arguments) => module::run(arguments).boxed_local(),
        Command::Recover(arguments) => recover::run(arguments).boxed_local(),
        Command::Replay(arguments) => replay::run(arguments).boxed_local(),
        Command::Snapshot(arguments) => snapshot::run(arguments).boxed_local(),
        Command::Sql(arguments) => sql::run(arguments).boxed_local(),
        Command::Status(arguments) => status::run(arguments).boxed_local(),
        Command::Subscribe(arguments) => subscribe::run(arguments).boxed_local(),
        Command::Token(arguments) => token::run(arguments).boxed_local(),
        Command::Upgrade(arguments) => upgrade::run(arguments).boxed_local(),
        Command::Verify(arguments) => verify::run(arguments).boxed_local(),
        Command::OfLake(command) => command.execute(),
    }
}

/// Prints the error and returns the exit code. A closed standard output is no error: for example,
/// `head` closes the pipe when it has read enough.
fn report(exit: &Exit) -> u8 {
    let cause = exit.error.downcast_ref::<std::io::Error>().map(std::io::Error::kind);
    if cause == Some(std::io::ErrorKind::BrokenPipe) {
        return exit::DONE;
    }
    table::print_error(&Secrets::default().hide(&format!("quorate: {:#}", exit.error)));
    exit.code
}
