//! The committed log feed: a stream of committed log entries to an observer, which is a frontend
//! outside of Raft's membership.
//!
//! No leader sends entries to an observer. The observer subscribes to the feed of any other
//! frontend, the sender. The sender also sends the vote of the newest leader that it has followed,
//! and the observer's openraft handles the entries as appends of that leader. This is correct,
//! because that leader has all of these entries: it wrote those of its own term, and it has those
//! of earlier terms by leader completeness (Raft, 5.4). Log, apply, snapshots, purge and recovery
//! therefore work as on a follower.
//!
//! ```text
//!  subscriber                                   sender: leader, follower or observer
//!  last committed entry, credit ─────────────>  checks that its log has the same entry
//!             <──────────────────────────────── pulse: vote, last applied entry, distance
//!             <──────────────────────────────── batch of applied entries
//!  more credit, once the batch is durable ───>
//!             <────────── InstallSnapshot ───── when needed entries are purged
//! ```
//!
//! - The credit is the number of bytes that the sender may still send.
//! - A sender sends only entries that it has applied. They are committed, and durable on the
//!   sender. A sender that cannot apply entries ends its feeds.
//! - All subscribers share the batches, so each batch is read and encoded once ([`batches`]).
//! - An observer can follow another observer. The distance is the number of hops to the leader and
//!   the time since the last contact with it. [`HOPS_MAX`] limits chains of observers and breaks
//!   cycles. [`SILENCE_MAX`] ends subscriptions to a frontend that is cut off from the leader.

mod batches;
mod follow;
mod inlet;
mod serve;

use std::time::Duration;

pub use follow::FeedEnd;
pub(super) use follow::Follower;
use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
pub use serve::AddressOf;
pub(super) use serve::Feeds;
use tokio::sync::watch;
use tokio::time::Instant;

use super::Raft;
use super::contact::MajorityContact;
use super::service::LeaderContact;
use crate::types::NodeId;

/// Maximum number of subscribers of a frontend that does not lead.
pub const FEEDS_MAX: usize = 64;
/// Maximum number of subscribers of a leader. It is lower because a leader has other work.
pub const LEADER_FEEDS_MAX: usize = 8;
/// Maximum number of hops from the leader to the sender of a feed. With 3, an entry can pass a
/// follower and two observers on its way to the last observer.
pub const HOPS_MAX: u32 = 3;
/// Maximum number of bytes of entries that a sender may have sent to a subscriber and the
/// subscriber has not made durable yet.
pub const CREDIT_BYTES: u64 = 4 << 20;
/// A sender ends the feed of a subscriber that has entries to store and is silent for this long.
pub const LAG_TIMEOUT: Duration = Duration::from_secs(30);
/// A frontend without contact with a leader for this long serves no feeds, and its subscribers
/// leave it.
pub const SILENCE_MAX: Duration = Duration::from_secs(3);
/// A subscriber leaves a sender that sends no byte for this long, and for two round trips.
pub const IDLE_TIMEOUT: Duration = Duration::from_millis(600);

/// Interval between two pulses: messages in which the sender reports its vote, its last applied
/// entry and its distance from the leader.
const PULSE_INTERVAL: Duration = Duration::from_millis(100);
/// Longest time until a subscription has begun.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);
/// After a small batch, the sender waits this long, so that the next batch has more entries.
const COALESCE: Duration = Duration::from_millis(3);

/// The frontend whose feed this frontend follows while it is outside the membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upstream {
    /// The id of the frontend that sends the feed.
    pub node: NodeId,
    /// The address of that frontend, as `host:edit_log_port`.
    pub address: String,
    /// The number of hops from that frontend to the leader; 0 if it is the leader.
    pub hops: u32,
    /// The time when the last pulse of that frontend arrived, and the time that had passed by then
    /// since that frontend had contact with the leader.
    pub heard: (Instant, Duration),
}

/// Measures this frontend's distance from the leader, in hops and in time.
#[derive(Clone)]
pub(super) struct Distance {
    pub raft: Raft,
    pub heard: LeaderContact,
    pub majority: MajorityContact,
    pub upstream: watch::Receiver<Option<Upstream>>,
}

impl Distance {
    pub fn new(follower: &Follower) -> Self {
        let (raft, majority) = (follower.raft.clone(), follower.majority.clone());
        let upstream = follower.upstream.subscribe();
        Self { raft, heard: LeaderContact::default(), majority, upstream }
    }

    /// Returns the hops to the leader and the time since the last contact with it. `None` if there
    /// is no path to a leader.
    pub fn measure(&self) -> Option<(u32, Duration)> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        if metrics.state.is_leader() {
            // A single voter is its own majority. openraft updates `last_quorum_acked` only when it
            // writes.
            let alone = metrics.membership_config.voter_ids().count() <= 1;
            let acked = metrics.last_quorum_acked.map(|at| at.elapsed());
            return if alone { Some(Duration::ZERO) } else { acked }.map(|silence| (0, silence));
        }
        let membership = metrics.membership_config.membership();
        if membership.get_node(&metrics.id).is_some() {
            return self.heard.age().map(|silence| (1, silence));
        }
        let upstream = self.upstream.borrow().clone()?;
        let (at, silence) = upstream.heard;
        Some((upstream.hops + 1, at.elapsed() + silence))
    }
}
