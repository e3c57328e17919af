//! Applies `rule.merge-only` to the creation, change and drop of databases, to the values of
//! guards, and to the expiries that users order.
//!
//! That rule lets a catalog or database change only by the merge of a branch. The other commit
//! rules judge only tables and views, so databases need this check of their own. It runs for each
//! command and each edit, right after the check of privileges.
//!
//! *Switches* are the rule properties of a catalog and its databases. The functions of `merge_only`
//! return the rule's *objection*, if it has one: `to_direct` to any change outside of a merge,
//! `to_restore` to a restore, and `to_loss` to a change that needs no merge but can lose something,
//! which only maintainers and users who may restore can make.

use std::borrow::Cow;

use super::{Change, harmful};
use crate::format::metadata::Summary;
use crate::format::metadata::properties::is_guard;
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, ObjectType, Securable};
use crate::state::command::Action;
use crate::state::keys::{self, WAREHOUSES};
use crate::state::maintenance::model::Order;
use crate::state::maintenance::settings::Settings;
use crate::state::model::{Namespace, Object, Properties, Warehouse};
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
            // Engines try to create their database before each run, and ignore the error that it
            // exists. So the rule judges only a database that is really new.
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
            Action::SetProperties { namespace, set, remove }
                if set.keys().chain(remove).all(|name| is_guard(name)) =>
            {
                self.hear_of_database_guards(*namespace, set, remove)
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

        // The empty properties stand for those of a table, which a database does not have.
        let objection = match self.verdicts.borrow().way() {
            ChangeOrigin::Merge => None,
            ChangeOrigin::Restore => {
                merge_only::to_restore(&self.access(), &switches, on, &Properties::new())
            }
            ChangeOrigin::Direct => merge_only::to_direct(&switches, &Properties::new()),
        };
        self.raise(objection, &lake, on, &dotted(levels, None))
    }

    /// Refuses a harmful change of the guards of a protected database, or warns.
    fn hear_of_database_guards(
        &self,
        id: u64,
        set: &Properties,
        remove: &[String],
    ) -> Result<(), Refusal> {
        let Some(old) = keys::live_namespace(self.store, id) else { return Ok(()) };
        let lake = self.warehouse(old.warehouse)?;
        if self.is_on_branch(&lake) || self.verdicts.borrow().way() == ChangeOrigin::Merge {
            return Ok(());
        }

        let mut new = old.clone();
        new.properties.retain(|name, _| !remove.contains(name));
        new.properties.extend(set.clone());
        let mut changed: Vec<_> = set.keys().chain(remove).map(String::as_str).collect();
        changed.retain(|name| old.properties.get(*name) != new.properties.get(*name));
        let [before, after] = [&old, &new].map(|side| Settings::of(self.store, &lake, side));
        let Some(property) = harmful::property(self.store, [&before, &after], &changed) else {
            return Ok(());
        };

        let on = Securable::database(lake.id, id);
        let switches = Switches::of(self.store, &lake, Some(old.clone()));
        let deed = merge_only::changing(property);
        let objection =
            merge_only::to_loss(&self.access(), &switches, (on, &Properties::new()), &deed);
        self.raise(objection, &lake, on, &dotted(&old.levels, None))
    }

    /// Refuses a commit that changes a guard of a protected table or view harmfully, or warns. This
    /// check is needed because the ordinary check of `rule.merge-only` lets every change of a guard
    /// pass.
    pub(super) fn hear_of_object_guards(
        &self,
        (lake, namespace, object): (&Warehouse, &Namespace, &Object),
        switches: &Switches<'_>,
        [old, new]: [&Properties; 2],
        summary: &Summary,
    ) -> Result<(), Refusal> {
        let names = summary.properties.iter().map(|change| &*change.name);
        let changed: Vec<_> = names.filter(|name| is_guard(name)).collect();
        // `is_exempt` is set for maintenance, and for changes that were judged before.
        let is_direct = {
            let verdicts = self.verdicts.borrow();
            verdicts.way() == ChangeOrigin::Direct && !verdicts.is_exempt
        };
        if changed.is_empty() || !is_direct || merge_only::to_direct(switches, old).is_none() {
            return Ok(());
        }

        let around = Settings::of(self.store, lake, namespace);
        let [before, after] = [old, new].map(|own| around.with(object.id, Cow::Borrowed(own)));
        let Some(property) = harmful::property(self.store, [&before, &after], &changed) else {
            return Ok(());
        };

        let on = object.securable(lake.id);
        let deed = merge_only::changing(property);
        let objection = merge_only::to_loss(&self.access(), switches, (on, old), &deed);
        self.raise(objection, lake, on, &dotted(&namespace.levels, Some(&object.name)))
    }

    /// Applies `rule.merge-only` to an expiry that a user orders. The rule can refuse or warn only
    /// if the order could expire snapshots that scheduled maintenance would keep.
    pub(super) fn hear_of_expiry(
        &self,
        namespace: &Namespace,
        table: &Object,
        order: &Order,
    ) -> Result<(), Refusal> {
        let lake = self.warehouse(namespace.warehouse)?;
        let around = Settings::of(self.store, &lake, namespace);
        let own = around.table(self.store, table.id);
        // The order names no time, and keeps at least as many snapshots as the table's settings do.
        let keeps_as_much =
            order.before_us.is_none() && order.keep.is_none_or(|keep| keep >= own.policy().keep);
        if keeps_as_much && own.is_on(self.store) {
            return Ok(());
        }

        let on = table.securable(lake.id);
        let switches = Switches::of(self.store, &lake, Some(namespace.clone()));
        let deed = "expire snapshots that maintenance would keep";
        let objection = merge_only::to_loss(&self.access(), &switches, (on, own.own()), deed);
        self.raise(objection, &lake, on, &dotted(&namespace.levels, Some(&table.name)))
    }

    /// Turns an objection into a refusal or a warning. `name` is that of `on` within its catalog.
    fn raise(
        &self,
        objection: Option<Objection>,
        lake: &Warehouse,
        on: Securable,
        name: &str,
    ) -> Result<(), Refusal> {
        let Some(objection) = objection else { return Ok(()) };
        let verdicts = &mut *self.verdicts.borrow_mut();
        let message = objection.message_about(name);
        let object = format!("{}.{name}", lake.name);
        // `has_failed` means that the rule gave no verdict.
        let Objection { rule, reason, warns, has_failed } = objection;
        if warns {
            verdicts.warnings.push(Warning { on, object, rule, message });
            return Ok(());
        }

        // Record the refusal for the count and the event of the rule. A refusal for a database is
        // recorded for all tables of that database (`ALL`).
        let user = self.context.caller.name.clone();
        let by = RefusalCount { rule, has_failed };
        let id = if on.object_type == ObjectType::Table { on.object } else { ALL };
        let on = Securable::object(lake.id, on.database, ObjectType::Table, id);
        verdicts.refused = Some(Refused { by, on, object, user, reason });
        Err(Refusal::new(Reason::Forbidden, message))
    }
}
