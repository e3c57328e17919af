//! A login together with the provider's token, which is checked again when the accounts change. So
//! whatever would refuse a new login also ends the open ones.

use std::collections::HashSet;
use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};

use super::providers::Jwt;
use super::{Login, Logins};
use crate::state_machine::Accounts;
use crate::types::Caller;

/// A client whose credentials were right, with what proves that again. The host's own servers use
/// this type, because the released [`Login`] can get no field.
#[derive(Clone)]
pub struct Authenticated {
    pub login: Login,
    proof: Option<Arc<Proof>>,
}

struct Proof {
    token: Box<str>,
    /// The last accounts by which the token was valid.
    checked: Mutex<Weak<Accounts>>,
}

impl Authenticated {
    /// Returns a login that has no provider's token to check again.
    pub fn plain(login: Login) -> Self {
        Self { login, proof: None }
    }

    /// Returns the login with a provider's token that is valid by `accounts`.
    pub(super) fn by_provider(login: Login, token: &str, accounts: &Arc<Accounts>) -> Self {
        let proof = Proof { token: token.into(), checked: Mutex::new(Arc::downgrade(accounts)) };
        Self { login, proof: Some(Arc::new(proof)) }
    }

    /// Returns the same login with other active roles.
    pub fn with_caller(self, caller: Caller) -> Self {
        Self { login: Login { caller, ..self.login }, ..self }
    }
}

impl Deref for Authenticated {
    type Target = Login;

    fn deref(&self) -> &Login {
        &self.login
    }
}

/// Leaves out the token.
impl fmt::Debug for Authenticated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.login.fmt(f)
    }
}

impl Logins {
    /// Checks that the provider's token of a login would still give its name and its groups. Other
    /// logins pass. [`Login::check`] examines the rest.
    ///
    /// # Errors
    /// 1045 with the reason.
    pub(crate) fn confirm(
        &self,
        login: &Authenticated,
        accounts: &Arc<Accounts>,
    ) -> Result<(), Failure> {
        let (Some(user), Some(proof)) = (&login.external, &login.proof) else { return Ok(()) };
        let now_us = self.source.now_us();
        let is_over = login.until_us.is_some_and(|until_us| until_us <= now_us);
        if !is_over && proof.checked.lock().as_ptr() == Arc::as_ptr(accounts) {
            return Ok(());
        }
        let ended = |reason: &str| {
            let account = &login.account;
            let message = format!("Access denied: the session of {account} has ended: {reason}");
            Failure::of(errors::ACCESS_DENIED, message)
        };
        let parsed = Jwt::parse(&proof.token).map_err(|reason| ended(&reason))?;
        let verified = parsed.verify(accounts.integrations(), now_us);
        let (now, _) = verified.map_err(|refusal| ended(&refusal.reason))?;
        if is_over {
            return Err(ended("it has lasted for quorate.session_seconds; log in again"));
        }
        // The user's name is one of its groups.
        let groups: HashSet<_> = now.groups.iter().collect();
        if !user.groups.iter().all(|group| groups.contains(group)) {
            return Err(ended("its token now gives another name or other groups; log in again"));
        }
        *proof.checked.lock() = Arc::downgrade(accounts);
        Ok(())
    }
}
