//! Takes webhooks without a login: `POST /modules/NAME/hooks/RECEIVER`.
//!
//! Until the signature is verified, no limit or answer depends on the names in the path. So a
//! stranger does not learn which modules and receivers exist.

use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method};
use quorate_wire::errors;
use quorate_wire::outbound::BODY_BYTES_MAX;
use tokio::time::{sleep, timeout};

use super::BODY_BYTES_FREE;
use super::body::receive;
use crate::session::credentials::Peer;
use crate::session::trace::{Trace, UNVERIFIED_WEBHOOK};
use crate::session::{
    AuditEvent, AuditKind, HttpReply, IncomingWebhook, Sessions, Undelivered, Verdict, shortened,
};
use crate::types::Caller;

/// The maximum number of webhooks under way, in all and from one address.
const WEBHOOKS_MAX: usize = 1024;
const WEBHOOKS_PER_ADDRESS: usize = 256;
/// The time in which the whole body must arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay of a refusal. It hides whether the frontend had a secret with which to hash the body.
const REFUSAL_DELAY: Duration = Duration::from_millis(100);

/// Returns the module and the receiver if a request is a webhook. A client with a login reaches the
/// module itself at such a path. So does each client of an open cluster, unless the hook exists.
pub fn names_in<'r>(
    sessions: &Sessions,
    peer: &Peer,
    request: &'r Parts,
) -> Option<(&'r str, &'r str)> {
    let has_login = request.headers.contains_key(AUTHORIZATION) || peer.certificate.is_some();
    if has_login || request.method != Method::POST {
        return None;
    }
    let (module, rest) = request.uri.path().strip_prefix("/modules/")?.split_once('/')?;
    let receiver = rest.strip_prefix("hooks/")?;
    if sessions.logins().accounts().is_open() && !sessions.backend().has_hook(module, receiver) {
        return None;
    }
    Some((module, receiver))
}

/// Answers a webhook. Only a verified one gets a line in the audit log.
pub async fn answer(
    sessions: &Sessions,
    peer: &Peer,
    (module, receiver): (&str, &str),
    request: &Parts,
    body: Body,
) -> HttpReply {
    let began = Instant::now();
    Trace::rename(UNVERIFIED_WEBHOOK);
    let Some(_place) = sessions.webhooks.take(peer.address, WEBHOOKS_MAX, WEBHOOKS_PER_ADDRESS)
    else {
        return HttpReply::text(503, "too many webhooks are under way; send this one again later");
    };

    // All webhooks share the memory of one user. Without headers, the body is not decompressed.
    let mut held = sessions.memory_of(Caller::HOST.id).upload(BODY_BYTES_MAX, BODY_BYTES_FREE);
    let no_headers = HeaderMap::new();
    let received = timeout(BODY_TIMEOUT, receive(body, &no_headers, &mut held, BODY_TIMEOUT)).await;
    let body = match received {
        Ok(Ok(body)) => body,
        Ok(Err(failure)) if errors::MEMORY_LIMIT.is(&failure) => {
            return HttpReply::text(413, &format!("a webhook has at most {BODY_BYTES_MAX} bytes"));
        }
        _ => {
            return HttpReply::text(
                503,
                "the body came too slowly or found no room; send it again",
            );
        }
    };

    let (backend, delay) = (sessions.backend(), sleep(REFUSAL_DELAY));
    let headers = request.headers.clone();
    let webhook =
        IncomingWebhook { module: module.into(), receiver: receiver.into(), headers, body };
    let (status, text, lsn) = match backend.deliver(webhook).await {
        Ok(lsn) => (200, "ok".to_owned(), lsn),
        Err(Undelivered::Unverified) => {
            delay.await;
            return HttpReply::text(401, "the webhook cannot be verified; fe.log has the reason");
        }
        Err(Undelivered::NoHook) => (404, "no active module has this hook".to_owned(), 0),
        // A hook may fail with any code, but some providers repeat only after a status from 500 on.
        Err(Undelivered::Failed(failure)) => {
            let status = if Verdict::of_failure(&failure) == Verdict::Retry { 503 } else { 500 };
            (status, shortened(failure).message, 0)
        }
    };
    Trace::rename("webhook");
    sessions.audit().record(AuditEvent {
        client: peer.address.to_canonical().to_string(),
        module: module.to_owned(),
        error: if status == 200 { 0 } else { status },
        lsn,
        statement: format!("POST {}", request.uri.path()),
        ..AuditEvent::ended(AuditKind::Statement, began)
    });
    HttpReply::text(status, &text)
}
