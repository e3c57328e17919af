//! Issues tokens to clients of Iceberg catalogs: `POST /v1/oauth/tokens`.
//!
//! Clients such as PyIceberg, Spark and Trino have a setting `credential` with user and password.
//! They exchange it here for a token, which they send with all other requests. The host answers
//! these requests itself, because it knows the users and the module does not.
//!
//! Supports client credentials (RFC 6749, section 4.4), and the exchange of a token for a newer one
//! (RFC 8693). Scopes have no effect: the roles of the user decide.
//!
//! A token that was issued here cannot be exchanged, or a thief could renew it for ever. Iceberg's
//! Java library (from 1.2 on) then asks again with user and password, some minutes before the token
//! expires. It never asks again after a renewal has failed, and goes on with the token that it has.
//! So a client with an API token gets that token itself, which outlives a failed renewal.
//!
//! Trino can send a JWT that names its user, to be exchanged: see [`acting`].

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use percent_encoding::percent_decode_str;
use quorate_wire::{Failure, Header, errors};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::acting::{self, Subject};
use crate::access::ActingToken;
use crate::session::credentials::{Credentials, Peer, authenticate};
use crate::session::{HttpReply, Sessions, shortened};

/// The path at which clients of Iceberg ask for tokens, unless they are configured otherwise.
const PATH: &str = "/v1/oauth/tokens";
/// The names of the two grants.
const CREDENTIALS: &str = "client_credentials";
const EXCHANGE: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
/// The type of all tokens.
const ACCESS_TOKEN: &str = "urn:ietf:params:oauth:token-type:access_token";
/// The type of the token with which Trino names its user.
const JWT: &str = "urn:ietf:params:oauth:token-type:jwt";
/// The scope of all tokens: that of the specification.
const SCOPE: &str = "catalog";
/// Maximum size of a request's body, in bytes.
const BODY_BYTES_MAX: usize = 16 << 10;
/// Time in which the body must arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// A token, and the time for which it is valid.
struct Issued {
    token: String,
    valid: Duration,
    warning: Option<String>,
}

/// The reason why a client gets no token.
enum Refusal {
    /// The request is malformed.
    Invalid(&'static str),
    /// This way to get a token is not offered.
    Grant,
    /// The credentials were not accepted, or could not be checked.
    Login(Failure),
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Self {
        Self::Login(failure)
    }
}

/// Returns whether a request asks for a token.
pub fn asks_for_token(request: &Parts) -> bool {
    request.method == Method::POST && request.uri.path() == PATH
}

/// Answers a request for a token.
pub async fn answer(sessions: &Sessions, peer: &Peer, request: &Parts, body: Body) -> HttpReply {
    match issue(sessions, peer, request, body).await {
        Ok(Issued { token, valid, warning }) => {
            let mut answer = json!({
                "access_token": token,
                "token_type": "bearer",
                "expires_in": valid.as_secs(),
                "issued_token_type": ACCESS_TOKEN,
                "scope": SCOPE,
            });
            if let Some(warning) = warning {
                answer["warning"] = warning.into();
            }
            reply(StatusCode::OK, &answer)
        }
        Err(refusal) => refusal.reply(),
    }
}

async fn issue(
    sessions: &Sessions,
    peer: &Peer,
    request: &Parts,
    body: Body,
) -> Result<Issued, Refusal> {
    let body = timeout(BODY_TIMEOUT, to_bytes(body, BODY_BYTES_MAX)).await;
    let body = body.map_err(|_| Refusal::Invalid("the body did not arrive in time"))?;
    let body = body.map_err(|_| Refusal::Invalid("the body is incomplete, or over 16 KiB"))?;
    let wrong = "the body must contain parameters as application/x-www-form-urlencoded, each once";
    let mut form = parameters(&body).ok_or(Refusal::Invalid(wrong))?;
    let client = client(request, &mut form)?;
    let grant = form.remove("grant_type");
    let is_for_user = grant.as_deref() == Some(EXCHANGE)
        && form.get("subject_token_type").is_some_and(|kind| kind == JWT);
    let text = form.get("subject_token").cloned().unwrap_or_default();
    let subject = if is_for_user { Subject::Named(&text) } else { Subject::Earlier(&text) };
    let client = match (grant.as_deref(), client) {
        (None, _) => return Err(Refusal::Invalid("the parameter grant_type is missing")),
        (Some(CREDENTIALS), None) => {
            return Err(Refusal::Invalid("the client_secret is missing"));
        }
        (Some(CREDENTIALS), Some(client)) => client,
        // Clients send a token that has expired together with user and password.
        (Some(EXCHANGE), Some(client @ Credentials::Password { .. })) => client,
        (Some(EXCHANGE), client) if is_for_user => {
            match form.remove("actor_token").map(Credentials::Token).or(client) {
                Some(actor) => actor,
                None => {
                    let login = authenticate(sessions, peer, &request.headers).await?;
                    let (own, valid) = sessions.logins().issue(&login).await?;
                    let (token, warning) =
                        acting::exchange(sessions, peer, &login, own, subject).await?;
                    return Ok(Issued { token, valid, warning });
                }
            }
        }
        (Some(EXCHANGE), _) => {
            let old = old_token(&mut form)?;
            if let Some(token) = ActingToken::parse(&old) {
                let actor = acting::actor(sessions, peer, token).await?;
                let valid = sessions.logins().next_renewal(&actor)?;
                return Ok(Issued { token: old, valid, warning: None });
            }
            Credentials::Token(old)
        }
        (Some(_), _) => return Err(Refusal::Grant),
    };
    let (Credentials::Password { password: secret, .. } | Credentials::Token(secret)) = &client;
    let secret = secret.clone();
    let (logins, login) = (sessions.logins(), client.authenticate(sessions, peer).await?);
    let (own, valid) = match logins.remaining(&login) {
        Some(remaining) if is_for_user => (secret, remaining),
        _ if login.is_by_token() => logins.renew(&login, secret)?,
        _ => logins.issue(&login).await?,
    };
    if grant.as_deref() != Some(EXCHANGE) {
        return Ok(Issued { token: own, valid, warning: None });
    }
    let (token, warning) = acting::exchange(sessions, peer, &login, own, subject).await?;
    Ok(Issued { token, valid, warning })
}

/// Returns the credentials of the client: those in the body, or else those in the header. Some
/// clients also send a token in the header when they send user and password in the body.
fn client(
    request: &Parts,
    form: &mut BTreeMap<String, String>,
) -> Result<Option<Credentials>, Failure> {
    let Some(secret) = form.remove("client_secret") else {
        return Credentials::of(&request.headers);
    };
    Ok(Some(Credentials::new(form.remove("client_id").unwrap_or_default(), secret)))
}

/// Returns the token that a client wants to replace by a newer one. An `actor_token` is ignored:
/// the client gets no other rights than it had.
fn old_token(form: &mut BTreeMap<String, String>) -> Result<String, Refusal> {
    if form.get("subject_token_type").is_some_and(|kind| kind != ACCESS_TOKEN) {
        return Err(Refusal::Invalid("the subject_token must be an access token or a JWT"));
    }
    form.remove("subject_token").ok_or(Refusal::Invalid("the parameter subject_token is missing"))
}

/// Returns the parameters in the body of a form. Returns `None` if the body is malformed, or if a
/// parameter is there twice.
fn parameters(body: &[u8]) -> Option<BTreeMap<String, String>> {
    let decode = |text: &str| {
        let text = text.replace('+', " ");
        Some(percent_decode_str(&text).decode_utf8().ok()?.into_owned())
    };
    let mut parameters = BTreeMap::new();
    for part in str::from_utf8(body).ok()?.split('&').filter(|part| !part.is_empty()) {
        let (name, value) = part.split_once('=')?;
        if parameters.insert(decode(name)?, decode(value)?).is_some() {
            return None;
        }
    }
    Some(parameters)
}

impl Refusal {
    fn reply(self) -> HttpReply {
        let (status, error, reason) = match self {
            Self::Invalid(reason) => {
                (StatusCode::BAD_REQUEST, "invalid_request", reason.to_owned())
            }
            Self::Grant => {
                let reason = format!("the grant_type must be {CREDENTIALS} or {EXCHANGE}");
                (StatusCode::BAD_REQUEST, "unsupported_grant_type", reason)
            }
            Self::Login(failure) if errors::ACCESS_DENIED.is(&failure) => {
                (StatusCode::UNAUTHORIZED, "invalid_client", shortened(failure).message)
            }
            Self::Login(failure) => {
                let message = shortened(failure).message;
                (StatusCode::SERVICE_UNAVAILABLE, "temporarily_unavailable", message)
            }
        };
        // RFC 6749 allows no other characters.
        let allowed = |c: char| matches!(c, ' '..='~') && c != '"' && c != '\\';
        let reason: String = reason.chars().map(|c| if allowed(c) { c } else { '\'' }).collect();
        reply(status, &json!({ "error": error, "error_description": reason }))
    }
}

fn reply(status: StatusCode, answer: &Value) -> HttpReply {
    let header =
        |name: &str, value: &str| Header { name: name.to_owned(), value: value.to_owned() };
    let mut headers = vec![
        header(CONTENT_TYPE.as_str(), "application/json;charset=UTF-8"),
        header(CACHE_CONTROL.as_str(), "no-store"),
    ];
    if status == StatusCode::SERVICE_UNAVAILABLE {
        headers.push(header(RETRY_AFTER.as_str(), "1"));
    }
    HttpReply { status: status.as_u16(), headers, body: vec![answer.to_string().into()] }
}
