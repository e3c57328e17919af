//! The lease of a leader: the time in which no other candidate gets a vote.
//!
//! openraft fixes its timers at the start, and uses them as the time limits of its calls too. So it
//! gets long ones, which allow any distance, and this layer keeps the lease and the election timer
//! itself, by the measured round trips and fsyncs. No lease is needed for safety: a majority
//! confirms each read and each entry.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use openraft::Instant as _;
use openraft::raft::VoteRequest;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::Raft;
use super::config::{SILENT_TIME, Timing, WRITING_TIME};
use super::pace::Paces;
use super::probe::Petitioners;
use super::read_index::read_state;
use super::round_trips::RoundTrips;
use super::service::stopped;
use super::successors::Successors;
use crate::faults::{Defect, Repair, has_defect, lacks};
use crate::types::{LeaderId, LogId, NodeId, Vote};

/// The time without replies of a majority in which a leader sends no heartbeats, in leases. A
/// leader that hears nothing would keep the followers that hear it from electing another. The
/// silence begins late enough for a round trip that has just grown, and lasts for an election.
const SILENT_LEASES: std::ops::Range<u32> = 2..5;
/// Time between two streams of such a leader. A follower at any distance stands for election in it.
const HOLD_BACK_TIME: Duration = Duration::from_secs(3);
/// The candidate that a leader votes for to step down. That vote is the last one of its term.
pub(super) const NOBODY: NodeId = NodeId(u64::MAX);

/// The facts by which this frontend judges a lease.
pub(super) struct Lease {
    pub round_trips: Arc<RoundTrips>,
    pub paces: Arc<Paces>,
    /// The candidate of the vote that the log had at the start. That election is long over.
    loaded: Option<LeaderId>,
    /// While this frontend leads: the heartbeat intervals since the last reply of a majority. A
    /// pause of this process adds none.
    unanswered: AtomicU32,
    /// While this frontend leads: its term.
    term: AtomicU64,
    /// The latest term whose leader is known to have handed over.
    handed_over: watch::Sender<u64>,
    /// The latest term in which this frontend has handed over because its entries did not commit.
    stuck_term: AtomicU64,
    /// The term of the last leader that has chosen this frontend as its successor, and the last
    /// entry of that leader.
    succession: Mutex<Option<(u64, Option<LogId>)>>,
    /// The latest term for which this frontend has granted a pre-vote.
    promised: AtomicU64,
    /// True if this follower's calls to its leader have failed for long.
    is_neglected: AtomicBool,
    /// The last leader that this follower could not call, and the time of its last heartbeat.
    uncalled: Mutex<Option<(NodeId, Instant)>>,
    pub successors: Successors,
    pub petitioners: Petitioners,
    /// Wakes the task that looks whether the leader's port is closed.
    pub stream_ended: Notify,
    /// The term of a leader whose stream has ended, and whose port was closed then.
    crashed: watch::Sender<Option<u64>>,
}

/// The vote of this frontend.
pub(super) struct Standing {
    pub vote: Vote,
    pub leads: bool,
    /// The time since it was cast, or since the last message of its leader.
    pub age: Duration,
}

impl Standing {
    pub async fn read(raft: &Raft) -> Result<Self, Status> {
        read_state(raft, |state| Self {
            vote: *state.vote_ref(),
            leads: state.server_state.is_leader(),
            age: state.vote_last_modified().map_or(Duration::MAX, |at| at.elapsed()),
        })
        .await
    }
}

/// Replaces the vote `own` of this frontend by a later one, as a refusal with that vote would. A
/// leader steps down. Nobody is told, so no candidate can count the vote.
pub(super) async fn adopt_vote(raft: &Raft, own: Vote, later: LeaderId) -> Result<(), Status> {
    assert!(later > own.leader_id, "votes only grow");

    // No entry here is as new as that vote, so this log id passes the comparison of the logs.
    let last_log_id = Some(LogId { leader_id: later, index: 0 });
    let vote = Vote { leader_id: later, committed: false };
    let request = VoteRequest { vote, last_log_id, leadership_transfer_from: Some(own) };
    raft.vote(request).await.map(drop).map_err(stopped)
}

impl Lease {
    pub fn new(round_trips: Arc<RoundTrips>, paces: Arc<Paces>) -> Self {
        let (unanswered, term, is_neglected) = Default::default();
        Self {
            round_trips,
            loaded: paces.log.positions().vote.map(|vote| vote.leader_id),
            paces,
            unanswered,
            term,
            handed_over: watch::Sender::new(0),
            stuck_term: AtomicU64::new(0),
            succession: Mutex::default(),
            promised: AtomicU64::new(0),
            is_neglected,
            uncalled: Mutex::default(),
            successors: Successors::default(),
            petitioners: Petitioners::default(),
            stream_ended: Notify::new(),
            crashed: watch::Sender::new(None),
        }
    }

    /// Returns the election timing for the present distance and disk.
    pub fn timing(&self) -> Timing {
        self.round_trips.timing(self.paces.log.speed().usual)
    }

    /// Returns the time without a leader that has a majority after which this frontend is not
    /// ready.
    pub fn contact_limit(&self) -> Duration {
        let timing = self.timing();
        timing.contact_limit().max(2 * timing.lease() + self.paces.election_time())
    }

    /// Returns whether this frontend has voted in an election that slow disks may still delay.
    pub fn is_electing(&self, standing: &Standing) -> bool {
        !standing.vote.committed && standing.age < self.quiet_time(&standing.vote)
    }

    /// Returns the time after a vote, or after its leader's last message, before which the random
    /// timeout does not begin.
    pub fn quiet_time(&self, vote: &Vote) -> Duration {
        match vote.committed {
            true if self.awaits_successor(vote.leader_id.term) => {
                self.timing().lease() + self.paces.election_time()
            }
            true => self.timing().lease(),
            false if Some(vote.leader_id) == self.loaded => Duration::ZERO,
            false if vote.leader_id.node_id == NOBODY => self.rest_after(vote.leader_id.term),
            false => self.paces.election_time(),
        }
    }

    /// Returns the time for which this frontend does not stand after the leader of a term has
    /// stepped down. A leader whose entries did not commit has the longest log, and its small
    /// messages arrive. So it would win before the others, and then be stuck again.
    fn rest_after(&self, term: u64) -> Duration {
        let was_stuck = self.stuck_term.load(Ordering::Relaxed) == term;
        if was_stuck { self.chance_of_others() } else { Duration::ZERO }
    }

    /// Returns the time in which each other voter stands at least once.
    fn chance_of_others(&self) -> Duration {
        2 * self.timing().own_election()
    }

    /// Notes that this frontend hands over because its entries of a term do not commit.
    pub fn note_stuck(&self, term: u64) {
        self.stuck_term.store(term, Ordering::Relaxed);
    }

    /// Returns whether the successor of a term's leader may be holding its election. A successor
    /// that lacks entries of that leader holds none, so it must not wait for itself.
    fn awaits_successor(&self, term: u64) -> bool {
        let chosen = self.succession.lock().filter(|(chosen_in, _)| *chosen_in == term);
        let lacks_entries = chosen.is_some_and(|(_, last)| self.paces.log.positions().last < last);
        self.is_handed_over(term) && !lacks_entries
    }

    /// Notes that the leader with this vote and last entry has chosen this frontend to succeed it.
    pub fn note_succession(&self, leader: &Vote, last: Option<LogId>) {
        *self.succession.lock() = Some((leader.leader_id.term, last));
    }

    /// Notes this frontend's own evidence that the leader of a term has crashed.
    pub fn note_crash(&self, term: u64) {
        self.crashed.send_replace(Some(term));
    }

    /// Notes a heartbeat, which refutes that evidence.
    pub fn note_heartbeat(&self, leader: NodeId) {
        self.crashed.send_if_modified(|crashed| crashed.take().is_some());
        if self.is_neglected() {
            *self.uncalled.lock() = Some((leader, Instant::now()));
        }
    }

    pub fn crashes(&self) -> watch::Receiver<Option<u64>> {
        self.crashed.subscribe()
    }

    /// Returns whether the leader with this vote seems to have crashed.
    pub fn has_crashed(&self, vote: &Vote) -> bool {
        vote.committed && *self.crashed.borrow() == Some(vote.leader_id.term)
    }

    /// Notes whether this follower has been unable to call its leader for long. It then acts as if
    /// it heard no heartbeats, because the leader cannot know of voters that it does not reach.
    pub fn note_neglect(&self, is_neglected: bool) {
        // Followers would also leave a leader that hears nothing, and so hide that defect.
        let is_off = lacks(Repair::UncalledLeaderYields) || has_defect(Defect::NoQuorumProbe);
        self.is_neglected.store(is_neglected && !is_off, Ordering::Relaxed);
    }

    /// Returns whether a candidate has just been a leader that this follower could not call. Its
    /// own calls work and its log is the longest, so it would win each election. It gets no
    /// pre-vote until the other voters have had their chance.
    pub fn shuns(&self, candidate: NodeId) -> bool {
        let chance = self.chance_of_others();
        self.uncalled
            .lock()
            .is_some_and(|(leader, at)| leader == candidate && at.elapsed() < chance)
    }

    pub fn is_neglected(&self) -> bool {
        self.is_neglected.load(Ordering::Relaxed)
    }

    /// Notes a new leader, or the end of one.
    pub fn note_term(&self, term: u64) {
        self.term.store(term, Ordering::Relaxed);
        self.note_interval(true);
    }

    /// Returns the term of the known leader, or 0.
    pub fn term(&self) -> u64 {
        self.term.load(Ordering::Relaxed)
    }

    /// Notes a heartbeat interval of this leader, and whether a majority has replied in it.
    pub fn note_interval(&self, is_answered: bool) {
        let next = self.unanswered.load(Ordering::Relaxed).saturating_add(1);
        self.unanswered.store(if is_answered { 0 } else { next }, Ordering::Relaxed);
    }

    /// Returns the number of whole leases in which no majority has replied to this leader.
    fn leases_unanswered(&self) -> u32 {
        let intervals = self.unanswered.load(Ordering::Relaxed);
        if intervals == 0 {
            return 0;
        }
        let timing = self.timing();
        let leases = (timing.heartbeat() * intervals).as_millis() / timing.lease().as_millis();
        u32::try_from(leases).unwrap_or(u32::MAX)
    }

    /// Waits before a new stream of entries while this leader hears no majority: entries that are
    /// sent again would count as heartbeats. The wait ends, because the only voter that could be
    /// elected may lack these entries.
    pub async fn hold_back_entries(&self) {
        let began = Instant::now();
        // A leader that hands over sends no heartbeats, and so gets no replies.
        let stays = || !self.is_handed_over(self.term());
        while self.is_deaf() && stays() && began.elapsed() < HOLD_BACK_TIME {
            sleep(self.round_trips.heartbeat()).await;
        }
    }

    fn is_deaf(&self) -> bool {
        self.leases_unanswered() >= SILENT_LEASES.start && !has_defect(Defect::NoQuorumProbe)
    }

    /// Returns whether this leader must send no heartbeat now.
    pub fn is_silent(&self) -> bool {
        let unanswered = self.round_trips.heartbeat() * self.unanswered.load(Ordering::Relaxed);
        let is_turn =
            |time: Duration| (time.as_millis() / SILENT_TIME.as_millis()).is_multiple_of(2);
        let is_long_silence = unanswered.checked_sub(WRITING_TIME).is_some_and(is_turn);
        (is_long_silence || SILENT_LEASES.contains(&self.leases_unanswered()))
            && !has_defect(Defect::NoQuorumProbe)
    }

    /// Returns whether this frontend, or the leader that it follows, has a lease.
    pub fn holds(&self, standing: &Standing) -> bool {
        if standing.leads {
            return self.leases_unanswered() == 0;
        }
        // Heartbeats may wait in the queue of a link, behind the entries that are arriving.
        let is_fresh = standing.age < self.timing().lease() || self.paces.inflow.is_moving();
        standing.vote.committed
            && is_fresh
            && !self.is_neglected()
            && !self.has_crashed(&standing.vote)
    }

    /// Notes a granted pre-vote. Its candidate gets the vote even if a heartbeat renews the lease
    /// meanwhile: the new term deposes the leader anyway, and a refusal would cost another
    /// election.
    pub fn note_promise(&self, term: u64) {
        self.promised.store(term, Ordering::Relaxed);
    }

    pub fn has_promised(&self, term: u64) -> bool {
        self.promised.load(Ordering::Relaxed) == term
    }

    /// Notes that the leader with this vote hands over.
    pub fn note_handover(&self, leader: &Vote) {
        self.handed_over.send_modify(|latest| *latest = leader.leader_id.term.max(*latest));
    }

    /// Waits until the leader of a term hands over.
    pub async fn until_handed_over(&self, term: u64) {
        // The wait cannot fail, because the sender lives in `self`.
        let _ = self.handed_over.subscribe().wait_for(|latest| *latest == term).await;
    }

    /// Returns whether the leader of a term has handed over.
    pub fn is_handed_over(&self, term: u64) -> bool {
        *self.handed_over.borrow() == term
    }
}
