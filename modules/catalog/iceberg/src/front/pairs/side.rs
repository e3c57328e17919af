//! One of the two sides that `SHOW CHANGED OBJECTS` compares (`pairs.rs`): the main catalog, a
//! point in time (*moment*) or a branch.
//!
//! A side is read in two ways. To pair objects correctly, the comparison needs all of them
//! (`whole`). To fill a row, it may use only those that the caller sees (`shows`).
//!
//! `Shown` is the store of a point in time for one caller, and `Branched` that of a branch. The
//! `past` of each is the main catalog as of one LSN. `warehouse` is the id of the catalog.

use quorate_guest::{Failure, ReadStore};

use crate::front::branches::statements::lake;
use crate::shared::grants::Securable;
use crate::shared::sql::Scope;
use crate::state::access_of;
use crate::state::branches::{self, Branched};
use crate::state::keys::{self, OBJECTS};
use crate::state::moments::shown::Shown;
use crate::state::restore::plan::Placed;
use crate::state::restore::plan::parts::{Cursor, RestorePass};

/// One side of a comparison.
pub struct ComparedCatalog<'a> {
    scope: &'a Scope<'a>,
    pub warehouse: u64,
    state: CatalogState<'a>,
}

enum CatalogState<'a> {
    Main,
    Moment(Box<Shown<'a>>),
    Branch(Box<Branched<'a>>),
}

impl<'a> ComparedCatalog<'a> {
    /// Opens `catalog`, `catalog@branch` or `catalog@moment`.
    pub fn open(scope: &'a Scope<'a>, name: &str) -> Result<Self, Failure> {
        Ok(if let Some(branch) = Branched::open(scope.context, scope.store, name)? {
            Self {
                scope,
                warehouse: branch.warehouse.id,
                state: CatalogState::Branch(Box::new(branch)),
            }
        } else if let Some(moment) = Shown::open(scope.context, scope.store, name)? {
            Self {
                scope,
                warehouse: moment.warehouse.id,
                state: CatalogState::Moment(Box::new(moment)),
            }
        } else {
            Self { scope, warehouse: lake(scope, name)?.id, state: CatalogState::Main }
        })
    }

    pub fn is_branch(&self) -> bool {
        matches!(self.state, CatalogState::Branch(_))
    }

    /// Returns the LSN as of which this side reads the main catalog, or `None` for the present.
    pub fn base(&self) -> Option<u64> {
        match &self.state {
            CatalogState::Main => None,
            CatalogState::Moment(moment) => Some(moment.past.lsn),
            CatalogState::Branch(branch) => Some(branch.past.lsn),
        }
    }

    /// Returns the next id after the cursor that this side has written, if it is a branch.
    pub fn next_id(&self, cursor: Cursor) -> Option<u64> {
        let CatalogState::Branch(branched) = &self.state else { return None };
        let from = cursor.after.map_or(0, |id| id.saturating_add(1));
        // The cursor visits the databases in one pass, and the tables and views in another.
        match cursor.pass {
            RestorePass::Databases => {
                branches::changed_namespaces(self.scope.store, &branched.branch, from).next()
            }
            _ => branches::changed_objects(self.scope.store, &branched.branch, from).next(),
        }
    }

    /// Returns the store with all objects of this side, also those that are hidden from the caller.
    pub fn whole(&self) -> &dyn ReadStore {
        match &self.state {
            CatalogState::Moment(moment) => &moment.past,
            CatalogState::Main | CatalogState::Branch(_) => self.of_caller(),
        }
    }

    /// Returns the store from which the caller's own requests to this side are answered.
    fn of_caller(&self) -> &dyn ReadStore {
        match &self.state {
            CatalogState::Main => self.scope.store,
            CatalogState::Moment(moment) => &**moment,
            CatalogState::Branch(branch) => &**branch,
        }
    }

    /// Returns the table or view with this id, and the levels of its namespace.
    pub fn find(&self, id: u64) -> Option<Placed> {
        Placed::live(self.whole(), self.warehouse, id)
    }

    /// Returns the object of this side that has the name and the kind of `other`.
    pub fn namesake(&self, other: &Placed) -> Option<Placed> {
        let namespace = keys::namespace_id(self.whole(), self.warehouse, &other.levels)?;
        let entry = keys::entry(self.whole(), namespace, &other.object.name)?;
        let found = self.find(entry.id)?;
        if entry.kind == other.object.kind { Some(found) } else { None }
    }

    /// Returns whether the caller has any privilege on `on`, according to this side.
    pub fn sees(&self, on: Securable) -> bool {
        access_of(self.scope.context, self.of_caller()).sees(on)
    }

    /// Returns whether the caller may learn of a table or view of this side.
    pub fn shows(&self, Placed { object, .. }: &Placed) -> bool {
        OBJECTS.contains(self.of_caller(), &object.id)
            && self.sees(object.securable(self.warehouse))
    }
}
