//! Sends the committed log feed to other frontends, the subscribers.

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::FutureExt;
use openraft::RaftLogReader;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, sleep, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::batches::{Batches, Portion};
use super::{
    COALESCE, Distance, FEEDS_MAX, HOPS_MAX, LAG_TIMEOUT, LEADER_FEEDS_MAX, OPEN_TIMEOUT,
    PULSE_INTERVAL, SILENCE_MAX,
};
use crate::faults::{Defect, has_defect};
use crate::proto::peer::feed_part::Part;
use crate::proto::peer::feed_request::Request as Asked;
use crate::proto::peer::{FeedBatch, FeedHello, FeedPart, FeedPulse, FeedRequest};
use crate::raft::Raft;
use crate::raft::lease::adopt_vote;
use crate::raft::network::Peers;
use crate::raft::snapshot::{self, Transfer};
use crate::raft::state_machine::ApplyStatus;
use crate::raft::terms::TermLimit;
use crate::raft::wire::{self, WireError};
use crate::storage::Log;
use crate::types::{LogId, NodeId, Vote};

/// Maximum number of queued messages to a subscriber.
const PARTS_QUEUED_MAX: usize = 2;
/// A batch of at least this size counts as full: the next one follows without a delay.
const FULL_BYTES: usize = 64 << 10;

/// Returns the address of a frontend in the registry of the cluster. `None` if the frontend is not
/// registered, or this frontend has not applied its registration yet.
pub type AddressOf = Arc<dyn Fn(NodeId) -> Option<String> + Send + Sync>;

/// Serves all feeds of this frontend.
pub(in crate::raft) struct Feeds {
    raft: Raft,
    log: Log,
    peers: Arc<Peers>,
    address_of: AddressOf,
    transfer: Arc<Transfer>,
    distance: Distance,
    applying: ApplyStatus,
    batches: Batches,
    open: AtomicUsize,
    /// The vote of the newest leader that this frontend has followed.
    vote: Mutex<Option<Vote>>,
}

type Requests = Streaming<FeedRequest>;
type Parts = mpsc::Sender<Result<FeedPart, Status>>;

impl Feeds {
    pub fn new(
        raft: Raft,
        log: Log,
        peers: Arc<Peers>,
        address_of: AddressOf,
        transfer: Arc<Transfer>,
        distance: Distance,
        applying: ApplyStatus,
    ) -> Self {
        let read = log.clone();
        let batches = Batches::new(move |start, end| {
            let mut log = read.clone();
            async move { log.limited_get_log_entries(start, end).await }.boxed()
        });
        let (open, vote) = (AtomicUsize::new(0), Mutex::default());
        Self { raft, log, peers, address_of, transfer, distance, applying, batches, open, vote }
    }

    /// Returns the number of open feeds.
    pub fn open(&self) -> usize {
        self.open.load(Ordering::Relaxed)
    }

    /// Serves one feed until either side ends it.
    pub fn serve(
        self: &Arc<Self>,
        subscriber: NodeId,
        requests: Requests,
    ) -> Result<ReceiverStream<Result<FeedPart, Status>>, Status> {
        let place = Place::take(self)?;
        let (parts, queue) = mpsc::channel(PARTS_QUEUED_MAX);
        let feeding = async move {
            let feed = Feed {
                feeds: &place.feeds,
                subscriber,
                requests,
                parts: parts.clone(),
                pulses: pulses(),
                position: None,
                credit: 0,
                unstored: VecDeque::new(),
            };
            if let Err(status) = feed.run().await {
                crate::logging::debug!(%subscriber, %status, "a feed ended");
                // A subscriber that is gone needs no reason.
                let _ = parts.send(Err(status)).await;
            }
        };
        tokio::spawn(feeding.boxed());
        Ok(ReceiverStream::new(queue))
    }

    /// Returns the vote of the newest leader that this frontend has followed: the current one, or
    /// the leader that wrote the last applied entry.
    fn followed(&self, held: Vote, applied: Option<LogId>) -> Option<Vote> {
        let held = Some(held).filter(|vote| vote.committed);
        let of_entry = applied.map(|id| Vote { leader_id: id.leader_id, committed: true });
        let mut followed = self.vote.lock();
        for vote in held.into_iter().chain(of_entry) {
            if followed.is_none_or(|known| known < vote) {
                *followed = Some(vote);
            }
        }
        *followed
    }
}

fn pulses() -> Interval {
    let mut pulses = interval(PULSE_INTERVAL);
    pulses.set_missed_tick_behavior(MissedTickBehavior::Delay);
    pulses
}

/// Counts as one open feed until it is dropped.
struct Place {
    feeds: Arc<Feeds>,
}

impl Place {
    fn take(feeds: &Arc<Feeds>) -> Result<Self, Status> {
        let leads = feeds.raft.metrics().borrow_watched().state.is_leader();
        let most = if leads { LEADER_FEEDS_MAX } else { FEEDS_MAX };
        let place = Self { feeds: Arc::clone(feeds) };
        if feeds.open.fetch_add(1, Ordering::Relaxed) >= most {
            return Err(Status::resource_exhausted(format!("{most} feeds are open already")));
        }
        Ok(place)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.feeds.open.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The feed to one subscriber.
struct Feed<'a> {
    feeds: &'a Feeds,
    subscriber: NodeId,
    requests: Requests,
    parts: Parts,
    pulses: Interval,
    /// The last entry that the subscriber has or is about to receive.
    position: Option<LogId>,
    /// Bytes of entries that may still be sent.
    credit: u64,
    /// The batches for which no credit has come back.
    unstored: VecDeque<Unstored>,
}

struct Unstored {
    bytes: u64,
    last: LogId,
}

impl Feed<'_> {
    async fn run(mut self) -> Result<(), Status> {
        let hello = timeout(OPEN_TIMEOUT, self.requests.message())
            .await
            .map_err(|_| Status::deadline_exceeded("a feed begins with a hello"))??;
        let Some(FeedRequest { request: Some(Asked::Hello(hello)) }) = hello else {
            return Err(Status::invalid_argument("a feed begins with a hello"));
        };
        let FeedHello { committed, credit, vote } = hello;
        self.credit = credit;
        let limit = TermLimit::here(&self.feeds.raft);
        let invalid = |error: WireError| Status::invalid_argument(error.to_string());
        self.position = wire::log_id_in(committed, limit).map_err(invalid)?;
        self.step_down_below(wire::vote_in(vote, limit).map_err(invalid)?).await?;
        self.pulse().await?;
        let mut needs_snapshot = self.check().await?;
        if !needs_snapshot
            && self
                .feeds
                .transfer
                .faster_than(&self.feeds.log, self.subscriber, self.position)
                .is_some()
            && let Err(status) = self.snapshot().await
        {
            crate::logging::info!(subscriber = %self.subscriber, %status, "sending the log after all");
        }
        let mut applied = self.feeds.applying.applied.clone();
        let mut log = self.feeds.raft.data_metrics();
        let sends_all = has_defect(Defect::FeedUncommitted);
        let mut lagging_since = Instant::now();
        let mut next_batch = Instant::now();
        loop {
            if needs_snapshot {
                self.snapshot().await?;
                needs_snapshot = false;
            }
            let last = *applied.borrow_and_update();
            let end = next(if sends_all { log.borrow_and_update().last_log } else { last });
            let start = next(self.position);
            let has_more = start < end;
            let may_send = self.credit > 0;
            if !has_more || may_send {
                lagging_since = Instant::now();
            }
            tokio::select! {
                request = self.requests.message() => {
                    self.take(request?)?;
                    lagging_since = Instant::now();
                }
                changed = applied.changed(), if !has_more => {
                    changed.map_err(|_| Status::unavailable("this frontend is stopping"))?;
                }
                _ = log.changed(), if sends_all && !has_more => {}
                () = sleep_until(next_batch), if has_more && may_send => {
                    let portion = self.feeds.batches.get(start, end).await.map_err(unreadable)?;
                    needs_snapshot = portion.is_none();
                    if let Some(portion) = portion {
                        let full = portion.bytes >= FULL_BYTES;
                        self.send(portion).await?;
                        next_batch = Instant::now();
                        if !full {
                            next_batch += COALESCE;
                        }
                    }
                }
                () = sleep_until(lagging_since + LAG_TIMEOUT), if has_more && !may_send => {
                    return Err(Status::deadline_exceeded(format!(
                        "the subscriber has stored nothing for {LAG_TIMEOUT:?}"
                    )));
                }
                _ = self.pulses.tick() => self.pulse().await?,
            }
        }
    }

    /// Gives up the leadership of this frontend if the subscriber has voted in a later term.
    ///
    /// A voter may vote in an election that nobody wins, and then become an observer. It accepts no
    /// entries of a leader with a lower term. As after any reply with a higher vote (Raft, 5.1),
    /// this leader steps down, and the next leader has a later term.
    async fn step_down_below(&self, vote: Vote) -> Result<(), Status> {
        let metrics = self.feeds.raft.metrics().borrow_watched().clone();
        let is_later = !vote.committed && vote > metrics.vote;
        if !is_later || !metrics.state.is_leader() || vote.leader_id.node_id == metrics.id {
            return Ok(());
        }
        let subscriber = self.subscriber;
        crate::logging::warn!(%subscriber, %vote, "stepping down: an observer has voted in a later term");
        adopt_vote(&self.feeds.raft, metrics.vote, vote.leader_id).await?;
        Err(Status::unavailable(format!(
            "the subscriber has voted for {vote}; it can follow the next leader"
        )))
    }

    /// Returns whether the subscriber needs a snapshot first. Fails if this frontend cannot serve
    /// the subscriber.
    async fn check(&self) -> Result<bool, Status> {
        let metrics = self.feeds.raft.metrics().borrow_watched().clone();
        let Some(position) = self.position else { return Ok(metrics.purged.is_some()) };
        let applied = *self.feeds.applying.applied.borrow();
        if applied.is_none_or(|applied| applied.index < position.index) {
            let applied = applied.map_or(0, |applied| applied.index);
            return Err(Status::out_of_range(format!(
                "this frontend has applied LSN {applied}, the subscriber {}",
                position.index
            )));
        }
        let here = match metrics.purged {
            Some(purged) if purged.index > position.index => return Ok(true),
            Some(purged) if purged.index == position.index => Some(purged),
            _ => self.feeds.batches.id(position.index).await.map_err(unreadable)?,
        };
        match here {
            // The entry was purged after `metrics` was read.
            None => Ok(true),
            Some(here) if here == position => Ok(false),
            Some(here) => Err(Status::data_loss(format!(
                "{here} is committed here and {position} at the subscriber: one of the two is \
                 damaged"
            ))),
        }
    }

    fn take(&mut self, request: Option<FeedRequest>) -> Result<(), Status> {
        match request.and_then(|request| request.request) {
            Some(Asked::Credit(bytes)) => {
                self.credit = self.credit.saturating_add(bytes);
                self.note_stored(bytes);
                Ok(())
            }
            Some(Asked::Hello(_)) => Err(Status::invalid_argument("a feed has one hello")),
            None => Err(Status::cancelled("the subscriber is gone")),
        }
    }

    fn note_stored(&mut self, mut bytes: u64) {
        let mut stored = None;
        while let Some(batch) = self.unstored.pop_front_if(|batch| batch.bytes <= bytes) {
            bytes -= batch.bytes;
            stored = Some(batch.last);
        }
        self.feeds.transfer.holds.advance(self.subscriber, stored);
    }

    async fn pulse(&mut self) -> Result<(), Status> {
        let measured = self.feeds.distance.measure();
        let Some((hops, silence)) = measured.filter(|(_, silence)| *silence < SILENCE_MAX) else {
            return Err(Status::unavailable("this frontend has no contact with a leader"));
        };
        if hops > HOPS_MAX {
            return Err(Status::unavailable(format!(
                "this frontend is {hops} hops from the leader, too many to serve a feed"
            )));
        }
        // Ends the feed, so that the subscriber can choose another upstream, which may be able to
        // apply the next entry and send it.
        if let Some(reason) = &*self.feeds.applying.stall.borrow() {
            let message = format!("this frontend cannot apply entries: {reason}");
            return Err(Status::unavailable(message));
        }
        let applied = *self.feeds.applying.applied.borrow();
        let vote = self.feeds.raft.metrics().borrow_watched().vote;
        let vote = self.feeds.followed(vote, applied);
        let majority = &self.feeds.distance.majority;
        majority.look(&self.feeds.raft);
        let pulse = FeedPulse {
            vote: vote.as_ref().map(wire::vote_out),
            applied: applied.as_ref().map(wire::log_id_out),
            hops,
            silence_ms: u64::try_from(silence.as_millis()).unwrap_or(u64::MAX),
            majority_age_ms: Some(majority.age_ms()),
        };
        self.pulses.reset();
        self.put(Part::Pulse(pulse)).await
    }

    async fn send(&mut self, portion: Portion) -> Result<(), Status> {
        // The vote that the subscriber knows must not be older than the entries' leader.
        let known = *self.feeds.vote.lock();
        if known.is_none_or(|vote| vote.leader_id < portion.last.leader_id) {
            self.pulse().await?;
        }
        let previous = self.position.as_ref().map(wire::log_id_out);
        self.position = Some(portion.last);
        self.unstored.push_back(Unstored { bytes: portion.bytes as u64, last: portion.last });
        self.credit = self.credit.saturating_sub(portion.bytes as u64);
        self.put(Part::Batch(FeedBatch { previous, entries: portion.entries })).await
    }

    async fn put(&mut self, part: Part) -> Result<(), Status> {
        let parts = self.parts.clone();
        let mut sent = pin!(parts.send(Ok(FeedPart { part: Some(part) })));
        loop {
            tokio::select! {
                biased;
                sent = &mut sent => {
                    return sent.map_err(|_| Status::cancelled("the subscriber is gone"));
                }
                request = self.requests.message() => self.take(request?)?,
                () = sleep(LAG_TIMEOUT) => {
                    return Err(Status::deadline_exceeded("the subscriber does not read"));
                }
            }
        }
    }

    /// Sends the newest snapshot, as a leader does to a follower.
    async fn snapshot(&mut self) -> Result<(), Status> {
        if has_defect(Defect::FeedSkipsPurged) {
            self.position = self.feeds.raft.metrics().borrow_watched().purged;
            return Ok(());
        }
        let newest = self.feeds.transfer.snapshots.newest();
        let newest = newest.ok_or_else(|| Status::unavailable("there is no snapshot here"))?;
        let last = newest.manifest().last;
        let vote = *self.feeds.vote.lock();
        let vote = vote.ok_or_else(|| Status::unavailable("no leader is known here"))?;
        let node = self.subscriber;
        let address = (self.feeds.address_of)(node).ok_or_else(|| {
            Status::unavailable(format!("frontend {node} is not registered here, or not yet"))
        })?;
        let remote = self.feeds.peers.get(node, &address).map_err(Status::invalid_argument)?;
        crate::logging::info!(subscriber = %node, lsn = last.index, "sending a snapshot");
        let transfer = &self.feeds.transfer;
        let mut sending = pin!(snapshot::send(&remote, transfer, vote, newest, pending()));
        let voted = loop {
            tokio::select! {
                sent = &mut sending => {
                    break sent.map_err(|error| Status::unavailable(error.to_string()))?;
                }
                request = self.requests.message() => self.take(request?)?,
                _ = self.pulses.tick() => self.pulse().await?,
            }
        };
        if voted.vote > vote {
            return Err(Status::unavailable("the subscriber knows of a newer leader"));
        }
        self.position = Some(last);
        Ok(())
    }
}

fn next(position: Option<LogId>) -> u64 {
    position.map_or(0, |last| last.index + 1)
}

fn unreadable(error: io::Error) -> Status {
    Status::unavailable(format!("the log cannot be read here: {error}"))
}
