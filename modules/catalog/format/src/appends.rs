//! The facts about appends in the summary of a commit.

use quorate_guest::{codec, versioned};

use crate::shared::digest::digest;

/// The size of a manifest list. The file never changes, so it need not be read again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tally {
    /// The [`name_of`] the list.
    pub list: u64,
    /// The rows in its live data files.
    pub rows: u64,
    /// The number of its entries.
    pub manifests: u64,
}
codec!(struct Tally { list, rows, manifests });

/// The facts about the appends of a commit.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Appended {
    /// The number of rebased appends.
    pub merged: u64,
    /// The number of appends that could not be checked.
    pub unchecked: u64,
    /// The list of the last append.
    pub last: Option<Tally>,
    /// The other requests that the commit serves. Each has one of its snapshots, after the first.
    pub further: Vec<Further>,
}
versioned!(struct Appended { 1 = { merged, unchecked, last, further } });

/// A request that the commit of another one serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Further {
    /// Its [fingerprint](crate::metadata::Commit::fingerprint).
    pub request: u64,
    /// The key under which its answer is recorded, if it has an `Idempotency-Key`.
    pub key: Option<(u64, u64)>,
}
codec!(struct Further { request, key });

/// Returns a digest of a location.
pub fn name_of(location: &str) -> u64 {
    digest(location.as_bytes()).first_chunk().map_or(0, |half| u64::from_be_bytes(*half))
}
