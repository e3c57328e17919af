//! `quorate replay`: replays one log entry of a stopped frontend and shows what it did.

mod json;
pub(super) mod text;

use clap::Args;
use quorate::maintenance::replay::explain;
use quorate::types::Lsn;

use super::verify::{Source, failure};
use super::{Exit, table};

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// LSN of the entry
    #[arg(long)]
    lsn: u64,
    /// Also show each call from the module to the host, with keys, values and fuel
    #[arg(long)]
    trace: bool,
    /// Print one JSON object instead of text
    #[arg(long)]
    json: bool,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, lsn, trace, json } = arguments;
    let options = source.options();
    tokio::task::spawn_blocking(move || {
        let explanation = explain(&options, Lsn(lsn)).map_err(failure)?;
        if json {
            table::print(&json::explanation(&explanation, trace).to_string())?;
        } else {
            for line in text::explanation(&explanation, trace) {
                table::print(&line)?;
            }
        }
        Ok(())
    })
    .await?
}
