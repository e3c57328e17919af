//! The scrub reads the files of a running frontend, to find damage that no other read meets.
//!
//! | part | after damage |
//! |---|---|
//! | a file of the state or of the log | that database reports a failure, as after its own read |
//! | a file that only a snapshot has | the snapshot is [marked](StoredSnapshot::damage) |
//! | a text file that never changes | it is written again |
//! | the log's WAL | it is not read, but replaced by a table file |
//!
//! The fence file is left out: it has two copies, which the log keeps overwriting. All calls block.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

use rustix::fs::{Advice, fadvise};

use super::directory::{Lines, read_lines, write_lines};
use super::file_check::{check_table_list, is_table};
use super::snapshots::{StoredSnapshot, describe};
use super::{DirectoryError, DiskError, Log, Snapshots, StateDirectories, StorageErrorKind};

/// Maximum speed at which one file is read. Faster reads would delay the fsyncs of the log.
const READ_BYTES_PER_SECOND: u64 = 128 << 20;
/// The text files of a data directory that do not change while its frontend runs.
const FIXED_TEXTS: [&str; 4] = ["format", "entrant", "identity", "members"];

/// The work of the scrub since the frontend has started.
#[derive(Debug, Default)]
pub struct ScrubCounts {
    /// Number of complete rounds over all files.
    pub rounds: AtomicU64,
    /// Size of the checked files of the log, the state and the snapshots.
    pub bytes: AtomicU64,
    /// Number of times that a damaged file was found.
    pub damaged_files: AtomicU64,
}

/// One step of a round.
#[derive(Debug)]
pub enum ScrubPart {
    /// A table file of the state, or its folder for the list of these files.
    State(PathBuf),
    /// The file that names the state in force.
    StatePointer,
    /// A table file of the log, or its folder for the list of these files.
    Log(PathBuf),
    /// The WAL of the log.
    Wal,
    /// A file of a snapshot, by its number. A round must not keep a replaced snapshot on the disk.
    Snapshot(Weak<dyn StoredSnapshot>, usize),
    /// A text file, by its position among those that the scrub knows.
    Text(usize),
}

/// Checks the files in the data directory of one frontend.
pub struct Scrub {
    directory: PathBuf,
    log: Log,
    state: Arc<StateDirectories>,
    snapshots: Arc<dyn Snapshots>,
    /// The names of the text files, and their content at the start.
    texts: Vec<(&'static str, Lines)>,
}

impl Scrub {
    /// Creates the scrub of a data directory. Returns `None` if the state is not on a disk.
    pub fn new(directory: &Path, log: Log, snapshots: Arc<dyn Snapshots>) -> Option<Self> {
        let state = snapshots.state_on_disk()?;
        let content = |name: &'static str| Some((name, read_lines(directory, name).ok()??));
        let texts = FIXED_TEXTS.into_iter().filter_map(content).collect();
        Some(Self { directory: directory.to_owned(), log, state, snapshots, texts })
    }

    /// Returns the steps of a round over the files that exist now.
    pub fn parts(&self) -> Vec<ScrubPart> {
        let mut parts = vec![ScrubPart::StatePointer, ScrubPart::Wal];
        parts.extend((0..self.texts.len()).map(ScrubPart::Text));
        parts.extend(self.log.device().files().into_iter().map(ScrubPart::Log));
        let state_files = self.state.with_current(|state| state.files());
        parts.extend(state_files.into_iter().map(ScrubPart::State));
        if let Some(newest) = self.snapshots.newest() {
            let numbers = 0..newest.manifest().files.len();
            let newest = Arc::downgrade(&newest);
            parts.extend(numbers.map(|number| ScrubPart::Snapshot(newest.clone(), number)));
        }
        parts
    }

    /// Checks one part, and deals with its damage. Returns the number of bytes that were read.
    ///
    /// # Errors
    /// When the part is damaged or could not be checked. Neither needs more than a line in the log.
    pub fn check(&self, part: &ScrubPart) -> Result<u64, DiskError> {
        // A merge or an installation may remove a file during its check. So an error counts only if
        // the database still has the file afterwards.
        match part {
            ScrubPart::State(path) => match self.check_database_file(path) {
                Err(_) if !self.state.with_current(|state| state.files()).contains(path) => Ok(0),
                checked => checked.inspect_err(|error| self.report_to_state(error)),
            },
            ScrubPart::StatePointer => {
                let checked = check_text(&self.directory.join("state"), "current");
                checked.inspect_err(|error| self.report_to_state(error))
            }
            ScrubPart::Log(path) => match self.check_database_file(path) {
                Err(_) if !self.log.device().files().contains(path) => Ok(0),
                checked => checked.inspect_err(|error| self.log.report_damage(error)),
            },
            ScrubPart::Wal => {
                self.log.device().retire_wal();
                Ok(0)
            }
            ScrubPart::Snapshot(snapshot, number) => match snapshot.upgrade() {
                Some(snapshot) => check_snapshot_file(&*snapshot, *number),
                None => Ok(0),
            },
            ScrubPart::Text(number) => {
                let (name, lines) = &self.texts[*number];
                check_text(&self.directory, name).inspect_err(|_| {
                    if let Err(error) = write_lines(&self.directory, name, lines) {
                        crate::logging::warn!("cannot replace a damaged file: {error}");
                    }
                })
            }
        }
    }

    fn check_database_file(&self, path: &Path) -> Result<u64, DiskError> {
        if !is_table(path) {
            return check_table_list(path).map(|()| 0);
        }
        forget_cached(path);
        // The next start empties this folder of what a crash leaves.
        let scratch = self.directory.join("snapshots");
        Ok(describe(path, READ_BYTES_PER_SECOND, &scratch)?.size)
    }

    fn report_to_state(&self, error: &DiskError) {
        if error.kind == StorageErrorKind::Damage {
            self.state.with_current(|state| state.damaged(&error.finding()));
        }
    }
}

fn check_snapshot_file(snapshot: &dyn StoredSnapshot, number: usize) -> Result<u64, DiskError> {
    let file = &snapshot.manifest().files[number];
    let Some(path) = snapshot.folder().map(|folder| folder.join(&file.name)) else { return Ok(0) };
    // A table file with another link was checked as a part of the state. But the snapshot's
    // manifest is checked with the first file.
    let is_shared = is_table(&path) && path.metadata().is_ok_and(|facts| facts.nlink() > 1);
    if (is_shared && number > 0) || snapshot.damage().is_some() {
        return Ok(0);
    }

    forget_cached(&path);
    snapshot.verify_file(number).map(|()| file.size).map_err(|error| match snapshot.damage() {
        Some(damage) => damage.clone(),
        None => DiskError::new(StorageErrorKind::Disk, &path, error.to_string()),
    })
}

/// Fails if a file of `key=value` lines is there and damaged.
fn check_text(folder: &Path, name: &str) -> Result<u64, DiskError> {
    let Err(DirectoryError::Damaged { reason, .. }) = read_lines(folder, name) else {
        return Ok(0);
    };
    Err(DiskError::new(StorageErrorKind::Damage, folder.join(name), reason))
}

/// Drops a file from the page cache, whose intact copy would hide damage until the machine starts
/// again. The check reads the file back into the cache.
fn forget_cached(path: &Path) {
    if let Ok(file) = File::open(path) {
        // The check still finds all damage that a read would meet now.
        let _ = fadvise(&file, 0, None, Advice::DontNeed);
    }
}

#[cfg(test)]
mod tests;
