//! Commands that create, change and drop roles.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_wire::errors;

use super::{
    ACCOUNT_NAME_BYTES_MAX, ROLES_MAX, check_comment, check_length, failed, refuse, refuse_with,
};
use crate::state_machine::accounts::{is_builtin, is_fixed};
use crate::state_machine::apply::host::{Halt, Host};
use crate::state_machine::keys;
use crate::types::{Granted, Role, Token};

impl Host<'_> {
    pub(super) fn create_roles(
        &mut self,
        if_not_exists: bool,
        names: Vec<String>,
        comment: &str,
    ) -> Result<u64, Halt> {
        self.check_grant()?;
        check_comment(comment)?;
        let mut new = BTreeSet::new();
        for name in names {
            check_role_name(&name)?;
            let exists = self.registry.accounts.find_role(&name).is_some() || new.contains(&name);
            if exists && !if_not_exists {
                return Err(failed("CREATE ROLE", &name, "role already exists"));
            }
            if !exists {
                new.insert(name);
            }
        }
        if self.registry.accounts.roles().len() + new.len() > ROLES_MAX {
            return Err(refuse(format!("a cluster can have at most {ROLES_MAX} roles")));
        }
        let count = new.len() as u64;
        for name in new {
            let id = self.take_number();
            let comment = comment.to_owned();
            self.put_role(id, Role { name, comment, granted: Granted::default() });
        }
        Ok(count)
    }

    pub(super) fn comment_roles(
        &mut self,
        if_exists: bool,
        names: &[String],
        comment: &str,
    ) -> Result<u64, Halt> {
        self.check_grant()?;
        check_comment(comment)?;
        let roles = self.present_roles("ALTER ROLE", if_exists, names)?;
        self.check_mutable(&roles)?;
        let change = |role| self.change_role_row(role, |role| role.comment = comment.to_owned());
        Ok(roles.into_iter().map(change).sum())
    }

    /// Removes roles. Users, roles, groups and tokens that have them lose them.
    pub(super) fn drop_roles(&mut self, if_exists: bool, names: &[String]) -> Result<u64, Halt> {
        self.check_grant()?;
        let dropped = self.present_roles("DROP ROLE", if_exists, names)?;
        if let Some(role) = dropped.iter().find(|role| is_builtin(**role)) {
            let message = format!("role {} cannot be dropped!", self.role_name(*role));
            return Err(refuse_with(errors::ACCOUNT_OPERATION_FAILED, message));
        }
        if dropped.is_empty() {
            return Ok(0);
        }
        let strip = |roles: &mut Vec<u64>| roles.retain(|role| !dropped.contains(role));
        self.change_all(|granted| strip(&mut granted.roles));
        let accounts = Arc::clone(&self.registry.accounts);
        for id in accounts.users().keys() {
            self.change_user(*id, |user| user.default_roles.iter_mut().for_each(strip));
        }
        for (id, token) in accounts.tokens() {
            let mut roles = token.roles.clone();
            roles.iter_mut().for_each(strip);
            if roles != token.roles {
                self.put_token(*id, Token { roles, ..token.clone() });
            }
        }
        self.strip_groups(&dropped);
        for role in &dropped {
            self.set_module_grants(*role, BTreeMap::new());
            self.overlay.delete(keys::role(*role));
            self.accounts_mut().remove_role(*role);
        }
        Ok(dropped.len() as u64)
    }

    /// Refuses to change built-in roles. `public` can be changed.
    pub(super) fn check_mutable(&self, roles: &BTreeSet<u64>) -> Result<(), Halt> {
        let Some(fixed) = roles.iter().find(|role| is_fixed(**role)) else { return Ok(()) };
        let message = format!("role {} is not mutable!", self.role_name(*fixed));
        Err(refuse_with(errors::ACCOUNT_OPERATION_FAILED, message))
    }

    pub(super) fn role_name(&self, role: u64) -> &str {
        self.registry.accounts.roles().get(&role).map_or("", |role| role.name.as_str())
    }

    /// Returns the numbers of those roles that exist. A role that does not exist is refused unless
    /// `if_exists`.
    fn present_roles(
        &self,
        statement: &str,
        if_exists: bool,
        names: &[String],
    ) -> Result<BTreeSet<u64>, Halt> {
        let mut roles = BTreeSet::new();
        for name in names {
            match self.registry.accounts.find_role(name) {
                Some(role) => {
                    roles.insert(role);
                }
                None if if_exists => {}
                None => return Err(failed(statement, name, "role not exists")),
            }
        }
        Ok(roles)
    }
}

/// Checks the name of a new role, by the rule of StarRocks.
fn check_role_name(name: &str) -> Result<(), Halt> {
    check_length("name", name, ACCOUNT_NAME_BYTES_MAX, errors::NAME_TOO_LONG)?;
    let of_name = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    let begins = match name.as_bytes() {
        [b'_', second, ..] => second.is_ascii_alphanumeric(),
        [first, ..] => first.is_ascii_alphabetic(),
        [] => false,
    };
    if !begins || !name.bytes().all(of_name) {
        let message = format!("invalid role format: {name}");
        return Err(refuse_with(errors::ACCOUNT_OPERATION_FAILED, message));
    }
    Ok(())
}
