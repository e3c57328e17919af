//! Finds out which statements are costly, and keeps them from delaying other users.
//!
//! A user whose evaluations have used up its share gets few threads, of low priority. Visitors
//! always get these. A command that may be costly has a trial, which tells its work. The simulation
//! does neither, because both depend on processor time.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::Failure;
use quorate_wire::roles::VISITOR;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::{Evaluator, SHORT_PROCESSOR_TIME, THREADS, busy};
use crate::backend::NICENESS;
use crate::cluster::modules::shares::UserShare;
use crate::state_machine::Tried;
use crate::wasm::thread_time;

/// The processor time of an evaluation from which on its command may exceed a limit of `apply`.
const LONG_TIME: Duration = Duration::from_millis(50);
/// The work to expect of a command without a trial, for each microsecond of its evaluation.
const MICROSECOND_WORK: u128 = 2_000;
/// The number of trials at once. Their memory and writes count towards `client_mem_limit`.
const TRIALS_MAX: usize = 2;
/// A user beyond its share gets one thread for so many processors, and at most so many threads.
const PROCESSORS_EACH: usize = 4;

/// The means of an [`Evaluator`] for costly statements.
pub(super) struct Costly {
    /// The threads of low priority, once a user has needed them.
    slow: Mutex<Option<Arc<Evaluator>>>,
    trials: Arc<Semaphore>,
}

impl Default for Costly {
    fn default() -> Self {
        Self { slow: Mutex::default(), trials: Arc::new(Semaphore::new(TRIALS_MAX)) }
    }
}

/// Measures one evaluation, on its thread.
pub struct Gauge {
    began: Duration,
    share: Option<Arc<UserShare>>,
    trials: Arc<Semaphore>,
}

impl Gauge {
    /// Returns the work of the command that the evaluation has made. Runs `trial` if it matters.
    pub fn weigh(&self, trial: impl FnOnce() -> Option<Tried>) -> Tried {
        let time = thread_time().saturating_sub(self.began);
        let is_long = time >= LONG_TIME;
        let may_wait = |share: &Arc<UserShare>| time >= SHORT_PROCESSOR_TIME || share.is_in_debt();
        if (is_long || self.share.as_ref().is_some_and(may_wait))
            && let Ok(_running) = self.trials.try_acquire()
            && let Some(tried) = trial()
        {
            // If only `apply` takes long, the module has a defect, which the log should show.
            return Tried { exceeded: tried.exceeded.filter(|_| is_long), ..tried };
        }
        let work = u64::try_from(time.as_micros() * MICROSECOND_WORK).unwrap_or(u64::MAX);
        Tried { work: if time >= SHORT_PROCESSOR_TIME { work } else { 0 }, exceeded: None }
    }
}

impl Drop for Gauge {
    fn drop(&mut self) {
        if let Some(share) = &self.share {
            share.note_evaluation(thread_time().saturating_sub(self.began));
        }
    }
}

impl Evaluator {
    /// Works as [`run`](Self::run), and measures `work`. `share` is that of a user with company.
    pub(crate) async fn run_within<T: Send + 'static>(
        &self,
        (user, share): (u64, Option<Arc<UserShare>>),
        deadline: Instant,
        work: impl FnOnce(std::time::Instant, Option<Gauge>) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        if self.threads.is_none() {
            return work(self.limit(deadline), None);
        }
        let (asked, trials) = (share.clone(), Arc::clone(&self.costly.trials));
        let work = move |limit| work(limit, Some(Gauge { began: thread_time(), share, trials }));
        if user == VISITOR {
            return self.slow()?.run(user, deadline, work).await;
        }

        // The thread decides, because the share may be used up while the work waits for it.
        let first = move |limit| match asked.is_some_and(|share| share.evaluates_too_much()) {
            true => Ok(Err(work)),
            false => work(limit).map(Ok),
        };
        match self.run(user, deadline, first).await? {
            Ok(result) => Ok(result),
            Err(work) => self.slow()?.run(user, deadline, work).await,
        }
    }

    /// Returns the threads of low priority. Starts them if need be.
    fn slow(&self) -> Result<Arc<Self>, Failure> {
        let mut slow = self.costly.slow.lock();
        if let Some(started) = &*slow {
            return Ok(Arc::clone(started));
        }
        let started = Self::with_threads(THREADS, Some(NICENESS), Arc::clone(&self.short));
        let started = started.map_err(|_| busy())?;
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let each_max = (processors / PROCESSORS_EACH).clamp(1, PROCESSORS_EACH);
        started.threads.iter().for_each(|threads| threads.queue.lock().each_max = Some(each_max));
        Ok(Arc::clone(slow.insert(Arc::new(started))))
    }
}
