//! Receives the body of a request.

use std::io::Write;
use std::time::Duration;

use axum::body::Body;
use axum::http::HeaderMap;
use axum::http::header::{CONTENT_ENCODING, CONTENT_LENGTH};
use flate2::write::MultiGzDecoder;
use http_body_util::BodyExt;
use quorate_wire::{Failure, errors};
use tokio::time::timeout;

use crate::session::UploadCharge;

/// Maximum size of a body in bytes, after it was decompressed. `wit/machine.wit` promises it to
/// modules.
pub const BODY_BYTES_MAX: usize = 32 << 20;

/// Receives a body and decompresses it if it came with gzip. `held` is charged with its size. The
/// client may not pause for longer than `pause_max`.
///
/// The server asks a client that sent `Expect: 100-continue` for the body when this reads it, so
/// the client need not send a body that is refused at once.
pub async fn receive(
    mut body: Body,
    headers: &HeaderMap,
    held: &mut UploadCharge,
    pause_max: Duration,
) -> Result<Vec<u8>, Failure> {
    let announced = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok());
    let announced = announced.and_then(|length| length.parse::<u64>().ok()).unwrap_or(0);
    if announced > BODY_BYTES_MAX as u64 {
        return Err(too_large());
    }
    let mut received = match headers.get(CONTENT_ENCODING).map(|coding| coding.as_bytes()) {
        None | Some(b"" | b"identity") => Received::Plain(Limited::new(held)),
        Some(b"gzip" | b"x-gzip") => Received::Gzip(MultiGzDecoder::new(Limited::new(held)).into()),
        Some(other) => {
            let message = format!(
                "the body is compressed with '{}': send it with gzip or uncompressed",
                other.escape_ascii()
            );
            return Err(Failure::of(errors::INVALID_ARGUMENT, message));
        }
    };
    loop {
        let frame = timeout(pause_max, body.frame()).await;
        let Some(frame) = frame.map_err(|_| stalled(pause_max))? else { break };
        // The client gets no answer if it has disconnected.
        let frame = frame.map_err(|error| incomplete(&error.to_string()))?;
        if let Some(data) = frame.data_ref() {
            received.add(data)?;
        }
    }
    received.finish()
}

fn too_large() -> Failure {
    let message = format!("the body of a request has at most {BODY_BYTES_MAX} bytes");
    Failure::of(errors::TOO_LARGE, message)
}

fn stalled(pause_max: Duration) -> Failure {
    incomplete(&format!("no part of it came for {} s", pause_max.as_secs()))
}

/// The fault lies in the network or a proxy, so the same request may succeed.
fn incomplete(reason: &str) -> Failure {
    let message = format!("the body is incomplete ({reason}); nothing was changed. Send it again");
    Failure::of(errors::BUSY, message)
}

/// The part of a body that has arrived.
enum Received<'a> {
    Plain(Limited<'a>),
    Gzip(Box<MultiGzDecoder<Limited<'a>>>),
}

impl Received<'_> {
    fn add(&mut self, data: &[u8]) -> Result<(), Failure> {
        match self {
            Self::Plain(body) => body.add(data),
            Self::Gzip(decoder) => {
                let decoded = decoder.write_all(data);
                // The limit is the cause of the decoder's error if it was reached.
                decoder.get_mut().refusal.take().map_or(Ok(()), Err)?;
                decoded.map_err(|error| damaged(&error))
            }
        }
    }

    fn finish(self) -> Result<Vec<u8>, Failure> {
        match self {
            Self::Plain(body) => Ok(body.bytes),
            Self::Gzip(mut decoder) => {
                let ended = decoder.try_finish();
                decoder.get_mut().refusal.take().map_or(Ok(()), Err)?;
                ended.map_err(|error| damaged(&error))?;
                Ok(std::mem::take(&mut decoder.get_mut().bytes))
            }
        }
    }
}

fn damaged(error: &std::io::Error) -> Failure {
    Failure::of(errors::INVALID_ARGUMENT, format!("the body cannot be decompressed: {error}"))
}

/// Bytes that are charged to an account and limited in number.
struct Limited<'a> {
    bytes: Vec<u8>,
    held: &'a mut UploadCharge,
    /// The reason why the last write failed.
    refusal: Option<Failure>,
}

impl<'a> Limited<'a> {
    fn new(held: &'a mut UploadCharge) -> Self {
        Self { bytes: Vec::new(), held, refusal: None }
    }

    fn add(&mut self, data: &[u8]) -> Result<(), Failure> {
        if self.bytes.len() + data.len() > BODY_BYTES_MAX {
            return Err(too_large());
        }
        self.held.grow(data.len())?;
        self.bytes.extend_from_slice(data);
        Ok(())
    }
}

impl Write for Limited<'_> {
    fn write(&mut self, data: &[u8]) -> std::io::Result<usize> {
        self.add(data).map_err(|failure| {
            self.refusal = Some(failure);
            std::io::ErrorKind::OutOfMemory
        })?;
        Ok(data.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
