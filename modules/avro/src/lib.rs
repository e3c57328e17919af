//! Reads single fields from Avro files: manifests and manifest lists of Iceberg.
//!
//! An entry of a manifest has some hundred values, of which callers need few. So this
//! reader skips the rest instead of building values, and its memory does not depend on the file.
//! Fields are found by their ids, as the specification of Iceberg asks ("Column Projection",
//! "Avro"). [`lists`] reads and writes whole entries of manifest lists.
//!
//! The format is in the Avro specification, "Object Container Files" and "Binary Encoding".

mod input;
pub mod lists;
pub mod manifests;
pub mod output;
pub mod replay;
mod schema;

use std::io::{BufRead, BufReader};

use anyhow::{Context, anyhow, bail, ensure};
use flate2::bufread::DeflateDecoder;
use ruzstd::decoding::StreamingDecoder;
use ruzstd::decoding::errors::FrameDecoderError;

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
/// Maximum ratio of all uncompressed blocks of a file to its size. Small files can hold very large
/// blocks of zeros.
const RATIO_MAX: u64 = 1000;
/// Memory for each byte of a schema while it is parsed, at most.
const SCHEMA_RATIO: usize = 128;
/// The least that a block takes from a budget. Each one starts a new decoder.
const BLOCK_WORK: u64 = 512;
/// Maximum length of the name of a compression in bytes.
const CODEC_BYTES_MAX: usize = 100;

/// The error for a file that may be valid, but is beyond the limits or abilities of this reader.
#[derive(Debug)]
struct Unsupported(String);

impl Unsupported {
    fn too_large() -> Self {
        Self("it is too large without compression".to_owned())
    }
}

impl std::fmt::Display for Unsupported {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

/// A value that a reader asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Datum {
    /// An `int` or `long`.
    Int(i64),
    /// A `string`.
    Text(String),
}

/// The limits for one or several files.
#[derive(Debug, Clone)]
pub struct Budget {
    /// The work that is left: uncompressed bytes, or values if they are more.
    left: u64,
    /// The maximum size of a schema, and of the uncompressed data in memory, in bytes.
    schema_bytes: usize,
    block_bytes: usize,
    window_bytes: u64,
}

impl Budget {
    /// Returns limits for a module, which has little memory and time. All files together may have
    /// this many bytes without compression.
    pub fn small(bytes: u64) -> Self {
        Self { left: bytes, schema_bytes: 64 << 10, block_bytes: 8 << 20, window_bytes: 8 << 20 }
    }

    /// Returns the limits for one file of a program whose decoder has this many bytes of memory.
    /// They are never below those of a module.
    pub fn for_memory(bytes: usize) -> Self {
        let (least, most) = (Self::small(0), Self::large());
        // The parsed JSON is gone before the first block. A window can take twice its size.
        Self {
            left: most.left,
            schema_bytes: (bytes / SCHEMA_RATIO).clamp(least.schema_bytes, most.schema_bytes),
            block_bytes: bytes.clamp(least.block_bytes, most.block_bytes),
            window_bytes: (bytes as u64 / 2).clamp(least.window_bytes, most.window_bytes),
        }
    }

    /// Returns the limits for one file of a program.
    fn large() -> Self {
        Self {
            left: 2 << 30,
            schema_bytes: 1 << 20,
            block_bytes: 256 << 20,
            window_bytes: 128 << 20,
        }
    }
}

/// Calls `visit` for each record of a file with the values of the fields that have these ids. A
/// value is `None` if it is null, or if the file has no such field.
///
/// # Errors
/// If the file is damaged, or if `visit` fails.
pub fn read<const N: usize>(
    file: &[u8],
    ids: [i64; N],
    visit: impl FnMut([Option<Datum>; N]) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    read_within(file, &mut Budget::large(), ids, visit)
}

/// Works as [`read`], and takes the work from a budget.
///
/// # Errors
/// As [`read`], and if the budget does not suffice.
pub fn read_within<const N: usize>(
    file: &[u8],
    budget: &mut Budget,
    ids: [i64; N],
    visit: impl FnMut([Option<Datum>; N]) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    records(file, budget, &mut Picker { ids, visit })
}

/// Returns whether no reader of Avro can read a file. A file beyond the budget, or with an unknown
/// compression, only has to end with its mark. A cut exactly between two blocks cannot be seen.
pub fn is_damaged(file: &[u8], budget: &mut Budget) -> bool {
    let sync = file.strip_prefix(MAGIC).and_then(sync_mark);
    if sync.is_none_or(|sync| !file.ends_with(sync)) {
        return true;
    }
    read_within(file, budget, [], |[]| Ok(())).is_err_and(|error| {
        let cause = error.downcast_ref::<FrameDecoderError>();
        let lacks_memory = matches!(cause, Some(FrameDecoderError::WindowSizeTooBig { .. }));
        !error.is::<Unsupported>() && !lacks_memory
    })
}

/// Returns the mark that follows the keys and values of a header.
fn sync_mark(header: &[u8]) -> Option<&[u8]> {
    let mut input = Input::new(header);
    while let (count @ 1.., _) = input.block().ok()? {
        for _ in 0..count {
            input.skip_bytes().and_then(|()| input.skip_bytes()).ok()?;
        }
    }
    input.into_inner().get(..SYNC_BYTES)
}

/// A reader of records.
trait Visitor {
    /// Reads the next record.
    fn record(&mut self, schema: &Schema, input: &mut Input<impl BufRead>) -> anyhow::Result<()>;
}

/// Visits all records of a file.
fn records(file: &[u8], budget: &mut Budget, visitor: &mut impl Visitor) -> anyhow::Result<()> {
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
                "avro.schema" => schema = Some(input.bytes(budget.schema_bytes)?),
                "avro.codec" => codec = String::from_utf8(input.bytes(CODEC_BYTES_MAX)?)?,
                _ => input.skip_bytes()?,
            }
        }
    }
    let schema = schema.context("its header has no schema")?;
    // JSON has no zeros, but the unwritten part of a file has.
    ensure!(!schema.contains(&0), "its schema is damaged");
    let schema = &Schema::parse(&schema).map_err(|why| anyhow!(Unsupported(format!("{why:#}"))))?;
    let mut rest = input.into_inner();
    let sync = rest.split_off(..SYNC_BYTES).context("its header is torn")?;
    let reserve = budget.left.saturating_sub(RATIO_MAX.saturating_mul(file.len() as u64));
    while !rest.is_empty() {
        let mut input = Input::new(rest);
        let (records, bytes) = (input.length()?, input.length()?);
        rest = input.into_inner();
        let bytes = usize::try_from(bytes)?;
        let data = rest.split_off(..bytes).context("it is torn")?;
        ensure!(rest.split_off(..SYNC_BYTES) == Some(sync), "a block has another length");
        let left = budget.left.saturating_sub(reserve);
        ensure!(left > 0, Unsupported::too_large());
        let Budget { block_bytes, window_bytes, .. } = *budget;
        let block = Block { schema, records, bytes_max: left, budget };
        match codec.as_str() {
            "null" => block.read(data, visitor),
            "deflate" => block.read(BufReader::new(DeflateDecoder::new(data)), visitor),
            "zstandard" => {
                let plain = StreamingDecoder::new_with_max_window_size(data, window_bytes)?;
                block.read(BufReader::new(plain), visitor)
            }
            "snappy" => block.read(&snappy(data, left.min(block_bytes as u64))?[..], visitor),
            other => {
                let why = format!("it is compressed with '{other}', which is not supported");
                bail!(Unsupported(why))
            }
        }?;
    }
    Ok(())
}

/// Returns the content of a block that is compressed with Snappy, which has at most `max` bytes.
fn snappy(block: &[u8], max: u64) -> anyhow::Result<Vec<u8>> {
    let (block, checksum) =
        block.split_last_chunk::<SNAPPY_CHECKSUM_BYTES>().context("it is torn")?;
    let length = snap::raw::decompress_len(block)?;
    ensure!(length as u64 <= max, Unsupported(format!("a block has {length} bytes")));
    let plain = snap::raw::Decoder::new().decompress_vec(block)?;
    ensure!(crc32fast::hash(&plain).to_be_bytes() == *checksum, "a block has a wrong checksum");
    Ok(plain)
}

/// The records of one block.
struct Block<'a> {
    schema: &'a Schema,
    records: u64,
    bytes_max: u64,
    budget: &'a mut Budget,
}

impl Block<'_> {
    /// Visits the records. The budget also pays for a block that is damaged.
    fn read(self, plain: impl BufRead, visitor: &mut impl Visitor) -> anyhow::Result<()> {
        let mut input = Input::new(plain).limited(self.bytes_max);
        let result = (0..self.records).try_for_each(|_| visitor.record(self.schema, &mut input));
        self.budget.left = self.budget.left.saturating_sub(input.work().max(BLOCK_WORK));
        result?;
        ensure!(input.is_at_end()?, "a block has more records than it says");
        Ok(())
    }
}

/// Passes some fields of each record to a function.
struct Picker<F, const N: usize> {
    ids: [i64; N],
    visit: F,
}

impl<F: FnMut([Option<Datum>; N]) -> anyhow::Result<()>, const N: usize> Visitor for Picker<F, N> {
    fn record(&mut self, schema: &Schema, input: &mut Input<impl BufRead>) -> anyhow::Result<()> {
        let mut found = [const { None }; N];
        Fields { schema, ids: self.ids }.value(input, Schema::ROOT, None, &mut found, 0)?;
        (self.visit)(found)
    }
}

/// The fields that a reader asks for.
struct Fields<'a, const N: usize> {
    schema: &'a Schema,
    ids: [i64; N],
}

impl<const N: usize> Fields<'_, N> {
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
                if count == 0 {
                    break;
                }
                let begin = input.position();
                for _ in 0..count {
                    for of in key.iter().chain([item]) {
                        self.value(input, *of, None, found, depth)?;
                    }
                }
                // Else a reader that skips the items would find other paths than one that does not.
                let is_right = bytes.is_none_or(|bytes| bytes == input.position() - begin);
                ensure!(is_right, "a list has another length than it says");
            },
        }
        Ok(())
    }
}
