//! Reads and creates documents in folders on disks. All functions block.
//!
//! `object_store` could do that, too, but it hands each step to another thread, and so would each
//! check before a write. These changes of thread cost more processor time than the system calls.
//! Here a frontend checks the owner and the symbolic links, and writes the file, on one thread.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use tempfile::TempPath;

use super::{Claim, DOCUMENT_BYTES_MAX, Location, StoreError, StoreErrorKind};

fn path(location: &Location) -> &Path {
    Path::new(location.path())
}

/// Returns the content of a file, or `None` if there is no regular file at the location.
/// Fails without reading a file of more than `bytes_max`.
pub fn get(location: &Location, bytes_max: usize) -> Result<Option<Bytes>, StoreError> {
    get_checked(location, |bytes| StoreError::check_size(bytes, bytes_max))
}

/// Returns the same, if `check_size` accepts the size of the file.
pub fn get_checked(
    location: &Location,
    check_size: impl FnOnce(u64) -> Result<(), StoreError>,
) -> Result<Option<Bytes>, StoreError> {
    // Without `NONBLOCK`, opening a named pipe would wait for a writer.
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = match rustix::fs::open(path(location), flags, Mode::empty()) {
        Err(Errno::NOENT) => return Ok(None),
        opened => File::from(opened.map_err(|error| refused(error.into()))?),
    };
    let metadata = file.metadata().map_err(refused)?;
    if !metadata.is_file() {
        return Ok(None);
    }
    check_size(metadata.len())?;
    let mut content = Vec::with_capacity(metadata.len() as usize);
    file.take(metadata.len()).read_to_end(&mut content).map_err(refused)?;
    Ok(Some(content.into()))
}

/// Writes a file if there is none at the location, and creates its folders if necessary. The file,
/// its name and the folders that this call has created are durable when it returns. The file gets
/// its name only after its content is durable.
pub fn create(location: &Location, content: &[u8]) -> Result<(), StoreError> {
    let target = path(location);
    let folder = target.parent().ok_or_else(|| refused(ErrorKind::IsADirectory.into()))?;
    // No location contains `#`, and listings of `object_store` leave out such names.
    let partial = format!("{}#{}", location.path(), rand::random::<u64>());
    let created = match File::create_new(&partial) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            create_folders(folder).and_then(|()| File::create_new(&partial))
        }
        created => created,
    };
    let mut file = created.map_err(refused)?;
    // Deletes the file after an error.
    let partial = TempPath::try_from_path(partial).map_err(refused)?;
    file.write_all(content).and_then(|()| file.sync_all()).map_err(refused)?;
    // NFS keeps a hidden name for a file that loses a name while it is open.
    drop(file);
    partial.persist_noclobber(target).map_err(|failed| match failed.error.kind() {
        ErrorKind::AlreadyExists => StoreError::new(StoreErrorKind::Exists, "the file exists"),
        _ => refused(failed.error),
    })?;
    sync_folder(folder).map_err(refused)
}

/// Makes a folder if there is none, with its parents. Their names are durable when this returns.
pub fn create_folder(location: &Location) -> Result<(), StoreError> {
    create_folders(path(location)).map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists | ErrorKind::NotADirectory => {
            StoreError::new(StoreErrorKind::Exists, "a file is in the place of the directory")
        }
        _ => refused(error),
    })
}

/// Creates a folder and its missing parents, and makes their names durable.
fn create_folders(folder: &Path) -> io::Result<()> {
    let missing = folder.ancestors().take_while(|folder| !folder.exists()).count();
    fs::create_dir_all(folder)?;
    // Syncs at least one parent, because another thread may have created `folder` just now.
    folder.ancestors().skip(1).take(missing.max(1)).try_for_each(sync_folder)
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// Checks that the marker of a claim is unchanged, and still the last one of its folder.
pub fn check_claim(claim: &Claim) -> Result<(), StoreError> {
    let is_same = get(&claim.marker, DOCUMENT_BYTES_MAX)
        .is_ok_and(|found| found.as_ref() == Some(&claim.content));
    if is_same && get(&claim.next_marker, DOCUMENT_BYTES_MAX) == Ok(None) {
        return Ok(());
    }
    Err(StoreError::new(StoreErrorKind::ClaimChanged, "the markers of its directory have changed"))
}

/// Checks that no symbolic link leads from `folder` to a document elsewhere. The folder itself may
/// be a link.
pub fn check_links(folder: &Location, document: &Location) -> Result<(), StoreError> {
    let (folder_path, document) = (path(folder), path(document));
    let mut below = document.ancestors().take_while(|place| *place != folder_path);
    if surely_has_no_link(document) || !below.any(Path::is_symlink) {
        return Ok(());
    }
    let real = |place| nearest_real(place).map_err(refused);
    if real(document)?.starts_with(real(folder_path)?) {
        return Ok(());
    }
    let reason = format!("a symbolic link leads out of {folder}");
    Err(StoreError::new(StoreErrorKind::OutsideFolder, reason))
}

/// Returns whether the kernel has found no symbolic link in a path, as far as that exists. It walks
/// the path once. A question about each part would walk it once for each.
#[cfg(target_os = "linux")]
pub(super) fn surely_has_no_link(path: &Path) -> bool {
    use rustix::fs::{CWD, ResolveFlags, openat2};
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    let opened = openat2(CWD, path, flags, Mode::empty(), ResolveFlags::NO_SYMLINKS);
    matches!(opened, Ok(_) | Err(Errno::NOENT))
}

/// Returns false: other systems have no such call.
#[cfg(not(target_os = "linux"))]
pub(super) fn surely_has_no_link(_path: &Path) -> bool {
    false
}

/// Returns the place to which symbolic links lead from a location, as far as it exists.
pub fn resolve(location: &Location) -> Result<Location, StoreError> {
    let unavailable = |reason: String| StoreError::new(StoreErrorKind::Unavailable, reason);
    let real = nearest_real(path(location)).map_err(|error| unavailable(error.to_string()))?;
    Location::parse(&format!("file://{}", real.display()))
        .map_err(|failure| unavailable(failure.message))
}

/// Returns the path without symbolic links of the file, or of its nearest parent that exists.
fn nearest_real(path: &Path) -> io::Result<PathBuf> {
    let mut found = Err(ErrorKind::NotFound.into());
    for parent in path.ancestors() {
        found = parent.canonicalize();
        if !matches!(&found, Err(error) if error.kind() == ErrorKind::NotFound) {
            break;
        }
    }
    found
}

/// Converts the error of a system call, which must not be repeated: after a failed fsync, the file
/// may exist without being durable, and a repetition would take it for written.
fn refused(error: io::Error) -> StoreError {
    StoreError::new(StoreErrorKind::Refused, error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_noticed_in_each_part_of_a_path_even_if_it_leads_nowhere() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let root = folder.path().canonicalize()?;
        std::os::unix::fs::symlink(&root, root.join("link"))?;
        std::os::unix::fs::symlink(root.join("missing"), root.join("broken"))?;
        for path in ["link", "link/new/file", "broken", "broken/file"] {
            assert!(!surely_has_no_link(&root.join(path)), "{path}");
        }
        // An old kernel is sure of nothing.
        assert_eq!(surely_has_no_link(&root.join("new/file")), surely_has_no_link(Path::new("/")));
        Ok(())
    }
}
