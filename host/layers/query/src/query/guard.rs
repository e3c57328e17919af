//! Ends a query when its deadline passes, when it is cancelled, or when it uses too much memory.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_wire::Failure;

use super::memory::{Held, Memory};
use super::{Limits, failure};
use crate::types::Cancel;

/// The number of bytes of a statement's memory that do not count in the memory of the frontend.
const BYTES_FREE: usize = 1 << 20;
/// The memory that SQLite gets for small allocations after the query has reached its limit, in
/// bytes. The next check ends the query. Without this reserve, `rusqlite` would often panic,
/// because SQLite could not append the final 0 to a text.
const RESERVE_BYTES: usize = 256 << 10;
/// The maximum size of an allocation from the reserve, in bytes.
const SMALL_BYTES: usize = 4 << 10;

/// The limits and the memory account of one query, shared by all its parts.
#[derive(Debug)]
pub(super) struct Guard {
    deadline: Instant,
    cancel: Cancel,
    memory: Arc<Memory>,
    /// The used part of [`RESERVE_BYTES`].
    reserve_used: AtomicUsize,
    /// The error for the client, if the query was stopped. It is kept here because an error that
    /// passes through SQLite keeps only its text.
    reason: Mutex<Option<Failure>>,
}

impl Limits {
    /// Creates the account for the memory of one statement.
    pub fn account(&self) -> Arc<Memory> {
        let limit = "query_mem_limit; let it return less, or raise the limit";
        self.clients.part(limit, self.memory_bytes, BYTES_FREE)
    }
}

impl Guard {
    pub(super) fn new(limits: &Limits, cancel: &Cancel) -> Self {
        Self {
            deadline: limits.deadline,
            cancel: cancel.clone(),
            memory: limits.account(),
            reserve_used: AtomicUsize::new(0),
            reason: Mutex::new(None),
        }
    }

    /// Fails if the query was cancelled, its deadline has passed, or it uses too much memory.
    /// SQLite calls this regularly while it runs a statement. Long loops outside of SQLite must
    /// call it themselves.
    pub(super) fn check(&self) -> Result<(), Failure> {
        self.cancel.check(self.deadline)?;
        self.memory.check()
    }

    /// Waits for `time`. Fails as soon as the query is cancelled or its deadline passes.
    pub(super) fn sleep(&self, time: Duration) -> Result<(), Failure> {
        let end =
            Instant::now().checked_add(time).map_or(self.deadline, |end| end.min(self.deadline));
        self.cancel.wait_until(end);
        self.check()
    }

    /// Charges `bytes` to the query's memory. Fails and charges nothing if that exceeds a limit.
    pub(super) fn charge(&self, bytes: usize) -> Result<(), Failure> {
        self.memory.take(bytes)
    }

    /// Releases memory that [`charge`](Self::charge) or [`allocate`](Self::allocate) took.
    pub(super) fn release(&self, bytes: usize) {
        self.memory.give_back(bytes);
    }

    /// Charges `bytes` until the returned value is dropped.
    pub(super) fn hold(&self, bytes: usize) -> Result<Held, Failure> {
        let mut held = Held::none(&self.memory);
        held.resize(bytes)?;
        Ok(held)
    }

    /// Charges an allocation of SQLite. Returns false if SQLite must not get the memory. Beyond the
    /// limit, it gets only small allocations, up to [`RESERVE_BYTES`] in total.
    pub(super) fn allocate(&self, bytes: usize) -> bool {
        let Err(failure) = self.memory.take(bytes) else { return true };
        self.stop(failure);
        let is_small = bytes <= SMALL_BYTES
            && self.reserve_used.fetch_add(bytes, Ordering::Relaxed) + bytes <= RESERVE_BYTES;
        if is_small {
            self.memory.add(bytes);
        }
        is_small
    }

    /// Records the reason why the query ends and returns the error that makes SQLite stop. The
    /// first reason is kept.
    pub(super) fn stop(&self, reason: Failure) -> rusqlite::Error {
        let error = rusqlite::Error::ModuleError(reason.message.clone());
        self.reason.lock().get_or_insert(reason);
        error
    }

    /// Returns the reason that [`stop`](Self::stop) recorded, or else the translation of `error`.
    pub(super) fn failure(&self, error: &rusqlite::Error) -> Failure {
        self.reason.lock().clone().unwrap_or_else(|| failure::from_sqlite(error))
    }

    /// Runs `work`. If it panics after the query was stopped, returns the reason for the stop.
    /// `rusqlite` panics when SQLite gets no memory for a value.
    pub(super) fn catch<T>(&self, work: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
        std::panic::catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
            let reason = self.reason.lock().clone();
            Err(reason.unwrap_or_else(|| std::panic::resume_unwind(panic)))
        })
    }

    /// Runs a callback of SQLite. A panic ends the query and not the process, which would abort if
    /// the panic reached SQLite.
    pub(super) fn callback<T>(
        &self,
        work: impl FnOnce() -> rusqlite::Result<T>,
    ) -> rusqlite::Result<T> {
        std::panic::catch_unwind(AssertUnwindSafe(work))
            .unwrap_or_else(|_| Err(self.stop(failure::defect())))
    }
}
