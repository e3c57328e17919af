//! The HTTP server: liveness, readiness, metrics, information about the cluster, and the console.
//!
//! Liveness does not depend on a quorum or on the lag of this frontend, so that a frontend is not
//! restarted while it recovers. Readiness does: it tells whether clients should use this frontend.

mod access;
mod console;
mod entrance;
mod metrics;
mod proc;

use std::sync::Arc;

use axum::extract::{ConnectInfo, Extension, Query, Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use axum::{Json, Router, middleware};
pub use entrance::{Entrance, front, serve};
use quorate_sql::ClusterStatement;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::config::networks::Trusted;
use crate::session::credentials::Peer;
use crate::session::trace::{Protocol, Trace, of_method};
use crate::session::{FrontendServices, signpost};
use crate::types::Caller;

type Services = State<Arc<dyn FrontendServices>>;

/// Returns the routes of a frontend that runs.
fn routes(services: Arc<dyn FrontendServices>) -> Router {
    let listings = Router::new()
        .route("/api/show_proc", get(proc::show))
        .route("/api/v1/frontends", get(frontends))
        .route_layer(middleware::from_fn_with_state(
            Arc::new(Semaphore::new(proc::LISTINGS_MAX)),
            proc::limit,
        ));
    let others = Router::new()
        .route("/livez", get(async || "ok\n"))
        .route("/readyz", get(ready))
        .route("/metrics", get(metrics::metrics))
        .route("/api/bootstrap", get(bootstrap))
        .route("/api/health", get(health))
        .merge(listings)
        .layer(middleware::from_fn_with_state(Arc::clone(&services), access::check));
    // The last router decides who gets to know that a path does not exist.
    console::routes(&services)
        .route("/v1/{*path}", any(signpost::to_rest))
        .merge(others)
        .layer(middleware::from_fn_with_state(Arc::clone(&services), access::check_encryption))
        .layer(middleware::from_fn_with_state(Arc::clone(&services), traced))
        .with_state(services)
}

/// Gives a request an id, and counts its duration.
async fn traced(State(services): Services, request: Request, next: Next) -> Response {
    let operation = Protocol::Http.operation(of_method(request.method().as_str()));
    let trace = Trace::of_headers(services.sessions().requests(), operation, request.headers());
    let mut response = trace.scope(next.run(request)).await;
    trace.id.add_to(response.headers_mut());
    response
}

/// Returns the part of a reason that a client may read. Strangers get no details, which can name
/// hosts and files.
fn shown(mut reason: String, trusted: &Trusted, peer: &Peer) -> String {
    if !trusted.admits(peer.address)
        && let Some(end) = reason.find(':')
    {
        reason.truncate(end);
    }
    reason
}

/// Returns the reason why the frontend is not ready, as far as the client may read it.
fn not_ready(services: &dyn FrontendServices, peer: &Peer) -> Option<String> {
    services.not_ready().map(|reason| shown(reason, &services.config().trusted, peer))
}

fn refusal(status: StatusCode, reason: &str) -> Response {
    (status, format!("{reason}\n")).into_response()
}

/// Returns the answer to StarRocks' start-up probe of a frontend that is not ready.
fn failed(reason: &str) -> Value {
    json!({"status": "FAILED", "msg": format!("not ready: {reason}")})
}

async fn ready(State(services): Services, ConnectInfo(peer): ConnectInfo<Peer>) -> Response {
    match not_ready(&*services, &peer) {
        None => "ok\n".into_response(),
        Some(reason) => refusal(StatusCode::SERVICE_UNAVAILABLE, &reason),
    }
}

#[derive(Deserialize)]
struct Bootstrap {
    cluster_id: Option<String>,
}

/// Answers StarRocks' start-up probe and heartbeat. A request with the right cluster id also gets
/// the ports, version and progress of this frontend. One with a wrong id gets the status `FAILED`.
async fn bootstrap(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Query(query): Query<Bootstrap>,
) -> Json<Value> {
    if let Some(reason) = not_ready(&*services, &peer) {
        return Json(failed(&reason));
    }
    let own = services.status();
    let mut answer = json!({"status": "OK", "msg": "Success"});
    if let Some(named) = query.cluster_id {
        if named != own.cluster.to_string() {
            let msg = format!("invalid cluster id: {named}");
            return Json(json!({"status": "FAILED", "msg": msg}));
        }
        let registered = own.registered.iter().find(|(node, _)| *node == own.node.id);
        let ports = registered.map(|(_, frontend)| frontend.ports).unwrap_or_default();
        answer["replayedJournalId"] = own.status.applied_lsn.into();
        answer["queryPort"] = ports.query.into();
        answer["rpcPort"] = ports.rpc.into();
        answer["feStartTime"] = (own.status.started_us / 1000).into();
        answer["feVersion"] = own.status.version.into();
    }
    Json(answer)
}

/// Answers StarRocks' probe for load balancers. The numbers of backends are 0, because Quorate has
/// none.
async fn health(State(services): Services, ConnectInfo(peer): ConnectInfo<Peer>) -> Response {
    match not_ready(&*services, &peer) {
        None => Json(json!({"online_backend_num": 0, "total_backend_num": 0, "status": "OK"}))
            .into_response(),
        Some(reason) => refusal(StatusCode::INTERNAL_SERVER_ERROR, &reason),
    }
}

/// Returns the rows of `SHOW FRONTENDS` as a list of objects.
async fn frontends(State(services): Services, Extension(caller): Extension<Caller>) -> Response {
    let body = |rows| json!({ "frontends": rows });
    proc::listed(&services, caller, ClusterStatement::ShowFrontends, body).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stranger_reads_the_reason_without_its_details() {
        let trusted = Trusted::new(Vec::new(), Vec::new());
        let read = |address: [u8; 4]| {
            let peer = Peer { address: address.into(), certificate: None, is_exposed: false };
            shown("waiting to join: ask fe1:9010".to_owned(), &trusted, &peer)
        };
        assert_eq!(read([203, 0, 113, 9]), "waiting to join");
        assert_eq!(read([127, 0, 0, 1]), "waiting to join: ask fe1:9010");
    }
}
