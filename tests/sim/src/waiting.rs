//! Lets the world run until something has happened.

use tokio::sync::oneshot::{self, error::TryRecvError};

use super::frontend::Running;
use super::world::{FOUNDING_MS, World};

impl World {
    /// Steps until a condition holds. A timeout is a violation. Returns false after a violation.
    pub(super) fn until(
        &mut self,
        bound_ms: u64,
        what: &str,
        holds: impl Fn(&Self) -> bool,
    ) -> bool {
        let is_reached = self.happens(bound_ms, holds);
        if !is_reached && self.context.violation().is_none() {
            self.explain();
            self.context.violate(format!("did not happen within {bound_ms} ms: {what}"));
        }
        is_reached
    }

    /// Steps until a condition holds. Returns false after a timeout or a violation.
    pub(super) fn happens(&mut self, bound_ms: u64, holds: impl Fn(&Self) -> bool) -> bool {
        let end = self.context.now_ms() + bound_ms;
        while !holds(self) {
            if self.context.now_ms() >= end || !self.step() {
                return false;
            }
        }
        true
    }

    /// Runs a task on the runtime of a host and steps until the task ends. Returns `None` after a
    /// violation, or if the frontend ends first.
    pub(super) fn run_on<T, F>(&mut self, at: usize, work: impl FnOnce(Running) -> F) -> Option<T>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let running = self.running(at)?;
        let (done, mut result) = oneshot::channel();
        let handle = running.handle().clone();
        let future = work(running);
        handle.spawn(async move {
            let _ = done.send(future.await);
        });
        let end = self.context.now_ms() + FOUNDING_MS;
        while self.context.now_ms() < end {
            match result.try_recv() {
                Ok(result) => return Some(result),
                Err(TryRecvError::Closed) => return None,
                Err(TryRecvError::Empty) => {}
            }
            if !self.step() {
                return None;
            }
        }
        self.explain();
        self.context.violate(format!("a task on host {at} did not end within {FOUNDING_MS} ms"));
        None
    }
}
