//! The list of columns that SQL shows. A command and a stored value have at most 1 MiB, so a long
//! list is compressed, and one that is still too long is shortened: see [`Extent`].

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use quorate_guest::{Codec, DecodeError, Reader, Writer, codec};

use super::schema::Schema;
use super::types::Field;

/// The size of a list that is stored as it is, in bytes.
const PLAIN_BYTES_MAX: usize = 256 << 10;
/// The size of a list, in bytes. `apply` has the fuel and the memory for it.
pub const BYTES_MAX: usize = 6 << 20;
/// The size of a compressed list, in bytes.
const COMPRESSED_BYTES_MAX: usize = 500_000;
/// The most bytes that a column takes besides its texts.
const COLUMN_BYTES: usize = 20;
/// The length of comments and defaults in a shortened list, in characters.
const SHORT_CHARS: usize = 256;

/// A column as SQL shows it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Column {
    /// The name.
    pub name: String,
    /// The type in the notation of StarRocks, for example `array<int(11)>`.
    pub sql_type: String,
    /// True if the column is never null.
    pub required: bool,
    /// The comment.
    pub comment: Option<String>,
    /// True if the column is an identifier field.
    pub is_key: bool,
    /// The value of new rows that give none.
    pub default: Option<String>,
}

/// Only a column with a key or a default has version 2.
impl Codec for Column {
    fn encode(&self, out: &mut Writer) {
        let has_more = self.is_key || self.default.is_some();
        out.byte(if has_more { 2 } else { 1 });
        self.name.encode(out);
        self.sql_type.encode(out);
        self.required.encode(out);
        self.comment.encode(out);
        if has_more {
            self.is_key.encode(out);
            self.default.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let has_more = match input.byte()? {
            1 => false,
            2 => true,
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self {
            name: Codec::decode(input)?,
            sql_type: Codec::decode(input)?,
            required: Codec::decode(input)?,
            comment: Codec::decode(input)?,
            is_key: has_more && bool::decode(input)?,
            default: if has_more { Codec::decode(input)? } else { None },
        })
    }
}

/// The part of a schema that a list of columns has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Extent {
    /// The list is from the catalog 1.0.0. It has no keys and defaults, and comments may be cut or
    /// missing.
    #[default]
    Unknown,
    /// Everything.
    Whole,
    /// All columns. Some comments or defaults are cut, and end with three dots.
    Shortened,
    /// The first of this number of columns, with three dots for each comment and default.
    Beginning(u64),
}
codec!(enum Extent { 0 = Unknown, 1 = Whole, 2 = Shortened, 3 = Beginning(columns) });

/// Returns all columns of a schema.
pub fn of(schema: &Schema) -> Vec<Column> {
    let keys: BTreeSet<_> = schema.identifier_field_ids.iter().collect();
    let column = |field: &Field| {
        let default = field.others.iter().find(|(name, _)| name == "write-default");
        let default = default.map(|(_, json)| json).filter(|json| *json != "null");
        Column {
            name: field.name.clone(),
            sql_type: field.kind.sql(),
            required: field.required,
            comment: field.doc.clone(),
            is_key: keys.contains(&field.id),
            default: default
                .map(|json| serde_json::from_str(json).unwrap_or_else(|_| json.clone())),
        }
    };
    schema.fields.iter().map(column).collect()
}

/// Returns the names of the columns that only `new` has, of those that only `old` has, and of those
/// whose definitions differ.
pub fn differences<'c>(old: &'c [Column], new: &'c [Column]) -> [Vec<&'c str>; 3] {
    let [old, new] =
        [old, new].map(|all| BTreeMap::from_iter(all.iter().map(|it| (&*it.name, it))));
    let added = new.keys().filter(|name| !old.contains_key(*name));
    let dropped = old.keys().filter(|name| !new.contains_key(*name));
    let other = new.keys().filter(|name| old.get(*name).is_some_and(|it| *it != new[*name]));
    [added.copied().collect(), dropped.copied().collect(), other.copied().collect()]
}

/// Returns the most bytes that a list takes before it is compressed.
pub fn bytes(columns: &[Column]) -> usize {
    let bytes = |Column { name, sql_type, comment, default, .. }: &Column| {
        let texts = comment.iter().chain(default).map(String::len);
        COLUMN_BYTES + name.len() + sql_type.len() + texts.sum::<usize>()
    };
    columns.iter().map(bytes).sum()
}

/// Returns whether [`encode`] compresses a list.
pub fn is_long(columns: &[Column]) -> bool {
    bytes(columns) > PLAIN_BYTES_MAX
}

/// Returns as much of a list as can be stored.
pub(super) fn fit(mut columns: Vec<Column>) -> (Vec<Column>, Extent) {
    let fits = |columns: &[Column]| {
        !is_long(columns)
            || bytes(columns) <= BYTES_MAX && compressed(columns).len() <= COMPRESSED_BYTES_MAX
    };
    if fits(&columns) {
        return (columns, Extent::Whole);
    }
    for chars in [SHORT_CHARS, 0] {
        let texts =
            columns.iter_mut().flat_map(|own| own.comment.iter_mut().chain(&mut own.default));
        let mut is_changed = false;
        for text in texts {
            if let Some((end, _)) = text.char_indices().nth(chars) {
                text.replace_range(end.., "...");
                is_changed = true;
            }
        }
        if is_changed && fits(&columns) {
            return (columns, Extent::Shortened);
        }
    }
    let extent = Extent::Beginning(columns.len() as u64);
    loop {
        columns.truncate(columns.len() * 3 / 4);
        if fits(&columns) {
            return (columns, extent);
        }
    }
}

fn compressed(columns: &[Column]) -> Vec<u8> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    let written = encoder.write_all(&columns.pack());
    written.and_then(|()| encoder.finish()).expect("bytes can be written to memory")
}

/// Writes a list, compressed if it is long.
pub fn encode(columns: &[Column], out: &mut Writer) {
    let is_long = is_long(columns);
    is_long.encode(out);
    match is_long {
        true => compressed(columns).encode(out),
        false => columns.encode(out),
    }
}

/// Reads what [`encode`] has written.
///
/// # Errors
/// Fails if the bytes are damaged.
pub fn decode(input: &mut Reader<'_>) -> Result<Vec<Column>, DecodeError> {
    if !bool::decode(input)? {
        return Codec::decode(input);
    }
    let (compressed, mut plain) = (Vec::<u8>::decode(input)?, Vec::new());
    let mut decoder = DeflateDecoder::new(&compressed[..]).take(2 * BYTES_MAX as u64);
    decoder.read_to_end(&mut plain).map_err(|_| DecodeError::Short)?;
    Codec::unpack(&plain)
}
