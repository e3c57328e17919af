//! The record of a branch, and the ways to find it.
//!
//! `state/branches.rs` has the behaviour. The *lake* is the main catalog, and the *layer* has the
//! rows that the branch has changed. An *incarnation* is a branch from one merge to the next. A
//! *pinned* name also has the branch's id. A *prefix* is the name in REST paths: `lake-branch-dev`
//! for `lake@dev`.
//!
//! A *moment* is a point in time, and a `Stamp` is its LSN and time. A *publication* is an atomic
//! publish, which a large merge uses.

use quorate_guest::{Index, IndexedTable, ReadStore, Table, versioned};

use crate::format::names::is_possible;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::{BranchName, meant, unescaped};
use crate::shared::keys::tag;
use crate::shared::model::Stamp;
use crate::state::keys::{self, WAREHOUSES};
use crate::state::model::Warehouse;
use crate::state::overlay::Layers;

/// The branches by warehouse and name.
pub const BRANCHES: IndexedTable<(u64, String), Branch> =
    IndexedTable::new(tag::LAKE_BRANCHES, &[&BY_ID]);

/// The branches by id.
pub const BY_ID: Index<(u64, String), Branch, u64> =
    Index::new(tag::BRANCH_IDS, |_, branch| Some(branch.id));

/// The changed rows by the number of an incarnation and their key.
pub const LAYERS: Layers = Table::new(tag::BRANCH_LAYERS);

/// The text between catalog and branch in a prefix.
pub(crate) const INFIX: &str = "-branch-";

/// A branch of a catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Branch {
    /// The id, which grants name. A merge keeps the id.
    pub id: u64,
    /// The number of this incarnation, and of its layer.
    pub number: u64,
    /// The number of the incarnation that the last merge has ended. With it, the branch recognizes
    /// a client that repeats a commit from before that merge.
    pub previous: Option<u64>,
    pub warehouse: u64,
    pub name: String,
    /// The URL of the warehouse.
    pub warehouse_location: String,
    /// The name of the folders of this incarnation.
    pub incarnation: String,
    /// The moment of the lake that lies below the layer.
    pub at: Stamp,
    /// The name and the number of the creator.
    pub user: String,
    pub creator: u64,
    pub created: Stamp,
    /// The beginning of this incarnation.
    pub began: Stamp,
    /// The value of `maintenance.min-file-age` when this incarnation began, in microseconds. It is
    /// stored so that a later, lower value does not shorten the time for which the branch keeps the
    /// files of earlier incarnations.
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
    id, number, previous, warehouse, name, warehouse_location, incarnation, at, user, creator,
    created, began, used_us, expiry_us, version, merging, file_age_us,
} });

/// Returns the branch of a warehouse with this name, which may be pinned.
pub fn find(store: &dyn ReadStore, warehouse: u64, name: &str) -> Option<Branch> {
    let BranchName { name, id } = BranchName::of(name);
    // A name that is too long cannot be looked up.
    if !is_possible(&[], name) {
        return None;
    }
    let found = BRANCHES.get(store, &(warehouse, name.to_owned()));
    found.filter(|branch| id.is_none_or(|id| id == branch.state().id))
}

/// Returns the branch with this id.
pub fn by_id(store: &dyn ReadStore, id: u64) -> Option<Branch> {
    BRANCHES.get(store, &BY_ID.first(store, &id)?)
}

/// Returns the catalog and the branch that `catalog@branch` or a [`prefix`] would name.
pub fn split(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once('@').or_else(|| name.split_once(INFIX))
}

/// Returns the branch that `catalog@branch` or a [`prefix`] names.
pub fn named(store: &dyn ReadStore, name: &str) -> Option<Branch> {
    let (catalog, branch) = split(name)?;
    // Clients change some characters of a name: a `+` becomes a blank in a URL's query, and a dot
    // becomes a comma in a SQL session. Both functions restore the branch's own name.
    let branch = if name.contains('@') { meant(branch) } else { unescaped(branch) };
    let found = find(store, keys::warehouse_id(store, catalog)?, &branch)?;

    // A catalog that has this very name comes first.
    if keys::warehouse_id(store, name).is_some() {
        return None;
    }
    Some(found)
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

impl Branch {
    /// Returns `catalog@branch`. `store` is the lake.
    pub fn full_name(&self, store: &dyn ReadStore) -> String {
        format!("{}@{}", self.lake(store).name, self.name)
    }

    /// Returns the warehouse. `store` is the lake.
    pub fn lake(&self, store: &dyn ReadStore) -> Warehouse {
        WAREHOUSES.get(store, &self.warehouse).expect("a branch ends with its catalog")
    }
}
