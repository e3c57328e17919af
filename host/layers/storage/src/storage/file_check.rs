//! Checks the files of a RocksDB database by the checksums that RocksDB has written into them.
//!
//! RocksDB computes these checksums before the bytes reach the disk. A checksum that is computed
//! from a file later would certify any damage that the file has by then.
//!
//! RocksDB's own `VerifyChecksum` does not fit: it needs all files of a database at once, reads all
//! of them, and skips the partitions of filters. So a table file is opened as a database of its
//! own, and is read from its first row to its last.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{env, io};

use quorate_wire::Writer;
use rocksdb::{BlockBasedOptions, BlockBasedTablePinningTier, Cache, DB, Options, ReadOptions};
use tempfile::TempDir;

use super::folder::TEMPORARY;
use super::record::payload_of;
use super::{DiskError, StorageErrorKind};

/// The file that names the manifest of a database.
const CURRENT: &str = "CURRENT";
/// The name of the table file in its own database.
const ONLY_TABLE: &str = "000001.sst";
/// Size of the cache for the index and the filter of that file, in bytes.
const BLOCK_CACHE_BYTES: usize = 1 << 20;
/// Any limit keeps RocksDB from trying its mode for fully compacted databases first.
pub(super) const OPEN_FILES_MAX: i32 = 64;

/// Returns whether a path is that of a table file, which never changes after it was written.
pub fn is_table(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "sst")
}

/// Returns whether a path is that of a table file or of a WAL.
pub(super) fn has_rows(path: &Path) -> bool {
    is_table(path) || path.extension().is_some_and(|extension| extension == "log")
}

/// Returns the folder of a database, and then its complete table files.
pub(super) fn database_files(db: &DB) -> Vec<PathBuf> {
    let tables = db.live_files().unwrap_or_default();
    let tables = tables.iter().map(|table| db.path().join(table.name.trim_start_matches('/')));
    [db.path().to_owned()].into_iter().chain(tables).collect()
}

/// Creates a folder in `near` that only this user can read, and that is removed on drop.
///
/// # Errors
/// When `near` cannot be written.
pub fn scratch_folder(near: &Path) -> io::Result<TempDir> {
    let prefix = format!("{TEMPORARY}check-");
    let owner_only = Permissions::from_mode(0o700);
    tempfile::Builder::new().prefix(&prefix).permissions(owner_only).tempdir_in(near)
}

/// Reads every block and every record of a table file of the log or of the state. Needs a few
/// hundred bytes in the folder `scratch`, if that is on the disk of the file.
///
/// # Errors
/// When the file is damaged or cannot be read.
pub fn check_table(table: &Path, scratch: &Path) -> Result<(), DiskError> {
    // A frontend whose disk is full must still be able to send a snapshot or a backup.
    let folder = database_of(table, scratch)
        .or_else(|error| database_of(table, &env::temp_dir()).map_err(|_| error))
        .map_err(|error| DiskError::from_io(table, &error))?;
    let failed = |error: rocksdb::Error| {
        let found = DiskError::from_rocks(table, &error);
        let link = folder.path().join(ONLY_TABLE).display().to_string();
        DiskError { reason: found.reason.replace(&link, "the file"), ..found }
    };
    let db = DB::open_for_read_only(&thorough_options(), folder.path(), false).map_err(failed)?;

    let mut reads = ReadOptions::default();
    reads.fill_cache(false);
    let mut rows = db.raw_iterator_opt(reads);
    rows.seek_to_first();
    while let Some((key, record)) = rows.item() {
        if let Err(damage) = payload_of(key, record) {
            let reason = format!("a row: {damage}");
            return Err(DiskError::new(StorageErrorKind::Damage, table, reason));
        }
        rows.next();
    }
    rows.status().map_err(failed)
}

/// Returns whether `folder` contains a database, even a damaged one.
pub(super) fn has_database(folder: &Path) -> bool {
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name() == CURRENT || has_rows(&entry.path()))
}

/// Fails if the database in `folder` lacks the file that names its manifest. RocksDB would create
/// an empty database there, and delete the rows.
pub(super) fn check_current(folder: &Path) -> Result<(), DiskError> {
    let current = folder.join(CURRENT);
    if !current.exists() && has_database(folder) {
        return Err(DiskError::new(StorageErrorKind::Damage, current, "it is missing"));
    }
    Ok(())
}

/// Reads the list of the table files of the database in `folder`, which may be open.
///
/// # Errors
/// When the list is damaged or cannot be read.
pub fn check_table_list(folder: &Path) -> Result<(), DiskError> {
    check_current(folder)?;
    let current = || fs::read_to_string(folder.join(CURRENT)).ok();
    let before = current();
    let Err(error) = DB::list_cf(&Options::default(), folder) else { return Ok(()) };
    // An open database has just written a new manifest, and has deleted the one before.
    if before.is_some() && current().is_some_and(|now| Some(now) != before) {
        return Ok(());
    }
    Err(DiskError::from_rocks(folder, &error))
}

impl DiskError {
    /// Returns the name of the file and the reason, for an error about what contains the file.
    pub fn finding(&self) -> String {
        let name = Path::new(&self.path).file_name().unwrap_or_default();
        format!("{}: {}", name.display(), self.reason)
    }
}

/// Returns options with which opening a table file and a scan of it together read all its blocks.
fn thorough_options() -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(&Cache::new_lru_cache(BLOCK_CACHE_BYTES));
    // Without a policy, RocksDB reads no filter. The number of bits matters only for writing.
    table.set_bloom_filter(10.0, false);
    // RocksDB ignores a damaged filter, unless it first meets the damage while it pins partitions.
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_top_level_index_and_filter(false);
    table.set_partition_pinning_tier(BlockBasedTablePinningTier::All);

    let mut options = Options::default();
    options.set_block_based_table_factory(&table);
    options.set_max_open_files(OPEN_FILES_MAX);
    options.set_max_file_opening_threads(1);
    // A scan would jump over the blocks with old versions of a key.
    options.set_max_sequential_skip_in_iterations(u64::MAX);
    options
}

/// Creates a database in `scratch` that has only this table file.
fn database_of(table: &Path, scratch: &Path) -> io::Result<TempDir> {
    let folder = scratch_folder(scratch)?;
    let link = folder.path().join(ONLY_TABLE);
    fs::hard_link(table, &link).or_else(|_| fs::copy(table, &link).map(drop))?;
    fs::write(folder.path().join("MANIFEST-000002"), manifest_of(link.metadata()?.len()))?;
    fs::write(folder.path().join(CURRENT), "MANIFEST-000002\n")?;
    Ok(folder)
}

/// Returns the manifest of a database with one table file of this size. RocksDB has read this form
/// since LevelDB: see its `db/version_edit.h` and `db/log_format.h`.
fn manifest_of(table_bytes: u64) -> Vec<u8> {
    // Each field begins with its tag: the number of the WAL, the next number of a file, and a
    // sequence number above those of all rows.
    let counters: [u64; 6] = [2, 0, 3, 3, 4, 1 << 55];
    // A new file has a level, a number, a size and two bounds. In level 0, RocksDB would read its
    // filter before it pins partitions.
    let new_file = [7, 1, 1, table_bytes];
    let mut edit = Writer::new();
    counters.into_iter().chain(new_file).for_each(|number| edit.unsigned(number));
    // All keys lie between these. The last eight bytes are the kind of a row and its sequence.
    edit.bytes(b"\x01\0\0\0\0\0\0\0");
    edit.bytes(b"\xff\x01\0\0\0\0\0\0\0");
    let edit = edit.finish();

    // The kind 1 is that of a record in one piece.
    let record = [[1u8].as_slice(), edit.as_slice()].concat();
    let checksum = crc_fast::crc32_iscsi(&record).rotate_right(15).wrapping_add(0xa282_ead8);
    let length = u16::try_from(edit.len()).expect("the edit has a few numbers");
    [checksum.to_le_bytes().as_slice(), length.to_le_bytes().as_slice(), &record].concat()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use bytes::Bytes;

    use super::*;
    use crate::storage::{RocksState, RocksStateOptions, StateStore};

    /// Returns a table file with an index, a filter, a removed range, and blocks that have only old
    /// versions of a key.
    fn table_of_a_state(folder: &Path) -> PathBuf {
        let state = RocksState::open(folder, RocksStateOptions::default()).unwrap();
        let mut views = Vec::new();
        for version in 0..20u8 {
            let mut value = vec![0; 1000];
            blake3::Hasher::new().update(&[version]).finalize_xof().fill(&mut value);
            let rows = [(vec![1], value), (vec![2, version], vec![version])];
            let rows = rows.map(|(key, value)| (Bytes::from(key), Some(Bytes::from(value))));
            state.commit(rows.into()).unwrap();
            views.push(state.view());
        }
        state.remove(&[2, 5], &[2, 9]).unwrap();
        state.flush().unwrap();
        state.files().pop().unwrap()
    }

    #[test]
    fn a_changed_bit_is_found_in_every_part_of_a_table_file() {
        let dir = tempfile::tempdir().unwrap();
        let table = table_of_a_state(&dir.path().join("state"));
        check_table(&table, dir.path()).unwrap();

        // All blocks but those with rows are in the last bytes, and none is shorter than the step.
        let whole = fs::read(&table).unwrap();
        let tail = whole.len() - 2000;
        for at in (0..tail).step_by(500).chain((tail..whole.len()).step_by(11)) {
            let mut changed = whole.clone();
            changed[at] ^= 1;
            fs::write(&table, changed).unwrap();
            let found = check_table(&table, dir.path()).map_err(|error| error.kind);
            assert_eq!(found, Err(StorageErrorKind::Damage), "byte {at} of {}", whole.len());
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "a scratch folder is left");
    }

    #[test]
    fn the_name_of_a_missing_file_decides_on_damage_and_not_that_of_its_folder() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("MANIFEST-1/my.sst/raft.log/db");
        let kind = || check_table_list(&folder).unwrap_err().kind;
        assert_eq!(kind(), StorageErrorKind::Disk);

        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join(CURRENT), "MANIFEST-000007\n").unwrap();
        assert_eq!(kind(), StorageErrorKind::Damage);
    }

    #[test]
    fn a_wrong_record_in_an_intact_block_is_damage() {
        let dir = tempfile::tempdir().unwrap();
        let db = DB::open_default(dir.path().join("db")).unwrap();
        db.put(b"key", b"no sealed record").unwrap();
        db.flush().unwrap();
        let error = check_table(&database_files(&db)[1], dir.path()).unwrap_err();
        assert_eq!(error.kind, StorageErrorKind::Damage);
        assert_eq!(error.reason, "a row: its checksum does not match");
    }
}
