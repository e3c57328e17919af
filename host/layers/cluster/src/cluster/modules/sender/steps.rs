//! The three steps of an attempt at a request: claim it, send it, and log its result.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate_wire::Header;
use quorate_wire::outbound::{OutboundRequest, Response};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use super::read;
use crate::cluster::Cluster;
use crate::faults::{Repair, lacks};
use crate::receivers::{Answer, Receiver, Request, SendOutcome};
use crate::state_machine::MachineView;
use crate::types::{
    AttemptResult, ClaimId, HostCommand, OutboxCommand, ViewError, outbound_idempotency_key,
};
use crate::wasm::WaitingRequest;

/// The time by which a lease exceeds the receiver's time limit. A request may begin to leave in the
/// first half of it, which leaves the second half for its `Finish`.
const LEASE_MARGIN: Duration = Duration::from_secs(10);
/// The pause after a command that has failed.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The time for which a `Finish` is repeated while no leader takes it.
const FINISH_TIME_MAX: Duration = Duration::from_secs(3600);
/// The attempt from which a success counts although its body has broken off. Otherwise a receiver
/// that always breaks off would turn a known status into `Unknown`.
const BROKEN_ATTEMPTS_MAX: u32 = 4;
/// Each `Finish` in flight takes a permit, and a further one for so many bytes of its body. All
/// together thus leave most of the proposer's queue to clients.
pub(super) const FINISH_PERMITS: usize = 1024;
const PERMIT_BYTES: usize = 16 << 10;

const LATE_CLAIM: &str = "the cluster has not logged the attempt in time";

/// A module, and a receiver of its requests.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Route {
    pub module: String,
    pub receiver: String,
}

/// A claim that is yet to be proposed.
pub(super) struct Claim {
    pub route: Route,
    pub id: ClaimId,
    /// The receiver, or the reason why the module cannot use it on this frontend.
    pub receiver: Result<Arc<Receiver>, String>,
}

/// One request under one claim.
pub(super) struct Attempt {
    pub route: Route,
    pub claim: ClaimId,
    pub id: Bytes,
}

/// All that a claimed request needs to leave.
pub(super) struct Dispatch {
    receiver: Arc<Receiver>,
    request: OutboundRequest,
    /// True if a success whose body breaks off is a reason to repeat the request.
    awaits_body: bool,
    /// The last moment at which it may leave. This does not rely on the clock of the cluster, of
    /// which a frontend that was cut off knows little.
    latest: Instant,
}

/// The result of a step.
pub(super) enum StepEnd {
    /// Each attempt has its dispatch, or the reason why it must not leave.
    Claimed(Route, Vec<(Attempt, Result<Dispatch, String>)>),
    Sent(Attempt, AttemptResult),
    Finished(Attempt),
}

impl Claim {
    /// Claims requests, and reads those that it has got.
    pub async fn make(self, cluster: Cluster, ids: Vec<Bytes>) -> StepEnd {
        let latest = Instant::now() + LEASE_MARGIN / 2;
        let attempt = |id: Bytes| Attempt { route: self.route.clone(), claim: self.id, id };
        let mut attempts = Vec::new();
        if let Some(claimed) = self.propose(&cluster, ids.clone()).await {
            for (id, waiting, request) in claimed {
                let awaits_body =
                    waiting.outbox.repeat_hours > 0 && waiting.attempts < BROKEN_ATTEMPTS_MAX;
                let receiver = self.receiver.clone();
                let dispatch =
                    receiver.map(|receiver| Dispatch { receiver, request, awaits_body, latest });
                attempts.push((attempt(id), dispatch));
            }
        } else {
            // The claim may take effect all the same. Its expiry would cast doubt on requests that
            // have never left.
            sleep(RETRY_PAUSE).await;
            attempts.extend(ids.into_iter().map(|id| (attempt(id), Err(LATE_CLAIM.to_owned()))));
        }
        StepEnd::Claimed(self.route.clone(), attempts)
    }

    /// Returns the requests that have this claim, or `None` if that is unknown.
    async fn propose(
        &self,
        cluster: &Cluster,
        ids: Vec<Bytes>,
    ) -> Option<Vec<(Bytes, WaitingRequest, OutboundRequest)>> {
        let (module, claim) = (self.route.module.clone(), self.id);
        let timeout = self.receiver.as_ref().map_or(Duration::ZERO, |receiver| receiver.timeout);
        let lease_us = micros(timeout + LEASE_MARGIN);
        let command =
            OutboxCommand::Claim { module: module.clone(), requests: ids.clone(), claim, lease_us };
        let lsn = cluster.propose(HostCommand::Outbox(command)).await.ok()?;
        if cluster.machine().view().lsn() < lsn {
            return None;
        }

        let find = move |view: &MachineView| -> Result<_, ViewError> {
            let mut claimed = Vec::new();
            for id in ids {
                if let Some((waiting, request)) = view.claimed_request(&module, &id, claim)? {
                    claimed.push((id, waiting, request));
                }
            }
            Ok(claimed)
        };
        read(cluster, find).await
    }
}

impl Attempt {
    /// Sends the request once, if it may leave.
    pub async fn send(self, cluster: Cluster, dispatch: Result<Dispatch, String>) -> StepEnd {
        let Dispatch { receiver, request, awaits_body, .. } = match dispatch {
            Ok(dispatch) if Instant::now() <= dispatch.latest => dispatch,
            Ok(_) => return StepEnd::Sent(self, AttemptResult::Unsent(LATE_CLAIM.to_owned())),
            Err(reason) => return StepEnd::Sent(self, AttemptResult::Unsent(reason)),
        };

        let mut idempotency_key =
            outbound_idempotency_key(cluster.identity().cluster, &self.route.module, &self.id);
        if lacks(Repair::LastingKeys) {
            idempotency_key += &self.claim.term.to_string();
        }
        let OutboundRequest { method, path, headers, body } = request;
        let headers = headers.into_iter().map(|header| (header.name, header.value)).collect();
        let request = Request { method, path, headers, body, idempotency_key };

        let transport = &*cluster.environment().transport;
        let outcome = receiver.send(transport, request, cluster.clock_us()).await;

        // Such a request ends at once, so no table shows the reason, and its handler gets none.
        if let SendOutcome::NotSent { reason, is_invalid: true } = &outcome {
            let module = &self.route.module;
            crate::logging::warn!("a request of module '{module}' is not allowed: {reason}");
        }
        StepEnd::Sent(self, result_of(outcome, awaits_body))
    }

    /// Logs the result, through whichever frontend leads. A second `Finish` does nothing, so an
    /// unknown outcome is a reason to repeat it.
    pub async fn finish(
        self,
        cluster: Cluster,
        result: AttemptResult,
        room: Arc<Semaphore>,
    ) -> StepEnd {
        let body_bytes = match &result {
            AttemptResult::Answered { response, .. } => response.body.len(),
            _ => 0,
        };
        let _permits = room.acquire_many(1 + (body_bytes / PERMIT_BYTES) as u32).await;

        let (module, request) = (self.route.module.clone(), self.id.clone());
        let command = OutboxCommand::Finish { module, request, claim: self.claim, result };
        let deadline = Instant::now() + FINISH_TIME_MAX;
        while let Err(failure) = cluster.propose(HostCommand::Outbox(command.clone())).await {
            if cluster.inner.sender_stop.asked.is_cancelled() || Instant::now() >= deadline {
                let module = &self.route.module;
                crate::logging::warn!("a result for module '{module}' may be lost: {failure}");
                break;
            }
            sleep(RETRY_PAUSE).await;
        }
        StepEnd::Finished(self)
    }
}

fn result_of(outcome: SendOutcome, awaits_body: bool) -> AttemptResult {
    match outcome {
        SendOutcome::Answered(Answer { status: 200..300, is_broken_off: true, .. })
            if awaits_body =>
        {
            AttemptResult::Lost("the body of the answer has broken off".to_owned())
        }
        SendOutcome::Answered(Answer {
            status, headers, body, lacks_headers, retry_after, ..
        }) => {
            let headers = headers.into_iter().map(|(name, value)| Header { name, value }).collect();
            let is_truncated = body.is_none() || lacks_headers;
            let mut response = Response { headers, body: body.unwrap_or_default(), is_truncated };
            response.truncate();
            let retry_after_us = retry_after.map_or(0, micros);
            AttemptResult::Answered { status, response, retry_after_us }
        }
        SendOutcome::NotSent { reason, is_invalid: true } => AttemptResult::Invalid(reason),
        SendOutcome::NotSent { reason, is_invalid: false } => AttemptResult::Unsent(reason),
        SendOutcome::Unknown { reason } if lacks(Repair::DoubtedAttempts) => {
            AttemptResult::Unsent(reason)
        }
        SendOutcome::Unknown { reason } => AttemptResult::Lost(reason),
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_answer_is_truncated_unless_a_repetition_may_get_the_body_of_a_success() {
        let broken = |status| Answer { status, is_broken_off: true, ..Answer::default() };
        let is_truncated =
            |answer, awaits_body| match result_of(SendOutcome::Answered(answer), awaits_body) {
                AttemptResult::Answered { response, .. } => Some(response.is_truncated),
                _ => None,
            };
        assert_eq!(is_truncated(broken(200), true), None);
        assert_eq!(is_truncated(broken(200), false), Some(true));
        assert_eq!(is_truncated(broken(402), true), Some(true));

        for lacks_headers in [false, true] {
            let answer = Answer { body: Some(Vec::new()), lacks_headers, ..Answer::default() };
            assert_eq!(is_truncated(answer, true), Some(lacks_headers));
        }
    }
}
