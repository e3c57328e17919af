//! Takes one request through its [stages](RequestStage). Each stage is a function that returns the
//! next one, or [why the request stops](RequestStop).
//!
//! ```text
//! Begin ─> Evaluate ─┬─> Decide ─┬─> Admit ─> Propose ─┬─> Finish
//!                    ├─> Queue   ├─> Reply             └─> CatchUp
//!                    └─> Confirm └─> List
//! ```
//!
//! `Evaluate` [resolves](super::resolve) the request in one view of the state, and `Decide` goes on
//! with that view. A request whose idempotency key has an answer goes from `Evaluate` to `Reply`.
//!
//! All stages but `List` and `Finish` can lead back to `Evaluate`, and to no other earlier stage.
//! So [`EVALUATIONS_MAX`] limits every kind of repetition.
//!
//! Steps that most requests do not need have futures in boxes of their own. Otherwise each request
//! would take the memory of the largest step.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_wire::{Body, Failure, Listing, Reply, errors};
use tokio::time::Instant;

use super::decide::{Closing, Decided, Decision, Evaluated};
use super::documents::{self, Written};
use super::failures::{passing, rejected};
use super::plan::EvaluationPlan;
use super::turns::{OwnTurn, Progress, TurnKey, Waited};
use super::{Ended, Services, undeclared_room};
use crate::cluster::modules::shares::{Admitted, CommandSize};
use crate::session::trace::TimedStage;
use crate::session::{Answer, Consistency, FollowUp, Request, StatementContext};
use crate::state_machine::{Active, MachineView};
use crate::types::{
    Action, BatchCommand, CallBatch, CallOrder, CallerClaims, IdempotencyKey, KeyedCommand, Lsn,
    ModuleDigest, OrderRole, Rejection, Room,
};

/// Maximum number of evaluations of one request. After the last evaluation, or at its deadline, it
/// fails with a retryable error.
const EVALUATIONS_MAX: usize = 1000;

/// Maximum number of evaluations of one request because its command conflicted with another one.
/// Each conflict means that another command has succeeded.
const CONFLICTS_MAX: usize = 32;

/// The next thing to do for a request.
enum RequestStage {
    /// Waits at the barrier until the state is recent enough, unless that may be deferred.
    Begin,
    /// Resolves the request, calls the module, and reads the documents that it asks for.
    Evaluate,
    /// Waits for the turn of a key, or until the command of another request has done the work.
    Queue { key: TurnKey },
    /// Waits at the deferred barrier, because `apply` would not check the result of the evaluation.
    Confirm,
    /// Takes the decision from an evaluation, and makes its new documents durable.
    Decide { evaluated: Evaluated, key: Option<IdempotencyKey>, began: Instant },
    /// Answers with rows of the state that the module has seen.
    List { listing: Listing, view: MachineView },
    /// Answers without a command, with the documents that the reply names.
    Reply { reply: Reply, lsn: u64 },
    /// Waits until the share of the user or of the module allows the command.
    Admit(PendingCommand),
    /// Proposes the command, also for the requests that it serves, and waits for its outcome.
    Propose(PendingCommand),
    /// Waits for the state in which the command has met a conflict, its key or another module.
    CatchUp { command: PendingCommand, lsn: Lsn },
    /// Ends the turn, answers, and lets go of the documents that the applied command has replaced.
    Finish { command: PendingCommand, reply: Reply, lsn: Lsn },
}

impl RequestStage {
    /// Returns the stage as the line about a slow request names it.
    fn timed(&self) -> TimedStage {
        match self {
            Self::Begin | Self::Confirm => TimedStage::Barrier,
            Self::Evaluate | Self::Decide { .. } => TimedStage::Evaluate,
            Self::Queue { .. } => TimedStage::Turn,
            Self::List { .. } => TimedStage::Query,
            Self::Admit(_) => TimedStage::Admit,
            Self::Propose(_) => TimedStage::Propose,
            Self::CatchUp { .. } => TimedStage::Apply,
            Self::Reply { .. } | Self::Finish { .. } => TimedStage::Finish,
        }
    }
}

/// The reason why no stage follows.
enum RequestStop {
    /// The request has succeeded.
    Answered(Box<Answer>),
    /// The request has failed, or its outcome is unknown.
    Failed(Failure),
}

impl From<Failure> for RequestStop {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

type NextStage = Result<RequestStage, RequestStop>;

/// The command of one evaluation.
pub(super) struct PendingCommand {
    /// Its part of a share, which is given back when the command is dropped.
    admitted: Option<Admitted>,
    /// The module that has made it.
    pub digest: ModuleDigest,
    pub payload: Bytes,
    pub written: Written,
    /// The indexes of the waiting requests whose work it does too.
    pub served: BTreeSet<usize>,
    /// The work to expect, or 0 if there is no reason to take it for costly.
    work: u64,
    pub room: Room,
    /// True if a conflict leads to another evaluation.
    may_repeat: bool,
    /// True if the module has made it from the request alone.
    is_stateless: bool,
    pub key: Option<IdempotencyKey>,
    /// The claims of its caller that the module has named.
    pub claims: CallerClaims,
    /// The calls, if the command is a batch. Then `payload` has the same in bytes.
    batch: Option<CallBatch>,
}

impl PendingCommand {
    /// Returns the operation for the log.
    pub fn action(&self) -> Action {
        let (digest, payload, may_repeat) = (self.digest, self.payload.clone(), self.may_repeat);
        match (self.key.clone(), self.batch.clone()) {
            (key, Some(batch)) => Action::Batch(BatchCommand { key, digest, batch }),
            (Some(key), None) => Action::Keyed(KeyedCommand { key, may_repeat, digest, payload }),
            (None, None) => Action::Module { digest, payload },
        }
    }

    /// Returns the size by which the share of a module weighs the command.
    fn size(&self) -> CommandSize {
        let calls = self.batch.as_ref().map_or(1, |batch| batch.calls.len());
        CommandSize { bytes: self.payload.len() as u64, calls: calls as u64 }
    }
}

/// The reasons for which a request was evaluated again. Each has a limit.
#[derive(Default)]
struct Repetitions {
    evaluations: usize,
    conflicts: usize,
    /// True if a rule has refused a command that its evaluation had let pass.
    was_refused_late: bool,
    /// The document that the last reply has lacked.
    missing: Option<String>,
}

/// A request, and all that it remembers from one evaluation to the next. The results of one
/// evaluation travel in the stages.
pub(super) struct StagedRequest<'a> {
    services: &'a Services,
    context: &'a StatementContext,
    request: &'a Request,
    progress: &'a Progress,
    repetitions: Repetitions,
    /// True if the wait at the barrier was put off, so that the state may be too old.
    is_deferred: bool,
    /// The statement that follows the last decision.
    follow_up: Option<FollowUp>,
    /// The closing work of the last evaluation, if that has led to a decision.
    closing: &'a mut Closing,
    /// The admission for which the request has given up a turn. It covers all later commands.
    paid: Option<Admitted>,
    turn: Option<OwnTurn<'a>>,
}

impl<'a> StagedRequest<'a> {
    pub fn new(
        services: &'a Services,
        context: &'a StatementContext,
        request: &'a Request,
        progress: &'a Progress,
        closing: &'a mut Closing,
    ) -> Self {
        Self {
            services,
            context,
            request,
            progress,
            repetitions: Repetitions::default(),
            is_deferred: false,
            follow_up: None,
            closing,
            paid: None,
            turn: None,
        }
    }

    /// Runs stages until one stops.
    pub async fn run(mut self) -> Result<Answer, Failure> {
        use RequestStage as Stage;
        let mut stage = Stage::Begin;
        loop {
            self.assert_may_enter(&stage);
            let _stage = stage.timed().enter();
            let next = match stage {
                Stage::Begin => self.begin().await,
                Stage::Evaluate => self.evaluate().await,
                Stage::Queue { key } => Box::pin(self.queue(key)).await,
                Stage::Confirm => self.confirm().await,
                Stage::Decide { evaluated, key, began } => self.decide(evaluated, key, began).await,
                Stage::List { listing, view } => Box::pin(self.list(listing, view)).await,
                Stage::Reply { reply, lsn } => self.reply(reply, lsn).await,
                Stage::Admit(command) => self.admit(command).await,
                Stage::Propose(command) => self.propose(command).await,
                Stage::CatchUp { command, lsn } => self.catch_up(command, lsn).await,
                Stage::Finish { command, reply, lsn } => self.finish(command, reply, lsn).await,
            };
            stage = match next {
                Ok(next) => next,
                Err(RequestStop::Answered(answer)) => return Ok(*answer),
                Err(RequestStop::Failed(failure)) => return Err(failure),
            };
        }
    }

    /// Asserts what follows from the order of the stages alone, whatever modules and clients do.
    fn assert_may_enter(&self, stage: &RequestStage) {
        // Otherwise a change could be made twice, or documents that the state names be deleted.
        assert_eq!(
            self.progress.is_proposed(),
            matches!(stage, RequestStage::Finish { .. }),
            "a request finishes after its command has run, and goes on only if none can run"
        );
        match stage {
            RequestStage::Queue { .. } => {
                assert!(self.turn.is_none(), "a request that waits for a turn holds none");
            }
            RequestStage::List { .. } | RequestStage::Reply { .. } => {
                assert!(!self.is_deferred, "an answer without a command has passed the barrier");
            }
            RequestStage::Propose(command) => assert!(
                !self.is_deferred || command.is_stateless || !command.written.documents.is_empty(),
                "a command that rests on the state has passed the barrier, or has new documents"
            ),
            _ => {}
        }
    }

    async fn begin(&mut self) -> NextStage {
        let Self { services, context, .. } = *self;
        // The reply of a command cannot be refused, so unread ones stop the user's next requests.
        services.check_user_memory(context.caller.id, 0)?;
        self.is_deferred = services.barrier.may_defer(context);
        if !self.is_deferred {
            services.barrier.wait(context).await.map_err(|why| passing(self.request, why))?;
        }

        let view = services.cluster.machine().view();
        let has_data = view.module(context.module.as_deref()).map(Active::has_application_data);
        drop(view);
        match has_data {
            // A frontend that has just joined may not have applied the first activation yet.
            None => services.barrier.catch_up(context.deadline).await?,
            Some(has_data) => {
                self.is_deferred |= has_data && context.consistency == Consistency::Auto
            }
        }
        Ok(RequestStage::Evaluate)
    }

    async fn evaluate(&mut self) -> NextStage {
        let Self { services, context, request, .. } = *self;
        if self.repetitions.evaluations == EVALUATIONS_MAX {
            return Err(rejected(request, Rejection::ModuleChanged).into());
        }
        self.repetitions.evaluations += 1;
        *self.closing = Closing::default();

        let began = Instant::now();
        let plan = services.plan_evaluation(context, request).await;
        if self.is_deferred && !plan.as_ref().is_ok_and(|plan| plan.may_precede_barrier(request)) {
            return Ok(RequestStage::Confirm);
        }
        let EvaluationPlan { resolved, is_batch, key, answer } = plan?;
        if let Some(answer) = answer {
            return self.reply_without_command(answer, is_batch).await;
        }

        let turn = self.turn.as_mut().map(OwnTurn::offer);
        let evaluated = match request.call() {
            Some(batch) if is_batch => {
                Box::pin(services.evaluate_batch(context, batch, &resolved)).await
            }
            _ => services.evaluate_with_documents(context, request, &resolved, turn).await,
        };
        // The state lacks the commands that this one follows, so a result that rests on it is left
        // to the client's next request. The SDK of 0.5.0 reads the context, but its commands do not
        // depend on that.
        if request.order().is_some_and(|order| order.role == OrderRole::Follows) {
            let is_service = resolved.active.module.api().is_some_and(|api| api.layout.is_some());
            let is_free =
                |it: &Evaluated| it.is_stateless_command() || (is_service && it.has_command());
            if !evaluated.as_ref().is_ok_and(is_free) {
                return Err(CallOrder::refusal().into());
            }
        }
        if self.is_deferred && self.needs_barrier(&evaluated, key.is_some()) {
            if context.consistency != Consistency::Auto {
                return Ok(RequestStage::Confirm);
            }
            // A module without an interface gets here with each read. Its state is mostly recent
            // enough, and a second evaluation would repeat its work and its traces.
            let waited = Box::pin(services.barrier.catch_up_unless_cut_off(context.deadline));
            let needed = waited.await.map_err(|why| passing(request, why))?;
            self.is_deferred = false;
            if resolved.view.lsn() < needed {
                return Ok(RequestStage::Evaluate);
            }
        }

        // Documents lie outside of the view, so the evaluation may have seen the effect of a first
        // request that has run meanwhile. Without a command, `apply` would not notice that.
        if let Some(key) = &key
            && !evaluated.as_ref().is_ok_and(Evaluated::has_command)
            && let Some(answer) = self.newest_answer(key)?
        {
            return self.reply_without_command(answer, is_batch).await;
        }

        let evaluated = match evaluated {
            Ok(evaluated) => evaluated,
            Err(failure) => return self.go_alone_or_fail(passing(request, failure)),
        };
        let has_data = resolved.active.has_application_data();
        if evaluated.has_command() || evaluated.wanted_turn().is_some() {
            context.demands.check_write(has_data)?;
        } else if has_data && evaluated.result.is_ok() {
            context.demands.check_read()?;
        }

        if let Some(key) = evaluated.wanted_turn() {
            drop((evaluated, self.turn.take()));
            return Ok(RequestStage::Queue { key });
        }
        Ok(RequestStage::Decide { evaluated, key, began })
    }

    /// Returns whether the result of an evaluation only counts if its state has passed the barrier.
    fn needs_barrier(&self, evaluated: &Result<Evaluated, Failure>, has_key: bool) -> bool {
        match evaluated {
            // An old state may lack the first answer.
            _ if has_key => !evaluated.as_ref().is_ok_and(Evaluated::is_stateless_command),
            Ok(evaluated) if evaluated.result.is_ok() => !evaluated.may_precede_barrier(),
            Ok(evaluated) if evaluated.wanted_turn().is_some() => false,
            // After the deadline, no time is left to confirm the failure.
            _ => Instant::now() < self.context.deadline,
        }
    }

    /// Returns the first answer for a key, from a later state than that of the last evaluation.
    fn newest_answer(&self, key: &IdempotencyKey) -> Result<Option<(Reply, Lsn)>, Failure> {
        let resolved = self.services.resolve(self.context, self.request)?;
        resolved.first_answer(self.context.caller.id, key)
    }

    /// Goes on with an answer that the host has found by itself.
    async fn reply_without_command(
        &self,
        (mut reply, lsn): (Reply, Lsn),
        is_batch: bool,
    ) -> NextStage {
        if is_batch {
            Box::pin(self.services.show_results(self.context, self.request, &mut reply)).await?;
        }
        Ok(RequestStage::Reply { reply, lsn: lsn.0 })
    }

    async fn queue(&mut self, key: TurnKey) -> NextStage {
        match self.services.wait_for_turn(self.context, self.request, key, self.progress).await? {
            Waited::First(turn) => self.turn = Some(turn),
            Waited::Served(answer) => {
                self.progress.set_proposed(true);
                return Err(RequestStop::Answered(answer));
            }
        }
        Ok(RequestStage::Evaluate)
    }

    async fn confirm(&mut self) -> NextStage {
        let Self { services, context, .. } = *self;
        let waited = match context.consistency {
            Consistency::Auto => {
                services.barrier.catch_up_unless_cut_off(context.deadline).await.map(drop)
            }
            _ => services.barrier.wait(context).await,
        };
        waited.map_err(|why| passing(self.request, why))?;
        self.is_deferred = false;
        Ok(RequestStage::Evaluate)
    }

    async fn decide(
        &mut self,
        mut evaluated: Evaluated,
        key: Option<IdempotencyKey>,
        began: Instant,
    ) -> NextStage {
        *self.closing = evaluated.take_closing();
        let decided = self.services.decide(self.context, self.request, evaluated).await;
        let decided = match decided {
            Ok(decided) => decided,
            Err(failure) => return self.go_alone_or_fail(failure),
        };
        let Decided { lsn, digest, decision, follow_up, served, work, room, .. } = decided;
        let is_after_command = matches!(decision, Decision::Command(..));
        self.follow_up = follow_up.map(|statement| FollowUp { statement, is_after_command });
        let (payload, written) = match decision {
            Decision::Listing(listing, view) => return Ok(RequestStage::List { listing, view }),
            Decision::Reply(reply) => return Ok(RequestStage::Reply { reply, lsn }),
            Decision::Command(payload, written) => (payload, written),
        };
        self.services.cluster.node().proposer().stages().evaluate.record(began.elapsed());
        Ok(RequestStage::Admit(PendingCommand {
            admitted: None,
            digest,
            payload,
            // A command without documents is refused as it is: see `NextStep` of the interface.
            may_repeat: written.is_some() && self.repetitions.conflicts < CONFLICTS_MAX,
            written: written.unwrap_or_default(),
            served,
            work,
            room: room.unwrap_or_else(|| undeclared_room(self.request)),
            is_stateless: decided.is_stateless,
            key,
            claims: decided.claims,
            batch: decided.batch,
        }))
    }

    async fn list(&mut self, listing: Listing, view: MachineView) -> NextStage {
        let answer = self.services.run_listing(self.context, view, listing).await?;
        self.stop_with(answer)
    }

    async fn reply(&mut self, reply: Reply, lsn: u64) -> NextStage {
        let Self { services, context, .. } = *self;
        match services.contents(context, self.request, &reply, &[]).await? {
            Ok(documents) => {
                if !documents.is_empty() {
                    // They are charged already, even beyond the limit.
                    services.memory.check()?;
                }
                return self.stop_with(Answer { documents, ..Answer::new(reply, lsn) });
            }
            Err(location) if self.repetitions.missing.as_ref() == Some(&location) => {
                return Err(documents::missing(&location).into());
            }
            // Another request may have replaced and removed it since the evaluation.
            Err(location) => self.repetitions.missing = Some(location),
        }
        services.barrier.catch_up(context.deadline).await?;
        Ok(RequestStage::Evaluate)
    }

    async fn admit(&mut self, mut command: PendingCommand) -> NextStage {
        let Self { services, context, .. } = *self;
        let work = if self.paid.is_some() { 0 } else { command.work };
        if self.turn.take_if(|_| services.must_wait(context, work)).is_some() {
            // Others get the turn meanwhile, so this command would conflict with theirs.
            services.discard(&command.written);
            self.paid = services.admit(context, command.size(), work).await?;
            return Ok(RequestStage::Evaluate);
        }
        let admitted = services.admit(context, command.size(), work).await;
        command.admitted = admitted.inspect_err(|_| services.discard(&command.written))?;
        Ok(RequestStage::Propose(command))
    }

    async fn propose(&mut self, command: PendingCommand) -> NextStage {
        let Self { services, context, progress, .. } = *self;
        progress.set_proposed(true);
        if command.key.as_ref().is_some_and(|key| key.order.is_some()) {
            self.request.receipt().proposed.notify_one();
        }
        let builds_index = services.builds_index(context);
        let ended = match self.turn.as_mut().filter(|_| !command.served.is_empty()) {
            Some(turn) => {
                Box::pin(services.propose_together(context, self.request, turn, &command)).await?
            }
            None => Some(services.propose(context, self.request, &command).await?),
        };
        progress.set_proposed(matches!(ended, Some(Ended::Applied(..))));
        match ended {
            Some(Ended::Applied(reply, lsn)) => Ok(RequestStage::Finish { command, reply, lsn }),
            Some(Ended::Again(lsn, failure)) => {
                if errors::CONFLICT.is(&failure) {
                    if !command.may_repeat {
                        return Err(failure.into());
                    }
                    self.repetitions.conflicts += 1;
                }
                if errors::KEY_REUSED.is(&failure) && command.key.is_none() {
                    // The module handles keys itself, so the host has no first answer.
                    return Err(failure.into());
                }
                Ok(RequestStage::CatchUp { command, lsn })
            }
            // The command may have scanned a table in place of the index.
            Some(Ended::OutOfFuel(_)) if builds_index => {
                drop(command);
                services.wait_for_indexes(context).await?;
                Ok(RequestStage::Evaluate)
            }
            // A refused command leaves no record. On the state that has caused the refusal, an
            // evaluation refuses too, and can name an epilogue.
            Some(Ended::Refused(failure))
                if errors::RULE_VIOLATED.is(&failure)
                    && command.may_repeat
                    && !self.repetitions.was_refused_late =>
            {
                self.repetitions.was_refused_late = true;
                services.barrier.catch_up(context.deadline).await.map_err(|_| failure)?;
                Ok(RequestStage::Evaluate)
            }
            Some(Ended::Refused(failure) | Ended::OutOfFuel(failure)) => Err(failure.into()),
            // A companion has left, or may have caused a refusal.
            None => Ok(RequestStage::Evaluate),
        }
    }

    async fn catch_up(&mut self, command: PendingCommand, lsn: Lsn) -> NextStage {
        self.services.cluster.wait_applied(lsn, self.context.deadline).await?;
        // The command keeps its part of the share until this frontend has applied it.
        drop(command);
        Ok(RequestStage::Evaluate)
    }

    async fn finish(&mut self, command: PendingCommand, mut reply: Reply, lsn: Lsn) -> NextStage {
        let Self { services, context, .. } = *self;
        // The next request of this client, or the next turn, may be at another frontend.
        services.send_copies(context, &command.written).await;
        if let Some(turn) = self.turn.take() {
            turn.end(lsn);
        }
        // A command that was sent twice, as in a failover, gets no long reply. Its key has that.
        if !matches!(reply.body, Body::Http(_))
            && let Some(key) = &command.key
            && let Ok(Some((first_reply, _))) = self.newest_answer(key)
        {
            reply = first_reply;
        } else {
            services.add_position_of(context, &command, &mut reply, lsn);
        }
        let answer = services.answer(context, self.request, reply, lsn, &command.written).await;
        services.clean_up(command.written);
        let mut answer = answer?;
        if command.batch.is_some() {
            Box::pin(services.show_results(context, self.request, &mut answer.reply)).await?;
        }
        self.stop_with(answer)
    }

    /// Evaluates again without the waiting requests if they may have caused the failure.
    fn go_alone_or_fail(&mut self, failure: Failure) -> NextStage {
        match self.turn.as_mut().is_some_and(|turn| turn.goes_alone_after(&failure)) {
            true => Ok(RequestStage::Evaluate),
            false => Err(failure.into()),
        }
    }

    /// Stops with the answer to the last decision, and adds the statement that follows.
    fn stop_with(&mut self, answer: Answer) -> NextStage {
        Err(RequestStop::Answered(Box::new(Answer { follow_up: self.follow_up.take(), ..answer })))
    }
}
