//! The codec: a trait for everything that is logged, stored or sent, and its implementations for
//! the types of the standard library.

mod macros;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::layout::{Node, NodeId, Nodes};
use crate::pack::{DecodeError, Reader, Writer};

/// A type with a byte format. The macro [`codec!`](crate::codec!) implements the trait.
///
/// Formats must never change, because their bytes are logged, stored and hashed. To change a type,
/// add a new tag, use [`versioned!`](crate::versioned!), or migrate the stored values.
///
/// Every encoding must have at least one byte. The decoder of a list relies on this: it refuses a
/// count that exceeds the number of bytes that are left.
pub trait Codec {
    /// Appends the encoding to `out`.
    fn encode(&self, out: &mut Writer);

    /// Reads one value from the input.
    ///
    /// # Errors
    /// Fails if the input is cut short or holds bytes that [`encode`](Self::encode) never writes.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError>
    where
        Self: Sized;

    /// Returns the encoding.
    fn pack(&self) -> Vec<u8> {
        self.pack_with_capacity(0)
    }

    /// Returns the encoding. Allocates memory once if `capacity` is at least its length in bytes.
    fn pack_with_capacity(&self, capacity: usize) -> Vec<u8> {
        let mut out = Writer::with_capacity(capacity);
        self.encode(&mut out);
        out.finish()
    }

    /// Decodes bytes that hold exactly one value.
    ///
    /// # Errors
    /// As [`decode`](Self::decode). Also fails if bytes are left.
    fn unpack(bytes: &[u8]) -> Result<Self, DecodeError>
    where
        Self: Sized,
    {
        Reader::new(bytes).whole()
    }

    /// Decodes bytes that hold exactly one value. Fields of type [`Bytes`] share the memory of
    /// `bytes` instead of copying it.
    ///
    /// # Errors
    /// As [`unpack`](Self::unpack).
    fn unpack_shared(bytes: &Bytes) -> Result<Self, DecodeError>
    where
        Self: Sized,
    {
        Reader::shared(bytes).whole()
    }

    /// Describes the encoding, for the layout of a service.
    #[doc(hidden)]
    fn stored_as(nodes: &mut Nodes) -> NodeId
    where
        Self: Sized,
    {
        nodes.unknown::<Self>()
    }

    /// Appends a count and the items. Only `u8` has a faster implementation.
    #[doc(hidden)]
    fn encode_list(items: &[Self], out: &mut Writer)
    where
        Self: Sized,
    {
        out.count(items.len());
        items.iter().for_each(|item| item.encode(out));
    }

    /// Reads what [`encode_list`](Self::encode_list) wrote.
    #[doc(hidden)]
    fn decode_list(input: &mut Reader<'_>) -> Result<Vec<Self>, DecodeError>
    where
        Self: Sized,
    {
        let count = input.count()?;
        // An item may need much more memory than its bytes in the input. So this allocates no more
        // memory in advance than the input has bytes.
        let affordable = input.rest().len() / size_of::<Self>().max(1);
        let mut items = Vec::with_capacity(count.min(affordable));
        for _ in 0..count {
            items.push(Self::decode(input)?);
        }
        Ok(items)
    }
}

/// Reads a count and the items.
fn decode_items<T: Codec, C: FromIterator<T>>(input: &mut Reader<'_>) -> Result<C, DecodeError> {
    (0..input.count()?).map(|_| T::decode(input)).collect()
}

/// Implements [`Codec`] by one expression that writes a value and one that reads it.
macro_rules! primitive {
    ($(
        $type:ty: |$nodes:pat_param| $node:expr,
        |$value:ident, $out:ident| $write:expr, |$input:ident| $read:expr;
    )*) => {$(
        impl Codec for $type {
            fn encode(&self, $out: &mut Writer) {
                let $value = self;
                $write;
            }

            fn decode($input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                $read
            }

            fn stored_as(nodes: &mut Nodes) -> NodeId {
                let $nodes = &mut *nodes;
                let node = $node;
                nodes.add(node)
            }
        }
    )*};
}

primitive! {
    bool: |_| Node::Flag, |value, out| out.flag(*value), |input| input.flag();
    u16: |_| Node::Unsigned { bits: 16 },
        |value, out| out.unsigned((*value).into()), |input| narrow(input.unsigned()?);
    u32: |_| Node::Unsigned { bits: 32 },
        |value, out| out.unsigned((*value).into()), |input| narrow(input.unsigned()?);
    u64: |_| Node::Unsigned { bits: 64 },
        |value, out| out.unsigned(*value), |input| input.unsigned();
    i32: |_| Node::Signed { bits: 32 },
        |value, out| out.signed((*value).into()), |input| narrow(input.signed()?);
    i64: |_| Node::Signed { bits: 64 }, |value, out| out.signed(*value), |input| input.signed();
    f64: |_| Node::Float,
        |value, out| out.raw(&canonical(*value)), |input| input.array().map(Self::from_le_bytes);
    String: |_| Node::Text, |value, out| out.text(value), |input| input.text();
    Bytes: |nodes| Node::List(u8::stored_as(nodes)),
        |value, out| out.bytes(value), |input| input.shared_bytes();
}

fn narrow<T: TryFrom<W>, W>(value: W) -> Result<T, DecodeError> {
    T::try_from(value).map_err(|_| DecodeError::Range)
}

/// Returns the bytes of a float, with a single pattern for all NaNs.
fn canonical(value: f64) -> [u8; 8] {
    let bits = if value.is_nan() { f64::NAN.to_bits() } else { value.to_bits() };
    bits.to_le_bytes()
}

impl Codec for u8 {
    fn encode(&self, out: &mut Writer) {
        out.byte(*self);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.byte()
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        nodes.add(Node::Byte)
    }

    fn encode_list(items: &[Self], out: &mut Writer) {
        out.bytes(items);
    }

    fn decode_list(input: &mut Reader<'_>) -> Result<Vec<Self>, DecodeError> {
        input.bytes().map(<[u8]>::to_vec)
    }
}

impl<const N: usize> Codec for [u8; N] {
    fn encode(&self, out: &mut Writer) {
        out.raw(self);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.array()
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        nodes.add(Node::Array { bytes: N as u32 })
    }
}

/// 16 bytes, the highest first. Such numbers are mostly ids, which no shorter form would suit.
impl Codec for u128 {
    fn encode(&self, out: &mut Writer) {
        self.to_be_bytes().encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.array().map(Self::from_be_bytes)
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        let bytes = <[u8; 16]>::stored_as(nodes);
        nodes.named::<Self>(bytes)
    }
}

/// 16 bytes, in the order of the text.
#[cfg(feature = "uuid")]
impl Codec for uuid::Uuid {
    fn encode(&self, out: &mut Writer) {
        self.as_bytes().encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.array().map(Self::from_bytes)
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        let bytes = <[u8; 16]>::stored_as(nodes);
        nodes.named::<Self>(bytes)
    }
}

impl<T: Codec> Codec for Option<T> {
    fn encode(&self, out: &mut Writer) {
        out.flag(self.is_some());
        if let Some(value) = self {
            value.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        if input.flag()? { T::decode(input).map(Some) } else { Ok(None) }
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        let inner = T::stored_as(nodes);
        nodes.add(Node::Optional(inner))
    }
}

impl<T: Codec> Codec for Box<T> {
    fn encode(&self, out: &mut Writer) {
        (**self).encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        T::decode(input).map(Self::new)
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        T::stored_as(nodes)
    }
}

/// A slice can only be encoded. It is decoded as a [`Vec`].
impl<T: Codec> Codec for [T] {
    fn encode(&self, out: &mut Writer) {
        T::encode_list(self, out);
    }
}

impl<T: Codec> Codec for Vec<T> {
    fn encode(&self, out: &mut Writer) {
        T::encode_list(self, out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        T::decode_list(input)
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        let item = T::stored_as(nodes);
        nodes.add(Node::List(item))
    }
}

impl<T: Codec + Ord> Codec for BTreeSet<T> {
    fn encode(&self, out: &mut Writer) {
        out.count(self.len());
        self.iter().for_each(|item| item.encode(out));
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_items(input)
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        let item = T::stored_as(nodes);
        nodes.add(Node::Set(item))
    }
}

impl<K: Codec + Ord, V: Codec> Codec for BTreeMap<K, V> {
    fn encode(&self, out: &mut Writer) {
        out.count(self.len());
        for (key, value) in self {
            key.encode(out);
            value.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_items::<(K, V), _>(input)
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        let node = Node::Map { key: K::stored_as(nodes), value: V::stored_as(nodes) };
        nodes.add(node)
    }
}

impl Codec for () {
    fn encode(&self, _: &mut Writer) {}

    fn decode(_: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(())
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        nodes.add(Node::sequence([]))
    }
}

/// Implements [`Codec`] for a tuple: its fields, one after the other.
macro_rules! tuple {
    ($($type:ident $field:tt),*) => {
        impl<$($type: Codec),*> Codec for ($($type),*) {
            fn encode(&self, out: &mut Writer) {
                $(self.$field.encode(out);)*
            }

            fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                Ok(($($type::decode(input)?),*))
            }

            fn stored_as(nodes: &mut Nodes) -> NodeId {
                let node = Node::sequence([$(("", nodes.tuple_part::<$type>())),*]);
                nodes.add(node)
            }
        }
    };
}

tuple!(A 0, B 1);
tuple!(A 0, B 1, C 2);

#[cfg(test)]
mod tests;
