//! Runs each command exactly once, whichever frontend proposes it.
//!
//! `propose` gives the command a request id, puts it into the proposal queue, and waits. A task,
//! the [`batcher`], packs queued commands into log entries or sends them to the leader. If the
//! command got no outcome, it is proposed again with the same request id. An earlier copy of it may
//! be in a log, but the state machine runs each request id at most once. Retries end at the
//! deadline, and the error then says whether the command may have run.
//!
//! The leader writes the time and the entropy of [`Stamp`] into the header of each entry. All
//! frontends use them when they apply the entry, and no other clock or random source.

mod batcher;
mod queue;
mod removals;
mod returning;
mod throttle;

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

pub use batcher::Active;
pub(super) use batcher::Batcher;
use bytes::Bytes;
use futures_util::FutureExt;
use parking_lot::Mutex;
use queue::{Admission, Ticket};
pub(super) use queue::{Answer, ProposalBatch, ProposalClass, Queue};
use quorate_wire::{Codec, Failure, errors};
use removals::Removals;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout_at};

use super::leadership::Leadership;
use super::stages::WriteStages;
use crate::types::{
    Action, Backoff, BatchHeader, Caller, Command, ENTRY_BYTES_MAX, Lsn, Outcome, Rejection,
    RequestId, Room,
};

/// Creates the header of the next entry: the time and fresh entropy. Simulations supply their own.
pub type Stamp = Arc<dyn Fn() -> BatchHeader + Send + Sync>;

/// First and longest pause before a command that got no outcome is queued again. The pause doubles
/// each time; a new leader ends it early.
const RETRY_PAUSE: Backoff = Backoff::new(Duration::from_millis(2), Duration::from_millis(100));

/// Time for which a command is repeated while the leader refuses it because of a nearly full disk.
/// Such a leader transfers leadership, and the next one may accept the command.
const NO_SPACE_PATIENCE: Duration = Duration::from_secs(2);

/// Proposes commands, and waits for their outcomes. Clones share one queue and are cheap.
#[derive(Clone)]
pub struct Proposer {
    shared: Arc<Shared>,
}

struct Shared {
    client: u64,
    requests: Mutex<Requests>,
    admission: Arc<Admission>,
    removals: Removals,
    queue: Arc<Queue>,
    leadership: watch::Receiver<Leadership>,
}

/// The sequence numbers of this frontend's requests: the last one used, and those of the requests
/// that still wait for an outcome.
#[derive(Default)]
struct Requests {
    last: u64,
    open: BTreeSet<u64>,
}

impl Proposer {
    pub(super) fn new(
        client: u64,
        queue: Arc<Queue>,
        leadership: watch::Receiver<Leadership>,
    ) -> Self {
        let (requests, admission) = (Mutex::default(), Arc::default());
        let removals = Removals::new();
        Self {
            shared: Arc::new(Shared { client, requests, admission, removals, queue, leadership }),
        }
    }

    /// Sets whether this frontend's disk is nearly full. While it leads, it then refuses the
    /// commands of modules, except those that a module declares to free space. Otherwise it still
    /// forwards them, because it stores the commands of all frontends anyway.
    pub fn set_full(&self, is_full: bool) {
        self.shared.queue.set_full(is_full);
    }

    /// Returns whether this frontend's disk is nearly full.
    pub fn is_full(&self) -> bool {
        self.shared.queue.is_full()
    }

    /// Notes the free space of this frontend's disk, and its low watermark.
    pub fn note_space(&self, free_bytes: u64, low_bytes: u64) {
        self.shared.removals.note_space(free_bytes, low_bytes);
    }

    /// Limits the bytes of modules' commands that this frontend logs per second while it leads.
    pub fn limit_writes(&self, bytes_per_second: Option<u64>) {
        self.shared.queue.limit_writes(bytes_per_second);
    }

    /// Returns the least time between two commands that remove state, if the disk allows any.
    pub fn removal_pause(&self) -> Option<Duration> {
        self.shared.removals.pause()
    }

    /// Returns the times that the writes of this frontend have spent in each stage.
    pub fn stages(&self) -> &WriteStages {
        &self.shared.queue.stages
    }

    /// Runs a command exactly once. Returns the LSN at which it ran, and its outcome. This frontend
    /// may apply that LSN later. The leader can reject a command without logging it. Then the LSN
    /// is one at which another module than the command's was active, or 0 if the leader's release
    /// does not know the command.
    ///
    /// Dropping the future only ends the wait: the command may still run.
    ///
    /// # Errors
    /// See [`ProposeError`]. Only after `OutcomeUnknown` may the command have run or still run.
    pub async fn propose(
        &self,
        caller: &Caller,
        action: Action,
        deadline: Instant,
    ) -> Result<(Lsn, Outcome), ProposeError> {
        let never = std::future::pending();
        self.propose_or_give_up(caller, action, Room::Takes, deadline, never, drop).await
    }

    /// Works as [`propose`](Self::propose). When `give_up` ends, it fails with
    /// [`NoLeader`](ProposeError::NoLeader), unless the command may have been sent. `on_open` gets
    /// each request id before the command is sent with it.
    pub async fn propose_or_give_up(
        &self,
        caller: &Caller,
        action: Action,
        room: Room,
        deadline: Instant,
        give_up: impl Future<Output = ()>,
        mut on_open: impl FnMut(RequestId),
    ) -> Result<(Lsn, Outcome), ProposeError> {
        let mut class = ProposalClass::of(&action, true);
        let frees_room = !class.is_of_module() || room != Room::Takes;
        let mut give_up = pin!(give_up.fuse());
        let mut request = Request::open(&self.shared);
        on_open(request.id);
        let mut command = request.command(caller, &action);
        if command.len() > ENTRY_BYTES_MAX {
            return Err(ProposeError::TooLarge { bytes: command.len() });
        }
        let ticket = self.shared.admission.admit(command.len()).ok_or(ProposeError::Overloaded)?;
        let mut leadership = self.shared.leadership.clone();
        let mut unknown = false;
        let mut backoff = RETRY_PAUSE;
        let patient_until = deadline.min(Instant::now() + NO_SPACE_PATIENCE);
        let mut was_logged = false;
        loop {
            leadership.mark_unchanged();
            class.first_attempt = !unknown && !was_logged;
            let answer = self.submit(command.clone(), class, &ticket);
            let mut answer = pin!(timeout_at(deadline, answer));
            let answer = tokio::select! {
                biased;
                answer = &mut answer => answer,
                () = &mut give_up, if !unknown => match ticket.withdraw() {
                    true => return Err(ProposeError::NoLeader),
                    false => answer.await,
                },
            };
            match answer {
                Ok(Ok(Answer::Outcomes { all, first })) => match all[first].clone() {
                    // An earlier attempt may have run, and its outcome may no longer be stored.
                    (_, Outcome::Rejected(Rejection::Stale)) if unknown => {
                        return Err(ProposeError::OutcomeUnknown);
                    }
                    // The command has not run. It was open for so long that the cluster has stored
                    // too many outcomes of later requests, so it needs a new number.
                    (_, Outcome::Rejected(Rejection::Stale)) => {
                        request = Request::open(&self.shared);
                        on_open(request.id);
                        command = request.command(caller, &action);
                    }
                    // Each entry runs at least one command, and this one goes ahead of newer ones.
                    // So it needs no pause, and only its deadline limits the repetitions.
                    (_, Outcome::Rejected(Rejection::EntryFull)) => {
                        was_logged = true;
                        continue;
                    }
                    answer => return Ok(answer),
                },
                Ok(Ok(Answer::NotAppended)) => {}
                Ok(Ok(Answer::Unconfirmed)) => return Err(ProposeError::OutcomeUnknown),
                Ok(Ok(Answer::NoSpace)) if frees_room => {
                    let is_slowed = room == Room::Removes && !class.insists;
                    if is_slowed && !self.admit_removal(deadline).await {
                        return Err(self.lack_of_space().or_unknown(unknown));
                    }
                    class.insists = class.is_of_module();
                }
                Ok(Ok(Answer::NoSpace)) => {
                    let has_successor = leadership.borrow().voters.len() > 1;
                    if !has_successor || Instant::now() + backoff.pause() >= patient_until {
                        return Err(self.lack_of_space().or_unknown(unknown));
                    }
                }
                Ok(Err(_unanswered)) if ticket.is_taken() => unknown = true,
                // The queue is closed and does not open again.
                Ok(Err(_unanswered)) => return Err(ProposeError::Stopped.or_unknown(unknown)),
                Err(_elapsed) => {
                    unknown |= !ticket.withdraw();
                    return Err(ProposeError::NoLeader.or_unknown(unknown));
                }
            }
            let again = (Instant::now() + backoff.advance()).min(deadline);
            if let Ok(Err(_closed)) = timeout_at(again, leadership.changed()).await {
                return Err(ProposeError::Stopped.or_unknown(unknown));
            }
            if Instant::now() >= deadline {
                return Err(ProposeError::NoLeader.or_unknown(unknown));
            }
        }
    }

    /// Queues a command. A leader without room answers as it answers forwarded commands.
    fn submit(
        &self,
        command: Bytes,
        class: ProposalClass,
        ticket: &Arc<Ticket>,
    ) -> oneshot::Receiver<Answer> {
        let needs_space = class.is_of_module() && !class.insists;
        if needs_space && self.is_full() && self.shared.leadership.borrow().is_leader {
            let (reply, answer) = oneshot::channel();
            let _ = reply.send(Answer::NoSpace);
            return answer;
        }
        self.shared.queue.push_own(command, class, ticket)
    }

    /// Waits until a removal may run that a full leader has refused. Returns false if it may not.
    async fn admit_removal(&self, deadline: Instant) -> bool {
        if self.is_full() {
            return self.shared.removals.admit(deadline).await;
        }
        // A disk with room says nothing about the room that the leader has left.
        self.shared.removals.admit_slowly(deadline).await
    }

    /// Returns the error for a command that a full leader has refused.
    fn lack_of_space(&self) -> ProposeError {
        if self.is_full() { ProposeError::NoSpace } else { ProposeError::LeaderNoSpace }
    }
}

/// An open request. The cluster keeps its outcome until this value is dropped, unless it must store
/// too many outcomes of later requests. [`Admission`] limits the number of open requests.
struct Request<'a> {
    shared: &'a Shared,
    id: RequestId,
    /// The sequence number of the oldest open request. The cluster may forget earlier outcomes.
    floor: u64,
}

impl<'a> Request<'a> {
    fn open(shared: &'a Shared) -> Self {
        let mut requests = shared.requests.lock();
        requests.last += 1;
        let sequence = requests.last;
        requests.open.insert(sequence);
        let floor = requests.open.first().copied().unwrap_or(sequence);
        Self { shared, id: RequestId { client: shared.client, sequence }, floor }
    }

    fn command(&self, caller: &Caller, action: &Action) -> Bytes {
        /// The size of everything but the payload, if the user has few roles.
        const HEAD_BYTES: usize = 200;
        let payload = match action {
            Action::Module { payload, .. } => payload.len(),
            Action::Keyed(command) => command.payload.len() + HEAD_BYTES,
            _ => 0,
        };
        let (caller, action) = (caller.clone(), action.clone());
        let command = Command { request: self.id, floor: self.floor, caller, action };
        command.pack_with_capacity(HEAD_BYTES + payload).into()
    }
}

impl Drop for Request<'_> {
    fn drop(&mut self) {
        self.shared.requests.lock().open.remove(&self.id.sequence);
    }
}

/// The reason why a command has no outcome.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// No leader took the command before the deadline. It did not run and will not.
    #[error("no leader could be reached in time")]
    NoLeader,
    /// The command may have reached a log, but its outcome did not arrive in time. It may have run,
    /// may still run, or may never run.
    #[error("the outcome is unknown")]
    OutcomeUnknown,
    /// Too many commands are in flight on this frontend. The command did not run and will not.
    #[error("too many statements are under way")]
    Overloaded,
    /// This frontend's disk is nearly full, and no frontend with room leads. The command did not
    /// run and will not.
    #[error("the disk is nearly full")]
    NoSpace,
    /// The leader's disk is nearly full, and no other frontend took over leadership. The command
    /// did not run and will not.
    #[error("the leader's disk is nearly full")]
    LeaderNoSpace,
    /// The command does not fit into an entry.
    #[error("the command has {bytes} bytes, the limit is {ENTRY_BYTES_MAX}")]
    TooLarge {
        /// The command's size in bytes.
        bytes: usize,
    },
    /// This frontend is shutting down or has failed. The command did not run and will not.
    #[error("this frontend has stopped")]
    Stopped,
}

impl ProposeError {
    /// Returns `OutcomeUnknown` if an earlier attempt may have reached a log, and this error if
    /// not.
    fn or_unknown(self, unknown: bool) -> Self {
        if unknown { Self::OutcomeUnknown } else { self }
    }

    /// Returns the error for the client. Its message says what happened, and what to do.
    pub fn failure(&self) -> Failure {
        match self {
            Self::NoLeader => Failure::of(
                errors::NO_LEADER,
                "this frontend reached no leader in time; nothing was changed. Check with SHOW \
                 FRONTENDS that a majority of the followers is alive, which a leader needs, then \
                 run the statement again",
            ),
            Self::OutcomeUnknown => Failure::of(
                errors::OUTCOME_UNKNOWN,
                "the outcome is unknown: no answer came in time, and the statement may or may not \
                 have been executed. Check its effect before running it again",
            ),
            Self::Overloaded => Failure::of(
                errors::BUSY,
                "too many statements are under way on this frontend; nothing was changed. Run the \
                 statement again later",
            ),
            Self::NoSpace => Failure::of(
                errors::DISK_FULL,
                "the disk of this frontend is nearly full, and no frontend with room can lead; \
                 nothing was changed. Make room, then run the statement again",
            ),
            Self::LeaderNoSpace => Failure::of(
                errors::DISK_FULL,
                "the disk of the leader is nearly full, and no other frontend can lead; nothing \
                 was changed. Make room there (SHOW FRONTENDS names the leader), then run the \
                 statement again",
            ),
            Self::TooLarge { .. } => {
                Failure::of(errors::TOO_LARGE, format!("{self}; nothing was changed"))
            }
            Self::Stopped => Failure::of(
                errors::SHUTTING_DOWN,
                "this frontend is shutting down; nothing was changed. Run the statement on another \
                 frontend",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::queue::{COMMANDS_MAX, Origin};
    use super::*;
    use crate::types::ModuleDigest;

    fn put() -> Action {
        Action::Module { digest: ModuleDigest::default(), payload: Bytes::from_static(b"put") }
    }

    fn later() -> Instant {
        Instant::now() + Duration::from_secs(60)
    }

    #[tokio::test]
    async fn a_command_that_stays_open_does_not_keep_later_ones_from_running() {
        let queue = Arc::new(Queue::default());
        let (_publish, leadership) = watch::channel(Leadership::default());
        let proposer = Proposer::new(7, queue.clone(), leadership);
        let caller = Caller::HOST;
        let propose = || Box::pin(proposer.propose(&caller, put(), later()));
        let applied = (Lsn(9), Outcome::Applied(Bytes::new()));
        let outcomes: Arc<[_]> = vec![applied.clone()].into();

        let mut first = propose();
        assert_eq!(first.as_mut().now_or_never(), None);
        let unanswered = queue.pack(Origin::Here).unwrap();
        for _ in 0..2 * COMMANDS_MAX {
            let mut next = propose();
            assert_eq!(next.as_mut().now_or_never(), None);
            queue.pack(Origin::Here).unwrap().answer(&outcomes);
            assert_eq!(next.await, Ok(applied.clone()));
        }
        unanswered.answer(&outcomes);
        assert_eq!(first.await, Ok(applied));
    }

    #[tokio::test]
    async fn only_a_command_that_was_never_sent_is_given_up() {
        let queue = Arc::new(Queue::default());
        let (_publish, leadership) = watch::channel(Leadership::default());
        let (proposer, caller) = (Proposer::new(7, queue.clone(), leadership), Caller::HOST);
        for (is_sent, expected) in [(false, Some(Err(ProposeError::NoLeader))), (true, None)] {
            let (cut_off, is_cut_off) = tokio::sync::oneshot::channel::<()>();
            let action = put();
            let mut waiting = pin!(proposer.propose_or_give_up(
                &caller,
                action,
                Room::Takes,
                later(),
                is_cut_off.map(drop),
                drop
            ));
            assert_eq!(waiting.as_mut().now_or_never(), None);
            let _sent = is_sent.then(|| queue.pack(Origin::Here).unwrap());
            drop(cut_off);
            assert_eq!(waiting.now_or_never(), expected);
            assert!(queue.pack(Origin::Here).is_none());
        }
    }

    #[tokio::test]
    async fn a_command_that_finds_its_entry_full_is_sent_again_with_the_same_number() {
        let queue = Arc::new(Queue::default());
        let (_publish, leadership) = watch::channel(Leadership::default());
        let (proposer, caller) = (Proposer::new(7, queue.clone(), leadership), Caller::HOST);
        let mut proposed = pin!(proposer.propose(&caller, put(), later()));
        let applied = Outcome::Applied(Bytes::new());

        let mut sent = Vec::new();
        for outcome in [Outcome::Rejected(Rejection::EntryFull), applied.clone()] {
            assert_eq!(proposed.as_mut().now_or_never(), None);
            let batch = queue.pack(Origin::Here).unwrap();
            let number = Command::unpack(&batch.commands[0]).unwrap().request.sequence;
            sent.push((number, batch.first_attempt));
            batch.answer(&vec![(Lsn(9), outcome)].into());
        }
        assert_eq!(proposed.await, Ok((Lsn(9), applied)));
        assert_eq!(sent, [(1, true), (1, false)]);
    }

    #[tokio::test]
    async fn a_command_that_has_not_run_gets_a_new_number_when_its_own_is_too_old() {
        let queue = Arc::new(Queue::default());
        let (_publish, leadership) = watch::channel(Leadership::default());
        let proposer = Proposer::new(7, queue.clone(), leadership);
        let applied = Outcome::Applied(Bytes::new());
        let answering = async {
            let mut numbers = Vec::new();
            for outcome in [Outcome::Rejected(Rejection::Stale), applied.clone()] {
                queue.ready(None).await;
                let batch = queue.pack(Origin::Here).unwrap();
                numbers.push(Command::unpack(&batch.commands[0]).unwrap().request.sequence);
                batch.answer(&vec![(Lsn(9), outcome)].into());
            }
            numbers
        };
        let caller = Caller::HOST;
        let (answer, numbers) = tokio::join!(proposer.propose(&caller, put(), later()), answering);
        assert_eq!(answer, Ok((Lsn(9), applied)));
        assert_eq!(numbers, [1, 2]);
    }
}
