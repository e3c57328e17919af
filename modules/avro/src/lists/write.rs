//! Writes manifest lists.

use anyhow::{Context, ensure};

use super::Entry;
use crate::{SYNC_BYTES, output};

/// The type of the summaries of partition fields.
const PARTITIONS: &str = concat!(
    r#"{"type":"array","element-id":508,"items":{"type":"record","name":"r508","fields":["#,
    r#"{"name":"contains_null","type":"boolean","field-id":509},"#,
    r#"{"name":"contains_nan","type":["null","boolean"],"default":null,"field-id":518},"#,
    r#"{"name":"lower_bound","type":["null","bytes"],"default":null,"field-id":510},"#,
    r#"{"name":"upper_bound","type":["null","bytes"],"default":null,"field-id":511}]}}"#,
);
/// Names, types and ids of the counts of files and rows, which only format 1 may leave out.
const COUNTS: [(&str, &str, i64); 6] = [
    ("added_files_count", "int", 504),
    ("existing_files_count", "int", 505),
    ("deleted_files_count", "int", 506),
    ("added_rows_count", "long", 512),
    ("existing_rows_count", "long", 513),
    ("deleted_rows_count", "long", 514),
];

/// Writes a series of manifest lists, each with all entries of the one before. An entry is encoded
/// and compressed once.
pub struct Writer {
    format: u8,
    sync: [u8; SYNC_BYTES],
    /// The finished blocks, the oldest first.
    blocks: Vec<Vec<u8>>,
    /// The entries of the next block, and their number.
    plain: Vec<u8>,
    entries: usize,
    plain_bytes: usize,
    count: u64,
}

impl Writer {
    /// Creates a writer for a format from 1 to 3. `sync` is random.
    pub fn new(format: u8, sync: [u8; SYNC_BYTES]) -> Self {
        let (blocks, plain) = (Vec::new(), Vec::new());
        Self { format, sync, blocks, plain, entries: 0, plain_bytes: 0, count: 0 }
    }

    /// Returns the size of all entries without compression, in bytes.
    pub fn plain_bytes(&self) -> usize {
        self.plain_bytes
    }

    /// Returns the number of entries in the finished blocks. After a list, these are its entries.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Adds an entry.
    ///
    /// # Errors
    /// If it lacks a value that the format needs, or has one that would be lost.
    pub fn add(&mut self, entry: &Entry) -> anyhow::Result<()> {
        let before = self.plain.len();
        encode(self.format, entry, &mut self.plain).inspect_err(|_| self.plain.truncate(before))?;
        self.entries += 1;
        self.plain_bytes += self.plain.len() - before;
        Ok(())
    }

    /// Returns a list with these properties in its header, and all entries so far. Those that were
    /// added since the last list come first.
    ///
    /// # Errors
    /// If the compression fails.
    pub fn list(&mut self, properties: &[(&str, String)]) -> anyhow::Result<Vec<u8>> {
        self.end_block()?;
        let mut file = output::header(&schema(self.format), properties, &self.sync);
        file.reserve_exact(self.blocks.iter().map(Vec::len).sum());
        self.blocks.iter().rev().for_each(|block| file.extend_from_slice(block));
        Ok(file)
    }

    /// Lets later entries come before those so far.
    ///
    /// # Errors
    /// If the compression fails.
    pub fn end_block(&mut self) -> anyhow::Result<()> {
        let (entries, plain) = (std::mem::take(&mut self.entries), std::mem::take(&mut self.plain));
        if entries > 0 {
            self.blocks.push(output::block(entries, &plain, &self.sync)?);
            self.count += entries as u64;
        }
        Ok(())
    }
}

fn schema(format: u8) -> String {
    let required = |(name, of, id): (&str, &str, i64)| {
        format!(r#"{{"name":"{name}","type":"{of}","field-id":{id}}}"#)
    };
    let nullable = |name: &str, of: &str, id: i64| {
        format!(r#"{{"name":"{name}","type":["null",{of}],"default":null,"field-id":{id}}}"#)
    };
    let optional = |(name, of, id): (&str, &str, i64)| nullable(name, &format!("\"{of}\""), id);
    let first = [
        ("manifest_path", "string", 500),
        ("manifest_length", "long", 501),
        ("partition_spec_id", "int", 502),
    ];
    let mut fields = first.map(required).to_vec();
    if format > 1 {
        fields.push(required(("content", "int", 517)));
        fields.push(required(("sequence_number", "long", 515)));
        fields.push(required(("min_sequence_number", "long", 516)));
    }
    fields.push(required(("added_snapshot_id", "long", 503)));
    fields.extend(if format > 1 { COUNTS.map(required) } else { COUNTS.map(optional) });
    fields.push(nullable("partitions", PARTITIONS, 507));
    fields.push(optional(("key_metadata", "bytes", 519)));
    if format > 2 {
        fields.push(optional(("first_row_id", "long", 520)));
    }
    format!(r#"{{"type":"record","name":"manifest_file","fields":[{}]}}"#, fields.join(","))
}

fn encode(format: u8, entry: &Entry, out: &mut Vec<u8>) -> anyhow::Result<()> {
    let need = |number: Option<i64>| number.context("an entry lacks a number");
    // The lists of format 1 have none of these, which means 0.
    let later = [entry.content, entry.sequence, entry.min_sequence].map(Option::unwrap_or_default);
    ensure!(
        !entry.is_foreign
            && (format > 1 || later == [0; 3])
            && (format > 2 || entry.first_row_id.is_none()),
        "an entry has a value that cannot be written"
    );
    let ints = entry.files.into_iter().chain([entry.spec, entry.content]);
    ensure!(ints.flatten().all(|int| i32::try_from(int).is_ok()), "a number is too large");
    output::bytes(out, entry.path.as_bytes());
    output::long(out, need(entry.bytes)?);
    output::long(out, need(entry.spec)?);
    if format > 1 {
        later.into_iter().for_each(|number| output::long(out, number));
    }
    output::long(out, need(entry.snapshot)?);
    for count in entry.files.into_iter().chain(entry.rows) {
        match format {
            1 => output::optional(out, count, output::long),
            _ => output::long(out, need(count)?),
        }
    }
    output::optional(out, entry.partitions.count, |out, count| {
        if count > 0 {
            output::length(out, count);
            out.extend_from_slice(&entry.partitions.encoded);
        }
        output::long(out, 0);
    });
    output::optional(out, None, output::bytes);
    if format > 2 {
        output::optional(out, entry.first_row_id, output::long);
    }
    Ok(())
}
