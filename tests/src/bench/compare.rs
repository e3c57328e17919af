//! Measures systems in alternating rounds, so that other load on the machine affects all of them.

use anyhow::{Context, Result};
use quorate_cli::load::Plan;

use super::report::{self, Figures};
use super::{Operation, System};

/// The rounds of a comparison.
#[derive(Debug, Clone, Copy)]
pub struct Rounds {
    /// Number of rounds.
    pub count: usize,
    /// The load on each system in a round.
    pub plan: Plan,
}

impl Rounds {
    /// Lets a number of clients repeat an operation on each system. Prints the figures of all, and
    /// the ratios of `ours` to `theirs`. `name` is the operation in the report.
    ///
    /// Leaves out the rounds in which one of `theirs` fails. Its figures are 0 if all do.
    ///
    /// # Errors
    /// If clients cannot connect to one of `ours`, or no request of a run succeeds there.
    pub async fn compare(
        self,
        name: &str,
        (operation, clients): (Operation, usize),
        ours: &[&dyn System],
        theirs: &[&dyn System],
    ) -> Result<Vec<Figures>> {
        let systems = [ours, theirs].concat();
        let mut rounds: Vec<_> = systems.iter().map(|_| Vec::new()).collect();
        let mut order: Vec<_> = (0..systems.len()).collect();
        for _ in 0..self.count {
            for at in &order {
                let system = systems[*at];
                let run = system.run(operation, system.client_count(clients), self.plan).await;
                match run.with_context(|| format!("load on {}", system.name())) {
                    Ok(measured) => rounds[*at].push(measured),
                    // Another system that fails must not end a long comparison.
                    Err(error) if *at >= ours.len() => eprintln!("leaving out a round: {error:#}"),
                    Err(error) => return Err(error),
                }
            }
            // A system may still write to the disk while the next one is measured. So each does not
            // always follow the same one.
            order.reverse();
        }
        let figures: Vec<_> = rounds.iter().map(|rounds| Figures::of(rounds)).collect();
        for (system, figures) in systems.iter().zip(&figures) {
            println!(
                "{}",
                report::line(name, system.client_count(clients), system.name(), figures)
            );
        }
        let (our_figures, their_figures) = figures.split_at(ours.len());
        for (our, figures) in ours.iter().zip(our_figures) {
            for (their, theirs) in theirs.iter().zip(their_figures) {
                let names = format!("{} / {}", our.name(), their.name());
                println!("{}", report::ratio(&names, figures, theirs));
            }
        }
        Ok(figures)
    }
}
