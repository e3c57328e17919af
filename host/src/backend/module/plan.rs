//! Settles all that the host knows about a request before the module evaluates it.

use quorate_wire::{Failure, Reply};

use super::Services;
use super::batches::wrong_method;
use super::failures::passing;
use super::resolve::{RequestKind, ResolvedRequest};
use crate::backend::permission::check_module;
use crate::session::{BATCH_PATH, Request, StatementContext};
use crate::types::{IdempotencyKey, Lsn};

/// The way of one evaluation. All of it comes from the view in `resolved`.
pub(super) struct EvaluationPlan {
    pub resolved: ResolvedRequest,
    /// True if the host takes the request apart into the calls of a batch.
    pub is_batch: bool,
    pub key: Option<IdempotencyKey>,
    /// An answer that needs no evaluation: the first one for the key, or that to a wrong method.
    pub answer: Option<(Reply, Lsn)>,
}

impl EvaluationPlan {
    /// Returns whether an evaluation on an old state is worth trying. A query needs the barrier, so
    /// it would only be evaluated twice.
    pub fn may_precede_barrier(&self, request: &Request) -> bool {
        // Only the present level tells whether the quotes belong to a key, and whether an order
        // must be dropped.
        let needs_level = self
            .key
            .as_ref()
            .is_some_and(|key| key.text.starts_with('"') || key.order.as_ref() != request.order());
        self.resolved.may_be_command(request) && self.answer.is_none() && !needs_level
    }
}

impl Services {
    /// Resolves a request, and looks up its key.
    pub(super) async fn plan_evaluation(
        &self,
        context: &StatementContext,
        request: &Request,
    ) -> Result<EvaluationPlan, Failure> {
        let resolved = self.resolve(context, request).map_err(|why| passing(request, why))?;

        let mut is_batch = false;
        if let (RequestKind::Batch, Some(method)) = (resolved.kind, request.method())
            && !self.module_has_route(context, &resolved, method, BATCH_PATH).await?
        {
            if request.call().is_none() {
                let answer = Some((wrong_method(), resolved.view.lsn()));
                return Ok(EvaluationPlan { resolved, is_batch, key: None, answer });
            }
            is_batch = true;
        } else if resolved.kind == RequestKind::Batch {
            // The module answers the path itself, so no mark of a call covers the request.
            check_module(&resolved.view, &context.caller, &resolved.active)?;
        }

        // If this state has the effect of an earlier request with the key, it also has its answer.
        // If it lacks both, `apply` refuses the command.
        let user = context.caller.id;
        let key = resolved.idempotency_key(user, request)?;
        let answer = match &key {
            Some(key) => resolved.first_answer(user, key)?,
            None => None,
        };
        Ok(EvaluationPlan { resolved, is_batch, key, answer })
    }
}
