//! A proxy on loopback that makes each trip to a server take longer.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// The time that the proxy adds to a trip.
pub const DELAY: Duration = Duration::from_millis(30);
/// Maximum size of a piece that is on its way, and number of such pieces of one connection.
const PIECE_BYTES_MAX: usize = 64 << 10;
const PIECES_MAX: usize = 256;

/// A running proxy. It accepts connections until it is dropped.
pub struct Delay {
    /// The address for clients, `host:port`.
    pub address: String,
    _accepting: JoinSet<()>,
}

impl Delay {
    /// Starts a proxy before the server at `host:port`.
    pub async fn before(server: &str) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (address, server) = (listener.local_addr()?.to_string(), server.to_owned());
        let mut accepting = JoinSet::new();
        accepting.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, server.clone()));
            }
        });
        Ok(Self { address, _accepting: accepting })
    }
}

async fn relay(mut client: TcpStream, server: String) -> io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_client, mut to_client) = client.split();
    let (mut from_server, to_server) = server.split();
    let answers = async {
        tokio::io::copy(&mut from_server, &mut to_client).await?;
        to_client.shutdown().await
    };
    tokio::try_join!(copy_late(from_client, to_server), answers).map(drop)
}

/// Writes each byte [`DELAY`] after it was read. The delays of a request's pieces overlap.
async fn copy_late(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    let (sender, mut pieces) = mpsc::channel(PIECES_MAX);
    let read = async move {
        let mut buffer = vec![0; PIECE_BYTES_MAX];
        while let length @ 1.. = from.read(&mut buffer).await? {
            let piece = (Instant::now() + DELAY, buffer[..length].to_vec());
            sender.send(piece).await.map_err(io::Error::other)?;
        }
        io::Result::Ok(())
    };
    let write = async {
        while let Some((due, piece)) = pieces.recv().await {
            sleep_until(due).await;
            to.write_all(&piece).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_request_of_many_pieces_is_delayed_once() {
        let sent: Vec<u8> = (0..251).cycle().take(5 * PIECE_BYTES_MAX).collect();
        let (mut arrived, began) = (Vec::new(), Instant::now());
        copy_late(&sent[..], &mut arrived).await.expect("memory does not fail");
        assert_eq!(began.elapsed().as_millis() / DELAY.as_millis(), 1);
        assert!(arrived == sent);
    }
}
