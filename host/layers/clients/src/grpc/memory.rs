//! Charges the memory of the frontend's clients with requests and answers.
//!
//! A client can have many calls at once. It can send only a part of each request, and it can leave
//! answers unread.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use http_body_util::BodyExt;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};

use super::{MESSAGE_BYTES_MAX, status};
use crate::query::{Held, Memory};
use crate::session::{UploadCharge, UserMemory, keep_with};

/// The ends of the paths of the calls whose requests are executed while the call lasts.
const STREAMS: [&str; 2] = ["/Converse", "/CallStream"];
/// The memory of a stream, in bytes, that is not charged to all clients. So small requests still
/// work while other clients use up the memory.
pub const STREAM_BYTES_FREE: usize = 64 << 10;
/// The same for the request of a single call, such as an operator's `KILL`.
const REQUEST_BYTES_FREE: usize = 4 << 10;

/// The body of a request. All of its data that has arrived is charged until the server has read the
/// whole request, or releases it as [`Undecoded`].
struct Counted {
    body: Body,
    held: UploadCharge,
}

impl http_body::Body for Counted {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
            && let Err(failure) = self.held.grow(data.len())
        {
            return Poll::Ready(Some(Err(status(&failure))));
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// The charge for the data of a stream that has arrived and is not decoded yet. The server finds it
/// among the extensions of the call.
#[derive(Clone)]
pub struct Undecoded(Arc<Memory>);

impl Undecoded {
    /// Releases the charge after a message was decoded. The decoder reads no data beyond the frame
    /// in which the message ends, so at most the rest of this frame is not charged.
    pub fn release(&self) {
        self.0.give_back(self.0.used());
    }
}

/// The account to charge with the data of an answer. The service puts it into the extensions of the
/// answer. Messages need no charge, because the server encodes them as soon as it gets them.
#[derive(Clone)]
pub struct Sent(pub Arc<Memory>);

/// Charges a user with the data of a request.
pub fn count_request(mut request: Request<Body>, user: UserMemory) -> Request<Body> {
    let held = if STREAMS.iter().any(|end| request.uri().path().ends_with(end)) {
        let undecoded = user.upload(2 * MESSAGE_BYTES_MAX, STREAM_BYTES_FREE);
        request.extensions_mut().insert(Undecoded(Arc::clone(&undecoded.account)));
        undecoded
    } else {
        user.upload(usize::MAX, REQUEST_BYTES_FREE)
    };
    request.map(|body| Body::new(Counted { body, held }))
}

/// Charges the data of an answer until the client has received it, if the service has named an
/// account as [`Sent`].
pub fn keep_answer(mut response: Response<Body>) -> Response<Body> {
    let Some(Sent(memory)) = response.extensions_mut().remove::<Sent>() else { return response };
    let charged = move |data: Bytes| {
        let held = Held::existing(&memory, data.len());
        keep_with(data, held)
    };
    response.map(|body| Body::new(body.map_frame(move |frame| frame.map_data(&charged))))
}
