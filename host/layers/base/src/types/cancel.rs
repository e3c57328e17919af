//! A handle that ends the work for a statement.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Condvar, Mutex};
use quorate_wire::{Failure, errors};

/// Ends the work for a statement: for `KILL QUERY`, and when its client has gone. Clones share one
/// state.
#[derive(Debug, Clone, Default)]
pub struct Cancel(Arc<CancelState>);

#[derive(Debug, Default)]
struct CancelState {
    cancelled: Mutex<bool>,
    changed: Condvar,
}

impl Cancel {
    /// Ends the work within milliseconds.
    pub fn cancel(&self) {
        *self.0.cancelled.lock() = true;
        self.0.changed.notify_all();
    }

    /// Returns whether [`cancel`](Self::cancel) was called.
    pub fn is_cancelled(&self) -> bool {
        *self.0.cancelled.lock()
    }

    /// Waits until `end` or until the work is cancelled. Blocks.
    pub fn wait_until(&self, end: Instant) {
        let mut cancelled = self.0.cancelled.lock();
        self.0.changed.wait_while_until(&mut cancelled, |cancelled| !*cancelled, end);
    }
}

impl Cancel {
    /// Fails if the query was cancelled or `deadline` has passed.
    ///
    /// # Errors
    /// Returns 1317 if the query was cancelled, and 3024 if the deadline has passed.
    pub fn check(&self, deadline: Instant) -> Result<(), Failure> {
        if self.is_cancelled() {
            return Err(cancelled());
        }
        if Instant::now() >= deadline { Err(late()) } else { Ok(()) }
    }
}

/// Returns the error for a query that was cancelled.
pub fn cancelled() -> Failure {
    Failure::of(errors::INTERRUPTED, "Query execution was interrupted")
}

/// Returns the error for a query whose deadline has passed.
pub fn late() -> Failure {
    let message = "Query execution was interrupted, query_timeout or max_execution_time exceeded";
    Failure::of(errors::TIMEOUT, message)
}
