//! `quorate lake check`: compares a catalog with the files of its warehouse.

use anyhow::anyhow;
use clap::Args;
use quorate::faults::clock_offset_us;
use quorate::types::wall_clock_us;
use quorate_lake::check::{Finding, Kind, check};
use serde_json::json;

use super::catalog::{Purpose, Source};
use super::{BAR, progress};
use crate::{Exit, exit, table};

/// Time after which a commit has written its document and changed the catalog, in microseconds.
const COMMIT_US: i64 = 10 * 60 * 1_000_000;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// Print one JSON object for each finding
    #[arg(long)]
    json: bool,
}

fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::Missing => "MISSING",
        Kind::Damaged => "DAMAGED",
        Kind::Newer => "NEWER",
        Kind::Unchecked => "UNCHECKED",
        Kind::Unknown => "UNKNOWN",
    }
}

/// Returns what the finding means and what to do.
fn advice(kind: Kind) -> &'static str {
    match kind {
        Kind::Missing => {
            "MISSING: a table needs these files, and they do not exist. Restore them from a backup \
             or an older version of the bucket. If a rollback repairs a table, one of its lines \
             names the snapshot. If only old snapshots need the files, expire these. For a lost \
             metadata file, `quorate lake register --replace` takes an earlier one"
        }
        Kind::Damaged => {
            "DAMAGED: these files cannot be read, so the files that they name were not checked"
        }
        Kind::Newer => {
            "NEWER: the warehouse has newer versions of these tables than the catalog. After a \
             restore of the cluster, these are commits after the backup, and `quorate lake \
             register CATALOG NAMESPACE TABLE FILE --replace` brings them back in place of any \
             commits since the restore. But a commit, a MERGE BRANCH or a RESTORE that fails also \
             leaves such files. Do not register the files of a failed MERGE BRANCH or RESTORE, \
             because that would publish only a part of its changes"
        }
        Kind::Unchecked => {
            "UNCHECKED: the check has left these files and locations out, for the reasons shown"
        }
        Kind::Unknown => {
            "UNKNOWN: the catalog does not know these tables. They were dropped without PURGE, or \
             created after the backup from which the cluster was restored. `quorate lake \
             register CATALOG NAMESPACE TABLE FILE` brings them back, and `quorate lake clean \
             --unknown-tables` deletes them"
        }
    }
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, json } = arguments;
    let mut catalog = source.connect(Purpose::Check).await?;
    let files = catalog.files.clone();
    let mut before_us = wall_clock_us() + clock_offset_us() - COMMIT_US;
    if let Err(error) = catalog.check_owner().await {
        table::print_error(&format!("{error:#}"));
        // This cluster cannot write there, so none of its commits is running.
        before_us = i64::MAX;
    }
    let (warehouse, bar) = (catalog.warehouse.clone(), table::progress_bar(BAR));
    let findings = check(&files, &mut catalog, (&warehouse, before_us), &mut progress(&bar)).await;
    bar.finish_and_clear();
    let findings = findings?;
    for Finding { kind, table, file, reason } in &findings {
        let kind = name(*kind);
        let line = if json {
            let kind = kind.to_lowercase();
            json!({ "kind": kind, "table": table, "file": file, "reason": reason }).to_string()
        } else if reason.is_empty() {
            format!("{kind:<8} {table}: {file}")
        } else {
            format!("{kind:<8} {table}: {file}: {reason}")
        };
        table::print(&line)?;
    }
    for kind in [Kind::Missing, Kind::Damaged, Kind::Newer, Kind::Unchecked, Kind::Unknown] {
        if findings.iter().any(|finding| finding.kind == kind) {
            table::print_error(advice(kind));
        }
    }
    if catalog.is_undecided {
        table::print_error(&catalog.after_take_over());
    }
    match findings.iter().map(|finding| finding.kind).min() {
        Some(Kind::Missing | Kind::Damaged) => {
            Err(Exit::new(exit::DAMAGE, anyhow!("files of the warehouse are missing or damaged")))
        }
        Some(Kind::Newer) => Err(anyhow!("the warehouse is newer than the catalog").into()),
        Some(Kind::Unchecked) => Err(anyhow!("a part of the warehouse was not checked").into()),
        Some(Kind::Unknown) if catalog.is_undecided => {
            Err(anyhow!("the catalog may lack tables from after its backup").into())
        }
        Some(Kind::Unknown) | None => Ok(()),
    }
}
