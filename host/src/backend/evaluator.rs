//! Evaluates statements in the module.
//!
//! Most evaluations take microseconds, and waking a thread for each would take longer. So an
//! evaluation first runs on the thread of the caller, with a short time limit. Only if that was not
//! enough, it begins again on one of a few threads, which share one queue and do not sleep while
//! there is work. An evaluation can begin again because it only reads. The simulation has no
//! threads and evaluates statements in place.
//!
//! Users take turns at the threads, and some threads are only for users who have none yet. So no
//! user can make the statements of another one wait.
//!
//! The time limit ends a module, but not a read from a disk that hangs. So one thread of the
//! callers' runtime never evaluates, and serves the sockets and timers of all clients meanwhile.

mod beside;
mod costly;
mod queue;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex, MutexGuard};
use quorate_wire::{Failure, errors};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use self::beside::Pages;
use self::costly::Costly;
pub use self::costly::Gauge;
use self::queue::{Queue, THREADS, ThreadCounts, Work};
use crate::raft::ExecutionMode;
use crate::wasm::lower_priority;

/// Time limit of an evaluation in the simulation. Only an evaluation that never ends reaches it.
const INLINE_LIMIT: Duration = Duration::from_secs(600);
/// Maximum time of an evaluation, however long the statement may take. Clients choose that time,
/// and a few long evaluations could occupy the threads of their user for good.
const EVALUATION_TIME_MAX: Duration = Duration::from_secs(30);
/// Maximum time that an evaluation waits for a thread.
const WAITING_TIME_MAX: Duration = Duration::from_secs(30);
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
/// Stack size of a thread in bytes, for the module and the host.
const STACK_BYTES: usize = crate::wasm::READ_THREAD_STACK_BYTES;

/// Runs evaluations. After it is dropped, its threads end as soon as the queue is empty.
pub struct Evaluator {
    /// `None` in the simulation, where evaluations run on the thread of the caller.
    threads: Option<Arc<Shared>>,
    /// The number of next evaluations that use the threads at once, because one took long.
    long: AtomicU32,
    /// The number of evaluations of all modules that run on the threads of their callers.
    short: Arc<AtomicUsize>,
    /// The evaluators of the modules beside the default one, by name.
    beside: Mutex<BTreeMap<String, Arc<Self>>>,
    pages: Pages,
    costly: Costly,
}

/// The right to run one evaluation on the thread of the caller.
pub struct Short<'a> {
    evaluator: &'a Evaluator,
    /// The time at which the evaluation must end.
    pub limit: std::time::Instant,
}

struct Shared {
    queue: Mutex<Queue>,
    work: Condvar,
}

impl Evaluator {
    /// Starts the threads, unless `execution_mode` is that of the simulation.
    ///
    /// # Errors
    /// If the system cannot create the threads.
    pub fn start(execution_mode: ExecutionMode) -> std::io::Result<Self> {
        let has_threads = execution_mode == ExecutionMode::Thread;
        let counts = if has_threads { THREADS } else { ThreadCounts::default() };
        Self::with_threads(counts, None, Arc::default())
    }

    /// Starts threads that leave the processors to consensus and to statements. None is reserved,
    /// so the caller must limit each user.
    pub fn of_low_priority(all: usize) -> std::io::Result<Self> {
        Self::with_threads(ThreadCounts { all, reserved: 0 }, Some(super::NICENESS), Arc::default())
    }

    fn with_threads(
        counts: ThreadCounts,
        niceness: Option<i32>,
        short: Arc<AtomicUsize>,
    ) -> std::io::Result<Self> {
        let shared = Shared { queue: Mutex::new(Queue::new(counts)), work: Condvar::new() };
        let threads = if counts.all > 0 { Some(Arc::new(shared)) } else { None };
        // If a thread cannot be created, dropping the evaluator ends the others.
        let evaluator = Self {
            threads,
            long: AtomicU32::new(0),
            short,
            beside: Mutex::default(),
            pages: Pages::default(),
            costly: Costly::default(),
        };
        let Some(shared) = &evaluator.threads else { return Ok(evaluator) };
        for _ in 0..counts.all {
            let shared = Arc::clone(shared);
            std::thread::Builder::new().name("evaluate".to_owned()).stack_size(STACK_BYTES).spawn(
                move || {
                    if let Some(niceness) = niceness {
                        lower_priority(niceness);
                    }
                    shared.run();
                },
            )?;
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
        if self.long.try_update(Ordering::Relaxed, Ordering::Relaxed, fewer).is_ok() {
            return None;
        }
        let others = Handle::current().metrics().num_workers() - 1;
        let more = |short: usize| (short < others).then_some(short + 1);
        self.short.try_update(Ordering::Relaxed, Ordering::Relaxed, more).ok()?;
        Some(Short { evaluator: self, limit: std::time::Instant::now() + SHORT_TIME })
    }

    /// Runs `work` of a user on one of the threads, and passes it the time at which it must end.
    /// Dropping the future does not stop work that has begun.
    ///
    /// # Errors
    /// The error of `work`; 1040 if too many evaluations wait, or if it cannot begin in time; 1105
    /// if `work` panics.
    pub async fn run<T: Send + 'static>(
        &self,
        user: u64,
        deadline: Instant,
        work: impl FnOnce(std::time::Instant) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let Some(threads) = &self.threads else { return work(self.limit(deadline)) };
        let (reply, mut answer) = oneshot::channel();
        // Set by the thread when it begins, or here when the wait ends, whichever is first.
        let is_decided = Arc::new(AtomicBool::new(false));
        let is_too_late = Arc::clone(&is_decided);
        let work: Work = Box::new(move || {
            if reply.is_closed() || is_too_late.swap(true, Ordering::Relaxed) {
                return;
            }
            let limit = deadline.into_std().min(std::time::Instant::now() + EVALUATION_TIME_MAX);
            // A panic drops `reply`, which ends the wait on the other side with an error.
            if let Ok(result) = catch_unwind(AssertUnwindSafe(|| work(limit))) {
                // Fails if the caller no longer waits for the answer.
                let _ = reply.send(result);
            }
        });
        if !threads.queue.lock().push(user, work) {
            return Err(busy());
        }
        threads.work.notify_one();
        let latest = deadline.min(Instant::now() + WAITING_TIME_MAX);
        let answer = match timeout_at(latest, &mut answer).await {
            Ok(answer) => answer,
            Err(_elapsed) if is_decided.swap(true, Ordering::Relaxed) => answer.await,
            Err(_elapsed) => return Err(busy()),
        };
        answer.unwrap_or_else(|_| Err(panicked()))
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

fn busy() -> Failure {
    let message = "too many statements wait for evaluation on this frontend; nothing was changed. \
                   Run the statement again later, or on another frontend";
    Failure::of(errors::BUSY, message)
}

impl Shared {
    fn run(&self) {
        let mut queue = self.queue.lock();
        loop {
            match queue.begin() {
                Some((user, work)) => {
                    MutexGuard::unlocked(&mut queue, work);
                    queue.end(user);
                }
                None if queue.is_closed => return,
                None => self.work.wait(&mut queue),
            }
        }
    }
}

impl Drop for Evaluator {
    fn drop(&mut self) {
        if let Some(threads) = &self.threads {
            threads.queue.lock().is_closed = true;
            threads.work.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(20)
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_panic_is_answered_and_the_thread_goes_on() {
        let evaluator = Evaluator::start(ExecutionMode::Thread).unwrap();
        for _ in 0..2 * THREADS.all {
            let failure = evaluator.run::<()>(1, soon(), |_| panic!("a defect")).await;
            assert_eq!(failure.unwrap_err().code, 1105);
        }
        assert_eq!(evaluator.run(1, soon(), |_| Ok(7)).await, Ok(7));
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
    async fn a_user_with_endless_work_waits_until_the_deadline_and_another_one_does_not() {
        let evaluator = Evaluator::start(ExecutionMode::Thread).unwrap();
        let gate = Arc::new(tokio::sync::RwLock::new(()));
        let closed = gate.write().await;
        let endless = (0..2 * THREADS.all).map(|_| {
            let gate = Arc::clone(&gate);
            evaluator.run(1, soon(), move |_| {
                drop(gate.blocking_read());
                Ok(())
            })
        });
        let others = async {
            assert_eq!(evaluator.run(2, soon(), |_| Ok(7)).await, Ok(7));
            let late = evaluator.run(1, Instant::now() + Duration::from_millis(50), |_| Ok(7));
            assert!(errors::BUSY.is(&late.await.unwrap_err()));
            drop(closed);
        };
        let all = futures_util::future::join_all(endless);
        let (ended, ()) = futures_util::future::join(all, others).await;
        assert!(ended.iter().all(Result::is_ok));
    }
}
