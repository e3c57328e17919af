//! Adjusts the plan of an *undo*, so that it keeps the work that came after the undone merge or
//! restore.
//!
//! An undo is a restore that *covers* only the rows which have changed up to an LSN. For example, a
//! merge creates a database, and a user then adds a table to it. The undo drops the merged tables,
//! but keeps the database for the later table.

use quorate_guest::ReadStore;

use super::{Plan, RestoreSides};
use crate::state::keys::{self, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES, OBJECTS};
use crate::state::publication::lease::Covers;

const NAME_TAKEN: &str =
    "a later table or view has its name. Undo the later change first, or rename that one";
const CHANGED_LATER: &str = "it has changed again since, and that change is taken back too";
const STAYS: &str = "it stays, because it has later tables, views or databases";

impl RestoreSides<'_> {
    /// Returns whether the undo may change the database with these levels.
    pub(super) fn covers_database(&self, covers: Covers, levels: &[String]) -> bool {
        let mut stores = [self.past as &dyn ReadStore, self.now].into_iter();
        let id = stores.find_map(|store| keys::namespace_id(store, self.warehouse, levels));
        id.is_some_and(|id| covers.row(self.now, &NAMESPACES.stored_key(&id)))
    }

    /// Adjusts the plan of an undo to later objects. With `warns`, names what it cannot keep.
    pub(super) fn keep_later(&self, plan: &mut Plan, covers: Covers, warns: bool) {
        let Covers::Undone { until, .. } = covers else { return };
        for item in &mut plan.items {
            // A later table that has the needed name is not covered, so the undo cannot move it
            // away.
            let holder = item.then.as_ref().and_then(|at| {
                let namespace = keys::namespace_id(self.now, self.warehouse, &at.levels)?;
                keys::entry(self.now, namespace, &at.object.name)
            });
            if holder.is_some_and(|it| !covers.row(self.now, &OBJECTS.stored_key(&it.id))) {
                item.obstacle.get_or_insert_with(|| NAME_TAKEN.to_owned());
            } else if warns && item.now.object.changed.lsn > until {
                plan.erased.push((item.now.clone(), CHANGED_LATER.to_owned()));
            }
        }

        // A database cannot be dropped while it contains something that the undo keeps.
        for database in plan.databases.iter_mut().filter(|found| found.wanted.is_none()) {
            if let Some(now) =
                database.now.as_ref().filter(|found| self.has_later(covers, found.id))
            {
                database.wanted = Some(now.properties.clone());
                database.warnings = vec![STAYS.to_owned()];
            }
        }
    }

    /// Returns whether a database has something that the undo leaves, at any depth.
    fn has_later(&self, covers: Covers, top: u64) -> bool {
        let mut waiting = vec![top];
        while let Some(id) = waiting.pop() {
            let objects = OBJECT_NAMES.scan_prefix(self.now, &id);
            let rows = objects.map(|(_, entry)| OBJECTS.stored_key(&entry.id));
            if rows.chain([NAMESPACES.stored_key(&id)]).any(|key| !covers.row(self.now, &key)) {
                return true;
            }

            let nested = NAMESPACE_NAMES.scan_prefix(self.now, &(self.warehouse, id));
            waiting.extend(nested.map(|(_, child)| child));
        }
        false
    }
}
