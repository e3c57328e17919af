//! Shared by all parts of a simulated world: time, random numbers, the trace, the counters and the
//! first violation.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use quorate::documents::MemoryDocuments;

use super::dice::Dice;
use super::mutation::Mutation;

/// The time on a correct wall clock at the beginning, in milliseconds. A clock can leap back from
/// it.
const BEGINNING_MS: u64 = 30 * super::cleaning::DAY_MS;

/// The shared context of a world.
pub(super) struct Context {
    pub seed: u64,
    /// Source of random numbers.
    pub dice: Dice,
    /// Source of the seeds that modules get in `evaluate`. It is separate, so that the number of
    /// evaluations does not change anything else.
    pub entropy: Dice,
    /// The defect that is injected on purpose.
    pub mutation: Option<Mutation>,
    /// The content of the warehouse, which all frontends share.
    pub documents: MemoryDocuments,
    /// Probability that a call of the warehouse has a fault, in millionths.
    pub warehouse_fault_rate: AtomicU64,
    /// Probability that the process ends at the installation of a snapshot, in millionths.
    pub install_crash_rate: AtomicU64,
    /// The time at which a worker has last read the counts of tasks, in milliseconds.
    pub worker_read_ms: AtomicU64,
    pub poison: Mutex<super::poison::Poison>,
    pub provider: Mutex<super::provider::Provider>,
    now_ms: AtomicU64,
    /// Time by which all wall clocks are ahead of the simulated time, in milliseconds.
    skipped_ms: AtomicU64,
    moment: AtomicU64,
    counts: Mutex<BTreeMap<&'static str, u64>>,
    violation: Mutex<Option<String>>,
}

impl Context {
    /// Creates the context of a new world.
    pub fn new(seed: u64, mutation: Option<Mutation>) -> Arc<Self> {
        Arc::new(Self {
            seed,
            dice: Dice::new(seed),
            entropy: Dice::new(!seed),
            mutation,
            documents: MemoryDocuments::default(),
            warehouse_fault_rate: AtomicU64::new(0),
            install_crash_rate: AtomicU64::new(0),
            worker_read_ms: AtomicU64::new(0),
            poison: Mutex::default(),
            provider: Mutex::default(),
            now_ms: AtomicU64::new(0),
            skipped_ms: AtomicU64::new(BEGINNING_MS),
            moment: AtomicU64::new(0),
            counts: Mutex::default(),
            violation: Mutex::default(),
        })
    }

    /// Returns the simulated time, in milliseconds since the beginning.
    pub fn now_ms(&self) -> u64 {
        self.now_ms.load(Ordering::Relaxed)
    }

    /// Returns the time on a correct wall clock, in milliseconds.
    pub fn wall_ms(&self) -> u64 {
        self.now_ms() + self.skipped_ms.load(Ordering::Relaxed)
    }

    /// Moves the wall clocks of all hosts forward.
    pub fn skip(&self, ms: u64) {
        self.skipped_ms.fetch_add(ms, Ordering::Relaxed);
    }

    /// Advances the time by one millisecond.
    pub fn tick(&self) -> u64 {
        self.now_ms.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Returns a number that grows with every call. It orders events within a millisecond.
    pub fn moment(&self) -> u64 {
        self.moment.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns whether this defect is injected.
    pub fn has(&self, mutation: Mutation) -> bool {
        self.mutation == Some(mutation)
    }

    /// Counts an event for the report.
    pub fn count(&self, event: &'static str) {
        *self.counts.lock().entry(event).or_default() += 1;
    }

    /// Returns the number of events of each kind.
    pub fn counts(&self) -> BTreeMap<&'static str, u64> {
        self.counts.lock().clone()
    }

    /// Prints a line of the trace.
    pub fn say(&self, line: &str) {
        println!("{:>7} ms  {line}", self.now_ms());
    }

    /// Records that an invariant is violated. Only the first violation is kept.
    pub fn violate(&self, what: String) {
        let mut violation = self.violation.lock();
        if violation.is_none() {
            self.say(&format!("VIOLATION {what}"));
            *violation = Some(what);
        }
    }

    /// Returns the first violation.
    pub fn violation(&self) -> Option<String> {
        self.violation.lock().clone()
    }
}
