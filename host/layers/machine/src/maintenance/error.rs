//! Errors of maintenance.

use std::path::{Path, PathBuf};

use crate::maintenance::backup::ArchiveError;
use crate::state_machine::OpenError;
use crate::storage::{DirectoryError, LogError, SnapshotError, StateError, StorageErrorKind};
use crate::types::{ClusterId, Generation, LogId, Lsn, StateDigest, ViewError};
use crate::wasm::Fault;

/// The reason why maintenance failed. A failed check changes nothing. After an error of storage or
/// of a module, a recovery, restore or rebuild can be unfinished.
#[derive(Debug, thiserror::Error)]
pub enum MaintenanceError {
    /// The path is not a data directory.
    #[error("{0} is not a data directory of Quorate; use the meta_dir of a stopped frontend")]
    NoDirectory(PathBuf),
    /// The data directory never belonged to a cluster.
    #[error("{0} does not belong to a cluster yet, so it has no data to use")]
    NoCluster(PathBuf),
    /// The state is not quarantined. Either it is sound, or it is damaged or missing and no backup
    /// was given.
    #[error(
        "the state in {0} is not quarantined, so this command rebuilds nothing. If it is damaged, \
         remove the directory `state`, and the next start creates it again. If that is impossible, \
         use a backup of another frontend with --from FILE"
    )]
    NotQuarantined(PathBuf),
    /// The local snapshots and log do not lead to the digest of the majority.
    #[error(
        "cannot rebuild the state in {path} from its own snapshots and log: {reason}. Take a backup \
         of a frontend that serves clients, with `quorate snapshot create` and `quorate snapshot \
         save FILE`, and use it with --from FILE"
    )]
    Unproven {
        /// The data directory.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
    /// A backup and a data directory do not belong together.
    #[error("{file} cannot be used for {path}: {reason}")]
    Unfit {
        /// The backup file.
        file: PathBuf,
        /// The data directory.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
    /// A directory was given twice.
    #[error("{0} was given twice; name each directory once")]
    Twice(PathBuf),
    /// A directory to compare belongs to another cluster.
    #[error("{path} belongs to cluster {found}, not to cluster {wanted}; leave it out")]
    OtherCluster {
        /// The directory to compare.
        path: PathBuf,
        /// The cluster of that directory.
        found: ClusterId,
        /// The cluster to recover.
        wanted: ClusterId,
    },
    /// A directory to compare belongs to another generation.
    #[error(
        "{path} belongs to epoch {found}, not to epoch {wanted}; directories of the lower epoch \
         are obsolete since an earlier recovery, so leave them out"
    )]
    OtherGeneration {
        /// The directory to compare.
        path: PathBuf,
        /// The generation of that directory.
        found: Generation,
        /// The generation to recover.
        wanted: Generation,
    },
    /// A directory to compare is more up to date than the survivor.
    #[error(
        "{path} is more up to date: its log ends with {theirs}, the survivor's with {ours}; \
         recover from {path}"
    )]
    Fresher {
        /// The directory to compare.
        path: PathBuf,
        /// The last log entry in that directory.
        theirs: String,
        /// The last entry of the survivor.
        ours: String,
    },
    /// Two states have different digests at the same LSN.
    #[error(
        "{one} and {other} disagree at LSN {lsn}: their digests are {} and {}; \
         one of them is wrong, so neither is used. Leave one out to choose the other",
        one_digest.short(),
        other_digest.short()
    )]
    Disagree {
        /// The first directory.
        one: PathBuf,
        /// The second directory.
        other: PathBuf,
        /// The LSN.
        lsn: Lsn,
        /// The digest in the first directory.
        one_digest: StateDigest,
        /// The digest in the second directory.
        other_digest: StateDigest,
    },
    /// The state has applied entries that are not in the log. A frontend leaves this if it ends
    /// while it installs a snapshot, and its next start completes the installation.
    #[error(
        "the state in {path} has applied {applied}, but its log ends with {last}: the frontend \
         ended while it installed a snapshot. Start it once to complete the installation, stop it, \
         and run this command again"
    )]
    StateAhead {
        /// The data directory.
        path: PathBuf,
        /// The last applied entry.
        applied: String,
        /// The last entry of the log.
        last: String,
    },
    /// State and identity file belong to different generations.
    #[error(
        "{path} belongs to epoch {identity}, but its state to epoch {state}; recover from another \
         directory"
    )]
    Generation {
        /// The data directory.
        path: PathBuf,
        /// The generation in the identity file.
        identity: Generation,
        /// The generation in the state.
        state: Generation,
    },
    /// The address of the survivor is unknown.
    #[error(
        "the state does not contain the address of this frontend; set it with --host and \
         --edit-log-port"
    )]
    NoAddress,
    /// The address of the only frontend is invalid.
    #[error("'{0}' is not a valid address of a frontend; change --host or --edit-log-port")]
    Address(String),
    /// The highest known term leaves no room for a new generation.
    #[error(
        "the highest term is {0}, which no election can reach: the vote or the log in one of the \
         directories is damaged; leave that directory out, or recover from another one"
    )]
    Term(u64),
    /// The state refused to begin the generation. The entries for it are in the log.
    #[error("the state refused the new epoch: {0}")]
    Refused(String),
    /// Too many backups are being made.
    #[error("this frontend is already making {0} backups, the maximum; try again later")]
    Busy(usize),
    /// The frontend has applied nothing yet, or has no snapshot for a backup.
    #[error(
        "this frontend has not applied any log entry yet, so its state is empty; let it catch up \
         with the cluster, then try again"
    )]
    Nothing,
    /// The log was purged during a backup.
    #[error("LSN {0} was purged from the log during the backup; start the backup again")]
    Purged(u64),
    /// The backup does not hold the requested LSN.
    #[error("LSN {wanted} is not in the backup: it can restore LSN {first} to {last}")]
    OutOfRange {
        /// The requested LSN.
        wanted: Lsn,
        /// The first LSN that can be restored.
        first: Lsn,
        /// The last LSN that can be restored.
        last: Lsn,
    },
    /// The new data directory is not empty.
    #[error("{0} exists and is not empty; use a new or an empty directory")]
    NotEmpty(PathBuf),
    /// The restored state differs from the saved one.
    #[error(
        "the state at LSN {lsn} has digest {found}, but the backup names {wanted}; use another \
         backup"
    )]
    Digest {
        /// The LSN at which the digests were compared.
        lsn: Lsn,
        /// The digest of the restored state.
        found: StateDigest,
        /// The digest in the backup.
        wanted: StateDigest,
    },
    /// A file cannot be written.
    #[error("cannot write {path}: {source}")]
    Unwritable {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The backup cannot be used.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    /// A snapshot cannot be taken or read.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The data directory cannot be used.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// The log cannot be used.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The state cannot be used.
    #[error(transparent)]
    State(#[from] StateError),
    /// The state cannot be read, or its module cannot run here.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The state cannot be read.
    #[error("cannot read the state: {0}")]
    View(#[from] ViewError),
    /// The log could not be applied.
    #[error("cannot apply the log to the state: {0}")]
    Apply(Fault),
    /// The WebAssembly engine could not start.
    #[error("cannot set up the module runtime: {0}")]
    Runtime(Fault),
    /// Neither a snapshot nor the beginning of the log precedes the requested LSN.
    #[error(
        "LSN {wanted} cannot be replayed: the log begins at LSN {first}, and {}{}",
        earliest.map_or("there is no usable snapshot before it".to_owned(), |earliest| format!(
            "the first LSN that can be replayed is {earliest}"
        )),
        if damaged.is_empty() { String::new() } else { format!("; {damaged}") }
    )]
    NotReached {
        /// The first LSN to replay.
        wanted: Lsn,
        /// The first LSN in the log.
        first: Lsn,
        /// The first LSN that can be replayed, if any.
        earliest: Option<Lsn>,
        /// The path and the kind of damage of each damaged snapshot, as text.
        damaged: String,
    },
    /// An entry is not in the log, or was not applied.
    #[error("LSN {wanted} was not found: {what} ends with LSN {last}")]
    NotThere {
        /// The requested LSN.
        wanted: Lsn,
        /// The place that was searched, for the message.
        what: &'static str,
        /// The last LSN in that place.
        last: Lsn,
    },
    /// The state in a snapshot has another digest than its manifest.
    #[error(
        "the snapshot at LSN {lsn} is damaged: its state has digest {found}, its manifest {wanted}"
    )]
    Base {
        /// The LSN of the snapshot.
        lsn: Lsn,
        /// The digest of the state.
        found: StateDigest,
        /// The digest in the manifest.
        wanted: StateDigest,
    },
    /// No folder can be created for the temporary copy.
    #[error("cannot create a directory in {path}: {source}; choose another place with --work-dir")]
    NoPlace {
        /// The parent folder.
        path: PathBuf,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The caller interrupted the work.
    #[error("interrupted; nothing was changed")]
    Interrupted,
    /// An error in a copy, with a message that names the original.
    #[error("{message}")]
    Copied {
        /// The message.
        message: String,
        /// The kind of storage error, if it is one.
        trouble: Option<StorageErrorKind>,
    },
    /// The system could not start a thread.
    #[error("cannot start a thread: {0}")]
    Thread(std::io::Error),
}

impl MaintenanceError {
    /// Returns the kind of storage error, if this is one.
    pub fn trouble(&self) -> Option<StorageErrorKind> {
        match self {
            Self::Directory(error) => error.trouble(),
            Self::Log(error) => error.trouble(),
            Self::State(error) | Self::Open(OpenError::State(error)) => Some(error.0.kind),
            Self::Snapshot(error) => error.trouble(),
            Self::Base { .. } => Some(StorageErrorKind::Damage),
            Self::Copied { trouble, .. } => *trouble,
            _ => None,
        }
    }

    /// Replaces the path of a copy in the message by that of the original.
    pub(in crate::maintenance) fn of_copy(self, copy: &Path, original: &Path) -> Self {
        let (text, copy) = (self.to_string(), copy.display().to_string());
        if !text.contains(&copy) {
            return self;
        }
        let message = text.replace(&copy, &original.display().to_string());
        Self::Copied { message, trouble: self.trouble() }
    }
}

/// Formats a log id for messages.
pub fn show(id: Option<LogId>) -> String {
    id.map_or_else(
        || "nothing".to_owned(),
        |id| format!("LSN {} of term {}", id.index, id.leader_id.term),
    )
}
