//! `quorate lake clean`: deletes files that no table needs.
//!
//! Such files remain after commits with an unknown outcome, abandoned transactions, dropped tables
//! and expired snapshots. A file is deleted if all of this is true:
//!
//! - It is in the folder of the warehouse, which this cluster owns.
//! - No live or recoverable table refers to a file with its name, which contains a random id. This
//!   is looked up again before each deletion.
//!   If unknown tables are deleted, this includes the tables of other catalogs.
//! - It is older than the longest transaction, which could still add it to a table.
//! - Every file that could refer to it was read.

mod needed;
mod spool;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use futures_util::{StreamExt, stream};
use indicatif::{HumanBytes, ProgressBar};
use quorate::documents::{DocumentStore, Listed};
use quorate::types::{format_time, wall_clock_us};
use serde_json::json;

use super::catalog::Source;
use super::files::Files;
use super::inventory::Inventory;
use crate::{Exit, table};
use needed::Needed;

/// Minimum age of files that are deleted. Transactions must be shorter.
const AGE_MIN: Duration = Duration::from_secs(24 * 60 * 60);
/// Number of files that are deleted before the tables are looked up again.
const BATCH: usize = 1000;
/// Number of files that are deleted at once.
const PARALLEL: usize = 16;
/// Maximum number of doubts that are shown.
const DOUBTS_MAX: usize = 20;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// Delete the files; without this option, they are only listed
    #[arg(long)]
    delete: bool,
    /// Keep files that are younger, for example 36h or 7d; must be longer than any transaction
    #[arg(long, value_name = "AGE", default_value = "3d", value_parser = humantime::parse_duration)]
    older_than: Duration,
    /// Also delete tables that the catalog does not know, such as those that were dropped without
    /// PURGE more than a day ago; `quorate lake check` lists them
    #[arg(long)]
    unknown_tables: bool,
    /// Print one JSON object for each file
    #[arg(long)]
    json: bool,
}

/// The files to look for.
struct Wanted {
    /// Time of creation in microseconds since 1970. Later files are kept.
    before_us: i64,
    unknown_tables: bool,
    delete: bool,
}

/// The result of a clean-up.
#[derive(Debug, Default, PartialEq, Eq)]
struct Summary {
    /// Files that no table needs, or that were deleted.
    files: u64,
    bytes: u64,
    /// Tables that are kept although the catalog does not know them.
    unknown: usize,
    /// The reasons why nothing may be deleted.
    doubts: Vec<String>,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, delete, older_than, unknown_tables, json } = arguments;
    if delete && older_than < AGE_MIN {
        let message = "--older-than must be at least 24h with --delete: a running transaction may \
                       need younger files";
        return Err(Exit::usage(anyhow!(message)));
    }
    let age_us = i64::try_from(older_than.as_micros()).unwrap_or(i64::MAX);
    let before_us = wall_clock_us().saturating_sub(age_us);
    let mut catalog = source.connect().await?;
    let files = catalog.files.clone();
    if let Err(error) = catalog.check_owner().await {
        if delete {
            return Err(error.into());
        }
        table::print_error(&format!("with --delete, this command would fail: {error:#}"));
    }
    let wanted = Wanted { before_us, unknown_tables, delete };
    let look = async || {
        if delete {
            catalog.check_owner().await?;
        }
        catalog.inventory(unknown_tables).await
    };
    let summary = clean(&files, &wanted, look, &mut |file| print(file, json)).await?;
    tell(&wanted, &summary)
}

/// Deletes the files of a warehouse that no table of the inventory needs, of any age. So no client
/// may use the warehouse meanwhile. With `unknown_tables`, also deletes tables that the inventory
/// lacks. Returns the reasons for which it has deleted nothing: files that it could not read.
///
/// # Errors
/// If the files cannot be listed, or if one cannot be deleted.
pub async fn clean_up(
    store: Arc<dyn DocumentStore>,
    inventory: &Inventory,
    unknown_tables: bool,
) -> anyhow::Result<Vec<String>> {
    let wanted = Wanted { before_us: i64::MAX, unknown_tables, delete: true };
    let look = async || Ok(inventory.clone());
    let summary = clean(&Files::new(store), &wanted, look, &mut |_| Ok(())).await?;
    Ok(summary.doubts)
}

/// Lists files that no table needs, and deletes them if this is wanted. `look` returns the present
/// tables. `print` gets each file.
///
/// # Errors
/// If the tables or the files cannot be listed, if a file cannot be deleted, or if it has become
/// doubtful meanwhile which files are needed.
async fn clean(
    files: &Files,
    wanted: &Wanted,
    mut look: impl AsyncFnMut() -> anyhow::Result<Inventory>,
    print: &mut dyn FnMut(&Listed) -> anyhow::Result<()>,
) -> anyhow::Result<Summary> {
    let mut needed = Needed::new(files.clone());
    let inventory = look().await?;
    let bar = table::progress_bar("{bar:40} {pos}/{len} tables read {eta}");
    needed.mark(&inventory, &bar).await;
    bar.finish_and_clear();
    let bar = table::progress_bar("{spinner} {human_pos} files listed");
    let (before_us, keeps_unknown) = (wanted.before_us, !wanted.unknown_tables);
    let found = needed.candidates(&inventory, before_us, keeps_unknown, &bar).await?;
    bar.finish_and_clear();

    let mut summary = Summary { unknown: found.unknown, ..Summary::default() };
    let mut candidates = found.files.read()?;
    loop {
        let batch = candidates.by_ref().take(BATCH).collect::<Result<Vec<_>, _>>()?;
        let is_last = batch.len() < BATCH;
        if wanted.delete || is_last {
            needed.mark(&look().await?, &ProgressBar::hidden()).await;
            summary.doubts = needed.doubts().take(DOUBTS_MAX).map(str::to_owned).collect();
        }
        if wanted.delete && !summary.doubts.is_empty() {
            return Ok(summary);
        }
        let batch = batch.into_iter().filter(|file| !needed.contains(&file.location));
        let deletions = batch.map(|file| async move {
            if wanted.delete {
                files.delete(&file.location).await?;
            }
            anyhow::Ok(file)
        });
        let mut deletions = stream::iter(deletions).buffered(PARALLEL);
        while let Some(file) = deletions.next().await {
            let file = file?;
            summary.files += 1;
            summary.bytes += file.bytes;
            print(&file)?;
        }
        if is_last {
            return Ok(summary);
        }
    }
}

fn print(file: &Listed, json: bool) -> anyhow::Result<()> {
    let Listed { location, bytes, created_us } = file;
    let line = if json {
        let (location, created) = (location.as_str(), format_time(*created_us));
        json!({ "location": location, "bytes": bytes, "created": created }).to_string()
    } else {
        format!("{bytes:>12} {location}")
    };
    Ok(table::print(&line)?)
}

fn tell(wanted: &Wanted, summary: &Summary) -> Result<(), Exit> {
    let Summary { files, bytes, unknown, doubts } = summary;
    let size = HumanBytes(*bytes);
    table::print_error(&match wanted.delete {
        true => format!("{files} files with {size} were deleted"),
        false => format!("no table needs these {files} files with {size}"),
    });
    if *unknown > 0 {
        table::print_error(&format!(
            "the catalog does not know {unknown} tables in the warehouse. Their files are kept; \
             `quorate lake check` lists them, and --unknown-tables deletes them"
        ));
    }
    if !doubts.is_empty() {
        doubts.iter().for_each(|doubt| table::print_error(doubt));
        let message = "nothing can be deleted, because some files could not be read: they may name \
                       others that are needed. Repair or drop these tables first";
        return Err(anyhow!(message).into());
    }
    if !wanted.delete && *files > 0 {
        table::print_error("nothing was deleted; repeat the command with --delete");
    }
    Ok(())
}
