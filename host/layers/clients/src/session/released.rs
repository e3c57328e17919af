//! The released functions that take a bare login, which the host itself does not use.

use std::sync::Arc;

use quorate_wire::Failure;

use super::credentials::Peer;
use super::{AllOf, Messages, Session, Sessions, require, while_permitted};
use crate::access::{Authenticated, Login, Logins};

impl Session {
    /// Resets the session, sets its user and clears its current database. The server gets the login
    /// from [`Logins`](crate::access::Logins), which checks the credentials. Before this call, the
    /// session runs no statement.
    pub fn authenticate(&mut self, login: Login) {
        self.admit(self.sessions.logins().whole(login));
    }
}

/// Returns the login if its user has privileges on the cluster. Records `call`, which needs them,
/// in the audit log.
///
/// # Errors
/// 5203 without one of the privileges.
pub async fn permit(
    sessions: &Sessions,
    peer: &Peer,
    login: Login,
    privileges: AllOf,
    call: &str,
) -> Result<Login, Failure> {
    Ok(require(sessions, peer, Authenticated::plain(login), privileges, call).await?.login)
}

/// Passes on the messages of an answer as long as the client has privileges on the cluster. Ends
/// the answer with an error after a `REVOKE`, and after the user or token of the login was dropped
/// or has expired.
///
/// This frontend checks the accounts that it has applied, after it has made the message. So a
/// message about a log entry after the `REVOKE` is never sent, even if this frontend is behind.
pub fn while_allowed<T: Send + 'static>(
    messages: Messages<T>,
    logins: &Arc<Logins>,
    login: Login,
    privileges: AllOf,
) -> Messages<T> {
    while_permitted(messages, logins, logins.whole(login), privileges)
}
