//! The instances that wait for the next read-only call.
//!
//! They take slots of the read engine's pool. So all modules share one limit, and a running call
//! finds a slot however many modules there are.

use std::sync::Arc;

use parking_lot::Mutex;

use super::program::RunningInstance;

/// The maximum number of idle instances of a module. Further ones are dropped.
const IDLE_MAX: usize = 4;
/// The same for all modules together. A further one replaces the one that has waited longest.
/// Each takes 4 GiB of address space, and operators have set their limits by the sum of all pools.
pub(super) const ALL_IDLE_MAX: usize = 14;

/// The idle instances on one engine, the oldest first.
pub(super) type AllIdle = Arc<Mutex<Vec<RunningInstance>>>;

/// The idle instances of one module. Dropping this frees them.
pub(super) struct Idle {
    all: AllIdle,
    /// The name that the module's calls have. Its address tells the module from all others.
    name: Arc<str>,
}

impl Idle {
    pub fn new(all: &AllIdle, name: &Arc<str>) -> Self {
        Self { all: Arc::clone(all), name: Arc::clone(name) }
    }

    /// Takes the instance that was used last.
    pub fn take(&self) -> Option<RunningInstance> {
        let mut all = self.all.lock();
        let at = all.iter().rposition(|live| self.owns(live))?;
        Some(all.remove(at))
    }

    /// Keeps an instance if the module has room. The caller must still have its slot.
    pub fn keep(&self, live: RunningInstance) {
        let mut all = self.all.lock();
        if all.iter().filter(|other| self.owns(other)).count() >= IDLE_MAX {
            return;
        }
        let displaced = (all.len() >= ALL_IDLE_MAX).then(|| all.remove(0));
        all.push(live);
        // Other calls need not wait while an instance is freed.
        drop(all);
        drop(displaced);
    }

    fn owns(&self, live: &RunningInstance) -> bool {
        Arc::ptr_eq(&live.store.data().module, &self.name)
    }
}

impl Drop for Idle {
    fn drop(&mut self) {
        self.all.lock().retain(|live| !self.owns(live));
    }
}
