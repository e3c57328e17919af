//! Reads documents that a request can do without.
//!
//! Their locations come from clients, and their files from other programs. So such a read asks no
//! store for markers, and the cache does not keep the content: a program may write the same
//! location again after its request has failed.

use std::time::Duration;

use bytes::Bytes;
use quorate_wire::Failure;
use tokio::time::Instant;

use super::{DOCUMENT_BYTES_MAX, Documents, Location, limit};
use crate::contract::PrefixedCall;

/// Maximum number of documents that one request reads, with the optional ones.
pub const READS_MAX: usize = 10_240;
/// Maximum time for one portion of the optional documents of a request that is no statement.
pub const OPTIONAL_TIME: Duration = Duration::from_secs(2);

impl Documents {
    /// Returns whether a location is in a marked folder that this frontend has used.
    pub fn knows_folder_of(&self, location: &str) -> bool {
        let location =
            Location::parse(PrefixedCall::ProveMissing.argument(location).unwrap_or(location)).ok();
        location.is_some_and(|location| self.inner.folders.known(&location).is_some())
    }

    /// Looks for the marked folder of a document that exists, unless it is known. A document from
    /// memory does not lead to its folder, as one from the store does.
    pub async fn find_folder_of(&self, document: &str, deadline: Instant) -> Result<(), Failure> {
        self.inner.folders.of(&Location::parse(document)?, limit(deadline)).await.map(drop)
    }

    /// Returns a document, unless it is larger than `bytes_max`, is in no
    /// [known folder](Self::knows_folder_of), or cannot be read until the deadline. For a location
    /// with the prefix `missing:`, returns an empty one if the store answers that it has none.
    pub async fn read_optional(
        &self,
        location: &str,
        bytes_max: usize,
        deadline: Instant,
    ) -> Option<Bytes> {
        if let Some(location) = PrefixedCall::ProveMissing.argument(location) {
            return self.prove_missing(location, deadline).await;
        }
        let (inner, bytes_max) = (&*self.inner, bytes_max.min(DOCUMENT_BYTES_MAX));
        let location = Location::parse(location).ok()?;
        if inner.discards.lock().contains_key(&location) {
            return None;
        }
        if let Some(content) = self.cached(&location) {
            return (content.len() <= bytes_max).then_some(content);
        }
        let folder = inner.folders.known(&location.parent()?)?;
        if Instant::now() >= deadline {
            return None;
        }
        let found = self.fetch(&folder, &location, bytes_max, deadline).await;
        let found =
            found.inspect_err(|error| crate::logging::debug!(%location, "not read: {error}"));
        let content = found.ok().flatten().filter(|content| content.len() <= bytes_max)?;
        inner.counters.read.add(1);
        inner.counters.answered.add(1);
        Some(content)
    }

    async fn prove_missing(&self, location: &str, deadline: Instant) -> Option<Bytes> {
        let location = Location::parse(location).ok().filter(|_| Instant::now() < deadline)?;
        let folder = self.inner.folders.known(&location.parent()?)?;
        matches!(self.fetch(&folder, &location, 0, deadline).await, Ok(None)).then(Bytes::new)
    }
}
