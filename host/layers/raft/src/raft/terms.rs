//! Limits the terms that are accepted from other frontends.
//!
//! A Raft node adopts every higher term that it receives, and stores it. A single message with the
//! highest possible term would prevent all later elections, because an election needs a higher
//! term. Requests and replies are therefore refused if no working cluster could have reached their
//! term.

use openraft::async_runtime::watch::WatchReceiver;

use super::Raft;
use crate::types::Vote;

/// Maximum number of terms by which a message may be ahead of its receiver. Each election takes one
/// term: a cluster that holds ten elections a second needs thirteen years for so many.
const TERM_LEAD_MAX: u64 = 1 << 32;

/// The highest term that is accepted from a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TermLimit(u64);

/// The error for a term beyond the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("refused term {term}: it is more than {TERM_LEAD_MAX} ahead of this frontend's term")]
pub(super) struct TermTooFar {
    term: u64,
}

impl TermLimit {
    /// Returns the limit for messages to a frontend whose current term is `own`.
    pub fn after(own: u64) -> Self {
        Self(own.saturating_add(TERM_LEAD_MAX))
    }

    /// Returns the limit relative to the term of `vote`. For a reply, `vote` is the one in the
    /// request that this frontend sent.
    pub fn of(vote: &Vote) -> Self {
        Self::after(vote.leader_id.term)
    }

    /// Returns the limit relative to the current term of this frontend.
    pub fn here(raft: &Raft) -> Self {
        Self::of(&raft.metrics().borrow_watched().vote)
    }

    /// Returns `term`, or an error if it is beyond the limit.
    pub fn check(self, term: u64) -> Result<u64, TermTooFar> {
        if term > self.0 { Err(TermTooFar { term }) } else { Ok(term) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_term_may_be_ahead_by_the_longest_absence_and_no_more() {
        let limit = TermLimit::after(7);
        for term in [0, 7, 8, 7 + TERM_LEAD_MAX] {
            assert_eq!(limit.check(term), Ok(term));
        }
        for term in [8 + TERM_LEAD_MAX, u64::MAX] {
            assert_eq!(limit.check(term), Err(TermTooFar { term }));
        }
    }
}
