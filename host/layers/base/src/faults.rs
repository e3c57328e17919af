//! Faults that tests inject: crash points, defects known from other consensus implementations, and
//! a wrong clock or machine id.
//!
//! Without the cargo feature `fault-injection`, the functions here do nothing, and the compiler
//! removes their calls. Only a build of the tests turns the feature on.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::process::{Signal, getpid, kill_process};

const ENABLED: bool = cfg!(feature = "fault-injection");

/// The environment variable that names one of [`CRASH_POINTS`]. The process kills itself with
/// SIGKILL when it reaches that point; `name:3` means the third time.
pub const CRASH_AT: &str = "QUORATE_CRASH_AT";
/// The environment variable with an offset that is added to the wall clock, in microseconds.
pub const CLOCK_OFFSET_US: &str = "QUORATE_CLOCK_OFFSET_US";
/// The environment variable that names a file with a further offset, which a test changes while the
/// frontend runs.
pub const CLOCK_OFFSET_FILE: &str = "QUORATE_CLOCK_OFFSET_FILE";
/// The environment variable that replaces the id of the machine.
pub const MACHINE_ID: &str = "QUORATE_MACHINE_ID";

/// The environment variable that poisons the commands of modules whose payload contains a text:
/// `stall:TEXT` makes them fail as a fault of the engine does, `end:TEXT` ends the process, and
/// `hang:TEXT` never returns.
pub const POISON: &str = "QUORATE_POISON";

/// The environment variable that names a kind of read which live queries do not record: `key`,
/// `range`, `caller` or `accounts`.
pub const UNRECORDED_READ: &str = "QUORATE_UNRECORDED_READ";

/// All crash points, grouped by operation.
pub const CRASH_POINTS: [&str; 37] = [
    // Entries and the vote are written to the log.
    "log-queued",
    "log-written",
    "log-synced",
    "vote-synced",
    // A run of entries is committed to the state.
    "state-before-commit",
    "state-after-commit",
    // A command for a module or a job is applied: its writes are computed, then committed.
    "chunk-worked-out",
    "chunk-committed",
    "module-worked-out",
    "module-committed",
    "acknowledge-worked-out",
    "acknowledge-committed",
    "activate-worked-out",
    "activate-committed",
    "migrate-worked-out",
    "migrate-committed",
    "job-worked-out",
    "job-committed",
    // A snapshot is built.
    "snapshot-flushed",
    "snapshot-checkpointed",
    "snapshot-described",
    "snapshot-renamed",
    "snapshot-replaced",
    // A snapshot is received.
    "receive-begun",
    "receive-chunk",
    "receive-file",
    "receive-finished",
    // A snapshot is installed.
    "install-begun",
    "install-linked",
    "install-opened",
    "install-committed",
    "install-swapped",
    "install-renamed",
    // The log is purged.
    "purge-asked",
    "purge-written",
    "purge-synced",
    "purge-done",
];

struct Plan {
    name: String,
    left: AtomicU64,
}

impl Plan {
    fn parse(text: &str) -> Option<Self> {
        let (name, count) = text.split_once(':').unwrap_or((text, "1"));
        let left: u64 = count.parse().ok().filter(|count| *count > 0)?;
        CRASH_POINTS.contains(&name).then(|| Self { name: name.to_owned(), left: left.into() })
    }

    /// Counts one more visit to the point `name`. Returns whether the process must die now.
    fn reach(&self, name: &str) -> bool {
        self.name == name && self.left.fetch_sub(1, Ordering::Relaxed) == 1
    }
}

fn plan() -> Option<&'static Plan> {
    static PLAN: OnceLock<Option<Plan>> = OnceLock::new();
    let read = || {
        let text = variable(CRASH_AT)?;
        let plan = Plan::parse(&text);
        if plan.is_none() {
            crate::logging::error!(
                "{CRASH_AT}={text} names no crash point; use one of {CRASH_POINTS:?}"
            );
        }
        plan
    };
    PLAN.get_or_init(read).as_ref()
}

/// Kills the process if [`CRASH_AT`] names this point and its count is reached.
pub fn crash_point(name: &str) {
    assert!(!ENABLED || CRASH_POINTS.contains(&name), "{name} is not in the list");
    if ENABLED && plan().is_some_and(|plan| plan.reach(name)) {
        // A signal to the own process cannot fail. The abort ensures that no code runs afterwards.
        let _ = kill_process(getpid(), Signal::KILL);
        std::process::abort();
    }
}

/// Returns whether [`CRASH_AT`] names this point. If so, the caller splits an operation that is
/// normally one step, so that the process can die in the middle.
pub fn is_planned(name: &str) -> bool {
    ENABLED && plan().is_some_and(|plan| plan.name == name)
}

/// A defect that a simulation switches on, to show that its checks find it. Those of the consensus
/// are known from other implementations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    /// Has no effect: openraft never lets a restarted leader continue in its term.
    LeaderRestore,
    /// A leader that lost its majority never pauses its heartbeats, so the followers that it
    /// reaches elect no other leader.
    NoQuorumProbe,
    /// An entry that another leader's entry replaced is reported as never appended.
    DiscardedIsRefused,
    /// The committed log feed also sends uncommitted entries.
    FeedUncommitted,
    /// The feed skips purged entries instead of sending a snapshot.
    FeedSkipsPurged,
    /// An observer resumes the feed after its last log entry, even if that entry is not committed.
    FeedUnchecked,
    /// A frontend may vote although its log has lost entries that it had acknowledged.
    UncheckedLog,
    /// A clean-up of a warehouse deletes the files of dropped tables that can be recovered.
    EarlyPurge,
    /// An initial member that does not answer counts as empty.
    SilentIsEmpty,
    /// The simulated catalog does not see the earlier states of a table when snapshots expire.
    IgnoredHistory,
    /// The simulated catalog does not see its tags when snapshots expire.
    IgnoredTags,
}

/// A defence that a simulation takes out, to show that its checks find the fault behind it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repair {
    /// A frontend trusts its clock only as far as a majority agrees.
    AgreedTime,
    /// A leader that a majority cannot call hands over.
    UncalledLeaderYields,
    /// The time limits of heartbeats and votes allow a long round trip.
    DistantReplies,
    /// A frontend whose calls to the leader fail is not ready.
    ReadyNeedsCalls,
    /// A leader whose entries do not commit says so, and hands over.
    StuckLeaderYields,
    /// A majority confirms the LSN of each linearizable read.
    ConfirmedReads,
    /// The answer to a heartbeat waits for no slow disk.
    PromptHeartbeats,
    /// Bytes that arrive count as a sign of life.
    Receipts,
    /// A frontend that has promised to wait for an abort does not apply the entry.
    HeldEntries,
    /// An abort is refused while a frontend that may have answered clients does not wait.
    FormerLeadersWait,
    /// The host compares the types with which a migration reads and writes.
    AuditedMigrations,
    /// A version that skips a conversion is refused.
    WholeChains,
    /// The host compares the payloads of waiting jobs.
    ComparedJobs,
    /// A change of an encoding by hand needs the token.
    UnprovenAsks,
    /// A rollback that loses values needs the token.
    LossyRollbackAsks,
    /// No message of a leader that cannot be called ends a pre-vote.
    LastingPreVotes,
    /// A leader whose successor does not take over steps down.
    FailedHandoverEnds,
    /// An answer is gone once its handler has taken effect.
    SpentAnswers,
    /// A request that got no answer may have arrived.
    DoubtedAttempts,
    /// Each leader gives a request the same idempotency key.
    LastingKeys,
    /// A restored cluster sends nothing until an operator resumes it.
    HeldRestores,
    /// The history that a restore has dropped may have sent each request that waits.
    DoubtedRestores,
}

/// Takes a repair out of all frontends on this thread, or none.
pub fn take_out(repair: Option<Repair>) {
    LACKING.set(repair);
}

/// Returns whether the frontends on this thread lack a repair.
pub fn lacks(repair: Repair) -> bool {
    ENABLED && LACKING.get() == Some(repair)
}

thread_local! {
    static DEFECT: Cell<Option<Defect>> = const { Cell::new(None) };
    static LACKING: Cell<Option<Repair>> = const { Cell::new(None) };
    static POISONED_LSN: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Lets the commands of modules in one entry fail on this thread, or none.
pub fn poison_entry(lsn: Option<u64>) {
    POISONED_LSN.set(lsn);
}

/// Acts as a defect of the engine would, if [`poison_entry`] or [`POISON`] names this command.
///
/// # Errors
/// The reason of the fault.
pub fn meet_poison(lsn: u64, payload: &[u8]) -> Result<(), String> {
    static SETTING: OnceLock<Option<String>> = OnceLock::new();
    const REASON: &str = "a simulated defect of the engine";
    if !ENABLED {
        return Ok(());
    }
    if POISONED_LSN.get() == Some(lsn) {
        return Err(REASON.to_owned());
    }

    let setting = SETTING.get_or_init(|| variable(POISON)).as_deref();
    let Some((effect, text)) = setting.and_then(|it| it.split_once(':')) else { return Ok(()) };
    if !payload.windows(text.len()).any(|part| part == text.as_bytes()) {
        return Ok(());
    }
    match effect {
        "end" => std::process::abort(),
        "hang" => loop {
            std::thread::park();
        },
        _ => Err(REASON.to_owned()),
    }
}

/// Gives all frontends on this thread a defect, or none. A simulated cluster runs on one thread.
pub fn set_defect(defect: Option<Defect>) {
    DEFECT.set(defect);
}

/// Returns whether the frontends on this thread have this defect.
pub fn has_defect(defect: Defect) -> bool {
    ENABLED && DEFECT.get() == Some(defect)
}

/// Returns the offset to add to the wall clock, in microseconds: 0 unless [`CLOCK_OFFSET_US`] is
/// set.
pub fn clock_offset_us() -> i64 {
    variable(CLOCK_OFFSET_US).and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Returns a function that returns the whole offset of the wall clock, in microseconds.
pub fn clock_offsets() -> impl Fn() -> i64 {
    let (fixed_us, file) = (clock_offset_us(), variable(CLOCK_OFFSET_FILE));
    let read = |file: &String| std::fs::read_to_string(file).ok()?.trim().parse::<i64>().ok();
    move || fixed_us.saturating_add(file.as_ref().and_then(read).unwrap_or(0))
}

/// Returns the value of [`MACHINE_ID`], or `None` if the frontend must use the real id of the
/// machine.
pub fn machine_id() -> Option<String> {
    variable(MACHINE_ID)
}

/// Returns whether [`UNRECORDED_READ`] names this kind of read.
pub(crate) fn is_unrecorded(kind: &str) -> bool {
    static UNRECORDED: OnceLock<Option<String>> = OnceLock::new();
    ENABLED && UNRECORDED.get_or_init(|| variable(UNRECORDED_READ)).as_deref() == Some(kind)
}

fn variable(name: &str) -> Option<String> {
    if ENABLED { std::env::var(name).ok() } else { None }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_plan_names_a_point_and_a_time() {
        for text in ["", "log", "log-synced:", "log-synced:0", "log-synced:x", ":1"] {
            assert!(Plan::parse(text).is_none(), "{text}");
        }
        let first = Plan::parse("log-synced").unwrap();
        assert!(!first.reach("log-queued"));
        assert!(first.reach("log-synced"));
        assert!(!first.reach("log-synced"));
        let third = Plan::parse("log-synced:3").unwrap();
        let reached: Vec<_> = (0..4).map(|_| third.reach("log-synced")).collect();
        assert_eq!(reached, [false, false, true, false]);
    }
}
