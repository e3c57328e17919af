//! Lock files. A process keeps its lock file locked while it runs, and writes its process id into
//! it. Only the lock shows that the process runs: the system releases the lock when the process
//! ends, while the file stays.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use rustix::process::{Pid, test_kill_process};

use super::{DirectoryError, owner};

/// The rights of a new folder for `fe.pid`, before the umask.
const PID_FOLDER_MODE: u32 = 0o777;

/// Locks `file` and writes this process's id into it. If another process holds the lock, the error
/// names `what` as the path in use.
pub(super) fn take(file: &Path, what: &Path) -> Result<File, DirectoryError> {
    let unwritable = |e| owner::unwritable(file, e);
    let mut lock = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(file)
        .map_err(unwritable)?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Err(in_use(lock, what)),
        Err(TryLockError::Error(e)) => return Err(unwritable(e)),
    }
    lock.set_len(0).and_then(|()| writeln!(lock, "{}", std::process::id())).map_err(unwritable)?;
    Ok(lock)
}

fn in_use(mut lock: File, what: &Path) -> DirectoryError {
    let mut holder = String::new();
    // Best effort: the process id is only part of the message.
    let _ = lock.read_to_string(&mut holder);
    DirectoryError::InUse { path: what.to_owned(), holder: holder.trim().to_owned() }
}

/// Takes a shared lock without writing to the file. Other tools can share the lock, but no frontend
/// can start. Returns `None`, without any lock, if the file does not exist.
pub(super) fn share(file: &Path, what: &Path) -> Result<Option<File>, DirectoryError> {
    let unreadable = |source| DirectoryError::Unreadable { path: file.to_owned(), source };
    let lock = match File::open(file) {
        Ok(lock) => lock,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(unreadable(error)),
    };
    match lock.try_lock_shared() {
        Ok(()) => Ok(Some(lock)),
        Err(TryLockError::WouldBlock) => Err(in_use(lock, what)),
        Err(TryLockError::Error(error)) => Err(unreadable(error)),
    }
}

/// Returns the id of the process that holds the lock of [`take`], if any. Ignores shared locks.
pub(super) fn holder(file: &Path) -> io::Result<Option<u32>> {
    let mut text = String::new();
    let mut lock = match File::open(file) {
        Ok(lock) => lock,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    lock.read_to_string(&mut text)?;
    let Some(process) = text.trim().parse::<u32>().ok() else { return Ok(None) };
    // If that process is dead, the lock is free and must not be tried: another process that starts
    // at this moment would find the lock taken.
    let pid = i32::try_from(process).ok().and_then(Pid::from_raw);
    if pid.is_none_or(|pid| test_kill_process(pid) == Err(rustix::io::Errno::SRCH)) {
        return Ok(None);
    }
    match lock.try_lock_shared() {
        Ok(()) => Ok(None),
        Err(TryLockError::WouldBlock) => Ok(Some(process)),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

/// A file with the id of the running process, for scripts and supervisors. Deleted on drop.
#[derive(Debug)]
pub struct PidFile {
    path: PathBuf,
    _lock: File,
}

impl PidFile {
    /// Writes `fe.pid` in a folder. Creates the folder if it is absent.
    ///
    /// # Errors
    /// When another process holds the file, or it cannot be written.
    pub fn write(folder: &Path) -> Result<Self, DirectoryError> {
        owner::create_folder(folder, PID_FOLDER_MODE).map_err(|e| owner::unwritable(folder, e))?;
        let path = folder.join("fe.pid");
        let lock = take(&path, &path)?;
        // The owner matters only if this process is killed. The next start then names the `chown`.
        let _ = owner::give(&lock, &path);
        Ok(Self { path, _lock: lock })
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        // A leftover file does no harm, because it is not locked.
        let _ = std::fs::remove_file(&self.path);
    }
}
