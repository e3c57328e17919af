//! The interface through which entries are observed while they are applied.

use crate::state_machine::registry::Registry;
use crate::types::timekeeping::ClockCommand;
use crate::types::{Action, Entry, Lsn, Outcome};
use crate::wasm::{EntryContext, Event, Fault, Overlay, Tracer};

/// Observes a run of entries. No outcome and no digest depends on an observer, so it may read the
/// clock, which the state machine must not.
///
/// A command that is malformed, stale or repeated does not run, so observers do not see it.
pub trait Observer {
    /// Returns the tracer that records the calls of module functions, if the observer needs them.
    fn tracer(&self) -> Option<Tracer> {
        None
    }

    /// Is called before an entry is applied, with the time of the state after it, in microseconds
    /// since 1970.
    fn begin_entry(&mut self, _entry: &Entry, _time_us: u64, _registry: &Registry) {}

    /// Is called before a command runs.
    fn begin_command(&mut self, _facts: &EntryContext, _action: &Action, _registry: &Registry) {}

    /// Is called after a command ran.
    ///
    /// # Errors
    /// Fails if the state cannot be read. Then the run is not committed.
    fn end_command(&mut self, _result: &CommandResult<'_>) -> Result<(), Fault> {
        Ok(())
    }

    /// Is called after a command for the clock ran, instead of the two methods above.
    fn clock_command(&mut self, _: &EntryContext, _: ClockCommand, _: &CommandResult<'_>) {}

    /// Is called after the digest of an entry is computed. The topmost savepoint of `overlay` holds
    /// the writes that the digest covers. The observer may add rows that are local to this
    /// frontend.
    ///
    /// # Errors
    /// As [`end_command`](Self::end_command).
    fn end_entry(&mut self, _overlay: &mut Overlay) -> Result<(), Fault> {
        Ok(())
    }
}

/// Observes nothing.
impl Observer for () {}

/// The result of a command that ran.
pub struct CommandResult<'a> {
    /// The LSN of the entry.
    pub lsn: Lsn,
    /// The position of the command in the entry. A scheduled activation has
    /// [`SCHEDULED_INDEX`](crate::state_machine::SCHEDULED_INDEX).
    pub index: u32,
    /// The outcome.
    pub outcome: &'a Outcome,
    /// The events that the active module emitted.
    pub events: &'a [Event],
    /// The state after the command. The topmost savepoint holds the writes of the command.
    pub overlay: &'a Overlay,
    /// The tables after the command.
    pub registry: &'a Registry,
}
