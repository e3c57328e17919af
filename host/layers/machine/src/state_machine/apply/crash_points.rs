//! Crash points for tests. They can kill this process while a module is installed or activated:
//! before and after the commit of the run that contains the step.

use super::observer::Observer;
use crate::faults::crash_point;
use crate::state_machine::registry::Registry;
use crate::types::{Action, HostCommand, ModuleCommand};
use crate::wasm::EntryContext;

/// The crash points of a run: for each step in the lifecycle of a module, one before the commit and
/// one after it.
#[derive(Default)]
pub struct CrashPoints(Vec<(&'static str, &'static str)>);

impl Observer for CrashPoints {
    fn begin_command(&mut self, _: &EntryContext, action: &Action, _: &Registry) {
        let Action::Host(command) = action else { return };
        self.0.push(match command {
            HostCommand::PutModuleChunk { .. } => ("chunk-worked-out", "chunk-committed"),
            HostCommand::InstallModule { .. } => ("module-worked-out", "module-committed"),
            HostCommand::AcknowledgeModule { .. } => {
                ("acknowledge-worked-out", "acknowledge-committed")
            }
            HostCommand::ModuleCommand(
                ModuleCommand::Activate(_) | ModuleCommand::RunScheduled { .. },
            ) => ("activate-worked-out", "activate-committed"),
            HostCommand::MigrateStep { .. } => ("migrate-worked-out", "migrate-committed"),
            HostCommand::RunJob(_) => ("job-worked-out", "job-committed"),
            _ => return,
        });
    }
}

impl CrashPoints {
    /// Passes the crash points before the commit.
    pub fn before_commit(&self) {
        self.0.iter().for_each(|(before, _)| crash_point(before));
    }

    /// Passes the crash points after the commit.
    pub fn after_commit(&self) {
        self.0.iter().for_each(|(_, after)| crash_point(after));
    }
}
