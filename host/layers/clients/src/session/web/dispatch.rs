//! Gives an HTTP request to its module, or to one of the host's routes for applications.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use quorate_wire::{Failure, Header, HttpRequest};

use super::{EVENT_STREAM_HEADERS, answer, openapi};
use crate::query::Memory;
use crate::session::{FrontendServices, HostRoute, HttpReply, Session, WatchAnswer, WatchClient};

/// An answer, and the endless body that takes the place of its own.
pub(crate) type Replied = (HttpReply, Option<Body>);

/// Returns the response to send. `memory` pays for its body until the client has received it.
pub(crate) fn response_of((reply, events): Replied, memory: &Arc<Memory>) -> Response {
    let mut response = answer::response(reply, memory);
    if let Some(events) = events {
        *response.body_mut() = events;
    }
    response
}

/// Lets the host or the module answer a request that has arrived.
pub(crate) async fn dispatch(
    services: &dyn FrontendServices,
    session: &mut Session,
    request: HttpRequest,
    client: WatchClient,
) -> Result<Replied, Failure> {
    if let Some(route) = HostRoute::of(&request)
        && let Some(replied) =
            Box::pin(own_reply(services, session, route, &request, client)).await?
    {
        return Ok(replied);
    }
    Ok((session.execute_http(request).await, None))
}

/// Answers a route of the host, unless the module answers that path itself.
async fn own_reply(
    services: &dyn FrontendServices,
    session: &mut Session,
    route: HostRoute,
    request: &HttpRequest,
    client: WatchClient,
) -> Result<Option<Replied>, Failure> {
    let began = Instant::now();
    // The console needs the host's answer, also if the module has a route with that path.
    let contested = if client == WatchClient::Console { None } else { Some(route) };
    let Some(application) = session.application(request, contested).await? else {
        return Ok(None);
    };
    let header = |name: &str, value: &str| Header { name: name.into(), value: value.into() };
    let of_json = |json: String| {
        let headers = [("content-type", "application/json"), ("cache-control", "no-store")];
        (headers.map(|(name, value)| header(name, value)).to_vec(), vec![json.into()], None)
    };
    let of_events = |chunks: BoxStream<'static, Bytes>| {
        let headers = EVENT_STREAM_HEADERS.map(|(name, value)| header(name, value));
        (headers.to_vec(), Vec::new(), Some(Body::from_stream(chunks.map(Ok::<_, Infallible>))))
    };
    let (headers, body, events) = match route {
        HostRoute::OpenApi => {
            session.audit_route(request, began, None);
            let application = session.visible_part(application);
            of_json(openapi::document(&application, &services.config()).to_string())
        }
        HostRoute::Events => {
            let chunks = session.follow(services, application, request, began).await?.into_chunks();
            of_events(chunks.boxed())
        }
        HostRoute::Watch => match session.watch(services, (application, client), request, began)? {
            WatchAnswer::Opened(chunks) => of_events(chunks),
            WatchAnswer::Changed(json) => of_json(json),
        },
    };
    Ok(Some((HttpReply { status: 200, headers, body }, events)))
}
