//! Sends and receives payloads over a socket.
//!
//! Every wait for the client has a time limit, and `KILL` ends it. Writes are collected in a
//! buffer.
//!
//! A client asks for TLS with its first payload, and the TLS handshake follows at once. Until then,
//! the channel reads no further than the end of that payload. So everything behind it belongs to
//! the handshake, and nobody can slip in commands that would later count as encrypted.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use quorate_wire::Failure;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::config::Port;
use crate::mysql::packet::{Decoder, Violation, encode};
use crate::query::{Held, Memory};
use crate::security::{PeerCertificate, Stream, Tls};
use crate::session::{SESSION_BYTES_FREE, UserMemory};

/// The size at which the output buffer is sent, and the size of each write, in bytes.
const OUTPUT_BYTES: usize = 64 << 10;

/// The part of a payload for which the client has one read timeout, in bytes.
const TIMED_INPUT_BYTES: usize = 64 << 10;

/// The buffer space that is reserved for each read, in bytes.
const INPUT_BYTES: usize = 8 << 10;

/// The number of bytes that are read at once to notice that a client disconnects.
const WATCHED_BYTES: usize = 64;

/// The maximum capacity that a buffer keeps for the next command, in bytes.
const KEPT_BYTES_MAX: usize = 128 << 10;

/// The maximum duration of [`Channel::close`]. The server sends the rest of its output, closes its
/// side of the connection, and then reads and discards data until the client closes the other side.
/// If the server closed the socket with unread data, the connection would be reset and the client
/// could lose the last error.
const LINGER: Duration = Duration::from_secs(2);

/// The reason why a channel cannot be used any more.
#[derive(Debug, thiserror::Error)]
pub(super) enum Broken {
    /// The client closed the connection.
    #[error("the client closed the connection")]
    Closed,
    /// The client did not read data within the write timeout.
    #[error("the client took no data for {0:?}")]
    SlowReader(Duration),
    /// The client did not begin a payload in time.
    #[error("the client sent nothing for {0:?}")]
    Idle(Duration),
    /// The client began a payload and did not finish it in time.
    #[error("the client did not finish a packet, of which {0} bytes arrived")]
    Unfinished(usize),
    /// `KILL` ended the session while it waited for a payload.
    #[error("the session was killed")]
    Killed,
    /// `KILL` ended the session while the client read no data.
    #[error("the session was killed while the client took no data")]
    KilledReader,
    /// The server shut down while it waited for a payload.
    #[error("the server is shutting down")]
    ShuttingDown,
    /// There is no memory for the data of the client.
    #[error("{}", .0.message)]
    Memory(Failure),
    /// The client violated the protocol.
    #[error(transparent)]
    Violation(#[from] Violation),
    /// The socket failed.
    #[error(transparent)]
    Socket(#[from] io::Error),
}

/// Tokens that end the waits of a channel.
pub(super) struct Interrupts {
    /// Cancelled when `KILL` ends the session.
    pub killed: CancellationToken,
    /// Cancelled when the server shuts down. Ends only reads, so that clients still get the results
    /// of running statements.
    pub shutdown: CancellationToken,
}

pub(super) struct Channel {
    stream: Stream,
    /// The verified certificate of the client, if it has sent one.
    certificate: Option<Arc<PeerCertificate>>,
    /// True until the first payload has arrived, behind which TLS may begin.
    is_first: bool,
    interrupts: Interrupts,
    decoder: Decoder,
    input: BytesMut,
    output: BytesMut,
    sequence: u8,
    payload_bytes_max: usize,
    read_timeout: Duration,
    write_timeout: Duration,
    /// The memory of the command that is received or executed.
    held: Held,
    /// The memory of the user, after the login.
    user: Option<UserMemory>,
}

impl Channel {
    /// Creates a channel. `timeout` is both the read timeout and the write timeout. `memory` is
    /// charged with received payloads.
    pub fn new(
        stream: Stream,
        interrupts: Interrupts,
        payload_bytes_max: usize,
        timeout: Duration,
        memory: &Arc<Memory>,
    ) -> Self {
        Self {
            held: Held::none(memory),
            user: None,
            stream,
            certificate: None,
            is_first: true,
            interrupts,
            decoder: Decoder::default(),
            input: BytesMut::new(),
            output: BytesMut::new(),
            sequence: 0,
            payload_bytes_max,
            read_timeout: timeout,
            write_timeout: timeout,
        }
    }

    /// Answers the TLS handshake of a client that has asked for TLS with its first payload.
    /// Sequence numbers go on. After an error, the channel is closed.
    pub async fn start_tls(&mut self, tls: &Tls) -> Result<(), Broken> {
        let Stream::Plain(stream) = std::mem::take(&mut self.stream) else {
            return Err(Broken::Closed);
        };
        let accepting = timeout(self.read_timeout, tls.accept(Port::Query, stream));
        (self.stream, self.certificate) = accepting.await.map_err(io::Error::from)??;
        Ok(())
    }

    /// Returns whether the connection has TLS.
    pub fn is_encrypted(&self) -> bool {
        self.stream.is_encrypted()
    }

    /// Returns the names of the cipher and of the version of TLS. Both are empty without TLS.
    pub fn cipher(&self) -> [String; 2] {
        self.stream.cipher()
    }

    /// Returns the verified certificate of the client, if it has sent one.
    pub fn certificate(&self) -> Option<&Arc<PeerCertificate>> {
        self.certificate.as_ref()
    }

    /// Charges further payloads to the account of a session that has logged in.
    pub fn charge_to(&mut self, memory: &Arc<Memory>, user: UserMemory) {
        (self.held, self.user) = (Held::none(memory), Some(user));
    }

    /// Sets the maximum size of a received payload, in bytes.
    pub fn allow(&mut self, payload_bytes_max: usize) {
        self.payload_bytes_max = payload_bytes_max;
    }

    /// Sets the times in which the client must send and accept each piece of 64 KiB.
    pub fn expect_progress(&mut self, read_timeout: Duration, write_timeout: Duration) {
        (self.read_timeout, self.write_timeout) = (read_timeout, write_timeout);
    }

    /// Begins a new command: sequence numbers start at 0 again.
    pub fn restart(&mut self) {
        self.sequence = 0;
    }

    /// Receives the next payload. The client must begin it within `idle_timeout`. Then it has one
    /// read timeout for each piece of 64 KiB.
    pub async fn read(&mut self, idle_timeout: Duration) -> Result<BytesMut, Broken> {
        let mut deadline = Instant::now() + idle_timeout;
        // Bytes of the payload so far, and bytes until the client gets another read timeout.
        let (mut received, mut left) = (self.input.len(), 0);
        // Each iteration reads from the client. The decoder limits the total size.
        loop {
            if self.interrupts.shutdown.is_cancelled() {
                return Err(Broken::ShuttingDown);
            }
            if self.interrupts.killed.is_cancelled() {
                return Err(Broken::Killed);
            }
            let payload =
                self.decoder.decode(&mut self.input, &mut self.sequence, self.payload_bytes_max)?;
            if let Some(payload) = payload {
                self.is_first = false;
                if self.input.is_empty() && payload.len() > KEPT_BYTES_MAX {
                    // The payload has the whole buffer, and frees it after the command.
                    self.input = BytesMut::new();
                }
                return Ok(payload);
            }
            if received > 0 && left == 0 {
                (deadline, left) = (Instant::now() + self.read_timeout, TIMED_INPUT_BYTES);
            }
            let buffered = self.input.len() + self.decoder.buffered();
            self.held.resize(buffered + INPUT_BYTES).map_err(Broken::Memory)?;
            if buffered > SESSION_BYTES_FREE
                && let Some(user) = &self.user
            {
                user.check(0).map_err(Broken::Memory)?;
            }
            self.input.reserve(INPUT_BYTES);
            let bytes_max = match self.is_first {
                true => self.decoder.missing(&self.input) as u64,
                false => u64::MAX,
            };
            let mut stream = (&mut self.stream).take(bytes_max);
            let read = tokio::select! {
                biased;
                () = self.interrupts.shutdown.cancelled() => continue,
                () = self.interrupts.killed.cancelled() => continue,
                read = timeout_at(deadline, stream.read_buf(&mut self.input)) => read,
            };
            let count = match read {
                Ok(read) => read?,
                Err(_elapsed) if received == 0 => return Err(Broken::Idle(idle_timeout)),
                Err(_elapsed) => return Err(Broken::Unfinished(received)),
            };
            if count == 0 {
                return Err(Broken::Closed);
            }
            received += count;
            left = left.saturating_sub(count);
        }
    }

    /// Adds a payload to the output buffer.
    pub fn put(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        encode(&mut self.output, &mut self.sequence, write);
    }

    /// Sends the output buffer if it has reached 64 KiB.
    pub async fn flush_if_full(&mut self) -> Result<(), Broken> {
        match self.output.len() >= OUTPUT_BYTES {
            true => self.flush().await,
            false => Ok(()),
        }
    }

    /// Sends the output buffer.
    pub async fn flush(&mut self) -> Result<(), Broken> {
        // After an error, the output is dropped, because an unknown part of it was sent.
        let mut output = std::mem::take(&mut self.output);
        for piece in output.chunks(OUTPUT_BYTES) {
            let writing = async {
                self.stream.write_all(piece).await?;
                self.stream.flush().await
            };
            // The order lets a killed session still send as much as the socket accepts at once, for
            // example the error of its statement.
            tokio::select! {
                biased;
                written = timeout(self.write_timeout, writing) => {
                    written.map_err(|_| Broken::SlowReader(self.write_timeout))??;
                }
                () = self.interrupts.killed.cancelled() => return Err(Broken::KilledReader),
            }
        }
        output.clear();
        if output.capacity() <= KEPT_BYTES_MAX {
            self.output = output;
        }
        Ok(())
    }

    /// Waits for `work`. Drops it and fails if the client closes the connection first.
    pub async fn while_open<T>(&mut self, work: impl Future<Output = T>) -> Result<T, Broken> {
        tokio::select! {
            biased;
            done = work => Ok(done),
            () = self.gone() => Err(Broken::Closed),
        }
    }

    /// Waits until the client closes the connection. Never returns while received data is unread.
    /// Keeps data that arrives meanwhile, because TLS cannot look at data without taking it.
    async fn gone(&mut self) {
        if self.input.is_empty() {
            let mut data = [0; WATCHED_BYTES];
            match self.stream.read(&mut data).await {
                Ok(count @ 1..) => self.input.extend_from_slice(&data[..count]),
                Ok(0) | Err(_) => return,
            }
        }
        std::future::pending().await
    }

    /// Sends the output buffer and closes the connection so that the client can still read
    /// everything. Takes at most [`LINGER`].
    pub async fn close(mut self) {
        let farewell = async {
            self.stream.write_all(&self.output).await?;
            self.stream.shutdown().await?;
            let mut void = [0; INPUT_BYTES];
            while self.stream.read(&mut void).await? > 0 {}
            Ok::<(), io::Error>(())
        };
        match timeout(LINGER, farewell).await {
            Ok(Ok(())) | Err(_) => {}
            Ok(Err(error)) => crate::logging::debug!(%error, "cannot close a connection cleanly"),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::future::pending;

    use quorate_base::testing::tls::{Certificates, server_name};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::task::yield_now;

    use super::*;

    /// The payload with which the client asks for TLS in these tests.
    const REQUEST: &[u8] = b"tls";
    const PATIENCE: Duration = Duration::from_secs(10);

    async fn connected() -> (TcpStream, Channel) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        let interrupts =
            Interrupts { killed: CancellationToken::new(), shutdown: CancellationToken::new() };
        let memory = Memory::of_frontend(1 << 20);
        (client, Channel::new(stream.into(), interrupts, 1 << 10, PATIENCE, &memory))
    }

    fn packet(sequence: u8, payload: &[u8]) -> Vec<u8> {
        let mut out = BytesMut::new();
        encode(&mut out, &mut { sequence }, |out| out.extend_from_slice(payload));
        out.to_vec()
    }

    /// Waits until more data has arrived than the request for TLS.
    async fn wait_for_more(channel: &Channel) {
        let Stream::Plain(stream) = &channel.stream else { panic!("TLS has begun") };
        while stream.peek(&mut [0; 64]).await.unwrap() <= packet(0, REQUEST).len() {
            yield_now().await;
        }
    }

    #[tokio::test]
    async fn plain_data_behind_the_request_for_tls_never_counts_as_encrypted() {
        let (mut client, mut channel) = connected().await;
        let injected = packet(1, b"DROP DATABASE shop");
        client.write_all(&[packet(0, REQUEST), injected].concat()).await.unwrap();
        wait_for_more(&channel).await;
        assert_eq!(&*channel.read(PATIENCE).await.unwrap(), REQUEST);
        let tls = Certificates::new().tls("");
        assert!(matches!(channel.start_tls(&tls).await, Err(Broken::Socket(_))));
        assert!(matches!(channel.read(PATIENCE).await, Err(Broken::Closed)));
    }

    #[tokio::test]
    async fn a_handshake_that_arrives_with_the_request_begins_tls_and_keeps_the_numbers() {
        let made = Certificates::new();
        let (mut client, mut channel) = connected().await;
        let calling = async {
            client.write_all(&packet(0, REQUEST)).await.unwrap();
            let mut client = made.client(None).connect(server_name(), client).await.unwrap();
            client.write_all(&packet(1, b"password")).await.unwrap();
            client.flush().await.unwrap();
            client
        };
        let answering = async {
            wait_for_more(&channel).await;
            assert_eq!(&*channel.read(PATIENCE).await.unwrap(), REQUEST);
            channel.start_tls(&made.tls("")).await.unwrap();
            assert_eq!(&*channel.read(PATIENCE).await.unwrap(), b"password");
        };
        let (mut client, ()) = tokio::join!(calling, answering);
        assert!(channel.is_encrypted());

        // A command that arrives while another one runs is kept, and a disconnect is noticed.
        channel.restart();
        let work = async {
            client.write_all(&packet(0, b"next")).await.unwrap();
            client.flush().await.unwrap();
            for _ in 0..100 {
                yield_now().await;
            }
        };
        channel.while_open(work).await.unwrap();
        assert_eq!(&*channel.read(PATIENCE).await.unwrap(), b"next");
        drop(client);
        assert!(matches!(channel.while_open(pending::<()>()).await, Err(Broken::Closed)));
    }
}
