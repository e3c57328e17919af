//! Finds out whether a folder is empty.
//!
//! A module may later delete what it finds in such a folder, so every doubt counts as "not empty".
//! Unlike a [listing](super::listing), a survey also sees links, and files with odd names.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use futures_util::TryStreamExt;
use object_store::{Error, ObjectStoreExt};
use quorate_wire::Failure;
use tokio::time::Instant;
use walkdir::WalkDir;

use super::folders::{failed, unclaimed};
use super::{Documents, Location, Scheme, StoreError, StoreErrorKind, Stores};

/// Maximum time for the surveys of one round of a request.
pub const SURVEY_TIME: Duration = Duration::from_secs(5);
/// Maximum number of directories, or of their markers in a bucket, in an empty folder.
const DIRECTORIES_MAX: usize = 1000;

impl Documents {
    /// Returns true if a folder is in a claimed one, and a new listing shows no file in it.
    pub async fn is_empty_folder(&self, folder: &str, deadline: Instant) -> bool {
        self.survey(folder, deadline).await.unwrap_or_else(|failure| {
            let reason = failure.message;
            crate::logging::warn!(
                folder,
                "a location was not listed, so it counts as not empty: {reason}"
            );
            false
        })
    }

    async fn survey(&self, folder: &str, deadline: Instant) -> Result<bool, Failure> {
        let (inner, folder) = (&*self.inner, Location::parse(folder)?);
        let claimed = inner.folders.find(&folder, deadline).await?;
        let claimed = claimed.ok_or_else(|| unclaimed(&folder))?;
        let list = || inner.store.is_empty_in(&claimed.location, &folder);
        let listed = claimed.calls.make(deadline, list).await;
        let is_empty = listed.map_err(|error| failed(&folder, &error))?;
        if is_empty && folder.scheme() == Scheme::File {
            // A disk that is not mounted looks empty, too.
            inner.folders.look(&claimed, Duration::ZERO, deadline).await?;
        }
        Ok(is_empty)
    }
}

/// Surveys a folder on a disk. A link on the way from `claimed` gives it a second name, under which
/// others may use it. Blocks.
pub(super) fn on_disk(claimed: &Location, folder: &Location) -> Result<bool, StoreError> {
    let (claimed, folder) = (Path::new(claimed.path()), Path::new(folder.path()));
    if folder.ancestors().take_while(|place| *place != claimed).any(Path::is_symlink) {
        return Ok(false);
    }
    let is_absent = |error: &walkdir::Error| {
        error.depth() == 0 && error.io_error().map(io::Error::kind) == Some(ErrorKind::NotFound)
    };
    for (count, entry) in WalkDir::new(folder).into_iter().enumerate() {
        match entry {
            Ok(entry) if entry.file_type().is_dir() && count <= DIRECTORIES_MAX => {}
            Ok(_) => return Ok(false),
            Err(error) if is_absent(&error) => {}
            Err(error) => return Err(StoreError::new(StoreErrorKind::Refused, error.to_string())),
        }
    }
    Ok(true)
}

/// Surveys a folder in a bucket.
pub(super) async fn in_bucket(stores: Stores, folder: Location) -> Result<bool, StoreError> {
    let (client, path) = stores.client(&folder, 0).await?;
    let mut objects = client.list(Some(&path));
    for _ in 0..=DIRECTORIES_MAX {
        let Some(object) = objects.try_next().await.map_err(|error| client.failed(error))? else {
            return Ok(true);
        };
        if object.size > 0 {
            return Ok(false);
        }
        // The key of a marker ends with a slash, which `object_store` has removed.
        match client.head(&object.location).await {
            Ok(_) => return Ok(false),
            Err(Error::NotFound { .. }) => {}
            Err(error) => return Err(client.failed(error)),
        }
    }
    Ok(false)
}
