//! The basic encodings: varints, bytes, text and options.

use bytes::Bytes;

use crate::codec::Codec;

/// The reason why bytes could not be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecodeError {
    /// The input ended in the middle of an item.
    Short,
    /// Bytes were left after the last item.
    Trailing,
    /// A number does not fit its type.
    Range,
    /// Text is not UTF-8.
    Utf8,
    /// A version or the tag of an enum is unknown. A newer program may have written it.
    Unknown(u8),
}

impl std::fmt::Display for DecodeError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Short => f.write_str("packed bytes end in the middle of an item"),
            Self::Trailing => f.write_str("packed bytes go on after the last item"),
            Self::Range => f.write_str("a packed number is out of range"),
            Self::Utf8 => f.write_str("packed text is not UTF-8"),
            Self::Unknown(byte) => write!(f, "packed bytes have unknown version or tag {byte}"),
        }
    }
}

impl std::error::Error for DecodeError {}

/// Encodes items into a byte list.
#[derive(Debug, Default, Clone)]
pub struct Writer {
    bytes: Vec<u8>,
}

impl Writer {
    /// Creates an empty writer.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty writer with room for `capacity` bytes.
    pub fn with_capacity(capacity: usize) -> Self {
        Self { bytes: Vec::with_capacity(capacity) }
    }

    /// Makes room for this number of further bytes.
    pub fn reserve(&mut self, bytes: usize) {
        self.bytes.reserve(bytes);
    }

    /// Returns the encoded bytes.
    pub fn finish(self) -> Vec<u8> {
        self.bytes
    }

    /// Returns the number of bytes written so far.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns whether nothing was written.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Writes one byte: a tag or a version.
    pub fn byte(&mut self, value: u8) {
        self.bytes.push(value);
    }

    /// Writes an unsigned LEB128 varint.
    pub fn unsigned(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.bytes.push((value as u8 & 0x7f) | 0x80);
            value >>= 7;
        }
        self.bytes.push(value as u8);
    }

    /// Writes a zigzag-encoded varint.
    pub fn signed(&mut self, value: i64) {
        self.unsigned(((value << 1) ^ (value >> 63)) as u64);
    }

    /// Writes the number of items that follow.
    pub fn count(&mut self, value: usize) {
        self.unsigned(value as u64);
    }

    /// Writes a length and the bytes.
    pub fn bytes(&mut self, value: &[u8]) {
        self.count(value.len());
        self.bytes.extend_from_slice(value);
    }

    /// Writes bytes without a length, for fields of fixed size.
    pub fn raw(&mut self, value: &[u8]) {
        self.bytes.extend_from_slice(value);
    }

    /// Writes a length and the UTF-8 bytes.
    pub fn text(&mut self, value: &str) {
        self.bytes(value.as_bytes());
    }

    /// Writes a boolean as 0 or 1.
    pub fn flag(&mut self, value: bool) {
        self.bytes.push(u8::from(value));
    }

    /// Writes 0 for `None`, or 1 and the bytes.
    pub fn optional_bytes(&mut self, value: Option<&[u8]>) {
        self.flag(value.is_some());
        if let Some(bytes) = value {
            self.bytes(bytes);
        }
    }
}

/// Decodes items from a byte list.
#[derive(Debug, Clone)]
pub struct Reader<'a> {
    rest: &'a [u8],
    /// The whole input, if decoded [`Bytes`] may share its memory.
    owner: Option<&'a Bytes>,
}

impl<'a> Reader<'a> {
    /// Creates a reader at the start of `bytes`.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, owner: None }
    }

    /// Creates a reader at the start of `bytes`. Decoded [`Bytes`] share the memory of `bytes`.
    pub fn shared(bytes: &'a Bytes) -> Self {
        Self { rest: bytes, owner: Some(bytes) }
    }

    /// Decodes the rest of the input, which must hold exactly one value.
    ///
    /// # Errors
    /// As [`Codec::decode`]. Also fails if bytes are left.
    pub fn whole<T: Codec>(mut self) -> Result<T, DecodeError> {
        let value = T::decode(&mut self)?;
        self.finish()?;
        Ok(value)
    }

    /// Returns whether all bytes were read.
    pub fn is_done(&self) -> bool {
        self.rest.is_empty()
    }

    /// Returns the bytes that were not read yet.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Checks that all bytes were read.
    ///
    /// # Errors
    /// Returns [`DecodeError::Trailing`] if bytes are left.
    pub fn finish(self) -> Result<(), DecodeError> {
        if self.rest.is_empty() { Ok(()) } else { Err(DecodeError::Trailing) }
    }

    /// Reads one byte.
    ///
    /// # Errors
    /// Fails at the end of the input.
    pub fn byte(&mut self) -> Result<u8, DecodeError> {
        let (first, rest) = self.rest.split_first().ok_or(DecodeError::Short)?;
        self.rest = rest;
        Ok(*first)
    }

    /// Reads an unsigned varint.
    ///
    /// # Errors
    /// Fails if the input ends inside the number, or if it exceeds 64 bits.
    pub fn unsigned(&mut self) -> Result<u64, DecodeError> {
        // Most numbers are short lengths, and the loop would cost a module several times the fuel.
        if let [only @ ..0x80, rest @ ..] = self.rest {
            self.rest = rest;
            return Ok(u64::from(*only));
        }

        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            if shift == 63 && bits > 1 {
                return Err(DecodeError::Range);
            }
            value |= bits << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(DecodeError::Range)
    }

    /// Reads a zigzag-encoded varint.
    ///
    /// # Errors
    /// As [`unsigned`](Self::unsigned).
    pub fn signed(&mut self) -> Result<i64, DecodeError> {
        let raw = self.unsigned()?;
        Ok((raw >> 1) as i64 ^ -((raw & 1) as i64))
    }

    /// Reads the number of items that follow. Each item has at least one byte, so a count larger
    /// than the rest of the input is refused. A caller can therefore allocate memory for it.
    ///
    /// # Errors
    /// As [`unsigned`](Self::unsigned). Also fails if the count is too large.
    pub fn count(&mut self) -> Result<usize, DecodeError> {
        let count = usize::try_from(self.unsigned()?).map_err(|_| DecodeError::Range)?;
        if count > self.rest.len() { Err(DecodeError::Short) } else { Ok(count) }
    }

    /// Reads a length and the bytes.
    ///
    /// # Errors
    /// Fails if the input ends before the last byte.
    pub fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let length = self.count()?;
        self.raw(length)
    }

    /// Reads a length and the bytes. Copies them unless the reader was made by
    /// [`shared`](Self::shared).
    ///
    /// # Errors
    /// As [`bytes`](Self::bytes).
    pub fn shared_bytes(&mut self) -> Result<Bytes, DecodeError> {
        let bytes = self.bytes()?;
        Ok(self.owner.map_or_else(|| Bytes::copy_from_slice(bytes), |all| all.slice_ref(bytes)))
    }

    /// Reads `length` bytes.
    ///
    /// # Errors
    /// Fails if fewer bytes are left.
    pub fn raw(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        if length > self.rest.len() {
            return Err(DecodeError::Short);
        }
        let (head, rest) = self.rest.split_at(length);
        self.rest = rest;
        Ok(head)
    }

    /// Reads `N` bytes.
    ///
    /// # Errors
    /// Fails if fewer bytes are left.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let raw = self.raw(N)?;
        let mut array = [0; N];
        array.copy_from_slice(raw);
        Ok(array)
    }

    /// Reads a length and UTF-8 text.
    ///
    /// # Errors
    /// Fails if the input ends before the last byte, or if the text is not UTF-8.
    pub fn text(&mut self) -> Result<String, DecodeError> {
        let bytes = self.bytes()?;
        std::str::from_utf8(bytes).map(str::to_owned).map_err(|_| DecodeError::Utf8)
    }

    /// Reads a boolean.
    ///
    /// # Errors
    /// Fails if the byte is neither 0 nor 1.
    pub fn flag(&mut self) -> Result<bool, DecodeError> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DecodeError::Range),
        }
    }

    /// Reads an option: 0, or 1 and the bytes.
    ///
    /// # Errors
    /// As [`flag`](Self::flag) and [`bytes`](Self::bytes).
    pub fn optional_bytes(&mut self) -> Result<Option<&'a [u8]>, DecodeError> {
        if self.flag()? { self.bytes().map(Some) } else { Ok(None) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_varint_over_64_bits_is_refused() {
        assert_eq!(Reader::new(&[0xff; 10]).unsigned(), Err(DecodeError::Range));
    }
}
