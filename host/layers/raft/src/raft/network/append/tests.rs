//! Tests of the stream of append requests.

#![allow(clippy::unwrap_used)]
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Wake;

use futures_util::FutureExt;
use futures_util::stream::BoxStream;
use openraft::raft::{AppendError, VoteResponse};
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

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        assert!(self.window.is_locked(), "a reply could be read before the request is recorded");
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
    granted: Arc<GrantedVote>,
    holds: Holds,
    woken: Arc<Flag>,
}

impl Link {
    fn new() -> Self {
        let (window, granted) = (Arc::new(Window::default()), Arc::<GrantedVote>::default());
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
            has_replied: false,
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

    fn answer(&self, result: AppendResult<TypeConfig>) {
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

#[tokio::test]
async fn openraft_gets_the_reply_to_a_notice_only_if_it_is_the_first() {
    let mut link = Link::new();
    for expected in [Some(5), None, None] {
        assert_eq!(link.reply(), None);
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
async fn a_conflict_names_the_last_entry_that_the_peer_had_when_it_voted_for_this_leader() {
    for (term, is_granted, expected) in
        [(1, true, Some(vec![at(7)])), (1, false, None), (0, true, None)]
    {
        let mut link = Link::new();
        link.granted.note(&VoteResponse::new(Vote::new(term, NodeId(1)), Some(at(7)), is_granted));
        link.request(8, 9);
        assert!(link.sends());
        link.answer(Err(AppendError::Conflict { log_id: at(8), hint: None }));

        let Some(Ok(Err(AppendError::Conflict { hint, .. }))) = link.replies.next().await else {
            panic!("the conflict was not passed on");
        };
        assert_eq!(hint.map(|hint| hint.log_ids), expected);
    }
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
    link.answer(Err(AppendError::Conflict { log_id: at(4), hint: None }));
    let reply = link.replies.next().now_or_never().unwrap();
    assert!(matches!(reply, Some(Ok(Err(AppendError::Conflict { .. })))));
    assert!(link.is_woken(), "openraft's requests would stay open");
    link.request(5, 6);
    assert!(matches!(link.send(), Poll::Ready(None)), "openraft has begun another stream");
}
