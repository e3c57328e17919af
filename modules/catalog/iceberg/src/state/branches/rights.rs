//! The privileges of a caller on a branch. They follow from the caller's privileges in the main
//! catalog (the *lake*) today, not from those at the beginning of the branch.
//!
//! The usual checks read grants from the store, so [`Branched`] makes up a grant for each such
//! read. A caller who may write on the branch gets all privileges on each table that the caller may
//! read. These grants are [final](Privileges::FINAL): grants on the database that a table has on
//! the branch do not open the table.
//!
//! The *layer* has the rows that the branch has changed, and `own` reads it. `self.past.present` is
//! the lake today. A `Securable` is an object of privileges, in which the id `ALL` stands for all
//! tables or views of a place.

use quorate_guest::{Context, Indexing, Key};
use quorate_sql::ObjectPrivilege::{
    Alter, CreateDatabase, CreateTable, CreateView, Drop, Select, Usage,
};

use super::Branched;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, Access, Grant, ObjectType, Privileges, Securable};
use crate::shared::keys::{GRANTS_OF, tag};
use crate::state::access_of;
use crate::state::keys::OBJECTS;
use crate::state::moments::HELD;
use crate::state::moments::undo::decoded;

/// The user for whom a branch is read.
pub(super) struct Caller<'a> {
    lake: Access<'a>,
    may_write: bool,
}

impl<'a> Branched<'a> {
    /// Returns the store with the privileges that the caller has on the branch.
    pub fn for_caller(self, context: &'a Context) -> Self {
        let lake = access_of(context, self.past.present);
        Self { caller: Some(Caller { may_write: self.branch.is_open_to(&lake), lake }), ..self }
    }

    /// Checks that the caller may write on the branch.
    pub fn check_open(&self) -> Result<(), Refusal> {
        if self.caller.as_ref().is_some_and(|caller| caller.may_write) {
            return Ok(());
        }
        let message = format!(
            "Access denied; you may only read this branch. Ask {} or an admin for GRANT USAGE ON \
             CATALOG `{}`",
            self.branch.user, self.warehouse.name
        );
        Err(Refusal::new(Reason::Denied, message))
    }

    /// Fails while a merge of several commands is under way, during which the branch must not
    /// change.
    pub fn check_unfrozen(&self) -> Result<(), Refusal> {
        let now_us = self.caller.as_ref().map_or(0, |caller| caller.lake.context.time_us);
        self.branch.check_unfrozen(self.past.present, now_us)
    }

    /// Makes up the grant for a key, if the key names a grant to the caller in this catalog.
    pub(super) fn grant(&self, key: &[u8]) -> Option<Grant> {
        let (on, grantee): (Securable, u64) =
            Key::decode_key(&mut key.strip_prefix(&[tag::GRANTS])?).ok()?;
        let caller = self.caller.as_ref()?;
        if grantee != caller.lake.context.caller.id || on.catalog != self.warehouse.id {
            return None;
        }

        let privileges = self.privileges(caller, on).with(Privileges::FINAL);
        Some(Grant { privileges, ..Grant::default() })
    }

    /// Returns whether an entry in the index of grants by grantee still counts. An entry that the
    /// layer has written does not count once the caller has no privilege left on its object, as
    /// after a `REVOKE` in the lake.
    pub(super) fn is_in_force(&self, indexed: &[u8]) -> bool {
        let own = self.caller.as_ref().zip(self.own(indexed).and(GRANTS_OF.key(indexed)));
        own.is_none_or(|(caller, (on, _))| !self.privileges(caller, on).is_empty())
    }

    /// Returns the privileges that the caller has on an object of the branch.
    fn privileges(&self, Caller { lake, may_write }: &Caller<'_>, on: Securable) -> Privileges {
        let today = self.today(on);
        let mut held = lake.held(today.unwrap_or(on));

        // This table or view was created on the branch. A merge gives it the grants that its name
        // has in the lake, so a rename could open it to the caller. Therefore a caller who may not
        // read it may not alter or drop it either.
        if today.is_none() && on.object != ALL && !held.has(Select) {
            held = held.without([Alter, Drop].into_iter().collect());
        }

        if !may_write {
            return held.iter().filter(|privilege| [Select, Usage].contains(privilege)).collect();
        }

        let gained = match on.object_type {
            ObjectType::Catalog => CreateDatabase.into(),
            ObjectType::Database if lake.sees(on) => {
                [CreateTable, CreateView].into_iter().collect()
            }
            _ if held.has(Select) => on.object_type.privileges(),
            _ => Privileges::default(),
        };

        // The layer's own grants count only for an object that the lake does not know.
        let mut key = vec![tag::GRANTS];
        (on, lake.context.caller.id).encode_key(&mut key);
        let as_creator = if today.is_none() { self.own(&key).flatten() } else { None };
        let as_creator: Grant = as_creator.map(|grant| decoded(&grant)).unwrap_or_default();
        held.with(gained).with(as_creator.privileges)
    }

    /// Returns the object of privileges that a table or view has in the lake today, where it may be
    /// in another database. Returns `None` if `on` is no single table or view, or if the branch has
    /// not inherited it.
    fn today(&self, on: Securable) -> Option<Securable> {
        if on.object == ALL {
            return None;
        }

        let lake = self.past.present;
        let id = on.object;
        // The origin is the record from when the branch began. `HELD` has the last record of an
        // object that the lake has dropped since.
        let origin = self.origin(id)?;
        let held = || HELD.scan_prefix(lake, &id).last().map(|(_, held)| held.object);
        Some(OBJECTS.get(lake, &id).or_else(held).unwrap_or(origin).securable(on.catalog))
    }
}
