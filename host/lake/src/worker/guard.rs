//! The store as a clean-up sees it: deletions need the lease, and reads need memory.

use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use anyhow::ensure;
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;

use super::lease::Lease;
use crate::metadata::is_document;
use crate::{Entry, Inventory, Place, Store};

/// The lowest limit on memory with which a clean-up can run, in bytes.
pub const MEMORY_BYTES_MIN: u64 = 96 << 20;
/// Memory of the set of names, which has a fixed size.
const NAMES_BYTES: u64 = 64 << 20;
/// Memory that stays in use for each document and each other file that was read, in bytes.
const DOCUMENT_BYTES: u64 = 4096;
const MANIFEST_BYTES: u64 = 64;
/// Memory for each table and folder of an inventory, with its copies, in bytes.
const ROW_BYTES: u64 = 1024;
/// Memory for each byte of a file while it is parsed.
const PARSED: u64 = 2;

/// An estimate of the memory in use. Once it was exceeded, nothing more is read or deleted.
pub struct Budget {
    limit: Option<u64>,
    used: Arc<AtomicU64>,
    rows: AtomicU64,
    is_exceeded: AtomicBool,
}

/// Memory that is in use until this is dropped.
struct Held(Arc<AtomicU64>, u64);

impl Drop for Held {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Relaxed);
    }
}

struct Content {
    bytes: Bytes,
    _held: Held,
}

impl AsRef<[u8]> for Content {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Budget {
    pub fn new(limit: Option<u64>) -> Self {
        let (used, rows) = (Arc::new(AtomicU64::new(NAMES_BYTES)), AtomicU64::new(0));
        Self { limit, used, rows, is_exceeded: AtomicBool::new(false) }
    }

    /// Counts an inventory in place of the last one.
    pub fn count(&self, inventory: &Inventory) -> anyhow::Result<()> {
        self.rows.store((inventory.tables.len() + inventory.folders.len()) as u64, Relaxed);
        self.check()
    }

    pub fn check(&self) -> anyhow::Result<()> {
        let Some(limit) = self.limit else { return Ok(()) };
        if self.used.load(Relaxed) + self.rows.load(Relaxed) * ROW_BYTES > limit {
            self.is_exceeded.store(true, Relaxed);
        }
        ensure!(
            !self.is_exceeded.load(Relaxed),
            "the clean-up needs more than {limit} bytes of memory; raise lake_worker_mem_limit, or \
             set lake_worker = false and run `quorate lake worker` on another machine"
        );
        Ok(())
    }

    fn hold(&self, file_bytes: u64) -> anyhow::Result<Held> {
        let bytes = file_bytes.saturating_mul(PARSED).min(u32::MAX.into());
        self.used.fetch_add(bytes, Relaxed);
        let held = Held(Arc::clone(&self.used), bytes);
        self.check().map(|()| held)
    }
}

pub struct Guarded<'a> {
    pub store: &'a dyn Store,
    pub lease: &'a Lease<'a>,
    pub budget: &'a Budget,
}

impl Guarded<'_> {
    async fn read_within(&self, file: &Place, limit: u64) -> anyhow::Result<Option<Bytes>> {
        let is_document = is_document(file.name());
        let kept = if is_document { DOCUMENT_BYTES } else { MANIFEST_BYTES };
        self.budget.used.fetch_add(kept, Relaxed);
        self.budget.check()?;
        let coming = self.budget.hold(self.store.size(file).await?.unwrap_or(0))?;
        let Some(bytes) = self.store.read(file).await? else { return Ok(None) };
        drop(coming);
        // A document may be compressed. If not, the decoder fails at once.
        let mut plain = MultiGzDecoder::new(&bytes[..]).take(limit);
        let _ = io::copy(&mut plain, &mut io::sink());
        let _held = self.budget.hold(bytes.len() as u64 + (limit - plain.limit()))?;
        drop(plain);
        Ok(Some(Bytes::from_owner(Content { bytes, _held })))
    }
}

impl Store for Guarded<'_> {
    fn read<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<Bytes>>> {
        match self.budget.limit {
            Some(limit) => self.read_within(file, limit).boxed(),
            None => self.store.read(file),
        }
    }

    fn list<'a>(&'a self, folder: &'a Place) -> BoxStream<'a, anyhow::Result<Entry>> {
        self.store.list(folder)
    }

    fn delete<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<()>> {
        let delete = async move {
            self.budget.check()?;
            self.lease.check()?;
            self.store.delete(file).await
        };
        delete.boxed()
    }

    fn resolve<'a>(&'a self, place: &'a Place) -> BoxFuture<'a, anyhow::Result<Place>> {
        self.store.resolve(place)
    }
}
