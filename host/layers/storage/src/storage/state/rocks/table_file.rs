//! Makes a large commit by way of a table file.
//!
//! A batch would hold the whole commit a second time in memory, and the write buffer a third time.
//! A table file is written row by row, and RocksDB adds it to the database in one atomic step.

use std::fs;
use std::path::Path;

use rocksdb::{DB, IngestExternalFileOptions, Options, SstFileWriter};

use crate::logging::cost;
use crate::storage::record::seal_to;
use crate::types::Writes;

/// The name of the file in the folder of the database, until RocksDB has linked it.
const FILE_NAME: &str = "commit.partial";

/// Commits `writes` to the database in `folder`. They are durable when this returns.
pub(super) fn commit(
    db: &DB,
    folder: &Path,
    options: &Options,
    writes: &Writes,
) -> Result<(), rocksdb::Error> {
    // No commit may be durable before an earlier one. This also waits while merges lag behind.
    db.flush()?;

    let path = folder.join(FILE_NAME);
    let mut linking = IngestExternalFileOptions::default();
    linking.set_move_files(true);
    let committed = write(&path, options, writes)
        .and_then(|()| db.ingest_external_file_opts(&linking, vec![&path]));
    remove_leftover(folder);
    committed
}

/// Removes the file of a commit that has failed, or that a crash has interrupted.
pub(super) fn remove_leftover(folder: &Path) {
    // There is mostly none. If the disk refuses, the database's next write reports that.
    let _ = fs::remove_file(folder.join(FILE_NAME));
}

fn write(path: &Path, options: &Options, writes: &Writes) -> Result<(), rocksdb::Error> {
    let mut file = SstFileWriter::create(options);
    file.open(path)?;
    let mut record = Vec::new();
    for (key, value) in writes {
        cost("row");
        match value {
            Some(value) => {
                seal_to(&mut record, key, value);
                file.put(key, &record)?;
            }
            None => file.delete(key)?,
        }
    }
    file.finish()
}
