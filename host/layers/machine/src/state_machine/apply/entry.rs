//! Applies one entry: its commands in order, then its digest.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Limits};

use super::Run;
use super::calls::CallIndexes;
use super::host::{Host, outcome};
use super::jobs::JobSeries;
use super::observer::CommandResult;
use super::room::held_bytes;
use crate::state_machine::digest_barriers::DigestBarrier;
use crate::state_machine::idempotency::{KeptAnswers, is_final};
use crate::state_machine::keys;
use crate::state_machine::place::{Place, entry_fuel};
use crate::state_machine::position::{Author, DigestInput, Position, seed};
use crate::state_machine::registry::{SCHEDULED_INDEX, Wait};
use crate::state_machine::requests::Admission;
use crate::types::abort::{Abort, CommandPosition};
use crate::types::timekeeping::ClockCommand;
use crate::types::{
    Action, BatchCommand, BatchHeader, BatchReply, BatchResults, Caller, Command, Entry,
    EntryPayload, Feature, HostCommand, IdempotencyKey, KeyedCommand, LogId, Lsn, ModuleDigest,
    NodeId, Outcome, PlaceCommand, RaftType, Rejection, StoredMembership,
};
use crate::wasm::{CallAccounts, EntryContext, EntryRun, Event, Fault, Module, Tracer};

/// The runs of the modules that an entry has used so far. A command of the host ends them, because
/// it may activate another module.
#[derive(Default)]
pub(super) struct Guest {
    pub default: Option<EntryRun>,
    /// Only the run that was used last has an instance, which bounds the memory of an entry.
    pub beside: BTreeMap<ModuleDigest, EntryRun>,
    /// The jobs since the last command that was no job.
    pub jobs: JobSeries,
}

/// The LSN of the latest activation in a place, and whether all rows have that module's schema.
type InForce = Option<(Lsn, bool)>;

/// The end of a command.
pub(super) struct Ended {
    pub outcome: Outcome,
    pub author: Author,
    pub events: Vec<Event>,
}

impl Ended {
    /// Returns the end of a command that did not run.
    pub fn unrun(outcome: Outcome) -> Self {
        Self { outcome, author: Author::Host, events: Vec::new() }
    }

    /// Returns the end of a command that an operator has aborted.
    fn aborted() -> Self {
        Self::unrun(Outcome::Rejected(Rejection::Aborted))
    }
}

impl Run<'_> {
    /// Applies an entry to the overlay and the tables. Skips an entry that was applied before.
    pub fn entry(&mut self, entry: &Entry) -> Result<BatchReply, Fault> {
        self.entry_bytes = 0;
        let lsn = Lsn(entry.log_id.index);
        let next = self.position.next();
        if lsn < next {
            return Ok(BatchReply::default());
        }
        if lsn > next {
            return Err(Fault(format!("entry {lsn} was handed to apply, but {next} comes next")));
        }
        let mut batch = unpack(entry)?;
        self.aborts.clear();
        if let Some((_, commands)) = &mut batch {
            self.aborts = Abort::split_off(lsn, commands);
            self.gate.begin_entry(lsn, &self.aborts)?;
        }
        self.time_before_us = self.position.clock_us;
        if let Some((header, _)) = &batch {
            self.position.clock_us = self.position.clock_us.max(header.time_us);
        }
        let before = self.module_in_force();
        for observer in &mut self.observers {
            observer.begin_entry(entry, self.position.clock_us, &self.registry);
        }
        self.overlay.savepoint();
        if let EntryPayload::Membership(membership) = &entry.payload {
            let stored = StoredMembership::new(Some(entry.log_id), membership.clone());
            self.overlay.put(keys::MEMBERSHIP, RaftType(stored.clone()).pack().into());
            Arc::make_mut(&mut self.registry).membership = stored;
        }
        let mut trail = DigestInput::new(self.position.digest, lsn, self.registry.level);
        let outcomes = match batch {
            Some((header, commands)) => self.batch(entry.log_id, &header, &commands, &mut trail)?,
            None => Vec::new(),
        };
        let digest = trail.finish(self.overlay.top());
        for observer in &mut self.observers {
            observer.end_entry(&mut self.overlay)?;
        }
        self.overlay.commit();

        self.position = Position { log_id: Some(entry.log_id), digest, ..self.position };
        if self.module_in_force() != before {
            let first = self.digest_barriers.map_or(lsn, |(first, _)| first);
            self.digest_barriers = Some((first, DigestBarrier { lsn, digest }));
        }
        let (key, row) = self.position.ring_row();
        self.overlay.put(key, row);
        self.requests.end_entry(lsn, &mut self.overlay);
        Ok(BatchReply { outcomes: outcomes.into() })
    }

    /// Returns what is in force in the default place, and beside it.
    fn module_in_force(&self) -> (InForce, Vec<InForce>) {
        let of = |place: &Place| Some((place.active.as_ref()?.since, place.migration.is_none()));
        let beside = self.registry.beside.values().map(of).filter(Option::is_some);
        (of(&self.registry.default), beside.collect())
    }

    /// Runs the commands of an entry, after the scheduled activations that are due.
    fn batch(
        &mut self,
        log_id: LogId,
        header: &BatchHeader,
        commands: &[Bytes],
        trail: &mut DigestInput,
    ) -> Result<Vec<(Lsn, Outcome)>, Fault> {
        let (lsn, mut guest) = (Lsn(log_id.index), Guest::default());
        // The instance of the previous entry must not stay in memory beside that of this one.
        self.guests.last = None;
        self.record_aborts();
        self.call_indexes = CallIndexes::default();
        for command in self.due(lsn) {
            self.gate.begin_command(CommandPosition { lsn, index: SCHEDULED_INDEX });
            let bytes_before = self.entry_bytes;
            let context = self.context(header, lsn, SCHEDULED_INDEX, Caller::HOST);
            self.dispatch(log_id.leader_id.node_id, context, &Action::Host(command), &mut guest)?;
            self.gate.end_command(self.entry_bytes - bytes_before);
        }
        let mut outcomes = Vec::with_capacity(commands.len());
        for (index, packed) in (0u32..).zip(commands) {
            let bytes_before = self.entry_bytes;
            let (at, ended) = self.command(log_id, header, index, packed, &mut guest)?;
            self.entry_bytes += trail.command(at, &ended.outcome, ended.author, &ended.events);
            outcomes.push((at, ended.outcome));
            self.replace_aborted(log_id, header, index, &mut guest)?;
            self.gate.end_command(self.entry_bytes - bytes_before);
        }
        self.guests.last = guest.default;
        Ok(outcomes)
    }

    /// Runs the rollback or the deactivation that an operator has put in place of a command.
    fn replace_aborted(
        &mut self,
        log_id: LogId,
        header: &BatchHeader,
        index: u32,
        guest: &mut Guest,
    ) -> Result<(), Fault> {
        let abort = self.abort_of(index).cloned();
        if let Some(Abort { command, operator, replacement: Some(replacement), .. }) = abort
            && let Ok(operator) = self.registry.accounts.admit(&operator)
        {
            // The history of the module has the outcome, which no client waits for.
            self.aborts.retain(|abort| abort.command != command);
            let context = self.context(header, command.lsn, index, operator);
            self.dispatch(log_id.leader_id.node_id, context, &Action::Host(replacement), guest)?;
        }
        Ok(())
    }

    /// Runs a command, unless it ran before. Returns the LSN at which it ran.
    fn command(
        &mut self,
        log_id: LogId,
        header: &BatchHeader,
        index: u32,
        packed: &Bytes,
        guest: &mut Guest,
    ) -> Result<(Lsn, Ended), Fault> {
        let lsn = Lsn(log_id.index);
        let rejected = |rejection| Ok((lsn, Ended::unrun(Outcome::Rejected(rejection))));
        if let Some(abort) = Abort::of_packed(packed) {
            return Ok((lsn, Ended::unrun(self.confirm_abort(&abort)?)));
        }
        let command = match Command::unpack_shared(packed) {
            Ok(command) => command,
            // A newer frontend may be able to run this command. If this one rejected it, their
            // states would differ.
            Err(DecodeError::Unknown(byte)) => return Err(too_new("command", lsn, byte)),
            Err(_) => return rejected(Rejection::Malformed),
        };
        let Command { request, floor, caller, action } = command;
        self.call_indexes.advance(&action);
        match self.requests.admit(request, floor) {
            Admission::Run => {}
            Admission::Repeated(at, outcome) => return Ok((at, Ended::unrun(outcome))),
            Admission::Stale => return rejected(Rejection::Stale),
        }
        // An aborted command needs no room, and must not come again.
        if self.is_full_for(&action, guest) && self.abort_of(index).is_none() {
            return rejected(Rejection::EntryFull);
        }
        self.gate.begin_command(CommandPosition { lsn, index });
        let ended = match self.registry.accounts.admit(&caller) {
            Ok(caller) => {
                let context = self.context(header, lsn, index, caller);
                let leader = log_id.leader_id.node_id;
                match &action {
                    Action::Clock(_) if self.abort_of(index).is_some() => Ended::aborted(),
                    Action::Clock(command) => self.clock(leader, &context, *command, header)?,
                    Action::Keyed(KeyedCommand { key, may_repeat, .. }) => {
                        self.keyed(leader, &context, (key, *may_repeat), &action, guest)?
                    }
                    Action::Batch(BatchCommand { key: Some(key), .. }) => {
                        self.keyed(leader, &context, (key, false), &action, guest)?
                    }
                    _ => self.dispatch(leader, context, &action, guest)?,
                }
            }
            Err(refusal) => Ended::unrun(Outcome::Refused(refusal)),
        };
        self.requests.remember(request, lsn, &ended.outcome);
        self.machine.shared.modules.awaited_replies.note(request, &ended.outcome);
        Ok((lsn, ended))
    }

    /// Runs a command of a module or of the host. A savepoint separates its writes from earlier
    /// ones, so that an [`Observer`](super::Observer) can tell them apart.
    fn dispatch(
        &mut self,
        leader: NodeId,
        context: EntryContext,
        action: &Action,
        guest: &mut Guest,
    ) -> Result<Ended, Fault> {
        let (lsn, index) = (context.lsn, context.index);
        for observer in &mut self.observers {
            observer.begin_command(&context, action, &self.registry);
        }
        self.overlay.savepoint();
        let is_aborted = self.abort_of(index).is_some();
        let is_converting = self.registry.places().any(|(_, place)| place.conversion().is_some());
        let followed = is_converting.then(|| context.clone());
        if !matches!(action, Action::Host(command) if command.runs_job()) {
            guest.jobs = JobSeries::default();
        }
        let ended = match action {
            Action::Host(command) if is_aborted => {
                self.as_host(leader, &context).give_up(command.clone())?;
                Ended::aborted()
            }
            Action::Host(command) => {
                // This command may activate another module.
                guest.default = None;
                guest.beside.clear();
                let context = self.call_indexes.shifted(context);
                self.host(leader, &context, command.clone(), &mut guest.jobs)?
            }
            Action::Clock(_) => unreachable!("observers learn of the clock in another way"),
            _ if is_aborted => Ended::aborted(),
            Action::Module { digest, payload }
            | Action::Keyed(KeyedCommand { digest, payload, .. }) => {
                self.module(context, *digest, (payload, None), guest)?
            }
            Action::Batch(command) => self.batch_of_calls(context, command, guest)?,
        };
        if let Some(context) = followed {
            self.follow_command(leader, &context)?;
        }
        self.entry_bytes += held_bytes(self.overlay.top());
        let (overlay, registry) = (&self.overlay, &*self.registry);
        let Ended { outcome, events, .. } = &ended;
        let result = CommandResult { lsn, index, outcome, events, overlay, registry };
        for observer in &mut self.observers {
            observer.end_command(&result)?;
        }
        self.overlay.commit();
        Ok(ended)
    }

    /// Runs a command of a module unless its key was used, and keeps its answer.
    fn keyed(
        &mut self,
        leader: NodeId,
        context: &EntryContext,
        (key, may_repeat): (&IdempotencyKey, bool),
        action: &Action,
        guest: &mut Guest,
    ) -> Result<Ended, Fault> {
        let active = action.module().and_then(|digest| self.registry.find_active(digest));
        let Some(active) = active.cloned() else {
            return self.dispatch(leader, context.clone(), action, guest);
        };
        let level = self.registry.level;
        let mut answers = KeptAnswers::new(active.name(), &mut self.overlay, context, level);
        if let Some(refusal) = answers.admit(key, &self.registry.timekeeping)? {
            return Ok(Ended::unrun(Outcome::Refused(refusal)));
        }
        let ended = self.dispatch(leader, context.clone(), action, guest)?;

        // A batch that was undone is final if the call that has undone it is.
        let is_batch = matches!(action, Action::Batch(_));
        let results = if is_batch { BatchResults::of_outcome(&ended.outcome) } else { None };
        let is_answered = match results {
            Some(BatchResults::Undone { outcome, .. }) => is_final(key, may_repeat, &outcome),
            _ => is_final(key, may_repeat, &ended.outcome),
        };
        if ended.author == Author::Module && is_answered {
            let mut answers = KeptAnswers::new(active.name(), &mut self.overlay, context, level);
            answers.keep(key, &ended.outcome)?;
        }
        Ok(ended)
    }

    /// Runs a command for the clock.
    fn clock(
        &mut self,
        leader: NodeId,
        context: &EntryContext,
        command: ClockCommand,
        header: &BatchHeader,
    ) -> Result<Ended, Fault> {
        self.overlay.savepoint();
        let outcome = outcome(self.as_host(leader, context).keep_time(command, header.time_us))?;
        let EntryContext { lsn, index, time_us, .. } = *context;
        self.position.clock_us = self.registry.timekeeping.time_after(lsn, time_us);
        let (overlay, registry) = (&self.overlay, &*self.registry);
        let result =
            CommandResult { lsn, index, outcome: &outcome, events: &[], overlay, registry };
        for observer in &mut self.observers {
            observer.clock_command(context, command, &result);
        }
        self.overlay.commit();
        Ok(Ended::unrun(outcome))
    }

    /// Returns the commands that run the scheduled activations which take effect before the
    /// commands of entry `lsn`.
    fn due(&self, lsn: Lsn) -> Vec<HostCommand> {
        let due = self.registry.places().filter_map(|(at, place)| {
            let scheduled = place.scheduled.as_ref()?;
            let is_due = scheduled.time_us.is_none() && scheduled.is_due(lsn, 0);
            is_due.then(|| PlaceCommand::RunScheduled { since: scheduled.since }.at(at))
        });
        due.collect()
    }

    fn context(&self, header: &BatchHeader, lsn: Lsn, index: u32, caller: Caller) -> EntryContext {
        let cluster = self.registry.cluster.map(|(cluster, _)| cluster).unwrap_or_default();
        EntryContext {
            lsn,
            index,
            time_us: self.position.clock_us,
            schema: self.registry.default.active.as_ref().map_or(0, |active| active.schema),
            caller,
            accounts: CallAccounts::new(&self.registry.accounts),
            rules: self.registry.call_rules(Wait::Not),
            seed: seed(cluster, lsn, index, &header.entropy),
            history: None,
            lost_since_us: None,
        }
    }

    pub(super) fn as_host<'h>(&'h mut self, leader: NodeId, context: &'h EntryContext) -> Host<'h> {
        Host {
            registry: Arc::make_mut(&mut self.registry),
            overlay: &mut self.overlay,
            modules: &self.machine.shared.modules,
            context,
            leader,
            tracer: self.tracer.clone(),
            beside: None,
            events: Vec::new(),
        }
    }

    fn host(
        &mut self,
        leader: NodeId,
        context: &EntryContext,
        command: HostCommand,
        jobs: &mut JobSeries,
    ) -> Result<Ended, Fault> {
        let series = if self.registry.level.has(Feature::JobSeries) { Some(jobs) } else { None };
        let (calls, time_before_us) = (Tracer::of_calls(), self.time_before_us);
        let recovers = matches!(command, HostCommand::Recover { .. });
        let mut host = self.as_host(leader, context);
        host.tracer.get_or_insert_with(|| calls.clone());
        let outcome = host.run(command, series)?;
        if recovers && matches!(outcome, Outcome::Applied(_)) {
            host.pause_after_gap(time_before_us);
            host.hold_outboxes(time_before_us)?;
        }
        let migration = host.place().migration.as_ref();
        host.modules.traps.note_migration(context.lsn, migration, calls.take());
        Ok(Ended { outcome, author: Author::Host, events: host.events })
    }
}

/// Prepares to run commands or a job of a module, within the limits of its place.
pub fn command_run(
    module: &Arc<Module>,
    place: Option<&str>,
    limits: Limits,
    tracer: Option<Tracer>,
) -> EntryRun {
    let space = keys::space(&module.description().name);
    let run = EntryRun::new(module, limits, space).traced_by(tracer);
    if place.is_some() { run.with_fuel(entry_fuel(limits)) } else { run }
}

/// Prepares to run calls of a module on its store, within the limits of its description.
pub fn entry_run(module: &Arc<Module>, tracer: Option<Tracer>) -> EntryRun {
    let description = module.description();
    let space = keys::space(&description.name);
    EntryRun::new(module, description.limits, space).traced_by(tracer)
}

/// Returns the header and the packed commands of an entry, if it has any.
pub fn unpack(entry: &Entry) -> Result<Option<(BatchHeader, Vec<Bytes>)>, Fault> {
    let EntryPayload::Normal(batch) = &entry.payload else { return Ok(None) };
    match batch.unpack() {
        Ok(unpacked) => Ok(Some(unpacked)),
        Err(DecodeError::Unknown(byte)) => Err(too_new("entry", Lsn(entry.log_id.index), byte)),
        // All frontends read the same damaged bytes, so all of them find no command.
        Err(_) => Ok(None),
    }
}

/// Returns the error for bytes with an unknown version or tag. A newer release wrote them.
fn too_new(what: &str, lsn: Lsn, byte: u8) -> Fault {
    Fault(format!(
        "{what} at LSN {lsn} has version or tag {byte}, which only a newer release of this program \
         knows"
    ))
}
