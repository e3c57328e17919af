//! The position of the state, and the chain of state digests.
//!
//! The digest of an entry covers the previous digest, the LSN, the outcome and the events of each
//! command, and the writes of the entry in key order. It does not cover rows that follow from
//! these: the outcomes kept for repeated requests, the position itself and the ring of digests.
//! Entries without commands also advance the chain. So two frontends have equal digests only if
//! they have applied the same number of entries, all with the same effects. From the second level
//! on, the words of the host's refusals do not count (`words`).

use bytes::Bytes;
use quorate_wire::{Codec, Writer, codec};

use super::keys;
use super::rows;
use super::words;
use crate::types::{
    ClusterId, Feature, Level, LogId, Lsn, Outcome, RaftType, StateDigest, View, ViewError, Writes,
};
use crate::wasm::Event;

/// The number of digests that are kept, for the newest entries. Frontends whose LSNs are further
/// apart cannot compare digests. An offline check of the log can go back further.
pub const DIGESTS_KEPT: u32 = 4096;

/// The input of a digest is hashed in portions of this many bytes, so that it is no further copy of
/// an entry's writes.
const PORTION_BYTES: usize = 64 << 10;

/// The position of a state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Position {
    /// The log id of the last applied entry.
    pub log_id: Option<LogId>,
    /// The state digest after that entry.
    pub digest: StateDigest,
    /// The latest time in the applied entries, by the leaders' clocks, in microseconds since 1970.
    /// Only a reset sets it back.
    pub clock_us: u64,
}
codec!(struct Position { log_id as RaftType, digest, clock_us });

impl Position {
    /// Returns the LSN of the last applied entry, or 0 if there is none.
    pub fn lsn(&self) -> Lsn {
        Lsn(self.log_id.map_or(0, |id| id.index))
    }

    /// Returns the LSN of the next entry to apply.
    pub fn next(&self) -> Lsn {
        Lsn(self.log_id.map_or(0, |id| id.index + 1))
    }

    /// Reads the position of a state. An empty state has the default position.
    pub fn load(view: &dyn View) -> Result<Self, ViewError> {
        Ok(rows::find(view, &keys::POSITION)?.unwrap_or_default())
    }

    /// Returns the key and the value of this position's row in the ring of digests.
    pub fn ring_row(&self) -> (Bytes, Bytes) {
        (slot(self.lsn()), (self.lsn(), self.digest).pack().into())
    }
}

/// Returns the digest at an LSN, if it is still kept.
pub fn digest_at(view: &dyn View, lsn: Lsn) -> Result<Option<StateDigest>, ViewError> {
    let kept: Option<(Lsn, StateDigest)> = rows::find(view, &slot(lsn))?;
    Ok(kept.filter(|(at, _)| *at == lsn).map(|(_, digest)| digest))
}

fn slot(lsn: Lsn) -> Bytes {
    let slot = lsn.0 % u64::from(DIGESTS_KEPT);
    keys::digest(u32::try_from(slot).expect("below a 32-bit number"))
}

/// The author of the words with which a command was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Author {
    /// The active module, whose words are the same on all frontends.
    Module,
    /// This release of the host or, for a repeated command, an earlier one.
    Host,
}

/// The bytes of one entry that its digest covers.
pub struct DigestInput {
    hasher: blake3::Hasher,
    /// The bytes that the hasher has not seen yet.
    out: Writer,
    covers_words: bool,
}

impl DigestInput {
    /// Begins the input for the digest of entry `lsn`. `previous` is the digest of the previous
    /// entry, and `level` was in force after it.
    pub fn new(previous: StateDigest, lsn: Lsn, level: Level) -> Self {
        let mut out = Writer::with_capacity(1024);
        (previous, lsn).encode(&mut out);
        let covers_words = !level.has(Feature::DigestsWithoutWords);
        Self { hasher: blake3::Hasher::new(), out, covers_words }
    }

    /// Adds the outcome and the events of a command, and returns their size in bytes.
    pub fn command(&mut self, at: Lsn, outcome: &Outcome, author: Author, events: &[Event]) -> u64 {
        let bytes_before = self.out.len();
        at.encode(&mut self.out);
        if self.covers_words || author == Author::Module {
            outcome.encode(&mut self.out);
        } else {
            words::outcome_without(outcome).encode(&mut self.out);
        }
        events.encode(&mut self.out);
        let bytes = self.out.len() - bytes_before;
        self.hash_full_portion();
        bytes as u64
    }

    /// Adds the writes of the entry, encoded as a map, and returns its digest.
    pub fn finish(mut self, writes: &Writes) -> StateDigest {
        self.out.count(writes.len());
        for (key, row) in writes {
            let without_words = match row {
                Some(row) if !self.covers_words => words::row_without(key, row),
                _ => None,
            };
            let row = if without_words.is_some() { &without_words } else { row };
            key.encode(&mut self.out);
            row.encode(&mut self.out);
            self.hash_full_portion();
        }
        StateDigest(*self.hasher.update(&self.out.finish()).finalize().as_bytes())
    }

    fn hash_full_portion(&mut self) {
        if self.out.len() >= PORTION_BYTES {
            self.hasher.update(&std::mem::take(&mut self.out).finish());
        }
    }
}

/// Returns the random seed of one command. Clients cannot guess it, and it is equal on all
/// frontends.
pub fn seed(cluster: ClusterId, lsn: Lsn, index: u32, entropy: &[u8; 16]) -> [u8; 32] {
    let mut input = [0; 36];
    input[..8].copy_from_slice(&cluster.0.to_le_bytes());
    input[8..16].copy_from_slice(&lsn.0.to_le_bytes());
    input[16..20].copy_from_slice(&index.to_le_bytes());
    input[20..].copy_from_slice(entropy);
    *blake3::hash(&input).as_bytes()
}
