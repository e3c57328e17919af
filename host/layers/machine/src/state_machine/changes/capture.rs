//! Records what an entry changes, command by command, while it is applied.

use quorate_wire::api::LiveBody;
use quorate_wire::{Codec, Writer};

use super::describe::{self, CommandDescription, describe_clock, describe_command};
use super::{BESIDE, Before, Change, ChangeBody, LIVE, PartHeader, encode_key, is_on};
use crate::state_machine::keys;
use crate::state_machine::registry::Registry;
use crate::state_machine::{Active, CommandResult, Observer};
use crate::types::timekeeping::ClockCommand;
use crate::types::{Action, Entry, EntryPayload, HostCommand, Lsn, Range, ViewError};
use crate::wasm::{EntryContext, Event, Fault, Overlay};

/// Maximum size of the previous values that are recorded for one entry, in bytes. Further values
/// are omitted.
pub const BEFORE_BYTES_MAX: usize = 8 << 20;

/// Maximum number of previous values that are read for one entry. Further values are omitted.
pub const BEFORE_READS_MAX: usize = 16 << 10;

/// Maximum number of keys that a command may change if their previous values are to be recorded.
/// For a command of the host, all rows count, for a command of a module only those of its store.
/// For a larger command, such as one step of a large removal, reading them would take most of its
/// time.
pub const BEFORE_KEYS_MAX: usize = 128;

/// Size at which a row ends and the entry continues in another row, in bytes. The last change can
/// exceed it by a key and two values.
const PART_BYTES: usize = 256 << 10;

/// Offset in a row of the byte that is 1 if another part of the entry follows.
const MORE_AT: usize = 1;

/// Records the changes of each entry, unless recording is turned off.
pub struct Recorder {
    /// True if the changes of the last entry were recorded.
    pub recorded: bool,
    /// The record of the current entry.
    entry: Option<EntryRecord>,
    /// The caller and the description of the current command, if it is one of the host.
    command: Option<(String, CommandDescription)>,
    /// The name of the module that the current command is for, unless that is the default one.
    beside: Option<String>,
}

impl Recorder {
    /// Begins a run. `recorded` is the value after the previous run.
    pub fn new(recorded: bool) -> Self {
        Self { recorded, entry: None, command: None, beside: None }
    }
}

impl Observer for Recorder {
    fn begin_entry(&mut self, entry: &Entry, time_us: u64, registry: &Registry) {
        self.entry = is_on(registry).then(|| EntryRecord::new(Lsn(entry.log_id.index), time_us));
        if let (Some(record), EntryPayload::Membership(changed)) = (&mut self.entry, &entry.payload)
        {
            let (command, details) = ("membership".to_owned(), describe::membership(changed));
            record.add(0, ChangeBody::Cluster { command, caller: String::new(), details });
        }
    }

    fn begin_command(&mut self, context: &EntryContext, action: &Action, registry: &Registry) {
        self.beside = match action {
            Action::Host(HostCommand::Beside { name, .. }) => Some(name.clone()),
            Action::Host(HostCommand::Outbox(command)) => {
                let active = command.called_module().and_then(|it| registry.find_active_named(it));
                active.and_then(|active| active.place()).map(str::to_owned)
            }
            _ => {
                let active = action.module().and_then(|digest| registry.find_active(digest));
                active.and_then(|active| active.place()).map(str::to_owned)
            }
        };
        self.command = match action {
            Action::Host(command) if self.entry.is_some() => {
                let description = describe_command(command, context.lsn, registry);
                Some((context.caller.name.clone(), description))
            }
            _ => None,
        };
    }

    fn end_command(&mut self, result: &CommandResult<'_>) -> Result<(), Fault> {
        let Some(record) = &mut self.entry else { return Ok(()) };
        let CommandResult { index, outcome, events, overlay, registry, .. } = *result;
        let writes = overlay.top();
        let rows = match self.command.take() {
            Some((caller, command)) => {
                if !writes.is_empty() {
                    let (name, details) = command.ended(outcome);
                    record.add(
                        index,
                        ChangeBody::Cluster { command: name.to_owned(), caller, details },
                    );
                }
                writes.len()
            }
            None => writes.keys().filter(|key| keys::in_space(key).is_some()).count(),
        };
        let is_beside = self.beside.is_some() || purges_beside(registry, overlay)?;
        record.written(index, overlay, rows <= BEFORE_KEYS_MAX, is_beside)?;
        if let Some(active) = &registry.place(self.beside.as_deref()).active {
            record.emitted(index, active, events);
        }
        Ok(())
    }

    fn clock_command(&mut self, of: &EntryContext, command: ClockCommand, end: &CommandResult<'_>) {
        if let Some(record) = self.entry.as_mut().filter(|_| !end.overlay.top().is_empty()) {
            let (name, details) = describe_clock(command, of.lsn, end.registry).ended(end.outcome);
            let (command, caller) = (name.to_owned(), of.caller.name.clone());
            record.add(of.index, ChangeBody::Cluster { command, caller, details });
        }
    }

    fn end_entry(&mut self, overlay: &mut Overlay) -> Result<(), Fault> {
        let continues = std::mem::replace(&mut self.recorded, self.entry.is_some());
        if let Some(record) = self.entry.take() {
            if !continues {
                // The first LSN of the record without gaps.
                overlay.put(keys::CHANGES_BEGIN, record.lsn.pack().into());
            }
            record.rows.finish(record.lsn, overlay);
        }
        Ok(())
    }
}

/// Returns whether a command was a step in the removal of a module that has a history beside the
/// default one.
fn purges_beside(registry: &Registry, overlay: &Overlay) -> Result<bool, ViewError> {
    let purge = registry.purge.as_ref().filter(|_| overlay.top().contains_key(&keys::PURGE[..]));
    let Some(purge) = purge else { return Ok(false) };
    let low = keys::beside(&purge.name);
    let range = Range { low: &low, high: &keys::end(&low), reverse: false };
    Ok(!overlay.scan(range, 1, usize::MAX)?.pairs.is_empty())
}

/// The recorded changes of one entry.
struct EntryRecord {
    lsn: Lsn,
    rows: Rows,
    /// The number of values before a change that were read.
    before_reads: usize,
    /// The size of those that were recorded.
    before_bytes: usize,
}

impl EntryRecord {
    fn new(lsn: Lsn, time_us: u64) -> Self {
        Self { lsn, rows: Rows::new(time_us), before_reads: 0, before_bytes: 0 }
    }

    /// Records the writes of command `index` to the stores of modules. Reads them from the topmost
    /// savepoint of `overlay`.
    fn written(
        &mut self,
        index: u32,
        overlay: &Overlay,
        keeps_before: bool,
        is_beside: bool,
    ) -> Result<(), ViewError> {
        for (key, after) in overlay.top() {
            let Some((module, own)) = keys::in_space(key) else { continue };
            let mut before = Before::Omitted;
            if keeps_before && self.before_reads < BEFORE_READS_MAX {
                self.before_reads += 1;
                before = overlay.before(key)?.map_or(Before::Absent, Before::Value);
            }
            let bytes = if let Before::Value(value) = &before { value.len() } else { 0 };
            if self.before_bytes + bytes > BEFORE_BYTES_MAX {
                before = Before::Omitted;
            } else {
                self.before_bytes += bytes;
            }
            if after.is_none() && before == Before::Absent {
                continue;
            }
            self.rows.add(|out| {
                index.encode(out);
                if is_beside {
                    out.byte(BESIDE);
                }
                encode_key(&String::from_utf8_lossy(module), own, &before, after.as_ref(), out);
            });
        }
        Ok(())
    }

    /// Adds the events that a module emitted in command `index`.
    fn emitted(&mut self, index: u32, active: &Active, events: &[Event]) {
        for Event { topic, key, body } in events.iter().cloned() {
            let declared = active.module.api().and_then(|api| api.topic(&topic));
            let (audience, body) = match declared.and_then(|_| LiveBody::unpack(&body).ok()) {
                Some(LiveBody { audience, json }) => (Some(audience), json.into()),
                None => (None, body),
            };
            let event = ChangeBody::Event { module: active.name().to_owned(), topic, key, body };
            let what = if active.is_beside { ChangeBody::Beside(event.into()) } else { event };
            self.rows.add(|out| {
                index.encode(out);
                audience.into_iter().for_each(|audience| (LIVE, audience).encode(out));
                what.encode(out);
            });
        }
    }

    fn add(&mut self, index: u32, what: ChangeBody) {
        self.rows.add(|out| Change { index, what }.encode(out));
    }
}

/// The rows of one entry.
struct Rows {
    time_us: u64,
    /// The complete parts. Each becomes a row.
    ended: Vec<Vec<u8>>,
    /// The part that is being written.
    part: Writer,
    /// The number of changes so far.
    ordinal: u32,
}

impl Rows {
    fn new(time_us: u64) -> Self {
        Self { time_us, ended: Vec::new(), part: Writer::new(), ordinal: 0 }
    }

    /// Starts a row, if none is open.
    fn open(&mut self) {
        if self.part.is_empty() {
            let header = PartHeader { more: false, time_us: self.time_us, ordinal: self.ordinal };
            header.encode(&mut self.part);
        }
    }

    /// Adds a change, which `encode` appends. Ends the row if it is large enough.
    fn add(&mut self, encode: impl FnOnce(&mut Writer)) {
        self.open();
        encode(&mut self.part);
        self.ordinal += 1;
        if self.part.len() >= PART_BYTES {
            self.ended.push(std::mem::take(&mut self.part).finish());
        }
    }

    fn finish(mut self, lsn: Lsn, overlay: &mut Overlay) {
        self.open();
        let mut number = 0;
        for mut part in self.ended {
            part[MORE_AT] = 1;
            overlay.put(keys::changes(lsn, number), part.into());
            number += 1;
        }
        overlay.put(keys::changes(lsn, number), self.part.finish().into());
    }
}
