//! The proposal queue: admits commands, packs them into batches, and delivers their outcomes.
//!
//! The queue always knows whether a command may have reached a log. A command starts as waiting.
//! Then either the batcher takes it or its proposer withdraws it. Both are atomic steps, so exactly
//! one of them happens. If the reply channel of a taken command closes without an answer, the
//! command's outcome is unknown.
//!
//! A command names the module that created it. If it is not active now, all frontends would
//! reject the command when they apply it. The leader therefore rejects such commands before they
//! are logged, which saves log entries after an activation. It does so only with commands that were
//! never sent before: an earlier copy of a repeated command may have run.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::throttle::Throttle;
use crate::raft::stages::WriteStages;
use crate::types::timekeeping::ClockCommand;
use crate::types::{
    Action, ENTRY_BYTES_MAX, ENTRY_COMMANDS_MAX, HostCommand, Lsn, ModuleDigest, OutboxCommand,
    Outcome, Rejection,
};

/// Maximum number of commands of this frontend's clients in flight. Further ones are refused.
pub(super) const COMMANDS_MAX: usize = 4096;
/// Maximum total size of the commands of this frontend's clients in flight, in bytes. Further ones
/// are refused.
pub(super) const BYTES_MAX: usize = 64 << 20;

/// The result for a group of commands.
#[derive(Clone)]
pub(in crate::raft) enum Answer {
    /// The commands ran, or the leader rejected them without logging them. `all` has the outcomes
    /// of the whole log entry; those of this group begin at index `first`.
    Outcomes { all: Arc<[(Lsn, Outcome)]>, first: usize },
    /// The commands are not in the log.
    NotAppended,
    /// The commands are not in the log, because the leader's disk is nearly full.
    NoSpace,
    /// The commands ran, but the leader did not learn in time that a majority of the voters has the
    /// same state digest at each digest barrier before them (see [`Confirmed`]). The client gets
    /// the error that the outcome is unknown.
    ///
    /// [`Confirmed`]: crate::raft::Confirmed
    Unconfirmed,
}

impl Answer {
    /// Returns the answer for commands that are rejected without being logged, because they were
    /// created by a module that is not active at `lsn`.
    fn turned_away(commands: usize, lsn: Lsn) -> Self {
        let outcome = (lsn, Outcome::Rejected(Rejection::ModuleChanged));
        Self::Outcomes { all: vec![outcome; commands].into(), first: 0 }
    }
}

/// Properties of a group of commands. They decide whether the group is logged, and whether other
/// commands may follow it in the same entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::raft) struct ProposalClass {
    /// True if none of the commands was sent before.
    pub(super) first_attempt: bool,
    /// The module that created the commands. `None` if several modules did, or the host.
    pub(super) module: Option<ModuleDigest>,
    /// True if one of the commands activates another module. Commands behind the group then wait
    /// for the next entry: which module is active is known only after the activation was applied.
    pub(super) activates: bool,
    /// True for the command with which the leader prepares to set its clock.
    pub(super) precedes_time: bool,
    /// True for a module's command that takes state away, and that a full leader has refused.
    pub(super) insists: bool,
}

impl ProposalClass {
    /// Returns the class of a group with one command.
    pub fn of(action: &Action, first_attempt: bool) -> Self {
        let module = match action {
            Action::Host(HostCommand::Outbox(OutboxCommand::Deliver { digest, .. })) => {
                Some(*digest)
            }
            _ => action.module(),
        };
        Self {
            first_attempt,
            module,
            activates: action.activates(),
            precedes_time: matches!(action, Action::Clock(ClockCommand::Pause { .. })),
            insists: false,
        }
    }

    /// Returns whether one module has created the commands.
    pub fn is_of_module(self) -> bool {
        self.module.is_some()
    }

    /// Returns the class of a group with the commands of both groups.
    pub fn and(self, other: Self) -> Self {
        Self {
            first_attempt: self.first_attempt && other.first_attempt,
            module: self.module.filter(|module| other.module == Some(*module)),
            activates: self.activates || other.activates,
            precedes_time: self.precedes_time && other.precedes_time,
            insists: self.insists && other.insists,
        }
    }

    fn is_stale(self, active: &[ModuleDigest]) -> bool {
        self.first_attempt && self.module.is_some_and(|module| !active.contains(&module))
    }
}

/// Counts the commands of this frontend's clients that are in flight, and their bytes.
#[derive(Default)]
pub(super) struct Admission {
    commands: AtomicUsize,
    bytes: AtomicUsize,
}

impl Admission {
    /// Admits a command, unless too many are in flight. It counts until its ticket is dropped.
    pub fn admit(self: &Arc<Self>, bytes: usize) -> Option<Arc<Ticket>> {
        let commands = self.commands.fetch_add(1, Ordering::Relaxed);
        let under_way = self.bytes.fetch_add(bytes, Ordering::Relaxed);
        // Dropping the ticket undoes both additions, also when the command is refused.
        let ticket = Ticket { admission: self.clone(), bytes, state: AtomicU8::new(WAITING) };
        (commands < COMMANDS_MAX && under_way < BYTES_MAX).then(|| Arc::new(ticket))
    }
}

const WAITING: u8 = 0;
const TAKEN: u8 = 1;
const WITHDRAWN: u8 = 2;

/// A command that counts as in flight, and whether the batcher has taken it.
pub(super) struct Ticket {
    admission: Arc<Admission>,
    bytes: usize,
    state: AtomicU8,
}

impl Ticket {
    fn swap(&self, from: u8, to: u8) -> bool {
        self.state.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Marks a waiting command as taken by the batcher. Returns whether that succeeded.
    fn take(&self) -> bool {
        self.swap(WAITING, TAKEN)
    }

    /// Withdraws the command. Returns false if the batcher has taken it.
    pub fn withdraw(&self) -> bool {
        self.swap(WAITING, WITHDRAWN) || !self.is_taken()
    }

    /// Returns whether the batcher has taken the command.
    pub fn is_taken(&self) -> bool {
        self.state.load(Ordering::Acquire) == TAKEN
    }

    fn wait(&self) {
        self.state.store(WAITING, Ordering::Release);
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.admission.commands.fetch_sub(1, Ordering::Relaxed);
        self.admission.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// Commands that stay together in one batch, and the channel for their result. Commands from
/// another frontend have no ticket.
struct Group {
    commands: Vec<Bytes>,
    bytes: usize,
    class: ProposalClass,
    ticket: Option<Arc<Ticket>>,
    reply: oneshot::Sender<Answer>,
    since: Instant,
}

/// Commands for one log entry. Dropping a batch without an answer reports an unknown outcome to all
/// of its proposers.
pub(in crate::raft) struct ProposalBatch {
    /// The encoded commands.
    pub commands: Vec<Bytes>,
    /// True if none of the commands was sent before.
    pub first_attempt: bool,
    /// True if a leader with a full disk is to take these commands of modules.
    pub insists: bool,
    replies: Vec<(usize, oneshot::Sender<Answer>)>,
}

impl ProposalBatch {
    /// Sends each group its outcomes. If there is not exactly one outcome per command, the outcome
    /// of all of them is reported as unknown.
    pub fn answer(self, all: &Arc<[(Lsn, Outcome)]>) {
        let count: usize = self.replies.iter().map(|(count, _)| count).sum();
        if count != all.len() {
            crate::logging::error!(
                count,
                outcomes = all.len(),
                "the number of outcomes differs from that of the commands; clients are told that \
                 the outcome is unknown"
            );
            return;
        }
        let mut first = 0;
        for (count, reply) in self.replies {
            // The proposer may have stopped waiting.
            let _ = reply.send(Answer::Outcomes { all: all.clone(), first });
            first += count;
        }
    }

    /// Sends the proposers of all commands the same answer, which has no outcomes.
    pub fn refuse(self, answer: &Answer) {
        for (_, reply) in self.replies {
            let _ = reply.send(answer.clone());
        }
    }
}

/// The queued commands that may enter a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Origin {
    /// Commands of all frontends: this frontend leads and writes them to its log. Contains the
    /// active modules and an LSN at which they are active, if known. Commands of other modules are
    /// then rejected.
    Anywhere(Option<(Lsn, Vec<ModuleDigest>)>),
    /// Commands of this frontend: it forwards them to the leader. Commands that other frontends
    /// have forwarded to this one are refused, because they may be forwarded only once. Commands of
    /// the host and of modules are not mixed: a leader whose disk is nearly full refuses groups
    /// with commands of modules, and commands of the host may free space.
    Here,
}

/// Commands that wait for a batch. [`Admission`] limits the number of this frontend's commands. The
/// frontends that forward commands limit theirs in the same way.
#[derive(Default)]
pub(in crate::raft) struct Queue {
    groups: Mutex<State>,
    ready: Notify,
    /// True if this frontend's disk is nearly full.
    is_full: AtomicBool,
    /// True while this frontend does not know the time, and so cannot stamp an entry.
    awaits_time: Arc<AtomicBool>,
    /// The time that writes spend in each stage, also outside of this queue.
    pub stages: Arc<WriteStages>,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Group>,
    /// Number of commands in `waiting`.
    commands: usize,
    /// Number of commands with which the queue wakes the batcher.
    wanted: usize,
    closed: bool,
    throttle: Throttle,
}

/// The number of commands that the batcher expects soon, and the time until which it waits for
/// them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Expected {
    pub commands: usize,
    pub until: Instant,
}

impl Queue {
    /// Returns a queue that gives a leader no commands while `awaits_time` is true. Their proposers
    /// try again.
    pub fn awaiting(awaits_time: Arc<AtomicBool>) -> Self {
        Self { awaits_time, ..Self::default() }
    }

    /// Returns whether this frontend's disk is nearly full.
    pub fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    pub(super) fn set_full(&self, is_full: bool) {
        self.is_full.store(is_full, Ordering::Relaxed);
    }

    pub(super) fn limit_writes(&self, bytes_per_second: Option<u64>) {
        self.groups.lock().throttle.set_limit(bytes_per_second);
    }

    /// Queues a command of this frontend. The receiver closes without an answer if the queue is
    /// closed, or if the batcher has taken the command and its outcome is unknown.
    pub(super) fn push_own(
        &self,
        command: Bytes,
        class: ProposalClass,
        ticket: &Arc<Ticket>,
    ) -> oneshot::Receiver<Answer> {
        ticket.wait();
        self.push(vec![command], class, Some(ticket.clone()))
    }

    /// Queues a group of commands from another frontend. They stay together in one batch.
    pub fn push_forwarded(
        &self,
        commands: Vec<Bytes>,
        class: ProposalClass,
    ) -> oneshot::Receiver<Answer> {
        self.push(commands, class, None)
    }

    fn push(
        &self,
        commands: Vec<Bytes>,
        class: ProposalClass,
        ticket: Option<Arc<Ticket>>,
    ) -> oneshot::Receiver<Answer> {
        let (reply, answer) = oneshot::channel();
        let bytes = commands.iter().map(Bytes::len).sum();
        let group = Group { commands, bytes, class, ticket, reply, since: Instant::now() };
        let mut state = self.groups.lock();
        let had_enough = state.has_enough();
        if !state.closed {
            state.commands += group.commands.len();
            // Commands that were sent before are older. Behind the new ones, they could find each
            // entry full.
            let place = if class.first_attempt {
                state.waiting.len()
            } else {
                state.waiting.partition_point(|other| !other.class.first_attempt)
            };
            state.waiting.insert(place, group);
        }
        let wakes = !had_enough && state.has_enough();
        drop(state);
        if wakes {
            self.ready.notify_one();
        }
        answer
    }

    /// Returns the number of queued commands.
    pub(super) fn waiting(&self) -> usize {
        self.groups.lock().commands
    }

    /// Waits until the expected commands are queued, or their time is over and at least one command
    /// is queued. Returns whether all expected commands came in time. At most one task may wait.
    pub(super) async fn ready(&self, expected: Option<Expected>) -> bool {
        let pause_end = self.groups.lock().throttle.pause_end();
        if let Some(pause_end) = pause_end {
            sleep_until(pause_end).await;
        }

        if let Some(Expected { commands, until }) = expected
            && timeout_at(until, self.holds(commands)).await.is_ok()
        {
            return true;
        }
        self.holds(1).await;
        expected.is_none()
    }

    /// Waits until this many commands are queued.
    async fn holds(&self, commands: usize) {
        while !self.groups.lock().wants(commands) {
            self.ready.notified().await;
        }
    }

    /// Takes the next commands that fit into one log entry. Returns `None` if there are none.
    /// Answers the commands that `origin` excludes, and drops those without a waiting proposer.
    pub(super) fn pack(&self, origin: Origin) -> Option<ProposalBatch> {
        let (commands, replies) = Default::default();
        let mut batch = ProposalBatch { commands, first_attempt: true, insists: false, replies };
        let mut bytes = 0;
        let (mut kind, now) = (None, Instant::now());
        let awaits_time = origin != Origin::Here && self.awaits_time.load(Ordering::Relaxed);
        let mut state = self.groups.lock();
        while let Some(group) = state.waiting.front() {
            let own_kind = (group.class.is_of_module(), group.class.insists);
            let is_mixed = origin == Origin::Here && kind.is_some_and(|known| known != own_kind);
            let fits = batch.commands.len() + group.commands.len() <= ENTRY_COMMANDS_MAX
                && bytes + group.bytes <= ENTRY_BYTES_MAX
                && !is_mixed;
            if !fits && !batch.commands.is_empty() {
                break;
            }
            let Some(mut group) = state.waiting.pop_front() else { break };
            state.commands -= group.commands.len();
            match &group.ticket {
                // The proposer has stopped waiting.
                _ if group.reply.is_closed() => continue,
                _ if awaits_time && !group.class.precedes_time => {
                    let _ = group.reply.send(Answer::NotAppended);
                    continue;
                }
                Some(ticket) if !ticket.take() => continue,
                None if origin == Origin::Here => {
                    let _ = group.reply.send(Answer::NotAppended);
                    continue;
                }
                Some(_) | None => {}
            }
            if let Origin::Anywhere(Some((lsn, active))) = &origin
                && group.class.is_stale(active)
            {
                let _ = group.reply.send(Answer::turned_away(group.commands.len(), *lsn));
                continue;
            }
            self.stages.queue.record(now.saturating_duration_since(group.since));
            bytes += group.bytes;
            if origin != Origin::Here && group.class.is_of_module() {
                state.throttle.charge(group.bytes, now);
            }
            (kind, batch.insists) = (Some(own_kind), group.class.insists);
            batch.first_attempt &= group.class.first_attempt;
            batch.replies.push((group.commands.len(), group.reply));
            batch.commands.append(&mut group.commands);
            if group.class.activates {
                break;
            }
        }
        (!batch.commands.is_empty()).then_some(batch)
    }

    /// Drops commands whose proposers stopped waiting. Without a leader, their number would grow.
    pub(super) fn sweep(&self) {
        let mut state = self.groups.lock();
        state.waiting.retain(|group| !group.reply.is_closed());
        state.commands = state.waiting.iter().map(|group| group.commands.len()).sum();
    }

    /// Closes the queue: drops all waiting commands and refuses new ones.
    pub(super) fn close(&self) {
        let mut state = self.groups.lock();
        state.closed = true;
        state.waiting.clear();
        state.commands = 0;
    }
}

impl State {
    fn has_enough(&self) -> bool {
        self.commands >= self.wanted.max(1)
    }

    /// Lets the queue wake the batcher when it has this many commands. Returns whether it has them
    /// already.
    fn wants(&mut self, commands: usize) -> bool {
        self.wanted = commands;
        self.has_enough()
    }
}

#[cfg(test)]
mod tests;
