//! HTTP bodies as sequences of frames, which can be stored, duplicated and delayed.

use std::any::Any;
use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf, Bytes};
use http_body::Frame;
use http_body_util::BodyExt;
use tokio::sync::mpsc;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::HeaderMap;

use super::Network;
use super::links::Way;

/// The size of a full frame of HTTP/2.
const FRAME_BYTES: usize = 16 << 10;

/// A frame of a body.
#[derive(Debug, Clone)]
pub(super) enum Piece {
    Data(Bytes),
    Trailers(HeaderMap),
}

impl Piece {
    /// Returns the size of its data.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Data(data) => data.len(),
            Self::Trailers(_) => 0,
        }
    }
}

/// Returns the next frame of a body, or `None` at its end.
async fn next_piece(body: &mut Body) -> Option<Result<Piece, Status>> {
    let frame = match body.frame().await? {
        Ok(frame) => frame,
        Err(status) => return Some(Err(status)),
    };
    Some(Ok(match frame.into_data() {
        Ok(mut data) => Piece::Data(data.copy_to_bytes(data.remaining())),
        Err(frame) => Piece::Trailers(frame.into_trailers().unwrap_or_default()),
    }))
}

/// The frames of a stream. On a slow link they are small, and each waits for room as TCP would.
pub(super) struct Paced {
    body: Body,
    rest: Bytes,
}

impl Paced {
    pub fn new(body: Body) -> Self {
        Self { body, rest: Bytes::new() }
    }

    pub async fn next(&mut self, network: &Network, way: Way) -> Option<Result<Piece, Status>> {
        if self.rest.is_empty() {
            match next_piece(&mut self.body).await {
                Some(Ok(Piece::Data(data))) if network.state.lock().faults.is_slow(way) => {
                    self.rest = data
                }
                piece => return piece,
            }
        }
        let queued_ms = network.state.lock().faults.queue(way, 0, network.context.now_ms());
        tokio::time::sleep(Duration::from_millis(queued_ms)).await;
        Some(Ok(Piece::Data(self.rest.split_to(self.rest.len().min(FRAME_BYTES)))))
    }
}

/// Returns all frames of a body.
pub(super) async fn collect(mut body: Body) -> Result<Vec<Piece>, Status> {
    let mut pieces = Vec::new();
    while let Some(piece) = next_piece(&mut body).await {
        pieces.push(piece?);
    }
    Ok(pieces)
}

/// A body that is complete from the beginning, or whose frames arrive through a channel.
pub(super) struct Incoming {
    whole: VecDeque<Piece>,
    coming: Option<mpsc::UnboundedReceiver<Result<Piece, Status>>>,
    /// Closes the stream when the body is dropped.
    _closer: Box<dyn Any + Send + Sync>,
}

impl Incoming {
    pub fn whole(pieces: Vec<Piece>) -> Self {
        Self { whole: pieces.into(), coming: None, _closer: Box::new(()) }
    }

    pub fn streamed(
        coming: mpsc::UnboundedReceiver<Result<Piece, Status>>,
        closer: Box<dyn Any + Send + Sync>,
    ) -> Self {
        Self { whole: VecDeque::new(), coming: Some(coming), _closer: closer }
    }
}

impl http_body::Body for Incoming {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let piece = match (&mut this.coming, this.whole.pop_front()) {
            (_, Some(piece)) => Some(Ok(piece)),
            (Some(coming), None) => match coming.poll_recv(context) {
                Poll::Ready(piece) => piece,
                Poll::Pending => return Poll::Pending,
            },
            (None, None) => None,
        };
        Poll::Ready(piece.map(|piece| {
            piece.map(|piece| match piece {
                Piece::Data(data) => Frame::data(data),
                Piece::Trailers(trailers) => Frame::trailers(trailers),
            })
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.coming.is_none() && self.whole.is_empty()
    }
}
