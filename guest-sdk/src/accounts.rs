//! Users, roles and privileges of the cluster, for modules that guard their objects.
//!
//! On a cluster, [`Context`] asks the host. In native tests it asks the accounts of the
//! [`Harness`](crate::testing::Harness).

#[cfg(target_family = "wasm")]
use crate::glue::{accounts, claims};
use crate::machine::Context;

impl Context {
    /// Returns a claim of the verified token with which the [`caller`](Self::caller) has logged in,
    /// if the service names it, as in `#[service(claims = ["email"])]`. A claim that is no string
    /// is returned as JSON, and one that is `null` or `false` as `None`. Only users of identity
    /// providers have claims. A module that has this call needs release 0.7.0.
    pub fn claim(&self, name: &str) -> Option<String> {
        #[cfg(target_family = "wasm")]
        return claims::get(name);
        #[cfg(not(target_family = "wasm"))]
        self.native_accounts.0.as_ref()?.claim(&self.caller, name)
    }

    /// Returns the number of the user `'name'@'host'`. Numbers of users and roles are never reused,
    /// so a module should store them instead of names.
    pub fn find_user(&self, name: &str, host: &str) -> Option<u64> {
        #[cfg(target_family = "wasm")]
        return accounts::find_user(name, host);
        #[cfg(not(target_family = "wasm"))]
        self.native_accounts.0.as_ref()?.find_user(name, host)
    }

    /// Returns the number of a role.
    pub fn find_role(&self, name: &str) -> Option<u64> {
        #[cfg(target_family = "wasm")]
        return accounts::find_role(name);
        #[cfg(not(target_family = "wasm"))]
        self.native_accounts.0.as_ref()?.find_role(name)
    }

    /// Returns `'name'@'host'` for the number of a user, and the name for that of a role. Returns
    /// `None` if the user or role was dropped.
    pub fn name_of(&self, id: u64) -> Option<String> {
        #[cfg(target_family = "wasm")]
        return accounts::name_of(id);
        #[cfg(not(target_family = "wasm"))]
        self.native_accounts.0.as_ref()?.name_of(id)
    }

    /// Returns whether the [`caller`](Self::caller) has a privilege on the cluster. `privilege` is
    /// its name in `GRANT .. ON SYSTEM`, for example `SECURITY`. Nobody has an unknown privilege.
    /// The host itself, which is the caller of jobs, has all others.
    pub fn may(&self, privilege: &str) -> bool {
        #[cfg(target_family = "wasm")]
        return accounts::may(privilege);
        #[cfg(not(target_family = "wasm"))]
        match &self.native_accounts.0 {
            Some(accounts) => accounts.may(&self.caller, privilege),
            None => self.caller == crate::machine::Caller::HOST,
        }
    }

    /// Returns the names of the roles that the [`caller`](Self::caller) has and has not activated.
    /// A refusal should name them, because `SET ROLE` could give the missing privilege.
    pub fn inactive_roles(&self) -> Vec<String> {
        #[cfg(target_family = "wasm")]
        return accounts::inactive_roles();
        #[cfg(not(target_family = "wasm"))]
        match &self.native_accounts.0 {
            Some(accounts) => accounts.inactive_roles(&self.caller),
            None => Vec::new(),
        }
    }
}
