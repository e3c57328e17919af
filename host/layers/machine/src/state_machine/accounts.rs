//! Users, roles, privileges on the cluster, and tokens.
//!
//! The tables are in memory, with one row for each user, role and token that a command created or
//! changed. `apply::accounts` changes both, and [`Accounts::load`] reads the rows after a restart
//! or the installation of a snapshot, so all frontends decide alike.
//!
//! A role inherits the roles that were granted to it. Every user has the role `public`. All checks
//! use the roles of a [`Caller`] as far as its user still has them, so a role that was revoked
//! earlier in the log no longer counts.

mod acting;
mod builtin;
mod external;
mod hosts;
mod lookup;
mod modules;
mod power;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

pub use builtin::{
    CLUSTER_ADMIN, DB_ADMIN, PUBLIC, ROOT_ROLE, ROOT_USER, SECURITY_ADMIN, USER_ADMIN,
};
pub(super) use builtin::{is_builtin, is_fixed};
pub(super) use external::{has_same_provider, is_external};
pub(super) use hosts::is_pattern;
use quorate_sql::SystemPrivilege;
use quorate_wire::roles::{VISITOR, actor, actor_mark};
use quorate_wire::{Failure, errors};

use super::{keys, rows};
use crate::types::{
    AccountName, Caller, Feature, Granted, Group, Integration, Level, Role, Token, User, View,
    ViewError,
};

/// Privileges that only a built-in role can give. With them, a caller could get all others.
pub const NEVER_GRANTED: [SystemPrivilege; 2] = [SystemPrivilege::Grant, SystemPrivilege::Node];

/// The number in [`Granted::impersonates`] that stands for all users.
pub const ALL_USERS: u64 = 0;

/// The first number for a user, role or token that a command creates. Lower ones are built in.
const FIRST_NUMBER: u64 = 100;

/// Users, roles and tokens at one LSN.
#[derive(Clone, PartialEq, Eq)]
pub struct Accounts {
    users: BTreeMap<u64, User>,
    roles: BTreeMap<u64, Role>,
    tokens: BTreeMap<u64, Token>,
    user_names: BTreeMap<AccountName, u64>,
    role_names: BTreeMap<String, u64>,
    /// The numbers of tokens by the SHA-256 of the secret.
    token_hashes: BTreeMap<[u8; 32], u64>,
    /// The modules that users and roles may use, each with whether they may grant that to others.
    modules: BTreeMap<u64, BTreeMap<String, bool>>,
    integrations: BTreeMap<u64, Integration>,
    groups: BTreeMap<u64, Group>,
    group_names: BTreeMap<String, u64>,
    /// The integration that each group was mapped for, by the number of the group.
    group_integrations: BTreeMap<u64, u64>,
    /// The values of `max_user_connections`, for the users that have one.
    connection_limits: BTreeMap<u64, u32>,
    /// The number that was given last. Numbers are never reused.
    newest: u64,
    /// The level in force. Logins are checked again when the accounts change, and so also when the
    /// level rises.
    level: Level,
}

impl Default for Accounts {
    /// Returns the accounts of a new cluster: the built-in roles, and `root` without a password.
    fn default() -> Self {
        let mut accounts = Self {
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
            tokens: BTreeMap::new(),
            user_names: BTreeMap::new(),
            role_names: BTreeMap::new(),
            token_hashes: BTreeMap::new(),
            modules: BTreeMap::new(),
            integrations: BTreeMap::new(),
            groups: BTreeMap::new(),
            group_names: BTreeMap::new(),
            group_integrations: BTreeMap::new(),
            connection_limits: BTreeMap::new(),
            newest: FIRST_NUMBER - 1,
            level: Level::FIRST,
        };
        accounts.put_user(ROOT_USER, builtin::root());
        for (id, role) in builtin::roles() {
            accounts.put_role(id, role);
        }
        accounts
    }
}

/// Shows only numbers of accounts.
impl fmt::Debug for Accounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { users, roles, tokens, newest, .. } = self;
        let counts = (users.len(), roles.len(), tokens.len(), newest);
        write!(f, "Accounts{counts:?}")
    }
}

impl Accounts {
    /// Reads the rows of a state.
    pub(super) fn load(view: &dyn View) -> Result<Self, ViewError> {
        let mut accounts = Self::default();
        if let Some(newest) = rows::find(view, &keys::NEWEST_ACCOUNT)? {
            accounts.newest = newest;
        }
        for (id, user) in rows::map(view, keys::USERS, rows::number)? {
            accounts.put_user(id, user);
        }
        for (id, role) in rows::map(view, keys::ROLES, rows::number)? {
            accounts.put_role(id, role);
        }
        for (id, token) in rows::map(view, keys::TOKENS, rows::number)? {
            accounts.put_token(id, token);
        }
        accounts.modules = rows::map(view, keys::MODULE_GRANTS, rows::number)?;
        accounts.connection_limits = rows::map(view, keys::CONNECTION_LIMITS, rows::number)?;
        accounts.integrations = rows::map(view, keys::INTEGRATIONS, rows::number)?;
        for (id, group) in rows::map(view, keys::GROUPS, rows::number)? {
            accounts.set_group(id, group);
        }
        accounts.group_integrations = rows::map(view, keys::GROUP_INTEGRATIONS, rows::number)?;
        accounts.level = rows::find(view, &keys::LEVEL)?.unwrap_or_default();
        Ok(accounts)
    }

    /// Returns all users, by number.
    pub fn users(&self) -> &BTreeMap<u64, User> {
        &self.users
    }

    /// Returns all roles, by number.
    pub fn roles(&self) -> &BTreeMap<u64, Role> {
        &self.roles
    }

    /// Returns all tokens, by number. Some may have expired.
    pub fn tokens(&self) -> &BTreeMap<u64, Token> {
        &self.tokens
    }

    /// Returns the number of a user.
    pub fn find_user(&self, name: &AccountName) -> Option<u64> {
        self.user_names.get(name).copied()
    }

    /// Returns the number of a role. Upper and lower case differ.
    pub fn find_role(&self, name: &str) -> Option<u64> {
        self.role_names.get(name).copied()
    }

    /// Returns the user who logs in with this name from this address. If several users have the
    /// name, the one with the most specific host wins: an address, then the longest prefix of a
    /// network, then the pattern with the most characters, and `%` last.
    pub fn match_user(&self, name: &str, address: IpAddr) -> Option<u64> {
        let first = AccountName { name: name.to_owned(), host: String::new() };
        let same = self.user_names.range(first..).take_while(|(user, _)| user.name == name);
        let fitting = same.filter_map(|(user, id)| Some((hosts::fit(&user.host, address)?, *id)));
        fitting.max_by_key(|(fit, _)| *fit).map(|(_, id)| id)
    }

    /// Returns the maximum number of MySQL connections of a user at each frontend, if it has one.
    pub fn connection_limit(&self, user: u64) -> Option<u32> {
        self.connection_limits.get(&user).copied()
    }

    /// Returns whether `root` has no password. Then every client that may connect may be `root`.
    pub fn is_open(&self) -> bool {
        self.users.get(&ROOT_USER).is_none_or(|root| root.verifier.is_empty())
    }

    /// Returns whether a user can log in only with a token or a certificate, because it has no
    /// password. For `root`, see [`is_open`](Self::is_open).
    pub fn refuses_passwords(&self, user: u64) -> bool {
        user != ROOT_USER
            && self.level.has(Feature::StrictPasswords)
            && self.users.get(&user).is_none_or(|user| user.verifier.is_empty())
    }

    /// Returns the caller for a user with these active roles, or with the default ones if `active`
    /// is `None`. Leaves out roles that were not granted to the user, and adds `public` and all
    /// inherited roles. Returns `None` if there is no such user.
    pub fn caller(&self, user: u64, active: Option<&[u64]>) -> Option<Caller> {
        let User { name, granted, default_roles, .. } = self.users.get(&user)?;
        let active = active.or(default_roles.as_deref()).unwrap_or(&granted.roles);
        let held = active.iter().copied().filter(|role| granted.roles.contains(role));
        let roles = self.with_inherited(held.chain([PUBLIC])).into_iter().collect();
        Some(Caller { id: user, name: name.name.clone(), roles, ..Caller::NOBODY })
    }

    /// Returns the caller as of this state: without roles that its user no longer has. Returns
    /// `None` if the user was dropped, or if the caller is anonymous and `root` has a password. The
    /// host itself stays as it is.
    pub fn current(&self, caller: &Caller) -> Option<Caller> {
        let roles = self.held_roles(caller)?.into_owned();
        Some(Caller { name: caller.name.clone(), roles, claims: caller.claims.clone(), ..*caller })
    }

    /// Returns the roles of the [`current`](Self::current) caller. Allocates memory only if they
    /// differ from those of `caller`, or if the user inherits one of them.
    fn held_roles<'a>(&self, caller: &'a Caller) -> Option<Cow<'a, [u64]>> {
        if caller.id == Caller::HOST.id {
            return Some(Cow::Borrowed(&caller.roles[..]));
        }
        if caller.id == VISITOR {
            return Some(Cow::Owned(Vec::new()));
        }
        if caller.is_anonymous && !self.is_open() {
            return None;
        }
        if external::is_external(caller) {
            return self.external_roles(caller).map(Cow::Owned);
        }
        let granted = &self.users.get(&caller.id)?.granted.roles;
        let is_granted = |role: &u64| {
            (*role == PUBLIC || granted.binary_search(role).is_ok())
                && self.roles.contains_key(role)
        };
        if caller.roles.iter().all(is_granted) {
            return Some(Cow::Borrowed(&caller.roles[..]));
        }
        let mut held = self.with_inherited(granted.iter().copied().chain([PUBLIC]));
        if let Some(actor) = actor(&caller.roles) {
            self.users.get(&actor)?;
            held.insert(actor_mark(actor));
        }
        Some(caller.roles.iter().copied().filter(|role| held.contains(role)).collect())
    }

    /// Returns the [`current`](Self::current) caller.
    ///
    /// # Errors
    /// 1045 if there is none.
    pub fn admit(&self, caller: &Caller) -> Result<Caller, Failure> {
        self.check_open(caller)?;
        self.current(caller).ok_or_else(|| {
            let message = format!("Access denied for user '{}': the user was dropped", caller.name);
            Failure::of(errors::ACCESS_DENIED, message)
        })
    }

    /// Checks that `root` has no password if the caller is anonymous.
    ///
    /// # Errors
    /// 1045 if `root` has one.
    pub fn check_open(&self, caller: &Caller) -> Result<(), Failure> {
        if !caller.is_anonymous || self.is_open() {
            return Ok(());
        }
        let message = "Access denied: root has a password now, and this client logged in without \
                       one; log in again";
        Err(Failure::of(errors::ACCESS_DENIED, message))
    }

    /// Returns whether the caller has every privilege: the host itself, and callers with the active
    /// role `root`.
    pub fn is_root(&self, caller: &Caller) -> bool {
        self.has(caller, |_| false)
    }

    /// Returns whether the caller has a privilege on the cluster.
    pub fn may(&self, caller: &Caller, privilege: SystemPrivilege) -> bool {
        self.has(caller, |granted| granted.system & bit(privilege) != 0)
    }

    /// Returns whether the caller may grant a privilege on the cluster to others.
    pub fn may_grant(&self, caller: &Caller, privilege: SystemPrivilege) -> bool {
        self.may_grant_all(caller, bit(privilege))
    }

    /// Returns whether the caller may grant all privileges in a set (see [`Granted::system`]).
    pub(super) fn may_grant_all(&self, caller: &Caller, privileges: u64) -> bool {
        self.may(caller, SystemPrivilege::Grant)
            || (0..u64::BITS).map(|n| 1_u64 << n).filter(|one| privileges & one != 0).all(|one| {
                self.has(caller, |granted| granted.system & granted.system_grantable & one != 0)
            })
    }

    /// Returns whether the caller may continue as another user with `EXECUTE AS`. The privilege on
    /// all users does not cover administrators.
    pub fn may_impersonate(&self, caller: &Caller, user: u64) -> bool {
        let by_all = !self.is_protected(user) && !self.is_administrator(user);
        self.users.contains_key(&user)
            && self.has(caller, |Granted { impersonates, .. }| {
                impersonates.contains(&user) || by_all && impersonates.contains(&ALL_USERS)
            })
    }

    /// Checks that the caller has a privilege on the cluster.
    ///
    /// # Errors
    /// Fails with [`errors::DENIED`] and the text of StarRocks if not.
    pub fn check(&self, caller: &Caller, privilege: SystemPrivilege) -> Result<(), Failure> {
        if self.may(caller, privilege) {
            return Ok(());
        }
        Err(self.denied(caller, privilege.keyword(), "SYSTEM"))
    }

    /// Returns the refusal of a request because the caller lacks a privilege on `object`, such as
    /// `SYSTEM` or `USER jack`.
    pub fn denied(&self, caller: &Caller, privilege: &str, object: &str) -> Failure {
        let names = |are_active| {
            let names = self.role_names(caller, are_active);
            if names.is_empty() { "NONE".to_owned() } else { format!("[{}]", names.join(", ")) }
        };
        let message = format!(
            "Access denied; you need (at least one of) the {privilege} privilege(s) on {object} \
             for this operation. Please ask the admin to grant permission(s) or try activating \
             existing roles using <set [default] role>. Current role(s): {}. Inactivated role(s): \
             {}.",
            names(true),
            names(false)
        );
        Failure::of(errors::DENIED, message)
    }

    /// Returns the refusal of a change of security integrations by a caller who is not root.
    pub fn not_root(&self, caller: &Caller) -> Failure {
        let message = format!(
            "Access denied for user '{}': only the role root can change security integrations, \
             because a provider can put its users into any group",
            caller.name
        );
        Failure::of(errors::DENIED, message)
    }

    /// Returns the names of the roles that were granted to the caller's user and are active, or of
    /// those that are not.
    pub fn role_names(&self, caller: &Caller, are_active: bool) -> Vec<String> {
        let granted = self.granted_roles(caller).into_iter();
        let wanted = granted.filter(|role| caller.roles.contains(role) == are_active);
        wanted.filter_map(|role| Some(self.roles.get(&role)?.name.clone())).collect()
    }

    /// Returns the token with this SHA-256, and its number. The token may have expired.
    pub fn token(&self, sha256: &[u8; 32]) -> Option<(u64, &Token)> {
        let id = *self.token_hashes.get(sha256)?;
        Some((id, self.tokens.get(&id)?))
    }

    /// Returns the name of a user as `'jack'@'%'`, or that of a role. The number 1 belongs to a
    /// user and a role, which are both `root`; this returns the name of the user.
    pub fn name_of(&self, id: u64) -> Option<String> {
        let user = self.users.get(&id).map(|user| user.name.to_string());
        user.or_else(|| self.roles.get(&id).map(|role| role.name.clone()))
    }

    /// Returns these roles with all that they inherit. Leaves out roles that do not exist.
    pub(super) fn with_inherited(&self, roles: impl IntoIterator<Item = u64>) -> BTreeSet<u64> {
        let (mut next, mut found) = (Vec::from_iter(roles), BTreeSet::new());
        while let Some(id) = next.pop() {
            if let Some(role) = self.roles.get(&id)
                && found.insert(id)
            {
                next.extend(&role.granted.roles);
            }
        }
        found
    }

    /// Returns whether the caller is the host itself, has the role `root`, or was granted something
    /// that `suffices`, directly or by an active role.
    fn has(&self, caller: &Caller, suffices: impl Fn(&Granted) -> bool) -> bool {
        let Some(roles) = self.held_roles(caller) else { return false };
        if caller.id == Caller::HOST.id || roles.contains(&ROOT_ROLE) {
            return true;
        }
        let own = self.users.get(&caller.id).map(|user| &user.granted);
        let roles = roles.iter().filter_map(|role| self.roles.get(role));
        own.into_iter().chain(roles.map(|role| &role.granted)).any(suffices)
    }

    /// Returns the number for the next new account.
    pub(super) fn next_number(&self) -> u64 {
        self.newest + 1
    }

    /// Records that the level has risen.
    pub(super) fn set_level(&mut self, level: Level) {
        self.level = level;
    }

    /// Records that a number was given.
    pub(super) fn set_newest(&mut self, number: u64) {
        self.newest = number;
    }

    /// Adds or replaces a user. The name of a user never changes.
    pub(super) fn put_user(&mut self, id: u64, user: User) {
        self.user_names.insert(user.name.clone(), id);
        self.users.insert(id, user);
    }

    pub(super) fn remove_user(&mut self, id: u64) {
        if let Some(user) = self.users.remove(&id) {
            self.user_names.remove(&user.name);
        }
    }

    pub(super) fn set_connection_limit(&mut self, user: u64, limit: Option<u32>) {
        match limit {
            Some(limit) => self.connection_limits.insert(user, limit),
            None => self.connection_limits.remove(&user),
        };
    }

    /// Adds or replaces a role. The name of a role never changes.
    pub(super) fn put_role(&mut self, id: u64, role: Role) {
        self.role_names.insert(role.name.clone(), id);
        self.roles.insert(id, role);
    }

    pub(super) fn remove_role(&mut self, id: u64) {
        if let Some(role) = self.roles.remove(&id) {
            self.role_names.remove(&role.name);
        }
    }

    /// Adds or replaces a token. The secret of a token never changes.
    pub(super) fn put_token(&mut self, id: u64, token: Token) {
        self.token_hashes.insert(token.sha256, id);
        self.tokens.insert(id, token);
    }

    pub(super) fn remove_token(&mut self, id: u64) {
        if let Some(token) = self.tokens.remove(&id) {
            self.token_hashes.remove(&token.sha256);
        }
    }
}

/// Returns a set of privileges as [`Granted::system`] has it.
pub fn system_bits(privileges: &[SystemPrivilege]) -> u64 {
    privileges.iter().fold(0, |bits, privilege| bits | bit(*privilege))
}

/// Returns the privileges in a set (see [`Granted::system`]). Leaves out those that only a newer
/// release knows.
pub fn system_privileges(bits: u64) -> impl Iterator<Item = SystemPrivilege> {
    SystemPrivilege::ALL.into_iter().filter(move |privilege| bits & bit(*privilege) != 0)
}

/// The order of the variants is that of [`SystemPrivilege::ALL`].
fn bit(privilege: SystemPrivilege) -> u64 {
    1 << privilege as u32
}

#[cfg(test)]
mod tests;
