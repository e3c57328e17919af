//! Gives each module beside the default one an [`Evaluator`] of its own, with few threads of low
//! priority. So a module that loops in a read-only call makes only its own clients wait.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use quorate_wire::{Failure, errors};

use super::{Evaluator, ThreadCounts};
use crate::backend::NICENESS;
use crate::backend::choice::beside;
use crate::state_machine::{Active, MachineView};
use crate::types::Cancel;
use crate::wasm::ReadError;

/// The threads of a module. The same numbers hold for its pages that queries read at once.
const THREADS: ThreadCounts = ThreadCounts { all: 4, reserved: 2 };
/// The interval at which a query that waits for a page checks whether it is cancelled.
const CANCEL_TICK: Duration = Duration::from_millis(100);

/// Counts the pages that are being read.
#[derive(Default)]
pub(super) struct Pages {
    /// The user of each page.
    running: Mutex<Vec<u64>>,
    ended: Condvar,
}

/// A page that is being read, with its user.
struct Reading<'a>(&'a Pages, u64);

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
        let counts = if self.threads.is_some() { THREADS } else { ThreadCounts::default() };
        let started = Self::with_threads(counts, Some(NICENESS), Arc::clone(&self.short));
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
        user: u64,
        deadline: Instant,
        cancel: &Cancel,
        read: impl FnOnce() -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let mut running = self.pages.running.lock();
        while !THREADS.has_room(running.len(), running.contains(&user)) {
            if cancel.is_cancelled() || Instant::now() >= deadline {
                return Err(ReadError::Deadline);
            }
            self.pages.ended.wait_until(&mut running, deadline.min(Instant::now() + CANCEL_TICK));
        }
        running.push(user);
        drop(running);
        let _reading = Reading(&self.pages, user);
        read()
    }
}

impl Drop for Reading<'_> {
    fn drop(&mut self) {
        let mut running = self.0.running.lock();
        if let Some(own) = running.iter().position(|user| *user == self.1) {
            running.swap_remove(own);
        }

        // The first query that waits may be one for which the free place is not meant.
        self.0.ended.notify_all();
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::raft::ExecutionMode;

    /// Reads a page for each of these users, all at once.
    fn read_together(evaluator: &Evaluator, users: &[u64]) -> Result<(), ReadError> {
        let [user, others @ ..] = users else { return Ok(()) };
        let soon = Instant::now() + Duration::from_millis(20);
        evaluator.page(*user, soon, &Cancel::default(), || read_together(evaluator, others))
    }

    #[test]
    fn a_third_page_of_a_user_waits_until_its_deadline_and_those_of_others_do_not() {
        let evaluator = Evaluator::start(ExecutionMode::Inline).unwrap();
        for users in [&[1, 1, 1][..], &[1, 1, 2, 2], &[1, 1, 2, 3, 4]] {
            assert!(matches!(read_together(&evaluator, users), Err(ReadError::Deadline)));
        }
        assert!(read_together(&evaluator, &[1, 1, 2, 3]).is_ok());
    }
}
