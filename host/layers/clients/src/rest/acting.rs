//! Serves a program that acts for its users, as a shared Trino does.
//!
//! Trino exchanges a JWT with the name of its user, and proves only its own login. Nobody has
//! signed the JWT, so the name counts only if that login was granted `IMPERSONATE`.

use axum::http::HeaderMap;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_wire::{Failure, errors};
use serde_json::Value;

use crate::access::{ActingToken, Login};
use crate::session::Sessions;
use crate::session::credentials::{self, Credentials, Peer};

/// The token that a client wants to exchange.
#[derive(Clone, Copy)]
pub(super) enum Subject<'a> {
    /// A JWT that names a user.
    Named(&'a str),
    /// A token that the client has got before.
    Earlier(&'a str),
}

/// Returns the login of a request, and the user for whom the client acts, if there is one.
pub(super) async fn log_in(
    sessions: &Sessions,
    peer: &Peer,
    headers: &HeaderMap,
) -> Result<(Login, Option<u64>), Failure> {
    if let Ok(Some(Credentials::Token(text))) = Credentials::of(headers)
        && let Some(token) = ActingToken::parse(&text)
    {
        return Ok((actor(sessions, peer, token).await?, Some(token.user)));
    }
    Ok((credentials::authenticate(sessions, peer, headers).await?, None))
}

/// Returns the login that has got a token for a user. Records a refusal in the audit log.
pub(super) async fn actor(
    sessions: &Sessions,
    peer: &Peer,
    token: ActingToken<'_>,
) -> Result<Login, Failure> {
    let login = sessions.logins().with_acting_token(token, peer.address).await;
    login.inspect_err(|failure| sessions.audit().login(peer.address, "", Err(failure)))
}

/// Returns the token that answers an exchange: one for the subject's user, or the actor's `own`.
/// With the latter comes a warning if the subject is another user. Records a refusal in the audit
/// log.
pub(super) async fn exchange(
    sessions: &Sessions,
    peer: &Peer,
    actor: &Login,
    own: String,
    subject: Subject<'_>,
) -> Result<(String, Option<String>), Failure> {
    let logins = sessions.logins();
    let exchanged = async {
        let is_shared = logins.acts_for_others(actor).await;
        let user = match subject {
            Subject::Named(jwt) if is_shared => {
                let name = name_in(jwt).ok_or_else(nameless)?;
                Some(logins.named_user(actor, &name, peer.address).await?)
            }
            // Iceberg's Java library renews each token with the actor's password, also one that a
            // user has made up. No renewal may give a user the rights of the actor.
            Subject::Earlier(text) if is_shared || ActingToken::parse(text).is_some() => {
                logins.earlier_user(actor, text)?
            }
            Subject::Named(_) | Subject::Earlier(_) => None,
        };
        let name = &actor.caller.name;
        let is_other =
            matches!(subject, Subject::Named(jwt) if name_in(jwt).as_ref() != Some(name));
        let warning = (is_other && user.is_none()).then(|| {
            format!(
                "This token has the privileges of {name}, and not those of the named user. For \
                 those, {name} needs GRANT IMPERSONATE"
            )
        });
        match user {
            Some(user) => Ok((logins.issue_for(actor, &own, user)?, warning)),
            None => Ok((own, warning)),
        }
    };
    let name = &actor.caller.name;
    exchanged.await.inspect_err(|failure| sessions.audit().login(peer.address, name, Err(failure)))
}

/// Returns the subject of an unsigned JWT. The sender of a signed one would expect a check.
fn name_in(jwt: &str) -> Option<String> {
    let (_, claims) = jwt.strip_suffix('.')?.split_once('.')?;
    let claims: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(claims).ok()?).ok()?;
    claims["sub"].as_str().map(str::to_owned)
}

fn nameless() -> Failure {
    let message = "Access denied: the subject_token must be an unsigned JWT that names a user in \
                   the claim sub";
    Failure::of(errors::ACCESS_DENIED, message)
}
