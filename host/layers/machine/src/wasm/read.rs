//! Read-only calls: client requests that a module handles on this frontend alone.
//!
//! They decide nothing that is replicated. They run in parallel to apply, on a separate engine and
//! pool. Each call reads a view of the state and ends at a deadline. A write traps. An instance is
//! reused after a successful call and dropped after a trap. The functions block, so they need
//! threads that may block.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_wire::{
    Codec, Constraint, DecodeError, Failure, Finding, HttpAnswer, Limits, Relation, RelationName,
    Value, errors, unpack_rows,
};

use super::abi::{self, CheckPage, ClientSession, RelationPage, Request};
use super::call::{Call, EntryContext, EvaluationNotes, Mode, Named};
use super::call_error::{CallError, ImportError, ReadError};
use super::description;
use super::engine::READ_MEMORY_BYTES_MAX;
use super::evaluation::{Document, Evaluation};
use super::exports::Exports;
use super::module::{Code, Compiled, Module};
use super::module_log::Origin;
use super::native;
use super::overlay::Overlay;
use super::program::{Answer, CallEnd, RunningInstance, thread_time};
use super::round::{Asked, Given};
use crate::types::{Cancel, Room, View};

/// The maximum memory of an idle instance. An instance whose memory has grown beyond it is dropped.
pub(super) const IDLE_BYTES_MAX: usize = 16 << 20;
/// The number of calls after which an instance is dropped, to free the memory that it has
/// collected.
const CALLS_MAX: u32 = 10_000;

/// The number of leading words that name the kind of a statement in the local log, and their
/// maximum characters.
const KIND_WORDS: usize = 2;
const KIND_CHARS_MAX: usize = 40;

/// The state and the limits of a read-only call.
pub struct ReadCall {
    /// The state that the call reads.
    pub view: Arc<dyn View>,
    /// The prefix of all keys of the module.
    pub prefix: Bytes,
    /// The LSN and the time of the last applied entry, and the user who sent the request.
    pub context: EntryContext,
    /// The time at which the call is ended at the latest.
    pub deadline: Instant,
    /// Ends the call earlier. The call then fails as if its deadline had passed.
    pub cancel: Cancel,
    /// The processor time after which the call ends in the same way. `None` for no limit.
    pub processor_time: Option<Duration>,
}

/// The purpose of a read-only call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// `evaluate`, with which every write begins. Some slots are reserved for it.
    Evaluation,
    /// `http-failure`, which ends a request. It may use the reserved slots, but not the store.
    Failure,
    /// One page of rows or findings, or the description of a relation.
    Page,
}

/// The items of one page and the cursor of the next page. The last page has no cursor.
pub type Page<T> = (Vec<T>, Option<Vec<u8>>);

impl Module {
    /// Turns a request into a reply, a command, a listing or work on documents. `documents` are
    /// those that earlier calls for the same request have asked for.
    ///
    /// # Errors
    /// Fails if the module refuses, traps or exceeds the deadline, if its reply is too large, or if
    /// this frontend cannot run it.
    pub fn evaluate(
        &self,
        call: ReadCall,
        session: &ClientSession,
        request: &Request,
        documents: &[Document],
    ) -> Result<Evaluation, ReadError> {
        let given = Given { documents: documents.to_vec(), ..Given::default() };
        self.evaluate_round(call, session, request, documents, given).0
    }

    /// Makes one call of [`evaluate`](Self::evaluate) with the data for the interfaces `parts` and
    /// `turns`. In `documents`, held ones are empty. Also returns the call's wishes and what the
    /// host has learnt about it, even if it refuses.
    pub fn evaluate_round(
        &self,
        call: ReadCall,
        session: &ClientSession,
        request: &Request,
        documents: &[Document],
        given: Given,
    ) -> (Result<Evaluation, ReadError>, Asked, EvaluationNotes) {
        crate::logging::cost("evaluation");
        if let Code::Native(module) = &self.code {
            return native::evaluate(module, call, session, request, documents, given);
        }
        let documents: Vec<_> = documents.iter().map(abi::Document::from).collect();
        let kind = || format!("evaluate {}", kind(request));
        let ran = self.read(call, Purpose::Evaluation, kind, |live, exports| {
            exports.evaluate(live, (session, request, &documents[..]), given).map(Ok)
        });
        match ran {
            Ok((Ok(evaluated), Named { deletions, asked, splices, room, has_read_state, .. })) => {
                let evaluation = Evaluation::of((evaluated, deletions), request);
                let declares_room = self.compiled().is_ok_and(|compiled| compiled.declares_room);
                let room = declares_room.then(|| room.unwrap_or(Room::Takes));
                let notes = EvaluationNotes { room, is_stateless: !has_read_state.get() };
                (evaluation.and_then(|evaluation| splices.fill(evaluation)), asked, notes)
            }
            Ok((Err(refusal), named)) => {
                let is_stateless = !named.has_read_state.get();
                let notes = EvaluationNotes { room: None, is_stateless };
                (Err(ReadError::Failure(refusal.into())), named.asked, notes)
            }
            Err(error) => (Err(error), Asked::default(), EvaluationNotes::default()),
        }
    }

    /// Returns the answer to an HTTP request that failed. It depends on the failure only.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub fn http_failure(
        &self,
        mut call: ReadCall,
        failure: &Failure,
    ) -> Result<HttpAnswer, ReadError> {
        if let Code::Native(module) = &self.code {
            return Ok(module.http_failure(failure));
        }
        call.context.history = None;
        let Failure { code, sqlstate, message } = failure;
        let failure = abi::HostFailure { code: *code, sqlstate, message };
        let kind = || "http-failure".to_owned();
        let packed: Vec<u8> = self.read(call, Purpose::Failure, kind, |live, exports| {
            exports.http_failure(live, failure).map(Ok)
        })?;
        HttpAnswer::unpack(&packed).map_err(unreadable)
    }

    /// Returns the relation (a table that SELECT can read) that a client means by `name`. Relations
    /// that are not in the description are looked up by the module in the state of `call`.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub fn relation(
        &self,
        call: ReadCall,
        name: &RelationName,
    ) -> Result<Option<Relation>, ReadError> {
        let described = &self.description().relations;
        if let Some(relation) = described.iter().find(|relation| relation.name.matches(name)) {
            return Ok(Some(relation.clone()));
        }
        if let Code::Native(_) = &self.code {
            return Ok(None);
        }
        let kind = || format!("relation {name}");
        let packed: Option<Vec<u8>> =
            self.read(call, Purpose::Page, kind, |live, exports| exports.relation(live, name))?;
        let Some(packed) = packed else { return Ok(None) };
        let relation = Relation::unpack(&packed).map_err(unreadable)?;
        description::check_found(&relation).map_err(ReadError::Trap)?;
        Ok(Some(relation))
    }

    /// Returns one page of a relation that [`relation`](Self::relation) returned. Each row has a
    /// value for each column. The module may ignore the constraints.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub fn scan(
        &self,
        call: ReadCall,
        relation: &Relation,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<Page<Vec<Value>>, ReadError> {
        let constraints = constraints.pack();
        let name = &relation.name;
        let kind = || format!("scan {name}");
        let page: RelationPage = self.read(call, Purpose::Page, kind, |live, exports| {
            exports.scan(live, name, &constraints, cursor)
        })?;
        let columns = relation.columns.len();
        let rows = unpack_rows(&page.rows, columns).map_err(|error| {
            let what = format!("rows of system table '{name}' are not {columns} columns wide");
            ReadError::Trap(format!("{what}, or damaged: {error}"))
        })?;
        Ok((rows, page.next))
    }

    /// Returns one page of the module's findings about the state.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub fn check(
        &self,
        mut call: ReadCall,
        cursor: Option<&[u8]>,
    ) -> Result<Page<Finding>, ReadError> {
        // An activation runs the same function on all frontends, without the history.
        call.context.history = None;
        let kind = || "check".to_owned();
        let page: CheckPage = self
            .read(call, Purpose::Page, kind, |live, exports| live.ask(&exports.check, (cursor,)))?;
        Ok((Codec::unpack(&page.findings).map_err(unreadable)?, page.next))
    }

    fn read<T>(
        &self,
        call: ReadCall,
        purpose: Purpose,
        kind: impl FnOnce() -> String,
        run: impl FnOnce(&mut RunningInstance, &Exports) -> wasmtime::Result<Answer<T>>,
    ) -> Result<T, ReadError> {
        let ReadCall { view, prefix, context, deadline, cancel, processor_time } = call;
        let thread_time = processor_time.map(|time| thread_time() + time);
        let end = CallEnd { deadline, cancel, thread_time };
        let (lsn, origin) = (context.lsn.0, Origin::Read(context.lsn));
        let compiled = self.compiled()?;
        // A live query gets an instance of its own. In one that has run before, a cache in a
        // `static` could hide reads from the recorder, or have the rows of another caller.
        let recorder = view.recorder();
        let is_live_query = recorder.is_some();
        let reader = (purpose == Purpose::Page || is_live_query).then_some(context.caller.id);
        let mode = if purpose == Purpose::Failure { Mode::Describe } else { Mode::Read };
        let _slot = compiled.limiter.take_for(&end, reader).ok_or(ReadError::Deadline)?;
        let idle = if is_live_query { None } else { compiled.idle.take() };
        let live = match idle {
            Some(mut live) => {
                live.renew(end);
                live.store.data_mut().begin(mode, Overlay::new(view), context);
                Ok(live)
            }
            None => {
                // No outcome depends on a read-only call, so it may have more memory than a
                // command.
                let memory_bytes = READ_MEMORY_BYTES_MAX;
                let limits = Limits { memory_bytes, ..self.description().limits };
                let mut call = Call::new(Arc::clone(&self.name), prefix, &limits, false);
                call.api = self.api().cloned();
                call.recorder = recorder;
                call.memory.meter = compiled.limiter.meter();
                call.begin(mode, Overlay::new(view), context);
                compiled.read.start(call, Some(end))
            }
        };
        let mut held_bytes = 0;
        let ran = live.and_then(|mut live| {
            let answer = run(&mut live, &compiled.read.exports);
            held_bytes = live.store.data().memory.held_bytes;
            answer.map(|answer| (live, answer))
        });
        if let Some(refusal) = ran.as_ref().err().and_then(|error| error.downcast_ref::<Failure>())
        {
            return Err(refusal.clone().into());
        }
        let import_error = ran.as_ref().err().and_then(|it| it.downcast_ref::<ImportError>());
        let too_large = import_error.and_then(ImportError::too_large);
        match ran {
            Ok((live, answer)) => {
                if !is_live_query {
                    compiled.keep(live);
                }
                answer.map_err(|refusal| ReadError::Failure(refusal.into()))
            }
            Err(error) => Err(match CallError::from(error) {
                CallError::Rejected(_, why) => {
                    let (module, kind) = (&self.name, kind());
                    self.log_trap(origin, &format!("{kind}: {why}"));
                    crate::logging::warn!(
                        %module, lsn, kind, within = why.within(),
                        "a read-only call was ended: {}", why.reason
                    );
                    too_large.map_or_else(|| trapped(why.reason, held_bytes), ReadError::Failure)
                }
                CallError::Deadline => ReadError::Deadline,
                CallError::Fault(fault) => ReadError::Fault(fault),
            }),
        }
    }
}

impl Compiled {
    /// Keeps an instance for the next call and drops its view of the state.
    fn keep(&self, mut live: RunningInstance) {
        live.store.data_mut().end();
        let is_small = live.store.data().memory.held_bytes <= IDLE_BYTES_MAX;
        if live.calls < CALLS_MAX && is_small {
            self.idle.keep(live);
        }
    }
}

/// Returns the error for a trap. A module traps if it gets no more memory, and it may have asked
/// for as much again as it has.
fn trapped(reason: String, held_bytes: usize) -> ReadError {
    if held_bytes as u64 <= READ_MEMORY_BYTES_MAX / 2 {
        return ReadError::Trap(reason);
    }
    let message = format!(
        "the module aborted while it used {held_bytes} of its {READ_MEMORY_BYTES_MAX} bytes of \
         memory; send less at once, or make the object smaller"
    );
    Failure::of(errors::MEMORY_LIMIT, message).into()
}

/// Returns the kind of a request for the local log: its first words, which contain no values.
fn kind(request: &Request) -> String {
    match request {
        Request::Text(text) => {
            let words = text.split_whitespace().take(KIND_WORDS);
            let words =
                words.take_while(|word| word.bytes().all(|byte| byte.is_ascii_alphabetic()));
            words.collect::<Vec<_>>().join(" ").chars().take(KIND_CHARS_MAX).collect()
        }
        Request::Bytes(bytes) => format!("{} bytes", bytes.len()),
        Request::Http(packed) => format!("an HTTP request of {} bytes", packed.len()),
    }
}

pub(super) fn unreadable(error: DecodeError) -> ReadError {
    ReadError::Trap(error.to_string())
}
