//! The leader and the members of the cluster, as far as this frontend knows them.

use std::collections::BTreeSet;

use openraft::metrics::RaftServerMetrics;

use super::state_machine::Stall;
use crate::types::{NodeId, TypeConfig};

/// The leader and the membership that this frontend knows. They may be outdated.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The term of the vote that this frontend stored.
    pub term: u64,
    /// The leader of this term. `None` until this frontend knows who won the election.
    pub leader: Option<Leader>,
    /// True if this frontend is the leader. It may have lost contact with the majority since it was
    /// elected.
    pub is_leader: bool,
    /// The voters in the newest membership that this frontend knows.
    pub voters: BTreeSet<NodeId>,
    /// The learners: members that receive the log and do not vote.
    pub learners: BTreeSet<NodeId>,
    /// The reason why this frontend cannot apply entries at the moment. Until a retry succeeds,
    /// this frontend leads only if no other voter has got further.
    pub stalled: Option<String>,
    /// The reason why consensus stopped on this frontend for good. The process must end.
    pub stopped: Option<String>,
}

/// The leader and its address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    /// The frontend id of the leader.
    pub id: NodeId,
    /// The address of the leader, as `host:edit_log_port`.
    pub address: String,
}

impl Leadership {
    pub(super) fn of(server: &RaftServerMetrics<TypeConfig>, stalled: Stall) -> Self {
        let membership = server.membership_config.membership();
        let leader = server.current_leader.and_then(|id| {
            let address = membership.get_node(&id)?.address.clone();
            Some(Leader { id, address })
        });
        Self {
            term: server.vote.leader_id.term,
            is_leader: server.state.is_leader() && server.current_leader == Some(server.id),
            leader,
            voters: membership.voter_ids().collect(),
            learners: membership.non_write_voter_ids().collect(),
            stalled,
            stopped: None,
        }
    }

    /// Returns whether term and leader are the same in `other`, and consensus has not stopped in
    /// between. Requests that were sent to the leader may then still be answered.
    pub(super) fn same_leader(&self, other: &Self) -> bool {
        self.term == other.term && self.leader == other.leader && self.stopped == other.stopped
    }
}
