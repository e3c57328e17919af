//! Adjusts the plan of an *undo*, so that it keeps the work that came after the undone merge or
//! restore.
//!
//! An undo is a restore that *covers* only the objects of one command. For example, a merge
//! creates a database, and a user then adds a table to it. The undo drops the merged tables, but
//! keeps the database for the later table.
//!
//! A covered object is *overtaken* if another command has changed it too. A restore cannot take
//! back one of the two changes alone, so the undo is refused if it would change such an object. An
//! undo of release 0.5.0 names no command: it covers all changes up to an LSN, and only warns.
//!
//! `now` is the present, and `then` the restored point in time. To *rewind* is to set a table's
//! content back by a new metadata file (*document*). A command's *footprint* on an object has a
//! digest (the *fingerprint*) of the object after that command.

use quorate_guest::ReadStore;

use super::{Item, Plan, RestoreSides};
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::state::keys::{self, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES, OBJECTS};
use crate::state::publication::lease::Covers;
use crate::state::restore::covers::UndoLimit;
use crate::state::restore::fingerprint;
use crate::state::restore::footprints::CommandId;

const NAME_TAKEN: &str =
    "a later table or view has its name. Undo the later change first, or rename that one";
const CHANGED_LATER: &str = "it has changed again since, and that change is taken back too";
const STAYS: &str = "it stays, because it has later tables, views or databases";
const OVERTAKEN: &str = "another command has changed it too, and the undo would take that change \
                         along. Nothing was changed. Undo the later change first";

impl Plan {
    /// Fails if the undo must not give this table or view another document.
    ///
    /// Only the documents tell whether a rewind changes anything. If it does not, an overtaken
    /// table is no obstacle: somebody has restored it already.
    pub(crate) fn check_rewind(&self, item: &Item) -> Result<(), Refusal> {
        if self.overtaken.contains(&item.id()) {
            return Err(Refusal::new(Reason::Argument, overtaken_object()));
        }
        Ok(())
    }

    pub(super) fn check_overtaken_databases(&self) -> Result<(), Refusal> {
        for database in self.databases.iter().filter(|database| database.differs()) {
            if self.overtaken.contains(&database.on.database) {
                let name = dotted(&database.levels, None);
                let message = format!("Cannot restore database {name}: {OVERTAKEN}");
                return Err(Refusal::new(Reason::Argument, message));
            }
        }
        Ok(())
    }
}

fn overtaken_object() -> String {
    format!(
        "{OVERTAKEN}. To give that change up, run RESTORE TABLE to the same point in time, and \
         then the undo again"
    )
}

impl RestoreSides<'_> {
    /// Returns whether the undo may change the database with these levels.
    pub(super) fn covers_database(&self, covers: Covers, levels: &[String]) -> bool {
        let mut stores = [self.past as &dyn ReadStore, self.now].into_iter();
        let id = stores.find_map(|store| keys::namespace_id(store, self.warehouse, levels));
        id.is_some_and(|id| covers.row(self.now, &NAMESPACES.stored_key(&id)))
    }

    /// Adjusts the plan of an undo to later objects. With `warns`, names what it cannot keep.
    pub(super) fn keep_later(&self, plan: &mut Plan, covers: Covers, warns: bool) {
        let Some(limit) = covers.limit() else { return };
        for item in &mut plan.items {
            // A later table that has the needed name is not covered, so the undo cannot move it
            // away.
            let holder = item.then.as_ref().and_then(|at| {
                let namespace = keys::namespace_id(self.now, self.warehouse, &at.levels)?;
                keys::entry(self.now, namespace, &at.object.name)
            });
            if holder.is_some_and(|it| !covers.row(self.now, &OBJECTS.stored_key(&it.id))) {
                item.obstacle.get_or_insert_with(|| NAME_TAKEN.to_owned());
            } else if warns
                && let UndoLimit::Until(until) = limit
                && item.now.object.changed.lsn > until
            {
                // `erased` collects all warnings about tables that the plan does not explain
                // itself.
                plan.erased.push((item.now.clone(), CHANGED_LATER.to_owned()));
            }
        }

        // A database cannot be dropped while it contains something that the undo keeps.
        // Without `wanted` properties, the plan drops the database.
        for database in plan.databases.iter_mut().filter(|found| found.wanted.is_none()) {
            if let Some(now) =
                database.now.as_ref().filter(|found| self.has_later(covers, found.id))
            {
                database.wanted = Some(now.properties.clone());
                database.warnings = vec![STAYS.to_owned()];
            }
        }

        if let UndoLimit::Command(command) = limit {
            self.find_overtaken(plan, command);
        }
    }

    /// Notes the objects of a plan that are no longer as `command` has left them.
    fn find_overtaken(&self, plan: &mut Plan, command: CommandId) {
        // A database that only comes back around a table has no footprint.
        let differs = |id: u64, now: [u8; 16]| {
            command.footprint(self.now, id).is_some_and(|footprint| footprint.after != Some(now))
        };

        for item in &mut plan.items {
            let live = if item.is_dropped { None } else { Some(&item.now) };
            if differs(item.id(), fingerprint::of_object(self.now, live)) {
                plan.overtaken.insert(item.id());
                if item.changes_name() {
                    item.obstacle.get_or_insert_with(overtaken_object);
                }
            }
        }
        for database in &plan.databases {
            if differs(database.on.database, fingerprint::of_database(database.now.as_ref())) {
                plan.overtaken.insert(database.on.database);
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
