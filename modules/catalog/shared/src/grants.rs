//! Privileges on catalogs, databases, tables and views, and the checks of each request.
//!
//! The host knows the users and roles; the catalog knows its objects. A [`Grant`] joins both by
//! number: it gives a user or role privileges on a [`Securable`]. Numbers are never reused. So an
//! object that is created under the name of a dropped one begins without privileges, as in
//! StarRocks. Only Iceberg catalogs give privileges to creators: see `apply/creators.rs` there.
//!
//! # How a request is checked
//!
//! 1. [`Access`] answers for the caller in the [`Context`](quorate_guest::Context): the user and
//!    its active roles. A privilege on all tables of a database is one on each of them, but a
//!    privilege on a database is none on its tables.
//! 2. Commands are checked in `apply`, with the grants at their position in the log. The evaluation
//!    runs the same code on a draft, so a statement that lacks a privilege is not logged. What the
//!    evaluation answers itself, or does before the draft, is checked there.
//! 3. Lists contain only objects on which the caller has a privilege: see [`visible`]. An error
//!    for a name that the client wrote may tell that the object exists, as in StarRocks.
//!
//! [`removal`] forgets the grants on dropped objects. Grants to a dropped user or role stay,
//! without effect. `GRANT` itself names objects of both catalogs, so it is in `route/grants.rs`.

use quorate_guest::{WriteStore, versioned};

use super::keys::GRANTS;

mod access;
mod advice;
mod privileges;
pub mod removal;
mod securable;
#[cfg(test)]
mod tests;
mod visible;

pub use access::{Access, Denied};
pub use advice::{FIXED_ROLES, Namer};
pub use privileges::Privileges;
pub use securable::{ALL, INTERNAL, Names, ObjectType, Securable};
pub use visible::Visible;

/// The privileges of a user or role on a [`Securable`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Grant {
    /// The privileges, at least one.
    pub privileges: Privileges,
    /// The privileges that the owner may grant to others.
    pub grantable: Privileges,
}
versioned!(struct Grant { 1 = { privileges, grantable } });

/// Keeps the privileges on a table or view that moves to another database.
pub fn relocate(store: &mut dyn WriteStore, from: Securable, to: Securable) {
    if from == to {
        return;
    }
    let grants: Vec<_> = GRANTS.scan_prefix(store, &from).collect();
    for ((_, grantee), grant) in grants {
        GRANTS.delete(store, &(from, grantee));
        GRANTS.put(store, &(to, grantee), &grant);
    }
}

/// Gives the privileges on a table or view to another one too, as far as its kind has them.
pub fn copy(store: &mut dyn WriteStore, from: Securable, to: Securable) {
    let fit = |all: Privileges| all.without(all.without(to.object_type.privileges()));
    for ((_, grantee), old) in Vec::from_iter(GRANTS.scan_prefix(store, &from)) {
        let grant = Grant { privileges: fit(old.privileges), grantable: fit(old.grantable) };
        if !grant.privileges.is_empty() {
            GRANTS.put(store, &(to, grantee), &grant);
        }
    }
}
