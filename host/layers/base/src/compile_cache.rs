//! The folder in which the frontends of one machine share compiled modules. With it, one frontend
//! compiles a module while the others wait. `quorate dev` and the tests use such a folder.
//!
//! The folder is only a cache: after any error, a frontend compiles the module itself. Frontends
//! run the machine code in it, so it needs the same protection as their data directories.

use std::cmp::Reverse;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The environment variable that names the shared folder. An absent folder is not used.
pub const COMPILED_MODULES: &str = "QUORATE_COMPILED_MODULES";
/// The name of the shared folder beside the program. Only a build for tests looks there.
pub const COMPILED_FOLDER: &str = "compiled-modules";
/// The longest time that anybody waits for a compilation. The largest module needs a few minutes on
/// a busy machine.
pub const COMPILE_TIMEOUT: Duration = Duration::from_mins(20);

/// The size of the shared folder, beyond which the oldest files are removed. That is room for
/// over ten builds of the catalog.
const FOLDER_BYTES_MAX: u64 = 4 << 30;
/// The extension of a file that is locked while a module is compiled.
const LOCK: &str = "lock";
/// The pause between two attempts to get such a lock.
const LOCK_PAUSE: Duration = Duration::from_millis(50);

/// Returns the shared folder, if this process has one.
pub fn shared_folder() -> Option<PathBuf> {
    let folder = match std::env::var_os(COMPILED_MODULES) {
        Some(folder) => PathBuf::from(folder),
        None if cfg!(feature = "fault-injection") => {
            std::env::current_exe().ok()?.with_file_name(COMPILED_FOLDER)
        }
        None => return None,
    };
    folder.is_dir().then_some(folder)
}

/// Returns the path that a file of a data directory has in the shared folder.
pub fn shared_path(file: &Path) -> Option<PathBuf> {
    Some(shared_folder()?.join(file.file_name()?))
}

/// Gives a data directory the compiled module `file` from the shared folder, if `file` is missing.
pub fn fetch_compiled(file: &Path) {
    if let Some(shared) = shared_path(file)
        && !file.exists()
    {
        let _ = link(&shared, file);
    }
}

/// Puts a file that this frontend has compiled into the shared folder.
pub fn share_compiled(file: &Path) {
    if let Some(shared) = shared_path(file)
        && link(file, &shared).is_ok()
        && let Some(folder) = shared.parent()
    {
        shrink(folder, FOLDER_BYTES_MAX);
    }
}

/// Gives a file a second name, or copies it to another file system. Renames the result, so that no
/// other process reads an incomplete file.
fn link(from: &Path, to: &Path) -> io::Result<()> {
    // Threads of one process, and processes in containers, have equal process ids.
    let partial = to.with_added_extension(format!("{:016x}.partial", rand::random::<u64>()));
    let linked = fs::hard_link(from, &partial).or_else(|_| fs::copy(from, &partial).map(drop));
    let renamed = linked.and_then(|()| fs::rename(&partial, to));
    // A rename also leaves the old name if both names belong to one file.
    let _ = fs::remove_file(&partial);
    renamed
}

/// Removes the oldest compiled files, until the others fit into `bytes_max`.
fn shrink(folder: &Path, bytes_max: u64) {
    let found = with_extension(folder, &["module", "functions", "partial"]).filter_map(|path| {
        let facts = path.metadata().ok()?;
        Some((Reverse(facts.modified().ok()?), facts.len(), path))
    });
    let mut files: Vec<_> = found.collect();
    files.sort();
    let mut total_bytes = 0;
    for (_, bytes, path) in files {
        total_bytes += bytes;
        if total_bytes > bytes_max {
            let _ = fs::remove_file(path);
        }
    }
}

fn with_extension(folder: &Path, extensions: &[&str]) -> impl Iterator<Item = PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(|path| path.extension().is_some_and(|it| extensions.iter().any(|one| it == *one)))
}

/// The right to compile a module. The lock also ends with its process.
pub struct CompileLock {
    path: PathBuf,
    _file: File,
}

impl CompileLock {
    /// Waits while another thread or frontend compiles the module `name`, whose last compiled file
    /// will be `file` in a data directory. Returns `None` if no lock is needed or none can be had.
    pub fn take(name: &str, file: &Path) -> Option<Self> {
        let result = shared_path(file).unwrap_or_else(|| file.to_owned());
        let path = result.with_file_name(format!("{name}.{LOCK}"));
        let deadline = Instant::now() + COMPILE_TIMEOUT;
        let mut has_told = false;
        while !file.exists() && !result.exists() && Instant::now() < deadline {
            let lock = File::create(&path).ok()?;
            match lock.try_lock() {
                Ok(()) => return Some(Self { path, _file: lock }),
                Err(TryLockError::WouldBlock) => {
                    if !std::mem::replace(&mut has_told, true) {
                        crate::logging::info!(
                            "waiting for the holder of {path:?} to compile the module; if that \
                             process hangs, end it or delete the file"
                        );
                    }
                    std::thread::sleep(LOCK_PAUSE);
                }
                Err(TryLockError::Error(_)) => break,
            }
        }
        None
    }
}

impl Drop for CompileLock {
    fn drop(&mut self) {
        // Two waiters may now lock two files of this name. At worst, both compile the module.
        let _ = fs::remove_file(&self.path);
    }
}

/// Returns whether a frontend compiles a module for `folder`. That is the shared folder, or without
/// one the folder `modules` of a data directory.
pub fn is_compiling(folder: &Path) -> bool {
    let mut locks = with_extension(folder, &[LOCK]).filter_map(|path| File::open(path).ok());
    locks.any(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_second_thread_waits_for_the_first_and_then_has_nothing_to_compile() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("a-b.module");
        let first = CompileLock::take("a", &file).unwrap();
        assert!(is_compiling(folder.path()));
        std::thread::scope(|scope| {
            let second = scope.spawn(|| (CompileLock::take("a", &file).is_some(), file.exists()));
            assert!(CompileLock::take("c", &folder.path().join("c-b.module")).is_some());
            fs::write(&file, "").unwrap();
            assert_eq!(second.join().unwrap(), (false, true));
        });
        drop(first);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn the_lock_file_of_a_process_that_has_ended_stops_nobody() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("a.lock"), "").unwrap();
        assert!(!is_compiling(folder.path()));
        assert!(CompileLock::take("a", &folder.path().join("a-b.module")).is_some());
    }

    #[test]
    fn a_full_folder_loses_its_oldest_compiled_files_and_no_others() {
        let folder = tempfile::tempdir().unwrap();
        let names = ["notes.txt", "old.module", "middle.functions", "new.module"];
        for (second, name) in (0..).zip(names) {
            let file = File::create(folder.path().join(name)).unwrap();
            file.set_len(10).unwrap();
            file.set_modified(std::time::UNIX_EPOCH + Duration::from_secs(second)).unwrap();
        }
        shrink(folder.path(), 20);
        assert_eq!(names.map(|it| folder.path().join(it).exists()), [true, false, true, true]);
    }
}
