//! Executes requests of the active module: [`decide`] evaluates them on this frontend. Then this
//! file answers from the state, or proposes the resulting command and answers after this frontend
//! has applied it, or a second after the outcome is known.
//!
//! Steps that most requests do not need have futures in boxes of their own. Otherwise each request
//! would take the memory of the largest step.

mod decide;
mod documents;
mod failures;
mod queue;
mod turns;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use quorate_wire::{Codec, Failure, Reply, errors};
use tokio::time::Instant;

use self::decide::{Decided, Decision, Evaluated};
use self::documents::Written;
use self::failures::{passing, rejected};
use self::turns::{OwnTurn, Progress, Waited};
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

/// The requests that wait for turns.
pub(super) type Queues = queue::Queues<turns::Share>;

/// The result of a proposal.
type Proposed = Result<(Lsn, Outcome), ProposeError>;

/// The end of a proposed command whose outcome is known.
enum Ended {
    /// The command has run.
    Applied(Reply, Lsn),
    /// The command has surely changed nothing, and the request must be evaluated again on a state
    /// that contains this LSN.
    Again(Lsn, Failure),
    /// The command has surely changed nothing.
    Refused(Failure),
}

impl Services {
    /// Executes a request. Once it is cancelled, the next poll ends it, unless its command may be
    /// in the log. So a session that stops waiting can tell whether nothing was changed.
    pub(super) async fn run_module(
        &self,
        context: StatementContext,
        request: Request,
    ) -> Result<Answer, Failure> {
        let (cancel, progress) = (context.cancel.clone(), Progress::default());
        let is_http = matches!(request, Request::Http(_));
        let mut steps = pin!(self.run_steps(context, Arc::new(request), &progress));
        let mut answer = pin!(poll_fn(|waker| {
            match cancel.is_cancelled() && progress.withdraw() {
                true => Poll::Ready(Err(Failure::of(errors::INTERRUPTED, "the request was ended"))),
                false => steps.as_mut().poll(waker),
            }
        }));
        // HTTP clients can turn to another frontend. A proposed command waits for its outcome.
        tokio::select! {
            biased;
            answer = &mut answer => answer,
            () = self.cluster.node().until_cut_off(), if is_http => {
                if !progress.withdraw() {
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
        progress: &Progress,
    ) -> Result<Answer, Failure> {
        let passing = |failure| passing(&request, failure);
        let mut is_deferred = self.wait_unless_deferred(&context, &request).await?;
        let (mut conflicts, mut missing, mut turn, mut paid) = (0, None, None::<OwnTurn<'_>>, None);
        for _ in 0..EVALUATIONS_MAX {
            let (began, given) = (Instant::now(), turn.as_mut().map(OwnTurn::offer));
            let evaluated = self.evaluate_with_documents(&context, &request, given).await;
            let evaluated = evaluated.map_err(passing);
            if let Some(key) = evaluated.as_ref().ok().and_then(Evaluated::wanted_turn) {
                drop((evaluated, turn.take()));
                match Box::pin(self.wait_for_turn(&context, &request, key, progress)).await? {
                    Waited::First(own) => turn = Some(own),
                    Waited::Served(answer) => return Ok(*answer),
                }
                continue;
            }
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
            let decided = match evaluated {
                Ok(evaluated) => self.decide(&context, &request, evaluated).await,
                Err(failure) => Err(failure),
            };
            let Decided { lsn, digest, decision, follow_up, served, work } = match decided {
                Err(why) if turn.as_mut().is_some_and(|own| own.goes_alone_after(&why)) => continue,
                decided => decided?,
            };
            let is_after_command = matches!(decision, Decision::Command(..));
            let follow_up = follow_up.map(|statement| FollowUp { statement, is_after_command });
            let (command, written) = match decision {
                Decision::Listing(listing, view) => {
                    let answer = Box::pin(self.run_listing(&context, view, listing)).await?;
                    return Ok(Answer { follow_up, ..answer });
                }
                Decision::Command(command, written) => (command, written),
                Decision::Reply(reply) => {
                    match self.reply_contents(&context, &request, &reply, &mut missing).await? {
                        Some(documents) => return Ok(Answer { reply, lsn, documents, follow_up }),
                        None => continue,
                    }
                }
            };
            self.cluster.node().proposer().stages().evaluate.record(began.elapsed());
            // A command without documents is refused as it is: see `NextStep` of the interface.
            let may_repeat = written.is_some() && conflicts < CONFLICTS_MAX;
            let written = written.unwrap_or_default();
            let work = if paid.is_some() { 0 } else { work };
            if turn.take_if(|_| self.must_wait(&context, work)).is_some() {
                self.discard(&written);
                paid = self.admit(&context, command.len(), work).await?;
                continue;
            }
            let admitted = self.admit(&context, command.len(), work).await;
            let _admitted = admitted.inspect_err(|_| self.discard(&written))?;
            progress.set_proposed(true);
            let ended = match turn.as_mut().filter(|_| !served.is_empty()) {
                Some(own) => {
                    let (all, command) = ((own, &served), (digest, command));
                    Box::pin(self.propose_together(&context, &request, all, command, &written))
                        .await?
                }
                None => Some(self.propose(&context, &request, digest, command, &written).await?),
            };
            progress.set_proposed(matches!(ended, Some(Ended::Applied(..))));
            match ended {
                Some(Ended::Applied(reply, lsn)) => {
                    if let Some(own) = turn.take() {
                        own.end(lsn);
                    }
                    let answer = self.answer(&context, &request, (reply, lsn), &written).await;
                    self.clean_up(written);
                    return Ok(Answer { follow_up, ..answer? });
                }
                Some(Ended::Again(lsn, failure)) => {
                    if errors::CONFLICT.is(&failure) && !may_repeat {
                        return Err(failure);
                    }
                    conflicts += usize::from(errors::CONFLICT.is(&failure));
                    self.cluster.wait_applied(lsn, context.deadline).await?;
                }
                Some(Ended::Refused(failure)) => return Err(failure),
                None => {}
            }
        }
        Err(rejected(&request, Rejection::ModuleChanged))
    }

    /// Waits until the state is recent enough for a request. Returns true if that is deferred.
    async fn wait_unless_deferred(
        &self,
        context: &StatementContext,
        request: &Request,
    ) -> Result<bool, Failure> {
        let is_deferred = self.barrier.may_defer(context);
        if !is_deferred {
            self.barrier.wait(context).await.map_err(|failure| passing(request, failure))?;
        }
        if self.cluster.machine().view().module(context.module.as_deref()).is_none() {
            // A frontend that has just joined may not have applied the first activation yet.
            self.barrier.catch_up(context.deadline).await?;
        }
        Ok(is_deferred)
    }

    /// Returns the documents for a reply without a command, or `None` if the request must be
    /// evaluated again. `missing` is the document that the last reply has lacked.
    async fn reply_contents(
        &self,
        context: &StatementContext,
        request: &Request,
        reply: &Reply,
        missing: &mut Option<String>,
    ) -> Result<Option<Vec<Bytes>>, Failure> {
        match self.contents(context, request, reply, &[]).await? {
            Ok(documents) => {
                if !documents.is_empty() {
                    // They are charged already, even beyond the limit.
                    self.memory.check()?;
                }
                return Ok(Some(documents));
            }
            Err(location) if missing.as_ref() == Some(&location) => {
                return Err(documents::missing(&location));
            }
            // Another request may have replaced and removed it since the evaluation.
            Err(location) => *missing = Some(location),
        }
        self.barrier.catch_up(context.deadline).await?;
        Ok(None)
    }

    /// Returns the answer for a command that has run.
    async fn answer(
        &self,
        context: &StatementContext,
        request: &Request,
        (reply, lsn): (Reply, Lsn),
        written: &Written,
    ) -> Result<Answer, Failure> {
        let documents = self.contents(context, request, &reply, &written.documents).await;
        let documents = documents
            .and_then(|contents| contents.map_err(|at| documents::missing(&at)))
            .map_err(|failure| documents::unanswered(&failure))?;
        Ok(Answer { reply, lsn: lsn.0, documents, follow_up: None })
    }

    /// Proposes a command and waits for its end.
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
        let proposed = proposer.propose(&context.caller, action, context.deadline).await;
        self.conclude(context, request, proposed, &payload, written).await
    }

    /// Returns the end of a command, or an error if it may have run. Deletes the documents that
    /// were written for it if the command has surely changed nothing.
    async fn conclude(
        &self,
        context: &StatementContext,
        request: &Request,
        proposed: Proposed,
        payload: &Bytes,
        written: &Written,
    ) -> Result<Ended, Failure> {
        let (lsn, outcome) = match proposed {
            Ok(ended) => ended,
            Err(error @ ProposeError::OutcomeUnknown) => return Err(error.failure()),
            Err(error) => {
                self.discard(written);
                return Ok(Ended::Refused(error.failure()));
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
        self.cluster.node().proposer().stages().reply.record(known.elapsed());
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
                    false => Ok(Ended::Refused(failure)),
                }
            }
            Outcome::Rejected(rejection) => {
                self.discard(written);
                // Every frontend logs the trap, with the module's functions, at the same LSN. Only
                // this frontend knows the statement.
                let statement = decide::excerpt(request);
                tracing::warn!(
                    target: "quorate::server::backend::module",
                    lsn = lsn.0, ?rejection, statement, "a command was rejected"
                );
                let failure = self.rejected(context, rejection, (lsn, payload));
                Ok(Ended::Refused(Failure {
                    message: failure.message,
                    ..rejected(request, rejection)
                }))
            }
        }
    }
}
