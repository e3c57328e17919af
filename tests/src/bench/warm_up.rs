//! Loads a system until its rate no longer rises, and its JVM has compiled its code. On two cores
//! that takes minutes, and a comparison before that would be unfair to the JVM.

use std::time::Duration;

use anyhow::{Result, bail};
use quorate_cli::load::Plan;

use super::{Operation, System, threads};

/// The warm-up ends after this many windows in a row without a rise.
const LEVEL_WINDOWS: usize = 3;
/// A rate has risen if it exceeds the best earlier one by this factor.
const RISE: f64 = 1.03;
/// The part of a core that the compilers of a JVM may use in these windows, on average. While they
/// use more, the rate can stay level for a minute, and then double.
const COMPILING_MAX: f64 = 0.1;
/// The beginnings of the names of HotSpot's threads that compile.
const COMPILERS: [&str; 2] = ["C1 Compiler", "C2 Compiler"];
/// The warm-up fails if it has not ended after this many windows.
const WINDOWS_MAX: usize = 360;

/// The load of a warm-up.
#[derive(Debug, Clone, Copy)]
pub struct WarmUp {
    pub operation: Operation,
    pub clients: usize,
    /// The time over which one rate is measured.
    pub window: Duration,
}

/// The figures of one window.
#[derive(Debug, Clone, Copy)]
struct Window {
    /// Requests per second.
    rate: f64,
    /// The part of a core that the compilers of a JVM have used.
    compiling: f64,
}

impl WarmUp {
    /// Runs the load, and prints the figures of each window.
    ///
    /// # Errors
    /// If a request fails, or the system does not become warm.
    pub async fn run(self, system: &dyn System) -> Result<()> {
        let plan = Plan { warm_up: Duration::ZERO, duration: self.window, rate: None };
        let mut windows = Vec::new();
        while windows.len() < WINDOWS_MAX {
            let before = compiler_seconds(system);
            let rate = system.run(self.operation, self.clients, plan).await?.report.per_second;
            let compiling =
                (compiler_seconds(system) - before).max(0.0) / self.window.as_secs_f64();
            let operation = self.operation.name();
            eprintln!("  {rate:.0} {operation}s per second, {compiling:.2} cores compile");
            windows.push(Window { rate, compiling });
            if is_warm(&windows) {
                return Ok(());
            }
        }
        bail!("the catalog does not become warm; stop other work on this machine")
    }
}

/// Returns the processor time of the compilers in a system's JVM, or 0 if it has no JVM.
fn compiler_seconds(system: &dyn System) -> f64 {
    let compiles = |name: &str| COMPILERS.iter().any(|start| name.starts_with(start));
    let processes = system.processes();
    threads::of(&processes).filter(|it| compiles(&it.name)).map(|it| it.seconds).sum()
}

fn is_warm(windows: &[Window]) -> bool {
    let best = |windows: &[Window]| windows.iter().map(|it| it.rate).fold(0.0, f64::max);
    let (earlier, latest) = windows.split_at(windows.len().saturating_sub(LEVEL_WINDOWS));
    let compiling = latest.iter().map(|it| it.compiling).sum::<f64>() / LEVEL_WINDOWS as f64;
    !earlier.is_empty() && best(latest) <= best(earlier) * RISE && compiling <= COMPILING_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of windows after which a warm-up ends.
    fn end(windows: &[Window]) -> Option<usize> {
        (1..=windows.len()).find(|count| is_warm(&windows[..*count]))
    }

    #[test]
    fn a_warm_up_ends_only_when_the_rate_has_stopped_rising() {
        let windows = |rates: &[f64]| {
            end(&Vec::from_iter(rates.iter().map(|&rate| Window { rate, compiling: 0.0 })))
        };
        assert_eq!(windows(&[100.0, 99.0, 101.0, 100.0, 100.0]), Some(4));
        // Two slow windows do not hide a later rise.
        assert_eq!(windows(&[20.0, 50.0, 45.0, 48.0, 80.0, 81.0, 79.0, 80.0]), Some(8));
        // Small steps add up.
        assert_eq!(windows(&[100.0, 102.0, 104.0, 106.0, 108.0, 110.0, 112.0]), None);
    }

    #[test]
    fn a_level_rate_does_not_end_the_warm_up_while_the_jvm_compiles() {
        let compiling = [0.5, 0.5, 0.5, 0.5, 0.4, 0.0, 0.0, 0.0, 0.0];
        assert_eq!(end(&compiling.map(|compiling| Window { rate: 130.0, compiling })), Some(8));
    }
}
