//! Helpers for files and folders, and a folder that is removed when its last user drops it.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use tokio::runtime::Handle;

use super::disk_error::is_lack_of_room;
use super::sync_directory;

/// Prefix of a folder that is being built or removed. No program reads such a folder.
pub(super) const TEMPORARY: &str = "tmp-";

/// [`remove`] or [`discard`].
type Removal = fn(&Path) -> io::Result<()>;

/// A folder in use, with the database that is open in it, if any. After [`retire`](Self::retire),
/// dropping this value also removes the folder. A tokio task may drop it, and the removal of
/// gigabytes takes seconds. So inside a tokio runtime, a blocking thread closes the database and
/// removes the folder.
#[derive(Debug)]
pub(super) struct Folder<T: Send + 'static = ()> {
    path: PathBuf,
    /// `None` only while this value is dropped.
    database: Option<T>,
    retired: OnceLock<Removal>,
}

impl<T: Send + 'static> Folder<T> {
    pub fn new(path: PathBuf, database: T) -> Self {
        Self { path, database: Some(database), retired: OnceLock::new() }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn database(&self) -> &T {
        self.database.as_ref().expect("the database is open until the folder is dropped")
    }

    /// Makes dropping this value remove the folder.
    pub fn retire(&self) {
        let _ = self.retired.set(remove);
    }

    /// Makes dropping this value [`discard`] the folder.
    pub fn retire_atomically(&self) {
        let _ = self.retired.set(discard);
    }
}

impl<T: Send + 'static> Drop for Folder<T> {
    fn drop(&mut self) {
        let Some(removal) = self.retired.take() else { return };
        let (path, database) = (mem::take(&mut self.path), self.database.take());
        let clear = move || {
            drop(database);
            if let Err(error) = removal(&path) {
                // The folder only takes up space until the next start removes it.
                crate::logging::warn!("cannot remove {}: {error}", path.display());
            }
        };
        match Handle::try_current() {
            // A runtime that shuts down may skip this. Then the next start removes the folder.
            Ok(runtime) => drop(runtime.spawn_blocking(clear)),
            Err(_no_runtime) => clear(),
        }
    }
}

/// Removes a file, or a folder with its content, if it exists.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    let removed = match fs::symlink_metadata(path) {
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(error) => Err(error),
    };
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

/// Works as [`remove`], for a folder whose name promises a complete content. After a crash, the
/// folder is either whole, or its remains have the prefix [`TEMPORARY`].
pub fn discard(path: &Path) -> io::Result<()> {
    let (parent, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
    let mut temporary = OsString::from(TEMPORARY);
    temporary.push(name);
    let remains = parent.join(temporary);
    remove(&remains)?;
    match fs::rename(path, &remains) {
        Ok(()) => sync_directory(parent).and_then(|()| remove(&remains)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        // A disk without room for one more name needs the space most.
        Err(error) if is_lack_of_room(&error) => remove(path),
        Err(error) => Err(error),
    }
}

/// Returns the sorted names of everything in a folder.
pub(super) fn names(path: &Path) -> io::Result<Vec<String>> {
    let name = |entry: io::Result<fs::DirEntry>| {
        entry.map(|entry| entry.file_name().to_string_lossy().into_owned())
    };
    let mut names = fs::read_dir(path)?.map(name).collect::<io::Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::thread::{self, ThreadId};
    use std::time::Duration;

    use tokio::sync::oneshot;
    use tokio::time::{interval, timeout};

    use super::*;

    /// Longest wait for a blocking thread.
    const PATIENCE: Duration = Duration::from_secs(30);

    /// Reports the thread on which it is closed.
    struct Database(Option<oneshot::Sender<ThreadId>>);

    impl Drop for Database {
        fn drop(&mut self) {
            let _ = self.0.take().unwrap().send(thread::current().id());
        }
    }

    #[tokio::test]
    async fn an_async_thread_neither_closes_a_retired_database_nor_removes_its_folder() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("retired");
        fs::create_dir(&path).unwrap();
        fs::write(path.join("file"), "content").unwrap();
        let (closed, closed_on) = oneshot::channel();
        let folder = Folder::new(path.clone(), Database(Some(closed)));
        folder.retire();
        drop(folder);
        let closed_on = timeout(PATIENCE, closed_on).await.unwrap().unwrap();
        assert_ne!(closed_on, thread::current().id());
        let mut tick = interval(Duration::from_millis(1));
        let removed = async {
            while path.exists() {
                tick.tick().await;
            }
        };
        timeout(PATIENCE, removed).await.expect("the folder is removed in time");
    }

    #[test]
    fn only_a_retired_folder_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        for is_retired in [false, true] {
            let folder = Folder::new(dir.path().join("folder"), ());
            fs::create_dir_all(folder.path()).unwrap();
            if is_retired {
                folder.retire();
            }
            drop(folder);
            assert_eq!(dir.path().join("folder").exists(), !is_retired);
        }
    }
}
