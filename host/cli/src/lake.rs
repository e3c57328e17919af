//! The parts of the program that only the feature `lake` has, for use through `edition`.
//!
//! `quorate lake` looks after the warehouse of an Iceberg catalog. Its commands are clients. They
//! ask a frontend for the tables, and read and delete files with the keys of the machine on which
//! they run. The library `quorate_lake` does the work.

mod catalog;
mod check;
mod clean;
mod clock;
pub mod convert;
pub mod diff;
mod files;
mod import;
mod inventory;
mod outages;
pub mod precompile;
mod register;
mod remote;
pub mod rest;
mod routes;
pub mod sample;
mod script;
pub mod versions;
pub mod worker;

use std::time::Duration;

pub use catalog::rest;
use clap::{Args, Subcommand};
use indicatif::ProgressBar;
pub use inventory::{Inventory, State, Table, clean_up};
use quorate_lake::Progress;
use quorate_refusal::is_error;
use quorate_wire::contract::table;
use quorate_wire::errors;
pub use rest::{Properties, Rest};

use super::Exit;
use super::client::{Client, rows, with_hint};

/// The catalog module, with which a new cluster starts.
pub static CATALOG: &[u8] = include_bytes!(env!("QUORATE_CATALOG"));

/// The hint for a cluster that runs other modules.
const NO_CATALOG: &str =
    "this command needs the Iceberg catalog; `quorate module list` shows what the cluster runs";
/// Time limit for finding that out.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The template of the bar for [`progress`].
const BAR: &str = "{spinner} {human_pos} {msg}";

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Clean up a warehouse: list the files that no table needs, and delete them
    Clean(clean::Arguments),
    /// List the tables whose files are missing, or newer than the catalog
    Check(check::Arguments),
    /// Take tables over from another catalog, a Hive Metastore, AWS Glue or a list
    Import(import::Arguments),
    /// Add a table whose metadata file exists
    Register(register::Arguments),
    /// Run tasks of maintenance apart from the frontends, until stopped
    Worker(worker::apart::Arguments),
}

/// Returns a function that shows the progress of a command on standard error.
fn progress(bar: &ProgressBar) -> impl FnMut(Progress) + Send + use<> {
    let bar = bar.clone();
    move |progress| {
        let (what, done) = match progress {
            Progress::Tables(tables) => ("tables read", tables as u64),
            Progress::Files(files) => ("files listed", files),
        };
        if bar.message() != what {
            bar.set_message(what);
        }
        bar.set_position(done);
    }
}

/// Explains the refusal of a statement about the lake, if the cluster runs only other modules.
/// Such modules do not know the statement, and find fault with its syntax.
async fn explain_refusal(client: &mut Client, error: anyhow::Error) -> anyhow::Error {
    if !is_error(&error, errors::SYNTAX) {
        return error;
    }
    let query = format!("SELECT 1 FROM {}.{} LIMIT 0", table::DATABASE, table::WAREHOUSES);
    match rows(client, &query, PROBE_TIMEOUT).await {
        Err(probe) if is_error(&probe, errors::UNKNOWN_TABLE) => with_hint(&error, NO_CATALOG),
        _ => error,
    }
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let done = match arguments.verb {
        Verb::Clean(arguments) => clean::run(arguments).await,
        Verb::Check(arguments) => check::run(arguments).await,
        Verb::Import(arguments) => import::run(arguments).await,
        Verb::Register(arguments) => register::run(arguments).await,
        Verb::Worker(arguments) => worker::apart::run(arguments).await,
    };

    // These commands begin by reading the catalog's own tables.
    done.map_err(|exit| {
        if !is_error(&exit.error, errors::UNKNOWN_TABLE) {
            return exit;
        }
        Exit::new(exit.code, with_hint(&exit.error, NO_CATALOG))
    })
}
