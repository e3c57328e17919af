//! The released ways to log in with a token, which the host itself does not use.
//!
//! A bare [`Login`] has no room for a provider's token. So the frontend keeps the token of each one
//! that it gives out, and finds it again when a program opens a session with that login.

use std::net::IpAddr;

use quorate_wire::Failure;

use super::{Authenticated, Login, Logins};

/// The user and the end of a provider's login.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct BareKey {
    integration: u64,
    subject: String,
    until_us: Option<u64>,
}

impl BareKey {
    fn of(login: &Login) -> Option<Self> {
        let (user, until_us) = (login.external.as_ref()?, login.until_us);
        Some(Self { integration: user.integration, subject: user.subject.clone(), until_us })
    }
}

impl Logins {
    /// Checks an API token, a login token, or the token of an identity provider.
    ///
    /// # Errors
    /// 1045 if the token is unknown or has expired, or if its user cannot log in from this address.
    pub async fn with_token(&self, token: &str, address: IpAddr) -> Result<Login, Failure> {
        Ok(self.bare(self.admit_token(token, address).await?))
    }

    /// Checks the token of a provider that a client sends as its password. `name` must be that of
    /// the token's user, or only its beginning up to the first colon.
    ///
    /// # Errors
    /// 1045 with the reason if the token is not valid, or is that of another user.
    pub async fn with_named_token(
        &self,
        name: &str,
        token: &str,
        address: IpAddr,
    ) -> Result<Login, Failure> {
        Ok(self.bare(self.admit_named_token(name, token, address).await?))
    }

    /// Returns the bare login, and keeps its provider's token.
    pub(crate) fn bare(&self, whole: Authenticated) -> Login {
        if let Some(key) = BareKey::of(&whole) {
            self.given_out.insert(key, whole.clone());
        }
        whole.login
    }

    /// Returns a bare login with its provider's token. A program can also make logins without any.
    pub(crate) fn whole(&self, login: Login) -> Authenticated {
        match BareKey::of(&login).and_then(|key| self.given_out.get(&key)) {
            Some(mut whole) => {
                whole.login = login;
                whole
            }
            None => Authenticated::plain(login),
        }
    }
}
