//! Changes of a state.

use std::collections::BTreeMap;

use bytes::Bytes;

/// The changes of rows by key: the new value, or `None` to remove the row.
pub type Writes = BTreeMap<Bytes, Option<Bytes>>;

/// Returns the size of all keys and values, and of `row_bytes` more for each row.
pub fn size_of_writes(writes: &Writes, row_bytes: usize) -> usize {
    let sizes = writes.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, Bytes::len));
    sizes.map(|bytes| bytes + row_bytes).sum()
}
