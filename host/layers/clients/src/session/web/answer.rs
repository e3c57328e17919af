//! Sends answers.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::http::header::{CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING};
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use http_body::{Frame, SizeHint};
use quorate_wire::Header;

use crate::query::{Held, Memory};
use crate::session::{HttpReply, keep_with};

/// Headers that belong to the connection or to the length of the body. The server writes them.
const OWN: [HeaderName; 3] = [CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING];

/// The parts of a body. They are sent from the memory in which they are.
struct Chunks {
    parts: VecDeque<Bytes>,
    bytes: u64,
}

impl http_body::Body for Chunks {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let part = self.parts.pop_front();
        self.bytes -= part.as_ref().map_or(0, |part| part.len() as u64);
        Poll::Ready(part.map(|part| Ok(Frame::data(part))))
    }

    fn is_end_stream(&self) -> bool {
        self.parts.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.bytes)
    }
}

/// Returns the response to send. Charges `memory` with its body until the client has received it,
/// except for documents, which are charged already and share their memory with the cache.
///
/// The server adds `Content-Length`, and omits the body in the answer to `HEAD`.
pub fn response(reply: HttpReply, memory: &Arc<Memory>) -> Response {
    let HttpReply { status, headers, body } = reply;
    let bytes = body.iter().map(Bytes::len).sum::<usize>();
    let parts = body.into_iter().filter(|part| !part.is_empty());
    // Data that is charged already has an owner, and `is_unique` is always false for such data.
    let parts = parts.map(|part| match part.is_unique() {
        true => {
            let held = Held::existing(memory, part.len());
            keep_with(part, held)
        }
        false => part,
    });
    let chunks = Chunks { parts: parts.collect(), bytes: bytes as u64 };
    let mut response = Response::new(Body::new(chunks));
    *response.status_mut() = match StatusCode::from_u16(status) {
        Ok(status) if status.as_u16() >= 200 => status,
        _ => {
            crate::logging::warn!(status, "the module answered with an invalid HTTP status");
            StatusCode::INTERNAL_SERVER_ERROR
        }
    };
    for Header { name, value } in headers {
        // A conversion from text would refuse all characters beyond ASCII.
        let parsed = (HeaderName::try_from(&name), HeaderValue::from_bytes(value.as_bytes()));
        match parsed {
            (Ok(name), _) if OWN.contains(&name) => {}
            (Ok(name), Ok(value)) => {
                response.headers_mut().append(name, value);
            }
            _ => crate::logging::warn!(name, "the module answered with an invalid HTTP header"),
        }
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_is_charged_until_the_client_has_received_it_but_shared_documents_are_not() {
        let (memory, document) = (Memory::of_frontend(1000), Bytes::from(vec![7; 100]));
        let [head, tail] = [10, 5].map(|bytes| Bytes::from(vec![1; bytes]));
        let body = vec![head, document.clone(), tail];
        let sent = response(HttpReply { status: 200, headers: Vec::new(), body }, &memory);
        assert_eq!(memory.used(), 15);
        drop(sent);
        assert_eq!(memory.used(), 0);
    }

    #[test]
    fn a_header_of_a_module_may_have_any_letters_but_no_line_break() {
        let header = |name: &str, value: &str| Header { name: name.into(), value: value.into() };
        let headers = vec![header("x-guest", "Zoë"), header("x-split", "a\r\nb: c")];
        let reply = HttpReply { status: 200, headers, body: Vec::new() };
        let sent = response(reply, &Memory::of_frontend(1000));
        assert_eq!(sent.headers()["x-guest"].as_bytes(), "Zoë".as_bytes());
        assert_eq!(sent.headers().get("x-split"), None);
    }
}
