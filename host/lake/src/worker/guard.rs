//! The store as a clean-up sees it: deletions need the lease, and reads need memory.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use anyhow::ensure;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;

use super::lease::Lease;
use crate::parts::TABLES_MAX;
use crate::{Entry, Inventory, Place, Store};

/// The lowest limit on memory with which a clean-up can run, in bytes.
pub const MEMORY_BYTES_MIN: u64 = 96 << 20;
/// Memory of the set of names, which has a fixed size.
const NAMES_BYTES: u64 = 64 << 20;
/// Memory for each table and for each folder of an inventory, with all that a clean-up keeps about
/// them, in bytes.
const TABLE_BYTES: u64 = 5 << 10;
const FOLDER_BYTES: u64 = 1 << 10;
/// The least memory that must be left for reading files, in bytes.
const READING_BYTES_MIN: u64 = 16 << 20;

/// The memory that a clean-up needs because of the number of tables. The rest of the limit is for
/// [their files](crate::memory).
pub struct Budget {
    limit: Option<u64>,
    used: AtomicU64,
}

impl Budget {
    pub fn new(limit: Option<u64>) -> Self {
        Self { limit, used: AtomicU64::new(NAMES_BYTES) }
    }

    /// Counts an inventory in place of the last one.
    pub fn count(&self, inventory: &Inventory) -> anyhow::Result<()> {
        let (tables, folders) = (inventory.tables.len() as u64, inventory.folders.len() as u64);
        self.used.store(NAMES_BYTES + tables * TABLE_BYTES + folders * FOLDER_BYTES, Relaxed);
        self.check()
    }

    /// Returns the number of tables beyond which no inventory fits.
    pub fn tables_max(&self) -> usize {
        let fitting = self.limit.map(|limit| limit.saturating_sub(NAMES_BYTES) / TABLE_BYTES);
        fitting.and_then(|count| usize::try_from(count).ok()).unwrap_or(TABLES_MAX)
    }

    pub fn check(&self) -> anyhow::Result<()> {
        let needed = self.used.load(Relaxed) + READING_BYTES_MIN;
        ensure!(
            self.limit.is_none_or(|limit| needed <= limit),
            "a cleanup of so many tables needs {needed} bytes of memory; raise \
             lake_worker_mem_limit, or set lake_worker = false and run `quorate lake worker` on \
             another machine"
        );
        Ok(())
    }
}

pub struct Guarded<'a> {
    pub store: &'a dyn Store,
    pub lease: &'a Lease<'a>,
    pub budget: &'a Budget,
}

impl Store for Guarded<'_> {
    fn read<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<Bytes>>> {
        self.store.read(file)
    }

    fn size<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<u64>>> {
        self.store.size(file)
    }

    fn memory_bytes(&self) -> Option<u64> {
        Some(self.budget.limit?.saturating_sub(self.budget.used.load(Relaxed)))
    }

    fn list<'a>(&'a self, folder: &'a Place) -> BoxStream<'a, anyhow::Result<Entry>> {
        self.store.list(folder)
    }

    fn delete<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<()>> {
        let delete = async move {
            self.lease.check()?;
            self.store.delete(file).await
        };
        delete.boxed()
    }

    fn resolve<'a>(&'a self, place: &'a Place) -> BoxFuture<'a, anyhow::Result<Place>> {
        self.store.resolve(place)
    }
}
