//! Decides which requests are answered.
//!
//! Every client can use the probes, which only tell whether this frontend is alive and ready. All
//! other paths are limited to trusted clients ([`session::web`](crate::session::web)), which log in
//! ([`session::credentials`](crate::session::credentials)). Every user can read the metrics. The
//! lists need the privilege OPERATE. The [console](super::console) has a check of its own.

use axum::extract::{ConnectInfo, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quorate_sql::SystemPrivilege;
use quorate_wire::{Failure, errors};

use super::Services;
use crate::config::Config;
use crate::session::credentials::{Peer, authenticate, challenged};
use crate::session::{FrontendServices, require, web};
use crate::types::Caller;

/// Paths that every client can use.
const OPEN: &[&str] = &["/livez", "/readyz", "/api/health", "/api/bootstrap"];
/// Every client can use this path if `public_metrics` is set, and otherwise every user.
const METRICS: &str = "/metrics";

/// Runs a request if the client has access. Handlers find the user among the extensions of the
/// request. Otherwise returns status 401 if the client must log in, or 403, and the reason.
pub(super) async fn check(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    request: Request,
    next: Next,
) -> Response {
    let (mut head, body) = request.into_parts();
    if !is_open(&services.config(), head.uri.path()) {
        if let Some(reason) = web::refusal(&*services, peer.address, &head.headers) {
            return (StatusCode::FORBIDDEN, format!("{reason}\n")).into_response();
        }
        match user(&*services, &peer, &head).await {
            Ok(caller) => head.extensions.insert(caller),
            Err(failure) => return refused(&failure),
        };
    }
    next.run(Request::from_parts(head, body)).await
}

/// Answers only the paths without a login if a connection lacks the TLS that it needs.
pub(super) async fn check_encryption(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    request: Request,
    next: Next,
) -> Response {
    if peer.is_exposed && !is_open(&services.config(), request.uri().path()) {
        let reason = "This port requires TLS for all but probes: begin the address with https://\n";
        return (StatusCode::BAD_REQUEST, reason).into_response();
    }
    next.run(request).await
}

/// Returns the user that sends a request, if the user may use the path.
async fn user(
    services: &dyn FrontendServices,
    peer: &Peer,
    request: &Parts,
) -> Result<Caller, Failure> {
    let login = authenticate(services.sessions(), peer, &request.headers).await;
    if request.uri.path() == METRICS {
        return match login {
            // The credentials are right by the accounts here. Monitoring must see the outage.
            Err(failure) if services.logins().is_only_too_old(&failure) => Ok(Caller::NOBODY),
            login => login.map(|login| login.caller.clone()),
        };
    }
    let login = login?;
    let call = format!("{} {}", request.method, request.uri);
    let login =
        require(services.sessions(), peer, login, &[SystemPrivilege::Operate], &call).await?;
    Ok(login.caller.clone())
}

fn refused(failure: &Failure) -> Response {
    let status = match () {
        () if errors::ACCESS_DENIED.is(failure) => StatusCode::UNAUTHORIZED,
        () if errors::DENIED.is(failure) => StatusCode::FORBIDDEN,
        () => StatusCode::SERVICE_UNAVAILABLE,
    };
    challenged((status, format!("{}\n", failure.message)).into_response())
}

fn is_open(config: &Config, path: &str) -> bool {
    OPEN.contains(&path) || (path == METRICS && config.public_metrics)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_base::testing::settings;

    use super::*;

    #[test]
    fn probes_are_for_everybody_and_metadata_is_not() {
        let default = Config::from_settings(&settings(&[])).unwrap();
        for path in ["/api/show_proc", "/api/v1/frontends", "/metrics", "/", "/livez/"] {
            assert!(!is_open(&default, path), "{path}");
        }
        for path in OPEN {
            assert!(is_open(&default, path), "{path}");
        }
        let public = Config::from_settings(&settings(&[("public_metrics", "true")])).unwrap();
        assert!(is_open(&public, "/metrics"));
        assert!(!is_open(&public, "/api/v1/frontends"));
    }
}
