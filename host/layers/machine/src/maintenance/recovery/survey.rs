//! A description of one data directory.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::maintenance::catch_up::catch_up;
use crate::maintenance::error::{MaintenanceError, show};
use crate::state_machine::{CrashMarker, StateSummary};
use crate::storage::{
    DataDirectory, Identity, Log, LogOptions, RocksLogDevice, RocksStateOptions, StateDirectories,
    StateStore, snapshots,
};
use crate::types::{FrontendKind, LogId, Lsn, Pages, Range, StateDigest, View, ViewError, Vote};
use crate::wasm::{Fault, Runtime, RuntimeOptions};

/// Options for a state that is read only once.
pub(in crate::maintenance) const STATE_OPTIONS: RocksStateOptions =
    RocksStateOptions::with_block_cache(32 << 20);
/// Limits for one page of rows when a state is checked.
const PAGE_ROWS: usize = 4096;
const PAGE_BYTES: usize = 4 << 20;

/// The identity of a data directory and the positions of its log and state.
#[derive(Debug, Clone)]
pub struct Survey {
    /// The path of the directory.
    pub path: PathBuf,
    /// The identity of its frontend.
    pub identity: Identity,
    /// The kind of its frontend according to the state. If the state does not list the frontend,
    /// the kind with which it joined.
    pub kind: FrontendKind,
    /// The vote of its frontend.
    pub vote: Option<Vote>,
    /// The last entry of the log.
    pub last: Option<LogId>,
    /// The last entry that is known to be committed. Later ones may be committed too.
    pub committed: Option<LogId>,
    /// The first LSN in the log.
    pub first: u64,
    /// The last entry that the state has applied.
    pub applied: Option<LogId>,
    /// The state digest after that entry.
    pub digest: StateDigest,
}

/// The open databases of a data directory at rest, and its lock.
pub(in crate::maintenance) struct DirectoryAtRest {
    pub log: Log,
    pub state: Arc<StateDirectories>,
    /// Declared last, so that the lock is released after the databases are closed.
    pub directory: DataDirectory,
}

impl DirectoryAtRest {
    pub fn open(directory: DataDirectory) -> Result<Self, MaintenanceError> {
        let device = RocksLogDevice::open(&directory.log(), &directory.fence())?;
        let log = Log::open(device, LogOptions::default())?;
        let state = Arc::new(StateDirectories::open(&directory.state(), STATE_OPTIONS)?);
        Ok(Self { log, state, directory })
    }

    /// Creates a runtime that keeps compiled modules in this directory.
    pub fn runtime(&self) -> Result<Runtime, MaintenanceError> {
        let runtime = Runtime::new(RuntimeOptions { read_slots: 1 });
        let runtime = runtime.map_err(MaintenanceError::Runtime)?;
        Ok(runtime.with_artefact_directory(&self.directory.modules()))
    }

    /// Summarises the state. Fails if the state has applied entries that the log does not have.
    pub fn summary(&self) -> Result<StateSummary, MaintenanceError> {
        let summary = StateSummary::read(self.state.view())?;
        let last = self.log.positions().last;
        if summary.log_id > last {
            let path = self.directory.path().to_owned();
            let (applied, last) = (show(summary.log_id), show(last));
            return Err(MaintenanceError::StateAhead { path, applied, last });
        }
        Ok(summary)
    }
}

/// An open data directory with its survey.
pub(in crate::maintenance) struct Opened {
    pub survey: Survey,
    pub standing: StateSummary,
    pub ground: DirectoryAtRest,
}

impl Opened {
    /// Opens the data directory of a stopped frontend and reads its whole log.
    pub fn open(path: &Path) -> Result<Self, MaintenanceError> {
        // `DataDirectory::open` would create a data directory here if there is none.
        if !path.join("format").exists() {
            return Err(MaintenanceError::NoDirectory(path.to_owned()));
        }
        let directory = DataDirectory::open(path)?;
        let identity =
            directory.identity()?.ok_or_else(|| MaintenanceError::NoCluster(path.to_owned()))?;
        let ground = DirectoryAtRest::open(directory)?;
        ground.log.each_portion(0, |_| Ok::<_, MaintenanceError>(()))?;
        Self::survey(ground, identity)
    }

    /// Applies the committed entries that the state lacks, and surveys the directory again. If the
    /// frontend was killed, the registry may be old before.
    pub fn catch_up(self) -> Result<Self, MaintenanceError> {
        let (ground, identity) = (self.ground, self.survey.identity);

        // An entry that has ended the frontend would end this process too, without a message.
        let path = ground.directory.path().join(CrashMarker::FILE_NAME);
        let last_logged = Lsn(self.survey.last.map_or(0, |last| last.index));
        let marker = CrashMarker::open(&path, last_logged).ok().map(Arc::new);
        let state = Arc::clone(&ground.state);
        catch_up(&ground.log, state, ground.runtime()?, Duration::MAX, marker.as_ref())
            .map_err(with_way_out)?;
        Self::survey(ground, identity)
    }

    fn survey(ground: DirectoryAtRest, identity: Identity) -> Result<Self, MaintenanceError> {
        let (positions, standing) = (ground.log.positions(), ground.summary()?);
        let registered = standing.frontends.get(&identity.node);
        let survey = Survey {
            path: ground.directory.path().to_owned(),
            identity,
            kind: registered.map_or(identity.kind, |registered| registered.kind),
            vote: positions.vote,
            last: positions.last,
            committed: ground.log.last_committed()?.max(standing.log_id),
            first: positions.purged.map_or(0, |purged| purged.index + 1),
            applied: standing.log_id,
            digest: standing.digest,
        };
        Ok(Self { survey, standing, ground })
    }
}

/// Adds the way out to the error of a recovery that cannot apply an entry.
pub(super) fn with_way_out(error: MaintenanceError) -> MaintenanceError {
    let MaintenanceError::Apply(fault) = error else { return error };
    MaintenanceError::Apply(Fault(format!(
        "{fault}. To go on without that entry and all later ones, start this frontend, save its \
         state with `quorate backup save FILE --stale`, and restore that backup. If the entry is \
         not known to be committed, --drop-uncommitted is enough"
    )))
}

/// Reads and checks every record of a data directory, in the log, the state and the snapshots.
///
/// # Errors
/// If a record is damaged, or the directory is in use.
pub fn verify_directory(path: &Path) -> Result<Survey, MaintenanceError> {
    let opened = Opened::open(path)?;
    read_all(&*opened.ground.state.view())?;
    let folder = opened.ground.directory.snapshots();
    let (found, unusable) = snapshots::stored(&folder, opened.survey.applied.as_ref())?;
    if let Some(error) = unusable.into_iter().next() {
        return Err(error.into());
    }
    for snapshot in found {
        snapshot.verify()?;
    }
    Ok(opened.survey)
}

/// Reads all rows of a state. Fails at the first damaged one.
pub(in crate::maintenance) fn read_all(view: &dyn View) -> Result<(), ViewError> {
    let range = Range { low: &[], high: &[0xff], reverse: false };
    Pages::new(view, range, PAGE_ROWS, PAGE_BYTES).try_for_each(|row| row.map(drop))
}

impl Survey {
    /// Returns the highest term in the vote or the log.
    pub fn term(&self) -> u64 {
        let voted = self.vote.map_or(0, |vote| vote.leader_id.term);
        voted.max(self.last.map_or(0, |last| last.leader_id.term))
    }
}
