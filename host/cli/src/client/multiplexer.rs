//! Matches the answers on a gRPC stream to their requests, so that many callers can share it.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Status, Streaming};

/// Maximum number of requests that wait until the connection accepts them. Further ones wait in
/// [`Multiplexer::exchange`].
const QUEUE_MAX: usize = 64;

/// The id of a request, and its answer.
pub(super) type Numbered<Answer> = (u64, Result<Answer, Status>);
type Waiting<Answer> = oneshot::Sender<Result<Answer, Status>>;

/// A stream of requests to one frontend. It ends when it is dropped.
pub(super) struct Multiplexer<Request, Answer> {
    requests: mpsc::Sender<Request>,
    open: Arc<Mutex<Open<Answer>>>,
    _reader: AbortOnDropHandle<()>,
}

/// The requests without an answer.
struct Open<Answer> {
    last_id: u64,
    waiting: BTreeMap<u64, Waiting<Answer>>,
    /// The reason why the stream has ended.
    end: Option<Status>,
}

/// Returns both ends of a queue: one for [`Multiplexer::new`], and one for the gRPC call.
pub(super) fn queue<Request>() -> (mpsc::Sender<Request>, ReceiverStream<Request>) {
    let (requests, queue) = mpsc::channel(QUEUE_MAX);
    (requests, ReceiverStream::new(queue))
}

impl<Request, Answer: Send + 'static> Multiplexer<Request, Answer> {
    /// Begins to read the messages of a call. Must be called within a tokio runtime.
    pub(super) fn new<Message: Send + 'static>(
        requests: mpsc::Sender<Request>,
        messages: Streaming<Message>,
        unpack: fn(Message) -> Numbered<Answer>,
    ) -> Self {
        let open = Arc::new(Mutex::new(Open { last_id: 0, waiting: BTreeMap::new(), end: None }));
        let reader = tokio::spawn(read(messages, unpack, Arc::clone(&open)));
        Self { requests, open, _reader: AbortOnDropHandle::new(reader) }
    }

    /// Returns whether the stream has ended. Then all further requests fail.
    pub(super) fn has_ended(&self) -> bool {
        self.open.lock().end.is_some()
    }

    /// Sends the request that `with_id` makes for an id, and waits for its answer.
    pub(super) async fn exchange(
        &self,
        with_id: impl FnOnce(u64) -> Request,
    ) -> Result<Answer, Status> {
        let (waiting, answer) = oneshot::channel();
        let id = self.open.lock().add(waiting)?;
        // This fails if the stream has ended. Then the reader answers.
        let _ = self.requests.send(with_id(id)).await;
        answer.await.unwrap_or_else(|_| {
            let end = self.open.lock().end.clone();
            Err(end.unwrap_or_else(|| Status::unknown("the stream has ended")))
        })
    }
}

impl<Answer> Open<Answer> {
    /// Adds a request and returns its id.
    fn add(&mut self, waiting: Waiting<Answer>) -> Result<u64, Status> {
        if let Some(end) = &self.end {
            return Err(end.clone());
        }
        self.last_id += 1;
        self.waiting.insert(self.last_id, waiting);
        Ok(self.last_id)
    }
}

/// Passes on the answers until the stream ends.
async fn read<Message, Answer>(
    mut messages: Streaming<Message>,
    unpack: fn(Message) -> Numbered<Answer>,
    open: Arc<Mutex<Open<Answer>>>,
) {
    let end = loop {
        let (id, answer) = match messages.message().await {
            Ok(Some(message)) => unpack(message),
            Ok(None) => break Status::unknown("the frontend has ended the stream"),
            Err(status) => break status,
        };
        let waiting = open.lock().waiting.remove(&id);
        if let Some(waiting) = waiting {
            // Fails if the caller no longer waits.
            let _ = waiting.send(answer);
        }
    };
    let mut open = open.lock();
    open.end = Some(end);
    open.waiting.clear();
}
