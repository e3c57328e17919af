//! The privileges for backups, and the status of their schedule.

use std::time::Duration;

use quorate_sql::SystemPrivilege;

use super::AllOf;

/// The privileges for a backup. It also contains the hashes of all passwords, so its reader must be
/// an administrator of accounts.
pub const SAVE: AllOf = &[SystemPrivilege::Repository, SystemPrivilege::Grant];

/// The status of the cluster's scheduled backups.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BackupStatus {
    /// The time at which the last good backup began, in seconds since 1970, or 0.
    pub last_success: i64,
    /// The time between two backups; zero if none are scheduled.
    pub interval: Duration,
    /// The number of failed attempts in this generation.
    pub failures: u64,
}
