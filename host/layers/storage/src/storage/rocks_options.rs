//! The RocksDB options that the log and the state share.

use rocksdb::{BlockBasedOptions, DBRecoveryMode, LogLevel, Options};

/// Total size of the write buffers (memtables) of a database. When all are full, writes wait for a
/// flush.
const WRITE_BUFFERS_BYTES: usize = 192 << 20;
/// Maximum number of write buffers, because every read looks into each.
const WRITE_BUFFERS_MAX: usize = 12;
/// RocksDB passes the data of a new table file to the disk in portions of this many bytes. A single
/// large write would delay the fsyncs of the log, which is often on the same disk.
const SYNC_BYTES: u64 = 1 << 20;
/// Microseconds for which flushes and compactions get their bytes at once. With the default, which
/// is ten times as long, they would write in large portions.
const RATE_REFILL_US: i64 = 10_000;
/// One in this many requests of compactions comes before the flushes that wait.
const RATE_FAIRNESS: i32 = 10;
/// Limits of the files to which RocksDB writes its messages.
const INFO_LOG_BYTES_MAX: usize = 4 << 20;
const INFO_LOG_FILES_MAX: usize = 4;

/// Returns options that create a missing database. After a crash, RocksDB recovers all writes
/// before the first torn or damaged record of the WAL, which only the log has.
///
/// `background_bytes` is the limit for flushes and compactions together, in bytes per second. If
/// they were faster, they would delay the fsyncs of the log.
pub(super) fn shared_options(
    table: &BlockBasedOptions,
    write_buffer_bytes: usize,
    background_bytes: i64,
) -> Options {
    let mut options = Options::default();
    options.set_block_based_table_factory(table);
    options.create_if_missing(true);
    options.set_paranoid_checks(true);
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    options.set_write_buffer_size(write_buffer_bytes);
    let buffers = (WRITE_BUFFERS_BYTES / write_buffer_bytes).clamp(2, WRITE_BUFFERS_MAX);
    options.set_max_write_buffer_number(buffers as i32);
    options.set_max_background_jobs(2);
    // Otherwise the last reader of files that a compaction has replaced deletes them itself. That
    // can be the thread that applies entries, and all writes would wait for the file system.
    options.set_avoid_unnecessary_blocking_io(true);
    options.set_bytes_per_sync(SYNC_BYTES);
    options.set_ratelimiter(background_bytes, RATE_REFILL_US, RATE_FAIRNESS);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);
    options.set_log_level(LogLevel::Warn);
    options.set_max_log_file_size(INFO_LOG_BYTES_MAX);
    options.set_keep_log_file_num(INFO_LOG_FILES_MAX);
    options
}
