//! Security integrations, external groups, and the callers for their users.
//!
//! An external user has no account. Its caller contains, among the numbers of its roles, those of
//! its integration and of its groups. So `apply` notices a `REVOKE` from a group and a dropped
//! integration as it does for a local user, and never sees a token.
//!
//! A group is mapped for one integration, and counts for all integrations with the same provider.

use std::collections::BTreeMap;
use std::ops::Range;

use sha2::{Digest, Sha256};

use super::{Accounts, PUBLIC};
use crate::types::{Caller, ExternalUser, Feature, Group, Integration};

/// The numbers of external users. The sequence of other accounts never gets there, and modules can
/// store them as signed numbers.
const EXTERNAL_USERS: Range<u64> = 1 << 62..1 << 63;

/// The properties that say where keys come from. Integrations that agree in them have the same
/// provider. If one changes, the known keys no longer count.
const KEY_SOURCES: [&str; 3] = ["required_issuer", "jwks_url", "jwks"];

/// Returns whether the same keys sign the tokens of two integrations.
pub fn has_same_provider(one: &Integration, other: &Integration) -> bool {
    KEY_SOURCES.iter().all(|key| one.properties.get(key) == other.properties.get(key))
}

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

    /// Returns the number of the integration that a group was mapped for. `None` if no integration
    /// could name the group yet. At a lower level, returns the one that the upgrade will choose.
    pub fn integration_of_group(&self, group: u64) -> Option<u64> {
        if self.level.has(Feature::GroupsOfProviders) {
            return self.group_integrations.get(&group).copied();
        }
        self.integrations_naming(&self.groups.get(&group)?.name).first().copied()
    }

    /// Returns the numbers of the integrations that the name of a group can mean, the oldest first:
    /// that of a single user, or else those with the longest `group_prefix` that fits.
    pub(in crate::state_machine) fn integrations_naming(&self, group: &str) -> Vec<u64> {
        let of_user = group.split_once(':').and_then(|(first, _)| self.find_integration(first));
        if let Some((id, _)) = of_user {
            return vec![id];
        }

        let fitting = self.integrations.iter().filter_map(|(id, integration)| {
            let prefix = integration.properties.get("group_prefix").unwrap_or_default();
            group.starts_with(prefix).then_some((*id, prefix.len()))
        });
        let longest = fitting.clone().map(|(_, length)| length).max();
        fitting.filter(|(_, length)| Some(*length) == longest).map(|(id, _)| id).collect()
    }

    /// Returns whether both integrations exist and have the same provider.
    pub(in crate::state_machine) fn share_provider(&self, one: u64, other: u64) -> bool {
        let both = self.integrations.get(&one).zip(self.integrations.get(&other));
        both.is_some_and(|(one, other)| has_same_provider(one, other))
    }

    /// Returns whether a group gives its roles to the users of an integration.
    fn counts_for(&self, group: u64, integration: u64) -> bool {
        let mapped_for = self.group_integrations.get(&group);
        !self.level.has(Feature::GroupsOfProviders)
            || mapped_for.is_some_and(|own| self.share_provider(*own, integration))
    }

    /// Returns the groups that give roles to an external user, with their numbers.
    pub fn groups_of_user(&self, user: &ExternalUser) -> Vec<(u64, &Group)> {
        let named = user.groups.iter().filter_map(|name| self.find_group(name));
        named.filter(|(id, _)| self.counts_for(*id, user.integration)).collect()
    }

    /// Returns the groups of a caller. A local user has none.
    pub fn groups_of(&self, caller: &Caller) -> Vec<&Group> {
        // A caller from before the level rose may name the groups of another provider.
        let origin = caller.roles.iter().find(|id| self.integrations.contains_key(*id));
        let own =
            caller.roles.iter().filter(|id| origin.is_none_or(|it| self.counts_for(**id, *it)));
        own.filter_map(|id| self.groups.get(id)).collect()
    }

    /// Works as [`caller`](Self::caller), for an external user. By default, all roles of its groups
    /// are active. Returns `None` if its integration was dropped.
    pub fn external_caller(&self, user: &ExternalUser, active: Option<&[u64]>) -> Option<Caller> {
        self.integrations.get(&user.integration)?;
        let groups = self.groups_of_user(user);
        let granted = groups.iter().flat_map(|(_, group)| group.roles.iter().copied());
        let held = granted.filter(|role| active.is_none_or(|active| active.contains(role)));
        let mut roles = self.with_inherited(held.chain([PUBLIC]));
        roles.extend(groups.iter().map(|(id, _)| *id).chain([user.integration]));
        let (name, roles) = (user.name.clone(), roles.into_iter().collect());
        let claims = user.claims.clone();
        Some(Caller { id: number(user), name, roles, is_anonymous: false, claims })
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
            self.group_integrations.remove(&id);
            self.groups.remove(&id);
        } else {
            self.group_names.insert(group.name.clone(), id);
            self.groups.insert(id, group);
        }
    }

    /// Records the integration that a group was mapped for.
    pub(in crate::state_machine) fn map_group(&mut self, group: u64, integration: u64) {
        self.group_integrations.insert(group, integration);
    }
}

/// Returns whether a caller is a user of an identity provider.
pub fn is_external(caller: &Caller) -> bool {
    EXTERNAL_USERS.contains(&caller.id)
}

/// Returns the number of an external user, which is the same on all frontends and for all its
/// tokens. Modules store it, so it must not change in a later release.
fn number(user: &ExternalUser) -> u64 {
    let hash = Sha256::new().chain_update(user.integration.to_be_bytes());
    let hash: [u8; 32] = hash.chain_update(&user.subject).finalize().into();
    EXTERNAL_USERS.start | (u64::from_be_bytes(std::array::from_fn(|at| hash[at])) >> 2)
}
