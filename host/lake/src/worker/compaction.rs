//! The task that hands a table to an engine.
//!
//! The engine has an administrator's login and keys, while users write the table's name and paths.
//! So the worker checks that the name means no other table, and that all which the engine would
//! read or write lies in the table's own [folders].
//!
//! The engine loads the table by itself, and a user can commit or overwrite a manifest just before.
//! To refuse the engine's commit would not help: its files are in the user's folder by then. So the
//! worker checks again afterwards, and reports what it finds.

pub(super) mod access;
mod folders;
mod near;

use anyhow::{Context, bail, ensure};
use quorate_sql::quote_string;
use serde::Deserialize;

use super::lease::Lease;
use super::{Ending, Outcome, Task, Worker};
use crate::Place;
use crate::parts::index::{Index, NeedsAll};
use crate::reader::{Fault, Reader};
use crate::references::{Found, References};
use crate::statements::{Reading, cell, is_transient};
use access::TableAccess;
use folders::{Bounds, Row};

const FOLDERS: &str = "SELECT *, (SELECT COUNT(*) FROM quorate.warehouse_folders) AS Total \
                       FROM quorate.warehouse_folders";
/// The beginnings of what engines add to the name of a table to mean a part or a state of it.
const SUFFIXES: [&str; 4] = ["$", "@", "#", ".branch_"];
/// Number of characters of a path that a message shows.
const SHOWN_CHARS: usize = 300;

/// The result of a check.
enum Verdict<T> {
    Fine(T),
    /// The engine could reach what is not the table's.
    Refused(String),
    /// The table was renamed or moved, or the cluster did not answer.
    Later(String),
}

/// The rows of the catalog that a check uses.
#[derive(Default)]
struct Known {
    folders: Vec<Row>,
    /// The locations and documents of the live tables with the name.
    documents: Vec<(String, String)>,
    /// True if the frontend has left out folders.
    is_cut: bool,
}

/// The fields of a metadata document that tell an engine where to write.
#[derive(Deserialize)]
struct Targets {
    location: String,
    properties: Option<Paths>,
}

#[derive(Default, Deserialize)]
struct Paths {
    #[serde(rename = "write.data.path")]
    data: Option<String>,
    #[serde(rename = "write.metadata.path")]
    metadata: Option<String>,
    #[serde(rename = "write.object-storage.path")]
    objects: Option<String>,
    #[serde(rename = "write.folder-storage.path")]
    folders: Option<String>,
}

/// The columns of a claim that only a compaction needs.
pub struct Details {
    /// The location of the table at the claim.
    pub location: Option<String>,
    /// True if no user has ordered the task.
    pub is_scheduled: bool,
}

pub struct Merge<'a> {
    pub worker: &'a Worker,
    pub task: &'a Task,
    pub warehouse: Place,
    pub details: &'a Details,
}

impl Merge<'_> {
    pub async fn run(&self, lease: &Lease<'_>) -> anyhow::Result<Outcome> {
        let table = match self.check().await.context("no engine got the table")? {
            Verdict::Fine(table) => table,
            Verdict::Refused(reason) => bail!("no engine got the table: {reason}"),
            Verdict::Later(reason) => return Ok(Outcome::of(Ending::Yielded, reason)),
        };
        lease.check()?;
        let outcome = self.worker.parts.engines.merge(self.task, table).await?;
        let reason = match self.check().await {
            Ok(Verdict::Fine(_)) => return Ok(outcome),
            Ok(Verdict::Refused(reason)) => bail!(
                "the table has changed during the compaction, and the engine may have copied rows \
                 of others; quorate.changes shows its writers. Now {reason}"
            ),
            Ok(Verdict::Later(reason)) => reason,
            Err(error) => format!("{error:#}"),
        };
        let message = format!("{}; the table was not checked again: {reason}", outcome.message);
        Ok(Outcome { message, ..outcome })
    }

    async fn check(&self) -> anyhow::Result<Verdict<TableAccess<'_>>> {
        match self.locate().await? {
            Verdict::Fine((document, own)) => self.check_files(&document, own).await,
            Verdict::Refused(reason) => Ok(Verdict::Refused(reason)),
            Verdict::Later(reason) => Ok(Verdict::Later(reason)),
        }
    }

    /// Returns the latest document of the table, and the table's own folders.
    async fn locate(&self) -> anyhow::Result<Verdict<(String, Vec<Place>)>> {
        let Task { catalog, namespace, table, .. } = self.task;
        let table = table.as_deref().context("the task has no table")?;
        let name = format!("{catalog}.{}.{table}", namespace.join("."));
        let Known { folders: rows, documents, is_cut } = match self.look(&name).await {
            Err(error) if is_transient(&error) => return Ok(Verdict::Later(format!("{error:#}"))),
            found => found?,
        };
        ensure!(!is_cut, "the list of locations is cut; SET GLOBAL sql_select_limit = DEFAULT");
        let live = || rows.iter().filter(|row| row.is_live_table && row.is_location);
        // The name alone may be that of another table by now.
        let location = self.details.location.as_deref();
        let is_claimed = |row: &&Row| location == Some(row.url.as_str());
        let own = live().filter(is_claimed).find(|row| row.name == name);
        let document = own.and_then(|own| documents.into_iter().find(|(url, _)| *url == own.url));
        let (Some(own), Some((_, document))) = (own, document) else {
            return Ok(Verdict::Later("the table was renamed, moved or dropped".to_owned()));
        };
        let engines = &self.worker.parts.engines;
        let wanted = folded(own);
        let is_meant = |row: &&Row| {
            let has_suffix = |rest: &str| SUFFIXES.iter().any(|suffix| rest.starts_with(suffix));
            wanted
                .strip_prefix(&folded(row))
                .is_some_and(|rest| rest.is_empty() || has_suffix(rest))
                && (row.catalog == *catalog || engines.confuses(catalog, &row.catalog))
        };
        if live().filter(is_meant).count() > 1 {
            // Those who see the task may have no right to know the other table.
            let reason = "an engine can take its name for that of another table. Engines ignore \
                          the case, join namespaces with dots, and read $ and @ as suffixes. \
                          Rename the table, or give each catalog its own name in the engine";
            return Ok(Verdict::Refused(reason.to_owned()));
        }
        Ok(Verdict::Fine((document, folders::own(&rows, &name, &self.warehouse))))
    }

    /// Returns the rows that concern the table with a name, or else all.
    async fn look(&self, name: &str) -> anyhow::Result<Known> {
        let (cluster, Task { id, lease, catalog, .. }) = (&*self.worker.parts.cluster, self.task);
        let index = Index { client: cluster, numbers: (*id, *lease) };
        match near::look(index, catalog, &name[catalog.len() + 1..]).await {
            Err(error) if error.is::<NeedsAll>() || !is_transient(&error) => {}
            known => return known,
        }
        let tables = format!(
            "SELECT Location, MetadataLocation FROM quorate.warehouse_tables \
             WHERE State = 'LIVE' AND Name = {}",
            quote_string(name)
        );
        let folders = cluster.run(FOLDERS, Reading::Latest).await?;
        let tables = cluster.run(&tables, Reading::Latest).await?;
        let total = folders.rows.first().and_then(|row| cell(&folders, row, "Total"));
        let is_cut = total != Some(folders.rows.len().to_string());
        let both = |row: &Vec<_>| {
            cell(&tables, row, "Location").zip(cell(&tables, row, "MetadataLocation"))
        };
        let documents = tables.rows.iter().filter_map(both).collect();
        Ok(Known { folders: Row::all(folders), documents, is_cut })
    }

    async fn check_files(
        &self,
        document: &str,
        own: Vec<Place>,
    ) -> anyhow::Result<Verdict<TableAccess<'_>>> {
        let Worker { parts, settings, .. } = self.worker;
        let open = parts.engines.open_folders(self.task);
        let roots: Vec<_> = open.iter().chain([&self.warehouse]).cloned().collect();
        let limit = settings.memory_bytes.map(|bytes| bytes / 2);
        let reader = Reader::within(&*parts.store, &roots, limit).await;
        let bounds = Bounds::new(&reader, (&self.warehouse, own), open).await?;
        let read = async {
            let content = reader.content(document).await?;
            let (json, _held) = reader.unpack(&content)?;
            let metadata = reader.parse(&json)?;
            let targets = serde_json::from_slice(&json).map_err(|why| Fault::damaged(why.into()));
            Ok::<_, Fault>((metadata, targets?))
        };
        let (metadata, Targets { location, properties }) =
            read.await.map_err(|fault| unread(document, &fault))?;

        let Paths { data, metadata: documents, objects, folders } = properties.unwrap_or_default();
        let location = location.trim_end_matches('/');
        let usual = ["data", "metadata"].map(|name| format!("{location}/{name}"));
        let mut paths: Vec<_> = [data, documents, objects, folders].into_iter().flatten().collect();
        paths.extend(usual);
        let statistics = metadata.extras().count() - metadata.earlier().count();
        paths.extend(metadata.extras().take(statistics).map(str::to_owned));
        for path in &paths {
            let path = path.trim_end_matches('/');
            if !bounds.has(path) || bounds.is_left_by_link(&reader, path).await? {
                return Ok(outside(path));
            }
        }

        // Only the first finding is told: later ones may be the content of a foreign file.
        let mut first = None;
        let report = &mut |found: Found<'_>| match found {
            _ if first.is_some() => {}
            Found::File(path) | Found::Extra(path) if bounds.has(path) => {}
            Found::File(path) | Found::Extra(path) => first = Some(Ok(outside(path))),
            Found::Unread(path, fault) => first = Some(Err(unread(path, &fault))),
        };
        References::new(true).snapshots(&reader, &metadata, report).await;
        let table = TableAccess { merge: self, reader, bounds, writing_us: None };
        first.unwrap_or(Ok(Verdict::Fine(table)))
    }
}

/// Returns the name of a table in its catalog, without the differences that some engine ignores.
fn folded(row: &Row) -> String {
    let name = row.name.strip_prefix(&row.catalog).unwrap_or(&row.name);
    let name = name.to_lowercase().to_uppercase().to_lowercase().replace('+', " ");
    name.split('.').map(str::trim).collect::<Vec<_>>().join(".")
}

fn outside<T>(path: &str) -> Verdict<T> {
    Verdict::Refused(format!(
        "{path:.SHOWN_CHARS$} is not in a location that the table has for itself. If the table's \
         users may read all files there, an administrator can name the location as open_folder in \
         the file of engines: see docs/use/compaction.md"
    ))
}

fn unread(path: &str, fault: &Fault) -> anyhow::Error {
    anyhow::anyhow!("cannot check {path:.SHOWN_CHARS$}: {fault}")
}
