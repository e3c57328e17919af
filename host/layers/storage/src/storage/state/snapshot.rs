//! A RocksDB snapshot that owns a reference to its database.
//!
//! The snapshot type of RocksDB's Rust binding borrows the database. A view of the state cannot
//! borrow: queries on other threads use it, and it keeps its database open after another state was
//! put in force. The snapshot type here therefore owns a reference, for which it needs `unsafe`.

use std::sync::Arc;

use rocksdb::{DBPinnableSlice, ReadOptions, Snapshot};

use super::rocks::Database;

/// A snapshot together with its database.
pub(super) struct OwnedSnapshot {
    /// Options for reads of single keys. They refer to the snapshot.
    reads: ReadOptions,
    // The fields are dropped in this order, so the snapshot is released while the database is open.
    snapshot: Snapshot<'static>,
    database: Arc<Database>,
}

impl OwnedSnapshot {
    /// Takes a snapshot of the database's current content.
    #[allow(unsafe_code, reason = "the binding offers no snapshot that owns its database")]
    pub(super) fn take(database: &Arc<Database>) -> Self {
        let database = Arc::clone(database);
        // SAFETY: the reference points into the heap allocation of the `Arc`, which does not move
        // and lives as long as the field `database`. That is private, never replaced or handed out,
        // and dropped after `snapshot`. The database leaves the allocation only when the last `Arc`
        // is dropped. The extended lifetime never leaves this struct: `get` shortens it to that of
        // `&self`.
        let borrowed: &'static Database = unsafe { &*Arc::as_ptr(&database) };
        let (snapshot, mut reads) = (borrowed.database().snapshot(), ReadOptions::default());
        reads.set_snapshot(&snapshot);
        Self { reads, snapshot, database }
    }

    /// Returns the value of a key in RocksDB's memory, without a copy.
    pub(super) fn find(&self, key: &[u8]) -> Result<Option<DBPinnableSlice<'_>>, rocksdb::Error> {
        self.database.database().get_pinned_opt(key, &self.reads)
    }

    pub(super) fn get(&self) -> &Snapshot<'_> {
        &self.snapshot
    }
}
