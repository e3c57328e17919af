//! Commands that change users, roles, tokens and privileges on the cluster.
//!
//! Most of them need the privilege `GRANT`. Without it, users can change their own password,
//! default roles and tokens. The texts of refusals are those of StarRocks, where it has one.
//!
//! Callers with `GRANT` must not get every privilege by themselves. So only callers with the role
//! `root` can grant the roles `root` and `cluster_admin`, and change passwords and tokens of users
//! who have these roles.

mod external;
mod grants;
mod limits;
mod roles;
mod tokens;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_sql::SystemPrivilege;
use quorate_wire::{Codec, ErrorCode, errors};
pub use tokens::{TOKEN_SECONDS_MAX, TOKENS_MAX, TOKENS_PER_USER_MAX};

use super::host::{Halt, Host, refuse, refuse_with};
use crate::state_machine::accounts::{Accounts, ROOT_USER, is_pattern};
use crate::state_machine::keys;
use crate::types::{
    AccountCommand, AccountName, Feature, Granted, Level, Role, RoleNames, User, Verifier,
};

/// Maximum number of users in a cluster. Further ones are refused.
pub const USERS_MAX: usize = 10_000;

/// Maximum number of roles in a cluster. Further ones are refused. Every command contains the roles
/// of its caller, so this also limits their size.
pub const ROLES_MAX: usize = 1024;

/// Maximum number of roles that a user or role can have, and maximum number of users as whom it may
/// continue (`EXECUTE AS`). Further ones are refused.
pub const GRANTS_MAX: usize = 256;

/// Longest name of a user or role, in bytes. A longer one is refused.
pub const ACCOUNT_NAME_BYTES_MAX: usize = 64;

/// Longest comment of a role or token, in bytes. A longer one is refused.
pub const COMMENT_BYTES_MAX: usize = 1 << 10;

/// Length of a hash for `mysql_native_password`, and maximum length of one for
/// `caching_sha2_password`, in bytes.
const NATIVE_BYTES: usize = 20;
const SHA2_BYTES_MAX: usize = 128;

impl Host<'_> {
    /// Runs a command about accounts. Returns the number of changed accounts. For a new token,
    /// returns its number instead.
    pub fn change_accounts(&mut self, command: AccountCommand) -> Result<u64, Halt> {
        match command {
            AccountCommand::CreateUser { if_not_exists, name, verifier, roles } => {
                self.create_user(if_not_exists, name, verifier, &roles)
            }
            AccountCommand::CreateLimitedUser {
                if_not_exists,
                name,
                verifier,
                roles,
                connections,
            } => {
                let id = self.registry.accounts.next_number();
                let created = self.create_user(if_not_exists, name, verifier, &roles)?;
                if created > 0 {
                    self.set_connection_limit(id, connections);
                }
                Ok(created)
            }
            AccountCommand::LimitConnections { if_exists, name, connections } => {
                self.limit_connections(if_exists, &name, connections)
            }
            AccountCommand::SetVerifier { if_exists, name, verifier } => {
                self.set_verifier(if_exists, &name, verifier)
            }
            AccountCommand::DropUser { if_exists, name } => self.drop_user(if_exists, &name),
            AccountCommand::SetDefaultRoles { name, roles } => {
                self.set_default_roles(&name, &roles)
            }
            AccountCommand::CreateRoles { if_not_exists, names, comment } => {
                self.create_roles(if_not_exists, names, &comment)
            }
            AccountCommand::CommentRoles { if_exists, names, comment } => {
                self.comment_roles(if_exists, &names, &comment)
            }
            AccountCommand::DropRoles { if_exists, names } => self.drop_roles(if_exists, &names),
            AccountCommand::GrantRoles { revoke, roles, grantee } => {
                self.grant_roles(revoke, &roles, &grantee)
            }
            AccountCommand::GrantSystem { revoke, privileges, grantable, grantee } => {
                self.grant_system(revoke, privileges, grantable, &grantee)
            }
            AccountCommand::GrantImpersonate { revoke, users, grantee } => {
                self.grant_impersonate(revoke, &users, &grantee)
            }
            AccountCommand::CreateToken { user, sha256, roles, valid_seconds, comment } => {
                self.create_token(&user, sha256, roles, valid_seconds, comment)
            }
            AccountCommand::External(command) => self.change_external(command),
            AccountCommand::DropToken { id } => self.drop_token(id),
            AccountCommand::GrantModule { revoke, module, grantable, grantee } => {
                self.grant_module(revoke, module, grantable, &grantee)
            }
        }
    }

    /// Brings the accounts under the rules of a level that has just risen.
    pub fn raise_accounts(&mut self, from: Level, to: Level) {
        self.accounts_mut().set_level(to);
        let begins = |feature| to.has(feature) && !from.has(feature);

        if begins(Feature::StrictPasswords) {
            let users: Vec<_> = self.registry.accounts.users().keys().copied().collect();
            for id in users {
                self.change_user(id, |user| {
                    user.verifier = user.verifier.clone().without_spare_hash();
                });
            }
        }
        if begins(Feature::GroupsOfProviders) {
            self.map_earlier_groups();
        }
    }

    /// Returns a new verifier as the state stores it. Its frontend may have made it for a lower
    /// level.
    fn stored_verifier(&self, verifier: Verifier) -> Verifier {
        let is_strict = self.registry.level.has(Feature::StrictPasswords);
        if is_strict { verifier.without_spare_hash() } else { verifier }
    }

    fn create_user(
        &mut self,
        if_not_exists: bool,
        name: AccountName,
        verifier: Verifier,
        roles: &[String],
    ) -> Result<u64, Halt> {
        self.check_grant()?;
        check_user_name(&name)?;
        check_verifier(&verifier)?;
        let accounts = &self.registry.accounts;
        if accounts.find_user(&name).is_some() {
            let message = "user already exists";
            return if if_not_exists { Ok(0) } else { Err(failed("CREATE USER", &name, message)) };
        }
        if accounts.users().len() >= USERS_MAX {
            return Err(refuse(format!("a cluster can have at most {USERS_MAX} users")));
        }
        let roles = self.roles_to_grant(roles, "Valid role name fail")?;
        check_grants("roles", roles.len())?;
        let default_roles = (!roles.is_empty()).then(|| roles.clone());
        let granted = Granted { roles, ..Granted::default() };
        let (id, verifier) = (self.take_number(), self.stored_verifier(verifier));
        self.put_user(id, User { name, verifier, granted, default_roles });
        Ok(1)
    }

    /// Replaces a password.
    fn set_verifier(
        &mut self,
        if_exists: bool,
        name: &AccountName,
        verifier: Verifier,
    ) -> Result<u64, Halt> {
        let Some(id) = self.registry.accounts.find_user(name) else {
            self.check_grant()?;
            let message = "user not exists";
            return if if_exists { Ok(0) } else { Err(failed("ALTER USER", name, message)) };
        };
        self.check_own(id)?;
        check_verifier(&verifier)?;
        let verifier = self.stored_verifier(verifier);
        Ok(self.change_user(id, |user| user.verifier = verifier))
    }

    /// Removes a user with its tokens, and the right of others to continue as this user.
    fn drop_user(&mut self, if_exists: bool, name: &AccountName) -> Result<u64, Halt> {
        self.check_grant()?;
        let Some(id) = self.registry.accounts.find_user(name) else {
            let message = "user not exists";
            return if if_exists { Ok(0) } else { Err(failed("DROP USER", name, message)) };
        };
        if id == ROOT_USER {
            return Err(failed("DROP USER", name, &format!("cannot drop user {name}")));
        }
        self.check_takeover(id)?;
        let accounts = Arc::clone(&self.registry.accounts);
        let tokens = accounts.tokens().iter().filter(|(_, token)| token.user == id);
        tokens.for_each(|(token, _)| self.remove_token(*token));
        self.change_all(|granted| granted.impersonates.retain(|user| *user != id));
        self.set_module_grants(id, BTreeMap::new());
        self.set_connection_limit(id, 0);
        self.overlay.delete(keys::user(id));
        self.accounts_mut().remove_user(id);
        Ok(1)
    }

    fn set_default_roles(&mut self, name: &AccountName, roles: &RoleNames) -> Result<u64, Halt> {
        let id = self.find_own(name)?;
        let default_roles = match roles {
            RoleNames::Some(names) => Some(self.granted_roles(id, names)?),
            RoleNames::AllExcept(names) if names.is_empty() => None,
            RoleNames::AllExcept(names) => {
                let except = self.find_roles(names, "Cannot set role")?;
                let granted = self.registry.accounts.users().get(&id);
                let granted = granted.map(|user| user.granted.roles.iter().copied());
                Some(granted.into_iter().flatten().filter(|it| !except.contains(it)).collect())
            }
        };
        Ok(self.change_user(id, |user| user.default_roles = default_roles))
    }

    /// Checks that the caller has the privilege `GRANT`.
    fn check_grant(&self) -> Result<(), Halt> {
        let checked = self.registry.accounts.check(&self.context.caller, SystemPrivilege::Grant);
        checked.map_err(Halt::Refused)
    }

    /// Checks that the caller may change the password or the tokens of a user. Without privileges,
    /// a caller may change its own.
    fn check_own(&self, user: u64) -> Result<(), Halt> {
        if self.context.caller.id == user {
            return Ok(());
        }
        self.check_grant()?;
        self.check_takeover(user)
    }

    /// Checks that a caller with the privilege `GRANT` may act as a user, and so get its
    /// privileges.
    fn check_takeover(&self, user: u64) -> Result<(), Halt> {
        let accounts = &self.registry.accounts;
        if !accounts.is_protected(user) || accounts.is_root(&self.context.caller) {
            return Ok(());
        }
        let message = if user == ROOT_USER {
            "Can not modify root user, except root itself".to_owned()
        } else {
            let name = accounts.name_of(user).unwrap_or_default();
            format!("Can not modify {name}, who has the role root or cluster_admin, except root")
        };
        Err(refuse_with(errors::DENIED, message))
    }

    fn find_user(&self, name: &AccountName) -> Result<u64, Halt> {
        let found = self.registry.accounts.find_user(name);
        found.ok_or_else(|| unknown(format!("cannot find user {name}!")))
    }

    /// Returns the number of the caller itself, or of any user if the caller has the privilege
    /// `GRANT`. Other callers do not learn which users exist.
    fn find_own(&self, name: &AccountName) -> Result<u64, Halt> {
        if self.registry.accounts.find_user(name) != Some(self.context.caller.id) {
            self.check_grant()?;
        }
        self.find_user(name)
    }

    /// Returns the numbers of roles, ascending and each one once. `action` begins the message if a
    /// role does not exist.
    fn find_roles(&self, names: &[String], action: &str) -> Result<Vec<u64>, Halt> {
        let find = |name: &String| {
            let found = self.registry.accounts.find_role(name);
            found.ok_or_else(|| unknown(format!("{action}: cannot find role {name}!")))
        };
        let mut roles = names.iter().map(find).collect::<Result<Vec<_>, _>>()?;
        roles.sort_unstable();
        roles.dedup();
        Ok(roles)
    }

    /// Returns the numbers of roles that were granted to a user. Refuses others.
    fn granted_roles(&self, user: u64, names: &[String]) -> Result<Vec<u64>, Halt> {
        let roles = self.find_roles(names, "Cannot set role")?;
        let accounts = &self.registry.accounts;
        let granted = accounts.users().get(&user).map(|user| user.granted.roles.as_slice());
        let granted = granted.unwrap_or_default();
        if let Some(role) = roles.iter().find(|role| !granted.contains(role)) {
            let role = accounts.roles().get(role).map_or("", |role| role.name.as_str());
            let user = accounts.name_of(user).unwrap_or_default();
            let message = format!("Role {role} is not granted to {user}");
            return Err(refuse_with(errors::ROLE_NOT_GRANTED, message));
        }
        Ok(roles)
    }

    /// Returns the number for a new user, role or token.
    fn take_number(&mut self) -> u64 {
        let number = self.registry.accounts.next_number();
        self.put(keys::NEWEST_ACCOUNT, number.pack());
        self.accounts_mut().set_newest(number);
        number
    }

    fn accounts_mut(&mut self) -> &mut Accounts {
        Arc::make_mut(&mut self.registry.accounts)
    }

    fn put_user(&mut self, id: u64, user: User) {
        self.put(keys::user(id), user.pack());
        self.accounts_mut().put_user(id, user);
    }

    fn put_role(&mut self, id: u64, role: Role) {
        self.put(keys::role(id), role.pack());
        self.accounts_mut().put_role(id, role);
    }

    /// Changes a user. Returns 1, or 0 if the user does not exist or stays the same.
    fn change_user(&mut self, id: u64, change: impl FnOnce(&mut User)) -> u64 {
        let Some(present) = self.registry.accounts.users().get(&id) else { return 0 };
        let mut changed = present.clone();
        change(&mut changed);
        if changed == *present {
            return 0;
        }
        self.put_user(id, changed);
        1
    }

    /// Changes a role. Returns 1, or 0 if the role does not exist or stays the same.
    fn change_role_row(&mut self, id: u64, change: impl FnOnce(&mut Role)) -> u64 {
        let Some(present) = self.registry.accounts.roles().get(&id) else { return 0 };
        let mut changed = present.clone();
        change(&mut changed);
        if changed == *present {
            return 0;
        }
        self.put_role(id, changed);
        1
    }

    /// Changes what was granted to every user and role. Writes only rows that differ afterwards.
    fn change_all(&mut self, change: impl Fn(&mut Granted)) {
        let accounts = Arc::clone(&self.registry.accounts);
        for id in accounts.users().keys() {
            self.change_user(*id, |user| change(&mut user.granted));
        }
        for id in accounts.roles().keys() {
            self.change_role_row(*id, |role| change(&mut role.granted));
        }
    }
}

/// Returns the refusal of a statement about a user or role, in the form of StarRocks.
fn failed(statement: &str, name: impl std::fmt::Display, reason: &str) -> Halt {
    let message = format!("Operation {statement} failed for {name} : {reason}");
    refuse_with(errors::ACCOUNT_OPERATION_FAILED, message)
}

fn unknown(message: String) -> Halt {
    refuse_with(errors::UNKNOWN_ACCOUNT, message)
}

/// Checks the name of a new user. Besides the characters that StarRocks allows, a name can contain
/// `@`, because certificates often name users by their mail addresses.
fn check_user_name(name: &AccountName) -> Result<(), Halt> {
    check_length("name", &name.name, ACCOUNT_NAME_BYTES_MAX, errors::NAME_TOO_LONG)?;
    let of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-/@".contains(&byte);
    if name.name.is_empty() || !name.name.bytes().all(of_name) {
        let message = format!("invalid user name: {}", name.name);
        return Err(refuse_with(errors::ACCOUNT_OPERATION_FAILED, message));
    }
    if !is_pattern(&name.host) {
        let message = "invalid host of a user: give an IP address, a network such as 10.1.0.0/16, \
                       a pattern such as 10.1.%, localhost, or % for all; names of machines are \
                       not resolved";
        return Err(refuse_with(errors::ACCOUNT_OPERATION_FAILED, message));
    }
    Ok(())
}

fn check_verifier(Verifier { native, sha2 }: &Verifier) -> Result<(), Halt> {
    if ![0, NATIVE_BYTES].contains(&native.len()) || sha2.len() > SHA2_BYTES_MAX {
        return Err(refuse("the hash of the password has a wrong length"));
    }
    Ok(())
}

fn check_comment(comment: &str) -> Result<(), Halt> {
    check_length("comment", comment, COMMENT_BYTES_MAX, errors::TOO_LONG)
}

fn check_length(what: &str, text: &str, bytes_max: usize, code: ErrorCode) -> Result<(), Halt> {
    if text.len() > bytes_max {
        return Err(refuse_with(code, format!("a {what} can have at most {bytes_max} bytes")));
    }
    Ok(())
}

/// Checks the number of roles that a user or role has, or of users as whom it may continue. `what`
/// is their name in the error.
fn check_grants(what: &str, count: usize) -> Result<(), Halt> {
    if count > GRANTS_MAX {
        let message = format!("a user or role can have at most {GRANTS_MAX} {what}");
        return Err(refuse(message));
    }
    Ok(())
}
