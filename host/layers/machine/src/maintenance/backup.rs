//! Backup archives: one file with a snapshot and the log after it.
//!
//! ```text
//! header     15 bytes "QUORATE-BACKUP\n", 1 byte version
//! block      1 byte kind, 4 bytes number, 4 bytes length, payload, 4 bytes CRC-32 of all before
//!   manifest   first, once: the snapshot's manifest, the last entry and its state digest
//!   chunk      the next bytes of the snapshot's files, in order
//!   entries    the log after the snapshot, up to the last entry
//!   trailer    last, once: number of blocks and bytes before it, and their BLAKE3 hash
//! ```
//!
//! Numbers are little-endian. Blocks are numbered from 0, so a missing, repeated or misplaced block
//! is found at its position. Payloads are encoded as defined in `quorate_wire`.
//!
//! This format has three properties:
//! - Any changed or missing byte is detected, and reported with its position in the file.
//! - A backup is written and read sequentially, so it can be sent while it is made.
//! - A state can be restored at every LSN from that of the snapshot to that of the last entry.

mod layout;
mod names;
mod read;
mod save;
mod spool;
mod succession;
#[cfg(test)]
mod tests;
mod transfer;
mod unfinished;

pub use layout::Chunk;
pub use layout::{ArchiveManifest, BLOCK_BYTES_MAX};
pub use names::{Name, Series, Stored};
pub(in crate::maintenance) use read::walk;
pub use read::{ArchiveError, read_archive};
pub use read::{Layout, Part, walk_in};
pub use save::{Backups, SAVES_MAX, Saving};
pub use transfer::{
    Checked, NextPart, Place, TransferError, Transfers, check_parts, check_stream,
    is_data_directory,
};
