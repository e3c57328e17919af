//! Encodes and decodes the log's records.

use bytes::Bytes;
use quorate_wire::Codec;

use super::device::{Slot, entry_key};
use crate::storage::record::{Damage, seal, unseal};
use crate::types::{Entry, EntryPayload, RaftType, decode_entry, encode_entry};

/// Estimates the size of an entry in memory and on disk, in bytes.
pub(super) fn entry_size(entry: &Entry) -> usize {
    const FIXED: usize = 64;
    const PER_NODE: usize = 64;
    FIXED
        + match &entry.payload {
            EntryPayload::Blank => 0,
            EntryPayload::Normal(batch) => batch.0.len(),
            EntryPayload::Membership(membership) => PER_NODE * membership.nodes().count(),
        }
}

pub(super) fn seal_entry(entry: &Entry) -> Bytes {
    seal(&entry_key(entry.log_id.index), &encode_entry(entry)).into()
}

/// Decodes the record of an entry.
///
/// # Errors
/// When the record is damaged, or belongs to another entry.
pub fn unseal_entry(index: u64, record: &Bytes) -> Result<Entry, Damage> {
    let entry = decode_entry(&unseal(&entry_key(index), record)?)?;
    if entry.log_id.index == index {
        Ok(entry)
    } else {
        Err(Damage::Content(format!("it belongs to entry {}", entry.log_id.index)))
    }
}

/// Encodes the vote, the commit position or the purge position as a record.
pub(super) fn seal_slot<T>(slot: Slot, value: T) -> Bytes
where
    RaftType<T>: Codec,
{
    seal(&slot.key(), &RaftType(value).pack()).into()
}

/// Decodes what [`seal_slot`] wrote.
pub(super) fn unseal_slot<T>(slot: Slot, record: &Bytes) -> Result<T, Damage>
where
    RaftType<T>: Codec,
{
    let RaftType(value) = RaftType::unpack(&unseal(&slot.key(), record)?)?;
    Ok(value)
}
