//! The stream on which a leader sends append requests to one peer. The leader sends the next
//! request before the peer has answered the previous one.
//!
//! openraft opens one stream per peer and keeps it while this frontend leads. Replies arrive in the
//! order of the requests. openraft does not limit unanswered requests, and a peer that never
//! replies would keep the leader from purging its log. Unanswered requests are therefore limited
//! here, in bytes and in time.
//!
//! A reply contains the last log id that the peer has stored. openraft takes it as the reply to all
//! requests up to that log id, also to later ones without entries. So the time of the last contact
//! that openraft knows can be too late by a round trip. **No read may rely on that time, as
//! openraft's `ReadIndex` does**: see [`read_index`](crate::raft::read_index).
//!
//! After a commit, openraft often sends a notice: a request without entries, which only tells the
//! peer the commit position. The reply confirms no new entry, and would wake two of openraft's
//! tasks. openraft therefore gets it only if the last contact that it knows of is older than
//! [`CONTACT_INTERVAL`]. It needs such replies from followers of 0.4.0, whose answers to
//! heartbeats wait for slow disks.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::errors::NetworkError;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult};
use parking_lot::Mutex;
use prost::Message;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::Status;

use super::granted::SharedLogPrefix;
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
/// Time after a contact that openraft knows of, during which it gets no reply to a notice. Much
/// shorter than the lease of a leader.
const CONTACT_INTERVAL: Duration = Duration::from_millis(10);
/// Pause after the stream could not be opened, for example because the peer is down.
const AWAY_PAUSE: Duration = Duration::from_millis(100);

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

type Reply = Result<StreamAppendResult<TypeConfig>, Error>;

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
    let opened = timeout(OPEN_TIMEOUT, client.append(remote.upload(messages))).await;
    let opened = opened
        .map_err(|_| failed(&Status::unavailable("the append stream did not open")))
        .and_then(|opened| opened.map_err(|status| failed(&status)));
    if opened.is_err() {
        // openraft pauses after a failure only before it reads the next entries. It opens the
        // stream before that, so without this pause it would repeat the call at once, again and
        // again.
        sleep(AWAY_PAUSE).await;
    }
    let messages = opened?.into_inner();
    let granted = remote.granted.clone();
    let flow = remote.flow.clone();
    Ok(Replies { messages, window, granted, contact: None, peer: remote.node, flow, holds }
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
    granted: Arc<SharedLogPrefix>,
    /// The time when the last request was sent to which openraft got the reply. `None` before the
    /// first one.
    contact: Option<Instant>,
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
            let reply = wire::appended_in(reply, limit).map_err(unusable);
            let sent = unanswered.requests.pop_front();
            unanswered.bytes -= sent.as_ref().map_or(0, |sent| sent.bytes);
            let is_needless = match (&sent, self.contact) {
                (Some(sent), Some(contact)) => {
                    sent.is_notice() && sent.at < contact + CONTACT_INTERVAL
                }
                _ => false,
            };
            // The peer still has all entries that it shared with this leader when it voted for it.
            let shared = unanswered.leader.and_then(|leader| self.granted.shared(leader));
            let reply = reply.map(|result| result.map(|matched| matched.max(shared)));
            if let Ok(Ok(matched)) = &reply {
                self.holds.advance(self.peer, *matched);
            }
            match reply {
                Ok(Ok(_)) if is_needless => {}
                reply => {
                    self.contact = sent.map(|sent| sent.at);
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
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::pin::Pin;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::task::Wake;

    use futures_util::FutureExt;
    use futures_util::stream::BoxStream;
    use openraft::raft::{StreamAppendError, VoteRequest, VoteResponse};
    use tokio::sync::mpsc;
    use tokio::time::advance;
    use tokio_stream::wrappers::UnboundedReceiverStream;

    use super::*;
    use crate::types::{Entry, EntryPayload, Vote};

    const LEADER: LeaderId = LeaderId { term: 1, node_id: NodeId(1) };
    const VOTE: Vote = Vote { leader_id: LEADER, committed: true };

    fn at(index: u64) -> LogId {
        LogId { leader_id: LEADER, index }
    }

    /// openraft's stream of requests.
    struct Requests {
        due: mpsc::UnboundedReceiver<AppendEntriesRequest<TypeConfig>>,
        window: Arc<Window>,
    }

    impl Stream for Requests {
        type Item = AppendEntriesRequest<TypeConfig>;

        fn poll_next(
            mut self: Pin<&mut Self>,
            context: &mut Context<'_>,
        ) -> Poll<Option<Self::Item>> {
            assert!(
                self.window.is_locked(),
                "a reply could be read before the request is recorded"
            );
            self.due.poll_recv(context)
        }
    }

    #[derive(Default)]
    struct Flag(AtomicBool);

    impl Wake for Flag {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Relaxed);
        }
    }

    /// Both directions of a stream. Each is polled by hand, so the order of all steps is fixed.
    struct Link {
        due: mpsc::UnboundedSender<AppendEntriesRequest<TypeConfig>>,
        messages: BoxStream<'static, peer::AppendRequest>,
        peer: mpsc::UnboundedSender<Result<peer::AppendReply, Status>>,
        replies: BoxStream<'static, Reply>,
        granted: Arc<SharedLogPrefix>,
        holds: Holds,
        woken: Arc<Flag>,
    }

    impl Link {
        fn new() -> Self {
            let (window, granted) =
                (Arc::new(Window::default()), Arc::<SharedLogPrefix>::default());
            let holds = Holds::default();
            let (due, requests) = mpsc::unbounded_channel();
            let requests = Requests { due: requests, window: window.clone() };
            let (peer, replies) = mpsc::unbounded_channel();
            let replies = UnboundedReceiverStream::new(replies);
            let messages = messages(requests, window.clone()).boxed();
            let replies = Replies {
                messages: replies,
                window,
                granted: granted.clone(),
                contact: None,
                peer: NodeId(2),
                flow: Flow::default(),
                holds: holds.clone(),
            };
            let replies = replies.into_stream().boxed();
            Self { due, messages, peer, replies, granted, holds, woken: Arc::default() }
        }

        /// Makes openraft's next request one with the entries after `previous` up to `last`.
        fn request(&self, previous: u64, last: u64) {
            let entry = |index| Entry { log_id: at(index), payload: EntryPayload::Blank };
            let request = AppendEntriesRequest {
                vote: VOTE,
                prev_log_id: Some(at(previous)),
                leader_commit: None,
                entries: (previous + 1..=last).map(entry).collect(),
            };
            self.due.send(request).unwrap();
        }

        /// Polls the requests once, as the connection does.
        fn send(&mut self) -> Poll<Option<peer::AppendRequest>> {
            self.woken.0.store(false, Ordering::Relaxed);
            let waker = Waker::from(self.woken.clone());
            self.messages.poll_next_unpin(&mut Context::from_waker(&waker))
        }

        fn sends(&mut self) -> bool {
            matches!(self.send(), Poll::Ready(Some(_)))
        }

        /// Returns whether the requests have to be polled again.
        fn is_woken(&self) -> bool {
            self.woken.0.load(Ordering::Relaxed)
        }

        fn answer(&self, result: StreamAppendResult<TypeConfig>) {
            self.peer.send(Ok(wire::appended_out(result))).unwrap();
        }

        /// Polls the replies once, as openraft does. Returns the index of the log id in the reply.
        fn reply(&mut self) -> Option<u64> {
            let reply = self.replies.next().now_or_never()?;
            Some(reply.unwrap().unwrap().unwrap().unwrap().index)
        }
    }

    #[tokio::test]
    async fn the_reply_to_an_entry_waits_for_no_later_notice() {
        let mut link = Link::new();
        link.request(4, 5);
        link.request(5, 5);
        link.request(5, 9);
        assert!(link.sends() && link.sends() && link.sends());
        link.answer(Ok(Some(at(5))));
        assert_eq!(link.reply(), Some(5));
    }

    #[tokio::test(start_paused = true)]
    async fn openraft_gets_the_reply_to_a_notice_only_if_it_knows_of_no_recent_contact() {
        let mut link = Link::new();
        let half = CONTACT_INTERVAL / 2;
        for (pause, expected) in [(Duration::ZERO, Some(5)), (half, None), (half, Some(5))] {
            assert_eq!(link.reply(), None);
            advance(pause).await;
            link.request(5, 5);
            assert!(link.sends());
            link.answer(Ok(Some(at(5))));
            assert_eq!(link.reply(), expected);
        }
    }

    #[tokio::test]
    async fn openraft_gets_each_reply_that_confirms_entries() {
        let mut link = Link::new();
        for index in 5..8 {
            assert_eq!(link.reply(), None);
            link.request(index - 1, index);
            assert!(link.sends());
            link.answer(Ok(Some(at(index))));
            assert_eq!(link.reply(), Some(index));
        }
    }

    #[tokio::test]
    async fn the_first_reply_confirms_the_entries_that_are_known_from_the_vote() {
        let mut link = Link::new();
        let vote = Vote { committed: false, ..VOTE };
        let response = VoteResponse::new(vote, Some(at(7)), true);
        link.granted.note(&VoteRequest::new(vote, Some(at(8))), &response);
        link.request(4, 5);
        link.request(5, 9);
        assert!(link.sends() && link.sends());
        link.answer(Ok(Some(at(5))));
        assert_eq!(link.reply(), Some(7));
        link.answer(Ok(Some(at(9))));
        assert_eq!(link.reply(), Some(9));
    }

    #[tokio::test(start_paused = true)]
    async fn receipts_keep_a_stream_until_it_delays_a_purge() {
        let mut link = Link::new();
        link.request(4, 9);
        assert!(link.sends());
        for upto in 0..=5 {
            assert_eq!(link.reply(), None);
            advance(ANSWER_TIMEOUT / 2).await;
            link.holds.note_purge(crate::types::Lsn(upto));
            link.peer.send(Ok(peer::AppendReply::default())).unwrap();
        }
        assert!(matches!(link.replies.next().now_or_never(), Some(Some(Err(_)))));
    }

    #[tokio::test]
    async fn the_requests_end_with_the_last_reply() {
        let mut link = Link::new();
        link.request(4, 5);
        assert!(link.sends() && !link.sends());
        link.answer(Err(StreamAppendError::Conflict(at(4))));
        let reply = link.replies.next().now_or_never().unwrap();
        assert!(matches!(reply, Some(Ok(Err(StreamAppendError::Conflict(_))))));
        assert!(link.is_woken(), "openraft's requests would stay open");
        link.request(5, 6);
        assert!(matches!(link.send(), Poll::Ready(None)), "openraft has begun another stream");
    }
}
