//! Asks the voters whether they would elect this frontend, before it begins a new term.
//!
//! openraft ends its own pre-vote with each message of the leader. A follower that hears its leader
//! but cannot call it would never finish one at a distance.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::network::RPCOption;
use openraft::raft::{VoteRequest, VoteResponse};
use openraft::{RaftNetworkFactory, RaftNetworkV2};

use crate::raft::Raft;
use crate::raft::network::Network;
use crate::raft::read_index::{is_majority, read_state};
use crate::types::{LeaderId, LogId, Membership, NodeId, TypeConfig, Vote};

/// The result of a pre-vote.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// A majority would elect this frontend.
    Granted,
    Refused,
    /// A voter has this later vote.
    Outdated(LeaderId),
}

/// One pre-vote of this frontend.
pub(super) struct PreVote<'a> {
    pub raft: &'a Raft,
    pub network: &'a Network,
    /// The vote that this frontend has. The pre-vote is for the next term.
    pub own_vote: Vote,
}

impl PreVote<'_> {
    /// Returns `None` if consensus has stopped.
    pub async fn run(&self) -> Option<Outcome> {
        let (membership, last_entry) = self.read_log().await?;
        let outcome = self.ask_voters(&membership, last_entry).await;
        if outcome != Outcome::Refused || !self.network.lease.is_neglected() {
            return Some(outcome);
        }

        // While a leader that cannot be called sends entries, each request is outdated when it
        // arrives. So ask as if this log were complete. The vote compares the true logs. If it
        // fails, its new term has at least stopped the entries.
        let (membership, newest_entry) = self.read_log().await?;
        if newest_entry == last_entry {
            return Some(outcome);
        }
        let complete = LogId { leader_id: self.own_vote.leader_id, index: u64::MAX };
        Some(self.ask_voters(&membership, Some(complete)).await)
    }

    async fn read_log(&self) -> Option<(Membership, Option<LogId>)> {
        let read = read_state(self.raft, |state| {
            (state.membership_state.effective().membership().clone(), state.log_ids.last().copied())
        });
        read.await.ok()
    }

    /// Returns as soon as the outcome is certain.
    async fn ask_voters(&self, membership: &Membership, last_entry: Option<LogId>) -> Outcome {
        let own = self.network.own;
        let request =
            VoteRequest::new(Vote::new(self.own_vote.leader_id.term + 1, own), last_entry);
        let mut replies = FuturesUnordered::new();
        for voter in membership.voter_ids().filter(|voter| *voter != own) {
            replies.push(self.ask(membership, voter, request.clone()));
        }

        let mut granted = BTreeSet::from([own]);
        while !is_majority(&granted, membership.get_joint_config()) {
            let Some(reply) = replies.next().await else { return Outcome::Refused };
            let Some((voter, response)) = reply else { continue };
            if response.vote_granted {
                granted.insert(voter);
            } else if response.vote.leader_id > self.own_vote.leader_id {
                return Outcome::Outdated(response.vote.leader_id);
            }
        }
        Outcome::Granted
    }

    /// Returns `None` if the call fails.
    async fn ask(
        &self,
        membership: &Membership,
        voter: NodeId,
        request: VoteRequest<TypeConfig>,
    ) -> Option<(NodeId, VoteResponse<TypeConfig>)> {
        let mut sender = self.network.clone().new_client(voter, membership.get_node(&voter)?).await;

        // The voter is told how long the election will wait for its vote.
        let patience = Duration::from_millis(self.raft.config().election_timeout_min);
        match sender.pre_vote(request, RPCOption::new(patience)).await {
            Ok(response) => Some((voter, response)),
            Err(error) => {
                crate::logging::warn!(%voter, "a voter does not answer the pre-vote: {error}");
                None
            }
        }
    }
}
