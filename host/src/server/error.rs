//! Errors that keep a frontend from starting or running, and the action that each one requires.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::cluster::membership::bootstrap::JoinError;
use crate::cluster::membership::standing::Expulsion;
use crate::config::{ADDRESS_KEYS, Config, ConfigError};
use crate::state_machine::{LoadError, OpenError};
use crate::storage::{DirectoryError, LogError, SnapshotError, StateError, StorageErrorKind};

/// The action that is required after a frontend has failed. The command line converts it to an exit
/// code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequiredAction {
    /// A setting, a port or a path must be changed.
    Usage,
    /// Data on the disk is damaged; an operator must repair it.
    Damage,
    /// Data on the disk is damaged; the program must start again, which heals it.
    Restart,
    /// The disk failed; the frontend can be started again once the disk works.
    Disk,
    /// The disk is full; the frontend can be started again once there is free space.
    Full,
    /// The frontend no longer belongs to the cluster; an operator must add it again.
    Expelled,
    /// Any other failure; the frontend can be started again.
    Failed,
}

impl From<StorageErrorKind> for RequiredAction {
    fn from(trouble: StorageErrorKind) -> Self {
        match trouble {
            StorageErrorKind::Disk => Self::Disk,
            StorageErrorKind::Full => Self::Full,
            StorageErrorKind::Damage => Self::Damage,
        }
    }
}

impl From<&Expulsion> for RequiredAction {
    fn from(why: &Expulsion) -> Self {
        match why {
            Expulsion::Dropped { .. } | Expulsion::Generation { .. } => Self::Expelled,
            Expulsion::Lost { .. } => Self::Damage,
            Expulsion::Unfinished => Self::Failed,
            // The data may be right, and the frontend may have been started with wrong addresses or
            // another data directory than intended.
            Expulsion::Cluster { .. } | Expulsion::Copied { .. } | Expulsion::Disputed { .. } => {
                Self::Usage
            }
        }
    }
}

/// The reason why a frontend did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A configuration value cannot be used.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A port cannot be bound.
    #[error("{key} {port} on {address} cannot be used")]
    Port {
        /// The configuration key of the port.
        key: &'static str,
        /// The IP address on which the port could not be bound.
        address: std::net::IpAddr,
        /// The port.
        port: u16,
        /// The system's reason.
        #[source]
        source: std::io::Error,
    },
    /// A frontend uses the data directory already.
    #[error("{path} is in use: Frontend running as process {process}. Stop it first.")]
    Running {
        /// The data directory.
        path: PathBuf,
        /// The process id of that frontend.
        process: u32,
    },
    /// The data directory cannot be used.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// The disk has too little free space for a start.
    #[error(
        "the disk of data directory {path} has {free_bytes} bytes free, a start needs \
         {needed_bytes}; make room on it"
    )]
    NoRoom {
        /// The data directory.
        path: PathBuf,
        /// Free bytes, including the reserved file.
        free_bytes: u64,
        /// Bytes that a start needs.
        needed_bytes: u64,
    },
    /// The first module's file cannot be read.
    #[error("module file {path} cannot be read")]
    ModuleFile {
        /// The path of the module's file.
        path: PathBuf,
        /// The system's reason.
        #[source]
        source: std::io::Error,
    },
    /// The frontend could not join the cluster.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// Another frontend knows a reason why this one must not run.
    #[error(transparent)]
    Expelled(#[from] Expulsion),
    /// The log database cannot be used.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The state database cannot be used.
    #[error(transparent)]
    State(#[from] StateError),
    /// The snapshot directory cannot be used.
    #[error(transparent)]
    Snapshots(#[from] SnapshotError),
    /// The state cannot be used.
    #[error(transparent)]
    Machine(#[from] OpenError),
    /// The state is quarantined, so this frontend must not use it.
    #[error("this frontend cannot start, because its state is quarantined: {0}")]
    Quarantine(String),
    /// Stored data is damaged, for this reason, and the next start heals it.
    #[error("it starts again, to heal this damage: {0}")]
    Healable(String),
    /// Stored data is damaged, and the frontend cannot heal it.
    #[error("{reason}. This frontend cannot heal: {obstacle}")]
    Unhealed {
        /// The damage.
        reason: String,
        /// The obstacle to a healing, and what an operator can do.
        obstacle: String,
    },
    /// The system cannot create threads.
    #[error(
        "cannot start the threads for clients and their statements: {0}; raise the limit of \
         threads of this user (ulimit -u)"
    )]
    Threads(#[from] std::io::Error),
    /// The WebAssembly engine could not be set up.
    #[error("cannot set up the module runtime: {0}")]
    Runtime(crate::wasm::Fault),
    /// A follower is configured with an engine that only observers may use.
    #[error(
        "module_engine is {0}, but this frontend is a follower: only an observer may use this \
         engine, to check the results of the voters; set module_engine = native, or make this \
         frontend an observer (ALTER SYSTEM MODIFY FRONTEND .. TO OBSERVER)"
    )]
    Engine(&'static str),
    /// The Raft node did not start.
    #[error(transparent)]
    Raft(#[from] crate::raft::StartError),
}

impl StartError {
    /// Returns whether a port or a path that seems to be a wrong setting can become usable by
    /// itself, because the frontend has run with that setting.
    pub fn may_pass(&self, config: &Config) -> bool {
        match self {
            Self::Port { key, source, .. } => {
                source.kind() != ErrorKind::PermissionDenied
                    && config.has_run_with(&[*key])
                    && config.has_run_with(&ADDRESS_KEYS)
            }
            Self::Directory(error) => may_become_usable(error, config),
            _ => false,
        }
    }

    /// Returns the action that the error requires.
    pub fn ending(&self) -> RequiredAction {
        match self {
            Self::Config(ConfigError { transient: true, .. }) => RequiredAction::Failed,
            Self::Config(_)
            | Self::Running { .. }
            | Self::Engine(_)
            | Self::Port { .. }
            | Self::ModuleFile { .. }
            | Self::Join(
                JoinError::Address(_)
                | JoinError::Itself(_)
                | JoinError::Called { .. }
                | JoinError::Foreign(_)
                | JoinError::Inadmissible { .. }
                | JoinError::Refused { .. },
            )
            | Self::Machine(OpenError::Format(_)) => RequiredAction::Usage,
            Self::Join(JoinError::Dropped { .. }) => RequiredAction::Expelled,
            Self::Expelled(why) => why.into(),
            Self::Directory(error) => {
                error.trouble().map_or(RequiredAction::Usage, RequiredAction::from)
            }
            Self::Log(error) => {
                error.trouble().map_or(RequiredAction::Failed, RequiredAction::from)
            }
            Self::State(error) | Self::Machine(OpenError::State(error)) => error.0.kind.into(),
            Self::Snapshots(error) => {
                error.trouble().map_or(RequiredAction::Failed, RequiredAction::from)
            }
            Self::Machine(OpenError::Load(LoadError::State(_))) | Self::Quarantine(_) => {
                RequiredAction::Damage
            }
            Self::Healable(_) => RequiredAction::Restart,
            Self::Unhealed { .. } => RequiredAction::Damage,
            Self::NoRoom { .. } => RequiredAction::Full,
            _ => RequiredAction::Failed,
        }
    }
}

fn may_become_usable(error: &DirectoryError, config: &Config) -> bool {
    let is_data = |path: &Path| path.starts_with(&config.meta_dir);
    match error {
        // The folder of `fe.pid` is often in `/run`, where another service creates it at each boot.
        DirectoryError::InUse { path, .. }
        | DirectoryError::OtherOwner { path, .. }
        | DirectoryError::Unwritable { path, .. }
            if !is_data(path) =>
        {
            config.has_run_with(&["pid_dir"])
        }
        // The holder is no frontend, but a tool such as `quorate verify`.
        DirectoryError::InUse { .. } => config.has_run_with(&[]),
        // A volume can be read-only for a while. Rights change only by an operator.
        DirectoryError::Unreadable { source, .. } | DirectoryError::Unwritable { source, .. } => {
            source.kind() != ErrorKind::PermissionDenied && config.has_run_with(&[])
        }
        _ => false,
    }
}
