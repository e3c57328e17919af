//! Finds the users and roles through which a small privilege would become a greater one.

use std::collections::BTreeSet;

use quorate_sql::SystemPrivilege;

use super::{Accounts, CLUSTER_ADMIN, ROOT_ROLE, system_bits};
use crate::types::{Feature, Granted};

impl Accounts {
    /// Returns whether a user has the role `root` or `cluster_admin`, or can get it. Only `root`
    /// may log in as such a user or change its password, because a user administrator could
    /// otherwise get every privilege.
    pub(in crate::state_machine) fn is_protected(&self, user: u64) -> bool {
        self.users.get(&user).is_some_and(|user| self.leads_to_power(&user.granted))
    }

    /// Returns whether the holder of these roles would be [protected](Self::is_protected).
    pub(in crate::state_machine) fn give_power(&self, roles: &[u64]) -> bool {
        self.leads_to_power(&Granted { roles: roles.to_vec(), ..Granted::default() })
    }

    /// Returns whether a user has a privilege on the cluster other than `USE MODULE`, or may
    /// continue as others. Roles that are not active count too, because `SET ROLE` activates them.
    pub(super) fn is_administrator(&self, user: u64) -> bool {
        let Some(user) = self.users.get(&user) else { return false };
        let harmless = system_bits(&[SystemPrivilege::UseModule]);
        let administers =
            |granted: &Granted| granted.system & !harmless != 0 || !granted.impersonates.is_empty();

        let roles = self.with_inherited(user.granted.roles.iter().copied());
        let mut of_roles = roles.iter().filter_map(|role| Some(&self.roles.get(role)?.granted));
        self.level.has(Feature::NarrowPrivileges)
            && (administers(&user.granted) || of_roles.any(administers))
    }

    /// Returns whether `root` or `cluster_admin` is at the end of a chain of inherited roles and of
    /// users that `IMPERSONATE` names.
    fn leads_to_power(&self, granted: &Granted) -> bool {
        let follows_users = self.level.has(Feature::NarrowPrivileges);
        let (mut next, mut seen) = (vec![granted], BTreeSet::new());
        while let Some(Granted { roles, impersonates, .. }) = next.pop() {
            if roles.contains(&ROOT_ROLE) || roles.contains(&CLUSTER_ADMIN) {
                return true;
            }

            let roles = roles.iter().filter(|role| seen.insert(**role));
            next.extend(roles.filter_map(|role| Some(&self.roles.get(role)?.granted)));
            if follows_users {
                let users = impersonates.iter().filter(|user| seen.insert(**user));
                next.extend(users.filter_map(|user| Some(&self.users.get(user)?.granted)));
            }
        }
        false
    }
}
