//! The released functions that return a bare login, which the host itself does not use.

use std::sync::Arc;

use axum::http::HeaderMap;
use quorate_wire::Failure;

use super::{Credentials, Peer, authenticate, checked_client};
use crate::access::Login;
use crate::incoming::Caller;
use crate::session::Sessions;

/// A client that has logged in.
pub struct Client {
    /// The other side of its connection.
    pub peer: Peer,
    /// Its user.
    pub login: Login,
}

impl Credentials {
    /// Checks the credentials of a client. Records a refusal in the audit log.
    ///
    /// # Errors
    /// 1045 if they are wrong, and the errors of `Logins`.
    pub async fn log_in(self, sessions: &Sessions, peer: &Peer) -> Result<Login, Failure> {
        Ok(sessions.logins().bare(self.authenticate(sessions, peer).await?))
    }
}

/// Finds out which user sends a request. Records a refusal in the audit log.
///
/// # Errors
/// 1045 if the credentials are wrong, or if there are none and `root` has a password.
pub async fn log_in(
    sessions: &Sessions,
    peer: &Peer,
    headers: &HeaderMap,
) -> Result<Login, Failure> {
    Ok(sessions.logins().bare(authenticate(sessions, peer, headers).await?))
}

/// Finds out which client sends a request. Works as [`log_in`], but does not check the credentials
/// of the last request again, unless an account has changed or a token has expired.
///
/// # Errors
/// As [`log_in`].
pub async fn client(
    sessions: &Sessions,
    caller: &Caller,
    headers: &HeaderMap,
) -> Result<Arc<Client>, Failure> {
    let checked = checked_client(sessions, caller, headers).await?;
    Ok(Arc::new(Client {
        peer: checked.peer.clone(),
        login: sessions.logins().bare(checked.login.clone()),
    }))
}
