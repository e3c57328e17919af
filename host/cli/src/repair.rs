//! `quorate cluster`: maintenance of a stopped frontend.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use quorate::maintenance::recovery::rebuild;
use quorate::maintenance::{RebuildOptions, ReplayOptions};

use super::verify::{base, failure};
use super::{Exit, table};

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Rebuild the quarantined, damaged or missing state of a stopped frontend
    Rebuild(Rebuild),
}

#[derive(Args)]
struct Rebuild {
    /// Data directory of the stopped frontend
    #[arg(long)]
    meta_dir: PathBuf,
    /// Backup of another frontend, for use if the local snapshots and log cannot reproduce the
    /// state; required if the state is damaged or missing
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
    /// Directory for a temporary copy (default: on the disk of the data directory, to share files
    /// by hard links)
    #[arg(long, value_name = "DIR")]
    work_dir: Option<PathBuf>,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Command::Rebuild(Rebuild { meta_dir, from, work_dir }) = arguments.command;
    let replay = ReplayOptions { meta_dir, work_dir, ..ReplayOptions::default() };
    let options = RebuildOptions { replay, from };
    tokio::task::spawn_blocking(move || {
        let rebuilt = rebuild(&options).map_err(failure)?;
        table::print(&base(&rebuilt.base))?;
        table::print(&format!("the old state was moved to {}", rebuilt.aside.display()))?;
        table::print_error(
            "next: start this frontend as before; it then applies the rest of its log",
        );
        Ok(())
    })
    .await?
}
