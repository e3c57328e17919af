//! The memory for reading tables.
//!
//! Users write the files, and a small one can unpack to gigabytes. So each use of memory has a
//! share of one limit, and is counted before it is taken. A file that does not fit is
//! [damaged](Fault::Damaged): that is a doubt about its table, and ends no run.
//!
//! | sixteenths | use |
//! |---|---|
//! | 5 | the files that are being read, together; further reads wait |
//! | 5 + 1 | the unpacked and parsed metadata documents, together; small ones may exceed the 5 |
//! | 1 | the documents that a listing has found and no table names |
//! | 1 | the decoder of the one Avro file that is being parsed |
//! | 1 + 1 | the paths of manifests that wait, and those from one manifest |
//! | 1 | the sets of manifests that were read |

pub mod json;
pub mod strays;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::FILE_BYTES_MAX;
use crate::reader::{Fault, PARALLEL};

/// The limit unless a store has a lower one, in bytes. It has room for the largest file.
const BYTES_MAX: usize = 2 << 30;
/// The shares of files and of documents, in sixteenths.
const FILES: usize = 5;
const DOCUMENTS: usize = 5;

/// The memory of one reader.
pub struct Room {
    /// A sixteenth of the limit, in bytes.
    pub share: usize,
    files: Semaphore,
    documents: Arc<AtomicUsize>,
}

/// Memory of documents that is in use until this is dropped.
#[derive(Debug, Default)]
pub struct Held(Arc<AtomicUsize>, usize);

impl Drop for Held {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Relaxed);
    }
}

impl Room {
    pub fn new(limit: Option<u64>) -> Self {
        let limit = limit.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(BYTES_MAX);
        let share = limit.min(BYTES_MAX) / 16;
        Self { share, files: Semaphore::new(FILES * share), documents: Arc::default() }
    }

    /// Returns the maximum size of a file, also of an unpacked document, in bytes.
    pub fn file_bytes_max(&self) -> usize {
        FILE_BYTES_MAX.min(FILES * self.share)
    }

    /// Waits until there is room for a file. The caller must not have room for another one.
    pub async fn for_file(&self, bytes: u64) -> Result<SemaphorePermit<'_>, Fault> {
        let max = self.file_bytes_max();
        let fitting = u32::try_from(bytes).ok().filter(|_| bytes <= max as u64);
        let bytes = fitting.ok_or_else(|| Fault::Damaged(self.lacks(max)))?;
        Ok(self.files.acquire_many(bytes).await.expect("nobody closes the semaphore"))
    }

    /// Takes room for a document. Large documents of other tables never crowd out a small one.
    pub fn for_document(&self, bytes: usize) -> Result<Held, Fault> {
        let used = self.documents.load(Relaxed);
        let free = (DOCUMENTS * self.share).saturating_sub(used).max(self.share / PARALLEL);
        if bytes > free {
            return Err(Fault::Damaged(self.lacks(free)));
        }
        self.documents.fetch_add(bytes, Relaxed);
        Ok(Held(Arc::clone(&self.documents), bytes))
    }

    /// Returns the reason for a file that needs more than this many bytes.
    pub fn lacks(&self, bytes: usize) -> String {
        let advice = match self.share < BYTES_MAX / 16 {
            true => "raise lake_worker_mem_limit, or run `quorate lake worker` on another machine",
            false => "expire snapshots of its table, or rewrite its manifests",
        };
        format!("it needs more than {bytes} bytes of memory. If the file is right, {advice}")
    }
}
