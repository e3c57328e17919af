//! Keeps the provider's token of each open login, and checks it again when the accounts change. So
//! whatever would refuse a new login also ends the open ones.
//!
//! [`Login`] is public and cannot get a field for the token. All clones of a login share one
//! allocation for their external user, so its address finds the token.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};

use quorate_wire::{Failure, errors};

use super::providers::Jwt;
use super::{Login, Logins};
use crate::state_machine::Accounts;
use crate::types::ExternalUser;

/// The tokens of ended logins are removed when there are this many more tokens than twice the
/// number of logins that were open at the last removal.
const SPARE_MAX: usize = 64;

/// The tokens of open logins. There is no `Debug`, so that they cannot be logged.
#[derive(Default)]
pub(super) struct Proofs {
    by_address: HashMap<usize, Proof>,
    /// The number of tokens that the last removal has left.
    open: usize,
}

struct Proof {
    /// Keeps the address from being given to another user.
    user: Weak<ExternalUser>,
    token: Arc<str>,
    /// The last accounts by which the token was valid.
    checked: Weak<Accounts>,
}

impl Proofs {
    /// Keeps a token that is valid by `accounts` for as long as `user` exists.
    pub fn keep(&mut self, user: &Arc<ExternalUser>, token: &str, accounts: &Arc<Accounts>) {
        if self.by_address.len() >= 2 * self.open + SPARE_MAX {
            self.by_address.retain(|_, proof| proof.user.strong_count() > 0);
            self.open = self.by_address.len();
        }
        let (token, checked) = (token.into(), Arc::downgrade(accounts));
        let proof = Proof { user: Arc::downgrade(user), token, checked };
        self.by_address.insert(Arc::as_ptr(user).addr(), proof);
    }
}

impl Logins {
    /// Checks that the provider's token of a login would still give its name and its groups. Other
    /// logins pass. [`Login::check`] examines the rest.
    ///
    /// # Errors
    /// 1045 with the reason.
    pub(crate) fn confirm(&self, login: &Login, accounts: &Arc<Accounts>) -> Result<(), Failure> {
        let Some(user) = &login.external else { return Ok(()) };
        let now_us = self.source.now_us();
        let is_over = login.until_us.is_some_and(|until_us| until_us <= now_us);
        let token = match self.proofs.lock().by_address.get(&Arc::as_ptr(user).addr()) {
            Some(proof) if is_over || proof.checked.as_ptr() != Arc::as_ptr(accounts) => {
                Arc::clone(&proof.token)
            }
            // A program that embeds the host can make logins without a token.
            _ => return Ok(()),
        };
        let ended = |reason: &str| {
            let account = &login.account;
            let message = format!("Access denied: the session of {account} has ended: {reason}");
            Failure::of(errors::ACCESS_DENIED, message)
        };
        let parsed = Jwt::parse(&token).map_err(|reason| ended(&reason))?;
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
        self.proofs.lock().keep(user, &token, accounts);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_tokens_of_open_logins_stay() {
        let user = || {
            let (subject, name, groups) = Default::default();
            Arc::new(ExternalUser { integration: 1, subject, name, groups })
        };
        let (mut proofs, accounts, open) = (Proofs::default(), Arc::default(), user());
        proofs.keep(&open, "open", &accounts);
        for _ in 0..10 * SPARE_MAX {
            proofs.keep(&user(), "ended", &accounts);
        }
        assert!(proofs.by_address.len() <= 2 + SPARE_MAX);
        assert_eq!(&*proofs.by_address[&Arc::as_ptr(&open).addr()].token, "open");
    }
}
