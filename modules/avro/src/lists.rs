//! Reads and writes manifest lists of the formats 1 to 3: section "Manifest Lists" of the table
//! specification. Writers differ in the names and the order of fields, so an entry is never copied
//! as bytes.

use std::io::BufRead;

use anyhow::{Context, bail, ensure};

use crate::input::{Input, TEXT_BYTES_MAX};
use crate::schema::{Schema, Type};
use crate::{Budget, Fields, Visitor, output, records};

#[cfg(test)]
mod tests;
mod write;

pub use write::Writer;

/// Maximum size of the summaries of partitions in one entry, in bytes.
const PARTITIONS_BYTES_MAX: usize = 1 << 20;

/// An entry of a manifest list. A number is `None` if it is null, or if the list has no such field.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Entry {
    /// The location of the manifest.
    pub path: String,
    /// Its size in bytes.
    pub bytes: Option<i64>,
    /// The partition spec of its files.
    pub spec: Option<i64>,
    /// 0 for data files, 1 for delete files.
    pub content: Option<i64>,
    /// The sequence number of the snapshot that added it.
    pub sequence: Option<i64>,
    /// The lowest sequence number of its live files.
    pub min_sequence: Option<i64>,
    /// The snapshot that added it.
    pub snapshot: Option<i64>,
    /// The numbers of added, existing and deleted files.
    pub files: [Option<i64>; 3],
    /// The numbers of rows in them.
    pub rows: [Option<i64>; 3],
    /// The row id of its first new row.
    pub first_row_id: Option<i64>,
    /// The summaries of its partition fields.
    pub partitions: Partitions,
    /// True if it has an encryption key, or a value that this struct cannot hold.
    pub is_foreign: bool,
}

/// The summaries of partition fields, as [`Writer`] encodes them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Partitions {
    /// Their number; `None` for null.
    count: Option<usize>,
    encoded: Vec<u8>,
}

impl Partitions {
    /// Returns the summaries of fields that are never null or NaN, from their lower and upper
    /// bounds.
    pub fn between(bounds: &[[&[u8]; 2]]) -> Self {
        let mut encoded = Vec::new();
        for [lower, upper] in bounds {
            encoded.push(false.into());
            output::optional(&mut encoded, Some(false), |out, flag| out.push(flag.into()));
            output::optional(&mut encoded, Some(*lower), output::bytes);
            output::optional(&mut encoded, Some(*upper), output::bytes);
        }
        Self { count: Some(bounds.len()), encoded }
    }
}

impl Entry {
    /// Returns whether the manifest has data files, and not delete files.
    pub fn is_data(&self) -> bool {
        self.content.unwrap_or(0) == 0
    }

    /// Returns the number of rows in its added and existing files, if the list tells it.
    pub fn live_rows(&self) -> Option<u64> {
        let [added, existing, _] = self.rows.map(|rows| u64::try_from(rows?).ok());
        added?.checked_add(existing?)
    }

    fn number(&mut self, id: i64) -> Option<&mut Option<i64>> {
        Some(match id {
            501 => &mut self.bytes,
            502 => &mut self.spec,
            503 => &mut self.snapshot,
            504 => &mut self.files[0],
            505 => &mut self.files[1],
            506 => &mut self.files[2],
            512 => &mut self.rows[0],
            513 => &mut self.rows[1],
            514 => &mut self.rows[2],
            515 => &mut self.sequence,
            516 => &mut self.min_sequence,
            517 => &mut self.content,
            520 => &mut self.first_row_id,
            _ => return None,
        })
    }
}

/// Calls `visit` for each entry of a manifest list.
///
/// # Errors
/// If the file is damaged or no manifest list, if the budget does not suffice, or if `visit` fails.
pub fn read(
    file: &[u8],
    budget: &mut Budget,
    visit: impl FnMut(&Entry) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    records(file, budget, &mut Reader { entry: Entry::default(), visit })
}

/// Reads all entries into the same memory.
struct Reader<F> {
    entry: Entry,
    visit: F,
}

impl<F: FnMut(&Entry) -> anyhow::Result<()>> Visitor for Reader<F> {
    fn record(&mut self, schema: &Schema, input: &mut Input<impl BufRead>) -> anyhow::Result<()> {
        let Type::Record(fields) = schema.get(Schema::ROOT) else { bail!("it has no records") };
        let Entry { path, partitions, .. } = std::mem::take(&mut self.entry);
        let (entry, mut path) = (&mut self.entry, path.into_bytes());
        path.clear();
        entry.partitions.encoded = partitions.encoded;
        entry.partitions.encoded.clear();
        for &(id, of) in fields {
            let of = chosen(schema, input, of)?;
            let has_partitions = entry.partitions.count.is_some();
            let number = id.and_then(|id| entry.number(id)).filter(|number| number.is_none());
            match (id, schema.get(of), number) {
                (_, Type::Fixed(0), _) => {}
                (_, Type::Int, Some(number)) => *number = Some(input.long()?),
                (Some(500), Type::Bytes, _) if path.is_empty() => {
                    input.append(&mut path, TEXT_BYTES_MAX)?;
                }
                (Some(507), Type::List { key: None, item }, _) if !has_partitions => {
                    summaries(schema, input, *item, entry)?;
                }
                // Some writers have an empty key for none.
                (Some(519), Type::Bytes, _) => {
                    entry.is_foreign |= !input.bytes(TEXT_BYTES_MAX)?.is_empty();
                }
                _ => skip(schema, input, of, entry)?,
            }
        }
        ensure!(!path.is_empty(), "an entry names no file");
        entry.path = String::from_utf8(path)?;
        (self.visit)(entry)
    }
}

/// Returns the type of the next value, which for a union is one of its variants.
pub(crate) fn chosen(
    schema: &Schema,
    input: &mut Input<impl BufRead>,
    of: usize,
) -> anyhow::Result<usize> {
    input.count_value()?;
    let Type::Union(variants) = schema.get(of) else { return Ok(of) };
    let chosen = usize::try_from(input.long()?).ok().and_then(|at| variants.get(at));
    chosen.copied().context("a value has an unknown type")
}

/// Skips a value that an entry cannot hold.
fn skip(
    schema: &Schema,
    input: &mut Input<impl BufRead>,
    of: usize,
    entry: &mut Entry,
) -> anyhow::Result<()> {
    entry.is_foreign = true;
    Fields { schema, ids: [] }.value(input, of, None, &mut [], 0)
}

/// Reads the array with the summaries of partition fields.
fn summaries(
    schema: &Schema,
    input: &mut Input<impl BufRead>,
    item: usize,
    entry: &mut Entry,
) -> anyhow::Result<()> {
    let mut count = 0;
    while let (items @ 1.., _) = input.block()? {
        for _ in 0..items {
            let of = chosen(schema, input, item)?;
            match schema.get(of) {
                Type::Record(fields) => summary(schema, input, fields, entry)?,
                _ => skip(schema, input, of, entry)?,
            }
            count += 1;
            let bytes = entry.partitions.encoded.len();
            ensure!(bytes <= PARTITIONS_BYTES_MAX, "the partitions of an entry are too large");
        }
    }
    entry.partitions.count = Some(count);
    Ok(())
}

fn summary(
    schema: &Schema,
    input: &mut Input<impl BufRead>,
    fields: &[(Option<i64>, usize)],
    entry: &mut Entry,
) -> anyhow::Result<()> {
    let (mut has_null, mut has_nan, mut lower, mut upper) = (None, None, None, None);
    for &(id, of) in fields {
        let of = chosen(schema, input, of)?;
        match (id, schema.get(of)) {
            (_, Type::Fixed(0)) => {}
            (Some(509), Type::Fixed(1)) => input.pass(1, |flag| has_null = Some(flag != [0]))?,
            (Some(518), Type::Fixed(1)) => input.pass(1, |flag| has_nan = Some(flag != [0]))?,
            (Some(510), Type::Bytes) => lower = Some(input.bytes(TEXT_BYTES_MAX)?),
            (Some(511), Type::Bytes) => upper = Some(input.bytes(TEXT_BYTES_MAX)?),
            _ => skip(schema, input, of, entry)?,
        }
    }
    entry.is_foreign |= has_null.is_none();
    let out = &mut entry.partitions.encoded;
    out.push(has_null.unwrap_or(true).into());
    output::optional(out, has_nan, |out, flag| out.push(flag.into()));
    output::optional(out, lower.as_deref(), output::bytes);
    output::optional(out, upper.as_deref(), output::bytes);
    Ok(())
}
