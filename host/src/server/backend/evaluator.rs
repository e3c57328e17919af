//! Evaluates statements in the module.
//!
//! Most evaluations take microseconds, and waking a thread for each would take longer. So an
//! evaluation first runs on the thread of the caller, with a short time limit. Only if that was not
//! enough, it begins again on one of a few threads, which share one queue and do not sleep while
//! there is work. An evaluation can begin again because it only reads. The simulation has no
//! threads and evaluates statements in place.
//!
//! The time limit ends a module, but not a read from a disk that hangs. So one thread of the
//! callers' runtime never evaluates, and serves the sockets and timers of all clients meanwhile.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use quorate_wire::{Failure, errors};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::raft::ExecutionMode;

/// Time limit of an evaluation in the simulation. Only an evaluation that never ends reaches it.
const INLINE_LIMIT: Duration = Duration::from_secs(600);
/// Maximum time of an evaluation, however long the statement may take. Clients choose that time,
/// and a few long evaluations could occupy all threads, so that no other statement is evaluated.
const EVALUATION_TIME_MAX: Duration = Duration::from_secs(30);
/// Maximum processor time of an evaluation on the thread of the caller, which serves other clients
/// too. The module notices the end up to five milliseconds later.
pub const SHORT_PROCESSOR_TIME: Duration = Duration::from_millis(2);
/// Maximum duration of such an evaluation, which ends one that waits for a slow disk. On a busy
/// machine, threads wait several milliseconds for a processor. That must not end the evaluation,
/// because a second attempt would add to the load.
const SHORT_TIME: Duration = Duration::from_millis(25);
/// Number of evaluations that go to the other threads at once after one has reached these limits.
/// So slow modules and very slow disks rarely occupy the threads of clients.
const LONG_EXPECTED: u32 = 100;
/// Number of threads. A module can occupy a thread until the deadline, so this may exceed the
/// number of processors.
const THREADS: usize = 8;
/// Maximum number of evaluations that wait for a thread. Further statements are refused.
const WAITING_MAX: usize = 16_384;
/// Stack size of a thread in bytes, for the module and the host.
const STACK_BYTES: usize = 4 * crate::wasm::STACK_BYTES;

type Work = Box<dyn FnOnce() + Send>;

/// Runs evaluations. After it is dropped, its threads end as soon as the queue is empty.
pub struct Evaluator {
    /// `None` in the simulation, where evaluations run on the thread of the caller.
    threads: Option<Arc<Shared>>,
    /// The number of next evaluations that use the threads at once, because one took long.
    long: AtomicU32,
    /// The number of evaluations that run on the threads of their callers.
    short: AtomicUsize,
}

/// The right to run one evaluation on the thread of the caller.
pub struct Short<'a> {
    evaluator: &'a Evaluator,
    /// The time at which the evaluation must end.
    pub limit: std::time::Instant,
}

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    work: Condvar,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<Work>,
    sleeping: usize,
    ended: bool,
}

impl Evaluator {
    /// Starts the threads, unless `execution_mode` is that of the simulation.
    ///
    /// # Errors
    /// If the system cannot create the threads.
    pub fn start(execution_mode: ExecutionMode) -> std::io::Result<Self> {
        let threads = (execution_mode == ExecutionMode::Thread).then(Arc::<Shared>::default);
        // If a thread cannot be created, dropping the evaluator ends the others.
        let evaluator = Self { threads, long: AtomicU32::new(0), short: AtomicUsize::new(0) };
        let Some(shared) = &evaluator.threads else { return Ok(evaluator) };
        for _ in 0..THREADS {
            let shared = Arc::clone(shared);
            std::thread::Builder::new()
                .name("evaluate".to_owned())
                .stack_size(STACK_BYTES)
                .spawn(move || shared.run())?;
        }
        Ok(evaluator)
    }

    /// Converts the deadline of a statement to a time of the system's clock. The simulation ignores
    /// `deadline` and allows ten minutes instead, because `deadline` is in simulated time, which
    /// stands still while a module runs.
    pub fn system_deadline(&self, deadline: Instant) -> std::time::Instant {
        match self.threads {
            Some(_) => deadline.into_std(),
            None => std::time::Instant::now() + INLINE_LIMIT,
        }
    }

    /// Returns the time of the system's clock at which the evaluation of a statement is aborted.
    pub fn limit(&self, deadline: Instant) -> std::time::Instant {
        let deadline = self.system_deadline(deadline);
        match self.threads {
            Some(_) => deadline.min(std::time::Instant::now() + EVALUATION_TIME_MAX),
            None => deadline,
        }
    }

    /// Returns the right to run the next evaluation on this thread of a tokio runtime, or `None` if
    /// it should use [`run`](Self::run) at once.
    pub fn short(&self) -> Option<Short<'_>> {
        self.threads.as_ref()?;
        let fewer = |long: u32| long.checked_sub(1);
        if self.long.fetch_update(Ordering::Relaxed, Ordering::Relaxed, fewer).is_ok() {
            return None;
        }
        let others = Handle::current().metrics().num_workers() - 1;
        let more = |short: usize| (short < others).then_some(short + 1);
        self.short.fetch_update(Ordering::Relaxed, Ordering::Relaxed, more).ok()?;
        Some(Short { evaluator: self, limit: std::time::Instant::now() + SHORT_TIME })
    }

    /// Runs `work` on one of the threads. Dropping the future does not stop it.
    ///
    /// # Errors
    /// The error of `work`; 1040 if too many evaluations wait; 1105 if `work` panics.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let Some(threads) = &self.threads else { return work() };
        let (reply, answer) = oneshot::channel();
        let work: Work = Box::new(move || {
            // A panic drops `reply`, which ends the wait on the other side with an error.
            let run = catch_unwind(AssertUnwindSafe(work));
            if let Ok(result) = run {
                // Fails if the caller no longer waits for the answer.
                let _ = reply.send(result);
            }
        });
        threads.push(work)?;
        answer.await.unwrap_or_else(|_| Err(panicked()))
    }
}

impl Short<'_> {
    /// Runs `work`, which must end at [`limit`](Self::limit) or after [`SHORT_PROCESSOR_TIME`].
    ///
    /// # Errors
    /// The error of `work`; 1105 if `work` panics.
    pub fn run<T>(&self, work: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
        catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| Err(panicked()))
    }

    /// Reports that a limit has cut the evaluation off.
    pub fn was_cut_off(&self) {
        self.evaluator.long.store(LONG_EXPECTED, Ordering::Relaxed);
    }
}

impl Drop for Short<'_> {
    fn drop(&mut self) {
        self.evaluator.short.fetch_sub(1, Ordering::Relaxed);
    }
}

fn panicked() -> Failure {
    Failure::of(errors::OTHER, "a bug in this frontend ended the statement")
}

impl Shared {
    fn push(&self, work: Work) -> Result<(), Failure> {
        let mut queue = self.queue.lock();
        if queue.waiting.len() >= WAITING_MAX {
            let message = "too many statements wait for evaluation on this frontend; nothing was \
                           changed. Run the statement again later, or on another frontend";
            return Err(Failure::of(errors::BUSY, message));
        }
        queue.waiting.push_back(work);
        if queue.sleeping > 0 {
            self.work.notify_one();
        }
        Ok(())
    }

    fn run(&self) {
        loop {
            let work = {
                let mut queue = self.queue.lock();
                loop {
                    if let Some(work) = queue.waiting.pop_front() {
                        break work;
                    }
                    if queue.ended {
                        return;
                    }
                    queue.sleeping += 1;
                    self.work.wait(&mut queue);
                    queue.sleeping -= 1;
                }
            };
            work();
        }
    }
}

impl Drop for Evaluator {
    fn drop(&mut self) {
        if let Some(threads) = &self.threads {
            threads.queue.lock().ended = true;
            threads.work.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_panic_is_answered_and_the_thread_goes_on() {
        let evaluator = Evaluator::start(ExecutionMode::Thread).unwrap();
        for _ in 0..2 * THREADS {
            let failure = evaluator.run::<()>(|| panic!("a defect")).await.unwrap_err();
            assert_eq!(failure.code, 1105);
        }
        assert_eq!(evaluator.run(|| Ok(7)).await, Ok(7));
        for _ in 0..2 {
            let short = evaluator.short().unwrap();
            assert_eq!(short.run::<()>(|| panic!("a defect")).unwrap_err().code, 1105);
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn after_a_long_evaluation_the_next_ones_leave_the_thread_of_the_caller_alone() {
        let evaluator = Evaluator::start(ExecutionMode::Thread).unwrap();
        evaluator.short().unwrap().was_cut_off();
        for _ in 0..LONG_EXPECTED {
            assert!(evaluator.short().is_none());
        }
        assert!(evaluator.short().is_some());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 3)]
    async fn one_thread_of_the_callers_never_evaluates() {
        let evaluator = Evaluator::start(ExecutionMode::Thread).unwrap();
        let running = [evaluator.short().unwrap(), evaluator.short().unwrap()];
        assert!(evaluator.short().is_none());
        drop(running);
        assert!(evaluator.short().is_some());
    }

    #[tokio::test]
    async fn more_than_may_wait_are_refused() {
        let shared = Arc::new(Shared::default());
        for _ in 0..WAITING_MAX {
            shared.push(Box::new(|| {})).unwrap();
        }
        assert_eq!(shared.push(Box::new(|| {})).unwrap_err().code, 1040);
    }
}
