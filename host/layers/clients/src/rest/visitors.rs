//! Serves the requests without credentials that go to a module with public calls.
//!
//! They take the way of all other requests, which admits a visitor only to these calls. This file
//! puts the limits for visitors in front of that way.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::request::Parts;
use http_body_util::BodyExt;
use quorate_wire::{Failure, errors};
use tokio::time::timeout;

use super::body::receive;
use super::{BODY_BYTES_FREE, module_request};
use crate::query::Memory;
use crate::session::credentials::Peer;
use crate::session::web::{Replied, dispatch};
use crate::session::{
    FrontendServices, HttpReply, VISITOR_BODY_BYTES_MAX, Verdict, WatchClient,
    visitor_body_too_large, visitor_login,
};

/// The time in which the whole body must arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// Answers a visitor. Afterwards, `memory` is the account of all visitors.
pub(super) async fn reply(
    services: &dyn FrontendServices,
    peer: &Peer,
    (parts, body): (Parts, Body),
    memory: &mut Arc<Memory>,
) -> Result<Replied, Failure> {
    let target = parts.uri.clone();
    match reply_within_limits(services, peer, (parts, body), memory).await {
        Err(failure) if errors::BUSY.is(&failure) => {
            Ok((HttpReply::too_many_requests(&failure).judged(target.path(), Verdict::Retry), None))
        }
        replied => replied,
    }
}

async fn reply_within_limits(
    services: &dyn FrontendServices,
    peer: &Peer,
    (parts, body): (Parts, Body),
    memory: &mut Arc<Memory>,
) -> Result<Replied, Failure> {
    let (sessions, limits) = (services.sessions(), services.config().visitor_limits());
    let visit = sessions.visit(peer.address, limits).await?;
    let mut session = sessions.open_for(peer.address, visitor_login())?;
    let user_memory = session.user_memory();
    *memory = Arc::clone(&user_memory.account);

    let mut held = user_memory.upload(VISITOR_BODY_BYTES_MAX, BODY_BYTES_FREE);
    let body = timeout(BODY_TIMEOUT, receive(body, &parts.headers, &mut held, BODY_TIMEOUT)).await;
    let late = |_| Failure::of(errors::BUSY, "the body came too slowly; send it again");
    let body = match body.map_err(late)? {
        Err(failure) if errors::MEMORY_LIMIT.is(&failure) => return Err(visitor_body_too_large()),
        body => body?,
    };
    let request = module_request(parts, body);
    let name = request.path.rsplit('/').next().unwrap_or_default();
    visit.count_body(name, &request.body).await?;

    let (reply, events) =
        dispatch(services, &mut session, request, WatchClient::Application).await?;
    let Some(events) = events else { return Ok((reply, None)) };
    let place = visit.stream_place().await?;
    let events = events.map_frame(move |frame| {
        // This moves the place into the closure, so that it ends with the stream.
        let _ = &place;
        frame
    });
    Ok((reply, Some(Body::new(events))))
}
