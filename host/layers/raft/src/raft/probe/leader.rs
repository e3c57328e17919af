//! The probes of the leader. It hands over when it is of no use to a majority.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, sleep_until};

use super::{Answer, Cause, INTERVAL, Probes, Service, TIMEOUT};
use crate::faults::{Repair, lacks};
use crate::raft::read_index::is_majority;
use crate::types::{LogId, NodeId};

/// Least time in which an entry must commit, if no voter gets further meanwhile.
const COMMIT_TIME_MIN: Duration = Duration::from_secs(2);
/// The same in leases.
const COMMIT_LEASES: u32 = 4;
/// The round trips that come on top. TCP needs them for the largest entry after an idle time.
const COMMIT_ROUND_TRIPS: u32 = 8;
/// The leases without service after which a voter counts against the leader.
const PATIENCE_LEASES: u32 = 2;
/// The round trips that come on top: those of a new connection and of a call.
const PATIENCE_ROUND_TRIPS: u32 = 4;

/// The replication of the log at one moment.
#[derive(PartialEq, Eq)]
struct Progress {
    committed: Option<LogId>,
    /// The last entry that each other voter has. The leader's own log grows with each new command.
    matched: Vec<Option<LogId>>,
    last_receipt: Option<Instant>,
}

/// The last answer of a voter.
struct Opinion {
    at: Instant,
    /// True if this leader has not served the voter for long.
    complains: bool,
    /// The number of other voters that ask it for pre-votes.
    petitioners: u64,
}

type Answers = BTreeMap<NodeId, Opinion>;

impl Probes {
    /// Probes the other voters while this frontend leads in a term. Never returns.
    pub(super) async fn lead(&self, term: u64) {
        let (mut under_way, mut next) = (FuturesUnordered::new(), Instant::now());
        let (mut waiting, mut answers) = (None, Answers::new());
        let began = Instant::now();
        self.findings.lock().starved = None;
        self.findings.lock().stalls_early = false;
        self.findings.lock().voter_lsns.clear();
        loop {
            tokio::select! {
                biased;
                Some((voter, answer)) = under_way.next() => {
                    self.note_applied(voter, Option::as_ref(&answer));
                    if let Some(answer) = answer {
                        let (at, petitioners) = (Instant::now(), answer.reply.petitioners);
                        let complains = self.complains(voter, term, answer);
                        answers.insert(voter, Opinion { at, complains, petitioners });
                    }
                    answers.retain(|_, opinion| opinion.at.elapsed() < TIMEOUT);
                    self.hand_over(term, &answers).await;
                }
                () = sleep_until(next) => {
                    next = Instant::now() + INTERVAL;
                    let commits = self.commits(&mut waiting);
                    // The first entry is small. The next leader may come before a large one fails.
                    let is_doubtful = waiting.is_some() && began.elapsed() < COMMIT_TIME_MIN;
                    let stalls_early = waiting.as_ref().is_some_and(|(since, _)| {
                        *since < began + COMMIT_TIME_MIN && since.elapsed() >= INTERVAL / 2
                    });
                    self.findings.lock().stalls_early = stalls_early;
                    let is_unproven = is_doubtful || stalls_early || self.is_unproven(term);
                    let service = Service::of(is_unproven);
                    self.findings.lock().note(commits.map(|()| service));
                    let others = self.other_voters().into_iter();
                    under_way.extend(others.map(|(voter, address)| self.ask(voter, address)));
                }
            }
        }
    }

    fn note_applied(&self, voter: NodeId, answer: Option<&Answer>) {
        let voter_lsns = &mut self.findings.lock().voter_lsns;
        match answer {
            Some(answer) => voter_lsns.insert(voter, answer.reply.applied_lsn),
            None => voter_lsns.remove(&voter),
        };
    }

    /// Returns whether a voter has applied more entries than this leader.
    pub(in crate::raft) fn is_ahead(&self, voter: NodeId) -> bool {
        let theirs = self.findings.lock().voter_lsns.get(&voter).copied();
        theirs > Some(self.applied_lsn())
    }

    /// Returns whether no entry of this term is committed yet.
    pub(super) fn is_unproven(&self, term: u64) -> bool {
        let committed = self.raft.metrics().borrow_watched().local_committed;
        committed.is_none_or(|last| last.leader_id.term < term)
    }

    fn other_voters(&self) -> Vec<(NodeId, String)> {
        let server = self.raft.server_metrics();
        let membership = server.borrow_watched().membership_config.clone();
        let others = membership.voter_ids().filter(|voter| *voter != self.own);
        let address = |voter| Some((voter, membership.get_node(&voter)?.address.clone()));
        others.filter_map(address).collect()
    }

    async fn ask(&self, voter: NodeId, address: String) -> (NodeId, Option<Answer>) {
        let Ok(remote) = self.peers.get(voter, &address) else { return (voter, None) };
        (voter, self.probe(voter, (&remote, remote.control_probes.clone()), 0).await.ok())
    }

    /// Takes in the answer of a voter. Returns whether this leader has not served it for long.
    fn complains(&self, voter: NodeId, term: u64, answer: Answer) -> bool {
        self.clock.note(voter, answer.at(), answer.reply.clock_us);
        let trips = &self.lease.round_trips;
        let patience = INTERVAL
            + PATIENCE_LEASES * self.lease.timing().lease()
            + PATIENCE_ROUND_TRIPS * trips.longest().max(answer.took);
        answer.reply.term == term && Duration::from_millis(answer.reply.unserved_ms) >= patience
    }

    /// Checks that the entries of this leader commit. `waiting` has the time since which one waits,
    /// and the progress up to then.
    fn commits(&self, waiting: &mut Option<(Instant, Progress)>) -> Result<(), Cause> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let matched = |voter| *metrics.replication.as_ref()?.get(&voter)?;
        let others = || metrics.membership_config.voter_ids().filter(|voter| *voter != self.own);
        let progress = Progress {
            committed: metrics.local_committed,
            matched: others().map(matched).collect(),
            last_receipt: others().filter_map(|it| self.peers.member(it).ok()?.flow.last()).max(),
        };
        let is_open = metrics.last_log_index > metrics.local_committed.map(|last| last.index);
        let since = waiting.take().filter(|(_, before)| *before == progress).map(|(at, _)| at);
        *waiting = is_open.then(|| (since.unwrap_or_else(Instant::now), progress));
        let trips = &self.lease.round_trips;
        let limit = COMMIT_TIME_MIN.max(COMMIT_LEASES * self.lease.timing().lease())
            + self.lease.paces.entry_time()
            + COMMIT_ROUND_TRIPS * trips.longest();
        match waiting {
            Some((since, _)) if since.elapsed() >= limit && !lacks(Repair::StuckLeaderYields) => {
                Err(Cause::DoesNotCommit)
            }
            _ => Ok(()),
        }
    }

    /// Hands over if this leader serves no majority, and another voter might. If the successor
    /// cannot take over, the voters elect a leader, because this one sends no more heartbeats.
    async fn hand_over(&self, term: u64, answers: &Answers) {
        let voters = |complains| answers.iter().filter(move |(_, it)| it.complains == complains);
        let complaining: BTreeSet<_> = voters(true).map(|(voter, _)| *voter).collect();
        if complaining.is_empty() || self.lease.is_handed_over(term) {
            return;
        }
        let metrics = self.raft.metrics().borrow_watched().clone();
        let is_stuck = self.findings.lock().cause == Some(Cause::DoesNotCommit);
        // The next leader would have to begin the snapshot that a voter waits for anew.
        let is_excused = if is_stuck {
            self.snapshots.0.is_sending()
        } else {
            // The answers to the voters' calls may wait behind entries on a slow link.
            let is_receiving = |voter| self.peers.member(voter).is_ok_and(|it| it.flow.is_moving());
            lacks(Repair::UncalledLeaderYields) || complaining.iter().copied().any(is_receiving)
        };
        let sets = metrics.membership_config.membership().get_joint_config();
        let served: BTreeSet<_> =
            voters(false).map(|(voter, _)| *voter).chain([self.own]).collect();
        // A leader that serves nobody loses nothing, and others may reach voters that it cannot.
        let others = answers.keys().copied().chain(is_stuck.then_some(self.own)).collect();
        if is_excused || is_majority(&served, sets) {
            return;
        }

        let successor = if is_majority(&others, sets) {
            let matched = |voter: &&NodeId| metrics.replication.as_ref()?.get(voter).copied();
            complaining.iter().max_by_key(matched)
        } else {
            // The voters that this leader does not reach may call one that it serves.
            let voter_count = metrics.membership_config.voter_ids().count() as u64;
            let is_better = |(voter, opinion): &(&NodeId, &Opinion)| {
                2 * (served.len() as u64 + opinion.petitioners.min(voter_count)) > voter_count
                    && !self.lease.successors.has_failed(**voter)
            };
            let best = voters(false).filter(is_better).max_by_key(|(_, it)| it.petitioners);
            best.map(|(voter, _)| voter)
        };
        let Some(to) = successor else { return };
        let why = match is_stuck {
            true => "the entries of this frontend do not commit. Check its network and the MTU",
            false => "a majority cannot call this frontend. Check that its edit_log_port is open",
        };
        crate::logging::warn!(%to, "transferring leadership: {why}");
        if is_stuck {
            self.lease.note_stuck(term);
        }
        self.lease.note_handover(&metrics.vote);
        self.raft.trigger().transfer_leader(*to).await.ok();
    }
}
