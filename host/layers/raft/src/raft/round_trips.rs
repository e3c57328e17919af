//! The measured round trips to other frontends, and the election timing that follows from them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::config::Timing;
use crate::types::NodeId;

/// Number of round trips to one frontend that count. The shortest one is the distance: a frontend
/// that has paused answers several calls late, and must not make the next failover slow.
const SAMPLES: usize = 4;
/// Time after which the round trips to a frontend that nobody calls are forgotten.
const MEMORY: Duration = Duration::from_secs(30);
/// Longest round trip that counts. The time limits of openraft allow no more.
pub(super) const ROUND_TRIP_MAX: Duration = Duration::from_millis(600);

/// The part of a round trip for which one more entry, or request for reads, may be in flight.
const TIME_PER_PLACE: Duration = Duration::from_millis(10);
const PLACES_MAX: u8 = 16;

/// The time that a small call may wait in a router, behind the entries that fill a slow link.
const QUEUE_TIME: Duration = Duration::from_secs(3);

/// The round trips of this frontend's calls.
pub(super) struct RoundTrips {
    timing: Timing,
    peers: Mutex<BTreeMap<NodeId, Samples>>,
    /// The time when a link of the cluster was last known to be slow.
    slow_link: Mutex<Option<Instant>>,
}

struct Samples {
    latest: VecDeque<Duration>,
    at: Instant,
}

impl RoundTrips {
    pub fn new(timing: Timing) -> Self {
        Self { timing, peers: Mutex::default(), slow_link: Mutex::default() }
    }

    pub fn note_slow_link(&self) {
        *self.slow_link.lock() = Some(Instant::now());
    }

    /// Returns the time limit of a call that has `limit` while no link is slow. A sender's link
    /// delays the calls to all of its peers, so the link of any frontend counts.
    pub fn patience(&self, limit: Duration) -> Duration {
        let is_slow = self.slow_link.lock().is_some_and(|at| at.elapsed() < MEMORY);
        if is_slow { limit + QUEUE_TIME } else { limit }
    }

    /// Records the time of a call whose answer waits for no disk.
    pub fn note(&self, peer: NodeId, took: Duration) {
        let (mut peers, at) = (self.peers.lock(), Instant::now());
        peers.retain(|_, samples| at.duration_since(samples.at) < MEMORY);
        let samples = peers.entry(peer).or_insert(Samples { latest: VecDeque::new(), at });
        samples.at = at;
        samples.latest.push_front(took.min(ROUND_TRIP_MAX));
        samples.latest.truncate(SAMPLES);
    }

    /// Forgets all frontends but the leader. An election has left single samples of the others.
    pub fn keep_only(&self, leader: NodeId) {
        self.peers.lock().retain(|peer, _| *peer == leader);
    }

    /// Returns the usual round trip to the farthest frontend that this one calls.
    pub fn longest(&self) -> Duration {
        let shortest = |samples: &Samples| samples.latest.iter().min().copied();
        self.peers.lock().values().filter_map(shortest).max().unwrap_or_default()
    }

    /// Returns the number of entries, or of requests for reads, that may be in flight. On a local
    /// network that is one: more would be smaller, and their processor time would limit the
    /// throughput.
    pub fn places(&self) -> u8 {
        let further = self.longest().as_micros() / TIME_PER_PLACE.as_micros();
        u8::try_from(1 + further).unwrap_or(u8::MAX).min(PLACES_MAX)
    }

    /// Returns the interval between heartbeats, which is the same at any distance.
    pub fn heartbeat(&self) -> Duration {
        self.timing.heartbeat()
    }

    /// Returns the election timing for the present distance, and for fsyncs of `sync_time`.
    pub fn timing(&self, sync_time: Duration) -> Timing {
        self.timing.on_disk(sync_time).at(self.longest())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::Profile;

    const MS: Duration = Duration::from_millis(1);

    #[tokio::test(start_paused = true)]
    async fn calls_get_more_time_only_for_a_while_after_a_link_was_slow() {
        let trips = RoundTrips::new(Profile::Lan.into());
        assert_eq!(trips.patience(MS), MS);
        trips.note_slow_link();
        assert_eq!(trips.patience(MS), MS + QUEUE_TIME);
        tokio::time::advance(MEMORY).await;
        assert_eq!(trips.patience(MS), MS);
    }

    #[tokio::test(start_paused = true)]
    async fn the_distance_follows_lasting_changes_and_no_few_slow_answers() {
        let trips = RoundTrips::new(Profile::Lan.into());
        let after = |peer, ms: &[u32]| {
            ms.iter().for_each(|ms| trips.note(NodeId(peer), *ms * MS));
            trips.longest().as_millis()
        };
        assert_eq!(after(1, &[2, 900, 900, 2, 900, 900]), 2);
        assert_eq!(after(1, &[400, 400]), 400);
        assert_eq!(after(2, &[1]), 400);
        tokio::time::advance(MEMORY).await;
        assert_eq!(after(2, &[1]), 1);
        assert_eq!(after(2, &[9000; SAMPLES]), ROUND_TRIP_MAX.as_millis());
    }
}
