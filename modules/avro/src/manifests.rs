//! Reads the statistics of columns from manifests: section "Manifests" of the table specification.

use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

use anyhow::{bail, ensure};
use serde_json::{Value, json};

use crate::input::{Input, TEXT_BYTES_MAX};
use crate::lists::chosen;
use crate::schema::{Schema, Type};
use crate::{Budget, Fields, SYNC_BYTES, Visitor, output, records};

/// The status of a file that an earlier snapshot has added.
pub const EXISTING: i64 = 0;
/// The status of a new file.
pub const ADDED: i64 = 1;
/// The status of a file that its snapshot has removed.
pub const DELETED: i64 = 2;

/// The ids of the record that describes the file, and of its maps from columns to statistics.
const DATA_FILE: i64 = 2;
const VALUES: i64 = 109;
const NULLS: i64 = 110;
const NANS: i64 = 137;
const LOWER: i64 = 125;
const UPPER: i64 = 128;

/// An entry of a manifest. A value is `None` if the manifest does not state the value.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct File {
    /// [`EXISTING`], [`ADDED`] or [`DELETED`].
    pub status: Option<i64>,
    /// The snapshot that added or removed the file.
    pub snapshot: Option<i64>,
    /// The sequence number of the file's content.
    pub sequence: Option<i64>,
    /// The number of rows.
    pub rows: Option<i64>,
    /// The size in bytes.
    pub bytes: Option<i64>,
    /// The location.
    pub path: String,
    /// The only data file to which a delete file applies.
    pub target: Option<String>,
    /// The statistics by the id of the column.
    pub columns: BTreeMap<i64, Metrics>,
}

/// The statistics of one column in one file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Metrics {
    /// The number of values, with NULLs and NaNs.
    pub values: Option<i64>,
    /// The number of NULLs.
    pub nulls: Option<i64>,
    /// The number of NaNs.
    pub nans: Option<i64>,
    /// The lower and the upper bound of the other values, as Iceberg serialises single values.
    pub bounds: [Option<Vec<u8>>; 2],
}

/// Calls `visit` for each entry of a manifest, with the statistics of these `columns`.
///
/// # Errors
/// If the file is damaged or no manifest, or if the budget does not suffice.
pub fn read(
    file: &[u8],
    budget: &mut Budget,
    columns: &BTreeSet<i64>,
    visit: impl FnMut(File),
) -> anyhow::Result<()> {
    records(file, budget, &mut Reader { file: File::default(), columns, visit })
}

struct Reader<'a, F> {
    file: File,
    columns: &'a BTreeSet<i64>,
    visit: F,
}

impl<F: FnMut(File)> Visitor for Reader<'_, F> {
    fn record(&mut self, schema: &Schema, input: &mut Input<impl BufRead>) -> anyhow::Result<()> {
        self.fields(schema, input, Schema::ROOT, true)?;
        ensure!(!self.file.path.is_empty(), "an entry names no file");
        (self.visit)(std::mem::take(&mut self.file));
        Ok(())
    }
}

impl<F> Reader<'_, F> {
    fn fields(
        &mut self,
        schema: &Schema,
        input: &mut Input<impl BufRead>,
        record: usize,
        is_outer: bool,
    ) -> anyhow::Result<()> {
        let Type::Record(fields) = schema.get(record) else { bail!("it has no records") };
        for &(id, of) in fields {
            let of = chosen(schema, input, of)?;
            match (id, schema.get(of)) {
                (Some(0), Type::Int) => self.file.status = Some(input.long()?),
                (Some(1), Type::Int) => self.file.snapshot = Some(input.long()?),
                (Some(3), Type::Int) => self.file.sequence = Some(input.long()?),
                (Some(103), Type::Int) => self.file.rows = Some(input.long()?),
                (Some(104), Type::Int) => self.file.bytes = Some(input.long()?),
                (Some(100), Type::Bytes) => self.file.path = input.text()?,
                (Some(143), Type::Bytes) => self.file.target = Some(input.text()?),
                (Some(DATA_FILE), _) if is_outer => self.fields(schema, input, of, false)?,
                (
                    Some(map @ (VALUES | NULLS | NANS | LOWER | UPPER)),
                    Type::List { key: None, item },
                ) => {
                    while let (count @ 1.., _) = input.block()? {
                        (0..count).try_for_each(|_| self.pair(schema, input, *item, map))?;
                    }
                }
                _ => skip(schema, input, of)?,
            }
        }
        Ok(())
    }

    /// Reads an item of a map: a record of a key and a value.
    fn pair(
        &mut self,
        schema: &Schema,
        input: &mut Input<impl BufRead>,
        item: usize,
        map: i64,
    ) -> anyhow::Result<()> {
        let item = chosen(schema, input, item)?;
        let Type::Record(fields) = schema.get(item) else { return skip(schema, input, item) };
        let [(_, key), (_, value)] = fields[..] else { return skip(schema, input, item) };
        let key = chosen(schema, input, key)?;
        ensure!(matches!(schema.get(key), Type::Int), "the id of a column is no number");
        let (column, value) = (input.long()?, chosen(schema, input, value)?);
        if !self.columns.contains(&column) {
            return skip(schema, input, value);
        }
        let metrics = self.file.columns.entry(column).or_default();
        match (map, schema.get(value)) {
            (VALUES, Type::Int) => metrics.values = Some(input.long()?),
            (NULLS, Type::Int) => metrics.nulls = Some(input.long()?),
            (NANS, Type::Int) => metrics.nans = Some(input.long()?),
            (LOWER | UPPER, Type::Bytes) => {
                // Some writers do not cut the bounds of long texts.
                let (length, mut bound) = (input.length()?, Vec::new());
                let fits = length <= TEXT_BYTES_MAX as u64;
                input.pass(length, |piece| bound.extend(if fits { piece } else { &[] }))?;
                metrics.bounds[usize::from(map == UPPER)] = fits.then_some(bound);
            }
            _ => skip(schema, input, value)?,
        }
        Ok(())
    }
}

fn skip(schema: &Schema, input: &mut Input<impl BufRead>, of: usize) -> anyhow::Result<()> {
    Fields { schema, ids: [] }.value(input, of, None, &mut [], 0)
}

/// Returns a manifest for tests, which has only the fields that [`read`] knows.
///
/// # Errors
/// If the compression fails.
pub fn sketch(files: &[File]) -> anyhow::Result<Vec<u8>> {
    let field = |id: i64, of: Value| json!({ "field-id": id, "type": ["null", of] });
    let record = |fields: &[Value]| json!({ "type": "record", "name": "r", "fields": fields });
    let map = |id: i64, of: &str| {
        let items = record(&[json!({ "type": "int" }), json!({ "type": ["null", of] })]);
        json!({ "field-id": id, "type": { "type": "array", "items": items } })
    };
    let mut fields = Vec::from([0, 1, 3, 103].map(|id| field(id, "long".into())));
    fields.extend([100, 143].map(|id| field(id, "string".into())));
    fields.extend([VALUES, NULLS, NANS].map(|id| map(id, "long")));
    fields.extend([LOWER, UPPER].map(|id| map(id, "bytes")));
    let out = &mut Vec::new();
    for file in files {
        for number in [file.status, file.snapshot, file.sequence, file.rows] {
            output::optional(out, number, output::long);
        }
        for text in [Some(&file.path), file.target.as_ref()] {
            output::optional(out, text.map(String::as_bytes), output::bytes);
        }
        for map in [VALUES, NULLS, NANS, LOWER, UPPER] {
            for (column, Metrics { values, nulls, nans, bounds: [lower, upper] }) in &file.columns {
                output::length(out, 1);
                output::long(out, *column);
                match map {
                    VALUES => output::optional(out, *values, output::long),
                    NULLS => output::optional(out, *nulls, output::long),
                    NANS => output::optional(out, *nans, output::long),
                    LOWER => output::optional(out, lower.as_deref(), output::bytes),
                    _ => output::optional(out, upper.as_deref(), output::bytes),
                }
            }
            output::length(out, 0);
        }
    }
    let (schema, sync) = (record(&fields).to_string(), &[7; SYNC_BYTES]);
    Ok([output::header(&schema, &[], sync), output::block(files.len(), out, sync)?].concat())
}
