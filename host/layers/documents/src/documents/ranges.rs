//! Reads ranges of files for clients. The cache of documents keeps none of them.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use bytes::Bytes;
use object_store::{Error, ObjectStoreExt};
use quorate_wire::{Failure, errors};
use rustix::fs::{Mode, OFlags, open, openat};
use rustix::io::Errno;
use tokio::time::Instant;

use super::failure::lacks_bucket;
use super::folders::failed;
use super::{Documents, Location, StoreError, StoreErrorKind, Stores, limit};

impl Documents {
    /// Reads a range of a file below `folder`, which must be claimed or lie in a claimed folder.
    pub async fn read_range(
        &self,
        folder: &str,
        file: &str,
        range: Range<u64>,
        deadline: Instant,
    ) -> Result<Bytes, Failure> {
        let (folder, file) = (Location::parse(folder)?, Location::parse(file)?);
        if !file.is_in(&folder) {
            return Err(Failure::of(errors::DENIED, format!("{file} is not in {folder}")));
        }
        let deadline = limit(deadline);
        // A search from the file upwards could follow a link to the marker of another folder.
        let claimed = self.inner.folders.around(folder.clone(), deadline).await?;
        let read = || self.inner.store.get_range_in(&folder, &file, range.clone());
        let found = claimed.calls.make(deadline, read).await;
        let missing = || Failure::of(errors::NOT_FOUND, format!("{file} does not exist"));
        found.map_err(|error| failed(&file, &error))?.ok_or_else(missing)
    }
}

/// Reads from a disk. Opens the path part by part, so that no link is followed below `folder`, not
/// even one that appears meanwhile. Blocks.
pub(super) fn on_disk(
    folder: &Location,
    file: &Location,
    range: Range<u64>,
) -> Result<Option<Bytes>, StoreError> {
    let refused = |error: io::Error| StoreError::new(StoreErrorKind::Refused, error.to_string());
    let outside = |reason| Err(StoreError::new(StoreErrorKind::OutsideFolder, reason));
    if !file.is_in(folder) {
        return outside("the file is in another location");
    }
    // Without `NONBLOCK`, opening a named pipe would wait for a writer.
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let top = open(folder.path(), flags, Mode::empty()).map_err(|error| refused(error.into()))?;
    let mut parts = file.path()[folder.path().len()..].split('/').skip(1);
    let step = |outer, part| openat(outer, part, flags | OFlags::NOFOLLOW, Mode::empty());
    let opened = match parts.try_fold(top, step) {
        Ok(opened) => File::from(opened),
        Err(Errno::NOENT | Errno::NOTDIR) => return Ok(None),
        Err(Errno::LOOP) => return outside("its path has a symbolic link, which is not followed"),
        Err(error) => return Err(refused(error.into())),
    };
    let metadata = opened.metadata().map_err(refused)?;
    if !metadata.is_file() {
        return Ok(None);
    }
    let mut content = vec![0; range.end.min(metadata.len()).saturating_sub(range.start) as usize];
    opened.read_exact_at(&mut content, range.start).map_err(refused)?;
    Ok(Some(content.into()))
}

/// Reads from a bucket.
pub(super) async fn in_bucket(
    stores: Stores,
    file: Location,
    range: Range<u64>,
) -> Result<Option<Bytes>, StoreError> {
    let (client, path) = stores.client(&file, 0).await?;
    match client.get_range(&path, range).await {
        Err(error @ Error::NotFound { .. }) if !lacks_bucket(&error) => Ok(None),
        found => found.map(Some).map_err(|error| client.failed(error)),
    }
}
