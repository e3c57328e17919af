//! Lets the answers of concurrent calls on one connection share a system call.
//!
//! Many calls end together, when an entry is applied or a leader confirms a read. Tokio runs the
//! task of the connection right after the first of them has woken it, so each answer would get a
//! write and a packet of its own. That is the largest cost of a short call.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

/// A connection that lets all other ready tasks run once, before it begins to write. It waits for
/// no timer, so a lone call is not delayed.
pub(super) struct Gathering<T> {
    connection: T,
    /// True from the yield until the data is flushed.
    has_yielded: bool,
    has_written: bool,
}

impl<T> Gathering<T> {
    pub fn new(connection: T) -> Self {
        Self { connection, has_yielded: false, has_written: false }
    }

    fn poll_turn(&mut self, context: &Context<'_>) -> Poll<()> {
        if self.has_yielded {
            self.has_written = true;
            return Poll::Ready(());
        }
        self.has_yielded = true;
        context.waker().wake_by_ref();
        Poll::Pending
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for Gathering<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_turn(context));
        Pin::new(&mut self.connection).poll_write(context, data)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_turn(context));
        Pin::new(&mut self.connection).poll_write_vectored(context, data)
    }

    /// The crate `h2` asks at the start. After a "no", it collects answers of up to 1 KiB in its
    /// buffer; otherwise it writes each answer above 256 bytes alone. It asks again before each
    /// write, and then a "yes" keeps a large frame in one system call with its header.
    fn is_write_vectored(&self) -> bool {
        self.has_written && self.connection.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.connection).poll_flush(context);
        if flushed.is_ready() {
            self.has_yielded = false;
        }
        flushed
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for Gathering<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_read(context, buffer)
    }
}

impl<T: Connected> Connected for Gathering<T> {
    type ConnectInfo = T::ConnectInfo;

    fn connect_info(&self) -> Self::ConnectInfo {
        self.connection.connect_info()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU8, Ordering};

    use tokio::io::AsyncWriteExt;

    use super::*;

    #[tokio::test]
    async fn ready_tasks_run_before_each_message_is_written() {
        let (mut connection, ended) = (Gathering::new(Vec::new()), Arc::new(AtomicU8::new(0)));
        for round in 1..=2 {
            let counter = Arc::clone(&ended);
            tokio::spawn(async move { counter.fetch_add(1, Ordering::Relaxed) });
            connection.write_all(&[round]).await.unwrap();
            connection.flush().await.unwrap();
            assert_eq!(ended.load(Ordering::Relaxed), round);
        }
        assert_eq!(connection.connection, [1, 2]);
    }
}
