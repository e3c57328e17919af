//! Tables and views that a caller sees in a database.
//!
//! A list may pass a million names, and most callers have either a privilege on all tables of the
//! database or on a few of them. So the privileges are read once for a page of the list.

use std::collections::BTreeSet;

use super::{ALL, Access, INTERNAL, ObjectType, Securable};
use crate::keys::{GRANTS_OF, tag};

/// The number of tables and views in a database whose privileges are read at once. If a caller has
/// more, the privileges of each are looked up when the list passes its name.
const IDS_MAX: usize = 1000;

/// The tables and views in one database on which a caller has a privilege.
pub struct Visible<'a> {
    access: &'a Access<'a>,
    catalog: u64,
    database: u64,
    /// The types on all of whose objects the caller has a privilege.
    sets: Vec<ObjectType>,
    /// The ids of the tables and views on which the caller has privileges of their own. `None` if
    /// there are more than [`IDS_MAX`].
    ids: Option<BTreeSet<u64>>,
}

impl Access<'_> {
    /// Returns the tables and views of a database that the caller sees.
    pub fn visible(&self, catalog: u64, database: u64) -> Visible<'_> {
        let mut sets = vec![ObjectType::Table, ObjectType::View];
        sets.extend((catalog == INTERNAL).then_some(ObjectType::Materialized));
        let types = sets.len();
        sets.retain(|of| self.sees(Securable::object(catalog, database, *of, ALL)));
        // On a branch, a table has the privileges of the database that it has in the lake today.
        if !self.is_full() && !sets.is_empty() && self.store.get(&[tag::CURRENT_BRANCH]).is_some() {
            return Visible { access: self, catalog, database, sets: Vec::new(), ids: None };
        }
        let ids = match sets.len() == types {
            true => Some(BTreeSet::new()),
            false => self.ids(catalog, database),
        };
        Visible { access: self, catalog, database, sets, ids }
    }

    fn ids(&self, catalog: u64, database: u64) -> Option<BTreeSet<u64>> {
        let mut ids = BTreeSet::new();
        for grantee in self.grantees() {
            for (on, _) in GRANTS_OF.keys_prefix(self.store, &(grantee, catalog, database)) {
                if on.object != ALL {
                    ids.insert(on.object);
                }
                if ids.len() > IDS_MAX {
                    return None;
                }
            }
        }
        Some(ids)
    }
}

impl Visible<'_> {
    /// Returns whether the caller sees a table or view of the database.
    pub fn has(&self, object_type: impl Into<ObjectType>, id: u64) -> bool {
        let object_type = object_type.into();
        self.sets.contains(&object_type)
            || match &self.ids {
                Some(ids) => ids.contains(&id),
                None => {
                    let on = Securable::object(self.catalog, self.database, object_type, id);
                    self.access.sees(on)
                }
            }
    }

    /// Returns the ids of all tables and views that the caller sees, if they are few. Reading them
    /// then costs less than passing all names of the database. An id may belong to a table that was
    /// dropped.
    pub fn few(&self) -> Option<&BTreeSet<u64>> {
        self.ids.as_ref().filter(|_| self.sets.is_empty())
    }
}
