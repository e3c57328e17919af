//! Native modules: modules that are compiled into this program. Simulations use them, because they
//! apply millions of entries. A native module sees the same store under the same savepoints as a
//! component, and its replies and refusals become the same outcomes. It uses no fuel and must not
//! panic.

use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::outbound::{Admission, OutboxEntry};
use quorate_wire::{Api, Description, Failure, Finding, HttpAnswer, Reply, errors};

use super::abi::{ClientSession, Request, Verdict};
use super::call::{Effects, EntryContext, EvaluationNotes, Event, JobChange};
use super::call_error::{Fault, ReadError};
use super::evaluation::{Document, Evaluation};
use super::outbox::{OutboxRows, RequestOrigin};
use super::overlay::Overlay;
use super::read::{Page, ReadCall};
use super::round::{Asked, Given};
use crate::types::{Outcome, Range, Scan, ViewError};

/// A module written in Rust as part of this program.
pub trait Native: Send + Sync + 'static {
    /// Returns the module's description.
    fn describe(&self) -> Description;

    /// Returns the interface that the module offers to applications.
    fn api(&self) -> Option<Api> {
        None
    }

    /// Checks whether this frontend can run the module. Called each time the module is loaded.
    ///
    /// # Errors
    /// Returns what this frontend lacks. That may be temporary and is no fault of the module.
    fn available(&self) -> Result<(), Fault> {
        Ok(())
    }

    /// Turns a request into a reply or a command. Writes are dropped.
    ///
    /// # Errors
    /// Returns the error for the client.
    fn evaluate(
        &self,
        space: &mut NativeStore<'_>,
        context: &EntryContext,
        session: &ClientSession,
        request: &Request,
        documents: &[Document],
    ) -> Result<Evaluation, Failure>;

    /// Turns a failure into the answer to an HTTP request.
    fn http_failure(&self, failure: &Failure) -> HttpAnswer;

    /// Applies a command.
    ///
    /// # Errors
    /// Returns the reason if the module refuses. All writes of the call are then dropped.
    fn apply(
        &self,
        space: &mut NativeStore<'_>,
        context: &EntryContext,
        command: &[u8],
    ) -> Result<Reply, Failure>;

    /// Runs a job that the module scheduled earlier. The default refuses every job, for modules
    /// that never schedule one.
    ///
    /// # Errors
    /// Returns the reason if the module refuses. All writes of the call are then dropped.
    fn run_job(
        &self,
        _space: &mut NativeStore<'_>,
        _facts: &EntryContext,
        key: &[u8],
        _payload: &[u8],
    ) -> Result<(), Failure> {
        let key = key.escape_ascii();
        Err(Failure::of(errors::OTHER, format!("the module does not know the job '{key}'")))
    }

    /// Runs one step of the migration from `from_schema` and returns the cursor of the next step.
    ///
    /// # Errors
    /// Returns the reason if the step fails. All writes of the call are then dropped.
    fn migrate(
        &self,
        space: &mut NativeStore<'_>,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure>;

    /// Returns one page of findings about the state. Writes are dropped.
    ///
    /// # Errors
    /// Returns the reason if the check itself fails.
    fn check(
        &self,
        space: &mut NativeStore<'_>,
        cursor: Option<&[u8]>,
    ) -> Result<Page<Finding>, Failure>;

    /// Judges a change, if the description is [that of a rule](Description::rule).
    fn judge(&self, _change: &str, _settings: &[(String, String)]) -> Verdict {
        Verdict::Accepted
    }
}

/// The store as a native module sees it. If a read fails, the call ends as a fault of this
/// frontend, whatever the module returns.
pub struct NativeStore<'a> {
    overlay: &'a mut Overlay,
    prefix: &'a [u8],
    origin: RequestOrigin,
    effects: Effects,
    fault: parking_lot::Mutex<Option<Fault>>,
    given: Given,
    asked: parking_lot::Mutex<Asked>,
    has_read_state: parking_lot::Mutex<bool>,
}

impl<'a> NativeStore<'a> {
    fn new(overlay: &'a mut Overlay, prefix: &'a [u8], context: &EntryContext) -> Self {
        let (effects, fault, given, asked, has_read_state) = Default::default();
        let origin = context.into();
        Self { overlay, prefix, origin, effects, fault, given, asked, has_read_state }
    }

    fn full(&self, key: &[u8]) -> Bytes {
        [self.prefix, key].concat().into()
    }

    fn noting<T: Default>(&self, result: Result<T, ViewError>) -> T {
        *self.has_read_state.lock() = true;
        result.unwrap_or_else(|error| {
            self.fault.lock().get_or_insert(error.into());
            T::default()
        })
    }

    /// Returns the value of a key.
    pub fn get(&self, key: &[u8]) -> Option<Bytes> {
        self.noting(self.overlay.get(&self.full(key)))
    }

    /// Returns the first pairs with `low <= key < high`, and whether there are no more.
    pub fn scan(&self, low: &[u8], high: &[u8], reverse: bool, rows_max: usize) -> Scan {
        let (low, high) = (self.full(low), self.full(high));
        let range = Range { low: &low, high: &high, reverse };
        let scan = self.overlay.scan(range, rows_max, usize::MAX).map(Some);
        let Some(mut scan) = self.noting(scan) else {
            return Scan { pairs: Vec::new(), done: true };
        };
        for (key, _) in &mut scan.pairs {
            *key = key.slice(self.prefix.len()..);
        }
        scan
    }

    /// Sets a key.
    pub fn put(&mut self, key: &[u8], value: &[u8]) {
        self.overlay.put(self.full(key), Bytes::copy_from_slice(value));
    }

    /// Removes a key.
    pub fn delete(&mut self, key: &[u8]) {
        self.overlay.delete(self.full(key));
    }

    /// Removes the first keys of a range, at most `rows_max`. Returns how many were removed, and
    /// where the rest of the range begins.
    pub fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> (u64, Option<Bytes>) {
        let (low, high) = (self.full(low), self.full(high));
        let rows_max = usize::try_from(rows_max).unwrap_or(usize::MAX);
        let deleted = self.overlay.delete_step(&low, &high, rows_max);
        let (rows, next) = self.noting(deleted.map(|deleted| (deleted.rows, deleted.next)));
        (rows, next.map(|next| next.slice(self.prefix.len()..)))
    }

    /// Emits an event to subscribers of the change feed.
    pub fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        let (key, body) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(body));
        self.effects.events.push(Event { topic: topic.to_owned(), key, body });
    }

    /// Changes the module's jobs.
    pub fn change_job(&mut self, change: JobChange) {
        self.effects.jobs.push(change);
    }

    /// Stores a request to another service.
    pub fn send(&mut self, entry: OutboxEntry) -> Admission {
        let added = OutboxRows::new(self.prefix).add(self.overlay, entry, self.origin);
        self.noting(added.map(Some)).unwrap_or(Admission::Full)
    }

    /// Returns the last time that can be trusted, while deletion by age is paused.
    pub fn paused_at(&self) -> Option<u64> {
        self.noting(super::imports::clock::read(self.overlay)).pause.map(|pause| pause.age_us)
    }

    /// Runs a commit rule.
    pub fn judge(
        &self,
        context: &EntryContext,
        rule: &str,
        change: &str,
        settings: &[(String, String)],
    ) -> Verdict {
        *self.has_read_state.lock() = true;
        match context.judge(self.overlay, rule, change, settings, u64::MAX) {
            Ok((verdict, _)) => verdict,
            Err(fault) => Verdict::Failed(self.fault.lock().get_or_insert(fault).to_string()),
        }
    }

    /// Keeps a commit rule installed.
    ///
    /// # Errors
    /// Returns the reason why the rule cannot be used.
    pub fn retain(&mut self, context: &EntryContext, rule: &str) -> Result<(), String> {
        context.retain(rule).map(|change| self.effects.rules.push(change))
    }

    /// Allows to uninstall a commit rule.
    pub fn release(&mut self, context: &EntryContext, rule: &str) {
        self.effects.rules.extend(context.release(rule));
    }

    /// Names the statement that follows this request. Has an effect only in `evaluate`.
    pub fn continue_with(&self, statement: String) {
        self.asked.lock().follow_up = Some(statement);
    }

    /// Returns the documents and the turn of the request. It is empty outside of `evaluate`.
    pub fn given(&self) -> &Given {
        &self.given
    }

    /// Replaces all wishes of the call, also its follow-up. Has an effect only in `evaluate`.
    pub fn ask(&self, asked: Asked) {
        *self.asked.lock() = asked;
    }

    fn end(self) -> Result<Effects, Fault> {
        self.fault.into_inner().map_or(Ok(self.effects), Err)
    }
}

/// Makes one replicated call under a savepoint. Its writes are kept only if it succeeds. The inner
/// error is the outcome of a call that the module refused.
pub(super) fn run<T>(
    overlay: &mut Overlay,
    prefix: &[u8],
    context: &EntryContext,
    call: impl FnOnce(&mut NativeStore<'_>) -> Result<T, Failure>,
) -> Result<Result<(T, Effects), Outcome>, Fault> {
    overlay.savepoint();
    let mut store = NativeStore::new(overlay, prefix, context);
    let called = call(&mut store);
    let ended = store.end();
    if called.is_ok() && ended.is_ok() {
        overlay.commit();
    } else {
        overlay.rollback();
    }
    let effects = ended?;
    Ok(called.map(|result| (result, effects)).map_err(Outcome::Refused))
}

pub(super) fn evaluate(
    native: &Arc<dyn Native>,
    call: ReadCall,
    session: &ClientSession,
    request: &Request,
    documents: &[Document],
    given: Given,
) -> (Result<Evaluation, ReadError>, Asked, EvaluationNotes) {
    let ReadCall { view, prefix, context, .. } = call;
    let mut overlay = Overlay::new(view);
    let mut space = NativeStore::new(&mut overlay, &prefix, &context);
    space.given = given;
    let evaluated = native.evaluate(&mut space, &context, session, request, documents);
    let asked = std::mem::take(space.asked.get_mut());
    let notes = EvaluationNotes { room: None, is_stateless: !*space.has_read_state.get_mut() };
    match space.end() {
        Ok(_) => (evaluated.map_err(ReadError::from), asked, notes),
        Err(fault) => (Err(fault.into()), Asked::default(), EvaluationNotes::default()),
    }
}
