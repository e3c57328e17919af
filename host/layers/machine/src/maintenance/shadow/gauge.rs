//! Measurement of commands: fuel, time and reasons for traps.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;

use crate::state_machine::{CommandResult, Observer, Registry};
use crate::types::{Action, Lsn, ModuleDigest};
use crate::wasm::{EntryContext, Fault, TracedCall, Tracer};

/// Significant digits of the histograms. Their size does not depend on the number of commands.
const DIGITS: u8 = 3;
/// Largest recorded value, in units of fuel or in nanoseconds (18 minutes). Larger values are
/// recorded as this one. No command has that much fuel.
const FIGURE_MAX: u64 = 1 << 40;
const BOUNDS_ARE_POSSIBLE: &str = "a histogram can have these bounds";

/// The measurements of one module.
pub struct Gauge {
    fuel: Histogram<u64>,
    time_ns: Histogram<u64>,
    tracer: Tracer,
    began: Instant,
    /// The module whose commands are measured. `None` measures all.
    only: Option<ModuleDigest>,
    /// True if the current command is measured.
    counts: bool,
    /// The reasons why commands were aborted since the last `take_ended`, by the LSN of the entry
    /// and the position of the command in it.
    ended: BTreeMap<(Lsn, u32), String>,
}

impl Gauge {
    pub fn new() -> Self {
        let empty =
            || Histogram::new_with_bounds(1, FIGURE_MAX, DIGITS).expect(BOUNDS_ARE_POSSIBLE);
        Self {
            fuel: empty(),
            time_ns: empty(),
            tracer: Tracer::of_calls(),
            began: Instant::now(),
            only: None,
            counts: true,
            ended: BTreeMap::new(),
        }
    }

    /// Returns a gauge that leaves out the commands of other modules.
    pub fn of(module: ModuleDigest) -> Self {
        Self { only: Some(module), ..Self::new() }
    }

    /// Returns the number of measured commands.
    pub fn count(&self) -> u64 {
        self.fuel.len()
    }

    /// Returns a percentile of the fuel of all commands, and of their time in microseconds.
    pub fn at(&self, percentile: f64) -> (u64, f64) {
        let fuel = self.fuel.value_at_percentile(percentile);
        let time_ns = self.time_ns.value_at_percentile(percentile);
        #[expect(clippy::cast_precision_loss, reason = "for people")]
        let time_us = time_ns as f64 / 1e3;
        (fuel, time_us)
    }

    fn add(&mut self, at: (Lsn, u32), time: Duration, call: TracedCall) {
        self.time_ns.saturating_record(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
        self.fuel.saturating_record(call.used);
        self.ended.extend(call.ended.map(|why| (at, why)));
    }

    /// Returns why commands were aborted since the last call, by LSN and position in the entry.
    pub fn take_ended(&mut self) -> BTreeMap<(Lsn, u32), String> {
        std::mem::take(&mut self.ended)
    }
}

impl Observer for Gauge {
    fn tracer(&self) -> Option<Tracer> {
        Some(self.tracer.clone())
    }

    fn begin_command(&mut self, _: &EntryContext, action: &Action, _: &Registry) {
        self.counts = self.only.is_none() || self.only == action.module();
        self.began = Instant::now();
    }

    fn end_command(&mut self, result: &CommandResult<'_>) -> Result<(), Fault> {
        let time = self.began.elapsed();
        // Commands of the host call other functions, if any. They are not measured.
        let mut calls = self.tracer.take();
        calls.retain(|call| call.export == "apply" && self.counts);
        // The calls of a batch share its time.
        let time = time.div_f64(calls.len().max(1) as f64);
        for call in calls {
            self.add((result.lsn, result.index), time, call);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_kept_as_they_are_and_the_reason_of_an_end_is_given_once() {
        let mut gauge = Gauge::new();
        for used in 1..=100 {
            let ended = (used == 7).then(|| "a trap".to_owned());
            let call = TracedCall { used: used * 1_000_000, ended, ..TracedCall::default() };
            gauge.add((Lsn(used), 3), Duration::from_micros(used), call);
        }
        let near = |found: u64, wanted: u64| found.abs_diff(wanted) <= wanted / 100;
        let ((half, _), (most, time_us)) = (gauge.at(50.0), gauge.at(100.0));
        assert!(near(half, 50_000_000) && near(most, 100_000_000), "{half} {most}");
        assert!(gauge.count() == 100 && (99.0..101.0).contains(&time_us), "{time_us}");
        let ended = BTreeMap::from([((Lsn(7), 3), "a trap".to_owned())]);
        assert_eq!(gauge.take_ended(), ended);
        assert_eq!(gauge.take_ended(), BTreeMap::new());
    }
}
