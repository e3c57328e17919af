//! The state in numbered folders. One of them is in force: it has the state that the frontend uses.
//!
//! ```text
//! current    number of the state in force; replacing it atomically commits an installation
//! gen-<n>/   a state database
//! ```
//!
//! To install a snapshot, a new state is created from it in the next folder, and then put in force.
//! After a crash either the old or the new state is in force, and opening removes the other one.
//! Views of the old state keep its database open. Dropping the last view removes its folder.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::watch;

use crate::faults::crash_point;
use crate::storage::directory::{DirectoryError, Lines, read_lines, write_lines};
use crate::storage::folder::{names, remove};
use crate::storage::state::rocks::Failures;
use crate::storage::state::{RocksState, RocksStateOptions, StateError, StateStore};
use crate::storage::{DiskError, StorageErrorKind, sync_directory};
use crate::types::{View, Writes};

/// The file with the number of the state in force, and the key of that number.
const CURRENT: &str = "current";
const NUMBER: &str = "number";
const PREFIX: &str = "gen-";
/// Number of the first state.
const FIRST: u64 = 1;
/// Options for a state of which only a few rows are read.
const PEEK: RocksStateOptions = RocksStateOptions::with_block_cache(1 << 20);

/// A state store whose database can be replaced while it is read.
pub struct StateDirectories {
    path: PathBuf,
    options: RocksStateOptions,
    current: ArcSwap<Numbered>,
    /// The first failure of any of the databases.
    failure: Arc<Failures>,
}

struct Numbered {
    number: u64,
    state: RocksState,
}

/// An empty folder for the next state.
pub(in crate::storage) struct Staged {
    number: u64,
    path: PathBuf,
}

impl Staged {
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl StateDirectories {
    /// Opens the state in force. Creates an empty state if there is none. Removes all other states,
    /// which an unfinished installation or a crash has left.
    ///
    /// # Errors
    /// When the file `current` is damaged, or the state that it names is missing or cannot be
    /// opened.
    pub fn open(path: &Path, options: RocksStateOptions) -> Result<Self, StateError> {
        let failed = |error: std::io::Error| DiskError::from_io(path, &error);
        let failure = Arc::new(Failures::new(None));
        fs::create_dir_all(path).map_err(failed)?;
        let damaged =
            |reason: &str| DiskError::new(StorageErrorKind::Damage, path.join(CURRENT), reason);
        let found: Vec<_> =
            names(path).map_err(failed)?.into_iter().filter(|n| n.starts_with(PREFIX)).collect();
        let number = match read_lines(path, CURRENT).map_err(|error| pointer(path, &error))? {
            Some(lines) => {
                let number =
                    lines.number(NUMBER).ok_or_else(|| damaged("it contains no number"))?;
                // If there is no state folder at all, an operator has removed a damaged state, so
                // that it is rebuilt.
                if !found.is_empty() && !found.contains(&name(number)) {
                    return Err(damaged(&format!("{} is not there", name(number))).into());
                }
                number
            }
            // A crash during the creation of the first state leaves that state without `current`.
            None if found.iter().all(|found| *found == name(FIRST)) => FIRST,
            None => return Err(damaged("it is missing").into()),
        };
        for other in found.iter().filter(|found| **found != name(number)) {
            remove(&path.join(other)).map_err(failed)?;
        }
        let state = RocksState::open(&path.join(name(number)), options)?;
        let state = state.reporting_with(Arc::clone(&failure));
        sync_directory(path).map_err(failed)?;
        let current = ArcSwap::from_pointee(Numbered { number, state });
        let generations = Self { path: path.to_owned(), options, current, failure };
        if !path.join(CURRENT).exists() {
            generations.point_at(number)?;
        }
        Ok(generations)
    }

    /// Opens the state in force for reading, if that is possible. Changes no file.
    #[doc(hidden)]
    pub fn peek(path: &Path) -> Option<RocksState> {
        let number = read_lines(path, CURRENT).ok()??.number(NUMBER)?;
        RocksState::open_read_only(&path.join(name(number)), PEEK).ok()
    }

    /// Returns a channel with the first failure of any of the databases. The frontend must then
    /// stop.
    pub fn failure(&self) -> watch::Receiver<Option<StateError>> {
        self.failure.subscribe()
    }

    /// Calls `read` with the state in force, which stays open until `read` returns.
    pub(in crate::storage) fn with_current<T>(&self, read: impl FnOnce(&RocksState) -> T) -> T {
        read(&self.current.load_full().state)
    }

    /// Creates an empty folder for the next state.
    pub(in crate::storage) fn stage(&self) -> Result<Staged, StateError> {
        let number = self.current.load().number + 1;
        let path = self.path.join(name(number));
        remove(&path)
            .and_then(|()| fs::create_dir(&path))
            .and_then(|()| sync_directory(&self.path))
            .map_err(|error| DiskError::from_io(&path, &error))?;
        Ok(Staged { number, path })
    }

    /// Opens the state in a folder that [`stage`](Self::stage) has created.
    pub(in crate::storage) fn open_staged(
        &self,
        staged: &Staged,
    ) -> Result<RocksState, StateError> {
        let state = RocksState::open(staged.path(), self.options)?;
        Ok(state.reporting_with(Arc::clone(&self.failure)))
    }

    /// Replaces the state in force by `state`, which is in the folder `staged`. The new state must
    /// be complete and durable, and the caller must prevent commits during the call. After an error
    /// it is unknown which of the two states a restart uses.
    pub(in crate::storage) fn adopt(
        &self,
        staged: Staged,
        state: RocksState,
    ) -> Result<(), StateError> {
        self.point_at(staged.number)?;
        crash_point("install-committed");
        let old = self.current.swap(Arc::new(Numbered { number: staged.number, state }));
        old.state.retire();
        Ok(())
    }

    fn point_at(&self, number: u64) -> Result<(), StateError> {
        let lines = Lines::new([(NUMBER, number.to_string())]);
        write_lines(&self.path, CURRENT, &lines).map_err(|error| pointer(&self.path, &error))
    }
}

fn name(number: u64) -> String {
    format!("{PREFIX}{number}")
}

/// Converts an error of the file `current`.
fn pointer(path: &Path, error: &DirectoryError) -> StateError {
    let (kind, reason) = match error {
        DirectoryError::Damaged { reason, .. } => (StorageErrorKind::Damage, reason.clone()),
        _ => (StorageErrorKind::Disk, error.to_string()),
    };
    DiskError::new(kind, path.join(CURRENT), reason).into()
}

impl StateStore for StateDirectories {
    fn view(&self) -> Arc<dyn View> {
        self.current.load().state.view()
    }

    fn commit(&self, writes: Writes) -> Result<(), StateError> {
        self.current.load().state.commit(writes)
    }

    fn remove(&self, low: &[u8], high: &[u8]) -> Result<(), StateError> {
        self.with_current(|state| state.remove(low, high))
    }

    fn flush(&self) -> Result<(), StateError> {
        self.with_current(StateStore::flush)
    }

    fn compact(&self, from: &[u8]) -> Option<Vec<u8>> {
        self.current.load_full().state.compact(from)
    }

    fn backlog_room_bytes(&self) -> u64 {
        self.current.load_full().state.backlog_room_bytes()
    }

    fn written_bytes(&self) -> u64 {
        self.current.load_full().state.written_bytes()
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), StateError> {
        self.with_current(|state| state.checkpoint(dir))
    }
}
