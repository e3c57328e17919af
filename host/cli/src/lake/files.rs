//! Reads, lists and deletes the files of a warehouse.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use futures_util::stream::BoxStream;
use quorate::documents::{Calls, DocumentStore, Listed, Location, StoreError};
use tokio::time::Instant;

/// Time limit for a file, including all attempts.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The files that the keys of this machine open. Repeats calls that were not answered.
#[derive(Clone)]
pub struct Files {
    store: Arc<dyn DocumentStore>,
    calls: Calls,
}

impl Files {
    pub fn new(store: Arc<dyn DocumentStore>) -> Self {
        Self { store, calls: Calls::default() }
    }

    /// Returns the files below a folder, at any depth and in any order.
    pub fn list(&self, folder: &Location) -> BoxStream<'static, Result<Listed, StoreError>> {
        self.store.list(folder)
    }

    /// Returns the content of a file that a table names, or `None` if it does not exist.
    pub async fn read(&self, path: &str) -> anyhow::Result<Option<Bytes>> {
        let location = location(path)?;
        let deadline = Instant::now() + TIMEOUT;
        let content = self.calls.make(deadline, || self.store.get(&location)).await;
        content.with_context(|| format!("cannot read {location}"))
    }

    /// Returns whether a place is really in a folder, and no symbolic link leads out of it.
    pub async fn is_inside(&self, place: &Location, folder: &Location) -> anyhow::Result<bool> {
        let resolve = |place| async move {
            let resolved = self.store.resolve(place).await;
            resolved.with_context(|| format!("cannot access {place}"))
        };
        Ok(resolve(place).await?.is_in(&resolve(folder).await?))
    }

    /// Deletes a file. Succeeds if it does not exist.
    pub async fn delete(&self, location: &Location) -> anyhow::Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        let deleted = self.calls.make(deadline, || self.store.delete(location)).await;
        deleted.with_context(|| format!("cannot delete {location}"))
    }
}

/// Returns the location of a path as clients write it. Some write `/x` for `file:///x`, and two
/// slashes where file systems ignore one.
pub fn location(path: &str) -> anyhow::Result<Location> {
    let mut url = Cow::Borrowed(path);
    if path.starts_with('/') {
        url = Cow::Owned(format!("file://{path}"));
    }
    if let Some(path) = url.strip_prefix("file:")
        && path.trim_start_matches('/').contains("//")
    {
        let parts: Vec<_> = path.split('/').filter(|part| !part.is_empty()).collect();
        url = Cow::Owned(format!("file:///{}", parts.join("/")));
    }
    Location::parse(&url).map_err(|failure| anyhow!(failure.message))
}
