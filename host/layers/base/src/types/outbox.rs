//! The commands by which requests of modules leave the cluster, and webhooks come in. They belong
//! to level 10. `docs/internals/outboxes.md` has the design.

use bytes::Bytes;
use quorate_wire::codec;
use quorate_wire::outbound::{Response, Webhook};
use sha2::{Digest, Sha256};

use super::ids::{ClusterId, ModuleDigest};

/// The maximum number of requests in one claim.
pub const CLAIM_REQUESTS_MAX: usize = 256;

/// A command about the outboxes or hooks of modules. It names a module and no place, because an
/// answer must be recorded even if its module is no longer active.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutboxCommand {
    /// Claims those of the requests that are due and unclaimed. The reply has their number. A
    /// request may leave only after this command is applied, and only once for each claim.
    Claim {
        /// The name of the module.
        module: String,
        /// The ids of the requests. Those beyond [`CLAIM_REQUESTS_MAX`] are passed over.
        requests: Vec<Bytes>,
        /// The id by which the sender finds the claimed requests, and finishes them.
        claim: ClaimId,
        /// The time after which a leader takes the attempts for lost, in microseconds.
        lease_us: u64,
    },
    /// Ends an attempt: plans the next one, or runs the handler. Does nothing unless the request
    /// still has this claim.
    Finish {
        /// The name of the module.
        module: String,
        /// The id of the request.
        request: Bytes,
        /// The claim of the attempt.
        claim: ClaimId,
        /// The result of the attempt.
        result: AttemptResult,
    },
    /// Ends a request with the answer `Unknown`, by order of an operator.
    End {
        /// The name of the module.
        module: String,
        /// The id of the request.
        request: Bytes,
    },
    /// Lets requests leave again after a restore or recovery.
    Resume,
    /// Keeps the jobs of all modules from running. A restore writes this command.
    HoldJobs,
    /// Lets jobs run again.
    ResumeJobs,
    /// Runs a hook, unless it has taken this delivery. The reply has 1 or 0. If the hook fails,
    /// that is the outcome, and the delivery is not remembered.
    Deliver {
        /// The name of the module.
        module: String,
        /// The version of the module. With it, the leader admits the command as one of that module,
        /// and so refuses it on a full disk. Applying ignores it, because a dry run has another.
        digest: ModuleDigest,
        /// The receiver whose signature the host has checked.
        receiver: String,
        /// A hash of signed bytes that are the same in each repetition.
        delivery: [u8; 32],
        /// The body and the chosen headers.
        webhook: Webhook,
    },
}
codec!(enum OutboxCommand {
    0 = Claim { module, requests, claim, lease_us },
    1 = Finish { module, request, claim, result },
    2 = End { module, request },
    3 = Resume,
    4 = HoldJobs,
    5 = ResumeJobs,
    6 = Deliver { module, digest, receiver, delivery, webhook },
});

impl OutboxCommand {
    /// Returns the name of the module whose code the command may run.
    pub fn called_module(&self) -> Option<&str> {
        match self {
            Self::Finish { module, .. } | Self::Deliver { module, .. } => Some(module),
            _ => None,
        }
    }
}

/// Identifies a claim. No two claims may have the same id: a term has one leader, which does not
/// resume the term after a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimId {
    /// The term in which the sender leads.
    pub term: u64,
    /// A number that the sender raises with each claim.
    pub number: u64,
}
codec!(struct ClaimId { term, number });

/// The facts that a sender has learnt from one attempt. They enter the log, so the sender must have
/// blanked all secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttemptResult {
    /// The receiver has answered.
    Answered {
        /// The status code.
        status: u16,
        /// The headers and the body.
        response: Response,
        /// The pause that the header `Retry-After` asks for, in microseconds, or 0.
        retry_after_us: u64,
    },
    /// No byte of the request has left, for this reason. A later attempt may succeed.
    Unsent(String),
    /// No byte has left, and none will, for example because the path leads elsewhere.
    Invalid(String),
    /// The request may have arrived, but no answer has. This is also the end of an expired claim.
    Lost(String),
}
codec!(enum AttemptResult {
    0 = Answered { status, response, retry_after_us },
    1 = Unsent(reason),
    2 = Invalid(reason),
    3 = Lost(reason),
});

/// Returns the header `Idempotency-Key` for the id of a request, which has its outbox and key.
///
/// A restore keeps the id of the cluster. After it, the same request is made in another entry and
/// epoch, so neither may count. The key has 32 characters, because some providers take fewer than
/// 40.
pub fn outbound_idempotency_key(cluster: ClusterId, module: &str, request: &[u8]) -> String {
    let mut hash = Sha256::new();
    hash.update(b"quorate outbox");
    hash.update(cluster.0.to_be_bytes());
    hash.update((module.len() as u64).to_be_bytes());
    hash.update(module);
    hash.update(request);
    let hash: [u8; 32] = hash.finalize().into();
    hex::encode(&hash[..16])
}

#[cfg(test)]
mod tests {
    use quorate_wire::Codec;

    use super::*;
    use crate::types::HostCommand;

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_claim_and_of_its_end_are_fixed() {
        let (module, request) = ("m".to_owned(), Bytes::from_static(b"r"));
        let (claim, requests) = (ClaimId { term: 2, number: 3 }, vec![request.clone()]);
        let first = OutboxCommand::Claim { module: module.clone(), requests, claim, lease_us: 4 };
        assert_eq!(HostCommand::Outbox(first).pack(), b"\x10\x00\x01m\x01\x01r\x02\x03\x04");
        let result = AttemptResult::Lost("x".into());
        let second = OutboxCommand::Finish { module, request, claim, result };
        assert_eq!(second.pack(), b"\x01\x01m\x01r\x02\x03\x03\x01x");
    }

    /// With another key, a request that waits through an upgrade would take effect twice.
    #[test]
    fn the_idempotency_key_of_a_request_never_changes() {
        let key = outbound_idempotency_key(ClusterId(77), "shop", b"request");
        assert_eq!(key, "d26e6433a3541ba5b5b66b0a624427ce");
    }
}
