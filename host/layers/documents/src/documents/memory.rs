//! A store of documents in memory, for tests and the simulation.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;

use super::{DocumentStore, Listed, Location, StoreError, StoreErrorKind};

/// Documents in memory. Clones share them. Each method takes effect when it is called, not when its
/// future is polled.
#[derive(Debug, Clone, Default)]
pub struct MemoryDocuments {
    documents: Arc<Mutex<BTreeMap<Location, Bytes>>>,
}

impl MemoryDocuments {
    /// Returns all documents.
    pub fn all(&self) -> BTreeMap<Location, Bytes> {
        self.documents.lock().clone()
    }
}

impl DocumentStore for MemoryDocuments {
    fn get(&self, location: &Location) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        ready(Ok(self.documents.lock().get(location).cloned())).boxed()
    }

    fn create(
        &self,
        location: &Location,
        content: Bytes,
    ) -> BoxFuture<'static, Result<(), StoreError>> {
        let mut documents = self.documents.lock();
        let created = if documents.contains_key(location) {
            Err(StoreError::new(StoreErrorKind::Exists, format!("{location} exists")))
        } else {
            documents.insert(location.clone(), content);
            Ok(())
        };
        ready(created).boxed()
    }

    fn delete(&self, location: &Location) -> BoxFuture<'static, Result<(), StoreError>> {
        self.documents.lock().remove(location);
        ready(Ok(())).boxed()
    }

    fn list(&self, folder: &Location) -> BoxStream<'static, Result<Listed, StoreError>> {
        let documents = self.documents.lock();
        let found = documents.iter().filter(|(location, _)| location.is_in(folder));
        let listed = |(location, content): (&Location, &Bytes)| {
            let (location, bytes) = (location.clone(), content.len() as u64);
            Ok(Listed { location, bytes, created_us: 0 })
        };
        let found: Vec<_> = found.map(listed).collect();
        stream::iter(found).boxed()
    }
}
