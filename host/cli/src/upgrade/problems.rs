//! Tells why frontends keep an upgrade waiting.

use quorate::types::FrontendProblemKind;

use super::plan::Frontend;
use crate::table;

/// The problems of the frontends while an upgrade waits for them.
#[derive(Default)]
pub struct Problems {
    /// The frontends and kinds that were printed. Many texts have a number that changes.
    printed: Vec<(String, FrontendProblemKind)>,
    latest: Vec<String>,
}

impl Problems {
    /// Prints the problems that are new.
    pub fn tell(&mut self, frontends: &[Frontend]) {
        self.latest.clear();
        for frontend in frontends {
            for problem in frontend.troubles() {
                let line = format!("{}: {}", frontend.address, problem.text);
                let key = (frontend.address.clone(), problem.kind);
                if !self.printed.contains(&key) {
                    table::print_error(&format!("problem: {line}"));
                    self.printed.push(key);
                }
                self.latest.push(line);
            }
        }
    }

    /// Adds the latest problems to the error with which the wait has ended.
    pub fn explain(&self, error: anyhow::Error) -> anyhow::Error {
        if self.latest.is_empty() {
            return error;
        }
        error.context(self.latest.join("; "))
    }
}
