//! The state of one call of a module, which the imports work on.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::{Api, Limits};
use wasmtime::ResourceLimiter;

use super::abi::{self, Context};
use super::accounts::CallAccounts;
use super::call_error::{Fault, ImportError, panic_in};
use super::engine::{MEMORY_BYTES_MAX, READ_MEMORY_BYTES_MAX, TABLE_ELEMENTS};
use super::fuel::Fuel;
use super::history::History;
use super::installed_rules::{RuleChange, RuleLookup};
use super::limiter::Meter;
use super::module_log::{ModuleLog, Origin};
use super::overlay::Overlay;
use super::prices::Prices;
use super::round::{Asked, Given, Splices};
use super::tracer::Tracer;
use crate::types::{Caller, Lsn, ReadRecorder};

/// The context of a command, as its module sees it. For a command, all values come from the log, so
/// they are the same on every frontend. A read-only call gets the LSN and the time of the last
/// applied entry, and a seed of zeros. Only `evaluate` gets a clock and a seed of its frontend.
#[derive(Debug, Clone, Default)]
pub struct EntryContext {
    /// The LSN of the entry.
    pub lsn: Lsn,
    /// The position of the command in its entry. A scheduled activation, which has no position,
    /// gets the highest number.
    pub index: u32,
    /// The leader's clock in microseconds since 1970. It never runs backwards.
    pub time_us: u64,
    /// The schema version of the module's stored rows. While they are migrated, calls of `migrate`
    /// get the old version, and all other calls the new one.
    pub schema: u32,
    /// The user for whom the command was proposed, or who sent the read-only request.
    pub caller: Caller,
    /// The users and roles in the state before the command.
    pub accounts: CallAccounts,
    /// The commit rules in the state before the command. `None` if there can be none.
    pub rules: Option<Arc<dyn RuleLookup>>,
    /// Random bytes that clients cannot predict and that are equal on all frontends.
    pub seed: [u8; 32],
    /// The generations that led to the state. Only `evaluate`, `relation` and `scan` have them.
    pub history: Option<Arc<dyn History>>,
    /// The time of a backup, if this call handles an answer that the history which was lost after
    /// that backup may have got too. The requests of the call may then have been sent already.
    pub lost_since_us: Option<u64>,
}

/// The data of a call of `evaluate` beside its arguments and its result.
#[derive(Debug, Default)]
pub(super) struct Named {
    /// The documents that it wants deleted.
    pub deletions: Vec<String>,
    pub given: Given,
    pub asked: Asked,
    pub splices: Splices,
    /// The key whose turn it has asked for, whether it has the turn or not.
    pub key: Option<Bytes>,
    /// The effect on a full disk that it has declared for its command.
    pub room: Option<crate::types::Room>,
    /// True once it has asked for anything that depends on the state.
    pub has_read_state: Cell<bool>,
}

/// The facts that the host has learnt about a call of `evaluate`, besides its result and wishes.
#[derive(Debug, Clone, Copy, Default)]
pub struct EvaluationNotes {
    /// The effect of the command on a full disk. `None` if the module never declares any.
    pub room: Option<crate::types::Room>,
    /// True if the call has read nothing of the state, so that its age cannot matter.
    pub is_stateless: bool,
}

/// A notification for subscribers of the change feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// The kind of event, as the module names it.
    pub topic: String,
    /// The key of the object that changed.
    pub key: Bytes,
    /// The content, in a format of the module.
    pub body: Bytes,
}
quorate_wire::codec!(struct Event { topic, key, body });

/// A change that a call made to the module's jobs. A job is a call of the module's function
/// `run-job` at a later time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobChange {
    /// Adds a job, or replaces the job with this key.
    Put {
        /// The key of the job.
        key: Bytes,
        /// The due time in microseconds since 1970.
        due_us: u64,
        /// The data that `run-job` gets.
        payload: Bytes,
    },
    /// Removes the job with this key, if there is one.
    Delete(Bytes),
}

/// The effects of a replicated call other than its writes to the store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Effects {
    /// The emitted events, in order.
    pub events: Vec<Event>,
    /// The changes of jobs, in order.
    pub jobs: Vec<JobChange>,
    /// The changes of the rules that the module retains, in order.
    pub rules: Vec<RuleChange>,
}

impl Effects {
    /// Returns the number of bytes in the events and in the changes of jobs.
    pub fn bytes(&self) -> u64 {
        let events = self.events.iter().map(|it| it.topic.len() + it.key.len() + it.body.len());
        let jobs = self.jobs.iter().map(|change| match change {
            JobChange::Put { key, payload, .. } => key.len() + payload.len(),
            JobChange::Delete(key) => key.len(),
        });
        events.chain(jobs).sum::<usize>() as u64
    }
}

/// The kind of a call, which decides which imports it may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// `describe`, `http-failure`: may not even read the store.
    Describe,
    /// `evaluate`, `scan`, `check`: may read.
    Read,
    /// `migrate`: may read and write, but not emit events or change jobs.
    Migrate,
    /// `apply`: may use all imports.
    Apply,
    /// `run-job`: may use all imports.
    Job,
}

impl Mode {
    /// Returns the name of the export that a replicated call of this kind runs.
    pub fn export(self) -> &'static str {
        match self {
            Self::Describe => "describe",
            Self::Read => "check",
            Self::Migrate => "migrate",
            Self::Apply => "apply",
            Self::Job => "run-job",
        }
    }
}

/// The data of a wasmtime store: the state of the current call, and the limits of the instance.
#[repr(C)]
pub(super) struct Call {
    /// Stays zero on the read engine.
    pub fuel: Fuel,
    pub mode: Mode,
    pub space: Overlay,
    pub context: EntryContext,
    pub effects: Effects,
    pub event_bytes: usize,
    /// `None` in other functions than `evaluate`.
    pub named: Option<Named>,
    pub trace_lines: u32,
    /// The number of lines among them that are errors.
    pub error_lines: u32,
    /// The place and text of a panic that the module has traced in this call.
    pub panic: Option<String>,
    /// The prefix of all keys of the module. The module never sees it.
    pub prefix: Bytes,
    /// True if the code counts fuel.
    pub metered: bool,
    /// The fuel for imports. [`Program::start`](super::program::Program::start) sets it.
    pub prices: Prices,
    /// True if a traced line also costs the bytes that are cut off. It is set with the prices.
    pub pays_whole_lines: bool,
    /// The number of rows that one call may write. It is set with the prices.
    pub written_rows_max: usize,
    pub memory: MemoryLimit,
    /// The name and version of the module, for the local log.
    pub module: Arc<str>,
    /// The interface of the module, if it has one.
    pub api: Option<Arc<Api>>,
    /// A buffer for the key of a read, so that reads allocate nothing.
    pub scratch: Vec<u8>,
    /// Records the imports, if a tracer was set.
    pub tracer: Option<Tracer>,
    /// Keeps lines for authors. [`Program::start`](super::program::Program::start) sets it.
    pub log: Option<ModuleLog>,
    /// Records the reads that are no keys, if the call is a live query.
    pub recorder: Option<Arc<ReadRecorder>>,
}

const _: () = assert!(std::mem::offset_of!(Call, fuel) == 0, "counted code writes there");

impl Call {
    /// Creates the state of an instance before its first call. The instance cannot use the store
    /// yet.
    pub fn new(module: Arc<str>, prefix: Bytes, limits: &Limits, metered: bool) -> Self {
        let bytes_max = if metered { MEMORY_BYTES_MAX } else { READ_MEMORY_BYTES_MAX };
        Self {
            fuel: Fuel::default(),
            mode: Mode::Describe,
            space: Overlay::default(),
            context: EntryContext::default(),
            effects: Effects::default(),
            event_bytes: 0,
            named: None,
            trace_lines: 0,
            error_lines: 0,
            panic: None,
            prefix,
            metered,
            prices: Prices::FIRST,
            pays_whole_lines: false,
            written_rows_max: usize::MAX,
            memory: MemoryLimit::new(limits.memory_bytes.min(bytes_max)),
            module,
            api: None,
            scratch: Vec::new(),
            tracer: None,
            log: None,
            recorder: None,
        }
    }

    pub fn begin(&mut self, mode: Mode, space: Overlay, context: EntryContext) {
        self.mode = mode;
        self.space = space;
        self.context = context;
        self.effects = Effects::default();
        self.event_bytes = 0;
        self.trace_lines = 0;
        self.error_lines = 0;
        self.panic = None;
    }

    /// Remembers a line of the module, or of a rule that it has run in this call.
    pub fn log_line(&self, module: &Arc<str>, level: &'static str, text: &str) {
        let EntryContext { lsn, time_us, .. } = self.context;
        let origin = if self.metered { Origin::Entry(lsn, time_us) } else { Origin::Read(lsn) };
        self.log.iter().for_each(|log| log.add(module, origin, level, text));
    }

    /// Keeps a traced error if it reports a panic, because the trap that follows has no text.
    ///
    /// # Errors
    /// Ends a call without fuel at once. Any other runs on to its trap, because the fuel that it
    /// needs until then can change its outcome.
    pub fn note_error(&mut self, line: &str) -> Result<(), ImportError> {
        let Some(panic) = panic_in(line) else { return Ok(()) };
        if !self.metered {
            return Err(ImportError::Panic(panic));
        }
        self.panic = Some(panic);
        Ok(())
    }

    /// Ends the call and returns its overlay and its other effects.
    pub fn end(&mut self) -> (Overlay, Effects) {
        self.mode = Mode::Describe;
        // It holds a view of the state.
        self.context.history = None;
        // It holds the compiled modules, which hold their idle instances.
        self.context.rules = None;
        (std::mem::take(&mut self.space), std::mem::take(&mut self.effects))
    }

    /// Notes that the result of an evaluation may depend on the state.
    pub fn note_read(&self) {
        if let Some(named) = &self.named {
            named.has_read_state.set(true);
        }
    }

    /// Notes that the result of a live query may depend on its caller.
    pub fn note_caller(&self) {
        self.recorder.iter().for_each(|recorder| recorder.note_caller());
    }

    /// Works as [`may_read`](Self::may_read), for users, roles and privileges.
    pub fn may_read_accounts(&self) -> Result<(), ImportError> {
        self.recorder.iter().for_each(|recorder| recorder.note_accounts());
        self.may_read()
    }

    /// Checks that the call may read the state, and notes that it does.
    pub fn may_read(&self) -> Result<(), ImportError> {
        self.note_read();
        match self.mode {
            Mode::Describe => Err(ImportError::Breach("this function must not touch the store")),
            Mode::Read | Mode::Migrate | Mode::Apply | Mode::Job => Ok(()),
        }
    }

    pub fn may_write(&self) -> Result<(), ImportError> {
        match self.mode {
            Mode::Migrate | Mode::Apply | Mode::Job => Ok(()),
            Mode::Describe | Mode::Read => Err(ImportError::Breach("a write in a read-only call")),
        }
    }

    /// Checks that the call may emit events and change jobs.
    pub fn may_have_effects(&self) -> Result<(), ImportError> {
        match self.mode {
            Mode::Apply | Mode::Job => Ok(()),
            Mode::Migrate => Err(ImportError::Breach("an event or a job in a migration")),
            Mode::Describe | Mode::Read => {
                Err(ImportError::Breach("an event or a job in a read-only call"))
            }
        }
    }
}

impl From<&EntryContext> for Context {
    fn from(context: &EntryContext) -> Self {
        let EntryContext { lsn, index, time_us, schema, ref caller, .. } = *context;
        let Caller { id, name, roles, .. } = caller.clone();
        Self { lsn: lsn.0, index, time_us, schema, caller: abi::Caller { id, name, roles } }
    }
}

/// Limits the memory and tables of an instance. The limits come only from constants and the
/// replicated limits, because whether an instance may grow must not depend on the machine. If the
/// machine lacks the memory, that is a fault.
pub(super) struct MemoryLimit {
    bytes: u64,
    /// The current size of the memory.
    pub held_bytes: usize,
    /// True if the memory was not allowed to grow.
    pub has_refused: bool,
    /// Charges the memory of a read-only call or a trial before it grows. A refusal ends the call.
    pub meter: Option<Meter>,
    /// The memory of a trial's writes, which the meter charges too.
    pub written_bytes: usize,
}

impl MemoryLimit {
    pub fn new(bytes: u64) -> Self {
        Self { bytes, held_bytes: 0, has_refused: false, meter: None, written_bytes: 0 }
    }
}

impl ResourceLimiter for MemoryLimit {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let allowed = desired as u64 <= self.bytes && maximum.is_none_or(|max| desired <= max);
        if !allowed && current == 0 {
            return Err(ImportError::Limit("the memory that a module begins with").into());
        }
        if allowed {
            if let Some(meter) = &mut self.meter {
                meter(desired + self.written_bytes)?;
            }
            self.held_bytes = desired;
        }
        self.has_refused |= !allowed;
        Ok(allowed)
    }

    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        Err(ImportError::Fault(Fault(format!("cannot grow a module's memory: {error:#}"))).into())
    }

    fn table_growing(
        &mut self,
        _current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        Ok(desired <= TABLE_ELEMENTS && maximum.is_none_or(|max| desired <= max))
    }

    fn table_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        Err(ImportError::Fault(Fault(format!("cannot grow a module's table: {error:#}"))).into())
    }
}
