//! The user of a session and its active roles.
//!
//! A session keeps the number of its user and the choice of roles. Before each statement it looks
//! both up in the accounts that this frontend has applied. So a revoked role is gone at the next
//! statement, and the session of a dropped user ends.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_sql::{Account, AccountStatement, NewPassword, RoleChoice, SystemPrivilege};
use quorate_wire::roles::{VISITOR, actor_mark};
use quorate_wire::{Failure, codec, errors};

use crate::access::{Login, Logins};
use crate::state_machine::{Accounts, ROOT_USER};
use crate::types::{AccountName, Caller, ExternalUser};

/// The user for whom the statements of a session run.
pub(super) struct Identity {
    /// The login; `None` before the client has authenticated.
    login: Option<Login>,
    /// The number of the user. `EXECUTE AS` changes it.
    user: u64,
    /// The users that `EXECUTE AS` has chosen, each once, with the caller who first did so.
    impersonated: BTreeMap<u64, Caller>,
    /// The number of the login's user, if the client has a token to act for `user`.
    actor: Option<u64>,
    /// The roles that the login allows, if it was made with a token for some of the user's roles.
    allowed: Option<Vec<u64>>,
    /// The roles that `SET ROLE` has chosen. `None` for those that are active after the login.
    chosen: Option<Vec<u64>>,
    /// The accounts from which the following fields were read.
    accounts: Option<Arc<Accounts>>,
    caller: Caller,
    account: String,
    roles: String,
}

/// A user for whom a session has run, with the roles that it had chosen.
pub(super) struct UserStep {
    user: u64,
    pub roles: Option<Vec<u64>>,
}
codec!(struct UserStep { user, roles });

impl Identity {
    /// Returns the identity of a session whose client has not authenticated.
    pub fn none() -> Self {
        Self {
            login: None,
            user: Caller::NOBODY.id,
            impersonated: BTreeMap::new(),
            actor: None,
            allowed: None,
            chosen: None,
            accounts: None,
            caller: Caller::NOBODY,
            account: String::new(),
            roles: String::new(),
        }
    }

    pub fn new(login: Login, accounts: &Accounts) -> Self {
        let (user, caller) = (login.caller.id, login.caller.clone());
        // A user's own roles may change while the session exists, those of a token may not.
        let token = login.token.and_then(|token| accounts.tokens().get(&token));
        let is_limited = token.is_some_and(|token| token.roles.is_some())
            || login.external.is_none()
                && accounts.caller(user, None).is_none_or(|own| own.roles != caller.roles);
        let allowed = is_limited.then(|| caller.roles.clone());
        let account = login.account.to_string();
        Self { login: Some(login), user, allowed, caller, account, ..Self::none() }
    }

    /// Checks that the login still holds, and looks up the user and its roles.
    ///
    /// # Errors
    /// Fails if [`Logins::confirm`] or [`refresh`](Self::refresh) fails.
    pub fn confirm(&mut self, logins: &Logins) -> Result<(), Failure> {
        let accounts = logins.accounts();
        if let Some(login) = &self.login {
            logins.confirm(login, &accounts)?;
        }
        self.refresh(&accounts)
    }

    /// Looks up the user and its roles, unless `accounts` are the same as before.
    ///
    /// # Errors
    /// 1045 if the client has not authenticated, if the user was dropped, if the privilege for an
    /// `EXECUTE AS` is gone, and the errors of `Login::check`.
    pub fn refresh(&mut self, accounts: &Arc<Accounts>) -> Result<(), Failure> {
        let Some(login) = &self.login else { return Err(denied("Access denied: log in first")) };
        login.check(accounts)?;
        // A visitor has no account in which anything could change.
        if self.user == VISITOR {
            return Ok(());
        }
        let is_anonymous = login.caller.is_anonymous;
        if self.accounts.as_ref().is_some_and(|known| Arc::ptr_eq(known, accounts)) {
            return Ok(());
        }
        let active = self.chosen.as_deref().or(self.allowed.as_deref());
        let found = match self.external() {
            Some(user) => accounts.external_caller(user, active).zip(Some(&login.account)),
            None => {
                let account = accounts.users().get(&self.user).map(|user| &user.name);
                accounts.caller(self.user, active).zip(account)
            }
        };
        let Some((caller, account)) = found else {
            let message = format!("Access denied: user {} was dropped", self.account);
            return Err(denied(&message));
        };
        let mut steps = self.impersonated.iter();
        if let Some((_, by)) = steps.find(|(user, by)| !accounts.may_impersonate(by, **user)) {
            return Err(denied(&format!(
                "Access denied: user '{}' has lost the privilege IMPERSONATE that this session \
                 has used; log in again",
                by.name
            )));
        }
        self.account = account.to_string();
        let names = accounts.role_names(&caller, true);
        self.roles = if names.is_empty() { "NONE".to_owned() } else { names.join(", ") };
        // `EXECUTE AS` does not replace the missing password.
        self.caller = Caller { is_anonymous, ..caller };
        self.caller.roles.extend(self.actor.map(actor_mark));
        self.accounts = Some(Arc::clone(accounts));
        Ok(())
    }

    /// Makes the roles active that are active after the login. The user stays the one that `EXECUTE
    /// AS` has chosen.
    pub fn reset(&mut self) {
        self.chosen = None;
        self.accounts = None;
    }

    /// Executes `SET ROLE`.
    ///
    /// # Errors
    /// 3523 if there is no such role, 3530 if the user does not have it.
    pub fn set_roles(
        &mut self,
        choice: &RoleChoice,
        accounts: &Arc<Accounts>,
    ) -> Result<(), Failure> {
        self.refresh(accounts)?;
        let granted = accounts.granted_roles(&self.caller);
        let is_allowed =
            |role: &&u64| self.allowed.as_ref().is_none_or(|allowed| allowed.contains(role));
        let own: Vec<u64> = granted.iter().filter(is_allowed).copied().collect();
        let find = |name: &String| match accounts.find_role(name) {
            None => Err(unknown(format!("Cannot find role {name}"))),
            Some(role) if own.contains(&role) => Ok(role),
            Some(_) => {
                let message = format!("Role {name} is not granted to {}", self.account);
                Err(Failure::of(errors::ROLE_NOT_GRANTED, message))
            }
        };
        let find_all =
            |names: &[String]| names.iter().map(&find).collect::<Result<Vec<u64>, Failure>>();
        self.chosen = match choice {
            RoleChoice::Default => None,
            RoleChoice::None => Some(Vec::new()),
            RoleChoice::Some(names) => Some(find_all(names)?),
            RoleChoice::All { except } => {
                let except = find_all(except)?;
                Some(own.iter().copied().filter(|role| !except.contains(role)).collect())
            }
        };
        self.accounts = None;
        self.refresh(accounts)
    }

    /// Executes `EXECUTE AS .. WITH NO REVERT`: the session continues as another user, with the
    /// default roles of that user.
    ///
    /// # Errors
    /// 5203 without the privilege `IMPERSONATE` on the user, or if there is no such user. Only
    /// those who may list all users learn that there is none, with error 3523.
    pub fn impersonate(
        &mut self,
        account: &Account,
        accounts: &Arc<Accounts>,
    ) -> Result<(), Failure> {
        let name = AccountName::from(account);
        let target = match accounts.find_user(&name) {
            Some(user) if accounts.may_impersonate(&self.caller, user) => user,
            None if accounts.may(&self.caller, SystemPrivilege::Grant) => {
                return Err(unknown(format!("cannot find user {name}!")));
            }
            _ => {
                let object = format!("USER {name}");
                return Err(accounts.denied(&self.caller, "IMPERSONATE", &object));
            }
        };
        self.switch_to(target, accounts)
    }

    /// Returns the way from the login's user to the present one.
    pub fn steps(&self) -> Vec<UserStep> {
        let mut steps = vec![UserStep { user: self.user, roles: self.chosen.clone() }];
        let mut user = self.user;
        // Each caller was reached before the user that it chose, so the way leads to the login.
        while let Some(by) = self.impersonated.get(&user) {
            user = by.id;
            steps.push(UserStep { user, roles: Some(by.roles.clone()) });
            if self.login.as_ref().is_none_or(|login| login.caller.id == user) {
                break;
            }
        }
        steps.reverse();
        steps
    }

    /// Takes these [`steps`](Self::steps) again. The first one is for the login's user, whichever
    /// it names. Roles that a user lacks, or that the login does not allow, stay inactive.
    ///
    /// # Errors
    /// 5203 if a user may not impersonate the next one, and those of [`refresh`](Self::refresh).
    pub fn resume(
        &mut self,
        steps: Vec<UserStep>,
        accounts: &Arc<Accounts>,
    ) -> Result<(), Failure> {
        for (at, UserStep { user, mut roles }) in steps.into_iter().enumerate() {
            if at > 0 {
                if !accounts.may_impersonate(&self.caller, user) {
                    let object = "the USER of EXECUTE AS";
                    return Err(accounts.denied(&self.caller, "IMPERSONATE", object));
                }
                self.switch_to(user, accounts)?;
            }
            if let (Some(roles), Some(allowed)) = (&mut roles, &self.allowed) {
                roles.retain(|role| allowed.contains(role));
            }
            (self.chosen, self.accounts) = (roles, None);
            self.refresh(accounts)?;
        }
        Ok(())
    }

    /// Continues as the user for whom the login acts, with the default roles of that user.
    ///
    /// # Errors
    /// As for [`refresh`](Self::refresh).
    pub fn act_for(&mut self, user: u64, accounts: &Arc<Accounts>) -> Result<(), Failure> {
        self.actor = Some(self.user);
        self.switch_to(user, accounts)
    }

    fn switch_to(&mut self, target: u64, accounts: &Arc<Accounts>) -> Result<(), Failure> {
        // `Login::check` decides whether a client without a password may go on.
        let by = Caller { is_anonymous: false, ..self.caller.clone() };
        self.impersonated.entry(target).or_insert(by);
        (self.user, self.allowed, self.chosen, self.accounts) = (target, None, None, None);
        self.refresh(accounts)
    }

    /// Checks that a session that began with a token does not use its user's rights over the own
    /// account. Otherwise a token for one role could make itself another one for all roles, or
    /// outlive its expiry. Nor may a session after `EXECUTE AS`, whose access would outlive the
    /// privilege `IMPERSONATE`.
    ///
    /// # Errors
    /// 5203 if the statement changes the own account.
    pub fn check_own(&self, statement: &AccountStatement) -> Result<(), Failure> {
        let by_token = self.login.as_ref().is_some_and(|login| login.is_by_token());
        if !by_token && self.allowed.is_none() && self.impersonated.is_empty() {
            return Ok(());
        }
        let is_own = |user: &Account| self.is_own(user);
        let changes_own = match statement {
            AccountStatement::SetPassword { user, .. }
            | AccountStatement::CreateToken { user, .. } => user.as_ref().is_none_or(is_own),
            AccountStatement::AlterUser { user, .. }
            | AccountStatement::SetDefaultRoles { user, .. } => is_own(user),
            _ => false,
        };
        if !changes_own {
            return Ok(());
        }
        if !self.impersonated.is_empty() {
            let message = "Access denied: after EXECUTE AS, a session cannot change the password, \
                           default roles and tokens of its account; log in as that user";
            return Err(Failure::of(errors::DENIED, message));
        }
        if self.external().is_some() {
            let message = "Access denied: a user of an identity provider has no password, default \
                           roles or tokens here; get a token from the provider";
            return Err(Failure::of(errors::DENIED, message));
        }
        let message = "Access denied: a client that logged in with a token cannot change passwords, \
                       default roles and tokens of its own account; log in with the password";
        Err(Failure::of(errors::DENIED, message))
    }

    /// Returns whether a statement of this session gives `root` its first password, so that other
    /// clients must log in.
    pub fn closes(&self, statement: &AccountStatement) -> bool {
        let (is_own, password) = match statement {
            AccountStatement::SetPassword { user, password } => {
                (user.as_ref().is_none_or(|user| self.is_own(user)), password)
            }
            AccountStatement::AlterUser { user, password, .. } => (self.is_own(user), password),
            _ => return false,
        };
        let is_empty =
            matches!(password, NewPassword::Clear { password, .. } if password.is_empty());
        self.caller.is_anonymous && self.caller.id == ROOT_USER && is_own && !is_empty
    }

    /// Lets the session continue after a statement that [`closes`](Self::closes) the cluster: its
    /// client knows the password, because it has chosen it.
    pub fn know_password(&mut self) {
        if let Some(login) = &mut self.login {
            login.caller.is_anonymous = false;
        }
        self.accounts = None;
    }

    /// Returns whether a statement changes the password with which this session has logged in.
    pub fn changes_password(&self, statement: &AccountStatement) -> bool {
        let is_own = match statement {
            AccountStatement::SetPassword { user, .. } => {
                user.as_ref().is_none_or(|user| self.is_own(user))
            }
            AccountStatement::AlterUser { user, .. } => self.is_own(user),
            _ => false,
        };
        let is_by_password = |login: &Login| login.password.is_some() || login.caller.is_anonymous;
        is_own && self.login.as_ref().is_some_and(is_by_password)
    }

    /// Lets the session outlast its own [change of the password](Self::changes_password), but not
    /// the next one.
    pub fn follow_password(&mut self, accounts: &Accounts) {
        if let Some(login) = &mut self.login {
            login.bind_to_password(accounts);
        }
    }

    /// Returns the user of an identity provider, unless `EXECUTE AS` has replaced it.
    fn external(&self) -> Option<&ExternalUser> {
        self.login.as_ref().filter(|login| login.caller.id == self.user)?.external.as_deref()
    }

    fn is_own(&self, user: &Account) -> bool {
        AccountName::from(user).to_string() == self.account
    }

    /// The user with its active roles.
    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    /// The name with which the client logged in. Empty before that.
    pub fn user(&self) -> &str {
        self.login.as_ref().map_or("", |login| login.caller.name.as_str())
    }

    /// The account whose privileges count, such as `'jack'@'%'`. Empty before the login.
    pub fn account(&self) -> &str {
        &self.account
    }

    /// The names of the active roles, or `NONE`.
    pub fn roles(&self) -> &str {
        &self.roles
    }
}

fn denied(message: &str) -> Failure {
    Failure::of(errors::ACCESS_DENIED, message)
}

fn unknown(message: String) -> Failure {
    Failure::of(errors::UNKNOWN_ACCOUNT, message)
}
