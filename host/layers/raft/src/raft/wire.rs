//! Converts openraft's messages to gRPC messages and back. Log entries have the same encoding as in
//! the log database.

use std::time::Duration;

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use quorate_wire::DecodeError;

use super::terms::{TermLimit, TermTooFar};
use crate::proto::peer::{self, append_reply, transfer_leader_reply};
use crate::storage::log::Acknowledged;
use crate::types::{LeaderId, LogId, NodeId, TypeConfig, Vote, decode_entry, encode_entry};

/// The reason why a message of another frontend is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum WireError {
    #[error("the message is malformed: {0}")]
    Malformed(#[from] DecodeError),
    #[error(transparent)]
    Term(#[from] TermTooFar),
    #[error("entry {0} was written by a later leader than its sender")]
    Entry(LogId),
}

pub(super) fn vote_out(vote: &Vote) -> peer::Vote {
    peer::Vote {
        term: vote.leader_id.term,
        node: vote.leader_id.node_id.0,
        committed: vote.committed,
    }
}

pub(super) fn vote_in(vote: Option<peer::Vote>, limit: TermLimit) -> Result<Vote, WireError> {
    let vote = vote.ok_or(DecodeError::Range)?;
    Ok(Vote { leader_id: leader(vote.term, vote.node, limit)?, committed: vote.committed })
}

fn leader(term: u64, node: u64, limit: TermLimit) -> Result<LeaderId, WireError> {
    Ok(LeaderId { term: limit.check(term)?, node_id: NodeId(node) })
}

pub(super) fn log_id_out(id: &LogId) -> peer::LogId {
    peer::LogId { term: id.leader_id.term, node: id.leader_id.node_id.0, index: id.index }
}

pub(super) fn log_id_in(
    id: Option<peer::LogId>,
    limit: TermLimit,
) -> Result<Option<LogId>, WireError> {
    let Some(id) = id else { return Ok(None) };
    Ok(Some(LogId { leader_id: leader(id.term, id.node, limit)?, index: id.index }))
}

pub(super) fn append_out(request: &AppendEntriesRequest<TypeConfig>) -> peer::AppendRequest {
    peer::AppendRequest {
        vote: Some(vote_out(&request.vote)),
        previous: request.prev_log_id.as_ref().map(log_id_out),
        committed: request.leader_commit.as_ref().map(log_id_out),
        entries: request.entries.iter().map(|entry| Bytes::from(encode_entry(entry))).collect(),
        acknowledged: Vec::new(),
        majority_age_ms: None,
    }
}

/// Converts a heartbeat, and adds the last entry that each member has acknowledged.
pub(super) fn heartbeat_out(
    request: &AppendEntriesRequest<TypeConfig>,
    acknowledged: &Acknowledged,
) -> peer::AppendRequest {
    peer::AppendRequest { acknowledged: acknowledged_out(acknowledged), ..append_out(request) }
}

fn acknowledged_out(entries: &Acknowledged) -> Vec<peer::Acknowledged> {
    let entry = |(node, last): (&NodeId, &LogId)| peer::Acknowledged {
        node: node.0,
        last: Some(log_id_out(last)),
    };
    entries.iter().map(entry).collect()
}

pub(super) fn acknowledged_in(
    entries: &[peer::Acknowledged],
    limit: TermLimit,
) -> Result<Acknowledged, WireError> {
    let entry = |entry: &peer::Acknowledged| {
        let last = log_id_in(entry.last, limit)?.ok_or(DecodeError::Range)?;
        Ok((NodeId(entry.node), last))
    };
    entries.iter().map(entry).collect()
}

pub(super) fn append_in(
    request: peer::AppendRequest,
    limit: TermLimit,
) -> Result<AppendEntriesRequest<TypeConfig>, WireError> {
    let vote = vote_in(request.vote, limit)?;
    let entries: Vec<_> = request.entries.iter().map(decode_entry).collect::<Result<_, _>>()?;
    if let Some(entry) = entries.iter().find(|entry| entry.log_id.leader_id > vote.leader_id) {
        return Err(WireError::Entry(entry.log_id));
    }
    Ok(AppendEntriesRequest {
        vote,
        prev_log_id: log_id_in(request.previous, limit)?,
        leader_commit: log_id_in(request.committed, limit)?,
        entries,
    })
}

pub(super) fn appended_out(result: AppendResult<TypeConfig>) -> peer::AppendReply {
    let result = match result {
        Ok(matched) => append_reply::Result::Matched(peer::Matched {
            log_id: matched.as_ref().map(log_id_out),
        }),
        Err(AppendError::Conflict { log_id, .. }) => {
            append_reply::Result::Conflict(log_id_out(&log_id))
        }
        Err(AppendError::HigherVote(vote)) => append_reply::Result::HigherVote(vote_out(&vote)),
    };
    peer::AppendReply { result: Some(result) }
}

pub(super) fn appended_in(
    reply: peer::AppendReply,
    limit: TermLimit,
) -> Result<AppendResult<TypeConfig>, WireError> {
    Ok(match reply.result.ok_or(DecodeError::Range)? {
        append_reply::Result::Matched(matched) => Ok(log_id_in(matched.log_id, limit)?),
        append_reply::Result::Conflict(at) => {
            let leader_id = leader(at.term, at.node, limit)?;
            Err(AppendError::Conflict { log_id: LogId { leader_id, index: at.index }, hint: None })
        }
        append_reply::Result::HigherVote(vote) => {
            Err(AppendError::HigherVote(vote_in(Some(vote), limit)?))
        }
    })
}

/// Converts a request of a candidate that waits for the reply for `patience`. Adds the last entry
/// that each member has acknowledged.
pub(super) fn vote_request_out(
    request: &VoteRequest<TypeConfig>,
    patience: Duration,
    acknowledged: &Acknowledged,
) -> peer::VoteRequest {
    peer::VoteRequest {
        vote: Some(vote_out(&request.vote)),
        last_log_id: request.last_log_id.as_ref().map(log_id_out),
        leadership_transfer: request.leadership_transfer_from.is_some(),
        patience_ms: u64::try_from(patience.as_millis()).unwrap_or(u64::MAX),
        acknowledged: acknowledged_out(acknowledged),
    }
}

/// The message does not name the leader that has handed over. `service.rs` judges its flag.
pub(super) fn vote_request_in(
    request: peer::VoteRequest,
    limit: TermLimit,
) -> Result<VoteRequest<TypeConfig>, WireError> {
    Ok(VoteRequest::new(vote_in(request.vote, limit)?, log_id_in(request.last_log_id, limit)?))
}

/// Converts the reply of a voter, and adds the last entry that each member has acknowledged.
pub(super) fn voted_out(
    response: &VoteResponse<TypeConfig>,
    acknowledged: &Acknowledged,
) -> peer::VoteReply {
    peer::VoteReply {
        vote: Some(vote_out(&response.vote)),
        granted: response.vote_granted,
        last_log_id: response.last_log_id.as_ref().map(log_id_out),
        acknowledged: acknowledged_out(acknowledged),
    }
}

pub(super) fn voted_in(
    reply: peer::VoteReply,
    limit: TermLimit,
) -> Result<VoteResponse<TypeConfig>, WireError> {
    Ok(VoteResponse {
        vote: vote_in(reply.vote, limit)?,
        vote_granted: reply.granted,
        last_log_id: log_id_in(reply.last_log_id, limit)?,
    })
}

pub(super) fn transfer_out(
    request: &TransferLeaderRequest<TypeConfig>,
) -> peer::TransferLeaderRequest {
    peer::TransferLeaderRequest {
        from: Some(vote_out(request.from_leader())),
        to: request.to_node_id().0,
        last_log_id: request.last_log_id().map(log_id_out),
    }
}

pub(super) fn transfer_in(
    request: peer::TransferLeaderRequest,
    limit: TermLimit,
) -> Result<TransferLeaderRequest<TypeConfig>, WireError> {
    let last_log_id = log_id_in(request.last_log_id, limit)?;
    Ok(TransferLeaderRequest::new(vote_in(request.from, limit)?, NodeId(request.to), last_log_id))
}

pub(super) fn transferred_out(
    response: TransferLeaderResponse<TypeConfig>,
) -> peer::TransferLeaderReply {
    let refusal = response.err().map(|error| match error {
        TransferLeaderError::VoteChanged { actual, .. } => {
            transfer_leader_reply::Refusal::VoteChanged(vote_out(&actual))
        }
        TransferLeaderError::LogNotFlushed { actual, .. } => {
            let log_id = actual.as_ref().map(log_id_out);
            transfer_leader_reply::Refusal::NotFlushed(peer::Matched { log_id })
        }
    });
    peer::TransferLeaderReply { refusal }
}

pub(super) fn transferred_in(
    request: &TransferLeaderRequest<TypeConfig>,
    reply: peer::TransferLeaderReply,
) -> Result<TransferLeaderResponse<TypeConfig>, WireError> {
    let limit = TermLimit::of(request.from_leader());
    Ok(match reply.refusal {
        None => Ok(()),
        Some(transfer_leader_reply::Refusal::VoteChanged(vote)) => {
            Err(TransferLeaderError::VoteChanged {
                expected: *request.from_leader(),
                actual: vote_in(Some(vote), limit)?,
            })
        }
        Some(transfer_leader_reply::Refusal::NotFlushed(at)) => {
            Err(TransferLeaderError::LogNotFlushed {
                expected: request.last_log_id().copied(),
                actual: log_id_in(at.log_id, limit)?,
            })
        }
    })
}
