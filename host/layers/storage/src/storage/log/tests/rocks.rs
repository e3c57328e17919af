//! The log on a real RocksDB, with its thread.

use std::path::{Path, PathBuf};

use super::*;

fn open(path: &Path) -> Result<Log, LogError> {
    let options = LogOptions { memory_bytes: 0, unapplied_bytes: 0 };
    RocksLogDevice::check(path, &path.join("fence"))?;
    Log::open(RocksLogDevice::open(path, &path.join("fence"))?, options)
}

async fn append(log: &Log, entries: Vec<Entry>) {
    let last = entries.last().unwrap().log_id;
    log.add(entries, ignore()).await.unwrap();
    log.until_durable(&last).await.unwrap();
}

/// Writes the entries 0 to 8, closes the log, and opens its database.
async fn written(path: &Path) -> rocksdb::DB {
    let log = open(path).unwrap();
    append(&log, entries(1, 0..9)).await;
    log.close().unwrap();
    rocksdb::DB::open_default(path.join("db")).unwrap()
}

#[tokio::test]
async fn what_was_acknowledged_is_there_after_a_kill() {
    let dir = tempfile::tempdir().unwrap();
    for round in 0..5 {
        let log = open(dir.path()).unwrap();
        let next = log.durable().map_or(0, |id| id.index + 1);
        append(&log, entries(1, next..next + 20)).await;
        log.save(vote(round + 1)).await.unwrap();
        let calls = Calls::default();
        for index in next + 20..next + 40 {
            log.add(entries(1, index..index + 1), calls.completion(index)).await.unwrap();
        }
        // Dropping the log without closing it loses the queue, as a crash does.
        drop(log);
        let log = open(dir.path()).unwrap();
        let last = log.durable().unwrap().index;
        assert!(last >= calls.names().into_iter().max().unwrap_or(next + 19));
        assert_eq!(log.state().vote, Some(vote(round + 1)));
        assert_eq!(log.read(0..u64::MAX, usize::MAX).unwrap().len() as u64, last + 1);
    }
}

#[tokio::test]
async fn truncation_and_purge_across_groups_survive_a_close() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path()).unwrap();
    append(&log, entries(1, 0..100)).await;
    log.purge(id(1, 29)).await.unwrap();
    log.truncate_after(Some(id(1, 59))).await.unwrap();
    append(&log, entries(2, 60..70)).await;
    let mut want: Vec<_> = (30..60).map(|index| id(1, index)).collect();
    want.extend((60..70).map(|index| id(2, index)));
    assert_eq!(ids(&log.read(0..u64::MAX, usize::MAX).unwrap()), want);
    log.close().unwrap();
    let log = open(dir.path()).unwrap();
    assert_eq!(ids(&log.read(0..u64::MAX, usize::MAX).unwrap()), want);
    assert_eq!(log.state().purged, Some(id(1, 29)));
    let some = log.read(40..70, 100).unwrap();
    assert!(!some.is_empty() && some.len() < 30, "reads from disk are bounded");
}

#[tokio::test]
async fn a_changed_or_missing_record_on_disk_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let db = written(dir.path()).await;
    // This record is intact, but belongs to another entry.
    let other = db.get(entry_key(7)).unwrap().unwrap();
    db.put(entry_key(3), other).unwrap();
    db.delete(entry_key(5)).unwrap();
    drop(db);
    let log = open(dir.path()).unwrap();
    let error = log.read(0..5, usize::MAX).unwrap_err();
    assert!(matches!(error, LogError::Damaged { index: 3, damage: Damage::Checksum, .. }));
    let error = log.read(4..9, usize::MAX).unwrap_err();
    assert!(matches!(error, LogError::Damaged { index: 5, damage: Damage::Missing, .. }));
    assert!(error.to_string().contains(&dir.path().display().to_string()), "{error}");
}

#[tokio::test]
async fn a_log_that_was_never_purged_and_lacks_its_first_entry_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    written(dir.path()).await.delete(entry_key(0)).unwrap();
    let error = open(dir.path()).err().unwrap();
    assert!(matches!(error, LogError::Damaged { index: 0, damage: Damage::Missing, .. }));
}

#[tokio::test]
async fn a_log_that_lost_its_tail_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    written(dir.path()).await.delete(entry_key(8)).unwrap();
    assert!(matches!(open(dir.path()), Err(LogError::Behind { .. })));
    // Follows the advice that the error gives for a log that is known to be complete.
    std::fs::remove_file(dir.path().join("fence")).unwrap();
    assert_eq!(open(dir.path()).unwrap().durable(), Some(id(1, 7)));
}

/// Returns the files of the log's database whose names contain `part`.
fn files(path: &Path, part: &str) -> Vec<PathBuf> {
    let folder = path.join("db");
    let names = crate::storage::folder::names(&folder).unwrap().into_iter();
    names.filter(|name| name.contains(part)).map(|name| folder.join(name)).collect()
}

#[tokio::test]
async fn a_log_whose_wal_was_deleted_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(written(dir.path()).await);
    let log = open(dir.path()).unwrap();
    append(&log, entries(1, 9..12)).await;
    log.close().unwrap();

    for wal in files(dir.path(), ".log") {
        std::fs::remove_file(wal).unwrap();
    }
    assert!(matches!(open(dir.path()), Err(LogError::Behind { .. })));
}

#[tokio::test]
async fn a_log_with_a_cut_manifest_is_refused_and_is_whole_again_with_an_intact_one() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path()).unwrap();
    let manifest = files(dir.path(), "MANIFEST-").pop().unwrap();
    let beginning = std::fs::read(&manifest).unwrap();
    // The later flushes overwrite the first WAL, so only a table file has the first entries.
    for first in [0, 3, 6, 9] {
        append(&log, entries(1, first..first + 3)).await;
        log.device().retire_wal();
    }
    log.close().unwrap();
    let intact = std::fs::read(&manifest).unwrap();

    std::fs::write(&manifest, beginning).unwrap();
    let error = open(dir.path()).err().unwrap();
    assert_eq!(error.trouble(), Some(crate::storage::StorageErrorKind::Damage), "{error}");

    std::fs::write(&manifest, intact).unwrap();
    assert_eq!(open(dir.path()).unwrap().read(0..u64::MAX, usize::MAX).unwrap().len(), 12);
}

#[tokio::test]
async fn purged_entries_leave_the_disk() {
    const ENTRY_BYTES: usize = 64 << 10;
    const KEPT: u64 = 32;
    const BUFFER_BYTES: usize = 1 << 20;
    let dir = tempfile::tempdir().unwrap();
    let on_disk = || {
        let files = std::fs::read_dir(dir.path().join("db")).unwrap();
        files.map(|file| file.unwrap().metadata().map_or(0, |found| found.len())).sum::<u64>()
    };
    {
        let device =
            RocksLogDevice::open_with(dir.path(), &dir.path().join("fence"), BUFFER_BYTES).unwrap();
        let mut log = Log::open(device, LogOptions::default()).unwrap();
        let mut most = 0;
        for index in 1..=4800 {
            log.add(vec![sized(1, index, ENTRY_BYTES)], ignore()).await.unwrap();
            if index % 16 == 0 && index > KEPT {
                log.barrier().await.unwrap();
                log.purge(id(1, index - KEPT)).await.unwrap();
                assert!(log.bytes_after(Lsn(0)) <= (KEPT + 1) * (ENTRY_BYTES as u64 + 64));
                most = most.max(on_disk());
            }
        }
        log.barrier().await.unwrap();
        // Of 300 MiB that were written, the disk has up to 32 MiB in level 0, the files that
        // RocksDB writes meanwhile, and WAL files.
        assert!(most < 64 << 20, "{most} bytes on disk");
        log.close().unwrap();
    }
    let device = RocksLogDevice::open(dir.path(), &dir.path().join("fence")).unwrap();
    let log = Log::open(device, LogOptions::default()).unwrap();
    let kept = log.bytes_after(Lsn(0));
    let range = KEPT * ENTRY_BYTES as u64 / 2..=KEPT * ENTRY_BYTES as u64 * 4;
    assert!(range.contains(&kept), "{kept} bytes after a restart");
    assert_eq!(log.read(0..u64::MAX, usize::MAX).unwrap().len() as u64, KEPT);
}
