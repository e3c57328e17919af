//! Tells a new leader where a voter's log ends, from the vote that the voter has granted.
//!
//! openraft first assumes that a voter has the leader's whole log. If the voter refuses, openraft
//! searches by bisection, with up to twenty round trips for a million entries, unless the refusal
//! has a hint. The granted vote has named the voter's last entry, which is such a hint. A hint only
//! chooses the next request, so an outdated one does no harm.

use openraft::raft::{AppendError, AppendResult, ConflictHint, VoteResponse};
use parking_lot::Mutex;

use crate::types::{LeaderId, LogId, TypeConfig};

/// The candidate that a peer has last voted for on this frontend, and the peer's last entry then.
#[derive(Default)]
pub(in crate::raft) struct GrantedVote(Mutex<Option<(LeaderId, Option<LogId>)>>);

impl GrantedVote {
    /// Records the reply to a vote request.
    pub fn note(&self, response: &VoteResponse<TypeConfig>) {
        if response.vote_granted {
            *self.0.lock() = Some((response.vote.leader_id, response.last_log_id));
        }
    }

    /// Adds the end of the peer's log to a conflict, if the peer has voted for `leader`.
    pub fn add_hint(&self, leader: LeaderId, reply: &mut AppendResult<TypeConfig>) {
        let Err(AppendError::Conflict { hint, .. }) = reply else { return };
        if let Some((_, last)) = self.0.lock().take_if(|(candidate, _)| *candidate == leader) {
            *hint = Some(ConflictHint::new(last.into_iter().collect()));
        }
    }
}
