//! The lease of an atomic publish's lock: the rows that the lock covers, and the time for which it
//! stops writers. The lease keeps a restore or merge whose client is gone from blocking a catalog.
//!
//! Each step renews the lease. After the lease has run out, the first writer that the lock would
//! stop ends the publication instead. `RESUME` then begins a new *attempt* under a new number, to
//! which the old lease points with its [`Sequel`].
//!
//! A *publication* is one atomic publish. An *undo* is a restore that takes back one merge or
//! restore. An *incarnation* is a branch up to its next merge or drop.

use quorate_guest::{ReadStore, Table, codec, versioned};

use crate::shared::keys::tag;
use crate::state::records::footprints::CommandId;

/// The leases by the number of their publication. A lease is deleted together with the record of
/// its publication, which outlasts the lock.
pub const LEASES: Table<u64, PublicationLease> = Table::new(tag::LOCK_LEASES);

/// The first length of a lease. It outlasts a failover.
pub const LEASE_US: u64 = 5_000_000;
/// The longest lease. Each new attempt doubles the lease, so that slow steps succeed in the end.
const LEASE_US_MAX: u64 = 32 * LEASE_US;
/// The time without a step after which a publication cannot be resumed.
pub const IDLE_US: u64 = 15 * 60_000_000;
/// The maximum number of attempts that [`latest`] follows from the first one.
const ATTEMPTS_MAX: usize = 64;

/// The lease of one publication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublicationLease {
    pub covers: Covers,
    /// The time of the last step.
    pub stepped_us: u64,
    pub length_us: u64,
    pub sequel: Sequel,
}
versioned!(struct PublicationLease { 1 = { covers, stepped_us, length_us, sequel } });

/// The tables, views, databases and names that a publication changes within its database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Covers {
    All,
    /// A restore locks the rows that have changed after the first LSN, and up to the second.
    Changed(u64, u64),
    /// A merge locks the rows that its branch has changed in the incarnation with this number.
    Incarnation(u64),
    /// An undo works as `Changed`, with the LSNs that its statement names.
    Undone {
        after: u64,
        until: u64,
    },
    /// An undo that names its merge or restore locks the objects which that command has changed.
    Command(CommandId),
}
codec!(enum Covers {
    0 = All, 1 = Changed(after, until), 2 = Incarnation(number), 3 = Undone { after, until },
    4 = Command(command),
});

/// The attempt that follows a publication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sequel {
    None,
    /// The lock has given way to a writer, and the user can begin again.
    Possible,
    /// The publication with this number.
    Begun(u64),
}
codec!(enum Sequel { 0 = None, 1 = Possible, 2 = Begun(number) });

impl PublicationLease {
    /// Returns the lease of a publication. The catalog 0.3.0 stored no leases, so a publication
    /// that it began gets one that covers everything and has run out.
    pub fn of(store: &dyn ReadStore, number: u64) -> Self {
        let (covers, sequel) = (Covers::All, Sequel::None);
        let old = Self { covers, stepped_us: 0, length_us: LEASE_US, sequel };
        LEASES.get(store, &number).unwrap_or(old)
    }

    /// Returns the length of the next attempt's lease, if the user can begin that attempt now.
    pub fn next_length_us(&self, now_us: u64) -> Option<u64> {
        let is_possible = self.sequel == Sequel::Possible && now_us < self.stepped_us + IDLE_US;
        is_possible.then_some(LEASE_US_MAX.min(2 * self.length_us))
    }
}

/// Returns the number of the last attempt of a publication.
pub fn latest(store: &dyn ReadStore, number: u64) -> u64 {
    let next = |number: &u64| match PublicationLease::of(store, *number).sequel {
        Sequel::Begun(next) => Some(next),
        Sequel::None | Sequel::Possible => None,
    };
    std::iter::successors(Some(number), next).take(ATTEMPTS_MAX).last().unwrap_or(number)
}
