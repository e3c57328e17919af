//! `quorate module pack`: converts a core module into a component.

use std::path::PathBuf;

use anyhow::{Context, anyhow};
use clap::Args;

use super::read;
use crate::{Exit, table};

#[derive(Args)]
pub(super) struct Arguments {
    /// Core module, compiled for wasm32-unknown-unknown
    core: PathBuf,
    /// Component file to write
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Exit> {
    let Arguments { core, out } = arguments;
    let component = quorate_pack::component(&read(core)?)
        .map_err(|error| anyhow!("cannot convert {}: {error:#}", core.display()))?;
    std::fs::write(out, &component)
        .with_context(|| format!("cannot write {}", out.display()))
        .map_err(Exit::usage)?;
    table::print(&format!("{}: {} bytes", out.display(), component.len()))?;
    Ok(())
}
