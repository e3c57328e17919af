//! Read-only use of the data directory of a stopped frontend.
//!
//! Opening a RocksDB database changes its files: RocksDB moves the WAL's content to table files,
//! renames its message files and deletes obsolete files. A tool that must not change the directory
//! therefore works on a copy. Table files never change after they are written, so the copy shares
//! them by hard links if it is on the same disk. All other files are copied.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use super::{
    DirectoryError, Identity, LOST_AND_FOUND, MODE, REPLAY_PREFIX, check_format, damaged, lock,
    read_lines,
};

/// Names that are not copied: locks, RocksDB's messages, the file that reserves disk space
/// (`ballast`), unfinished data, copies for shadow runs, compiled modules, which can be
/// compiled again, and the folder of the file system.
const NOT_COPIED: [&str; 9] = [
    "lock",
    "LOCK",
    "LOG",
    "ballast",
    "modules",
    "restoring",
    "rebuilding",
    "shadow",
    LOST_AND_FOUND,
];
const NOT_COPIED_PREFIXES: [&str; 5] =
    ["LOG.old.", "incoming-", "tmp-", REPLAY_PREFIX, super::aside::PREFIX];
/// Suffix of table files, which never change after they are written.
const SHARED: &str = ".sst";

/// A locked data directory. No frontend can start on it until this value is dropped. A directory
/// without a `lock` file, such as a copy of another one, is not locked.
#[derive(Debug)]
pub struct HeldDirectory {
    path: PathBuf,
    _lock: Option<File>,
}

impl HeldDirectory {
    /// Locks a directory. Changes nothing in it.
    ///
    /// # Errors
    /// When a frontend uses it, it is not a data directory of this format, or it cannot be read.
    pub fn hold(path: &Path) -> Result<Self, DirectoryError> {
        let format = path.join("format");
        fs::metadata(&format)
            .map_err(|source| DirectoryError::Unreadable { path: format.clone(), source })?;
        read_lines(path, "format")?.map_or(Ok(()), |lines| check_format(path, &lines))?;
        Self::lock(path)
    }

    /// Locks a directory that `quorate convert` reads. Returns `None` if it has the present format.
    pub fn hold_earlier(path: &Path) -> Result<Option<Self>, DirectoryError> {
        match Self::hold(path) {
            Err(DirectoryError::Earlier(_)) => Self::lock(path).map(Some),
            other => other.map(|_| None),
        }
    }

    fn lock(path: &Path) -> Result<Self, DirectoryError> {
        let lock = lock::share(&path.join("lock"), path)?;
        Ok(Self { path: path.to_owned(), _lock: lock })
    }

    /// Reads the identity. Returns `None` if the frontend never had a cluster.
    pub fn identity(&self) -> Result<Option<Identity>, DirectoryError> {
        let Some(lines) = read_lines(&self.path, "identity")? else { return Ok(None) };
        let identity = Identity::from_lines(&lines).map(Some);
        identity.ok_or_else(|| damaged(&self.path, "identity", "a value is missing or invalid"))
    }

    /// Copies the log, the state, complete snapshots and the small files to `target`, which must
    /// not exist. Leaves out everything that a tool does not need, such as compiled modules and
    /// replaced states.
    ///
    /// # Errors
    /// When a file cannot be read or written.
    pub fn copy_to(&self, target: &Path) -> Result<(), DirectoryError> {
        copy(&self.path, target)
    }
}

fn copy(from: &Path, to: &Path) -> Result<(), DirectoryError> {
    let unreadable = |source| DirectoryError::Unreadable { path: from.to_owned(), source };
    let created = DirBuilder::new().mode(MODE).create(to);
    created.map_err(|error| DirectoryError::unwritable(to, error))?;
    for entry in fs::read_dir(from).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?;
        let name = entry.file_name();
        let text = name.to_string_lossy();
        if NOT_COPIED.contains(&&*text)
            || NOT_COPIED_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
        {
            continue;
        }
        let (source, target) = (entry.path(), to.join(&name));
        if entry.file_type().map_err(unreadable)?.is_dir() {
            copy(&source, &target)?;
        } else {
            let linked = text.ends_with(SHARED) && fs::hard_link(&source, &target).is_ok();
            if !linked {
                copy_file(&source, &target)?;
            }
        }
    }
    Ok(())
}

fn copy_file(source: &Path, target: &Path) -> Result<(), DirectoryError> {
    let mut from = File::open(source)
        .map_err(|error| DirectoryError::Unreadable { path: source.to_owned(), source: error })?;
    let copied = File::create(target).and_then(|mut to| io::copy(&mut from, &mut to));
    copied.map(drop).map_err(|error| DirectoryError::unwritable(target, error))
}
