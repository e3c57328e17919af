//! Finds the last log entry that a voter and the new leader have in common, from the granted vote.
//!
//! Without this module, openraft finds that entry by bisection from the start of the log, with up
//! to twenty round trips for a million entries. No write is committed in that time.
//!
//! A voter reports its last entry when it grants its vote. If the same leader wrote that entry and
//! the candidate's last entry, and the voter's entry is not the later one, the candidate has the
//! voter's entry too, because a leader only appends to its log. Both logs are then the same up to
//! that entry (Raft 5.3, log matching). The voter keeps these entries while the candidate leads in
//! that term, because it accepts entries from no other frontend. So the reply to the first append
//! of the new leader may name that entry (`append.rs`). If another leader wrote the voter's last
//! entry, openraft searches as usual.

use openraft::raft::{VoteRequest, VoteResponse};
use parking_lot::Mutex;

use crate::types::{LeaderId, LogId, TypeConfig};

/// The last entry that a peer and this frontend had in common when the peer granted this frontend
/// its vote, and the leader id that the vote was for. Empty until such an entry is known.
#[derive(Default)]
pub(in crate::raft) struct SharedLogPrefix(Mutex<Option<(LeaderId, LogId)>>);

impl SharedLogPrefix {
    /// Records the reply to a vote request.
    pub fn note(&self, request: &VoteRequest<TypeConfig>, response: &VoteResponse<TypeConfig>) {
        let candidate = request.vote.leader_id;
        if !response.vote_granted || response.vote.leader_id != candidate {
            return;
        }
        if let (Some(own), Some(theirs)) = (request.last_log_id, response.last_log_id)
            && own.leader_id == theirs.leader_id
            && theirs.index <= own.index
        {
            *self.0.lock() = Some((candidate, theirs));
        }
    }

    /// Returns the last entry that the peer is known to share with `leader`, if that is the leader
    /// it voted for.
    pub fn shared(&self, leader: LeaderId) -> Option<LogId> {
        self.0.lock().as_ref().filter(|(voted, _)| *voted == leader).map(|(_, shared)| *shared)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{NodeId, Vote};

    fn leader(term: u64, node: u64) -> LeaderId {
        LeaderId { term, node_id: NodeId(node) }
    }

    fn entry(term: u64, node: u64, index: u64) -> LogId {
        LogId { leader_id: leader(term, node), index }
    }

    /// Returns the shared entry after a vote for (5, 1), where the candidate's last entry is `own`
    /// and the voter's last entry is `theirs`.
    fn known(own: Option<LogId>, theirs: Option<LogId>, granted: bool) -> Option<LogId> {
        let vote = Vote { leader_id: leader(5, 1), committed: false };
        let request = VoteRequest::new(vote, own);
        let response = VoteResponse::new(vote, theirs, granted);
        let votes = SharedLogPrefix::default();
        votes.note(&request, &response);
        assert_eq!(votes.shared(leader(6, 1)), None);
        assert_eq!(votes.shared(leader(5, 2)), None);
        votes.shared(leader(5, 1))
    }

    #[test]
    fn only_an_entry_that_the_candidate_must_have_counts_as_shared() {
        let own = Some(entry(3, 2, 10));
        assert_eq!(known(own, Some(entry(3, 2, 11)), true), None);
        assert_eq!(known(own, Some(entry(3, 1, 9)), true), None);
        assert_eq!(known(own, Some(entry(2, 2, 9)), true), None);
        assert_eq!(known(own, Some(entry(3, 2, 9)), false), None);
        assert_eq!(known(None, Some(entry(3, 2, 9)), true), None);
        assert_eq!(known(own, None, true), None);
        assert_eq!(known(own, Some(entry(3, 2, 10)), true), own);
        assert_eq!(known(own, Some(entry(3, 2, 9)), true), Some(entry(3, 2, 9)));
    }
}
