//! The results of a shadow run.

use bytes::Bytes;

use crate::types::{Lsn, Outcome};

/// The size of writes to the module's store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Written {
    /// Keys that were written or removed.
    pub keys: u64,
    /// Keys among them whose value changed.
    pub changed: u64,
    /// Bytes of all written keys and values.
    pub bytes: u64,
}

impl Written {
    pub(super) fn add(&mut self, more: Self) {
        self.keys += more.keys;
        self.changed += more.changed;
        self.bytes += more.bytes;
    }
}

/// A complete migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Migrated {
    /// The schema version before.
    pub from: u32,
    /// The schema version after.
    pub to: u32,
    /// True for a stepped migration, which runs between commands. False for a whole one, which runs
    /// within the activation.
    pub is_stepped: bool,
    /// The number of calls of `migrate`.
    pub steps: u64,
    /// The total fuel of the migration. For a whole one, includes the check after it.
    pub fuel: u64,
    /// The size of all writes.
    pub written: Written,
}

/// The outcomes of one command of the log, with the active module and with the tested one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ComparedOutcome {
    /// The LSN of the command.
    pub lsn: Lsn,
    /// The position of the command in its entry.
    pub index: u32,
    /// The payload of the command, which the active module made from the statement. Both modules
    /// ran this payload.
    pub payload: Bytes,
    /// The outcome with the active module, from when the log was applied.
    pub active: Outcome,
    /// The outcome with the tested module.
    pub tried: Outcome,
}
