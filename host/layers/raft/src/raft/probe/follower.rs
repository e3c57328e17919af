//! The probes of a frontend that does not lead.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, sleep_until};

use super::{Cause, INTERVAL, Probes, Service, describe};
use crate::raft::leadership::Leader;

/// Time without service after which the log of the program warns. An election is over by then.
const WARN_AFTER: Duration = Duration::from_secs(2);
/// Time between two such warnings.
const WARN_INTERVAL: Duration = Duration::from_secs(10);

/// The arrival of the log at one moment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Progress {
    applied_lsn: u64,
    snapshot_bytes: u64,
    last_receipt: Option<Instant>,
}

impl Probes {
    /// Probes a leader. Never returns.
    pub(super) async fn follow(&self, leader: &Leader) {
        let (mut under_way, mut next) = (FuturesUnordered::new(), Instant::now());
        let mut warned: Option<Instant> = None;
        loop {
            tokio::select! {
                biased;
                Some(result) = under_way.next() => self.findings.lock().note(result),
                () = sleep_until(next) => {
                    let votes = self.leadership.borrow().voters.contains(&self.own);
                    next = Instant::now() + if votes { INTERVAL } else { 2 * INTERVAL };
                    under_way.push(self.try_leader(leader));
                    self.warn(leader, &mut warned);
                    self.lease.note_neglect(self.is_neglected());
                }
            }
        }
    }

    async fn try_leader(&self, leader: &Leader) -> Result<Service, Cause> {
        let remote = self.peers.get(leader.id, &leader.address).map_err(Cause::Unreachable)?;
        // Receipts show that the connection works, and a probe would wait behind their messages.
        let is_busy = remote.flow.is_moving();
        let padding_bytes = if is_busy { 0 } else { self.unanswered.padding_bytes() };
        let client = if is_busy { &remote.control_probes } else { &remote.bulk_probes };
        let line = (&*remote, client.clone());
        let answer = self.probe(leader.id, line, padding_bytes).await?;
        self.lease.round_trips.keep_only(leader.id);
        self.unanswered.answered(padding_bytes);
        let reply = &answer.reply;
        if !reply.leads {
            return Err(Cause::Unreachable("it does not lead any more".to_owned()));
        }
        if let Some(agreed_us) = reply.agreed_us {
            self.clock.set_at(agreed_us, answer.at());
        }
        let progress = self.progress();
        let mut findings = self.findings.lock();
        let since = findings.starved.filter(|(_, before)| *before == progress);
        findings.leader_lsn = reply.applied_lsn;
        let is_behind = progress.applied_lsn < reply.applied_lsn;
        findings.starved = is_behind.then(|| since.unwrap_or_else(|| (Instant::now(), progress)));
        if reply.is_stuck { Err(Cause::DoesNotCommit) } else { Ok(Service::of(reply.is_unproven)) }
    }

    /// Returns whether the leader has had time to hand over, and still cannot be called.
    fn is_neglected(&self) -> bool {
        let (lease, findings) = (self.lease.timing().lease(), self.findings.lock());
        let unserved = findings.served.max(findings.following).elapsed();
        matches!(findings.cause, Some(Cause::Unreachable(_)))
            && unserved >= WARN_AFTER + 2 * lease
            && !self.lease.paces.inflow.is_moving()
    }

    fn warn(&self, leader: &Leader, warned: &mut Option<Instant>) {
        let findings = self.findings.lock();
        let unserved = findings.served.max(findings.following).elapsed();
        if unserved < WARN_AFTER || findings.cause.is_none() {
            if warned.take().is_some() {
                crate::logging::info!(
                    leader = leader.address,
                    "the leader serves this frontend again"
                );
            }
        } else if warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL) {
            let problem = describe(findings.cause.as_ref(), unserved);
            crate::logging::warn!(leader = leader.address, "{problem}");
            *warned = Some(Instant::now());
        }
    }

    pub(super) fn applied_lsn(&self) -> u64 {
        self.applying.applied.borrow().map_or(0, |last| last.index)
    }

    fn progress(&self) -> Progress {
        Progress {
            applied_lsn: self.applied_lsn(),
            snapshot_bytes: self.snapshots.1.bytes(),
            last_receipt: self.lease.paces.inflow.last(),
        }
    }

    /// Like [`starved`](Self::starved), but only while the entries are not in the log either. A
    /// slow application is no fault of the leader.
    pub(super) fn unfed(&self) -> Duration {
        let logged = self.raft.metrics().borrow_watched().last_log_index.unwrap_or(0);
        let is_missing = logged < self.findings.lock().leader_lsn;
        if is_missing { self.starved() } else { Duration::ZERO }
    }

    /// Returns the time for which this frontend has lacked entries and got none. A frontend that
    /// cannot apply entries says so itself.
    pub(super) fn starved(&self) -> Duration {
        let starved = self.findings.lock().starved;
        let stands_still = |(_, progress): &(Instant, Progress)| {
            *progress == self.progress() && self.applying.stall.borrow().is_none()
        };
        starved.filter(stands_still).map_or(Duration::ZERO, |(since, _)| since.elapsed())
    }
}
