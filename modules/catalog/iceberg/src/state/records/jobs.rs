//! The jobs of maintenance, as their payloads have them.
//!
//! A job is work that the catalog does later, in a log entry of its own.
//! `state/maintenance/jobs.rs` runs these. To *review* a table is to decide which of its tasks are
//! due.
//!
//! A *moment* is a point in time. An *ordered* task comes from `ALTER TABLE .. EXECUTE`.

use quorate_guest::{Key, codec};

use crate::shared::keys::tag;

/// The cursor of a review: the id of a parent, the name of a namespace in it, and the name of a
/// table in that namespace.
pub(crate) type Position = (u64, String, String);

/// The work of a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Job {
    /// Reviews the tables of a catalog or database whose settings have changed.
    Review {
        /// The id of the warehouse.
        warehouse: u64,
        /// The id of the warehouse or namespace.
        place: u64,
        /// The first table that is left.
        from: Position,
    },
    /// Reviews the tables whose last expiry had to keep snapshots for moments, because these
    /// moments may have been given up since.
    Release {
        /// The id of the warehouse.
        warehouse: u64,
        /// The lowest id of the tables that are left.
        from: u64,
    },
    /// Ends an ordered task if no worker does it.
    Watch {
        /// The number of the task.
        task: u64,
    },
}
codec!(enum Job {
    0 = Review { warehouse, place, from },
    1 = Release { warehouse, from },
    2 = Watch { task },
});

impl Job {
    /// Writes the key. A new job replaces a waiting job with the same key. So a second change of a
    /// database's settings starts its review again from the first table.
    pub fn key(&self, key: &mut Vec<u8>) {
        // The tags only keep the keys of different kinds of jobs apart.
        match self {
            Self::Review { place, .. } => (tag::SWITCHES, *place).encode_key(key),
            Self::Release { warehouse, .. } => (tag::PLANS, *warehouse).encode_key(key),
            Self::Watch { task } => (tag::TASKS, *task).encode_key(key),
        }
    }
}
