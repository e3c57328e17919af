//! The outline of a large document of a table: the ranges that most commits need not read.
//!
//! The items of five lists grow with the history. A few of them are *hot*: the last one of each
//! list, the first snapshot, those of branches and tags, the current and the highest schema. The
//! others are *cold*. Without its cold ranges a document is still valid, and describes a *thin*
//! table.
//!
//! 1. [`Outline::thin`] reads the hot bytes and checks them.
//! 2. [`Thin::decides`] says whether a commit does the same to the thin table as to the whole one.
//!    The ordinary code then applies it.
//! 3. [`Draft`] writes the new thin table, puts the cold ranges back, and finds the next outline.
//!
//! The digest of such a document has a CRC, which can be computed from those of its parts.

use std::ops::Range;

use crc32fast::Hasher;
use quorate_guest::{codec, versioned};

use crate::shared::digest::digest;

mod draft;
mod fields;
mod thin;

pub use draft::{Draft, Piece};
pub use fields::Fields;
pub use thin::{Held, Thin, Wanted};

/// The size from which a document gets an outline, in bytes.
pub const LARGE_BYTES: u64 = 32 << 10;
/// The number of newest snapshots that can be read without the older ones.
const RECENT_SNAPSHOTS: u64 = 256;
/// The number of these snapshots in one run.
const RECENT_RUN_MAX: u64 = 64;

/// The cold ranges of a document. Each entry of its snapshot log names one of its snapshots.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Outline {
    /// The digest in the pointer to the document.
    pub digest: [u8; 16],
    /// The cold ranges, in the order of the document.
    pub runs: Vec<Run>,
    /// The facts about the fields of all schemas.
    pub fields: Fields,
}
versioned!(struct Outline { 1 = { digest, runs, fields } });

/// Neighbouring items of a list, each with the comma after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Run {
    /// The list.
    pub list: List,
    /// The position of the first item in the list.
    pub index: u64,
    /// The number of items.
    pub count: u64,
    /// The offset in the document.
    pub start: u64,
    /// The length in bytes.
    pub bytes: u64,
    /// The CRC-32 of these bytes.
    pub checksum: u64,
}
codec!(struct Run { list, index, count, start, bytes, checksum });

/// The lists that grow with the history of a table, in the order of the document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are those of the fields")]
pub enum List {
    Schemas,
    Snapshots,
    Statistics,
    PartitionStatistics,
    SnapshotLog,
}
codec!(enum List {
    0 = Schemas,
    1 = Snapshots,
    2 = Statistics,
    3 = PartitionStatistics,
    4 = SnapshotLog,
});

impl Run {
    /// Returns the offsets in the document.
    pub fn range(&self) -> Range<u64> {
        self.start..self.start + self.bytes
    }

    /// Returns whether these are the bytes of the run.
    pub fn has(&self, bytes: &[u8]) -> bool {
        u64::from(crc32fast::hash(bytes)) == self.checksum
    }

    fn hasher(&self) -> Hasher {
        Hasher::new_with_initial_len(self.checksum as u32, self.bytes)
    }
}

/// Returns whether a document has the digest of a pointer, of either kind.
pub fn has_digest(document: &[u8], wanted: &[u8; 16]) -> bool {
    let bytes = document.len() as u64;
    let may_be_outlined = wanted[..4] == mark(bytes, 0)[..4];
    may_be_outlined && wanted.starts_with(&mark(bytes, crc32fast::hash(document)))
        || digest(document) == *wanted
}

/// Returns the digest of a document with an outline. It is also the `ETag`, so it ends with a part
/// that differs for each file.
fn digest_of(location: &str, bytes: u64, checksum: u32) -> [u8; 16] {
    let mut whole = digest(location.as_bytes());
    whole[..8].copy_from_slice(&mark(bytes, checksum));
    whole
}

/// Returns the beginning of that digest: length and CRC-32.
fn mark(bytes: u64, checksum: u32) -> [u8; 8] {
    (bytes << 32 | u64::from(checksum)).to_be_bytes()
}
