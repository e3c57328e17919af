//! A copy of a data directory, and a second state to which its log can be applied again.
//!
//! The second state starts from the newest usable snapshot, or empty if the log still has its first
//! entry. The state in the copy is that of the frontend, for comparison.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tempfile::TempDir;

use crate::maintenance::error::MaintenanceError;
use crate::maintenance::recovery::survey::{DirectoryAtRest, STATE_OPTIONS};
use crate::maintenance::thread::run_on_apply_thread;
use crate::state_machine::{Applier, Machine, StateSummary, read_mark};
use crate::storage::directory::REPLAY_PREFIX;
use crate::storage::snapshots::{self, Stored, create_state};
use crate::storage::{
    DataDirectory, HeldDirectory, Log, LogError, RocksState, StateDirectories, StateStore,
};
use crate::types::{Entry, LogId, Lsn, StateDigest, View};
use crate::wasm::{Codegen, Runtime, RuntimeOptions};

/// Number of entries that are applied in one call.
const RUN_ENTRIES: usize = 512;

/// The data directory to replay, and how to replay it.
#[derive(Debug, Clone, Default)]
pub struct ReplayOptions {
    /// The data directory. Its frontend must be stopped.
    pub meta_dir: PathBuf,
    /// The folder for the temporary copy. By default, the copy is made on the disk of the data
    /// directory, or in the system's folder for temporary files if that is not writable.
    pub work_dir: Option<PathBuf>,
    /// The code generator for modules.
    pub codegen: Codegen,
    /// Another thread sets this to interrupt the replay.
    pub stop: Arc<AtomicBool>,
}

/// The state from which a replay starts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Base {
    /// The empty state. The log has all entries from the first one on.
    #[default]
    Empty,
    /// A snapshot, with its last entry and the digest in its manifest.
    Snapshot(LogId, StateDigest),
}

impl Base {
    /// Returns the first LSN to apply to this state.
    pub fn next(&self) -> u64 {
        match self {
            Self::Empty => 0,
            Self::Snapshot(last, _) => last.index + 1,
        }
    }
}

/// The copy of a data directory, with the state for the replay.
pub(in crate::maintenance) struct ReplaySandbox {
    pub copy: DirectoryAtRest,
    /// The state of the frontend.
    pub stored: StateSummary,
    /// For each damaged snapshot in the data directory, its path and the kind of damage, for the
    /// operator.
    pub damaged: Vec<String>,
    pub base: Base,
    replayed: Arc<RocksState>,
    codegen: Codegen,
    stop: Arc<AtomicBool>,
}

/// Runs `work` on a copy of a data directory, on a thread with the stack size that modules need.
///
/// The replay starts from the newest base that precedes LSN `before`. Without `before`, it starts
/// from the newest base that precedes the last applied entry.
pub(in crate::maintenance) fn in_sandbox<T: Send>(
    options: &ReplayOptions,
    before: Option<u64>,
    work: impl FnOnce(&ReplaySandbox) -> Result<T, MaintenanceError> + Send,
) -> Result<T, MaintenanceError> {
    let path = &options.meta_dir;
    if !path.join("format").exists() {
        return Err(MaintenanceError::NoDirectory(path.clone()));
    }
    let held = HeldDirectory::hold(path)?;
    let place = place(options)?;
    let copy = place.path().join("copy");
    held.copy_to(&copy)?;
    drop(held);
    let staged = || {
        let sandbox = ReplaySandbox::open(&copy, place.path(), options, before)?;
        work(&sandbox).map_err(|error| cause(&sandbox.copy.state, error))
    };
    run_on_apply_thread(staged).map_err(|error| error.of_copy(&copy, path))
}

/// Creates a folder for the copy, which is removed on drop. It is in `work_dir` if that is set.
/// Otherwise it is on the disk of the data directory, where files can be shared by hard links: next
/// to it, or in it if it is a mount point or its parent is not writable. The last choice is the
/// system's folder for temporary files.
fn place(options: &ReplayOptions) -> Result<TempDir, MaintenanceError> {
    let make = |at: &Path| tempfile::Builder::new().prefix(REPLAY_PREFIX).tempdir_in(at);
    let made = match &options.work_dir {
        Some(work_dir) => make(work_dir).map_err(|source| (work_dir.clone(), source)),
        None => {
            let whole = options.meta_dir.canonicalize().unwrap_or_default();
            let disk = |path: &Path| path.metadata().ok().map(|found| found.dev());
            let mut near: Vec<_> = whole.parent().into_iter().chain([whole.as_path()]).collect();
            near.sort_by_key(|place| disk(place) != disk(&whole));
            let elsewhere = std::env::temp_dir();
            let fallback = || make(&elsewhere).map_err(|source| (elsewhere.clone(), source));
            near.into_iter().find_map(|place| make(place).ok()).map_or_else(fallback, Ok)
        }
    };
    made.map_err(|(path, source)| MaintenanceError::NoPlace { path, source })
}

impl ReplaySandbox {
    fn open(
        copy: &Path,
        place: &Path,
        options: &ReplayOptions,
        before: Option<u64>,
    ) -> Result<Self, MaintenanceError> {
        let directory = DataDirectory::open(copy)?;
        if directory.identity()?.is_none() {
            return Err(MaintenanceError::NoCluster(copy.to_owned()));
        }
        let ground = DirectoryAtRest::open(directory)?;
        let stored = ground.summary().map_err(|error| cause(&ground.state, error))?;
        let applied = stored.log_id.ok_or(MaintenanceError::Nothing)?;
        let (found, unusable) = snapshots::stored(&ground.directory.snapshots(), Some(&applied))?;
        let damaged: Vec<_> = unusable.iter().map(ToString::to_string).collect();
        let place = place.join("replayed");
        let restore_base =
            |before| restore_base(&ground.log, &found, before, &place, damaged.clone());
        let (base, damaged) = match before {
            Some(before) => restore_base(before)?,
            // Prefer a base that leaves entries to replay. If only the last applied entry has a
            // snapshot, the rows can still be compared.
            None => restore_base(applied.index).or_else(|_| restore_base(applied.index + 1))?,
        };
        let replayed = Arc::new(RocksState::open(&place, STATE_OPTIONS)?);
        let (codegen, stop) = (options.codegen, Arc::clone(&options.stop));
        // Messages must name the data directory, not its copy.
        let (from, to) = (copy.display().to_string(), options.meta_dir.display().to_string());
        let damaged = damaged.iter().map(|text| text.replace(&from, &to)).collect();
        Ok(Self { copy: ground, stored, damaged, base, replayed, codegen, stop })
    }

    /// Returns the LSN of the last entry that the frontend has applied.
    pub fn applied(&self) -> u64 {
        self.stored.log_id.map_or(0, |id| id.index)
    }

    /// Opens a state machine on the base, before anything is replayed.
    pub fn machine(&self) -> Result<(Machine, Applier), MaintenanceError> {
        let options = RuntimeOptions { read_slots: 1 };
        let runtime = Runtime::with_codegen(options, self.codegen)
            .map_err(MaintenanceError::Runtime)?
            .with_artefact_directory(&self.copy.directory.modules());
        let (machine, applier) = Machine::open(Arc::clone(&self.replayed) as _, runtime)?;
        if let Base::Snapshot(last, digest) = self.base {
            check_base(&*self.replayed.view(), last, digest)?;
        }
        Ok((machine, applier))
    }

    /// Returns a summary of the replayed state.
    pub fn standing(&self) -> Result<StateSummary, MaintenanceError> {
        Ok(StateSummary::read(self.replayed.view())?)
    }

    /// Passes the entries after the base to `each`, up to and including LSN `to`, at most
    /// `RUN_ENTRIES` per call.
    pub fn each_run(
        &self,
        to: u64,
        mut each: impl FnMut(&[Entry]) -> Result<(), MaintenanceError>,
    ) -> Result<(), MaintenanceError> {
        // The reason to stop reading: all entries were read, or `each` has failed.
        enum End {
            Done,
            Failed(MaintenanceError),
        }
        impl From<LogError> for End {
            fn from(error: LogError) -> Self {
                Self::Failed(error.into())
            }
        }
        let read = self.copy.log.each_portion(self.base.next(), |entries| {
            for run in entries.chunks(RUN_ENTRIES) {
                if self.stop.load(Ordering::Relaxed) {
                    return Err(End::Failed(MaintenanceError::Interrupted));
                }
                let wanted = run.iter().take_while(|entry| entry.log_id.index <= to).count();
                each(&run[..wanted]).map_err(End::Failed)?;
                if wanted < run.len() {
                    return Err(End::Done);
                }
            }
            Ok(())
        });
        match read {
            Ok(()) | Err(End::Done) => Ok(()),
            Err(End::Failed(error)) => Err(error),
        }
    }
}

/// Checks that a state which was created from a snapshot has the digest of its manifest.
pub(in crate::maintenance) fn check_base(
    state: &dyn View,
    last: LogId,
    wanted: StateDigest,
) -> Result<(), MaintenanceError> {
    let mark = read_mark(state)?;
    if mark.last != Some(last) || mark.digest != wanted {
        let (lsn, found) = (Lsn(last.index), mark.digest);
        return Err(MaintenanceError::Base { lsn, found, wanted });
    }
    Ok(())
}

fn cause(state: &StateDirectories, error: MaintenanceError) -> MaintenanceError {
    let failure = state.failure().borrow().clone();
    match (&error, failure) {
        (MaintenanceError::View(_) | MaintenanceError::Open(_), Some(failure)) => failure.into(),
        _ => error,
    }
}

/// Copies the newest base before LSN `before` to `place`. Returns it with descriptions of damage.
fn restore_base(
    log: &Log,
    found: &Stored,
    before: u64,
    place: &Path,
    mut damaged: Vec<String>,
) -> Result<(Base, Vec<String>), MaintenanceError> {
    let first = log.positions().purged.map_or(0, |purged| purged.index + 1);
    let mut earliest = (first == 0).then_some(0);
    let mut intact = Vec::new();
    for snapshot in found {
        match snapshot.verify() {
            Ok(()) => intact.push(snapshot),
            Err(error) => damaged.push(error.to_string()),
        }
    }
    for snapshot in intact {
        let manifest = snapshot.manifest();
        let next = manifest.last.index + 1;
        if next < first {
            continue;
        }
        if next <= before {
            create_state(&**snapshot, place)?;
            return Ok((Base::Snapshot(manifest.last, manifest.digest), damaged));
        }
        earliest = Some(earliest.map_or(next, |known| known.min(next)));
    }
    match earliest {
        Some(0) => Ok((Base::Empty, damaged)),
        earliest => Err(MaintenanceError::NotReached {
            wanted: Lsn(before),
            first: Lsn(first),
            earliest: earliest.map(Lsn),
            damaged: damaged.join("; "),
        }),
    }
}
