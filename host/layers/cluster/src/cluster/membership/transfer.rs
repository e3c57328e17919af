//! Carries out TRANSFER LEADER on any frontend, by a request to the leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_wire::{Failure, errors};
use tokio::time::{Instant, timeout, timeout_at};
use tonic::{Code, Status};

use crate::cluster::{Cluster, Health};
use crate::proto::cluster::TransferLeaderRequest;
use crate::raft::{MemberError, ProposeError};
use crate::types::{Frontend, NodeId};

/// Pause before the next attempt if the frontend that was asked no longer leads.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);
/// Time limit for the leader, which asks the successor and waits until it leads.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of elections that one statement causes. openraft tells the successor once, so a
/// successor that pauses for one election timeout misses its turn, and any voter may win.
const TURNS_MAX: u32 = 4;

/// Carries out membership changes and leadership transfers for administrators. Cheap to clone.
#[derive(Clone)]
pub struct Operations {
    pub(in crate::cluster) health: Health,
    /// True while a requested transfer runs on this leader.
    transfers: Arc<AtomicBool>,
}

/// Marks the end of a running transfer when it is dropped.
struct TransferGuard<'a>(&'a AtomicBool);

impl Drop for TransferGuard<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

/// Returns the refusal of a frontend that is not the leader. Its code tells the frontend that asked
/// to look for the new leader.
fn not_leader() -> Status {
    Status::aborted("this frontend does not lead any more")
}

impl Operations {
    /// Creates the service. `health` finds out which frontends are alive.
    pub fn new(health: Health) -> Self {
        Self { health, transfers: Arc::default() }
    }

    pub(in crate::cluster) fn cluster(&self) -> &Cluster {
        self.health.cluster()
    }

    /// Transfers leadership to a follower. Waits until a leader is known, and asks the new leader
    /// if leadership moves meanwhile. Without `force`, a missed turn is repeated.
    ///
    /// # Errors
    /// The reason of a refusal, or no leader before the deadline.
    pub async fn transfer_leader(
        &self,
        to: NodeId,
        force: bool,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let mut leadership = self.cluster().node().watch();
        let mut turns = 1;
        loop {
            let known = async {
                let known = leadership.wait_for(|known| known.leader.is_some()).await.ok()?;
                known.leader.as_ref().map(|leader| leader.id)
            };
            let Ok(Some(leader)) = timeout_at(deadline, known).await else { break };
            if leader == to {
                return Ok(());
            }
            let asked = if leader == self.cluster().identity().node {
                self.transfer_from_here(to, force).await
            } else {
                self.ask_to_transfer(leader, to, force).await
            };
            // Writes wait during each turn, and `force` skips the check that the follower is alive.
            let may_repeat = !force && turns < TURNS_MAX && Instant::now() < deadline;
            match asked {
                Ok(()) => {
                    self.see_leading(to, deadline).await;
                    return Ok(());
                }
                Err(refusal) if refusal.code() == Code::Aborted => {
                    let pause = tokio::time::sleep(LOOK_INTERVAL);
                    if timeout_at(deadline, pause).await.is_err() {
                        break;
                    }
                }
                Err(late) if late.code() == Code::DeadlineExceeded && may_repeat => turns += 1,
                Err(refusal) => return Err(Failure::of(errors::OTHER, refusal.message())),
            }
        }
        Err(ProposeError::NoLeader.failure())
    }

    /// Waits until this frontend knows the new leader, so that it does not send the next commands
    /// to the old one.
    async fn see_leading(&self, to: NodeId, deadline: Instant) {
        let mut leadership = self.cluster().node().watch();
        let taken = leadership.wait_for(|now| now.leader.as_ref().is_some_and(|at| at.id == to));
        if timeout_at(deadline.min(Instant::now() + CALL_TIMEOUT), taken).await.is_err() {
            crate::logging::debug!("frontend {to} is not known to lead yet");
        }
    }

    async fn ask_to_transfer(&self, leader: NodeId, to: NodeId, force: bool) -> Result<(), Status> {
        let view = self.cluster().machine().view();
        let unknown = || Status::unavailable(format!("leader {leader} is not registered"));
        let address = view.frontend(leader).ok_or_else(unknown)?.address();
        let client = self.cluster().client(leader, &address);
        let mut client = client.map_err(Status::unavailable)?;
        let identity = self.cluster().identity();
        let request = TransferLeaderRequest {
            cluster: identity.cluster.0,
            generation: identity.generation.0,
            target: leader.0,
            to: to.0,
            force,
        };
        match timeout(
            CALL_TIMEOUT + self.cluster().node().transfer_time(),
            client.transfer_leader(request),
        )
        .await
        {
            Ok(called) => called.map(drop),
            Err(_elapsed) => Err(Status::unavailable("the leader does not answer")),
        }
    }

    /// Transfers leadership from this frontend to another voter. Without `force`, the other voter
    /// must be alive, apply entries and have free disk space, and no other transfer may be running.
    ///
    /// # Errors
    /// `ABORTED` if this frontend does not lead, `DEADLINE_EXCEEDED` if the voter misses its turn,
    /// and `UNAVAILABLE` with the reason for any other refusal.
    pub(in crate::cluster) async fn transfer_from_here(
        &self,
        to: NodeId,
        force: bool,
    ) -> Result<(), Status> {
        let status = self.cluster().node().status();
        if !status.is_leader {
            return Err(not_leader());
        }
        if !status.voters.contains(&to) {
            let view = self.cluster().machine().view();
            let name = view.frontend(to).map_or_else(|| to.to_string(), Frontend::address);
            return Err(Status::unavailable(format!(
                "frontend {name} does not vote yet; wait until SHOW FRONTENDS shows true for it in \
                 the column Join"
            )));
        }
        let busy = self.transfers.swap(true, Ordering::AcqRel);
        if busy && !force {
            let reason = "another transfer of leadership is running; use FORCE to skip this check";
            return Err(Status::unavailable(reason));
        }
        let _turn = TransferGuard(&self.transfers);
        if !force {
            self.check_able(to).await.map_err(Status::unavailable)?;
        }
        self.cluster().node().transfer_leader(to).await.map_err(|error| match error {
            MemberError::NotLeader(_) => not_leader(),
            MemberError::NotTakenOver(_) => Status::deadline_exceeded(error.to_string()),
            error => Status::unavailable(error.to_string()),
        })
    }

    async fn check_able(&self, to: NodeId) -> Result<(), String> {
        if to == self.cluster().identity().node {
            return Ok(());
        }
        let view = self.cluster().machine().view();
        let frontend =
            view.frontend(to).ok_or_else(|| format!("frontend {to} is not registered"))?;
        let status = self.health.ask(to, frontend).await;
        let problem = match status {
            Err(problem) => problem,
            Ok(status) if !status.stalled.is_empty() => status.stalled,
            Ok(status) if status.low_on_disk => "disk nearly full".to_owned(),
            Ok(_) => return Ok(()),
        };
        Err(format!("frontend {} cannot lead: {problem}; use FORCE to try it", frontend.address()))
    }
}
