//! Branches of a whole catalog. A branch consists of a catalog tag, which keeps the point in time
//! at which the branch began, and a *layer*: the rows that the branch has changed.
//!
//! The *lake* is the main catalog, from which the branch was made. [`Branched`] reads a row from
//! the layer, or else from the lake at the *moment* (point in time) of the catalog tag. So the code
//! for the lake serves a branch unchanged. An *incarnation* of a branch lasts until the next merge,
//! and has its own layer and folders. `docs/internals/branches.md` has the design.
//!
//! In this table, a *tag* is something else: the first byte of a key, which names the kind of row.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 150 | warehouse id, name | [`Branch`] |
//! | 151 | id of the branch, the same again | index of tag 150 |
//! | 152 | number of an incarnation, changed key | the value on the branch, if any |
//! | 153 | `0` | never stored: [`Branched`] answers with its [`Branch`] |
//! | 159 | `0` | only within a layer: its size in bytes |
//!
//! A *document* is a metadata file, and a *folder* is a directory or a prefix in a bucket.

use quorate_guest::{ReadStore, Table};
use quorate_sql::ObjectPrivilege;

use super::model::{Object, Warehouse};
use super::publication::Lock;
use crate::format::branches as folders;
use crate::format::folders::{is_in, resolve};
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::{BranchVersion, PIN, escaped};
use crate::shared::grants::{Access, Securable};
use crate::shared::keys::{GRANTS, tag};
use crate::state::records::branches::INFIX;
pub use crate::state::records::branches::{
    BRANCHES, BY_ID, Branch, by_id, find, named, only_in_lake, split,
};

pub mod command;
mod documents;
pub mod layer;
pub mod reverted;
mod rights;
mod store;

pub use documents::{base, shown};
pub use layer::{changed_namespaces, changed_objects};
pub use store::Branched;

/// The key under which a [`Branched`] answers with its branch. No such row is stored.
const CURRENT: Table<u8, Branch> = Table::new(tag::CURRENT_BRANCH);

impl Branch {
    /// Returns the key in [`BRANCHES`], which is also the key of the branch's catalog tag.
    pub fn key(&self) -> (u64, String) {
        (self.warehouse, self.name.clone())
    }

    /// Returns the branch as the object of privileges.
    pub fn securable(&self) -> Securable {
        Securable::catalog(self.id)
    }

    /// Returns the version of the branch, which differs after each change on it.
    pub fn state(&self) -> BranchVersion {
        BranchVersion {
            id: BranchVersion::salted_id(self.id, self.created.time_us),
            changes: self.version,
        }
    }

    /// Adds the id to the branch's name, or to `catalog@branch`. Such a *pinned* name does not find
    /// a later branch with the same name.
    pub fn pinned(&self, name: &str) -> String {
        format!("{name}{PIN}{}", self.state().id)
    }

    /// Returns the folder for the tables and views that the branch creates.
    pub fn new_folder(&self) -> String {
        folders::of_new(&self.warehouse_location, &self.incarnation)
    }

    /// Returns the location that a table or view of the lake has on the branch.
    pub fn fork_folder(&self, object: &Object) -> String {
        format!(
            "{}/{}",
            folders::of_table(&self.warehouse_location, object.id, &object.uuid),
            self.incarnation
        )
    }

    /// Returns whether a location lies in the lake's part of the warehouse: within the warehouse,
    /// but outside of the folder that is reserved for branches.
    pub fn is_of_lake(&self, location: &str) -> bool {
        // A free URL lies outside of the folder that the warehouse reserves for branches.
        let is_free = |url: &str| folders::check_outside(&self.warehouse_location, url).is_ok();
        resolve(location).is_ok_and(|url| is_in(&url, &self.warehouse_location) && is_free(&url))
    }

    /// Returns whether the branch has written the document of a table or view.
    pub fn has_written(&self, object: &Object) -> bool {
        let document = object.metadata.normal();
        is_in(&document, &self.new_folder()) || is_in(&document, &self.fork_folder(object))
    }

    /// Returns the time at which the branch is dropped, unless a command comes before.
    pub fn expires_us(&self) -> Option<u64> {
        self.expiry_us.map(|expiry_us| self.used_us + expiry_us)
    }

    /// Returns whether the caller may write on the branch. `USAGE` on all catalogs does not count,
    /// because mere readers have that privilege.
    pub fn is_open_to(&self, access: &Access<'_>) -> bool {
        // A caller with full access may do everything, without any grant.
        if access.is_full() {
            return true;
        }

        // The grantees are the caller and the caller's roles.
        let keys = access.grantees().map(|grantee| (self.securable(), grantee));
        let mut grants = GRANTS.get_many(access.store, keys).into_iter().flatten();
        grants.any(|grant| grant.privileges.has(ObjectPrivilege::Usage))
    }

    /// Fails while a merge of several commands holds its lock, because the branch must not change
    /// between those commands. Once the lock has lapsed, the branch may change, and the merge
    /// notices the change at its next step.
    pub fn check_unfrozen(&self, store: &dyn ReadStore, now_us: u64) -> Result<(), Refusal> {
        // A merge in steps is an atomic publish, and `merging` is the number of its lock.
        let lock = self.merging.and_then(|number| Lock::of(store, number));
        match lock {
            Some(lock) if !lock.has_lapsed(store, now_us) => Err(lock.refusal()),
            _ => Ok(()),
        }
    }
}

/// Returns the branches of a warehouse, by name.
pub fn all(store: &dyn ReadStore, warehouse: u64) -> impl Iterator<Item = Branch> {
    BRANCHES.scan_prefix(store, &warehouse).map(|(_, branch)| branch)
}

/// Returns the `{prefix}` of the REST paths for `catalog@branch`. It has no character that a client
/// would percent-encode. An engine keeps using its prefix when the branch is dropped and created
/// again, so the prefix consists of names, and has no id.
pub fn prefix(name: &str) -> String {
    escaped(name).replace('@', INFIX)
}

/// Returns the branch that a store shows, if the store is a [`Branched`] or a draft on one.
pub fn current(store: &dyn ReadStore) -> Option<Branch> {
    CURRENT.get(store, &0)
}

/// Works as [`current`] for a warehouse of the store. Only a branch has `@` in its name, so the
/// store is not read for the lake.
pub fn of(store: &dyn ReadStore, warehouse: &Warehouse) -> Option<Branch> {
    if warehouse.name.contains('@') { current(store) } else { None }
}

/// Returns the refusal for a branch that does not exist.
pub fn unknown(catalog: &str, name: &str) -> Refusal {
    let replaced = if name.contains(PIN) { "replaced by another run, or " } else { "" };
    let message = format!(
        "Unknown branch '{name}'. The branch may have been {replaced}dropped or have expired: \
         see SHOW BRANCHES FROM {catalog}"
    );
    Refusal::new(Reason::NoWarehouse, message)
}
