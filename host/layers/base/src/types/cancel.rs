//! A handle that ends the work for a statement.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Condvar, Mutex};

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
