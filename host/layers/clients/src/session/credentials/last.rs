//! Remembers the last login of a connection. gRPC clients send their credentials with each request,
//! and most of them always send the same.

use std::sync::Arc;

use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, HeaderValue};
use parking_lot::Mutex;
use quorate_wire::Failure;
use subtle::ConstantTimeEq;

use super::{Peer, authenticate};
use crate::access::Login;
use crate::incoming::Caller;
use crate::session::Sessions;
use crate::state_machine::Accounts;

/// A client that has logged in.
pub struct CheckedClient {
    /// The other side of its connection.
    pub peer: Peer,
    /// Its user.
    pub login: Login,
}

/// The last login of a connection.
#[derive(Default)]
struct LastLogin(Mutex<Option<Checked>>);

/// Credentials that were valid. There is no `Debug`, so that they cannot be logged.
struct Checked {
    header: Option<HeaderValue>,
    /// The accounts before the check.
    accounts: Arc<Accounts>,
    client: Arc<CheckedClient>,
}

/// Finds out which client sends a request. Works as [`authenticate`], but does not check the
/// credentials of the last request again, unless an account has changed or a token has expired.
///
/// # Errors
/// As [`authenticate`].
pub async fn checked_client(
    sessions: &Sessions,
    caller: &Caller,
    headers: &HeaderMap,
) -> Result<Arc<CheckedClient>, Failure> {
    let last = caller.kept.get_or_init(|| Box::new(LastLogin::default()));
    let last = last.downcast_ref::<LastLogin>().expect("only this function keeps a value");
    let accounts = sessions.logins().accounts();
    let header = headers.get(AUTHORIZATION);
    let peer = Peer::new(caller.address, caller.certificate.as_ref());
    // The requests of a proxy have different peers on one connection.
    if let Some(client) = last.find(header, &accounts)
        && (client.peer.address, &client.peer.certificate) == (peer.address, &peer.certificate)
    {
        return Ok(client);
    }
    let login = authenticate(sessions, &peer, headers).await?;
    let client = Arc::new(CheckedClient { peer, login });
    let header = header.cloned();
    *last.0.lock() = Some(Checked { header, accounts, client: Arc::clone(&client) });
    Ok(client)
}

impl LastLogin {
    /// Returns the client if its last login still holds.
    fn find(
        &self,
        header: Option<&HeaderValue>,
        accounts: &Arc<Accounts>,
    ) -> Option<Arc<CheckedClient>> {
        let last = self.0.lock();
        let Checked { header: known, accounts: then, client } = last.as_ref()?;
        // A proxy may send the requests of several users on one connection. The time of the answer
        // must not tell them how much of a secret they have guessed.
        let is_same = match (known, header) {
            (Some(known), Some(header)) => known.as_bytes().ct_eq(header.as_bytes()).into(),
            (None, None) => true,
            _ => false,
        };
        let holds = is_same && Arc::ptr_eq(then, accounts) && client.login.check(accounts).is_ok();
        holds.then(|| Arc::clone(client))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::net::SocketAddr;

    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;
    use crate::session::credentials::fixture::DB_ADMIN;
    use crate::session::fake::Fake;

    #[tokio::test]
    async fn a_login_holds_for_the_same_credentials_until_accounts_change() {
        let (fake, sessions) = Fake::sessions(1);
        fake.close(&[]);
        let address = SocketAddr::from(([127, 0, 0, 1], 7));
        let caller = Caller { address, certificate: None, kept: Arc::default() };
        let basic = |text: &str| -> HeaderMap {
            let header = format!("Basic {}", STANDARD.encode(text)).parse().unwrap();
            HeaderMap::from_iter([(AUTHORIZATION, header)])
        };
        let (right, wrong) = (basic("etl:p w%"), basic("etl:p w&"));

        let first = checked_client(&sessions, &caller, &right).await.unwrap();
        assert!(Arc::ptr_eq(&first, &checked_client(&sessions, &caller, &right).await.unwrap()));
        for refused in [&wrong, &HeaderMap::new()] {
            assert!(checked_client(&sessions, &caller, refused).await.is_err());
        }
        fake.close(&[DB_ADMIN]);
        let second = checked_client(&sessions, &caller, &right).await.unwrap();
        assert!(second.login.caller.roles.contains(&DB_ADMIN));
        let other = Caller { address: SocketAddr::from(([10, 1, 0, 7], 7)), ..caller };
        let third = checked_client(&sessions, &other, &right).await.unwrap();
        assert_eq!(third.peer.address, other.address.ip(), "another client of the same proxy");
    }
}
