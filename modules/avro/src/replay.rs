//! Copies entries of a manifest into a new manifest: as the new files of another snapshot, or with
//! other paths.
//!
//! The copy has the header and the schema of the original, so that values stay whole whatever their
//! writer and their partition spec.

use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

use anyhow::{Context, bail, ensure};

use crate::input::Input;
use crate::lists::chosen;
use crate::manifests::{ADDED, DELETED};
use crate::schema::{Schema, Type};
use crate::{Budget, DEPTH_MAX, MAGIC, SYNC_BYTES, Visitor, output, records};

/// The ids of fields.
const STATUS: i64 = 0;
const SNAPSHOT: i64 = 1;
const DATA_FILE: i64 = 2;
const PATH: i64 = 100;
const ROWS: i64 = 103;
const CONTENT: i64 = 134;
/// The two sequence numbers and the first row id, which a new file inherits from the list.
const INHERITED: [i64; 3] = [3, 4, 142];
/// The size of the entries at which a block ends, and the maximum size of one value, in bytes.
const BLOCK_BYTES: usize = 1 << 20;
/// The maximum size of a block with its last entry, in bytes.
const BLOCK_BYTES_MAX: usize = 8 << 20;

/// A new manifest.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Replayed {
    /// The file.
    pub content: Vec<u8>,
    /// The number of data files.
    pub files: i64,
    /// The number of rows in these files.
    pub rows: i64,
}

/// Returns a manifest in which `snapshot` adds the live files that the snapshots `sources` have
/// added. `inherited` is the snapshot of entries that name none. `sync` is random.
///
/// # Errors
/// If the manifest is damaged or has delete files, or if the budget does not suffice.
pub fn manifest(
    file: &[u8],
    budget: &mut Budget,
    (sources, inherited): (&BTreeSet<i64>, Option<i64>),
    snapshot: i64,
    sync: [u8; SYNC_BYTES],
) -> anyhow::Result<Replayed> {
    let (made, out) = (Replayed::default(), Blocks::new(file, sync)?);
    let mut copier = Copier { sources, inherited, snapshot, made, out };
    records(file, budget, &mut copier)?;
    Ok(Replayed { content: copier.out.finish()?, ..copier.made })
}

/// Returns a manifest with the same entries, in which the keys of `paths` have become the values.
///
/// # Errors
/// If the manifest is damaged, or if the budget does not suffice.
pub fn with_paths(
    file: &[u8],
    budget: &mut Budget,
    paths: &BTreeMap<String, String>,
    sync: [u8; SYNC_BYTES],
) -> anyhow::Result<Vec<u8>> {
    let mut renamer = Renamer { paths, out: Blocks::new(file, sync)? };
    records(file, budget, &mut renamer)?;
    renamer.out.finish()
}

/// Returns the header of a file, for blocks that are compressed with deflate.
fn header(file: &[u8], sync: &[u8; SYNC_BYTES]) -> anyhow::Result<Vec<u8>> {
    let mut input = Input::new(file.strip_prefix(MAGIC).context("it is no Avro file")?);
    let (mut pairs, mut count) = (Vec::new(), 0);
    let mut add = |name: &str, value: &[u8]| {
        output::bytes(&mut pairs, name.as_bytes());
        output::bytes(&mut pairs, value);
        count += 1;
    };
    while let (items @ 1.., _) = input.block()? {
        for _ in 0..items {
            let (name, value) = (input.text()?, input.bytes(file.len())?);
            if name != "avro.codec" {
                add(&name, &value);
            }
        }
    }
    add("avro.codec", b"deflate");
    let mut out = MAGIC.to_vec();
    output::length(&mut out, count);
    out.extend(pairs);
    output::length(&mut out, 0);
    out.extend(sync);
    Ok(out)
}

/// The new file.
struct Blocks {
    content: Vec<u8>,
    sync: [u8; SYNC_BYTES],
    /// The entries of the next block, and their number.
    plain: Vec<u8>,
    entries: usize,
}

impl Blocks {
    fn new(original: &[u8], sync: [u8; SYNC_BYTES]) -> anyhow::Result<Self> {
        Ok(Self { content: header(original, &sync)?, sync, plain: Vec::new(), entries: 0 })
    }

    fn end_entry(&mut self) -> anyhow::Result<()> {
        self.entries += 1;
        if self.plain.len() >= BLOCK_BYTES { self.end_block() } else { Ok(()) }
    }

    fn end_block(&mut self) -> anyhow::Result<()> {
        if self.entries > 0 {
            self.content.extend(output::block(self.entries, &self.plain, &self.sync)?);
        }
        self.entries = 0;
        self.plain.clear();
        Ok(())
    }

    fn finish(mut self) -> anyhow::Result<Vec<u8>> {
        self.end_block()?;
        Ok(self.content)
    }
}

struct Renamer<'a> {
    paths: &'a BTreeMap<String, String>,
    out: Blocks,
}

impl Visitor for Renamer<'_> {
    fn record(&mut self, schema: &Schema, input: &mut Input<impl BufRead>) -> anyhow::Result<()> {
        self.fields(schema, input, Schema::ROOT, true)?;
        self.out.end_entry()
    }
}

impl Renamer<'_> {
    /// Copies the fields of an entry or of its data file.
    fn fields(
        &mut self,
        schema: &Schema,
        input: &mut Input<impl BufRead>,
        of: usize,
        is_entry: bool,
    ) -> anyhow::Result<()> {
        let Type::Record(fields) = schema.get(of) else { bail!("it has no records") };
        for &(id, of) in fields {
            let of = copy_choice(schema, input, of, &mut self.out.plain)?;
            match (id, schema.get(of)) {
                (Some(DATA_FILE), _) if is_entry => self.fields(schema, input, of, false)?,
                (Some(PATH), Type::Bytes) => {
                    let path = input.text()?;
                    let path = self.paths.get(&path).unwrap_or(&path);
                    output::bytes(&mut self.out.plain, path.as_bytes());
                }
                _ => copy(schema, input, of, &mut self.out.plain, 0)?,
            }
        }
        Ok(())
    }
}

struct Copier<'a> {
    sources: &'a BTreeSet<i64>,
    inherited: Option<i64>,
    snapshot: i64,
    /// The counts so far.
    made: Replayed,
    out: Blocks,
}

/// The numbers that an entry had.
#[derive(Default)]
struct Original {
    status: Option<i64>,
    snapshot: Option<i64>,
    rows: Option<i64>,
    content: Option<i64>,
}

impl Visitor for Copier<'_> {
    fn record(&mut self, schema: &Schema, input: &mut Input<impl BufRead>) -> anyhow::Result<()> {
        let (start, mut was) = (self.out.plain.len(), Original::default());
        self.fields(schema, input, Schema::ROOT, &mut was, true)?;
        let source = was.snapshot.or(self.inherited).context("an entry has no snapshot")?;
        let status = was.status.context("an entry has no status")?;
        if status == DELETED || !self.sources.contains(&source) {
            self.out.plain.truncate(start);
            return Ok(());
        }
        ensure!(was.content.unwrap_or(0) == 0, "it has a delete file");
        let rows = was.rows.filter(|rows| *rows >= 0).and_then(|it| it.checked_add(self.made.rows));
        self.made.rows = rows.context("an entry has no valid number of rows")?;
        self.made.files += 1;
        self.out.end_entry()
    }
}

impl Copier<'_> {
    /// Copies the fields of an entry or of its data file, with new numbers. Deeper fields stay as
    /// they are, because a partition field may have any id.
    fn fields(
        &mut self,
        schema: &Schema,
        input: &mut Input<impl BufRead>,
        of: usize,
        was: &mut Original,
        is_entry: bool,
    ) -> anyhow::Result<()> {
        let Type::Record(fields) = schema.get(of) else { bail!("it has no records") };
        for &(id, of) in fields {
            let value = match id {
                Some(DATA_FILE) if is_entry => {
                    let of = copy_choice(schema, input, of, &mut self.out.plain)?;
                    self.fields(schema, input, of, was, false)?;
                    continue;
                }
                Some(STATUS) => {
                    was.status = number(schema, input, of)?;
                    Some(ADDED)
                }
                Some(SNAPSHOT) => {
                    was.snapshot = number(schema, input, of)?;
                    Some(self.snapshot)
                }
                Some(ROWS) => number(schema, input, of).inspect(|rows| was.rows = *rows)?,
                Some(CONTENT) => number(schema, input, of).inspect(|kind| was.content = *kind)?,
                Some(id) if INHERITED.contains(&id) => number(schema, input, of).map(|_| None)?,
                _ => {
                    copy(schema, input, of, &mut self.out.plain, 0)?;
                    continue;
                }
            };
            write_number(schema, of, value, &mut self.out.plain)?;
        }
        Ok(())
    }
}

fn number(
    schema: &Schema,
    input: &mut Input<impl BufRead>,
    of: usize,
) -> anyhow::Result<Option<i64>> {
    match schema.get(chosen(schema, input, of)?) {
        Type::Int => input.long().map(Some),
        Type::Fixed(0) => Ok(None),
        _ => bail!("a number has another type"),
    }
}

fn write_number(
    schema: &Schema,
    of: usize,
    value: Option<i64>,
    out: &mut Vec<u8>,
) -> anyhow::Result<()> {
    let fits = |of: &usize| {
        matches!((schema.get(*of), value), (Type::Int, Some(_)) | (Type::Fixed(0), None))
    };
    let misfit = "a field cannot hold its new value";
    match schema.get(of) {
        Type::Union(all) => output::length(out, all.iter().position(fits).context(misfit)?),
        _ => ensure!(fits(&of), misfit),
    }
    value.into_iter().for_each(|value| output::long(out, value));
    Ok(())
}

/// Works as [`chosen`], and copies the choice.
fn copy_choice(
    schema: &Schema,
    input: &mut Input<impl BufRead>,
    of: usize,
    out: &mut Vec<u8>,
) -> anyhow::Result<usize> {
    let variant = chosen(schema, input, of)?;
    if let Type::Union(all) = schema.get(of) {
        output::length(out, all.iter().take_while(|one| **one != variant).count());
    }
    Ok(variant)
}

/// Copies a value.
fn copy(
    schema: &Schema,
    input: &mut Input<impl BufRead>,
    of: usize,
    out: &mut Vec<u8>,
    depth: u32,
) -> anyhow::Result<()> {
    ensure!(depth < DEPTH_MAX, "its values are nested more than {DEPTH_MAX} deep");
    ensure!(out.len() <= BLOCK_BYTES_MAX, "an entry is too large");
    match schema.get(copy_choice(schema, input, of, out)?) {
        Type::Fixed(bytes) => {
            ensure!(*bytes <= BLOCK_BYTES as u64, "a value has {bytes} bytes");
            input.pass(*bytes, |piece| out.extend_from_slice(piece))?;
        }
        Type::Int => output::long(out, input.long()?),
        Type::Bytes => output::bytes(out, &input.bytes(BLOCK_BYTES)?),
        Type::Union(_) => bail!("a union contains a union"),
        Type::Record(fields) => {
            fields.iter().try_for_each(|(_, of)| copy(schema, input, *of, out, depth + 1))?;
        }
        Type::List { key, item } => {
            while let (count @ 1.., _) = input.block()? {
                output::length(out, usize::try_from(count)?);
                for of in (0..count).flat_map(|_| key.iter().chain([item])) {
                    copy(schema, input, *of, out, depth + 1)?;
                }
            }
            output::length(out, 0);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use serde_json::{Value, json};

    use super::*;

    /// Returns a manifest. An entry has status, snapshot, one value for all inherited numbers, and
    /// rows. The partition field has the id of a sequence number.
    fn file(entries: &[(i64, Option<i64>, Option<i64>, i64)]) -> Vec<u8> {
        let field = |id: i64, of: Value| json!({ "field-id": id, "type": of });
        let optional = |id| field(id, json!(["null", "long"]));
        let record = |fields: &[Value]| json!({ "type": "record", "name": "r", "fields": fields });
        let data = [optional(142), field(ROWS, "long".into()), field(102, record(&[optional(3)]))];
        let mut fields = vec![field(STATUS, "int".into()), optional(1), optional(3), optional(4)];
        fields.push(field(DATA_FILE, record(&data)));
        let out = &mut Vec::new();
        for &(status, snapshot, number, rows) in entries {
            output::long(out, status);
            for value in [snapshot, number, number, number] {
                output::optional(out, value, output::long);
            }
            output::long(out, rows);
            output::optional(out, Some(77), output::long);
        }
        let (schema, sync) = (record(&fields).to_string(), &[7; SYNC_BYTES]);
        [output::header(&schema, &[], sync), output::block(entries.len(), out, sync).unwrap()]
            .concat()
    }

    #[test]
    fn only_the_live_files_of_the_sources_are_copied_and_lose_their_numbers() {
        let (older, folded) = ((0, Some(1), Some(1), 10), (0, Some(2), Some(2), 20));
        let old = file(&[older, folded, (DELETED, Some(3), None, 40), (ADDED, None, None, 30)]);
        let copy = |file: &[u8]| {
            manifest(file, &mut Budget::small(1 << 20), (&[2, 3].into(), Some(3)), 9, [7; 16])
        };
        let Replayed { content, files, rows } = copy(&old).unwrap();
        assert_eq!(content, file(&[20, 30].map(|rows| (ADDED, Some(9), None, rows))));
        assert_eq!((files, rows), (2, 50));
        assert!(copy(&old[..old.len() - 1]).is_err());
    }
}
