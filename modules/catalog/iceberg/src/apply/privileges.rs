//! The privileges that each change needs.
//!
//! | change | privilege |
//! |---|---|
//! | create a catalog | `CREATE EXTERNAL CATALOG` on the system; for a folder on a disk also `FILE` |
//! | change or drop a catalog or namespace | `ALTER` or `DROP` on it |
//! | create or drop a tag | see [`ref_privileges`](super::ref_privileges) |
//! | erase a table from the history | the role `root` or `db_admin` |
//! | create a namespace | `CREATE DATABASE` on the catalog |
//! | create, register or recover a table or view | `CREATE TABLE` or `CREATE VIEW` on the namespace |
//! | recover it in another namespace, also one with the same name | `SELECT` on it, too |
//! | drop a table or view | `DROP` on it |
//! | rename it | `ALTER` on it |
//! | move it to another namespace | as to drop it and to create it there |
//! | commit to a table | see [`Need`] |
//! | commit to a view | `ALTER` on it |
//! | restore | as for each of its changes |
//! | maintenance | see [`maintenance`](super::maintenance) |
//! | choose a folder | see [`folders`](super::folders) |
//! | bind a commit rule, or change its binding | `ALTER` on its catalog, namespace or table |
//! | make an exception from a commit rule | `ALTER` where the rule was set |

use quorate_sql::{ObjectPrivilege, SystemPrivilege};

use super::Change;
use crate::format::metadata::{Need, Summary};
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, Securable};
use crate::state::command::{Action, Swap, Target};
use crate::state::keys::{DROPPED, Levels, NAMESPACE_NAMES, OBJECTS, WAREHOUSES, live_namespace};
use crate::state::model::{Namespace, Object};

/// The maximum number of nested namespaces that a caller without a privilege on all namespaces
/// drops at once. The privileges on each are read.
const NESTED_MAX: usize = 1000;

impl Change<'_> {
    /// Checks that the caller has the privileges for a change. Says nothing about objects that do
    /// not exist, because the change itself fails for them.
    pub(super) fn check_privileges(&self, action: &Action) -> Result<(), Refusal> {
        use ObjectPrivilege::{Alter, CreateDatabase, Drop};
        if self.access().is_full() {
            return Ok(());
        }
        match action {
            Action::CreateWarehouse { location, .. } => {
                self.access().check_system(SystemPrivilege::CreateExternalCatalog)?;
                if location.starts_with("file:") {
                    self.access().check_system(SystemPrivilege::File)?;
                }
                Ok(())
            }
            Action::AlterWarehouse { warehouse, .. } | Action::AmendWarehouse { warehouse, .. } => {
                self.on_catalog(Alter, warehouse.id)
            }
            Action::DropWarehouse { warehouse } => self.on_catalog(Drop, warehouse.id),
            Action::CreateNamespace { warehouse, .. } => {
                self.on_catalog(CreateDatabase, *warehouse)
            }
            Action::SetProperties { namespace, .. } => self.on_namespace(Alter, *namespace),
            Action::DropNamespace { namespace } => self.on_namespace(Drop, *namespace),
            Action::Commit(swap) | Action::Stage { swap, .. } => self.on_swap(swap),
            Action::Transaction { swaps, .. } => {
                swaps.iter().try_for_each(|swap| self.on_swap(swap))
            }
            Action::Rename { object, namespace, .. } => match OBJECTS.get(self.store, &object.id) {
                Some(found) if found.namespace != *namespace => {
                    self.on_object(&[Drop], &found)?;
                    self.on_namespace(found.kind.creation(), *namespace)
                }
                Some(found) => self.on_object(&[Alter], &found),
                None => Ok(()),
            },
            Action::Drop { object, .. } => match OBJECTS.get(self.store, &object.id) {
                Some(found) => self.on_object(&[Drop], &found),
                None => Ok(()),
            },
            Action::Recover { id, warehouse, from: (levels, name), to: (namespace, _) } => {
                let key = (*warehouse, Levels(levels.clone()), name.clone(), *id);
                let Some(dropped) = DROPPED.get(self.store, &key) else { return Ok(()) };
                self.on_namespace(dropped.object.kind.creation(), *namespace)?;
                // Another namespace may have other users, even if it has the old name. The recovery
                // would show them the data, so the caller must be able to read it.
                if dropped.object.namespace != *namespace {
                    let on = dropped.object.securable(*warehouse);
                    self.access().check(ObjectPrivilege::Select, on, name)?;
                }
                Ok(())
            }
            // The tables and views in a namespace are dropped with it.
            Action::ForceDropWarehouse { warehouse } => self.on_catalog(Drop, warehouse.id),
            Action::ForceDropNamespace { namespace } => self.on_tree(*namespace),
            Action::CreateTag { warehouse, name, .. } => self.check_new_tag(*warehouse, name),
            Action::DropTag { warehouse, name } => self.check_own_tag(*warehouse, name),
            Action::Erase { .. } => {
                let message = "Access denied; you need the role root or db_admin to erase a table";
                Err(Refusal::new(Reason::Denied, message))
            }
            // Only a writer of the table gets this far.
            Action::CountConflict { .. } => Ok(()),
            // These check each of their changes.
            Action::Restore(_)
            | Action::Undo { .. }
            | Action::UndoCommand { .. }
            | Action::Maintain(_)
            | Action::Bind { .. }
            | Action::Refuse(_) => Ok(()),
        }
    }

    fn on_catalog(&self, needed: ObjectPrivilege, id: u64) -> Result<(), Refusal> {
        let Some(warehouse) = WAREHOUSES.get(self.store, &id) else { return Ok(()) };
        Ok(self.access().check(needed, Securable::catalog(id), &warehouse.name)?)
    }

    fn on_namespace(&self, needed: ObjectPrivilege, id: u64) -> Result<(), Refusal> {
        let Some(namespace) = live_namespace(self.store, id) else { return Ok(()) };
        let on = Securable::database(namespace.warehouse, id);
        Ok(self.access().check(needed, on, &dotted(&namespace.levels, None))?)
    }

    /// Checks that the caller may drop a namespace and all that are nested in it.
    fn on_tree(&self, id: u64) -> Result<(), Refusal> {
        use ObjectPrivilege::Drop;
        self.on_namespace(Drop, id)?;
        let Some(Namespace { warehouse, .. }) = live_namespace(self.store, id) else {
            return Ok(());
        };
        if self.access().may(Drop, Securable::database(warehouse, ALL)) {
            return Ok(());
        }
        let (mut parents, mut count, mut checked) = (vec![id], 0, 0);
        while let Some(parent) = parents.pop() {
            self.check_content(parent, &mut checked)?;
            for (_, child) in NAMESPACE_NAMES.scan_prefix(self.store, &(warehouse, parent)) {
                if count == NESTED_MAX {
                    let message = format!(
                        "Access denied; to drop a database with more than {NESTED_MAX} nested \
                         ones, you need the DROP privilege on all databases of the catalog"
                    );
                    return Err(Refusal::new(Reason::Denied, message));
                }
                count += 1;
                self.on_namespace(Drop, child)?;
                parents.push(child);
            }
        }
        Ok(())
    }

    fn on_object(&self, needed: &[ObjectPrivilege], object: &Object) -> Result<(), Refusal> {
        let Some(namespace) = live_namespace(self.store, object.namespace) else { return Ok(()) };
        let (access, on) = (self.access(), object.securable(namespace.warehouse));
        for needed in needed {
            access.check(*needed, on, &object.name)?;
        }
        Ok(())
    }

    fn on_swap(&self, swap: &Swap) -> Result<(), Refusal> {
        let (id, is_replaced) = match &swap.target {
            Target::New { kind, namespace, .. } => {
                return self.on_namespace(kind.creation(), *namespace);
            }
            Target::Existing { id, .. } => (id, false),
            Target::Replaced { id, .. } => (id, true),
        };
        let Some(object) = OBJECTS.get(self.store, id) else { return Ok(()) };
        let Some(namespace) = live_namespace(self.store, object.namespace) else { return Ok(()) };
        let needs = match &swap.summary.effects {
            _ if is_replaced => Need::of_replacement(object.kind).to_vec(),
            Some(effects) => effects.needs.clone(),
            None => of_summary(&swap.summary),
        };
        Need::check(&needs, &self.access(), object.securable(namespace.warehouse), &object.name)
            .map_err(Refusal::from)
    }
}

/// Derives the privileges that a commit needs from its operation. Commands that version 1.0.0 of
/// the catalog has logged do not list these privileges, and `CHECK MODULE` runs such commands
/// again.
fn of_summary(summary: &Summary) -> Vec<Need> {
    match summary.added.last().map_or(summary.operation.as_str(), |last| &last.operation) {
        _ if !summary.dialects.is_empty() => vec![Need::Alter],
        "append" | "replace" => vec![Need::Insert],
        "delete" => vec![Need::Delete],
        "alter" | "expire" => vec![Need::Alter],
        _ => vec![Need::Update],
    }
}
