//! Checks that the caller of a command may run it.
//!
//! A frontend checks a statement before it proposes a command. The check here counts: it uses the
//! privileges that the caller has at the LSN of the command, so a command that comes after a
//! `REVOKE` or `DROP USER` in the log is refused on every frontend. A refusal is an outcome, as for
//! any other rule.

use quorate_wire::{Failure, errors};

use super::host::Host;
use crate::state_machine::privileges::{Access, needed};
use crate::types::HostCommand;

impl Host<'_> {
    /// Checks that the caller may run a command. Callers with the role `root` may run all.
    pub fn check_caller(&self, command: &HostCommand) -> Result<(), Failure> {
        let (accounts, caller) = (&self.registry.accounts, &self.context.caller);
        match needed(command) {
            Access::All(all) => all.iter().try_for_each(|one| accounts.check(caller, *one)),
            Access::Host if !accounts.is_root(caller) => {
                let message = "Access denied; only the frontends themselves run this command";
                Err(Failure::of(errors::DENIED, message))
            }
            // `change_accounts` checks its caller itself.
            Access::Host | Access::Accounts => Ok(()),
        }
    }
}
