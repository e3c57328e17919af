//! Decides for which users a program may act, such as a query engine that many people share.

use quorate_wire::roles::actor;

use super::{ALL_USERS, Accounts, ROOT_USER};
use crate::types::Caller;

impl Accounts {
    /// Returns whether the caller was granted `IMPERSONATE` on anybody. The role `root` does not
    /// count as such a grant.
    pub fn acts_for_others(&self, caller: &Caller) -> bool {
        !self.impersonated_by(caller).is_empty()
    }

    /// Returns whether the caller may act for a user whom it only names. No grant covers a user
    /// with the role `root` or `cluster_admin`.
    pub fn may_act_for(&self, caller: &Caller, user: u64) -> bool {
        self.users.contains_key(&user)
            && user != ROOT_USER
            && !self.is_protected(user)
            && self.impersonated_by(caller).iter().any(|id| [user, ALL_USERS].contains(id))
    }

    /// Returns the names of the login that acts for the caller, and of the caller. Returns none if
    /// the caller acts for itself.
    pub fn acting(&self, caller: &Caller) -> Vec<String> {
        let actor = actor(&caller.roles).and_then(|id| self.users.get(&id));
        actor.map_or_else(Vec::new, |actor| vec![actor.name.name.clone(), caller.name.clone()])
    }

    fn impersonated_by(&self, caller: &Caller) -> Vec<u64> {
        let Some(roles) = self.held_roles(caller) else { return Vec::new() };
        let own = self.users.get(&caller.id).map(|user| &user.granted);
        let of_roles = roles.iter().filter_map(|role| Some(&self.roles.get(role)?.granted));
        own.into_iter().chain(of_roles).flat_map(|all| all.impersonates.iter().copied()).collect()
    }
}
