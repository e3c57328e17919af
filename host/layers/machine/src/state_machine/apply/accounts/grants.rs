//! Commands that grant and revoke roles and privileges.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_wire::{Codec, errors};

use super::{check_grants, refuse_with, unknown};
use crate::state_machine::accounts::{
    ALL_USERS, NEVER_GRANTED, PUBLIC, ROOT_ROLE, ROOT_USER, system_bits,
};
use crate::state_machine::apply::host::{Halt, Host, refuse};
use crate::state_machine::keys;
use crate::types::{AccountName, Granted, GranteeName};

/// Maximum number of roles in a chain in which each inherits the next. A longer one is refused.
const ROLE_DEPTH_MAX: usize = 16;

/// The number of a user or role that gets or loses something.
#[derive(Clone, Copy)]
enum Grantee {
    User(u64),
    Role(u64),
}

impl Host<'_> {
    pub(super) fn grant_roles(
        &mut self,
        revoke: bool,
        names: &[String],
        grantee: &GranteeName,
    ) -> Result<u64, Halt> {
        self.check_grant()?;
        let grantee = self.find_grantee(grantee)?;
        let roles = self.roles_to_grant(names, "Can not granted/revoke role to/from user")?;
        match grantee {
            Grantee::User(ROOT_USER) if revoke && roles.contains(&ROOT_ROLE) => {
                let message = "Can not revoke root role from root user";
                return Err(refuse_with(errors::DENIED, message));
            }
            Grantee::Role(role) if !revoke => self.check_inheritance(role, &roles)?,
            Grantee::User(_) | Grantee::Role(_) => {}
        }
        let mut granted = self.granted(grantee);
        change_list(&mut granted.roles, &roles, revoke);
        check_grants("roles", granted.roles.len())?;
        if let (Grantee::User(user), true) = (grantee, revoke) {
            self.change_user(user, |user| {
                user.default_roles.iter_mut().for_each(|active| change_list(active, &roles, true));
            });
        }
        Ok(self.set_granted(grantee, granted))
    }

    pub(super) fn grant_system(
        &mut self,
        revoke: bool,
        privileges: u64,
        grantable: bool,
        grantee: &GranteeName,
    ) -> Result<u64, Halt> {
        let (accounts, caller) = (&self.registry.accounts, &self.context.caller);
        if !accounts.may_grant_all(caller, privileges) {
            return Err(Halt::Refused(accounts.denied(caller, "GRANT", "SYSTEM")));
        }
        let mut never = NEVER_GRANTED.iter().filter(|one| privileges & system_bits(&[**one]) != 0);
        if let (Some(never), false) = (never.next(), revoke) {
            let message = format!(
                "Operation not permitted, '{}' cannot be granted to user or role directly, use \
                 built-in role instead",
                never.keyword()
            );
            return Err(refuse_with(errors::DENIED, message));
        }
        let grantee = self.find_grantee(grantee)?;
        let mut granted = self.granted(grantee);
        if revoke {
            granted.system &= !privileges;
            granted.system_grantable &= !privileges;
        } else {
            granted.system |= privileges;
            granted.system_grantable |= if grantable { privileges } else { 0 };
        }
        Ok(self.set_granted(grantee, granted))
    }

    pub(super) fn grant_module(
        &mut self,
        revoke: bool,
        module: String,
        grantable: bool,
        grantee: &GranteeName,
    ) -> Result<u64, Halt> {
        let (accounts, caller) = (&self.registry.accounts, &self.context.caller);
        if !accounts.may_grant_use(caller, &module) {
            return Err(Halt::Refused(accounts.denied(caller, "GRANT", "SYSTEM")));
        }
        let (Grantee::User(id) | Grantee::Role(id)) = self.find_grantee(grantee)?;
        let mut modules = accounts.modules_of(id);
        if !modules.contains_key(&module) && !self.registry.module_names().contains(&module) {
            let message = format!("module '{module}' is not installed; SHOW MODULES lists them");
            return Err(refuse(message));
        }
        if revoke {
            modules.remove(&module);
        } else {
            *modules.entry(module).or_default() |= grantable;
        }
        check_grants("grants on modules", modules.len())?;
        Ok(self.set_module_grants(id, modules))
    }

    /// Revokes all grants on a module, so that another one with its name does not inherit them.
    pub fn revoke_module(&mut self, module: &str) {
        for id in self.registry.accounts.users_of(module) {
            let mut modules = self.registry.accounts.modules_of(id);
            modules.remove(module);
            self.set_module_grants(id, modules);
        }
    }

    /// Sets the modules that a user or role may use. Returns 1, or 0 if nothing changes.
    pub(super) fn set_module_grants(&mut self, id: u64, modules: BTreeMap<String, bool>) -> u64 {
        if self.registry.accounts.modules_of(id) == modules {
            return 0;
        }
        if modules.is_empty() {
            self.overlay.delete(keys::module_grants(id));
        } else {
            self.put(keys::module_grants(id), modules.pack());
        }
        Arc::make_mut(&mut self.registry.accounts).set_modules(id, modules);
        1
    }

    pub(super) fn grant_impersonate(
        &mut self,
        revoke: bool,
        names: &[AccountName],
        grantee: &GranteeName,
    ) -> Result<u64, Halt> {
        self.check_grant()?;
        let grantee = self.find_grantee(grantee)?;
        let mut users = if names.is_empty() { vec![ALL_USERS] } else { Vec::new() };
        for name in names {
            let user = self.find_user(name)?;
            if !revoke {
                self.check_takeover(user)?;
            }
            users.push(user);
        }
        users.sort_unstable();
        users.dedup();
        let mut granted = self.granted(grantee);
        change_list(&mut granted.impersonates, &users, revoke);
        check_grants("grants of IMPERSONATE", granted.impersonates.len())?;
        Ok(self.set_granted(grantee, granted))
    }

    /// Returns the numbers of roles, as [`find_roles`](Self::find_roles) does, if the caller may
    /// grant and revoke them.
    pub(super) fn roles_to_grant(&self, names: &[String], action: &str) -> Result<Vec<u64>, Halt> {
        let (accounts, roles) = (&self.registry.accounts, self.find_roles(names, action)?);
        if roles.contains(&PUBLIC) {
            // StarRocks writes two spaces here.
            let message = "failed to grant role: Granting role PUBLIC has no effect.  Every user \
                           and role has role PUBLIC implicitly granted.";
            return Err(refuse_with(errors::ACCOUNT_OPERATION_FAILED, message));
        }
        if accounts.give_power(&roles) && !accounts.is_root(&self.context.caller) {
            let message = "Can not grant root or cluster_admin role except root user";
            return Err(refuse_with(errors::DENIED, message));
        }
        Ok(roles)
    }

    /// Checks that a role can inherit others: they must not inherit it, and the chain must not get
    /// too long.
    fn check_inheritance(&self, role: u64, inherited: &[u64]) -> Result<(), Halt> {
        let refused = |message: String| {
            let message = format!("failed to grant role: {message}");
            Err(refuse_with(errors::ACCOUNT_OPERATION_FAILED, message))
        };
        let (accounts, name) = (&self.registry.accounts, self.role_name(role));
        if let Some(other) =
            inherited.iter().find(|other| accounts.with_inherited([**other]).contains(&role))
        {
            let other_name = self.role_name(*other);
            return refused(format!(
                "role {name}[{role}] is already a predecessor role of {other_name}[{other}]"
            ));
        }
        let roles = accounts.roles();
        let below = chain_length(&[role], |level| {
            let inherits = |granted: &Granted| granted.roles.iter().any(|it| level.contains(it));
            let heirs = roles.iter().filter(|(_, role)| inherits(&role.granted));
            heirs.map(|(id, _)| *id).collect()
        });
        let above = chain_length(inherited, |level| {
            let level = level.iter().filter_map(|role| roles.get(role));
            level.flat_map(|role| role.granted.roles.iter().copied()).collect()
        });
        let depth = below + above;
        if depth > ROLE_DEPTH_MAX {
            return refused(format!(
                "role inheritance depth for {name}[{role}] is {depth} > {ROLE_DEPTH_MAX}"
            ));
        }
        Ok(())
    }

    /// Returns the number of a user, or of a role that can be changed.
    fn find_grantee(&self, grantee: &GranteeName) -> Result<Grantee, Halt> {
        match grantee {
            GranteeName::User(name) => self.find_user(name).map(Grantee::User),
            GranteeName::Role(name) => {
                let Some(role) = self.registry.accounts.find_role(name) else {
                    let message = format!("Can not grant/revoke to role: cannot find role {name}!");
                    return Err(unknown(message));
                };
                self.check_mutable(&BTreeSet::from([role]))?;
                Ok(Grantee::Role(role))
            }
        }
    }

    fn granted(&self, grantee: Grantee) -> Granted {
        let accounts = &self.registry.accounts;
        let granted = match grantee {
            Grantee::User(id) => accounts.users().get(&id).map(|user| &user.granted),
            Grantee::Role(id) => accounts.roles().get(&id).map(|role| &role.granted),
        };
        granted.cloned().unwrap_or_default()
    }

    /// Returns 1, or 0 if nothing changes.
    fn set_granted(&mut self, grantee: Grantee, granted: Granted) -> u64 {
        match grantee {
            Grantee::User(id) => self.change_user(id, |user| user.granted = granted),
            Grantee::Role(id) => self.change_role_row(id, |role| role.granted = granted),
        }
    }
}

/// Returns the length of the longest chain that begins with one of `first`. `next` returns all
/// roles that follow those of a set. There must be no cycles.
fn chain_length(first: &[u64], next: impl Fn(&BTreeSet<u64>) -> BTreeSet<u64>) -> usize {
    let (mut level, mut length) = (BTreeSet::from_iter(first.iter().copied()), 0);
    while !level.is_empty() {
        length += 1;
        level = next(&level);
    }
    length
}

/// Adds numbers to an ascending list, or removes them.
pub(super) fn change_list(list: &mut Vec<u64>, numbers: &[u64], remove: bool) {
    list.retain(|number| !numbers.contains(number));
    if !remove {
        list.extend(numbers);
        list.sort_unstable();
    }
}
