//! Security integrations, external groups, and the callers for their users.
//!
//! An external user has no row. Its caller contains, among the numbers of its roles, those of its
//! integration and of its groups. So `apply` notices a `REVOKE` from a group and a dropped
//! integration as it does for a local user, and never sees a token.

use std::collections::BTreeMap;
use std::ops::Range;

use sha2::{Digest, Sha256};

use super::{Accounts, PUBLIC};
use crate::types::{Caller, ExternalUser, Group, Integration};

/// The numbers of external users. The sequence of other accounts never gets there, and modules can
/// store them as signed numbers.
const EXTERNAL_USERS: Range<u64> = 1 << 62..1 << 63;

impl Accounts {
    /// Returns all security integrations, by number.
    pub fn integrations(&self) -> &BTreeMap<u64, Integration> {
        &self.integrations
    }

    /// Returns a security integration with its number.
    pub fn find_integration(&self, name: &str) -> Option<(u64, &Integration)> {
        let found = self.integrations.iter().find(|(_, integration)| integration.name == name);
        found.map(|(id, integration)| (*id, integration))
    }

    /// Returns all external groups that have roles, by number.
    pub fn groups(&self) -> &BTreeMap<u64, Group> {
        &self.groups
    }

    /// Returns an external group with its number, if it has roles.
    pub fn find_group(&self, name: &str) -> Option<(u64, &Group)> {
        let id = *self.group_names.get(name)?;
        Some((id, self.groups.get(&id)?))
    }

    /// Returns the groups of a caller. A local user has none.
    pub fn groups_of(&self, caller: &Caller) -> Vec<&Group> {
        caller.roles.iter().filter_map(|id| self.groups.get(id)).collect()
    }

    /// Works as [`caller`](Self::caller), for an external user. By default, all roles of its groups
    /// are active. Returns `None` if its integration was dropped.
    pub fn external_caller(&self, user: &ExternalUser, active: Option<&[u64]>) -> Option<Caller> {
        self.integrations.get(&user.integration)?;
        let groups: Vec<_> = user.groups.iter().filter_map(|name| self.find_group(name)).collect();
        let granted = groups.iter().flat_map(|(_, group)| group.roles.iter().copied());
        let held = granted.filter(|role| active.is_none_or(|active| active.contains(role)));
        let mut roles = self.with_inherited(held.chain([PUBLIC]));
        roles.extend(groups.iter().map(|(id, _)| *id).chain([user.integration]));
        let (name, roles) = (user.name.clone(), roles.into_iter().collect());
        Some(Caller { id: number(user), name, roles, is_anonymous: false })
    }

    /// Returns the numbers of the roles that were granted to the caller's user or to its groups,
    /// active or not, in ascending order.
    pub fn granted_roles(&self, caller: &Caller) -> Vec<u64> {
        if !is_external(caller) {
            let user = self.users.get(&caller.id);
            return user.map(|user| user.granted.roles.clone()).unwrap_or_default();
        }
        let groups = self.groups_of(caller).into_iter();
        let mut roles: Vec<_> = groups.flat_map(|group| group.roles.iter().copied()).collect();
        roles.sort_unstable();
        roles.dedup();
        roles
    }

    /// Returns whether the caller has a role, active or not, directly or by inheritance.
    pub fn has_role(&self, caller: &Caller, role: u64) -> bool {
        self.with_inherited(self.granted_roles(caller).into_iter().chain([PUBLIC])).contains(&role)
    }

    /// Returns those roles of an external caller that still count. Returns `None` if its
    /// integration was dropped.
    pub(super) fn external_roles(&self, caller: &Caller) -> Option<Vec<u64>> {
        let is_origin = |id: &u64| self.integrations.contains_key(id);
        let held = self.with_inherited(self.granted_roles(caller).into_iter().chain([PUBLIC]));
        let counts = |id: &u64| held.contains(id) || self.groups.contains_key(id) || is_origin(id);
        let roles: Vec<_> = caller.roles.iter().copied().filter(counts).collect();
        roles.iter().any(is_origin).then_some(roles)
    }

    /// Adds, replaces or removes an integration.
    pub(in crate::state_machine) fn set_integration(&mut self, id: u64, new: Option<Integration>) {
        match new {
            Some(integration) => self.integrations.insert(id, integration),
            None => self.integrations.remove(&id),
        };
    }

    /// Adds or replaces a group, or removes it if it has no roles. Its name never changes.
    pub(in crate::state_machine) fn set_group(&mut self, id: u64, group: Group) {
        if group.roles.is_empty() {
            self.group_names.remove(&group.name);
            self.groups.remove(&id);
        } else {
            self.group_names.insert(group.name.clone(), id);
            self.groups.insert(id, group);
        }
    }
}

pub(super) fn is_external(caller: &Caller) -> bool {
    EXTERNAL_USERS.contains(&caller.id)
}

/// Returns the number of an external user, which is the same on all frontends and for all its
/// tokens. Modules store it, so it must not change in a later release.
fn number(user: &ExternalUser) -> u64 {
    let hash = Sha256::new().chain_update(user.integration.to_be_bytes());
    let hash: [u8; 32] = hash.chain_update(&user.subject).finalize().into();
    EXTERNAL_USERS.start | (u64::from_be_bytes(std::array::from_fn(|at| hash[at])) >> 2)
}
