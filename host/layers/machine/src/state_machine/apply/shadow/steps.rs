//! Takes and counts the steps of a migration in a shadow run, and tells how they ended.

use super::{ShadowEnd, ShouldContinue};
use crate::state_machine::apply::host::{Halt, Host};
use crate::state_machine::layout::{Consent, CopyProgress};
use crate::state_machine::registry::Installed;
use crate::wasm::Tracer;

impl Host<'_> {
    /// Activates a module without an order, or takes a step of the conversion that comes first.
    pub(super) fn approach(&mut self, target: &Installed, is_first_step: bool) -> Result<(), Halt> {
        if !is_first_step && !self.prepare_copy(target)? {
            return Ok(());
        }
        let review = self.registry.review_rows(self.overlay, target, false)?;
        self.registry.check_rows(self.beside.as_deref(), target, &review).map_err(Halt::Refused)?;
        if is_first_step && review.needs_copy {
            // The state may have the copy of another version.
            CopyProgress::Clearing.keep(self.overlay, &target.description.name);
            return Ok(());
        }

        // Only the activation itself has a token.
        self.switch(target, review, Consent::Everything).map(drop)
    }
}

/// Totals over the calls of a migration.
#[derive(Default)]
pub struct Steps {
    pub count: u64,
    pub fuel: u64,
    /// The function and the reason, if the last call failed.
    ended: Option<String>,
}

impl Steps {
    pub fn add(&mut self, tracer: &Tracer) {
        for ran in tracer.take() {
            self.count += u64::from(ran.export == "migrate");
            self.fuel += ran.used;
            self.ended = ran.ended.map(|why| format!("{}: {why}", ran.export));
        }
    }

    pub fn refused(&self, message: &str) -> ShadowEnd {
        let why = self.ended.as_ref().map_or_else(String::new, |why| format!("{why}; "));
        ShadowEnd::Refused(format!("{why}{message}"))
    }
}

/// Returns a refusal as a message, and any other failure as an error.
pub fn told(
    ended: Result<(), Halt>,
    goes_on: &ShouldContinue,
) -> Result<Result<(), String>, ShadowEnd> {
    match ended {
        Ok(()) => Ok(Ok(())),
        Err(Halt::Refused(failure)) => Ok(Err(failure.message)),
        Err(Halt::Fault(_)) if !goes_on() => Err(ShadowEnd::Stopped),
        Err(Halt::Fault(fault)) => Err(ShadowEnd::Fault(fault)),
    }
}
