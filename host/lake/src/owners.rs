//! Tells who owns a folder, and which files in it can be those of its owner.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::metadata::is_document;
use crate::{Inventory, Place, Role, State, Table};

/// The ends of the names of Iceberg's files, besides metadata documents.
const ENDINGS: [&str; 5] = [".parquet", ".orc", ".avro", ".puffin", ".stats"];
/// The file by which readers of a Hadoop catalog find the current document.
const VERSION_HINT: &str = "version-hint.text";
/// The beginning of the names of empty files with which earlier catalogs created folders.
const PLACEHOLDER: &str = ".folder-";

/// The folders of an inventory.
#[derive(Default)]
pub struct Owners {
    roles: BTreeMap<Place, Role>,
    /// The further folders of tables, by name and state.
    folders: HashMap<(String, State), Vec<Place>>,
    /// The folders in which other programs may have files.
    shared: BTreeSet<Place>,
    /// The folders of staged tables.
    pub staged: Vec<Place>,
}

impl Owners {
    pub fn new(inventory: &Inventory) -> Self {
        let mut owners = Self::default();
        for warehouse in &inventory.warehouses {
            owners.add(warehouse, Role::Database);
        }
        for table in &inventory.tables {
            owners.add(&table.folder, if table.is_view { Role::View } else { Role::Table });
        }
        for folder in &inventory.folders {
            owners.add(&folder.place, folder.role);
            if folder.role == Role::Database {
                continue;
            }
            if folder.state == State::Staged {
                owners.staged.push(folder.place.clone());
            }
            let key = (folder.owner.clone(), folder.state);
            owners.folders.entry(key).or_default().push(folder.place.clone());
        }
        owners.shared = inventory.chosen.iter().map(|(folder, _)| folder.clone()).collect();
        owners
    }

    /// Returns whether other programs may have files in the folder of a table or view.
    pub fn is_shared(&self, folder: &Place) -> bool {
        self.shared.contains(folder)
    }

    fn add(&mut self, folder: &Place, role: Role) {
        let known = self.roles.entry(folder.clone()).or_insert(role);
        *known = role.max(*known);
    }

    /// Returns the folders of a table. Some may be those of a dropped table with the same name.
    pub fn of(&self, table: &Table) -> Vec<Place> {
        let further = self.folders.get(&(table.name.clone(), table.state)).into_iter().flatten();
        further.chain([&table.folder]).cloned().collect()
    }

    /// Returns the nearest folder with an owner that contains a place or is the place.
    pub fn nearest(&self, place: &Place) -> Option<(&Place, Role)> {
        let found = place.ancestors().find_map(|folder| self.roles.get_key_value(folder));
        found.map(|(folder, role)| (folder, *role))
    }

    /// Returns the nearest folder around a place if it belongs to a table or view.
    pub fn table_folder(&self, place: &Place) -> Option<&Place> {
        self.nearest(place).filter(|(_, role)| *role != Role::Database).map(|(folder, _)| folder)
    }

    /// Returns whether a folder has an owner, or contains one that has.
    pub fn is_taken(&self, folder: &Place) -> bool {
        let from = self.roles.range::<Place, _>(folder..).map(|(known, _)| known);
        let mut near = from.take_while(|known| known.as_str().starts_with(folder.as_str()));
        near.any(|known| known.is_in(folder))
    }
}

/// Returns whether a file can be one that the owner of a folder has written there.
pub fn is_own(file: &Place, folder: &Place, role: Role) -> bool {
    let name = file.name();
    let Some(path) = file.below(folder) else { return false };
    // The name of a partition's column may begin with any character.
    let mut folders = path.rsplit('/').skip(1).filter(|folder| !folder.contains('='));
    if folders.any(is_hidden) || role == Role::Database {
        return false;
    }
    if is_hidden(name) {
        return name.starts_with(PLACEHOLDER);
    }
    match role {
        Role::Table => name != VERSION_HINT,
        // A property can name any folder, also one with files of other programs.
        Role::Further => is_document(name) || ENDINGS.iter().any(|ending| name.ends_with(ending)),
        Role::View | Role::Database => is_document(name),
    }
}

fn is_hidden(name: &str) -> bool {
    name.starts_with(['_', '.'])
}
