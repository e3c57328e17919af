//! Knows at which command applying is blocked, and keeps the applier out of an entry while this
//! frontend *waits* for an operator's decision on it.
//!
//! A frontend waits for one of two reasons: the entry has ended its earlier processes
//! (`crash_marker`), or it has given a leader a *hold*, the promise not to apply the entry while an
//! abort may be decided. None of this can change an outcome: it only stops applying.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, MutexGuard};
use quorate_wire::{Codec, codec};

use super::crash_marker::{Attempt, CrashMarker};
use super::{Machine, keys, rows};
use crate::faults::{Repair, lacks};
use crate::storage::state::StateError;
use crate::types::abort::{Abort, CommandPosition};
use crate::types::{Lsn, ViewError};
use crate::wasm::Fault;

/// The promise not to apply an entry without a further abort.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Hold {
    attempt: Attempt,
    /// The term of the leader that has asked. It appends its decision in that term or never.
    term: u64,
}
codec!(struct Hold { attempt, term });

/// The command that this frontend cannot get past.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Blocked {
    /// Its place in the log. All commands after it have to wait.
    pub command: CommandPosition,
    /// The number of aborts that the entry had.
    pub aborts: u32,
    /// True if the frontend does not try the command any more.
    pub waits: bool,
}

#[derive(Default)]
struct Standing {
    hold: Option<Hold>,
    fatal_attempt: Option<Attempt>,
    blocked: Option<Blocked>,
    running: Option<Attempt>,
    /// The command that has run for too long, and the words for that.
    hang: Option<(CommandPosition, String)>,
}

#[derive(Default)]
pub(super) struct Gate {
    standing: Mutex<Standing>,
    /// Held while a run is committed, so that a hold comes either before or after the commit.
    committing: Mutex<()>,
    marker: OnceLock<Arc<CrashMarker>>,
}

impl Gate {
    pub fn begin_run(self: &Arc<Self>) -> RunGate {
        RunGate {
            gate: Arc::clone(self),
            first_entry: None,
            aborts: 0,
            last_begun: None,
            largest: None,
            suspects: self.marker.get().and_then(|marker| marker.suspects()),
        }
    }

    /// Returns the right to commit a run. Fails if a hold has come while it ran. Only a blocked
    /// frontend gives a hold, so it can only be for the first entry.
    pub fn begin_commit(&self, run: &RunGate) -> Result<MutexGuard<'_, ()>, Fault> {
        let committing = self.committing.lock();
        if let Some((lsn, aborts)) = run.first_entry {
            self.check_entry(lsn, aborts)?;
        }

        // If the commit ends the process, an abort of the largest command helps most.
        if let Some((marker, (largest, _))) = self.marker.get().zip(run.largest) {
            marker.begin(largest);
        }
        Ok(committing)
    }

    /// Waits before the entry of a committed abort, until the log has amended that entry.
    pub fn await_amendment(&self, abort: &Abort) {
        let attempt = Attempt { command: abort.command, aborts: abort.earlier_aborts };
        self.standing.lock().hold = Some(Hold { attempt, term: u64::MAX });
    }

    /// Fails if this frontend waits before an entry with so many aborts.
    fn check_entry(&self, lsn: Lsn, aborts: u32) -> Result<(), Fault> {
        let mut standing = self.standing.lock();
        let is_repeated = |attempt: &Attempt| attempt.is_repeated_by(lsn, aborts);
        let held = standing.hold.map(|hold| hold.attempt).filter(is_repeated);

        let (attempt, reason) = if let Some(attempt) = held
            && !lacks(Repair::HeldEntries)
        {
            (attempt, "this frontend waits for the decision on an abort")
        } else if let Some(attempt) = standing.fatal_attempt.filter(is_repeated) {
            let reason = "this frontend waits, because it has ended or hung at the same command \
                          again and again; a restart makes it try once more";
            (attempt, reason)
        } else {
            return Ok(());
        };
        standing.blocked = Some(Blocked { command: attempt.command, aborts, waits: true });
        Err(Fault(reason.to_owned()))
    }
}

/// The gate, as one run of entries passes it. Until it is dropped, an end of the process counts
/// against a command of the run.
pub(super) struct RunGate {
    gate: Arc<Gate>,
    /// The first entry with commands, and the number of its aborts.
    first_entry: Option<(Lsn, u32)>,
    /// The number of aborts of the present entry.
    aborts: u32,
    last_begun: Option<CommandPosition>,
    /// The command that holds most memory in the last entry that has run any, and its bytes.
    largest: Option<(Attempt, u64)>,
    /// See [`CrashMarker::suspects`].
    suspects: Option<RangeInclusive<Lsn>>,
}

impl RunGate {
    /// Fails if this frontend waits before an entry.
    pub fn begin_entry(&mut self, lsn: Lsn, aborts: &[Abort]) -> Result<(), Fault> {
        self.aborts = u32::try_from(aborts.len()).unwrap_or(u32::MAX);
        self.first_entry.get_or_insert((lsn, self.aborts));
        self.gate.check_entry(lsn, self.aborts)
    }

    pub fn begin_command(&mut self, command: CommandPosition) {
        let attempt = Attempt { command, aborts: self.aborts };
        self.last_begun = Some(command);
        self.gate.standing.lock().running = Some(attempt);
        if let Some(marker) = self.gate.marker.get() {
            marker.begin(attempt);
        }
    }

    /// Ends the running command, if there is one. Its effects hold so many bytes.
    pub fn end_command(&mut self, bytes: u64) {
        let Some(ended) = self.gate.standing.lock().running.take() else { return };
        let is_largest = self.largest.is_none_or(|(largest, largest_bytes)| {
            largest.command.lsn != ended.command.lsn || bytes > largest_bytes
        });
        if is_largest {
            self.largest = Some((ended, bytes));
        }
    }

    /// Returns whether an entry may have ended the last process. The run must end with it, so that
    /// a crash in the commit counts against the right entry.
    pub fn is_suspected(&self, lsn: Lsn) -> bool {
        self.suspects.as_ref().is_some_and(|suspects| suspects.contains(&lsn))
    }

    /// Lets a failure that ends the frontend count as a crash.
    pub fn keep_mark(&mut self) {
        self.last_begun = None;
    }

    /// Notes that the run has failed. If a command was running, this frontend is blocked there,
    /// unless the command only lacks a module that is being compiled.
    pub fn note_fault(&self, is_compiling: bool) {
        let mut standing = self.gate.standing.lock();
        let Some(Attempt { command, aborts }) = standing.running.take() else { return };
        standing.blocked = (!is_compiling).then_some(Blocked { command, aborts, waits: false });
    }
}

impl Drop for RunGate {
    fn drop(&mut self) {
        // A panic ends the frontend, so it must leave its mark as a crash does.
        if !std::thread::panicking()
            && let Some((marker, last_begun)) = self.gate.marker.get().zip(self.last_begun)
        {
            marker.end_run(last_begun);
        }
    }
}

impl Machine {
    /// Lets this state machine wait where its frontend must. Tools for a stopped frontend do not
    /// call this.
    pub fn close_gate(&self, marker: Option<&Arc<CrashMarker>>) -> Result<(), ViewError> {
        let gate = &self.shared.gate;
        let hold = rows::find(&*self.shared.state.view(), &keys::HOLD)?;
        let marker = marker.map(|marker| gate.marker.get_or_init(|| Arc::clone(marker)));
        let fatal_attempt = marker.and_then(|marker| marker.fatal_attempt());
        *gate.standing.lock() = Standing { hold, fatal_attempt, ..Standing::default() };
        Ok(())
    }

    /// Returns the command of the next entry that this frontend cannot get past, if there is one.
    pub fn blocked(&self) -> Option<Blocked> {
        let next = self.shared.published.load().position.next();
        self.shared.gate.standing.lock().blocked.filter(|blocked| blocked.command.lsn == next)
    }

    /// Promises the leader of `term` not to apply the entry of `abort` without that abort. Returns
    /// false, and promises nothing, unless this frontend is blocked at that entry. Blocks.
    pub fn hold(&self, abort: &Abort, term: u64) -> Result<bool, StateError> {
        let gate = &self.shared.gate;
        let _committing = gate.committing.lock();
        if self.blocked().is_none_or(|blocked| blocked.command.lsn != abort.command.lsn) {
            return Ok(false);
        }

        // A request that comes late must not weaken a newer promise.
        let attempt = Attempt { command: abort.command, aborts: abort.earlier_aborts };
        let strength = |hold: &Hold| (hold.attempt.command.lsn, hold.attempt.aborts, hold.term);
        let holds = [gate.standing.lock().hold, Some(Hold { attempt, term })];
        self.store_hold(holds.into_iter().flatten().max_by_key(strength))?;
        Ok(true)
    }

    /// Returns the term of the leader that has this frontend's hold.
    pub fn hold_term(&self) -> Option<u64> {
        self.shared.gate.standing.lock().hold.map(|hold| hold.term)
    }

    /// Ends a hold that is needless: its entry is applied, or its leader can decide no more.
    /// `settled_term` is the term of a committed entry before which all aborts are amended. Blocks.
    pub fn release_hold(&self, settled_term: u64) -> Result<(), StateError> {
        let _committing = self.shared.gate.committing.lock();
        let Some(hold) = self.shared.gate.standing.lock().hold else { return Ok(()) };
        if hold.attempt.command.lsn <= self.lsn() || hold.term < settled_term {
            self.store_hold(None)?;
        }
        Ok(())
    }

    fn store_hold(&self, hold: Option<Hold>) -> Result<(), StateError> {
        self.shared.gate.standing.lock().hold = hold;
        let row = hold.map(|hold| hold.pack().into());
        self.shared.state.commit(BTreeMap::from([(keys::HOLD, row)]))?;
        self.shared.state.flush()
    }

    /// Returns the command that runs at this moment.
    pub fn running_command(&self) -> Option<CommandPosition> {
        self.shared.gate.standing.lock().running.map(|attempt| attempt.command)
    }

    /// Notes that a command has run for too long, if it still runs. `words` are for the status.
    pub fn note_hang(&self, command: CommandPosition, words: String) {
        let gate = &self.shared.gate;
        let mut standing = gate.standing.lock();
        if let Some(attempt) = standing.running.filter(|attempt| attempt.command == command) {
            standing.hang = Some((command, words));
            gate.marker.get().inspect(|marker| marker.note_hang(attempt));
        }
    }

    /// Returns the words for a command that has run for too long, and still runs.
    pub fn hang(&self) -> Option<String> {
        let standing = self.shared.gate.standing.lock();
        let (command, words) = standing.hang.as_ref()?;
        (standing.running?.command == *command).then(|| words.clone())
    }

    /// Lets the next start try a command once more that has ended earlier processes.
    pub fn allow_retry(&self) {
        self.shared.gate.marker.get().inspect(|marker| marker.allow_retry());
    }
}
