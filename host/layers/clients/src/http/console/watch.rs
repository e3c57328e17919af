//! Keeps a page's view of a service current.
//!
//! The request takes the way of `POST /modules/NAME/watch.json` at `rest_port`, which a page cannot
//! reach. Only here, a query may also be a `SELECT` from the tables of that service.

use std::convert::Infallible;
use std::time::Instant;

use axum::body::Body;
use axum::extract::{ConnectInfo, Extension, Query, State};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use quorate_wire::{Failure, HttpRequest};

use super::calls::{answer, invalid, open, receive};
use super::modules::{self, ModuleChoice};
use crate::access::Login;
use crate::http::Services;
use crate::session::credentials::Peer;
use crate::session::web::EVENT_STREAM_HEADERS;
use crate::session::{FrontendServices, PACKET_BYTES_MAX, WATCH_PATH, WatchAnswer, WatchClient};

pub(super) async fn watch(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Extension(login): Extension<Login>,
    Query(choice): Query<ModuleChoice>,
    body: Body,
) -> Response {
    match run(&*services, &peer, login, &choice.module, body).await {
        Ok(WatchAnswer::Opened(chunks)) => {
            let body = Body::from_stream(chunks.map(Ok::<_, Infallible>));
            (EVENT_STREAM_HEADERS, body).into_response()
        }
        Ok(WatchAnswer::Changed(json)) => answer(services.sessions(), Ok(json.into_bytes())),
        Err(failure) => answer(services.sessions(), Err(failure)),
    }
}

async fn run(
    services: &dyn FrontendServices,
    peer: &Peer,
    login: Login,
    module: &str,
    body: Body,
) -> Result<WatchAnswer, Failure> {
    let (sessions, began) = (services.sessions(), Instant::now());
    let refusal = modules::find(sessions, &login.caller, module)?.refusal;
    let mut session = open(sessions, peer, login)?;
    let request = HttpRequest {
        method: "POST".to_owned(),
        path: format!("/modules/{module}{WATCH_PATH}"),
        query: String::new(),
        headers: Vec::new(),
        body: receive(body, PACKET_BYTES_MAX).await?.into(),
    };

    let Some(application) = session.application(&request, None).await? else {
        let failure =
            refusal.unwrap_or_else(|| invalid(format!("the module '{module}' is no service")));
        session.audit_route(&request, began, Some(&failure));
        return Err(failure);
    };
    session.watch(services, (application, WatchClient::Console), &request, began)
}
