//! The binary layout of a backup.

use bytes::Bytes;
use crc32fast::Hasher;
use quorate_wire::{Codec, DecodeError, codec};

use crate::maintenance::backup::succession::Origin;
use crate::storage::snapshots::Manifest;
use crate::types::{Entry, LogId, RaftType, StateDigest};

/// The first bytes of a backup. The version follows.
pub const MAGIC: &[u8] = b"QUORATE-BACKUP\n";
/// The version of the backup format that this program writes and reads.
pub const VERSION: u8 = 1;
/// Size of a block's kind, number and length, in bytes.
pub const PREFIX_BYTES: usize = 9;
/// Size of a block's checksum, in bytes.
pub const SUFFIX_BYTES: usize = 4;
/// Largest payload of a block, in bytes. A greater length means that the file is damaged.
pub const BLOCK_BYTES_MAX: usize = 8 << 20;

/// The kind of a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Manifest,
    Chunk,
    Entries,
    Trailer,
}
codec!(enum Kind { 1 = Manifest, 2 = Chunk, 3 = Entries, 4 = Trailer });

/// The first block of a backup, which describes the rest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveManifest {
    /// The manifest of the snapshot.
    pub snapshot: Manifest,
    /// The id of the last log entry.
    pub last: LogId,
    /// The state digest after the last entry.
    pub digest: StateDigest,
    /// `name@version` and digest of the module that was active after the last entry.
    pub module: String,
    /// The name of the frontend that made the backup.
    pub frontend: String,
    /// The version of the program that made the backup, and the time: see
    /// [`release`](Self::release) and [`taken_us`](Self::taken_us). Both share one text, so that
    /// earlier releases can read the manifest.
    pub version: String,
}
codec!(struct ArchiveManifest {
    snapshot, last as RaftType, digest, module, frontend, version,
});

/// Separates the version of the program from the time in [`ArchiveManifest::version`].
pub const TAKEN: &str = " taken_us=";
/// Stands between both after the first generation, followed by its [`Origin`] as `kept@time`.
pub(super) const ORIGIN: &str = " origin=";

impl ArchiveManifest {
    /// Returns the version of the program that made the backup.
    pub fn release(&self) -> &str {
        let head = self.version.split(TAKEN).next().unwrap_or_default();
        head.split(ORIGIN).next().unwrap_or_default()
    }

    /// Returns the beginning of the generation. Backups of releases up to 0.2.3 do not have it.
    pub(super) fn origin(&self) -> Option<Origin> {
        let (_, origin) = self.version.split(TAKEN).next()?.split_once(ORIGIN)?;
        let (kept, time) = origin.split_once('@')?;
        Some(Origin { kept: kept.parse().ok()?, time: time.parse().ok()? })
    }

    /// Returns the time at which the backup was begun, in microseconds since 1970. Backups of
    /// releases up to 0.2.0 do not have it.
    pub fn taken_us(&self) -> Option<i64> {
        self.version.split_once(TAKEN)?.1.parse().ok()
    }
}

/// A part of one file of the snapshot.
pub struct Chunk {
    /// The index of the file among those of the manifest, from 0.
    pub file: u64,
    /// The number of the file's bytes that come before this part.
    pub offset: u64,
    /// The contents of the file from `offset` on, as far as this block has them.
    pub bytes: Bytes,
}
codec!(struct Chunk { file, offset, bytes });

pub fn pack_entries(entries: Vec<Entry>) -> Vec<u8> {
    entries.into_iter().map(RaftType).collect::<Vec<_>>().pack()
}

/// Unpacks what [`pack_entries`] packed. The entries share memory with the payload.
pub fn unpack_entries(payload: &Bytes) -> Result<Vec<Entry>, DecodeError> {
    let entries = Vec::unpack_shared(payload)?;
    Ok(entries.into_iter().map(|RaftType(entry)| entry).collect())
}

/// The last block of a backup, with totals of all bytes before it.
#[derive(Debug, PartialEq, Eq)]
pub struct Trailer {
    pub blocks: u64,
    pub bytes: u64,
    pub hash: [u8; 32],
}
codec!(struct Trailer { blocks, bytes, hash });

/// Encodes a block.
pub fn block(kind: Kind, number: u32, payload: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(PREFIX_BYTES + payload.len() + SUFFIX_BYTES);
    out.extend_from_slice(&kind.pack());
    out.extend_from_slice(&number.to_le_bytes());
    let length = u32::try_from(payload.len()).expect("a block is far below 4 GiB");
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(payload);
    let checksum = checksum(&out);
    out.extend_from_slice(&checksum.to_le_bytes());
    out.into()
}

/// Returns the CRC-32 of a block. `bytes` is the block without its checksum.
pub fn checksum(bytes: &[u8]) -> u32 {
    let mut hasher = Hasher::new();
    hasher.update(bytes);
    hasher.finalize()
}

/// Returns the header of a backup.
pub fn header() -> Bytes {
    [MAGIC, &[VERSION]].concat().into()
}
