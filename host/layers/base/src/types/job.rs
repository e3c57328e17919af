//! The id of a module's job.

use bytes::Bytes;
use quorate_wire::codec;

use super::ids::Lsn;

/// Identifies a waiting job: work that a module has scheduled for a later time. Jobs run in the
/// order of their ids.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId {
    /// The time from which the job may run, in microseconds since 1970 by the time in log entries.
    pub due_us: u64,
    /// The LSN at which the job was scheduled, or rescheduled after a failure.
    pub since: Lsn,
    /// The key of the job, chosen by the module.
    pub key: Bytes,
}
codec!(struct JobId { due_us, since, key });

impl JobId {
    /// The area of the state in which the id of a job is found by its module and key.
    pub const BY_KEY: &'static [u8] = &[0x0a, 1];
}
