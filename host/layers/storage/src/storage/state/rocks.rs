//! The state on disk: a RocksDB database with one column family and without a WAL.
//!
//! With one column family, a flush or a checkpoint captures the whole state as of one commit. If
//! the process is killed, the database has the state as of the last flush. The log has all entries
//! after it, so a WAL would only store the same changes once more.

mod table_file;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DB, DBCompressionType, Options, ReadOptions,
    WriteBatch, properties,
};
use tokio::sync::watch;

use super::known_ranges::Sample;
use super::row_cache::RowCache;
use super::snapshot::OwnedSnapshot;
use super::unflushed::CatchUp;
use super::{StateError, StateStore, is_void, portion};
use crate::faults::crash_point;
use crate::logging::cost;
use crate::storage::file_check::check_current;
use crate::storage::folder::Folder;
use crate::storage::record::{Damage, payload_of, seal_to};
use crate::storage::rocks_options::shared_options;
use crate::storage::{DiskError, STATE_BUFFER_BYTES, Space, StorageErrorKind, Watermarks};
use crate::types::{Range, Scan, View, ViewError, Writes, size_of_writes};

const BLOOM_BITS_PER_KEY: f64 = 10.0;

/// Size of the Bloom filter of a write buffer, as a share of the buffer. Most rows that are read
/// from RocksDB are not in a write buffer, and the filter saves the search there.
const BUFFER_FILTER_SHARE: f64 = 0.01;
/// Limit for flushes and compactions together, in bytes per second.
const BACKGROUND_BYTES: i64 = 64 << 20;
/// Number of table files in level 0 at which RocksDB merges them into the next level. Each merge
/// rewrites much of that level. Twice the default, because frequent flushes make small files.
const LEVEL0_FILES: i32 = 8;
/// Target size of the level into which level 0 is merged, in bytes. A file of level 0 spans almost
/// all keys, so each merge rewrites that whole level, even after a few small writes. With RocksDB's
/// default, that was up to 256 MiB every sixteen seconds.
const BASE_LEVEL_BYTES: u64 = 32 << 20;
/// Size of the table files that merges write, in bytes. Many file systems free the space of a
/// deleted file at once, and fsyncs of the log wait meanwhile: up to 200 ms for a file of 64 MiB,
/// which is RocksDB's default.
const FILE_BYTES: u64 = 8 << 20;
/// Size of the table files that one call of `compact` merges, in bytes.
const SLICE_BYTES: u64 = 3 * FILE_BYTES;
/// Size of the files of the next level that one table file may span, and that its merge rewrites.
/// A disk that refuses writes must still have room for one such merge in each level.
const MERGE_BYTES_MAX: u64 = 4 * FILE_BYTES;
/// Size of the write buffers and of level 0 together, up to which RocksDB keeps up with the writes:
/// one full buffer, and files that are too few for a merge.
const USUAL_BACKLOG_BYTES: u64 = STATE_BUFFER_BYTES as u64 + BASE_LEVEL_BYTES;
/// Maximum number of table files that are open at the same time.
const OPEN_FILES_MAX: i32 = 512;
/// Estimate of the bytes that a record takes up in a RocksDB batch beside its key and value.
const RECORD_BYTES: usize = 24;

/// Options that an operator may set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RocksStateOptions {
    /// Size of the cache for blocks that were read, in bytes.
    pub block_cache_bytes: usize,
    /// Size of a write buffer in bytes. A full buffer is flushed to a table file.
    pub write_buffer_bytes: usize,
}

impl RocksStateOptions {
    /// Creates options with this size of the block cache, and a write buffer of
    /// [`STATE_BUFFER_BYTES`].
    pub const fn with_block_cache(block_cache_bytes: usize) -> Self {
        Self { block_cache_bytes, write_buffer_bytes: STATE_BUFFER_BYTES }
    }
}

impl Default for RocksStateOptions {
    /// Returns options with a block cache of 32 MiB. The system's page cache has more blocks, in
    /// their compressed form.
    fn default() -> Self {
        Self::with_block_cache(32 << 20)
    }
}

/// A database and its folder.
pub(super) type Database = Folder<DB>;

/// The state in a single RocksDB database.
pub struct RocksState {
    database: Arc<Database>,
    path: PathBuf,
    /// A view of the state as of the last commit. `None` after each commit, until a caller needs a
    /// view.
    view: Mutex<Option<Arc<RocksView>>>,
    rows: Arc<RowCache>,
    failure: Arc<Failures>,
    written_bytes: AtomicU64,
    /// The first write that has found no room. The database takes no commit after it.
    refusal: OnceLock<DiskError>,
    /// True if a `StateDirectories` owns the database, and decides what follows from a refusal.
    is_replaceable: bool,
}

/// The first failure of a state database, published to the task that stops the frontend.
pub(super) type Failures = watch::Sender<Option<StateError>>;

impl RocksState {
    /// Opens the state in `path`. Creates it if there is none.
    ///
    /// # Errors
    /// When the directory cannot be written, or RocksDB finds its files damaged or in use.
    pub fn open(path: &Path, options: RocksStateOptions) -> Result<Self, StateError> {
        std::fs::create_dir_all(path).map_err(|e| DiskError::from_io(path, &e))?;
        table_file::remove_leftover(path);
        check_current(path)?;
        let opened = with_unbound(rocks_options(options)).and_then(|o| DB::open(&o, path));
        let db = opened.map_err(|e| DiskError::from_rocks(path, &e))?;
        Ok(Self::new(db, path))
    }

    /// Opens the state in `path` for reading. Changes no file.
    ///
    /// # Errors
    /// When there is no state, or RocksDB finds its files damaged.
    pub fn open_read_only(path: &Path, options: RocksStateOptions) -> Result<Self, StateError> {
        let mut options = rocks_options(options);
        options.create_if_missing(false);
        let db = DB::open_for_read_only(&options, path, false)
            .map_err(|e| DiskError::from_rocks(path, &e))?;
        Ok(Self::new(db, path))
    }

    fn new(db: DB, path: &Path) -> Self {
        let (database, path) = (Arc::new(Folder::new(path.to_owned(), db)), path.to_owned());
        let failure = Arc::new(watch::Sender::new(None));
        let (view, rows, written_bytes, refusal) = Default::default();
        Self { database, path, view, rows, failure, written_bytes, refusal, is_replaceable: false }
    }

    /// Publishes failures through `failure`, which all databases of a `StateDirectories` share.
    pub(super) fn reporting_with(mut self, failure: Arc<Failures>) -> Self {
        self.failure = failure;
        self.is_replaceable = true;
        self
    }

    /// Returns the cache of the rows that were read lately.
    pub(super) fn row_cache(&self) -> &RowCache {
        &self.rows
    }

    /// Makes the directory be removed once the store and all its views are dropped.
    pub(in crate::storage) fn retire(&self) {
        self.database.retire();
    }

    fn db(&self) -> &DB {
        self.database.database()
    }

    /// Returns the folder of the database, and then its table files.
    pub(in crate::storage) fn files(&self) -> Vec<PathBuf> {
        crate::storage::file_check::database_files(self.db())
    }

    /// Returns a channel with the first failure: damage, or a failed read, commit or fsync. The
    /// frontend must then stop. The channel outlives the store.
    pub fn failure(&self) -> watch::Receiver<Option<StateError>> {
        self.failure.subscribe()
    }

    fn failed(&self, error: &rocksdb::Error) -> StateError {
        let error = DiskError::from_rocks(&self.path, error);
        if error.kind == StorageErrorKind::Full && self.is_replaceable {
            return self.refusal.get_or_init(|| error).clone().into();
        }
        note(&self.failure, error)
    }

    /// Fails if the disk has refused a write of this database.
    pub(super) fn ensure_unrefused(&self) -> Result<(), StateError> {
        match self.refusal.get() {
            Some(refusal) => Err(refusal.clone().into()),
            None => Ok(()),
        }
    }

    /// Lets the database act as if the disk had refused one of its flushes.
    #[cfg(test)]
    pub(super) fn refuse(&self) {
        self.refusal.get_or_init(|| DiskError::new(StorageErrorKind::Full, &self.path, "a test"));
    }

    /// Does the work of [`StateStore::commit`], and leaves the writes to the caller.
    pub(super) fn write(&self, writes: &Writes) -> Result<(), StateError> {
        let committing = self.rows.begin(writes);
        self.ensure_unrefused()?;
        let size = size_of_writes(writes, RECORD_BYTES);
        self.written_bytes.fetch_add(size as u64, Ordering::Relaxed);
        crash_point("state-before-commit");
        let result = if size > STATE_BUFFER_BYTES {
            let options = rocks_options(RocksStateOptions::default());
            table_file::commit(self.db(), &self.path, &options, writes)
        } else {
            self.db().write_without_wal(batch_of(writes, size))
        };
        let result = result.map_err(|e| self.failed(&e));
        crash_point("state-after-commit");
        drop(committing);
        *self.view.lock() = None;
        result
    }

    /// Creates the directory `path` with the state as of the last flush. The table files are hard
    /// links, so the copy needs hardly any room.
    pub(super) fn link_flushed(&self, path: &Path) -> Result<(), StateError> {
        // RocksDB flushes first only if its WAL has the given size.
        Checkpoint::new(self.db())
            .and_then(|checkpoint| checkpoint.create_checkpoint_with_log_size(path, u64::MAX))
            .map_err(|e| DiskError::from_rocks(path, &e).into())
    }

    /// Copies the changes that `predecessor` has only in memory. They make one commit, so that no
    /// flush stores a state between two entries of the log.
    pub(super) fn catch_up(&self, predecessor: &Self, changes: &CatchUp) -> Result<(), StateError> {
        let mut batch = WriteBatch::default();
        for [low, high] in &changes.removed {
            batch.delete_range(low, high);
        }
        for key in &changes.written {
            match predecessor.db().get_pinned(key).map_err(|e| predecessor.failed(&e))? {
                Some(record) => batch.put(key, &record),
                None => batch.delete(key),
            }
        }

        self.written_bytes.store(predecessor.written_bytes(), Ordering::Relaxed);
        self.db().write_without_wal(batch).map_err(|e| self.failed(&e))
    }

    /// Reports damage that was found outside of the database's own reads. The frontend must stop.
    pub(in crate::storage) fn damaged(&self, reason: &str) -> StateError {
        note(&self.failure, DiskError::new(StorageErrorKind::Damage, &self.path, reason))
    }
}

/// Returns a batch with sealed records. `size` is an estimate of its bytes.
fn batch_of(writes: &Writes, size: usize) -> WriteBatch {
    let longest = writes.values().flatten().map(Bytes::len).max().unwrap_or_default();
    let mut batch = WriteBatch::with_capacity_bytes(size);
    let mut record = Vec::with_capacity(longest + RECORD_BYTES);
    for (key, value) in writes {
        cost("row");
        match value {
            Some(value) => {
                seal_to(&mut record, key, value);
                batch.put(key, &record);
            }
            None => batch.delete(key),
        }
    }
    batch
}

pub(super) fn note(failure: &Failures, error: DiskError) -> StateError {
    let error = StateError(error);
    failure.send_if_modified(|first| {
        let is_first = first.is_none();
        first.get_or_insert_with(|| error.clone());
        is_first
    });
    error
}

impl StateStore for RocksState {
    fn view(&self) -> Arc<dyn View> {
        let mut view = self.view.lock();
        let view = view.get_or_insert_with(|| {
            // The cache has the rows of a refused commit, which the database lacks.
            let commit = self.rows.last_commit();
            let is_refused = self.refusal.get().is_some();
            Arc::new(RocksView {
                rows: if is_refused { Arc::default() } else { Arc::clone(&self.rows) },
                commit,
                snapshot: OwnedSnapshot::take(&self.database),
                path: self.path.clone(),
                failure: Arc::clone(&self.failure),
            })
        });
        Arc::clone(view) as Arc<dyn View>
    }

    fn commit(&self, writes: Writes) -> Result<(), StateError> {
        self.write(&writes)
    }

    /// Removes all pairs by one record, a range tombstone.
    fn remove(&self, low: &[u8], high: &[u8]) -> Result<(), StateError> {
        if low >= high {
            return Ok(());
        }
        let committing = self.rows.begin_removal(low, high);
        self.ensure_unrefused()?;
        let mut batch = WriteBatch::default();
        batch.delete_range(low, high);
        let result = self.db().write_without_wal(batch).map_err(|e| self.failed(&e));
        drop(committing);
        *self.view.lock() = None;
        result
    }

    fn flush(&self) -> Result<(), StateError> {
        self.ensure_unrefused()?;
        self.db().flush().map_err(|e| self.failed(&e))
    }

    fn compact(&self, from: &[u8]) -> Option<Vec<u8>> {
        self.flush().ok()?;
        let mut files = self.db().live_files().ok()?;
        let all_bytes: u64 = files.iter().map(|file| file.size as u64).sum();
        let new_bytes: u64 =
            files.iter().filter(|file| file.level == 0).map(|file| file.size as u64).sum();
        // RocksDB refuses all writes after a merge has filled the disk.
        let lower_levels = u64::from((all_bytes / BASE_LEVEL_BYTES).max(1).ilog10()) + 1;
        let lower_bytes = SLICE_BYTES + lower_levels * MERGE_BYTES_MAX;
        let written_bytes_max = all_bytes.min(new_bytes + BASE_LEVEL_BYTES + lower_bytes);
        let room = Space::new(&self.path, Watermarks::default()).check().ok()?;
        if room.free_bytes < written_bytes_max + FILE_BYTES {
            crate::logging::warn!(
                "compacting the state needs {} MiB of free disk space; make room",
                (written_bytes_max + FILE_BYTES) >> 20
            );
            return None;
        }
        files.retain(|file| file.end_key.as_deref() > Some(from));
        files.sort_by(|one, other| one.end_key.cmp(&other.end_key));
        let mut slice_bytes = 0;
        let last = files.into_iter().find(|file| {
            slice_bytes += file.size as u64;
            slice_bytes >= SLICE_BYTES
        });
        let to = last.and_then(|file| file.end_key);
        self.db().compact_range(Some(from), to.as_deref());
        to
    }

    fn backlog_room_bytes(&self) -> u64 {
        let buffers = self.db().property_int_value(properties::CUR_SIZE_ALL_MEM_TABLES);
        let buffered_bytes = buffers.ok().flatten().unwrap_or_default();
        let files = self.db().live_files().unwrap_or_default();
        let new_bytes: u64 =
            files.iter().filter(|file| file.level == 0).map(|file| file.size as u64).sum();
        if buffered_bytes + new_bytes <= USUAL_BACKLOG_BYTES {
            return 0;
        }

        // The buffers become files of level 0. One merge then writes all files of that level and
        // of the next one again, before it deletes any.
        buffered_bytes + (buffered_bytes + new_bytes + BASE_LEVEL_BYTES)
    }

    fn written_bytes(&self) -> u64 {
        self.written_bytes.load(Ordering::Relaxed)
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), StateError> {
        Checkpoint::new(self.db())
            .and_then(|checkpoint| checkpoint.create_checkpoint(dir))
            .map_err(|e| DiskError::from_rocks(dir, &e).into())
    }
}

struct RocksView {
    rows: Arc<RowCache>,
    /// The last commit that the snapshot surely has.
    commit: u64,
    snapshot: OwnedSnapshot,
    path: PathBuf,
    failure: Arc<Failures>,
}

impl RocksView {
    fn failed(&self, error: &rocksdb::Error) -> ViewError {
        let error = DiskError::from_rocks(&self.path, error);
        ViewError(note(&self.failure, error).to_string())
    }

    /// Returns a copy of the value in a record.
    fn value(&self, key: &[u8], record: &[u8]) -> Result<Bytes, ViewError> {
        payload_of(key, record).map(Bytes::copy_from_slice).map_err(|e| self.damaged(key, &e))
    }

    fn damaged(&self, key: &[u8], damage: &Damage) -> ViewError {
        let reason = format!("key '{}': {damage}", key.escape_ascii());
        let error = DiskError::new(StorageErrorKind::Damage, &self.path, reason);
        ViewError(note(&self.failure, error).to_string())
    }
}

impl View for RocksView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        if let Some(value) = self.rows.get(key, self.commit) {
            return Ok(value);
        }
        cost("lookup");
        let found = self.snapshot.find(key).map_err(|e| self.failed(&e))?;
        let value = found.map(|record| self.value(key, &record)).transpose()?;
        self.rows.add(key, value.as_ref(), self.commit);
        Ok(value)
    }

    fn scan(&self, range: Range<'_>, rows_max: usize, bytes_max: usize) -> Result<Scan, ViewError> {
        if is_void(&range) {
            return Ok(Scan { pairs: Vec::new(), done: true });
        }
        if let Some(scan) = self.rows.scan(&range, rows_max, bytes_max, self.commit) {
            return Ok(scan);
        }
        cost("iterator");
        let mut reads = ReadOptions::default();
        reads.set_iterate_lower_bound(range.low);
        reads.set_iterate_upper_bound(range.high);
        let mut rows = self.snapshot.get().raw_iterator_opt(reads);
        if range.reverse {
            rows.seek_to_last()
        } else {
            rows.seek_to_first()
        }
        let mut is_first = true;
        let mut pairs = std::iter::from_fn(|| {
            if !std::mem::take(&mut is_first) {
                if range.reverse { rows.prev() } else { rows.next() }
            }
            let Some((key, record)) = rows.item() else {
                return rows.status().err().map(|e| Err(self.failed(&e)));
            };
            Some(self.value(key, record).map(|value| (Bytes::copy_from_slice(key), value)))
        });
        let mut sample = Sample::default();
        let noted = pairs.by_ref().inspect(|pair| pair.iter().for_each(|pair| sample.push(pair)));
        let scan = portion(noted, rows_max, bytes_max)?;

        // A scan that begins among known rows probably takes a queue apart, one row at a time.
        let mut is_done = scan.done;
        if !is_done && !range.reverse && self.rows.is_in_range(range.low, self.commit) {
            is_done = sample.is_small() && sample.read_ahead(pairs)?;
        }
        self.rows.add_scan(&range, sample, is_done, self.commit);
        Ok(scan)
    }
}

/// Sets an option for which RocksDB's Rust binding has no function: allocates no space in advance.
/// Such space could fill a nearly full disk before a flush writes a byte.
fn with_unbound(mut options: Options) -> Result<Options, rocksdb::Error> {
    options.get_options_from_string("allow_fallocate=false")
}

fn rocks_options(chosen: RocksStateOptions) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(&Cache::new_lru_cache(chosen.block_cache_bytes));
    table.set_bloom_filter(BLOOM_BITS_PER_KEY, false);
    // The filter of a whole table file has megabytes. It would fit into no shard of a small cache,
    // and every read would load it again.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_partition_filters(true);
    table.set_pin_top_level_index_and_filter(true);
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    let mut options = shared_options(&table, chosen.write_buffer_bytes, BACKGROUND_BYTES);
    options.set_memtable_prefix_bloom_ratio(BUFFER_FILTER_SHARE);
    options.set_memtable_whole_key_filtering(true);
    options.set_compression_type(DBCompressionType::Lz4);
    options.set_level_zero_file_num_compaction_trigger(LEVEL0_FILES);
    options.set_max_bytes_for_level_base(BASE_LEVEL_BYTES);
    options.set_target_file_size_base(FILE_BYTES);
    options.set_max_compaction_bytes(MERGE_BYTES_MAX);
    options.set_max_open_files(OPEN_FILES_MAX);
    options
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn files_that_wait_for_a_merge_need_their_size_again_until_they_are_merged() {
        let folder = tempfile::tempdir().unwrap();
        let state = RocksState::open(folder.path(), RocksStateOptions::default()).unwrap();
        // So it is if the thread for merges is busy, or gets no processor.
        let stalled = [("disable_auto_compactions", "true"), ("compression", "kNoCompression")];
        state.db().set_options(&stalled).unwrap();
        let value = Bytes::from(vec![7; 1 << 20]);
        let write_file = || {
            let rows = (0..40u8).map(|key| (Bytes::from(vec![key]), Some(value.clone())));
            state.commit(rows.collect()).unwrap();
            state.flush().unwrap();
            state.backlog_room_bytes() >> 20
        };
        assert_eq!([write_file(), write_file()], [0, 0]);
        assert_eq!(write_file(), 120 + (BASE_LEVEL_BYTES >> 20));

        state.db().compact_range(None::<&[u8]>, None::<&[u8]>);
        assert_eq!(state.backlog_room_bytes(), 0);
    }
}
