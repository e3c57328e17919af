//! The owners of a frontend's files.
//!
//! Repairs are often done by root, while the frontend has a user of its own. Files that root
//! creates therefore go to the owner of their folder. That user can change the folder at any time,
//! so only open files change their owner, and no symbolic link is followed to open them.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::{
    Access, AtFlags, CWD, Dir, FileType, Mode, OFlags, access, fstat, openat, statat,
};
use rustix::io::Errno;
use rustix::process::{getegid, geteuid};
use walkdir::WalkDir;

use super::{DirectoryError, LOST_AND_FOUND, MODE};

const ROOT: u32 = 0;
/// Maximum depth of the folders that change their owner. A data directory has five levels.
const DEPTH_MAX: usize = 16;
/// The rights of a new log. Statements can contain data that not everybody may read.
const LOG_MODE: u32 = 0o640;
/// The parts of a data directory that a frontend must be able to use.
const NEEDED: [&str; 9] =
    ["format", "lock", "entrant", "identity", "members", "fence", "log", "state", "snapshots"];
/// The files that are changed in place. All others are replaced.
const WRITTEN: [&str; 3] = ["lock", "LOCK", "fence"];

/// A user other than root, and a group.
type Owner = (u32, u32);

/// Returns the owner to whom this process gives its files in a folder: nobody, unless it is root.
fn heir(folder: &Metadata) -> Option<Owner> {
    (geteuid().is_root() && folder.uid() != ROOT).then(|| (folder.uid(), folder.gid()))
}

/// Gives the files of root in a data directory to the owner of the directory, when this value is
/// created and when it is dropped. Does nothing unless this process is root.
#[derive(Debug)]
pub struct Handover(Option<(PathBuf, File, Owner)>);

impl Handover {
    /// Begins the handover. A directory of root that has no data yet, such as a new volume, goes to
    /// the owner of its parent. The caller has checked that it has no files of other programs.
    pub fn new(path: &Path) -> Self {
        let find = || {
            let folder = File::open(path).ok()?;
            let is_new = statat(&folder, "format", AtFlags::SYMLINK_NOFOLLOW).is_err();
            let parent = || {
                let parent = openat(&folder, "..", OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty());
                heir(&File::from(parent.ok()?).metadata().ok()?)
            };
            let owner = heir(&folder.metadata().ok()?).or_else(|| parent().filter(|_| is_new))?;
            Some((path.to_owned(), folder, owner))
        };
        let handover = Self(find());
        handover.give();
        handover
    }

    fn give(&self) {
        let Some((path, folder, (user, group))) = &self.0 else { return };
        if let Err(error) = give_tree(folder, (*user, *group)) {
            let path = path.display();
            crate::logging::warn!(
                "files of root remain: run chown -hR {user}:{group} {path}: {error}"
            );
        }
    }
}

impl Drop for Handover {
    fn drop(&mut self) {
        self.give();
    }
}

/// Gives the files of root in a folder to `owner`, except those that also have a name elsewhere.
fn give_tree(folder: &File, (user, group): Owner) -> io::Result<()> {
    let mut names = BTreeMap::new();
    visit(folder, DEPTH_MAX, &mut |file, found| {
        let seen = names.entry((found.dev(), found.ino())).or_insert(0_u64);
        *seen += 1;
        if found.uid() == ROOT && (found.is_dir() || *seen == found.nlink()) {
            fchown(file, Some(user), Some(group))?;
        }
        Ok(())
    })
}

/// Calls `each` for a file, or for a folder and all files and folders in it.
fn visit(
    file: &File,
    depth: usize,
    each: &mut dyn FnMut(&File, &Metadata) -> io::Result<()>,
) -> io::Result<()> {
    let found = file.metadata()?;
    each(file, &found)?;
    if !found.is_dir() || depth == 0 {
        return Ok(());
    }
    for entry in Dir::read_from(file)? {
        let entry = entry?;
        let is_skipped = |name: &&str| entry.file_name().to_bytes() == name.as_bytes();
        let kinds = [FileType::RegularFile, FileType::Directory, FileType::Unknown];
        if [".", "..", LOST_AND_FOUND].iter().any(is_skipped) || !kinds.contains(&entry.file_type())
        {
            continue;
        }
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        match openat(file, entry.file_name(), flags, Mode::empty()) {
            Ok(inner) => visit(&File::from(inner), depth - 1, each)?,
            // The file is gone, or it is a symbolic link.
            Err(Errno::NOENT | Errno::LOOP) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Gives a file or folder of root, which was opened at `path`, to the owner of the folder above.
/// Leaves it alone if `path` is a link.
pub(super) fn give(file: &File, path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let Some(name) = path.file_name().filter(|_| geteuid().is_root()) else { return Ok(()) };
    // The path is followed once, so that the owner and the name are those of the same folder.
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let folder = File::from(openat(CWD, parent.unwrap_or(Path::new(".")), flags, Mode::empty())?);
    let Some((user, group)) = heir(&folder.metadata()?) else { return Ok(()) };
    let (opened, named) = (fstat(file)?, statat(&folder, name, AtFlags::SYMLINK_NOFOLLOW)?);
    let is_named = (opened.st_dev, opened.st_ino) == (named.st_dev, named.st_ino);
    let found = file.metadata()?;
    if found.uid() == ROOT && is_named && (found.is_dir() || found.nlink() == 1) {
        fchown(file, Some(user), Some(group))?;
    }
    Ok(())
}

/// Creates a folder and those above it. If this process is root, each new one goes to the owner of
/// its parent.
///
/// # Errors
/// If a folder cannot be created.
pub fn create_folder(path: &Path, mode: u32) -> io::Result<()> {
    let is_absent = |above: &&Path| !above.as_os_str().is_empty() && !above.exists();
    let absent: Vec<_> = path.ancestors().take_while(is_absent).collect();
    DirBuilder::new().recursive(true).mode(mode).create(path)?;
    for made in absent.into_iter().rev() {
        // Some file systems have no owners. If the owner matters, a start names the `chown`.
        let _ = File::open(made).and_then(|folder| give(&folder, made));
    }
    Ok(())
}

/// Opens a log in a folder for appending. Creates both if they are absent.
///
/// # Errors
/// If the file cannot be written.
pub fn open_log(folder: &Path, name: &str) -> Result<File, DirectoryError> {
    let path = folder.join(name);
    let open = |()| OpenOptions::new().create(true).append(true).mode(LOG_MODE).open(&path);
    let file = create_folder(folder, MODE).and_then(open).map_err(|e| unwritable(&path, e))?;
    // As in `create_folder`.
    let _ = give(&file, &path);
    Ok(file)
}

/// Returns the error for a file or folder that cannot be written. It names the `chown` if the file,
/// or the folder in which it would be created, belongs to another user.
pub(super) fn unwritable(path: &Path, source: io::Error) -> DirectoryError {
    let is_denied = source.kind() == io::ErrorKind::PermissionDenied;
    let nearest = path.ancestors().find(|above| above.exists()).filter(|_| is_denied);
    // Never advise to take over a folder such as /var/lib.
    let chown = |nearest: &Path| {
        let (user, group, shown) = (geteuid().as_raw(), getegid().as_raw(), path.display());
        match (nearest == path, path.extension()) {
            (true, _) => format!("chown -h {user}:{group} {shown}"),
            (false, None) => format!("install -d -o {user} -g {group} -m 700 {shown}"),
            (false, Some(_)) => {
                let folder = path.parent().unwrap_or(path).display();
                format!("install -d -o {user} -g {group} -m 700 {folder}")
            }
        }
    };
    let foreign = nearest.and_then(|at| refusal(at, Access::WRITE_OK, || chown(at)));
    foreign.unwrap_or_else(|| DirectoryError::unwritable(path, source))
}

/// Checks that no other user's file keeps this process from using a data directory.
pub(super) fn check(path: &Path) -> Result<(), DirectoryError> {
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    let remedy = || format!("chown -hR {user}:{group} {}/", path.display());
    let parts = NEEDED.iter().flat_map(|name| WalkDir::new(path.join(name))).flatten();
    let mut all = WalkDir::new(path).max_depth(0).into_iter().flatten().chain(parts);
    let foreign = all.find_map(|entry| {
        let needed = if entry.path().is_dir() {
            Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK
        } else if WRITTEN.iter().any(|name| entry.file_name() == *name) {
            Access::READ_OK | Access::WRITE_OK
        } else {
            Access::READ_OK
        };
        refusal(entry.path(), needed, remedy)
    });
    foreign.map_or(Ok(()), Err)
}

/// Returns an error if a file belongs to another user, and this process lacks rights on it.
fn refusal(path: &Path, needed: Access, remedy: impl Fn() -> String) -> Option<DirectoryError> {
    let (owner, user) = (fs::metadata(path).ok()?.uid(), geteuid().as_raw());
    let is_denied = owner != user && access(path, needed) == Err(Errno::ACCESS);
    let path = path.to_owned();
    is_denied.then(|| DirectoryError::OtherOwner { path, owner, user, remedy: remedy() })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::os::unix::fs::{chown, symlink};

    use super::*;

    const USER: u32 = 4711;

    #[test]
    fn root_gives_away_the_files_of_a_directory_and_none_that_a_link_leads_to() {
        let (dir, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        chown(dir.path(), Some(USER), Some(USER)).expect("this test must run as root");
        let (meta, secret) = (dir.path().join("meta"), outside.path().join("secret"));
        fs::create_dir_all(meta.join(LOST_AND_FOUND)).unwrap();
        fs::write(&secret, "").unwrap();
        let handover = Handover::new(&meta);
        fs::create_dir(meta.join("state")).unwrap();
        fs::write(meta.join("state/1.sst"), "").unwrap();
        fs::hard_link(meta.join("state/1.sst"), meta.join("2.sst")).unwrap();
        fs::hard_link(&secret, meta.join("hard")).unwrap();
        symlink(outside.path(), meta.join("folder")).unwrap();
        symlink(&secret, meta.join("linked.log")).unwrap();
        drop(handover);
        open_log(&meta, "linked.log").unwrap();
        open_log(&meta.join("logs"), "fe.log").unwrap();
        let owner = |path: &Path| fs::metadata(path).unwrap().uid();
        for name in ["", "state", "state/1.sst", "logs", "logs/fe.log"] {
            assert_eq!(owner(&meta.join(name)), USER, "{name}");
        }
        for path in [&meta.join(LOST_AND_FOUND), &secret, outside.path()] {
            assert_eq!(owner(path), ROOT, "{}", path.display());
        }
    }
}
