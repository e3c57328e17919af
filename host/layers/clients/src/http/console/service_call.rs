//! Makes the call of a service that a page asks for.
//!
//! The call takes the way of `POST /modules/NAME/CALL` at `rest_port`, with the same privileges,
//! idempotency keys and audit. But a page reaches only its own port, and `rest_port` may be off.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{ConnectInfo, Extension, Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use quorate_wire::{Failure, Header, HttpRequest, percent_encode};
use serde::Deserialize;
use serde_json::json;

use super::calls::{charged_answer, invalid, open, receive};
use super::modules;
use crate::access::Login;
use crate::http::Services;
use crate::query::Held;
use crate::session::credentials::Peer;
use crate::session::{PACKET_BYTES_MAX, Sessions};

/// The headers that the module gets. The password or token of the user is not among them.
const PASSED_HEADERS: [&str; 2] = ["content-type", "idempotency-key"];

#[derive(Deserialize)]
pub(super) struct CallName {
    module: String,
    call: String,
    /// The header `Quorate-Order`, which a frontend of release 0.6.0 does not allow other pages.
    order: Option<String>,
}

/// Sends the body to a call. The answer has the service's status, and its body as a text, so the
/// page neither rounds a number nor takes the status for that of a proxy.
pub(super) async fn call(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    Query(name): Query<CallName>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let sessions = services.sessions();
    let user = sessions.memory_of(login.caller.id);
    charged_answer(&user.account, run(sessions, &peer, login, &name, &headers, body).await)
}

async fn run(
    sessions: &Arc<Sessions>,
    peer: &Peer,
    login: Login,
    name: &CallName,
    headers: &HeaderMap,
    body: Body,
) -> Result<Vec<u8>, Failure> {
    // Any other module may read the path as it likes. The session refuses and records a user who
    // lacks the privilege.
    let module = modules::find(sessions, &login.caller, &name.module)?;
    if module.api.is_none_or(|api| api.calls.is_empty()) {
        let message = format!("the module '{}' has no calls; send it a statement", name.module);
        return Err(invalid(message));
    }

    let mut session = open(sessions, peer, login)?;
    let body = receive(body, PACKET_BYTES_MAX).await?;
    let mut held = Held::none(session.memory());
    held.resize(body.len())?;
    let mut headers = passed_headers(headers);
    headers.extend(name.order.clone().map(|value| Header { name: "quorate-order".into(), value }));
    let request = HttpRequest {
        method: "POST".to_owned(),
        path: format!("/modules/{}/{}", name.module, percent_encode(name.call.as_bytes())),
        query: String::new(),
        headers,
        body: body.into(),
    };
    let reply = session.execute_http(request).await;

    // With the position, the page's next statement sees the call's rows at every frontend.
    let position = session.take_changes().last_lsn.map(|last| last.to_string());
    let body = reply.body.concat();
    let answer = json!({
        "status": reply.status,
        "outcome": reply.outcome(),
        "body": String::from_utf8_lossy(&body),
        "position": position,
    });
    Ok(answer.to_string().into_bytes())
}

fn passed_headers(headers: &HeaderMap) -> Vec<Header> {
    let passed = headers.iter().filter(|(name, _)| PASSED_HEADERS.contains(&name.as_str()));
    passed
        .map(|(name, value)| Header {
            name: name.as_str().to_owned(),
            value: String::from_utf8_lossy(value.as_bytes()).into_owned(),
        })
        .collect()
}
