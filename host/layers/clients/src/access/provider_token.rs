//! The provider's token of a login, which is checked again when the accounts change. So whatever
//! would refuse a new login also ends the open ones.

use std::collections::HashSet;
use std::fmt;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};

use super::providers::Jwt;
use super::{Login, Logins};
use crate::state_machine::Accounts;

/// The token of an identity provider with which a client has logged in.
pub struct ProviderToken {
    text: Box<str>,
    /// The last accounts by which the token was valid.
    checked: Mutex<Weak<Accounts>>,
}

impl ProviderToken {
    /// Keeps a token that is valid by `accounts`.
    pub(super) fn new(text: &str, accounts: &Arc<Accounts>) -> Self {
        Self { text: text.into(), checked: Mutex::new(Arc::downgrade(accounts)) }
    }
}

impl PartialEq for ProviderToken {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for ProviderToken {}

/// Leaves out the text, which is a secret.
impl fmt::Debug for ProviderToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProviderToken").finish_non_exhaustive()
    }
}

impl Logins {
    /// Checks that the provider's token of a login would still give its name and its groups. Other
    /// logins pass. [`Login::check`] examines the rest.
    ///
    /// # Errors
    /// 1045 with the reason.
    pub(crate) fn confirm(&self, login: &Login, accounts: &Arc<Accounts>) -> Result<(), Failure> {
        let (Some(user), Some(token)) = (&login.external, &login.provider_token) else {
            return Ok(());
        };
        let now_us = self.source.now_us();
        let is_over = login.until_us.is_some_and(|until_us| until_us <= now_us);
        if !is_over && token.checked.lock().as_ptr() == Arc::as_ptr(accounts) {
            return Ok(());
        }
        let ended = |reason: &str| {
            let account = &login.account;
            let message = format!("Access denied: the session of {account} has ended: {reason}");
            Failure::of(errors::ACCESS_DENIED, message)
        };
        let parsed = Jwt::parse(&token.text).map_err(|reason| ended(&reason))?;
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
        *token.checked.lock() = Arc::downgrade(accounts);
        Ok(())
    }
}
