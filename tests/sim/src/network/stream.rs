//! Bidirectional streams of messages. Each direction is ordered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::mpsc;
use tonic::Status;

use super::Network;
use super::body::Piece;
use super::feeds::Feed;

/// The channel to the reader of one direction. It gets each piece when the piece arrives.
type End = mpsc::UnboundedSender<Result<Piece, Status>>;

/// An open stream.
pub(super) struct Stream {
    /// The host of the caller and the host of the service.
    pub ends: (usize, usize),
    pub broken: AtomicBool,
    /// The checks, if the stream is a committed log feed.
    pub feed: Option<Feed>,
    /// The directions to the service and to the caller. `None` once the direction has ended.
    pub up: Mutex<Option<End>>,
    pub down: Mutex<Option<End>>,
    /// By direction, the time at which the last message arrives, in milliseconds.
    pub last_up: AtomicU64,
    pub last_down: AtomicU64,
}

impl Stream {
    pub fn new(ends: (usize, usize), feed: Option<Feed>, up: End, down: End) -> Self {
        Self {
            ends,
            broken: AtomicBool::new(false),
            feed,
            up: Mutex::new(Some(up)),
            down: Mutex::new(Some(down)),
            last_up: AtomicU64::new(0),
            last_down: AtomicU64::new(0),
        }
    }

    /// Breaks the stream. Both readers get an error with this reason.
    pub fn reset(&self, why: &str) {
        self.broken.store(true, Ordering::Relaxed);
        for end in [&self.up, &self.down] {
            if let Some(end) = end.lock().take() {
                // Fails if the reader has closed its end.
                let _ = end.send(Err(Status::unavailable(why)));
            }
        }
    }
}

/// Closes a stream when the caller drops it.
pub(super) struct Closer {
    pub network: Arc<Network>,
    pub stream: Arc<Stream>,
    pub pump: tokio::task::AbortHandle,
}

impl Drop for Closer {
    fn drop(&mut self) {
        self.pump.abort();
        self.network.break_later(&self.stream, 1, "the caller closed the stream");
    }
}
