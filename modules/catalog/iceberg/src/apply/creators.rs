//! Gives users the privileges on the databases, tables and views that they create.
//!
//! The privileges are plain grants, without the grant option. They must never open data that
//! existed before:
//!
//! - Registering, renaming, recovering and restoring give nothing.
//! - The creator of a database gets nothing on its tables, which may come from elsewhere. The
//!   creator can neither drop these with the database, nor expose them to maintenance.
//! - A table in a folder that has files gives nothing, and cannot get such a folder later.
//!
//! Each commit of a client passes through `commit_for_caller` here, and each new database through
//! `grant_database`. A *folder* is a location in the warehouse.
//!
//! `OWNERS` has the folders of each table and view. A *swap* points a table or view at a new
//! metadata file.

use quorate_sql::ObjectPrivilege;

use super::Change;
use crate::format::maintenance::SWITCH;
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, Grant, ObjectType, Privileges, Securable};
use crate::shared::keys::GRANTS;
use crate::state::command::{Action, Swap, Target};
use crate::state::creators::{PROPERTY, is_entitled, occupied_folder};
use crate::state::holds::Observed;
use crate::state::keys::{self, OBJECT_NAMES, OWNERS};
use crate::state::maintenance::settings::{check_database, is_registered};
use crate::state::model::{Kind, Namespace, Object, Place, Warehouse};

/// The maximum number of tables and views whose privileges are read for one drop of a database.
const CHECKED_MAX: usize = 1000;

/// Returns the facts for a rehearsal, which runs before the host has looked into new folders. The
/// rehearsal assumes that the folders are empty. The logged command carries what the host has
/// really found, and so makes the final decision.
pub(super) fn presumed(action: &Action) -> Observed {
    let swaps = match action {
        Action::Commit(swap) => std::slice::from_ref(&**swap),
        Action::Transaction { swaps, .. } => swaps,
        _ => &[],
    };
    let mut seen = Observed::default();
    for swap in swaps {
        let paths = swap.summary.effects.iter().flat_map(|effects| &effects.paths);
        seen.empty.extend(paths.map(|path| &path.url).chain([&swap.location]).cloned());
    }
    seen
}

/// Returns the privileges that an object of an Iceberg catalog can have.
fn all_privileges(on: Securable) -> Privileges {
    let internal = ObjectPrivilege::CreateMaterializedView;
    on.object_type.privileges().without(internal.into())
}

impl Change<'_> {
    /// Gives the caller the privileges on a new database.
    pub(super) fn grant_database(&mut self, namespace: &Namespace) -> Result<(), Refusal> {
        let on = Securable::database(namespace.warehouse, namespace.id);
        // `is_entitled`: the catalog has `creator-privileges` on, and the caller has an account
        // here.
        if self.is_plain_request()
            && is_entitled(&self.access(), &self.warehouse(on.catalog)?)
            && !self.has_all(on)
        {
            self.grant_all(on);
        }
        Ok(())
    }

    /// Checks that the creator of a database may drop each table and view in the database.
    /// `checked` counts these for the whole statement.
    pub(super) fn check_content(&self, id: u64, checked: &mut usize) -> Result<(), Refusal> {
        use ObjectPrivilege::Drop;
        let (access, Place { warehouse, namespace }) = (self.access(), self.place(id)?);
        let may_drop = |kind: Kind, object| {
            access.may(Drop, Securable::object(warehouse.id, id, kind, object))
        };
        if !access.may_only_as_creator(Drop, Securable::database(warehouse.id, id))
            || may_drop(Kind::Table, ALL) && may_drop(Kind::View, ALL)
        {
            return Ok(());
        }

        for (_, entry) in OBJECT_NAMES.scan_prefix(self.store, &id) {
            *checked += 1;
            let what = match may_drop(entry.kind, entry.id) {
                false => "tables or views of others".to_owned(),
                true if *checked > CHECKED_MAX => format!("over {CHECKED_MAX} tables and views"),
                true => continue,
            };
            let message = format!(
                "Access denied; as the creator of {}, you cannot drop {what} with the database. \
                 Have them dropped first, or ask an admin for GRANT DROP on the database",
                dotted(&namespace.levels, None)
            );
            return Err(Refusal::new(Reason::Denied, message));
        }
        Ok(())
    }

    /// Checks the properties that the creator of a database removes. The settings of the catalog
    /// take their place, and may delete what an admin wanted to keep.
    pub(super) fn check_removed(
        &self,
        warehouse: &Warehouse,
        id: u64,
        names: &[&str],
    ) -> Result<(), Refusal> {
        let access = self.access();
        let on = Securable::database(warehouse.id, id);
        if !access.may_only_as_creator(ObjectPrivilege::Alter, on) {
            return Ok(());
        }
        // Check each removal as if the property were set. `SWITCH` is `maintenance`, whose
        // inherited value may be `on`.
        let inherited = |name: &str| (name.into(), if name == SWITCH { "on" } else { "" }.into());
        check_database(&access, warehouse, &names.iter().copied().map(inherited).collect())
    }

    /// Works as [`commit`](Self::commit), for the request of a client. The creator of a new table
    /// or view also gets its privileges.
    pub(super) fn commit_for_caller(&mut self, swap: Swap) -> Result<Object, Refusal> {
        // A new name may bring a dropped table back, if the swap registers that table's file.
        let known = match swap.target {
            Target::New { .. } => self.returning(&swap).map(|(_, dropped)| dropped.object.id),
            Target::Existing { id, .. } | Target::Replaced { id, .. } => Some(id),
        };

        match known {
            Some(id) if self.is_plain_request() => self.commit_guarded(id, swap),
            Some(_) => self.commit(swap),
            None => {
                // A registered table has data that existed before, so it gives no privileges.
                let grants = self.is_plain_request() && !is_registered(&swap.summary);
                let object = self.commit(swap)?;
                // Let the rules compare it with a table of the same name that was dropped lately.
                self.hear_of_namesake(&object)?;
                if grants {
                    self.grant_object(&object)?;
                }
                Ok(object)
            }
        }
    }

    /// Gives the caller the privileges on a new table or view, unless its folders may have files of
    /// others.
    fn grant_object(&mut self, object: &Object) -> Result<(), Refusal> {
        let Place { warehouse, namespace } = self.place(object.namespace)?;
        let on = object.securable(warehouse.id);

        // A caller who has all privileges already, such as by a grant on all tables of the
        // database, gets no grant on this table. Such a grant would outlast a `REVOKE` of the wider
        // one.
        if !is_entitled(&self.access(), &warehouse) || self.has_all(on) {
            return Ok(());
        }

        // A script may drop its table and create it again in the same folder. If the caller had all
        // privileges on the dropped table, its files do not count as files of others.
        let before = keys::last_dropped(self.store, warehouse.id, &namespace.levels, &object.name)
            .filter(|dropped| self.has_all(dropped.object.securable(warehouse.id)))
            .filter(|dropped| dropped.object.kind == object.kind)
            .and_then(|dropped| OWNERS.get(self.store, &dropped.object.id));
        match occupied_folder(self.store, object.id, before.as_ref(), false) {
            None => self.grant_all(on),
            Some(url) => self.notes.push(format!(
                "You get no privileges on {}, because {url} may have files of others. Ask an admin \
                 for a GRANT",
                object.name
            )),
        }
        Ok(())
    }

    /// Commits to a table or view, unless the caller would reach files of others through it. This
    /// check also runs while the catalog has `creator-privileges = false`, because earlier creators
    /// keep their grants.
    fn commit_guarded(&mut self, id: u64, swap: Swap) -> Result<Object, Refusal> {
        let before = OWNERS.get(self.store, &id);
        let is_registered = is_registered(&swap.summary);
        let object = self.commit(swap)?;

        if before.is_none() || before == OWNERS.get(self.store, &id) {
            return Ok(object);
        }

        let Place { warehouse, namespace } = self.place(object.namespace)?;
        // `PROPERTY` is `creator-privileges`. `uses_tables` means `SELECT` and `INSERT` on all
        // tables.
        if warehouse.properties.contains_key(PROPERTY)
            && !self.uses_tables(warehouse.id, namespace.id)
            && let Some(url) = occupied_folder(self.store, id, before.as_ref(), is_registered)
        {
            let message = format!(
                "Access denied; only users with SELECT and INSERT on all tables of the database \
                 can choose the location {url}, because it may have files of others. Choose an \
                 empty location"
            );
            return Err(Refusal::new(Reason::Denied, message));
        }
        Ok(object)
    }

    /// Returns false for a change by an administrator, and for a part of a restore.
    fn is_plain_request(&self) -> bool {
        !self.access().is_full() && !self.verdicts.borrow().is_restore
    }

    fn has_all(&self, on: Securable) -> bool {
        all_privileges(on).iter().all(|privilege| self.access().may(privilege, on))
    }

    fn grant_all(&mut self, on: Securable) {
        // The *marks* say that the user has these privileges only as the creator, so they do not
        // reach the tables of others.
        let privileges = match on.object_type {
            ObjectType::Database => all_privileges(on).with(all_privileges(on).marks()),
            _ => all_privileges(on),
        };
        let grant = Grant { privileges, ..Grant::default() };
        GRANTS.put(self.store, &(on, self.context.caller.id), &grant);
    }
}
