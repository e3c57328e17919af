//! Maintenance of data directories: checks, backups, restore, replay and recovery.
//!
//! - [`Survey`] describes a data directory: its identity and the positions of its log and state. It
//!   reads every record of the log, so damage is found before the log is used.
//! - [`verify`] replays the log on a copy and compares the result with the stored state.
//!   [`explain`] replays one entry and shows what it did.
//! - [`shadow`] tests a module on copies of the state of a running frontend.
//! - [`backup`] writes a snapshot and the log after it to one file while the frontend runs.
//! - [`restore`] creates a data directory from a backup, at any LSN that the backup holds.
//! - [`rebuild`] replaces a quarantined, damaged or missing state. Vote, log and identity stay.
//! - [`Recovery`] continues a cluster that lost its majority from one survivor.
//! - [`catch_up`] applies the committed entries that the state of a killed frontend lacks.
//!
//! Recovery and restore end with a new *generation* of the cluster; `recovery/generation.rs` has
//! the order of writes and the effects of a crash. Frontends of different generations refuse each
//! other, so remaining frontends of the old generation cannot join the new one.
//!
//! Everything except `shadow`, `backup` and `catch_up` locks the data directory, and so refuses one
//! that a running frontend uses. All functions block, except those of `shadow`.

pub mod backup;
mod catch_up;
mod error;
pub mod recovery;
pub mod replay;
mod restore;
pub mod shadow;
mod thread;

pub use catch_up::catch_up;
pub use error::MaintenanceError;
pub use recovery::{
    RebuildOptions, Rebuilt, Recovery, RecoveryOptions, StartedGeneration, Survey, rebuild,
    replace_state, verify_directory,
};
pub use replay::{
    Base, Disagreement, Explanation, OutcomePair, Progress, ReplayOptions, Verified, explain,
    verify,
};
pub use restore::{RestoreOptions, restore};

pub use crate::state_machine::{
    DIFFERENCES_MAX, Explained, ExplainedCommand, is_secret_key, key_name,
};
