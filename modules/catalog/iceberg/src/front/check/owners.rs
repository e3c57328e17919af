//! The part of the state's check (`check.rs`) for storage locations, which the code calls
//! *folders*.
//!
//! An *owner* is a database, table or view with the list of its locations. Its `Holder` tells
//! whether it is a database, or a live, dropped or staged table or view. `FOLDER_OWNERS` is the
//! index from a location to its owner. Owners, index and the records of the objects must agree.
//!
//! Schema 1 of the catalog had no owners. They may be missing until the *migration* has built them.
//!
//! A *staged* table is one whose creation a client has begun, but not yet committed. `tag` is the
//! first byte of a key. A `Verdict` is `Ok`, or the description of a contradiction.

use super::Check;
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::keys::{Tail, tag};
use crate::state::keys::{
    DROPPED, FOLDER_OWNERS, Levels, MIGRATION, NAMESPACES, OBJECTS, OWNERS, STAGED, WAREHOUSES,
};
use crate::state::model::{Dropped, Namespace, Object, Warehouse};
use crate::state::owners::migration::Progress;
use crate::state::owners::{self, Folder, Holder, Owner, Role};

impl Check<'_> {
    /// Checks a row about folders. `key` is without its tag.
    pub(super) fn row_of_folders(&self, tag: u8, key: &[u8], value: &[u8]) -> Verdict {
        match tag {
            tag::OWNERS => self.owner(decoded_key(key)?, &decoded(value)?),
            tag::FOLDER_OWNERS => {
                // `Tail` is the rest of a key as plain bytes. `Owner::key` makes it for a location.
                let (key, id): (Tail, u64) = (decoded_key(key)?, decoded(value)?);
                let has_location =
                    |owner: Owner| owner.folders.iter().any(|folder| owner.key(id, folder) == key);
                let name = String::from_utf8_lossy(&key.0);
                ensure(self.find(id)?.is_some_and(has_location), || {
                    format!("location {name:?} has no owner")
                })
            }
            tag::STAGED => {
                let (namespace, name, user, id) = decoded_key::<(u64, String, u64, u64)>(key)?;
                let matches = self.find(id)?.is_some_and(|owner| {
                    matches!(owner.holder, Holder::Staged { namespace: at, name: own, user: by, .. }
                        if (at, &own, by) == (namespace, &name, user))
                });
                ensure(matches, || format!("staged table '{name}' has no locations"))
            }
            // A row of schema 1 may remain only until the migration has made its owner.
            tag::FOLDERS => {
                let awaits_migration =
                    !self.is_migrated()? && self.find(decoded(value)?)?.is_none();
                ensure(awaits_migration, || {
                    "the migration has left a location of schema 1".to_owned()
                })
            }
            // `tag::MIGRATION`: the progress of the migration, under the key 0.
            _ => decoded::<Progress>(value).map(drop),
        }
    }

    /// Checks that a database, table or view has folders, unless the migration still runs.
    pub(super) fn owned(&self, id: u64, name: &str) -> Verdict {
        let is_fine = self.find(id)?.is_some() || !self.is_migrated()?;
        ensure(is_fine, || format!("the index of locations lacks '{name}'"))
    }

    fn find(&self, id: u64) -> Result<Option<Owner>, String> {
        self.audit.read(&OWNERS.stored_key(&id))
    }

    fn is_migrated(&self) -> Result<bool, String> {
        let progress: Option<Progress> = self.audit.read(&MIGRATION.stored_key(&0))?;
        Ok(progress.is_some_and(|progress| progress.is_done()))
    }

    /// Checks that the object of an owner exists with the same locations, and checks each location.
    fn owner(&self, id: u64, owner: &Owner) -> Verdict {
        self.audit.id(id)?;
        let location = owner.location();
        let fits = |object: Object| {
            // `left` has the locations from which the object was moved away.
            let earlier = owner.folders.iter().filter(|folder| folder.role == Role::Earlier);
            object.location == location && earlier.map(|folder| &folder.url).eq(&object.left)
        };

        let exists = match owner.holder.clone() {
            Holder::Database => {
                self.audit.read::<Namespace>(&NAMESPACES.stored_key(&id))?.is_some()
            }
            Holder::Live => self.audit.read(&OBJECTS.stored_key(&id))?.is_some_and(fits),
            Holder::Dropped { levels, name } => {
                let key = DROPPED.stored_key(&(owner.warehouse, Levels(levels), name, id));
                self.audit.read::<Dropped>(&key)?.is_some_and(|dropped| fits(dropped.object))
            }
            Holder::Staged { namespace, name, user, .. } => {
                self.audit.read(&STAGED.stored_key(&(namespace, name, user, id)))? == Some(id)
            }
        };
        ensure(exists && !location.is_empty(), || {
            format!("location {location} belongs to no database, table or view")
        })?;

        owner.folders.iter().try_for_each(|folder| self.folder(id, owner, folder))
    }

    /// Checks that a location is in the index, and contains no location of another table or view.
    fn folder(&self, id: u64, owner: &Owner, folder: &Folder) -> Verdict {
        let url = &folder.url;
        let indexed = self.audit.read(&FOLDER_OWNERS.stored_key(&owner.key(id, folder)))?;
        ensure(indexed == Some(id), || format!("the index of locations lacks {url}"))?;

        // Three kinds of locations may overlap with others. That of a database contains its tables.
        // A *path*, which a property `write.*.path` names or has named, can be shared. And a
        // location without `is_checked` was never verified to be the owner's alone: it comes from
        // schema 1, or a table was created again in the location of a dropped one.
        if owner.holder == Holder::Database || folder.is_path() || !folder.is_checked {
            return Ok(());
        }

        // The index keys that follow this location's own key and lie inside the location.
        let (low, high) = owners::after(owner, id, folder);
        let next: Option<u64> = self.audit.first(&low, &high).map(|id| decoded(&id)).transpose()?;
        let Some(next) = next.filter(|next| *next != id) else { return Ok(()) };
        let Some(other) = self.find(next)? else { return Ok(()) };

        // An overlap counts only while the catalogs of both owners exist.
        let mut are_live = true;
        for warehouse in [owner.warehouse, other.warehouse] {
            are_live &= self.audit.read::<Warehouse>(&WAREHOUSES.stored_key(&warehouse))?.is_some();
        }
        ensure(!are_live, || format!("location {url} contains that of another table or view"))
    }
}
