//! Membership changes. The leader decides them and records them in the log.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::errors::{ChangeMembershipError, ClientWriteError, InitializeError, RaftError};
use tokio::time::timeout;

use super::Node;
use crate::types::{NodeId, Peer, TypeConfig};

/// Longest time of a transfer of leadership before it is reported as failed. The successor already
/// has the whole log and must only store a vote and an entry.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// The reason why the membership did not change or leadership was not transferred.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MemberError {
    /// This frontend is not the leader. Holds the leader's id, if known.
    #[error("only the leader can do that; the leader is {}", name(.0))]
    NotLeader(Option<NodeId>),
    /// The change was refused, or contradicts the membership.
    #[error("the membership change was refused: {0}")]
    Refused(String),
    /// Leadership was lost during the change, which may or may not take effect.
    #[error("the leader changed during the change; check the membership before trying again")]
    OutcomeUnknown,
    /// Only a voter can lead.
    #[error("frontend {0} does not vote, and cannot lead")]
    NotVoter(NodeId),
    /// The successor did not take over in time.
    #[error("frontend {0} did not take over in time")]
    NotTakenOver(NodeId),
    /// Consensus has stopped.
    #[error("the Raft node has stopped: {0}")]
    Stopped(String),
}

fn name(leader: &Option<NodeId>) -> String {
    leader.map_or_else(|| "not known".to_owned(), |id| format!("frontend {id}"))
}

impl From<RaftError<TypeConfig, ClientWriteError<TypeConfig>>> for MemberError {
    fn from(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> Self {
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(to)) => {
                Self::NotLeader(to.leader_id)
            }
            // A new leader takes changes only after its first commit.
            RaftError::APIError(ClientWriteError::ChangeMembershipError(
                ChangeMembershipError::UncommittedLeaderLog(_),
            )) => Self::NotLeader(None),
            RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => Self::OutcomeUnknown,
            RaftError::APIError(error) => Self::Refused(error.to_string()),
            RaftError::Fatal(error) => Self::Stopped(error.to_string()),
        }
    }
}

impl Node {
    /// Founds the cluster with this frontend, at `address`, as its only voter. Must be called once,
    /// on one frontend of the cluster.
    ///
    /// # Errors
    /// If this frontend already belongs to a cluster.
    pub async fn initialize(&self, address: &str) -> Result<(), MemberError> {
        let members = BTreeMap::from([(self.id, Peer { address: address.to_owned() })]);
        self.raft.initialize(members).await.map_err(|error| match error {
            RaftError::APIError(InitializeError::NotAllowed(_)) => {
                MemberError::Refused("this frontend already belongs to a cluster".to_owned())
            }
            RaftError::APIError(error) => MemberError::Refused(error.to_string()),
            RaftError::Fatal(error) => MemberError::Stopped(error.to_string()),
        })
    }

    /// Finishes a change of voters that was interrupted between its two log entries (joint
    /// consensus, Raft thesis 4.3).
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn finish_change(&self) -> Result<(), MemberError> {
        let nothing_more = ChangeMembers::AddVoterIds(BTreeSet::new());
        self.raft.change_membership(nothing_more, true).await?;
        Ok(())
    }

    /// Returns whether this frontend has founded a cluster or was added to one.
    ///
    /// # Errors
    /// If consensus has stopped.
    pub async fn is_initialized(&self) -> Result<bool, MemberError> {
        let initialized = self.raft.is_initialized().await;
        initialized.map_err(|error| MemberError::Stopped(error.to_string()))
    }

    /// Adds a frontend as a learner. Returns when the change is committed; the learner may still be
    /// far behind.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn add_learner(&self, id: NodeId, address: &str) -> Result<(), MemberError> {
        let peer = Peer { address: address.to_owned() };
        self.raft.add_learner(id, peer, false).await?;
        Ok(())
    }

    /// Makes a learner a voter. The learner should have caught up with the log. Otherwise the
    /// commit of new entries may have to wait for it.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn promote(&self, id: NodeId) -> Result<(), MemberError> {
        self.raft.change_membership(ChangeMembers::AddVoterIds(BTreeSet::from([id])), true).await?;
        Ok(())
    }

    /// Turns voters into learners. The leader cannot be among them, and one voter must remain.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn demote(&self, ids: BTreeSet<NodeId>) -> Result<(), MemberError> {
        if ids.contains(&self.id) && self.leadership.borrow().is_leader {
            let reason = "the leader keeps its vote; transfer leadership first";
            return Err(MemberError::Refused(reason.to_owned()));
        }
        self.raft.change_membership(ChangeMembers::RemoveVoters(ids), true).await?;
        Ok(())
    }

    /// Changes the addresses of members. A wrong address does no harm: another frontend refuses a
    /// call that does not name it as the target, so openraft cannot count its vote.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn set_addresses(
        &self,
        addresses: BTreeMap<NodeId, String>,
    ) -> Result<(), MemberError> {
        let peers = addresses.into_iter().map(|(node, address)| (node, Peer { address }));
        self.raft.change_membership(ChangeMembers::SetNodes(peers.collect()), true).await?;
        Ok(())
    }

    /// Removes a voter or learner from the membership. The leader cannot be removed.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn remove(&self, id: NodeId) -> Result<(), MemberError> {
        let known = self.leadership.borrow().clone();
        if known.is_leader && id == self.id {
            let reason = "the leader cannot be removed; transfer leadership first";
            return Err(MemberError::Refused(reason.to_owned()));
        }
        let ids = BTreeSet::from([id]);
        let change = if known.voters.contains(&id) {
            ChangeMembers::RemoveVoters(ids)
        } else {
            ChangeMembers::RemoveNodes(ids)
        };
        self.raft.change_membership(change, false).await?;
        Ok(())
    }

    /// Returns whether a voter has just failed to take over from this frontend. A handover that no
    /// operator has asked for must not choose it.
    pub fn has_failed_to_take_over(&self, voter: NodeId) -> bool {
        self.service.lease.successors.has_failed(voter)
    }

    /// Transfers leadership to another voter, and returns when that voter leads.
    ///
    /// # Errors
    /// See [`MemberError`].
    pub async fn transfer_leader(&self, id: NodeId) -> Result<(), MemberError> {
        let known = self.leadership.borrow().clone();
        if !known.is_leader {
            return Err(MemberError::NotLeader(known.leader.map(|leader| leader.id)));
        }
        if id == self.id {
            return Ok(());
        }
        if !known.voters.contains(&id) {
            return Err(MemberError::NotVoter(id));
        }
        let stopped = |error: &dyn ToString| MemberError::Stopped(error.to_string());
        self.raft.trigger().transfer_leader(id).await.map_err(|error| stopped(&error))?;
        let mut leadership = self.leadership.clone();
        // Any new leader ends the transfer, also this frontend in a later term.
        let ended = leadership.wait_for(|now| now.leader.is_some() && !now.same_leader(&known));
        match timeout(TRANSFER_TIMEOUT + self.transfer_time(), ended).await {
            Ok(Ok(now)) if now.leader.as_ref().is_some_and(|leader| leader.id == id) => Ok(()),
            Ok(Err(error)) => Err(stopped(&error)),
            Ok(Ok(_)) | Err(_) => Err(MemberError::NotTakenOver(id)),
        }
    }
}
