//! Chooses and finds the folders of databases, in which new tables get their own folders.
//!
//! `apply` asks [`choose`] for a free folder or [`obstacle`] about a client's wish, and stores the
//! result with [`assign`]. Only a nested database may have its folder in that of another database.
//! A *spelling* is the way in which a client writes a URL, such as `s3a://` for `s3://`.
//!
//! A *folder* is a directory or a prefix. `OWNERS` has the folders of each database, table and
//! view. A table's *paths* are those that properties such as `write.data.path` name. The *levels*
//! of a namespace are the names of its parents and its own.

use quorate_guest::{ReadStore, WriteStore};

use super::{Holder, OVERLAPS_MAX, Owner, Part, Role, migration, save};
use crate::format::folders::{self, Spelling, is_in};
use crate::shared::draft::Draft;
use crate::state::keys::{NAMESPACES, OWNERS, live_namespace};
use crate::state::model::{Namespace, Warehouse};

/// The property of a namespace that names its folder.
pub const LOCATION: &str = "location";
/// The number of earlier folders that a database keeps. To forget an older one is safe, because the
/// tables in that folder have entries of their own in `OWNERS`.
const EARLIER_MAX: usize = 16;
/// The number of other names that are tried if the default folder of a database is taken.
const ATTEMPTS_MAX: u64 = 16;
/// The length of the URL of a database, in bytes, up to which nested ones get their folders in it.
const PARENT_BYTES_MAX: usize = 500;

/// Returns the folder in which new tables and views of a database get theirs.
pub fn folder(store: &dyn ReadStore, warehouse: &Warehouse, namespace: &Namespace) -> String {
    let owned = |store: &dyn ReadStore| Some(OWNERS.get(store, &namespace.id)?.location().into());

    // After an upgrade, a migration fills the index of owners in steps. A read cannot store a step,
    // so it runs the next step on a draft, which discards the writes. If the index is still
    // incomplete after that step, the database's `location` property is preferred to the index.
    let mut draft = Draft::new(store);
    let found = match migration::advance(&mut draft) {
        true => owned(&draft),
        false => stored(warehouse, namespace).or_else(|| owned(&draft)),
    };
    found.unwrap_or_else(|| folders::of_namespace(&warehouse.location, &namespace.levels))
}

/// Returns the spelling of the nearest chosen location: that of a database, of one around it,
/// or of the warehouse.
pub(crate) fn spelling(
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    namespace: &Namespace,
) -> Spelling {
    let parent = |one: &Namespace| NAMESPACES.get(store, &one.parent);
    let mut all = std::iter::successors(Some(namespace.clone()), parent);
    let chosen = all.find(|one| stored(warehouse, one).is_some());
    chosen.map_or_else(|| warehouse.spelling(), |one| Spelling::of(&one.properties[LOCATION]))
}

/// Puts the folder of a database among its properties, where Trino and StarRocks need it. Keeps the
/// spelling of a client.
pub fn show_location(store: &dyn ReadStore, warehouse: &Warehouse, namespace: &mut Namespace) {
    let folder = folder(store, warehouse, namespace);
    if stored(warehouse, namespace).as_ref() != Some(&folder) {
        let folder = spelling(store, warehouse, namespace).write(&folder);
        namespace.properties.insert(LOCATION.to_owned(), folder);
    }
}

/// Returns whether the `location` of a database is meant as a folder, unlike `Berlin`.
pub(crate) fn is_folder(location: &str) -> bool {
    location.contains('/')
}

/// Returns the folder that the property of a database names, if it is in the warehouse.
pub(super) fn stored(warehouse: &Warehouse, namespace: &Namespace) -> Option<String> {
    let url = folders::resolve(namespace.properties.get(LOCATION)?).ok()?;
    is_in(&url, &warehouse.location).then_some(url)
}

/// Returns the innermost folder of a database around a folder, with the database.
pub fn around<'u>(store: &dyn ReadStore, url: &'u str) -> Option<(&'u str, Namespace)> {
    let mut outer = super::around(store, Part::Databases, url, "").into_iter();
    outer.find_map(|(folder, id)| Some((folder, live_namespace(store, id)?)))
}

/// Returns an owner that keeps a database from having a folder.
pub fn obstacle(
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    namespace: &Namespace,
    url: &str,
) -> Option<u64> {
    let outer = around(store, url);
    let is_nested = |inner: &Namespace, outer: &Namespace| {
        inner.warehouse == outer.warehouse && inner.levels.starts_with(&outer.levels)
    };

    // The folder may lie only in that of the database itself or of a parent.
    if let Some((_, other)) = outer.as_ref().filter(|(_, other)| !is_nested(namespace, other)) {
        return Some(other.id);
    }

    // Only nested databases may lie inside, and not on the same folder. If there are too many
    // owners to read, the last one counts as an obstacle.
    let has = |id: &u64| {
        let owner = super::find(store, *id);
        owner.is_some_and(|owner| owner.folders.iter().any(|folder| folder.url == url))
    };
    let inner = super::within(store, Part::Databases, url);
    let is_other = |id: &&u64| {
        let other = live_namespace(store, **id).filter(|other| other.id != namespace.id);
        other.is_some_and(|other| !is_nested(&other, namespace) || has(id))
    };
    if let Some(id) = inner.iter().find(is_other).or(inner.get(OVERLAPS_MAX - 1)) {
        return Some(*id);
    }

    // The folder may not be a table's or lie in one. Tables inside the folder are no obstacle: they
    // keep their own folders. With the slash, `around` also finds the owners of `url` itself.
    let inside = format!("{url}/");
    // A path that covers a whole database is no table's own. So paths count only below the folder
    // of the enclosing database, or else below the warehouse. Locations have no such limit.
    let floor = outer.map_or(&*warehouse.location, |(url, _)| url);
    let locations = super::around(store, Part::Locations, &inside, "");
    let paths = super::around(store, Part::Paths, &inside, floor);
    let mut objects = locations.into_iter().chain(paths).map(|(_, id)| id);
    objects.find(|id| super::find(store, *id).is_some())
}

/// Returns a free folder for a database that names none: its name in the folder of its parent, or
/// else its name and id in the warehouse.
pub fn choose(
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    namespace: &Namespace,
) -> Option<String> {
    let Namespace { id, parent, levels, .. } = namespace;
    let default = folders::of_namespace(&warehouse.location, levels);
    let name = default.rsplit('/').next().unwrap_or_default();

    let parent = OWNERS.get(store, parent).filter(|one| one.location().len() <= PARENT_BYTES_MAX);
    let first = match parent {
        Some(parent) => format!("{}/{name}", parent.location()),
        None => format!("{}/{name}", warehouse.location),
    };
    let others =
        (0..ATTEMPTS_MAX).map(|more| format!("{}/{name}.{}", warehouse.location, id + more));
    [first]
        .into_iter()
        .chain(others)
        .find(|url| obstacle(store, warehouse, namespace, url).is_none())
}

/// Gives a folder to a database. `is_checked` records that the catalog has verified the folder.
pub fn assign(store: &mut dyn WriteStore, namespace: &Namespace, url: &str, is_checked: bool) {
    let (warehouse, holder) = (namespace.warehouse, Holder::Database);
    let owner = OWNERS.get(store, &namespace.id);
    let mut owner = owner.unwrap_or(Owner { warehouse, holder, folders: Vec::new() });
    owner.move_to(url, is_checked, None);

    if owner.folders.len() > EARLIER_MAX + 1 && owner.folders[0].role == Role::Earlier {
        owner.folders.remove(0);
    }
    save(store, namespace.id, Some(&owner));
}
