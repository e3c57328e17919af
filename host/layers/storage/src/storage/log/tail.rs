//! The newest entries of the log, in memory.
//!
//! The tail holds every entry that is not durable yet, because such an entry cannot be read from
//! disk. It also holds entries that are not applied yet, because they are about to be read, and the
//! newest applied entries, which are read for followers and observers. The tail has no gaps and
//! ends with the last entry of the log.

use std::collections::VecDeque;
use std::ops::Range;

use super::layout::entry_size;
use crate::types::Entry;

/// Limits of the log entries that are kept in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogOptions {
    /// Above this many bytes, entries that are durable and applied are dropped from memory.
    pub memory_bytes: usize,
    /// Above this many bytes, durable entries are dropped even if they are not applied. They are
    /// then read from disk to be applied. This keeps a frontend that applies slowly from running
    /// out of memory.
    pub unapplied_bytes: usize,
}

impl Default for LogOptions {
    /// Returns limits of 8 MiB and 32 MiB. RocksDB's write buffers contain more of the newest
    /// entries.
    fn default() -> Self {
        Self { memory_bytes: 8 << 20, unapplied_bytes: 32 << 20 }
    }
}

#[derive(Debug)]
pub(super) struct Cached {
    pub entry: Entry,
    /// Number of the operation that appended the entry.
    pub operation: u64,
    bytes: usize,
}

#[derive(Debug)]
pub(super) struct Tail {
    entries: VecDeque<Cached>,
    /// Index of the first entry in memory or, if there is none, of the next entry of the log.
    start: u64,
    bytes: usize,
    applied: Option<u64>,
    options: LogOptions,
}

impl Tail {
    pub fn new(start: u64, options: LogOptions) -> Self {
        Self { entries: VecDeque::new(), start, bytes: 0, applied: None, options }
    }

    pub fn start(&self) -> u64 {
        self.start
    }

    pub fn push(&mut self, entry: Entry, operation: u64) {
        if self.entries.is_empty() {
            self.start = entry.log_id.index;
        }
        // `get` finds an entry by its distance from the first one.
        assert_eq!(entry.log_id.index, self.start + self.entries.len() as u64, "gap in the log");
        let bytes = entry_size(&entry);
        self.bytes += bytes;
        self.entries.push_back(Cached { entry, operation, bytes });
    }

    pub fn get(&self, index: u64) -> Option<&Cached> {
        let offset = index.checked_sub(self.start)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }

    /// Replaces the entry with the same log id, if that is in memory.
    pub fn replace(&mut self, entry: &Entry) {
        let same = self.entries.iter_mut().find(|cached| cached.entry.log_id == entry.log_id);
        if let Some(cached) = same {
            let bytes = entry_size(entry);
            self.bytes = self.bytes - cached.bytes + bytes;
            (cached.entry, cached.bytes) = (entry.clone(), bytes);
        }
    }

    /// Drops the entries from `next` on; `next` becomes the index of the next entry.
    pub fn truncate(&mut self, next: u64) {
        while self.entries.back().is_some_and(|last| last.entry.log_id.index >= next) {
            self.bytes -= self.entries.pop_back().map_or(0, |cached| cached.bytes);
        }
        self.start = self.start.min(next);
    }

    /// Drops the entries before `first`, which becomes the log's first index.
    pub fn purge(&mut self, first: u64) {
        while self.entries.front().is_some_and(|cached| cached.entry.log_id.index < first) {
            self.pop_front();
        }
        self.start = self.start.max(first);
    }

    pub fn set_applied(&mut self, index: u64) {
        self.applied = self.applied.max(Some(index));
    }

    /// Removes the oldest entries from memory while the limits are exceeded. Keeps entries that are
    /// not durable yet: those of operations with a number above `durable`.
    pub fn evict(&mut self, durable: u64) {
        while self.bytes > self.options.memory_bytes
            && let Some(oldest) = self.entries.front()
            && oldest.operation <= durable
            && (self.applied >= Some(oldest.entry.log_id.index)
                || self.bytes > self.options.unapplied_bytes)
        {
            self.pop_front();
        }
    }

    /// Returns the entries of a range, which must not begin before [`start`](Self::start). Stops
    /// after the entry that reaches `bytes_max`.
    pub fn range(&self, range: Range<u64>, bytes_max: usize) -> Vec<Entry> {
        let mut found = Vec::new();
        let mut bytes = 0;
        for index in range {
            let Some(cached) = self.get(index) else { break };
            found.push(cached.entry.clone());
            bytes += cached.bytes;
            if bytes >= bytes_max {
                break;
            }
        }
        found
    }

    fn pop_front(&mut self) {
        if let Some(cached) = self.entries.pop_front() {
            self.bytes -= cached.bytes;
            self.start = cached.entry.log_id.index + 1;
        }
    }
}
