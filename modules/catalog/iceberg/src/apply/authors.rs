//! Records who sets a commit rule on a table, view or database, and warns if the rule is weak.
//!
//! Each change of properties or bindings calls this file. The *author* is recorded (`provenance`)
//! so that a writer cannot stop the restore of a table by setting a rule afterwards. The author
//! gets a warning if the rule has no effect on a branch, or if other users can end it.
//!
//! A *binding* attaches a user's rule to an object. *Switches* are the rule properties of the
//! catalog and databases around an object.

use quorate_sql::ObjectPrivilege;

use super::Change;
use crate::shared::grants::{ObjectType, Securable};
use crate::shared::keys::GRANTS;
use crate::state::branches;
use crate::state::given::given;
use crate::state::model::{Properties, Warehouse};
use crate::state::rules::{self, Switches, provenance};

/// The number of grants on an object, and on each set with it, that are read for a warning.
const GRANTS_MAX: usize = 256;

impl Change<'_> {
    /// Records the author of each rule that the new properties set or end, and adds the warnings.
    pub(super) fn note_rules(
        &mut self,
        warehouse: &Warehouse,
        on: Securable,
        (before, after): (Option<&Properties>, &Properties),
    ) {
        for rule in rules::properties() {
            let (old, new) = (before.and_then(|properties| properties.get(rule)), after.get(rule));
            if old == new || self.verdicts.get_mut().is_restore {
                continue;
            }

            // The creator of a table has not chosen a rule that the catalog gives to all new
            // tables.
            let is_given = before.is_none()
                && given(warehouse).iter().any(|properties| properties.get(rule) == new);
            self.note_author(on, rule, new.is_some() && !is_given);

            if let Some(branch) = branches::of(self.store, warehouse) {
                // The number of a branch comes from the counter of ids. So an object with a lower
                // id was not created on the branch, and belongs to the main catalog.
                if provenance::id_of(on) < branch.number {
                    self.notes.push(format!(
                        "{rule} has no effect on a branch, and is not merged. Set it in main"
                    ));
                }
            } else if !is_given
                && let Some(new) = new
                && Switches::above(self.store, warehouse, on).lacks(rule, new)
            {
                // The rule forbids more than those around the object, so ending it would matter.
                self.note_exposure(on, rule);
            }
        }
    }

    /// Warns if other users can end a new rule of a table, view or database.
    pub(super) fn note_exposure(&mut self, on: Securable, rule: &str) {
        let (store, caller) = (&*self.store, self.context.caller.id);
        let has_others = |set: &Securable| {
            let mut grants = GRANTS.scan_prefix(store, set).take(GRANTS_MAX);
            grants.any(|((_, id), it)| id != caller && it.privileges.has(ObjectPrivilege::Alter))
        };

        let (kind, above) = match on.object_type {
            ObjectType::Catalog => return,
            ObjectType::Database => ("database", "the catalog"),
            _ => ("table or view", "its database or the catalog"),
        };
        // `sets` has the object and the sets that contain it, such as all tables of its database.
        if on.sets().iter().any(has_others) {
            self.notes.push(format!(
                "Other users have ALTER on this {kind}, and so can end the commit rule {rule}. Put \
                 a rule that must hold on {above}"
            ));
        }
    }

    /// Records that the caller has set a rule, or has ended it. An administrator is recorded as no
    /// author.
    pub(super) fn note_author(&mut self, on: Securable, rule: &str, is_set: bool) {
        // Any writer of the branch may have set a rule that a merge brings. So the author is
        // recorded as the placeholder `BRANCH`, and not as the user who merges.
        let user = match self.verdicts.borrow().is_merge {
            true => Some(provenance::BRANCH),
            false if self.access().may(ObjectPrivilege::Alter, Securable::catalog(on.catalog)) => {
                None
            }
            false => Some(self.context.caller.id),
        };
        let author = if is_set { user.map(|user| (user, self.stamp.lsn)) } else { None };
        provenance::note_author(self.store, on, rule, author);
    }
}
