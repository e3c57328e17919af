//! Sends a snapshot to a member that is far behind, although the log still has its entries.
//!
//! openraft sends a snapshot only if the entries are purged. So a stream of appends takes the
//! shortcut itself:
//!
//! 1. Its second request decides. A stream with which openraft searches for the end of the
//!    member's log has only one. If a snapshot is faster, further requests wait.
//! 2. The next reply is held back. It must reach the last entry that the member is known to have
//!    acknowledged, so a snapshot never hides that a log has lost entries (see `fence`).
//! 3. The snapshot is sent, its last entry is reported in place of the reply, and the stream ends.
//!    The report confirms only requests from before the transfer. openraft's next stream begins
//!    after that entry.
//!
//! If a step fails, the stream continues with the log.
//!
//! One request can hold thousands of entries, which a new member would apply before the second one
//! decides. So a request that begins the log decides itself, and only its first entry goes ahead.
//! openraft may be searching, so the report stays within that request. If the snapshot reaches
//! further, the next stream reports the rest.

use std::sync::Arc;

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use openraft::errors::ReplicationClosed;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::{Error, Peers, Remote};
use crate::raft::fence::Fence;
use crate::raft::lease::Lease;
use crate::raft::snapshot::{self, Handle, Transfer};
use crate::storage::Log;
use crate::types::{LogId, NodeId, TypeConfig, Vote};

/// The number of the request that decides, counted from 1.
const DECIDING: u64 = 2;

type Request = AppendEntriesRequest<TypeConfig>;
type Reply = Result<AppendResult<TypeConfig>, Error>;

/// The state that the requests and the replies of one stream share.
pub(super) struct Shortcut {
    pub target: NodeId,
    pub remote: Arc<Remote>,
    pub transfer: Arc<Transfer>,
    pub fence: Fence,
    pub log: Log,
    pub peers: Arc<Peers>,
    pub lease: Arc<Lease>,
    pub chosen: Mutex<Option<ChosenSnapshot>>,
    /// Lets the requests continue.
    pub given_up: Notify,
}

/// A snapshot that waits for the next reply.
pub(super) struct ChosenSnapshot {
    snapshot: Handle,
    /// The vote of this leader.
    vote: Vote,
    /// The last entry of the deciding request, if only its first entry has gone ahead.
    divided_end: Option<LogId>,
}

impl Shortcut {
    /// Passes on the requests of openraft, except while a snapshot is chosen or sent.
    pub fn requests(
        self: Arc<Self>,
        requests: impl Stream<Item = Request> + Send + Unpin + 'static,
    ) -> impl Stream<Item = Request> + Send + Unpin + 'static {
        let start = (self, requests, 1_u64, false, None::<Request>);
        let requests = stream::unfold(start, |state| async move {
            let (this, mut requests, number, waits, rest) = state;
            if waits {
                this.given_up.notified().await;
            }
            if let Some(rest) = rest {
                return Some((rest, (this, requests, number, false, None)));
            }

            let mut request = requests.next().await?;
            let rest = this.choose_for_new_member(&mut request);
            let waits = rest.is_some() || (number == DECIDING && this.choose(&request));
            Some((request, (this, requests, number + 1, waits, rest)))
        });
        Box::pin(requests)
    }

    /// Passes on the replies of the member, until it has installed a snapshot.
    pub fn replies(
        self: Arc<Self>,
        replies: impl Stream<Item = Reply> + Send + 'static,
    ) -> BoxStream<'static, Reply> {
        let replies = stream::unfold(Some((self, replies.boxed())), |state| async move {
            let (this, mut replies) = state?;
            let reply = replies.next().await?;
            let chosen = this.chosen.lock().take();
            if let (Ok(Ok(matched)), Some(chosen)) = (&reply, chosen) {
                let ChosenSnapshot { snapshot, vote, divided_end } = chosen;
                if let Some(last) = this.send(*matched, snapshot, vote).await {
                    let reported = divided_end.map_or(last, |end| end.min(last));
                    return Some((Ok(Ok(Some(reported))), None));
                }
                this.given_up.notify_one();

                // openraft has made one request, and gets the reply to its second part.
                if divided_end.is_some() {
                    let whole_reply = replies.next().await?;
                    return Some((whole_reply, Some((this, replies))));
                }
            }
            Some((reply, Some((this, replies))))
        });
        replies.boxed()
    }

    /// Chooses a snapshot if it is faster than the entries of a request and those after it.
    fn choose(&self, request: &Request) -> bool {
        // A request without entries may get no reply.
        let last = request.entries.last().map(|entry| entry.log_id);
        let faster =
            last.and_then(|last| self.transfer.faster_than(&self.log, self.target, Some(last)));
        let Some(snapshot) = faster else { return false };
        let vote = request.vote;
        *self.chosen.lock() = Some(ChosenSnapshot { snapshot, vote, divided_end: None });
        true
    }

    /// Chooses a snapshot if a request begins the log, and the snapshot is faster than that log.
    /// Leaves only the first entry in the request then, and returns a request with the others.
    fn choose_for_new_member(&self, request: &mut Request) -> Option<Request> {
        let (None, [first, .., last]) = (request.prev_log_id, &request.entries[..]) else {
            return None;
        };
        let (prev_log_id, divided_end) = (Some(first.log_id), Some(last.log_id));
        let snapshot = self.transfer.faster_than(&self.log, self.target, None)?;
        *self.chosen.lock() = Some(ChosenSnapshot { snapshot, vote: request.vote, divided_end });

        let entries = request.entries.split_off(1);
        Some(Request { prev_log_id, entries, ..request.clone() })
    }

    /// Waits until this frontend no longer leads with `vote`, or the member has left. openraft
    /// reads a stream that it has closed to its end, and so would let the transfer go on.
    fn until_needless(&self, vote: Vote) -> impl Future<Output = ReplicationClosed> + use<> {
        let (lease, peers, member) = (self.lease.clone(), self.peers.clone(), self.target);
        async move {
            loop {
                sleep(lease.round_trips.heartbeat()).await;
                if lease.term() != vote.leader_id.term || peers.member(member).is_err() {
                    return ReplicationClosed::new("the member no longer follows this frontend");
                }
            }
        }
    }

    /// Sends a snapshot to a member that has the entries up to `matched`. Returns its last entry if
    /// the member has applied it.
    async fn send(&self, matched: Option<LogId>, snapshot: Handle, vote: Vote) -> Option<LogId> {
        let (member, last) = (self.target, snapshot.manifest().last);
        if matched < self.fence.acknowledged(member) || matched >= Some(last) {
            return None;
        }
        crate::logging::info!(%member, lsn = last.index, "sending a snapshot instead of the log");
        let cancel = self.until_needless(vote);
        match snapshot::send(&self.remote, &self.transfer, vote, snapshot, cancel).await {
            Ok(response) => (response.vote == vote).then_some(last),
            Err(error) => {
                crate::logging::info!(%member, %error, "sending the log after all");
                None
            }
        }
    }
}
