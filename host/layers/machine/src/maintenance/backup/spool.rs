//! Lets RocksDB read the state in a backup while the backup streams by.
//!
//! The checksums of a backup show only that its files are as they were saved. Release 0.6.0 also
//! saved files that were damaged already. Each table file is therefore written to a temporary
//! folder, checked and deleted, so the folder needs room for only one of them.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use tempfile::TempDir;

use crate::maintenance::backup::layout::Chunk;
use crate::storage::DiskError;
use crate::storage::file_check::{check_table, check_table_list, is_table, scratch_folder};
use crate::storage::snapshots::SnapshotFile;

/// The temporary folder for the files of one backup.
pub(super) struct Spool(TempDir);

impl Spool {
    /// Creates the folder in `near`, or else in the system's folder for temporary files.
    pub fn new(near: &Path) -> Result<Self, DiskError> {
        let elsewhere = std::env::temp_dir();
        let folder = scratch_folder(near).or_else(|_| scratch_folder(&elsewhere));
        folder.map(Self).map_err(|error| DiskError::from_io(&elsewhere, &error))
    }

    /// Takes the next part of a file. Checks a table file after its last part.
    pub fn add(&self, file: &SnapshotFile, chunk: &Chunk) -> Result<(), DiskError> {
        let path = self.0.path().join(&file.name);
        let failed = |error: io::Error| DiskError::from_io(&path, &error);
        let copy = File::options().create(true).append(true).open(&path);
        copy.and_then(|mut copy| copy.write_all(&chunk.bytes)).map_err(failed)?;

        if is_table(&path) && chunk.offset + chunk.bytes.len() as u64 == file.size {
            check_table(&path, self.0.path())?;
            fs::remove_file(&path).map_err(failed)?;
        }
        Ok(())
    }

    /// Checks the files that list the table files.
    pub fn finish(&self) -> Result<(), DiskError> {
        check_table_list(self.0.path())
    }
}
