//! Commands that create and remove tokens.

use quorate_sql::SystemPrivilege;
use quorate_wire::{Codec, errors};

use super::{check_comment, refuse, refuse_with, unknown};
use crate::state_machine::apply::host::{Halt, Host};
use crate::state_machine::keys;
use crate::types::{AccountName, Token};

/// Maximum number of tokens in a cluster. Further ones are refused.
pub const TOKENS_MAX: usize = 10_000;

/// Maximum number of tokens of a user. Further ones are refused.
pub const TOKENS_PER_USER_MAX: usize = 128;

/// Longest validity of a token, in seconds: ten years. A longer one is refused.
pub const TOKEN_SECONDS_MAX: u64 = 3650 * 24 * 3600;

/// Maximum number of expired tokens that are removed when a token is created.
const EXPIRED_REMOVED_MAX: usize = 16;

impl Host<'_> {
    /// Creates a token and returns its number.
    pub(super) fn create_token(
        &mut self,
        user: &AccountName,
        sha256: [u8; 32],
        roles: Option<Vec<String>>,
        valid_seconds: u64,
        comment: String,
    ) -> Result<u64, Halt> {
        let user = self.find_own(user)?;
        self.check_own(user)?;
        check_comment(&comment)?;
        if valid_seconds == 0 || valid_seconds > TOKEN_SECONDS_MAX {
            let message = format!("a token can be valid for 1 to {TOKEN_SECONDS_MAX} seconds");
            return Err(refuse(message));
        }
        let roles = roles.map(|names| self.granted_roles(user, &names)).transpose()?;
        self.check_token_roles(user, roles.as_deref())?;
        let (accounts, now_us) = (&self.registry.accounts, self.context.time_us);
        if accounts.token(&sha256).is_some() {
            return Err(refuse("this token exists already"));
        }
        let tokens = accounts.tokens().iter();
        let age_us = self.registry.timekeeping.age_us(now_us);
        let expired = tokens.filter(|(_, token)| token.expires_us <= age_us);
        // The user's own tokens come first, because they count towards its limit.
        let mut expired: Vec<_> = expired.map(|(id, it)| (it.user != user, *id)).collect();
        expired.sort_unstable();
        expired.truncate(EXPIRED_REMOVED_MAX);
        let own = accounts.tokens().values().filter(|token| token.user == user).count();
        let own = own - expired.iter().filter(|(is_other, _)| !is_other).count();
        if accounts.tokens().len() - expired.len() >= TOKENS_MAX || own >= TOKENS_PER_USER_MAX {
            return Err(refuse(format!(
                "a cluster can have at most {TOKENS_MAX} tokens, and a user {TOKENS_PER_USER_MAX}; \
                 remove one with DROP TOKEN first"
            )));
        }
        expired.into_iter().for_each(|(_, id)| self.remove_token(id));
        let expires_us = now_us.saturating_add(valid_seconds * 1_000_000);
        let id = self.take_number();
        let token = Token { user, sha256, roles, expires_us, created_us: now_us, comment };
        self.put_token(id, token);
        Ok(id)
    }

    /// Removes a token. Callers without the privilege `GRANT` do not learn which tokens others
    /// have.
    pub(super) fn drop_token(&mut self, id: u64) -> Result<u64, Halt> {
        let (accounts, caller) = (&self.registry.accounts, &self.context.caller);
        let owner = accounts.tokens().get(&id).map(|token| token.user);
        let may_drop = owner == Some(caller.id) || accounts.may(caller, SystemPrivilege::Grant);
        if owner.is_none() || !may_drop {
            return Err(unknown(format!("cannot find token {id}!")));
        }
        self.remove_token(id);
        Ok(1)
    }

    /// Removes all tokens.
    pub fn remove_all_tokens(&mut self) {
        let tokens: Vec<_> = self.registry.accounts.tokens().keys().copied().collect();
        tokens.into_iter().for_each(|id| self.remove_token(id));
    }

    pub fn put_token(&mut self, id: u64, token: Token) {
        self.put(keys::token(id), token.pack());
        self.accounts_mut().put_token(id, token);
    }

    pub(super) fn remove_token(&mut self, id: u64) {
        self.overlay.delete(keys::token(id));
        self.accounts_mut().remove_token(id);
    }

    /// Checks that a caller without the privilege `GRANT` does not give its new token roles that
    /// are not active. Otherwise a token with few roles could be exchanged for one with all.
    fn check_token_roles(&self, user: u64, roles: Option<&[u64]>) -> Result<(), Halt> {
        let (accounts, caller) = (&self.registry.accounts, &self.context.caller);
        let wanted = accounts.caller(user, roles).map(|caller| caller.roles).unwrap_or_default();
        let inactive = wanted.iter().find(|role| !caller.roles.contains(role));
        if let Some(inactive) = inactive
            && !accounts.may(caller, SystemPrivilege::Grant)
        {
            let message = format!(
                "a token cannot have the role {}, which is not active; activate it with SET ROLE, \
                 or name other roles",
                self.role_name(*inactive)
            );
            return Err(refuse_with(errors::DENIED, message));
        }
        Ok(())
    }
}
