//! Executes requests of the active module, in the order of [`stages`]. [`decide`] evaluates them on
//! this frontend. The answer comes from the state, or this file proposes the resulting command and
//! answers after this frontend has applied it, or a second after the outcome is known.

mod application;
mod batches;
mod counted;
mod decide;
mod defaults;
mod documents;
mod failures;
mod finality;
mod imports;
mod keys;
mod own_routes;
mod plan;
mod queue;
mod resolve;
mod stages;
mod turns;

use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::Weak;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use quorate_sql::{begins_with_any, quote_string, redacted};
use quorate_wire::{Codec, Failure, Reply, errors};
use tokio::time::{Instant, timeout_at};

use self::decide::Closing;
use self::documents::Written;
use self::failures::{aborted, rejected, with_limits};
pub(super) use self::failures::{rendered, trapped};
use self::finality::own_verdict;
pub(super) use self::own_routes::FreePaths;
pub(super) use self::resolve::{RequestKind, ResolvedRequest};
use self::stages::{PendingCommand, StagedRequest};
use self::turns::Progress;
use super::Services;
use crate::cluster::Cluster;
use crate::contract;
use crate::raft::ProposeError;
use crate::session::trace::TimedStage;
use crate::session::{Answer, AuditEvent, AuditKind, Request, StatementContext, Verdict};
use crate::state_machine::{Active, AwaitedReply};
use crate::types::{Action, Caller, CallerClaims, Lsn, Outcome, Rejection, Room};

/// Maximum time by which an epilogue delays the answer to its request.
const EPILOGUE_TIME: Duration = Duration::from_secs(3);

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
    /// The same, because it has used up its fuel.
    OutOfFuel(Failure),
}

/// Returns the effect of a request on a full disk, for a module that declares no such effects.
fn undeclared_room(request: &Request) -> Room {
    match request.text() {
        Some(text) => contract::undeclared_room_of_statement(text),
        None => request.method().map_or(Room::Takes, contract::undeclared_room_of_method),
    }
}

/// Proposes the command of a request. An HTTP client can turn to another frontend, so it does not
/// wait at one that is cut off, unless the command may have been sent.
fn proposal(
    cluster: &Cluster,
    (context, request): (&StatementContext, &Request),
    (action, room, claims): (Action, Room, CallerClaims),
    deadline: Instant,
) -> impl Future<Output = Proposed> + use<> {
    let (cluster, caller) = (cluster.clone(), Caller { claims, ..context.caller.clone() });
    let is_http = request.is_http();
    async move {
        let node = cluster.node();
        let give_up = async { if is_http { node.until_cut_off().await } else { pending().await } };
        let mut reply = AwaitedReply::new(cluster.machine());
        let on_open = |request| reply.expect(request);
        let proposer = node.proposer();
        let proposed =
            proposer.propose_or_give_up(&caller, action, room, deadline, give_up, on_open);
        let (lsn, outcome) = proposed.await?;
        Ok((lsn, reply.completed(lsn, outcome, deadline.into_std()).await))
    }
}

impl Services {
    /// Executes a request. Once it is cancelled, the next poll ends it, unless its command may be
    /// in the log. So a session that stops waiting can tell whether nothing was changed.
    pub(super) async fn run_module(
        &self,
        context: StatementContext,
        request: &Request,
    ) -> Result<Answer, Failure> {
        let mut closing = Closing::default();
        let mut answer = self.run_stages(&context, request, &mut closing).await;
        let Closing { epilogue, defaults } = closing;
        if let Some(defaults) = defaults
            && let Ok(plain) = answer
        {
            answer = Box::pin(self.with_defaults(plain, defaults)).await;
        }
        answer = answer.and_then(|answer| self.within_user_memory(context.caller.id, answer));
        if let Some(text) = request.text() {
            answer = answer.map_err(|failure| self.with_other_module(&context, text, failure));
        }
        if let Ok(answer) = &mut answer {
            self.add_position(&context, answer);
        }
        if request.is_http() && context.module.is_some() {
            let mut verdict = own_verdict(request, &answer);
            if verdict != Verdict::Final {
                let judged = self.verdict_on_all_attempts(&context, request, &answer, verdict);
                verdict = Box::pin(judged).await;
            }
            *request.receipt().verdict.lock() = Some(verdict);
        }
        if let Some(statement) = epilogue {
            self.audit_epilogue(&context, &statement, &answer);
            Box::pin(self.run_epilogue(&context, statement)).await;
        }
        answer
    }

    /// Sends the module the statement that it has named for the end of a request. The client waits
    /// meanwhile, so there are never more epilogues than requests.
    async fn run_epilogue(&self, of: &StatementContext, statement: String) {
        let deadline = of.deadline.min(Instant::now() + EPILOGUE_TIME);
        let context = StatementContext {
            caller: Caller::HOST,
            module: of.module.clone(),
            cancel: of.cancel.clone(),
            ..StatementContext::without_session(deadline)
        };
        let mut further = Closing::default();
        let request = Request::of_text(statement);
        let stages = self.run_stages(&context, &request, &mut further);
        if let Ok(Err(failure)) = timeout_at(deadline, stages).await {
            tracing::debug!("an epilogue has failed: {failure}");
        }
    }

    /// Writes an epilogue to the audit log, with the user, the client and the error of its request.
    fn audit_epilogue(
        &self,
        of: &StatementContext,
        statement: &str,
        answer: &Result<Answer, Failure>,
    ) {
        let Some(sessions) = self.sessions.get().and_then(Weak::upgrade) else { return };
        let error = match answer.as_ref().map(|answer| &answer.reply.body) {
            Ok(quorate_wire::Body::Http(answer)) if answer.status >= 400 => answer.status,
            Ok(_) => 0,
            Err(failure) => failure.code,
        };
        sessions.audit().record(AuditEvent {
            client: sessions.client_of(of.session_id).unwrap_or_default(),
            error,
            user: of.caller.name.clone(),
            module: of.module.clone().unwrap_or_default(),
            session: of.session_id,
            statement: redacted(statement).into_owned(),
            ..AuditEvent::new(AuditKind::Statement)
        });
    }

    /// Adds a hint to the syntax error of a statement that begins like those of another module.
    fn with_other_module(
        &self,
        of: &StatementContext,
        text: &str,
        mut failure: Failure,
    ) -> Failure {
        let view = self.cluster.machine().view();
        let knows = |active: &&Active| {
            let all = active.module.description().statements.iter();
            begins_with_any(text, &Vec::from_iter(all.filter_map(|it| it.syntax.split(' ').next())))
        };
        if errors::SYNTAX.is(&failure)
            && view.module(of.module.as_deref()).filter(knows).is_none()
            && let Some(other) = view.active_modules().find(knows)
        {
            let name = quote_string(other.name());
            failure.message +=
                &format!(". Module {name} has such statements: run SET module = {name} first");
        }
        failure
    }

    async fn run_stages(
        &self,
        context: &StatementContext,
        request: &Request,
        closing: &mut Closing,
    ) -> Result<Answer, Failure> {
        let progress = Progress::default();
        let is_http = request.is_http();
        let mut stages = pin!(StagedRequest::new(self, context, request, &progress, closing).run());
        let mut answer = pin!(poll_fn(|waker| {
            match context.cancel.is_cancelled() && progress.withdraw() {
                true => Poll::Ready(Err(Failure::of(errors::INTERRUPTED, "the request was ended"))),
                false => stages
                    .as_mut()
                    .poll(waker)
                    .map_ok(|answer| Answer { has_written: progress.is_proposed(), ..answer }),
            }
        }));
        // HTTP clients can turn to another frontend. A proposed command waits for its outcome.
        tokio::select! {
            biased;
            answer = &mut answer => answer,
            failure = self.cut_off(), if is_http => {
                if !progress.withdraw() {
                    return answer.await;
                }
                Err(failure)
            }
        }
    }

    /// Waits until this frontend is cut off or dismisses its clients for another reason. Returns
    /// the error for a request that has changed nothing.
    pub(super) async fn cut_off(&self) -> Failure {
        tokio::select! {
            biased;
            () = self.cluster.node().until_cut_off() => {}
            failure = self.cluster.outage().dismissal() => return failure,
        }
        let message = "this frontend has no contact with a leader that has a majority; nothing was \
                       changed. Use another frontend, or try again later";
        Failure::of(errors::NO_LEADER, message)
    }

    /// Returns the answer for a command that has run.
    async fn answer(
        &self,
        context: &StatementContext,
        request: &Request,
        reply: Reply,
        lsn: Lsn,
        written: &Written,
    ) -> Result<Answer, Failure> {
        let documents = self.contents(context, request, &reply, &written.documents).await;
        let documents = documents
            .and_then(|contents| contents.map_err(|at| documents::missing(&at)))
            .map_err(|failure| documents::unanswered(&failure))?;
        Ok(Answer { documents, ..Answer::new(reply, lsn.0) })
    }

    /// Proposes a command and waits for its end.
    async fn propose(
        &self,
        context: &StatementContext,
        request: &Request,
        command: &PendingCommand,
    ) -> Result<Ended, Failure> {
        let action = (command.action(), command.room, command.claims.clone());
        let proposed = proposal(&self.cluster, (context, request), action, context.deadline).await;
        self.conclude(context, request, proposed, &command.payload, &command.written).await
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
                return Ok(Ended::Refused(self.health.refusal(&error)));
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
        let _stage = TimedStage::Apply.enter();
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
                match errors::CONFLICT.is(&failure) || errors::KEY_REUSED.is(&failure) {
                    true => Ok(Ended::Again(lsn, failure)),
                    false => Ok(Ended::Refused(failure)),
                }
            }
            Outcome::Rejected(rejection) => {
                self.discard(written);
                // Every frontend logs the trap, with the module's functions, at the same LSN. Only
                // this frontend knows the statement.
                let statement = decide::excerpt(request);
                tracing::warn!(lsn = lsn.0, ?rejection, statement, "a command was rejected");
                let failure = self.rejected(context, rejection, (lsn, payload));
                let failure = Failure { message: failure.message, ..rejected(request, rejection) };
                Ok(match rejection {
                    Rejection::OutOfFuel => Ended::OutOfFuel(failure),
                    Rejection::Aborted => {
                        let view = self.cluster.machine().view();
                        Ended::Refused(aborted(
                            view.module(context.module.as_deref()),
                            request,
                            failure,
                        ))
                    }
                    _ => Ended::Refused(with_limits(failure, rejection, None)),
                })
            }
        }
    }
}
