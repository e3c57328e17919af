//! A test of a module on copies of the state of a running frontend.
//!
//! ```text
//! present state ──> copy ── activate, migrate, check ──> findings
//!
//! snapshot ── catch up ──> copy A ── the log, with the active module ──> outcomes, digests, costs
//!                            │
//!                            └─ copy B ── activate, migrate ── the same commands ──> compared
//! ```
//!
//! The copies share table files with the snapshot by hard links. They are in a folder of their own,
//! which is removed after the run, or at the next start of the frontend. A run changes neither the
//! log nor the state of the frontend. It uses a thread with a lower priority, and only one run
//! is possible at a time.
//!
//! The run replays the newest entries, up to the requested number, but none from before the
//! activation of the active module: older commands were made for another module. Only the newest
//! entries have stored digests to compare with. Only the copy of the present state shows whether
//! the activation would succeed.

mod base;
mod gauge;
mod judge;
mod report;
mod run;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

pub use report::{Remark, RemarkLevel, Report};
use tokio::sync::{Semaphore, oneshot};

use crate::maintenance::MaintenanceError;
use crate::maintenance::thread::STACK_BYTES;
use crate::state_machine::{LoadError, Machine, ShadowEnd};
use crate::storage::snapshots::Snapshots;
use crate::storage::{Log, SnapshotError, StateError};
use crate::types::{ModuleDigest, ViewError};
use crate::wasm::{Fault, lower_priority};

/// Default number of entries to replay.
pub const ENTRIES_DEFAULT: u64 = 10_000;
/// Largest number of entries to replay. Higher limits are reduced to it.
pub const ENTRIES_MAX: u64 = 1_000_000;
/// The priority of a run, which equals that of the compiler: an operator waits for both. At the
/// lowest priority, a run gets under 1 % of a busy processor, and a swap under load times out.
const NICENESS: i32 = 5;
/// The number of times that a run begins again because its entries were purged from the log.
const RESTARTS_MAX: usize = 3;

/// Starts the shadow runs of one frontend. Cheap to clone.
#[derive(Clone)]
pub struct Shadows {
    parts: Parts,
    turn: Arc<Semaphore>,
}

/// The parts of the frontend that a run reads.
#[derive(Clone)]
struct Parts {
    machine: Machine,
    log: Log,
    snapshots: Arc<dyn Snapshots>,
    /// The folder for the copies. It exists only during a run.
    folder: PathBuf,
    /// The folder of compiled modules.
    modules: PathBuf,
}

/// The reason why a module could not be tested.
#[derive(Debug, thiserror::Error)]
pub enum ShadowError {
    /// Another module is being tested.
    #[error(
        "this frontend is checking another module, and can check only one at a time; try again \
         later"
    )]
    Busy,
    /// The caller no longer waits for the result.
    #[error("the check was interrupted; nothing was changed")]
    Stopped,
    /// The time limit was reached.
    #[error(
        "the check exceeded the time limit of the statement; raise query_timeout or --timeout, \
         lower LIMIT, or shorten the replay with ALTER SYSTEM CREATE IMAGE"
    )]
    Deadline,
    /// The frontend has applied nothing yet.
    #[error(
        "this frontend has not applied any log entry yet, so it has no state to check the module on"
    )]
    Nothing,
    /// The log was purged during the run.
    #[error("LSN {0} was purged from the log during the check; try again")]
    Purged(u64),
    /// The module could not be activated on the copy, or not continue there.
    #[error("the module was refused on a copy of the state: {0}")]
    Refused(String),
    /// The thread panicked.
    #[error("a bug in this frontend ended the check")]
    Defect,
    /// The module cannot be loaded.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// A maintenance function failed.
    #[error(transparent)]
    Maintenance(#[from] MaintenanceError),
    /// The module runtime failed.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl From<ViewError> for ShadowError {
    fn from(error: ViewError) -> Self {
        Self::Maintenance(error.into())
    }
}

impl From<StateError> for ShadowError {
    fn from(error: StateError) -> Self {
        Self::Maintenance(error.into())
    }
}

impl From<SnapshotError> for ShadowError {
    fn from(error: SnapshotError) -> Self {
        Self::Maintenance(error.into())
    }
}

impl From<ShadowEnd> for ShadowError {
    fn from(end: ShadowEnd) -> Self {
        match end {
            ShadowEnd::Refused(message) => Self::Refused(message),
            ShadowEnd::Stopped => Self::Stopped,
            ShadowEnd::Fault(fault) => Self::Fault(fault),
            ShadowEnd::State(error) => error.into(),
        }
    }
}

/// The parameters of a run.
#[derive(Debug, Clone, Copy)]
pub struct ShadowOptions {
    /// The digest of the installed module to test.
    pub module: ModuleDigest,
    /// Tests the module beside the default one, instead of in its place.
    pub beside: bool,
    /// The largest number of entries to replay.
    pub entries: u64,
    /// The time at which the run is stopped.
    pub deadline: Instant,
}

/// The limits of a run.
#[derive(Clone)]
struct Bounds {
    deadline: Instant,
    stop: Arc<AtomicBool>,
}

impl Bounds {
    /// Returns whether the run may continue.
    fn goes_on(&self) -> bool {
        !self.stop.load(Ordering::Relaxed) && Instant::now() < self.deadline
    }

    fn check(&self) -> Result<(), ShadowError> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(ShadowError::Stopped);
        }
        if Instant::now() >= self.deadline { Err(ShadowError::Deadline) } else { Ok(()) }
    }
}

/// A run in progress. Dropping it stops the run, which then removes its files.
pub struct ShadowRun {
    done: oneshot::Receiver<Result<Report, ShadowError>>,
    stop: Arc<AtomicBool>,
}

impl Drop for ShadowRun {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

impl ShadowRun {
    /// Waits for the result.
    ///
    /// # Errors
    /// If the module could not be tested. Problems of the module are in the report instead.
    pub async fn report(mut self) -> Result<Report, ShadowError> {
        (&mut self.done).await.unwrap_or(Err(ShadowError::Defect))
    }
}

impl Shadows {
    /// Prepares shadow runs, without starting one. A run stores its copies of the state in `folder`
    /// and compiled modules in `modules`. Removes copies that an earlier process left.
    pub fn new(
        machine: Machine,
        log: Log,
        snapshots: Arc<dyn Snapshots>,
        folder: &Path,
        modules: &Path,
    ) -> Self {
        if folder.exists()
            && let Err(error) = std::fs::remove_dir_all(folder)
        {
            crate::logging::warn!("cannot remove {}: {error}", folder.display());
        }
        let (folder, modules) = (folder.to_owned(), modules.to_owned());
        let parts = Parts { machine, log, snapshots, folder, modules };
        Self { parts, turn: Arc::new(Semaphore::new(1)) }
    }

    /// Begins to test a module.
    ///
    /// # Errors
    /// If another module is being tested, or the system cannot start a thread.
    pub fn begin(&self, options: ShadowOptions) -> Result<ShadowRun, ShadowError> {
        let turn = Arc::clone(&self.turn).try_acquire_owned().map_err(|_| ShadowError::Busy)?;
        let (sender, done) = oneshot::channel();
        let stop = Arc::new(AtomicBool::new(false));
        let bounds = Bounds { deadline: options.deadline, stop: Arc::clone(&stop) };
        let parts = self.parts.clone();
        let work = move || {
            lower_priority(NICENESS);
            let done = restart_after_purges(|| parts.run_in_place(options, bounds.clone()));
            // The caller may begin the next run as soon as it has the result.
            drop(turn);
            // The receiver is gone if the caller has stopped the run.
            let _ = sender.send(done);
        };
        let thread = std::thread::Builder::new().name("shadow".to_owned()).stack_size(STACK_BYTES);
        thread.spawn(work).map_err(MaintenanceError::Thread)?;
        Ok(ShadowRun { done, stop })
    }
}

/// Repeats a run that has lost its entries. A frontend with a tight disk purges even pinned
/// entries, but only after a new snapshot, from which the next run starts.
fn restart_after_purges(
    mut run: impl FnMut() -> Result<Report, ShadowError>,
) -> Result<Report, ShadowError> {
    for _ in 0..RESTARTS_MAX {
        match run() {
            Err(ShadowError::Purged(lsn)) => {
                crate::logging::info!("the check of a module begins again: LSN {lsn} was purged");
            }
            done => return done,
        }
    }
    run()
}

impl Parts {
    /// Runs with an empty folder and removes it before the next run can begin.
    fn run_in_place(&self, options: ShadowOptions, bounds: Bounds) -> Result<Report, ShadowError> {
        let failed = |source| MaintenanceError::Unwritable { path: self.folder.clone(), source };
        if self.folder.exists() {
            std::fs::remove_dir_all(&self.folder).map_err(failed)?;
        }
        std::fs::create_dir(&self.folder).map_err(failed)?;
        let done = run::run(self, options, bounds);
        if let Err(error) = std::fs::remove_dir_all(&self.folder) {
            crate::logging::warn!("cannot remove {}: {error}", self.folder.display());
        }
        done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run_after(errors: impl IntoIterator<Item = ShadowError>) -> Result<Report, ShadowError> {
        let mut errors = errors.into_iter();
        restart_after_purges(|| errors.next().map_or_else(|| Ok(Report::default()), Err))
    }

    #[test]
    fn a_run_begins_again_after_a_few_purges_and_after_no_other_error() {
        let purges = |count| (0..).map(ShadowError::Purged).take(count);
        assert!(run_after(purges(RESTARTS_MAX)).is_ok());
        assert!(matches!(run_after(purges(RESTARTS_MAX + 1)), Err(ShadowError::Purged(_))));
        assert!(matches!(run_after([ShadowError::Deadline]), Err(ShadowError::Deadline)));
    }
}
