//! A table with one writer, whose snapshots have real manifest lists.

use std::sync::Arc;

use anyhow::{Context, Result};
use bytes::Bytes;
use quorate_cli::Appends;

use super::site::Files;
use super::{NAMESPACE, failed};
use crate::lake::Rows;
use crate::lake::appender::create_table;
use crate::lake::http::Client;

/// Maximum number of snapshots that one commit adds while a table is filled.
const FILLED_AT_ONCE: usize = 500;
/// Number of manifests in the list of a table that is filled. Engines merge them from 100 on.
const FIRST_MANIFESTS: usize = 10;

pub struct Table {
    path: String,
    appends: Appends,
    rows: Arc<Rows>,
    /// The newest manifest list. It is `None` while the table is filled.
    list: Option<Vec<u8>>,
}

impl Table {
    /// Creates a table with this number of snapshots. Only the last one has a list.
    pub async fn create(
        (client, files): (&mut Client, &mut Files),
        rows: &Arc<Rows>,
        name: &str,
        snapshots: usize,
    ) -> Result<Self> {
        create_table(client, NAMESPACE, name).await?;
        let path = format!("/namespaces/{NAMESPACE}/tables/{name}");
        let loaded = client.send("GET", &path, Bytes::new()).await;
        let appends = Appends::after(&loaded.map_err(|miss| failed(&path, &miss))?)?;
        let mut table = Self { path, appends, rows: Arc::clone(rows), list: None };
        for first in (1..snapshots).step_by(FILLED_AT_ONCE) {
            let commit = table.appends.commit(FILLED_AT_ONCE.min(snapshots - first), snapshots);
            table.send(client, "POST", commit.to_string().into()).await?;
        }
        let commit = table.prepare(files, FIRST_MANIFESTS, snapshots).await?;
        table.send(client, "POST", commit).await?;
        Ok(table)
    }

    /// Writes the list of the next snapshot, with this number of new manifests. Returns the commit,
    /// which removes the oldest snapshot if the table would have more than `kept`.
    pub async fn prepare(
        &mut self,
        files: &mut Files,
        manifests: usize,
        kept: usize,
    ) -> Result<Bytes> {
        let commit = self.appends.commit(1, kept);
        let snapshot = &commit["updates"][0]["snapshot"];
        let url = snapshot["manifest-list"].as_str().context("a snapshot has a list")?;
        let records = snapshot["summary"]["added-records"].as_str().unwrap_or_default().parse()?;
        let numbers = snapshot["snapshot-id"].as_i64().zip(snapshot["sequence-number"].as_i64());
        let numbers = numbers.context("a snapshot has an id and a sequence number")?;
        for number in 0..manifests {
            let manifest = (format!("{url}-m{number}.avro"), 1);
            self.list = Some(self.rows.list_with(self.list.take(), &manifest, records, numbers)?);
        }
        files.write(url, self.list.clone().unwrap_or_default().into()).await?;
        Ok(commit.to_string().into())
    }

    /// Sends a request for the table, and returns the answer.
    pub async fn send(&self, client: &mut Client, method: &str, body: Bytes) -> Result<Bytes> {
        client.send(method, &self.path, body).await.map_err(|miss| failed(&self.path, &miss))
    }
}
