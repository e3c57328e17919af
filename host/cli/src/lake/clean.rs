//! `quorate lake clean`: deletes files that no table needs.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use indicatif::HumanBytes;
use quorate::types::format_time;
use quorate_lake::clean::{Amount, Observer, Summary, Wanted, clean};
use quorate_lake::cutoff::{self, Protection};
use quorate_lake::{Doubt, Kept, Listed};
use serde_json::json;

use super::catalog::{Purpose, Source};
use super::{BAR, clock, progress};
use crate::{Exit, table};

/// Minimum age of files that are deleted. Transactions must be shorter.
const AGE_MIN: Duration = Duration::from_secs(24 * 60 * 60);
/// Age of the files that are deleted, unless the user or the catalog asks for another one.
const AGE_DEFAULT: Duration = Duration::from_secs(3 * 24 * 60 * 60);
/// Maximum number of doubts, and of failed deletions, that are shown.
const SHOWN_MAX: usize = 20;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// Delete the files; without this option, the command is a dry run that lists them
    #[arg(long)]
    delete: bool,
    /// Keep files that are younger, for example 36h or 7d; must be longer than any transaction.
    /// Default: the catalog's maintenance.min-file-age, and at least 3d
    #[arg(long, value_name = "AGE", value_parser = humantime::parse_duration)]
    older_than: Option<Duration>,
    /// Also delete tables that the catalog does not know, such as those that were dropped without
    /// PURGE more than a day ago; `quorate lake check` lists them
    #[arg(long)]
    unknown_tables: bool,
    /// Also delete files that belong to no Iceberg table, such as Hive and Delta tables,
    /// checkpoints, and names that begin with _ or a dot; list them first
    #[arg(long)]
    other_files: bool,
    /// Print one JSON object for each file
    #[arg(long)]
    json: bool,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, delete, older_than, unknown_tables, other_files, json } = arguments;
    if delete && older_than.is_some_and(|age| age < AGE_MIN) {
        let message = "--older-than must be at least 24h with --delete: a running transaction may \
                       need younger files";
        return Err(Exit::usage(anyhow!(message)));
    }
    let mut catalog = source.connect(Purpose::Change).await?;
    let files = catalog.files.clone();
    if let Err(error) = catalog.check_owner().await {
        if delete {
            return Err(error.into());
        }
        table::print_error(&format!("with --delete, this command would fail: {error:#}"));
    }
    catalog.must_own = delete;
    let protection = catalog.protection().await?;
    tell_protection(&protection, older_than);
    let age = older_than.unwrap_or(protection.min_age.max(AGE_DEFAULT));
    let clocks_us = clock::read_us(&catalog, delete).await?;
    let before_us = cutoff::before_us(clocks_us.into_iter().chain(protection.paused_at_us), age);
    catalog.followed = older_than.is_none().then_some(protection);
    let warehouse = catalog.warehouse.clone();
    let wanted = Wanted { warehouse, before_us, unknown_tables, other_files, delete };
    let bar = table::progress_bar(BAR);
    let garbage = &mut |file: &Listed| {
        if !bar.is_finished() {
            bar.finish_and_clear();
        }
        print(file, json)
    };
    let observer = Observer { progress: &mut progress(&bar), garbage };
    let summary = clean(&files, &mut catalog, &wanted, observer).await;
    bar.finish_and_clear();
    let summary = summary?;
    if catalog.is_undecided {
        table::print_error(&catalog.after_take_over());
    }
    tell(&wanted, &summary)
}

/// Warns if the command keeps more files than the user expects, or fewer than the catalog would.
fn tell_protection(protection: &Protection, older_than: Option<Duration>) {
    if let Some(paused_at_us) = protection.paused_at_us {
        table::print_error(&format!(
            "the cluster's time has leapt, so the age of files counts up to {}. `quorate status` \
             says how to end this pause",
            format_time(paused_at_us)
        ));
    }
    if older_than.is_some_and(|age| age < protection.min_age) {
        table::print_error(&format!(
            "--older-than is below the {} for which the catalog keeps files \
             (maintenance.min-file-age), so a running write may lose its files. Leave the option \
             out unless no write takes that long",
            humantime::format_duration(protection.min_age)
        ));
    }
    let effect = match older_than {
        None => "all its files are kept. Correct the property, or give --older-than",
        Some(_) => "only --older-than keeps its files",
    };
    let owners: BTreeSet<_> = protection.unclear.iter().map(|folder| &folder.owner).collect();
    for owner in owners.into_iter().take(SHOWN_MAX) {
        table::print_error(&format!(
            "{owner}: a property may be meant to keep files, but is not understood, so {effect}. \
             Advice in quorate.table_health names the property"
        ));
    }
}

fn print(file: &Listed, json: bool) -> anyhow::Result<()> {
    let Listed { place: location, bytes, created_us } = file;
    let line = if json {
        let (location, created) = (location.as_str(), format_time(*created_us));
        json!({ "location": location, "bytes": bytes, "created": created }).to_string()
    } else {
        format!("{bytes:>12} {location}")
    };
    Ok(table::print(&line)?)
}

fn tell(wanted: &Wanted, summary: &Summary) -> Result<(), Exit> {
    let Summary { garbage, kept, unknown_tables, doubts, failures } = summary;
    table::print_error(&match wanted.delete {
        true => format!("{} were deleted", amount(garbage)),
        false => format!("no table needs these {}", amount(garbage)),
    });
    for (reason, files) in kept {
        table::print_error(&format!("{} are kept: {}", amount(files), explain(*reason, wanted)));
    }
    if *unknown_tables > 0 {
        let advice = match wanted.unknown_tables {
            true => {
                "they have a young metadata file or gc.enabled off, a table is in doubt, or the \
                     warehouse was taken over"
            }
            false => "`quorate lake check` lists them, and --unknown-tables deletes them",
        };
        table::print_error(&format!(
            "the catalog does not know {unknown_tables} tables in the warehouse. Their files are \
             kept; {advice}"
        ));
    }
    if !wanted.delete && garbage.files > 0 {
        table::print_error("nothing was deleted; repeat the command with --delete");
    }
    let mut doubts: Vec<_> = doubts.iter().collect();
    doubts.sort_by_key(|doubt| !doubt.is_everywhere);
    doubts.iter().take(SHOWN_MAX).for_each(|doubt| table::print_error(&describe(doubt)));
    failures.iter().take(SHOWN_MAX).for_each(|failure| table::print_error(failure));
    let problem = match (doubts.len(), failures.len()) {
        (0, 0) if wanted.unknown_tables && *unknown_tables > 0 => {
            anyhow!("--unknown-tables has left out {unknown_tables} tables")
        }
        (0, 0) => return Ok(()),
        (0, failed) => anyhow!("{failed} files could not be deleted; repeat the command"),
        (tables, _) => anyhow!(
            "files of {tables} tables could not be read, so all that these may need is kept. If \
             the store has failed or refused, repeat the command with keys for all catalogs; else \
             repair or drop these tables"
        ),
    };
    Err(problem.into())
}

fn amount(Amount { files, bytes }: &Amount) -> String {
    format!("{files} files with {}", HumanBytes(*bytes))
}

fn explain(reason: Kept, wanted: &Wanted) -> &'static str {
    match reason {
        Kept::Other if wanted.other_files => {
            "--other-files deletes nothing while a table is in doubt"
        }
        Kept::Other => {
            "they belong to no Iceberg table, or are orphans in a location that quorate.holds \
             calls shared; --other-files lists them"
        }
        Kept::UnknownTable => "they are in the locations of unknown tables",
        Kept::Doubt => "a table that could not be read may need them",
        Kept::Shared => "their tables have gc.enabled off",
        Kept::Staged => "their tables are being created, or a property or quorate.holds keeps them",
        Kept::Foreign => "their locations are other warehouses, with a .quorate.json of their own",
        Kept::Link => "they are symbolic links, or lie behind one",
    }
}

pub fn describe(Doubt { table, file, reason, is_everywhere }: &Doubt) -> String {
    let extent = match is_everywhere {
        true => "; it may have files in the location of any table, so only metadata files can go",
        false => "",
    };
    format!("{table}: cannot use {file}: {reason}{extent}")
}
