//! Framing of payloads. A payload is sent in one or more packets, called parts here, of less than
//! 16 MiB. Each part has a header with its length and a sequence number. A part of the maximum
//! length is always followed by another part, which may be empty.
//!
//! All functions work on buffers and never block.

use bytes::{Buf, BytesMut};
use mysql_common::constants::MAX_PAYLOAD_LEN;
use mysql_common::proto::codec::packet_to_chunks;

/// The size of a part's header: length and sequence number.
const HEADER_BYTES: usize = 4;

/// A protocol violation that ends the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Violation {
    /// A payload exceeds the maximum size.
    #[error("got a packet bigger than {0} bytes")]
    TooLarge(usize),
    /// A part has an unexpected sequence number.
    #[error("got packet {found} instead of {expected}")]
    OutOfOrder {
        /// The expected sequence number.
        expected: u8,
        /// The received sequence number.
        found: u8,
    },
}

/// Assembles payloads from parts. Buffers at most one payload.
///
/// Reads a payload that is too large to its end and discards it, because the client only reads the
/// error after it has sent everything.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    parts: BytesMut,
    oversized: Option<Discarded>,
}

/// The rest of a part that is being discarded.
#[derive(Debug)]
struct Discarded {
    left: usize,
    /// True if the payload ends with this part.
    last: bool,
}

impl Decoder {
    /// Returns the number of bytes of the unfinished payload that are no longer in the input.
    pub fn buffered(&self) -> usize {
        self.parts.len()
    }

    /// Returns the number of bytes that are missing to the end of the part in `input`, or of its
    /// header. Call it after [`decode`](Self::decode) has found no payload.
    pub fn missing(&self, input: &BytesMut) -> usize {
        if let Some(discarded) = self.oversized.as_ref().filter(|discarded| discarded.left > 0) {
            return discarded.left;
        }
        let length =
            input.first_chunk().map_or(0, |&[a, b, c, _]| u32::from_le_bytes([a, b, c, 0]));
        (HEADER_BYTES + length as usize).saturating_sub(input.len())
    }

    /// Removes the next payload from `input` and returns it once it is complete. `sequence` is the
    /// expected sequence number of the next part and is updated.
    pub fn decode(
        &mut self,
        input: &mut BytesMut,
        sequence: &mut u8,
        bytes_max: usize,
    ) -> Result<Option<BytesMut>, Violation> {
        // Each iteration removes a part from the input.
        loop {
            if let Some(discarded) = &mut self.oversized {
                let dropped = discarded.left.min(input.len());
                input.advance(dropped);
                discarded.left -= dropped;
                if discarded.left > 0 {
                    return Ok(None);
                }
                if discarded.last {
                    self.oversized = None;
                    return Err(Violation::TooLarge(bytes_max));
                }
            }
            let Some(&[a, b, c, found]) = input.first_chunk() else {
                return Ok(None);
            };
            let length = u32::from_le_bytes([a, b, c, 0]) as usize;
            if found != *sequence {
                return Err(Violation::OutOfOrder { expected: *sequence, found });
            }
            let last = length < MAX_PAYLOAD_LEN;
            if self.oversized.is_some() || self.parts.len() + length > bytes_max {
                self.parts = BytesMut::new();
                self.oversized = Some(Discarded { left: length, last });
            } else if input.len() < HEADER_BYTES + length {
                return Ok(None);
            }
            input.advance(HEADER_BYTES);
            *sequence = sequence.wrapping_add(1);
            if self.oversized.is_some() {
                continue;
            }
            let part = input.split_to(length);
            match self.parts.is_empty() {
                true => self.parts = part,
                false => self.parts.extend_from_slice(&part),
            }
            if last {
                return Ok(Some(std::mem::take(&mut self.parts)));
            }
        }
    }
}

/// Appends the payload that `write` writes, split into parts.
pub(super) fn encode(out: &mut BytesMut, sequence: &mut u8, write: impl FnOnce(&mut Vec<u8>)) {
    let mut payload = Vec::new();
    write(&mut payload);
    *sequence = packet_to_chunks(*sequence, &mut payload.as_slice(), out);
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    const BYTES_MAX: usize = 40 << 20;

    fn decode_all(bytes: &[u8], bytes_max: usize) -> Result<Vec<BytesMut>, Violation> {
        let mut input = BytesMut::from(bytes);
        let (mut decoder, mut sequence) = (Decoder::default(), 0);
        let mut payloads = Vec::new();
        while let Some(payload) = decoder.decode(&mut input, &mut sequence, bytes_max)? {
            payloads.push(payload);
        }
        Ok(payloads)
    }

    #[test]
    fn too_large_a_payload_is_refused_at_its_end_and_never_kept() {
        let mut payload = vec![0; MAX_PAYLOAD_LEN];
        payload.extend_from_slice(&[0; 11]);
        let (mut out, mut sequence) = (BytesMut::new(), 0);
        encode(&mut out, &mut sequence, |out| out.extend_from_slice(&payload));
        let (mut input, mut decoder, mut expected) = (BytesMut::new(), Decoder::default(), 0);
        let pieces: Vec<&[u8]> = out.chunks(100_000).collect();
        for (index, piece) in pieces.iter().enumerate() {
            input.extend_from_slice(piece);
            let decoded = decoder.decode(&mut input, &mut expected, 10);
            match index + 1 < pieces.len() {
                true => assert_eq!(decoded, Ok(None)),
                false => assert_eq!(decoded, Err(Violation::TooLarge(10))),
            }
            assert!(input.len() < HEADER_BYTES && decoder.parts.is_empty());
        }
        assert_eq!(expected, sequence);
    }

    #[test]
    fn a_part_out_of_order_is_refused() {
        let bytes = [1, 0, 0, 0, b'a', 1, 0, 0, 5, b'b'];
        assert_eq!(decode_all(&bytes, 10), Err(Violation::OutOfOrder { expected: 1, found: 5 }));
    }

    #[test]
    fn a_payload_of_the_longest_part_is_followed_by_an_empty_one() {
        for extra in [0, 1] {
            let payload = vec![7; MAX_PAYLOAD_LEN + extra];
            let (mut out, mut sequence) = (BytesMut::new(), 0);
            encode(&mut out, &mut sequence, |out| out.extend_from_slice(&payload));
            assert_eq!(sequence, 2);
            assert_eq!(out.len(), payload.len() + 2 * HEADER_BYTES);
            assert_eq!(decode_all(&out, BYTES_MAX).unwrap(), [&payload[..]]);
        }
    }

    proptest! {
        #[test]
        fn hostile_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let _decoded = decode_all(&bytes, 100);
        }

        #[test]
        fn payloads_arrive_whole_whatever_the_pieces(
            payloads in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..50), 1..10),
            piece in 1_usize..20,
        ) {
            let (mut out, mut sequence) = (BytesMut::new(), 0);
            for payload in &payloads {
                encode(&mut out, &mut sequence, |out| out.extend_from_slice(payload));
            }
            let (mut input, mut decoder, mut sequence) = (BytesMut::new(), Decoder::default(), 0);
            let mut found = Vec::new();
            for bytes in out.chunks(piece) {
                input.extend_from_slice(bytes);
                while let Some(payload) =
                    decoder.decode(&mut input, &mut sequence, 100).unwrap()
                {
                    found.push(payload.to_vec());
                }
            }
            prop_assert_eq!(found, payloads);
        }
    }
}
