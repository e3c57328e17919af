//! The routes by which the console logs people in at an identity provider. They need no login.
//!
//! | route | body | answer |
//! |---|---|---|
//! | `GET /api/v1/providers` | | `providers`, each with `name` and `label` |
//! | `POST ../begin` | `provider` | `url`, `state`, `verifier`, `issuer` |
//! | `POST ../finish` | `provider`, `code`, `verifier` | `token`, `expires_in`, `user`, .. |
//! | `POST ../renew` | `provider`, `refresh_token` | the same, and a new `refresh_token` |

use std::sync::Arc;

use axum::extract::{ConnectInfo, Path, Request, State};
use axum::http::StatusCode;
use axum::http::header::{ORIGIN, REFERER};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use quorate_wire::{Failure, errors};
use reqwest::Url;
use serde::Deserialize;
use serde_json::{Value, json};

use super::calls::{failed, not_logged_in, receive};
use crate::access::{Begun, Grant};
use crate::config::Port;
use crate::http::Services;
use crate::session::FrontendServices;
use crate::session::credentials::Peer;

/// Maximum size of a request's body, in bytes.
const BODY_BYTES_MAX: usize = 64 << 10;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Step {
    Begin,
    Finish,
    Renew,
}

/// The body of a step. There is no `Debug`, so that it cannot be logged.
#[derive(Deserialize)]
struct Asked {
    provider: String,
    code: Option<String>,
    verifier: Option<String>,
    refresh_token: Option<String>,
}

pub(super) fn routes() -> Router<Arc<dyn FrontendServices>> {
    Router::new()
        .route("/api/v1/providers", get(list))
        .route("/api/v1/providers/{step}", post(step))
}

async fn list(State(services): Services) -> Json<Value> {
    let offered = services.logins().providers().offered().into_iter();
    let offered = offered.map(|(name, label)| json!({ "name": name, "label": label }));
    Json(json!({ "providers": offered.collect::<Vec<_>>() }))
}

async fn step(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Path(step): Path<Step>,
    request: Request,
) -> Response {
    match take(&*services, &peer, step, request).await {
        Ok(answer) => Json(answer).into_response(),
        Err(failure) if errors::INVALID_ARGUMENT.is(&failure) => {
            failed(StatusCode::BAD_REQUEST, &failure.message)
        }
        Err(failure) => not_logged_in(failure),
    }
}

/// Returns the address of the page at `origin`, without the final `/`. The provider must send the
/// browser back to the same origin, because only there does the page find its verifier.
fn page(origin: &str, public: Option<Url>, referrer: Option<&str>) -> String {
    let folder = referrer.and_then(|referrer| Url::parse(referrer).ok()?.join(".").ok());
    let mut known = public.iter().chain(&folder);
    let found = known.find(|url| url.origin().ascii_serialization() == origin);
    format!("{origin}{}", found.map_or("", |url| url.path().trim_end_matches('/')))
}

async fn take(
    services: &dyn FrontendServices,
    peer: &Peer,
    step: Step,
    request: Request,
) -> Result<Value, Failure> {
    let (head, body) = request.into_parts();
    let lacks = |what| Failure::of(errors::INVALID_ARGUMENT, format!("the request needs {what}"));
    // The guard has checked that the page is one of this cluster.
    let origin = head.headers.get(ORIGIN).and_then(|origin| origin.to_str().ok());
    let origin = origin.ok_or_else(|| lacks("the header Origin"))?;
    let referrer = head.headers.get(REFERER).and_then(|referrer| referrer.to_str().ok());
    let page = page(origin, services.config().public_url(Port::Http), referrer);
    let origin = page.as_str();
    let asked = serde_json::from_slice::<Asked>(&receive(body, BODY_BYTES_MAX).await?);
    let asked = asked.map_err(|_| lacks("a JSON object with the provider"))?;
    let (sessions, name) = (services.sessions(), &asked.provider);
    let logins = sessions.logins();
    let grant = match (step, &asked.code, &asked.verifier, &asked.refresh_token) {
        (Step::Begin, ..) => {
            let begun = logins.providers().begin(name, origin).await?;
            let Begun { url, state, verifier, issuer } = begun;
            let flow =
                json!({ "url": url, "state": state, "verifier": verifier, "issuer": issuer });
            return Ok(flow);
        }
        (Step::Finish, Some(code), Some(verifier), _) => Grant::Code { code, verifier, origin },
        (Step::Finish, ..) => return Err(lacks("code and verifier")),
        (Step::Renew, .., Some(token)) => Grant::Refresh(token),
        (Step::Renew, ..) => return Err(lacks("a refresh_token")),
    };
    let refused = |failure: &Failure| sessions.audit().login(peer.address, "", Err(failure));
    let exchanged = logins.providers().exchange(name, grant, peer.address).await;
    let (token, refresh) = exchanged.inspect_err(refused)?;
    let login = logins.with_token(&token, peer.address).await.inspect_err(refused)?;
    sessions.audit().login(peer.address, &login.caller.name, Ok(&login));
    Ok(json!({
        "token": token,
        "expires_in": logins.remaining(&login).unwrap_or_default().as_secs(),
        "user": login.caller.name,
        "refresh_token": refresh,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_sends_the_browser_back_to_the_page_also_under_a_path() {
        for (origin, referrer, expected) in [
            ("https://lake.test", None, "https://lake.test/quorate"),
            ("https://lake.test", Some("https://lake.test/"), "https://lake.test/quorate"),
            ("https://b.test", Some("https://b.test/a/b/?code=c/d"), "https://b.test/a/b"),
            ("https://b.test", Some("https://other.test/a/"), "https://b.test"),
            ("http://fe1:8030", None, "http://fe1:8030"),
        ] {
            let public = Url::parse("https://lake.test/quorate/").ok();
            assert_eq!(page(origin, public, referrer), expected);
        }
    }
}
