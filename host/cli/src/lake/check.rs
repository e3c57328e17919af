//! `quorate lake check`: compares a catalog with the files of its warehouse.

#[cfg(test)]
mod tests;

use std::collections::HashSet;

use anyhow::{Context, anyhow};
use clap::Args;
use futures_util::TryStreamExt;
use quorate::types::wall_clock_us;
use serde_json::json;

use super::catalog::Source;
use super::files::{Files, location};
use super::iceberg::{Found, References};
use super::inventory::{Inventory, State, Table};
use super::paths::PathSet;
use super::survey::Survey;
use crate::{Exit, exit, table};

/// Maximum number of findings about one table.
const FINDINGS_MAX: usize = 20;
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

/// A difference between the catalog and the warehouse.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Finding {
    kind: Kind,
    /// The name of the table, or the folder of one that the catalog does not know.
    table: String,
    /// The URL of the file.
    file: String,
    /// The reason why a file cannot be used; else empty.
    reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Missing,
    Damaged,
    Newer,
    Unknown,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Kind::Missing => "MISSING",
            Kind::Damaged => "DAMAGED",
            Kind::Newer => "NEWER",
            Kind::Unknown => "UNKNOWN",
        }
    }

    /// Returns what the finding means and what to do.
    fn advice(self) -> &'static str {
        match self {
            Kind::Missing => {
                "MISSING: a table needs these files, and they do not exist. Restore them from a backup \
                 or an older version of the bucket, or roll the table back to a snapshot that does \
                 not need them"
            }
            Kind::Damaged => {
                "DAMAGED: these files cannot be read, so the files that they name were not checked"
            }
            Kind::Newer => {
                "NEWER: the warehouse has newer versions of these tables than the catalog. After a \
                 restore of the cluster, these are commits after the backup, and `quorate lake \
                 register CATALOG NAMESPACE TABLE FILE --replace` brings them back. Otherwise they \
                 are commits that have failed after their outcome was unknown"
            }
            Kind::Unknown => {
                "UNKNOWN: the catalog does not know these tables. They were dropped without PURGE, or \
                 created after the backup from which the cluster was restored. `quorate lake \
                 register CATALOG NAMESPACE TABLE FILE` brings them back, and `quorate lake clean \
                 --unknown-tables` deletes them"
            }
        }
    }
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, json } = arguments;
    let mut catalog = source.connect().await?;
    let files = catalog.files.clone();
    if let Err(error) = catalog.check_owner().await {
        table::print_error(&format!("{error:#}"));
    }
    let before_us = wall_clock_us() - COMMIT_US;
    let findings = check(&files, before_us, async || catalog.inventory(false).await).await?;
    for Finding { kind, table, file, reason } in &findings {
        let kind = kind.name();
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
    for kind in [Kind::Missing, Kind::Damaged, Kind::Newer, Kind::Unknown] {
        if findings.iter().any(|finding| finding.kind == kind) {
            table::print_error(kind.advice());
        }
    }
    match findings.iter().map(|finding| finding.kind).min() {
        Some(Kind::Missing | Kind::Damaged) => {
            Err(Exit::new(exit::DAMAGE, anyhow!("files of the warehouse are missing or damaged")))
        }
        Some(Kind::Newer) => Err(anyhow!("the warehouse is newer than the catalog").into()),
        Some(Kind::Unknown) | None => Ok(()),
    }
}

/// Compares the tables that `look` returns with the files. Ignores metadata documents that were
/// created after `before_us`.
///
/// # Errors
/// If the tables or the files cannot be listed.
async fn check(
    files: &Files,
    before_us: i64,
    mut look: impl AsyncFnMut() -> anyhow::Result<Inventory>,
) -> anyhow::Result<Vec<Finding>> {
    let inventory = look().await?;
    let warehouse = &inventory.warehouse;
    let (mut existing, mut survey) = (PathSet::new(), Survey::new(&inventory));
    let bar = table::progress_bar("{spinner} {human_pos} files listed");
    let mut listed = files.list(warehouse);
    while let Some(file) =
        listed.try_next().await.with_context(|| format!("cannot list {warehouse}"))?
    {
        bar.inc(1);
        existing.insert(file.location.as_str());
        if file.created_us < before_us {
            survey.see(&file.location);
        }
    }
    bar.finish_and_clear();

    let mut references = References::new(files.clone());
    let live = || inventory.tables.iter().filter(|table| table.state == State::Live);
    let bar = table::progress_bar("{bar:40} {pos}/{len} tables read {eta}");
    bar.set_length(live().count() as u64);
    let is_inside = |path: &str| location(path).is_ok_and(|file| file.is_in(warehouse));
    let mut findings = Vec::new();
    for table in live() {
        let (mut found, mut count) = (Vec::new(), 0);
        let mut add = |kind, file: &str, reason| {
            count += 1;
            if count <= FINDINGS_MAX {
                found.push(Finding::new(kind, &table.name, file, reason));
            }
        };
        let report = &mut |file: Found<'_>| match file {
            Found::File(path) if !existing.contains(path) && is_inside(path) => {
                add(Kind::Missing, path, String::new());
            }
            Found::Missing(path) if !is_inside(path) => add(Kind::Missing, path, String::new()),
            Found::Unread(path, error) => add(Kind::Damaged, path, format!("{error:#}")),
            Found::File(_) | Found::Extra(_) | Found::Missing(_) => {}
        };
        references.follow(table.document.as_str(), report).await;
        if count > FINDINGS_MAX {
            let more = format!("and {} more", count - FINDINGS_MAX);
            found.push(Finding::new(Kind::Missing, &table.name, &more, String::new()));
        }
        findings.extend(found);
        bar.inc(1);
    }
    bar.finish_and_clear();
    for stray in survey.strays() {
        let (kind, table) = match stray.table {
            Some(table) if table.state == State::Live => (Kind::Newer, &*table.name),
            Some(_) => continue,
            None => (Kind::Unknown, stray.folder.as_str()),
        };
        let documents = stray.documents.iter();
        findings
            .extend(documents.map(|file| Finding::new(kind, table, file.as_str(), String::new())));
    }
    // A commit, or a client that expires snapshots, may have changed a table meanwhile.
    let now = look().await?;
    let unchanged: HashSet<_> = now.tables.iter().map(|table| &table.document).collect();
    let is_changed = |table: &&Table| !unchanged.contains(&table.document);
    let changed: HashSet<_> = live().filter(is_changed).map(|table| &*table.name).collect();
    findings.retain(|finding| !changed.contains(&*finding.table));
    findings.sort();
    findings.dedup();
    Ok(findings)
}

impl Finding {
    fn new(kind: Kind, table: &str, file: &str, reason: String) -> Self {
        Self { kind, table: table.to_owned(), file: file.to_owned(), reason }
    }
}
