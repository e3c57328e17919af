//! The progress of the migration that has added the owners of folders.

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
    Dropped,
    Objects,
    /// Databases move to the folders that their properties name, and out of those of tables.
    Moves,
    Done,
}
codec!(enum Phase { 0 = Databases, 1 = Dropped, 2 = Objects, 3 = Moves, 4 = Done });
