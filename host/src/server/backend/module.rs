//! Executes requests of the active module: [`decide`] evaluates them on this frontend. Then this
//! file answers from the state, or proposes the resulting command and answers after this frontend
//! has applied it, or a second after the outcome is known.
//!
//! Steps that most requests do not need have futures in boxes of their own. Otherwise each request
//! would take the memory of the largest step.

mod decide;
mod documents;
mod failures;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use bytes::Bytes;
use quorate_wire::{Codec, Failure, Reply, errors};
use tokio::time::Instant;

use self::decide::{Decided, Decision, Evaluated};
use self::documents::Written;
use self::failures::{passing, rejected};
use super::Services;
use crate::raft::ProposeError;
use crate::session::{Answer, FollowUp, Request, StatementContext};
use crate::types::{Action, Lsn, ModuleDigest, Outcome, Rejection};

/// Maximum number of evaluations of one request. A request is evaluated again if another module was
/// activated between evaluation and apply. After the last evaluation, or at its deadline, it fails
/// with a retryable error.
const EVALUATIONS_MAX: usize = 1000;

/// Maximum number of evaluations of one request because its command conflicted with another one.
/// Each conflict means that another command has succeeded.
const CONFLICTS_MAX: usize = 32;

/// The end of a proposed command.
enum Ended {
    /// The command has run.
    Applied(Reply, Lsn),
    /// The command has surely changed nothing, and the request must be evaluated again on a state
    /// that contains this LSN.
    Again(Lsn, Failure),
}

impl Services {
    /// Executes a request. Once it is cancelled, the next poll ends it, unless its command may be
    /// in the log. So a session that stops waiting can tell whether nothing was changed.
    pub(super) async fn run_module(
        &self,
        context: StatementContext,
        request: Request,
    ) -> Result<Answer, Failure> {
        let (cancel, is_proposed) = (context.cancel.clone(), AtomicBool::new(false));
        let is_http = matches!(request, Request::Http(_));
        let mut steps = pin!(self.run_steps(context, Arc::new(request), &is_proposed));
        let mut answer = pin!(poll_fn(|waker| {
            match cancel.is_cancelled() && !is_proposed.load(Ordering::Relaxed) {
                true => Poll::Ready(Err(Failure::of(errors::INTERRUPTED, "the request was ended"))),
                false => steps.as_mut().poll(waker),
            }
        }));
        // HTTP clients can turn to another frontend. A proposed command waits for its outcome.
        tokio::select! {
            biased;
            answer = &mut answer => answer,
            () = self.cluster.node().until_cut_off(), if is_http => {
                if is_proposed.load(Ordering::Relaxed) {
                    return answer.await;
                }
                let message = "this frontend has no contact with a leader that has a majority; \
                               nothing was changed. Use another frontend, or try again later";
                Err(Failure::of(errors::NO_LEADER, message))
            }
        }
    }

    async fn run_steps(
        &self,
        context: StatementContext,
        request: Arc<Request>,
        is_proposed: &AtomicBool,
    ) -> Result<Answer, Failure> {
        let passing = |failure| passing(&request, failure);
        let mut is_deferred = self.barrier.may_defer(&context);
        if !is_deferred {
            self.barrier.wait(&context).await.map_err(passing)?;
        }
        if self.cluster.machine().view().module(context.module.as_deref()).is_none() {
            // A frontend that has just joined may not have applied the first activation yet.
            self.barrier.catch_up(context.deadline).await?;
        }
        let (mut conflicts, mut missing) = (0, None);
        for _ in 0..EVALUATIONS_MAX {
            let began = Instant::now();
            let evaluated = self.evaluate_with_documents(&context, &request).await.map_err(passing);
            if is_deferred && !evaluated.as_ref().is_ok_and(Evaluated::replaces_documents) {
                // `apply` does not check this result, so it must come from a confirmed state. Only
                // a failure at the deadline is final, because no time is left to confirm it.
                if let Some(failure) = evaluated.err()
                    && Instant::now() >= context.deadline
                {
                    return Err(failure);
                }
                self.barrier.wait(&context).await.map_err(passing)?;
                is_deferred = false;
                continue;
            }
            let Decided { lsn, digest, decision, follow_up } =
                self.decide(&context, &request, evaluated?).await?;
            let is_after_command = matches!(decision, Decision::Command(..));
            let follow_up = follow_up.map(|statement| FollowUp { statement, is_after_command });
            let (command, written) = match decision {
                Decision::Listing(listing, view) => {
                    let answer = Box::pin(self.run_listing(&context, view, listing)).await?;
                    return Ok(Answer { follow_up, ..answer });
                }
                Decision::Command(command, written) => {
                    let proposer = self.cluster.node().proposer();
                    proposer.stages().evaluate.record(began.elapsed());
                    (command, written)
                }
                Decision::Reply(reply) => {
                    match self.contents(&context, &request, &reply, &[]).await? {
                        Ok(documents) => {
                            if !documents.is_empty() {
                                // They are charged already, even beyond the limit.
                                self.memory.check()?;
                            }
                            return Ok(Answer { reply, lsn, documents, follow_up });
                        }
                        Err(location) if missing.as_ref() == Some(&location) => {
                            return Err(documents::missing(&location));
                        }
                        // Another request may have replaced and removed it since the evaluation.
                        Err(location) => missing = Some(location),
                    }
                    self.barrier.catch_up(context.deadline).await?;
                    continue;
                }
            };
            // A command without documents is refused as it is: see `NextStep` of the interface.
            let may_repeat = written.is_some() && conflicts < CONFLICTS_MAX;
            let written = written.unwrap_or_default();
            let admitted = self.admit(&context, command.len()).await;
            let _admitted = admitted.inspect_err(|_| self.discard(&written))?;
            is_proposed.store(true, Ordering::Relaxed);
            let ended = self.propose(&context, &request, digest, command, &written).await;
            match ended? {
                Ended::Applied(reply, lsn) => {
                    let documents =
                        self.contents(&context, &request, &reply, &written.documents).await;
                    self.documents.delete_needless(written.deletions);
                    let documents = documents
                        .and_then(|contents| contents.map_err(|at| documents::missing(&at)))
                        .map_err(|failure| documents::unanswered(&failure))?;
                    return Ok(Answer { reply, lsn: lsn.0, documents, follow_up });
                }
                Ended::Again(lsn, failure) => {
                    is_proposed.store(false, Ordering::Relaxed);
                    if errors::CONFLICT.is(&failure) {
                        if !may_repeat {
                            return Err(failure);
                        }
                        conflicts += 1;
                    }
                    self.cluster.wait_applied(lsn, context.deadline).await?;
                }
            }
        }
        Err(rejected(&request, Rejection::ModuleChanged))
    }

    /// Proposes a command and waits for its outcome. Deletes the documents that were written for it
    /// if the command has surely changed nothing, and keeps them if its outcome is unknown.
    async fn propose(
        &self,
        context: &StatementContext,
        request: &Request,
        digest: ModuleDigest,
        payload: Bytes,
        written: &Written,
    ) -> Result<Ended, Failure> {
        let action = Action::Module { digest, payload: payload.clone() };
        let proposer = self.cluster.node().proposer();
        let (lsn, outcome) = match proposer.propose(&context.caller, action, context.deadline).await
        {
            Ok(ended) => ended,
            Err(error) => {
                if error != ProposeError::OutcomeUnknown {
                    self.discard(written);
                }
                return Err(error.failure());
            }
        };
        if outcome == Outcome::Rejected(Rejection::ModuleChanged) {
            if !written.documents.is_empty() {
                // If the states have diverged at the activation, the others may have run it.
                self.cluster.wait_confirmed(lsn, context.deadline).await?;
            }
            self.discard(written);
            return Ok(Ended::Again(lsn, Rejection::ModuleChanged.failure()));
        }
        let known = Instant::now();
        self.cluster.wait_written(lsn, context.deadline).await;
        self.cluster.wait_confirmed(lsn, context.deadline).await?;
        proposer.stages().reply.record(known.elapsed());
        match outcome {
            Outcome::Applied(packed) => match Reply::unpack(&packed) {
                Ok(reply) => Ok(Ended::Applied(reply, lsn)),
                Err(error) => {
                    let message = format!("the module's reply could not be read: {error}");
                    Err(documents::unanswered(&Failure::of(errors::OTHER, message)))
                }
            },
            // The outcome is no longer stored, so the command may have run.
            Outcome::Rejected(Rejection::Stale) => Err(ProposeError::OutcomeUnknown.failure()),
            Outcome::Refused(failure) => {
                self.discard(written);
                match errors::CONFLICT.is(&failure) {
                    true => Ok(Ended::Again(lsn, failure)),
                    false => Err(failure),
                }
            }
            Outcome::Rejected(rejection) => {
                self.discard(written);
                // Every frontend logs the trap, with the module's functions, at the same LSN. Only
                // this frontend knows the statement.
                let statement = decide::excerpt(request);
                tracing::warn!(lsn = lsn.0, ?rejection, statement, "a command was rejected");
                let failure = self.rejected(context, rejection, (lsn, &payload));
                Err(Failure { message: failure.message, ..rejected(request, rejection) })
            }
        }
    }
}
