//! Finds metadata documents that the catalog does not know.
//!
//! After a restore, the catalog has old pointers: there may be tables that it does not know, and
//! newer versions of those that it knows. A table that was dropped without its files also leaves
//! such a document, and so does a commit whose outcome was unknown. Names are enough to find them.

use std::collections::{BTreeMap, BTreeSet};

use quorate::documents::Location;

use super::iceberg::{document_number, is_document};
use super::inventory::{Inventory, State, Table};

/// The name of the folder with the metadata documents of a table.
const METADATA: &str = "metadata";
/// The beginning of the names of documents that belong to the host, such as the marker of a claimed
/// folder.
const HOST: &str = ".quorate";

/// Finds the files that no table needs by their names. The files are passed to [`see`](Self::see)
/// one by one, in any order.
pub struct Survey<'a> {
    warehouse: &'a Location,
    /// The tables of the catalog by their folders.
    known: BTreeMap<Location, &'a Table>,
    /// The newest unknown documents by the folders of their tables.
    strays: BTreeMap<Location, Stray<'a>>,
    /// Folders below the warehouse that have an owner of their own.
    pub foreign: BTreeSet<Location>,
}

/// Unknown documents of one table.
pub struct Stray<'a> {
    pub folder: Location,
    /// The table of this folder; `None` if the catalog does not know it.
    pub table: Option<&'a Table>,
    /// The documents with the highest number. There are several if commits ran at once.
    pub documents: Vec<Location>,
    number: u64,
}

impl<'a> Survey<'a> {
    pub fn new(inventory: &'a Inventory) -> Self {
        let mut known = BTreeMap::new();
        for table in &inventory.tables {
            let folders = [Some(table.folder.clone()), table_folder(&table.document)];
            for folder in folders.into_iter().flatten() {
                let other = known.entry(folder).or_insert(table);
                // A dropped table may have been registered again in the same folder.
                if other.state != State::Live {
                    *other = table;
                }
            }
        }
        let (strays, foreign) = Default::default();
        Self { warehouse: &inventory.warehouse, known, strays, foreign }
    }

    /// Looks at the name of a file. Returns false if it belongs to the host.
    pub fn see(&mut self, file: &Location) -> bool {
        let name = file.as_str().rsplit('/').next().unwrap_or_default();
        if name.starts_with(HOST) {
            self.foreign.extend(file.parent().filter(|folder| folder != self.warehouse));
            return false;
        }
        if is_document(name)
            && let Some(folder) = table_folder(file)
        {
            self.document(folder, file);
        }
        true
    }

    fn document(&mut self, folder: Location, document: &Location) {
        let (table, number) = (self.known.get(&folder).copied(), number_of(document));
        let is_known = |table: &Table| number <= number_of(&table.document);
        if table.is_some_and(|table| table.state == State::Purged || is_known(table)) {
            return;
        }
        let new = || Stray { folder: folder.clone(), table, documents: Vec::new(), number };
        let stray = self.strays.entry(folder.clone()).or_insert_with(new);
        if number > stray.number {
            *stray = new();
        }
        if number == stray.number {
            stray.documents.push(document.clone());
        }
    }

    pub fn strays(&self) -> impl Iterator<Item = &Stray<'a>> {
        self.strays.values()
    }
}

fn number_of(document: &Location) -> u64 {
    document_number(document.as_str())
}

/// Returns the folder of the table that has this metadata document.
fn table_folder(document: &Location) -> Option<Location> {
    let folder = document.parent()?;
    match folder.as_str().rsplit('/').next() {
        Some(METADATA) => folder.parent(),
        _ => Some(folder),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn at(path: &str) -> Location {
        Location::parse(&format!("s3://b/lake/{path}")).unwrap()
    }

    fn table(name: &str, state: State, number: u64) -> Table {
        let document = at(&format!("{name}/metadata/{number:05}-a.metadata.json"));
        Table { name: name.to_owned(), state, folder: at(name), document }
    }

    #[test]
    fn the_newest_unknown_documents_are_found() {
        let tables = vec![
            table("live", State::Live, 5),
            table("dropped", State::Recoverable, 5),
            table("purged", State::Purged, 5),
        ];
        let inventory = Inventory { warehouse: Location::parse("s3://b/lake").unwrap(), tables };
        let mut survey = Survey::new(&inventory);
        for file in [
            "live/metadata/00004-a.metadata.json",
            "live/metadata/00005-b.metadata.json",
            "live/metadata/00006-a.metadata.json",
            "live/metadata/00007-a.metadata.json",
            "live/metadata/00007-b.metadata.json",
            "live/metadata/00006-b.metadata.json",
            "live/data/00009.parquet",
            "dropped/metadata/00001-a.metadata.json",
            "purged/metadata/00009-a.metadata.json",
            "lost/metadata/v0.metadata.json",
        ] {
            assert!(survey.see(&at(file)));
        }
        let found = survey
            .strays()
            .map(|stray| (stray.table.map(|table| &*table.name), stray.documents.clone()));
        let file = |name: &str| at(&format!("{name}.metadata.json"));
        let live = vec![file("live/metadata/00007-a"), file("live/metadata/00007-b")];
        let lost = vec![file("lost/metadata/v0")];
        assert_eq!(found.collect::<Vec<_>>(), [(Some("live"), live), (None, lost)]);
    }

    #[test]
    fn a_folder_with_a_marker_of_its_own_is_foreign() {
        let inventory =
            Inventory { warehouse: Location::parse("s3://b/lake").unwrap(), tables: Vec::new() };
        let mut survey = Survey::new(&inventory);
        assert!(!survey.see(&at(".quorate.json")));
        assert!(survey.foreign.is_empty());
        assert!(!survey.see(&at("other/.quorate-2.json")));
        assert_eq!(survey.foreign, BTreeSet::from([at("other")]));
    }
}
