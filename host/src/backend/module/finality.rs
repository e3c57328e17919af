//! Finds out whether the refusal of a call holds for all its attempts.
//!
//! A proxy may still have an earlier attempt, which could run after the client has heard "no". So a
//! refusal is final only if one state proves it: the key has this very answer, or it has none and
//! the client's order is closed up to this request. A command closes its request when it fails in
//! `apply`. For a refusal before the log, this file closes the request with an empty command.

use bytes::Bytes;
use quorate_wire::{Body, Failure};

use super::resolve::{RequestKind, ResolvedRequest};
use super::{Services, proposal};
use crate::cluster::modules::shares::CommandSize;
use crate::session::{Answer, Request, StatementContext, Verdict};
use crate::state_machine::UsedKey;
use crate::types::{
    Action, CallOrder, CallerClaims, IdempotencyKey, KeyedCommand, ModuleDigest, OrderRole,
    Outcome, Room,
};

/// Returns the verdict on this attempt alone.
pub(super) fn own_verdict(request: &Request, answer: &Result<Answer, Failure>) -> Verdict {
    let answer = match answer {
        Ok(answer) => answer,
        Err(failure) => return Verdict::of_failure(failure),
    };
    match (&answer.reply.body, *request.receipt().verdict.lock()) {
        (_, Some(of_undone_batch)) => of_undone_batch,
        (Body::Http(_), None) if answer.has_written => Verdict::Final,
        (Body::Http(http), None) => Verdict::of_status(http.status),
        (_, None) => Verdict::Unknown,
    }
}

impl ResolvedRequest {
    /// Returns the verdict on all attempts with a key, unless one of them can still run.
    fn proven_verdict(
        &self,
        (user, key): (u64, &IdempotencyKey),
        answer: &Result<Answer, Failure>,
        own: Verdict,
    ) -> Option<Verdict> {
        let (view, module) = (&self.view, self.active.name());
        let kept = match view.used_key(module, user, key).ok()? {
            Some(UsedKey::Answered(kept)) => kept,
            Some(UsedKey::Released | UsedKey::Expired { .. }) => return Some(own),
            None => {
                let is_closed = view.has_closed_request(module, user, key.order.as_ref()?).ok()?;
                return (is_closed && own == Verdict::Refused).then_some(Verdict::Final);
            }
        };

        let is_this_answer = match (answer, &kept.outcome) {
            // Another request has the key, so no attempt of this one has run.
            _ if kept.request != key.request => own == Verdict::Refused,
            (Ok(answer), Outcome::Applied(_)) => {
                answer.lsn == kept.lsn.0 && matches!(answer.reply.body, Body::Http(_))
            }
            (Err(failure), Outcome::Refused(first)) => failure == first,
            (Err(_), Outcome::Rejected(_)) => own == Verdict::Refused,
            _ => false,
        };
        // Otherwise another attempt has run meanwhile, and the next one gets its answer.
        Some(if is_this_answer { Verdict::Final } else { Verdict::Unknown })
    }
}

impl Services {
    /// Returns the verdict on all attempts of a request. `own` is that on this attempt.
    pub(super) async fn verdict_on_all_attempts(
        &self,
        context: &StatementContext,
        request: &Request,
        answer: &Result<Answer, Failure>,
        own: Verdict,
    ) -> Verdict {
        let user = context.caller.id;
        let Ok(resolved) = self.resolve(context, request) else { return own };
        if resolved.kind == RequestKind::Query && own == Verdict::Refused {
            return Verdict::Final;
        }
        let Ok(Some(key)) = resolved.idempotency_key(user, request) else { return own };
        if let Some(proven) = resolved.proven_verdict((user, &key), answer, own) {
            return proven;
        }

        let digest = resolved.active.digest;
        drop(resolved);
        let (Verdict::Refused, Some(order)) = (own, key.order.clone()) else { return own };
        let order = Some(CallOrder { role: OrderRole::Closes, ..order });
        self.close_request(context, request, IdempotencyKey { order, ..key.clone() }, digest).await;

        let Ok(resolved) = self.resolve(context, request) else { return own };
        resolved.proven_verdict((user, &key), answer, own).unwrap_or(own)
    }

    /// Logs a command that only closes its request, and waits until this frontend has applied it.
    /// After a failure the state proves nothing, and the refusal is not final.
    async fn close_request(
        &self,
        context: &StatementContext,
        request: &Request,
        key: IdempotencyKey,
        digest: ModuleDigest,
    ) {
        let size = CommandSize { bytes: 0, calls: 1 };
        let Ok(_admitted) = self.admit(context, size, 0).await else { return };
        let command = KeyedCommand { key, may_repeat: false, digest, payload: Bytes::new() };
        let action = (Action::Keyed(command), Room::Takes, CallerClaims::None);
        let proposed = proposal(&self.cluster, (context, request), action, context.deadline).await;
        if let Ok((lsn, _)) = proposed {
            self.cluster.wait_written(lsn, context.deadline).await;
        }
    }
}
