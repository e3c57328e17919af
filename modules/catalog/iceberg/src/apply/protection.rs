//! Applies `rule.merge-only` to the creation, change and drop of databases.
//!
//! That rule lets a catalog or database change only by the merge of a branch. The other commit
//! rules judge only tables and views, so databases need this check of their own. It runs for each
//! command and each edit, right after the check of privileges.

use super::Change;
use crate::format::metadata::properties::is_guard;
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, ObjectType, Securable};
use crate::state::command::Action;
use crate::state::keys::{self, WAREHOUSES};
use crate::state::model::{Namespace, Properties};
use crate::state::publication::Warning;
use crate::state::rules::counts::RefusalCount;
use crate::state::rules::merge_only::{self, ChangeOrigin};
use crate::state::rules::refusals::Refused;
use crate::state::rules::{Objection, Switches};

impl Change<'_> {
    /// Fails if an action changes a database that takes only merges. Says nothing of unknown
    /// objects, because the action itself fails for them.
    pub(super) fn check_unprotected(&self, action: &Action) -> Result<(), Refusal> {
        match action {
            // Engines create their database before each run, and ignore that it exists.
            Action::CreateNamespace { warehouse, levels, .. }
                if keys::namespace_id(self.store, *warehouse, levels).is_none() =>
            {
                let above = levels.split_last().map_or(&[][..], |(_, above)| above);
                self.hear_of_database(
                    *warehouse,
                    levels,
                    keys::namespace(self.store, *warehouse, above),
                )
            }

            // The properties that hold the rules must stay changeable, or nobody could end this
            // rule.
            Action::SetProperties { set, remove, .. }
                if set.keys().chain(remove).all(|name| is_guard(name)) =>
            {
                Ok(())
            }
            Action::SetProperties { namespace, .. }
            | Action::DropNamespace { namespace }
            | Action::ForceDropNamespace { namespace } => {
                let Some(own) = keys::live_namespace(self.store, *namespace) else { return Ok(()) };
                self.hear_of_database(own.warehouse, &own.levels.clone(), Some(own))
            }
            _ => Ok(()),
        }
    }

    /// Refuses the change of a database, or warns, as `rule.merge-only` says. `nearest` is the
    /// database itself, or the parent of a new database.
    fn hear_of_database(
        &self,
        warehouse: u64,
        levels: &[String],
        nearest: Option<Namespace>,
    ) -> Result<(), Refusal> {
        let lake = WAREHOUSES.get(self.store, &warehouse).filter(|it| !self.is_on_branch(it));
        let Some(lake) = lake else { return Ok(()) };

        let on = nearest.as_ref().map(|it| Securable::database(warehouse, it.id));
        let on = on.unwrap_or(Securable::catalog(warehouse));
        let switches = Switches::of(self.store, &lake, nearest);

        let verdicts = &mut *self.verdicts.borrow_mut();
        let objection = match verdicts.way() {
            ChangeOrigin::Merge => None,
            ChangeOrigin::Restore => {
                merge_only::to_restore(&self.access(), &switches, on, &Properties::new())
            }
            ChangeOrigin::Direct => merge_only::to_direct(&switches, &Properties::new()),
        };
        let Some(objection) = objection else { return Ok(()) };

        let name = dotted(levels, None);
        let message = objection.message_about(&name);
        let object = format!("{}.{name}", lake.name);
        let Objection { rule, reason, warns, has_failed } = objection;
        if warns {
            verdicts.warnings.push(Warning { on, object, rule, message });
            return Ok(());
        }

        // Record the refusal for the count and the event of the rule.
        let user = self.context.caller.name.clone();
        let by = RefusalCount { rule, has_failed };
        let on = Securable::object(warehouse, on.database, ObjectType::Table, ALL);
        verdicts.refused = Some(Refused { by, on, object, user, reason });
        Err(Refusal::new(Reason::Forbidden, message))
    }
}
