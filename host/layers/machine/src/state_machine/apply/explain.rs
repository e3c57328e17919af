//! Applies one entry and records everything that it did.
//!
//! This is for tools that work on a copy of a state. The entry is applied exactly as on a frontend.
//! An [`Observer`] collects the details, from the overlay and from a [`Tracer`].

use std::collections::BTreeMap;
use std::slice;

use bytes::Bytes;
use quorate_wire::Codec;

use super::Applier;
use super::entry::unpack;
use super::observer::{CommandResult, Observer};
use crate::state_machine::Published;
use crate::state_machine::changes::{
    CommandDescription, describe_clock, describe_command, describe_membership,
};
use crate::state_machine::registry::{Registry, SCHEDULED_INDEX};
use crate::types::abort::Abort;
use crate::types::timekeeping::ClockCommand;
use crate::types::{
    Action, Command, Entry, EntryPayload, HostCommand, LogId, Lsn, ModuleDigest, Outcome,
    RequestId, StateDigest, Writes,
};
use crate::wasm::{EntryContext, Event, Fault, Overlay, TracedCall, Tracer};

/// The effects of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explained {
    /// The log id of the entry.
    pub log_id: LogId,
    /// The time of the entry, in microseconds since 1970. `None` if the entry has no commands.
    pub time_us: Option<u64>,
    /// The membership that the entry set, as JSON. `None` if it set none.
    pub membership: Option<String>,
    /// The effects of the scheduled activations that were due, and then those of the commands,
    /// in order.
    pub commands: Vec<ExplainedCommand>,
    /// All writes that the digest covers, in key order.
    pub writes: Writes,
    /// The state digest before the entry.
    pub before: StateDigest,
    /// The state digest after the entry.
    pub digest: StateDigest,
}

/// The effects of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExplainedCommand {
    /// The position of the command in the entry. `None` for a scheduled activation, which is not
    /// in the entry and runs before its commands.
    pub index: Option<u32>,
    /// The request id. `None` if the command cannot be decoded, and for a scheduled activation.
    pub request: Option<RequestId>,
    /// The name of the user for whom the command was proposed or the activation was scheduled.
    pub caller: String,
    /// The kind of command: `module`, `malformed`, or the name of a command of the host.
    pub kind: &'static str,
    /// The content of a command of the host, as JSON.
    pub details: Option<String>,
    /// For a command of a module: the digest of the module that made it, and its payload.
    pub module: Option<(ModuleDigest, Bytes)>,
    /// The LSN at which the command ran. If this entry only repeats the command, it is the LSN of
    /// an earlier entry.
    pub at: Lsn,
    /// The outcome of the command.
    pub outcome: Outcome,
    /// The events that the command emitted.
    pub events: Vec<Event>,
    /// The calls of module functions that the command needed.
    pub runs: Vec<TracedCall>,
    /// The writes of the command.
    pub writes: Writes,
}

/// Collects the effects of the commands that run.
#[derive(Default)]
struct Explainer {
    tracer: Tracer,
    /// The description of the current command, if it is one of the host.
    description: Option<CommandDescription>,
    /// The user who scheduled an activation, if one is scheduled.
    scheduled_by: String,
    /// The scheduled activations that ran before the commands of the entry.
    activations: Vec<ExplainedCommand>,
    /// The effects of each command, by its position in the entry.
    effects: BTreeMap<u32, CommandEffects>,
    /// All writes of the entry that the digest covers.
    writes: Writes,
}

#[derive(Default)]
struct CommandEffects {
    /// The name and the details of a command of the host.
    description: Option<(&'static str, String)>,
    events: Vec<Event>,
    calls: Vec<TracedCall>,
    writes: Writes,
}

impl Observer for Explainer {
    fn tracer(&self) -> Option<Tracer> {
        Some(self.tracer.clone())
    }

    fn begin_command(&mut self, context: &EntryContext, action: &Action, registry: &Registry) {
        self.description = match action {
            Action::Host(command) => Some(describe_command(command, context.lsn, registry)),
            _ => None,
        };
        let place = match action {
            Action::Host(HostCommand::Beside { name, .. }) => Some(name.as_str()),
            _ => None,
        };
        let scheduled = registry.place(place).scheduled.as_ref();
        self.scheduled_by = scheduled.map(|it| it.caller.clone()).unwrap_or_default();
    }

    fn end_command(&mut self, result: &CommandResult<'_>) -> Result<(), Fault> {
        let description = self.description.take();
        let description = description.map(|description| description.ended(result.outcome));
        let (events, calls) = (result.events.to_vec(), self.tracer.take());
        let writes = result.overlay.top().clone();
        if result.index != SCHEDULED_INDEX {
            let effects = CommandEffects { description, events, calls, writes };
            self.effects.insert(result.index, effects);
            return Ok(());
        }
        let (kind, details) = description.unzip();
        self.activations.push(ExplainedCommand {
            index: None,
            request: None,
            caller: std::mem::take(&mut self.scheduled_by),
            kind: kind.unwrap_or_default(),
            details,
            module: None,
            at: result.lsn,
            outcome: result.outcome.clone(),
            events,
            runs: calls,
            writes,
        });
        Ok(())
    }

    fn clock_command(&mut self, of: &EntryContext, _: ClockCommand, end: &CommandResult<'_>) {
        self.effects.entry(of.index).or_default().writes.clone_from(end.overlay.top());
    }

    fn end_entry(&mut self, overlay: &mut Overlay) -> Result<(), Fault> {
        self.writes.clone_from(overlay.top());
        Ok(())
    }
}

impl Explainer {
    /// Returns the effects of a command. `after` is the state after the whole entry.
    fn command(
        &mut self,
        index: u32,
        packed: &Bytes,
        (at, outcome): &(Lsn, Outcome),
        after: &Published,
    ) -> ExplainedCommand {
        let CommandEffects { description, events, calls, writes } =
            self.effects.remove(&index).unwrap_or_default();
        let command = Command::unpack(packed).ok();
        let (kind, details, module) = match command.as_ref().map(|command| &command.action) {
            Some(Action::Module { digest, payload }) => {
                ("module", None, Some((*digest, payload.clone())))
            }
            Some(Action::Keyed(command)) => {
                ("module", None, Some((command.digest, command.payload.clone())))
            }
            Some(Action::Batch(command)) => {
                let details = format!("a batch of {} calls", command.batch.calls.len());
                ("module", Some(details), Some((command.digest, command.batch.pack().into())))
            }
            Some(Action::Clock(command)) => {
                let (name, details) = describe_clock(*command, *at, &after.registry).ended(outcome);
                (name, Some(details), None)
            }
            Some(Action::Host(command)) => {
                let (name, details) = description.unwrap_or_else(|| {
                    describe_command(command, after.position.lsn(), &after.registry).ended(outcome)
                });
                (name, Some(details), None)
            }
            None => match Abort::of_packed(packed) {
                Some(Abort { command, operator, .. }) => {
                    ("abort", Some(format!("{command}, by {}", operator.name)), None)
                }
                None => ("malformed", None, None),
            },
        };
        let (request, caller) = command.map(|c| (c.request, c.caller)).unzip();
        ExplainedCommand {
            index: Some(index),
            request,
            caller: caller.unwrap_or_default().name,
            kind,
            details,
            module,
            at: *at,
            outcome: outcome.clone(),
            events,
            runs: calls,
            writes,
        }
    }
}

impl Applier {
    /// Applies one entry as [`apply`](Self::apply) does, for a log that is durable already, and
    /// returns all its effects. Returns `None` if the entry was applied before.
    ///
    /// # Errors
    /// See [`apply`](Self::apply).
    pub fn explain(&mut self, entry: &Entry) -> Result<Option<Explained>, Fault> {
        let before = self.machine.applied();
        let mut explainer = Explainer::default();
        let replies = self.apply_observed(slice::from_ref(entry), &mut explainer)?;
        let after = self.machine.shared.published.load_full();
        if after.position.log_id == before.log_id {
            return Ok(None);
        }
        let membership = match &entry.payload {
            EntryPayload::Membership(membership) => Some(describe_membership(membership)),
            EntryPayload::Blank | EntryPayload::Normal(_) => None,
        };
        let batch = unpack(entry)?;
        let time_us = batch.as_ref().map(|_| after.position.clock_us);
        let packed = batch.map(|(_, commands)| commands).unwrap_or_default();
        let ended = replies.iter().flat_map(|reply| reply.outcomes.iter());
        let mut commands = std::mem::take(&mut explainer.activations);
        commands.extend(
            (0..)
                .zip(packed.iter().zip(ended))
                .map(|(index, (packed, ended))| explainer.command(index, packed, ended, &after)),
        );
        Ok(Some(Explained {
            log_id: entry.log_id,
            time_us,
            membership,
            commands,
            writes: explainer.writes,
            before: before.digest,
            digest: after.position.digest,
        }))
    }
}
