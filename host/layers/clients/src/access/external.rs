//! The login of a client with the token of an identity provider.

use std::net::IpAddr;
use std::sync::Arc;

use quorate_wire::{Failure, errors};

use super::providers::{JWT_BYTES_MAX, Jwt, PAUSE, Providers, Refusal};
use super::{Login, Logins, ProviderToken};
use crate::types::AccountName;

/// Returns whether a name is that of an external user. No local user has a colon in its name.
pub fn is_external_name(name: &str) -> bool {
    name.contains(':')
}

/// Returns whether a token can only be that of a provider. The cluster's own are short, and have no
/// dot.
pub(super) fn is_of_provider(token: &str) -> bool {
    token.len() > JWT_BYTES_MAX || token.contains('.')
}

impl Logins {
    /// Returns this frontend's contact with the identity providers.
    pub fn providers(&self) -> &Arc<Providers> {
        &self.providers
    }

    /// Checks the token of a provider that a client sends as its password. `name` must be that of
    /// the token's user, or only its beginning up to the first colon.
    ///
    /// # Errors
    /// 1045 with the reason if the token is not valid, or is that of another user.
    pub(crate) async fn with_named_token(
        &self,
        name: &str,
        token: &str,
        address: IpAddr,
    ) -> Result<Login, Failure> {
        let login = self.with_provider_token(token, address).await?;
        let own = &login.caller.name;
        if own == name || own.split_inclusive(':').next() == Some(name) {
            return Ok(login);
        }
        Err(self.refuse(format!("Access denied for user '{name}': the token is that of '{own}'")))
    }

    pub(super) async fn with_provider_token(
        &self,
        token: &str,
        address: IpAddr,
    ) -> Result<Login, Failure> {
        let address = address.to_canonical();
        let refuse = |reason| self.refuse(format!("Access denied for '{address}': {reason}"));
        let token = Jwt::parse(token).map_err(refuse)?;
        if let Some(login) = self.find_external(&token).ok().filter(|login| self.admits(login)) {
            return Ok(login);
        }
        let refreshed = self.refresh().await;
        let mut found = self.find_external(&token);
        if let Err(Refusal { lacks_key: Some(id), .. }) = found {
            self.providers.renew(id, PAUSE).await;
            found = self.find_external(&token);
        }
        if found.as_ref().is_ok_and(|login| !self.admits(login)) {
            self.require_recent().await?;
            found = self.find_external(&token);
        }

        let Refusal { reason, lacks_key } = match found {
            Ok(login) => return Ok(login),
            Err(refusal) => refusal,
        };
        refreshed?;
        if lacks_key.is_some_and(|id| self.providers.may_lack_keys(id)) {
            let message = format!(
                "this frontend cannot get the newest keys of the provider, and by its old ones \
                 {reason}. Use another frontend, or try again later"
            );
            return Err(Failure::of(errors::NO_LEADER, message));
        }
        Err(refuse(reason))
    }

    fn find_external(&self, token: &Jwt<'_>) -> Result<Login, Refusal> {
        let accounts = self.accounts();
        let (user, until_us) = token.verify(accounts.integrations(), self.source.now_us())?;
        self.providers.note(token, &user, &accounts);
        Ok(Login {
            caller: accounts.external_caller(&user, None).unwrap_or_default(),
            account: AccountName { name: user.name.clone(), host: "%".to_owned() },
            token: None,
            until_us: Some(until_us),
            external: Some(Arc::new(user)),
            provider_token: Some(Arc::new(ProviderToken::new(token.text(), &accounts))),
            password: None,
        })
    }
}
