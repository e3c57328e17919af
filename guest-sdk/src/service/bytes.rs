//! Keys and values that stay bytes.
//!
//! A service in another language has a description of its types, and no types in Rust. Its tables,
//! indexes, queues and conversions are those of a service in Rust, over the two types here.

use quorate_wire::{Codec, DecodeError, Reader, Writer};

use crate::index::IndexedTable;
use crate::key::Key;

pub type ByteTable = IndexedTable<KeyBytes, ValueBytes>;

/// The encoding of a key. It takes all bytes that are left, so no other part can follow it.
#[derive(Clone)]
pub struct KeyBytes(pub Vec<u8>);

impl Key for KeyBytes {
    fn encode_key(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        Ok(Self(std::mem::take(input).to_vec()))
    }
}

/// The encoding of a row or a payload. It also takes all bytes that are left.
pub struct ValueBytes(pub Vec<u8>);

impl Codec for ValueBytes {
    fn encode(&self, out: &mut Writer) {
        out.raw(&self.0);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.raw(input.rest().len()).map(|bytes| Self(bytes.to_vec()))
    }
}
