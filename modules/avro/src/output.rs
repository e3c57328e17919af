//! Writes the binary encoding of Avro, and files that are compressed with deflate.

use std::io::Write;

use flate2::Compression;
use flate2::write::DeflateEncoder;

use crate::{MAGIC, SYNC_BYTES};

/// Writes an `int` or `long`.
pub fn long(out: &mut Vec<u8>, value: i64) {
    let mut rest = ((value << 1) ^ (value >> 63)).cast_unsigned();
    while rest > 0x7f {
        out.push(rest.to_le_bytes()[0] | 0x80);
        rest >>= 7;
    }
    out.push(rest.to_le_bytes()[0]);
}

/// Writes a length or a number of items.
pub fn length(out: &mut Vec<u8>, length: usize) {
    long(out, (length as u64).cast_signed());
}

/// Writes bytes with their length.
pub fn bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    length(out, bytes.len());
    out.extend_from_slice(bytes);
}

/// Writes a union of `null` and another type.
pub fn optional<T>(out: &mut Vec<u8>, value: Option<T>, write: impl FnOnce(&mut Vec<u8>, T)) {
    long(out, value.is_some().into());
    if let Some(value) = value {
        write(out, value);
    }
}

/// Returns the beginning of a file.
pub fn header(schema: &str, properties: &[(&str, String)], sync: &[u8; SYNC_BYTES]) -> Vec<u8> {
    let own = [("avro.schema", schema), ("avro.codec", "deflate")];
    let mut out = MAGIC.to_vec();
    length(&mut out, own.len() + properties.len());
    for (name, value) in own.into_iter().chain(properties.iter().map(|(name, v)| (*name, &**v))) {
        bytes(&mut out, name.as_bytes());
        bytes(&mut out, value.as_bytes());
    }
    long(&mut out, 0);
    out.extend(sync);
    out
}

/// Returns a block with encoded records.
///
/// # Errors
/// If the compression fails.
pub fn block(records: usize, plain: &[u8], sync: &[u8; SYNC_BYTES]) -> anyhow::Result<Vec<u8>> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(plain)?;
    let mut out = Vec::new();
    length(&mut out, records);
    bytes(&mut out, &encoder.finish()?);
    out.extend(sync);
    Ok(out)
}
