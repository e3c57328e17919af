//! Moves a quarantined state aside and puts another state in its place.
//!
//! ```text
//! rebuilding/       the new state, if there is one; complete once it has the file `current`
//! diverged-<lsn>/   the quarantined data: snapshots first, then `state`, which is the commit point
//! ```
//!
//! The commit point is the rename of `state` to `diverged-<lsn>/state`. If a crash happens earlier,
//! the old state is still in force, and the operation must be repeated. If a crash happens later,
//! the next opening of the data directory moves the new state into place. If there is no new state,
//! the state is rebuilt from the newest snapshot and the log.

use std::fs;
use std::path::{Path, PathBuf};

use super::{DataDirectory, DirectoryError, Lines, Note, Notes, write_lines};
use crate::storage::folder::{names, remove};
use crate::storage::sync_directory;

/// Prefix of the folders that hold quarantined states.
pub(super) const PREFIX: &str = "diverged-";
const REBUILDING: &str = "rebuilding";
const STATE: &str = "state";
/// The file with the number of the state in force, the key of that number, and the folder of state
/// number 1.
const CURRENT: &str = "current";
const NUMBER: &str = "number";
const FIRST: &str = "gen-1";

/// A quarantined state that is being moved aside, in a data directory that this process has open.
pub struct QuarantineMove<'a> {
    directory: &'a DataDirectory,
    place: PathBuf,
}

impl<'a> QuarantineMove<'a> {
    /// Creates the folder `diverged-<lsn>` for the quarantined state. If that folder already holds
    /// a state, creates `diverged-<lsn>-2` instead, and so on. If an earlier call of
    /// [`commit`](Self::commit) did not reach the commit point, uses its folder again.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn begin(directory: &'a DataDirectory, lsn: u64) -> Result<Self, DirectoryError> {
        let places = (1_u64..).map(|number| match number {
            1 => directory.path.join(format!("{PREFIX}{lsn}")),
            more => directory.path.join(format!("{PREFIX}{lsn}-{more}")),
        });
        let place = places.into_iter().find(|place| !place.join(STATE).exists());
        let place = place.expect("some number is not in use");
        fs::create_dir_all(&place).map_err(|error| DirectoryError::unwritable(&place, error))?;
        let aside = Self { directory, place };
        aside.sync(&directory.path)?;
        Ok(aside)
    }

    /// Returns the folder to which the quarantined state is moved.
    pub fn place(&self) -> &Path {
        &self.place
    }

    /// Creates an empty folder for the files of the new state.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn prepare(&self) -> Result<PathBuf, DirectoryError> {
        let rebuilding = self.directory.path.join(REBUILDING);
        let folder = rebuilding.join(FIRST);
        remove(&rebuilding)
            .and_then(|()| fs::create_dir_all(&folder))
            .map_err(|error| DirectoryError::unwritable(&folder, error))?;
        Ok(folder)
    }

    /// Marks the new state as complete, so that it can replace the old state. The caller must have
    /// made all files in its folder durable.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn prepared(&self) -> Result<(), DirectoryError> {
        let rebuilding = self.directory.path.join(REBUILDING);
        write_lines(&rebuilding, CURRENT, &Lines::new([(NUMBER, "1".to_owned())]))?;
        self.sync(&self.directory.path)
    }

    /// Moves all snapshots for whose names `kept` returns false to [`place`](Self::place), and then
    /// the state. If there is a complete new state, puts it in force.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn commit(self, kept: impl Fn(&str) -> bool) -> Result<(), DirectoryError> {
        let snapshots = self.directory.snapshots();
        let unreadable = |source| DirectoryError::Unreadable { path: snapshots.clone(), source };
        for name in names(&snapshots).map_err(unreadable)? {
            if !kept(&name) {
                self.take(&snapshots.join(&name), &self.place.join(&name))?;
            }
        }
        self.sync(&snapshots)?;
        self.sync(&self.place)?;
        self.take(&self.directory.state(), &self.place.join(STATE))?;
        self.sync(&self.place)?;
        self.sync(&self.directory.path)?;
        finish(&self.directory.path)?;
        Notes::Folder(self.directory.path.clone()).set(Note::Damage, None)
    }

    fn take(&self, from: &Path, to: &Path) -> Result<(), DirectoryError> {
        fs::rename(from, to).map_err(|error| DirectoryError::unwritable(to, error))
    }

    fn sync(&self, path: &Path) -> Result<(), DirectoryError> {
        sync_directory(path).map_err(|error| DirectoryError::unwritable(path, error))
    }
}

/// Moves a complete new state from `rebuilding` to `state`, if there is no state. Called at the end
/// of [`QuarantineMove::commit`], and when a data directory is opened, because a crash may have
/// interrupted `commit`.
pub(super) fn finish(path: &Path) -> Result<(), DirectoryError> {
    let (rebuilding, state) = (path.join(REBUILDING), path.join(STATE));
    if state.exists() || !rebuilding.join(CURRENT).exists() {
        return Ok(());
    }
    fs::rename(&rebuilding, &state)
        .and_then(|()| sync_directory(path))
        .map_err(|error| DirectoryError::unwritable(&state, error))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Creates a data directory with a state and two snapshots.
    fn directory(path: &Path) -> DataDirectory {
        let directory = DataDirectory::open(path).unwrap();
        fs::write(directory.state().join("old"), "").unwrap();
        for name in ["snap-5-1-1", "snap-9-1-1"] {
            fs::create_dir(directory.snapshots().join(name)).unwrap();
        }
        directory
    }

    #[test]
    fn what_is_put_aside_is_kept_and_a_second_time_has_a_place_of_its_own() {
        let place = tempfile::tempdir().unwrap();
        let meta = place.path().join("meta");
        for (time, name) in ["diverged-9", "diverged-9-2"].iter().enumerate() {
            let directory = match time {
                0 => directory(&meta),
                _ => DataDirectory::open(&meta).unwrap(),
            };
            let aside = QuarantineMove::begin(&directory, 9).unwrap();
            assert_eq!(aside.place(), meta.join(name));
            aside.commit(|name| name == "snap-5-1-1").unwrap();
            assert!(meta.join(name).join("state").exists());
        }
        assert!(meta.join("diverged-9/state/old").exists());
        assert!(meta.join("diverged-9/snap-9-1-1").exists());
        assert_eq!(names(&meta.join("snapshots")).unwrap(), ["snap-5-1-1"]);
    }

    #[test]
    fn a_prepared_state_takes_the_place_also_after_a_crash_and_an_unfinished_one_never_does() {
        let place = tempfile::tempdir().unwrap();
        let meta = place.path().join("meta");
        let opened = directory(&meta);
        let aside = QuarantineMove::begin(&opened, 9).unwrap();
        fs::write(aside.prepare().unwrap().join("half"), "").unwrap();
        // The second attempt removes the files of the first one.
        let folder = aside.prepare().unwrap();
        assert!(!folder.join("half").exists());
        fs::write(folder.join("new"), "").unwrap();
        drop(opened);
        drop(DataDirectory::open(&meta).unwrap());
        assert!(meta.join("state/old").exists(), "it is not complete");

        let opened = DataDirectory::open(&meta).unwrap();
        let aside = QuarantineMove::begin(&opened, 9).unwrap();
        aside.prepared().unwrap();
        // A crash right after the commit point leaves this.
        fs::rename(meta.join("state"), aside.place().join("state")).unwrap();
        drop(opened);
        drop(DataDirectory::open(&meta).unwrap());
        assert!(meta.join("state/gen-1/new").exists() && meta.join("state/current").exists());
        assert!(meta.join("diverged-9/state/old").exists());
    }
}
