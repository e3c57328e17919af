//! Serves the client for TypeScript, through which a page calls and watches a service.
//!
//! A request takes the way of `/modules/NAME/..` at `rest_port`, with the same privileges,
//! idempotency keys and audit. But a page reaches only its own port, and `rest_port` may be off.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{ConnectInfo, Extension, Path, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use quorate_wire::{Failure, Header, HttpRequest};

use super::calls::{open, receive};
use super::modules::{self, ModuleChoice};
use crate::access::Login;
use crate::http::{Services, refusal};
use crate::query::Held;
use crate::session::credentials::Peer;
use crate::session::web::{self, Replied};
use crate::session::{FrontendServices, PACKET_BYTES_MAX, Verdict, WatchClient};
use crate::types::EventPosition;

/// The headers that the module gets. The password or token of the user is not among them.
const REQUEST_HEADERS: [&str; 4] =
    ["content-type", "idempotency-key", "idempotency-floor", "quorate-order"];
/// The headers that the page gets. With others, a module could act in the console's name.
const ANSWER_HEADERS: [&str; 5] =
    ["content-type", "cache-control", "x-accel-buffering", EventPosition::HEADER, Verdict::HEADER];

pub(super) async fn call(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    Path(ModuleChoice { module }): Path<ModuleChoice>,
    request: Request,
) -> Response {
    // Any other module may read the path as it likes, or run a repeated command again. The session
    // refuses and records a user who lacks the privilege.
    let sessions = services.sessions();
    let api = modules::find(sessions, &login.caller, &module).ok().and_then(|found| found.api);
    let Some(api) = api.filter(|api| !api.calls.is_empty()) else {
        let reason = format!("'{module}' is no active service. SHOW MODULES lists all modules");
        return refusal(StatusCode::NOT_FOUND, &reason);
    };
    if !api.has_idempotency_keys {
        let reason = format!(
            "'{module}' takes no idempotency keys, so a call from the console could run twice. \
             Call it at rest_port"
        );
        return refusal(StatusCode::BAD_REQUEST, &reason);
    }

    let memory = Arc::clone(&sessions.memory_of(login.caller.id).account);
    let (head, body) = request.into_parts();
    let encoded_call = head.uri.path().rsplit('/').next().unwrap_or_default();
    let path = format!("/modules/{module}/{encoded_call}");
    let request = HttpRequest {
        method: head.method.as_str().to_owned(),
        path: path.clone(),
        headers: passed_headers(&head.headers),
        ..HttpRequest::default()
    };
    let (mut reply, events) = match run(&*services, &peer, login, request, body).await {
        Ok(replied) => replied,
        Err(failure) => (sessions.http_failure(&path, failure).await, None),
    };

    reply
        .headers
        .retain(|header| ANSWER_HEADERS.iter().any(|it| header.name.eq_ignore_ascii_case(it)));
    web::response_of((reply, events), &memory)
}

async fn run(
    services: &dyn FrontendServices,
    peer: &Peer,
    login: Login,
    mut request: HttpRequest,
    body: Body,
) -> Result<Replied, Failure> {
    let mut session = open(services.sessions(), peer, login)?;
    request.body = receive(body, PACKET_BYTES_MAX).await?.into();
    let mut held = Held::none(session.memory());
    held.resize(request.body.len())?;
    web::dispatch(services, &mut session, request, WatchClient::Console).await
}

fn passed_headers(headers: &HeaderMap) -> Vec<Header> {
    let passed = headers.iter().filter(|(name, _)| REQUEST_HEADERS.contains(&name.as_str()));
    passed
        .map(|(name, value)| Header {
            name: name.as_str().to_owned(),
            value: String::from_utf8_lossy(value.as_bytes()).into_owned(),
        })
        .collect()
}
