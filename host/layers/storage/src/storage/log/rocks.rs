//! The log's device on disk: a RocksDB database with one column family, and the fence file.
//!
//! The fence file lies outside of the log's directory. If that whole directory is replaced by an
//! older copy, the fence file therefore shows that the log has lost entries.
//!
//! There is one column family, because RocksDB keeps a WAL file until every column family with data
//! in it was flushed. So the write buffers limit the size of the WAL. An entry is written to the
//! WAL, and again to a table file unless it is purged before its write buffer is flushed.
//!
//! RocksDB takes no write after one has failed. If the disk has lacked room, the device opens the
//! database again, as after a crash, and repeats all changes since the last fsync.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{MappedRwLockReadGuard, Mutex, RwLock, RwLockReadGuard};
use rocksdb::properties::ESTIMATE_LIVE_DATA_SIZE as LIVE_DATA_SIZE;
use rocksdb::{
    BlockBasedOptions, Cache, DB, DBCompressionType, Env, IteratorMode, Options, ReadOptions,
    WriteBatch, WriteOptions,
};

use super::device::{Change, LoadedRecords, LogDevice, Slot, collect_bytes, entry_key};
use super::error::LogError;
use super::fence::Fence;
use super::state::State;
use super::tail::LogOptions;
use crate::faults;
use crate::storage::file_check::{OPEN_FILES_MAX, check_current, database_files, has_database};
use crate::storage::lack_of_room::RoomMaker;
use crate::storage::rocks_options::shared_options;
use crate::storage::{DiskError, LOG_BUFFER_BYTES, StorageErrorKind, sync_directory};
use crate::storage::{Space, Watermarks};

/// The folder of the database in the log's directory.
pub(in crate::storage) const DATABASE_FOLDER: &str = "db";
/// Size of the cache for blocks that were read. It is small, because old entries are rarely read,
/// and the log itself keeps the newest entries in memory.
const BLOCK_CACHE_BYTES: usize = 8 << 20;
/// Number of old WAL files that RocksDB overwrites instead of creating new ones. The size of such a
/// file does not change, so fdatasync need not write its metadata.
const WAL_FILES_RECYCLED: usize = 4;
/// Number of table files in level 0 at which RocksDB merges them with the next level. Each merge
/// rewrites all retained entries, because the commit position is in every file, before the first
/// entry. Files that contain only purged entries stay until then. One flush can write several write
/// buffers to one file, so RocksDB also merges when the files have the size of this many buffers.
const LEVEL0_FILES: usize = 32;
/// The size of purged entries below which no merge is begun for them.
const RECLAIM_BYTES_MIN: u64 = 16 << 20;
/// Limit for flushes and compactions together, in bytes per second. It must exceed what the log can
/// write, because writes wait when all write buffers are full.
const BACKGROUND_BYTES: i64 = 256 << 20;
/// Number of threads that flush write buffers. All databases of a process share them. With one
/// thread, the log would wait for a flush of the state, which is slow on purpose.
const FLUSH_THREADS: i32 = 2;
/// Number of table files in level 0 at which RocksDB delays or stops writes. It is so high that
/// this never happens.
const LEVEL0_FILES_MAX: i32 = 10_000;

/// The log's device on disk. The database is in `db/` in the log's directory.
pub struct RocksLogDevice {
    /// `None` if it could not be opened again.
    db: RwLock<Option<DB>>,
    path: PathBuf,
    write_buffer_bytes: usize,
    /// The changes since the last fsync, which a failed write may lose.
    unsynced: Mutex<Vec<Change>>,
    room_maker: RoomMaker,
    fence: File,
    fence_path: PathBuf,
}

impl RocksLogDevice {
    /// Opens the device. Creates it if there is none. The log's directory and the fence file's
    /// directory must exist.
    ///
    /// # Errors
    /// When a file cannot be written, or RocksDB finds its files damaged or in use.
    pub fn open(directory: &Path, fence: &Path) -> Result<Arc<Self>, LogError> {
        Self::open_with(directory, fence, LOG_BUFFER_BYTES)
    }

    /// Does the same as [`open`](Self::open), with write buffers of this size in bytes.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn open_with(
        directory: &Path,
        fence: &Path,
        write_buffer_bytes: usize,
    ) -> Result<Arc<Self>, LogError> {
        let device = Self::without_database(directory, fence, write_buffer_bytes)?;
        let opened = Env::new().and_then(|mut environment| {
            environment.set_high_priority_background_threads(FLUSH_THREADS);
            DB::open(&options(write_buffer_bytes), &device.path)
        });
        *device.db.write() = Some(opened.map_err(|e| device.rocks(e))?);
        Ok(Arc::new(device))
    }

    /// Refuses a log that has lost durable data, and changes no file of its database. RocksDB takes
    /// a cut manifest or WAL for an interrupted write, so opening would delete the later data.
    ///
    /// # Errors
    /// As [`Log::open`](super::Log::open).
    pub fn check(directory: &Path, fence: &Path) -> Result<(), LogError> {
        let device = Self::without_database(directory, fence, LOG_BUFFER_BYTES)?;
        if !has_database(&device.path) {
            return Ok(());
        }
        let mut options = options(LOG_BUFFER_BYTES);
        options.create_if_missing(false);
        options.set_max_open_files(OPEN_FILES_MAX);
        let opened = DB::open_for_read_only(&options, &device.path, false);
        *device.db.write() = Some(opened.map_err(|e| device.rocks(e))?);

        let state = State::load(device.location(), &device.load()?, LogOptions::default())?;
        Fence::open(&device, &state.loaded()).map(drop)
    }

    fn without_database(
        directory: &Path,
        fence: &Path,
        write_buffer_bytes: usize,
    ) -> Result<Self, DiskError> {
        let path = directory.join(DATABASE_FOLDER);
        let fence_path = fence.to_owned();
        fs::create_dir_all(&path).map_err(|e| DiskError::from_io(&path, &e))?;
        check_current(&path)?;
        let fence = open_fence(fence).map_err(|e| DiskError::from_io(fence, &e))?;
        let (db, unsynced, room_maker) = Default::default();
        Ok(Self { db, path, write_buffer_bytes, unsynced, room_maker, fence, fence_path })
    }

    /// Sets the function that is called whenever the disk refuses a write for lack of room. Only
    /// with such a function is the write repeated.
    pub fn on_lack_of_room(&self, make_room: impl Fn() + Send + Sync + 'static) {
        self.room_maker.set(make_room);
    }

    fn db(&self) -> Result<MappedRwLockReadGuard<'_, DB>, DiskError> {
        RwLockReadGuard::try_map(self.db.read(), Option::as_ref)
            .map_err(|_| DiskError::new(StorageErrorKind::Full, &self.path, "the log is closed"))
    }

    /// Opens the database again after `error`, and makes `changes` durable. It may have the first
    /// of them already, which does no harm. Readers wait meanwhile.
    fn write_again(&self, error: DiskError, changes: &[Change]) -> Result<(), DiskError> {
        let mut db = self.db.write();
        self.room_maker.repeat(Err(error), || {
            *db = None;
            let mut options = options(self.write_buffer_bytes);
            options.create_if_missing(false);
            let opened = DB::open(&options, &self.path).map_err(|e| self.rocks(e))?;
            self.write_to(&opened, changes, true)?;
            *db = Some(opened);
            Ok(())
        })
    }

    fn write_to(&self, db: &DB, changes: &[Change], sync: bool) -> Result<(), DiskError> {
        if changes.is_empty() && sync {
            // RocksDB may skip the WAL for an empty batch.
            return db.flush_wal(true).map_err(|e| self.rocks(e));
        }
        let mut batch = WriteBatch::default();
        let mut purged = None;
        for change in changes {
            match change {
                Change::Put { index, record } => batch.put(entry_key(*index), record),
                Change::Set { slot, record } => batch.put(slot.key(), record),
                Change::Remove(range) => {
                    let (from, to) = (*range.start(), *range.end());
                    batch.delete_range(entry_key(from), entry_key(to.saturating_add(1)));
                    // A truncation of the whole log also begins at 0. New entries may follow it in
                    // the same batch, so the files in its range must stay.
                    let is_purge = from == 0 && to != u64::MAX;
                    purged = if is_purge { Some(to) } else { purged };
                }
            }
        }
        for (point, is_reached) in [("log-written", sync), ("purge-written", purged.is_some())] {
            if is_reached && faults::is_planned(point) {
                // Write and fsync are one call below. Here they are two, because a test makes the
                // process crash between them.
                db.write(batch).map_err(|e| self.rocks(e))?;
                faults::crash_point(point);
                return db.flush_wal(true).map_err(|e| self.rocks(e));
            }
        }
        let mut options = WriteOptions::default();
        // The purge must be durable before files are deleted.
        options.set_sync(sync || purged.is_some());
        db.write_opt(batch, &options).map_err(|e| self.rocks(e))?;
        if let Some(upto) = purged {
            faults::crash_point("purge-synced");
            // Deletes files that contain only purged entries, without a compaction.
            let files = db.delete_file_in_range(entry_key(0), entry_key(upto));
            files.map_err(|e| self.rocks(e))?;
            faults::crash_point("purge-done");
        }
        Ok(())
    }

    fn rocks(&self, error: rocksdb::Error) -> DiskError {
        DiskError::from_rocks(&self.path, &error)
    }

    fn fence_error(&self, error: io::Error) -> DiskError {
        DiskError::from_io(&self.fence_path, &error)
    }

    /// Returns index and record of the stored entries in `range`: in ascending order with
    /// [`IteratorMode::Start`], in descending order with [`IteratorMode::End`].
    fn entries(
        &self,
        db: &DB,
        range: Range<u64>,
        mode: IteratorMode<'static>,
    ) -> impl Iterator<Item = Result<(u64, Bytes), DiskError>> {
        let mut reads = ReadOptions::default();
        reads.set_iterate_lower_bound(entry_key(range.start));
        reads.set_iterate_upper_bound(entry_key(range.end));
        db.iterator_opt(mode, reads).map(|found| {
            let (key, record) = found.map_err(|e| self.rocks(e))?;
            let index = key[1..].try_into().map_err(|_| {
                let reason = format!("unexpected key {key:02x?}");
                DiskError::new(StorageErrorKind::Disk, &self.path, reason)
            })?;
            Ok((u64::from_be_bytes(index), record.into()))
        })
    }
}

/// Opens the fence file. Creates it, durably on return, if there is none.
pub(in crate::storage) fn open_fence(path: &Path) -> io::Result<File> {
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
    sync_directory(path.parent().unwrap_or(Path::new(".")))?;
    Ok(file)
}

impl LogDevice for RocksLogDevice {
    fn location(&self) -> String {
        self.path.display().to_string()
    }

    fn fence_location(&self) -> String {
        self.fence_path.display().to_string()
    }

    fn blocks(&self) -> bool {
        true
    }

    fn load(&self) -> Result<LoadedRecords, DiskError> {
        let (db, mut slots) = (self.db()?, Vec::new());
        for slot in Slot::ALL {
            if let Some(record) = db.get(slot.key()).map_err(|e| self.rocks(e))? {
                slots.push((slot, record.into()));
            }
        }
        let first = self.entries(&db, 0..u64::MAX, IteratorMode::Start).next().transpose()?;
        let last = self.entries(&db, 0..u64::MAX, IteratorMode::End).next().transpose()?;
        // Opening has moved all entries from the WAL to table files, so the size covers them all.
        let bytes = db.property_int_value(LIVE_DATA_SIZE).map_err(|e| self.rocks(e))?;
        let first = first.map(|(index, _)| index);
        Ok(LoadedRecords { slots, first, last, bytes: bytes.unwrap_or(0) })
    }

    fn write(&self, mut changes: Vec<Change>, sync: bool) -> Result<(), DiskError> {
        let written = self.db().and_then(|db| self.write_to(&db, &changes, sync));

        // Only the latest value of a named record counts, so commit positions do not pile up.
        let mut unsynced = self.unsynced.lock();
        for change in &changes {
            if let Change::Set { slot: new, .. } = change {
                unsynced.retain(|old| !matches!(old, Change::Set { slot, .. } if slot == new));
            }
        }
        unsynced.append(&mut changes);

        match written {
            Ok(()) if !sync => return Ok(()),
            Ok(()) => {}
            Err(error) => self.write_again(error, &unsynced)?,
        }
        unsynced.clear();
        Ok(())
    }

    fn reclaim(&self, kept_bytes: u64, allowed_bytes: u64) {
        let Ok(db) = self.db() else { return };
        let stored = db.property_int_value(rocksdb::properties::TOTAL_SST_FILES_SIZE);
        let worth_bytes = 2 * kept_bytes + RECLAIM_BYTES_MIN;
        // RocksDB refuses all writes after a merge has filled the disk.
        let room = Space::new(db.path(), Watermarks::default()).check();
        if stored.is_ok_and(|bytes| bytes > Some(worth_bytes.max(allowed_bytes)))
            && room.is_ok_and(|room| room.free_bytes > kept_bytes + 2 * RECLAIM_BYTES_MIN)
        {
            db.compact_range(None::<&[u8]>, None::<&[u8]>);
        }
    }

    fn read(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<(u64, Bytes)>, DiskError> {
        let db = self.db()?;
        collect_bytes(self.entries(&db, range, IteratorMode::Start), bytes_max)
    }

    fn read_fence(&self) -> Result<Vec<u8>, DiskError> {
        fs::read(&self.fence_path).map_err(|e| self.fence_error(e))
    }

    fn write_fence(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let write = || {
            self.fence
                .write_all_at(bytes, offset)
                .and_then(|()| self.fence.sync_data())
                .map_err(|e| self.fence_error(e))
        };
        self.room_maker.repeat(write(), write)
    }

    fn files(&self) -> Vec<PathBuf> {
        self.db().map(|db| database_files(&db)).unwrap_or_default()
    }

    fn retire_wal(&self) {
        // RocksDB refuses all writes after a flush has filled the disk.
        let room = Space::new(&self.path, Watermarks::default()).check();
        if room.is_ok_and(|room| room.free_bytes > 2 * self.write_buffer_bytes as u64)
            && let Ok(db) = self.db()
        {
            // After a failure the next write fails too, and reports it.
            let _ = db.flush();
        }
    }
}

fn options(write_buffer_bytes: usize) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(&Cache::new_lru_cache(BLOCK_CACHE_BYTES));
    // After a crash, RocksDB drops the torn end of the WAL. The fence file shows whether durable
    // entries were lost too.
    let mut options = shared_options(&table, write_buffer_bytes, BACKGROUND_BYTES);
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_recycle_log_file_num(WAL_FILES_RECYCLED);
    // fdatasync is faster than fsync. With `manual_wal_flush`, RocksDB would buffer WAL records in
    // the process, and lose them after a write error.
    options.set_use_fsync(false);
    options.set_manual_wal_flush(false);
    options.set_allow_concurrent_memtable_write(false);
    options.set_compression_type(DBCompressionType::None);
    options.set_level_zero_file_num_compaction_trigger(LEVEL0_FILES as i32);
    // This is the limit for the size of level 0 too.
    options.set_max_bytes_for_level_base((LEVEL0_FILES * write_buffer_bytes) as u64);
    options.set_level_zero_slowdown_writes_trigger(LEVEL0_FILES_MAX);
    options.set_level_zero_stop_writes_trigger(LEVEL0_FILES_MAX);
    options.set_soft_pending_compaction_bytes_limit(0);
    options.set_hard_pending_compaction_bytes_limit(0);
    options
}
