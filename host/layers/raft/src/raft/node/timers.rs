//! Sends the heartbeats of a leader, and starts an election when a voter's leader is silent or has
//! crashed.
//!
//! openraft decides who may win: a voter stores its vote before it answers, votes only grow, and a
//! winner has the votes of a majority whose logs are not ahead of its own. Its timers never run.
//! These rules are ours:
//!
//! - A voter stands when its [`lease`](crate::raft::lease) and a random time have passed.
//! - It stands at once if the leader's port is closed, or if it cannot call the leader for long.
//! - After a vote, it gives slow disks time for that election.
//! - It begins a new term only after a [pre-vote](super::pre_vote).
//! - A leader that hears no majority pauses its heartbeats.
//! - A leader whose successor does not take over steps down, and stands like any voter. If its
//!   entries did not commit, it lets the others stand first.
//!
//! They only decide when an election begins. Raft is safe with elections at any time, and no read
//! relies on a lease. So a wrong rule or clock can cost a pause, but no entry and no stale read.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};
use tokio_stream::wrappers::ReceiverStream;

use super::pre_vote::{Outcome, PreVote};
use crate::faults::{Repair, lacks};
use crate::raft::Raft;
use crate::raft::config::Timing;
use crate::raft::contact::MajorityContact;
use crate::raft::lease::{Lease, NOBODY, Standing, adopt_vote};
use crate::raft::network::{Network, Peers};
use crate::raft::probe;
use crate::raft::read_index::is_majority;
use crate::types::{LeaderId, TypeConfig, Vote};

/// The time that a voter has for its pre-vote after a crash, beside the round trips.
const TURN: Duration = Duration::from_millis(5);
/// The number of pre-votes after a crash. Then the timer takes over.
const QUICK_ATTEMPTS_MAX: u32 = 7;
/// The number of pre-votes that may wait for answers. A dead voter never answers, so the next
/// pre-vote does not wait for the last one.
const PRE_VOTES_MAX: usize = 64;

/// The part of a frontend in finding out whether the leader is alive.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Duty {
    /// It leads other members and sends them heartbeats.
    Call,
    /// It is a voter, and stands for election when its leader is silent.
    Listen,
    /// It is the only voter, and elects itself.
    Found,
    /// It leads nobody else, or it has no vote.
    Nothing,
}

impl Duty {
    fn of(server: &RaftServerMetrics<TypeConfig>) -> Self {
        let own = server.id;
        if server.state.is_leader() {
            let leads_others = server.membership_config.nodes().any(|(node, _)| *node != own);
            return if leads_others { Self::Call } else { Self::Nothing };
        }
        if server.membership_config.voter_ids().eq([own]) {
            return Self::Found;
        }
        // A voter whose removal is not committed yet can still be needed as the leader.
        let memberships = [&server.membership_config, &server.committed_membership_config];
        let votes = memberships.iter().any(|one| one.voter_ids().any(|voter| voter == own));
        if votes { Self::Listen } else { Self::Nothing }
    }
}

pub(super) struct Timers {
    pub raft: Raft,
    pub lease: Arc<Lease>,
    pub peers: Arc<Peers>,
    pub network: Network,
    pub majority: MajorityContact,
    /// True while this frontend may stand for election.
    pub is_eligible: watch::Receiver<bool>,
}

impl Timers {
    /// Returns when consensus stops.
    pub async fn run(self) {
        let mut server = self.raft.server_metrics();
        loop {
            let (duty, leader) = {
                let server = server.borrow_and_update();
                (Duty::of(&server), server.current_leader.map(|_| server.vote))
            };
            self.lease.note_term(leader.map_or(0, |vote| vote.leader_id.term));
            if leader.is_some_and(|vote| vote.leader_id.node_id != *self.raft.node_id()) {
                self.lease.successors.note_other_leader();
            }
            let changed = async {
                loop {
                    server.changed().await.ok()?;
                    let now = server.borrow_watched();
                    if (Duty::of(&now), now.current_leader.map(|_| now.vote)) != (duty, leader) {
                        return Some(());
                    }
                }
            };
            let ended = tokio::select! {
                biased;
                changed = changed => changed,
                ended = self.perform(duty) => ended,
            };
            if ended.is_none() {
                return;
            }
        }
    }

    /// Returns only when consensus stops.
    async fn perform(&self, duty: Duty) -> Option<()> {
        match duty {
            Duty::Call => tokio::select! {
                biased;
                ended = self.call() => ended,
                ended = self.end_failed_handover() => ended,
            },
            Duty::Listen => {
                let (stand, standing) = mpsc::channel(1);
                tokio::select! {
                    biased;
                    ended = self.stand_after_crashes(&stand) => ended,
                    ended = self.stand_after_silences(&stand) => ended,
                    ended = self.hold_elections(standing) => ended,
                }
            }
            Duty::Found => loop {
                self.eligible().await?;
                self.raft.trigger().elect(false).await.ok()?;
                // Only its disk delays this election, and another one would not be faster.
                sleep(Timing::SYNC_TIME_MAX * 10 + self.lease.paces.transfer_time()).await;
            },
            Duty::Nothing => std::future::pending().await,
        }
    }

    async fn call(&self) -> Option<()> {
        // openraft does nothing else while a new leader stores its vote. That is no silence.
        Standing::read(&self.raft).await.ok()?;
        let (interval, mut known) = (self.timing().heartbeat(), None);
        loop {
            self.majority.look(&self.raft);
            self.raft.trigger().heartbeat().await.ok()?;
            sleep(interval).await;
            let (acked, is_alone) = {
                let metrics = self.raft.metrics();
                let metrics = metrics.borrow_watched();
                (metrics.last_quorum_acked, metrics.membership_config.voter_ids().eq([metrics.id]))
            };
            let is_answered = std::mem::replace(&mut known, acked) != acked || is_alone;
            let has_receipts = !is_answered && self.has_receipts_of_majority();
            if has_receipts {
                self.majority.hear(Instant::now(), 0);
            }
            self.lease.note_interval(is_answered || has_receipts);
        }
    }

    /// Steps down if this frontend still leads long after it has handed over. It then logs nothing
    /// and sends no heartbeats, and it may be the only voter that can call a majority.
    async fn end_failed_handover(&self) -> Option<()> {
        let vote = Standing::read(&self.raft).await.ok()?.vote;
        let term = vote.leader_id.term;
        self.lease.until_handed_over(term).await;

        // The other voters stand first: after one lease and their random timeout.
        sleep(2 * self.timing().lease()).await;

        // Slow disks only excuse a successor that still answers.
        let latest = Instant::now() + self.lease.paces.transfer_time();
        while Instant::now() < latest && self.does_successor_answer() {
            sleep(self.timing().heartbeat()).await;
        }
        if !lacks(Repair::FailedHandoverEnds) {
            crate::logging::warn!("stepping down: no other voter has taken over the leadership");
            adopt_vote(&self.raft, vote, LeaderId { term, node_id: NOBODY }).await.ok()?;
        }
        std::future::pending().await
    }

    fn does_successor_answer(&self) -> bool {
        let limit = self.timing().lease() + probe::INTERVAL;
        let successor = self.lease.successors.latest();
        successor.is_some_and(|voter| self.lease.paces.has_reported_within(voter, limit))
    }

    fn has_receipts_of_majority(&self) -> bool {
        let membership = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let heard = membership.voter_ids().filter(|voter| {
            voter == self.raft.node_id()
                || self.peers.member(*voter).is_ok_and(|it| it.flow.is_moving())
        });
        is_majority(&heard.collect(), membership.membership().get_joint_config())
    }

    async fn stand_after_silences(&self, stand: &mpsc::Sender<Vote>) -> Option<()> {
        loop {
            let standing = self.until_silent().await?;
            stand.send(standing.vote).await.ok()?;
            sleep(self.timing().election_timeout()).await;
        }
    }

    /// All voters learn of a crash at the same time, so they take turns. A pre-vote is repeated,
    /// because the others may not have had their own evidence yet.
    async fn stand_after_crashes(&self, stand: &mpsc::Sender<Vote>) -> Option<()> {
        let mut crashes = self.lease.crashes();
        loop {
            crashes.changed().await.ok()?;
            let turn = TURN + 2 * self.lease.round_trips.longest();
            sleep(turn * self.voters_before()).await;
            for attempt in 1..=QUICK_ATTEMPTS_MAX {
                let standing = Standing::read(&self.raft).await.ok()?;
                if !self.lease.has_crashed(&standing.vote) || !*self.is_eligible.borrow() {
                    break;
                }
                stand.send(standing.vote).await.ok()?;
                sleep(turn * attempt).await;
            }
        }
    }

    /// Returns the number of voters whose turn comes first. Of two candidates in one term, the one
    /// with the higher id wins, so that one begins.
    fn voters_before(&self) -> u32 {
        let server = self.raft.server_metrics();
        let server = server.borrow_watched();
        let voters = server.membership_config.voter_ids();
        voters.map(|id| u32::from(id > server.id && Some(id) != server.current_leader)).sum()
    }

    /// Waits until this frontend may stand for election, and has heard no leader and given no vote
    /// for an election timeout.
    async fn until_silent(&self) -> Option<Standing> {
        loop {
            self.eligible().await?;
            let standing = Standing::read(&self.raft).await.ok()?;
            let timing = self.timing();
            let lease = self.lease.quiet_time(&standing.vote);
            sleep((lease + timing.election_timeout()).saturating_sub(standing.age)).await;
            let now = Standing::read(&self.raft).await.ok()?;
            // The distance may have grown meanwhile.
            let is_overdue = !self.lease.holds(&now)
                && now.age >= self.lease.quiet_time(&now.vote) + timing.shortest();
            let is_overdue = is_overdue || self.lease.is_neglected();
            if is_overdue && now.vote == standing.vote && *self.is_eligible.borrow() {
                return Some(now);
            }
            // Entries that are arriving extend the lease, but do not renew the vote.
            if self.lease.paces.inflow.is_moving() {
                sleep(timing.election_timeout()).await;
            }
        }
    }

    async fn eligible(&self) -> Option<()> {
        self.is_eligible.clone().wait_for(|is_eligible| *is_eligible).await.ok().map(drop)
    }

    /// Runs a pre-vote for each vote with which this frontend stands, and then the election.
    async fn hold_elections(&self, standing: mpsc::Receiver<Vote>) -> Option<()> {
        let pre_votes = ReceiverStream::new(standing).map(|own_vote| async move {
            let began = Instant::now();
            let pre_vote = PreVote { raft: &self.raft, network: &self.network, own_vote };
            Some((own_vote, began, pre_vote.run().await?))
        });
        let mut outcomes = std::pin::pin!(pre_votes.buffer_unordered(PRE_VOTES_MAX));
        loop {
            let (own_vote, began, outcome) = outcomes.next().await??;
            let now = Standing::read(&self.raft).await.ok()?;
            if now.vote != own_vote {
                continue;
            }

            // A leader that has been heard meanwhile stays, unless it cannot be called.
            let is_heard = own_vote.committed && now.age < began.elapsed();
            let is_useless = self.lease.is_neglected() && !lacks(Repair::LastingPreVotes);
            let has_leader = is_heard && !is_useless && !self.lease.has_crashed(&own_vote);
            match outcome {
                Outcome::Granted if !has_leader && *self.is_eligible.borrow() => {
                    self.raft.trigger().elect(false).await.ok()?;
                }
                Outcome::Outdated(later) => adopt_vote(&self.raft, own_vote, later).await.ok()?,
                Outcome::Granted | Outcome::Refused => {}
            }
        }
    }

    fn timing(&self) -> Timing {
        self.lease.timing()
    }
}
