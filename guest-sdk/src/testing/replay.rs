//! Checks that the same log gives the same state under all conditions.
//!
//! Frontends restart at different times, and evaluate requests between the entries of the log. None
//! of that may change what a module returns, writes or emits. [`assert_same_digest`] replays a
//! [`Log`] under such conditions and reports the first command at which two replays differ. The
//! usual causes are a `static` or thread-local variable that outlives the call, the order of a
//! `HashMap`, a memory address, or a clock.

use std::cell::Cell;
use std::fmt::Write;

use quorate_wire::{Codec, Failure, Reply, Writer};

use super::accounts::MemoryAccounts;
use super::fuel::Metered;
use super::harness::{packed, root};
use super::memory::{Effects, MemoryStore};
use crate::machine::{Caller, Context, Machine, undecodable};
use crate::store::Job;

/// The number of entries between two restarts, for each replay with restarts.
const RUNS: [usize; 4] = [1, 2, 3, 7];

/// The entries of a log, and the state before the first entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Log {
    pub(super) store: MemoryStore,
    /// The log sequence number before the first entry.
    pub(super) lsn: u64,
    pub(super) entries: Vec<Entry>,
}

/// The content of a log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    pub time_us: u64,
    pub caller: Caller,
    pub accounts: MemoryAccounts,
    pub work: Vec<Work>,
}

/// A call of the machine in a log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Work {
    /// Applies this command.
    Command(Vec<u8>),
    /// Runs the job with this key.
    Job(Vec<u8>),
    /// Runs the job of an answer, in place of its request, or that of a webhook.
    Given(Job),
}

/// Runs a command or job as the host does. Also returns the fuel of its calls of the host.
pub(super) fn run<M: Machine>(
    context: &Context,
    store: &mut MemoryStore,
    work: &Work,
) -> (Result<Reply, Failure>, u64) {
    let used = Cell::new(0);
    let store = &mut Metered { store, used: &used };
    let outcome = match work {
        Work::Command(command) => M::Command::unpack(command)
            .map_err(undecodable)
            .and_then(|command| M::apply(context, store, command).map(packed)),
        // The job may have been removed since; then nothing happens.
        Work::Job(key) => (store.store.take_job(key))
            .map_or(Ok(()), |job| M::run_job(context, store, &job.key, &job.payload))
            .map(|()| Reply::done()),
        Work::Given(job) => {
            store.store.take_job(&job.key);
            M::run_job(context, store, &job.key, &job.payload).map(|()| Reply::done())
        }
    };
    (outcome, used.get())
}

/// The result of a command.
#[derive(PartialEq)]
struct Step {
    lsn: u64,
    index: u32,
    outcome: Result<Reply, Failure>,
    effects: Effects,
}

/// The state of a replay, and the results so far.
struct Replay {
    store: MemoryStore,
    steps: Vec<Step>,
}

impl Log {
    /// Creates an empty log on an empty state.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds an entry with these commands. Its user is `root`, its time one second after the
    /// previous entry.
    pub fn push<C: Codec>(&mut self, commands: &[C]) {
        let seconds = self.entries.len() as u64 + 1;
        self.entries.push(Entry {
            time_us: super::harness::NOON_US + seconds * 1_000_000,
            caller: root(),
            accounts: MemoryAccounts::default(),
            work: commands.iter().map(|command| Work::Command(command.pack())).collect(),
        });
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether the log has no entries.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

/// Replays a log at once, with restarts, and with other calls between its entries. Checks that
/// outcome, writes and events of each command are equal in all replays. Returns a digest of all
/// results.
///
/// # Panics
/// Panics if two replays differ. The message names the command and both results.
pub fn assert_same_digest<M: Machine + 'static>(log: &Log) -> u64 {
    let at_once = replay::<M>(log, usize::MAX, false);
    for entries in RUNS {
        compare(&at_once, &replay::<M>(log, entries, false), &format!("restarts after {entries}"));
    }
    // Replays twice on the current thread, so that the second one finds the thread-local variables
    // of the first.
    let mut here = Replay { store: log.store.clone(), steps: Vec::new() };
    for _ in 0..2 {
        here = Replay { store: log.store.clone(), steps: Vec::new() };
        here.run::<M>(log, 0..log.entries.len(), true);
    }
    compare(&at_once, &here, "other calls in between");
    digest(&at_once.steps)
}

/// Applies a log in runs of `run_entries` entries. Each run has a new thread, so that it begins
/// with new thread-local variables. A `static` keeps its value, so a result that depends on one
/// differs from that of an earlier replay.
fn replay<M: Machine + 'static>(log: &Log, run_entries: usize, disturbed: bool) -> Replay {
    let mut replay = Replay { store: log.store.clone(), steps: Vec::new() };
    let mut first = 0;
    while first < log.entries.len() {
        let end = first.saturating_add(run_entries).min(log.entries.len());
        let run = || replay.run::<M>(log, first..end, disturbed);
        let ended = std::thread::scope(|scope| scope.spawn(run).join());
        if let Err(panic) = ended {
            std::panic::resume_unwind(panic);
        }
        first = end;
    }
    replay
}

impl Replay {
    /// Applies some entries. With `disturbed`, each entry is first applied to a copy of the state
    /// that is then discarded, so that only changes of `static` and thread-local variables remain.
    fn run<M: Machine>(&mut self, log: &Log, entries: std::ops::Range<usize>, disturbed: bool) {
        for at in entries {
            let (entry, lsn) = (&log.entries[at], log.lsn + at as u64 + 1);
            if disturbed {
                let store = self.store.clone();
                Self { store, steps: Vec::new() }.entry::<M>(entry, lsn);
            }
            self.entry::<M>(entry, lsn);
        }
    }

    fn entry<M: Machine>(&mut self, entry: &Entry, lsn: u64) {
        let schema = M::describe().schema;
        for (index, work) in (0u32..).zip(&entry.work) {
            let context = Context {
                lsn,
                index,
                time_us: entry.time_us,
                schema,
                caller: entry.caller.clone(),
                native_accounts: entry.accounts.native(),
                ..Context::default()
            };
            let (outcome, _) = run::<M>(&context, &mut self.store, work);
            if outcome.is_err() {
                self.store.roll_back();
            }
            let effects = self.store.effects();
            self.store.savepoint();
            self.steps.push(Step { lsn, index, outcome, effects });
        }
    }
}

fn compare(one: &Replay, other: &Replay, what: &str) {
    for (a, b) in one.steps.iter().zip(&other.steps) {
        assert!(
            a == b,
            "with {what}, the command at LSN {} ({} in its entry) had another result:\n{}\n{}",
            a.lsn,
            a.index,
            told(a),
            told(b)
        );
    }
    assert!(one.store == other.store, "with {what}, the final state differs");
}

/// Returns outcome and effects of a command as text.
fn told(step: &Step) -> String {
    let mut text = format!("  {:?}", step.outcome);
    let Effects { writes, jobs, events } = &step.effects;
    for (key, value) in writes {
        let key = key.escape_ascii();
        let written = match value {
            Some(value) => write!(text, "\n    {key} = {}", value.escape_ascii()),
            None => write!(text, "\n    {key} deleted"),
        };
        written.expect("writing to a string cannot fail");
    }
    for (key, job) in jobs {
        write!(text, "\n    job {}: {job:?}", key.escape_ascii())
            .expect("writing to a string cannot fail");
    }
    for event in events {
        write!(text, "\n    emits {event:?}").expect("writing to a string cannot fail");
    }
    text
}

/// Returns an FNV-1a hash of all results. A cluster calculates its state digest in another way, so
/// the two cannot be compared.
fn digest(steps: &[Step]) -> u64 {
    let mut out = Writer::new();
    for Step { lsn, index, outcome, effects: Effects { writes, jobs, events } } in steps {
        (*lsn, *index).encode(&mut out);
        match outcome {
            Ok(reply) => reply.encode(&mut out),
            Err(failure) => failure.encode(&mut out),
        }
        writes.encode(&mut out);
        jobs.encode(&mut out);
        events.encode(&mut out);
    }
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    out.finish().iter().fold(0xcbf2_9ce4_8422_2325, step)
}

#[cfg(test)]
mod tests;
