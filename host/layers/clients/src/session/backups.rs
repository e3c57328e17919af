//! The privileges for backups, their holds, and the status of their schedule.

use std::time::Duration;

use quorate_sql::SystemPrivilege;
use tonic::metadata::{BinaryMetadataValue, MetadataMap};

use super::AllOf;
use crate::state_machine::Accounts;
use crate::types::Caller;

/// Returns the privileges with which a caller saves a backup. A backup contains the hashes of all
/// passwords, so `db_admin` lacks `BACKUP`. An administrator of accounts who reads all changes
/// needs no further privilege.
pub fn privileges_to_save(accounts: &Accounts, caller: &Caller) -> AllOf {
    let wider: AllOf = &[SystemPrivilege::Repository, SystemPrivilege::Grant];
    let has_wider = wider.iter().all(|privilege| accounts.may(caller, *privilege));
    if has_wider { wider } else { &[SystemPrivilege::Backup] }
}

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

/// Tells whether the module keeps the files in its warehouses that a backup names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupHold {
    /// The module has no warehouse.
    Needless,
    /// It keeps those of this LSN, which is the last one of the backup.
    Kept(u64),
    /// It keeps none, for this reason.
    Missing(String),
}

impl BackupHold {
    /// The metadata by which a call of `SaveSnapshot` asks for a hold of so many seconds.
    pub const SECONDS: &str = "hold-seconds";
    /// The metadata of the answer: see `client.proto`.
    const LSN: &str = "hold-lsn";
    const MISSING: &str = "hold-missing-bin";
    /// Maximum length of the reason in the metadata, in bytes.
    const REASON_BYTES_MAX: usize = 1000;

    /// Reads the metadata of an answer.
    pub fn from_metadata(metadata: &MetadataMap) -> Option<Self> {
        if let Some(reason) = metadata.get_bin(Self::MISSING) {
            let reason = reason.to_bytes().ok()?;
            return Some(Self::Missing(String::from_utf8_lossy(&reason).into_owned()));
        }
        match metadata.get(Self::LSN)?.to_str().ok()?.parse::<u64>().ok()? {
            0 => Some(Self::Needless),
            lsn => Some(Self::Kept(lsn)),
        }
    }

    pub(crate) fn add_to(&self, metadata: &mut MetadataMap) {
        match self {
            Self::Needless => drop(metadata.insert(Self::LSN, 0_u64.into())),
            Self::Kept(lsn) => drop(metadata.insert(Self::LSN, (*lsn).into())),
            Self::Missing(reason) => {
                let reason = &reason.as_bytes()[..reason.len().min(Self::REASON_BYTES_MAX)];
                metadata.insert_bin(Self::MISSING, BinaryMetadataValue::from_bytes(reason));
            }
        }
    }
}
