//! Evaluates a request in the active module, with the documents that the module asks for.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::roles::VISITOR;
use quorate_wire::{Codec, Failure, HttpAnswer, Listing, Reply, errors};
use tokio::time::Instant;

use super::Services;
use super::documents::{Reading, Written, within};
use super::failures::{aborted, exceeded, lasting, passing, rendered, trapped};
use super::resolve::ResolvedRequest;
use super::turns::TurnKey;
use crate::backend::evaluator::{Gauge, SHORT_PROCESSOR_TIME};
use crate::contract::PrefixedCall;
use crate::documents::Tentative;
use crate::session::{Request, StatementContext};
use crate::state_machine::{MachineView, Tried};
use crate::types::{CallBatch, Caller, CallerClaims, Feature, ModuleDigest, Room};
use crate::wasm::{
    Asked, ClientSession, Document, Evaluation, EvaluationNotes, Given, ReadError, Then,
};

/// Maximum number of times that the evaluation of one request can ask for documents.
const ROUNDS_MAX: usize = 8;

/// Maximum time that a request waits for the deletion of its tentative documents.
const ABANDON_TIME: std::time::Duration = std::time::Duration::from_secs(2);

/// Maximum size in bytes of a request with its documents that may be evaluated on the thread that
/// serves its client. They are copied into the module first, and no deadline ends the copying.
const SHORT_INPUT_BYTES_MAX: usize = 64 << 10;

/// The same for all documents of the request. The host searches and copies held ones without a
/// deadline.
const SHORT_DOCUMENT_BYTES_MAX: usize = 1 << 20;

/// Maximum number of bytes of a statement in the program's log.
const EXCERPT_BYTES_MAX: usize = 1 << 10;

/// Time limit for the answer to a request that failed.
const FAILURE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

/// The decision of a module about a request, and the state on which it is based.
pub struct Decided {
    pub lsn: u64,
    pub digest: ModuleDigest,
    pub decision: Decision,
    /// The statement that follows.
    pub follow_up: Option<String>,
    /// The indexes of the waiting requests whose work a command does too.
    pub served: BTreeSet<usize>,
    /// The work to expect of a command, or 0 if there is no reason to take it for costly.
    pub work: u64,
    /// The effect of a command on a full disk, if the module declares such effects.
    pub room: Option<Room>,
    /// True for a command that the module has made from the request alone.
    pub is_stateless: bool,
    /// The calls, if the command is a batch.
    pub batch: Option<CallBatch>,
    /// The claims that enter the log with a command.
    pub claims: CallerClaims,
}

/// The decision of a module about a request.
pub enum Decision {
    /// An answer for the client.
    Reply(Reply),
    /// An answer whose rows are read from this state.
    Listing(Listing, MachineView),
    /// A command to propose, and the documents that were written for it, if it needs any.
    Command(Bytes, Option<Written>),
}

/// The work that a module has left to the host for the end of a request.
#[derive(Default)]
pub struct Closing {
    /// The statement that the module wants to get after the request.
    pub epilogue: Option<String>,
    /// The defaults for the JSON of the answer.
    pub defaults: Option<String>,
}

/// The result of one call of the module.
pub struct Evaluated {
    resolved: ResolvedRequest,
    pub result: Result<Evaluation, ReadError>,
    asked: Asked,
    reading: Reading,
    work: u64,
    notes: EvaluationNotes,
    /// The write of exactly the documents in the result, if an earlier call has begun it.
    begun: Option<Tentative>,
    /// The calls of a batch. Then the command in the result has the same in bytes.
    batch: Option<CallBatch>,
}

impl Evaluated {
    /// Begins the evaluation of a batch, to which `evaluate_call` adds each call.
    pub fn of_no_calls(resolved: ResolvedRequest) -> Self {
        let notes = EvaluationNotes { room: None, is_stateless: true };
        let (result, asked, reading) =
            (Ok(Evaluation::Command(Bytes::new())), Asked::default(), Reading::default());
        Self { resolved, result, asked, reading, work: 0, notes, begun: None, batch: None }
    }

    /// Ends the evaluation of a batch.
    pub fn with_batch(self, batch: CallBatch) -> Self {
        Self { result: Ok(Evaluation::Command(batch.pack().into())), batch: Some(batch), ..self }
    }

    /// Turns a tentative write into the read that goes with it, and returns its documents.
    fn take_tentative(&mut self) -> Option<Vec<(String, Bytes)>> {
        let Ok(Evaluation::Write(writing)) = &mut self.result else { return None };
        let named = self
            .asked
            .readings
            .keys()
            .filter_map(|name| PrefixedCall::ReadMeanwhile.argument(name));
        let wanted: Vec<_> = named.map(str::to_owned).collect();
        if wanted.is_empty() || matches!(writing.then, Then::Command(_)) {
            return None;
        }
        let documents = std::mem::take(&mut writing.documents);
        self.result = Ok(Evaluation::Read(wanted));
        Some(documents)
    }

    /// Returns whether the result may still lead to a command that names these documents.
    fn agrees_with(&self, begun: &Tentative) -> bool {
        match &self.result {
            Ok(Evaluation::Write(writing)) => writing.documents == begun.documents,
            result => matches!(result, Ok(Evaluation::Read(_))),
        }
    }

    /// Takes the work that the module wants done at the end of the request.
    pub fn take_closing(&mut self) -> Closing {
        let mut names = self.asked.readings.keys();
        let defaults = names.find_map(|name| PrefixedCall::AnswerDefaults.argument(name));
        let defaults = defaults.map(str::to_owned);
        Closing { epilogue: self.take_epilogue(), defaults }
    }

    /// Takes the statement that the module wants to get after the request.
    fn take_epilogue(&mut self) -> Option<String> {
        let next = self.asked.follow_up.take_if(|next| PrefixedCall::Epilogue.is_made_by(next))?;
        PrefixedCall::Epilogue.argument(&next).filter(|text| !text.is_empty()).map(str::to_owned)
    }

    /// Returns the key whose turn the request must wait for. The result does not count then.
    pub fn wanted_turn(&self) -> Option<TurnKey> {
        self.asked.turn.clone().map(|key| TurnKey::new(&self.resolved.active, key))
    }

    /// Returns whether the result leads to a command.
    pub fn has_command(&self) -> bool {
        self.result.as_ref().ok().and_then(command_of).is_some()
    }

    /// Returns whether the module has made a command from the request alone. Any later state would
    /// have led to the same command.
    pub fn is_stateless_command(&self) -> bool {
        let is_command = matches!(self.result, Ok(Evaluation::Command(_)));
        is_command && self.notes.is_stateless && self.reading.all.is_empty()
    }

    /// Returns whether the request can go on although its state may be old: it only waits for a
    /// turn, or `apply` checks all that it has read.
    pub fn may_precede_barrier(&self) -> bool {
        self.is_stateless_command() || self.asked.turn.is_some() || self.replaces_documents()
    }

    /// Returns whether the module has read documents, and wants to write others for a command.
    fn replaces_documents(&self) -> bool {
        let Ok(Evaluation::Write(writing)) = &self.result else { return false };
        let has_command = matches!(writing.then, Then::Command(_));
        has_command && !self.reading.all.is_empty() && !writing.documents.is_empty()
    }
}

/// Returns a request as the program's log shows it, without passwords.
pub fn excerpt(request: &Request) -> String {
    let text = request.summary();
    match text.len() {
        ..=EXCERPT_BYTES_MAX => text.into_owned(),
        _ => format!("{}..", &text[..text.floor_char_boundary(EXCERPT_BYTES_MAX)]),
    }
}

fn command_of(evaluation: &Evaluation) -> Option<&Bytes> {
    match evaluation {
        Evaluation::Command(command) => Some(command),
        Evaluation::Write(writing) => match &writing.then {
            Then::Command(command) => Some(command),
            Then::Reply(_) => None,
        },
        _ => None,
    }
}

fn bytes(documents: &[Document]) -> usize {
    documents.iter().filter_map(|document| document.content.as_ref()).map(Bytes::len).sum()
}

impl Services {
    /// Calls the module until it asks for no more documents, and reads those that it asks for.
    /// Stops after [`ROUNDS_MAX`] rounds of reads, and if the module must wait for a turn. `turn`
    /// has the turn of the request, if it has one.
    pub(super) async fn evaluate_with_documents(
        &self,
        context: &StatementContext,
        request: &Request,
        resolved: &ResolvedRequest,
        turn: Option<Given>,
    ) -> Result<Evaluated, Failure> {
        let (turn, mut reading) = (turn.unwrap_or_default(), Reading::default());
        let (mut rounds, mut begun) = (0, None::<Tentative>);
        let (environment, mut chance) = (self.cluster.environment(), Default::default());
        loop {
            // With the same time and seed, the module makes the same documents again.
            if begun.is_none() {
                chance = (self.cluster.now_us(), environment.seed());
            }
            // Each call sees the same state, so that commits of other clients cannot make the
            // module ask for ever newer documents.
            let mut evaluated =
                self.evaluate(context, request, resolved, reading, turn.clone(), chance).await?;
            if let Some(wrong) = begun.take_if(|begun| !evaluated.agrees_with(begun)) {
                Box::pin(wrong.abandon(within(ABANDON_TIME, context.deadline))).await;
                if let Ok(Evaluation::Write(_)) = evaluated.result {
                    // A late deletion could hit a new document at the same location.
                    reading = evaluated.reading;
                    continue;
                }
            }
            let tentative = evaluated.take_tentative();
            let may_read = rounds < ROUNDS_MAX && evaluated.asked.turn.is_none();
            let wanted = match evaluated.result {
                Ok(Evaluation::Read(wanted)) if may_read => wanted,
                _ => return Ok(Evaluated { begun, ..evaluated }),
            };
            if let Some(documents) = tentative.filter(|_| begun.is_none()) {
                let documents = self.charged(&documents)?;
                begun = Some(self.documents.write_tentatively(documents, context.deadline));
            }
            reading = evaluated.reading;
            let readings = &evaluated.asked.readings;
            Box::pin(self.read(context, request, wanted, readings, &mut reading)).await?;
            rounds += 1;
        }
    }

    /// Calls the module once, and reads no documents for it.
    pub(super) async fn evaluate_once(
        &self,
        context: &StatementContext,
        request: &Request,
        resolved: &ResolvedRequest,
    ) -> Result<Evaluated, Failure> {
        let chance = (self.cluster.now_us(), self.cluster.environment().seed());
        self.evaluate(context, request, resolved, Reading::default(), Given::default(), chance)
            .await
    }

    /// Evaluates one call of `batch`. The inner error concerns only this call, and the outer one
    /// the whole request.
    pub(super) async fn evaluate_call(
        &self,
        context: &StatementContext,
        request: &Request,
        resolved: &ResolvedRequest,
        batch: &mut Evaluated,
    ) -> Result<Result<Bytes, Failure>, Failure> {
        let call = self.evaluate_once(context, request, resolved).await?;
        batch.work += call.work;
        batch.notes.is_stateless &= call.notes.is_stateless;

        Ok(match call.result {
            Ok(Evaluation::Command(command)) if call.asked.turn.is_none() => {
                // A full disk lets a batch pass only if it would let each call pass.
                let room = call.notes.room.unwrap_or(Room::Takes);
                let is_alike = batch.notes.room.is_none_or(|earlier| earlier == room);
                batch.notes.room = Some(if is_alike { room } else { Room::Takes });
                Ok(command)
            }
            Ok(_) => {
                let message = "this call is no plain command, so send it outside of a batch";
                Err(Failure::of(errors::UNSUPPORTED, message))
            }
            Err(ReadError::Failure(refusal)) => Err(refusal),
            Err(ref error @ ReadError::Trap(_)) => {
                let failure = trapped(&resolved.view, &context.caller, error);
                Err(aborted(Some(&resolved.active), request, failure))
            }
            Err(error) => return Err(error.failure()),
        })
    }

    /// Returns the decision that the last evaluation of a request contains. Writes the documents
    /// that the decision needs.
    pub(super) async fn decide(
        &self,
        context: &StatementContext,
        request: &Request,
        evaluated: Evaluated,
    ) -> Result<Decided, Failure> {
        let is_stateless = evaluated.is_stateless_command();
        let claims = match evaluated.resolved.active.module.api() {
            Some(api) if evaluated.has_command() => {
                context.caller.claims.for_command(&api.claims)?
            }
            _ => CallerClaims::None,
        };
        let Evaluated { resolved, result, asked, reading, work, notes, begun, batch } = evaluated;
        let ResolvedRequest { view, active, .. } = resolved;
        let lsn = view.lsn().0;
        let decision = match result {
            Ok(Evaluation::Reply(reply)) => Decision::Reply(reply),
            Ok(Evaluation::Listing(listing)) => Decision::Listing(listing, view),
            Ok(Evaluation::Command(command)) => Decision::Command(command, None),
            Ok(Evaluation::Write(writing)) => {
                let mut sources = asked.sources;
                sources.extend(reading.replaced_by(&writing.documents));
                // Storage keeps the old data while the view exists. The old documents need no
                // memory while the new ones are written.
                drop((view, reading));
                let may_fail = matches!(writing.then, Then::Reply(_))
                    && asked.readings.contains_key(PrefixedCall::WriteIfPossible.prefix());
                let mut written = match Box::pin(self.write(context, &writing, begun)).await {
                    Err(failure) if may_fail => {
                        tracing::warn!(
                            "an answer names a file that is not written: {}",
                            failure.message
                        );
                        Default::default()
                    }
                    written => written?,
                };
                written.sources.extend(sources);
                let optional =
                    asked.readings.into_iter().filter(|(_, how)| how.optional_bytes_max.is_some());
                written.optional.extend(optional.map(|(location, _)| location));
                match writing.then {
                    Then::Reply(reply) => Decision::Reply(reply),
                    Then::Command(command) => Decision::Command(command, Some(written)),
                }
            }
            Ok(Evaluation::Read(_)) => {
                let message =
                    format!("the module asked for external files more than {ROUNDS_MAX} times");
                return Err(lasting(request, Failure::of(errors::OTHER, message)));
            }
            Err(ReadError::Failure(refusal)) => return Err(refusal),
            Err(ref error @ ReadError::Trap(ref why)) => {
                let statement = excerpt(request);
                tracing::warn!(lsn, statement, "a statement trapped: {why}");
                let failure = lasting(request, trapped(&view, &context.caller, error));
                return Err(aborted(Some(&active), request, failure));
            }
            Err(error) => return Err(passing(request, error.failure())),
        };
        let follow_up = if request.is_http() { None } else { asked.follow_up };
        // Ordinary requests stay ordinary if one command serves many of them.
        let work = work / (1 + asked.served.len() as u64);
        Ok(Decided {
            lsn,
            digest: active.digest,
            decision,
            follow_up,
            served: asked.served,
            work,
            room: notes.room,
            is_stateless,
            batch,
            claims,
        })
    }

    /// Calls the module of a resolved request, on its state.
    async fn evaluate(
        &self,
        context: &StatementContext,
        request: &Request,
        resolved: &ResolvedRequest,
        mut reading: Reading,
        turn: Given,
        (now_us, seed): (u64, [u8; 32]),
    ) -> Result<Evaluated, Failure> {
        let deadline = self.evaluator.limit(context.deadline);
        let session = ClientSession { id: context.session_id, database: context.database.clone() };
        let (caller, cancel) = (context.caller.clone(), context.cancel.clone());
        let request = Arc::clone(request.for_sandbox());
        let size = request.size() + turn.waiting.iter().map(|other| other.size()).sum::<usize>();
        let evaluator = self.evaluator.of(&resolved.view, Some(&resolved.active))?;
        // A module beside has one share for all its users.
        let share = if resolved.active.is_beside { None } else { self.cluster.user_share(&caller) };
        let share = share.filter(|share| share.has_company(now_us));
        let is_ahead = self.cluster.time_ahead().is_some();
        let evaluation = move |limits, resolved: ResolvedRequest, reading: Reading| {
            let (deadline, processor_time, gauge): (_, _, Option<Gauge>) = limits;
            let ResolvedRequest { view, active, .. } = &resolved;
            // A module that knows of resets dates its documents by the real time.
            let is_dated = is_ahead && active.module.needs().level.has(Feature::Timekeeping);
            let time_us = if is_dated { now_us } else { view.time_us().max(now_us) };
            let call = || {
                let mut call = view.read_call_of(active, caller.clone(), deadline, &cancel);
                call.context.time_us = time_us;
                call.context.seed = seed;
                call.processor_time = processor_time;
                call
            };
            let given = Given { documents: reading.all.clone(), ..turn.clone() };
            let (mut result, asked, notes) =
                active.module.evaluate_round(call(), &session, &request, &reading.passed, given);
            let mut work = 0;
            if !active.is_beside
                && let Some(gauge) = &gauge
                && let Some(command) = result.as_ref().ok().and_then(command_of)
            {
                let tried = gauge.weigh(|| Tried::run(active, call(), command));
                work = tried.work;
                if let Some((rejection, reason)) = tried.exceeded
                    && !view.builds_index(active.place())
                {
                    let failure = exceeded(rejection, &reason, active.limits().fuel);
                    result = Err(ReadError::Failure(failure));
                }
            }
            Ok(Evaluated {
                resolved,
                result,
                asked,
                reading,
                work,
                notes,
                begun: None,
                batch: None,
            })
        };
        // Visitors never evaluate on the threads that serve the sockets of users.
        if context.caller.id != VISITOR
            && size + bytes(&reading.passed) <= SHORT_INPUT_BYTES_MAX
            && bytes(&reading.all) <= SHORT_DOCUMENT_BYTES_MAX
            && !share.as_ref().is_some_and(|it| it.is_in_debt() || it.evaluates_too_much())
            && let Some(short) = evaluator.short()
        {
            let limits = (deadline.min(short.limit), Some(SHORT_PROCESSOR_TIME), None);
            let evaluated = short.run(|| evaluation(limits, resolved.clone(), reading))?;
            let is_cut_off = matches!(evaluated.result, Err(ReadError::Deadline))
                && std::time::Instant::now() < deadline
                && !context.cancel.is_cancelled();
            if !is_cut_off {
                return Ok(evaluated);
            }
            short.was_cut_off();
            reading = evaluated.reading;
        }
        let resolved = resolved.clone();
        let evaluation = move |limit, gauge| evaluation((limit, None, gauge), resolved, reading);
        Box::pin(evaluator.run_within((context.caller.id, share), context.deadline, evaluation))
            .await
    }

    /// Lets a module turn a failure into the answer to an HTTP request. Returns `None` if the
    /// module is not active or fails.
    pub(in crate::backend) async fn render_failure(
        &self,
        module: Option<&str>,
        failure: Failure,
    ) -> Option<HttpAnswer> {
        let view = self.cluster.machine().view();
        let active = view.module(module)?.clone();
        let evaluator = self.evaluator.of(&view, Some(&active)).ok()?;
        let rendering = move |deadline| {
            rendered(&view, &active, &failure, deadline).map(Some).map_err(|error| error.failure())
        };
        // The evaluations of the client's user may wait, and this must not wait behind them.
        let deadline = Instant::now() + FAILURE_TIMEOUT;
        evaluator.run(Caller::HOST.id, deadline, rendering).await.unwrap_or_else(|error| {
            tracing::warn!(
                %error, "the module cannot answer a failed HTTP request"
            );
            None
        })
    }
}
