//! Runs a function of the script, with the store and the context that its kind may use.

#![allow(unsafe_code)] // QuickJS cannot pass a reference on to the functions that a script calls.

use std::cell::Cell;

use quorate_guest::service::{EntryTypes, RowAccess};
use quorate_guest::{
    Context, Deletion, ErrorCode, Failure, Job, LazyContext, Page, ReadStore, WriteStore, errors,
};

use super::values::{Converted, Unfit};
use super::{PROGRAM, program};
use crate::engine::{self, Value, heap};
use crate::natives::{chance, cursors};

/// The store of a function.
pub enum Store<'s> {
    None,
    Read(&'s dyn ReadStore),
    Write(&'s mut dyn WriteStore),
    /// A store for writes, in which the host compares the types of each access with its record.
    Migration(&'s mut dyn WriteStore),
}

/// The things that a function of the script gets.
pub struct Scope<'s> {
    /// The kind of the function, for errors.
    pub kind: &'s str,
    /// It is fetched when the script first reads it, so that users can share other queries.
    pub context: Option<LazyContext<'s>>,
    /// True if the context has a seed that no client can predict.
    pub has_seed: bool,
    pub store: Store<'s>,
}

thread_local! {
    /// The scope of the innermost function that runs, or null.
    static CURRENT: Cell<*mut Scope<'static>> = const { Cell::new(std::ptr::null_mut()) };
    /// True if the heap may have traces of an earlier call.
    static IS_STALE: Cell<bool> = const { Cell::new(true) };
    /// True if the script has asked for the time since [`reads_clock`] began.
    static HAS_READ_CLOCK: Cell<bool> = const { Cell::new(false) };
}

/// Returns the result of a call of the script, and whether that has asked for the time.
pub fn reads_clock<T>(call: impl FnOnce() -> T) -> (T, bool) {
    HAS_READ_CLOCK.set(false);
    let result = call();
    (result, HAS_READ_CLOCK.get())
}

/// Says that the host has begun a call. The heap is put back only if that call runs the script.
pub fn begin_call() {
    IS_STALE.set(true);
}

impl<'s> Scope<'s> {
    /// Returns the scope of a function whose result must depend only on its arguments.
    pub fn pure(kind: &'static str) -> Self {
        Self { kind, context: None, has_seed: false, store: Store::None }
    }

    /// Runs code that calls the script. A thrown `Failure` is the error, and any other exception
    /// aborts the call. No [`Value`] may leave `run`, because the next call frees it.
    pub fn run<T>(mut self, run: impl FnOnce() -> Converted<T>) -> Result<T, Failure> {
        if IS_STALE.replace(false) {
            engine::reset();
            cursors::close_all();
            chance::reset();
        }
        let kind = self.kind;
        let outer = CURRENT.replace((&raw mut self).cast());
        let result = run().map_err(|unfit| failure_of(kind, unfit));
        CURRENT.set(outer);

        // The script may have caught the error of an allocation, and gone on without its data.
        if heap::is_exhausted() {
            return Err(Failure::of(errors::TOO_LARGE, heap::exhaustion()));
        }
        refuse_pending_work();
        result
    }

    /// Works as [`run`](Self::run), for a function that cannot refuse.
    pub fn run_to_end<T>(self, run: impl FnOnce() -> Converted<T>) -> T {
        let kind = self.kind;
        self.run(run).unwrap_or_else(|it| engine::abort(&format!("{kind} failed: {}", it.message)))
    }
}

/// Calls the function of the script with this position.
pub fn call(function: u32, arguments: &[Value]) -> Converted<Value> {
    let result = program().functions[function as usize].call(arguments)?;
    if result.is_promise() {
        refuse_waiting();
    }
    Ok(result)
}

/// Aborts if a promise has work that would never run.
pub(super) fn refuse_pending_work() {
    if engine::has_pending_work() {
        refuse_waiting();
    }
}

fn refuse_waiting() -> ! {
    engine::abort(
        "a module cannot use async or a Promise: a call runs from its start to its end while all \
         other commands wait. Use a job for work that comes later",
    )
}

/// Returns the failure that the script has thrown, or aborts.
fn failure_of(kind: &str, unfit: Unfit) -> Failure {
    let thrown = match unfit {
        _ if heap::is_exhausted() => return Failure::of(errors::TOO_LARGE, heap::exhaustion()),
        Unfit::Thrown(thrown) => thrown.take(),
        other => engine::abort(&format!("in {kind}, {other}")),
    };
    if !thrown.is_instance_of(&program().failure_class) {
        engine::abort_for(&thrown);
    }

    let read = || {
        let (code, message) = (thrown.property("code").ok()?, thrown.property("message").ok()?);
        let message = message.shown().ok()?;
        if let Some(name) = code.text() {
            let known: ErrorCode = errors::TABLE.iter().find(|entry| entry.name == name)?.code;
            return Some(Failure::of(known, message));
        }
        // The constructor has checked both.
        let number = code.property("number").ok()?.number()? as u16;
        Some(Failure::new(number, &code.property("sqlstate").ok()?.text()?, message))
    };
    read().unwrap_or_else(|| engine::abort_for(&thrown))
}

/// Calls `read` with the current scope. Aborts if the script is loading, or if `read` finds
/// nothing.
fn require<T>(what: &str, read: impl FnOnce(&'static Scope<'static>) -> Option<T>) -> T {
    // SAFETY: `Scope::run` takes the pointer back before the scope ends, and the callers keep no
    // reference beyond their own call.
    let Some(scope) = (unsafe { CURRENT.get().as_ref() }) else {
        let advice = "Move this into a command or a query";
        engine::abort(&format!(
            "a module cannot use {what} while it loads, which happens once, at build time. {advice}"
        ))
    };
    read(scope).unwrap_or_else(|| engine::abort(&format!("{} cannot use {what}", scope.kind)))
}

/// Aborts if the script is loading.
pub fn require_loaded(what: &str) {
    if PROGRAM.get().is_none() {
        require(what, |_| Some(()));
    }
}

/// Returns whether the function that runs has a store for writes.
pub fn may_write() -> bool {
    require("tables", |it| Some(matches!(it.store, Store::Write(_) | Store::Migration(_))))
}

/// Aborts unless a command or a job runs. An answer and a webhook arrive as jobs.
pub fn require_command_or_job(what: &str) {
    require(what, |scope| matches!(scope.store, Store::Write(_)).then_some(()));
}

/// Aborts unless a migration runs. Elsewhere, nothing would check the types of such a table, and
/// its writes would pass the indexes by.
pub fn require_migration() {
    require("an earlierTable, which is for app.migrate", |scope| {
        matches!(scope.store, Store::Migration(_)).then_some(())
    });
}

pub fn with_context<T>(what: &str, read: impl FnOnce(&Context) -> T) -> T {
    read(require(what, |scope| scope.context)())
}

/// Works as [`with_context`], for a context whose seed is needed.
pub fn with_seed<T>(read: impl FnOnce(&Context) -> T) -> T {
    read(require("random numbers", |scope| if scope.has_seed { scope.context } else { None })())
}

pub(super) fn time_us() -> u64 {
    // Packages such as lodash look at the clock when they start, and their user cannot change that.
    if engine::is_start_of_package() {
        return 0;
    }
    HAS_READ_CLOCK.set(true);
    with_context("the current time", |context| context.time_us)
}

/// The store of the function that runs. Each use aborts if that function has no such store.
#[derive(Clone, Copy)]
pub struct ScopeStore {
    /// The types that a migration reports for the accesses of a table.
    pub types: Option<EntryTypes>,
}

impl ScopeStore {
    pub const UNTYPED: Self = Self { types: None };

    fn reader(&self) -> &dyn ReadStore {
        require("tables", |scope| match &scope.store {
            Store::None => None,
            Store::Read(store) => Some(*store),
            Store::Write(store) | Store::Migration(store) => Some(&**store as &dyn ReadStore),
        })
    }

    fn writer(&mut self) -> &mut dyn WriteStore {
        require("writes, events or jobs", |_| may_write().then_some(()));
        // SAFETY: see `require`. The store calls the script only in a scope of its own.
        match unsafe { &mut (*CURRENT.get()).store } {
            Store::Write(store) | Store::Migration(store) => *store,
            _ => unreachable!("the scope has just shown a store for writes"),
        }
    }
}

impl ReadStore for ScopeStore {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.reader().get(key)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        self.reader().get_many(keys)
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        self.reader().scan(low, high, reverse, max_rows)
    }

    fn is_incomplete_index(&self, tag: u8) -> bool {
        self.reader().is_incomplete_index(tag)
    }

    fn announce(&self, access: RowAccess) {
        if let Some(types) = self.types {
            self.reader().announce(RowAccess { types, ..access });
        }
    }
}

impl WriteStore for ScopeStore {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        cursors::note_write(Some(key));
        self.writer().put(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        cursors::note_write(Some(key));
        self.writer().delete(key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        cursors::note_write(None);
        self.writer().delete_some(low, high, rows_max)
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.writer().emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        self.writer().put_job(job);
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.writer().delete_job(key);
    }
}
