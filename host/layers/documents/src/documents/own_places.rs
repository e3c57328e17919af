//! The folders and files of a frontend itself, which must never be taken for documents.
//!
//! Users choose the folders of documents. A folder with the data directory in it would let them
//! read the state, and a clean-up of the folder would delete it. All functions block.

use std::path::{Path, PathBuf, absolute};

use super::disk::surely_has_no_link;
use super::{Location, StoreError, StoreErrorKind};

/// The places of a frontend: their names for messages, and their paths without symbolic links.
#[derive(Default)]
pub(super) struct OwnPlaces(Vec<(&'static str, PathBuf)>);

impl OwnPlaces {
    pub fn new(places: Vec<(&'static str, PathBuf)>) -> Self {
        Self(places.into_iter().map(|(name, path)| (name, real(&path))).collect())
    }

    /// Checks that a folder neither contains one of the places nor lies in one.
    pub fn check_folder(&self, folder: &Location) -> Result<(), StoreError> {
        let folder = real(Path::new(folder.path()));
        self.refuse(|own| own.starts_with(&folder) || folder.starts_with(own))
    }

    /// Checks that a document is in none of the places that lie below its claimed folder. A place
    /// can get there after the claim, by a change of the configuration.
    pub fn check_document(&self, folder: &Location, document: &Location) -> Result<(), StoreError> {
        let folder = real(Path::new(folder.path()));
        let is_below = |own: &Path| own.starts_with(&folder) && own != folder;
        self.refuse(|own| is_below(own) && real(Path::new(document.path())).starts_with(own))
    }

    fn refuse(&self, overlaps: impl Fn(&Path) -> bool) -> Result<(), StoreError> {
        let Some((name, _)) = self.0.iter().find(|(_, own)| overlaps(own)) else { return Ok(()) };
        let reason = format!("it overlaps the {name} of a frontend; choose another location");
        Err(StoreError::new(StoreErrorKind::Unsuitable, reason))
    }
}

/// Returns the absolute path without symbolic links. Its end need not exist yet.
pub(super) fn real(path: &Path) -> PathBuf {
    let path = absolute(path).unwrap_or_else(|_| path.to_owned());
    if path.is_absolute() && path.iter().all(|part| part != "..") && surely_has_no_link(&path) {
        return path;
    }
    let through =
        |parent: &Path| Some(parent.canonicalize().ok()?.join(path.strip_prefix(parent).ok()?));
    let found = path.ancestors().find_map(through);
    found.unwrap_or(path)
}
