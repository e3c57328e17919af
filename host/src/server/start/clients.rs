//! Opens the ports at which clients send statements.

use std::sync::Arc;

use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::server::client_runtime::ClientRuntime;
use crate::server::protection::serve_protected;
use crate::session::FrontendServices;
use crate::{grpc, mysql, rest};

/// Serves clients at the ports for MySQL, gRPC and HTTP requests to the module, from the time when
/// `protected` is cancelled until `draining` is.
pub(super) fn serve_clients(
    clients: &ClientRuntime,
    [query, rpc, rest]: [Vec<TcpListener>; 3],
    services: &Arc<dyn FrontendServices>,
    [protected, draining]: [&CancellationToken; 2],
) {
    let (drains, last_steps) = (draining.clone(), services.sessions().last_steps().clone());
    clients.serve(async move {
        drains.cancelled().await;
        last_steps.cancel();
    });
    let tokens = || (protected.clone(), draining.clone());
    for listener in query {
        let server = mysql::serve(listener, Arc::clone(services), draining.clone());
        clients.serve(serve_protected(tokens(), server));
    }
    for listener in rpc {
        let server = grpc::serve(listener, Arc::clone(services), draining.clone());
        clients.serve(serve_protected(tokens(), server));
    }
    for listener in rest {
        let server = rest::serve(listener, Arc::clone(services), draining.clone());
        clients.serve(serve_protected(tokens(), server));
    }
}
