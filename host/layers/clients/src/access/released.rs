//! The released ways to log in with a token, which the host itself does not use.
//!
//! A bare [`Login`] has no provider's token. A session that a program opens with it ends when its
//! time is over or its integration is dropped, but is not checked again after other changes.

use std::net::IpAddr;

use quorate_wire::Failure;

use super::{Login, Logins};

impl Logins {
    /// Checks an API token, a login token, or the token of an identity provider.
    ///
    /// # Errors
    /// 1045 if the token is unknown or has expired, or if its user cannot log in from this address.
    pub async fn with_token(&self, token: &str, address: IpAddr) -> Result<Login, Failure> {
        Ok(self.admit_token(token, address).await?.login)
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
        Ok(self.admit_named_token(name, token, address).await?.login)
    }
}
