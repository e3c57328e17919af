//! The transport of calls between frontends: TCP with or without TLS, or a replacement in
//! simulations.
//!
//! The interface passes on HTTP requests and responses: the headers of a gRPC call, and an encoded
//! stream of messages in each direction. A simulation therefore runs the real encoding, route
//! checks and handlers, and replaces only the network.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::{BoxFuture, poll_fn};
use futures_util::{FutureExt, TryFutureExt};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::{Service, StdError, http};
use tonic::transport::{Channel, Endpoint};
use tower::service_fn;

use super::call_error::{TLS_IS_REQUIRED, explained};
use super::peers::WINDOW_BYTES;
use super::watchdog::Watched;
use crate::raft::receipts::Arrivals;
use crate::security::{Names, Stream, Tls};
use crate::types::{Address, NodeId};

/// A client pings a connection without traffic after this time, and closes it after the same time
/// without any byte: see [`Watched`].
pub(super) const KEEPALIVE: Duration = Duration::from_secs(1);
/// The time for the answer to a ping while other bytes arrive.
const PING_TIMEOUT: Duration = Duration::from_mins(5);

/// The future response to a call.
pub type Called = BoxFuture<'static, Result<http::Response<Body>, StdError>>;

/// One connection to a peer.
pub trait Transport: Send + Sync + 'static {
    /// Sends a request to the peer and returns its response. Connects first if necessary.
    fn call(&self, request: http::Request<Body>) -> Called;
}

/// Makes connections to other frontends.
pub trait Dial: Send + Sync + 'static {
    /// Creates a connection to the frontend `node` at `address`, which is `host:port`. It is
    /// established when it is first used, and again after it broke.
    ///
    /// # Errors
    /// If the address is invalid.
    fn dial(&self, node: NodeId, address: &str) -> Result<Arc<dyn Transport>, String>;

    /// Returns a text for operators if the host of `address` is looked up slowly or in vain.
    fn name_problem(&self, _address: &str) -> Option<String> {
        None
    }
}

/// Makes connections over TCP, without TLS.
#[derive(Debug, Clone, Copy, Default)]
pub struct Tcp;

impl Dial for Tcp {
    fn dial(&self, _node: NodeId, address: &str) -> Result<Arc<dyn Transport>, String> {
        Line::to(address, Names::default(), None)
    }
}

/// Makes connections over TCP, with TLS as the frontend is configured. The other side must be the
/// frontend that was called, and this one proves its identity to it.
pub struct SecureTcp(pub Arc<Tls>);

impl Dial for SecureTcp {
    fn dial(&self, _node: NodeId, address: &str) -> Result<Arc<dyn Transport>, String> {
        Line::to(address, self.0.names().clone(), Some(Arc::clone(&self.0)))
    }

    fn name_problem(&self, address: &str) -> Option<String> {
        self.0.names().problem(&address.parse::<Address>().ok()?.host)
    }
}

/// A connection that follows the name of its peer. The old address may still answer, because
/// another frontend has got it.
struct Line {
    endpoint: Endpoint,
    target: Arc<Target>,
    channel: Mutex<Channel>,
}

/// The peer of a [`Line`], and the means to reach it.
struct Target {
    to: Address,
    names: Names,
    tls: Option<Arc<Tls>>,
    /// The IP address of the latest connection.
    reached: Mutex<Option<IpAddr>>,
    /// True if the peer has refused the latest connection, because that had no TLS.
    demands_tls: Arc<AtomicBool>,
}

impl Line {
    fn to(
        address: &str,
        names: Names,
        tls: Option<Arc<Tls>>,
    ) -> Result<Arc<dyn Transport>, String> {
        let to = address.parse().map_err(|_| format!("'{address}' is no address"))?;
        let (reached, demands_tls) = (Mutex::default(), Arc::default());
        let target = Arc::new(Target { to, names, tls, reached, demands_tls });
        let endpoint = endpoint(address)?;
        let channel = Mutex::new(channel(&endpoint, Arc::clone(&target)));
        Ok(Arc::new(Self { endpoint, target, channel }))
    }
}

impl Transport for Line {
    fn call(&self, request: http::Request<Body>) -> Called {
        let Target { to, names, reached, .. } = &*self.target;
        let mut current = self.channel.lock();
        if reached.lock().take_if(|ip| names.has_left(&to.host, *ip)).is_some() {
            *current = channel(&self.endpoint, Arc::clone(&self.target));
        }
        let target = Arc::clone(&self.target);
        let called = Transport::call(&*current, request);
        called.map_err(move |error| explained(error, target.tls_problem())).boxed()
    }
}

impl Target {
    /// Returns why the latest connection had no TLS, if the peer has refused it for that.
    fn tls_problem(&self) -> Option<String> {
        if !self.demands_tls.load(Ordering::Relaxed) {
            return None;
        }
        // In the mode `prefer`, a connection without TLS follows a failed handshake.
        let handshake = self.tls.as_ref().and_then(|tls| tls.call_problem(&self.to));
        Some(handshake.unwrap_or_else(|| TLS_IS_REQUIRED.to_owned()))
    }

    async fn connect(self: Arc<Self>) -> io::Result<TokioIo<Watched<Stream>>> {
        let Address { host, port } = &self.to;
        let began = Instant::now();
        let connected = match &self.tls {
            Some(tls) => tls.connect(&self.to).await,
            None => self.names.connect_to_peer(host, *port).await.map(Stream::Plain),
        };
        let stream = connected.inspect_err(|_| self.demands_tls.store(false, Ordering::Relaxed))?;
        let peer = match &stream {
            Stream::Plain(socket) => socket.peer_addr().ok(),
            Stream::Tls(session) => session.get_ref().0.peer_addr().ok(),
            Stream::Closed => None,
        };
        *self.reached.lock() = peer.map(|address| address.ip());
        let watched = Watched::new(stream, began.elapsed());
        Ok(TokioIo::new(watched.noting_tls_demand(Arc::clone(&self.demands_tls))))
    }
}

/// Returns a channel that connects at its first call. [`Target::connect`] has the time limits, so
/// that none of them includes the look-up of a name.
fn channel(endpoint: &Endpoint, target: Arc<Target>) -> Channel {
    let connect = service_fn(move |_uri: http::Uri| Arc::clone(&target).connect());
    endpoint.connect_with_connector_lazy(connect)
}

fn endpoint(address: &str) -> Result<Endpoint, String> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"));
    let endpoint = endpoint.map_err(|error| error.to_string())?;
    Ok(endpoint
        .http2_keep_alive_interval(KEEPALIVE)
        .keep_alive_timeout(PING_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(WINDOW_BYTES.0)
        .initial_connection_window_size(WINDOW_BYTES.1))
}

impl Transport for Channel {
    fn call(&self, request: http::Request<Body>) -> Called {
        let mut channel = self.clone();
        async move {
            poll_fn(|context| channel.poll_ready(context)).await?;
            Ok(Service::call(&mut channel, request).await?)
        }
        .boxed()
    }
}

/// A connection in the form that gRPC's clients need.
#[derive(Clone)]
pub struct GrpcChannel(pub Arc<dyn Transport>);

impl Service<http::Request<Body>> for GrpcChannel {
    type Response = http::Response<Body>;
    type Error = StdError;
    type Future = Called;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), StdError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Called {
        let Some(arrivals) = request.extensions_mut().remove::<Arrivals>() else {
            return self.0.call(request);
        };
        self.0.call(request).map_ok(|response| response.map(|body| arrivals.count(body))).boxed()
    }
}
