//! The server for HTTP clients of modules.
//!
//! The server passes on each request as it came, and sends what the module answers. It limits sizes
//! and times, and decides who has access. A request runs in a session of its own, so it appears in
//! `SHOW PROCESSLIST` and `KILL` can end it. If its client disconnects, it is cancelled. Errors of
//! the host go through the module too, because only the module knows the form that its clients
//! expect.
//!
//! The server answers some requests itself: those for tokens ([`oauth`]), the questions of browsers
//! ([`origins`]), webhooks ([`hooks`]), and those for the events, the live queries and the OpenAPI
//! document of a module for applications. Requests without a login have limits of their own
//! ([`visitors`]).
//!
//! Answers are not compressed: the documents in them are sent from memory without a copy.

mod acting;
mod body;
mod hooks;
mod oauth;
mod origins;
mod visitors;

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue};
use axum::response::Response;
use quorate_wire::{Failure, Header, HttpRequest, errors};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use self::origins::AllowedOrigin;
use crate::access::Login;
use crate::config::Port;
use crate::query::Memory;
use crate::session::credentials::{Peer, challenged, is_visitor};
use crate::session::front::Front;
use crate::session::trace::{TimedStage, Trace};
use crate::session::web::{self, Listener, Replied, dispatch, response_of};
use crate::session::{FrontendServices, HttpReply, Verdict, WatchClient, signpost};

/// The status for clients whose address is not trusted.
const FORBIDDEN: u16 = 403;
/// The bytes of a body that do not count towards `client_mem_limit`, so that small requests work
/// while large ones use it up.
const BODY_BYTES_FREE: usize = 16 << 10;

/// Serves clients until `stop` is cancelled, then waits for running requests to end.
pub async fn serve(
    listener: TcpListener,
    services: Arc<dyn FrontendServices>,
    stop: CancellationToken,
) {
    let listener = Listener::new(listener, &services, Port::Rest);
    let routes = Front::new(&services.config(), Port::Rest, Vec::new())
        .before(Router::new().fallback(handle).with_state(services))
        .into_make_service_with_connect_info::<Peer>();
    let served = axum::serve(listener, routes).with_graceful_shutdown(stop.cancelled_owned());
    if let Err(error) = served.await {
        crate::logging::error!(%error, "the server for HTTP clients of the module failed");
    }
}

async fn handle(
    State(services): State<Arc<dyn FrontendServices>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    request: Request,
) -> Response {
    let tally = services.sessions().requests();
    let operation = tally.of_route(request.method().as_str(), request.uri().path());
    let trace = Trace::of_headers(tally, operation, request.headers());
    let mut response = trace.scope(respond(services, peer, request)).await;
    trace.id.add_to(response.headers_mut());
    response
}

async fn respond(services: Arc<dyn FrontendServices>, peer: Peer, request: Request) -> Response {
    let began = Instant::now();
    let sessions = services.sessions();
    let target = request.uri().clone();
    let is_root = target.path() == "/";
    let hint = is_root.then(|| signpost::to_console(&*services, &peer, request.headers()));
    let origin = AllowedOrigin::of(&*services, request.headers());
    let mut memory = Arc::clone(&sessions.settings().memory);
    let (mut reply, events) = match sessions.refusal(peer.address) {
        // Strangers must not make the module work.
        Some(reason) => {
            (HttpReply::text(FORBIDDEN, &reason).judged(target.path(), Verdict::Refused), None)
        }
        None => match reply(&*services, &peer, origin.as_ref(), request, &mut memory).await {
            Ok(answer) => answer,
            Err(failure) => (sessions.http_failure(target.path(), failure).await, None),
        },
    };
    if let Some(hint) = hint.flatten() {
        signpost::add(&mut reply, &hint);
    }
    sessions.http().note(reply.status, began.elapsed());
    let mut response = challenged(response_of((reply, events), &memory));
    if let Some(origin) = origin {
        origin.share(response.headers_mut());
    }
    response
}

/// Receives the whole request and lets the module answer it. After the login, `memory` is the
/// account of the user.
async fn reply(
    services: &dyn FrontendServices,
    peer: &Peer,
    origin: Option<&AllowedOrigin>,
    request: Request,
    memory: &mut Arc<Memory>,
) -> Result<Replied, Failure> {
    let (parts, body) = request.into_parts();
    let checked = origin.map(|_| AllowedOrigin::removed_from(&parts.headers));
    let checked = checked.as_ref().unwrap_or(&parts.headers);
    if let Some(reason) = web::refusal(services, peer.address, checked) {
        return Err(Failure::of(errors::DENIED, reason));
    }
    if origin.is_none()
        && let Some(reason) = origins::refusal_of_unlisted(&services.config(), &parts)
    {
        return Err(Failure::of(errors::DENIED, reason));
    }
    if let Some(preflight) = origin.and_then(|_| origins::preflight(&parts)) {
        return Ok((preflight, None));
    }
    if let Some(names) = hooks::names_in(services.sessions(), peer, &parts) {
        let answer = hooks::answer(services.sessions(), peer, names, &parts, body);
        return Ok((Box::pin(answer).await, None));
    }
    let logging_in = TimedStage::Login.enter();
    if oauth::asks_for_token(&parts) {
        return Ok((oauth::answer(services.sessions(), peer, &parts, body).await, None));
    }
    let logged_in = log_in_unless_visitor(services, peer, &parts).await?;
    drop(logging_in);
    let Some((login, user)) = logged_in else {
        return Box::pin(visitors::reply(services, peer, (parts, body), memory)).await;
    };
    let mut session = services.sessions().open_for(peer.address, login)?;
    if let Some(user) = user {
        session.act_for(user)?;
    }
    let user_memory = session.user_memory();
    *memory = Arc::clone(&user_memory.account);
    let mut held = user_memory.upload(usize::MAX, BODY_BYTES_FREE);
    let killed = session.killed();
    let receiving = TimedStage::Receive.enter();
    let body = tokio::select! {
        body = body::receive(body, &parts.headers, &mut held, session.read_timeout()) => body?,
        () = killed.cancelled() => {
            return Err(Failure::of(errors::INTERRUPTED, "the request was interrupted"));
        }
    };
    drop(receiving);
    dispatch(services, &mut session, module_request(parts, body), WatchClient::Application).await
}

/// Returns the login and the user for whom it acts, or `None` for a visitor of a public module.
async fn log_in_unless_visitor(
    services: &dyn FrontendServices,
    peer: &Peer,
    request: &Parts,
) -> Result<Option<(Login, Option<u64>)>, Failure> {
    let (sessions, headers, path) = (services.sessions(), &request.headers, request.uri.path());
    let may_visit = || {
        is_visitor(sessions, peer, headers)
            && services.config().visitor_limits().calls > 0
            && sessions.has_public_calls(path)
    };
    if may_visit() {
        return Ok(None);
    }
    match acting::log_in(sessions, peer, headers).await {
        // Before a refusal the frontend catches up, and may have applied a swap.
        Err(_) if may_visit() => Ok(None),
        logged_in => logged_in.map(Some),
    }
}

/// Returns the request as the module gets it: without the password or token of the client.
fn module_request(parts: Parts, body: Vec<u8>) -> HttpRequest {
    let header = |(name, value): (&HeaderName, &HeaderValue)| Header {
        name: name.as_str().to_owned(),
        value: String::from_utf8_lossy(value.as_bytes()).into_owned(),
    };
    let headers = parts.headers.iter().filter(|(name, _)| *name != AUTHORIZATION);
    HttpRequest {
        method: parts.method.as_str().to_owned(),
        path: parts.uri.path().to_owned(),
        query: parts.uri.query().unwrap_or_default().to_owned(),
        headers: headers.map(header).collect(),
        body,
    }
}

#[cfg(test)]
mod tests;
