//! Logins of clients that send their credentials with each request, over HTTP and gRPC.
//!
//! A client sends user and password (`Basic`) or a token (`Bearer`) in the header `Authorization`.
//! Without this header, it is the user that its TLS certificate names. A client with neither is
//! `root` as long as `root` has no password. After that, it can only be a visitor.

#[cfg(test)]
pub(crate) mod fixture;
mod last;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub(crate) use last::{CheckedClient, checked_client};
use quorate_wire::roles::VISITOR;
use quorate_wire::{Failure, errors};

use crate::access::{Login, Logins, is_external_name, resembles_jwt};
use crate::security::PeerCertificate;
use crate::session::Sessions;

/// The values of the header `WWW-Authenticate` in the answer to a request without a valid login.
const CHALLENGES: [HeaderValue; 2] = [
    HeaderValue::from_static("Basic realm=\"quorate\", charset=\"UTF-8\""),
    HeaderValue::from_static("Bearer realm=\"quorate\""),
];
/// The header that PyIceberg sends if it has neither a token nor a password.
const WITHOUT_TOKEN: &str = "Bearer None";
/// Maximum length of user and password in Base64, in bytes. [`Logins`] limits that of tokens.
const BASIC_BYTES_MAX: usize = 4 << 10;

/// The other side of a connection.
#[derive(Debug, Clone)]
pub struct Peer {
    /// The IP address.
    pub address: IpAddr,
    /// The user that the client's TLS certificate names. `None` if the client has sent no
    /// certificate that this frontend could verify.
    pub certificate: Option<Arc<str>>,
    /// True if the connection may carry only probes, because it lacks TLS.
    pub is_exposed: bool,
}

impl Peer {
    /// Creates the other side of a connection from its address and its verified certificate.
    pub fn new(address: SocketAddr, certificate: Option<&Arc<PeerCertificate>>) -> Self {
        let user = certificate.and_then(|certificate| certificate.user());
        let address = address.ip().to_canonical();
        Self { address, certificate: user.map(Arc::from), is_exposed: false }
    }
}

/// The content of the header `Authorization`. There is no `Debug`, so that it cannot be logged.
pub enum Credentials {
    /// `Basic`: a user with a password, or with a token instead of it.
    Password {
        /// The name of the user.
        user: String,
        /// The password or token.
        password: String,
    },
    /// `Bearer`: a token.
    Token(String),
}

impl Credentials {
    /// Reads the header of a request. Returns `None` if there is none.
    ///
    /// # Errors
    /// 1045 if the header has another form.
    pub fn of(headers: &HeaderMap) -> Result<Option<Self>, Failure> {
        let header = headers.get(AUTHORIZATION).filter(|header| *header != WITHOUT_TOKEN);
        let Some(header) = header else { return Ok(None) };
        let read = Self::parse(header.as_bytes()).ok_or_else(|| {
            let message = "Access denied: the header Authorization must have the form 'Basic' with \
                           user and password in Base64, or 'Bearer' with a token";
            Failure::of(errors::ACCESS_DENIED, message)
        });
        read.map(Some)
    }

    fn parse(header: &[u8]) -> Option<Self> {
        let (scheme, value) = str::from_utf8(header).ok()?.split_once(' ')?;
        let value = value.trim();
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(Self::Token(value.to_owned()));
        }
        if !scheme.eq_ignore_ascii_case("basic") {
            return None;
        }
        let decoded = String::from_utf8(STANDARD.decode(value).ok()?).ok()?;
        // The name of a provider's user has a colon, and its token has none.
        let external = decoded.rsplit_once(':').filter(|(user, token)| {
            is_external_name(user) && user.len() <= BASIC_BYTES_MAX && resembles_jwt(token)
        });
        let (user, password) = external.or_else(|| decoded.split_once(':'))?;
        let fits = user.is_empty() || external.is_some() || value.len() <= BASIC_BYTES_MAX;
        fits.then(|| Self::new(user.to_owned(), password.to_owned()))
    }

    /// Returns the credentials for a name and a secret. A secret without a name is a token.
    pub(crate) fn new(user: String, secret: String) -> Self {
        if user.is_empty() {
            Self::Token(secret)
        } else {
            Self::Password { user, password: secret }
        }
    }

    /// Checks the credentials of a client. Records a refusal in the audit log.
    ///
    /// # Errors
    /// 1045 if they are wrong, and the errors of [`Logins`].
    pub(crate) async fn authenticate(
        self,
        sessions: &Sessions,
        peer: &Peer,
    ) -> Result<Login, Failure> {
        let (logins, address) = (sessions.logins(), peer.address);
        let (user, login) = match self {
            Self::Password { user, password } => {
                let login = if is_external_name(&user) && resembles_jwt(&password) {
                    Box::pin(logins.with_named_token(&user, &password, address)).await
                } else {
                    logins.with_password(&user, &password, address).await
                };
                (user, login)
            }
            Self::Token(token) => (String::new(), logins.with_token(&token, address).await),
        };
        login.inspect_err(|failure| sessions.audit().login(address, &user, Err(failure)))
    }
}

/// Finds out which user sends a request. Records a refusal in the audit log.
///
/// # Errors
/// 1045 if the credentials are wrong, or if there are none and `root` has a password.
pub(crate) async fn authenticate(
    sessions: &Sessions,
    peer: &Peer,
    headers: &HeaderMap,
) -> Result<Login, Failure> {
    let (logins, address) = (sessions.logins(), peer.address);
    if is_without_accounts(logins) {
        return logins.anonymous(address).await;
    }
    let (user, login) = match (Credentials::of(headers), &peer.certificate) {
        (Ok(Some(credentials)), _) => return credentials.authenticate(sessions, peer).await,
        (Ok(None), Some(user)) => (&**user, logins.with_certificate(user, address).await),
        (Ok(None), None) => match logins.anonymous(address).await {
            Err(refusal) if !sessions.visitors.is_audited(VISITOR) => return Err(refusal),
            login => ("", login),
        },
        (Err(failure), _) => ("", Err(failure)),
    };
    login.inspect_err(|failure| sessions.audit().login(address, user, Err(failure)))
}

/// Returns whether a request can only be that of a visitor. Wrong credentials never make one.
pub(crate) fn is_visitor(sessions: &Sessions, peer: &Peer, headers: &HeaderMap) -> bool {
    !headers.contains_key(AUTHORIZATION)
        && peer.certificate.is_none()
        && !sessions.logins().accounts().is_open()
}

/// Adds the ways to log in to an answer with status 401.
pub fn challenged(mut response: Response) -> Response {
    if response.status() == StatusCode::UNAUTHORIZED {
        for challenge in CHALLENGES {
            response.headers_mut().append(WWW_AUTHENTICATE, challenge);
        }
    }
    response
}

/// Returns whether there is nothing that credentials could name, because `root` has no password and
/// nobody has created other users, tokens or integrations. Until then every client is `root`, also
/// one that sends credentials, for example because its library demands some.
fn is_without_accounts(logins: &Logins) -> bool {
    let accounts = logins.accounts();
    accounts.is_open()
        && accounts.users().len() == 1
        && accounts.tokens().is_empty()
        && accounts.integrations().is_empty()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::session::fake::Fake;

    fn headers(authorization: &str) -> HeaderMap {
        HeaderMap::from_iter([(AUTHORIZATION, authorization.parse().unwrap())])
    }

    fn basic(text: &str) -> HeaderMap {
        headers(&format!("Basic {}", STANDARD.encode(text)))
    }

    fn peer(certificate: Option<&str>) -> Peer {
        Peer {
            address: [127, 0, 0, 1].into(),
            certificate: certificate.map(Arc::from),
            is_exposed: false,
        }
    }

    #[test]
    fn other_headers_are_refused() {
        for wrong in [
            "",
            "Basic",
            "Basic ?",
            "Basic cm9vdA==",
            "Negotiate abc",
            "qrt_abc",
            &format!("Basic {}", STANDARD.encode("a:".repeat(BASIC_BYTES_MAX))),
        ] {
            assert!(Credentials::of(&headers(wrong)).is_err(), "{wrong}");
        }
        assert!(matches!(Credentials::of(&HeaderMap::new()), Ok(None)));
    }

    #[test]
    fn a_colon_belongs_to_the_name_only_before_the_token_of_a_provider() {
        let jwt = format!("eyJ.{}.c", "b".repeat(BASIC_BYTES_MAX));
        for (name, secret) in
            [("ada", "a:b.c.d"), ("company:ada", jwt.as_str()), ("company:", jwt.as_str())]
        {
            let read = Credentials::of(&basic(&format!("{name}:{secret}")));
            let Ok(Some(Credentials::Password { user, password })) = read else { panic!("{name}") };
            assert_eq!((user.as_str(), password.as_str()), (name, secret));
        }
    }

    #[tokio::test]
    async fn a_refusal_does_not_repeat_a_token_that_was_sent_as_the_name() {
        let (fake, sessions) = Fake::sessions(1);
        fake.close(&[]);
        for token in [crate::access::new_api_token().0, "eyJ".repeat(200)] {
            let sent = basic(&format!("{token}:"));
            let refusal = authenticate(&sessions, &peer(None), &sent).await.unwrap_err();
            assert!(refusal.code == 1045 && !refusal.message.contains(&token[..20]), "{refusal}");
        }
    }

    #[tokio::test]
    async fn a_cluster_without_accounts_ignores_credentials() {
        let (_, sessions) = Fake::sessions(1);
        for sent in [HeaderMap::new(), headers("Bearer x"), basic("ada:x"), headers("Digest x")] {
            let login = authenticate(&sessions, &peer(Some("ada")), &sent).await.unwrap();
            assert_eq!(login.caller.name, "root");
        }
    }

    #[tokio::test]
    async fn the_header_goes_before_the_certificate() {
        let (fake, sessions) = Fake::sessions(1);
        fake.close(&[]);
        let user = async |certificate: Option<&str>, sent: HeaderMap| {
            let login = authenticate(&sessions, &peer(certificate), &sent).await;
            login.map(|login| login.caller.name).map_err(|failure| failure.code)
        };
        assert_eq!(user(None, HeaderMap::new()).await, Err(1045));
        assert_eq!(user(None, headers("Bearer None")).await, Err(1045));
        assert_eq!(user(None, basic("etl:secret")).await, Err(1045));
        assert_eq!(user(Some("etl"), basic("root:p w%")).await, Err(1045));
        assert_eq!(user(Some("nobody"), HeaderMap::new()).await, Err(1045));
        assert_eq!(user(None, basic("etl:p w%")).await.as_deref(), Ok("etl"));
        assert_eq!(user(Some("etl"), basic("root:secret")).await.as_deref(), Ok("root"));
        assert_eq!(user(Some("etl"), headers("Bearer None")).await.as_deref(), Ok("etl"));
    }
}
