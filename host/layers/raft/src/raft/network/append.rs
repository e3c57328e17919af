//! The stream on which a leader sends append requests to one peer. The leader sends the next
//! request before the peer has answered the previous one.
//!
//! openraft opens one stream per peer and keeps it while this frontend leads. Replies arrive in the
//! order of the requests. openraft does not limit unanswered requests, and a peer that never
//! replies would keep the leader from purging its log. Unanswered requests are therefore limited
//! here, in bytes and in time.
//!
//! After a commit, openraft often sends a notice: a request without entries, which only tells the
//! peer the commit position. The reply confirms no new entry, and would wake two of openraft's
//! tasks. openraft therefore gets it only if it is the first reply of the stream.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::errors::NetworkError;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use parking_lot::Mutex;
use prost::Message;
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Status;

use super::granted::GrantedVote;
use super::{Error, Remote, failed, unusable};
use crate::proto::peer;
use crate::raft::receipts::{Flow, is_receipt};
use crate::raft::snapshot::Holds;
use crate::raft::terms::TermLimit;
use crate::raft::wire;
use crate::storage::log::DiskSpeed;
use crate::types::{LeaderId, LogId, NodeId, TypeConfig};

/// Maximum number of bytes of unanswered requests. At this limit no more entries are read until
/// replies arrive. The last request may exceed it.
const UNANSWERED_BYTES_MAX: usize = 8 << 20;
/// The same as a number of requests. A peer stores at most 64 with one fsync, so a slow disk keeps
/// up only if the later entries wait here, and form larger requests.
const UNANSWERED_REQUESTS_MAX: usize = 128;
/// Longest wait until the peer accepts the stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest time without a reply or a [receipt](crate::raft::receipts) while requests are
/// unanswered. Then the stream is closed and opened again. It allows two of the slowest fsyncs.
const ANSWER_TIMEOUT: Duration = DiskSpeed::SLOWEST.saturating_mul(2);

/// The state that the two directions of a stream share.
type Window = Mutex<Unanswered>;

/// The requests that wait for a reply, and whether the next request may be sent.
#[derive(Default)]
struct Unanswered {
    requests: VecDeque<Sent>,
    bytes: usize,
    /// This frontend, with the term in which it leads. `None` before the first request.
    leader: Option<LeaderId>,
    /// True if openraft takes no more replies. The requests end then.
    has_ended: bool,
    /// Wakes the task that sends requests.
    sender: Option<Waker>,
    /// True if that task waits for replies, and not for openraft.
    is_held: bool,
}

struct Sent {
    bytes: usize,
    at: Instant,
    /// The log id before the entries of the request.
    previous: Option<LogId>,
    /// The last log id that a reply to this request confirms.
    last: Option<LogId>,
}

impl Sent {
    /// Returns whether the request has no entries.
    fn is_notice(&self) -> bool {
        self.previous == self.last
    }
}

impl Unanswered {
    /// Wakes the task that sends requests if it must react.
    fn wake(&mut self) {
        if (self.is_held || self.has_ended)
            && let Some(sender) = self.sender.take()
        {
            sender.wake();
        }
    }

    /// Takes the next request from openraft and records it as unanswered.
    fn poll_next<S>(
        &mut self,
        requests: &mut S,
        context: &mut Context<'_>,
    ) -> Poll<Option<AppendEntriesRequest<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
    {
        if self.has_ended {
            return Poll::Ready(None);
        }
        self.sender = Some(context.waker().clone());
        self.is_held =
            self.bytes >= UNANSWERED_BYTES_MAX || self.requests.len() >= UNANSWERED_REQUESTS_MAX;
        if self.is_held {
            return Poll::Pending;
        }
        let request = ready!(requests.poll_next_unpin(context));
        if let Some(request) = &request {
            let previous = request.prev_log_id;
            let last = request.entries.last().map(|entry| entry.log_id).or(previous);
            self.requests.push_back(Sent { bytes: 0, at: Instant::now(), previous, last });
            self.leader = Some(request.vote.leader_id);
        }
        Poll::Ready(request)
    }

    /// Sets the size of the newest request, which is known once the request is encoded.
    fn set_bytes(&mut self, bytes: usize) {
        if let Some(newest) = self.requests.back_mut() {
            newest.bytes = bytes;
            self.bytes += bytes;
        }
    }
}

type Reply = Result<AppendResult<TypeConfig>, Error>;

/// Opens the stream. Its replies end when `requests` ends, or after the first error or the first
/// request that the peer refuses.
pub(super) async fn open<S>(
    remote: &Remote,
    requests: S,
    holds: Holds,
) -> Result<impl Stream<Item = Reply> + Send + use<S>, Error>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
{
    let window = Arc::new(Window::default());
    let messages = messages(requests, window.clone());
    let mut client = remote.bulk.clone();
    let limit = remote.round_trips.patience(OPEN_TIMEOUT);
    let opened = timeout(limit, client.append(remote.upload(messages))).await;
    let opened = opened
        .map_err(|_| failed(&Status::unavailable("the append stream did not open")))
        .and_then(|opened| opened.map_err(|status| failed(&status)));
    let messages = opened?.into_inner();
    let granted = remote.granted.clone();
    let flow = remote.flow.clone();
    Ok(Replies { messages, window, granted, has_replied: false, peer: remote.node, flow, holds }
        .into_stream())
}

/// Converts openraft's requests into messages.
fn messages<S>(requests: S, window: Arc<Window>) -> impl Stream<Item = peer::AppendRequest> + Send
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
{
    stream::unfold((requests, window), |(mut requests, window)| async move {
        let next = poll_fn(|context| window.lock().poll_next(&mut requests, context));
        let message = wire::append_out(&next.await?);
        window.lock().set_bytes(message.encoded_len());
        Some((message, (requests, window)))
    })
}

/// The replies of the peer, for openraft. The requests end when this value is dropped.
struct Replies<M> {
    messages: M,
    window: Arc<Window>,
    granted: Arc<GrantedVote>,
    /// True if openraft has got a reply.
    has_replied: bool,
    peer: NodeId,
    flow: Flow,
    holds: Holds,
}

impl<M> Drop for Replies<M> {
    fn drop(&mut self) {
        let mut window = self.window.lock();
        window.has_ended = true;
        window.wake();
    }
}

impl<M> Replies<M>
where
    M: Stream<Item = Result<peer::AppendReply, Status>> + Send + Unpin,
{
    fn into_stream(self) -> impl Stream<Item = Reply> + Send {
        stream::unfold(Some(self), |state| async move {
            let mut replies = state?;
            let reply = replies.next().await?;
            let rest = matches!(reply, Ok(Ok(_))).then_some(replies);
            Some((reply, rest))
        })
    }

    async fn next(&mut self) -> Option<Reply> {
        loop {
            self.window.lock().wake();
            let reply = match self.next_in_time().await? {
                Ok(reply) => reply,
                Err(error) => return Some(Err(error)),
            };
            let mut unanswered = self.window.lock();
            let limit = TermLimit::after(unanswered.leader.map_or(0, |leader| leader.term));
            let mut reply = wire::appended_in(reply, limit).map_err(unusable);
            let sent = unanswered.requests.pop_front();
            unanswered.bytes -= sent.as_ref().map_or(0, |sent| sent.bytes);
            let is_needless = self.has_replied && sent.is_some_and(|sent| sent.is_notice());
            if let (Some(leader), Ok(result)) = (unanswered.leader, &mut reply) {
                self.granted.add_hint(leader, result);
            }
            if let Ok(Ok(matched)) = &reply {
                self.holds.advance(self.peer, *matched);
            }
            match reply {
                Ok(Ok(_)) if is_needless => {}
                reply => {
                    self.has_replied = true;
                    return Some(reply);
                }
            }
        }
    }

    async fn next_in_time(&mut self) -> Option<Result<peer::AppendReply, Error>> {
        let broken =
            |reason: &dyn ToString| Error::Network(NetworkError::from_string(reason.to_string()));
        let mut heard = Instant::now();
        loop {
            let limit = self.limit(heard);
            if limit <= Instant::now() {
                return Some(Err(broken(&"the peer did not answer an append in time")));
            }
            match timeout_at(limit, self.messages.next()).await {
                Ok(Some(Ok(reply))) if is_receipt(&reply) => {
                    heard = Instant::now();
                    self.flow.note();
                    self.holds.advance(self.peer, None);
                }
                Ok(reply) => return reply.map(|reply| reply.map_err(|status| broken(&status))),
                Err(_elapsed) => {}
            }
        }
    }

    /// Returns the time at which the stream ends, if nothing comes after `heard`. openraft purges
    /// no entries that a stream needs, so progress does not excuse a peer that delays a purge.
    fn limit(&self, heard: Instant) -> Instant {
        let since = match self.window.lock().requests.front() {
            None => Instant::now(),
            Some(oldest) if self.holds.delays_purge(oldest.previous) => oldest.at,
            Some(oldest) => oldest.at.max(heard),
        };
        since + ANSWER_TIMEOUT
    }
}

#[cfg(test)]
mod tests;
