//! The list of columns that SQL shows. A command and a stored value have at most 1 MiB, so a long
//! list is compressed, and one that is still too long is cut.

use std::io::{Read as _, Write as _};

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use quorate_guest::{Codec, DecodeError, Reader, Writer, versioned};

/// The size of a list that is stored as it is, in bytes.
const PLAIN_BYTES_MAX: usize = 256 << 10;
/// The size of a list, in bytes. `apply` has the fuel and the memory for it.
pub const BYTES_MAX: usize = 6 << 20;
/// The size of a compressed list, in bytes.
const COMPRESSED_BYTES_MAX: usize = 500_000;
/// The most bytes that a column takes besides its texts.
const COLUMN_BYTES: usize = 16;

/// A column as SQL shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    /// The name.
    pub name: String,
    /// The type in the notation of StarRocks, for example `array<int(11)>`.
    pub sql_type: String,
    /// True if the column is never null.
    pub required: bool,
    /// The comment, up to 256 characters.
    pub comment: Option<String>,
}
versioned!(struct Column { 1 = { name, sql_type, required, comment } });

/// Returns the most bytes that a list takes before it is compressed.
pub fn bytes(columns: &[Column]) -> usize {
    let bytes = |Column { name, sql_type, comment, .. }: &Column| {
        COLUMN_BYTES + name.len() + sql_type.len() + comment.as_ref().map_or(0, String::len)
    };
    columns.iter().map(bytes).sum()
}

/// Returns whether [`encode`] compresses a list.
pub fn is_long(columns: &[Column]) -> bool {
    bytes(columns) > PLAIN_BYTES_MAX
}

/// Returns as much of a list as can be stored: without the comments, or only its beginning.
pub(super) fn fit(mut columns: Vec<Column>) -> Vec<Column> {
    let fits = |columns: &[Column]| {
        !is_long(columns)
            || bytes(columns) <= BYTES_MAX && compressed(columns).len() <= COMPRESSED_BYTES_MAX
    };
    while !fits(&columns) {
        match columns.iter().any(|column| column.comment.is_some()) {
            true => columns.iter_mut().for_each(|column| column.comment = None),
            false => columns.truncate(columns.len() * 3 / 4),
        }
    }
    columns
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
