//! Finds the LSN that a frontend must have applied before it answers a linearizable read.
//!
//! Only the leader knows this LSN, and a majority must confirm that it still leads: see [`quorum`].
//! On a local network, each frontend has one request in flight. Reads that arrive meanwhile share
//! the next request, because an answer is valid only for reads that began before its request was
//! sent. At a distance, requests overlap.
//!
//! A request costs at least one round trip, as much processor time as many reads. So on a busy
//! cluster, the next request waits for the clients that were just answered: see [`Pause`].

mod canvass;
mod quorum;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::RaftState;
use quorate_wire::{Failure, errors};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use tonic::Status;

pub(super) use self::quorum::Quorum;
use super::Raft;
use super::leadership::Leadership;
use super::service::stopped;
use crate::types::{Lsn, NodeId, TypeConfig};

/// Maximum number of reads that wait for the next request. Further reads wait for a place in the
/// queue.
const WAITING_MAX: usize = 1 << 16;
/// Longest time of one request. Then it is sent again, perhaps to another leader.
const ASK_TIMEOUT: Duration = Duration::from_secs(1);
/// The round trips that come on top: to the voters, to the leader, and from there to the voters.
const ASK_ROUND_TRIPS: u32 = 4;
/// Pause before a request is sent again. A new leader ends it early.
const RETRY_PAUSE: Duration = Duration::from_millis(10);
/// Minimum number of reads in a request for a pause after it. A few clients would lose more time
/// than the pause saves.
const RETURNING_MIN: usize = 8;
/// Minimum time of a request for a pause after it. A cluster that answers faster is not busy, and
/// tokio's timers count in milliseconds.
const BUSY_TIME: Duration = Duration::from_millis(1);
/// Longest pause between two requests.
const PAUSE_MAX: Duration = Duration::from_millis(4);

/// Gives LSNs for linearizable reads. Cheap to clone.
#[derive(Clone)]
pub struct ReadIndex {
    reads: mpsc::Sender<oneshot::Sender<Lsn>>,
    returned: Arc<Returned>,
}

/// Ends a pause when enough reads wait.
#[derive(Default)]
struct Returned {
    /// The number of waiting reads that ends the pause. 0 without a pause.
    wanted: AtomicUsize,
    enough: Notify,
}

impl Returned {
    /// Notes that this many reads wait.
    fn note(&self, waiting: usize) {
        let wanted = self.wanted.load(Ordering::SeqCst);
        if wanted > 0 && waiting >= wanted && self.wanted.swap(0, Ordering::SeqCst) > 0 {
            self.enough.notify_one();
        }
    }
}

impl ReadIndex {
    /// Returns the LSN that this frontend must have applied before it answers a read that begins
    /// now. The read then sees every write that any frontend acknowledged before.
    ///
    /// # Errors
    /// If no leader confirms the LSN before the deadline, or this frontend has stopped.
    pub async fn get(&self, deadline: Instant) -> Result<Lsn, ReadError> {
        let (read, position) = oneshot::channel();
        let asked = async {
            self.reads.send(read).await.map_err(|_| ReadError::Stopped)?;
            self.returned.note(self.reads.max_capacity() - self.reads.capacity());
            position.await.map_err(|_| ReadError::Stopped)
        };
        timeout_at(deadline, asked).await.unwrap_or(Err(ReadError::NoLeader))
    }
}

/// The reason why a linearizable read got no LSN to wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader confirmed the LSN before the deadline.
    #[error("no leader could confirm the read in time")]
    NoLeader,
    /// This frontend is shutting down or has failed.
    #[error("this frontend has stopped")]
    Stopped,
}

impl ReadError {
    /// Returns the error for the client.
    pub fn failure(self) -> Failure {
        match self {
            Self::NoLeader => Failure::of(
                errors::NO_LEADER,
                "no leader could confirm a linearizable read in time. Check with SHOW FRONTENDS that \
                 a majority of the followers is alive, or read with read_consistency = 'session'",
            ),
            Self::Stopped => Failure::of(errors::SHUTTING_DOWN, "this frontend is shutting down"),
        }
    }
}

/// The task that sends the requests.
pub(super) struct Reads {
    quorum: Arc<Quorum>,
    leadership: watch::Receiver<Leadership>,
    waiting: mpsc::Receiver<oneshot::Sender<Lsn>>,
    returned: Arc<Returned>,
}

/// The pause before the next request. It lets more reads share the request, and lasts at most as
/// long as the previous one.
#[derive(Debug, PartialEq, Eq)]
struct Pause {
    /// The number of waiting reads that ends the pause early. Nobody waits for the slowest quarter
    /// of the clients.
    wanted: usize,
    time_max: Duration,
}

impl Pause {
    /// Returns the pause after a request for `answered` reads, which `took` this long, while
    /// `waiting` others wait.
    fn after(answered: usize, waiting: usize, took: Duration) -> Option<Self> {
        let pause = Self { wanted: (answered + waiting) * 3 / 4, time_max: took.min(PAUSE_MAX) };
        let pays = answered >= RETURNING_MIN && took >= BUSY_TIME && waiting < pause.wanted;
        pays.then_some(pause)
    }
}

impl Reads {
    pub fn new(quorum: Arc<Quorum>, leadership: watch::Receiver<Leadership>) -> (ReadIndex, Self) {
        let (reads, waiting) = mpsc::channel(WAITING_MAX);
        let returned = Arc::<Returned>::default();
        let index = ReadIndex { reads, returned: Arc::clone(&returned) };
        (index, Self { quorum, leadership, waiting, returned })
    }

    /// Runs until it is dropped or consensus stops.
    pub async fn run(mut self) {
        let mut rounds = FuturesUnordered::new();
        let mut next = Instant::now();
        loop {
            let round_trips = &self.quorum.peers.round_trips;
            let has_room = rounds.len() < usize::from(round_trips.places());
            let overlaps = !rounds.is_empty();
            let gathered = async {
                if overlaps {
                    sleep_until(next).await;
                }
                let mut reads = Vec::new();
                self.waiting.recv_many(&mut reads, WAITING_MAX).await;
                reads
            };
            tokio::select! {
                biased;
                Some(ended) = rounds.next() => {
                    let Some(round) = ended else { return };
                    if let Some(pause) = self.answer(round).filter(|_| rounds.is_empty()) {
                        self.rest(pause).await;
                    }
                }
                reads = gathered, if has_room => {
                    if reads.is_empty() {
                        return;
                    }
                    // Otherwise a burst of reads would take all places for a whole round trip.
                    next = Instant::now() + round_trips.longest() / u32::from(round_trips.places());
                    rounds.push(confirm(Arc::clone(&self.quorum), self.leadership.clone(), reads));
                }
            }
        }
    }

    fn answer(&self, Round { reads, position, took }: Round) -> Option<Pause> {
        // Comes before the answers. After them, clients that return at once would be counted twice.
        let pause = Pause::after(reads.len(), self.waiting.len(), took);
        for read in reads {
            // The read may have stopped waiting.
            let _ = read.send(position);
        }
        pause
    }

    async fn rest(&self, Pause { wanted, time_max }: Pause) {
        self.returned.wanted.store(wanted, Ordering::SeqCst);
        self.returned.note(self.waiting.len());
        // Reads that do not come in time share a later request.
        let _ = timeout(time_max, self.returned.enough.notified()).await;
        self.returned.wanted.store(0, Ordering::SeqCst);
    }
}

/// Reads that have shared a request, and its answer.
struct Round {
    reads: Vec<oneshot::Sender<Lsn>>,
    position: Lsn,
    took: Duration,
}

/// Asks for the LSN, again and again until it is confirmed or no read waits any more. Returns
/// `None` if consensus stops.
async fn confirm(
    quorum: Arc<Quorum>,
    mut leadership: watch::Receiver<Leadership>,
    mut reads: Vec<oneshot::Sender<Lsn>>,
) -> Option<Round> {
    let began = Instant::now();
    let position = loop {
        let leader = leadership.borrow_and_update().leader.as_ref().map(|leader| leader.id);
        let ask =
            async { quorum.confirm(leader.ok_or_else(|| stopped("there is no leader"))?).await };
        let mut seen = leadership.clone();
        let round_trips = &quorum.peers.round_trips;
        let limit = round_trips.patience(ASK_TIMEOUT) + ASK_ROUND_TRIPS * round_trips.longest();
        let asked = tokio::select! {
            asked = timeout(limit, ask) => asked,
            _ = seen.changed() => Ok(Err(Status::unavailable("leadership changed"))),
        };
        match asked {
            Ok(Ok(position)) => break position,
            Ok(Err(status)) => crate::logging::debug!(%status, "no read position"),
            Err(_elapsed) => crate::logging::debug!("no read position in time"),
        }
        if leadership.borrow().stopped.is_some() {
            return None;
        }
        reads.retain(|read| !read.is_closed());
        if reads.is_empty() {
            break Lsn(0);
        }
        if let Ok(Err(_closed)) = timeout(RETRY_PAUSE, leadership.changed()).await {
            return None;
        }
    };
    Some(Round { reads, position, took: began.elapsed() })
}

/// Reads the state of openraft in its own task. `Raft::with_raft_state` does the same, but logs an
/// error if the caller has stopped waiting, as reads do whenever the leader changes.
pub(super) async fn read_state<T: Send + 'static>(
    raft: &Raft,
    read: impl FnOnce(&RaftState<TypeConfig>) -> T + Send + 'static,
) -> Result<T, Status> {
    let (reply, answer) = oneshot::channel();
    let asked = raft.external_request(move |state| drop(reply.send(read(state))));
    asked.await.map_err(stopped)?;
    answer.await.map_err(stopped)
}

/// Returns whether some frontends are a majority of each set of voters. A membership has two sets
/// while it changes (joint consensus).
pub(super) fn is_majority(some: &BTreeSet<NodeId>, sets: &[BTreeSet<NodeId>]) -> bool {
    sets.iter().all(|set| 2 * set.intersection(some).count() > set.len())
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_leader_and_one_voter_are_a_majority_of_at_most_three_voters_in_each_set() {
        let holds = |pair: [u64; 2], sets: &[&[u64]]| {
            let set = |ids: &&[u64]| ids.iter().copied().map(NodeId).collect();
            is_majority(&pair.map(NodeId).into(), &sets.iter().map(set).collect::<Vec<_>>())
        };
        assert!(holds([1, 2], &[&[1, 2, 3]]));
        assert!(holds([1, 2], &[&[1, 2, 3], &[1, 2, 4]]));
        assert!(!holds([1, 1], &[&[1, 2, 3]]), "a frontend counts once");
        assert!(!holds([1, 9], &[&[1, 2, 3]]), "learners and observers do not count");
        assert!(!holds([1, 2], &[&[1, 2, 3, 4]]));
        assert!(!holds([1, 2], &[&[1, 2, 3], &[1, 3, 4]]));
    }

    #[test]
    fn only_a_busy_cluster_waits_for_the_clients_that_were_answered() {
        let busy = 2 * BUSY_TIME;
        assert_eq!(Pause::after(RETURNING_MIN, 0, BUSY_TIME / 2), None);
        assert_eq!(Pause::after(RETURNING_MIN - 1, 0, busy), None);
        assert_eq!(Pause::after(RETURNING_MIN, 100, busy), None);
        assert_eq!(Pause::after(16, 16, busy), Some(Pause { wanted: 24, time_max: busy }));
        let after_long = Pause::after(16, 0, Duration::from_secs(1));
        assert_eq!(after_long, Some(Pause { wanted: 12, time_max: PAUSE_MAX }));
    }

    #[test]
    fn the_pause_ends_once_when_enough_clients_have_returned() {
        let returned = Returned::default();
        let is_over = || returned.enough.notified().now_or_never().is_some();
        returned.note(100);
        assert!(!is_over());
        returned.wanted.store(3, Ordering::SeqCst);
        returned.note(2);
        assert!(!is_over());
        returned.note(3);
        returned.note(4);
        assert!(is_over());
        assert!(!is_over());
    }
}
