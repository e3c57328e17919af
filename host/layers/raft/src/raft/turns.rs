//! Lets the frontends take turns at changing an object, in the order in which they ask the leader.
//!
//! A turn only saves work that a conflict would waste. It is in the leader's memory, never in the
//! log, and nothing relies on it. A frontend goes on without it if the leader does not answer or
//! has changed.

mod table;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

pub(super) use self::table::Table;
use self::table::{LEASE, POLL_TIME};
use super::leadership::{Leader, Leadership};
use super::network::Peers;
use super::service::Service;
use crate::proto::peer::{TurnReply, TurnRequest, TurnStep};
use crate::types::{Lsn, NodeId};

/// Longest time of one call of the leader.
const CALL_TIMEOUT: Duration = POLL_TIME.saturating_mul(2);
/// Time between two renewals of a turn.
const RENEWAL_TIME: Duration = Duration::from_millis(LEASE.as_millis() as u64 / 4);
/// Longest wait for a turn. Then the request goes on without it.
const WAIT_TIME_MAX: Duration = Duration::from_secs(10);
/// Longest time for which a turn is renewed, so that a request that hangs does not keep it.
const HOLD_TIME_MAX: Duration = Duration::from_secs(30);

/// Counters of turns on one frontend since its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TurnCounts {
    /// Turns that the leader has granted.
    pub granted: u64,
    /// Requests that went on without the leader's grant.
    pub ungranted: u64,
    /// Requests whose work was done by the command of another request.
    pub served: u64,
}

/// Asks the leader for turns. Cheap to clone.
#[derive(Clone)]
pub struct Turns(Arc<Inner>);

struct Inner {
    own: NodeId,
    peers: Arc<Peers>,
    leadership: watch::Receiver<Leadership>,
    table: Arc<Table>,
    /// The runtime of Raft, on which its connections must be made.
    runtime: Handle,
    stop: CancellationToken,
    next_ticket: AtomicU64,
    granted: AtomicU64,
    ungranted: AtomicU64,
    served: AtomicU64,
}

/// A turn. It ends when it is dropped.
pub struct Turn {
    /// The LSN of the last command of earlier turns. 0 without the leader's grant.
    pub after: Lsn,
    ended: oneshot::Sender<Lsn>,
}

impl Turn {
    /// Ends the turn, and names the LSN of its command for the next one.
    pub fn end(self, lsn: Lsn) {
        // Fails if the turn was not granted, or is lost.
        let _ = self.ended.send(lsn);
    }
}

impl Turns {
    /// Creates the handle. `first_ticket` must differ between the starts of a frontend.
    pub(super) fn new(
        (own, first_ticket): (NodeId, u64),
        peers: Arc<Peers>,
        service: &Service,
        stop: CancellationToken,
    ) -> Self {
        Self(Arc::new(Inner {
            own,
            peers,
            leadership: service.leadership.clone(),
            table: Arc::clone(&service.turns),
            runtime: Handle::current(),
            stop,
            next_ticket: AtomicU64::new(first_ticket),
            granted: AtomicU64::new(0),
            ungranted: AtomicU64::new(0),
            served: AtomicU64::new(0),
        }))
    }

    /// Waits for the turn of a key, as long as the leader answers and at most ten seconds. Dropping
    /// the future gives up the place.
    pub async fn take(&self, key: Bytes) -> Turn {
        let ((grant, granted), (ended, end)) = (oneshot::channel(), oneshot::channel());
        let Inner { leadership, next_ticket, runtime, stop, .. } = &*self.0;
        let leader = leadership.borrow().leader.clone();
        let after = match leader {
            Some(leader) => {
                let ticket = next_ticket.fetch_add(1, Ordering::Relaxed);
                let place = Place { turns: Arc::clone(&self.0), leader, key, ticket };
                runtime.spawn(stop.clone().run_until_cancelled_owned(place.run(grant, end)));
                granted.await.ok()
            }
            None => None,
        };
        let counter = if after.is_some() { &self.0.granted } else { &self.0.ungranted };
        counter.fetch_add(1, Ordering::Relaxed);
        Turn { after: after.unwrap_or_default(), ended }
    }

    /// Counts a request whose work was done by the command of another one.
    pub fn note_served(&self) {
        self.0.served.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the counters.
    pub fn counts(&self) -> TurnCounts {
        TurnCounts {
            granted: self.0.granted.load(Ordering::Relaxed),
            ungranted: self.0.ungranted.load(Ordering::Relaxed),
            served: self.0.served.load(Ordering::Relaxed),
        }
    }
}

/// The place of one request in the leader's table.
struct Place {
    turns: Arc<Inner>,
    leader: Leader,
    key: Bytes,
    ticket: u64,
}

impl Place {
    async fn run(self, grant: oneshot::Sender<Lsn>, end: oneshot::Receiver<Lsn>) {
        let lsn = tokio::select! {
            biased;
            lsn = end => lsn.unwrap_or_default(),
            _ = self.hold(grant) => Lsn(0),
        };
        // If this fails, the lease ends the turn.
        self.call(TurnStep::End, lsn).await;
    }

    /// Waits for the turn and renews it. Returns when it is not granted, or is lost.
    async fn hold(&self, grant: oneshot::Sender<Lsn>) -> Option<()> {
        let latest = Instant::now() + WAIT_TIME_MAX;
        let mut reply = self.call(TurnStep::Ask, Lsn(0)).await?;
        while !reply.is_granted {
            if Instant::now() >= latest {
                return None;
            }
            reply = self.call(TurnStep::Ask, Lsn(0)).await?;
        }
        grant.send(Lsn(reply.lsn)).ok()?;
        let latest = Instant::now() + HOLD_TIME_MAX;
        while reply.is_granted && Instant::now() < latest {
            sleep(RENEWAL_TIME).await;
            // The lease outlasts a renewal that fails.
            reply = self.call(TurnStep::Renew, Lsn(0)).await.unwrap_or(reply);
        }
        Some(())
    }

    /// Returns the leader's reply, or `None` if there is none in time.
    async fn call(&self, step: TurnStep, lsn: Lsn) -> Option<TurnReply> {
        let Inner { own, peers, table, .. } = &*self.turns;
        let (key, ticket) = (self.key.clone(), self.ticket);
        let request = TurnRequest { key, ticket, step: step.into(), lsn: lsn.0 };
        if self.leader.id == *own {
            return table.answer(*own, request).await.ok();
        }
        let remote = peers.get(self.leader.id, &self.leader.address).ok()?;
        let mut client = remote.control.clone();
        let reply = timeout(CALL_TIMEOUT, client.turn(remote.request(request))).await.ok()?;
        let reply = reply.inspect_err(
            |status| crate::logging::debug!(%status, "no advisory lock from the leader"),
        );
        Some(reply.ok()?.into_inner())
    }
}
