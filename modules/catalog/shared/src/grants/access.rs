//! The privileges of a caller.

use quorate_guest::roles::{DB_ADMIN, PUBLIC, ROOT_ROLE};
use quorate_guest::{Context, Failure, Key, ReadStore, errors};
use quorate_sql::{ObjectPrivilege, SystemPrivilege};

use super::{ALL, Grant, INTERNAL, ObjectType, Privileges, Securable, advice};
use crate::keys::{GRANTS, GRANTS_OF};

/// The number of the host itself, for which jobs and checks run.
const HOST: u64 = 0;

/// The privileges of a caller, as the state has them.
pub struct Access<'a> {
    /// The state.
    pub store: &'a dyn ReadStore,
    /// The context with the caller.
    pub context: &'a Context,
    is_full: bool,
    /// Names an object in the advice of a refusal.
    pub(super) namer: super::Namer,
}

/// The refusal for a caller who lacks a privilege. It has the text of StarRocks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Denied(pub String);

impl From<Denied> for Failure {
    fn from(Denied(message): Denied) -> Self {
        Failure::of(errors::DENIED, message)
    }
}

impl<'a> Access<'a> {
    /// Returns the access of the caller in the context.
    pub fn new(context: &'a Context, store: &'a dyn ReadStore, namer: super::Namer) -> Self {
        let is_admin = |role: &u64| [ROOT_ROLE, DB_ADMIN].contains(role);
        let is_full = context.caller.id == HOST || context.caller.roles.iter().any(is_admin);
        Self { store, context, is_full, namer }
    }

    /// Returns whether the caller may do everything with all objects. Then no grant is read.
    pub fn is_full(&self) -> bool {
        self.is_full
    }

    /// Returns the time of the context, in microseconds since 1970.
    pub fn time_us(&self) -> u64 {
        self.context.time_us
    }

    /// Returns the numbers of the user and of its active roles.
    pub fn grantees(&self) -> impl Iterator<Item = u64> {
        let caller = &self.context.caller;
        [caller.id].into_iter().chain(caller.roles.iter().copied())
    }

    /// Returns whether the caller has a privilege on an object.
    pub fn may(&self, wanted: ObjectPrivilege, on: Securable) -> bool {
        self.is_full || self.has(on, |granted| granted.privileges.has(wanted))
    }

    /// Returns whether the caller has a privilege on a database as its creator, and by no `GRANT`.
    pub fn may_only_as_creator(&self, wanted: ObjectPrivilege, on: Securable) -> bool {
        let (own, marks) = ((on, self.context.caller.id), Privileges::from(wanted).marks());
        let held = |key| GRANTS.get(self.store, &key).unwrap_or_default().privileges;
        let sets = on.sets();
        let keys = self.grantees().flat_map(|grantee| sets.iter().map(move |on| (*on, grantee)));
        !self.is_full
            && !marks.is_empty()
            && held(own).contains(marks)
            && !keys.filter(|key| *key != own).any(|key| held(key).has(wanted))
    }

    /// Checks that the caller has a privilege on an object. `name` is that of the object.
    ///
    /// # Errors
    /// Fails with the name of the privilege if the caller lacks it.
    pub fn check(&self, wanted: ObjectPrivilege, on: Securable, name: &str) -> Result<(), Denied> {
        match self.may(wanted, on) {
            true => Ok(()),
            false => {
                let denied = self.denied(wanted.keyword(), &on.called(name));
                Err(self.advised(denied, advice::on_object(self, Some(wanted.keyword()), on, name)))
            }
        }
    }

    /// Returns whether the caller may create branches and tags in a catalog.
    pub fn may_branch(&self, catalog: u64) -> bool {
        let on = Securable::catalog(catalog);
        self.may(ObjectPrivilege::Alter, on)
            || self.has(on, |granted| granted.privileges.has(ObjectPrivilege::CreateBranch))
    }

    /// Checks [`may_branch`](Self::may_branch). `name` is that of the catalog.
    ///
    /// # Errors
    /// Fails with the advice to grant the weaker of the two privileges.
    pub fn check_branching(&self, catalog: u64, name: &str) -> Result<(), Denied> {
        if self.may_branch(catalog) {
            return Ok(());
        }
        let on = Securable::catalog(catalog);
        let keyword = ObjectPrivilege::CreateBranch.keyword();
        let denied = self.denied(&format!("{keyword}, ALTER"), &on.called(name));
        Err(self.advised(denied, advice::on_object(self, Some(keyword), on, name)))
    }

    /// Returns whether the caller sees an object: it has any privilege on it or, for a catalog or
    /// database, on something in it. Every user sees the internal catalog.
    pub fn sees(&self, on: Securable) -> bool {
        self.is_full
            || match on.object_type {
                ObjectType::Table | ObjectType::View | ObjectType::Materialized => {
                    self.has(on, |granted| !granted.privileges.is_empty())
                }
                ObjectType::Database => {
                    self.sees_databases(on.catalog) || self.has_in(on.catalog, on.database)
                }
                ObjectType::Catalog => {
                    on.catalog == INTERNAL || self.has_any(&ALL) || self.has_any(&on.catalog)
                }
            }
    }

    /// Checks that the caller [sees](Self::sees) an object.
    ///
    /// # Errors
    /// Fails if it does not.
    pub fn check_seen(&self, on: Securable, name: &str) -> Result<(), Denied> {
        match self.sees(on) {
            true => Ok(()),
            false => {
                let denied = self.denied("ANY", &on.called(name));
                Err(self.advised(denied, advice::on_object(self, None, on, name)))
            }
        }
    }

    /// Returns whether the caller sees all databases of a catalog, because it has a privilege on
    /// all of them or on all tables or views.
    pub fn sees_databases(&self, catalog: u64) -> bool {
        let of_all = |grantee: u64| {
            let mut sets = GRANTS_OF.keys_prefix(self.store, &(grantee, catalog, ALL));
            sets.any(|(on, _)| on.object_type != ObjectType::Catalog)
        };
        self.is_full || self.grantees().any(of_all)
    }

    /// Returns whether the caller has a privilege on one database or on something in it. Privileges
    /// on all databases of the catalog do not count: see [`sees_databases`](Self::sees_databases).
    pub fn has_in(&self, catalog: u64, database: u64) -> bool {
        self.has_any(&(catalog, database))
    }

    /// Checks that the caller may grant privileges on an object, or revoke them.
    ///
    /// # Errors
    /// Fails if it has neither `GRANT` on the system nor all the privileges with the grant option.
    pub fn check_grant(&self, privileges: Privileges, on: Securable) -> Result<(), Denied> {
        let suffices = |Grant { grantable, .. }| match grantable.has(ObjectPrivilege::Alter) {
            true => grantable.with(ObjectPrivilege::CreateBranch.into()).contains(privileges),
            false => grantable.contains(privileges),
        };
        match self.may_system(SystemPrivilege::Grant) || self.has(on, suffices) {
            true => Ok(()),
            false => Err(self.denied(SystemPrivilege::Grant.keyword(), "SYSTEM")),
        }
    }

    /// Returns whether the caller may work on the tasks of maintenance.
    pub fn maintains(&self) -> bool {
        self.is_full
            || self.may_system(SystemPrivilege::Operate)
            || self.may_system(SystemPrivilege::Maintain)
    }

    /// Returns whether the caller has a privilege on the cluster.
    pub fn may_system(&self, wanted: SystemPrivilege) -> bool {
        self.context.may(wanted.keyword())
    }

    /// Checks that the caller has a privilege on the cluster.
    ///
    /// # Errors
    /// Fails with the name of the privilege if the caller lacks it.
    pub fn check_system(&self, wanted: SystemPrivilege) -> Result<(), Denied> {
        match self.may_system(wanted) {
            true => Ok(()),
            false => {
                Err(self
                    .advised(self.denied(wanted.keyword(), "SYSTEM"), advice::on_system(wanted)))
            }
        }
    }

    /// Returns whether the privileges that user and roles have together on an object suffice. A set
    /// must suffice if a part of it does.
    ///
    /// First reads the row with the privileges of the user on the object itself. Only if these do
    /// not suffice, reads the rows of the roles and of all sets that contain the object.
    fn has(&self, on: Securable, suffices: impl Fn(Grant) -> bool) -> bool {
        let own = GRANTS.get(self.store, &(on, self.context.caller.id)).unwrap_or_default();
        suffices(own) || !own.privileges.contains(Privileges::FINAL) && suffices(self.sum(on, own))
    }

    /// Returns the privileges that grants give to user and roles on an object.
    pub fn held(&self, on: Securable) -> Privileges {
        let own = GRANTS.get(self.store, &(on, self.context.caller.id)).unwrap_or_default();
        self.sum(on, own).privileges
    }

    /// Adds the grants of roles and on sets to the user's `own` grant on an object.
    fn sum(&self, on: Securable, own: Grant) -> Grant {
        let sets = on.sets();
        let keys = self.grantees().flat_map(|grantee| sets.iter().map(move |on| (*on, grantee)));
        // The first key is that of `own`.
        let others = GRANTS.get_many(self.store, keys.skip(1)).into_iter().flatten();
        others.fold(own, |all, other| Grant {
            privileges: all.privileges.with(other.privileges),
            grantable: all.grantable.with(other.grantable),
        })
    }

    /// Returns whether user or roles have a grant whose key begins with `place`.
    fn has_any<P: Key + Copy>(&self, place: &P) -> bool {
        let has =
            |grantee: u64| GRANTS_OF.keys_prefix(self.store, &(grantee, *place)).next().is_some();
        self.grantees().any(has)
    }

    /// Returns the refusal for a caller who lacks a privilege on an object, such as `SYSTEM` or
    /// `TABLE orders`.
    fn denied(&self, privilege: &str, object: &str) -> Denied {
        let roles = self.context.caller.roles.iter().filter(|role| **role != PUBLIC);
        let active: Vec<_> = roles.filter_map(|role| self.context.name_of(*role)).collect();
        let names = |roles: &[String]| match roles {
            [] => "NONE".to_owned(),
            roles => format!("[{}]", roles.join(", ")),
        };
        let (active, inactive) = (names(&active), names(&self.context.inactive_roles()));
        Denied(format!(
            "Access denied; you need (at least one of) the {privilege} privilege(s) on {object} \
             for this operation. Please ask the admin to grant permission(s) or try activating \
             existing roles using <set [default] role>. Current role(s): {active}. Inactivated \
             role(s): {inactive}."
        ))
    }
}
