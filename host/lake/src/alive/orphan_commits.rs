//! Finds the documents whose last snapshot is an orphan in a shared folder.
//!
//! The catalog from which a table was imported may go on committing there. Its documents have the
//! UUID of the table, but are no old versions: only they lead to the rows of those commits.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use crate::Place;
use crate::metadata::Metadata;

/// Maximum number of documents, and of manifest lists. Further documents stay.
const FILES_MAX: usize = 4_000_000;

/// Returns a digest of the name of a file, which is the same in each spelling of its path.
fn digest(path: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(path.rsplit('/').next())
}

/// The manifest list of the last snapshot of each document.
#[derive(Default)]
pub struct LastLists(HashMap<u64, u64>);

impl LastLists {
    /// Notes a document. Returns false if there is no room for it.
    pub fn add(&mut self, document: &Place, metadata: &Metadata) -> bool {
        let has_room = self.0.len() < FILES_MAX;
        let list = metadata.last_list().filter(|_| has_room);
        let key = self.0.hasher().hash_one(document);
        self.0.extend(list.map(|list| (key, digest(list))));
        has_room
    }

    pub fn is_orphan(&self, document: &Place, orphans: &OrphanLists) -> bool {
        let list = self.0.get(&self.0.hasher().hash_one(document));
        list.is_some_and(|list| orphans.is_full || orphans.lists.contains(list))
    }
}

/// The manifest lists in shared folders that are neither alive nor dead.
#[derive(Default, Clone)]
pub struct OrphanLists {
    lists: HashSet<u64>,
    is_full: bool,
}

impl OrphanLists {
    pub fn add(&mut self, list: &Place) {
        self.is_full |= self.lists.len() >= FILES_MAX;
        self.lists.extend((!self.is_full).then(|| digest(list.as_str())));
    }

    pub fn remove(&mut self, dead: &Place) {
        self.lists.remove(&digest(dead.as_str()));
    }
}
