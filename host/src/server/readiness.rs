//! Decides whether clients should use this frontend. Probes, metrics and systemd all ask here.
//!
//! Some faults make a frontend only worse than the others: it lags in time, or does not see a
//! folder. They count only while a majority of the voters is healthy. If all frontends have such a
//! fault, all stay ready, because clients have no better choice.
//!
//! The same reasons end streams and waiting requests, through [`Outage`](crate::cluster::Outage),
//! once they have lasted longer than an election. Two reasons end none, because the frontend still
//! serves: the delay of a stop, and a folder that it does not see.

mod lag;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use self::lag::{LAG_MAX, LagWatch};
use crate::cluster::Health;
use crate::cluster::health::status::Asked;
use crate::proto::cluster::StatusResponse;

/// A frontend is not ready while it has more committed entries than this to apply.
const LAG_ENTRIES_MAX: u64 = 10_000;
/// Pause between two measurements of the lag.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// Pause between two comparisons with the others, while this frontend has a fault.
const COMPARE_INTERVAL: Duration = Duration::from_secs(1);
/// The usual fsync from which a voter is no better choice: an entry may wait for several.
const HEALTHY_SYNC_MAX: Duration = Duration::from_millis(400);
/// The lag from which a frontend lets its clients go, if they have a better choice. It is far above
/// [`LAG_MAX`], because thousands of streams would move after each hiccup of a disk.
const DISMISSAL_LAG: Duration = Duration::from_secs(10);
/// The reason of a frontend that is blocked, stalled or quarantined, without its details.
const NOT_APPLYING: &str = "does not apply entries";

/// The parts of a running frontend on which its readiness depends.
#[derive(Clone)]
pub(super) struct Readiness {
    health: Health,
    /// Cancelled when the servers for statements let clients in.
    protected: CancellationToken,
    findings: Arc<Mutex<Findings>>,
}

/// The results of [`Readiness::watch`].
#[derive(Default)]
struct Findings {
    /// False after a start or an outage, until this frontend has reached the leader's state.
    has_caught_up: bool,
    /// A fault of this frontend that a majority of the voters does not have.
    handicap: Option<String>,
}

impl Readiness {
    pub fn new(health: &Health, protected: &CancellationToken) -> Self {
        Self { health: health.clone(), protected: protected.clone(), findings: Arc::default() }
    }

    /// Makes the frontend not ready for good.
    pub fn leave(&self) {
        self.health.leave();
    }

    /// Returns whether the frontend has begun to stop.
    pub fn is_leaving(&self) -> bool {
        self.health.status().is_leaving
    }

    /// Returns the reason why the frontend is not ready, if there is one. Details follow a colon.
    pub fn problem(&self) -> Option<String> {
        let status = self.health.status();
        if status.is_leaving {
            return Some("shutting down".to_owned());
        }
        if let Some(outage) = self.outage(&status) {
            return Some(outage);
        }
        let findings = self.findings.lock();
        let missing = self.health.cluster().node().leader_lsn().saturating_sub(status.applied_lsn);
        if !findings.has_caught_up && missing > 0 {
            return Some(format!("catching up: the leader has applied {missing} more entries"));
        }
        findings.handicap.clone()
    }

    /// Keeps comparing this frontend with the leader and the other voters. Never returns.
    pub async fn watch(self) {
        let (mut lag, mut goal_lsn) = (LagWatch::default(), None);
        let mut compared: Option<Instant> = None;
        loop {
            let (status, node) = (self.health.status(), self.health.cluster().node());
            let leader_lsn = node.leader_lsn();
            let outage = self.outage(&status);
            self.health.cluster().outage().note(outage.is_some());
            if let Some(reason) = outage {
                self.dismiss_if_lasting(&status, &reason);

                let mut findings = self.findings.lock();
                (findings.has_caught_up, goal_lsn) = (false, None);
                if findings.handicap.is_none() {
                    // The outage explains the lag so far.
                    lag = LagWatch::default();
                }
            } else {
                let has_caught_up = status.applied_lsn >= *goal_lsn.get_or_insert(leader_lsn);
                self.findings.lock().has_caught_up = has_caught_up;

                let is_lagging = lag.note(status.applied_lsn, leader_lsn, Instant::now());
                let is_far_behind = lag.at(Instant::now()) >= DISMISSAL_LAG;
                if is_far_behind && self.findings.lock().handicap.is_some() {
                    self.health.cluster().outage().dismiss_clients("far behind the leader");
                }

                let fault = self.fault(&status, is_lagging);
                if fault.is_none() {
                    self.findings.lock().handicap = None;
                } else if compared.is_none_or(|at| at.elapsed() >= COMPARE_INTERVAL) {
                    let has_choice = self.has_healthy_majority(leader_lsn).await;
                    self.findings.lock().handicap = if has_choice { fault } else { None };
                    compared = Some(Instant::now());
                }
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    /// Lets the clients go, unless the outage may be over before they have reached another
    /// frontend. A module that compiles causes such a short one.
    fn dismiss_if_lasting(&self, status: &StatusResponse, reason: &str) {
        let cluster = self.health.cluster();

        // The node reports a log that does not arrive only after the same time.
        let is_lasting = cluster.outage().duration() >= cluster.node().contact().limit
            || cluster.node().log_problem().is_some()
            || cluster.machine().usable().is_err();
        if is_lasting {
            // The details of a stall describe the command of another user.
            let reason = if status.stalled.is_empty() { reason } else { NOT_APPLYING };
            cluster.outage().dismiss_clients(reason);
        }
    }

    /// Describes a fault that counts only if a majority does not have it.
    fn fault(&self, status: &StatusResponse, is_lagging: bool) -> Option<String> {
        if !status.document_problem.is_empty() {
            return Some(format!("cannot read external files: {}", status.document_problem));
        }
        if !is_lagging {
            return None;
        }
        let mut fault = format!(
            "catching up: reads would wait here, because entries are applied over {} s later than \
             on the leader",
            LAG_MAX.as_secs()
        );
        for cause in self.health.cluster().node().pace().problems() {
            fault += &format!("; {}", cause.text);
        }
        Some(fault)
    }

    /// Returns whether a majority of the voters serves well without this frontend. `leader_lsn` is
    /// an LSN that the leader has applied a moment ago.
    async fn has_healthy_majority(&self, leader_lsn: u64) -> bool {
        // The others get the time for that entry that does not count as a lag yet.
        sleep(LAG_MAX / 4).await;
        let cluster = self.health.cluster();
        let voters = cluster.node().watch().borrow().voters.clone();
        let is_healthy = |one: &&Asked| {
            let Ok(status) = &one.status else { return false };
            let disk = one.pace().disk;
            one.node != cluster.identity().node
                && voters.contains(&one.node)
                && !status.is_leaving
                && status.stalled.is_empty()
                && status.contact_problem.is_empty()
                && status.document_problem.is_empty()
                && status.applied_lsn >= leader_lsn
                && disk.usual < HEALTHY_SYNC_MAX
        };
        self.health.ask_all().await.iter().filter(is_healthy).count() > voters.len() / 2
    }

    /// Returns the reason why requests would fail here, whatever the state of the others is.
    fn outage(&self, status: &StatusResponse) -> Option<String> {
        if !status.stalled.is_empty() {
            return Some(format!("{NOT_APPLYING}: {}", status.stalled));
        }
        if status.snapshot_bytes_total > 0 {
            return Some(format!(
                "catching up: {} of the {} bytes of a snapshot have arrived",
                status.snapshot_bytes_held, status.snapshot_bytes_total
            ));
        }
        if !status.contact_problem.is_empty() {
            return Some(status.contact_problem.clone());
        }
        if status.module.is_empty() {
            return Some("no module is active".to_owned());
        }
        if !self.protected.is_cancelled() {
            let reason = "starting: clients wait until the password of root is set or known to be \
                          missing; see fe.log if this lasts";
            return Some(reason.to_owned());
        }
        let lag = status.committed_lsn.saturating_sub(status.applied_lsn);
        (lag > LAG_ENTRIES_MAX)
            .then(|| format!("catching up: {lag} committed entries are not applied yet"))
    }
}
