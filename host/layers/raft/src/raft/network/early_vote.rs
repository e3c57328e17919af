//! Hides from openraft a peer's vote for this frontend in a term that this frontend has not begun.
//!
//! Up to release 0.6.0, a voter with a slow disk could store its vote when it got the pre-vote, and
//! its log may still have that vote. The candidate finds it in a refusal. openraft takes a vote for
//! its own node for a running election: it stops leading, but keeps the state of a leader, and so
//! never stands again. A vote for any other node makes it an ordinary follower. The term stays the
//! same, and nobody counts a vote that this frontend has not sent.

use openraft::raft::{AppendError, AppendResult};

use crate::types::{NodeId, TypeConfig, Vote};

/// The two ends of a call.
#[derive(Clone, Copy)]
pub(super) struct Ends {
    pub own: NodeId,
    pub peer: NodeId,
}

impl Ends {
    /// Turns a reply's vote for this frontend into one for the peer, from `first_term` on.
    pub fn disown(self, vote: &mut Vote, first_term: u64) {
        if vote.leader_id.node_id == self.own && vote.leader_id.term >= first_term {
            (vote.leader_id.node_id, vote.committed) = (self.peer, false);
        }
    }

    /// Does the same for the reply to an append, which has a vote only if that is a higher one.
    pub fn in_append(self, mut reply: AppendResult<TypeConfig>) -> AppendResult<TypeConfig> {
        if let Err(AppendError::HigherVote(vote)) = &mut reply {
            self.disown(vote, 0);
        }
        reply
    }
}
