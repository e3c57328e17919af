//! Counts the requests, errors, durations and fuel of each call of the modules, for monitoring.
//!
//! The counts are local to this frontend, a restart empties them, and no outcome depends on them.
//! A call's name comes from its module's description, so no client can add a time series.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::api::call_of_command;

use super::{BESIDE_MAX, Machine};
use crate::types::{Latency, LatencyCounts};
use crate::wasm::Module;

/// The name for all requests that are no declared call. No call can have it.
pub const OTHER_CALL: &str = "(other)";
/// The maximum number of calls with counts of their own, in all modules together. Further calls
/// count as [`OTHER_CALL`].
const CALLS_MAX: usize = 512;
/// The maximum number of modules with counts. Only a frontend whose metrics nobody reads gets here,
/// because each reading forgets the modules that are gone.
const MODULES_MAX: usize = 4 * (1 + BESIDE_MAX);

/// The counters of one call.
#[derive(Default)]
pub struct CallCounter {
    durations: Latency,
    errors: AtomicU64,
    applied_commands: AtomicU64,
    fuel: AtomicU64,
}

impl CallCounter {
    /// Counts a request that this frontend has got.
    pub fn note_request(&self, took: Duration, has_failed: bool) {
        self.durations.record(took);
        self.errors.fetch_add(u64::from(has_failed), Ordering::Relaxed);
    }
}

/// The figures of one call, since the start of this frontend.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallFigures {
    /// The name of the module, without its version.
    pub module: String,
    /// The name of the call, or [`OTHER_CALL`].
    pub call: String,
    /// The durations of the requests that this frontend has got.
    pub durations: LatencyCounts,
    /// The number of those requests that have failed.
    pub errors: u64,
    /// The number of commands that this frontend has applied, whichever frontend got them.
    pub applied_commands: u64,
    /// The fuel of those commands.
    pub fuel: u64,
}

type CountersByCall = BTreeMap<String, Arc<CallCounter>>;

/// The counters by the names of module and call. Clones share them.
#[derive(Clone, Default)]
pub struct CallCounts(Arc<Mutex<BTreeMap<String, CountersByCall>>>);

impl CallCounts {
    /// Counts a command that has been applied, whatever its outcome.
    pub fn note_command(&self, module: &Module, command: &[u8], fuel: u64) {
        let declared = module.api().and_then(|api| api.call(&call_of_command(command)?));
        let call = declared.map_or(OTHER_CALL, |call| &call.name);

        let counter = self.counter(&module.description().name, call);
        counter.applied_commands.fetch_add(1, Ordering::Relaxed);
        counter.fuel.fetch_add(fuel, Ordering::Relaxed);
    }

    fn counter(&self, module: &str, call: &str) -> Arc<CallCounter> {
        let mut all = self.0.lock();
        if let Some(counter) = all.get(module).and_then(|calls| calls.get(call)) {
            return Arc::clone(counter);
        }

        // Monitoring takes counters that begin again for a restart.
        if all.len() >= MODULES_MAX && !all.contains_key(module) {
            all.clear();
        }
        let is_full = all.values().map(BTreeMap::len).sum::<usize>() >= CALLS_MAX;
        let call = if is_full { OTHER_CALL } else { call };
        Arc::clone(all.entry(module.to_owned()).or_default().entry(call.to_owned()).or_default())
    }

    /// Forgets the calls that no longer exist, and returns the figures of the others.
    fn figures(&self, exists: impl Fn(&str, &str) -> bool) -> Vec<CallFigures> {
        let mut all = self.0.lock();
        all.retain(|module, calls| {
            calls.retain(|call, _| exists(module, call));
            !calls.is_empty()
        });

        let of_call = |module: &str, call: &str, counter: &CallCounter| CallFigures {
            module: module.to_owned(),
            call: call.to_owned(),
            durations: counter.durations.counts(),
            errors: counter.errors.load(Ordering::Relaxed),
            applied_commands: counter.applied_commands.load(Ordering::Relaxed),
            fuel: counter.fuel.load(Ordering::Relaxed),
        };
        let mut figures = Vec::new();
        for (module, calls) in all.iter() {
            figures.extend(calls.iter().map(|(call, counter)| of_call(module, call, counter)));
        }
        figures
    }
}

impl Machine {
    /// Returns the counters of a call that a module declares, or those of [`OTHER_CALL`].
    pub fn call_counter(&self, module: &str, call: &str) -> Arc<CallCounter> {
        self.shared.modules.call_counts.counter(module, call)
    }

    /// Returns the figures of each call of an active module that has been used. A call keeps its
    /// figures through a swap if the new version has a call of that name.
    pub fn call_figures(&self) -> Vec<CallFigures> {
        let view = self.view();
        self.shared.modules.call_counts.figures(|module, call| {
            view.module(Some(module)).is_some_and(|active| {
                call == OTHER_CALL
                    || active.module.api().is_some_and(|api| api.call(call).is_some())
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(counts: &CallCounts, module: &str, call: &str) {
        counts.counter(module, call).note_request(Duration::from_millis(1), false);
    }

    #[test]
    fn calls_beyond_the_limit_are_counted_together_until_others_are_gone() {
        let counts = CallCounts::default();
        (0..CALLS_MAX + 7).for_each(|number| request(&counts, "shop", &format!("call{number}")));
        let figures = counts.figures(|_, _| true);
        assert_eq!(figures.len(), CALLS_MAX + 1);
        assert_eq!((figures[0].call.as_str(), figures[0].durations.count()), (OTHER_CALL, 7));

        assert_eq!(counts.figures(|_, call| call == "call1").len(), 1);
        request(&counts, "shop", "newer");
        let calls = Vec::from_iter(counts.figures(|_, _| true).into_iter().map(|one| one.call));
        assert_eq!(calls, ["call1", "newer"]);
    }

    #[test]
    fn modules_that_come_and_go_take_bounded_memory_even_if_nobody_reads_the_metrics() {
        let counts = CallCounts::default();
        (0..10 * MODULES_MAX).for_each(|number| request(&counts, &number.to_string(), OTHER_CALL));
        assert_eq!(counts.figures(|_, _| true).len(), MODULES_MAX);
    }
}
