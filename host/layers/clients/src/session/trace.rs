//! Follows one request of a client: its id, its operation, and the time of each stage.
//!
//! A server runs the future of a request in the [scope](Trace::scope) of a [`Trace`]. The trace is
//! a local value of that future, so that each layer can time its stages. Work outside of a scope,
//! such as a background task, is not measured. A request is counted when its trace is dropped, so
//! also if its client has given up.

mod id;
mod tally;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use axum::http::HeaderMap;
pub(crate) use id::QueryId;
use parking_lot::Mutex;
pub(crate) use tally::{BOUNDS_US, Durations, Operation, Protocol, of_method, of_statement};
pub use tally::{NamedRoute, RequestTally};
use tokio::time::Instant;

/// The operation of a webhook that is not known to be verified. A stranger can make it slow, so it
/// is never logged.
pub(crate) const UNVERIFIED_WEBHOOK: &str = "unverified_webhook";

tokio::task_local! {
    static CURRENT: Arc<Trace>;
}

/// A part of the time of a request. `docs/operate/monitor.md` describes each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimedStage {
    /// Checking the password or token.
    Login,
    /// Receiving the body at `rest_port`.
    Receive,
    /// Waiting until this frontend's state is recent enough.
    Barrier,
    /// Running the module, or waiting for a thread to run it.
    Evaluate,
    /// Reading a module's external files.
    ReadFiles,
    /// Waiting for the advisory lock of an object.
    Turn,
    /// Writing a module's external files.
    WriteFiles,
    /// Waiting because the user or module has used up its quota of processor time.
    Admit,
    /// Replicating the command and getting its result.
    Propose,
    /// Waiting until this frontend has applied the command.
    Apply,
    /// Sending new files to other frontends, and building the answer.
    Finish,
    /// Computing the rows of a `SELECT` or `SHOW`.
    Query,
    /// All time outside of the other stages. Must be the last variant.
    Other,
}

const STAGES: usize = TimedStage::Other as usize + 1;

impl TimedStage {
    /// Counts the time of the current request for this stage, until the result is dropped. The time
    /// of an inner stage does not count for the outer one.
    pub fn enter(self) -> InStage {
        InStage { outer: self.switch() }
    }

    /// Makes this the stage of the current request, and returns the previous one.
    fn switch(self) -> Option<Self> {
        CURRENT.try_with(|trace| trace.course.lock().switch(self)).ok()
    }
}

/// Returns to the outer stage when it is dropped.
#[must_use]
pub struct InStage {
    outer: Option<TimedStage>,
}

impl Drop for InStage {
    fn drop(&mut self) {
        if let Some(outer) = self.outer {
            outer.switch();
        }
    }
}

/// A request that is under way.
pub(crate) struct Trace {
    pub id: QueryId,
    /// The trace id in the client's `traceparent`.
    parent: Option<QueryId>,
    tally: Arc<RequestTally>,
    course: Mutex<Course>,
}

struct Course {
    operation: Operation,
    stage: TimedStage,
    since: Instant,
    spent: [Duration; STAGES],
}

impl Course {
    fn switch(&mut self, next: TimedStage) -> TimedStage {
        let now = Instant::now();
        self.spent[self.stage as usize] += now.saturating_duration_since(self.since);
        self.since = now;
        std::mem::replace(&mut self.stage, next)
    }
}

impl Trace {
    /// Begins a request with the id that its headers name, or else with a new one.
    pub fn of_headers(
        tally: &Arc<RequestTally>,
        operation: Operation,
        headers: &HeaderMap,
    ) -> Arc<Self> {
        let parent = QueryId::of_traceparent(headers);
        let id = QueryId::of_client(headers).or_else(|| parent.clone());
        Self::begin(tally, operation, id.unwrap_or_else(QueryId::random), parent)
    }

    /// Gives the current request this name. Without one, begins a request of a SQL client.
    pub fn of_statement(tally: &Arc<RequestTally>, name: &'static str) -> Arc<Self> {
        let begin = |_| Self::begin(tally, Protocol::Sql.operation(name), QueryId::random(), None);
        Self::rename(name);
        CURRENT.try_with(Arc::clone).unwrap_or_else(begin)
    }

    pub fn begin(
        tally: &Arc<RequestTally>,
        operation: Operation,
        id: QueryId,
        parent: Option<QueryId>,
    ) -> Arc<Self> {
        let spent = [Duration::ZERO; STAGES];
        let course = Course { operation, stage: TimedStage::Other, since: Instant::now(), spent };
        Arc::new(Self { id, parent, tally: Arc::clone(tally), course: Mutex::new(course) })
    }

    /// Makes this the current request while `work` runs.
    pub fn scope<F: Future>(self: &Arc<Self>, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(Arc::clone(self), work)
    }

    /// Returns the id of the current request.
    pub fn current_id() -> Option<QueryId> {
        CURRENT.try_with(|trace| trace.id.clone()).ok()
    }

    /// Names the operation of the current request, if there is one.
    pub fn rename(name: &'static str) {
        let _ = CURRENT.try_with(|trace| trace.course.lock().operation.name = name);
    }
}

impl Drop for Trace {
    fn drop(&mut self) {
        let course = self.course.get_mut();
        course.switch(TimedStage::Other);
        let total = course.spent.iter().sum();
        self.tally.note(course.operation, total);
        if !self.tally.is_slow(total) || course.operation.name == UNVERIFIED_WEBHOOK {
            return;
        }
        let millis = |time: Duration| time.as_micros() as f64 / 1000.0;
        let of =
            |stage: TimedStage| Some(millis(course.spent[stage as usize])).filter(|ms| *ms > 0.0);
        // The text of the request may have a user's data. Only the audit log gets it.
        crate::logging::warn!(
            request_id = self.id.to_string(),
            trace_id = self.parent.as_ref().map(QueryId::to_string),
            protocol = course.operation.protocol.name(),
            operation = course.operation.name,
            total_ms = millis(total),
            login_ms = of(TimedStage::Login),
            receive_ms = of(TimedStage::Receive),
            barrier_ms = of(TimedStage::Barrier),
            evaluate_ms = of(TimedStage::Evaluate),
            read_files_ms = of(TimedStage::ReadFiles),
            turn_ms = of(TimedStage::Turn),
            write_files_ms = of(TimedStage::WriteFiles),
            admit_ms = of(TimedStage::Admit),
            propose_ms = of(TimedStage::Propose),
            apply_ms = of(TimedStage::Apply),
            finish_ms = of(TimedStage::Finish),
            query_ms = of(TimedStage::Query),
            other_ms = of(TimedStage::Other),
            "a request was slow"
        );
    }
}
