//! Loads a system until its rate no longer rises. A JVM compiles its code for minutes on two cores,
//! and a comparison before that would be unfair to it.

use std::time::Duration;

use anyhow::{Result, bail};
use quorate_cli::load::Plan;

use super::{Operation, System};

/// The warm-up ends after this many windows in a row without a rise.
const LEVEL_WINDOWS: usize = 3;
/// A rate has risen if it exceeds the best earlier one by this factor.
const RISE: f64 = 1.03;
/// The warm-up fails if the rate still rises after this many windows.
const WINDOWS_MAX: usize = 90;

/// The load of a warm-up.
#[derive(Debug, Clone, Copy)]
pub struct WarmUp {
    pub operation: Operation,
    pub clients: usize,
    /// The time over which one rate is measured.
    pub window: Duration,
}

impl WarmUp {
    /// Runs the load, and prints the rate of each window.
    ///
    /// # Errors
    /// If a request fails, or the rate does not stop rising.
    pub async fn run(self, system: &dyn System) -> Result<()> {
        let plan = Plan { warm_up: Duration::ZERO, duration: self.window, rate: None };
        let mut rates = Vec::new();
        eprint!("{}: warming up, {}s per second:", system.name(), self.operation.name());
        while rates.len() < WINDOWS_MAX {
            let rate = system.run(self.operation, self.clients, plan).await?.report.per_second;
            eprint!(" {rate:.0}");
            rates.push(rate);
            if has_levelled_off(&rates) {
                eprintln!();
                return Ok(());
            }
        }
        bail!("the rate of {} still rises; stop other work on this machine", system.name())
    }
}

fn has_levelled_off(rates: &[f64]) -> bool {
    let best = |rates: &[f64]| rates.iter().copied().fold(0.0, f64::max);
    let (earlier, latest) = rates.split_at(rates.len().saturating_sub(LEVEL_WINDOWS));
    !earlier.is_empty() && best(latest) <= best(earlier) * RISE
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of windows after which a warm-up with these rates ends.
    fn windows(rates: &[f64]) -> Option<usize> {
        (1..=rates.len()).find(|count| has_levelled_off(&rates[..*count]))
    }

    #[test]
    fn a_warm_up_ends_only_when_the_rate_has_stopped_rising() {
        assert_eq!(windows(&[100.0, 99.0, 101.0, 100.0, 100.0]), Some(4));
        // Two slow windows do not hide a later rise.
        assert_eq!(windows(&[20.0, 50.0, 45.0, 48.0, 80.0, 81.0, 79.0, 80.0]), Some(8));
        // Small steps add up.
        assert_eq!(windows(&[100.0, 102.0, 104.0, 106.0, 108.0, 110.0, 112.0]), None);
    }
}
