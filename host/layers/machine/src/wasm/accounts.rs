//! The users and roles that a module can ask for. This layer does not know how the state holds
//! them, so the caller of a module passes a lookup with the context.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use quorate_wire::roles::ROOT_ROLE;

use crate::types::Caller;

/// Finds users, roles and privileges in the state that a call of a module sees.
///
/// Replicated calls depend on the answers, so these must come from the log alone. A module pays the
/// same fuel for each answer, so no function may take time in proportion to the number of accounts.
pub trait AccountLookup: Send + Sync {
    /// Returns the number of the user `'name'@'host'`.
    fn find_user(&self, name: &str, host: &str) -> Option<u64>;

    /// Returns the number of a role.
    fn find_role(&self, name: &str) -> Option<u64>;

    /// Returns `'name'@'host'` of a user, or the name of a role.
    fn name_of(&self, id: u64) -> Option<String>;

    /// Returns whether the caller has a privilege on the cluster, which is named as in StarRocks'
    /// `GRANT .. ON SYSTEM`, in any case. Nobody has an unknown privilege.
    fn may(&self, caller: &Caller, privilege: &str) -> bool;

    /// Returns the names of the roles that the caller's user has and that are not active.
    fn inactive_roles(&self, caller: &Caller) -> Vec<String>;
}

/// The accounts in the context of a call. The default has none, as for a module that is only being
/// described.
#[derive(Clone)]
pub struct CallAccounts(Arc<dyn AccountLookup>);

impl CallAccounts {
    /// Shares the accounts of a state.
    pub fn new<A: AccountLookup + 'static>(accounts: &Arc<A>) -> Self {
        let accounts: Arc<A> = Arc::clone(accounts);
        Self(accounts)
    }
}

impl Default for CallAccounts {
    fn default() -> Self {
        Self(Arc::new(NoAccounts))
    }
}

impl Deref for CallAccounts {
    type Target = dyn AccountLookup;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl fmt::Debug for CallAccounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CallAccounts")
    }
}

/// No users and roles. The host itself and the role `root` still have every privilege.
struct NoAccounts;

impl AccountLookup for NoAccounts {
    fn find_user(&self, _: &str, _: &str) -> Option<u64> {
        None
    }

    fn find_role(&self, _: &str) -> Option<u64> {
        None
    }

    fn name_of(&self, _: u64) -> Option<String> {
        None
    }

    fn may(&self, caller: &Caller, _: &str) -> bool {
        *caller == Caller::HOST || caller.roles.contains(&ROOT_ROLE)
    }

    fn inactive_roles(&self, _: &Caller) -> Vec<String> {
        Vec::new()
    }
}
