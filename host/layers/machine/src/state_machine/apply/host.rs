//! Runs the commands of the host. A command must finish its checks before its first write, because
//! changes of the tables in memory cannot be rolled back.

use bytes::Bytes;
use quorate_wire::{Codec, ErrorCode, Failure, Reply, errors};

use super::jobs::JobSeries;
use crate::state_machine::keys;
use crate::state_machine::modules::Modules;
use crate::state_machine::place::Place;
use crate::state_machine::registry::Registry;
use crate::types::{HostCommand, ModuleCommand, NodeId, Outcome, ViewError};
use crate::wasm::{EntryContext, Event, Fault, Overlay, Tracer};

/// The context of a command of the host: the tables, the overlay for their rows, and the context of
/// the command.
pub struct Host<'a> {
    pub registry: &'a mut Registry,
    pub overlay: &'a mut Overlay,
    pub modules: &'a Modules,
    pub context: &'a EntryContext,
    /// The leader that appended the command to the log.
    pub leader: NodeId,
    /// Records the calls of module functions, if the caller asked for it.
    pub tracer: Option<Tracer>,
    /// The place that the command is for: the name of a module beside the default one, or `None`.
    pub beside: Option<String>,
    /// The events that the active module emitted during the command.
    pub events: Vec<Event>,
}

/// The reason why a command did not take effect.
#[derive(Debug)]
pub enum Halt {
    /// A rule forbids the command. Nothing was written.
    Refused(Failure),
    /// This frontend has a fault.
    Fault(Fault),
}

impl Host<'_> {
    /// Runs a command, if its caller may do so. A job continues `series`, if there is one.
    pub fn run(
        &mut self,
        command: HostCommand,
        series: Option<&mut JobSeries>,
    ) -> Result<Outcome, Fault> {
        let exists = command.check_level(self.registry.level);
        if let Err(refused) = exists.and_then(|()| self.check_caller(&command)) {
            return Ok(Outcome::Refused(refused));
        }
        self.carry(command, series)
    }

    fn carry(
        &mut self,
        command: HostCommand,
        series: Option<&mut JobSeries>,
    ) -> Result<Outcome, Fault> {
        let ended = match command {
            HostCommand::Found { cluster, generation, frontend } => {
                self.found(cluster, generation, frontend)
            }
            HostCommand::Recover { cluster, generation, frontend, note } => {
                self.recover(cluster, generation, frontend, note)
            }
            HostCommand::Alter(alteration) => self.alter(alteration),
            HostCommand::AnnounceFrontend { node, ports, version } => {
                self.announce_frontend(node, ports, version)
            }
            HostCommand::AnnounceEpochs { node, epochs: levels } => {
                self.announce_levels(node, levels)
            }
            HostCommand::ChangeEpoch { from, to } => self.raise_level(from, to),
            HostCommand::Set(settings) => self.set_all(settings),
            HostCommand::PutModuleChunk { digest, index, bytes } => {
                self.put_chunk(digest, index, bytes)
            }
            HostCommand::InstallModule { manifest, signature } => self.install(manifest, signature),
            HostCommand::AcknowledgeModule { node, digest, refusal } => {
                self.acknowledge(node, digest, refusal)
            }
            HostCommand::ModuleCommand(lifecycle) => return self.lifecycle(lifecycle),
            HostCommand::MigrateStep { since, step } => return self.migrate_step(since, step),
            HostCommand::RunJob(id) => return self.run_job(&id, series),
            HostCommand::Outbox(command) => {
                let mut alone = JobSeries::default();
                return self.run_outbox_command(command, series.unwrap_or(&mut alone));
            }
            HostCommand::Account(command) => self.change_accounts(command),
            HostCommand::MarkShipped { digest, release } => self.mark_shipped(digest, release),
            // The name becomes part of keys, so it must be one that an installation has checked.
            HostCommand::Beside { name, .. } if !self.is_known(&name) => {
                Err(refuse(format!("module '{name}' is not installed; SHOW MODULES lists them")))
            }
            HostCommand::Beside { name, command } => {
                self.beside = Some(name);
                return self.carry(command.at(None), series);
            }
        };
        outcome(ended)
    }

    fn lifecycle(&mut self, command: ModuleCommand) -> Result<Outcome, Fault> {
        outcome(match command {
            ModuleCommand::Activate(order) => return self.activate(&order),
            ModuleCommand::RunScheduled { since } => return self.run_scheduled(since),
            ModuleCommand::CancelScheduled => self.cancel_scheduled(),
            ModuleCommand::Retire { digest } => self.retire(digest),
            ModuleCommand::Purge { name } => self.purge(name),
            ModuleCommand::PurgeStep { since } => self.purge_step(since),
            ModuleCommand::Deactivate { name } => self.deactivate(name),
            ModuleCommand::DeactivateVersion { name, expected } => {
                self.deactivate_version(name, expected)
            }
        })
    }

    fn is_known(&self, name: &str) -> bool {
        self.registry.modules.values().any(|module| module.description.name == name)
    }

    /// Returns the place that the command is for.
    pub fn place(&self) -> &Place {
        self.registry.place(self.beside.as_deref())
    }

    pub fn place_mut(&mut self) -> &mut Place {
        self.registry.place_mut(self.beside.as_deref())
    }

    /// Writes or deletes a row of that place. `key` is the one that it has in the default place.
    pub fn keep_row(&mut self, key: &[u8], row: Option<Vec<u8>>) {
        let key = keys::at(self.beside.as_deref(), key);
        match row {
            Some(row) => self.put(key, row),
            None => self.overlay.delete(key),
        }
    }

    pub fn put(&mut self, key: Bytes, row: impl Into<Bytes>) {
        self.overlay.put(key, row.into());
    }
}

/// Returns the outcome of a command that changed the given number of items or did not take effect.
pub fn outcome(ended: Result<u64, Halt>) -> Result<Outcome, Fault> {
    match ended {
        Ok(affected) => Ok(Outcome::Applied(Reply::affected(affected).pack().into())),
        Err(Halt::Refused(failure)) => Ok(Outcome::Refused(failure)),
        Err(Halt::Fault(fault)) => Err(fault),
    }
}

impl From<Fault> for Halt {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}

impl From<ViewError> for Halt {
    fn from(error: ViewError) -> Self {
        Self::Fault(error.into())
    }
}

/// Refuses a command with the general error code.
///
/// At the first level, state digests cover the message, so it must keep its words there. At higher
/// levels they cover only the code (`state_machine::words`).
pub fn refuse(message: impl Into<String>) -> Halt {
    refuse_with(errors::OTHER, message)
}

/// Refuses a change of the registry of frontends, with the code that StarRocks uses for it.
pub fn refuse_change(message: impl Into<String>) -> Halt {
    refuse_with(errors::INVALID_REQUEST, message)
}

/// Refuses a command with the given error code. See [`refuse`] for the message.
pub fn refuse_with(code: ErrorCode, message: impl Into<String>) -> Halt {
    Halt::Refused(Failure::of(code, message))
}
