//! Gives each module beside the default one an [`Evaluator`] of its own, with few threads of low
//! priority. So a module that loops in a read-only call makes only its own clients wait.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use quorate_wire::{Failure, errors};

use super::Evaluator;
use crate::backend::NICENESS;
use crate::backend::choice::beside;
use crate::state_machine::{Active, MachineView};
use crate::types::Cancel;
use crate::wasm::ReadError;

/// Number of threads of a module. Also the maximum number of its pages that queries read at once.
const THREADS: usize = 2;
/// The interval at which a query that waits for a page checks whether it is cancelled.
const CANCEL_TICK: Duration = Duration::from_millis(100);

/// Counts the pages that are being read.
#[derive(Default)]
pub(super) struct Pages {
    running: Mutex<usize>,
    ended: Condvar,
}

/// A page that is being read.
struct Reading<'a>(&'a Pages);

impl Evaluator {
    /// Returns the evaluator for a module: this one, unless the module is active beside. Starts its
    /// threads if need be, and then ends those of modules that are no longer active.
    ///
    /// # Errors
    /// 1040 if the system cannot create the threads.
    pub fn of(
        self: &Arc<Self>,
        view: &MachineView,
        active: Option<&Active>,
    ) -> Result<Arc<Self>, Failure> {
        let Some(name) = active.and_then(Active::place) else { return Ok(Arc::clone(self)) };
        let mut all = self.beside.lock();
        if let Some(known) = all.get(name) {
            return Ok(Arc::clone(known));
        }
        all.retain(|name, _| beside(view, Some(name.as_str())).is_some());
        let count = if self.threads.is_some() { THREADS } else { 0 };
        let started = Self::with_threads(count, Some(NICENESS), Arc::clone(&self.short));
        let started = Arc::new(started.map_err(|error| {
            let message = format!("no thread for the module '{name}': {error}; try again later");
            Failure::of(errors::BUSY, message)
        })?);
        all.insert(name.to_owned(), Arc::clone(&started));
        Ok(started)
    }

    /// Reads a page of a relation on this thread, once few enough others are being read. Blocks.
    ///
    /// # Errors
    /// The error of `read`, or that of a deadline.
    pub fn page<T>(
        &self,
        deadline: Instant,
        cancel: &Cancel,
        read: impl FnOnce() -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let mut running = self.pages.running.lock();
        while *running >= THREADS {
            if cancel.is_cancelled() || Instant::now() >= deadline {
                return Err(ReadError::Deadline);
            }
            self.pages.ended.wait_until(&mut running, deadline.min(Instant::now() + CANCEL_TICK));
        }
        *running += 1;
        drop(running);
        let _reading = Reading(&self.pages);
        read()
    }
}

impl Drop for Reading<'_> {
    fn drop(&mut self) {
        *self.0.running.lock() -= 1;
        self.0.ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::raft::ExecutionMode;

    #[test]
    fn a_third_page_waits_until_its_deadline() {
        let (evaluator, cancel) =
            (Evaluator::start(ExecutionMode::Thread).unwrap(), Cancel::default());
        let soon = Instant::now() + Duration::from_millis(20);
        let second = || evaluator.page(soon, &cancel, || evaluator.page(soon, &cancel, || Ok(())));
        assert!(matches!(evaluator.page(soon, &cancel, second), Err(ReadError::Deadline)));
        assert!(second().is_ok());
    }
}
