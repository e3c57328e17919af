//! Executes the requests of a stream, for the calls `Converse` and `CallStream`.
//!
//! A task of its own runs all requests of a stream, and queues the answers. It never waits until
//! the client reads them: a request that nobody polls could hold a lock that other clients need.
//! Instead, it reads no further requests while those under way and the queued answers take too much
//! memory. HTTP/2 then holds the client back.

#[cfg(test)]
mod tests;

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{FuturesUnordered, poll_fn};
use parking_lot::Mutex;
use prost::Message;
use quorate_wire::{Failure, errors};
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Status, Streaming};

use super::memory::{STREAM_BYTES_FREE, Undecoded};
use super::{Replies, common_refusal, status};
use crate::access::Login;
use crate::query::{Held, Memory};
use crate::session::credentials::CheckedClient;
use crate::session::trace::{Protocol, QueryId, Trace};
use crate::session::{Session, Sessions};

/// The memory of requests and answers above which a stream is not read, in bytes.
const STREAM_BYTES_MAX: usize = 8 << 20;
/// The memory that a request takes beside its data, in bytes.
const REQUEST_BYTES: usize = 8 << 10;

/// A message that a client sends on a stream, and that gets one answer.
pub trait StreamedRequest: Message + Default + 'static {
    type Response: Send + 'static;

    /// Returns the number that the client has given the request.
    fn id(&self) -> u64;

    /// Returns the request with a copy of its bytes. Decoded bytes share the memory of the messages
    /// that arrived with them, so a few would keep up to 2 MiB that nobody charges.
    fn detached(self) -> Self;

    /// Executes the request, unless its client was refused. Returns the answer, and the approximate
    /// memory of the answer's data, in bytes.
    fn answer(
        self,
        sessions: &Arc<Sessions>,
        client: Result<Arc<CheckedClient>, Failure>,
    ) -> impl Future<Output = (Self::Response, usize)> + Send;
}

/// An answer, and the charge for it and its request.
type Queued<R> = (Result<<R as StreamedRequest>::Response, Status>, Held);

/// The answers that the client has not taken yet.
struct Unread<R: StreamedRequest> {
    answers: Mutex<UnboundedReceiver<Queued<R>>>,
    /// Notified when the client has taken an answer.
    taken: Notify,
}

/// A stream of requests.
struct Conversation<R: StreamedRequest> {
    /// The id of the call, with which the id of each request begins.
    id: QueryId,
    requests: Streaming<R>,
    undecoded: Undecoded,
    sessions: Arc<Sessions>,
    /// The session of the stream. Each statement runs in another one, because a session runs one
    /// statement at a time.
    session: Session,
    /// The client, with the roles that its user had at the last request.
    client: Arc<CheckedClient>,
    answers: UnboundedSender<Queued<R>>,
    unread: Arc<Unread<R>>,
    /// The account for requests and answers.
    memory: Arc<Memory>,
    /// Cancelled when the frontend stops.
    stop: CancellationToken,
}

/// Begins to execute the requests of a stream, and returns the answers. Dropping these cancels the
/// requests under way.
///
/// # Errors
/// As [`Sessions::open`].
pub fn converse<R: StreamedRequest>(
    sessions: &Arc<Sessions>,
    client: Arc<CheckedClient>,
    (requests, undecoded): (Streaming<R>, Undecoded),
    stop: CancellationToken,
) -> Result<Replies<R::Response>, Failure> {
    let session = sessions.open_for(client.peer.address, client.login.clone())?;
    let user = session.user_memory().account;
    let memory = user.part("memory that a stream can have", usize::MAX, STREAM_BYTES_FREE);
    let (answers, queue) = unbounded_channel();
    let unread = Arc::new(Unread::<R> { answers: Mutex::new(queue), taken: Notify::new() });
    let conversation = Conversation {
        id: Trace::current_id().unwrap_or_else(QueryId::random),
        requests,
        undecoded,
        sessions: Arc::clone(sessions),
        session,
        client,
        answers,
        unread: Arc::clone(&unread),
        memory,
        stop,
    };
    let task = AbortOnDropHandle::new(tokio::spawn(conversation.run()));
    let take = move |context: &mut Context<'_>| {
        // Moves the task into this closure, so that it ends with the answers.
        let _ = &task;
        unread.poll_take(context)
    };
    Ok(poll_fn(take).boxed())
}

impl<R: StreamedRequest> Unread<R> {
    fn poll_take(&self, context: &mut Context<'_>) -> Poll<Option<Result<R::Response, Status>>> {
        let queued = ready!(self.answers.lock().poll_recv(context));
        let answer = queued.map(|(answer, _charge)| answer);
        self.taken.notify_one();
        Poll::Ready(answer)
    }

    /// Waits until the client has taken all answers.
    ///
    /// # Errors
    /// 1161 if the client takes none for `pause_max`.
    async fn wait_taken(&self, pause_max: Duration) -> Result<(), Failure> {
        while !self.answers.lock().is_empty() {
            timeout(pause_max, self.taken.notified()).await.map_err(|_| {
                let reason = "the client read no answer for longer than wait_timeout";
                Failure::of(errors::CLIENT_STALLED, reason)
            })?;
        }
        Ok(())
    }

    fn clear(&self) {
        let mut answers = self.answers.lock();
        while answers.try_recv().is_ok() {}
    }
}

impl<R: StreamedRequest> Conversation<R> {
    /// Runs the stream. Its session exists until the client has taken all answers, so that `KILL`
    /// and `wait_timeout` also free the memory of answers that nobody reads.
    async fn run(mut self) {
        let (killed, idle_timeout) = (self.session.killed(), self.session.idle_timeout());
        let unread = Arc::clone(&self.unread);
        let served = async {
            if let Err(status) = self.serve(idle_timeout).await {
                self.put((Err(status), Held::none(&self.memory)));
            }
            unread.wait_taken(idle_timeout).await
        };
        let ended = killed.run_until_cancelled(served).await;
        let end = || Err(Failure::of(errors::SESSION_KILLED, "Session was killed"));
        if let Err(failure) = ended.unwrap_or_else(end) {
            unread.clear();
            self.put((Err(status(&failure)), Held::none(&self.memory)));
        }
    }

    /// Executes requests until the client ends the stream or an error does. Then it completes those
    /// under way.
    async fn serve(&mut self, idle_timeout: Duration) -> Result<(), Status> {
        let (mut running, mut is_idle) = (FuturesUnordered::new(), false);
        let mut idle = pin!(sleep(idle_timeout));
        let stop = self.stop.clone();
        let mut stopped = pin!(stop.cancelled());
        let end = loop {
            let sent = tokio::select! {
                biased;
                Some(answer) = running.next() => {
                    self.put_within_memory(answer)?;
                    continue;
                }
                sent = next(&mut self.requests, &self.memory, &self.unread) => sent,
                () = &mut stopped => {
                    let reason = "this frontend stops; continue on another one";
                    Err(status(&Failure::of(errors::SHUTTING_DOWN, reason)))
                }
                () = &mut idle => {
                    if !is_idle || !running.is_empty() {
                        is_idle = true;
                        idle.as_mut().reset(Instant::now() + idle_timeout);
                        continue;
                    }
                    let reason = "the stream had no request for longer than wait_timeout";
                    Err(status(&Failure::of(errors::IDLE_TOO_LONG, reason)))
                }
            };
            let request = match sent {
                Ok(Some(request)) => request,
                ended => break ended.map(drop),
            };
            is_idle = false;
            self.undecoded.release();
            let (id, request) = (request.id(), request.detached());
            let mut held = Held::existing(&self.memory, REQUEST_BYTES);
            let client = self.admit(&request, &mut held);
            let refusal = client.as_ref().err().map(status);
            let operation = Protocol::Grpc.operation("other");
            let trace = Trace::begin(self.sessions.requests(), operation, self.id.part(id), None);
            running.push(trace.scope(answer(Arc::clone(&self.sessions), client, request, held)));
            if let Some(refusal) = refusal
                && self.session.is_released()
            {
                break Err(refusal);
            }
        };
        while let Some(answer) = running.next().await {
            self.put_within_memory(answer)?;
        }
        end
    }

    /// Charges the data of a request. Returns its client, with the roles that the user has now.
    fn admit(&mut self, request: &R, held: &mut Held) -> Result<Arc<CheckedClient>, Failure> {
        held.grow(request.encoded_len())?;
        let caller = self.session.caller()?;
        let CheckedClient { peer, login } = &*self.client;
        if login.caller != *caller {
            let login = Login { caller: caller.clone(), ..login.clone() };
            self.client = Arc::new(CheckedClient { peer: peer.clone(), login });
        }
        Ok(Arc::clone(&self.client))
    }

    /// Queues an answer, unless the unread answers keep other clients from their memory.
    ///
    /// The size of an answer is not known when its request is read, so many short requests can
    /// bring far more than [`STREAM_BYTES_MAX`].
    ///
    /// # Errors
    /// 1037, which ends the stream. All unread answers are dropped.
    fn put_within_memory(&self, answer: Queued<R>) -> Result<(), Status> {
        let has_backlog =
            self.memory.used() > STREAM_BYTES_MAX && !self.unread.answers.lock().is_empty();
        if has_backlog && self.memory.check().and(self.session.user_memory().check(0)).is_err() {
            self.unread.clear();
            let reason = "the unread answers of this stream have used up the memory for clients. \
                          Requests without an answer may have run. Send fewer at once, and read \
                          answers while you send";
            return Err(status(&Failure::of(errors::OUT_OF_MEMORY, reason)));
        }
        self.put(answer);
        Ok(())
    }

    /// Queues an answer.
    fn put(&self, answer: Queued<R>) {
        // Fails if the client has left. Then this task is about to end.
        let _ = self.answers.send(answer);
    }
}

/// Waits until the stream has room for another request, and then for the request.
async fn next<R: StreamedRequest>(
    requests: &mut Streaming<R>,
    memory: &Memory,
    unread: &Unread<R>,
) -> Result<Option<R>, Status> {
    while memory.used() > STREAM_BYTES_MAX {
        unread.taken.notified().await;
    }
    requests.message().await.map_err(common_refusal)
}

/// Executes a request, unless it was refused. The result keeps the charge for the request, and adds
/// that for the answer.
async fn answer<R: StreamedRequest>(
    sessions: Arc<Sessions>,
    client: Result<Arc<CheckedClient>, Failure>,
    request: R,
    mut held: Held,
) -> Queued<R> {
    let (response, bytes) = request.answer(&sessions, client).await;
    held.raise(bytes);
    (Ok(response), held)
}
