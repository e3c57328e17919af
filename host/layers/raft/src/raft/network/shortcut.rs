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
    /// The snapshot that waits for the next reply, and the vote of this leader.
    pub chosen: Mutex<Option<(Handle, Vote)>>,
    /// Lets the requests continue.
    pub given_up: Notify,
}

impl Shortcut {
    /// Passes on the requests of openraft, except while a snapshot is chosen or sent.
    pub fn requests(
        self: Arc<Self>,
        requests: impl Stream<Item = Request> + Send + Unpin + 'static,
    ) -> impl Stream<Item = Request> + Send + Unpin + 'static {
        let start = (self, requests, 1_u64, false);
        let requests = stream::unfold(start, |(this, mut requests, number, waits)| async move {
            if waits {
                this.given_up.notified().await;
            }
            let request = requests.next().await?;
            let waits = number == DECIDING && this.choose(&request);
            Some((request, (this, requests, number + 1, waits)))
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
            if let (Ok(Ok(matched)), Some((snapshot, vote))) = (&reply, chosen) {
                if let Some(last) = this.send(*matched, snapshot, vote).await {
                    return Some((Ok(Ok(Some(last))), None));
                }
                this.given_up.notify_one();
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
        *self.chosen.lock() = Some((snapshot, request.vote));
        true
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
