//! The stored progress of the migration that fills the index of folders and their owners.
//!
//! `state/owners/migration.rs` does the work. `cursor` is the next row within the phase.
//!
//! A *folder* is a directory or a prefix in a bucket, and its *owner* is a database, table or view.

use quorate_guest::codec;

/// The progress of the migration.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    pub(crate) phase: Phase,
    pub(crate) cursor: Option<Vec<u8>>,
}
codec!(struct Progress { phase, cursor });

/// The rows that the migration reads, in this order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Each database gets the folder of its name.
    #[default]
    Databases,
    /// Dropped tables and views get their folders.
    Dropped,
    /// Live tables and views get their folders.
    Objects,
    /// Databases move to the folders that their properties name, and out of those of tables.
    Moves,
    Done,
}
codec!(enum Phase { 0 = Databases, 1 = Dropped, 2 = Objects, 3 = Moves, 4 = Done });
