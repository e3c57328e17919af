//! Read access to a state: an ordered, immutable view of keys and values.

use bytes::Bytes;

/// Pairs of key and value, in scan order.
pub type Pairs = Vec<(Bytes, Bytes)>;

/// An ordered view of a state as of one LSN. It does not show later writes. An open view prevents
/// storage from removing old data, so it should be dropped soon.
///
/// Keys are ordered bytewise. Calls block on disk reads, so they must not be made on an async
/// thread.
pub trait View: Send + Sync {
    /// Returns the value of a key.
    ///
    /// # Errors
    /// If storage cannot be read or the data is damaged.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError>;

    /// Returns pairs with `low <= key < high`, in ascending order, or in descending order with
    /// `reverse`. Returns at most `rows_max` pairs and at most `bytes_max` bytes of keys and
    /// values, but always the first pair, however large. The range may hold more pairs even if
    /// fewer than `rows_max` are returned: see [`Scan::done`].
    ///
    /// # Errors
    /// If storage cannot be read or the data is damaged.
    fn scan(&self, range: Range<'_>, rows_max: usize, bytes_max: usize) -> Result<Scan, ViewError>;

    /// Returns the recorder of this view, if the reader is a live query.
    fn recorder(&self) -> Option<std::sync::Arc<super::ReadRecorder>> {
        None
    }
}

/// A range of keys to scan.
#[derive(Debug, Clone, Copy)]
pub struct Range<'a> {
    /// The lowest key of the range.
    pub low: &'a [u8],
    /// The upper end of the range, exclusive.
    pub high: &'a [u8],
    /// True to scan in descending order.
    pub reverse: bool,
}

/// The result of a scan: all of the range or its first part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// The pairs, in scan order.
    pub pairs: Pairs,
    /// True if the range holds no further pairs.
    pub done: bool,
}

/// The error of a failed read from storage. It must never become the outcome of a command: the
/// caller must stop instead.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the state: {0}")]
pub struct ViewError(pub String);
