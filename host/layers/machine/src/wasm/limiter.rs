//! Limits how many read-only calls run at once, and ends them at their deadlines.
//!
//! A call waits for a slot until its deadline. While a slot is taken, one thread advances the epoch
//! of the read engine every few milliseconds. At each advance, running calls compare their deadline
//! with the time. The thread sleeps while there are no calls, and ends with the runtime.
//!
//! A call that reads from a disk notices its deadline only after the read. If it runs on a thread
//! of tokio, no other thread may be waiting for sockets and timers: tokio leaves that to the next
//! thread that has nothing to do, and all others may sleep already. So the clock thread wakes one.

use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use quorate_wire::Failure;
use tokio::runtime::Handle;
use wasmtime::Engine;

use super::Runtime;
use super::idle::AllIdle;
use super::program::CallEnd;
use super::read::IDLE_BYTES_MAX;
use crate::types::Caller;

/// The interval at which running calls check the time, and so the maximum delay of a deadline.
const TICK: Duration = Duration::from_millis(5);

/// The duration after which a call with limited processor time may be waiting for a disk. Such
/// calls run on the threads that serve sockets.
const BLOCKED_TIME: Duration = Duration::from_millis(1);
/// The interval at which a call that waits for a slot checks whether it is cancelled.
const CANCEL_TICK: Duration = Duration::from_millis(100);

/// The number of ticks (of [`TICK`] each) without a call after which the clock thread sleeps. Short
/// calls in a row must not wake it each time.
const IDLE_TICKS: u32 = 20;

/// Sets the charge for one instance to a number of bytes, or refuses that. Dropping it releases the
/// charge.
pub(super) type Meter = Box<dyn FnMut(usize) -> Result<(), Failure> + Send + Sync>;
/// Creates meters.
type Meters = Arc<dyn Fn() -> Meter + Send + Sync>;

impl Runtime {
    /// Charges the memory of read-only calls beyond their first 16 MiB to meters from `meters`. A
    /// call fails with the error of its meter. Only the first call of this function has an effect.
    pub fn meter_reads(&self, meters: Meters) {
        for engines in self.engines.values() {
            engines.limiter.meters.get_or_init(|| Arc::clone(&meters));
        }
    }
}

/// The slots of one read engine.
pub(in crate::wasm) struct ReadLimiter {
    shared: Arc<Shared>,
    ticker: Option<JoinHandle<()>>,
    meters: OnceLock<Meters>,
    pub idle: AllIdle,
}

struct Shared {
    state: Mutex<State>,
    /// Signals that a slot became free.
    freed: Condvar,
    /// Signals that a slot was taken while the clock thread slept, or that the limiter was dropped.
    taken: Condvar,
}

struct State {
    total: u32,
    free: u32,
    /// The number of calls so far.
    calls: u64,
    /// The calls that run on threads of tokio: their numbers, the times from which on another
    /// thread is woken, and their runtimes.
    on_tokio: Vec<(u64, Instant, Handle)>,
    /// The calls that read pages: their numbers and their users.
    pages: Vec<(u64, u64)>,
    /// True if the clock thread waits to be woken.
    asleep: bool,
    ended: bool,
}

/// A taken slot. Dropping it frees the slot.
pub(in crate::wasm) struct ReadPermit<'a> {
    shared: &'a Shared,
    /// The number of the call.
    call: u64,
}

impl ReadLimiter {
    /// Starts the clock thread. `total` is the number of slots, at least 1.
    pub fn new(total: u32, engine: Engine) -> std::io::Result<Self> {
        let state = State {
            total,
            free: total,
            calls: 0,
            on_tokio: Vec::new(),
            pages: Vec::new(),
            asleep: false,
            ended: false,
        };
        let (state, freed, taken) = (Mutex::new(state), Condvar::new(), Condvar::new());
        let shared = Arc::new(Shared { state, freed, taken });
        let ticker = std::thread::Builder::new().name("read-deadlines".to_owned()).spawn({
            let shared = Arc::clone(&shared);
            move || shared.tick(&engine)
        })?;
        Ok(Self { shared, ticker: Some(ticker), meters: OnceLock::new(), idle: AllIdle::default() })
    }

    /// Works as [`take_for`](Self::take_for) for a call of the host itself.
    pub fn take(&self, end: &CallEnd, is_evaluation: bool) -> Option<ReadPermit<'_>> {
        self.take_for(end, (!is_evaluation).then_some(Caller::HOST.id))
    }

    /// Takes a slot. Returns `None` if no slot became free before `end`. `reader` is the user of a
    /// call that reads a page. Such calls leave an eighth of the slots to `evaluate`, because every
    /// write begins with it. A user who reads a page already leaves half of them to others.
    pub fn take_for(&self, end: &CallEnd, reader: Option<u64>) -> Option<ReadPermit<'_>> {
        let mut state = self.shared.state.lock();
        let reserved = |state: &State| match reader {
            None => 0,
            Some(user) if state.pages.iter().any(|(_, other)| *other == user) => state.total / 2,
            Some(_) => state.total / 8,
        };
        while state.free <= reserved(&state) {
            if end.is_reached() {
                return None;
            }
            let check = end.deadline.min(Instant::now() + CANCEL_TICK);
            self.shared.freed.wait_until(&mut state, check);
        }
        if state.asleep {
            state.asleep = false;
            self.shared.taken.notify_one();
        }
        state.free -= 1;
        state.calls += 1;
        let call = state.calls;
        if let Ok(runtime) = Handle::try_current() {
            let wake = end.thread_time.map_or(end.deadline, |_| Instant::now() + BLOCKED_TIME);
            state.on_tokio.push((call, wake, runtime));
        }
        state.pages.extend(reader.map(|user| (call, user)));
        Some(ReadPermit { shared: &self.shared, call })
    }

    /// Returns the meter for a new instance, which takes the whole size of its memory. The charge
    /// lasts as long as the instance, which is not kept if it has one.
    pub fn meter(&self) -> Option<Meter> {
        let mut meter = self.meters.get()?();
        Some(Box::new(move |bytes: usize| meter(bytes.saturating_sub(IDLE_BYTES_MAX))))
    }
}

impl Shared {
    fn tick(&self, engine: &Engine) {
        let mut state = self.state.lock();
        let mut idle_ticks = 0;
        while !state.ended {
            if idle_ticks >= IDLE_TICKS {
                state.asleep = true;
                self.taken.wait(&mut state);
                idle_ticks = 0;
            }
            self.taken.wait_for(&mut state, TICK);
            engine.increment_epoch();
            let now = Instant::now();
            for (_, _, runtime) in state.on_tokio.iter().filter(|(_, wake, _)| *wake <= now) {
                // Any task wakes a thread, if one sleeps.
                runtime.spawn(async {});
            }
            idle_ticks = if state.free == state.total { idle_ticks + 1 } else { 0 };
        }
    }
}

impl Drop for ReadPermit<'_> {
    fn drop(&mut self) {
        let mut state = self.shared.state.lock();
        state.free += 1;
        state.on_tokio.retain(|(call, ..)| *call != self.call);
        state.pages.retain(|(call, _)| *call != self.call);
        drop(state);
        // Wakes all waiting calls: some may not use the slot because it is reserved for `evaluate`.
        self.shared.freed.notify_all();
    }
}

impl Drop for ReadLimiter {
    fn drop(&mut self) {
        self.shared.state.lock().ended = true;
        self.shared.taken.notify_one();
        if let Some(ticker) = self.ticker.take() {
            // The result can be ignored: this thread has no reason to panic, and a drop cannot
            // report an error.
            let _ = ticker.join();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::types::Level;
    use crate::wasm::engine::{Codegen, Purpose, engine};

    fn after(time: Duration) -> CallEnd {
        CallEnd::at(Instant::now() + time)
    }

    #[test]
    fn a_call_waits_for_a_slot_until_its_deadline() {
        let limiter =
            ReadLimiter::new(1, engine(Purpose::Read(1), Codegen::Native, Level::FIRST).unwrap())
                .unwrap();
        let far = after(Duration::from_secs(60));
        let held = limiter.take(&far, false).unwrap();
        assert!(limiter.take(&after(Duration::from_millis(20)), true).is_none());
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| limiter.take(&far, false).is_some());
            drop(held);
            assert!(waiting.join().unwrap());
        });
    }

    #[test]
    fn a_call_that_cannot_end_does_not_stop_the_other_tasks_of_its_runtime() {
        let engine = engine(Purpose::Read(1), Codegen::Native, Level::FIRST).unwrap();
        let limiter = ReadLimiter::new(1, engine).unwrap();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .unwrap();
        let (ends, end) = std::sync::mpsc::channel();
        let other = async move {
            tokio::time::sleep(Duration::from_millis(50)).await;
            ends.send(()).unwrap();
        };
        let call = async move {
            // The thread that continues this task is the one that waits for timers.
            tokio::time::sleep(Duration::from_millis(10)).await;
            let _slot = limiter.take(&after(Duration::from_millis(1)), true).unwrap();
            end.recv_timeout(Duration::from_secs(10))
        };
        runtime.spawn(other);
        assert_eq!(runtime.block_on(runtime.spawn(call)).unwrap(), Ok(()));
    }

    #[test]
    fn pages_leave_slots_for_other_users_and_for_evaluations() {
        let engine = engine(Purpose::Read(8), Codegen::Native, Level::FIRST).unwrap();
        let limiter = ReadLimiter::new(8, engine).unwrap();
        let soon = || after(Duration::from_millis(20));
        let of_one: Vec<_> = std::iter::from_fn(|| limiter.take_for(&soon(), Some(0))).collect();
        let of_others: Vec<_> =
            (1..).map_while(|user| limiter.take_for(&soon(), Some(user))).collect();
        assert_eq!((of_one.len(), of_others.len()), (4, 3));
        assert!(limiter.take(&soon(), true).is_some());
    }
}
