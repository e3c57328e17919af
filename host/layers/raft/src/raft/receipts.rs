//! Makes bytes that arrive a sign of life.
//!
//! At 2 Mbit/s, one message with entries takes eight seconds, and pings wait behind it. So while
//! large packets arrive and no reply is due, the receiver sends *receipts*: empty replies on the
//! same stream. The time limits of streams and connections count from the last reply or receipt. A
//! link that loses large packets causes no receipts, and is still found dead.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use http_body_util::BodyExt;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::NamedService;
use tonic::{Request, Status};

use crate::faults::{Repair, lacks};

/// The calls of the service `Peer` whose replies have receipts among them.
const UPLOADS: [&str; 3] = ["/Append", "/Forward", "/InstallSnapshot"];
/// The bytes that earn a receipt: more than any packet, and less than a full frame of HTTP/2.
const RECEIPT_BYTES: usize = 12 << 10;
/// The time in which a reply makes the receipt needless.
const RECEIPT_DELAY: Duration = Duration::from_millis(200);
/// The time after a receipt for which bytes count as moving. TCP repeats lost packets in it.
const MOVING_TIME: Duration = Duration::from_secs(3);

/// Counts the bytes of a stream as they arrive. Clones share the counts.
#[derive(Clone, Default)]
pub(super) struct Arrivals(Arc<Shared>);

#[derive(Default)]
struct Shared {
    counts: Mutex<Counts>,
    earned: Notify,
}

#[derive(Default)]
struct Counts {
    /// The bytes since the last reply or receipt.
    unanswered: usize,
    message: Option<Message>,
}

/// The bytes that have arrived since the last complete message.
pub(super) struct Message {
    pub began: Instant,
    pub bytes: usize,
}

impl Arrivals {
    /// Returns the counts of a call. They stay at 0 unless its service is [`Metered`].
    pub fn of<T>(request: &Request<T>) -> Self {
        request.extensions().get::<Self>().cloned().unwrap_or_default()
    }

    pub fn count(self, body: Body) -> Body {
        if lacks(Repair::Receipts) {
            return body;
        }
        Body::new(body.map_frame(move |frame| {
            self.note(frame.data_ref().map_or(0, bytes::Bytes::len));
            frame
        }))
    }

    fn note(&self, bytes: usize) {
        let mut counts = self.0.counts.lock();
        counts.message.get_or_insert_with(|| Message { began: Instant::now(), bytes: 0 }).bytes +=
            bytes;
        counts.unanswered += bytes;
        if counts.unanswered >= RECEIPT_BYTES {
            self.0.earned.notify_one();
        }
    }

    /// Notes that a message is complete. One below `bytes_min` counts as a part of the next.
    pub fn take_message(&self, bytes_min: usize) -> Option<Message> {
        self.0.counts.lock().message.take_if(|message| message.bytes >= bytes_min)
    }

    pub fn note_answer(&self) {
        self.0.counts.lock().unanswered = 0;
    }

    pub fn have_earned_receipt(&self) -> bool {
        self.0.counts.lock().unanswered >= RECEIPT_BYTES
    }

    pub async fn until_receipt(&self) {
        while !self.have_earned_receipt() {
            self.0.earned.notified().await;
        }
        sleep(RECEIPT_DELAY).await;
    }

    /// Puts receipts between the replies of a call, and notes each receipt in `flow`.
    pub fn among<T: Default + Send + 'static>(
        self,
        replies: impl Stream<Item = Result<T, Status>> + Send + 'static,
        flow: Flow,
    ) -> impl Stream<Item = Result<T, Status>> + Send + 'static {
        stream::unfold((self, replies.boxed(), flow), |(arrivals, mut replies, flow)| async move {
            let reply = tokio::select! {
                biased;
                reply = replies.next() => reply?,
                () = arrivals.until_receipt() => {
                    flow.note();
                    Ok(T::default())
                }
            };
            arrivals.note_answer();
            Some((reply, (arrivals, replies, flow)))
        })
    }
}

pub(super) fn is_receipt<T: Default + PartialEq>(reply: &T) -> bool {
    *reply == T::default()
}

/// The time of the last receipt on some streams. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Flow(Arc<Mutex<Option<Instant>>>);

impl Flow {
    pub fn note(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    pub fn last(&self) -> Option<Instant> {
        *self.0.lock()
    }

    pub fn is_moving(&self) -> bool {
        self.last().is_some_and(|last| last.elapsed() < MOVING_TIME)
    }
}

/// A gRPC service whose handlers can count the bytes of their calls.
#[derive(Clone)]
pub struct Metered<S>(pub S);

impl<S: NamedService> NamedService for Metered<S> {
    const NAME: &'static str = S::NAME;
}

impl<S: Service<http::Request<Body>>> Service<http::Request<Body>> for Metered<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = S::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, mut request: http::Request<Body>) -> S::Future {
        if UPLOADS.iter().any(|call| request.uri().path().ends_with(call)) {
            let arrivals = Arrivals::default();
            request.extensions_mut().insert(arrivals.clone());
            request = request.map(|body| arrivals.count(body));
        }
        self.0.call(request)
    }
}
