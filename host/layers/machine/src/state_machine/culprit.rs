//! Finds the module behind a command at which applying is blocked, and words the way out.

use quorate_wire::Codec;

use super::registry::SCHEDULED_INDEX;
use super::{Active, MachineView, keys};
use crate::types::abort::{Abort, CommandPosition};
use crate::types::{
    Action, Command, Entry, EntryPayload, HostCommand, Lsn, ModuleCommand, ModuleDigest,
    PlaceCommand, ViewError,
};

/// The code that a command runs.
#[derive(Clone)]
pub struct Culprit {
    /// The command and its module, for people.
    pub description: String,
    /// The active module that the command calls. An abort can roll it back or deactivate it.
    pub active: Option<Active>,
}

impl Culprit {
    /// Returns the sentence that tells an operator how to get past the command.
    pub fn way_out(&self, command: CommandPosition) -> String {
        let endings = match &self.active {
            Some(active) if active.is_beside => " [AND {ROLLBACK | DEACTIVATE} MODULE]",
            Some(_) => " [AND ROLLBACK MODULE]",
            None => "",
        };
        format!(
            "If no frontend gets past it, run ALTER SYSTEM ABORT COMMAND AT LSN {}{endings} \
             (docs/operate/repair.md)",
            command.lsn
        )
    }
}

impl MachineView {
    /// Describes the command at `index` of an entry that is not applied yet.
    pub fn culprit(&self, entry: &Entry, index: u32) -> Culprit {
        let command = CommandPosition { lsn: Lsn(entry.log_id.index), index };
        let (work, module) = self.work_of(entry, index).unzip();
        let name = module.map(|module| self.registry().module_name(module));
        let description = match work.zip(name) {
            Some((work, name)) => format!("{command}, {work} {name}"),
            None => format!("{command}, a command of the host"),
        };

        // A scheduled activation has no place in its entry, at which another command could run.
        let called = if index == SCHEDULED_INDEX { None } else { module };
        let active = called.and_then(|module| self.registry().find_active(module)).cloned();
        Culprit { description, active }
    }

    /// Returns whether this state has an abort in it. A state that has applied the abort's entry
    /// without that is wrong.
    pub fn has_abort(&self, abort: &Abort) -> Result<bool, ViewError> {
        Ok(self.store().get(&keys::abort(abort.command.lsn, abort.earlier_aborts))?.is_some())
    }

    /// Returns the words for the work that a command gives to a module, and that module.
    fn work_of(&self, entry: &Entry, index: u32) -> Option<(&'static str, ModuleDigest)> {
        if index == SCHEDULED_INDEX {
            let mut scheduled = self.places().filter_map(|(_, place)| place.scheduled.as_ref());
            let lsn = Lsn(entry.log_id.index);
            return Some(("of", scheduled.find(|one| one.is_due(lsn, 0))?.order.to));
        }

        let EntryPayload::Normal(batch) = &entry.payload else { return None };
        let (_, commands) = batch.unpack().ok()?;
        let command = match Command::unpack(commands.get(index as usize)?).ok()?.action {
            Action::Module { digest, .. } => return Some(("a call of", digest)),
            Action::Keyed(command) => return Some(("a call of", command.digest)),
            Action::Batch(command) => return Some(("a batch of calls of", command.digest)),
            Action::Host(HostCommand::Outbox(command)) => {
                let active = self.registry().find_active_named(command.called_module()?)?;
                return Some(("an answer or a webhook for", active.digest));
            }
            Action::Host(command) => command,
            Action::Clock(_) => return None,
        };

        let (place, command) = at_place(command)?;
        let place = self.place(place.as_deref());
        Some(match command {
            PlaceCommand::RunJob(_) => ("a job of", place.digest()?),
            PlaceCommand::MigrateStep { .. } => match place.conversion() {
                Some(scheduled) => ("a step in the conversion for", scheduled.order.to),
                None => ("a step in the migration of", place.digest()?),
            },
            PlaceCommand::Activate(order) => ("the activation of", order.to),
            PlaceCommand::RunScheduled { .. } => {
                ("the activation of", place.scheduled.as_ref()?.order.to)
            }
            PlaceCommand::CancelScheduled => return None,
        })
    }
}

/// Reverses [`PlaceCommand::at`]. Returns `None` for a command that is not about one place.
pub(super) fn at_place(command: HostCommand) -> Option<(Option<String>, PlaceCommand)> {
    let of_default = match command {
        HostCommand::Beside { name, command } => return Some((Some(name), command)),
        HostCommand::RunJob(id) => PlaceCommand::RunJob(id),
        HostCommand::MigrateStep { since, step } => PlaceCommand::MigrateStep { since, step },
        HostCommand::ModuleCommand(ModuleCommand::Activate(order)) => PlaceCommand::Activate(order),
        HostCommand::ModuleCommand(ModuleCommand::RunScheduled { since }) => {
            PlaceCommand::RunScheduled { since }
        }
        _ => return None,
    };
    Some((None, of_default))
}
