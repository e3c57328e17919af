//! Reads the binary encoding of Avro.

use std::io::BufRead;

use anyhow::{Context, bail, ensure};

use crate::Unsupported;

/// Maximum length of a text in bytes. The longest ones are paths.
pub const TEXT_BYTES_MAX: usize = 64 << 10;
/// Maximum number of values: see [`Input::count_value`].
const EMPTY_VALUES_MAX: u64 = 1000;
const VALUES_PER_BYTE_MAX: u64 = 8;

/// Encoded values, read in order.
pub struct Input<R> {
    reader: R,
    position: u64,
    values: u64,
    bytes_max: u64,
}

impl<R: BufRead> Input<R> {
    pub fn new(reader: R) -> Self {
        Self { reader, position: 0, values: 0, bytes_max: u64::MAX }
    }

    /// Lets reads fail that go beyond this many bytes.
    pub fn limited(self, bytes_max: u64) -> Self {
        Self { bytes_max, ..self }
    }

    /// Returns the number of bytes that were read, or of values if that is higher.
    pub fn work(&self) -> u64 {
        self.position.max(self.values)
    }

    /// Returns the number of bytes that were read.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Counts bytes before they are read.
    fn advance(&mut self, bytes: u64) -> anyhow::Result<()> {
        ensure!(bytes <= self.bytes_max - self.position, Unsupported::too_large());
        self.position += bytes;
        Ok(())
    }

    /// Returns what was not read yet.
    pub fn into_inner(self) -> R {
        self.reader
    }

    /// Counts a value. Fails if there are far more values than bytes: a value can have no bytes, so
    /// a small file could have endlessly many.
    pub fn count_value(&mut self) -> anyhow::Result<()> {
        self.values += 1;
        let max = EMPTY_VALUES_MAX + VALUES_PER_BYTE_MAX * self.position;
        ensure!(self.values <= max, "it has too many empty values");
        ensure!(self.values <= self.bytes_max, Unsupported::too_large());
        Ok(())
    }

    pub fn is_at_end(&mut self) -> anyhow::Result<bool> {
        Ok(self.reader.fill_buf()?.is_empty())
    }

    /// Reads an `int` or `long`: seven bits in each byte, lowest first, with the sign in the lowest
    /// bit.
    pub fn long(&mut self) -> anyhow::Result<i64> {
        let mut value = 0_u64;
        for shift in (0..64).step_by(7) {
            let Some(&byte) = self.reader.fill_buf()?.first() else { bail!("it is torn") };
            self.reader.consume(1);
            self.advance(1)?;
            ensure!(shift < 63 || byte <= 1, "a number has more than 64 bits");
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((value >> 1).cast_signed() ^ -(value & 1).cast_signed());
            }
        }
        bail!("a number has too many bytes")
    }

    /// Reads the length of bytes or of a text.
    pub fn length(&mut self) -> anyhow::Result<u64> {
        u64::try_from(self.long()?).context("a length is negative")
    }

    /// Reads the beginning of a part of an array or map: the number of items, 0 at the end, and the
    /// number of their bytes if it is known.
    pub fn block(&mut self) -> anyhow::Result<(u64, Option<u64>)> {
        let count = self.long()?;
        let bytes = if count < 0 { Some(self.length()?) } else { None };
        Ok((count.unsigned_abs(), bytes))
    }

    pub fn skip(&mut self, bytes: u64) -> anyhow::Result<()> {
        self.pass(bytes, |_| ())
    }

    /// Reads a number of bytes, and passes them to a function in pieces.
    pub fn pass(&mut self, mut bytes: u64, mut take: impl FnMut(&[u8])) -> anyhow::Result<()> {
        self.advance(bytes)?;
        while bytes > 0 {
            let here = self.reader.fill_buf()?;
            ensure!(!here.is_empty(), "it is torn");
            let length = usize::try_from(bytes).unwrap_or(usize::MAX).min(here.len());
            take(&here[..length]);
            self.reader.consume(length);
            bytes -= length as u64;
        }
        Ok(())
    }

    /// Skips bytes with their length.
    pub fn skip_bytes(&mut self) -> anyhow::Result<()> {
        let length = self.length()?;
        self.skip(length)
    }

    /// Reads bytes with their length, which is at most `max`.
    pub fn bytes(&mut self, max: usize) -> anyhow::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.append(&mut bytes, max)?;
        Ok(bytes)
    }

    /// Works as [`bytes`](Self::bytes), and adds them to `out`.
    pub fn append(&mut self, out: &mut Vec<u8>, max: usize) -> anyhow::Result<()> {
        let length = self.length()?;
        ensure!(length <= max as u64, Unsupported(format!("a value has {length} bytes")));
        self.pass(length, |piece| out.extend_from_slice(piece))
    }

    pub fn text(&mut self) -> anyhow::Result<String> {
        Ok(String::from_utf8(self.bytes(TEXT_BYTES_MAX)?)?)
    }
}
