//! Counts what happens to documents, for monitoring.

use std::sync::atomic::{AtomicU64, Ordering};

/// Counters of one frontend since its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DocumentCounts {
    /// Documents that came from memory.
    pub cached: u64,
    /// Documents that were read from a store.
    pub read: u64,
    /// Documents that were written.
    pub written: u64,
    /// Documents that were deleted because the command that refers to them was refused.
    pub discarded: u64,
    /// Reads, writes and deletions that failed after all attempts.
    pub failed: u64,
    /// Bytes of documents in memory.
    pub cached_bytes: u64,
}

/// A counter that several threads increase.
#[derive(Default)]
pub(super) struct Counter(AtomicU64);

impl Counter {
    pub fn add(&self, count: usize) {
        self.0.fetch_add(count as u64, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}
