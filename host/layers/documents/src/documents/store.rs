//! The interface to stores of documents.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, TryStreamExt};

use super::Location;

/// Takes the size of a document in bytes, and fails if the document must not be loaded.
pub type SizeCheck = Arc<dyn Fn(u64) -> Result<(), StoreError> + Send + Sync>;

/// A client of all kinds of stores: folders, and buckets of object stores.
///
/// Every call may be repeated, and none needs a time limit of its own. A future that was polled may
/// take effect even if it is dropped.
pub trait DocumentStore: Send + Sync + 'static {
    /// Returns the content of a document, or `None` if there is none at the location. Fails with
    /// [`StoreErrorKind::TooLarge`] if it is larger than
    /// [`DOCUMENT_BYTES_MAX`](super::DOCUMENT_BYTES_MAX).
    fn get(&self, location: &Location) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>>;

    /// Writes a document if there is none at the location. It is durable when this returns, and no
    /// reader ever sees a part of it. Of several concurrent calls for one location, one succeeds.
    fn create(
        &self,
        location: &Location,
        content: Bytes,
    ) -> BoxFuture<'static, Result<(), StoreError>>;

    /// Works as [`get`](Self::get) for a document below `folder`. On a disk, fails with
    /// [`StoreErrorKind::OutsideFolder`] if a symbolic link leads out of the folder. A store that
    /// knows the size of the document asks `check_size` before it loads the content.
    fn get_in(
        &self,
        _folder: &Location,
        location: &Location,
        _check_size: SizeCheck,
    ) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        self.get(location)
    }

    /// Returns a range of a file below `folder`, or less if the file ends in the range. On a disk,
    /// fails with [`StoreErrorKind::OutsideFolder`] at any symbolic link below the folder.
    fn get_range_in(
        &self,
        _folder: &Location,
        _file: &Location,
        _range: Range<u64>,
    ) -> BoxFuture<'static, Result<Option<Bytes>, StoreError>> {
        ready(Err(StoreError::new(StoreErrorKind::Refused, "the store reads no ranges"))).boxed()
    }

    /// Works as [`create`](Self::create) for a document in a claimed folder. On a disk, checks the
    /// symbolic links as [`get_in`](Self::get_in) does, and fails with
    /// [`StoreErrorKind::ClaimChanged`] unless the markers are those of the claim.
    fn create_in(
        &self,
        _claim: &Claim,
        location: &Location,
        content: Bytes,
    ) -> BoxFuture<'static, Result<(), StoreError>> {
        self.create(location, content)
    }

    /// Makes a folder in a claimed folder, with the checks of [`create_in`](Self::create_in). It is
    /// durable when this returns. Succeeds if it exists. Only disks have folders, so this does
    /// nothing elsewhere.
    fn create_folder_in(
        &self,
        _claim: &Claim,
        _folder: &Location,
    ) -> BoxFuture<'static, Result<(), StoreError>> {
        ready(Ok(())).boxed()
    }

    /// Checks that the settings of this frontend let a cluster begin to use a folder. Fails with
    /// [`StoreErrorKind::Unsuitable`] if they do not. Changes nothing.
    fn check_folder(&self, _folder: &Location) -> BoxFuture<'static, Result<(), StoreError>> {
        ready(Ok(())).boxed()
    }

    /// Deletes a document. Succeeds if there is none.
    fn delete(&self, location: &Location) -> BoxFuture<'static, Result<(), StoreError>>;

    /// Returns the documents below a folder, at any depth and in any order. Reads them in pages, as
    /// fast as the stream is polled. Documents that are written meanwhile may be missing.
    fn list(&self, folder: &Location) -> BoxStream<'static, Result<Listed, StoreError>>;

    /// Returns whether a folder below `claimed` has no file and no link at any depth. Stops at the
    /// first one.
    fn is_empty_in(
        &self,
        _claimed: &Location,
        folder: &Location,
    ) -> BoxFuture<'static, Result<bool, StoreError>> {
        let mut files = self.list(folder);
        async move { files.try_next().await.map(|first| first.is_none()) }.boxed()
    }

    /// Returns the place to which symbolic links lead from a location, as far as it exists.
    fn resolve(&self, location: &Location) -> BoxFuture<'static, Result<Location, StoreError>> {
        ready(Ok(location.clone())).boxed()
    }

    /// Returns the folder around a place above which the same bucket's name means another store.
    /// The search for a claim ends there.
    fn top_of_store(&self, _place: &Location) -> BoxFuture<'static, Option<Location>> {
        ready(None).boxed()
    }

    /// Returns the mistake that makes the file with keys unusable, as of a few seconds ago.
    fn slip_in_keys(&self) -> Option<String> {
        None
    }
}

/// A folder of this cluster, with the markers that a frontend has last seen there.
#[derive(Debug, Clone)]
pub struct Claim {
    /// The folder.
    pub folder: Location,
    /// The location of its last marker.
    pub marker: Location,
    /// The content of that marker.
    pub content: Bytes,
    /// The location of the marker that a takeover would create.
    pub next_marker: Location,
}

/// A document in a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// The location of the document.
    pub location: Location,
    /// The size in bytes.
    pub bytes: u64,
    /// The time of its creation by the clock of the store, in microseconds since 1970.
    pub created_us: i64,
}

/// The reason why a store has not done what it was asked for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct StoreError {
    /// Tells if the call may have taken effect, and if it may be repeated.
    pub kind: StoreErrorKind,
    /// The reason, for people.
    pub reason: String,
}

/// The kind of a [`StoreError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreErrorKind {
    /// A document was at the location, so none was created.
    Exists,
    /// The call has failed and must not be repeated: a permission is missing, the bucket does not
    /// exist, or the disk is full, read-only or defective.
    Refused,
    /// Nothing was written, because the markers of the folder are no longer those of the claim.
    ClaimChanged,
    /// Nothing was read or written, because a symbolic link leads out of the folder.
    OutsideFolder,
    /// Nothing was read or written, because the place must not hold documents.
    Unsuitable,
    /// The document is larger than [`DOCUMENT_BYTES_MAX`](super::DOCUMENT_BYTES_MAX).
    TooLarge,
    /// Nothing was changed. A repetition may succeed.
    Unavailable,
    /// The store asks for fewer requests. A repetition after a pause may succeed.
    Throttled,
    /// No clear answer came. The call may have taken effect, or may still do so.
    Unknown,
}

impl StoreError {
    /// Creates an error.
    pub fn new(kind: StoreErrorKind, reason: impl Into<String>) -> Self {
        Self { kind, reason: reason.into() }
    }

    /// Returns the error for a document that is too large.
    pub(super) fn too_large(bytes: u64, bytes_max: usize) -> Self {
        let reason = format!("it has {bytes} bytes, at most {bytes_max} are possible");
        Self::new(StoreErrorKind::TooLarge, reason)
    }

    /// Fails for a document of more than `bytes_max`.
    pub(super) fn check_size(bytes: u64, bytes_max: usize) -> Result<(), Self> {
        if bytes > bytes_max as u64 { Err(Self::too_large(bytes, bytes_max)) } else { Ok(()) }
    }

    /// Returns the error for a call whose answer did not come in time.
    pub(super) fn late() -> Self {
        Self::new(StoreErrorKind::Unknown, "no answer came in time")
    }
}
