//! Byte formats for the types of openraft: for the log, for snapshots and for messages between
//! frontends.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Reader, Writer};

use super::consensus::{
    Entry, EntryPayload, LeaderId, LogId, Membership, Peer, StoredMembership, Vote,
};
use super::entry::Batch;
use super::ids::NodeId;

/// Wraps a type of openraft, which cannot implement [`Codec`] itself because another crate defines
/// it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RaftType<T>(pub T);

impl Codec for RaftType<LogId> {
    fn encode(&self, out: &mut Writer) {
        let LogId { leader_id: LeaderId { term, node_id }, index } = self.0;
        (term, node_id, index).encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (term, node_id, index) = Codec::decode(input)?;
        Ok(Self(LogId { leader_id: LeaderId { term, node_id }, index }))
    }
}

impl Codec for RaftType<Vote> {
    fn encode(&self, out: &mut Writer) {
        let Vote { leader_id: LeaderId { term, node_id }, committed } = self.0;
        (term, node_id, committed).encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (term, node_id, committed) = Codec::decode(input)?;
        Ok(Self(Vote { leader_id: LeaderId { term, node_id }, committed }))
    }
}

/// Implements [`Codec`] for optional values. A generic implementation would apply to itself without
/// end when the compiler looks for the type.
macro_rules! optional {
    ($($type:ty),+) => {$(
        impl Codec for RaftType<Option<$type>> {
            fn encode(&self, out: &mut Writer) {
                self.0.map(RaftType).encode(out);
            }

            fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                Ok(Self(Option::decode(input)?.map(|RaftType(value)| value)))
            }
        }
    )+};
}

optional!(LogId, Vote);

/// A log entry for each frontend.
impl Codec for RaftType<BTreeMap<NodeId, LogId>> {
    fn encode(&self, out: &mut Writer) {
        let entries: BTreeMap<_, _> = self.0.iter().map(|(id, at)| (*id, RaftType(*at))).collect();
        entries.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let entries: BTreeMap<NodeId, RaftType<LogId>> = Codec::decode(input)?;
        Ok(Self(entries.into_iter().map(|(id, RaftType(at))| (id, at)).collect()))
    }
}

/// The voters of each configuration, and the id and address of every member.
impl Codec for RaftType<Membership> {
    fn encode(&self, out: &mut Writer) {
        self.0.get_joint_config().encode(out);
        let nodes: BTreeMap<_, _> = self.0.nodes().map(|(id, peer)| (*id, peer.clone())).collect();
        nodes.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (voters, nodes): (Vec<_>, BTreeMap<NodeId, Peer>) = Codec::decode(input)?;
        // openraft refuses a voter without an address.
        Membership::new(voters, nodes).map(Self).map_err(|_| DecodeError::Range)
    }
}

impl Codec for RaftType<StoredMembership> {
    fn encode(&self, out: &mut Writer) {
        (RaftType(*self.0.log_id()), RaftType(self.0.membership().clone())).encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (RaftType(log_id), RaftType(membership)) = Codec::decode(input)?;
        Ok(Self(StoredMembership::new(log_id, membership)))
    }
}

impl Codec for RaftType<Entry> {
    fn encode(&self, out: &mut Writer) {
        RaftType(self.0.log_id).encode(out);
        match &self.0.payload {
            EntryPayload::Blank => out.byte(0),
            EntryPayload::Normal(batch) => (1u8, batch.0.clone()).encode(out),
            EntryPayload::Membership(members) => (2u8, RaftType(members.clone())).encode(out),
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let RaftType(log_id) = Codec::decode(input)?;
        let payload = match input.byte()? {
            0 => EntryPayload::Blank,
            1 => EntryPayload::Normal(Batch(Codec::decode(input)?)),
            2 => EntryPayload::Membership(RaftType::decode(input)?.0),
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self(Entry { log_id, payload }))
    }
}

/// Packs a log entry, as the log database stores it and frontends send it.
pub fn encode_entry(entry: &Entry) -> Vec<u8> {
    /// The maximum size of the log id, the tag and the length of the batch.
    const HEAD_BYTES: usize = 42;
    let batch = if let EntryPayload::Normal(batch) = &entry.payload { batch.0.len() } else { 0 };
    RaftType(entry.clone()).pack_with_capacity(HEAD_BYTES + batch)
}

/// Unpacks a log entry. Its batch shares memory with `packed`.
///
/// # Errors
/// If the bytes are cut short, have trailing bytes, or have an unknown tag.
pub fn decode_entry(packed: &Bytes) -> Result<Entry, DecodeError> {
    RaftType::unpack_shared(packed).map(|RaftType(entry)| entry)
}
