//! The files and the commit of an append, as Iceberg's Java library makes them.

use std::sync::Arc;

use anyhow::{Context, Result};
use bytes::Bytes;
use serde_json::Value;

use super::site::Files;
use crate::lake::Rows;
use crate::lake::appender::append_to;

/// An append of one row. Its attempts share the id of the snapshot and the manifest.
pub struct Append {
    rows: Arc<Rows>,
    id: i64,
    attempts: u32,
}

impl Append {
    pub fn new(rows: &Arc<Rows>) -> Self {
        Self { rows: Arc::clone(rows), id: rand::random_range(1..i64::MAX), attempts: 0 }
    }

    /// Writes the files for an attempt on a table with this metadata, and returns its commit.
    pub async fn attempt(&mut self, files: &mut Files, metadata: &Value) -> Result<Value> {
        let (id, location) = (self.id, metadata["location"].as_str().context("no location")?);
        let content = self.rows.manifest();
        let manifest = (format!("{location}/metadata/{id}-m0.avro"), i64::try_from(content.len())?);
        if self.attempts == 0 {
            files.write(&manifest.0, Bytes::copy_from_slice(content)).await?;
        }
        self.attempts += 1;
        let list = format!("{location}/metadata/snap-{id}-{}-bench.avro", self.attempts);
        let (commit, parent_list, sequence) = append_to(metadata, id, &list)?;
        let parent = match parent_list {
            Some(url) => Some(files.read(url).await.context("the parent's list")?.into()),
            None => None,
        };
        let content = self.rows.list_with(parent, &manifest, 1, (id, sequence))?;
        files.write(&list, content.into()).await?;
        Ok(commit)
    }
}
