//! Typed keys whose encodings sort in the same order as the keys.
//!
//! Integers are big endian; signed ones have their sign bit flipped. Text and bytes may hold any
//! byte: 0x00 is written as 00 ff, and the end as 00 00, which sorts before every continuation. An
//! array and a UUID have a fixed length, and are written as they are. A tuple is encoded as the
//! sequence of its parts. So the encoding of the first parts is a prefix of the whole.

use quorate_wire::DecodeError;
use quorate_wire::layout::{Node, NodeId, Nodes};

/// A type that can be a key or a part of one.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a key or a part of an index",
    note = "use bool, an integer, String, Uuid, Vec<u8>, [u8; N] or a tuple of up to four of them, \
            or add `#[derive(Key)]` to an enum without fields"
)]
pub trait Key: Sized {
    /// The number of parts.
    #[doc(hidden)]
    const PART_COUNT: u32 = 1;

    /// A bit for each part that is an `i32`, the lowest for the first part.
    #[doc(hidden)]
    const I32_PARTS: u64 = 0;

    /// Appends the encoding to `out`.
    fn encode_key(&self, out: &mut Vec<u8>);

    /// Reads one key from the start of the input.
    ///
    /// # Errors
    /// Fails if the input is cut short or holds bytes that [`encode_key`](Self::encode_key) never
    /// writes.
    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError>;

    /// Describes the encoding of each part, for the layout of a service.
    #[doc(hidden)]
    fn stored_parts(nodes: &mut Nodes) -> Vec<NodeId> {
        vec![nodes.unknown::<Self>()]
    }
}

/// Appends the first parts of a key of the type `K`. Rust takes a number without a type for an
/// `i32`, whose encoding matches no other number. So such a prefix does not compile:
///
/// ```compile_fail,E0080
/// quorate_guest::Table::<(u32, i32), bool>::new(1).prefix(&7);
/// ```
pub(crate) fn encode_prefix<K: Key, P: Key>(prefix: &P, out: &mut Vec<u8>) {
    const {
        assert!(
            P::I32_PARTS & !K::I32_PARTS == 0,
            "a number in this prefix is an i32; give it the type of the key's part, as in `7u32`"
        );
    }
    prefix.encode_key(out);
}

/// Implements [`Key::stored_parts`] for a type that is one part.
macro_rules! one_part {
    ($type:ty) => {
        fn stored_parts(nodes: &mut Nodes) -> Vec<NodeId> {
            vec![nodes.add(Node::Key(stringify!($type).replace(' ', "")))]
        }
    };
}

fn take<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], DecodeError> {
    let (head, rest) = input.split_first_chunk().ok_or(DecodeError::Short)?;
    *input = rest;
    Ok(*head)
}

macro_rules! unsigned {
    ($($type:ty),*) => {$(
        impl Key for $type {
            fn encode_key(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_be_bytes());
            }

            fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
                Ok(Self::from_be_bytes(take(input)?))
            }

            one_part!($type);
        }
    )*};
}

unsigned!(u8, u16, u32, u64, u128);

impl<const N: usize> Key for [u8; N] {
    fn encode_key(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        take(input)
    }

    fn stored_parts(nodes: &mut Nodes) -> Vec<NodeId> {
        vec![nodes.add(Node::Key(format!("[u8;{N}]")))]
    }
}

#[cfg(feature = "service")]
impl Key for uuid::Uuid {
    fn encode_key(&self, out: &mut Vec<u8>) {
        self.as_bytes().encode_key(out);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        take(input).map(Self::from_bytes)
    }

    one_part!(Uuid);
}

impl Key for bool {
    fn encode_key(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        u8::decode_key(input)?.try_into().map_err(|_| DecodeError::Range)
    }

    one_part!(bool);
}

impl Key for i32 {
    const I32_PARTS: u64 = 1;

    fn encode_key(&self, out: &mut Vec<u8>) {
        (self.cast_unsigned() ^ (1 << 31)).encode_key(out);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        Ok((u32::decode_key(input)? ^ (1 << 31)).cast_signed())
    }

    one_part!(i32);
}

impl Key for i64 {
    fn encode_key(&self, out: &mut Vec<u8>) {
        (self.cast_unsigned() ^ (1 << 63)).encode_key(out);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        Ok((u64::decode_key(input)? ^ (1 << 63)).cast_signed())
    }

    one_part!(i64);
}

impl Key for Vec<u8> {
    fn encode_key(&self, out: &mut Vec<u8>) {
        encode_bytes(self, out);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        let mut bytes = Self::new();
        loop {
            match take(input)? {
                [0] => match take(input)? {
                    [0] => return Ok(bytes),
                    [u8::MAX] => bytes.push(0),
                    _ => return Err(DecodeError::Range),
                },
                [byte] => bytes.push(byte),
            }
        }
    }

    one_part!(Vec<u8>);
}

impl Key for String {
    fn encode_key(&self, out: &mut Vec<u8>) {
        encode_bytes(self.as_bytes(), out);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        Self::from_utf8(Vec::decode_key(input)?).map_err(|_| DecodeError::Utf8)
    }

    one_part!(String);
}

fn encode_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    out.reserve(bytes.len() + 2);
    for byte in bytes {
        out.push(*byte);
        if *byte == 0 {
            out.push(u8::MAX);
        }
    }
    out.extend_from_slice(&[0, 0]);
}

macro_rules! tuple {
    ($($part:ident $index:tt),*) => {
        impl<$($part: Key),*> Key for ($($part,)*) {
            const PART_COUNT: u32 = 0 $(+ $part::PART_COUNT)*;
            const I32_PARTS: u64 = {
                let mut bits = 0;
                let mut position = 0;
                $(
                    position += $part::PART_COUNT;
                    bits |= $part::I32_PARTS.unbounded_shl(position - $part::PART_COUNT);
                )*
                bits
            };

            fn encode_key(&self, out: &mut Vec<u8>) {
                $(self.$index.encode_key(out);)*
            }

            fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
                Ok(($($part::decode_key(input)?,)*))
            }

            fn stored_parts(nodes: &mut Nodes) -> Vec<NodeId> {
                [$($part::stored_parts(nodes)),*].concat()
            }
        }
    };
}

tuple!(A 0, B 1);
tuple!(A 0, B 1, C 2);
tuple!(A 0, B 1, C 2, D 3);

/// A key that is `P`, or a tuple whose first parts are. A bound such as `100..` so gets the type of
/// the key's part, and no other encoding.
pub trait StartsWith<P: Key> {}

impl<K: Key> StartsWith<K> for K {}
impl<A: Key, B> StartsWith<A> for (A, B) {}
impl<A: Key, B, C> StartsWith<A> for (A, B, C) {}
impl<A: Key, B, C, D> StartsWith<A> for (A, B, C, D) {}
impl<A: Key, B: Key, C> StartsWith<(A, B)> for (A, B, C) {}
impl<A: Key, B: Key, C, D> StartsWith<(A, B)> for (A, B, C, D) {}
impl<A: Key, B: Key, C: Key, D> StartsWith<(A, B, C)> for (A, B, C, D) {}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::prelude::*;

    use super::*;

    fn encoded<K: Key>(key: &K) -> Vec<u8> {
        let mut out = Vec::new();
        key.encode_key(&mut out);
        out
    }

    fn decoded<K: Key>(mut bytes: &[u8]) -> Result<(K, usize), DecodeError> {
        K::decode_key(&mut bytes).map(|key| (key, bytes.len()))
    }

    /// Checks that encodings sort as the values do, and that they decode to the same value.
    fn keeps_order<K: Key + Ord + std::fmt::Debug>(a: &K, b: &K) -> Result<(), TestCaseError> {
        prop_assert_eq!(encoded(a).cmp(&encoded(b)), a.cmp(b));
        let whole = encoded(a);
        let (key, rest) = decoded::<K>(&whole).unwrap();
        prop_assert_eq!((&key, rest), (a, 0));
        Ok(())
    }

    /// Generates short words of few letters: neighbours, prefixes of each other, and words with
    /// zeros at the end.
    fn word() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop::sample::select(vec![0u8, 1, b'a', 0xfe, 0xff]), 0..4)
    }

    fn text() -> impl Strategy<Value = String> {
        "[\u{0}\u{1}aä\u{10ffff}]{0,3}"
    }

    proptest! {
        #[test]
        fn integers_sort_as_their_encodings(a: (u64, u32, u8), b: (u64, u32, u8), c: i64, d: i64) {
            keeps_order(&a, &b)?;
            keeps_order(&c, &d)?;
            keeps_order(&(c % 2), &(d % 2))?;
            keeps_order(&(c as i32, c as u16), &(d as i32, d as u16))?;
        }

        #[test]
        fn wide_numbers_and_arrays_sort_as_their_encodings(a: ([u8; 2], u128), b: ([u8; 2], u128)) {
            keeps_order(&a, &b)?;
            keeps_order(&a.1, &b.1)?;
        }

        #[test]
        fn words_sort_as_their_encodings(a in word(), b in word(), c in text(), d in text()) {
            keeps_order(&a, &b)?;
            keeps_order(&c, &d)?;
        }

        #[test]
        fn tuples_sort_as_their_encodings(
            a in (word(), text(), -1..2i64, word()),
            b in (word(), text(), -1..2i64, word()),
        ) {
            keeps_order(&a, &b)?;
        }

        #[test]
        fn arbitrary_bytes_decode_to_what_encodes_to_them(
            bytes in prop::collection::vec(any::<u8>(), 0..24),
        ) {
            if let Ok((key, rest)) = decoded::<(u8, Vec<u8>)>(&bytes) {
                prop_assert_eq!(encoded(&key), &bytes[..bytes.len() - rest]);
            }
        }
    }

    #[test]
    fn the_encodings_never_change() {
        assert_eq!(encoded(&(1u8, 2u32)), [1, 0, 0, 0, 2]);
        assert_eq!(encoded(&([0u8, 9], 1u128)), [&[0, 9][..], &[0; 15], &[1]].concat());
        assert_eq!(encoded(&-1i64), [0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff]);
        assert_eq!(encoded(&(String::from("a\0"), 7u64)), *b"a\0\xff\0\0\0\0\0\0\0\0\0\x07");
    }

    #[test]
    fn the_first_parts_of_a_key_are_a_prefix_of_it() {
        let whole = encoded(&(String::from("db"), String::from("table"), 1u64));
        assert!(whole.starts_with(&encoded(&String::from("db"))));
        assert!(!whole.starts_with(&encoded(&String::from("d"))));
    }

    #[test]
    fn a_cut_or_unescaped_key_is_refused() {
        assert_eq!(decoded::<Vec<u8>>(b"a\0"), Err(DecodeError::Short));
        assert_eq!(decoded::<Vec<u8>>(b"a\0\x01"), Err(DecodeError::Range));
        assert_eq!(decoded::<String>(b"\xff\0\0"), Err(DecodeError::Utf8));
        assert_eq!(decoded::<u64>(&[0; 7]), Err(DecodeError::Short));
    }
}
