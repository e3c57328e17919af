//! Answers at `http_port` from the moment it is bound: only probes while the frontend starts, and
//! everything once it has services.

use std::sync::{Arc, OnceLock};

use axum::extract::{ConnectInfo, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::{console, failed, metrics, refusal, routes, shown};
use crate::config::networks::Trusted;
use crate::config::{Config, Port};
use crate::session::FrontendServices;
use crate::session::credentials::Peer;
use crate::session::front::Front;
use crate::session::web::Listener;

/// The state that all listeners of `http_port` share.
pub struct Entrance {
    trusted: Trusted,
    /// The message of a first start that waits, with its reason after a colon, or an empty text.
    waits: watch::Receiver<String>,
    /// The step of the start, once the frontend has its identity.
    step: Mutex<Option<&'static str>>,
    /// Further metrics of the start, as text.
    metrics: String,
    routes: OnceLock<Router>,
}

impl Entrance {
    /// Creates the entrance of a frontend that starts. `waits` says why it waits to join.
    pub fn new(trusted: Trusted, waits: watch::Receiver<String>, metrics: String) -> Arc<Self> {
        Arc::new(Self { trusted, waits, step: Mutex::default(), metrics, routes: OnceLock::new() })
    }

    /// Sets the step of the start that probes report.
    pub fn step(&self, step: &'static str) {
        *self.step.lock() = Some(step);
    }

    /// Ends the start: from now on the services answer.
    pub fn open(&self, services: Arc<dyn FrontendServices>) {
        self.routes.get_or_init(|| routes(services));
    }

    fn reason(&self) -> String {
        let (step, waits) = (*self.step.lock(), self.waits.borrow());
        match step {
            None if !waits.is_empty() => String::clone(&waits),
            step => format!("starting: {}", step.unwrap_or("looking for its cluster")),
        }
    }
}

/// Returns the proxies and the public path of `http_port`.
pub fn front(config: &Config) -> Front {
    // The public path may be `/console`, too.
    Front::new(config, Port::Http, console::paths_of_files())
}

/// Serves clients until `stop` is cancelled. The caller cancels it after the other servers have
/// ended, so that clients see that the frontend is no longer ready.
pub async fn serve(
    front: Front,
    listener: Listener,
    entrance: Arc<Entrance>,
    stop: CancellationToken,
) {
    let routes = front
        .before(Router::new().fallback(answer).with_state(entrance))
        .into_make_service_with_connect_info::<Peer>();
    let served = axum::serve(listener, routes).with_graceful_shutdown(stop.cancelled_owned());
    if let Err(error) = served.await {
        crate::logging::error!(%error, "the HTTP server failed");
    }
}

async fn answer(
    State(entrance): State<Arc<Entrance>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    request: Request,
) -> Response {
    if let Some(routes) = entrance.routes.get() {
        return routes.clone().oneshot(request).await.into_response();
    }
    let reason = shown(entrance.reason(), &entrance.trusted, &peer);
    match request.uri().path() {
        "/livez" => "ok\n".into_response(),
        // There are no accounts yet. These metrics tell no more than the probes.
        "/metrics" => metrics::starting(&entrance.metrics),
        "/api/bootstrap" => Json(failed(&reason)).into_response(),
        "/api/health" => refusal(StatusCode::INTERNAL_SERVER_ERROR, &reason),
        _ => refusal(StatusCode::SERVICE_UNAVAILABLE, &reason),
    }
}
