//! `quorate convert`: converts a data directory or a backup of release df14fc4.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::Args;
use quorate::format2::data::{ConvertOptions, Converted, Progress, convert};

use super::CATALOG;
use crate::{Exit, exit, table};

#[derive(Args)]
pub struct Arguments {
    /// Data directory of a stopped frontend, or a backup file; it is not changed
    source: PathBuf,
    /// Data directory to create; it must be absent or empty
    #[arg(long)]
    meta_dir: PathBuf,
    /// Data directory of another stopped frontend, to check that its log is not more up to date;
    /// may be repeated
    #[arg(long)]
    compare: Vec<PathBuf>,
    /// Host name or IP address at which other frontends will reach the new one (default: that of
    /// the old one; a backup needs it)
    #[arg(long)]
    host: Option<String>,
    /// Port at which other frontends will reach the new one (default: that of the old one; for a
    /// backup 9010)
    #[arg(long)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    edit_log_port: Option<u16>,
    /// Last LSN to take from a backup (default: the last one in it)
    #[arg(long)]
    lsn: Option<u64>,
    /// Discard log entries that are not known to be committed; this may lose acknowledged writes
    #[arg(long)]
    drop_uncommitted: bool,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, meta_dir, compare, host, edit_log_port, lsn, drop_uncommitted } =
        arguments;
    if source.is_file() && host.is_none() {
        return Err(Exit::usage(anyhow!("a backup needs --host, the address of the new frontend")));
    }
    let options = ConvertOptions {
        source,
        meta_dir,
        compare,
        host,
        edit_log_port,
        lsn,
        drop_uncommitted,
        catalog: CATALOG.into(),
    };
    tokio::task::spawn_blocking(move || converted(&options)).await?
}

fn converted(options: &ConvertOptions) -> Result<(), Exit> {
    let bar = table::progress_bar("{human_pos} done in {elapsed}");
    let done = convert(options, &|progress| match progress {
        Progress::Step(step) => {
            bar.reset();
            bar.suspend(|| table::print_error(step));
        }
        Progress::Advanced(count) => bar.inc(count),
        Progress::Note(note) => bar.suspend(|| table::print_error(&format!("warning: {note}"))),
    });
    bar.finish_and_clear();
    let Converted { identity, address, kept } = done.map_err(|error| {
        Exit::new(error.trouble().map_or(exit::USAGE, |trouble| exit::code(trouble.into())), error)
    })?;
    table::print(&format!(
        "cluster {} continues as epoch {} with frontend {} at {address}; all entries up to LSN \
         {kept} were kept",
        identity.cluster, identity.generation, identity.node
    ))?;
    table::print_error(&format!(
        "next: start a frontend with meta_dir={} at {address}, and give root a password: it is the \
         only user and has none. Start each other frontend with a new, empty data directory, after \
         adding it with ALTER SYSTEM ADD FOLLOWER. The old release must stay stopped",
        options.meta_dir.display()
    ));
    Ok(())
}
