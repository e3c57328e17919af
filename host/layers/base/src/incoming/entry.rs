//! The beginning of a connection: tells clients with TLS from those without it.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncWriteExt, copy, sink};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::{Admitted, Connection, FIRST_DATA_TIMEOUT, OriginOf, Place};
use crate::config::{Port, TlsMode};
use crate::security::{PeerCertificate, Stream as Socket, Tls};

/// The first byte of a TLS connection. No other protocol at these ports begins with it.
const TLS_HANDSHAKE: u8 = 0x16;
/// The answer to clients without TLS if the port requires it. gRPC clients do not understand it and
/// report that the port speaks another protocol.
pub const TLS_REQUIRED: &[u8] = b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\n\
                                  Connection: close\r\n\r\nThis port requires TLS.\n";
/// Time for a refused client to read the answer.
const LINGER: Duration = Duration::from_secs(1);

/// The parts of a [`Connection`], whose timers belong to the runtime that serves it.
type Parts = (Socket, Option<Arc<PeerCertificate>>, (SocketAddr, Place, OriginOf));

/// Waits for the first byte of a client and answers a TLS handshake. Returns `None` if the client
/// must not continue.
pub(super) async fn secured(
    admitted: io::Result<Admitted>,
    tls: Arc<Tls>,
    port: Port,
) -> Option<io::Result<Connection>> {
    let admitted = match admitted {
        Ok(admitted) => admitted,
        Err(error) => return Some(Err(error)),
    };
    // MySQL clients wait for a greeting before they send anything.
    let admits_plain = tls.admits_plain(port, admitted.peer.ip());
    if port == Port::Query || (admits_plain && !tls.answers_handshakes(port)) {
        return Some(Ok(connection(plain(admitted), admits_plain)));
    }
    let is_stranger = admitted.place.is_stranger();
    let limits = Arc::clone(&admitted.place.limits);
    let entering = enter(admitted, tls, port);
    let entering = match &limits.handshakes.runtime {
        Some(runtime) if is_stranger => runtime.spawn(entering),
        _ => tokio::spawn(entering),
    };
    // An error means that the runtime shuts down.
    let parts = AbortOnDropHandle::new(entering).await.ok().flatten();
    parts.map(|parts| Ok(connection(parts, admits_plain)))
}

fn connection((stream, certificate, place): Parts, admits_plain: bool) -> Connection {
    let is_exposed = !stream.is_encrypted() && !admits_plain;
    Connection { is_exposed, ..Connection::new(stream, certificate, place) }
}

fn plain(admitted: Admitted) -> Parts {
    let Admitted { stream, peer, place, origin_of } = admitted;
    (Socket::Plain(stream), None, (peer, place, origin_of))
}

async fn enter(admitted: Admitted, tls: Arc<Tls>, port: Port) -> Option<Parts> {
    let peer = admitted.peer;
    match timeout(FIRST_DATA_TIMEOUT, handshake(admitted, &tls, port)).await {
        Ok(Ok(parts)) => parts,
        Ok(Err(error)) => {
            tls.note_refused(port, peer.ip().to_canonical(), &error);
            None
        }
        Err(_elapsed) => None,
    }
}

async fn handshake(admitted: Admitted, tls: &Tls, port: Port) -> io::Result<Option<Parts>> {
    let mut first = [0];
    if admitted.stream.peek(&mut first).await? == 0 {
        return Ok(None);
    }
    if first == [TLS_HANDSHAKE] {
        let Admitted { stream, peer, mut place, origin_of } = admitted;
        let accepting = tls.accept(port, stream);
        let accepted = match place.is_stranger() {
            true => place.limits.handshakes.run(place.address, accepting).await,
            false => accepting.await,
        };
        let (stream, certificate) = accepted?;
        if port == Port::EditLog && certificate.is_some() {
            // The certificate proves more than the address, which may be that of a gateway.
            place.promote();
        }
        return Ok(Some((stream, certificate, (peer, place, origin_of))));
    }
    // Load balancers send their probes without TLS. The server answers nothing else.
    let may_probe = port == Port::Http && tls.mode(port) != TlsMode::Require;
    if !may_probe && !tls.admits_plain(port, admitted.peer.ip()) {
        refuse(admitted.stream, admitted.peer).await;
        return Ok(None);
    }
    tls.note_plain(port);
    Ok(Some(plain(admitted)))
}

/// Tells a client that it must use TLS.
async fn refuse(mut stream: TcpStream, peer: SocketAddr) {
    crate::logging::debug!(%peer, "refused a connection without TLS");
    let farewell = async {
        stream.write_all(TLS_REQUIRED).await?;
        stream.shutdown().await?;
        // With unread data, the connection would be reset, and the client could lose the answer.
        copy(&mut stream, &mut sink()).await
    };
    let _ = timeout(LINGER, farewell).await;
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use futures_util::StreamExt;
    use futures_util::stream::BoxStream;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpListener;
    use tokio::runtime::Builder;

    use super::*;
    use crate::incoming::handshakes::Handshakes;
    use crate::incoming::{ConnectionLimits, Origin, accept};
    use crate::testing::tls::{Certificates, server_name};

    /// Opens an HTTP port. Returns its address and the connections that it accepts.
    async fn open(tls: Arc<Tls>) -> (SocketAddr, BoxStream<'static, io::Result<Connection>>) {
        open_to(Origin::Client, tls, ConnectionLimits::new(80)).await
    }

    async fn open_to(
        origin: Origin,
        tls: Arc<Tls>,
        limits: Arc<ConnectionLimits>,
    ) -> (SocketAddr, BoxStream<'static, io::Result<Connection>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        (address, accept(listener, limits, Arc::new(move |_| origin), (tls, Port::Http)).boxed())
    }

    #[tokio::test]
    async fn the_handshake_of_a_stranger_runs_on_other_threads_than_its_connection() {
        let clients = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let handshakes = Handshakes::on(clients.handle().clone());
        let limits = ConnectionLimits::with_handshakes(80, handshakes);
        let made = Certificates::new();
        let (address, mut accepted) = open_to(Origin::Stranger, made.tls("require"), limits).await;
        let calling = async {
            let stream = TcpStream::connect(address).await.unwrap();
            let mut stream = made.client(None).connect(server_name(), stream).await.unwrap();
            stream.write_u8(7).await.unwrap();
            stream.flush().await.unwrap();
            stream
        };
        let (_client, connection) = tokio::join!(calling, accepted.next());
        // The connection does not need these threads any more.
        clients.shutdown_background();
        assert_eq!(connection.unwrap().unwrap().read_u8().await.unwrap(), 7);
    }

    #[tokio::test]
    async fn a_client_without_tls_is_told_that_the_port_requires_it() {
        let made = Certificates::new();
        let (address, mut accepted) = open(made.tls("require")).await;
        let mut client = TcpStream::connect(address).await.unwrap();
        client.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        let mut answer = String::new();
        let reading = client.read_to_string(&mut answer);
        tokio::select! {
            read = reading => assert!(read.is_ok()),
            _ = accepted.next() => panic!("the client may not continue"),
        }
        assert!(answer.starts_with("HTTP/1.1 400") && answer.contains("requires TLS"), "{answer}");
    }

    #[tokio::test]
    async fn clients_with_and_without_tls_share_a_port_and_a_silent_one_delays_nobody() {
        let made = Certificates::new();
        let tls = made.tls("prefer");
        let (address, mut accepted) = open(Arc::clone(&tls)).await;
        let _silent = TcpStream::connect(address).await.unwrap();
        let jack = made.ca.issue_for_user("jack", 1).unwrap();
        for own in [None, Some(&jack)] {
            let calling = async {
                let mut stream = TcpStream::connect(address).await.unwrap();
                if own.is_some() {
                    let mut stream = made.client(own).connect(server_name(), stream).await.unwrap();
                    stream.write_u8(7).await.unwrap();
                    stream.flush().await.unwrap();
                    return Socket::Tls(Box::new(stream.into()));
                }
                stream.write_u8(7).await.unwrap();
                Socket::Plain(stream)
            };
            let (_client, connection) = tokio::join!(calling, accepted.next());
            let mut connection = connection.unwrap().unwrap();
            assert_eq!(connection.read_u8().await.unwrap(), 7);
            let user = connection.certificate().and_then(|certificate| certificate.user());
            assert_eq!(user, own.map(|_| "jack"));
        }
        assert_eq!(tls.status().plain.iter().find(|(port, _)| *port == Port::Http).unwrap().1, 1);
    }
}
