//! Waits until the votes follow a change of the registry, and names the votes that have not.
//!
//! A command only changes the registry. The leader gives and takes votes afterwards (`keeper`), and
//! needs a majority of the old voters for that. So a dropped voter that stops too early can leave
//! the others without a majority. Only applied memberships count here, because a newer one in the
//! log may still be lost.

use std::time::Duration;

use quorate_wire::{Failure, errors};
use tokio::time::{Instant, sleep, timeout_at};

use crate::cluster::health::status::STATUS_TIMEOUT;
use crate::cluster::membership::standing::standing;
use crate::cluster::membership::start_check::ask_others;
use crate::cluster::{Cluster, Health};
use crate::proto::cluster::MembershipStatus;
use crate::state_machine::MachineView;
use crate::types::{Address, FrontendKind, Lsn, NodeId};

/// Maximum time for which a statement waits until a vote is given or taken.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time for which a stop waits until this frontend has lost its vote.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between two readings of the membership.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);
/// Pause between two questions to other frontends.
const ASK_INTERVAL: Duration = Duration::from_millis(100);
/// Number of consecutive questions without an answer after which a frontend counts as down.
const SILENCES_MAX: u32 = 3;

/// A frontend that is to lose its vote.
pub struct Leaver {
    /// Its id in the membership of Raft.
    pub node: NodeId,
    /// The address from the registry or, if it was found among the voters, from the membership.
    pub address: Address,
}

impl Leaver {
    /// Returns the voters that were dropped or became observers.
    pub fn all(view: &MachineView) -> Vec<Self> {
        let membership = view.membership().membership();
        let leaves = |node: &NodeId| match view.frontend(*node) {
            Some(frontend) => frontend.kind == FrontendKind::Observer,
            None => standing(view, *node) == MembershipStatus::Leaving,
        };
        let leaver = |node: NodeId| {
            Some(Self { node, address: membership.get_node(&node)?.address.parse().ok()? })
        };
        membership.voter_ids().filter(leaves).filter_map(leaver).collect()
    }

    /// Returns the registered frontends with these addresses.
    pub fn registered(view: &MachineView, addresses: &[Address]) -> Vec<Self> {
        let all = view.frontends().into_iter();
        let named = all.filter(|(_, one)| addresses.iter().any(|address| address.is_of(one)));
        named.map(|(node, one)| Self { node, address: Address::of(&one) }).collect()
    }

    /// Returns the voters at those of these addresses that are no longer registered.
    pub fn dropped(view: &MachineView, addresses: &[Address]) -> Vec<Self> {
        let is_named = |own: &Address| {
            addresses
                .iter()
                .any(|it| it.port == own.port && it.host.eq_ignore_ascii_case(&own.host))
                && view.frontends().iter().all(|(_, frontend)| !own.is_of(frontend))
        };
        Self::all(view).into_iter().filter(|one| is_named(&one.address)).collect()
    }

    /// Says that the vote is still needed, and what to do.
    pub fn advice(&self) -> String {
        format!(
            "frontend {} is no follower any more, but its vote is still needed. Keep it running, \
             or start it with its data directory. It loses the vote when a majority of the \
             remaining followers is alive: start the dead ones, or drop them with FORCE",
            self.address
        )
    }

    /// Returns whether no majority will need this frontend, which is no follower since `changed`.
    fn is_free(&self, view: &MachineView, changed: Lsn) -> bool {
        let membership = view.membership().membership();
        // The leader may have begun to give a learner its vote before it saw the change.
        let is_later = view.membership().log_id().is_some_and(|id| id.index > changed.0);
        view.lsn() >= changed
            && !votes(view, self.node)
            && (is_later || membership.get_node(&self.node).is_none())
    }
}

fn votes(view: &MachineView, node: NodeId) -> bool {
    view.membership().membership().voter_ids().any(|voter| voter == node)
}

impl Cluster {
    /// Waits until no majority needs these frontends, which are no followers since `changed`.
    ///
    /// # Errors
    /// If the deadline or [`CHANGE_TIMEOUT`] passes first.
    pub async fn until_votes_taken(
        &self,
        leavers: &[Leaver],
        changed: Lsn,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let deadline = deadline.min(Instant::now() + CHANGE_TIMEOUT);
        for leaver in leavers {
            if timeout_at(deadline, self.until_free(leaver, changed)).await.is_err() {
                let message = format!(
                    "the change is registered, but was not complete in time: {}. Run the statement \
                     again to wait for that",
                    leaver.advice()
                );
                return Err(Failure::of(errors::TIMEOUT, message));
            }
        }
        Ok(())
    }

    async fn until_free(&self, leaver: &Leaver, changed: Lsn) {
        while !leaver.is_free(&self.machine().view(), changed) {
            if leaver.node != self.identity().node || self.hears_leader() {
                sleep(LOOK_INTERVAL).await;
                continue;
            }
            // The leader may have removed this frontend before it had received the last entries.
            let answers = ask_others(self, &[], STATUS_TIMEOUT).await.all;
            let outside = [MembershipStatus::Dropped, MembershipStatus::Observing];
            if answers.iter().flatten().any(|answer| {
                answer.applied_lsn >= changed.0 && outside.contains(&answer.sender_standing())
            }) {
                return;
            }
            sleep(ASK_INTERVAL).await;
        }
    }

    /// Delays a stop while this frontend is about to lose its vote, because it may never return.
    /// Ends [`STOP_TIMEOUT`] after `began` at the latest.
    pub async fn finish_leaving(&self, began: Instant) {
        let status = self.node().status();
        if status.applied_lsn < status.last_lsn && self.hears_leader() {
            // One of these entries may drop this frontend. Without an answer, its state decides.
            let _ = self.catch_up().await;
        }
        let (leavers, lsn) = {
            let view = self.machine().view();
            (Leaver::all(&view), view.lsn())
        };
        let Some(own) = leavers.into_iter().find(|one| one.node == status.id) else { return };
        crate::logging::info!("waiting until the others no longer need the vote of this frontend");
        if timeout_at(began + STOP_TIMEOUT, self.until_free(&own, lsn)).await.is_err() {
            crate::logging::warn!("stopping, although {}", own.advice());
        }
    }

    /// Names the former followers whose votes may be missing, and says what to do. Returns `None`
    /// if there are none, or if this frontend has contact with a leader that has a majority.
    pub fn awaited_votes(&self) -> Option<String> {
        if self.node().contact().is_recent() {
            return None;
        }
        let voters = self.node().watch().borrow().voters.clone();
        let mut awaited = Leaver::all(&self.machine().view());
        awaited.retain(|one| one.node != self.identity().node && voters.contains(&one.node));
        let names: Vec<_> = awaited.iter().map(|one| one.address.to_string()).collect();
        (!names.is_empty()).then(|| {
            format!(
                "The majority still counts the vote of the former follower {}: if it is down, \
                 start it with its data directory. If no majority has its data any more, see \
                 `quorate recover`",
                names.join(" and of ")
            )
        })
    }
}

impl Health {
    /// Waits until the follower at an address votes. Returns a warning if it is down, or if the
    /// deadline or [`CHANGE_TIMEOUT`] passes first.
    pub async fn until_voting(&self, address: &Address, deadline: Instant) -> Option<String> {
        let (own, machine) = (self.cluster().identity().node, self.cluster().machine());
        let all = machine.view().frontends();
        let (node, frontend) = all.into_iter().find(|(_, frontend)| address.is_of(frontend))?;
        let is_voter = || {
            let view = machine.view();
            votes(&view, node) && view.membership().membership().get_joint_config().len() == 1
        };
        let waiting = async {
            let mut silences = 0;
            while !is_voter() && silences < SILENCES_MAX {
                let answers = node == own || self.ask(node, &frontend).await.is_ok();
                silences = if answers { 0 } else { silences + 1 };
                sleep(ASK_INTERVAL).await;
            }
        };
        let _ = timeout_at(deadline.min(Instant::now() + CHANGE_TIMEOUT), waiting).await;
        (!is_voter()).then(|| {
            format!(
                "frontend {address} does not vote yet; it does when it runs and has caught up, and \
                 SHOW FRONTENDS then shows true for it in the column Join"
            )
        })
    }
}
