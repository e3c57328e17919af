//! `GRANT` and `REVOKE` of privileges on objects of any catalog.
//!
//! [`names`] finds the objects, and [`relation`] is the source of `SHOW GRANTS`. The meaning of
//! privileges is in [`crate::shared::grants`].

use catalog_iceberg::apply::publication::gate;
use catalog_iceberg::state::rules::inherited_bindings::is_in_succession;
use catalog_iceberg::state::{branches, keys};
use quorate_guest::{Context, Evaluation, Failure, Reply, WriteStore, codec, errors};
use quorate_sql::{Account, GrantObject, Grantee, ObjectPrivilege, PlaceGrant, SystemPrivilege};

use super::batch::Batch;
use super::{Command, views};
use crate::shared::grants::{
    ALL, Access, FIXED_ROLES, Grant, INTERNAL, ObjectType, Privileges, Securable,
};
use crate::shared::keys::GRANTS;
use crate::shared::refusal;
use crate::shared::sql::Scope;

mod names;

pub use names::namer;
pub mod relation;

/// The maximum number of objects in one statement. All other commands wait while it is applied.
const OBJECTS_MAX: usize = 1000;
/// The maximum number of users and roles with privileges of their own on one table or view. So a
/// table can move to another database in one command: see
/// [`relocate`](crate::shared::grants::relocate).
const GRANTEES_MAX: usize = 1000;
/// The maximum number of dropped tables and views that one `REVOKE` visits.
const NAMESAKES_MAX: usize = OBJECTS_MAX;
/// The warning about a privilege on information_schema.
const PUBLIC: &str = "Nothing was changed: every user may read information_schema, and sees there \
                      the objects on which it has a privilege";

/// A change of privileges.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// True for `REVOKE`.
    pub revoke: bool,
    /// The privileges, at least one.
    pub privileges: Privileges,
    /// `WITH GRANT OPTION`.
    pub grantable: bool,
    /// The number of the user or role.
    pub grantee: u64,
    /// The objects, with the names that they had when the statement was evaluated.
    pub objects: Vec<(Securable, String)>,
}
codec!(struct Change { revoke, privileges, grantable, grantee, objects });

/// Evaluates a `GRANT` or `REVOKE`.
///
/// # Errors
/// Fails if a name does not exist, or if the caller may not grant the privileges.
pub fn evaluate(scope: &Scope<'_>, statement: GrantObject) -> Result<Evaluation<Command>, Failure> {
    evaluate_in(scope, None, statement)
}

/// Evaluates the parts of a statement with `READER`, `WRITER` or `IN CATALOG`.
///
/// # Errors
/// Fails if one part does.
pub fn evaluate_all(scope: &Scope<'_>, statement: &PlaceGrant) -> Result<Batch, Failure> {
    let parts = statement.parts();
    if parts.len() > OBJECTS_MAX {
        let message = format!("the statement stands for more than {OBJECTS_MAX} grants: split it");
        return Err(refusal::invalid(message));
    }
    let mut batch = Batch::default();
    for (catalog, grant) in parts {
        match evaluate_in(scope, catalog.as_ref(), grant)? {
            Evaluation::Command(command) => batch.commands.push(command),
            _ => batch.warnings = vec![PUBLIC.to_owned()],
        }
    }
    Ok(batch)
}

fn evaluate_in(
    scope: &Scope<'_>,
    catalog: Option<&String>,
    statement: GrantObject,
) -> Result<Evaluation<Command>, Failure> {
    let scope = &scope.without_alias();
    let GrantObject { revoke, privileges, mut objects, grantee, grantable } = statement;
    let access = scope.access();
    if names::remove_public(scope, &mut objects, &privileges)? {
        access.check_system(SystemPrivilege::Grant)?;
        find(scope.context, &grantee)?;
        let reply = Reply::done().with_warning(errors::UNSUPPORTED.number, PUBLIC);
        return Ok(Evaluation::Reply(reply));
    }
    let objects = names::objects(scope, catalog, &objects)?;
    if objects.len() > OBJECTS_MAX {
        let message = format!("one statement can name at most {OBJECTS_MAX} objects");
        return Err(refusal::invalid(message));
    }
    let Some((on, _)) = objects.first() else {
        return Err(refusal::invalid("the statement names no object"));
    };
    let may_grant = |wanted| objects.iter().try_for_each(|(on, _)| access.check_grant(wanted, *on));
    let materialized = Privileges::from(ObjectPrivilege::CreateMaterializedView);
    let is_external = !revoke && objects.iter().any(|(on, _)| on.catalog != INTERNAL);
    // The parser accepts only privileges that exist for this type.
    let is_all = privileges.is_empty();
    let mut privileges: Privileges = match is_all {
        // Who got `ALL` with the grant option before this privilege existed can still pass it on.
        true if is_external || may_grant(materialized).is_err() => {
            on.object_type.privileges().without(materialized)
        }
        true => on.object_type.privileges(),
        false => privileges.into_iter().collect(),
    };
    // `GRANT ALL` need not give this privilege, because `ALTER` allows more.
    if is_all && revoke && on.object_type == ObjectType::Catalog {
        privileges = privileges.with(ObjectPrivilege::CreateBranch.into());
    }
    if is_external
        && (privileges.contains(materialized) || on.object_type == ObjectType::Materialized)
    {
        return Err(views::not_external());
    }
    let is_branch = |(_, name): &(Securable, String)| branches::named(scope.store, name).is_some();
    if !revoke
        && on.object_type == ObjectType::Catalog
        && privileges != ObjectPrivilege::Usage.into()
        && objects.iter().any(is_branch)
    {
        return Err(refusal::invalid("A branch has only the privilege USAGE. Grant that one"));
    }
    // Only those who may grant learn which users and roles exist.
    may_grant(privileges)?;
    let grantee = find(scope.context, &grantee)?;
    let change = Change { revoke, privileges, grantable, grantee, objects };
    Ok(Evaluation::Command(change.into()))
}

/// Returns the number of a user or role that can get privileges.
fn find(context: &Context, grantee: &Grantee) -> Result<u64, Failure> {
    let found = match grantee {
        Grantee::User(Account { name, host }) => context
            .find_user(name, host)
            .ok_or_else(|| format!("cannot find user '{name}'@'{host}'!")),
        Grantee::Role(name) => match context.find_role(name) {
            Some(role) if FIXED_ROLES.contains(&role) => {
                Err(format!("role {name} is not mutable!"))
            }
            Some(role) => Ok(role),
            None => Err(format!("Can not grant/revoke to role: cannot find role {name}!")),
        },
    };
    found.map_err(refusal::invalid)
}

/// Applies a change, to all objects or to none.
///
/// # Errors
/// Fails if the grantee or an object was dropped since the evaluation, or if the caller may not
/// grant the privileges.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    change: &Change,
) -> Result<Reply, Failure> {
    if context.name_of(change.grantee).is_none() {
        return Err(refusal::no_grantee());
    }
    let access = Access::new(context, store, namer);
    for (on, name) in &change.objects {
        if names::of(access.store, *on).is_none() {
            return Err(refusal::stale(name));
        }
        access.check_grant(change.privileges, *on)?;
    }
    let (namesakes, reply) = change.namesakes(&access);
    for (on, name) in change.objects.iter().chain(&namesakes) {
        change.set(context, store, *on, name)?;
    }
    Ok(reply)
}

impl Change {
    /// Returns the dropped tables and views that a `REVOKE` also concerns, and the answer. A merge
    /// replaces a table, and moments, branches and a restore still lead to the earlier one.
    /// Without a merge, tables of the same name are unrelated.
    fn namesakes(&self, access: &Access<'_>) -> (Vec<(Securable, String)>, Reply) {
        let (mut found, mut reply) = (Vec::new(), Reply::done());
        let is_merged = |on: &Securable| {
            on.catalog != INTERNAL && on.object != ALL && is_in_succession(access.store, on.object)
        };
        let is_revoked = |on: &Securable| {
            GRANTS.contains(access.store, &(*on, self.grantee))
                && is_merged(on)
                && access.check_grant(self.privileges, *on).is_ok()
        };
        for (on, name) in self.objects.iter().filter(|(on, _)| self.revoke && is_merged(on)) {
            let share = (NAMESAKES_MAX / self.objects.len()) as u32;
            let (dropped, is_cut) =
                keys::dropped_namesakes(access.store, on.object, share).unwrap_or_default();
            let (count, dropped) =
                (dropped.len(), dropped.iter().map(|it| it.securable(on.catalog)));
            found.extend(dropped.clone().filter(is_revoked).map(|it| (it, name.clone())));
            if is_cut && dropped.rev().take(1).any(|oldest| is_revoked(&oldest)) {
                let text = format!(
                    "Only the last {count} dropped tables named '{name}' have lost the privileges. \
                     Name fewer tables in one statement, or keep fewer points in time"
                );
                reply = reply.with_warning(errors::TOO_LARGE.number, text);
            }
        }
        (found, reply)
    }

    fn set(
        &self,
        context: &Context,
        store: &mut dyn WriteStore,
        on: Securable,
        name: &str,
    ) -> Result<(), Failure> {
        let key = (on, self.grantee);
        let old = GRANTS.get(store, &key);
        let Grant { privileges, grantable } = old.unwrap_or_default();
        let privileges = privileges.without(self.privileges.marks());
        let new = match self.revoke {
            true => Grant {
                privileges: privileges.without(self.privileges),
                grantable: grantable.without(self.privileges),
            },
            false => Grant {
                privileges: privileges.with(self.privileges),
                grantable: match self.grantable {
                    true => grantable.with(self.privileges),
                    false => grantable,
                },
            },
        };
        if new == old.unwrap_or_default() {
            return Ok(());
        }
        gate::granted(context, store, on, self.revoke.then_some(self.grantee))?;
        if new.privileges.is_empty() {
            catalog_iceberg::state::merge::keys::revoked(context, store, on);
            GRANTS.delete(store, &key);
            return Ok(());
        }
        if old.is_none() && on.object != ALL {
            let others = GRANTS.scan_prefix(store, &on).take(GRANTEES_MAX).count();
            if others == GRANTEES_MAX {
                let message = format!(
                    "{GRANTEES_MAX} users and roles have privileges on '{name}', more are not \
                     possible: grant them to a role, and the role to the users"
                );
                return Err(refusal::invalid(message));
            }
        }
        GRANTS.put(store, &key, &new);
        Ok(())
    }
}
