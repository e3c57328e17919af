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
//!
//! RocksDB takes no write after the disk has refused one of its flushes or merges, and views keep
//! the database from being opened again. So a *successor* replaces that database in the same way:
//! it links the flushed files, and copies the [unflushed changes](UnflushedChanges).

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

use crate::faults::crash_point;
use crate::storage::directory::{DirectoryError, Lines, read_lines, write_lines};
use crate::storage::disk_error::is_lack_of_room;
use crate::storage::folder::{names, remove};
use crate::storage::lack_of_room::RoomMaker;
use crate::storage::state::rocks::{Failures, note};
use crate::storage::state::unflushed::{KeyChange, UnflushedChanges};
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
    current: ArcSwap<RocksState>,
    /// The first failure of any of the databases.
    failure: Arc<Failures>,
    /// The highest number that was in force. Commits and flushes share this lock, and a
    /// replacement of the database takes it alone.
    highest_number: RwLock<u64>,
    unflushed: Mutex<UnflushedChanges>,
    room_maker: RoomMaker,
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
        let current = ArcSwap::from_pointee(state);
        let generations = Self {
            path: path.to_owned(),
            options,
            current,
            failure,
            highest_number: RwLock::new(number),
            unflushed: Mutex::default(),
            room_maker: RoomMaker::default(),
        };
        if !path.join(CURRENT).exists() {
            generations.point_at(number)?;
        }
        Ok(generations)
    }

    /// Opens the state in force for reading, if that is possible. Changes no file.
    pub fn peek(path: &Path) -> Option<RocksState> {
        let number = read_lines(path, CURRENT).ok()??.number(NUMBER)?;
        RocksState::open_read_only(&path.join(name(number)), PEEK).ok()
    }

    /// Returns a channel with the first failure of any of the databases. The frontend must then
    /// stop.
    pub fn failure(&self) -> watch::Receiver<Option<StateError>> {
        self.failure.subscribe()
    }

    /// Sets the function that is called whenever the disk refuses a write for lack of room. Only
    /// with such a function is the write repeated. Call this before the first commit.
    pub fn on_lack_of_room(&self, make_room: impl Fn() + Send + Sync + 'static) {
        assert_eq!(self.written_bytes(), 0, "a successor would lack the earlier commits");
        self.room_maker.set(make_room);
    }

    /// Sets the memory for rows that were read lately, in bytes, also for each later database.
    pub fn limit_row_cache(&self, bytes: usize) {
        self.current.load().row_cache().limit_to(bytes);
    }

    /// Lets a database take the place of the present one, with a row cache of the same size.
    fn put_in_force(&self, state: RocksState) {
        state.row_cache().limit_to(self.current.load().row_cache().bytes_max());
        self.current.swap(Arc::new(state)).retire();
    }

    /// Calls `read` with the state in force, which stays open until `read` returns.
    pub(in crate::storage) fn with_current<T>(&self, read: impl FnOnce(&RocksState) -> T) -> T {
        read(&self.current.load_full())
    }

    /// Creates an empty folder for the next state.
    pub(in crate::storage) fn stage(&self) -> Result<Staged, StateError> {
        let number = *self.highest_number.read() + 1;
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
        let mut highest_number = self.highest_number.write();
        self.point_at(staged.number)?;
        crash_point("install-committed");
        *highest_number = staged.number.max(*highest_number);
        *self.unflushed.lock() = UnflushedChanges::default();
        self.put_in_force(state);
        Ok(())
    }

    /// Replaces the database in force by a successor, if the disk has refused one of its writes.
    fn replace_refused(&self) -> Result<(), StateError> {
        let mut highest_number = self.highest_number.write();
        let predecessor = self.current.load_full();
        let Err(refusal) = predecessor.ensure_unrefused() else { return Ok(()) };
        let changes = self.unflushed.lock().catch_up().ok_or(refusal)?;

        // An installation may be under way in the folder with the next number.
        let number = *highest_number + 2;
        let path = self.path.join(name(number));
        remove(&path).map_err(|error| DiskError::from_io(&path, &error))?;
        predecessor.link_flushed(&path)?;
        let successor = RocksState::open(&path, self.options)?;
        let successor = successor.reporting_with(Arc::clone(&self.failure));
        successor.catch_up(&predecessor, &changes)?;

        // After a failure `current` may name the new folder, which no later attempt may remove.
        *highest_number = number;
        self.point_at(number)?;
        self.put_in_force(successor);
        Ok(())
    }

    /// Makes a commit by `attempt`, and repeats that while the disk lacks room. A commit cannot be
    /// left out, so the frontend must stop if the last attempt fails.
    fn commit_patiently(
        &self,
        mut attempt: impl FnMut(&RocksState) -> Result<(), StateError>,
    ) -> Result<(), StateError> {
        let mut attempt_in_force = || {
            let _stays_in_force = self.highest_number.read();
            self.with_current(&mut attempt)
        };
        let Err(StateError(error)) = attempt_in_force() else { return Ok(()) };

        let repeated = self.room_maker.repeat(Err(error), || {
            self.replace_refused().and_then(|()| attempt_in_force()).map_err(|error| error.0)
        });
        repeated.map_err(|error| note(&self.failure, error))
    }

    /// Lists changes after their commit. A flush that begins later then surely has them.
    fn list_unflushed(&self, changes: impl IntoIterator<Item = KeyChange>) {
        if self.room_maker.is_set() {
            self.unflushed.lock().extend(changes);
        }
    }

    fn flush_in_force(&self) -> Result<(), StateError> {
        let _stays_in_force = self.highest_number.read();
        let covered = self.unflushed.lock().next_number();
        self.with_current(StateStore::flush)?;
        self.unflushed.lock().mark_durable(covered);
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
        DirectoryError::Unwritable { source, .. } if is_lack_of_room(source) => {
            (StorageErrorKind::Full, source.to_string())
        }
        _ => (StorageErrorKind::Disk, error.to_string()),
    };
    DiskError::new(kind, path.join(CURRENT), reason).into()
}

impl StateStore for StateDirectories {
    fn view(&self) -> Arc<dyn View> {
        self.current.load().view()
    }

    fn commit(&self, mut writes: Writes) -> Result<(), StateError> {
        self.commit_patiently(|state| {
            state.write(&writes)?;
            self.list_unflushed(std::mem::take(&mut writes).into_keys().map(KeyChange::Written));
            Ok(())
        })
    }

    fn remove(&self, low: &[u8], high: &[u8]) -> Result<(), StateError> {
        if low >= high {
            return Ok(());
        }
        self.commit_patiently(|state| {
            state.remove(low, high)?;
            let range = [low, high].map(Bytes::copy_from_slice);
            self.list_unflushed([KeyChange::Removed(Box::new(range))]);
            Ok(())
        })
    }

    /// A flush that finds no room stops no frontend, because the log has the same changes. The
    /// flush is repeated only once: each attempt takes the last room for a moment.
    fn flush(&self) -> Result<(), StateError> {
        match self.flush_in_force() {
            Err(StateError(error)) if self.room_maker.answer(&error) => {
                self.replace_refused()?;
                self.flush_in_force()
            }
            result => result,
        }
    }

    fn compact(&self, from: &[u8]) -> Option<Vec<u8>> {
        self.current.load_full().compact(from)
    }

    fn backlog_room_bytes(&self) -> u64 {
        self.current.load_full().backlog_room_bytes()
    }

    fn written_bytes(&self) -> u64 {
        self.current.load_full().written_bytes()
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), StateError> {
        self.with_current(|state| state.checkpoint(dir))
    }
}
