//! Branches of a whole catalog. A branch is a tag and a layer of changed rows.
//!
//! [`Branched`] reads the layer, and else the catalog at the moment of the tag. So the code for the
//! lake serves a branch unchanged. A *life* of a branch lasts until the next merge, and has its own
//! layer and folders. `docs/internals/branches.md` has the design.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 150 | warehouse id, name | [`Branch`] |
//! | 151 | id of the branch, the same again | index of tag 150 |
//! | 152 | number of a life, changed key | the value on the branch, if any |
//! | 153 | `0` | never stored: [`Branched`] answers with its [`Branch`] |
//! | 159 | `0` | only within a layer: its size in bytes |

use quorate_guest::{Index, IndexedTable, ReadStore, Table, versioned};
use quorate_sql::ObjectPrivilege;

use super::keys::{self, WAREHOUSES};
use super::model::{Object, Warehouse};
use super::publication::Lock;
use crate::format::branches as folders;
use crate::format::folders::{is_in, resolve};
use crate::format::names::is_possible;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{Access, Securable};
use crate::shared::keys::{GRANTS, tag};
use crate::shared::model::Stamp;

pub mod command;
mod documents;
pub mod layer;
mod rights;
mod store;

pub use documents::{base, shown};
pub use layer::{changed_namespaces, changed_objects};
pub use store::Branched;

/// The branches by warehouse and name.
pub const BRANCHES: IndexedTable<(u64, String), Branch> =
    IndexedTable::new(tag::LAKE_BRANCHES, &[&BY_ID]);
/// The branches by id.
pub const BY_ID: Index<(u64, String), Branch, u64> =
    Index::new(tag::BRANCH_IDS, |_, branch| Some(branch.id));
const CURRENT: Table<u8, Branch> = Table::new(tag::CURRENT_BRANCH);

/// The text between catalog and branch in a prefix.
const INFIX: &str = "-branch-";

/// A branch of a catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Branch {
    /// The id, which grants name. A merge keeps the id.
    pub id: u64,
    /// The number of this life, and of its layer.
    pub number: u64,
    /// The number of the life that the last merge has ended.
    pub previous: Option<u64>,
    pub warehouse: u64,
    pub name: String,
    /// The URL of the warehouse.
    pub home: String,
    /// The name of the folders of this life.
    pub life: String,
    /// The moment of the lake that lies below the layer.
    pub at: Stamp,
    /// The name and the number of the creator.
    pub user: String,
    pub creator: u64,
    pub created: Stamp,
    /// The beginning of this life.
    pub began: Stamp,
    /// The value that `maintenance.min-file-age` had then, in microseconds.
    pub file_age_us: u64,
    /// The time of the last command for the branch.
    pub used_us: u64,
    /// The time without a command after which the branch is dropped.
    pub expiry_us: Option<u64>,
    /// A number that grows with each change of a database, table or view on the branch.
    pub version: u64,
    /// The number of a publication that merges the branch, or did so.
    pub merging: Option<u64>,
}
versioned!(struct Branch { 1 = {
    id, number, previous, warehouse, name, home, life, at, user, creator, created, began, used_us,
    expiry_us, version, merging, file_age_us,
} });

impl Branch {
    /// Returns the key in [`BRANCHES`], which is also the key of the tag.
    pub fn key(&self) -> (u64, String) {
        (self.warehouse, self.name.clone())
    }

    /// Returns the branch as the object of privileges.
    pub fn securable(&self) -> Securable {
        Securable::catalog(self.id)
    }

    /// Returns `catalog@branch`. `store` is the lake.
    pub fn full_name(&self, store: &dyn ReadStore) -> String {
        format!("{}@{}", self.lake(store).name, self.name)
    }

    /// Returns the warehouse. `store` is the lake.
    pub fn lake(&self, store: &dyn ReadStore) -> Warehouse {
        WAREHOUSES.get(store, &self.warehouse).expect("a branch ends with its catalog")
    }

    /// Returns the folder for the tables and views that the branch creates.
    pub fn new_folder(&self) -> String {
        folders::of_new(&self.home, &self.life)
    }

    /// Returns the location that a table or view of the lake has on the branch.
    pub fn fork_folder(&self, object: &Object) -> String {
        format!("{}/{}", folders::of_table(&self.home, object.id, &object.uuid), self.life)
    }

    /// Returns whether a client names a folder that only the lake could give out.
    pub fn is_of_lake(&self, location: &str) -> bool {
        let is_free = |url: &str| folders::check_outside(&self.home, url).is_ok();
        resolve(location).is_ok_and(|url| is_in(&url, &self.home) && is_free(&url))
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
        let keys = access.grantees().map(|grantee| (self.securable(), grantee));
        access.is_full() || {
            let mut grants = GRANTS.get_many(access.store, keys).into_iter().flatten();
            grants.any(|grant| grant.privileges.has(ObjectPrivilege::Usage))
        }
    }

    /// Fails while a merge in steps relies on the branch. A merge whose lock has lapsed finds the
    /// change of the branch at its next step.
    pub fn check_unfrozen(&self, store: &dyn ReadStore, now_us: u64) -> Result<(), Refusal> {
        let lock = self.merging.and_then(|number| Lock::of(store, number));
        lock.filter(|lock| !lock.has_lapsed(store, now_us))
            .map_or(Ok(()), |lock| Err(lock.refusal()))
    }
}

/// Returns the branch of a warehouse with this name.
pub fn find(store: &dyn ReadStore, warehouse: u64, name: &str) -> Option<Branch> {
    is_possible(&[], name).then(|| BRANCHES.get(store, &(warehouse, name.to_owned())))?
}

/// Returns the branch with this id.
pub fn by_id(store: &dyn ReadStore, id: u64) -> Option<Branch> {
    BRANCHES.get(store, &BY_ID.first(store, &id)?)
}

/// Returns the branches of a warehouse, by name.
pub fn all(store: &dyn ReadStore, warehouse: u64) -> impl Iterator<Item = Branch> {
    BRANCHES.scan_prefix(store, &warehouse).map(|(_, branch)| branch)
}

/// Returns the catalog and the branch that `catalog@branch` or a [`prefix`] would name.
pub fn split(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once('@').or_else(|| name.split_once(INFIX))
}

/// Returns the prefix of `catalog@branch`, in which no client encodes a character. An engine keeps
/// its prefix while the branch is dropped and created again, so the prefix has only names.
pub fn prefix(name: &str) -> String {
    name.replace('@', INFIX)
}

/// Returns the branch that `catalog@branch` or a [`prefix`] names.
pub fn named(store: &dyn ReadStore, name: &str) -> Option<Branch> {
    let (catalog, branch) = split(name)?;
    let found = find(store, keys::warehouse_id(store, catalog)?, branch);
    found.filter(|_| keys::warehouse_id(store, name).is_none())
}

/// Returns the branch that a store shows, if the store is a [`Branched`] or a draft on one.
pub fn current(store: &dyn ReadStore) -> Option<Branch> {
    CURRENT.get(store, &0)
}

/// Works as [`current`] for a warehouse of the store. Reads nothing in the lake.
pub fn of(store: &dyn ReadStore, warehouse: &Warehouse) -> Option<Branch> {
    warehouse.name.contains('@').then(|| current(store))?
}

/// Returns the refusal for a branch that does not exist.
pub fn unknown(catalog: &str, name: &str) -> Refusal {
    let message = format!(
        "Unknown branch '{name}'. The branch may have been dropped or have expired: see SHOW \
         BRANCHES FROM {catalog}"
    );
    Refusal::new(Reason::NoWarehouse, message)
}

/// Returns the refusal for a request that only the lake takes. `name` is `catalog@branch`.
pub fn only_in_lake(name: &str) -> Refusal {
    let catalog = split(name).map_or(name, |(catalog, _)| catalog);
    let message = format!(
        "{name} is a branch. A branch only creates, changes, renames and drops databases, tables \
         and views. Send this request to the catalog {catalog}"
    );
    Refusal::new(Reason::Unsupported, message)
}
