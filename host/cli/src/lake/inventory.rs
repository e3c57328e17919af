//! A clean-up for programs that have the list of tables themselves, such as the simulation.

use std::sync::Arc;

use anyhow::bail;
use quorate::documents::{DocumentStore, Location};
use quorate::faults::{Defect, has_defect};
use quorate_lake::clean::{Observer, Wanted, clean};
use quorate_lake::metadata::Metadata;
use quorate_lake::{Folder, Place, Role, Store};

use super::files::{Files, place};

/// A catalog at one position of the log.
#[derive(Debug, Clone)]
pub struct Inventory {
    /// The folder of the warehouse.
    pub warehouse: Location,
    /// The tables and views, also dropped ones that it still knows.
    pub tables: Vec<Table>,
}

/// A table or view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// The name with catalog and namespace, as SQL writes it.
    pub name: String,
    /// Tells which files of the table are needed.
    pub state: State,
    /// The folder with the files.
    pub folder: Location,
    /// The current metadata document.
    pub document: Location,
}

/// The state of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// It exists.
    Live,
    /// It was dropped, and `RECOVER TABLE` can bring it back.
    Recoverable,
    /// It was dropped together with its files, and cannot be recovered.
    Purged,
}

/// Deletes the files of tables that no table of the inventory needs, of any age. So no client may
/// use the warehouse meanwhile. With `unknown_tables`, also deletes tables that the inventory
/// lacks. Returns the reasons for which it has kept the files of some tables: files that it could
/// not read.
///
/// # Errors
/// If the files cannot be listed, or if one cannot be deleted.
pub async fn clean_up(
    store: Arc<dyn DocumentStore>,
    inventory: &Inventory,
    unknown_tables: bool,
) -> anyhow::Result<Vec<String>> {
    let (files, warehouse) = (Files::new(store), place(&inventory.warehouse)?);
    let mut all =
        quorate_lake::Inventory { warehouses: vec![warehouse.clone()], ..Default::default() };
    for Table { name, state, folder, document } in &inventory.tables {
        let state = match state {
            State::Live => quorate_lake::State::Live,
            State::Recoverable if !has_defect(Defect::EarlyPurge) => {
                quorate_lake::State::Recoverable
            }
            State::Recoverable | State::Purged => quorate_lake::State::Purged,
        };
        let (name, folder, document) = (name.clone(), place(folder)?, place(document)?);
        if state == quorate_lake::State::Purged && document.is_in(&warehouse) {
            let folder = |place| Folder { owner: name.clone(), state, role: Role::Further, place };
            all.folders.extend(metadata_folders(&files, &document).await?.into_iter().map(folder));
        }
        if !folder.is_in(&warehouse) {
            // The table of another catalog may be read in its own folder.
            all.warehouses.push(folder.clone());
        }
        all.tables.push(quorate_lake::Table { name, state, is_view: false, folder, document });
    }
    let wanted =
        Wanted { warehouse, before_us: i64::MAX, unknown_tables, other_files: false, delete: true };
    let observer = Observer { progress: &mut |_| {}, garbage: &mut |_| Ok(()) };
    let summary = clean(&files, &mut all, &wanted, observer).await?;
    if let Some(failure) = summary.failures.first() {
        bail!("{failure}");
    }
    Ok(summary.doubts.iter().map(super::clean::describe).collect())
}

/// Returns the folders with the manifest lists of a table. An [`Inventory`] has only its location.
async fn metadata_folders(files: &Files, document: &Place) -> anyhow::Result<Vec<Place>> {
    let metadata = files.read(document).await?.and_then(|content| Metadata::parse(&content).ok());
    let snapshots = metadata.iter().flat_map(Metadata::snapshots);
    let lists =
        snapshots.filter_map(|snapshot| Place::parse(snapshot.manifest_list.as_deref()?).ok());
    let mut folders: Vec<_> = lists.filter_map(|list| list.parent()).collect();
    folders.dedup();
    Ok(folders)
}
