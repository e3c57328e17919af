//! Appends rows to Iceberg tables by the steps of an engine: loads the table, writes a manifest
//! list, and commits a snapshot that refers to it.

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use super::Rows;
use super::http::{Client, Miss};

/// Time within which an append must succeed, whatever happens to the cluster.
const PATIENCE: Duration = Duration::from_secs(120);

/// Creates a namespace, unless it exists.
///
/// # Errors
/// If the catalog refuses it.
pub async fn create_namespace(client: &mut Client, name: &str) -> Result<()> {
    let body = json!({ "namespace": [name] });
    match client.call("POST", "/namespaces", Some(&body)).await {
        Ok(_) | Err(Miss::Conflict(_)) => Ok(()),
        Err(miss) => bail!("cannot create the namespace {name}: {miss:?}"),
    }
}

/// Creates a table for [`Rows`].
///
/// # Errors
/// If the catalog refuses it.
pub async fn create_table(client: &mut Client, namespace: &str, name: &str) -> Result<()> {
    let field = json!({ "id": 1, "name": "id", "type": "long", "required": false });
    let schema = json!({ "type": "struct", "schema-id": 0, "fields": [field] });
    // Nessie needs `stage-create`, which the specification leaves optional.
    let body = json!({ "name": name, "schema": schema, "properties": {}, "stage-create": false });
    match client.call("POST", &format!("/namespaces/{namespace}/tables"), Some(&body)).await {
        Ok(_) => Ok(()),
        Err(miss) => bail!("cannot create the table {name}: {miss:?}"),
    }
}

/// The events during an append.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Events {
    /// Commits that were refused because another one was first.
    pub conflicts: u64,
    /// Commits without an answer that tells their outcome.
    pub unknown: u64,
    /// Commits without an answer that turned out to have taken effect.
    pub found: u64,
}

/// A writer of one table.
pub struct Appender {
    client: Client,
    /// The path of the table.
    path: String,
    rows: Arc<Rows>,
}

impl Appender {
    /// Creates a writer for a table that exists.
    pub fn new(client: Client, namespace: &str, table: &str, rows: Arc<Rows>) -> Self {
        Self { client, path: format!("/namespaces/{namespace}/tables/{table}"), rows }
    }

    /// Appends a row, and returns when it is surely in the table. If the outcome of a commit is
    /// unknown, looks for its snapshot in the table before the next attempt.
    ///
    /// # Errors
    /// If the catalog refuses the commit for another reason than a conflict, or does not work for
    /// too long.
    pub async fn append(&mut self, row: usize) -> Result<Events> {
        let (began, mut events, mut unknown) = (Instant::now(), Events::default(), Vec::new());
        let mut last = String::new();
        while began.elapsed() < PATIENCE {
            let metadata = match self.load(!unknown.is_empty()).await {
                Ok(metadata) => metadata,
                Err(Miss::Refused(reason)) => bail!("cannot load {}: {reason}", self.path),
                Err(miss) => {
                    last = format!("{miss:?}");
                    continue;
                }
            };
            if snapshot_ids(&metadata).any(|id| unknown.contains(&id)) {
                events.found += 1;
                return Ok(events);
            }
            let id = rand::random_range(1..i64::MAX);
            let commit = self.commit(&metadata, id, row)?;
            match self.client.call("POST", &self.path, Some(&commit)).await {
                Ok(_) => return Ok(events),
                Err(Miss::Conflict(_)) => events.conflicts += 1,
                Err(Miss::Unavailable(reason)) => last = reason,
                Err(Miss::Unknown(reason)) => {
                    events.unknown += 1;
                    unknown.push(id);
                    last = reason;
                }
                Err(Miss::Refused(reason)) => bail!("a commit to {}: {reason}", self.path),
            }
        }
        bail!("no commit to {} succeeded for {PATIENCE:?}: {last}", self.path)
    }

    /// Returns the metadata of the table, with all snapshots or with the current one only.
    async fn load(&mut self, all: bool) -> Result<Value, Miss> {
        let snapshots = if all { "all" } else { "refs" };
        let path = format!("{}?snapshots={snapshots}", self.path);
        let mut loaded = self.client.call("GET", &path, None).await?;
        Ok(loaded["metadata"].take())
    }

    /// Returns the ids of all snapshots of the table.
    ///
    /// # Errors
    /// If the table cannot be loaded.
    pub async fn snapshots(&mut self) -> Result<Vec<i64>> {
        match self.load(true).await {
            Ok(metadata) => Ok(snapshot_ids(&metadata).collect()),
            Err(miss) => bail!("cannot load {}: {miss:?}", self.path),
        }
    }

    /// Writes the manifest list of a new snapshot, and returns the body of the commit.
    ///
    /// # Errors
    /// If the metadata is incomplete, or a list cannot be read or written.
    pub fn commit(&self, metadata: &Value, id: i64, row: usize) -> Result<Value> {
        let list = format!("{}/metadata/snap-{id}.avro", text(&metadata["location"])?);
        let (commit, parent_list, sequence) = append_to(metadata, id, &list)?;
        let parent_list = parent_list.map(|url| anyhow::Ok(std::fs::read(local(url)?)?));
        let content = self.rows.list(parent_list.transpose()?, row, id, sequence)?;
        std::fs::write(local(&list)?, content).with_context(|| format!("cannot write {list}"))?;
        Ok(commit)
    }
}

/// Returns the commit of a snapshot that appends one row to a table with this metadata, the URL of
/// its parent's manifest list, and its sequence number. `list` is the URL of its own list.
///
/// # Errors
/// If the metadata lacks its current snapshot or its sequence number.
pub fn append_to<'a>(
    metadata: &'a Value,
    id: i64,
    list: &str,
) -> Result<(Value, Option<&'a str>, i64)> {
    let parent = metadata["current-snapshot-id"].as_i64().filter(|id| *id >= 0);
    let of_parent = |snapshot: &&Value| snapshot["snapshot-id"].as_i64() == parent;
    let mut snapshots = metadata["snapshots"].as_array().into_iter().flatten();
    let parent_list = snapshots.find(of_parent).and_then(|one| one["manifest-list"].as_str());
    ensure!(parent.is_some() == parent_list.is_some(), "the current snapshot is missing");
    let sequence = metadata["last-sequence-number"].as_i64().context("no sequence number")? + 1;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis();
    let mut snapshot = json!({
        "snapshot-id": id,
        "sequence-number": sequence,
        "timestamp-ms": u64::try_from(now)?,
        "manifest-list": list,
        "summary": { "operation": "append", "added-data-files": "1", "added-records": "1" },
        "schema-id": 0,
    });
    if let Some(parent) = parent {
        snapshot["parent-snapshot-id"] = parent.into();
    }
    let commit = json!({
        "requirements": [
            { "type": "assert-table-uuid", "uuid": metadata["table-uuid"] },
            { "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent },
        ],
        "updates": [
            { "action": "add-snapshot", "snapshot": snapshot },
            { "action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": id },
        ],
    });
    Ok((commit, parent_list, sequence))
}

fn snapshot_ids(metadata: &Value) -> impl Iterator<Item = i64> {
    let snapshots = metadata["snapshots"].as_array().into_iter().flatten();
    snapshots.filter_map(|snapshot| snapshot["snapshot-id"].as_i64())
}

fn text(value: &Value) -> Result<&str> {
    value.as_str().with_context(|| format!("{value} is no text"))
}

/// Returns the path of a `file://` URL.
fn local(url: &str) -> Result<&str> {
    url.strip_prefix("file://").with_context(|| format!("{url} is no local file"))
}
