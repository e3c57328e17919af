//! Fills the index of folders from the rows of schema 1, in steps.
//!
//! Schema 1 is the layout of the rows in the catalog 1.0.0, which had no such index. To *adopt* a
//! database, table or view is to give it its row of [`Owner`]. [`Phase`] has the order of the work.
//!
//! The state records the progress. A command that needs the whole index takes the next step itself,
//! and is put off if that was not the last one. All other commands work meanwhile, and so does the
//! creation of a table whose location the catalog makes up.
//!
//! Schema 1 knows the paths of a table only from its shortened properties. The next commit to the
//! table completes them.
//!
//! A *folder* is a directory or a prefix. A table's *paths* are the folders that the properties in
//! `PATHS` name, such as `write.data.path`. A `Holder` says whether an owner is live or dropped.

use quorate_guest::{Codec as _, ReadStore, WriteStore};

use super::{Folder, Holder, Owner, Part, Role, databases, exactly, save};
use crate::format::folders;
use crate::format::metadata::columns;
use crate::format::metadata::properties::{METADATA_PATH, PATHS};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::keys::Tail;
use crate::state::keys::{
    DEFINITIONS, DROPPED, DROPPED_PLACES, FOLDERS, MIGRATION, NAMESPACES, OBJECTS, OWNERS,
    WAREHOUSES,
};
use crate::state::model::migration::Phase;
pub use crate::state::model::migration::Progress;
use crate::state::model::{Namespace, Object};

/// The number of rows of a step, and of each of its pages.
const STEP_ROWS: usize = 512;
const PAGE_ROWS: u32 = 8;
/// The bytes of definitions and namespaces that count as one more row.
const ROW_BYTES: usize = 8 << 10;
/// The length at which a stored definition cuts a value, in characters.
const VALUE_CHARS: usize = 256;

impl Progress {
    /// Returns whether the index is complete.
    pub fn is_done(&self) -> bool {
        self.phase == Phase::Done
    }
}

/// Returns whether the index has all owners.
pub(crate) fn is_complete(store: &dyn ReadStore) -> bool {
    MIGRATION.get(store, &0).is_some_and(|progress| progress.is_done())
}

/// Takes the next step, if there is one. Returns whether the index is complete.
pub fn advance(store: &mut dyn WriteStore) -> bool {
    let mut progress = MIGRATION.get(store, &0).unwrap_or_default();
    if progress.is_done() {
        return true;
    }

    let mut rows = 0;
    while rows < STEP_ROWS && !progress.is_done() {
        let (next, following) = page(store, &progress, &mut rows);
        let phase = if next.is_some() { progress.phase } else { following };
        progress = Progress { phase, cursor: next };
    }
    MIGRATION.put(store, &0, &progress);
    progress.is_done()
}

/// Takes the next step.
///
/// # Errors
/// Fails if the index is not complete then.
pub fn finish(store: &mut dyn WriteStore) -> Result<(), Refusal> {
    let message = "The catalog is building its index of locations after an upgrade. Try again in a \
                   moment; `quorate module list` shows the progress";
    if advance(store) { Ok(()) } else { Err(Refusal::new(Reason::Busy, message)) }
}

/// Migrates one page and adds its cost to `rows`. Returns the next cursor and the next phase.
fn page(
    store: &mut dyn WriteStore,
    Progress { phase, cursor }: &Progress,
    rows: &mut usize,
) -> (Option<Vec<u8>>, Phase) {
    let cursor = cursor.as_deref();
    match phase {
        Phase::Databases | Phase::Moves => {
            let page = NAMESPACES.page(store, cursor, PAGE_ROWS);
            let is_first = *phase == Phase::Databases;
            for (_, namespace) in page.entries {
                *rows += 1 + namespace.pack().len() / ROW_BYTES;
                adopt_database(store, &namespace, is_first);
            }
            (page.next, if is_first { Phase::Dropped } else { Phase::Done })
        }
        Phase::Dropped => {
            let page = DROPPED.page(store, cursor, PAGE_ROWS);
            for ((warehouse, levels, name, _), dropped) in page.entries {
                let holder = Holder::Dropped { levels: levels.0, name };
                *rows += adopt(store, warehouse, holder, &dropped.object);
            }
            (page.next, Phase::Objects)
        }
        Phase::Objects => {
            let page = OBJECTS.page(store, cursor, PAGE_ROWS);
            for (_, object) in page.entries {
                let warehouse = warehouse_of(store, object.namespace);
                *rows += warehouse.map_or(1, |id| adopt(store, id, Holder::Live, &object));
            }
            (page.next, Phase::Moves)
        }
        Phase::Done => (None, Phase::Done),
    }
}

fn warehouse_of(store: &dyn ReadStore, namespace: u64) -> Option<u64> {
    let live = NAMESPACES.get(store, &namespace).map(|namespace| namespace.warehouse);
    live.or_else(|| Some(DROPPED_PLACES.get(store, &namespace)?.warehouse))
}

/// Gives a database a folder. The first pass gives it the folder of its name. The second pass, when
/// all tables are in the index, moves it if its property names a free folder or its own is taken.
fn adopt_database(store: &mut dyn WriteStore, namespace: &Namespace, is_first: bool) {
    let Some(warehouse) = WAREHOUSES.get(store, &namespace.warehouse) else { return };
    let default = folders::of_namespace(&warehouse.location, &namespace.levels);
    let is_free = |url: &String| databases::obstacle(store, &warehouse, namespace, url).is_none();
    let url = match databases::stored(&warehouse, namespace) {
        _ if is_first => Some(default.clone()),
        Some(stored) if is_free(&stored) => Some(stored),
        _ if is_free(&default) => None,
        _ => databases::choose(store, &warehouse, namespace),
    };
    if let Some(url) = url {
        databases::assign(store, namespace, &url, false);
    }

    // A table that lies exactly on the default folder keeps it for itself.
    if !is_first
        && exactly(store, Part::Locations, &default).is_some()
        && let Some(mut owner) = OWNERS.get(store, &namespace.id)
    {
        owner.folders.retain(|one| one.role == Role::Location || one.url != default);
        save(store, namespace.id, Some(&owner));
    }
}

/// Adds the folders of a table or view to the index, unless it has them. Returns the cost in rows.
pub fn adopt(store: &mut dyn WriteStore, warehouse: u64, holder: Holder, object: &Object) -> usize {
    if OWNERS.contains(store, &object.id) {
        return 1;
    }
    // Nobody has checked that the object may have these folders. `left` has its earlier locations.
    let folder = |url: String, role| Folder { url, role, is_checked: false, chosen_us: None };
    let mut owned: Vec<_> =
        object.left.iter().map(|url| folder(url.clone(), Role::Earlier)).collect();
    owned.push(folder(object.location.clone(), Role::Location));

    // The old index of locations is not needed for this object any more.
    for Folder { url, .. } in &owned {
        let key = Tail(format!("{url}/").into_bytes());
        if FOLDERS.get(store, &key) == Some(object.id) {
            FOLDERS.delete(store, &key);
        }
    }

    let definition = DEFINITIONS.get(store, &object.id).unwrap_or_default();
    for name in PATHS {
        let Some(value) = definition.properties.get(name) else { continue };
        // The folder around a path that was cut contains the real one.
        let whole = match value.rsplit_once('/') {
            Some((outer, _)) if value.chars().count() >= VALUE_CHARS => outer,
            _ => value,
        };
        let role = if name == METADATA_PATH { Role::Metadata } else { Role::Data };
        owned.extend(folders::resolve(whole).ok().map(|url| folder(url, role)));
    }

    save(store, object.id, Some(&Owner { warehouse, holder, folders: owned }));
    1 + columns::bytes(&definition.columns) / ROW_BYTES + definition.properties.len() / 16
}
