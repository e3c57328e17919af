//! Serves `http_port` from the moment it is bound until the frontend has stopped everything else.
//!
//! The server runs on the threads for clients, which the blocking work of a start does not use. If
//! the start fails, it ends with these threads.

use std::io;
use std::sync::Arc;

use futures_util::future::{BoxFuture, join_all};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::StartOptions;
use crate::config::Port;
use crate::http::{self, Entrance};
use crate::incoming::ConnectionLimits;
use crate::security::Tls;
use crate::server::client_runtime::ClientRuntime;
use crate::server::heal;
use crate::server::tasks::Tasks;
use crate::session::FrontendServices;
use crate::session::web::Listener;

/// The servers at `http_port` of a frontend that starts.
pub(super) struct Probes {
    entrance: Arc<Entrance>,
    stop: CancellationToken,
    running: Vec<BoxFuture<'static, ()>>,
}

impl Probes {
    /// Begins to answer probes.
    ///
    /// # Errors
    /// If the threads for clients cannot take over a listener.
    pub fn serve(
        listeners: Vec<TcpListener>,
        options: &StartOptions,
        clients: &ClientRuntime,
        limits: &Arc<ConnectionLimits>,
        tls: &Arc<Tls>,
    ) -> io::Result<Self> {
        let config = &options.config;
        let metrics = heal::metrics(&config.meta_dir);
        let entrance = Entrance::new(config.trusted.clone(), options.progress.subscribe(), metrics);
        let (stop, mut running) = (CancellationToken::new(), Vec::new());
        let runtime = clients.handle();
        let _entered = runtime.enter();
        for listener in listeners {
            // Moves the listener from the runtime that has bound the port to that for clients.
            let listener = TcpListener::from_std(listener.into_std()?)?;
            let tls = (Arc::clone(tls), Port::Http);
            let listener =
                Listener::within(listener, config.connecting(Port::Http), Arc::clone(limits), tls);
            let (front, entrance) = (http::front(config), Arc::clone(&entrance));
            let start = clients.task(move |stop| http::serve(front, listener, entrance, stop));
            running.push(start(stop.clone()));
        }
        Ok(Self { entrance, stop, running })
    }

    /// Sets the step of the start that probes report.
    pub fn step(&self, step: &'static str) {
        self.entrance.step(step);
    }

    /// Lets the services answer. From now on the servers end with the tasks of the frontend.
    pub fn open(self, services: Arc<dyn FrontendServices>, tasks: &mut Tasks) {
        let Self { entrance, stop, running } = self;
        entrance.open(services);
        tasks.add("http", |ending| async move {
            let stopping = async {
                ending.cancelled().await;
                stop.cancel();
            };
            tokio::join!(stopping, join_all(running));
        });
    }
}
