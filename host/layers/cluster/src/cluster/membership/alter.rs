//! Carries out ALTER SYSTEM on any frontend.
//!
//! Checks that need only replicated state are made when the command is applied, with the same
//! result on every frontend. Which frontends are alive is not replicated. So before voters are
//! removed, this module checks that the remaining ones have a live majority. The command names the
//! membership that was checked. If another membership is in force when the command is applied, the
//! command has no effect and the check is repeated.

use std::collections::BTreeSet;

use quorate_wire::{Failure, errors};
use tokio::time::Instant;

use crate::cluster::Operations;
use crate::state_machine::{MachineView, may_be_repeated};
use crate::types::{
    Address, Caller, FRONTENDS_PER_CHANGE_MAX, FrontendKind, HostCommand, Lsn, MembershipChange,
    NodeId,
};

/// Maximum number of proposals for one change. A command that adds n frontends gives them the last
/// n LSNs as ids, up to and including its own LSN. An id must be higher than all earlier ids, and
/// its lowest bits must differ from those of all registered frontends. If one of the LSNs does not
/// fit, the command is refused. It is then proposed again and gets a higher LSN.
const ATTEMPTS_MAX: usize = 2 * FRONTENDS_PER_CHANGE_MAX + 1;

impl Operations {
    /// Proposes a change and waits until this frontend has applied it. Sets the field `seen` of the
    /// change to the membership for which the quorum was checked. The caller must have waited until
    /// this frontend has applied all acknowledged entries. The votes change later: see `votes`.
    ///
    /// # Errors
    /// A refusal, no leader before the deadline, or an unknown outcome.
    pub async fn alter(
        &self,
        caller: &Caller,
        mut alteration: MembershipChange,
        deadline: Instant,
    ) -> Result<Lsn, Failure> {
        let mut attempts = 1;
        loop {
            self.check_quorum(&mut alteration).await?;
            let command = HostCommand::Alter(alteration.clone());
            match self.cluster().run_applied(caller, command, deadline).await {
                Err(failure) if may_be_repeated(&failure) && attempts < ATTEMPTS_MAX => {
                    attempts += 1;
                }
                done => return done,
            }
        }
    }

    async fn check_quorum(&self, alteration: &mut MembershipChange) -> Result<(), Failure> {
        let view = self.cluster().machine().view();
        let newest = view.membership().log_id().map_or(Lsn(0), |id| Lsn(id.index));
        let (addresses, seen, force, what) = match alteration {
            MembershipChange::Drop { kind: FrontendKind::Follower, addresses, seen, force } => {
                (&addresses[..], seen, *force, "drop")
            }
            MembershipChange::ChangeRole { address, kind: FrontendKind::Observer, seen, force } => {
                (std::slice::from_ref(&*address), seen, *force, "modify")
            }
            _ => return Ok(()),
        };
        *seen = newest;
        let leaving = if force { BTreeSet::new() } else { find(&view, addresses) };
        let voters: BTreeSet<_> = view.membership().membership().voter_ids().collect();
        if voters.is_disjoint(&leaving) {
            return Ok(());
        }
        let leader = self.cluster().node().status().leader;
        if leader.is_some_and(|leader| leaving.contains(&leader)) {
            // The state refuses a command that removes the leader. If another frontend leads when
            // the command is applied, the command has no effect because `seen` does not match, and
            // this check is repeated.
            *seen = Lsn(0);
            return Ok(());
        }
        let alive = self.alive(&voters).await;
        check_majority(&voters, &alive, &leaving, what)
    }

    /// Returns the live voters. A leader knows them from its heartbeats. Another frontend asks all
    /// frontends for their status.
    async fn alive(&self, voters: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        if let Some(heard) = self.cluster().heard_voters().await {
            return heard;
        }
        let asked = self.health.ask_all().await.into_iter();
        let alive = asked.filter(|one| one.status.is_ok() && voters.contains(&one.node));
        alive.map(|one| one.node).collect()
    }
}

/// Returns the ids of the registered frontends with these addresses. An unknown address is reported
/// when the command is applied.
fn find(view: &MachineView, addresses: &[Address]) -> BTreeSet<NodeId> {
    let registered = view.frontends().into_iter();
    let named = registered.filter(|(_, f)| addresses.iter().any(|address| address.is_of(f)));
    named.map(|(node, _)| node).collect()
}

/// Checks that the live voters that stay are a majority of all voters that stay.
fn check_majority(
    voters: &BTreeSet<NodeId>,
    alive: &BTreeSet<NodeId>,
    leaving: &BTreeSet<NodeId>,
    what: &str,
) -> Result<(), Failure> {
    let staying = voters.difference(leaving).count();
    let majority = staying / 2 + 1;
    if alive.difference(leaving).count() >= majority {
        return Ok(());
    }
    let state = if alive.is_disjoint(leaving) { "dead" } else { "alive" };
    let message = format!(
        "Unable to {what} this {state} follower, because the quorum requirements are not met after \
         this command execution. Current num alive followers {}, num followers {}, majority after \
         execution {majority}. Use FORCE to skip this check",
        alive.len(),
        voters.len()
    );
    Err(Failure::of(errors::OTHER, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(nodes: &[u64]) -> BTreeSet<NodeId> {
        nodes.iter().map(|node| NodeId(*node)).collect()
    }

    #[test]
    fn what_would_leave_no_majority_alive_is_refused_with_the_numbers() {
        // Voters, live voters, leaving voters, and whether the change is allowed.
        for (voters, alive, leaving, may) in [
            (&[1, 2, 3][..], &[1, 2, 3][..], &[3][..], true),
            (&[1, 2, 3], &[1, 2], &[3], true),
            (&[1, 2, 3], &[1, 2], &[2], false),
            (&[1, 2], &[1, 2], &[2], true),
            (&[1, 2, 3, 4], &[1, 2, 3], &[3], true),
            (&[1, 2, 3, 4], &[1, 2, 3], &[4], true),
            (&[1, 2, 3, 4, 5], &[1, 2, 3], &[4, 5], true),
            (&[1, 2, 3, 4, 5], &[1, 2, 3], &[3, 4], true),
            (&[1, 2, 3, 4, 5], &[1, 2, 3], &[2, 3], false),
            (&[1, 2, 3, 4], &[1, 2], &[4], true),
            (&[1, 2, 3, 4], &[1, 2], &[2], false),
        ] {
            let judged = check_majority(&set(voters), &set(alive), &set(leaving), "drop");
            assert_eq!(judged.is_ok(), may, "{voters:?} {alive:?} {leaving:?}");
        }
        let refused = check_majority(&set(&[1, 2, 3]), &set(&[1, 2]), &set(&[2]), "drop");
        assert_eq!(
            refused.map_err(|failure| failure.message),
            Err("Unable to drop this alive follower, because the quorum requirements are not met \
                 after this command execution. Current num alive followers 2, num followers 3, \
                 majority after execution 2. Use FORCE to skip this check"
                .to_owned())
        );
    }
}
