//! The outline of a large document of a table: the ranges that most commits need not read.

use quorate_guest::{codec, versioned};

/// The cold ranges of a document.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Outline {
    /// The digest in the pointer to the document.
    pub digest: [u8; 16],
    /// The cold ranges, in the order of the document.
    pub runs: Vec<Run>,
    /// No field of a cold schema has a higher id.
    pub last_field_id: u64,
}
versioned!(struct Outline { 1 = { digest, runs, last_field_id } });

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
