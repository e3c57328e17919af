//! The privileges that each change needs.
//!
//! | change | privilege |
//! |---|---|
//! | create a catalog | `CREATE EXTERNAL CATALOG` on the system |
//! | change or drop a catalog or namespace | `ALTER` or `DROP` on it |
//! | create a namespace | `CREATE DATABASE` on the catalog |
//! | create, register or recover a table or view | `CREATE TABLE` or `CREATE VIEW` on the namespace |
//! | drop a table or view | `DROP` on it |
//! | rename it | `ALTER` on it |
//! | move it to another namespace | as to drop it and to create it there |
//! | commit snapshots | see [`of_snapshot`] |
//! | commit any other change | `ALTER` on the table or view |
//! | choose the folder of a table | see [`delegation::check_folder`] |
//!
//! The catalog cannot read the files of a commit. So it believes the client that a snapshot only
//! appends rows.

use quorate_sql::{ObjectPrivilege, SystemPrivilege};

use super::Change;
use crate::iceberg::command::{Action, Swap, Target};
use crate::iceberg::delegation;
use crate::iceberg::keys::{DROPPED, Levels, NAMESPACE_NAMES, OBJECTS, WAREHOUSES, live_namespace};
use crate::iceberg::metadata::Summary;
use crate::iceberg::model::{Kind, Namespace, Object};
use crate::iceberg::names::dotted;
use crate::iceberg::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, Access, Securable};

/// The maximum number of nested namespaces that a caller without a privilege on all namespaces
/// drops at once. The privileges on each are read.
const NESTED_MAX: usize = 1000;

impl Change<'_> {
    fn access(&self) -> Access<'_> {
        Access::new(self.context, self.store)
    }

    /// Checks that the caller has the privileges for a change. Says nothing about objects that do
    /// not exist, because the change itself fails for them.
    pub(super) fn check_privileges(&self, action: &Action) -> Result<(), Refusal> {
        use ObjectPrivilege::{Alter, CreateDatabase, Drop};
        if self.access().is_full() {
            return Ok(());
        }
        match action {
            Action::CreateWarehouse { .. } => {
                Ok(self.access().check_system(SystemPrivilege::CreateExternalCatalog)?)
            }
            Action::AlterWarehouse { warehouse, .. } => self.on_catalog(Alter, warehouse.id),
            Action::DropWarehouse { warehouse } => self.on_catalog(Drop, warehouse.id),
            Action::CreateNamespace { warehouse, .. } => {
                self.on_catalog(CreateDatabase, *warehouse)
            }
            Action::SetProperties { namespace, .. } => self.on_namespace(Alter, *namespace),
            Action::DropNamespace { namespace } => self.on_namespace(Drop, *namespace),
            Action::Commit(swap) => self.on_swap(swap),
            Action::CommitAll(swaps) | Action::Transaction { swaps, .. } => {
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
                match DROPPED.get(self.store, &key) {
                    Some(dropped) => self.on_namespace(dropped.object.kind.creation(), *namespace),
                    None => Ok(()),
                }
            }
            // The tables and views in a namespace are dropped with it.
            Action::ForceDropWarehouse { warehouse } => self.on_catalog(Drop, warehouse.id),
            Action::ForceDropNamespace { namespace } => self.on_tree(*namespace),
            Action::Refuse(_) => Ok(()),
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
        let (mut parents, mut count) = (vec![id], 0);
        while let Some(parent) = parents.pop() {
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
        use ObjectPrivilege::{Alter, Update};
        let (id, is_replaced) = match &swap.target {
            Target::New { kind, namespace, .. } => {
                self.on_namespace(kind.creation(), *namespace)?;
                return self.on_folder(*kind, *namespace, &swap.location);
            }
            Target::Existing { id, .. } => (id, false),
            Target::Replaced { id, .. } => (id, true),
        };
        let Some(object) = OBJECTS.get(self.store, id) else { return Ok(()) };
        let is_moved = swap.location != object.location;
        let needed = match object.kind {
            Kind::View => vec![Alter],
            Kind::Table if is_replaced => vec![Alter, Update],
            Kind::Table => {
                of_commit(&swap.summary, is_moved || swap.summary.format_version != object.format)
            }
        };
        self.on_object(&needed, &object)?;
        match is_moved {
            true => self.on_folder(object.kind, object.namespace, &swap.location),
            false => Ok(()),
        }
    }

    fn on_folder(&self, kind: Kind, namespace: u64, folder: &str) -> Result<(), Refusal> {
        match self.place(namespace) {
            Ok(place) if kind == Kind::Table => {
                delegation::check_folder(&self.access(), &place, folder)
            }
            _ => Ok(()),
        }
    }
}

/// Returns the privileges for a commit to a table. `is_altered` is true if it changes something
/// that the summary does not compare.
fn of_commit(summary: &Summary, is_altered: bool) -> Vec<ObjectPrivilege> {
    let mut needed: Vec<_> =
        summary.added.iter().map(|snapshot| of_snapshot(&snapshot.operation)).collect();
    if summary.operation == "rollback" {
        needed.push(ObjectPrivilege::Update);
    }
    let is_altered = is_altered
        || summary.columns.is_some()
        || summary.partition.is_some()
        || summary.sort.is_some()
        || !summary.properties.is_empty()
        || !summary.removed.is_empty();
    if is_altered || needed.is_empty() {
        needed.push(ObjectPrivilege::Alter);
    }
    needed.sort_by_key(|privilege| *privilege as u32);
    needed.dedup();
    needed
}

/// Returns the privilege for a new snapshot. The client says by which operation it made it:
/// `append`, `delete`, `replace` (the same rows in other files), or `overwrite`, which engines
/// write for `UPDATE`, `MERGE` and `INSERT OVERWRITE`.
fn of_snapshot(operation: &str) -> ObjectPrivilege {
    match operation {
        "append" | "replace" => ObjectPrivilege::Insert,
        "delete" => ObjectPrivilege::Delete,
        _ => ObjectPrivilege::Update,
    }
}
