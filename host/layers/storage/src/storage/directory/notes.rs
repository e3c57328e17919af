//! Small files in a data directory by which one start of a frontend tells the next one about its
//! place in the cluster, and the setting aside of data that is of no use any more.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::{fs, io};

use parking_lot::Mutex;

use super::{DataDirectory, DirectoryError, Lines, aside, read_lines, write_lines};
use crate::config::SECRETS_FOLDER;
use crate::storage::sync_directory;

/// Prefix of the folders with data that was set aside.
const FORMER: &str = "former-";
/// Entries of a data directory that do not belong to one identity.
const STAYING: [&str; 6] = ["format", "lock", "ballast", "modules", "lost+found", SECRETS_FOLDER];
/// Notes that stay too. A healing that a crash has interrupted needs them to go on.
const STAYING_NOTES: [Note; 4] = [Note::Obsolete, Note::Damage, Note::Healings, Note::Peers];
/// The only key in the file of a note.
const KEY: &str = "note";

/// A note.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Note {
    /// The host with which the frontend is registered.
    Host,
    /// The id of another cluster that has called the frontend as its member.
    Disputed,
    /// The frontend has given back its vote, and takes it again at its next start.
    Resting,
    /// The data must be set aside.
    Obsolete,
    /// The last start was one without `insecure`.
    Closed,
    /// The damage that the next start must heal. A new identity or a new state removes this note.
    Damage,
    /// The number and the times of earlier healings.
    Healings,
    /// The frontends that a healing can ask for help.
    Peers,
}

impl Note {
    /// Returns the name of the note's file.
    pub fn file(self) -> &'static str {
        match self {
            Self::Host => "host",
            Self::Disputed => "disputed",
            Self::Resting => "resting",
            Self::Obsolete => "obsolete",
            Self::Closed => "closed",
            Self::Damage => "damage",
            Self::Healings => "healings",
            Self::Peers => "peers",
        }
    }
}

/// The notes of a frontend. Clones share them.
#[derive(Debug, Clone)]
pub enum Notes {
    /// Files in this data directory.
    Folder(PathBuf),
    /// Values in memory, for simulations.
    Memory(Arc<Mutex<BTreeMap<Note, String>>>),
}

impl Default for Notes {
    fn default() -> Self {
        Self::Memory(Arc::default())
    }
}

impl Notes {
    /// Returns the text of a note, if it exists.
    ///
    /// # Errors
    /// When its file is damaged or cannot be read.
    pub fn get(&self, note: Note) -> Result<Option<String>, DirectoryError> {
        match self {
            Self::Memory(notes) => Ok(notes.lock().get(&note).cloned()),
            Self::Folder(path) => {
                let lines = read_lines(path, note.file())?;
                Ok(lines.map(|lines| lines.get(KEY).unwrap_or_default().to_owned()))
            }
        }
    }

    /// Writes a note of one line, or removes it if there is no text. Durable on return.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn set(&self, note: Note, text: Option<String>) -> Result<(), DirectoryError> {
        match (self, text) {
            (Self::Memory(notes), Some(text)) => drop(notes.lock().insert(note, text)),
            (Self::Memory(notes), None) => drop(notes.lock().remove(&note)),
            (Self::Folder(path), Some(text)) => {
                write_lines(path, note.file(), &Lines::new([(KEY, text)]))?;
            }
            (Self::Folder(path), None) => {
                let file = path.join(note.file());
                if file.exists() {
                    let removed = fs::remove_file(&file).and_then(|()| sync_directory(path));
                    removed.map_err(|e| DirectoryError::unwritable(&file, e))?;
                }
            }
        }
        Ok(())
    }
}

impl DataDirectory {
    /// Moves identity, log and state into a new folder `former-<n>`, which it returns. The
    /// directory is then that of a new frontend. After a crash, [`Note::Obsolete`] is still there,
    /// and another call completes the move.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn set_aside(&self) -> Result<PathBuf, DirectoryError> {
        let notes = Notes::Folder(self.path().to_owned());
        notes.set(Note::Obsolete, Some("true".to_owned()))?;
        let place = self.move_aside().map_err(|e| DirectoryError::unwritable(self.path(), e))?;
        notes.set(Note::Obsolete, None)?;
        Ok(place)
    }

    /// Returns whether the directory contains data that was set aside.
    pub fn has_former(&self) -> bool {
        let is_one = |entry: fs::DirEntry| is_former(&entry.file_name().to_string_lossy());
        fs::read_dir(self.path()).is_ok_and(|entries| entries.flatten().any(is_one))
    }

    fn move_aside(&self) -> io::Result<PathBuf> {
        let (path, moving) = (self.path(), self.path().join(format!("{FORMER}new")));
        fs::create_dir_all(&moving)?;
        for entry in fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()? {
            let name = entry.file_name().to_string_lossy().into_owned();
            // After a crash, the opening of the directory has created empty folders again.
            let is_moved = moving.join(&name).exists();
            if !is_moved && !stays(&name) {
                fs::rename(entry.path(), moving.join(&name))?;
            }
        }
        fs::copy(path.join("format"), moving.join("format"))?;
        sync_directory(&moving)?;
        let mut places = (1..=u64::MAX).map(|number| path.join(format!("{FORMER}{number}")));
        let place = places.find(|place| !place.exists()).expect("some number is not in use");
        fs::rename(&moving, &place)?;
        [self.log(), self.state(), self.snapshots()].iter().try_for_each(fs::create_dir_all)?;
        sync_directory(path)?;
        Ok(place)
    }
}

/// Returns whether an entry of a data directory stays when the data is set aside.
fn stays(name: &str) -> bool {
    is_former(name)
        || name.starts_with(aside::PREFIX)
        || STAYING.contains(&name)
        || STAYING_NOTES.iter().any(|note| note.file() == name)
}

fn is_former(name: &str) -> bool {
    name.starts_with(FORMER)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn data_that_is_set_aside_is_kept_and_the_frontend_begins_anew() {
        let folder = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(folder.path()).unwrap();
        let notes = Notes::Folder(folder.path().to_owned());
        for (nonce, name) in [(1, "former-1"), (2, "former-2")] {
            assert_eq!(directory.join_nonce(nonce).unwrap(), nonce);
            notes.set(Note::Resting, Some("true".to_owned())).unwrap();
            fs::write(directory.state().join("rows"), "").unwrap();
            assert_eq!(directory.set_aside().unwrap(), folder.path().join(name));
            assert!(folder.path().join(name).join("state/rows").exists());
            assert_eq!(notes.get(Note::Resting).unwrap(), None);
            assert_eq!(notes.get(Note::Obsolete).unwrap(), None);
        }
        assert!(directory.has_former());
    }
}
