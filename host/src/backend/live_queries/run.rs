//! Runs a live query once, and records what it reads.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_wire::{Body, BodyPart, Codec, Failure, HttpAnswer, Reply, errors, pack_rows};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::WatchedModule;
use super::turns::{self, Lane, QUICK_COST, WAITING_DISCOUNT};
use crate::backend::choice::chosen;
use crate::backend::module::{RequestKind, ResolvedRequest, rendered, trapped};
use crate::backend::relations::Snapshot;
use crate::query::{self, Held, Memory, Scope};
use crate::session::{
    Call, LiveQuery, LiveResult, QueryKind, Request, StatementContext, shortened,
};
use crate::state_machine::{Active, MachineView};
use crate::types::{Caller, Cancel, Lsn, ReadRecorder, Reads};
use crate::wasm::{ClientSession, Evaluation, ReadError, thread_time};

/// Maximum duration of one run. A query that may run after each write must be much shorter.
const RUN_TIME_MAX: Duration = Duration::from_secs(5);
/// The time after which a query runs again if it has lacked time or memory, which can pass.
const RETRY_TIME: Duration = Duration::from_secs(10);
/// The time after which a query runs again if it has read the clock, and has named no time.
const CLOCK_INTERVAL: Duration = Duration::from_secs(1);
/// The least time for which a result is valid, whatever its query has said.
const VALID_TIME_MIN: Duration = Duration::from_millis(50);
/// The greatest such time. The frontend's clock can be set meanwhile.
const VALID_TIME_MAX: Duration = Duration::from_secs(600);
/// The bytes of a run that the charge for its query covers.
const FREE_BYTES: usize = 1 << 10;
/// The memory of one range of a read set, in the set and in the index, besides its keys.
const RANGE_BYTES: usize = 256;
/// Maximum number of rows of a watched `SELECT`. The console shows far fewer.
const SELECT_ROWS_MAX: usize = 10_000;

/// Names the runs that can stand in for each other: a query, and its caller if that matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RunKey(pub u128);

impl RunKey {
    pub const MIN: Self = Self(u128::MIN);
    pub const MAX: Self = Self(u128::MAX);

    pub fn of(query: &LiveQuery, caller: Option<&Caller>) -> Self {
        let mut bytes = [0; 16];
        let mut hasher = blake3::Hasher::new();
        hasher.update(query.digest.as_bytes()).update(&caller.map(Codec::pack).unwrap_or_default());
        // Two tokens of one user may differ, and the bytes of a caller lack their claims.
        if let Some(claims) = caller.and_then(|caller| caller.claims.values()) {
            hasher.update(&claims.pack());
        }
        hasher.finalize_xof().fill(&mut bytes);
        Self(u128::from_le_bytes(bytes))
    }
}

/// The result of a query in one state, and all that the result depends on.
pub(super) struct Run {
    pub key: RunKey,
    pub lsn: Lsn,
    pub result: LiveResult,
    pub reads: Reads,
    pub began: Instant,
    pub ended: Instant,
    pub took: Duration,
    /// See [`turns::cost`].
    pub cost: Duration,
    /// The last time at which the clock has surely not changed the result.
    pub exact_until: Option<Instant>,
    /// The time at which the query runs again without a write.
    pub expires: Option<Instant>,
    /// Cancelled once a new query may give another result.
    pub outdated: CancellationToken,
}

impl Run {
    pub fn has_expired(&self) -> bool {
        self.expires.is_some_and(|expires| expires <= Instant::now())
    }

    /// Returns whether the clock cannot have changed the result before this time.
    pub fn is_exact_at(&self, time: Instant) -> bool {
        self.exact_until.is_none_or(|until| time <= until)
    }

    /// Returns whether a run of the cache also has the result for an older view.
    pub fn serves(&self, lsn: Lsn) -> bool {
        self.lsn <= lsn && !self.has_expired()
    }
}

/// The order to run a query.
pub(super) struct Execution {
    pub module: Arc<WatchedModule>,
    pub view: MachineView,
    pub caller: Caller,
    pub query: Arc<LiveQuery>,
    /// The account that pays for the result.
    pub memory: Arc<Memory>,
    pub lane: Lane,
}

impl Execution {
    /// Runs the query, and blocks meanwhile. Returns `None` if a quick turn is too short for it.
    ///
    /// # Errors
    /// Fails if this frontend cannot run the module. Any other error is the result of the run.
    pub fn run(&self) -> Result<Option<Run>, Failure> {
        let (began, recorder) = (Instant::now(), Arc::<ReadRecorder>::default());
        let is_quick = self.lane == Lane::Quick;
        let time_max = if is_quick { QUICK_COST * WAITING_DISCOUNT } else { RUN_TIME_MAX };
        let (deadline, thread_began) = (began.into_std() + time_max, thread_time());
        let module = Some(self.module.name.as_str());
        let time_us = self.view.time_us().max(self.module.cluster.now_us());
        let (active, answered) = match &self.query.kind {
            QueryKind::Call(call) => {
                let request = Request::from(call.clone());
                match ResolvedRequest::new(self.view.clone(), &self.caller, module, &request) {
                    Ok(resolved) => {
                        let answered =
                            self.call(&resolved, &request, (&recorder, time_us), deadline);
                        (resolved.active, answered)
                    }
                    // The streams of other callers may wait for this run, and must not end.
                    Err(refusal) => {
                        recorder.note_caller();
                        recorder.note_accounts();
                        (chosen(&self.view, &self.caller, module)?.clone(), Err(refusal.into()))
                    }
                }
            }
            QueryKind::Select { scope, sql } => {
                let active = chosen(&self.view, &self.caller, module)?.clone();
                (active, self.select((scope, sql), (&recorder, time_us), deadline))
            }
        };
        let cost = turns::cost(thread_time().saturating_sub(thread_began), began.elapsed());
        if is_quick && answered.is_err() && cost >= QUICK_COST {
            return Ok(None);
        }
        self.module.counters.runs.fetch_add(1, Ordering::Relaxed);
        let mut reads = recorder.take();

        let mut may_pass = false;
        let result = match answered {
            Ok(result) => result,
            Err(ReadError::Fault(fault)) => {
                return Err(Failure::of(errors::BUSY, fault.to_string()));
            }
            Err(error) => {
                let failure = self.failure(&error, &mut reads);
                let passing = [errors::TIMEOUT, errors::MEMORY_LIMIT, errors::OUT_OF_MEMORY];
                may_pass = passing.iter().any(|code| code.is(&failure));
                self.result_of_failure(&active, failure)
            }
        };
        let result = self.charged(result, &reads).unwrap_or_else(|full| {
            // Only this user may lack the memory, and an error needs no read set.
            reads = Reads { has_caller: true, ..Reads::default() };
            may_pass = true;
            LiveResult::of_failure(503, full)
        });

        let (exact_time, valid_time) = Self::valid_times(&reads, time_us).unzip();
        let ended = Instant::now();
        let valid_until = valid_time.map(|time| (began + time).max(ended + VALID_TIME_MIN));
        Ok(Some(Run {
            key: RunKey::of(&self.query, reads.has_caller.then_some(&self.caller)),
            lsn: self.view.lsn(),
            result,
            reads,
            began,
            ended,
            took: ended - began,
            cost,
            exact_until: exact_time.map(|time| began + time),
            expires: valid_until.into_iter().chain(may_pass.then(|| ended + RETRY_TIME)).min(),
            outdated: CancellationToken::new(),
        }))
    }

    /// Returns how long the result of a run is exact, and after which time the query runs again.
    /// Returns `None` if the result does not depend on the time.
    fn valid_times(reads: &Reads, time_us: u64) -> Option<(Duration, Duration)> {
        match reads.valid_until_us {
            None if reads.has_clock => Some((Duration::ZERO, CLOCK_INTERVAL)),
            None | Some(u64::MAX) => None,
            Some(until_us) => {
                let named = Duration::from_micros(until_us.saturating_sub(time_us));
                let time = named.min(VALID_TIME_MAX);
                Some((time, time))
            }
        }
    }

    /// Lets the module answer a query of its service.
    fn call(
        &self,
        resolved: &ResolvedRequest,
        request: &Request,
        (recorder, time_us): (&Arc<ReadRecorder>, u64),
        deadline: std::time::Instant,
    ) -> Result<LiveResult, ReadError> {
        let name = request.call().map_or("", Call::name);
        check_query(resolved, name)?;
        let active = &resolved.active;
        let view = resolved.view.recording(Arc::clone(recorder));
        let mut call = view.read_call_of(active, self.caller.clone(), deadline, &Cancel::default());
        call.processor_time = (self.lane == Lane::Quick).then_some(QUICK_COST);
        call.context.time_us = time_us;
        call.context.seed = self.module.cluster.environment().seed();

        let session = ClientSession { id: 0, database: None };
        let result = match active.module.evaluate(call, &session, request.for_sandbox(), &[])? {
            Evaluation::Reply(Reply { body: Body::Http(answer), .. }) => result_of(&answer),
            _ => None,
        };
        result.ok_or_else(|| {
            let message = format!("'{name}' does not answer with JSON, so it cannot be watched");
            Failure::of(errors::UNSUPPORTED, message).into()
        })
    }

    /// Returns a digest of the rows of a `SELECT`.
    fn select(
        &self,
        (scope, sql): (&Scope, &str),
        (recorder, time_us): (&Arc<ReadRecorder>, u64),
        deadline: std::time::Instant,
    ) -> Result<LiveResult, ReadError> {
        // The host itself decides which tables the caller may read.
        recorder.note_caller();
        recorder.note_accounts();
        let context = StatementContext {
            caller: self.caller.clone(),
            module: Some(self.module.name.clone()),
            ..StatementContext::without_session(deadline.into())
        };
        let view = self.view.recording(Arc::clone(recorder));
        let tables = Snapshot::of_module(view, None, &context, deadline).for_live_query(time_us);
        let limits = query::Limits {
            deadline,
            memory_bytes: self.module.cluster.config().get().query_mem_limit,
            clients: Arc::clone(&self.memory),
            rows_max: SELECT_ROWS_MAX,
        };

        let rows = query::select(sql, scope, Arc::new(tables), &limits, &context.cancel)?;
        let mut hasher = blake3::Hasher::new();
        hasher.update(&rows.columns.pack()).update(&pack_rows(&rows.rows));
        let json = format!("\"{}\"", hasher.finalize());
        Ok(LiveResult::of_answer(200, json.as_bytes()).expect("digits in quotes are JSON"))
    }

    /// Returns the error that a plain query would get.
    fn failure(&self, error: &ReadError, reads: &mut Reads) -> Failure {
        match error {
            ReadError::Trap(_) => {
                // Only some callers may see the text of a panic.
                (reads.has_caller, reads.has_accounts) = (true, true);
                let failure = trapped(&self.view, &self.caller, error);
                Failure::of(errors::MODULE_ABORTED, failure.message)
            }
            ReadError::Deadline => {
                let message = format!(
                    "a live query has at most {} s for a run; read fewer rows, or add an index",
                    RUN_TIME_MAX.as_secs()
                );
                Failure::of(errors::TIMEOUT, message)
            }
            ReadError::Failure(_) | ReadError::Fault(_) => error.failure(),
        }
    }

    /// Lets the module choose the status of an error, as it does for a plain query.
    fn result_of_failure(&self, active: &Active, failure: Failure) -> LiveResult {
        let failure = shortened(failure);
        let deadline = std::time::Instant::now() + RUN_TIME_MAX;
        let answer = rendered(&self.view, active, &failure, deadline).ok();
        let result = answer.filter(|answer| answer.status >= 400).as_ref().and_then(result_of);
        result.unwrap_or_else(|| LiveResult::of_failure(500, failure))
    }

    /// Charges the memory of a result and of its read set.
    fn charged(&self, result: LiveResult, reads: &Reads) -> Result<LiveResult, Failure> {
        let ranges = reads.keys.ranges().iter();
        let read_bytes: usize = ranges.map(|it| it.low.len() + it.high.len() + RANGE_BYTES).sum();
        let mut held = Held::none(&self.memory);
        held.resize((result.bytes() + read_bytes).saturating_sub(FREE_BYTES))?;
        Ok(result.charged(held))
    }
}

/// Refuses a call that the active version does not have as a query.
fn check_query(resolved: &ResolvedRequest, name: &str) -> Result<(), Failure> {
    match resolved.kind {
        RequestKind::Query => Ok(()),
        RequestKind::Command => {
            let message = format!("'{name}' is a command; only a query can be watched");
            Err(Failure::of(errors::INVALID_ARGUMENT, message))
        }
        RequestKind::Batch | RequestKind::Undeclared => {
            let calls = resolved.active.module.api().map_or(&[][..], |api| &api.calls);
            let queries = calls.iter().filter(|call| !call.is_command);
            let names = queries.map(|call| call.name.as_str()).collect::<Vec<_>>().join(", ");
            let message = format!("there is no query '{name}'; there are: {names}");
            Err(Failure::of(errors::NOT_FOUND, message))
        }
    }
}

fn result_of(answer: &HttpAnswer) -> Option<LiveResult> {
    let parts = answer.body.iter().map(|part| match part {
        BodyPart::Bytes(bytes) => Some(&bytes[..]),
        BodyPart::Document(_) | BodyPart::Keys { .. } => None,
    });
    LiveResult::of_answer(answer.status, &parts.collect::<Option<Vec<_>>>()?.concat())
}
