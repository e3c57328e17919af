//! Reads single fields from Avro files: manifests and manifest lists of Iceberg.
//!
//! An entry of a manifest has some hundred values, of which only two are needed here. So this
//! reader skips the rest instead of building values, and its memory does not depend on the file.
//! Fields are found by their ids, as the specification of Iceberg asks ("Column Projection",
//! "Avro").
//!
//! The format is in the Avro specification, "Object Container Files" and "Binary Encoding".

mod input;
mod schema;

use std::io::{BufRead, BufReader};

use anyhow::{Context, bail, ensure};
use flate2::bufread::DeflateDecoder;
use ruzstd::decoding::StreamingDecoder;

use input::Input;
use schema::{Schema, Type};

/// The first bytes of each file.
const MAGIC: &[u8] = b"Obj\x01";
/// Length in bytes of the mark between blocks.
const SYNC_BYTES: usize = 16;
/// Length in bytes of the checksum after a block that is compressed with Snappy.
const SNAPPY_CHECKSUM_BYTES: usize = 4;
/// Maximum depth of nested values.
const DEPTH_MAX: u32 = 64;
/// Maximum size of all uncompressed blocks of a file in bytes, and maximum ratio to the size of the
/// file. Small files can hold very large blocks of zeros.
const PLAIN_BYTES_MAX: u64 = 2 << 30;
const RATIO_MAX: u64 = 1000;
/// Maximum size of the schema in bytes.
const SCHEMA_BYTES_MAX: usize = 1 << 20;
/// Maximum length of the name of a compression in bytes.
const CODEC_BYTES_MAX: usize = 100;
/// Maximum size of an uncompressed block in bytes if it must be in memory as a whole.
const SNAPPY_BYTES_MAX: usize = 256 << 20;

/// A value that a reader asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Datum {
    /// An `int` or `long`.
    Int(i64),
    /// A `string`.
    Text(String),
}

/// Calls `visit` for each record of a file with the values of the fields that have these ids. A
/// value is `None` if it is null, or if the file has no such field.
///
/// # Errors
/// If the file is damaged, or if `visit` fails.
pub fn read<const N: usize>(
    file: &[u8],
    ids: [i64; N],
    mut visit: impl FnMut([Option<Datum>; N]) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let header = file.strip_prefix(MAGIC).context("it is no Avro file")?;
    let mut input = Input::new(header);
    let (mut schema, mut codec) = (None, "null".to_owned());
    loop {
        let (count, _bytes) = input.block()?;
        if count == 0 {
            break;
        }
        for _ in 0..count {
            match input.text()?.as_str() {
                "avro.schema" => schema = Some(Schema::parse(&input.bytes(SCHEMA_BYTES_MAX)?)?),
                "avro.codec" => codec = String::from_utf8(input.bytes(CODEC_BYTES_MAX)?)?,
                _ => input.skip_bytes()?,
            }
        }
    }
    let schema = schema.context("its header has no schema")?;
    let mut rest = input.into_inner();
    let sync = rest.split_off(..SYNC_BYTES).context("its header is torn")?;
    let mut left = PLAIN_BYTES_MAX.min(RATIO_MAX.saturating_mul(file.len() as u64));
    while !rest.is_empty() {
        let mut input = Input::new(rest);
        let (records, bytes) = (input.length()?, input.length()?);
        rest = input.into_inner();
        let bytes = usize::try_from(bytes)?;
        let block = rest.split_off(..bytes).context("it is torn")?;
        ensure!(rest.split_off(..SYNC_BYTES) == Some(sync), "a block has another length");
        let reader = Records { schema: &schema, ids, records, bytes_max: left };
        left -= match codec.as_str() {
            "null" => reader.read(block, &mut visit),
            "deflate" => reader.read(BufReader::new(DeflateDecoder::new(block)), &mut visit),
            "zstandard" => reader.read(BufReader::new(StreamingDecoder::new(block)?), &mut visit),
            "snappy" => reader.read(&snappy(block, left)?[..], &mut visit),
            other => bail!("it is compressed with '{other}', which is not supported"),
        }?;
    }
    Ok(())
}

/// Returns the content of a block that is compressed with Snappy, which has at most `max` bytes.
fn snappy(block: &[u8], max: u64) -> anyhow::Result<Vec<u8>> {
    let (block, checksum) =
        block.split_last_chunk::<SNAPPY_CHECKSUM_BYTES>().context("it is torn")?;
    let length = snap::raw::decompress_len(block)?;
    ensure!(length <= SNAPPY_BYTES_MAX && length as u64 <= max, "a block has {length} bytes");
    let plain = snap::raw::Decoder::new().decompress_vec(block)?;
    ensure!(crc32fast::hash(&plain).to_be_bytes() == *checksum, "a block has a wrong checksum");
    Ok(plain)
}

/// The records of one block.
struct Records<'a, const N: usize> {
    schema: &'a Schema,
    ids: [i64; N],
    records: u64,
    bytes_max: u64,
}

impl<const N: usize> Records<'_, N> {
    /// Visits the records, and returns the number of their bytes.
    fn read(
        &self,
        block: impl BufRead,
        visit: &mut impl FnMut([Option<Datum>; N]) -> anyhow::Result<()>,
    ) -> anyhow::Result<u64> {
        let mut input = Input::new(block).limited(self.bytes_max);
        for _ in 0..self.records {
            let mut found = [const { None }; N];
            self.value(&mut input, Schema::ROOT, None, &mut found, 0)?;
            visit(found)?;
        }
        ensure!(input.is_at_end()?, "a block has more records than it says");
        Ok(input.position())
    }

    /// Reads or skips a value. `slot` is its place in `found` if it is asked for.
    fn value(
        &self,
        input: &mut Input<impl BufRead>,
        of: usize,
        slot: Option<usize>,
        found: &mut [Option<Datum>; N],
        depth: u32,
    ) -> anyhow::Result<()> {
        ensure!(depth < DEPTH_MAX, "its values are nested more than {DEPTH_MAX} deep");
        input.count_value()?;
        ensure!(slot.is_none_or(|slot| found[slot].is_none()), "two fields have the same id");
        let depth = depth + 1;
        match (self.schema.get(of), slot) {
            (Type::Fixed(bytes), _) => input.skip(*bytes)?,
            (Type::Int, Some(slot)) => found[slot] = Some(Datum::Int(input.long()?)),
            (Type::Int, None) => drop(input.long()?),
            (Type::Bytes, Some(slot)) => found[slot] = Some(Datum::Text(input.text()?)),
            (Type::Bytes, None) => input.skip_bytes()?,
            (Type::Union(variants), _) => {
                let chosen = usize::try_from(input.long()?).ok().and_then(|at| variants.get(at));
                let chosen = chosen.context("a value has an unknown type")?;
                self.value(input, *chosen, slot, found, depth)?;
            }
            (Type::Record(fields), _) => {
                for (id, of) in fields {
                    let slot = id.and_then(|id| self.ids.iter().position(|asked| *asked == id));
                    self.value(input, *of, slot, found, depth)?;
                }
            }
            (Type::List { key, item }, _) => loop {
                let (count, bytes) = input.block()?;
                match bytes {
                    _ if count == 0 => break,
                    Some(bytes) => input.skip(bytes)?,
                    None => {
                        for _ in 0..count {
                            for of in key.iter().chain([item]) {
                                self.value(input, *of, None, found, depth)?;
                            }
                        }
                    }
                }
            },
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
