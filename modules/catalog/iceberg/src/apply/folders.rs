//! Decides which table, view or database may take a location (a *folder*).
//!
//! Each commit calls `hold`, and so does the reservation of a folder for a table that is not
//! created yet. Each new or moved database calls `place_database`. The result is an [`Owner`] in
//! the index of folders. A table owns its `location`, its *paths* (the folders that `write.*.path`
//! properties name), and the earlier ones of both. A folder *is checked* if the catalog has
//! verified that the table may have it for itself.
//!
//! The users of a table get credentials (*keys*) for all its folders, and its files can be deleted
//! with it. So a folder of a table or view overlaps with none of another one, and contains no
//! database. With privileges on all tables of a catalog, a user may choose any such folder, and may
//! let tables share a path.
//!
//! In a state of schema 1, a `migration` fills the index in steps. A check that needs the whole
//! index calls `migration::finish`, which fails until the index is complete.
//!
//! The index has three `Part`s: the folders of databases, the locations, and the paths. The
//! `Holder` of an owner says what it is: a database, or a live, dropped or *staged* table, which a
//! later commit creates. The `Origin` of a location says whether a client chose it, a registered
//! file has it, or the catalog *assigned* it with a random name.

use quorate_sql::ObjectPrivilege;

use super::{Change, Place, folder_sharing};
use crate::format::branches::check_outside;
use crate::format::folders::{self, is_in};
use crate::format::metadata::properties::PATHS;
use crate::format::metadata::{Effects, Origin, Path};
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, Securable};
use crate::shared::keys::Tail;
use crate::state::delegation::{gives_keys, is_nameable};
use crate::state::given::{TABLE_DEFAULT, TABLE_OVERRIDE};
use crate::state::holds::UNREGISTERED;
use crate::state::keys::{
    DEFINITIONS, DROPPED, FOLDERS, Levels, OBJECTS, OWNERS, WAREHOUSES, live_namespace,
};
use crate::state::model::{Kind, Namespace, Warehouse};
use crate::state::owners::databases::{self, LOCATION};
use crate::state::owners::{self, Folder, Holder, OVERLAPS_MAX, Owner, Part, Role, migration};
use crate::state::{branches, lifecycle};

/// The maximum number of folders of a table: its location, its paths, and the earlier ones.
const FOLDERS_MAX: usize = 256;

/// A table or view that wants folders.
pub(super) struct Claimant<'a> {
    pub id: u64,
    pub kind: Kind,
    pub place: &'a Place,
    pub name: &'a str,
    pub uuid: &'a str,
    pub effects: &'a Effects,
    /// True if the table is known to have no snapshots.
    pub is_empty: bool,
}

impl Claimant<'_> {
    /// Fails if the table would have too many folders.
    pub(super) fn check_count(&self, owner: &Owner) -> Result<(), Refusal> {
        if owner.folders.len() > FOLDERS_MAX {
            let message = format!(
                "Invalid location: {} has files in {FOLDERS_MAX} locations, more are not possible. \
                 Choose one of them, or copy the rows into a new table",
                self.name
            );
            return Err(Refusal::new(Reason::Argument, message));
        }
        Ok(())
    }
}

impl Change<'_> {
    /// Gives a table or view its location and its paths. Returns its earlier locations.
    pub(super) fn hold(
        &mut self,
        who: &Claimant<'_>,
        holder: Holder,
        location: &str,
    ) -> Result<Vec<String>, Refusal> {
        // On a branch, a table keeps the folders with which the table began.
        if self.is_on_branch(&who.place.warehouse)
            && let Some(object) = OBJECTS.get(self.store, &who.id)
        {
            assert_eq!(object.location, location, "no commit on a branch moves a table");
            // `left` has the earlier locations.
            return Ok(object.left);
        }

        self.inherit_database(&who.place.warehouse, who.place.namespace.id);
        let old = OWNERS.get(self.store, &who.id);
        let new = Owner { warehouse: who.place.warehouse.id, holder, folders: Vec::new() };
        let mut owner = old.clone().unwrap_or(new);
        // The *sharing* of a folder says whether other programs may have files there.
        let gained = self.sharing_of_new(who, &owner, location);

        if owner.location() != location {
            // A table that returns to one of its earlier locations needs no new check.
            let own =
                owner.folders.iter().find(|folder| !folder.is_path() && folder.url == location);
            let chosen_us = self.chosen_us(&owner, location, who.effects.origin == Origin::Chosen);
            let is_checked = match own.map(|own| own.is_checked) {
                Some(is_checked) => is_checked,
                None => self.take_location(who, &mut owner, location)?,
            };
            owner.move_to(location, is_checked, chosen_us);
        }
        self.take_paths(who, &mut owner)?;

        // A view needs only its newest metadata file, so it gives up its earlier folders.
        if who.kind == Kind::View {
            owner
                .folders
                .retain(|folder| !matches!(folder.role, Role::Earlier | Role::EarlierPath));
        }
        if who.kind == Kind::Table
            && let Some(old) = &old
        {
            folder_sharing::fit_keys(who, old, &mut owner)?;
        }

        who.check_count(&owner)?;
        assert_eq!(owner.location(), location, "a table owns the folder of its files");
        if old.as_ref() != Some(&owner) {
            owners::save(self.store, who.id, Some(&owner));
            self.save_sharing(who.id, &owner, gained);
        }
        let earlier = owner.folders.into_iter().filter(|folder| folder.role == Role::Earlier);
        Ok(earlier.map(|folder| folder.url).collect())
    }

    /// Checks a new location. Returns whether it is certain that no other owner overlaps with it.
    fn take_location(
        &mut self,
        who: &Claimant<'_>,
        owner: &mut Owner,
        url: &str,
    ) -> Result<bool, Refusal> {
        let Place { warehouse, namespace } = who.place;
        if !is_in(url, &warehouse.location) {
            return Err(folders::outside(url, &warehouse.location));
        }

        let is_complete = migration::advance(self.store);
        let is_assigned = who.effects.origin == Origin::Assigned;
        let is_staged = owners::within(self.store, Part::Locations, url).into_iter().any(|id| {
            let other = OWNERS.get(self.store, &id).filter(|other| other.location() == url);
            other.is_some_and(|other| self.is_own_staging(who, &other.holder))
        });
        if !is_complete {
            // The index is still incomplete. Two kinds of folders can be taken anyway, unless they
            // lie inside another folder: one that the caller has staged, and one with a random name
            // in a database without the property `location`. Look for such an outer folder in
            // `FOLDERS`, the old index that the migration has not emptied yet.
            let mut outer = url.match_indices('/').map(|(at, _)| Tail(url[..=at].into()));
            let is_plain = is_assigned && !namespace.properties.contains_key(LOCATION);
            if !(is_plain || is_staged) || outer.any(|key| FOLDERS.contains(self.store, &key)) {
                migration::finish(self.store)?;
            }
        }

        if !is_assigned && !is_staged && !owner.contains(url) {
            self.check_choice(warehouse, namespace, url)?;
        }

        self.check_no_database(url)?;
        // The last argument is the folder at which the search outwards stops; `""` sets no limit.
        let mut others = owners::overlapping(self.store, Part::Locations, url, "");
        let floor = self.floor(warehouse, url);
        others.extend(owners::overlapping(self.store, Part::Paths, url, floor));
        Ok(self.displace(who, owner, url, others)? && is_complete)
    }

    /// Replaces the paths of an owner by those of its new properties.
    fn take_paths(&mut self, who: &Claimant<'_>, owner: &mut Owner) -> Result<(), Refusal> {
        let paths = &who.effects.paths;
        let role = |path: &Path| if path.is_metadata { Role::Metadata } else { Role::Data };
        let is_for =
            |folder: &Folder, path: &Path| folder.url == path.url && folder.role == role(path);
        let mut added: Vec<Folder> = Vec::new();
        for path in paths {
            // Keys do not open an unchecked path. If the commit sets such a path again, and the
            // caller may choose that folder, the path becomes checked, and keys open it from then
            // on.
            let is_unchecked =
                |folder: &Folder| folder.is_path() && folder.url == path.url && !folder.is_checked;
            if path.is_new
                && owner.folders.iter().any(is_unchecked)
                && self.may_open(who, &path.url)
            {
                for folder in &mut owner.folders {
                    if is_unchecked(&*folder) {
                        folder.is_checked = true;
                    }
                }
            }

            if owner.folders.iter().chain(&added).any(|folder| is_for(folder, path)) {
                continue;
            }
            let own =
                owner.folders.iter().find(|folder| folder.is_path() && folder.url == path.url);
            let is_chosen = path.is_new && who.effects.origin != Origin::Registered;
            let chosen_us = self.chosen_us(owner, &path.url, is_chosen);
            let is_checked = match own.map(|own| own.is_checked) {
                Some(is_checked) => is_checked,
                None => path.is_new && self.take_path(who, owner, &path.url)?,
            };
            added.push(Folder { url: path.url.clone(), role: role(path), is_checked, chosen_us });
        }

        // A path that the properties no longer name may still have files of the table, so it stays
        // as an earlier path.
        let (old, locations): (Vec<_>, Vec<_>) = owner.folders.drain(..).partition(Folder::is_path);
        owner.folders = locations;
        for mut folder in old {
            if !paths.iter().any(|path| is_for(&folder, path)) {
                // If the migration knew only the beginning of a path, it has recorded a folder
                // around that path. The full path replaces that folder now.
                let is_replaced = |path: &Path| {
                    path.url == folder.url
                        || folder.role != Role::EarlierPath
                            && !path.is_new
                            && is_in(&path.url, &folder.url)
                            && added.iter().any(|new| new.url == path.url)
                };
                if owner.contains(&folder.url) || paths.iter().any(is_replaced) {
                    continue;
                }
                folder.role = Role::EarlierPath;
            }
            owner.folders.push(folder);
        }

        owner.folders.extend(added);
        // The order must not depend on the last change, or each commit would write the owner.
        owner.folders.sort_by_key(Folder::is_path);
        Ok(())
    }

    /// Checks a new path. Returns whether it is a folder that the table could have for itself.
    fn take_path(
        &mut self,
        who: &Claimant<'_>,
        owner: &mut Owner,
        url: &str,
    ) -> Result<bool, Refusal> {
        if owner.contains(url) {
            return Ok(false);
        }

        // A path that the catalog gives to all new tables is shared by design. It only must not lie
        // in another table's location.
        let is_given = is_given(&who.place.warehouse, url);
        if !is_given {
            migration::finish(self.store)?;
        }

        let inside = format!("{url}/");
        let outer = owners::around(self.store, Part::Locations, &inside, "");
        self.displace(who, owner, url, outer.into_iter().map(|(_, id)| id).collect())?;
        if is_given {
            return Ok(false);
        }

        let mut containing_warehouse = None;
        for (_, warehouse) in WAREHOUSES.iter(self.store) {
            if is_in(url, &warehouse.location) {
                containing_warehouse = Some(warehouse);
            } else if is_in(&format!("{}/", warehouse.location), url) {
                self.check_all_tables(&warehouse, url, "it contains a warehouse")?;
            }
        }
        let Some(warehouse) = containing_warehouse else { return Ok(false) };
        self.check_choice(&warehouse, &who.place.namespace, url)?;
        self.check_no_database(url)?;

        let mut others = owners::within(self.store, Part::Locations, url);
        if !self.uses_tables(warehouse.id, ALL) {
            let floor = self.floor(&warehouse, url);
            others.extend(owners::overlapping(self.store, Part::Paths, url, floor));
        }
        self.displace(who, owner, url, others)?;
        Ok(true)
    }

    /// Returns whether the caller could choose a path that the table has already. If not, the table
    /// keeps it without keys for it.
    fn may_open(&mut self, who: &Claimant<'_>, url: &str) -> bool {
        let Place { warehouse, namespace } = who.place;
        if !is_in(url, &warehouse.location) || is_given(warehouse, url) {
            return false;
        }
        migration::advance(self.store)
            && self.check_choice(warehouse, namespace, url).is_ok()
            && self.check_no_database(url).is_ok()
            && owners::overlapping(self.store, Part::Locations, url, "")
                .iter()
                .all(|id| *id == who.id)
    }

    /// Returns the folder of the database or warehouse around `url`. The search for overlapping
    /// paths stops there: a path that contains a whole database is no table's own.
    fn floor<'u>(&self, warehouse: &'u Warehouse, url: &'u str) -> &'u str {
        databases::around(self.store, url).map_or(&warehouse.location, |(folder, _)| folder)
    }

    /// Makes the other owners of a folder give it up, or fails. Only staged and dropped tables can
    /// give way. Returns false if one of them goes on to share the folder.
    fn displace(
        &mut self,
        who: &Claimant<'_>,
        owner: &mut Owner,
        url: &str,
        others: Vec<u64>,
    ) -> Result<bool, Refusal> {
        let mut is_alone = true;

        // The search for owners stops at this limit, so there may be more that were not seen.
        if let Some(id) = others.get(OVERLAPS_MAX - 1) {
            return Err(self.taken(url, *id));
        }

        for id in others.into_iter().filter(|id| *id != who.id) {
            let Some(other) = owners::find(self.store, id) else { continue };
            let Place { warehouse, namespace } = who.place;
            match other.holder {
                Holder::Staged { .. } if self.is_own_staging(who, &other.holder) => {
                    lifecycle::jobs::unstage(self.store, id);
                }
                Holder::Staged { namespace: at, name, .. }
                    if (at, &*name) == (namespace.id, who.name)
                        && self.uses_tables(warehouse.id, at) =>
                {
                    lifecycle::jobs::unstage(self.store, id);
                }
                Holder::Dropped { levels, name } if other.warehouse == warehouse.id => {
                    let is_namesake = levels == namespace.levels && name == who.name;
                    let key = (warehouse.id, Levels(levels), name, id);
                    let Some(dropped) = DROPPED.get(self.store, &key) else { continue };
                    let uses = |at: u64| self.uses_tables(warehouse.id, at);
                    let is_registered = who.effects.origin == Origin::Registered;
                    let is_back = is_registered
                        && self.may_take(who.place, who.kind, who.uuid, (&key, &dropped));
                    // A dropped table loses its definition when it can no longer be recovered.
                    let is_purged = !DEFINITIONS.contains(self.store, &id);
                    let is_trusted = uses(dropped.object.namespace)
                        || is_namesake && !is_registered && !gives_keys(warehouse);

                    // A dropped table gives way in three cases: the same table is registered again,
                    // a new table takes its name, or it can no longer be recovered. The last two
                    // cases need a trusted caller, because the folder may still have the dropped
                    // table's files.
                    if is_back {
                        is_alone &=
                            lifecycle::registered_again(self.store, &key, &dropped, who.id, owner);
                    } else if UNREGISTERED.contains(self.store, &id) {
                        // Another catalog may have taken the table, and may still write there.
                        return Err(self.taken(url, id));
                    } else if is_namesake && !is_purged && is_trusted {
                        // Both tables share the folder, and the dropped one will not be purged.
                        lifecycle::superseded(self.store, &key, dropped);
                        is_alone = false;
                    } else if is_purged && is_trusted {
                        lifecycle::forgotten(self.store, &key, &dropped);
                    } else {
                        return Err(self.taken(url, id));
                    }
                }
                _ => return Err(self.taken(url, id)),
            }
        }
        Ok(is_alone)
    }

    /// Returns whether `holder` is a reservation that the caller has made for the table `who`: one
    /// in the same database, with the same name or the same UUID.
    fn is_own_staging(&self, who: &Claimant<'_>, holder: &Holder) -> bool {
        let Holder::Staged { namespace, name, uuid, user } = holder else { return false };
        *user == self.context.caller.id
            && *namespace == who.place.namespace.id
            && (name == who.name || uuid.eq_ignore_ascii_case(who.uuid))
    }

    /// Fails if a folder is that of a database or contains one.
    fn check_no_database(&self, url: &str) -> Result<(), Refusal> {
        let inner = owners::within(self.store, Part::Databases, url);
        let live = inner.iter().find(|id| live_namespace(self.store, **id).is_some());
        match live.or(inner.get(OVERLAPS_MAX - 1)) {
            Some(id) => Err(self.taken(url, *id)),
            None => Ok(()),
        }
    }

    /// Checks that the caller may choose a folder for something in a database. With vended keys,
    /// most users may choose only a folder directly in that of the database: elsewhere, forgotten
    /// tables may have left files, which the keys would open.
    fn check_choice(
        &self,
        warehouse: &Warehouse,
        namespace: &Namespace,
        url: &str,
    ) -> Result<(), Refusal> {
        check_characters(warehouse, url)?;
        let is_allowed = match databases::around(self.store, url) {
            Some((_, other)) if other.id != namespace.id => false,
            Some((folder, _)) => !gives_keys(warehouse) || folders::parent(url) == folder,
            None => !gives_keys(warehouse) && warehouse.id == namespace.warehouse,
        };
        if is_allowed {
            return Ok(());
        }
        let own = OWNERS.get(self.store, &namespace.id);
        let why = format!("it is not directly in {}", own.as_ref().map_or("", Owner::location));
        self.check_all_tables(warehouse, url, &why)
    }

    /// Fails unless the caller may read and write all tables of the catalog.
    fn check_all_tables(&self, warehouse: &Warehouse, url: &str, why: &str) -> Result<(), Refusal> {
        if self.uses_tables(warehouse.id, ALL) {
            return Ok(());
        }
        let message = format!(
            "Access denied; only users with SELECT and INSERT on all tables of the catalog can \
             choose the location {url}, because {why}. Choose another location, or none"
        );
        Err(Refusal::new(Reason::Denied, message))
    }

    /// Returns whether the caller may read and write all tables of a database, or of [`ALL`].
    pub(super) fn uses_tables(&self, warehouse: u64, namespace: u64) -> bool {
        let access = self.access();
        let all = Securable::object(warehouse, namespace, Kind::Table, ALL);
        access.may(ObjectPrivilege::Select, all) && access.may(ObjectPrivilege::Insert, all)
    }

    /// Gives a database the folder that its property names, or else a free one.
    pub(super) fn place_database(
        &mut self,
        warehouse: &Warehouse,
        namespace: &Namespace,
    ) -> Result<(), Refusal> {
        migration::finish(self.store)?;
        let branch = branches::of(self.store, warehouse);

        // On a branch, a location in the main catalog is ignored, so that no file is written there.
        let counts = |text: &&String| {
            databases::is_folder(text) && !branch.as_ref().is_some_and(|it| it.is_of_lake(text))
        };
        let Some(wanted) = namespace.properties.get(LOCATION).filter(counts) else {
            let message = "The default location of the database is taken. Give it another one";
            let url = databases::choose(self.store, warehouse, namespace);
            let url = url.ok_or_else(|| Refusal::new(Reason::Argument, message))?;
            databases::assign(self.store, namespace, &url, true);
            return Ok(());
        };

        let url = folders::resolve(wanted)?;
        if OWNERS.get(self.store, &namespace.id).is_some_and(|own| own.location() == url) {
            return Ok(());
        }

        if !is_in(&url, &warehouse.location) {
            return Err(folders::outside(&url, &warehouse.location));
        }
        check_characters(warehouse, &url)?;
        check_outside(&warehouse.location, &url)?;
        if let Some(other) = databases::obstacle(self.store, warehouse, namespace, &url) {
            return Err(self.taken(&url, other));
        }

        let had = |own: Owner| own.folders.iter().any(|folder| folder.url == url);
        if gives_keys(warehouse)
            && !OWNERS.get(self.store, &namespace.id).is_some_and(had)
            && databases::choose(self.store, warehouse, namespace).as_ref() != Some(&url)
        {
            self.check_all_tables(warehouse, &url, "it is not the default one of the database")?;
        }
        databases::assign(self.store, namespace, &url, true);
        Ok(())
    }

    /// Fails if a location of the dropped table or view `id` overlaps with that of a live one.
    /// Version 1.0.0 of the catalog allowed such overlaps.
    pub(super) fn check_recovery(&mut self, id: u64) -> Result<(), Refusal> {
        migration::finish(self.store)?;
        let folders = OWNERS.get(self.store, &id).map(|owner| owner.folders).unwrap_or_default();
        for Folder { url, .. } in folders.iter().filter(|folder| !folder.is_path()) {
            let mut others = owners::overlapping(self.store, Part::Locations, url, "").into_iter();
            let is_live = |id: &u64| {
                owners::find(self.store, *id).is_some_and(|other| other.holder == Holder::Live)
            };
            if let Some(other) = others.find(|other| *other != id && is_live(other)) {
                return Err(self.taken(url, other));
            }
        }
        Ok(())
    }

    /// Returns the refusal for a folder that overlaps with a folder of the owner `id`. The message
    /// names that owner only if the caller may see it.
    fn taken(&self, url: &str, id: u64) -> Refusal {
        let (store, access) = (&*self.store, self.access());
        let named = OWNERS.get(store, &id).and_then(|Owner { warehouse, holder, .. }| {
            let (on, name) = match holder {
                Holder::Database => {
                    let name = dotted(&live_namespace(store, id)?.levels, None);
                    (Securable::database(warehouse, id), format!("database {name}"))
                }
                Holder::Live => {
                    let object = OBJECTS.get(store, &id)?;
                    (object.securable(warehouse), format!("{} {}", object.kind.name(), object.name))
                }
                Holder::Dropped { levels, name } => {
                    let object = DROPPED.get(store, &(warehouse, Levels(levels), name, id))?.object;
                    let how =
                        if UNREGISTERED.contains(store, &id) { "unregistered" } else { "dropped" };
                    let name = format!("the {how} {} {}", object.kind.name(), object.name);
                    (object.securable(warehouse), name)
                }
                Holder::Staged { namespace, name, .. } => {
                    let on = Securable::object(warehouse, namespace, Kind::Table, ALL);
                    (on, format!("table {name}, which is being created"))
                }
            };
            access.sees(on).then_some(name)
        });
        let owner = named.as_deref().unwrap_or("another database, table or view");
        let message = format!(
            "Invalid location: {url} overlaps with the location of {owner}. Choose another \
             location, or none"
        );
        Refusal::new(Reason::Argument, message)
    }
}

/// Returns whether the catalog gives this path to all new tables.
fn is_given(warehouse: &Warehouse, url: &str) -> bool {
    let names =
        [TABLE_DEFAULT, TABLE_OVERRIDE].map(|start| PATHS.map(|name| format!("{start}{name}")));
    let mut values = names.iter().flatten().filter_map(|name| warehouse.properties.get(name));
    values.any(|value| folders::resolve(value).is_ok_and(|given| given == url))
}

/// Fails if the policy of temporary keys could not name a folder.
fn check_characters(warehouse: &Warehouse, url: &str) -> Result<(), Refusal> {
    let own = url.strip_prefix(&warehouse.location).unwrap_or(url);
    if !gives_keys(warehouse) || is_nameable(own) {
        return Ok(());
    }
    let message = format!("Invalid location: keys cannot be limited to {url}, which has a * or $");
    Err(Refusal::new(Reason::Argument, message))
}
