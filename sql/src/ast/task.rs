//! Statements about the maintenance of Iceberg tables, for users and for workers.

use crate::ast::{Filter, ObjectName, Property};

/// A statement that starts, stops or runs tasks of maintenance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskStatement {
    /// `ALTER TABLE table EXECUTE procedure(..)`.
    Execute {
        /// The table.
        table: ObjectName,
        /// The procedure with its arguments.
        procedure: Procedure,
    },
    /// `WAIT FOR TASK number`.
    Wait(u64),
    /// `PAUSE MAINTENANCE`.
    Pause,
    /// `RESUME MAINTENANCE`.
    Resume,
    /// `CLAIM TASK [PROPERTIES (..)]`.
    Claim(Vec<Property>),
    /// `RENEW TASK task LEASE lease`.
    Renew(TaskLease),
    /// `RUN TASK task LEASE lease`.
    Run(TaskLease),
    /// `FINISH TASK task LEASE lease [PROPERTIES (..)]`.
    Finish(TaskLease, Vec<Property>),
}

/// `TASK task LEASE lease`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskLease {
    /// The number of the task.
    pub task: u64,
    /// The number of the lease.
    pub lease: u64,
}

/// A procedure of `ALTER TABLE .. EXECUTE`. The fields are its parameters, in their order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Procedure {
    /// `expire_snapshots`.
    ExpireSnapshots {
        /// Only older snapshots expire.
        older_than: Option<Cutoff>,
        /// The number of newest snapshots that stay, at least 1.
        retain_last: Option<u32>,
    },
    /// `remove_orphan_files`.
    RemoveOrphanFiles {
        /// Only older files are deleted.
        older_than: Option<Cutoff>,
        /// Only files in this folder of the table are deleted.
        location: Option<String>,
    },
    /// `rewrite_data_files`.
    RewriteDataFiles {
        /// True if files of any size are rewritten.
        rewrite_all: Option<bool>,
        /// Only smaller files are merged.
        min_file_size_bytes: Option<u64>,
        /// The most bytes that one batch reads.
        batch_size: Option<u64>,
        /// The number of batches that run at the same time.
        batch_parallelism: Option<u64>,
        /// The condition of `WHERE`, which chooses partitions.
        filter: Option<Filter>,
    },
}

/// The value of `older_than`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cutoff {
    /// `[TIMESTAMP] 'time'`. The parser does not check the text.
    Time(String),
    /// `now() [- INTERVAL n unit]`, as a number of seconds before the present.
    SecondsAgo(u64),
}
