//! Keeps the answers of gRPC's health service equal to the readiness of the frontend.

use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tonic::server::NamedService;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use super::ClientService;
use crate::proto::client::client_server::ClientServer;
use crate::session::FrontendServices;

/// The names by which clients ask: the whole server, and its service.
const NAMES: [&str; 2] = ["", <ClientServer<ClientService> as NamedService>::NAME];
/// Pause between two looks at the readiness.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Sets the status to the present readiness, unless it is `known` already. Returns it.
pub(super) async fn report(
    health: &HealthReporter,
    services: &dyn FrontendServices,
    known: Option<bool>,
) -> bool {
    let is_ready = services.not_ready().is_none();
    if known != Some(is_ready) {
        let status = if is_ready { ServingStatus::Serving } else { ServingStatus::NotServing };
        for name in NAMES {
            health.set_service_status(name, status).await;
        }
    }
    is_ready
}

/// Reports changes of the readiness until `stop` is cancelled. Then ends the streams of clients
/// that watch the status, because the server would wait for them.
pub(super) async fn follow(
    mut health: HealthReporter,
    services: &dyn FrontendServices,
    mut is_ready: bool,
    stop: CancellationToken,
) {
    while stop.run_until_cancelled(tokio::time::sleep(LOOK_INTERVAL)).await.is_some() {
        is_ready = report(&health, services, Some(is_ready)).await;
    }
    for name in NAMES {
        health.clear_service_status(name).await;
    }
}
