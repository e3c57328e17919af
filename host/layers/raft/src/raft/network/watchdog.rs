//! Closes a connection on which nothing arrives.
//!
//! hyper would close one whose ping is not answered in time, even while other bytes arrive. But on
//! a slow link the ping waits behind megabytes.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

use super::transport::KEEPALIVE;
use crate::incoming::TLS_REQUIRED;

/// The silence after which hyper has sent a ping, and a near peer has answered it.
const PINGED: Duration = KEEPALIVE.saturating_add(Duration::from_millis(100));
/// The size of a write that may fill the queues of a slow link.
const LARGE_BYTES: usize = 16 << 10;
/// A delay of a ping's answer, or of a new connection, that shows full queues.
const LATE: Duration = Duration::from_millis(700);
/// The time after such a write or delay in which the queues may be full, and drop packets.
const CONGESTED_TIME: Duration = Duration::from_secs(60);
/// The time for the answer to a ping, or for any other byte, on such a link.
const CONGESTED_PATIENCE: Duration = Duration::from_secs(4);

pub(super) struct Watched<S> {
    stream: S,
    timer: Pin<Box<Sleep>>,
    /// The time for the answer begins only now, so a pause of this process does not use it up.
    pinged: Option<Instant>,
    is_full: bool,
    congested: Option<Instant>,
    /// Learns whether the first bytes of the peer demand TLS. hyper would take them for garbage.
    demands_tls: Option<Arc<AtomicBool>>,
}

impl<S> Watched<S> {
    /// Watches a stream that took `connect_time` to open.
    pub fn new(stream: S, connect_time: Duration) -> Self {
        Self {
            stream,
            timer: Box::pin(sleep(PINGED)),
            pinged: None,
            is_full: false,
            congested: (connect_time >= LATE).then(Instant::now),
            demands_tls: None,
        }
    }

    /// Sets `flag` if the peer answers that it requires TLS.
    pub fn noting_tls_demand(self, flag: Arc<AtomicBool>) -> Self {
        Self { demands_tls: Some(flag), ..self }
    }

    fn note_life(&mut self) {
        if self.pinged.take().is_some_and(|at| at.elapsed() >= LATE) {
            self.congested = Some(Instant::now());
        }
        self.timer.as_mut().reset(Instant::now() + PINGED);
    }

    fn poll_silence<T>(&mut self, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        loop {
            ready!(self.timer.as_mut().poll(context));
            if self.pinged.replace(Instant::now()).is_some() {
                let silent = io::Error::new(io::ErrorKind::TimedOut, "the peer sends nothing");
                return Poll::Ready(Err(silent));
            }
            let is_congested = self.congested.is_some_and(|at| at.elapsed() < CONGESTED_TIME);
            let patience = if is_congested { CONGESTED_PATIENCE } else { KEEPALIVE };
            self.timer.as_mut().reset(Instant::now() + patience);
        }
    }

    /// hyper reads nothing while its ping waits for room in the socket. So a write that waits also
    /// watches the time, and new room is a sign of life.
    fn after_write<T>(
        &mut self,
        context: &mut Context<'_>,
        bytes: usize,
        written: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if bytes >= LARGE_BYTES {
            self.congested = Some(Instant::now());
        }
        if written.is_pending() {
            self.is_full = true;
            return self.poll_silence(context);
        }
        if bytes > 0 && std::mem::take(&mut self.is_full) {
            self.note_life();
        }
        written
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Watched<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if read.is_pending() {
            return self.poll_silence(context);
        }
        if let Some(flag) = self.demands_tls.take() {
            flag.store(buffer.filled().starts_with(TLS_REQUIRED), Ordering::Relaxed);
        }
        self.note_life();
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Watched<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, data);
        self.after_write(context, data.len(), written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, data);
        self.after_write(context, data.iter().map(|slice| slice.len()).sum(), written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.after_write(context, 0, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_full_socket_is_closed_although_nobody_reads_it() {
        let (near, _far) = duplex(1);
        let written = Watched::new(near, Duration::ZERO).write_all(b"ab").await;
        assert_eq!(written.map_err(|error| error.kind()), Err(io::ErrorKind::TimedOut));
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_lives_while_any_bytes_arrive() -> io::Result<()> {
        let none = Duration::ZERO;
        for (written, connect_time, delay, patience) in [
            (1, none, LATE / 2, KEEPALIVE),
            (1, none, KEEPALIVE, CONGESTED_PATIENCE),
            (1, LATE, CONGESTED_PATIENCE, CONGESTED_PATIENCE),
            (LARGE_BYTES, none, CONGESTED_PATIENCE, CONGESTED_PATIENCE),
        ] {
            let (near, mut far) = duplex(LARGE_BYTES);
            let mut near = Watched::new(near, connect_time);
            near.write_all(&vec![0; written]).await?;
            for byte in 0..5 {
                let late = async {
                    sleep(KEEPALIVE + delay).await;
                    far.write_u8(byte).await
                };
                assert_eq!(tokio::try_join!(near.read_u8(), late)?.0, byte);
            }
            let last = Instant::now();
            assert_eq!(near.read_u8().await.map_err(|it| it.kind()), Err(io::ErrorKind::TimedOut));
            assert_eq!(last.elapsed(), PINGED + patience);
        }
        Ok(())
    }
}
