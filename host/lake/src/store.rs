//! The interface to the files of warehouses.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;

use crate::Place;

/// Maximum size of a file that is read, and of an uncompressed metadata document, in bytes.
pub const FILE_BYTES_MAX: usize = 512 << 20;
/// The precision of the times of files in object stores, in microseconds.
pub(crate) const PRECISION_US: i64 = 1_000_000;

/// Folders and buckets. An implementation repeats calls as long as that is sensible: an error is
/// final.
pub trait Store: Send + Sync {
    /// Returns the whole content of a file, or `None` if the store says that there is none. Fails
    /// if it is larger than [`FILE_BYTES_MAX`].
    fn read<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<Bytes>>>;

    /// Returns the size of a file in bytes, or `None` if only a read can tell.
    fn size<'a>(&'a self, _file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<u64>>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Returns the memory for reading tables from this store, in bytes; `None` for the usual 2 GiB.
    fn memory_bytes(&self) -> Option<u64> {
        None
    }

    /// Returns the files below a folder, at any depth and in any order.
    fn list<'a>(&'a self, folder: &'a Place) -> BoxStream<'a, anyhow::Result<Entry>>;

    /// Deletes a file. Succeeds if there is none.
    fn delete<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<()>>;

    /// Returns the place to which symbolic links lead from a place on a disk, or from its nearest
    /// parent that exists.
    fn resolve<'a>(&'a self, place: &'a Place) -> BoxFuture<'a, anyhow::Result<Place>>;
}

/// A part of a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// A file.
    File(Listed),
    /// A folder of which the listing may lack files, and the reason.
    Unlisted(Place, String),
}

/// A file in a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// The place of the file.
    pub place: Place,
    /// The size in bytes.
    pub bytes: u64,
    /// The time of its last change by the clock of the store, in microseconds since 1970.
    pub created_us: i64,
}
