//! Accepts the TCP connections of all ports of a frontend, within common limits.
//!
//! A connection needs a file descriptor, and a frontend that gets none for its log must stop. So
//! the connections of all ports together may only use half of the descriptors. How many places of
//! these a client can use depends on its [`Origin`]: clients cannot shut out an operator on this
//! machine, and neither of them can shut out other frontends.
//!
//! A connection also ends if the client sends nothing at first, or accepts no data for a long time.
//! MySQL connections have limits of their own for that.
//!
//! The first byte of a client tells whether it begins TLS. Its handshake runs in a task of its own,
//! so that a slow client does not delay others. Handshakes of strangers have limits (`handshakes`).
//! MySQL clients begin without TLS and ask for it later, so `mysql` answers their
//! handshakes.

mod entry;
mod fair;
mod handshakes;
mod places;

use std::any::Any;
use std::io::{self, IoSlice};
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

pub use entry::TLS_REQUIRED;
use entry::secured;
pub use fair::{FairPermit, FairSemaphore, PerUser};
use futures_util::{Stream, StreamExt};
use handshakes::Handshakes;
pub use places::{Places, Taken, network};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::time::{Sleep, sleep};
use tonic::transport::server::{Connected, TcpIncoming};

use crate::config::Port;
use crate::security::{PeerCertificate, Stream as Socket, Tls};

/// The maximum number of file descriptors that the process asks for.
const DESCRIPTORS_MAX: u64 = 1 << 20;
/// The maximum number of connections of strangers, all together and from one address.
const STRANGERS_MAX: usize = 256;
const STRANGERS_PER_ADDRESS: usize = 16;
/// The time in which the first data must arrive.
const FIRST_DATA_TIMEOUT: Duration = Duration::from_secs(10);
/// The time after which a connection of a stranger ends, unless its address has another [`Origin`]
/// by then, for example because a frontend was registered.
const STRANGER_TIMEOUT: Duration = Duration::from_secs(60);
/// The time after which a connection ends if the other side accepts none of the waiting data.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The system asks after this time without data whether the other side still exists, and ends the
/// connection if several requests in a row get no answer.
const KEEPALIVE_TIME: Duration = Duration::from_secs(60);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
const KEEPALIVE_RETRIES: u32 = 3;
/// Pause after a connection could not be accepted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The origin of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// Another frontend. It gets a place if any is free.
    Frontend,
    /// This machine. It gets a place while less than seven eighths of all places are taken.
    Local,
    /// A client that may run statements. It gets a place while less than six eighths of all places
    /// are taken, and less than half of them by its own address.
    Client,
    /// Any other address, such as that of an unregistered frontend or of a client that may only
    /// send probes. It has the limits of a client, and also `STRANGERS_MAX` and
    /// `STRANGERS_PER_ADDRESS`.
    Stranger,
}

/// Returns the origin of connections from an address.
pub type OriginOf = Arc<dyn Fn(IpAddr) -> Origin + Send + Sync>;

/// Counts and limits the open connections of a frontend.
#[derive(Debug)]
pub struct ConnectionLimits {
    places: usize,
    open: Places,
    /// The connections of strangers, which also count as open.
    strangers: Places,
    handshakes: Handshakes,
}

impl ConnectionLimits {
    /// Creates limits for at most `places` open connections.
    pub fn new(places: usize) -> Arc<Self> {
        Self::with_handshakes(places, Handshakes::default())
    }

    fn with_handshakes(places: usize, handshakes: Handshakes) -> Arc<Self> {
        let (open, strangers) = (Places::default(), Places::default());
        Arc::new(Self { places, open, strangers, handshakes })
    }

    /// Creates limits with half as many places as this process can have file descriptors. Raises
    /// the soft limit of descriptors to the hard limit first. The TLS handshakes of strangers run
    /// on the runtime `clients`.
    pub fn of_process(clients: Handle) -> Arc<Self> {
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        let wanted = maximum.unwrap_or(DESCRIPTORS_MAX).min(DESCRIPTORS_MAX);
        let mut descriptors = current.unwrap_or(DESCRIPTORS_MAX);
        if descriptors < wanted {
            match setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }) {
                Ok(()) => descriptors = wanted,
                Err(error) => crate::logging::warn!(%error, "cannot raise the limit of open files"),
            }
        }
        let places = usize::try_from(descriptors / 2).unwrap_or(usize::MAX);
        Self::with_handshakes(places, Handshakes::on(clients))
    }

    /// Takes a place for a connection. Returns `None` if there is none for this origin.
    fn take(self: &Arc<Self>, address: IpAddr, origin: Origin) -> Option<Place> {
        let (eighths, own_max) = match origin {
            Origin::Frontend => (8, usize::MAX),
            Origin::Local => (7, usize::MAX),
            Origin::Client | Origin::Stranger => (6, self.places / 2),
        };
        let open = self.open.take(address, self.places / 8 * eighths, own_max)?;
        let stranger = match origin {
            Origin::Stranger => {
                Some(self.strangers.take(address, STRANGERS_MAX, STRANGERS_PER_ADDRESS)?)
            }
            Origin::Frontend | Origin::Local | Origin::Client => None,
        };
        Some(Place { limits: Arc::clone(self), address, _open: open, stranger })
    }

    /// Returns the connection, still without TLS, if there is a place for it. Closes it otherwise.
    fn admit(self: &Arc<Self>, stream: TcpStream, origin_of: &OriginOf) -> Option<Admitted> {
        // Fails if the client has already disconnected.
        let peer = stream.peer_addr().ok()?;
        let address = peer.ip().to_canonical();
        let origin = origin_of(address);
        let Some(place) = self.take(address, origin) else {
            crate::logging::warn!(
                %address, ?origin,
                "refused a connection: too many are open from this address or in total. For more, \
                 raise the limit of open files (ulimit -n). An address outside trusted_networks \
                 that is no frontend can have only {STRANGERS_PER_ADDRESS}"
            );
            return None;
        };
        Some(Admitted { stream, peer, place, origin_of: Arc::clone(origin_of) })
    }
}

/// A connection that has a place. Its TLS handshake may follow.
struct Admitted {
    stream: TcpStream,
    peer: SocketAddr,
    place: Place,
    origin_of: OriginOf,
}

/// The place of an open connection. Dropping it frees the place.
#[derive(Debug)]
pub struct Place {
    limits: Arc<ConnectionLimits>,
    address: IpAddr,
    _open: Taken,
    /// The place among strangers, if this is one.
    stranger: Option<Taken>,
}

impl Place {
    fn is_stranger(&self) -> bool {
        self.stranger.is_some()
    }

    /// Frees the place among strangers, because a stranger has become known.
    fn promote(&mut self) {
        self.stranger = None;
    }
}

/// Accepts the connections of a port, with TLS if the port has it, and closes those for which there
/// is no place. Turns Nagle's algorithm off, because it would delay replies, which consist of
/// several small writes.
pub fn accept(
    listener: TcpListener,
    limits: Arc<ConnectionLimits>,
    origin_of: OriginOf,
    (tls, port): (Arc<Tls>, Port),
) -> impl Stream<Item = io::Result<Connection>> + Send + 'static {
    let accepted = TcpIncoming::from(listener)
        .with_nodelay(Some(true))
        .with_keepalive(Some(KEEPALIVE_TIME))
        .with_keepalive_interval(Some(KEEPALIVE_INTERVAL))
        .with_keepalive_retries(Some(KEEPALIVE_RETRIES));
    let admitted = accepted.filter_map(move |accepted| {
        let admitted = accepted.map(|stream| limits.admit(stream, &origin_of)).transpose();
        async move {
            if matches!(admitted, Some(Err(_))) {
                // The usual cause is a lack of file descriptors. An immediate retry would only use
                // processor time.
                sleep(ACCEPT_PAUSE).await;
            }
            admitted
        }
    });
    // The places limit the number of handshakes.
    let entered = admitted.map(move |admitted| secured(admitted, Arc::clone(&tls), port));
    entered.buffer_unordered(usize::MAX).filter_map(std::future::ready)
}

/// An accepted connection, which holds its place.
pub struct Connection {
    stream: Socket,
    certificate: Option<Arc<PeerCertificate>>,
    peer: SocketAddr,
    place: Place,
    origin_of: OriginOf,
    /// True if the connection has no TLS, although it needs that for secrets.
    is_exposed: bool,
    /// True until the first data arrives.
    is_silent: bool,
    /// The end of the time for the first data, and later of the time for a stranger.
    limit: Option<Pin<Box<Sleep>>>,
    /// Runs while a write waits because the other side accepts no data. The connection ends when
    /// this timer does.
    stalled: Option<Pin<Box<Sleep>>>,
}

impl Connection {
    fn new(
        stream: Socket,
        certificate: Option<Arc<PeerCertificate>>,
        (peer, place, origin_of): (SocketAddr, Place, OriginOf),
    ) -> Self {
        let limit = Some(Box::pin(sleep(FIRST_DATA_TIMEOUT)));
        let (is_exposed, is_silent, stalled) = (false, true, None);
        Self { stream, certificate, peer, place, origin_of, is_exposed, is_silent, limit, stalled }
    }

    /// Returns whether the connection may carry only probes, because it lacks TLS.
    pub fn is_exposed(&self) -> bool {
        self.is_exposed
    }

    /// Returns the address of the other side.
    pub fn peer(&self) -> SocketAddr {
        self.peer
    }

    /// Returns the verified certificate of the other side, if it has sent one.
    pub fn certificate(&self) -> Option<&Arc<PeerCertificate>> {
        self.certificate.as_ref()
    }

    /// Returns the socket without time limits, and the place, which must be kept as long as the
    /// socket.
    pub fn into_parts(self) -> (Socket, Place) {
        (self.stream, self.place)
    }

    /// Fails with `TimedOut` if the client has sent nothing within [`FIRST_DATA_TIMEOUT`], or is
    /// still a stranger after [`STRANGER_TIMEOUT`]. Is pending until then.
    fn poll_limit(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(limit) = &mut self.limit else { return Poll::Pending };
        ready!(limit.as_mut().poll(context));
        if self.is_silent || (self.origin_of)(self.place.address) == Origin::Stranger {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        self.place.promote();
        self.limit = None;
        Poll::Pending
    }

    /// Passes on the result of a write. Fails if writes have been waiting for too long.
    fn poll_stall<T>(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.stalled = None;
            return written;
        }
        let stalled = self.stalled.get_or_insert_with(|| Box::pin(sleep(STALL_TIMEOUT)));
        ready!(stalled.as_mut().poll(context));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if read.is_pending() {
            return self.poll_limit(context);
        }
        if self.is_silent && buffer.filled().len() > before {
            self.is_silent = false;
            self.limit = self.place.is_stranger().then(|| Box::pin(sleep(STRANGER_TIMEOUT)));
        }
        read
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, data);
        self.poll_stall(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, data);
        self.poll_stall(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        // Without TLS there is nothing to flush, and the result tells nothing about the other side.
        if self.stream.is_encrypted() { self.poll_stall(context, flushed) } else { flushed }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let closed = Pin::new(&mut self.stream).poll_shutdown(context);
        if self.stream.is_encrypted() { self.poll_stall(context, closed) } else { closed }
    }
}

/// The other side of a connection, as each gRPC request has it in its extensions.
#[derive(Clone)]
pub struct Caller {
    /// The address.
    pub address: SocketAddr,
    /// The verified certificate, if there is one.
    pub certificate: Option<Arc<PeerCertificate>>,
    /// A value that the server of the port keeps as long as the connection exists.
    pub kept: Arc<OnceLock<Box<dyn Any + Send + Sync>>>,
}

impl Connected for Connection {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        let (address, certificate) = (self.peer, self.certificate.clone());
        Caller { address, certificate, kept: Arc::default() }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::timeout;

    use super::*;
    use crate::testing::tls::without_tls;

    fn address(number: usize) -> IpAddr {
        IpAddr::from([10, 0, (number / 256) as u8, (number % 256) as u8])
    }

    fn fill(limits: &Arc<ConnectionLimits>, origin: Origin) -> Vec<Place> {
        (0..10_000).map_while(|number| limits.take(address(number), origin)).collect()
    }

    #[test]
    fn places_are_left_for_the_operator_and_for_other_frontends() {
        let limits = ConnectionLimits::new(800);
        let clients = fill(&limits, Origin::Client);
        assert_eq!(clients.len(), 600);
        assert!(limits.take(address(0), Origin::Stranger).is_none());
        let local = fill(&limits, Origin::Local);
        assert_eq!(local.len(), 100);
        assert_eq!(fill(&limits, Origin::Frontend).len(), 100);
        drop(clients);
        assert_eq!(fill(&limits, Origin::Client).len(), 500);
    }

    #[test]
    fn one_address_cannot_take_all_places() {
        let limits = ConnectionLimits::new(8000);
        let hold = |origin| -> Vec<Place> {
            std::iter::from_fn(|| limits.take(address(1), origin)).collect()
        };
        assert_eq!(hold(Origin::Client).len(), 4000);
        let mut held = hold(Origin::Stranger);
        assert_eq!(held.len(), STRANGERS_PER_ADDRESS);
        assert!(hold(Origin::Stranger).is_empty());
        // Frontends behind a gateway have the same address.
        held.iter_mut().for_each(Place::promote);
        assert_eq!(hold(Origin::Stranger).len(), STRANGERS_PER_ADDRESS);
        drop(held);
        assert_eq!(fill(&limits, Origin::Stranger).len(), STRANGERS_MAX);
    }

    /// Returns both ends of a connection from `origin`.
    async fn connected(origin: Origin) -> (TcpStream, Connection) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (limits, origin_of) = (ConnectionLimits::new(80), Arc::new(move |_| origin));
        let incoming = accept(listener, limits, origin_of, (without_tls(), Port::Http));
        (client, Box::pin(incoming).next().await.unwrap().unwrap())
    }

    #[tokio::test]
    async fn a_connection_without_data_ends() {
        let (_client, mut connection) = connected(Origin::Client).await;
        tokio::time::pause();
        let error = connection.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn a_client_may_be_silent_after_its_first_data_and_a_stranger_may_not() {
        for (origin, ends) in [(Origin::Client, false), (Origin::Stranger, true)] {
            let (mut client, mut connection) = connected(origin).await;
            client.write_u8(7).await.unwrap();
            assert_eq!(connection.read_u8().await.unwrap(), 7);
            tokio::time::pause();
            let read = timeout(2 * STRANGER_TIMEOUT, connection.read_u8()).await;
            assert_eq!(read.is_ok(), ends, "{origin:?}");
            tokio::time::resume();
        }
    }

    #[tokio::test]
    async fn a_connection_ends_if_the_other_side_accepts_no_data() {
        let (_client, mut connection) = connected(Origin::Client).await;
        tokio::time::pause();
        let data = vec![0; 1 << 20];
        let error = loop {
            if let Err(error) = connection.write_all(&data).await {
                break error;
            }
        };
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
