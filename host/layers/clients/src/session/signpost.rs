//! Names the right address to a client that has mixed up the two HTTP ports.

use std::sync::Arc;

use axum::Json;
use axum::extract::{ConnectInfo, State};
use axum::http::header::HOST;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};

use super::credentials::Peer;
use super::{FrontendServices, HttpReply, web};
use crate::config::{Port, TlsMode};

/// Maximum size of an answer that gets a hint, in bytes.
const ANSWER_BYTES_MAX: usize = 4 << 10;

/// Returns the URL at which the client of a request reaches another port.
fn url(services: &dyn FrontendServices, headers: &HeaderMap, port: Port, number: u16) -> String {
    if let Some(public) = services.config().public_url(port) {
        return public.as_str().trim_end_matches('/').to_owned();
    }
    let called = headers.get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let scheme = if services.tls().mode(port) == TlsMode::Off { "http" } else { "https" };
    format!("{scheme}://{}:{number}", called.as_ref().map_or("localhost", Authority::host))
}

/// Answers a request at `http_port` that was meant for `rest_port`, in the form whose message REST
/// clients show.
pub(crate) async fn to_rest(
    State(services): State<Arc<dyn FrontendServices>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    headers: HeaderMap,
) -> Response {
    if let Some(reason) = web::refusal(&*services, peer.address, &headers) {
        return (StatusCode::FORBIDDEN, format!("{reason}\n")).into_response();
    }
    let advice = match services.config().rest_port {
        Some(number) => format!("use {}", url(&*services, &headers, Port::Rest, number)),
        None => "need rest_port, which this frontend's configuration does not set".to_owned(),
    };
    let message = format!("This is the console's port. REST clients {advice}");
    let error = json!({"error": {"message": message, "type": "NotFoundException", "code": 404}});
    (StatusCode::NOT_FOUND, Json(error)).into_response()
}

/// Returns the hint for a request for `/` at `rest_port`, if its client is trusted.
pub(crate) fn to_console(
    services: &dyn FrontendServices,
    peer: &Peer,
    headers: &HeaderMap,
) -> Option<String> {
    web::refusal(services, peer.address, headers).is_none().then(|| {
        let console = url(services, headers, Port::Http, services.config().http_port);
        format!("This is the port for REST clients. The console is at {console}/")
    })
}

/// Adds a hint to the `error.message` of a module's refusal. Other answers stay as they are.
pub(crate) fn add(reply: &mut HttpReply, hint: &str) {
    let bytes: usize = reply.body.iter().map(|part| part.len()).sum();
    let refusals = [StatusCode::UNAUTHORIZED, StatusCode::NOT_FOUND];
    if refusals.iter().any(|status| *status == reply.status)
        && bytes <= ANSWER_BYTES_MAX
        && let Ok(mut body) = serde_json::from_slice::<Value>(&reply.body.concat())
        && let Some(Value::String(message)) = body.pointer_mut("/error/message")
    {
        *message = format!("{message}. {hint}");
        reply.body = vec![body.to_string().into()];
    }
}
