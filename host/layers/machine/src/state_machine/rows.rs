//! Reads the host's own rows. A row that cannot be decoded is an error. It is never treated as
//! missing.

use std::collections::BTreeMap;

use quorate_wire::{Codec, DecodeError, Reader};

use super::keys;
use crate::types::{ModuleDigest, NodeId, Pages, Range, View, ViewError};

/// Rows and bytes in one page of a scan.
const PAGE_ROWS: usize = 1024;
const PAGE_BYTES: usize = 1 << 20;
/// Rows in one page of a backward scan. The row that is searched for is near the end.
const BACK_ROWS: usize = 16;

/// Decodes the value of a row.
pub fn unpack<T: Codec>(key: &[u8], value: &[u8]) -> Result<T, ViewError> {
    T::unpack(value).map_err(|error| damaged(key, error))
}

/// Reads a row, if it exists.
pub fn find<T: Codec>(view: &dyn View, key: &[u8]) -> Result<Option<T>, ViewError> {
    view.get(key)?.map(|value| unpack(key, &value)).transpose()
}

/// Reads all rows whose keys begin with `prefix`. `read_key` decodes the rest of a key.
pub fn map<K: Ord, V: Codec>(
    view: &dyn View,
    prefix: &[u8],
    read_key: impl Fn(&mut Reader<'_>) -> Result<K, DecodeError>,
) -> Result<BTreeMap<K, V>, ViewError> {
    let range = Range { low: prefix, high: &keys::end(prefix), reverse: false };
    let mut rows = BTreeMap::new();
    for pair in Pages::new(view, range, PAGE_ROWS, PAGE_BYTES) {
        let (key, value) = pair?;
        let own = read_key(&mut Reader::new(&key[prefix.len()..]));
        rows.insert(own.map_err(|error| damaged(&key, error))?, unpack(&key, &value)?);
    }
    Ok(rows)
}

/// Returns the last row that `accepts` accepts, of those whose keys begin with `prefix`.
pub fn find_back<T: Codec>(
    view: &dyn View,
    prefix: &[u8],
    accepts: impl Fn(&T) -> bool,
) -> Result<Option<T>, ViewError> {
    let range = Range { low: prefix, high: &keys::end(prefix), reverse: true };
    for pair in Pages::new(view, range, BACK_ROWS, PAGE_BYTES) {
        let (key, value) = pair?;
        let row = unpack(&key, &value)?;
        if accepts(&row) {
            return Ok(Some(row));
        }
    }
    Ok(None)
}

/// Reads a number in a key.
pub fn number(key: &mut Reader<'_>) -> Result<u64, DecodeError> {
    key.array().map(u64::from_be_bytes)
}

/// Reads the id of a frontend in a key.
pub fn node(key: &mut Reader<'_>) -> Result<NodeId, DecodeError> {
    number(key).map(NodeId)
}

/// Reads the digest of a module in a key.
pub fn module(key: &mut Reader<'_>) -> Result<ModuleDigest, DecodeError> {
    key.array().map(ModuleDigest)
}

/// Reads a name, which is the rest of a key.
pub fn name(key: &mut Reader<'_>) -> Result<String, DecodeError> {
    std::str::from_utf8(key.rest()).map(str::to_owned).map_err(|_| DecodeError::Utf8)
}

/// Returns the error for a damaged row.
pub fn damaged(key: &[u8], why: impl std::fmt::Display) -> ViewError {
    ViewError(format!("row {} is damaged: {why}", hex::encode(key)))
}
