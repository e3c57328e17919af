//! Checks the condition `IF VERSION` of a restore: nothing in the plan has changed after the
//! *reviewed* catalog version, which `EXPLAIN RESTORE` has shown.
//!
//! Each step checks the objects of its plan, and these cannot change unnoticed before the restore
//! takes effect: the last command of a small restore compares the digest of the plan, and a large
//! restore holds a lock on them from its first command on.

use std::collections::BTreeSet;

use quorate_guest::ReadStore;

use super::Plan;
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::Securable;
use crate::shared::keys::{CHANGE_COUNTER, CHANGES, NEXT_ID};
use crate::state::keys::NAMESPACES;
use crate::state::moments::{self, undo};
use crate::state::removal;
use crate::state::restore::model::Restore;

/// The number of last changes that are searched for those of a database.
const CHANGES_READ_MAX: usize = 10_000;

/// Returns the refusal of a restore because `what` has changed since its plan.
pub(crate) fn outdated(what: &str) -> Refusal {
    let message = format!(
        "Cannot restore: {what} may have changed after the version in IF VERSION. Nothing was \
         restored. Read the plan again"
    );
    Refusal::new(Reason::Conflict, message)
}

impl Plan {
    /// Fails if the restore would overwrite a change that its user has not reviewed. The plan must
    /// have only what the caller sees.
    pub(crate) fn check_reviewed(
        &self,
        store: &dyn ReadStore,
        restore: &Restore,
    ) -> Result<(), Refusal> {
        let Some(reviewed) = restore.reviewed else { return Ok(()) };
        for item in &self.items {
            let object = &item.now.object;
            let dropped = if item.is_dropped { removal::dropped(store, object.id) } else { None };
            let changed = dropped.map_or(object.changed, |(_, dropped)| dropped.at);
            if changed.lsn > reviewed {
                return Err(outdated(&format!("{} {}", object.kind.name(), item.name())));
            }
        }

        // The record of a database lacks the time of its last change. Undo rows have that time, but
        // only a kept moment is sure to have them.
        let is_kept = moments::is_kept(store, self.warehouse, reviewed);
        let mut listed = None;
        for database in self.databases.iter().filter(|database| database.differs()) {
            let id = database.now.as_ref().map_or(database.on.database, |now| now.id);
            let has_changed = if is_kept {
                undo::first_change(store, &NAMESPACES.stored_key(&id), reviewed).is_some()
            } else {
                let listed = listed.get_or_insert_with(|| changed_after(store, reviewed));
                let on = Securable::database(self.warehouse, id);
                listed.as_ref().is_none_or(|changed| changed.contains(&on))
            };
            if has_changed {
                return Err(outdated(&format!("database {}", dotted(&database.levels, None))));
            }
        }
        Ok(())
    }
}

/// Returns the objects that `quorate.changes` lists after an LSN, or `None` if the search does not
/// reach back so far.
fn changed_after(store: &dyn ReadStore, lsn: u64) -> Option<BTreeSet<Securable>> {
    let next = NEXT_ID.get(store, &CHANGE_COUNTER).unwrap_or(0);
    let mut changed = BTreeSet::new();
    for number in (0..next).rev().take(CHANGES_READ_MAX) {
        let change = CHANGES.get(store, &number)?;
        if change.at.lsn <= lsn {
            return Some(changed);
        }
        changed.insert(change.on);
    }
    None
}
