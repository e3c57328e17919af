//! Moves backups to and from disks and buckets in bounded memory, and checks them on the way.
//!
//! All functions block, so they must not run on a thread of the async runtime.

use std::fmt::{self, Display};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::documents::{DocumentStore, Location, PART_BYTES, Scheme, Stores};
use crate::maintenance::backup::layout::ArchiveManifest;
use crate::maintenance::backup::names::{Stored, newest};
use crate::maintenance::backup::read::{ArchiveError, read_from};
use crate::maintenance::backup::unfinished::Unfinished;

/// Size of one read from a file or a pipe, in bytes.
const READ_BYTES: usize = 1 << 20;

/// The reason why a backup was not written or read.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    /// The bytes are no intact backup.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    /// The place cannot be used; another one is needed.
    #[error("{0}")]
    Unsuitable(String),
    /// A disk, a store or the source has failed.
    #[error("{0}")]
    Failed(String),
}

/// The next bytes of a backup, or `None` at its end.
pub type NextPart = Result<Option<Bytes>, TransferError>;

/// A backup that was checked from its first byte to its last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    /// The manifest.
    pub manifest: ArchiveManifest,
    /// The size in bytes.
    pub bytes: u64,
}

/// The place of a backup, or of a folder with backups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// A path on this machine.
    Disk(PathBuf),
    /// A key in an object store.
    Bucket(Location),
}

impl Place {
    /// Parses a URL or a path.
    ///
    /// # Errors
    /// If it looks like a URL and is none of a known store.
    pub fn parse(text: &Path) -> Result<Self, TransferError> {
        match text.to_str().filter(|text| text.contains("://") || text.starts_with("file:/")) {
            Some(url) => Ok(Self::from(location(url)?)),
            None => Ok(Self::Disk(text.to_owned())),
        }
    }

    /// Returns the place of a file in this folder.
    ///
    /// # Errors
    /// If the URL gets too long.
    pub fn join(&self, name: &str) -> Result<Self, TransferError> {
        match self {
            Self::Disk(path) => Ok(Self::Disk(path.join(name))),
            Self::Bucket(folder) => location(&format!("{folder}/{name}")).map(Self::Bucket),
        }
    }
}

impl From<Location> for Place {
    fn from(location: Location) -> Self {
        match location.scheme() {
            Scheme::File => Self::Disk(Path::new("/").join(location.path())),
            _ => Self::Bucket(location),
        }
    }
}

impl Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disk(path) => Display::fmt(&path.display(), f),
            Self::Bucket(location) => Display::fmt(location, f),
        }
    }
}

fn location(url: &str) -> Result<Location, TransferError> {
    Location::parse(url).map_err(|failure| TransferError::Unsuitable(failure.message))
}

fn cannot(verb: &str, place: impl Display, error: impl Display) -> TransferError {
    TransferError::Failed(format!("cannot {verb} {place}: {error}"))
}

/// Checks the backup whose parts `next` returns. `name` is for messages. With a folder `scratch`,
/// which needs room for one table file, also reads every row of the state.
///
/// # Errors
/// The error of `next`, or the first damage.
pub fn check_parts(
    name: &str,
    scratch: Option<&Path>,
    next: impl FnMut() -> NextPart,
) -> Result<Checked, TransferError> {
    let mut parts = Parts { next, rest: Bytes::new(), bytes: 0, failure: None };
    let read = read_from(Path::new(name), &mut parts, scratch);
    match parts.failure {
        Some(failure) => Err(failure),
        None => Ok(Checked { manifest: read?, bytes: parts.bytes }),
    }
}

/// Checks the backup in a file or a pipe as [`check_parts`] does, and passes its bytes to `copy`.
///
/// # Errors
/// If the backup cannot be read or copied, or is damaged.
pub fn check_stream(
    name: &str,
    mut source: impl Read,
    copy: &mut dyn Write,
    scratch: Option<&Path>,
) -> Result<Checked, TransferError> {
    check_parts(name, scratch, || {
        let mut part = Vec::with_capacity(READ_BYTES);
        let read = source.by_ref().take(READ_BYTES as u64).read_to_end(&mut part);
        read.map_err(|source| ArchiveError::Unreadable { path: name.into(), source })?;
        copy.write_all(&part).map_err(|error| cannot("write a copy of", name, error))?;
        Ok((!part.is_empty()).then(|| Bytes::from(part)))
    })
}

/// A reader of the parts that a function returns.
struct Parts<F> {
    next: F,
    rest: Bytes,
    bytes: u64,
    failure: Option<TransferError>,
}

impl<F: FnMut() -> NextPart> Read for Parts<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() {
            match (self.next)() {
                Ok(Some(part)) => self.rest = part,
                Ok(None) => return Ok(0),
                Err(failure) => {
                    self.failure = Some(failure);
                    return Err(ErrorKind::Other.into());
                }
            }
        }
        let count = buffer.len().min(self.rest.len());
        buffer[..count].copy_from_slice(&self.rest.split_to(count));
        self.bytes += count as u64;
        Ok(count)
    }
}

/// The access to places of backups.
#[derive(Clone)]
pub struct Transfers {
    /// The client of object stores.
    pub stores: Stores,
    /// The runtime that serves the connections.
    pub runtime: Handle,
    /// Ends transfers before their next part.
    pub stop: CancellationToken,
}

impl Transfers {
    fn go_on(&self) -> Result<(), TransferError> {
        match self.stop.is_cancelled() {
            true => Err(TransferError::Failed("the backup was interrupted".to_owned())),
            false => Ok(()),
        }
    }

    fn length(&self, location: &Location) -> Result<Option<u64>, TransferError> {
        let found = self.runtime.block_on(self.stores.length(location));
        found.map_err(|error| cannot("access", location, error))
    }

    /// Checks that nothing is at a place.
    ///
    /// # Errors
    /// If something is there, or the store fails.
    pub fn check_vacant(&self, place: &Place) -> Result<(), TransferError> {
        let exists = match place {
            Place::Disk(path) => path.symlink_metadata().is_ok(),
            Place::Bucket(location) => self.length(location)?.is_some(),
        };
        match exists {
            true => {
                Err(TransferError::Unsuitable(format!("{place} exists; choose a new file name")))
            }
            false => Ok(()),
        }
    }

    /// Writes the backup whose parts `next` returns, and reads it back. It gets its name only when
    /// it is complete and checked, and replaces no other file.
    ///
    /// # Errors
    /// If the place is taken, the backup is damaged, or the source, disk or store fails.
    pub fn save(
        &self,
        place: &Place,
        mut next: impl FnMut() -> NextPart,
    ) -> Result<Checked, TransferError> {
        self.check_vacant(place)?;
        let next = || self.go_on().and_then(|()| next());
        match place {
            Place::Disk(path) => save_on_disk(path, next),
            Place::Bucket(location) => self.save_in_bucket(location, next),
        }
    }

    fn save_in_bucket(
        &self,
        location: &Location,
        mut next: impl FnMut() -> NextPart,
    ) -> Result<Checked, TransferError> {
        let failed = |error| cannot("write", location, error);
        let mut upload = self.runtime.block_on(self.stores.upload(location)).map_err(failed)?;
        let sent = check_parts(location.as_str(), None, || {
            let part = next()?;
            if let Some(part) = &part {
                self.runtime.block_on(upload.write(part)).map_err(failed)?;
            }
            Ok(part)
        });
        let finished = sent.and_then(|_| self.runtime.block_on(upload.finish()).map_err(failed));
        if let Err(error) = self.runtime.block_on(upload.abort()) {
            crate::logging::warn!("cannot abort the upload of {location}: {error}");
        }
        finished?;
        let place = Place::Bucket(location.clone());
        let stored = self.check(&place, &mut io::sink(), None);
        if let Err(TransferError::Archive(_)) = &stored {
            self.delete(&place)?;
        }
        stored
    }

    /// Checks the backup at a place as [`check_parts`] does, and passes its bytes to `copy`.
    ///
    /// # Errors
    /// If the backup cannot be read or copied, or is damaged.
    pub fn check(
        &self,
        place: &Place,
        copy: &mut dyn Write,
        scratch: Option<&Path>,
    ) -> Result<Checked, TransferError> {
        let location = match place {
            Place::Disk(path) => {
                return check_stream(&place.to_string(), open(path)?, copy, scratch);
            }
            Place::Bucket(location) => location,
        };
        let missing = || TransferError::Unsuitable(format!("{location} does not exist"));
        let (size, mut offset) = (self.length(location)?.ok_or_else(missing)?, 0);
        check_parts(location.as_str(), scratch, || {
            self.go_on()?;
            if offset == size {
                return Ok(None);
            }
            let end = size.min(offset + PART_BYTES as u64);
            let part = self.runtime.block_on(self.stores.range(location, offset..end));
            let part = part.map_err(|error| cannot("read", location, error))?;
            copy.write_all(&part).map_err(|error| cannot("write a copy of", location, error))?;
            offset = end;
            Ok(Some(part))
        })
    }

    /// Returns the place itself, or the newest backup in it if it is a folder. Returns `None` for a
    /// folder without backups.
    ///
    /// # Errors
    /// If the store fails, or the folder has backups of several clusters.
    pub fn find(&self, place: &Place) -> Result<Option<Place>, TransferError> {
        let is_file = match place {
            Place::Disk(path) => !path.is_dir(),
            // Some stores show a folder as an empty file.
            Place::Bucket(location) => self.length(location)?.is_some_and(|bytes| bytes > 0),
        };
        if is_file {
            return Ok(Some(place.clone()));
        }
        match newest(&self.list(place)?) {
            Ok(found) => found.map(|file| place.join(&file.name)).transpose(),
            Err(rivals) => Err(TransferError::Unsuitable(format!(
                "{place} has backups of several clusters; name one file. The newest of each: {}",
                rivals.join(", ")
            ))),
        }
    }

    /// Returns the files in a folder, without those in its subfolders.
    ///
    /// # Errors
    /// If the disk or the store fails.
    pub fn list(&self, folder: &Place) -> Result<Vec<Stored>, TransferError> {
        let location = match folder {
            Place::Disk(path) => return list(path).map_err(|error| cannot("list", folder, error)),
            Place::Bucket(location) => location,
        };
        let files = self.runtime.block_on(self.stores.children(location));
        let files = files.map_err(|error| cannot("list", folder, error))?;
        let stored = files.into_iter().map(|file| Stored {
            name: file.location.path().rsplit('/').next().unwrap_or_default().to_owned(),
            bytes: file.bytes,
            written_us: file.created_us,
        });
        Ok(stored.collect())
    }

    /// Deletes a file. Succeeds if there is none.
    ///
    /// # Errors
    /// If the disk or the store fails.
    pub fn delete(&self, place: &Place) -> Result<(), TransferError> {
        self.go_on()?;
        match place {
            Place::Disk(path) => match fs::remove_file(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
                removed => removed.map_err(|error| cannot("delete", place, error)),
            },
            Place::Bucket(location) => {
                let deleted = self.runtime.block_on(self.stores.delete(location));
                deleted.map_err(|error| cannot("delete", place, error))
            }
        }
    }

    /// Checks that backups are safe in a folder: no clean-up, engine or frontend works there.
    /// Creates a folder on a disk, but not its parents, which may be a disk that is not mounted.
    ///
    /// # Errors
    /// If the folder is not safe, or cannot be reached.
    pub fn prepare(&self, url: &str) -> Result<Place, TransferError> {
        let folder = location(url)?;
        let unsuitable = |why: &dyn Display| {
            TransferError::Unsuitable(format!("cannot keep backups in {folder}: {why}"))
        };
        let allowed = self.runtime.block_on(self.stores.check_folder(&folder));
        allowed.map_err(|error| unsuitable(&error))?;
        let claimed = self.runtime.block_on(self.stores.claimed_around(&folder));
        if let Some(location) = claimed.map_err(|error| cannot("access", &folder, error))? {
            return Err(unsuitable(&format!(
                "it is in {location}, where a module keeps its files, so that its clients can read \
                 them and a cleanup can delete them; choose another location"
            )));
        }
        let place = Place::from(folder.clone());
        if let Place::Disk(path) = &place {
            let real = path.ancestors().find_map(|around| around.canonicalize().ok());
            if real.is_some_and(|real| real.ancestors().any(is_data_directory)) {
                return Err(unsuitable(
                    &"it is in the meta_dir of a frontend; choose another location",
                ));
            }
            if !path.is_dir() {
                let created = fs::create_dir(path).and_then(|()| sync_parent(path));
                created.map_err(|error| unsuitable(&format!("cannot create it: {error}")))?;
            }
        }
        Ok(place)
    }

    /// Checks that files can be written, listed and deleted in a folder.
    ///
    /// # Errors
    /// The first step that fails.
    pub fn try_out(&self, folder: &Place) -> Result<(), TransferError> {
        self.list(folder)?;
        let probe = folder.join(&format!("probe-{:016x}", rand::random::<u64>()))?;
        match &probe {
            Place::Disk(path) => {
                File::create_new(path).map_err(|error| cannot("write to", folder, error))?;
            }
            Place::Bucket(location) => {
                let created = async {
                    let mut upload = self.stores.upload(location).await?;
                    upload.write(b"\n").await?;
                    upload.finish().await
                };
                self.runtime
                    .block_on(created)
                    .map_err(|error| cannot("write to", folder, error))?;
            }
        }
        // Keys that cannot delete are a protection of backups, and work with `backup_keep = 0`.
        if let Err(error) = self.delete(&probe) {
            crate::logging::warn!("{error}");
        }
        Ok(())
    }
}

/// Returns whether a folder has the files of a frontend.
pub fn is_data_directory(path: &Path) -> bool {
    path.join("format").is_file() && path.join("state").is_dir()
}

fn open(path: &Path) -> Result<File, ArchiveError> {
    File::open(path).map_err(|source| ArchiveError::Unreadable { path: path.to_owned(), source })
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn sync_parent(path: &Path) -> io::Result<()> {
    File::open(parent(path))?.sync_all()
}

fn save_on_disk(path: &Path, mut next: impl FnMut() -> NextPart) -> Result<Checked, TransferError> {
    let name = path.display().to_string();
    let failed = |error: io::Error| cannot("write", &name, error);
    let created = Unfinished::create(path);
    let (mut file, unfinished) =
        created.map_err(|error| TransferError::Unsuitable(failed(error).to_string()))?;
    let mut unsynced = 0;
    while let Some(part) = next()? {
        file.write_all(&part).map_err(failed)?;
        unsynced += part.len();
        // One large fsync would delay those of a log on the same disk.
        if unsynced >= PART_BYTES {
            file.sync_data().map_err(failed)?;
            unsynced = 0;
        }
    }
    file.sync_all().map_err(failed)?;
    drop(file);
    let checked = check_stream(&name, open(unfinished.path())?, &mut io::sink(), None)?;
    unfinished.finish(path).map_err(failed)?;
    sync_parent(path).map_err(failed)?;
    Ok(checked)
}

fn list(folder: &Path) -> io::Result<Vec<Stored>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let data = match fs::metadata(entry.path()) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            data => data?,
        };
        if let Ok(name) = entry.file_name().into_string()
            && data.is_file()
        {
            let written = data.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
            let written_us = i64::try_from(written.as_micros()).unwrap_or(i64::MAX);
            files.push(Stored { name, bytes: data.len(), written_us });
        }
    }
    Ok(files)
}
