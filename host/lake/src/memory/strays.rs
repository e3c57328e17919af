//! Counts the memory for documents that no table names. A writer can make any number of them.

use std::collections::BTreeMap;

use super::Room;
use crate::Place;
use crate::reader::Fault;

/// Memory for a document that is remembered, besides its texts, in bytes.
const DOCUMENT_BYTES: usize = 512;
/// Memory that each table has in any case, in bytes: enough for a few documents.
const TABLE_BYTES: usize = 4096;

/// The memory in use, in bytes.
#[derive(Default)]
pub struct Strays {
    /// By the folders of known tables. The warehouse stands for all other places.
    by_folder: BTreeMap<Place, usize>,
    /// The sum of the parts beyond [`TABLE_BYTES`].
    beyond: usize,
}

impl Strays {
    pub fn new(folders: impl Iterator<Item = Place>) -> Self {
        Self { by_folder: folders.map(|folder| (folder, 0)).collect(), beyond: 0 }
    }

    fn account(&self, document: &Place) -> Option<(&Place, &usize)> {
        document.ancestors().find_map(|folder| self.by_folder.get_key_value(folder))
    }

    /// Counts a document with a UUID or reason of this length.
    pub fn count(&mut self, document: &Place, text_bytes: usize) {
        let Some((folder, &old)) = self.account(document) else { return };
        let new = old + DOCUMENT_BYTES + 2 * document.as_str().len() + text_bytes;
        self.by_folder.insert(folder.clone(), new);
        self.beyond += new.max(TABLE_BYTES) - old.max(TABLE_BYTES);
    }

    /// Returns the folder that is in doubt if there is no room for a document. One folder can take
    /// half of the room.
    pub fn overflow(&self, room: &Room, document: &Place) -> Option<(Place, Fault)> {
        let (folder, &bytes) = self.account(document)?;
        let is_full = bytes > TABLE_BYTES && bytes + self.beyond > room.share;
        let reason = || format!("its location has too many metadata files: {}", room.lacks(bytes));
        is_full.then(|| (folder.clone(), Fault::Damaged(reason())))
    }
}
